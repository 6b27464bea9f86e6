"""Forming, growing and breaking a cluster of real processes."""

import json
import signal
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import pytest
from botocore.exceptions import BotoCoreError, ClientError

from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS, TIED_TO_PIPE, Node
from tests.system.conftest import DevCluster, start_dev
from tests.system.machines import typed


def start(data: Path, port: int, *words: str, **settings: str) -> Node:
    node = Node(data.name, data, port)
    node.launch(*words, "--data", data, "--port", port, TIED_TO_PIPE, MYS3D_BIND="127.0.0.1", **settings)
    return node


@pytest.mark.slow
def test_three_directories_form_a_cluster_by_start_and_join(tools: Any, tmp_path: Path) -> None:
    port = tools.free_port_run()
    settings = {
        "MYS3D_ACCESS_KEY": "ROOTKEY",
        "MYS3D_SECRET_KEY": "root-secret-key",
        "MYS3D_METRICS_TOKEN": "scrape-token",
    }
    nodes: list[Node] = []
    try:
        nodes.append(start(tmp_path / "a", port, "start", "--zone", "home", **settings))
        client = tools.s3_client(f"http://127.0.0.1:{port}", "ROOTKEY", "root-secret-key")
        tools.eventually(lambda: answers(client), START_SECONDS, "the first node serves")
        client.create_bucket(Bucket="grown")
        client.put_object(Bucket="grown", Key="early", Body=b"one copy" * 1000)
        for number, name in enumerate(["b", "c"], start=1):
            token = tools.run_mys3d("token", "--data", str(tmp_path / "a")).stdout.strip()
            assert token.count("\n") == 0
            nodes.append(start(tmp_path / name, port + 10 * number, "join", token, "--zone", name))
            grown = partial(has_copies, tmp_path / "a", number + 1)
            tools.eventually(grown, START_SECONDS, f"{number + 1} copies", 0.2)
        metrics = scraped(port + 1, "scrape-token")
        assert 'mys3d_s3_requests_total{operation="PutObject",status="200"} 1.0' in metrics
        assert "mys3d_raft_is_leader 1.0" in metrics
        nodes[0].kill()
        other = tools.s3_client(
            f"http://127.0.0.1:{port + 20}", "ROOTKEY", "root-secret-key", retries={"max_attempts": 5}
        )
        tools.eventually(lambda: answers(other), START_SECONDS, "the others serve without the first")
        assert other.get_object(Bucket="grown", Key="early")["Body"].read() == b"one copy" * 1000
        other.put_object(Bucket="grown", Key="late", Body=b"two nodes are a majority of three")
        move_one_then_all(tools, tmp_path, nodes)
    finally:
        for node in nodes:
            node.kill()


def scraped(admin_port: int, token: str) -> str:
    """The metrics of a node, as Prometheus reads them."""
    request = Request(f"http://127.0.0.1:{admin_port}/metrics", headers={"Authorization": f"Bearer {token}"})
    with urlopen(request, timeout=30) as response:
        return str(response.read().decode())


def move_one_then_all(tools: Any, folder: Path, nodes: list[Node]) -> None:
    """Node a comes back at another port; then all three do, and only a's new address is known."""

    def move(name: str, port: int, *words: str) -> Any:
        nodes.append(start(folder / name, port, "start", *words))
        return tools.s3_client(f"http://127.0.0.1:{port}", "ROOTKEY", "root-secret-key", retries={"max_attempts": 5})

    first = move("a", tools.free_port_run(1))
    tools.eventually(lambda: answers(first), START_SECONDS, "the first node serves at another port")
    for node in nodes:
        node.send(signal.SIGTERM)
    for node in nodes:
        node.ended(60)
    port = tools.free_port_run()
    clients = [move("a", port)]
    facts = tools.eventually(partial(written, folder / "a" / "node.json"), START_SECONDS, "the first node listens")
    peer = json.loads(facts)["peers"]
    clients += [move("b", port + 10, "--peer", peer), move("c", port + 20, "--peer", peer)]
    for client in clients:
        tools.eventually(partial(answers, client), START_SECONDS, "a node serves after all have moved")
        assert client.get_object(Bucket="grown", Key="late")["Body"].read() == b"two nodes are a majority of three"


def written(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def answers(client: Any) -> bool:
    try:
        client.list_buckets()
    except (BotoCoreError, ClientError):
        return False
    return True


def has_copies(data: Path, count: int) -> bool:
    """True when every blob has so many verified copies: nothing is missing and no transition runs."""
    done = typed("status", "--json", "--data", data)
    if done.exit_code not in (0, 8):
        return False
    status = json.loads(done.stdout)
    is_whole = not status["layout"]["in_transition"] and not status["copies"]["missing_blobs"]
    return bool(is_whole and status["copies"]["target"] == count)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevCluster]:
    """Three nodes that each test leaves healthy."""
    found = start_dev(tmp_path_factory.mktemp("cluster") / "data", free_port_run())
    yield found
    found.stop()


@pytest.mark.slow
def test_a_killed_node_stays_down_until_started(cluster: Any, tools: Any) -> None:
    client = cluster.client("n1")
    client.put_object(Bucket="demo", Key="before", Body=b"b" * 100_000)
    assert cluster.command("dev", "kill", "n2").returncode == 0
    tools.eventually(lambda: cluster.status()["health"] != "healthy", START_SECONDS, "status says degraded", 0.2)
    for number in range(10):
        client.put_object(Bucket="demo", Key=f"during-{number}", Body=b"%d" % number * 1000)
    assert cluster.client("n3").get_object(Bucket="demo", Key="before")["Body"].read() == b"b" * 100_000
    assert cluster.command("dev", "start", "n2").returncode == 0
    tools.eventually(
        lambda: cluster.status()["health"] == "healthy" and not cluster.status()["copies"]["missing_blobs"],
        START_SECONDS,
        "n2 is back and has every copy",
        0.3,
    )
    for number in range(10):
        answer = cluster.client("n2").get_object(Bucket="demo", Key=f"during-{number}")
        assert answer["Body"].read() == b"%d" % number * 1000


@pytest.mark.slow
def test_a_restarted_cluster_has_everything(tools: Any, cluster: Any) -> None:
    cluster.client("n2").put_object(Bucket="demo", Key="kept", Body=b"over the night")
    port = int(cluster.node("n1")["s3"].rsplit(":", 1)[1])
    cluster.stop()
    again = tools.start_dev(cluster.data, port)
    cluster.supervisor = again.supervisor
    assert again.facts["access_key"] == cluster.facts["access_key"]
    for name in again.names:
        assert again.client(name).get_object(Bucket="demo", Key="kept")["Body"].read() == b"over the night"


@pytest.mark.slow
def test_a_token_is_used_once(tools: Any, lone_node: Any, tmp_path: Path) -> None:
    token = lone_node.command("token").stdout.strip()
    port = tools.free_port_run(2)
    with start(tmp_path / "x", port, "join", token):
        tools.eventually(lambda: len(lone_node.status()["nodes"]) == 2, START_SECONDS, "the second node is a member")
        again = tools.run_mys3d("join", token, "--data", str(tmp_path / "y"), "--port", str(port + 10))
        assert again.returncode != 0
        assert "token" in again.stderr
        assert "Traceback" not in again.stderr
