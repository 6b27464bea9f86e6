"""Which shards can be counted on, and how far erasure coding is.

A shard counts only where the plan says that it is complete (`CodingPlan.base`), on the disk that its node reports now.
A directory that lacks one shard of a partition does not count for that partition.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Final

from mys3d import limits
from mys3d.config.cluster_settings import ClusterSettings, ErasureCoding
from mys3d.duties.erasure.planner import holders_of, places_for_shards, without_shards
from mys3d.duties.repair.progress import SHARDS
from mys3d.health.redundancy import disk_name
from mys3d.health.shard_moves import move_of
from mys3d.health.states import CodingState, GoalName, Idle, NodeCoding
from mys3d.health.tolerance import Nodes, Spread, spread_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.members import Member, partitions_of
from mys3d.model.names import NodeId
from mys3d.model.shards import (
    CodedTotals,
    CodingPlan,
    DirectoryId,
    FailureDomains,
    Goal,
    ShardPlace,
    ShardTable,
    Slots,
    places_of,
)
from mys3d.placement.shards import goal_of
from mys3d.ports import NodeStatus
from mys3d.registry.coding_plans import bits_of
from mys3d.runtime.countdown import Remaining

_GOALS: Final[dict[Goal, GoalName]] = {Goal.SHARDS: "shards", Goal.COPIES: "copies", Goal.NONE: "none"}


@dataclass(frozen=True)
class ShardHealth:
    """The defaults mean that nothing is coded."""

    nodes: Nodes = frozenset()  # that should hold shards
    spreads: frozenset[Spread] = frozenset()  # of the shards that no one knows to be missing, on nodes that answered
    planned: frozenset[Spread] = frozenset()  # as they would be if all nodes and disks were well
    unchecked: Nodes = frozenset()  # they answered, and may lack shards that they do not know of
    lacking: Nodes = frozenset()  # they know of shards that they lack
    away: Mapping[ShardPlace, int] = field(default_factory=dict)  # places out of reach, with their numbers of slots
    stranded: Nodes = frozenset()  # they have a place in `away` whose shards the plan does not move elsewhere
    unreadable_count: int = 0  # partitions with fewer than eight shards within reach
    needed: tuple[ShardPlace, ...] = ()  # those of `away` that have shards of such partitions
    replaced: tuple[ShardPlace, ...] = ()  # those of `away` whose shards the plan rebuilds elsewhere

    def away_at(self, node: NodeId) -> list[ShardPlace]:
        return [place for place in self.away if place.node == node]

    def shards_count(self, away: Iterable[ShardPlace], coded: CodedTotals) -> int:
        """An estimate of the shards in these places."""
        return -(-coded.blobs_count * sum(self.away[place] for place in away) // limits.partitions_count)


def shard_health(plan: CodingPlan, answers: Mapping[NodeId, NodeStatus], up: Nodes, *, has_shards: bool) -> ShardHealth:
    """`has_shards`: a blob is coded. Until then nothing can be missing."""
    places = _slots_counts(plan.base)
    nodes = frozenset(place.node for place in places)
    serving = frozenset(
        (node, each.id, disk_name(each), _incomplete(each.id, answer, answers) if has_shards else b"")
        for node, answer in answers.items()
        for each in answer.disk.directories
        if each.id and not each.offline
    )
    spreads = _spreads(plan.base, serving)
    planned = _spreads(plan.base, frozenset((place.node, place.directory, place.disk, b"") for place in places))
    if not has_shards:
        return ShardHealth(nodes, spreads, planned)
    reports = {node: answers[node].coding for node in nodes.intersection(answers)}
    present = {(node, directory) for node, directory, _, _ in serving}
    away = {
        place: count
        for place, count in places.items()
        if place.node not in up or (place.node in answers and (place.node, place.directory) not in present)
    }
    # A disk that was moved to another node is found there by readers.
    gone = frozenset(place.directory for place in away) - {directory for _, directory in present}
    unreadable_count, needed = _unreadable(plan.base, plan.target, gone, _filled(plan, answers)) if gone else (0, ())
    return ShardHealth(
        nodes,
        spreads,
        planned,
        frozenset(node for node, each in reports.items() if each.is_checking or each.plan_number != plan.number),
        frozenset(
            node for node, each in reports.items() if each.shards_missing or any(map(any, each.lacking.values()))
        ),
        away,
        frozenset(place.node for place in away if place in _slots_counts(plan.target)),
        unreadable_count,
        needed,
        tuple(place for place in away if place not in _slots_counts(plan.target)),
    )


def _incomplete(directory: DirectoryId, holder: NodeStatus, answers: Mapping[NodeId, NodeStatus]) -> bytes:
    """A bit for each partition of which a directory lacks a shard, or has one that any node knows to be wrong."""
    lacking = holder.coding.lacking.get(directory, b"")
    wrong = [each.coding.wrong[directory] for each in answers.values() if directory in each.coding.wrong]
    return bits_of({each for bits in (lacking, *wrong) for each in partitions_of(bits)}) if wrong else lacking


def keeps_promise(
    table: ShardTable, members: tuple[Member, ...], answers: Mapping[NodeId, NodeStatus], survive: int
) -> bool:
    """True if these places, all in service, survive so many failures on the disks and machines that they have now."""
    disks = frozenset(
        (each.id, each.disk) for answer in answers.values() for each in answer.disk.directories if each.id and each.disk
    )
    return _survives(table, members, disks, survive)


@lru_cache(maxsize=2)
def _survives(
    table: ShardTable, members: tuple[Member, ...], disks: frozenset[tuple[DirectoryId, str]], survive: int
) -> bool:
    domains = FailureDomains(members, dict(disks))
    rows = (tuple(slot for slot in row if slot.place.node in domains.domain_of) for row in dict.fromkeys(table))
    return all(domains.survives(slots, survive) for slots in rows)


@lru_cache(maxsize=4)
def _slots_counts(table: ShardTable) -> Mapping[ShardPlace, int]:
    return Counter(slot.place for slots in table for slot in slots)


@lru_cache(maxsize=4)
def _spreads(table: ShardTable, serving: frozenset[tuple[NodeId, DirectoryId, str, bytes]]) -> frozenset[Spread]:
    """`serving`: each directory in service with its node, its disk, and the partitions of which it lacks shards."""
    known = {(node, directory): ((node, disk), partitions_of(bits)) for node, directory, disk, bits in serving}
    spreads = set()
    for partition, slots in enumerate(table):
        found = filter(None, (known.get((slot.place.node, slot.place.directory)) for slot in slots))
        spreads.add(spread_of([disk for disk, lacking in found if partition not in lacking]))
    return frozenset(spreads)


def _filled(plan: CodingPlan, answers: Mapping[NodeId, NodeStatus]) -> frozenset[tuple[NodeId, DirectoryId]]:
    """The directories in service of the nodes that have all their new shards. Readers find those, although a move that
    waits for another node or disk has not ended. They count for no protection until then."""

    def has_all(node: NodeId, answer: NodeStatus) -> bool:
        left = answer.remaining  # 0.13 does not tell
        if node in plan.awaited and (left is None or left.get(SHARDS, Remaining()).is_counting):
            return False
        coding = answer.coding
        return coding.plan_number == plan.number and not coding.is_checking and not coding.bytes_coming

    filled = {node: answer for node, answer in answers.items() if plan.moving and has_all(node, answer)}
    return frozenset((node, each.id) for node in filled for each in filled[node].disk.directories if not each.offline)


@lru_cache(maxsize=2)
def _unreadable(
    base: ShardTable, target: ShardTable, gone: frozenset[DirectoryId], filled: frozenset[tuple[NodeId, DirectoryId]]
) -> tuple[int, tuple[ShardPlace, ...]]:
    def numbers(old: Slots, new: Slots) -> set[int]:
        arrived = {slot.number for slot in new if (slot.place.node, slot.place.directory) in filled}
        return arrived.union(slot.number for slot in old if slot.place.directory not in gone)

    rows = [old for old, new in zip(base, target, strict=True) if len(numbers(old, new)) < limits.data_shards_count]
    return len(rows), tuple(place for place in places_of(rows) if place.directory in gone)


def coding_state(
    settings: ClusterSettings,
    plan: CodingPlan | None,
    coded: CodedTotals,
    answers: Mapping[NodeId, NodeStatus],
    health: ShardHealth,
    members: tuple[Member, ...],
    planning_obstacle: str,
) -> CodingState | None:
    is_on = settings.erasure_coding is ErasureCoding.ON
    if plan is None and not is_on:
        return None
    names = {member.id: member.name for member in members}
    idle = _idle(settings, plan, members, answers, planning_obstacle) if is_on else ""
    reports = {node: answer.coding for node, answer in answers.items()}
    causes = (
        Message("status.on-node", node=names.get(node, node), cause=recognize(cause))
        for node, each in reports.items()
        for cause in filter(None, (each.planning_obstacle, each.repair_obstacle, each.conversion_obstacle))
    )
    blockers = tuple(sorted(causes, key=str))
    if plan is None:
        return CodingState(is_on, idle=idle, planning_obstacle=recognize(planning_obstacle), obstacles=blockers)
    to_convert = 0 if plan.goal is Goal.NONE else sum(each.bytes_to_convert for each in reports.values())
    is_counting = plan.goal is not Goal.NONE and any(each.is_counting for each in reports.values())
    has_percent = plan.goal is Goal.SHARDS and to_convert and not is_counting
    replaced_count = health.shards_count(health.replaced, coded)
    return CodingState(
        is_on=is_on,
        goal=_GOALS[plan.goal],
        idle=idle,
        planning_obstacle=recognize(planning_obstacle),
        survive=plan.survive,
        parity_shards=min(map(len, plan.base)) - limits.data_shards_count,
        target_parity_shards=min(map(len, plan.target)) - limits.data_shards_count,
        coded_blobs=coded.blobs_count,
        coded_bytes=coded.bytes_count,
        shards_missing=sum(reports[node].shards_missing for node in health.lacking),
        bytes_missing=sum(reports[node].bytes_missing for node in health.lacking),
        shards_away=health.shards_count(health.away, coded),
        unchecked=tuple(sorted(names.get(node, node) for node in health.unchecked)),
        bytes_to_convert=coded.bytes_count if plan.goal is Goal.COPIES else to_convert,
        is_counting=is_counting and plan.goal is Goal.SHARDS,
        conversion_percent=100 * coded.bytes_count // (coded.bytes_count + to_convert) if has_percent else None,
        moving_partitions=len(plan.moving),
        move_percent=100 * (limits.partitions_count - len(plan.moving)) // limits.partitions_count,
        bytes_to_move=sum(each.bytes_coming for each in reports.values()) if plan.moving else 0,
        waits_for=tuple(sorted(names.get(node, node) for node in plan.awaited)),
        obstacles=blockers,
        shards_rebuilt=replaced_count - move_of(plan, coded, answers).still_missing(replaced_count),
    )


def _idle(
    settings: ClusterSettings,
    plan: CodingPlan | None,
    members: tuple[Member, ...],
    answers: Mapping[NodeId, NodeStatus],
    blocker: str,
) -> Idle:
    if not (survive := settings.survive):
        return "survive-0"
    disks = {node: answer.disk for node, answer in answers.items()}
    if without_shards(members, disks):
        return "old-software"
    if plan is not None and plan.goal is Goal.SHARDS:
        return ""
    if blocker:
        return "blocked"
    if plan is not None and plan.goal is Goal.NONE and plan.survive == survive:
        return "no-saving"
    holders = holders_of(members)
    places = places_for_shards(holders, disks, settings)
    return "no-saving" if places and goal_of(holders, places, survive) is Goal.NONE else "planning"


def node_coding(answer: NodeStatus, health: ShardHealth) -> NodeCoding:
    directories = answer.disk.directories
    return NodeCoding(
        shards_count=sum(each.shards_count for each in directories),
        shard_bytes=sum(each.shard_bytes for each in directories),
        shards_missing=answer.coding.shards_missing if answer.node in health.lacking else 0,
        is_checking=answer.node in health.unchecked,
        bytes_to_move=answer.coding.bytes_coming,
    )
