"""Tokens, joins and what a member says of itself."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import msgspec
import pytest
import trio

from mys3d import limits
from mys3d.auth.admission import Description, admit, announce, announce_machine, create_token
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.model.digest import digest_of
from mys3d.model.members import Addresses, JoinOptions, MemberState
from mys3d.model.names import NodeId
from mys3d.model.timeline import Recovery, Timeline
from mys3d.registry import codec, keys, queries
from mys3d.registry.commands import JoinMember, UpdateMember
from mys3d.registry.levels import LEVEL
from mys3d.registry.timeline import TimelineRow

MakeGrid = Callable[[int], Awaitable[Any]]
NEW = NodeId("e" * 32)


def join(secret: bytes) -> JoinMember:
    return JoinMember(digest_of(secret), NEW, "n9", b"i" * 16, Addresses("s:9", "a:9", "p:9"), "z", 10**12, LEVEL)


async def test_a_token_admits_one_node_as_a_joining_member(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    secret, expires_at = await create_token(grid[0].ports)
    assert len(secret) == 16
    assert 0 < expires_at - grid[0].ports.clock.now() <= limits.token_lifetime_seconds * 1000
    admission = await admit(grid[1].ports, join(secret))
    assert admission.cluster_id == b"c" * 16
    assert {member.id for member in admission.members} == {*grid.ids, NEW}
    member = queries.member(grid[0].ports.registry.view(), NEW)
    assert member is not None
    assert member.state is MemberState.JOINING


async def test_a_former_member_with_writes_after_a_recovery_is_refused(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    recovery = Recovery(2, 10, "survivor")
    ports.registry.rows.commit([(keys.TIMELINE, codec.encode(TimelineRow(1, Timeline((), (recovery,)))))])
    secret, _ = await create_token(ports)
    for position in ((2, 11), (3, 9)):
        with pytest.raises(Rejected, match="rejoin would discard"):
            await admit(ports, join(secret), JoinOptions(last_write=position))
    await admit(ports, join(secret), JoinOptions(last_write=(2, 10)))
    secret, _ = await create_token(ports)
    removed_since = msgspec.structs.replace(join(secret), node=NodeId("d" * 32), name="n8")
    await admit(ports, removed_since, JoinOptions(last_write=(5, 99), recoveries=(recovery,)))


async def test_a_token_is_used_once(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    secret, _ = await create_token(grid[0].ports)
    await admit(grid[0].ports, join(secret))
    with pytest.raises(Rejected) as refusal:
        await admit(grid[0].ports, msgspec.structs.replace(join(secret), node=NodeId("f" * 32)))
    assert refusal.value.reason is Reason.TOKEN_INVALID


async def test_an_unknown_token_is_refused(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    before = queries.applied(grid[0].ports.registry.view())
    with pytest.raises(Rejected) as refusal:
        await admit(grid[0].ports, join(b"made up"))
    assert refusal.value.reason is Reason.TOKEN_INVALID
    assert queries.member(grid[0].ports.registry.view(), NEW) is None
    assert queries.applied(grid[0].ports.registry.view()) == before  # it costs no entry of the log


async def test_two_tokens_differ(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    assert (await create_token(grid[0].ports))[0] != (await create_token(grid[0].ports))[0]


@pytest.mark.parametrize("has_happened", [True, False])
async def test_a_join_in_doubt_is_settled_by_the_members_row(
    make_grid: MakeGrid, monkeypatch: Any, has_happened: bool
) -> None:
    grid = await make_grid(1)
    secret, _ = await create_token(grid[0].ports)
    propose = grid[0].ports.registry.propose

    async def doubtful(command: Any) -> None:
        if has_happened:
            await propose(command)
        raise OutcomeUnknown(b"o" * 16)

    monkeypatch.setattr(grid[0].ports.registry, "propose", doubtful)
    if has_happened:
        assert NEW in {member.id for member in (await admit(grid[0].ports, join(secret))).members}
        return
    with pytest.raises(Unavailable, match="not settled"):
        await admit(grid[0].ports, join(secret))


async def test_a_moved_node_announces_its_new_address_once(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    before = queries.member(grid[1].ports.registry.view(), grid.ids[1])
    assert before is not None
    moved = Description(before.incarnation, Addresses("new:1", "new:2", "new:3"), before.zone, before.capacity_bytes)
    await announce(grid[1].ports, moved)
    after = queries.member(grid[0].ports.registry.view(), grid.ids[1])
    assert after == msgspec.structs.replace(before, addresses=moved.addresses)
    index = queries.applied(grid[0].ports.registry.view())
    await announce(grid[1].ports, moved)
    assert queries.applied(grid[0].ports.registry.view()) == index


async def test_a_node_announces_itself_as_soon_as_the_cluster_answers(
    make_grid: MakeGrid, monkeypatch: Any, autojump_clock: Any
) -> None:
    grid = await make_grid(1)
    barrier, asked = grid[0].ports.registry.barrier, 0

    async def late() -> Any:
        nonlocal asked
        asked += 1
        if asked < 3:
            raise Unavailable("no majority")
        return await barrier()

    monkeypatch.setattr(grid[0].ports.registry, "barrier", late)
    with trio.fail_after(10):
        await announce(grid[0].ports, Description(b"n" * 16, Addresses("x:1", "x:2", "x:3"), "zone-b", 5))
    member = queries.member(grid[0].ports.registry.view(), grid.ids[0])
    assert member is not None
    assert (member.zone, member.capacity_bytes) == ("zone-b", 5)
    assert member.incarnation != b"n" * 16, "who votes is not announced"


async def test_a_node_says_only_what_was_configured_and_keeps_its_name_when_it_is_taken(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    view = grid[0].ports.registry.view()
    first, before = (queries.member(view, node) for node in grid.ids)
    assert first is not None and before is not None
    silent = Description(before.incarnation, before.addresses, None, before.capacity_bytes)
    assert await announce(grid[1].ports, silent) == ""
    assert queries.member(view, grid.ids[1]) == before
    taken = replace(silent, zone="cellar", name=first.name)
    assert await announce(grid[1].ports, taken) == f"another node is called {first.name}"
    assert queries.member(view, grid.ids[1]) == msgspec.structs.replace(before, zone="cellar")
    assert await announce(grid[1].ports, replace(silent, name="attic")) == ""
    assert queries.member(view, grid.ids[1]) == msgspec.structs.replace(before, zone="cellar", name="attic")


async def test_a_node_is_renamed_once_all_members_can_know_it(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    view = grid[0].ports.registry.view()
    first, own = (queries.member(view, node) for node in grid.ids)
    assert first is not None and own is not None
    for node in grid.nodes:
        node.ports.registry.rows.commit(
            [(keys.member(first.id), codec.encode(msgspec.structs.replace(first, level=0)))]
        )
    renamed = Description(own.incarnation, own.addresses, "cellar", own.capacity_bytes, "attic")
    assert await announce(grid[1].ports, renamed) == (
        f"upgrade {first.name} first: the software there does not know this yet (UpdateMember)"
    )
    assert queries.member(view, grid.ids[1]) == msgspec.structs.replace(own, zone="cellar")


async def test_a_machine_is_announced_once_all_members_know_the_field(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: object
) -> None:
    grid = await make_grid(2)
    view = grid[0].ports.registry.view()
    first = queries.members(view)[0]
    for node in grid.nodes:
        old = msgspec.structs.replace(first, level=2)
        node.ports.registry.rows.commit([(keys.member(first.id), codec.encode(old))])
    nursery.start_soon(announce_machine, grid[1].ports, "host-1")
    await trio.sleep(10)
    assert [each.machine for each in queries.members(view)] == ["", ""]
    await announce(grid[0].ports, Description(first.incarnation, first.addresses, None, first.capacity_bytes))
    await trio.sleep(10)
    assert [each.machine for each in queries.members(view)] == ["", "host-1"]
    await announce_machine(grid[1].ports, "")
    assert [each.machine for each in queries.members(view)] == ["", ""]


async def test_newer_software_announces_what_it_knows(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    view = grid[1].ports.registry.view()
    before = queries.member(view, grid.ids[1])
    assert before is not None
    old = msgspec.structs.replace(before, level=0)
    for node in grid.nodes:
        node.ports.registry.rows.commit([(keys.member(before.id), codec.encode(old))])
    await announce(grid[1].ports, Description(before.incarnation, before.addresses, before.zone, before.capacity_bytes))
    assert queries.member(view, grid.ids[1]) == before


def replacing(name: str) -> JoinOptions:
    return JoinOptions(name, takes_name=True, takes_zone=True)


async def with_dead_third(make_grid: MakeGrid, level: int = LEVEL) -> Any:
    """Three members; n3 lies in a zone of its own, ran software of this level, and does not answer."""
    grid = await make_grid(3)
    third = queries.member(grid[0].ports.registry.view(), grid.ids[2])
    row = codec.encode(msgspec.structs.replace(third, level=level, zone="attic"))
    for node in grid.nodes:
        node.ports.registry.rows.commit([(keys.member(third.id), row)])
    grid.network.partition(third.id)
    return grid


def states(grid: Any) -> dict[str, MemberState]:
    return {member.name: member.state for member in queries.members(grid[0].ports.registry.view())}


@pytest.mark.parametrize("level", [0, 1, 2, LEVEL])
async def test_a_replacement_takes_name_and_zone_whichever_release_the_dead_member_ran(
    make_grid: MakeGrid, level: int
) -> None:
    grid = await with_dead_third(make_grid, level)
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2])
    members = {each.id: each for each in (await admit(grid[1].ports, join(secret), replacing("n3"))).members}
    assert (members[NEW].name, members[NEW].zone, members[NEW].state) == ("n3", "attic", MemberState.JOINING)
    assert members[grid.ids[2]].state is MemberState.LEAVING
    assert members[grid.ids[2]].name == ("n3-replaced-33333333" if level >= 2 else "n3")


async def test_a_replacement_keeps_a_name_and_a_zone_of_its_own(make_grid: MakeGrid) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2])
    await admit(grid[0].ports, join(secret), JoinOptions(grid.ids[2]))
    assert (states(grid)["n3"], states(grid)["n9"]) == (MemberState.LEAVING, MemberState.JOINING)
    assert queries.member(grid[0].ports.registry.view(), NEW).zone == "z"


@pytest.mark.parametrize(
    ("is_bound", "name", "told"),
    [
        (False, "n3", "only adds a node: run `mys3d token --replace n3`"),
        (False, "n2", "n2 answers"),
        (True, "", "made to replace n3: mys3d join - --replace n3"),
        (True, "n2", "n2 answers"),
        (True, "n1", "n1 answers"),
        (True, "n7", "no member is called n7"),
    ],
)
async def test_a_token_evicts_only_the_member_that_it_was_made_for_and_a_refusal_changes_nothing(
    make_grid: MakeGrid, is_bound: bool, name: str, told: str
) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2] if is_bound else None)
    before = queries.applied(grid[0].ports.registry.view())
    with pytest.raises(Rejected, match=told):
        await admit(grid[0].ports, join(secret), replacing(name))
    assert queries.applied(grid[0].ports.registry.view()) == before


async def test_a_token_for_one_dead_member_does_not_evict_another(make_grid: MakeGrid) -> None:
    grid = await make_grid(5)
    grid.network.partition(grid.ids[3])
    grid.network.partition(grid.ids[4])
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[3])
    with pytest.raises(Rejected, match="made to replace n4"):
        await admit(grid[0].ports, join(secret), replacing("n5"))


async def test_a_member_that_only_the_admitting_node_does_not_reach_stays(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid.network.cut(grid.ids[1], grid.ids[2])
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2])
    with pytest.raises(Rejected, match="n3 is running: n1 reaches it"):
        await admit(grid[1].ports, join(secret), replacing("n3"))
    assert states(grid)["n3"] is MemberState.ACTIVE


async def test_a_member_that_came_back_after_the_token_was_made_stays(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2])
    with pytest.raises(Rejected, match="n3 answers"):
        await admit(grid[0].ports, join(secret), replacing("n3"))


@pytest.mark.parametrize("is_expired", [False, True])
async def test_without_a_valid_token_no_one_is_replaced_or_named(make_grid: MakeGrid, is_expired: bool) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports, -1, grid.ids[2])
    with pytest.raises(Rejected) as refusal:
        await admit(grid[0].ports, join(secret if is_expired else b"made up"), replacing("n3"))
    assert refusal.value == Rejected(Reason.TOKEN_INVALID)
    assert set(states(grid).values()) == {MemberState.ACTIVE}


async def test_a_replacement_outlasts_an_election(make_grid: MakeGrid, monkeypatch: Any, autojump_clock: Any) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports, replaces=grid.ids[2])
    propose = grid[0].ports.registry.propose
    faults = [None, Unavailable("no leader"), None, OutcomeUnknown(b"o" * 16), None]

    async def interrupted(command: Any) -> None:
        if (fault := faults.pop(0)) is not None:
            raise fault
        await propose(command)

    monkeypatch.setattr(grid[0].ports.registry, "propose", interrupted)
    await admit(grid[0].ports, join(secret), replacing("n3"))
    assert (states(grid)["n3"], states(grid)["n3-replaced-33333333"]) == (MemberState.JOINING, MemberState.LEAVING)


async def test_the_name_of_a_dead_member_is_refused_with_the_way_to_replace_it(make_grid: MakeGrid) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports)
    for name, told in [("n3", "`mys3d join - --replace n3`"), ("n2", "^name-taken: n2$")]:
        with pytest.raises(Rejected, match=told):
            await admit(grid[0].ports, msgspec.structs.replace(join(secret), name=name))


async def test_a_node_that_is_still_a_member_does_not_rejoin_and_one_that_was_removed_does(make_grid: MakeGrid) -> None:
    grid = await with_dead_third(make_grid)
    secret, _ = await create_token(grid[0].ports)
    with pytest.raises(Rejected, match="n3 is still a member"):
        await admit(grid[0].ports, join(secret), JoinOptions(former_id=grid.ids[2]))
    await grid[0].ports.registry.propose(UpdateMember(grid.ids[2], state=MemberState.LEAVING))
    await admit(grid[0].ports, join(secret), JoinOptions(former_id=grid.ids[2]))
    assert states(grid)["n9"] is MemberState.JOINING


WITNESS = JoinOptions(is_witness=True)


async def test_a_witness_joins_without_capacity_keeps_none_and_may_switch_the_setting_on(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    ports, (secret, _) = grid[0].ports, await create_token(grid[0].ports)
    await admit(ports, join(secret), JoinOptions(is_witness=True, single_machine_writes=True))
    await announce(replace(ports, node=NEW), Description(b"i" * 16, Addresses("s:9", "a:9", "p:9"), None, 10**9))
    member = queries.member(ports.registry.view(), NEW)
    assert member is not None and (member.is_witness, member.capacity_bytes) == (True, 0)
    assert queries.settings(ports.registry.view()).single_machine_writes == "on"


@pytest.mark.parametrize(
    "why", ["join a second machine first", "is the witness of this cluster", "upgrade n1, n2 first"]
)
async def test_a_witness_is_refused_with_the_reason_and_the_token_stays_good(
    make_grid: MakeGrid, why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    ports = (await make_grid(1 if "second" in why else 2))[0].ports
    if "witness" in why:
        await admit(ports, join((await create_token(ports))[0]), WITNESS)
    if "upgrade" in why:
        monkeypatch.setattr("mys3d.registry.members.WITNESSES", LEVEL + 1)
    secret, _ = await create_token(ports)
    with pytest.raises(Rejected, match=why):
        await admit(ports, msgspec.structs.replace(join(secret), node=NodeId("f" * 32), name="w"), WITNESS)
    assert queries.has_token(ports.registry.view(), digest_of(secret))
    assert queries.settings(ports.registry.view()).single_machine_writes == "off"


async def test_the_successor_of_a_witness_is_one_and_that_of_a_machine_is_not(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    ports, successor = grid[0].ports, NodeId("f" * 32)
    await admit(ports, join((await create_token(ports))[0]), WITNESS)
    grid.network.partition(grid.ids[1])
    command = msgspec.structs.replace(join((await create_token(ports, replaces=grid.ids[1]))[0]), node=successor)
    with pytest.raises(Rejected, match="n2 stores objects"):
        await admit(ports, command, JoinOptions("n2", is_witness=True))
    command = msgspec.structs.replace(join((await create_token(ports, replaces=NEW))[0]), node=successor)
    await admit(ports, command, JoinOptions("n9", takes_name=True))
    member = queries.member(ports.registry.view(), successor)
    assert member is not None and (member.name, member.is_witness) == ("n9", True)
