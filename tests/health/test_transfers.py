"""The progress of repairs and moves is true when it is read, and promises no protection."""

from dataclasses import make_dataclass, replace

import msgspec
import pytest

from mys3d.duties.repair.progress import DISK_COPIES, NODE_COPIES, SHARDS
from mys3d.health.problems import problems_of
from mys3d.health.reports import tolerance_of
from mys3d.health.states import MoveProgress
from mys3d.health.transfers import transfers_of
from mys3d.model.shards import Slot
from mys3d.ports import NodeStatus
from mys3d.runtime.countdown import Remaining
from tests.admin.coded_setups import with_answer, without
from tests.reports import FULL, coded, machine, one, reports

MB = 10**6


def replacing(state, *directories):
    """New directories on the same nodes take the slots of these."""

    def successor(slot):
        new = msgspec.structs.replace(slot.place, directory=f"{slot.place.directory}-new")
        return Slot(slot.number, new) if slot.place.directory in directories else slot

    rows = {row: tuple(map(successor, row)) for row in set(state.plan.base)}
    awaited = {name.partition("d")[0]: frozenset(range(1024)) for name in directories}
    return replace(state, plan=replace(state.plan, target=tuple(map(rows.get, state.plan.base)), awaited=awaited))


def receiving(state, node, left_bytes, seconds=None, idle_seconds=0, **coding):
    status = replace(state.answers[node].coding, bytes_coming=left_bytes, **coding)
    remaining = {SHARDS: Remaining(left_bytes, left_bytes, seconds, idle_seconds)}
    return with_answer(state, node, coding=status, remaining=remaining)


def line(state, layout=None):
    (transfer,) = transfers_of(state, layout)
    return str(transfer.sentence)


ONE = replacing(coded(1, 4, 16, 2, out=["n1d4"]), "n1d4")  # 1.5 GB in 4,096 shards
TWO = replacing(coded(3, 4, 12, 1, out=["n1d4", "n2d4"]), "n1d4", "n2d4")  # 375 MB for each node


def test_a_cluster_at_rest_and_a_failure_without_a_new_plan_have_no_transfers():
    assert transfers_of(reports(3)) == transfers_of(coded(1, 4, 16, 2, out=["n1d4"])) == ()


def test_a_rebuild_advances_before_any_partition_is_complete_and_protects_nothing_by_that():
    begun, late = receiving(ONE, "n1", 1500 * MB), receiving(ONE, "n1", 150 * MB, 600)
    assert line(begun) == "rebuilding large objects on n1: 0 % done, 1.5 GB left, remaining time not known yet"
    assert line(late) == "rebuilding large objects on n1: 90 % done, 150 MB left, about 10 min to go"
    last = receiving(ONE, "n1", 0)
    counts = [
        next(each.values["count"] for each in problems_of(state, 0) if each.template == "shards-rebuilding")
        for state in (begun, late, last)
    ]
    assert counts == ["4096", "410", "1"] and transfers_of(last)[0].percent == 99
    assert (late.coding.shards_away, late.coding.shards_rebuilt, late.coding.move_percent) == (4096, 3686, 0)
    assert tolerance_of(last) == tolerance_of(begun) and tolerance_of(last).disks_without_loss == 1


@pytest.mark.parametrize(
    ("why", "state", "ending"),
    [
        ({"idle_seconds": 600}, "stalled", "50 % done, 750 MB left, no progress on n1 for 10 min"),
        ({"repair_obstacle": "full"}, "blocked", "50 % done, 750 MB left, blocked on n1"),
        ({"awaits_window": True, "idle_seconds": 9000}, "awaits-window", "waiting for the next maintenance window"),
        ({"is_checking": True}, "counting", "n1: about 750 MB left, still counting on n1"),
        ({"plan_number": 0}, "counting", "n1: about 1.5 GB left, still counting on n1"),
    ],
)
def test_work_that_does_not_advance_has_a_reason_in_place_of_a_time(why, state, ending):
    (transfer,) = transfers_of(receiving(ONE, "n1", 750 * MB, 60, **why))
    assert (transfer.state, transfer.seconds_left) == (state, None) and str(transfer.sentence).endswith(ending)


