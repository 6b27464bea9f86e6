"""The events of real nodes: their callers, their sequencers, and a webhook whose answer never ends."""

import json
import shlex
import socket
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import pytest

from tests.harness.clients import AskedNode
from tests.harness.software import TODAY
from tests.harness.waiting import eventually
from tests.node.gateways.running import KEYS, running

pytestmark = pytest.mark.slow

FORWARDED = {"X-Forwarded-For": "203.0.113.9"}  # an address for documentation, which nothing connects to


class Hook(ThreadingHTTPServer):
    """Redirects each request once, keeps its record, and answers with a body that has no end."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/old"
        self.records: list[Any] = []

    def connect(self, admin: Callable[..., Any], s3: Any) -> None:
        admin("target-add", name="hook", kind="webhook", address=self.url)
        s3.create_bucket(Bucket="photos")
        rule = {"QueueArn": "arn:minio:sqs::hook:webhook", "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"]}
        s3.put_bucket_notification_configuration(
            Bucket="photos", NotificationConfiguration={"QueueConfigurations": [rule]}
        )

    def record_of(self, answer: Any) -> Any:
        request = answer["ResponseMetadata"]["RequestId"]

        def arrived() -> Any:
            return next(
                (each for each in self.records if each["responseElements"]["x-amz-request-id"] == request), None
            )

        return eventually(arrived, 60, "the event of a request arrives")


class Handler(BaseHTTPRequestHandler):
    server: Hook

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        self.send_response(307 if self.path == "/old" else 200)
        self.send_header("location", "/new")
        self.end_headers()
        if self.path == "/new":
            self.server.records += json.loads(body)["Records"]
        with suppress(OSError):  # the node hangs up
            while True:
                self.wfile.write(bytes(65_536))

    def log_message(self, *_: Any) -> None:
        """Nothing goes to standard error."""


@pytest.fixture
def hook() -> Iterator[Hook]:
    with Hook() as server:
        threading.Thread(target=server.serve_forever).start()
        yield server
        server.shutdown()


def test_callers_are_named_through_a_gateway_a_proxy_and_the_command_line(tmp_path: Path, hook: Hook) -> None:
    with running(tmp_path, PROXIES="127.0.0.1") as node:
        hook.connect(node.admin, node.s3)
        node.admin("trash-set", bucket="photos", days=1)
        proxied = node.client(*KEYS)
        proxied.meta.events.register("before-send", lambda request, **_: request.headers.update(FORWARDED))
        answer = proxied.put_object(Bucket="photos", Key="k", Body=b"x")
        record = hook.record_of(answer)
        eventually(lambda: node.metric("mys3d_gateway_lookups_total"), 60, "a gateway has served it")
        assert record["requestParameters"] == {
            "principalId": KEYS[0], "region": "us-east-1", "sourceIPAddress": "203.0.113.9",
        }  # fmt: skip
        assert record["responseElements"]["x-amz-id-2"] == answer["ResponseMetadata"]["HostId"]
        assert record["source"]["host"] == "203.0.113.9" and "Boto3" in record["source"]["userAgent"]
        removed = hook.record_of(node.s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": "k"}]}))
        assert removed["source"]["host"] == "127.0.0.1"
        TODAY.say("undo", "photos/k", data=node.data)
        eventually(lambda: not node.admin("target-list")[0]["waiting"], 60, "all events count as delivered")
        assert [each["userIdentity"]["principalId"] for each in hook.records] == [KEYS[0]] * 3


def test_sequencers_rise_from_minios_through_a_restore_and_a_recovery(tmp_path: Path, hook: Hook) -> None:
    def start(node: AskedNode) -> Any:
        node.start(software=TODAY, MYS3D_ACCESS_KEY=KEYS[0], MYS3D_SECRET_KEY=KEYS[1])
        node.wait_until_ready()
        node.say("resume")
        return node.client(*KEYS)

    def write(s3: Any, count: int) -> None:
        answers = [s3.put_object(Bucket="photos", Key="k", Body=b"x") for _ in range(count)]
        sequencers.extend(hook.record_of(each)["s3"]["object"]["sequencer"] for each in answers)

    sequencers = [f"{time.time_ns():X}"]  # as MinIO makes them
    lost, restored = AskedNode("n1", tmp_path / "lost"), AskedNode("n1", tmp_path / "restored")
    try:
        s3 = start(lost)
        hook.connect(lost.ask, s3)
        write(s3, 1)
        lost.say("backup", str(tmp_path / "backup"))
        write(s3, 50)
        lost.stop()
        words = ("restore", str(tmp_path / "backup"), "--port", str(restored.port), "--bind", "127.0.0.1", "--yes")
        assert TODAY.run(*words, data=restored.data, MYS3D_ACCESS_KEY=KEYS[0], MYS3D_SECRET_KEY=KEYS[1]).returncode == 0
        write(start(restored), 1)
        restored.stop()
        restored.say("recover", "--yes")
        write(start(restored), 1)
    finally:
        lost.kill()
        restored.kill()
    assert sequencers == sorted(set(sequencers))
    assert {len(each) for each in sequencers} == {16} and int(sequencers[-1], 16) < 2**63


def test_the_remedies_for_a_full_backlog_end_its_warnings(tmp_path: Path, hook: Hook) -> None:
    def warnings() -> list[Any]:
        done = TODAY.run("status", "--json", data=node.data)  # degraded until the new node has checked its copies
        problems = json.loads(done.stdout)["problems"]
        return [each for each in problems if each["kind"] in ("events-backlog", "events-dropped")]

    with running(tmp_path, gateways="0", EVENT_BACKLOG_MAX="2") as node, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        hook.url = f"http://127.0.0.1:{dead.getsockname()[1]}"
        hook.connect(node.admin, node.s3)
        for key in "abcde":
            node.s3.put_object(Bucket="photos", Key=key)
        eventually(lambda: node.metric('mys3d_events_dropped{target="hook"}') == 3, 60, "the metric has the loss")
        backlog, dropped = warnings()
        for command in (*backlog["commands"], *dropped["commands"]):
            TODAY.say(*shlex.split(command)[1:], data=node.data)
        assert warnings() == []
    assert "events.dropped" in (tmp_path / "log").read_text()
