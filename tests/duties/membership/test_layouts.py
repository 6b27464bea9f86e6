"""A change of the layout always finishes, whatever dies, joins or returns while it runs."""

from dataclasses import replace

import msgspec
import pytest
import trio
from trio.testing import MockClock

from mys3d.admin.calls import Act
from mys3d.duties.membership.layouts import Situation, layout_step, nodes_of
from mys3d.model.members import Addresses, Layout, Member, MemberState
from mys3d.model.names import Epoch, LogIndex, NodeId
from mys3d.placement.copies import next_layout
from mys3d.registry import queries
from mys3d.registry.commands import (
    BeginLayout,
    ChangeSettings,
    ReleaseLayout,
    ReportHomes,
    SealLayout,
    UpdateMember,
)
from mys3d.registry.levels import LEVEL
from tests.duties.town import BLOBS_COUNT, DEAD_AFTER_SECONDS, SETTLE_SECONDS, MakeTown, Town
from tests.harness.waiting import until


async def test_a_node_that_joins_while_another_is_dead_gets_its_homes_and_the_dead_one_can_be_removed(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    async with make_town(3) as town:
        town.lose(2)
        await trio.sleep(2 * DEAD_AFTER_SECONDS)
        await town.join()
        await trio.sleep(SETTLE_SECONDS)
        layout = queries.layout(town.door().view())
        assert (layout.target, town.grid.ids[3] in nodes_of(layout.base)) == ((), True)
        await town.remove(2)
        await trio.sleep(SETTLE_SECONDS)
        assert town.wrong() == []


STEPS = {
    "wish": UpdateMember,
    "begin": BeginLayout,
    "seal": SealLayout,
    "first report": ReportHomes,
    "release": ReleaseLayout,
}
CHANGES = [
    ("join", 3),
    ("remove", 4),
    *((change, count) for change in ("drain", "leave", "replace") for count in (3, 4)),
    *((change, count) for change in ("rebuild", "return") for count in (4, 5)),
]
FAULTS = ("dies", "is away", "is removed")


async def _change(town: Town, change: str, going: int) -> None:
    if change == "join":
        await town.join()
    elif change == "rebuild":
        town.lose(going)
    elif change == "return":
        town.return_(going)
    elif change == "remove":
        await town.remove(going)
    else:
        await town.depart(Act(change), going)


async def _disturbed(town: Town, change: str, step: str, fault: str, number: int) -> None:
    """The last node is the one that goes, where one does. It is dead when it is replaced, by one that joined."""
    going = len(town.grid.nodes) - 1
    if change == "replace":
        town.lose(going)
        await trio.sleep(2 * DEAD_AFTER_SECONDS)
        await town.join()
        await until(lambda: town.is_active(going + 1), 3600, pause=0.1)
    if change in ("rebuild", "return"):
        await town.door().propose(ChangeSettings(rebuild_after_ms=int(2 * DEAD_AFTER_SECONDS * 1000)))
    if change == "return":
        town.lose(going)
        await trio.sleep(6 * DEAD_AFTER_SECONDS)
        assert town.grid.ids[going] not in nodes_of(queries.layout(town.door().view()).base)
    town.nursery.start_soon(_change, town, change, going)
    await town.at(STEPS[step], (lambda: None) if fault == "is removed" else lambda: town.lose(number))
    if fault == "is removed":
        await town.remove(number)
    if going > 2 or (await town.status()).writable:  # of three nodes one that goes and one that died are too many
        town.blobs += [await town.put_anywhere(f"while it moves {each}") for each in range(BLOBS_COUNT)]
    await trio.sleep(3 * DEAD_AFTER_SECONDS)
    if fault == "is away":
        town.return_(number)
    await trio.sleep(SETTLE_SECONDS)
    await _says_what_it_waits_for(town)
    if change == "join":
        assert not queries.layout(town.door().view()).target, "the layout still moves"
    if (change, step, len(town.gone)) == ("rebuild", "wish", 2):  # two at once are taken for a fault of the network
        assert not any(member.is_excluded for member in queries.members(town.door().view()))
    elif change in ("rebuild", "return"):
        _needs_no_operator(town)
    if change == "rebuild" and going in town.gone and going != number:
        await town.remove(going)
        await trio.sleep(SETTLE_SECONDS)
    if fault == "dies" and town.is_member(number):
        await town.remove(number)
        await trio.sleep(SETTLE_SECONDS)
    if change == "drain" and town.is_member(going):
        assert {node.state for node in (await town.status()).nodes if node.id == town.grid.ids[going]} == {"drained"}
        town.lose(going)
        await town.remove(going, force=0)
        await trio.sleep(DEAD_AFTER_SECONDS)
    assert town.wrong() == []


def _needs_no_operator(town: Town) -> None:
    """Each blob is on three of the nodes that are left, or on all of them. Only a live node that was removed may
    still wait, for a dead one that has to take its copies."""
    left = {number for number in range(len(town.grid.nodes)) if number not in town.gone and town.is_active(number)}
    is_leaving = any(member.state is MemberState.LEAVING for member in queries.members(town.door().view()))
    assert is_leaving or not queries.layout(town.door().view()).target, "the layout still moves"
    assert min(len(town.grid.holders(blob) & left) for blob in town.blobs) >= min(3, len(left))


async def _says_what_it_waits_for(town: Town) -> None:
    """A change that has not ended by now waits for nodes that do not answer, and names them."""
    told = await town.status()
    silent = {node.name for node in told.nodes if not node.reachable}
    if told.layout.progress is not None:
        assert set(told.layout.progress.waits_for) <= silent
        assert told.layout.progress.waits_for
    assert silent or "draining" not in {node.state for node in told.nodes}


@pytest.mark.slow
async def test_a_change_that_counts_on_a_newcomer_who_died_or_was_removed_is_replaced(
    make_town: MakeTown, autojump_clock: MockClock
) -> None:
    for fault in ("dies", "is removed"):
        async with make_town(3) as town:
            await _disturbed(town, "join", "seal", fault, 3)


@pytest.mark.campaign
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize(("change", "count"), CHANGES)
async def test_every_blob_gets_all_its_copies_whichever_node_dies_leaves_or_returns(
    make_town: MakeTown, autojump_clock: MockClock, change: str, count: int, step: str, fault: str,
) -> None:  # fmt: skip
    for number in range(count + (change in ("join", "replace"))):
        async with make_town(count) as town:
            await _disturbed(town, change, step, fault, number)


ONE, TWO, THREE, FOUR, FIVE = (NodeId(digit * 32) for digit in "12345")


def member(node: NodeId, state: MemberState = MemberState.ACTIVE) -> Member:
    return Member(1, node, node[:2], b"i" * 16, Addresses("s:1", "a:1", "p:1"), "", 10**12, state, LogIndex(1))


def moving(base: str, target: str, reported: str = "") -> Layout:
    """Partitions move from and to these nodes, and the change is sealed."""
    homes = [tuple(NodeId(digit * 32) for digit in text) for text in (base, target, reported)]
    olds = (homes[1], *(homes[0],) * 1023)  # one partition stays as it is
    return Layout(1, Epoch(2), Epoch(1), LogIndex(9), olds, (homes[1],) * 1024, homes[2])


def known(layout: Layout, members: str, *, silent: str = "", leaving: str = "") -> Situation:
    named = [(NodeId(digit * 32), digit in leaving) for digit in members]
    rows = tuple(member(node, MemberState.LEAVING if goes else MemberState.ACTIVE) for node, goes in named)
    return Situation(rows, layout, True, lambda node: node[0] not in silent, lambda node: node[0] in silent)


def test_a_silent_home_is_named_when_the_change_ends_without_it() -> None:
    assert layout_step(known(moving("123", "124", "1"), "1234", silent="2")) is None  # 4 is being filled
    assert layout_step(known(moving("123", "124", "14"), "1234", silent="2")) == ReleaseLayout(Epoch(2), (TWO,))
    assert layout_step(known(moving("123", "124", "14"), "1234")) is None


def test_a_live_member_keeps_its_copies_until_another_one_has_them() -> None:
    waits = known(moving("124", "123", "12"), "1234", silent="3", leaving="4")
    assert layout_step(waits) is None
    assert layout_step(replace(waits, is_away=lambda node: node in (THREE, FOUR))) == ReleaseLayout(Epoch(2), (THREE,))
    helped = layout_step(known(moving("124", "123", "12"), "12345", silent="3", leaving="4"))
    assert isinstance(helped, BeginLayout)
    assert helped.replaces
    assert FIVE in helped.nodes


def test_a_change_that_is_replaced_gives_the_places_back_to_who_had_them() -> None:
    duty = layout_step(known(moving("123", "124"), "1234", leaving="4"))
    assert isinstance(duty, BeginLayout)
    assert (duty.replaces, duty.nodes) == (True, (ONE, TWO, THREE))


def test_no_change_begins_for_a_newcomer_that_does_not_answer_or_without_any_home() -> None:
    settled = Layout(1, Epoch(1), Epoch(0), LogIndex(0), ((ONE, TWO, THREE),) * 1024)
    assert layout_step(known(settled, "1234", silent="4")) is None
    assert isinstance(layout_step(known(settled, "1234", silent="3")), BeginLayout)
    assert layout_step(known(settled, "123", leaving="123")) is None


@pytest.mark.parametrize(("zones", "moves"), [("aaaa", False), ("abcd", False), ("aabb", False), ("aabc", True)])
def test_copies_move_when_nodes_are_given_zones_that_can_keep_them_further_apart(zones: str, moves: bool) -> None:
    before = known(moving("123", "123"), "1234")
    layout = Layout(1, Epoch(1), Epoch(0), LogIndex(0), next_layout(before.members, ()))
    pairs = zip(before.members, zones, strict=True)
    rows = tuple(msgspec.structs.replace(row, zone=zone, level=LEVEL) for row, zone in pairs)
    rezoned = replace(before, members=rows, layout=layout)
    step = layout_step(rezoned)
    assert isinstance(step, BeginLayout) == moves
    assert layout_step(replace(rezoned, is_up=lambda node: node != FOUR)) is None
    # Halfway through an upgrade that assigns zones, each new zone has one node, which would have to hold everything.
    assert layout_step(replace(rezoned, members=(msgspec.structs.replace(rows[0], level=2), *rows[1:]))) is None
    if moves:
        base = tuple(tuple(step.nodes[number] for number in homes) for homes in step.target)
        assert all({THREE, FOUR} < set(homes) for homes in base)
        assert layout_step(replace(rezoned, layout=msgspec.structs.replace(layout, base=base))) is None
