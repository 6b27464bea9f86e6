"""The leader's watch over the disks that hold shards.

It turns what the members report into the steady picture from which `shard_plans` decides: a restart, a renamed device
or a capacity that fluctuates changes nothing in that picture. It sleeps while coding is off and there is no plan, and
it writes nothing while the plan is the right one.
Source: docs/decisions/0095-planning-the-places-of-shards.md.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Final

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings, ErasureCoding
from mys3d.disks import devices
from mys3d.duties.duty import NEVER, Duty, is_in_charge
from mys3d.duties.erasure.plan_steps import Decision, Hardware, Stock, decide
from mys3d.duties.free_space import headrooms_on
from mys3d.duties.membership.layouts import gains, next_homes, nodes_of
from mys3d.messages import Message
from mys3d.model.members import Layout, Member, MemberState
from mys3d.model.names import NodeId
from mys3d.model.shards import CodingPlan, DirectoryId, ShardPlace, places_of
from mys3d.placement.shards import loads_of, preferred_places
from mys3d.ports import DirectoryUsage, DiskUsage, Ports
from mys3d.ports.asking import statuses
from mys3d.registry import coding_plans, members, queries
from mys3d.registry.commands import (
    ChangeSettings,
    DropCodingPlan,
    InitialiseCluster,
    JoinMember,
    RemoveMember,
    SetCodingPlan,
    UpdateMember,
)

log = structlog.get_logger("mys3d.duties")

_CHANGES: Final = (
    ChangeSettings,
    DropCodingPlan,
    InitialiseCluster,
    JoinMember,
    RemoveMember,
    SetCodingPlan,
    UpdateMember,
)


def places_of_node(node: NodeId, usage: DiskUsage, neighbours: Sequence[DiskUsage] = ()) -> list[ShardPlace]:
    """The directories of a node that can take shards, each with the bytes that it could hold if it were empty.

    Directories on one file system share its capacity, also with those of `neighbours`: the other nodes on its machine.
    """
    own = [each for each in _serving(usage) if each.id]
    everyone = [each for one in (usage, *neighbours) for each in _serving(one)]
    sizes = []
    for each in own:
        sharing = _sharing(each, everyone)
        free_bytes = each.room_bytes if each.spare_bytes is None else each.free_bytes
        sizes.append((free_bytes + sum(map(_taken_bytes, sharing))) // len(sharing))
    spare = [each.spare_bytes for each in own if each.spare_bytes is not None]  # the same: the capacity is the node's
    allowed = min(sum(sizes), spare[0] + sum(each.held_bytes for each in usage.directories)) if spare else sum(sizes)
    return [
        ShardPlace(node, each.id, _disk_of(each), max(1, size * allowed // max(1, sum(sizes))))
        for each, size in zip(own, sizes, strict=True)
    ]


def places_of_members(holders: Sequence[Member], disks: Mapping[NodeId, DiskUsage]) -> list[ShardPlace]:
    """`places_of_node` for each of these members that is in `disks`. Of a directory that was cloned, one counts."""
    found: dict[DirectoryId, ShardPlace] = {}
    for member in holders:
        if member.id in disks:
            for place in places_of_node(member.id, disks[member.id], _neighbours(member, holders, disks)):
                found.setdefault(place.directory, place)
    return list(found.values())


def ssds_beside_hard_disks(disks: Iterable[DiskUsage]) -> frozenset[DirectoryId]:
    return frozenset(each.id for usage in disks for each in _serving(usage) if each.disk in headrooms_on(usage))


def places_for_shards(
    holders: Sequence[Member], disks: Mapping[NodeId, DiskUsage], settings: ClusterSettings
) -> list[ShardPlace]:
    """`places_of_members`, without the SSDs that disk tiering keeps free of shards."""
    avoided = ssds_beside_hard_disks(disks.values()) if settings.is_tiered else ()
    return preferred_places(holders, places_of_members(holders, disks), settings.survive, avoided)


def avoided_places(
    disks: Collection[DiskUsage], plan: CodingPlan | None, places: Sequence[ShardPlace]
) -> frozenset[DirectoryId]:
    """As `Hardware.avoided`, with disk tiering. `plan`: None also if no blob is coded.

    No move between the tiers begins while a place of the plan is not reported: its class is not known then, and the
    SSDs of its node may only seem to be without hard disks.
    """
    aimed = {place.directory for place in places_of(plan.target)} if plan else set()
    serving = [each for usage in disks for each in _serving(usage)]
    unknown = {place.directory for place in places if plan} - {each.id for each in serving}
    if unknown.isdisjoint(aimed):
        return ssds_beside_hard_disks(disks) | unknown
    return frozenset({each.id for each in serving if each.disk_class == devices.SSD} | unknown) - aimed


def holders_of(everyone: Sequence[Member]) -> tuple[Member, ...]:
    """The members whose machines and zones a plan is made for. One that is excluded is expected back."""
    staying = [each for each in everyone if each.state is MemberState.ACTIVE and each.is_staying()]
    return tuple(each for each in staying if not each.is_witness)


def without_shards(everyone: Sequence[Member], disks: Mapping[NodeId, DiskUsage]) -> list[Member]:
    """The members whose software knows nothing of shards. Some development versions have the level, and are
    recognised by directories without an id."""
    nameless = {node for node, usage in disks.items() if not all(each.id for each in _serving(usage))}
    return [each for each in everyone if each.level < members.ERASURE_CODING or each.id in nameless]


def _serving(usage: DiskUsage) -> list[DirectoryUsage]:
    return [each for each in usage.directories if not each.offline and not each.is_leaving and each.size_bytes]


def _sharing(directory: DirectoryUsage, everyone: Sequence[DirectoryUsage]) -> list[DirectoryUsage]:
    return [each for each in everyone if (_disk_of(each), each.device) == (_disk_of(directory), directory.device)]


def _disk_of(directory: DirectoryUsage) -> str:
    """The registry bounds names. Two disks have no drive in common, so their names differ at the beginning."""
    return directory.disk[: limits.disk_name_length_max] or f"device-{directory.device}"


def _taken_bytes(directory: DirectoryUsage) -> int:
    return directory.held_bytes + directory.reclaimable_bytes


def _neighbours(member: Member, holders: Sequence[Member], disks: Mapping[NodeId, DiskUsage]) -> list[DiskUsage]:
    others = [each for each in holders if each.id != member.id and each.machine_key() == member.machine_key()]
    return [disks[each.id] for each in others if each.id in disks]


def _rooms(holders: Sequence[Member], disks: Mapping[NodeId, DiskUsage]) -> dict[DirectoryId, int]:
    rooms = {}
    for member in (each for each in holders if each.id in disks):
        usages = (disks[member.id], *_neighbours(member, holders, disks))
        everyone = [each for usage in usages for each in _serving(usage)]
        for each in _serving(disks[member.id]):
            rooms[each.id] = each.room_bytes // len(_sharing(each, everyone)) if each.is_writable else 0
    return rooms


class _Since:
    """For how long each of some conditions has held without a break, as far as this leader has seen."""

    def __init__(self) -> None:
        self._before: dict[str, float] = {}  # on the clock of trio
        self._now: dict[str, float] = {}

    def next_look(self) -> None:
        self._before, self._now = self._now, {}

    def seconds(self, condition: str) -> float:
        """Call it at each look at which the condition holds."""
        now = trio.current_time()
        return now - self._now.setdefault(condition, self._before.get(condition, now))


class _Survey:
    """One leader's memory of the disks."""

    def __init__(self) -> None:
        self.since: Final = _Since()
        self._sizes: dict[DirectoryId, int] = {}  # that are counted on, also of directories without a slot

    def hardware(
        self,
        holders: tuple[Member, ...],
        disks: Mapping[NodeId, DiskUsage],
        plan: CodingPlan | None,
        is_dead: Callable[[str], bool],
        ssds: Collection[DirectoryId] = (),
    ) -> tuple[list[ShardPlace], list[ShardPlace], frozenset[DirectoryId]]:
        """The places, the failed ones, and those that are away, as in `Hardware`. `ssds` replace no disk."""
        planned = {place.directory: place for place in reversed(plan.places)} if plan else {}
        by_id, based, aimed = {each.id: each for each in holders}, set(planned), set(planned)
        if plan is not None and plan.moving:
            based, aimed = set(loads_of(plan.base)), set(loads_of(plan.target))
        fresh = places_of_members(holders, disks)
        fresh = self._steady([p for p in fresh if not by_id[p.node].is_excluded or p.directory in planned], planned)
        found = {place.directory for place in fresh}
        kept, failed, away = list[ShardPlace](), list[ShardPlace](), set[DirectoryId]()
        for place in (each for each in planned.values() if each.node in by_id and each.directory not in found):
            usage = disks.get(place.node)
            if usage is None:
                is_away = is_dead(place.node)
                is_lost = _is_written_off(by_id[place.node]) or (is_away and place.directory not in based)
                away.update([place.directory] if is_away and not is_lost else [])
            elif _is_given_up(place, usage):
                continue
            else:
                is_lost = is_dead(place.directory) or place.directory not in aimed
                is_lost = is_lost or _has_successor(place, [p for p in fresh if p.directory not in ssds], planned)
            (failed if is_lost else kept).append(place)
        places = [*fresh, *_renamed(kept, fresh, planned, by_id)]
        failed += _guessed(holders, disks, [*places, *failed], found)
        return sorted(places, key=lambda place: place.directory), failed, frozenset(away)

    def _steady(self, fresh: list[ShardPlace], planned: Mapping[DirectoryId, ShardPlace]) -> list[ShardPlace]:
        """With the sizes that were counted on so far, until one of them has been clearly wrong for a while."""
        known = {directory: place.size_bytes for directory, place in planned.items()} | self._sizes
        steady = [replace(place, size_bytes=known.get(place.directory, place.size_bytes)) for place in fresh]
        seconds = [
            self.since.seconds(f"resized {old.directory}")
            for old, new in zip(steady, fresh, strict=True)
            if abs(new.size_bytes - old.size_bytes) * 100 > old.size_bytes * limits.resize_percent_min
        ]
        places = fresh if seconds and max(seconds) >= limits.resize_steady_seconds else steady
        self._sizes = {place.directory: place.size_bytes for place in places}
        return places


