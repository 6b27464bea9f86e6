"""What is wrong with the shards of erasure-coded blobs.        Floor: admin (pure). Called by: problems.

A cluster is not healthy while a shard is missing, out of reach or unchecked. A conversion or a rebalance that runs is
no problem, and one that waits is a warning. The commands that replace a disk or a node are in the problem of that disk
or node.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from mys3d import limits
from mys3d.health.reports import Reports
from mys3d.messages.units import size
from mys3d.model.names import NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.shards import Goal, ShardPlace
from mys3d.ports.shards import NO_ROOM, REBALANCING, ROOM_COMING, SILENT

_CRITICAL, _DEGRADED, _WARNING = Severity
_FEWER: Final = "Their objects survive fewer failures."

UNREADABLE: Final = Template(
    "shards-unreadable",
    Kind.SHARDS_UNREADABLE,
    _CRITICAL,
    "About {percent} % of the erasure-coded blobs have fewer than eight shards within reach.",
    "Their objects cannot be read.",
    "Start the nodes and mount the disks that have the other shards: {places}. Do not erase them.",
)
COMING: Final = Template(
    "shards-coming",
    Kind.SHARDS_MISSING,
    _DEGRADED,
    "Missing shards: {count} ({size}).",
    _FEWER,
    "Wait while they are rebuilt on {nodes}.",
)
BLOCKED: Final = replace(
    COMING,
    name="shards-blocked",
    text="Missing shards that {subject} cannot rebuild: {count} ({size}).",
    remedy="The last attempt failed: {why}. It is retried. Bring back or replace the nodes and disks that the other "
    "problems name.",
)
BLOCKED_FULL: Final = replace(
    BLOCKED,
    name="shards-blocked-full",
    remedy="The last attempt failed: {why}. It is retried. Add a disk, or delete objects.",
)
BLOCKED_RETRIED: Final = replace(
    BLOCKED,
    name="shards-blocked-retried",
    remedy="The last attempt failed: {why}. It is retried. If this lasts, look at the log of {subject}.",
)
REBUILDING: Final = replace(COMING, name="shards-rebuilding", text="About {count} shards were on {places}.")
WRONG: Final = Template(
    "shards-wrong",
    Kind.SHARDS_WRONG,
    _DEGRADED,
    "Blobs in which {subject} has found a wrong shard that is not quarantined yet: {count}.",
    "Other nodes may serve wrong bytes of their objects.",
    "It is retried. If this lasts, make sure that these nodes run, are upgraded, and have no full or failed disk: "
    "{nodes}.",
)
UNDECODABLE: Final = replace(
    WRONG,
    name="shards-undecodable",
    kind=Kind.SHARDS_UNDECODABLE,
    text="Blobs that {subject} cannot decode, because too many of their shards are wrong: {count}.",
    risk="Their objects cannot be read there, and other nodes may serve wrong bytes of them.",
    remedy="Bring back all nodes and disks. If this lasts, delete the objects that cannot be read, and restore them "
    "after the garbage collection.",
)
AWAY: Final = Template(
    "shards-away",
    Kind.SHARDS_AWAY,
    _DEGRADED,
    "About {count} shards are out of reach, on {places}.",
    _FEWER,
    "Start the node. If it is lost for good, replace it, and the shards are rebuilt.",
)
DISK_AWAY: Final = replace(
    AWAY,
    name="shards-away-disk",
    remedy="Mount the disk. If it is lost for good, replace it, and the shards are rebuilt.",
)
AWAY_NO_PLAN: Final = replace(
    AWAY,
    name="shards-away-no-plan",
    remedy="Start the node, if that is possible. The shards cannot be rebuilt elsewhere now, because {why}.",
)
DISK_AWAY_NO_PLAN: Final = replace(
    AWAY,
    name="shards-away-disk-no-plan",
    remedy="Mount the disk, if that is possible. The shards cannot be rebuilt elsewhere now, because {why}.",
)
UNCHECKED: Final = Template(
    "shards-unchecked",
    Kind.SHARDS_UNCHECKED,
    _DEGRADED,
    "{subject} is checking whether it has all its shards.",
    "",
    "Wait. A node does this after a start, and after a change of disks or nodes.",
)
UNMET: Final = Template(
    "survive-unmet",
    Kind.SURVIVE_UNMET,
    _DEGRADED,
    "The shards are not spread widely enough for survive {survive}.",
    "Fewer failures are survived than the setting promises.",
    "Add a disk or a node, or lower the setting. Directories on one disk count as one.",
)
UNMET_MOVING: Final = replace(UNMET, name="survive-unmet-moving", remedy="Wait until the shards are rebalanced.")
UNMET_CONVERTING: Final = replace(
    UNMET, name="survive-unmet-converting", remedy="Wait until the data is converted back to copies."
)
_RESUMES: Final = "It continues by itself. Bring back or replace the nodes and disks that the other problems name."
_NEEDS_ROOM: Final = "It continues when there is room. Add a disk, or delete objects."
_RETRIED: Final = "It is retried. If this lasts, look at the log of {subject}."
MOVE_BLOCKED: Final = Template(
    "shard-moves-blocked",
    Kind.CODING_BLOCKED,
    _WARNING,
    "Shards cannot be moved to {subject}: {why}.",
    "The rebalance waits.",
    _RESUMES,
)
CONVERSION_BLOCKED: Final = replace(
    MOVE_BLOCKED,
    name="conversion-blocked",
    text="The conversion between copies and shards waits on {subject}: {why}.",
    risk="",
)
MOVE_FULL: Final = replace(MOVE_BLOCKED, name="shard-moves-full", remedy=_NEEDS_ROOM)
MOVE_RETRIED: Final = replace(MOVE_BLOCKED, name="shard-moves-retried", remedy=_RETRIED)
CONVERSION_FULL: Final = replace(CONVERSION_BLOCKED, name="conversion-full", remedy=_NEEDS_ROOM)
CONVERSION_RETRIED: Final = replace(CONVERSION_BLOCKED, name="conversion-retried", remedy=_RETRIED)
CONVERSION_IN_STEPS: Final = replace(
    CONVERSION_BLOCKED, name="conversion-in-steps", remedy="Wait. It continues after the next garbage collections."
)
PLAN_BLOCKED: Final = replace(
    MOVE_BLOCKED,
    name="shard-plan-blocked",
    text="The shards are not spread as well as the disks allow.",
    risk="",
    remedy="The rebalance waits, because {why}.",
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
    if reports.needs_hardware(node):
        template = DISK_AWAY_NO_PLAN if node in reports.answers else AWAY_NO_PLAN
    elif node in reports.shards.stranded or reports.shards.unreadable_count:
        template = DISK_AWAY if node in reports.answers else AWAY
    else:
        template = REBUILDING
    return template.problem(
        name,
        _since(reports, places),
        count=reports.shards.shards_count(places, reports.coded),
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
            yield (CONVERSION_IN_STEPS if why.endswith(ROOM_COMING) else template).problem(name, node=name, why=why)
    if reports.planning_obstacle and reports.coded.blobs_count and not reports.shards.stranded:
        yield PLAN_BLOCKED.problem(why=reports.planning_obstacle.removesuffix("."))


def conversion_obstacle(reports: Reports, node: NodeId) -> str:
    """Empty also if these reports show that it has gone, which its node notices only at its next attempt."""
    why = reports.answers[node].coding.conversion_obstacle
    heard = reports.answers.keys() & set(reports.answers[node].reaches or ())
    return "" if why in (REBALANCING, *(f"{reports.named([each])} {SILENT}" for each in heard)) else why


def _fitting(reports: Reports, why: str, full: Template, away: Template, retried: Template) -> Template:
    """The remedy refers to other problems only if there are some."""
    if why.endswith(NO_ROOM):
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
            paths = paths or [each.path for each in offline if not each.id] or ["(a removed disk)"]
            names.update(f"{name}:{path}" for path in paths)
        else:
            names.add(name)
    return ", ".join(sorted(names))


def _since(reports: Reports, places: Iterable[ShardPlace]) -> int:
    """When the last of their nodes went down. 0: that is not known."""
    nodes = {place.node for place in places}
    instants = [member.away_since for member in reports.members if member.id in nodes]
    return max(instants) if instants and all(instants) else 0
