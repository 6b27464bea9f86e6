"""The admin API is called at a reachable address of its node, and nothing is sent to any other server."""

import http.server
import json
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from blake3 import blake3

from mys3d.cli import admin_client
from mys3d.cli.admin_client import exchange, first_certificate, places_of, stays_here
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import RunningNode
from mys3d.model.admin_calls import digest_of, read_authorization
from tests.web.certificates import write_pair

KEY, RUN = bytes(range(32)), "5" * 32


class Answers(http.server.BaseHTTPRequestHandler):
    status = 200
    body = b'{"answer": 42}'
    seen: list[tuple[str, str, str]]
    told: list[bytes]

    def log_message(self, *_: Any) -> None:
        return

    def do_GET(self) -> None:
        self.told.append(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.seen.append((self.command, self.path, self.headers.get("Authorization", "")))
        self.send_response(self.status)
        self.send_header("Content-Length", str(len(self.body)))
        self.end_headers()
        self.wfile.write(self.body)

    def do_POST(self) -> None:
        self.do_GET()


@pytest.fixture
def answers() -> Iterator[type[Answers]]:
    class Fresh(Answers):
        seen: list[tuple[str, str, str]] = []  # noqa: RUF012  # one class per test
        told: list[bytes] = []  # noqa: RUF012

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Fresh)
    Fresh.port = server.server_address[1]  # type: ignore[attr-defined]
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
    thread.start()
    yield Fresh
    server.shutdown()
    thread.join()
    server.server_close()


@pytest.fixture
def node(answers: Any, tmp_path: Path) -> RunningNode:
    (tmp_path / "cluster.key").write_bytes(KEY)
    return RunningNode("n1", 1, "127.0.0.1:1", f"127.0.0.1:{answers.port}", tmp_path, RUN)


def test_the_fields_of_a_call_are_sent_as_json(node: RunningNode, answers: type[Answers]) -> None:
    assert admin_client.ask(node, "POST", "/settings", {"write_quorum": "all"}) == {"answer": 42}
    assert answers.told == [b'{"write_quorum": "all"}']


def test_a_call_is_signed_for_this_run_of_the_node(node: RunningNode, answers: type[Answers]) -> None:
    for _ in range(2):
        assert admin_client.ask(node, "POST", "/settings", {"a": 1}) == {"answer": 42}
    proofs = [read_authorization(value, method, path, "") for method, path, value in answers.seen]
    calls = [proof[0] for proof in proofs if proof is not None and proof[0].signature(KEY) == proof[1]]
    assert [(call.method, call.path, call.run) for call in calls] == [("POST", "/_mys3d/api/v1/settings", RUN)] * 2
    assert {call.body for call in calls} == {digest_of(b'{"a": 1}')}
    assert calls[0].nonce != calls[1].nonce
    assert abs(calls[0].signed_at / 1000 - time.time()) < 60


def test_a_node_of_the_first_release_gets_its_token_on_loopback(node: RunningNode, answers: type[Answers]) -> None:
    port = node.admin.rpartition(":")[2]
    released = RunningNode("n1", 1, "192.0.2.1:1", f"192.0.2.1:{port}", node.data)
    assert admin_client.ask(released, "POST", "/token") == {"answer": 42}
    token = blake3(KEY, derive_key_context="mys3d admin").hexdigest()
    assert answers.seen == [("POST", "/_mys3d/api/v1/token", f"Bearer {token}")]