def test_of_several_nodes_the_slowest_gives_the_time_and_a_silent_one_has_done_nothing():
    state = receiving(receiving(TWO, "n1", 75 * MB, 60), "n2", 300 * MB, 7200)
    assert line(state) == "rebuilding large objects on n1, n2: 50 % done, 375 MB left, about 2 h to go"
    assert "on n1, n2: 40 % done, 450 MB left, waiting for n2 to answer" in line(without(state, "n2"))
    finished = replace(state, plan=replace(state.plan, awaited={"n2": state.plan.awaited["n2"]}))
    assert line(finished) == "rebuilding large objects on n2: 60 % done, 300 MB left, about 2 h to go"


def test_a_member_of_an_earlier_release_has_a_share_and_no_time():
    state = with_answer(receiving(receiving(TWO, "n1", 75 * MB, 60), "n2", 300 * MB), "n2", remaining=None)
    assert line(state).endswith("50 % done, 375 MB left, remaining time not known yet")
    assert line(one(1, machine(3, 2, bytes_lacking=MB))).endswith("n1: about 1.0 MB left, remaining time not known yet")


def test_the_status_of_a_node_is_understood_with_and_without_its_countdowns():
    answer = receiving(ONE, "n1", MB, 5).answers["n1"]
    sent = msgspec.msgpack.encode(answer)
    assert msgspec.msgpack.decode(sent, type=NodeStatus).remaining == answer.remaining
    assert msgspec.msgpack.decode(sent, type=make_dataclass("Earlier", [("node", str)])).node == "n1"
    earlier = {name: value for name, value in msgspec.msgpack.decode(sent).items() if name != "remaining"}
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(earlier), type=NodeStatus).remaining is None


def test_a_second_failed_disk_that_no_plan_replaces_is_not_part_of_the_time():
    state = receiving(replacing(coded(1, 4, 16, 2, out=["n1d3", "n1d4"]), "n1d4"), "n1", 150 * MB, 60)
    assert line(state).endswith("about 1 min to go; further data is out of reach, and is not being rebuilt yet")
    both = receiving(replacing(coded(1, 4, 16, 2, out=["n1d3", "n1d4"]), "n1d3", "n1d4"), "n1", 1650 * MB, 600)
    assert line(both).endswith("45 % done, 1.6 GB left, about 10 min to go")


def test_shards_of_a_working_disk_are_rebalanced():
    state = receiving(replacing(coded(1, 4, 16, 2), "n1d4"), "n1", 750 * MB, 30)
    assert line(state) == "rebalancing large objects to n1: 50 % done, 750 MB left, about 30 s to go"
    assert state.coding.shards_rebuilt == 0


@pytest.mark.parametrize(
    ("copies", "expected"),
    [
        ({"bytes_lacking": MB}, "making missing copies on the disks of n1: 75 % done, 1.0 MB left, about 9 s to go"),
        ({"bytes_lacking": MB, "is_stuck": True}, "75 % done, 1.0 MB left, blocked on n1"),
        ({"bytes_lacking": MB, "is_checking": True}, "about 1.0 MB left, still counting on n1"),
        ({"bytes_moving": MB}, "moving copies between the disks of n1: 75 % done, 1.0 MB left, about 9 s to go"),
        ({"bytes_moving": MB, "awaits_window": True}, "waiting for the next maintenance window"),
    ],
)
def test_copies_between_disks(copies, expected):
    state = one(1, machine(3, 2, **copies) | {"remaining": {DISK_COPIES: Remaining(MB, 4 * MB, 9)}})
    assert line(state).endswith(expected)


def test_copies_from_other_nodes_have_the_share_of_the_slowest_or_of_the_layout():
    ahead, behind = ({"remaining": {NODE_COPIES: Remaining(left * MB, 10 * MB, left)}} for left in (1, 8))
    state = reports(4, n1=ahead, n2=behind, down=[4])
    assert line(state) == "copying from other nodes to n1, n2: 20 % done, 9.0 MB left, about 8 s to go"
    assert line(state, MoveProgress(40, ("n1", "n4"))).endswith("40 % done, 9.0 MB left, waiting for n4 to answer")
    assert line(reports(3, n1=ahead | FULL)).endswith("blocked on n1")
