"""Nodes that die, are replaced, leave and are drained until one is left, on real processes (`make lost-node`)."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.harness.nodes import Node
from tests.harness.software import clean_environment

OBJECTS_COUNT = 40


@contextmanager
def joined(cluster: Any, name: str, port: int, data: Path) -> Iterator[None]:
    """A further node, by the commands that an operator types."""
    token = cluster.command("token")
    assert token.returncode == 0, token.stderr
    words = ["join", "-", "--data", data, "--port", port, "--bind", "127.0.0.1", "--advertise", "127.0.0.1"]
    with Node(name, data, port, log_file=data.parent / f"{name}.log") as node:
        node.launch(*words, given=token.stdout, MYS3D_NAME=name)
        yield


def states(cluster: Any) -> dict[str, str]:
    return {node["name"]: node["state"] for node in cluster.status()["nodes"]}


def is_settled(cluster: Any, *names: str) -> bool:
    status = cluster.status()
    is_calm = not status.get("layout", {}).get("in_transition", True) and status["copies"]["missing_blobs"] == 0
    return is_calm and {node["name"] for node in status["nodes"]} == set(names)


@pytest.mark.campaign
def test_from_a_dead_node_and_a_new_one_down_to_a_single_node_nothing_is_lost(tools: Any, tmp_path: Path) -> None:
    port = tools.free_port_run(4)
    cluster = tools.start_dev(tmp_path / "three", port, nodes=3)
    bodies = {f"{number}": os.urandom(100_000) for number in range(OBJECTS_COUNT)}

    def done(*words: str) -> None:
        told = cluster.command(*words, "--yes")
        assert told.returncode == 0, told.stderr

    def verify() -> None:
        for key, body in bodies.items():
            assert client.get_object(Bucket="kept", Key=key)["Body"].read() == body
        client.put_object(Bucket="kept", Key="another", Body=b"x")

    try:
        tools.eventually(lambda: is_settled(cluster, "n1", "n2", "n3"), 60, "three nodes", 0.3)
        assert cluster.command("settings", "dead_after_ms=1500").returncode == 0
        client = cluster.client("n1", retries={"max_attempts": 8})
        client.create_bucket(Bucket="kept")
        for key, body in bodies.items():
            client.put_object(Bucket="kept", Key=key, Body=body)
        assert cluster.command("dev", "kill", "n3").returncode == 0
        with joined(cluster, "n4", port + 30, tmp_path / "n4"):
            held = lambda: {n["name"]: n["disk"]["blobs_count"] for n in cluster.status()["nodes"]}.get("n4", 0)  # noqa: E731
            tools.eventually(held, 60, "the new node holds blobs", 0.3)
            tools.eventually(lambda: not cluster.status()["layout"]["in_transition"], 60, "a layout with n4", 0.3)
            done("replace", "n3")
            tools.eventually(lambda: is_settled(cluster, "n1", "n2", "n4"), 60, "n3 is replaced", 0.3)
            assert held() >= OBJECTS_COUNT
            verify()
            assert run_leave(tmp_path / "n4").returncode == 0
            tools.eventually(lambda: is_settled(cluster, "n1", "n2"), 60, "n4 has left", 0.3)
        verify()
        done("drain", "n2")
        tools.eventually(lambda: states(cluster).get("n2") == "drained", 60, "n2 holds nothing", 0.3)
        assert cluster.command("safe-to-stop", "n2").returncode == 0
        assert cluster.command("dev", "kill", "n2").returncode == 0
        verify()
        assert cluster.command("remove", "n2").returncode == 0
        tools.eventually(lambda: is_settled(cluster, "n1"), 60, "one node is left", 0.3)
        verify()
    finally:
        cluster.stop()


def run_leave(data: Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-m", "mys3d", "leave", "--yes", "--data", str(data)],
        env=clean_environment(),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
