"""Plans compare setups, and work is done only when the nodes report so."""

from dataclasses import replace

import msgspec
import pytest

from mys3d.admin.calls import StorageProgress
from mys3d.admin.topology.estimates import seconds_for
from mys3d.admin.topology.plans import Stored, describe_tolerance, lowered, progress_of, setup_of
from mys3d.health.states import Tolerance
from mys3d.health.tolerance import planned_tolerance
from mys3d.messages.wire import to_plain
from mys3d.ports import DiskCopies, Mirror, Mirrors
from tests.messages.sentences import sentences
from tests.reports import directory, disk, machine, reports, survive

ROOM = directory().room_bytes


@pytest.mark.parametrize(
    ("disks", "failures", "more", "words"),
    [
        ([4], 0, {}, "no failure: the loss of one disk may lose data"),
        ([2], 1, {}, "the loss of any 1 disk, and requests continue"),
        ([4], 2, {}, "the loss of any 2 disks, and requests continue"),
        ([1, 1], 0, {}, "the loss of any 1 disk, or of any 1 machine, but requests may then stop"),
        ([1, 1], 0, {"has_witness": True}, "the loss of any 1 disk, or of any 1 machine, but writes may then stop"),
        ([2, 2], 2, {}, "the loss of any 3 disks, or of a machine and 1 disk; requests continue without 1 disk"),
        (
            [1, 1, 1],
            0,
            {},
            "the loss of any 2 disks, or of any 2 machines; requests continue without 1 disk or 1 machine",
        ),
    ],
)
def test_what_is_survived_is_said_with_whether_requests_continue(disks, failures, more, words):
    assert str(describe_tolerance(planned_tolerance(disks, failures, **more))) == words


def test_requests_are_not_promised_without_a_machine_and_a_disk_at_once():
    """Of machines with 2, 2 and 1 disks, that loss can leave one voter."""
    tolerance = Tolerance(nodes=1, disks=2, nodes_without_loss=1, disks_without_loss=2, failures_without_loss=2)
    assert str(describe_tolerance(tolerance)).endswith("and 1 disk; requests continue without 2 disks or 1 machine")


def test_every_figure_that_becomes_lower_is_named():
    assert lowered(planned_tolerance([4], 1), planned_tolerance([4], 2)) == ()
    assert sentences(lowered(planned_tolerance([4], 2), planned_tolerance([4], 1))) == (
        "disks that may fail without loss of data: 1 instead of 2",
        "disks that may fail while requests continue: 1 instead of 2",
    )
    assert sentences(lowered(planned_tolerance([4], 2), planned_tolerance([4, 1], 2))) == (
        "disks that may fail while requests continue: 0 instead of 2",
    )


def test_a_setup_has_the_disks_in_service_with_what_they_hold():
    held = disk(directory(disk="a", held_bytes=7, reclaimable_bytes=3), directory(path="/e", disk="a", held_bytes=10))
    setup = setup_of(reports(3, down=[3], n1=machine(3, out=[2]), n2={"disk": held}))
    assert setup.machines == {"n1": {"d1": ROOM, "d3": ROOM}, "n2": {"a": ROOM + 20}, "n3": {"": 1}}


def test_nodes_that_share_a_disk_are_not_promised_to_survive_its_loss():
    apart = reports(3, **{f"n{number}": machine(1) for number in (1, 2, 3)})
    together = replace(apart, members=tuple(msgspec.structs.replace(each, machine="one") for each in apart.members))
    assert [setup_of(each).tolerance.disks_without_loss for each in (apart, together)] == [2, 0]
    assert str(describe_tolerance(setup_of(together).tolerance)).endswith("; the loss of one disk may lose data")


def test_small_objects_take_longer_than_large_ones():
    large, small = seconds_for(10**12, Stored(250_000, 10**12)), seconds_for(10**12, Stored(10**8, 10**12))
    assert large[0] < large[1] < small[1] and large[0] < small[0]
    assert seconds_for(0, Stored()) == (0, 0)


def progress(failures=1, **fields):
    return progress_of(reports(1, settings=survive(failures), n1=machine(3, 2) | fields), ["n1"])


def test_work_is_done_when_the_node_has_the_setting_its_copies_and_its_mirrors():
    assert progress() == StorageProgress()
    assert sentences(progress(2).waits_for) == ("n1 compares its disks", "n1 mirrors its metadata")
    assert sentences(progress(copies=DiskCopies(2, 1, is_checking=True)).waits_for) == ("n1 compares its disks",)
    copying = DiskCopies(2, 1, blobs_lacking=1, bytes_lacking=2000, bytes_moving=1000)
    assert to_plain(progress(copies=copying)) == to_plain(StorageProgress(3000, ("n1 copies 3.0 KB",)))
    filling = Mirrors(2, (Mirror("/d1", ("d1",), True), Mirror("/d2/blobs/mirror", ("d2",), False)))
    assert sentences(progress(mirrors=filling).waits_for) == ("n1 mirrors its metadata",)
    assert sentences(progress(blobs_missing=2).waits_for) == ("n1 fetches 2 blobs from other nodes",)
    first, *others = machine(3)["disk"].directories
    removal = progress(disk=disk(*others, replace(first, is_leaving=True)))  # it has one of the mirrors
    assert sentences(removal.waits_for) == ("n1 empties the disk /d1", "n1 mirrors its metadata")


def test_no_one_waits_for_what_needs_a_person():
    stuck = DiskCopies(2, 1, blobs_lacking=1, bytes_lacking=9, obstacle="too few disks have room", is_stuck=True)
    assert to_plain(progress(copies=stuck)) == to_plain(StorageProgress(9, (), ("n1: too few disks have room",)))
    failing = Mirrors(2, (Mirror("/d1", ("d1",), True), Mirror("/d2/blobs/mirror", ("d2",), False, "ENOSPC")))
    assert to_plain(progress(mirrors=failing)) == to_plain(
        StorageProgress(0, (), ("n1: the mirror /d2/blobs/mirror cannot be written: ENOSPC",))
    )
    few = progress_of(reports(1, settings=survive(2), n1=machine(2, 3, 2, bytes_lacking=5)), ["n1"])
    assert to_plain(few) == to_plain(
        StorageProgress(5, ("n1 copies 5 B",), ("n1: 3 disks are needed, and 2 in service: mys3d disk list",))
    )
    assert sentences(progress_of(reports(3, down=[3], n1={"blobs_missing": 1}), ["n1"]).waits_for) == ()
    assert to_plain(progress_of(reports(3, down=[3]), ["n3"])) == to_plain(
        StorageProgress(0, (), ("n3 does not answer: mys3d status",))
    )
