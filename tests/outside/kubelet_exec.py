"""The port of the stand-in kubelet, to which the real API server passes on requests for logs and `pods/exec`."""

import json
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import wsproto
from wsproto import events

from mys3d.cli.kubernetes.pod_exec import PROTOCOL, STATUS, STDERR, STDOUT
from tests.web.certificates import write_pair

# Pod, container, command and input. Raises LookupError if that container does not run.
Run = Callable[[str, str, Sequence[str], str], subprocess.CompletedProcess[str]]


def server_context(folder: Path) -> ssl.SSLContext:
    """An API server without --kubelet-certificate-authority accepts any certificate."""
    write_pair(folder / "kubelet.crt", folder / "kubelet.key")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "kubelet.crt", folder / "kubelet.key")
    return context


def answer(plain: socket.socket, context: ssl.SSLContext, run: Run, log_of: Callable[[str], bytes]) -> None:
    """Send the log of a pod, or run a command, whose input has to come in one message.

    Raises OSError if the client goes away.
    """
    plain.settimeout(60)
    with plain, context.wrap_socket(plain, server_side=True) as secure:
        head = secure.recv(65536)
        if head.startswith(b"GET /containerLogs/"):
            log = log_of(head.split(b"/")[3].decode())
            secure.sendall(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: %d\r\n\r\n%s" % (len(log), log))
            return
        connection = wsproto.WSConnection(wsproto.ConnectionType.SERVER)
        connection.receive_data(head)
        received = _events(secure, connection)
        request = next(received)
        assert isinstance(request, events.Request)
        assert PROTOCOL in request.subprotocols
        url = urlsplit(request.target)
        (pod, container), options = url.path.split("/")[-2:], parse_qs(url.query, keep_blank_values=True)
        secure.sendall(connection.send(events.AcceptConnection(subprotocol=PROTOCOL)))
        stdin = _message(received)[1:].decode() if options.get("input") == ["1"] else ""
        for number, text in _streams(run, pod, container, options["command"], stdin).items():
            secure.sendall(connection.send(events.BytesMessage(bytearray([number]) + text.encode())))
        secure.sendall(connection.send(events.CloseConnection(1000)))


def _streams(run: Run, pod: str, container: str, command: Sequence[str], stdin: str) -> dict[int, str]:
    try:
        done = run(pod, container, command, stdin)
    except (LookupError, subprocess.TimeoutExpired) as error:
        return {STATUS: json.dumps({"status": "Failure", "message": str(error)})}
    causes = [{"reason": "ExitCode", "message": str(done.returncode)}]
    status = {"status": "Failure", "details": {"causes": causes}} if done.returncode else {"status": "Success"}
    return {STDOUT: done.stdout, STDERR: done.stderr, STATUS: json.dumps(status)}


def _events(secure: socket.socket, connection: wsproto.WSConnection) -> Iterator[events.Event]:
    yield from connection.events()
    while piece := secure.recv(65536):
        connection.receive_data(piece)
        yield from connection.events()
    raise ConnectionResetError("the client has gone")


def _message(received: Iterator[events.Event]) -> bytes:
    data = b""
    while not (isinstance(event := next(received), events.BytesMessage) and event.message_finished):
        data += getattr(event, "data", b"")
    return data + event.data
