"""What a command that changes disks or settings waits for, as far as shards go.

The work is done only when the plan of the shards reflects the change, and every shard is in its
place. The conversion to shards is not waited for: it never ends while objects are written, and nothing depends on it.
"""

from collections.abc import Iterator

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.erasure.planner import avoided_places, holders_of, places_of_members
from mys3d.health.coding_problems import conversion_obstacle
from mys3d.health.reports import Reports
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.shards import Goal, places_of
from mys3d.placement.shards import best_shape, goal_of, preferred_places


def shard_bytes_left(reports: Reports) -> int:
    state = reports.coding
    if state is None:
        return 0
    return state.bytes_missing + state.bytes_to_move + state.coded_bytes * (state.goal == "copies")


def coding_work(reports: Reports) -> Iterator[Message]:
    """What goes on by itself."""
    if reports.coding is None:
        return
    plan, states = reports.plan, {node: answer.coding for node, answer in reports.answers.items()}
    is_planning = reports.leader in states and not any(each.planning_obstacle for each in states.values())
    if is_planning and _is_outdated(reports) and not _has_too_few_disks(reports):
        if reports.coding.is_on and (failed := ", ".join(_failed_disks(reports))):
            delay = reports.settings.dead_after_ms / 1000
            yield Message("shards.awaits-disks", delay=delay, disks=failed)
        else:
            yield Message("shards.planning")
    if plan is None or not reports.coded.blobs_count:
        return
    for node, state in states.items():
        if state.repair_obstacle:
            continue
        if node in plan.awaited and state.awaits_window:
            yield Message("tiering.awaits-window", node=reports.names[node])
        elif node in plan.awaited:
            yield Message("shards.receiving", node=reports.names[node], size=state.bytes_coming)
        if node in reports.shards.lacking:
            yield Message("shards.repairing", node=reports.names[node], size=state.bytes_missing)
        elif node in reports.shards.unchecked:
            yield Message("shards.checking", node=reports.names[node])
    if plan.goal is Goal.COPIES and not any(conversion_obstacle(reports, node) for node in states):
        yield Message("shards.converting-back", size=reports.coded.bytes_count)


def coding_blockers(reports: Reports) -> Iterator[Message]:
    """What needs a person."""
    plan = reports.plan
    if reports.coding is None:
        return
    is_going_back = plan is not None and plan.goal is Goal.COPIES
    for node, answer in reports.answers.items():
        causes = (answer.coding.repair_obstacle, conversion_obstacle(reports, node) * is_going_back)
        yield from map(recognize, filter(None, [answer.coding.planning_obstacle]))
        yield from (
            Message("status.on-node", node=reports.names[node], cause=recognize(each)) for each in causes if each
        )
    if not reports.planning_obstacle and _has_too_few_disks(reports):
        yield Message("shards.cannot-rebuild")
    if reports.leader not in reports.answers:
        yield Message("shards.no-leader")
    if plan is not None and reports.coded.blobs_count:  # else no node has a shard to give or to receive
        for node in sorted(plan.nodes - reports.answers.keys()):
            yield Message("plans.node-down", node=reports.named([node]))


def _failed_disks(reports: Reports) -> list[str]:
    """Those that are out of service, on nodes for which the plan still counts on such a disk."""
    nodes = sorted(reports.shards.stranded.intersection(reports.answers))
    directories = ((node, each) for node in nodes for each in reports.answers[node].disk.directories)
    return [f"{reports.names[node]}:{each.path}" for node, each in directories if each.offline]


def _has_too_few_disks(reports: Reports) -> bool:
    """True when disks have failed, and no plan can do without them. The planner says so only after its delay."""
    holders, plan = holders_of(reports.members), reports.plan
    if plan is None or not _failed_disks(reports) or any(each.id not in reports.answers for each in holders):
        return False
    if reports.settings.erasure_coding is not ErasureCoding.ON or not reports.settings.survive:
        return False
    places = places_of_members(holders, {node: answer.disk for node, answer in reports.answers.items()})
    return not places or best_shape(holders, places, reports.settings.survive) is None


def _is_outdated(reports: Reports) -> bool:
    """True when the planner has yet to react to the settings or the disks."""
    plan, survive = reports.plan, reports.settings.survive
    if reports.settings.erasure_coding is not ErasureCoding.ON or not survive:
        return plan is not None and plan.goal is not Goal.COPIES
    holders = holders_of(reports.members)
    disks = {node: each.disk for node, each in reports.answers.items()}
    held = plan if reports.coded.blobs_count else None
    places, is_tiered = places_of_members(holders, disks), reports.settings.is_tiered
    silent = [place for place in plan.places if place.node not in disks] if plan else []
    avoided = avoided_places(disks.values(), held, [*places, *silent]) if is_tiered else ()
    known = [*places, *(place for place in silent if any(each.id == place.node for each in holders))]
    places = [place for place in preferred_places(holders, known, survive, avoided) if place.node in disks]
    if plan is None:
        return bool(places) and goal_of(holders, places, survive) is Goal.SHARDS
    if plan.goal is Goal.COPIES or plan.survive != survive:
        return True
    planned = {place.directory for place in places_of(plan.target) if place.node in reports.answers}
    excluded = {member.id for member in holders if member.is_excluded}
    least_bytes = sum(place.size_bytes for place in places) // limits.partitions_count  # a smaller one may get nothing
    due = {place.directory for place in places if place.size_bytes > least_bytes and place.node not in excluded}
    is_incomplete = len(places) <= limits.shard_places_max and not due <= planned
    return is_incomplete or not planned <= {place.directory for place in places}
