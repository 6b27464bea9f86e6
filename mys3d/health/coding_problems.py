"""What is wrong with the shards of erasure-coded blobs.

A cluster is not healthy while a shard is missing, out of reach or unchecked. A conversion or a rebalance that runs is
no problem, and one that waits is a warning. The commands that replace a disk or a node are in the problem of that disk
or node.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from mys3d import limits
from mys3d.health.reports import Reports
from mys3d.health.shard_moves import move_of
from mys3d.messages import Message
from mys3d.messages.adapter import has_wording, recognize
from mys3d.messages.units import size
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.shards import Goal, ShardPlace

_CRITICAL, _DEGRADED, _WARNING = Severity

UNREADABLE: Final = Template(
    "shards-unreadable",
    Kind.SHARDS_UNREADABLE,
    _CRITICAL,
    "storage_problems.shards-unreadable",
    "cluster_problems.blobs-unfound-risk",
    "storage_problems.shards-unreadable-remedy",
)
COMING: Final = Template(
    "shards-coming",
    Kind.SHARDS_MISSING,
    _DEGRADED,
    "storage_problems.shards-coming",
    "storage_problems.shards-coming-risk",
    "storage_problems.shards-coming-remedy",
)
BLOCKED: Final = replace(
    COMING,
    name="shards-blocked",
    text="storage_problems.shards-blocked",
    remedy="storage_problems.shards-blocked-remedy",
)
BLOCKED_FULL: Final = replace(BLOCKED, name="shards-blocked-full", remedy="storage_problems.shards-blocked-full-remedy")
BLOCKED_RETRIED: Final = replace(
    BLOCKED, name="shards-blocked-retried", remedy="storage_problems.shards-blocked-retried-remedy"
)
REBUILDING: Final = replace(COMING, name="shards-rebuilding", text="storage_problems.shards-rebuilding")
WRONG: Final = Template(
    "shards-wrong",
    Kind.SHARDS_WRONG,
    _DEGRADED,
    "storage_problems.shards-wrong",
    "storage_problems.shards-wrong-risk",
    "storage_problems.shards-wrong-remedy",
)
UNDECODABLE: Final = replace(
    WRONG,
    name="shards-undecodable",
    kind=Kind.SHARDS_UNDECODABLE,
    text="storage_problems.shards-undecodable",
    risk="storage_problems.shards-undecodable-risk",
    remedy="storage_problems.shards-undecodable-remedy",
)
AWAY: Final = Template(
    "shards-away",
    Kind.SHARDS_AWAY,
    _DEGRADED,
    "storage_problems.shards-away",
    "storage_problems.shards-coming-risk",
    "storage_problems.shards-away-remedy",
)
DISK_AWAY: Final = replace(AWAY, name="shards-away-disk", remedy="storage_problems.shards-away-disk-remedy")
AWAY_NO_PLAN: Final = replace(AWAY, name="shards-away-no-plan", remedy="storage_problems.shards-away-no-plan-remedy")
DISK_AWAY_NO_PLAN: Final = replace(
    AWAY, name="shards-away-disk-no-plan", remedy="storage_problems.shards-away-disk-no-plan-remedy"
)
UNCHECKED: Final = Template(
    "shards-unchecked",
    Kind.SHARDS_UNCHECKED,
    _DEGRADED,
    "storage_problems.shards-unchecked",
    "",
    "storage_problems.shards-unchecked-remedy",
)
UNMET: Final = Template(
    "survive-unmet",
    Kind.SURVIVE_UNMET,
    _DEGRADED,
    "storage_problems.survive-unmet",
    "storage_problems.too-few-disks-risk",
    "storage_problems.survive-unmet-remedy",
)
UNMET_MOVING: Final = replace(UNMET, name="survive-unmet-moving", remedy="storage_problems.survive-unmet-moving-remedy")
UNMET_CONVERTING: Final = replace(
    UNMET, name="survive-unmet-converting", remedy="storage_problems.survive-unmet-converting-remedy"
)
MOVE_BLOCKED: Final = Template(
    "shard-moves-blocked",
    Kind.CODING_BLOCKED,
    _WARNING,
    "storage_problems.shard-moves-blocked",
    "storage_problems.shard-moves-blocked-risk",
    "storage_problems.shard-moves-blocked-remedy",
)
CONVERSION_BLOCKED: Final = replace(
    MOVE_BLOCKED, name="conversion-blocked", text="storage_problems.conversion-blocked", risk=""
)
MOVE_FULL: Final = replace(MOVE_BLOCKED, name="shard-moves-full", remedy="storage_problems.shard-moves-full-remedy")
MOVE_RETRIED: Final = replace(
    MOVE_BLOCKED, name="shard-moves-retried", remedy="storage_problems.shard-moves-retried-remedy"
)
CONVERSION_FULL: Final = replace(
    CONVERSION_BLOCKED, name="conversion-full", remedy="storage_problems.shard-moves-full-remedy"
)
CONVERSION_RETRIED: Final = replace(
    CONVERSION_BLOCKED, name="conversion-retried", remedy="storage_problems.shard-moves-retried-remedy"
)
CONVERSION_IN_STEPS: Final = replace(
    CONVERSION_BLOCKED, name="conversion-in-steps", remedy="storage_problems.conversion-in-steps-remedy"
)
PLAN_BLOCKED: Final = replace(
    MOVE_BLOCKED,
    name="shard-plan-blocked",
    text="storage_problems.shard-plan-blocked",
    risk="",
    remedy="storage_problems.shard-plan-blocked-remedy",
)


def coding_problems(reports: Reports) -> Iterator[Problem]:
    if reports.plan is None:
        return
    health = reports.shards
    if health.unreadable_count:
        percent = max(1, 100 * health.unreadable_count // limits.partitions_count)
        yield UNREADABLE.problem(
            "", _since(reports, health.needed), percent=percent, places=_named(reports, health.needed)
        )
    yield from _lacking(reports)
    yield from _wrong(reports)
    yield from (_away(reports, node) for node in sorted({place.node for place in health.away}))
    for name in sorted(reports.named([node]) for node in health.unchecked):
        yield UNCHECKED.problem(name, node=name)
    if not reports.keeps_promise:
        is_converting = reports.plan.goal is Goal.COPIES
        is_moving = reports.plan.moving and reports.plan.survive >= reports.settings.survive
        template = UNMET_CONVERTING if is_converting else UNMET_MOVING if is_moving else UNMET
        yield template.problem(survive=reports.settings.survive)
    if reports.standstill is None:  # else all work waits, for a reason that is listed
        yield from _blocked(reports)


def _lacking(reports: Reports) -> Iterator[Problem]:
    lacking = {node: reports.answers[node].coding for node in sorted(reports.shards.lacking)}
    for node, each in lacking.items():
        if each.repair_obstacle:
            name, why = reports.named([node]), each.repair_obstacle.removesuffix(".")
            template = _fitting(reports, why, BLOCKED_FULL, BLOCKED, BLOCKED_RETRIED)
            yield template.problem(name, node=name, count=each.shards_missing, size=size(each.bytes_missing), why=why)
    if coming := {node: each for node, each in lacking.items() if not each.repair_obstacle}:
        count = sum(each.shards_missing for each in coming.values())
        missing_bytes = sum(each.bytes_missing for each in coming.values())
        yield COMING.problem(count=count, size=size(missing_bytes), nodes=reports.named(coming))


def _wrong(reports: Reports) -> Iterator[Problem]:
    for node, answer in reports.answers.items():
        name, coding = reports.named([node]), answer.coding
        if coding.undecodable_count:
            yield UNDECODABLE.problem(name, node=name, count=coding.undecodable_count)
        if count := coding.suspects_count - coding.undecodable_count:
            nodes = reports.named(coding.wrong_holders or reports.shards.nodes)
            yield WRONG.problem(name, node=name, count=count, nodes=nodes)


def _away(reports: Reports, node: NodeId) -> Problem:
    assert reports.plan is not None, "without a plan no shard is away"
    places, name = reports.shards.away_at(node), reports.named([node])
    count = reports.shards.shards_count(places, reports.coded)
    if reports.needs_hardware(node):
        template = DISK_AWAY_NO_PLAN if node in reports.answers else AWAY_NO_PLAN
    elif node in reports.shards.stranded or reports.shards.unreadable_count:
        template = DISK_AWAY if node in reports.answers else AWAY
    else:
        template, count = REBUILDING, move_of(reports.plan, reports.coded, reports.answers).still_missing(count)
    return template.problem(
        name,
        _since(reports, places),
        count=count,
        places=_named(reports, places),
        nodes=reports.named(reports.plan.awaited),
        why=reports.planning_obstacle.removesuffix("."),
        node=name,
    )


def _blocked(reports: Reports) -> Iterator[Problem]:
    is_moving = reports.plan is not None and bool(reports.plan.moving)
    for node, answer in reports.answers.items():
        name, coding = reports.named([node]), answer.coding
        if coding.repair_obstacle and node not in reports.shards.lacking and reports.coded.blobs_count:
            why = coding.repair_obstacle.removesuffix(".")
            yield _fitting(reports, why, MOVE_FULL, MOVE_BLOCKED, MOVE_RETRIED).problem(name, node=name, why=why)
        elif not is_moving and (why := conversion_obstacle(reports, node).removesuffix(".")):  # else it waits for that
            template = _fitting(reports, why, CONVERSION_FULL, CONVERSION_BLOCKED, CONVERSION_RETRIED)
            template = CONVERSION_IN_STEPS if has_wording(why, "shards.room-coming") else template
            yield template.problem(name, node=name, why=why)
    if reports.planning_obstacle and reports.coded.blobs_count and not reports.shards.stranded:
        yield PLAN_BLOCKED.problem(why=reports.planning_obstacle.removesuffix("."))


def conversion_obstacle(reports: Reports, node: NodeId) -> str:
    """Empty also if these reports show that it has gone, which its node notices only at its next attempt."""
    why = reports.answers[node].coding.conversion_obstacle
    heard = reports.answers.keys() & set(reports.answers[node].reaches or ())
    outdated = [Message("shards.node-silent", node=reports.named([each])) for each in heard]
    return "" if recognize(why) in (Message("status.rebalancing"), *outdated) else why


def _fitting(reports: Reports, why: str, full: Template, away: Template, retried: Template) -> Template:
    """The remedy refers to other problems only if there are some."""
    if has_wording(why, "blobs.full"):
        return full
    has_failed_disk = any(each.offline for answer in reports.answers.values() for each in answer.disk.directories)
    return away if reports.down or reports.shards.away or has_failed_disk else retried


def _named(reports: Reports, places: Iterable[ShardPlace]) -> str:
    """A node that is down by its name, and a directory as NODE:PATH, unless its node has forgotten it."""
    names = set[str]()
    for place in places:
        name, answer = reports.named([place.node]), reports.answers.get(place.node)
        if answer is not None:
            offline = [each for each in answer.disk.directories if each.offline]
            paths = [each.path for each in offline if each.id == place.directory]
            paths = paths or [each.path for each in offline if not each.id]
            names.update(
                [f"{name}:{path}" for path in paths] or [str(Message("storage_problems.removed-disk", node=name))]
            )
        else:
            names.add(name)
    return ", ".join(sorted(names))


def _since(reports: Reports, places: Iterable[ShardPlace]) -> int:
    """When the last of their nodes went down. 0: that is not known."""
    nodes = {place.node for place in places}
    instants = [member.away_since for member in reports.members if member.id in nodes]
    return max(instants) if instants and all(instants) else 0
