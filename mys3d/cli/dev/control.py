"""How `mys3d dev kill n2` reaches the supervisor: one line of JSON over loopback, one line back.        Floor: top.

Called by: supervisor (listens), commands (asks). Law: only who can read dev.json (0600) knows the port and the
secret; a Unix socket would be simpler, but its path may have 107 bytes only, and data directories are longer.
"""

import hmac
import json
import socket
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any, Final

import trio

from mys3d.cli.dev.plan import HOST, read_dev_file
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.suggestions import data_words

LINE_BYTES_MAX: Final = 4096
ANSWER_BYTES_MAX: Final = 1 << 20  # an error comes with the end of the node's log
SERVE_SECONDS: Final = 60.0  # until a node that was started serves
SECONDS: Final = SERVE_SECONDS + 10  # the answer to `start` comes after that wait

Handler = Callable[[str, str], Awaitable[str]]  # (verb, node name) -> sentence; raises Failure


async def serve_control(listener: trio.SocketListener, secret: str, handle: Handler) -> None:
    """Answer commands until cancelled."""

    async def talk(stream: trio.SocketStream) -> None:
        with trio.move_on_after(SECONDS):
            try:
                await stream.send_all(await _answer(await _read_line(stream), secret, handle))
            except (trio.BrokenResourceError, trio.ClosedResourceError):
                return  # the client went away: its command is carried out anyway

    await trio.serve_listeners(talk, [listener])


async def _read_line(stream: trio.SocketStream) -> bytes:
    line = bytearray()
    while not line.endswith(b"\n") and len(line) < LINE_BYTES_MAX:
        piece = await stream.receive_some(LINE_BYTES_MAX)
        if not piece:
            break
        line += piece
    return bytes(line)


async def _answer(line: bytes, secret: str, handle: Handler) -> bytes:
    try:
        request = json.loads(line)
        verb, name, given = str(request["verb"]), str(request["name"]), str(request["secret"])
    except (ValueError, KeyError, TypeError):
        return _line({"error": "not a command", "code": int(Exit.USAGE)})
    if not hmac.compare_digest(given.encode(), secret.encode()):
        return _line({"error": "the secret does not match dev.json", "code": int(Exit.DENIED)})
    try:
        return _line({"said": await handle(verb, name)})
    except Failure as failure:
        return _line(
            {"error": failure.message, "hint": failure.hint, "details": failure.details, "code": int(failure.code)}
        )


def _line(facts: dict[str, Any]) -> bytes:
    return json.dumps(facts).encode() + b"\n"


def ask_supervisor(data: Path, verb: str, name: str) -> str:
    """Send a command to the running supervisor of `data`; return its answer, or end with its error."""
    facts = read_dev_file(data)
    request = _line({"verb": verb, "name": name, "secret": facts["secret"]})
    try:
        with socket.create_connection((HOST, facts["control"]), timeout=SECONDS) as connection:
            connection.sendall(request)
            with connection.makefile("rb") as answers:
                line = answers.readline(ANSWER_BYTES_MAX)
        answer = json.loads(line)
    except (OSError, ValueError) as error:
        hint = f"start it: mys3d dev {data_words(data)}"
        raise Failure(f"`mys3d dev` does not run on {data}", hint, Exit.UNREACHABLE) from error
    if "error" in answer:
        raise Failure(answer["error"], answer.get("hint", ""), Exit(answer["code"]), answer.get("details", ""))
    return str(answer["said"])