def _is_written_off(member: Member) -> bool:
    """One from before a recovery keeps its places until it returns or is removed: the others may need its shards."""
    return member.is_excluded and not member.is_former


def _is_given_up(place: ShardPlace, usage: DiskUsage) -> bool:
    """True when an operator removes the directory, or has. One that could not be opened may be listed without id."""
    own = next((each for each in usage.directories if each.id == place.directory), None)
    return own.is_leaving if own is not None else all(each.id for each in usage.directories)


def _has_successor(place: ShardPlace, fresh: Sequence[ShardPlace], planned: Mapping[DirectoryId, ShardPlace]) -> bool:
    """True when its node has a new disk that can take its shards, which then move once and not twice."""
    new = [each for each in fresh if each.node == place.node and each.directory not in planned]
    return any(2 * each.size_bytes >= place.size_bytes for each in new)


def _renamed(
    kept: Sequence[ShardPlace],
    fresh: Sequence[ShardPlace],
    planned: Mapping[DirectoryId, ShardPlace],
    by_id: Mapping[NodeId, Member],
) -> list[ShardPlace]:
    """Places that no one reports at present, on disks whose old names other disks may have got since."""
    names: dict[tuple[str, str], str] = {}
    for place in fresh:
        names[by_id[place.node].machine_key(), place.disk] = f"former-{place.disk}"
    for place in (each for each in fresh if each.directory in planned):
        names[by_id[place.node].machine_key(), planned[place.directory].disk] = place.disk
    return [replace(place, disk=names.get((by_id[place.node].machine_key(), place.disk), place.disk)) for place in kept]


