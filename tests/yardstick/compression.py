"""Turns compression on in each bucket that ceph/s3-tests creates, before the suite writes to it.        Floor: tests.

The suite loads this file as a plugin of pytest, in its own environment, so it imports nothing of mys3d. After each
CreateBucket the plugin sends the name to a Unix socket, where `serving` makes the admin call.
"""

import os
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

_VARIABLE = "YARDSTICK_COMPRESSION"
_PLUGIN = "yardstick_compression"


@contextmanager
def serving(place: Path, turn_on: Callable[[str], object]) -> Iterator[dict[str, str]]:
    """Yields the environment variables with which the suite calls `turn_on` for each new bucket."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            turn_on(self.rfile.readline().decode().strip())
            self.wfile.write(b"on")

    (place / f"{_PLUGIN}.py").write_text(Path(__file__).read_text())
    path = str(place / "compression.socket")
    with socketserver.ThreadingUnixStreamServer(path, Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield {_VARIABLE: path, "PYTHONPATH": str(place), "PYTEST_PLUGINS": _PLUGIN}
        finally:
            server.shutdown()


def pytest_configure() -> None:
    from botocore.handlers import BUILTIN_HANDLERS

    BUILTIN_HANDLERS.append(("before-parameter-build.s3.CreateBucket", _remember_name))
    BUILTIN_HANDLERS.append(("after-call.s3.CreateBucket", _turn_on))


def _remember_name(params: dict[str, Any], context: dict[str, Any], **_: object) -> None:
    context[_VARIABLE] = params.get("Bucket")


def _turn_on(http_response: Any, context: dict[str, Any], **_: object) -> None:
    if http_response.status_code != 200:
        return
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(os.environ[_VARIABLE])
        connection.sendall(f"{context[_VARIABLE]}\n".encode())
        assert connection.recv(2) == b"on", f"compression was not turned on in {context[_VARIABLE]}"
