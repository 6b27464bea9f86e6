"""Two SSDs and two hard disks with appended objects and protected snapshots, and their backup, as 0.13 left them."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from mys3d.node.ownership.stamps import read_stamp
from tests.harness.clients import AskedNode
from tests.harness.clocks import shifted_clock
from tests.harness.disks import NotHere
from tests.harness.software import FOURTH, TODAY
from tests.released import tiered
from tests.released.answers import lost
from tests.released.data import unpacked
from tests.released.setups import ROOT_KEY
from tests.released.test_data import restore
from tests.released.tiered import LOGS, NOW, TIERED, TIERED_BACKUP

pytestmark = pytest.mark.slow
each_source = pytest.mark.parametrize("source", [TIERED, TIERED_BACKUP])


@contextmanager
def started(source: str, folder: Path, **settings: str) -> Iterator[AskedNode]:
    """A node on the unpacked disks, or restored from their backup."""
    node = tiered.node_in(folder) if source == TIERED else AskedNode("n1", folder / "restored")
    if source == TIERED_BACKUP:
        restore(folder / TIERED_BACKUP, node.data, ROOT_KEY, **settings)
    node.start(software=TODAY, **settings)
    try:
        node.wait_until_ready()
        yield node
    finally:
        node.kill()


@each_source
def test_objects_and_snapshots_are_served_and_appends_go_on(source: str, tmp_path: Path) -> None:
    unpacked(FOURTH, tmp_path)
    before = read_stamp(tiered.node_in(tmp_path).data).lineage
    with started(source, tmp_path, MYS3D_STATE=str(tmp_path / "state")) as node:
        tiered.check(node, ROOT_KEY)
        assert node.ask("disk-tiering-status")["state"] == "on"
        root, log = node.client(**ROOT_KEY), {"Bucket": LOGS, "Key": "app.log"}
        root.put_object(**log, Body=b"more", WriteOffsetBytes=len(NOW["app.log"]))
        assert root.get_object(**log)["Body"].read() == NOW["app.log"] + b"more"
        assert "no damage was found" in node.say("doctor")
        node.stop()
    for disk in node.disks:
        runs = read_stamp(disk / "blobs").lineage.runs
        assert runs[: len(before.runs)] == before.runs != runs, "the stamps continue the history of the release"


@each_source
def test_locks_and_holds_are_those_that_the_release_listed(source: str, tmp_path: Path) -> None:
    """A lock lasts at most a year, so the node and the commands run with the clock of the archive's day."""
    document = unpacked(FOURTH, tmp_path)[TIERED]
    try:
        settings = shifted_clock(document["written_at"] + 60 - int(time.time()))
    except NotHere as reason:
        pytest.skip(str(reason))
    settings["MYS3D_STATE"] = str(tmp_path / "state")
    with started(source, tmp_path, **settings) as node:
        for each in document["snapshots"]["buckets"]:
            words = "snapshot", "delete", each["bucket"], each["snapshots"][0]["name"], "--yes"
            refused = TODAY.run(*words, data=node.data, **settings)
            assert refused.returncode and "is locked until" in refused.stderr, refused
        listed = TODAY.run("admin", "snapshot-list", "--json", data=node.data, **settings)
    assert list(lost(document["snapshots"], json.loads(listed.stdout))) == []