def test_the_token_never_leaves_this_machine(
    node: RunningNode, answers: type[Answers], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mys3d.cli.admin_client.stays_here", lambda *_: False)
    with pytest.raises(Failure, match="not on this machine; nothing was sent"):
        admin_client.ask(replace(node, run=None), "GET", "/status")
    assert answers.seen == []
    assert admin_client.ask(node, "GET", "/status") == {"answer": 42}


@pytest.mark.parametrize(
    ("status", "code"), [(401, Exit.DENIED), (403, Exit.DENIED), (503, Exit.UNREACHABLE), (500, Exit.FAILED)]
)
def test_a_refusal_becomes_an_exit_code(node: RunningNode, answers: type[Answers], status: int, code: Exit) -> None:
    answers.status = status
    with pytest.raises(Failure) as caught:
        admin_client.ask(node, "GET", "/status")
    assert caught.value.code == code


def test_a_refusal_is_reported_in_the_words_of_the_node(node: RunningNode, answers: type[Answers]) -> None:
    answers.status, answers.body = 503, b'{"error":"no leader"}'
    with pytest.raises(Failure) as caught:
        admin_client.ask(node, "POST", "/token")
    assert caught.value.message == "n1 cannot complete this now: no leader"
    assert caught.value.hint == "look at: mys3d status"
    answers.status, answers.body = 500, b"plain words"
    with pytest.raises(Failure, match="failed: plain words"):
        admin_client.ask(node, "POST", "/token")


@pytest.mark.parametrize(
    ("refused", "message", "hint"),
    [
        ("no-such-user: bob", "there is no user bob", "mys3d user list"),
        ("user-exists: bob", "there is a user bob already", "mys3d user list"),
        ("no-such-group: the user is not in team", "the user is not in team", ""),
        ("invalid-command: expected a bucket", "expected a bucket", ""),
        ("no-such-target: photos is not replicated", "photos is not replicated", ""),
        ("access-key-exists", "this access key exists already", "mys3d key list"),
    ],
)
def test_a_missing_or_taken_name_is_reported_as_a_sentence(
    node: RunningNode, answers: type[Answers], refused: str, message: str, hint: str
) -> None:
    answers.status, answers.body = 409, json.dumps({"error": refused}).encode()
    with pytest.raises(Failure) as caught:
        admin_client.ask(node, "POST", "/user")
    assert caught.value.message == message
    assert (caught.value.hint, caught.value.code) == (hint, Exit.FAILED)


def test_a_missing_restore_is_not_found(node: RunningNode, answers: type[Answers]) -> None:
    answers.status, answers.body = 409, b'{"error": "no-such-restore: photos"}'
    with pytest.raises(Failure, match="no restore of the bucket photos was found") as caught:
        admin_client.ask(node, "POST", "/snapshot-restore-status")
    assert caught.value.code == Exit.NOT_FOUND


def test_an_answer_that_is_not_json_is_named(node: RunningNode, answers: type[Answers]) -> None:
    answers.body = b"<html>"
    with pytest.raises(Failure, match="did not answer with JSON"):
        admin_client.ask(node, "GET", "/status")


def test_a_node_that_is_gone_is_unreachable(tmp_path: Path) -> None:
    (tmp_path / "cluster.key").write_bytes(KEY)
    with pytest.raises(Failure) as caught:
        admin_client.ask(RunningNode("n1", 1, "127.0.0.1:1", "127.0.0.1:1", tmp_path), "GET", "/status")
    assert caught.value.code == Exit.UNREACHABLE


def test_a_missing_cluster_key_is_named(tmp_path: Path) -> None:
    with pytest.raises(Failure, match=r"cluster\.key is missing"):
        admin_client.cluster_key(tmp_path)


def test_health_is_a_plain_yes_or_no(node: RunningNode, answers: type[Answers]) -> None:
    assert admin_client.health(node, "ready")
    assert answers.seen[-1][:2] == ("GET", "/_mys3d/health/ready")
    answers.status = 503
    assert not admin_client.health(node, "ready")
    assert not admin_client.health(replace(node, admin="127.0.0.1:1"), "ready")


def test_the_reason_of_a_refusal_reaches_the_operator(node: RunningNode, answers: type[Answers]) -> None:
    answers.status, answers.body = 401, b'{"error":"set the clocks of both machines"}'
    with pytest.raises(Failure, match="set the clocks of both machines"):
        admin_client.ask(node, "GET", "/status")


NODE = RunningNode("n1", 1, "10.0.0.1:9000", "127.0.0.1:9001", Path("d"), "5" * 32, "10.0.0.1:9001")
NOBODY = "127.0.0.1:1"

Serve = Callable[..., str]


class Echo(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_: Any) -> None:
        return

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))) or b"hello"
        self.server.heard_count += 1  # type: ignore[attr-defined]  # counts requests
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def servers() -> Iterator[list[http.server.HTTPServer]]:
    running: list[http.server.HTTPServer] = []
    yield running
    for server in running:
        server.shutdown()
        server.server_close()


