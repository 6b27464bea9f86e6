"""Runs a command in a container through the API server, as `kubectl exec` does.

Invariant: secrets travel on standard input, because the command is part of a URL that audit logs record. This version
of the protocol cannot close standard input, so the command is given exactly the bytes that were sent.
Source: Kubernetes, the WebSocket subprotocol `v4.channel.k8s.io`: the first byte of a message names its stream.
"""

import json
import socket
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlencode

import wsproto
from wsproto import events
from wsproto.utilities import ProtocolError

from mys3d import limits
from mys3d.cli.kubernetes.api import ApiServer
from mys3d.errors import Unavailable

PROTOCOL: Final = "v4.channel.k8s.io"
STDIN, STDOUT, STDERR, STATUS = range(4)
_READ_BYTES: Final = 65536


@dataclass(frozen=True, slots=True)
class Finished:
    code: int
    stdout: str
    stderr: str = ""

    def output(self, what: str, *accepted_codes: int) -> str:
        """Raises Unavailable if the command has failed."""
        if self.code and self.code not in accepted_codes:
            raise Unavailable(f"{what} failed with exit code {self.code}: {self.complaint}")
        return self.stdout

    @property
    def complaint(self) -> str:
        return " ".join(self.stderr.split())[: limits.kubernetes_complaint_chars_max]


Execute = Callable[[str, str, Sequence[str], str], Finished]  # pod, container, command and input. Raises Unavailable


def execute(server: ApiServer, namespace: str, pod: str, container: str, command: Sequence[str], text: str) -> Finished:
    """Raises Unavailable: the command may have run, or may still run."""
    data = text.encode()
    if data:
        command = ["sh", "-c", f'head -c {len(data)} | "$@"', "sh", *command]
    options = {"container": container, "command": command, "stdout": 1, "stderr": 1, "stdin": int(bool(data))}
    target = f"/api/v1/namespaces/{namespace}/pods/{pod}/exec?{urlencode(options, doseq=True)}"
    host = f"[{server.host}]" if ":" in server.host else server.host
    try:
        headers = [(b"authorization", server.authorization().encode())]
        request = events.Request(f"{host}:{server.port}", target, extra_headers=headers, subprotocols=[PROTOCOL])
        with (
            socket.create_connection((server.host, server.port), limits.kubernetes_request_seconds) as plain,
            server.context().wrap_socket(plain, server_hostname=server.host) as secure,
        ):
            streams = _exchange(secure, request, data)
        stdout, stderr = (streams[number].decode(errors="replace") for number in (STDOUT, STDERR))
        return Finished(_exit_code(bytes(streams[STATUS])), stdout, stderr)
    except (OSError, ValueError, ProtocolError) as error:
        raise Unavailable(f"exec in {pod} failed: {error}") from error


def _exchange(secure: socket.socket, request: events.Request, data: bytes) -> list[bytearray]:
    """What each stream has carried. Raises OSError, ValueError, ProtocolError."""
    connection = wsproto.WSConnection(wsproto.ConnectionType.CLIENT)
    secure.sendall(connection.send(request))
    streams, message = [bytearray() for _ in range(STATUS + 1)], bytearray()
    for event in _received(secure, connection):
        match event:
            case events.AcceptConnection() if data:
                secure.sendall(connection.send(events.BytesMessage(bytearray([STDIN]) + data)))
            case events.RejectData():  # a refusal has the form of a status, too
                streams[STATUS] += event.data
                if event.body_finished:
                    break
            case events.BytesMessage():
                message += event.data
                if event.message_finished and message:
                    if message[0] <= STATUS:
                        streams[message[0]] += message[1:]
                    message.clear()
            case events.Ping():
                secure.sendall(connection.send(event.response()))
            case events.CloseConnection():
                break
    return streams


def _received(secure: socket.socket, connection: wsproto.WSConnection) -> Iterator[events.Event]:
    deadline, count = time.monotonic() + limits.kubernetes_exec_seconds, 0
    while (seconds := deadline - time.monotonic()) > 0:
        secure.settimeout(seconds)
        if not (piece := secure.recv(_READ_BYTES)):
            return
        if (count := count + len(piece)) > limits.kubernetes_answer_bytes_max:
            raise ValueError(f"expected at most {limits.kubernetes_answer_bytes_max} bytes of output")
        connection.receive_data(piece)
        yield from connection.events()
    raise TimeoutError("timed out")


def _exit_code(text: bytes) -> int:
    """Raises ValueError if the command has not run to its end."""
    if not text.startswith(b"{"):
        raise ValueError(text.decode(errors="replace").strip() or "the connection ended without a result")
    status = json.loads(text)
    if status.get("status") == "Success":
        return 0
    for cause in (status.get("details") or {}).get("causes", ()):
        if cause.get("reason") == "ExitCode":
            return int(cause["message"])
    raise ValueError(status.get("message", "no reason was given"))
