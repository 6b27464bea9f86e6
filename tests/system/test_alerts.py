"""Warnings and alerts on real nodes: `make alerts`."""

import json
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
import urllib3

from tests.clients.cache import conda
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster, start_dev
from tests.system.test_encryption import files_with
from tests.web.certificates import write_pair

pytestmark = pytest.mark.campaign


def fetch(method: str, url: str, **given: Any) -> Any:
    with urllib3.PoolManager() as http:
        return http.request(method, url, retries=False, **given)


def kinds(cluster: DevCluster) -> list[str]:
    return sorted(each["kind"] for each in cluster.status().get("problems", ()))


@pytest.fixture
def ntfy(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The URL of a topic."""
    program = conda("ntfy=2.21.0") / "ntfy"
    address, folder = f"127.0.0.1:{free_port_run(1)}", tmp_path_factory.mktemp("ntfy")
    (folder / "server.yml").write_text(f"listen-http: {address}\nvisitor-request-limit-burst: 10000\n")
    with (folder / "log").open("wb") as sink:
        server = subprocess.Popen([program, "serve", "-c", folder / "server.yml"], env={}, stdout=sink, stderr=sink)
    try:
        eventually(lambda: "Listening" in (folder / "log").read_text(), 60, "ntfy is ready")
        yield f"http://{address}/a-hushed-topic"
    finally:
        server.kill()
        server.wait(10)


def test_ntfy_hears_of_a_dead_node_of_a_lost_majority_and_of_their_end(ntfy: str, tmp_path: Path) -> None:
    def messages() -> list[Any]:
        return [json.loads(line) for line in fetch("GET", f"{ntfy}/json?poll=1").data.splitlines()]

    def next_message(what: str) -> Any:
        count = len(messages())
        message = eventually(lambda: messages()[count:], 240, what, pause=1)[0]
        print(what, message)
        return message

    cluster = start_dev(tmp_path / "data", free_port_run(), MYS3D_LOG_LEVEL="debug")
    try:
        done = cluster.command("alerts", "set", "--url-file", "-", "--format", "ntfy", "--label", "lab", given=ntfy)
        assert done.returncode == cluster.command("alerts", "test").returncode == 0, done.stderr
        assert [each["title"] for each in messages()] == ["mys3d lab: test"]
        cluster.command("dev", "kill", "n1")
        assert "n1" in next_message("a node is down")["message"]
        cluster.command("dev", "kill", "n2")
        cluster.command("dev", "kill", "n3")
        restart = threading.Thread(target=cluster.command, args=("dev", "start", "n3"), kwargs={"timeout": 400})
        restart.start()  # it returns when the node serves
        alarm = next_message("the last node, after a power cut, has no majority")
        assert (alarm["priority"], alarm["message"].splitlines()[-1]) == (5, "Reported by n3.")
        assert "no webhook" not in cluster.command("alerts", "show").stdout
        for name in ("n1", "n2"):
            assert cluster.command("dev", "start", name).returncode == 0
        restart.join()

        def is_over() -> bool:
            text = "\n".join(each["message"] for each in messages())
            return text.count("RESOLVED:") == sum(map(text.count, ("CRITICAL:", "DEGRADED:", "WARNING:")))

        eventually(is_over, 240, "each problem has its end", pause=1)
        print(messages())
        assert len(messages()) <= 7
    finally:
        cluster.stop()
    assert files_with(tmp_path, b"a-hushed-topic") == []


def test_each_format_reaches_a_server_as_json(lone_node: DevCluster) -> None:
    got = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            got.append((self.headers["content-type"], json.loads(self.rfile.read(int(self.headers["content-length"])))))
            self.send_response(204)
            self.end_headers()

    fields = {"slack": "text", "discord": "content", "mattermost": "text", "gotify": "message", "json": "message"}
    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        for form, field in fields.items():
            url = f"http://127.0.0.1:{server.server_port}/hook"
            assert lone_node.command("alerts", "set", "--url-file", "-", "--format", form, given=url).returncode == 0
            assert lone_node.command("alerts", "test").returncode == 0
            assert got[-1][0] == "application/json" and "This is a test." in got[-1][1][field]
        server.shutdown()
    assert lone_node.command("alerts", "test").returncode == 4


def test_a_certificate_that_expires_changes_no_exit_code_and_no_health_route(tmp_path: Path) -> None:
    chain, key = tmp_path / "chain.pem", tmp_path / "key.pem"
    write_pair(chain, key)
    settings = {"MYS3D_CERTIFICATE": str(chain), "MYS3D_CERTIFICATE_KEY": str(key), "MYS3D_METRICS_TOKEN": "t" * 32}
    cluster = start_dev(tmp_path / "data", free_port_run(1), nodes=1, **settings)
    try:
        eventually(lambda: "certificate-expires" in kinds(cluster), 60, "the certificate is named")
        eventually(lambda: cluster.status()["health"] == "healthy", 60, "the node has checked its copies")
        done, admin = cluster.command("status"), cluster.node("n1")["admin"]
        assert done.returncode == 0 and str(chain) in done.stdout
        assert {fetch("GET", f"{admin}/_mys3d/health/{name}").status for name in ("live", "ready", "cluster")} == {200}
        metrics = fetch("GET", f"{admin}/metrics", headers={"authorization": "Bearer " + "t" * 32}).data.decode()
        assert 'mys3d_problems{kind="certificate-expires",severity="warning"} 1.0' in metrics
        write_pair(chain, key, days=90)
        eventually(lambda: "certificate-expires" not in kinds(cluster), 60, "the renewal ends the warning", pause=1)
    finally:
        cluster.stop()
