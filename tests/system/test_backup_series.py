"""Histories of one cluster that share a destination, on real processes."""

import json
import shutil
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli.failure import Exit
from tests.free_ports import free_port_run
from tests.harness.nodes import Node
from tests.harness.software import FOURTH, TODAY, Missing, released
from tests.harness.waiting import eventually
from tests.system.machines import typed

pytestmark = pytest.mark.slow
KEYS = {"MYS3D_ACCESS_KEY": "admin", "MYS3D_SECRET_KEY": "a-secret-for-tests"}


@pytest.fixture
def node_of(tmp_path: Path) -> Iterator[Callable[[str], Node]]:
    nodes: list[Node] = []

    def make(name: str) -> Node:
        settings = KEYS | {"MYS3D_STATE": str(tmp_path / f"state-{name}"), "MYS3D_GATEWAYS": "0"}
        nodes.append(Node(name, tmp_path / name, free_port_run(1), settings=settings))
        return nodes[-1]

    yield make
    for node in nodes:
        node.kill()


def run(*nodes: Node) -> None:
    for node in nodes:
        node.start()
    for node in nodes:
        node.wait_until_ready()


def back_up(node: Node, vault: Path) -> str:
    return str(json.loads(node.say("backup", vault, "--keep", "1", "--json"))["name"])


def series_in(vault: Path) -> dict[str, str]:
    return {each["name"]: each["series"] for each in json.loads(TODAY.say("backup", "list", vault, "--json"))}


def test_a_former_majority_keeps_the_recovered_backups_and_rejoins_only_on_request(
    node_of: Callable[[str], Node], tools: Any, tmp_path: Path
) -> None:
    survivor, *others = (node_of(name) for name in ("n1", "n2", "n3"))
    vault = tmp_path / "vault"
    run(survivor)
    for node in others:
        node.start(token=survivor.say("token").split()[0])
    eventually(lambda: "can lose 1 node" in typed("status", "--data", survivor.data).stdout, 120, "all three vote", 0.5)
    back_up(survivor, vault)
    for node in (survivor, *others):
        node.kill()
    assert "keep the former members from starting" in survivor.run("recover", "--yes").stderr
    run(survivor, *others)
    ours = back_up(survivor, vault)
    restore = ("restore", vault, "--data", tmp_path / "new", "--dry-run", "--json")
    assert json.loads(TODAY.say(*restore))["name"] == ours

    tools.s3_client(others[0].s3, *KEYS.values()).create_bucket(Bucket="split")
    theirs = back_up(others[0], vault)
    series = series_in(vault)
    assert list(series) == [ours, theirs]
    assert TODAY.run(*restore).returncode == Exit.REFUSED
    assert json.loads(TODAY.say(*restore, "--series", series[ours][:8]))["name"] == ours

    for node in others:
        node.kill()
    token = survivor.say("token").split()[0]
    others[0].start("--rejoin", token=token)
    assert (others[0].ended(), "--discard-writes" in others[0].output()) == (Exit.REFUSED, True)
    others[0].start("--rejoin", "--discard-writes", token=token)
    others[0].wait_until_ready()


def test_a_rollback_that_nobody_notices_begins_a_series_and_release_0_13_removes_nothing(
    node_of: Callable[[str], Node], tmp_path: Path
) -> None:
    node, vault = node_of("n1"), tmp_path / "vault"
    try:
        old = node.software = released(FOURTH, tmp_path / "old")
    except Missing as error:
        pytest.skip(str(error))

    def roll_back() -> None:
        node.stop()
        shutil.rmtree(node.data)
        shutil.copytree(tmp_path / "clone", node.data)
        node.settings = {**node.settings, "MYS3D_STATE": tempfile.mkdtemp(dir=tmp_path)}  # as in a virtual machine

    run(node)
    back_up(node, vault)
    node.stop()
    shutil.copytree(node.data, tmp_path / "clone")
    node.software = TODAY
    run(node)
    lost = back_up(node, vault)
    assert list(series_in(vault)) == [lost], "the upgraded node goes on with its series"
    roll_back()
    run(node)
    *_, last = (back_up(node, vault) for _ in range(3))
    assert list(series_in(vault)) == [lost, last]
    roll_back()
    node.software = old
    run(node)
    assert "newer software" in node.run("backup", vault, "--keep", "1").stderr
    assert list(series_in(vault))[:2] == [lost, last]
