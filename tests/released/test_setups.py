"""Four erasure-coded disks, their backup, and two machines with a witness, as releases from 0.12 on left them.

The directories are unpacked to other paths than they had, so most tests also move their nodes.
"""

import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.harness.clients import AskedNode
from tests.harness.software import FOURTH, THIRD, TODAY, Release, Software
from tests.harness.waiting import eventually
from tests.node.ownership.machine import listing
from tests.released import setups
from tests.released.data import unpacked
from tests.released.setups import COMPRESSED, NOW, PLAIN, ROOT_KEY, SNAPSHOT, THEN, check_history, objects_of
from tests.released.test_data import restore

Start = Callable[..., None]
each_release = pytest.mark.parametrize("writer", [THIRD, FOURTH], ids=str)


@pytest.fixture
def start(writer: Release, tmp_path: Path) -> Iterator[Start]:
    def launch(node: AskedNode, *options: str) -> None:
        ending.callback(node.kill)
        node.start(*options, MYS3D_STATE=str(tmp_path / "state"))

    unpacked(writer, tmp_path)
    with ExitStack() as ending:
        yield launch


@pytest.mark.parametrize(
    ("writer", "lost_count"),
    [(THIRD, 0), *(pytest.param(each, 1, marks=pytest.mark.slow) for each in (THIRD, FOURTH))],
    ids=str,
)
def test_coded_disks_serve_their_objects_and_snapshots(start: Start, tmp_path: Path, lost_count: int) -> None:
    """Here they share a file system, so the node also begins to convert the shards back to copies."""
    node = setups.coded_node(tmp_path)
    for disk in node.disks[1 : 1 + lost_count]:
        shutil.rmtree(disk)
    start(node)
    node.wait_until_ready()
    check_history(node, ROOT_KEY)


@pytest.mark.slow
@each_release
def test_coded_disks_are_exported(writer: Release, tmp_path: Path) -> None:
    unpacked(writer, tmp_path)
    words = TODAY.words("export", *map(str, setups.coded_node(tmp_path).disks), str(tmp_path / "files"))
    subprocess.run(words, env=TODAY.environment(), timeout=120, check=True)
    for bucket in (PLAIN, COMPRESSED):
        assert {path.name: path.read_bytes() for path in (tmp_path / "files" / bucket).iterdir()} == NOW


@pytest.mark.slow
@each_release
def test_the_backup_of_coded_disks_is_restored_and_then_a_snapshot(start: Start, tmp_path: Path) -> None:
    node = AskedNode("n1", tmp_path / "restored")
    restore(tmp_path / setups.CODED_BACKUP, node.data, ROOT_KEY)
    start(node)
    node.wait_until_ready()
    check_history(node, ROOT_KEY)
    node.say("snapshot", "restore", COMPRESSED, SNAPSHOT, "--yes")
    assert objects_of(node.client(**ROOT_KEY), COMPRESSED) == THEN


@pytest.mark.slow
@each_release
def test_old_snapshots_are_locked_and_old_objects_raise_the_alarm(start: Start, tmp_path: Path) -> None:
    node = setups.coded_node(tmp_path)
    start(node)
    node.wait_until_ready()

    def listed() -> Any:
        return node.ask("snapshot-list", bucket=PLAIN)["buckets"][0]["snapshots"]

    def lock() -> bool:
        return TODAY.run("snapshot", "lock", PLAIN, SNAPSHOT, "1d", "--yes", data=node.data).returncode == 0

    eventually(lock, 60, "the node has announced its software, and locks the snapshot")
    node.ask("snapshot-schedule", bucket=PLAIN, daily=2, daily_lock_seconds=86400)
    eventually(lambda: len(listed()) > 1, 60, "the schedule has taken a snapshot")
    root = node.client(**ROOT_KEY)
    for key in NOW:
        root.delete_object(Bucket=PLAIN, Key=key)
    node.stop()
    start(node)
    node.wait_until_ready()
    old, scheduled = listed()[:2]
    assert old["locked_until"] and scheduled["locked_until"] and scheduled["is_held"]
    for each, objects in ((old, THEN), (scheduled, NOW)):
        refused = TODAY.run("snapshot", "delete", PLAIN, each["name"], "--yes", data=node.data)
        # The data is days old, so without a synchronised kernel the lock counts running time and has no date.
        assert refused.returncode == 7 and ("is locked until" in refused.stderr or "is still locked" in refused.stderr)
        assert objects_of(root, each["read_as"]) == objects


@pytest.mark.slow
@each_release
def test_a_witness_still_lets_one_of_two_machines_serve(start: Start, tmp_path: Path) -> None:
    first, second, witness = nodes = setups.witnessed_nodes(tmp_path)
    start(first)
    for node in (second, witness):
        start(node, "--peer", f"127.0.0.1:{first.port + 2}")
    for node in nodes:
        node.wait_until_ready()
    setups.wait_until_healthy(first, 3)
    first.kill()
    check_history(second, ROOT_KEY)
    assert not list(witness.data.rglob("*.volume"))


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="mounting disks needs root")
@pytest.mark.parametrize("release", [THIRD, FOURTH], indirect=True, ids=str)
def test_no_command_for_a_copy_reaches_disks_that_were_upgraded_in_place(release: Software, tmp_path: Path) -> None:
    with setups.coded_machine(release, tmp_path) as node, ExitStack() as ending:
        node.stop()
        copy = setups.copy_disks(node, tmp_path)
        node.start(software=TODAY)
        node.wait_until_ready()
        check_history(node, ROOT_KEY)
        node.client(**ROOT_KEY).put_object(Bucket=PLAIN, Key="later", Body=NOW["kept"][1:])
        node.stop()
        before = list(map(listing, node.disks))

        def run(*words: object) -> tuple[int, str]:
            command = TODAY.words(*map(str, words))
            done = subprocess.run(command, env=TODAY.environment(), timeout=120, capture_output=True, text=True)
            return done.returncode, done.stdout + done.stderr

        for words in (["doctor"], ["recover", "--yes"]):  # these take only one directory
            code, said = run(*words, "--data", copy.data)
            assert code != 0 and f"{copy.data} is a copy of {node.data}" in said, said
        assert run("export", *copy.disks, tmp_path / "files")[0] == 0
        assert {path.name: path.read_bytes() for path in (tmp_path / "files" / PLAIN).iterdir()} == NOW
        ending.callback(copy.kill)
        copy.start(software=TODAY)
        copy.wait_until_ready()
        check_history(copy, ROOT_KEY)
        copy.stop()
        assert run("recover", "--yes", "--data", copy.data)[0] == 0
        assert list(map(listing, node.disks)) == before
        node.start(software=TODAY)
        node.wait_until_ready()
        assert objects_of(node.client(**ROOT_KEY), PLAIN) == NOW | {"later": NOW["kept"][1:]}