@pytest.fixture
def serve(servers: list[http.server.HTTPServer]) -> Serve:
    """Start a server on loopback and return its address; over TLS with a pair of files."""

    def start(chain: Path | None = None, key: Path | None = None) -> str:
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Echo)
        server.heard_count = 0  # type: ignore[attr-defined]  # counts requests
        if chain is not None:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(chain, key)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        servers.append(server)
        return f"127.0.0.1:{server.server_address[1]}"

    return start


def test_loopback_comes_first_and_the_advertised_address_last() -> None:
    assert places_of(NODE) == ["127.0.0.1:9001", "10.0.0.1:9001"]
    assert places_of(replace(NODE, run=None, admin="10.0.0.1:9001")) == ["127.0.0.1:9001", "10.0.0.1:9001"]
    assert places_of(replace(NODE, admin="10.0.0.1:9001")) == ["10.0.0.1:9001"]


def test_what_goes_to_an_address_of_this_machine_stays_here() -> None:
    assert stays_here("127.0.0.1", "127.0.0.9")
    assert stays_here("10.0.0.1", "10.0.0.1")
    assert not stays_here("10.0.0.1", "10.0.0.2")


def test_the_next_address_is_tried_only_if_a_connection_is_refused(serve: Serve, servers: list[Any]) -> None:
    first, second = serve(), serve()
    assert exchange([NOBODY, first, second], None, "GET", "/", {}) == (200, b"hello")
    assert [server.heard_count for server in servers] == [1, 0]


def test_when_all_connections_are_refused_the_first_address_is_named() -> None:
    with pytest.raises(Failure, match=r"127\.0\.0\.1:1 does not answer") as caught:
        exchange([NOBODY, "127.0.0.1:2"], None, "GET", "/", {})
    assert caught.value.code == Exit.UNREACHABLE


def test_the_certificate_that_the_directory_names_is_enough(serve: Serve, tmp_path: Path) -> None:
    chain, key = tmp_path / "node.pem", tmp_path / "node.key"
    write_pair(chain, key)
    assert exchange([serve(chain, key)], chain, "GET", "/", {}) == (200, b"hello")


def test_nothing_is_sent_to_who_shows_another_certificate(serve: Serve, servers: list[Any], tmp_path: Path) -> None:
    chain, key = tmp_path / "node.pem", tmp_path / "node.key"
    write_pair(chain, key)
    address = serve(chain, key)
    write_pair(chain, key)
    with pytest.raises(Failure, match="nothing was sent") as caught:
        exchange([address], chain, "GET", "/", {})
    assert (caught.value.code, servers[0].heard_count) == (Exit.DENIED, 0)


def test_plain_http_where_tls_is_expected_is_unreachable(serve: Serve, servers: list[Any], tmp_path: Path) -> None:
    write_pair(tmp_path / "node.pem", tmp_path / "node.key")
    with pytest.raises(Failure, match="does not answer"):
        exchange([serve()], tmp_path / "node.pem", "GET", "/", {})
    assert servers[0].heard_count == 0


def test_a_file_without_a_certificate_is_named(tmp_path: Path) -> None:
    (tmp_path / "node.pem").write_text("nothing")
    with pytest.raises(Failure, match=r"node\.pem holds no certificate"):
        first_certificate(tmp_path / "node.pem")
