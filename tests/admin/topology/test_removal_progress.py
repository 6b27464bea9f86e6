"""The status of a disk removal lists the steps in progress, and what blocks it until an operator acts."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.admin.topology.plans import progress_of, removal_progress
from mys3d.messages import Message
from mys3d.model.shards import CodedTotals
from mys3d.ports import Mirror, Mirrors
from tests.reports import coded, directory, disk, machine, one, reports

PATH = "/old/blobs"


def leaving(state, node="n1", **fields):
    """With one more disk, which is leaving and which no plan names."""
    answer = state.answers[node]
    old = directory(path=PATH, device=9, disk="old", id="old", is_leaving=True, is_writable=False, **fields)
    return replace(state, answers=state.answers | {node: replace(answer, disk=disk(*answer.disk.directories, old))})


def shown(state):
    progress = removal_progress(state)
    return [each.id for each in progress.waits_for], [each.id for each in progress.obstacles]


def test_nothing_is_shown_while_no_disk_is_leaving():
    assert removal_progress(coded(3, 2, 12, 1)) is None


@pytest.mark.parametrize(
    ("coding", "down", "expected"),
    [
        ({}, (), (["plans.verifying"], [])),
        ({"unconfirmed_count": 2}, (), (["plans.awaits-confirmation"], [])),
        ({"unconfirmed_count": 2}, (3,), ([], ["plans.node-down"])),
        ({"emptying_obstacle": str(Message("shards.no-room-for-deleted"))}, (), ([], ["status.on-node"])),
    ],
)
def test_the_old_shards_of_another_node(coding, down, expected):
    assert shown(leaving(coded(3, 2, 12, 1, coding={"n2": coding}, down=down), "n2", shards_count=5)) == expected


def test_older_software_is_known_to_wait_for_garbage_collection():
    state = leaving(coded(3, 2, 12, 1), shards_count=5)
    state = replace(state, members=tuple(structs.replace(each, level=4) for each in state.members))
    assert shown(state) == (["plans.awaits-collection"], [])


def test_copies_are_not_said_to_move_without_a_majority():
    fields = machine(1, bytes_moving=1000)
    working = ["plans.emptying-disk", "plans.copying"]
    assert shown(leaving(reports(3, down=(3,), n1=fields), blobs_count=1)) == (working, [])
    assert shown(leaving(reports(3, down=(2, 3), n1=fields), blobs_count=1)) == ([], ["plans.needs-majority"])


def test_second_copies_wait_for_the_other_machine():
    fields = machine(1, obstacle=str(Message("plans.keeps-copies", path=PATH)))
    assert shown(leaving(reports(2, voters=(1,), n1=fields), blobs_count=1)) == (["status.on-node"], [])
    assert shown(leaving(reports(2, voters=(1,), down=(2,), n1=fields), blobs_count=1)) == ([], ["plans.node-down"])


def test_an_empty_disk_waits_for_its_mirror_and_is_blocked_if_no_other_disk_takes_that():
    fields = machine(2, 2, obstacle=str(Message("plans.keeps-mirror", path=PATH)))
    mirrors = (Mirror("/d1", ("d1",), True, ""), Mirror(f"{PATH}/mirror", ("old",), True, ""))
    progress = removal_progress(leaving(one(1, fields | {"mirrors": Mirrors(2, mirrors)})))
    assert f"n1: {PATH} is empty, but its disk still holds a mirror of the metadata" in map(str, progress.waits_for)
    failing = Mirrors(2, (*mirrors, Mirror("/d2/blobs/mirror", ("d2",), False, "it is full")))
    assert shown(leaving(one(1, fields | {"mirrors": failing}))) == ([], ["plans.mirror-fails"])


def test_a_node_that_is_down_blocks_a_change_of_disks_only_if_blobs_are_coded():
    state = coded(3, 2, 12, 1, down=(3,))
    assert [each.id for each in progress_of(state, ["n1"]).obstacles] == ["plans.node-down"]
    uncoded = replace(state, coded=CodedTotals())
    assert progress_of(uncoded, ["n1"]).obstacles == ()
    assert shown(leaving(uncoded)) == (["plans.emptying-disk"], [])
    assert shown(leaving(coded(3, 2, 12, 1, down=(3,)), shards_count=5))[1] == ["plans.node-down"]


@pytest.mark.parametrize(("point", "name"), [("/mnt", "/mnt"), ("", "/old"), ("/", PATH)])
def test_the_disk_that_is_emptied_is_named(point, name):
    (work,) = removal_progress(leaving(coded(3, 2, 12, 1), mount_point=point)).waits_for
    assert str(work) == f"n1 empties the disk {name}"
