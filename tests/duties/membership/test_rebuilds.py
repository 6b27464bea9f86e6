"""Whether and when the copies of a node that is away are rebuilt."""

from dataclasses import replace
from functools import cache

import msgspec
import pytest

from mys3d.config.cluster_settings import ClusterSettings
from mys3d.duties.membership.layouts import gains, next_homes
from mys3d.duties.membership.rebuilds import Outlook, Rebuild, Stage, rebuilds
from mys3d.model.members import Addresses, Intent, Layout, Member, MemberState, partition_bits
from mys3d.model.names import Epoch, Instant, LogIndex, NodeId
from mys3d.placement.copies import next_layout
from mys3d.ports import DiskUsage
from mys3d.registry.levels import LEVEL

N = [NodeId(f"{number:032x}") for number in range(9)]
SINCE, WAIT_MS = Instant(1_000_000), ClusterSettings().rebuild_after_ms
GB = 10**9


def disk(room_bytes: int, blobs_count: int = 0) -> DiskUsage:
    return DiskUsage(1000 * GB, room_bytes, blobs_count, is_writable=room_bytes > 0)


@cache
def settled(zones: str) -> Outlook:
    """A member for each letter, which is its zone. A partition has 1,000 blobs and 1 GB; the wait is just over."""
    addresses = Addresses("s:1", "a:1", "p:1")
    members = tuple(
        Member(1, node, node[-1], b"i" * 16, addresses, zone, GB, MemberState.ACTIVE, LogIndex(1), LEVEL)
        for node, zone in zip(N, zones, strict=False)
    )
    layout = Layout(1, Epoch(1), Epoch(0), LogIndex(0), next_layout(members, ()))
    disks = {member.id: disk(1000 * GB) for member in members}
    return Outlook(members, layout, ClusterSettings(), Instant(SINCE + WAIT_MS), frozenset(disks), disks, (1000, GB))


def change(known: Outlook, number: int, **fields: object) -> Outlook:
    rows = (msgspec.structs.replace(each, **fields) if each.id == N[number] else each for each in known.members)
    return replace(known, members=tuple(rows))


def lose(known: Outlook, *numbers: int) -> Outlook:
    for number in numbers:
        disks = {node: each for node, each in known.disks.items() if node != N[number]}
        known = replace(change(known, number, away_since=SINCE), up=known.up - {N[number]}, disks=disks)
    return known


def with_disk(known: Outlook, number: int, usage: DiskUsage) -> Outlook:
    return replace(known, up=known.up | {N[number]}, disks={**known.disks, N[number]: usage})


def moving(known: Outlook) -> Outlook:
    storage = tuple(member for member in known.members if member.is_storage())
    target = next_homes(known.layout, storage, frozenset(each.id for each in storage) - known.up)
    return replace(known, layout=msgspec.structs.replace(known.layout, target=target))


def running(known: Outlook, number: int) -> Outlook:
    held = partition_bits([N[number] in homes for homes in known.layout.base])
    return moving(change(lose(known, number), number, is_excluded=True, former_partitions=held))


def done(known: Outlook) -> Outlook:
    return replace(known, layout=msgspec.structs.replace(known.layout, base=known.layout.target, target=()))


def stages(known: Outlook) -> list[Stage]:
    return [each.stage for each in rebuilds(known)]


def test_a_rebuild_waits_is_due_runs_and_is_done() -> None:
    four = settled("aaaa")
    assert rebuilds(four) == ()
    early = replace(lose(four, 3), now=Instant(four.now - 1))
    assert rebuilds(early) == (Rebuild(N[3], Stage.WAITING, SINCE, four.now),)
    assert stages(lose(four, 3)) == [Stage.DUE]
    assert stages(running(four, 3)) == [Stage.RUNNING]
    assert stages(done(running(four, 3))) == [Stage.DONE]


def test_an_absence_that_is_not_recorded_yet_has_the_whole_wait_before_it() -> None:
    known = change(lose(settled("aaaa"), 3), 3, away_since=0)
    assert rebuilds(known) == (Rebuild(N[3], Stage.WAITING, Instant(0), Instant(known.now + WAIT_MS)),)


def test_three_homes_must_remain() -> None:
    assert stages(lose(settled("aaa"), 2)) == [Stage.TOO_FEW]
    assert stages(change(lose(settled("aaaa"), 3), 0, intent=Intent.DRAIN)) == [Stage.TOO_FEW]
    assert stages(lose(done(running(settled("aaaa"), 3)), 2)) == [Stage.DONE, Stage.TOO_FEW]