def _guessed(
    holders: Sequence[Member], disks: Mapping[NodeId, DiskUsage], known: Sequence[ShardPlace], found: set[DirectoryId]
) -> list[ShardPlace]:
    """Stand-ins for the failed disks and silent members that have no place in the plan. They count only for the goal,
    so that a failure never looks like hardware that is unfit. A silent member may have any number of disks."""
    size_bytes, guessed = max((place.size_bytes for place in known), default=1), []
    for member in holders:
        own = [place for place in known if place.node == member.id]
        if member.id in disks and not member.is_excluded:
            broken = [each for each in disks[member.id].directories if not each.is_leaving and each.id not in found]
            count = len(broken) - sum(place.directory not in found for place in own)
        else:
            count = 0 if own else limits.replicas_max
        names = [f"{member.id}-{number}" for number in range(count)]
        guessed += [ShardPlace(member.id, DirectoryId(name), name, size_bytes) for name in names]
    return guessed


class ShardPlanning:
    """The duty. The grace periods restart when the leader changes."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._survey = _Survey()
        self._decided: tuple[object, float] = (None, 0.0)  # from what, and until when on trio's clock that holds
        self._is_used = True  # at the last look coding was on, or there was a plan
        self.duty: Final = Duty(
            ports, "shard-planning", self._look, self._rest_seconds, changes=_CHANGES, slows_down=True
        )
        ports.disks.subscribe(self.duty.wake)
        ports.registry.on_replaced(self.duty.wake)
        self.duty.wake()

    def _rest_seconds(self) -> float:
        return limits.planning_seconds if self._is_used else NEVER

    def _wishes(self) -> tuple[bool, int, tuple[Member, ...]]:
        view = self._ports.registry.view()
        settings = queries.settings(view)
        return settings.erasure_coding is ErasureCoding.ON, settings.survive, queries.members(view)

    async def _look(self) -> None:
        ports, view = self._ports, self._ports.registry.view()
        is_on = queries.settings(view).erasure_coding is ErasureCoding.ON
        self._is_used = is_on or queries.coding_plan(view) is not None
        if not self._is_used or not is_in_charge(ports):
            self._survey = _Survey()
            self._pause("")
            return
        disks = {node: answer.disk for node, answer in (await statuses(ports)).items()}
        disks[ports.node] = ports.blobs.usage()
        if old := sorted(each.name for each in without_shards(queries.members(ports.registry.view()), disks)):
            self._pause(str(Message("shards.old-software", nodes=", ".join(old))))
        else:
            await self._plan(disks)

    def _pause(self, obstacle: str) -> None:
        self._ports.coding.planning_obstacle, self._decided = obstacle, (None, 0.0)

    async def _plan(self, disks: Mapping[NodeId, DiskUsage]) -> None:
        view, since = self._ports.registry.view(), self._survey.since
        is_on, survive, everyone = wishes = self._wishes()
        plan, coded, holders = queries.coding_plan(view), queries.coded_totals(view), holders_of(everyone)
        dead_seconds = queries.settings(view).dead_after_ms / 1000

        def is_dead(silent: str) -> bool:
            return since.seconds(silent) >= dead_seconds

        since.next_look()
        is_tiered = queries.settings(view).is_tiered
        ssds = ssds_beside_hard_disks(disks.values()) if is_tiered else frozenset()
        places, failed, away = self._survey.hardware(holders, disks, plan, is_dead, ssds)
        avoided = avoided_places(disks.values(), plan if coded.blobs_count else None, places) if is_tiered else ssds
        obstacle = _awaited(everyone, disks, plan, is_dead) if is_on and survive else ""
        if obstacle or not holders:
            self._pause(obstacle)
            return
        paths = {each.id: each.path for usage in disks.values() for each in _serving(usage)}
        out = frozenset(place.directory for place in places if place.node in disks and place.directory not in paths)
        hardware = Hardware(is_on, survive, holders, tuple(places), tuple(failed), away, out, avoided)
        number, basis = coding_plans.plan_number(view), (hardware, bool(coded.blobs_count))
        if self._decided[0] == (self._plan_state(), basis) and trio.current_time() < self._decided[1]:
            return
        coming = await self._coming(everyone) if coded.blobs_count else {}
        stock = Stock(number, plan, coded, _rooms(holders, disks), paths, coming)
        decision = await trio.to_thread.run_sync(partial(decide, hardware, stock))
        if self._wishes() == wishes and coding_plans.plan_number(self._ports.registry.view()) == number:
            await self._carry_out(decision, basis)

    def _plan_state(self) -> object:
        plan = queries.coding_plan(self._ports.registry.view())
        return plan and (plan.number, plan.goal, bool(plan.moving))

    async def _carry_out(self, decision: Decision, basis: object) -> None:
        step = decision.step
        if step is not None:
            await self._ports.registry.propose(step)
        if isinstance(step, SetCodingPlan):
            log.info("coding.planned", plan=step.number, disks=len(step.table.places), survive=step.survive)
        self._ports.coding.planning_obstacle = decision.obstacle
        seconds = limits.planning_again_seconds if decision.obstacle else NEVER
        self._decided = ((self._plan_state(), basis), trio.current_time() + seconds)

    async def _coming(self, everyone: tuple[Member, ...]) -> dict[NodeId, int]:
        """The bytes of copies that the running or imminent change of the layout brings to each node.

        LIMIT: copies that have arrived count until their node has reported all of them."""
        layout = queries.layout(self._ports.registry.view())
        gained = {} if layout is None else await trio.to_thread.run_sync(_gained_partitions, layout, everyone)
        if not gained:
            return {}
        blobs_count, bytes_count = await self._ports.registry.scan(queries.average_copies)
        partition_bytes = bytes_count + blobs_count * limits.rebuild_blob_overhead_bytes
        return {node: int(count * partition_bytes) for node, count in gained.items()}


def _gained_partitions(layout: Layout, everyone: Sequence[Member]) -> dict[NodeId, int]:
    storage = tuple(member for member in everyone if member.is_storage())
    if storage and {member.id for member in storage} != nodes_of(layout.target or layout.base):
        layout = replace(layout, target=next_homes(layout, storage, frozenset()), reported=())
    gained = gains(layout) if layout.target else {}
    return {node: count for node, count in gained.items() if count and node not in layout.reported}


def _awaited(
    everyone: Sequence[Member],
    disks: Mapping[NodeId, DiskUsage],
    plan: CodingPlan | None,
    is_dead: Callable[[str], bool],
) -> str:
    """Whom the next plan waits for, so that shards move once and not twice. Empty: no one.

    The first plan waits for the disks of every home. One that replaces a removed member waits for its successor.
    """
    if plan is None:
        silent = ", ".join(each.name for each in everyone if each.is_storage() and each.id not in disks)
        return silent and str(Message("shards.awaits-nodes", nodes=silent))
    if not any(each.state is MemberState.LEAVING and each.id in plan.nodes for each in everyone):
        return ""
    new = [each for each in everyone if each.is_staying() and not each.is_witness and each.id not in plan.nodes]
    joining = [
        each.name
        for each in new
        if (each.state is MemberState.JOINING if each.id in disks else not each.is_excluded and not is_dead(each.id))
    ]
    return str(Message("shards.awaits-join", nodes=", ".join(joining))) if joining else ""
