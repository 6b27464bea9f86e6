"""A real node loses the first of its three disks, which are small file systems in memory. Needs root."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.bench.network import run_tool
from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, KEYS, Cluster
from tests.campaigns.machine import NOTICE_SECONDS, Machine, place_on
from tests.campaigns.workload import NOISE

pytestmark = pytest.mark.slow

SIZES = (100, 70_000, 5 << 20)  # in the log, one blob, two blobs


@pytest.fixture
def machine(own_world: Path, tmp_path: Path) -> Iterator[Machine]:
    for number in (1, 2, 3):
        run_tool("mount", "--mkdir", "-t", "tmpfs", "-o", "size=1g", "none", str(own_world / f"d{number}"))
    machine = Machine(Cluster([place_on("n1", own_world, 3, tmp_path)]), "n1", [])
    try:
        machine.start()
        machine.wait_until_protected(1)
        yield machine
    finally:
        machine.cluster.stop()


def body_of(key: str) -> bytes:
    return key.encode() + NOISE[: int(key.rpartition("/")[2])]


def ask(machine: Machine, method: str, prefix: str) -> None:
    """Write an object of each size, or read and compare them."""
    connection = Connection(machine.place.host, machine.place.port, KEYS)
    try:
        for key in (f"{prefix}/{size}" for size in SIZES):
            answer = connection.ask(method, f"/{BUCKET}/{key}", body=body_of(key) if method == "PUT" else b"")
            assert answer.status == 200, f"{method} {key}: {answer.status} {answer.code}"
            assert method == "PUT" or answer.body == body_of(key)
    finally:
        connection.close()


def test_the_same_command_starts_a_node_whose_first_disk_is_missing(machine: Machine) -> None:
    ask(machine, "PUT", "before")
    machine.cluster.kill("n1")
    run_tool("umount", str(machine.place.data))
    machine.start()
    ask(machine, "GET", "before")
    ask(machine, "PUT", "after")
    assert json.loads(machine.command("status", "--json").stdout)["health"] == "degraded"
    assert list(machine.place.data.iterdir()) == []


def test_a_running_node_continues_when_its_first_disk_is_erased(machine: Machine) -> None:
    ask(machine, "PUT", "before")
    shutil.rmtree(machine.place.data, ignore_errors=True)  # all but the mount point
    machine.cluster.wait_for(lambda: machine.status().get("health") == "degraded", NOTICE_SECONDS, "status notices")
    ask(machine, "GET", "before")
    ask(machine, "PUT", "after")
    machine.cluster.kill("n1")
    machine.start()
    ask(machine, "GET", "before")
    ask(machine, "GET", "after")
    assert machine.cluster.crashes == []