@pytest.mark.parametrize("is_running", [False, True])
def test_maintenance_and_the_setting_stop_it(is_running: bool) -> None:
    known = running(settled("aaaa"), 3) if is_running else lose(settled("aaaa"), 3)
    assert stages(change(known, 3, intent=Intent.PAUSE)) == [Stage.MAINTENANCE]
    assert stages(replace(known, settings=ClusterSettings(rebuild_after_ms=0))) == [Stage.SWITCHED_OFF]


def test_it_waits_until_all_members_are_upgraded() -> None:
    known = change(lose(settled("aaaa"), 3), 1, level=2)
    assert rebuilds(known) == (Rebuild(N[3], Stage.OLD_SOFTWARE, SINCE, nodes=(N[1],)),)


@pytest.mark.parametrize(
    ("zones", "lost", "stage"),
    [
        ("aaaaa", (3, 4), Stage.TOO_MANY_AWAY),
        ("aaaaaa", (4, 5), Stage.DUE),
        ("aaabbcc", (0, 1, 2), Stage.TOO_MANY_AWAY),
        ("aaabbcc", (3, 4), Stage.ZONE_AWAY),
        ("aaabbcc", (0, 3), Stage.DUE),
        ("aabc", (3,), Stage.DUE),
    ],
)
def test_many_nodes_or_a_zone_of_several_are_taken_for_a_fault_of_the_network(
    zones: str, lost: tuple[int, ...], stage: Stage
) -> None:
    assert stages(lose(settled(zones), *lost)) == [stage] * len(lost)


def test_the_last_node_to_return_from_such_a_fault_is_not_taken_for_dead() -> None:
    assert stages(with_disk(lose(settled("aaaaa"), 3, 4), 3, disk(GB))) == [Stage.TOO_MANY_AWAY]


def test_a_second_death_is_judged_without_the_first() -> None:
    assert stages(lose(running(settled("aaaaa"), 4), 3)) == [Stage.RUNNING, Stage.DUE]


def test_a_node_in_maintenance_is_no_sign_of_a_fault_but_takes_no_copies() -> None:
    assert stages(change(lose(settled("aaaaa"), 3, 4), 3, intent=Intent.PAUSE)) == [Stage.MAINTENANCE, Stage.DUE]
    known = change(lose(settled("aaaa"), 2, 3), 2, intent=Intent.PAUSE)
    assert rebuilds(known)[1] == Rebuild(N[3], Stage.TAKER_AWAY, SINCE, nodes=(N[2],))


def test_each_taker_needs_room_for_its_gain_and_a_quarter_more() -> None:
    known = lose(settled("aaaa"), 3)
    needed = 256 * (GB + 1000 * 128) * 5 // 4
    assert stages(with_disk(known, 1, disk(needed))) == [Stage.DUE]
    assert rebuilds(with_disk(known, 1, disk(needed - 7))) == (
        Rebuild(N[3], Stage.NO_ROOM, SINCE, nodes=(N[1],), lacking_bytes=7),
    )
    assert stages(replace(with_disk(known, 1, disk(0)), partition=(0, 0))) == [Stage.NO_ROOM]


def test_a_full_node_that_gains_nothing_is_not_in_the_way() -> None:
    assert stages(with_disk(lose(settled("aaabbcc"), 3), 0, disk(0))) == [Stage.DUE]
    assert stages(with_disk(running(settled("aaabbcc"), 3), 0, disk(0))) == [Stage.RUNNING]


def test_a_taker_that_fills_up_before_it_has_reported_stops_a_running_rebuild() -> None:
    known = with_disk(running(settled("aaaa"), 3), 1, disk(0))
    assert rebuilds(known) == (Rebuild(N[3], Stage.NO_ROOM, SINCE, nodes=(N[1],)),)
    assert stages(replace(known, layout=msgspec.structs.replace(known.layout, reported=(N[1],)))) == [Stage.RUNNING]


def test_a_node_that_returns_needs_room_only_for_what_it_lacks() -> None:
    known = done(running(settled("aaaa"), 3))
    assert stages(with_disk(known, 3, disk(GB, blobs_count=768_000))) == [Stage.RETURNING]
    assert stages(with_disk(known, 3, disk(GB, blobs_count=700_000))) == [Stage.RETURNED_FULL]


@pytest.mark.parametrize("zones", ["aaaa", "aaaaa", "aabc", "aaabbcc", "aaaaaaaaa"])
def test_a_node_that_returns_gets_the_partitions_that_it_still_holds(zones: str) -> None:
    before, number = settled(zones), len(zones) - 1
    layout = moving(
        with_disk(change(done(running(before, number)), number, is_excluded=False), number, disk(GB))
    ).layout
    share = gains(layout)[N[number]]
    tables = zip(before.layout.base, layout.base, layout.target, strict=True)
    fetched = sum(len(set(target) - {*base, *first}) for first, base, target in tables)
    assert abs(share - sum(N[number] in homes for homes in before.layout.base)) <= 1
    assert fetched <= share // 20
