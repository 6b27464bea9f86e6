"""Which change of the plan of erasure coding comes next.

A new plan begins only if it survives the promised failures and its shards fit. Failures never cause a conversion back
to copies: without a plan that can replace the old one, the old one stays, and the obstacle says what is needed.
No step waits for a change of the layout to end, and no layout waits for a plan.
Source: docs/decisions/0095-planning-the-places-of-shards.md.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.members import Member
from mys3d.model.names import NodeId
from mys3d.model.shards import CodedTotals, CodingPlan, DirectoryId, FailureDomains, Goal, ShardPlace, ShardTable
from mys3d.placement.shards import (
    best_shape,
    gains_of,
    goal_of,
    held_table,
    loads_of,
    next_table,
    preferred_places,
    present_shape,
)
from mys3d.registry.coding_plans import packed
from mys3d.registry.commands import DropCodingPlan, SetCodingGoal, SetCodingPlan

PlanStep = SetCodingPlan | SetCodingGoal | DropCodingPlan

_FAILURES: Final = {1: Message("shards.one-failure"), 2: Message("shards.two-failures")}


@dataclass(frozen=True, slots=True)
class Hardware:
    """What the operator asks for, and what there is. While it stays the same, so does the best table."""

    is_on: bool  # the setting `erasure_coding`
    survive: int
    members: tuple[Member, ...]  # that are to hold shards, including those that are excluded at present
    places: tuple[ShardPlace, ...]  # that work, or are expected back soon
    failed: tuple[ShardPlace, ...] = ()  # of failed disks and excluded members; sizes and ids may be guesses
    away: frozenset[DirectoryId] = frozenset()  # of `places`: their nodes have been silent for long
    out: frozenset[DirectoryId] = frozenset()  # of `places`: out of service, for too short a time to be given up
    avoided: frozenset[DirectoryId] = frozenset()  # of `places`: SSDs, which get shards only if protection needs them


@dataclass(frozen=True, slots=True)
class Stock:
    """What is stored, and how much more fits."""

    number: int  # of the newest plan
    plan: CodingPlan | None
    coded: CodedTotals
    rooms: Mapping[DirectoryId, int]  # of the directories that are in service on nodes that answer
    paths: Mapping[DirectoryId, str]  # of the same
    coming: Mapping[NodeId, int]  # bytes of copies that each node has yet to receive


class Decision(NamedTuple):
    step: PlanStep | None = None
    obstacle: str = ""  # why the best plan is not in force after the step; empty: it is


def decide(hardware: Hardware, stock: Stock) -> Decision:
    """The next step. It takes up to seconds, so call it in a thread.

    Avoided places are used only while no plan without them protects the blobs, for lack of disks or of room."""
    places = hardware.places
    if hardware.is_on and hardware.survive:
        places = tuple(preferred_places(hardware.members, places, hardware.survive, hardware.avoided))
    preferred, plan = replace(hardware, places=places), stock.plan
    decision = _decide_for_working(preferred, stock)
    if places == hardware.places or plan is None or not decision.obstacle or isinstance(decision.step, SetCodingPlan):
        return decision
    if _is_intact(preferred, plan) and plan.survive >= hardware.survive:
        return decision
    with_all = _decide_for_working(hardware, stock)
    return with_all._replace(obstacle=with_all.obstacle or decision.obstacle)  # an obstacle has it tried again


def _decide_for_working(hardware: Hardware, stock: Stock) -> Decision:
    """A directory that has just failed keeps its shards, and gets no further ones: a plan that would need that is made
    without it."""
    decision = _decide(hardware, stock)
    if not hardware.out or stock.plan is None or not isinstance(decision.step, SetCodingPlan):
        return decision
    if hardware.out.isdisjoint(gains_of(held_table(stock.plan), decision.step.table.unpacked())):
        return decision
    working = tuple(place for place in hardware.places if place.directory not in hardware.out)
    failed = tuple(place for place in hardware.places if place.directory in hardware.out)
    return _decide(replace(hardware, places=working, failed=(*hardware.failed, *failed)), stock)


def _decide(hardware: Hardware, stock: Stock) -> Decision:
    plan, members, survive = stock.plan, hardware.members, hardware.survive
    goal = goal_of(members, (*hardware.places, *hardware.failed), survive) if hardware.is_on else Goal.COPIES
    if goal is Goal.SHARDS and hardware.failed and goal_of(members, hardware.places, survive) is Goal.NONE:
        goal = Goal.NONE  # until the hardware is replaced, shards take as much space as copies
    is_unfit = hardware.is_on and survive > 0 and goal is Goal.COPIES
    obstacle = _unfit(survive) if is_unfit else ""
    if plan is None or not stock.coded.blobs_count:
        return _without_shards(hardware, stock, goal, obstacle)
    if goal is Goal.COPIES and _is_intact(hardware, plan):
        return Decision(_set_goal(plan, goal), obstacle)  # shards that are about to go are not rebalanced
    decision = _with_shards(hardware, stock, plan, goal)
    return decision._replace(obstacle=obstacle or decision.obstacle)


def _without_shards(hardware: Hardware, stock: Stock, goal: Goal, obstacle: str) -> Decision:
    """Nothing has to move, so any table fits. A plan that is of no use would only keep members from leaving."""
    plan, previous = stock.plan, stock.plan.target if stock.plan else ()
    drop = None if plan is None else DropCodingPlan(plan.number)
    if goal is not Goal.SHARDS:
        return Decision(drop, obstacle)
    shape = best_shape(hardware.members, hardware.places, hardware.survive, previous)
    if shape is None:
        return Decision(drop, _too_few(hardware, hardware.survive))
    table = next_table(hardware.members, hardware.places, shape, previous)
    return Decision(_step(stock, hardware.survive, goal, table))


def _with_shards(hardware: Hardware, stock: Stock, plan: CodingPlan, goal: Goal) -> Decision:
    members, places = hardware.members, hardware.places
    survive = hardware.survive or plan.survive
    shape = best_shape(members, places, survive, plan.target)
    if shape is None:
        return Decision(_set_goal(plan, _goal_meanwhile(hardware, plan, goal)), _too_few(hardware, survive))
    table = next_table(members, places, shape, plan.target, hardware.away)
    is_stalled = any(place.directory in hardware.away and place.node in plan.awaited for place in plan.places)
    if not gains_of(plan.target, table) and not is_stalled:
        return Decision(_step(stock, survive, goal, table))
    held = held_table(plan)
    table = next_table(members, places, shape, held, hardware.away) if plan.moving else table
    lacking = _lacking(hardware, stock, held, table)
    if not lacking:
        return Decision(_step(stock, survive, goal, table))
    obstacle = _no_room(hardware, stock, lacking)
    if (same := present_shape(members, places, survive, plan.target)) is not None:
        # With the same shape only new and emptier directories receive shards, which makes room on the others.
        tight = {place.directory for place in places if _is_tight(stock, place)}
        closed = hardware.away.union(lacking, tight)
        table = next_table(members, places, same, plan.target, closed)
        if plan.moving and (is_stalled or gains_of(plan.target, table)):
            table = next_table(members, places, same, held, closed)
        if not gains_of(plan.target, table) or not _lacking(hardware, stock, held, table):
            return Decision(_step(stock, survive, goal, table), obstacle)
    return Decision(_set_goal(plan, _goal_meanwhile(hardware, plan, goal)), obstacle)


def _step(stock: Stock, survive: int, goal: Goal, table: ShardTable) -> PlanStep | None:
    plan = stock.plan
    if plan and plan.survive == survive and (plan.target == table or _essence(plan.target) == _essence(table)):
        return _set_goal(plan, goal)
    return SetCodingPlan(stock.number + 1, survive, goal, packed(table))


def _essence(table: ShardTable) -> object:
    """All but the names of the disks, which may change with every start of a machine."""
    found, disks = packed(table), dict[tuple[NodeId, str], int]()
    return found.rows, [
        (place.node, place.directory, place.size_bytes, disks.setdefault((place.node, place.disk), len(disks)))
        for place in found.places
    ]


def _set_goal(plan: CodingPlan, goal: Goal) -> SetCodingGoal | None:
    return None if plan.goal is goal else SetCodingGoal(plan.number, goal)


def _goal_meanwhile(hardware: Hardware, plan: CodingPlan, goal: Goal) -> Goal:
    """While an outdated plan stays, no further blob is coded if that would protect it less than is promised, or would
    put it on a member that is leaving."""
    if goal is not Goal.SHARDS:
        return goal
    domains = FailureDomains(hardware.members)
    is_staying = all(slot.place.node in domains.domain_of for slots in plan.target for slot in slots)
    is_safe = is_staying and all(domains.survives(slots, hardware.survive) for slots in plan.target)
    return goal if is_safe else Goal.NONE


def _is_intact(hardware: Hardware, plan: CodingPlan) -> bool:
    present = {(place.node, place.directory) for place in hardware.places if place.directory not in hardware.away}
    return all((slot.place.node, slot.place.directory) in present for slots in plan.target for slot in slots)


def _is_tight(stock: Stock, place: ShardPlace) -> bool:
    return stock.rooms.get(place.directory, 0) * 100 < place.size_bytes * limits.move_room_percent


def _lacking(hardware: Hardware, stock: Stock, held: ShardTable, table: ShardTable) -> dict[DirectoryId, int]:
    """How much more room each directory needs for the move, of those that have too little.

    Old shards go some time after their partition has moved, so a directory needs room for its growth, or for a part of
    what it receives. After a failure the survivors must keep the reserve that a rebuild of copies keeps.
    LIMIT: shards that have arrived and are not reported yet are counted as if they still had to come.
    """
    before, after, gains = loads_of(held), loads_of(table), gains_of(held, table)
    is_rebuild = any(place.directory in before for place in hardware.failed)
    coded_bytes = stock.coded.bytes_count + stock.coded.blobs_count * limits.rebuild_blob_overhead_bytes
    rooms = Counter[NodeId]()
    for place in hardware.places:
        rooms[place.node] += stock.rooms.get(place.directory, 0)
    lacking = {}
    for place in hardware.places:
        directory = place.directory
        if directory not in gains or directory not in stock.rooms:
            continue
        room = stock.rooms[directory]
        growth = max(after[directory] - before.get(directory, 0), gains[directory] * limits.move_room_percent / 100)
        needed = growth * coded_bytes + stock.coming.get(place.node, 0) * room / max(1, rooms[place.node])
        if is_rebuild and directory in before:
            needed = needed * 100 / limits.rebuild_room_percent
        if needed > room:
            lacking[directory] = int(needed) - room + 1
    return lacking


def _unfit(survive: int) -> str:
    failures = _FAILURES[survive]
    return str(Message("shards.too-few", failures=failures))


def _too_few(hardware: Hardware, survive: int) -> str:
    broken = {place.node for place in hardware.failed}
    if not broken:
        return _unfit(survive)
    names = ", ".join(member.name for member in hardware.members if member.id in broken)
    return str(Message("shards.too-few-working", failures=_FAILURES[survive], nodes=names))


def _no_room(hardware: Hardware, stock: Stock, lacking: Mapping[DirectoryId, int]) -> str:
    place = max(hardware.places, key=lambda each: lacking.get(each.directory, 0))
    name = next(member.name for member in hardware.members if member.id == place.node)
    path, others_count = stock.paths[place.directory], len(lacking) - 1
    return str(
        Message(
            "shards.disks-too-full" if others_count else "shards.disk-too-full",
            path=path,
            node=name,
            size=lacking[place.directory],
            count=others_count,
        )
    )
