"""Unusual answers to an exec. tests/outside/test_kubernetes.py sends it through a real API server."""

import socket
import ssl
import threading
from urllib.parse import parse_qs, urlsplit

import pytest
import wsproto
from wsproto.events import AcceptConnection, BytesMessage, CloseConnection, Ping, RejectConnection, RejectData

from mys3d import limits
from mys3d.cli.kubernetes.api import ApiServer
from mys3d.cli.kubernetes.pod_exec import PROTOCOL, Finished, execute
from mys3d.errors import Unavailable
from tests.web.certificates import write_pair

ACCEPT = AcceptConnection(subprotocol=PROTOCOL)
EXIT_8 = BytesMessage(b'\x03{"status":"Failure","details":{"causes":[{"reason":"ExitCode","message":"8"}]}}')


def answered_by(tmp_path, answers, text=""):
    """The result of an exec at a server that sends `answers`, and the events that the server has received."""
    (tmp_path / "ca.crt").write_bytes(write_pair(tmp_path / "chain", tmp_path / "key").read_bytes())
    (tmp_path / "token").write_text("of-the-account\n")
    context, received = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    context.load_cert_chain(tmp_path / "chain", tmp_path / "key")

    def serve():
        connection = wsproto.WSConnection(wsproto.ConnectionType.SERVER)
        with context.wrap_socket(listener.accept()[0], server_side=True) as secure:
            connection.receive_data(secure.recv(65536))
            received.extend(connection.events())
            secure.sendall(b"".join(map(connection.send, answers)))
            while piece := secure.recv(65536):
                connection.receive_data(piece)
                received.extend(connection.events())

    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        try:
            server = ApiServer("127.0.0.1", listener.getsockname()[1], tmp_path)
            return execute(server, "apps", "store-0", "node", ["cat"], text), received
        finally:
            thread.join()


def test_streams_are_told_apart_and_the_input_is_not_in_the_url(tmp_path):
    pieces = [BytesMessage(b"\x01o", message_finished=False), BytesMessage(b"ut"), BytesMessage(b"\x02err")]
    answers = [ACCEPT, BytesMessage(b""), Ping(), *pieces, EXIT_8, CloseConnection(1000)]
    finished, (request, sent, *_) = answered_by(tmp_path, answers, "sécret")
    assert finished == Finished(8, "out", "err")
    assert parse_qs(urlsplit(request.target).query)["command"] == ["sh", "-c", 'head -c 7 | "$@"', "sh", "cat"]
    assert (b"authorization", b"Bearer of-the-account") in request.extra_headers
    assert sent.data == "\0sécret".encode()
    with pytest.raises(Unavailable, match="cat failed with exit code 8: err"):
        finished.output("cat")


@pytest.mark.parametrize(
    ("answers", "why"),
    [
        ([RejectConnection(403, has_body=True), RejectData(b'{"message":"it is forbidden"}')], "it is forbidden"),
        ([RejectConnection(500, has_body=True), RejectData(b"no such container")], "no such container"),
        ([RejectConnection(502)], "ended without a result"),
        ([ACCEPT, BytesMessage(b"\x01half"), CloseConnection(1000)], "ended without a result"),
        ([ACCEPT, BytesMessage(b"\x01" * 2000)], "at most 1000 bytes"),
    ],
)
def test_a_command_that_has_not_run_to_its_end_has_no_result(tmp_path, monkeypatch, answers, why):
    monkeypatch.setattr(limits, "kubernetes_answer_bytes_max", 1000)
    with pytest.raises(Unavailable, match=why):
        answered_by(tmp_path, answers)


def test_a_command_that_hangs_times_out(tmp_path, monkeypatch):
    monkeypatch.setattr(limits, "kubernetes_exec_seconds", 0.1)
    with pytest.raises(Unavailable, match="timed out"):
        answered_by(tmp_path, [ACCEPT])
