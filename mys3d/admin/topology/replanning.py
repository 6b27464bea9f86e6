"""Where shards would go after a change of disks, machines or settings.

A preview uses the functions of the planner (duties/erasure/planner.py), so it
shows the table that the planner will choose if nothing else changes.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import TypeVar

import trio

from mys3d import limits
from mys3d.admin.topology.estimates import NO_CODING, Coding, converting, rebuilding
from mys3d.admin.topology.plans import Coded, Setup, Stored, setup_of, stored_of
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.erasure.planner import holders_of, places_of_members, ssds_beside_hard_disks
from mys3d.health.reports import Reports, tolerance_of
from mys3d.messages import Message
from mys3d.model.members import Member
from mys3d.model.names import NodeId
from mys3d.model.shards import FailureDomains, Goal, ShardPlace, Slots, places_of
from mys3d.placement.shards import Shape, best_shape, goal_of, next_table, preferred_places, traffic_between
from mys3d.ports import DiskUsage, Ports
from mys3d.registry import queries

T = TypeVar("T")


def has_coding(reports: Reports) -> bool:
    return reports.plan is not None or reports.settings.erasure_coding is ErasureCoding.ON


async def computed(preview: Callable[[], T], *, has_shards: bool) -> T:
    """A table of shards takes too long to compute on the event loop."""
    return await trio.to_thread.run_sync(preview, abandon_on_cancel=True) if has_shards else preview()


async def stored_now(ports: Ports, reports: Reports, *, has_shards: bool) -> Stored:
    """`has_shards`: also estimate what is large enough to be coded. Raises Unavailable."""
    stored = stored_of(await ports.registry.scan(queries.average_partition))
    if not has_shards:
        return stored
    large = stored_of(await ports.registry.scan(partial(queries.average_partition, length_min=limits.coded_bytes_min)))
    coded_bytes = reports.coded.bytes_count  # exact, unlike the others
    large_bytes = max(large.bytes_count, coded_bytes)
    large_count = large.blobs_count if large.bytes_count > coded_bytes else reports.coded.blobs_count
    return Stored(stored.blobs_count, max(stored.bytes_count, large_bytes), large_bytes, coded_bytes, large_count)


def replanned(reports: Reports, setup: Setup, changed: Mapping[NodeId, DiskUsage] | None = None) -> Setup:
    """The setup with the shards that its machines and settings call for. `changed`: disks as they would be."""
    survive = setup.settings.survive
    if setup.settings.erasure_coding is not ErasureCoding.ON or not survive:
        return replace(setup, coded=None)
    present = {node: answer.disk for node, answer in reports.answers.items()}
    usages = present | dict(changed or {})
    members, places = _hardware(reports, setup, usages)
    previous = () if reports.plan is None else reports.plan.target
    shape = best_shape(members, places, survive, previous)
    if shape is None:  # a failed disk is no reason to convert back
        has_failed = any(each.offline for node in setup.machines.keys() & usages for each in usages[node].directories)
        _, had = _present_hardware(reports, survive)
        is_kept = has_failed and {each.directory for each in had} <= {each.directory for each in places}
        if setup.coded is None or not is_kept or survive > reports.settings.survive:
            return replace(setup, coded=None)
        remaining = tolerance_of(reports) if setup.coded.has_failed_disk else None
        return replace(setup, coded=replace(setup.coded, remaining=remaining))
    table, goal = next_table(members, places, shape, previous), goal_of(members, places, survive)
    return replace(setup, coded=Coded(table, goal, FailureDomains(members), bool(reports.coded.blobs_count)))


def _hardware(
    reports: Reports, setup: Setup, usages: Mapping[NodeId, DiskUsage]
) -> tuple[list[Member], list[ShardPlace]]:
    """A node that does not answer keeps the places that it has."""
    members = [member for member in holders_of(reports.members) if member.id in setup.machines]
    silent = {member.id for member in members} - usages.keys()
    kept = () if reports.plan is None else places_of(reports.plan.target)
    places = [*places_of_members(members, usages), *(place for place in kept if place.node in silent)]
    avoided = ssds_beside_hard_disks(usages.values()) if setup.settings.is_tiered else ()
    return members, preferred_places(members, places, setup.settings.survive, avoided)


def recoding(reports: Reports, after: Setup, stored: Stored) -> Coding:
    """The shards that move or are computed, or the copies that coded blobs get if they are converted back."""
    if reports.plan is None:
        return NO_CODING
    if after.coded is None:
        written_bytes = stored.coded_bytes * after.replicas_count * after.copies_count
        return converting(written_bytes, stored.coded_bytes, stored, len(after.machines))
    base, table = reports.plan.base, after.coded.table
    written_bytes = round(stored.coded_bytes * traffic_between(base, table).moved)
    changed_count = sum(_directories(old) != _directories(new) for old, new in zip(base, table, strict=True))
    blob_bytes = stored.coded_bytes * changed_count / limits.partitions_count if written_bytes else 0
    return rebuilding(written_bytes, blob_bytes, stored, is_repair=bool(reports.shards.away))


def _directories(slots: Slots) -> list[tuple[int, str]]:
    return [(slot.number, slot.place.directory) for slot in slots]


def shrinking_refusal(reports: Reports, after: Setup, stored: Stored, what: str) -> Message | None:
    """Why the coded blobs need `what`, the path of a disk or the name of a node that works. None: they do not."""
    if not stored.coded_bytes:
        return None
    survive = after.settings.survive
    lower = [Message("survive.choose-lower", survive=survive - 1)] if survive > 1 else []
    steps = (Message("survive.add-hardware"), *lower)
    is_wanted = survive > 0 and after.settings.erasure_coding is ErasureCoding.ON
    if is_wanted and after.coded is None and reports.plan is not None and reports.plan.goal is not Goal.COPIES:
        return Message("survive.coding-needs", what=what, survive=survive, steps=steps)
    if excess_bytes := after.excess_bytes(stored):
        return Message("survive.objects-need", what=what, stored=stored.bytes_count, excess=excess_bytes, steps=steps)
    return None


def notes_on_shards(before: Setup, after: Setup, stored: Stored) -> Iterator[Message]:
    """What a change of the hardware does to erasure coding."""
    if after.settings.erasure_coding is not ErasureCoding.ON:
        return
    if after.code and not before.code and (before.kept_code or before.has_failed_disk):
        yield Message("survive.coding-resumes", code=after.code)
    elif after.code and not before.code:
        yield Message("survive.coding-begins", code=after.code)
    elif after.code != before.code and after.code:
        yield Message("survive.code-changes", before=before.code, after=after.code)
    elif after.coded is None and before.coded is not None:
        yield Message("survive.coding-impossible")
    elif before.code and not after.code:
        yield Message("survive.coding-pauses")
    yield from _notes_on_spread(before, after)
    yield from notes_on_coded(after)
    if stored.coded_bytes and (excess_bytes := after.excess_bytes(stored)):
        yield Message("survive.no-room-to-rebuild", excess=excess_bytes)


def _notes_on_spread(before: Setup, after: Setup) -> Iterator[Message]:
    """Explain why the same code survives fewer disks. What it survived beyond `survive` came from an even spread."""
    if not after.code or after.code != before.code or after.remaining is not None:
        return
    survive, disks_count = after.settings.survive, after.tolerance.disks_without_loss
    as_copies = replace(after, coded=None).tolerance.disks_without_loss
    if survive <= disks_count < min(before.tolerance.disks_without_loss, as_copies):
        most = max(max(Counter((slot.place.node, slot.place.disk) for slot in slots).values()) for slots in after.table)
        yield Message("plans.uneven-shards", most=most, code=after.code, survive=survive)


def notes_on_coded(after: Setup) -> Iterator[Message]:
    """What becomes of the objects that are coded already, where the code of new ones does not say it."""
    if after.remaining is not None:
        yield Message("survive.no-disks-to-rebuild")
    elif after.kept_code:
        yield Message("survive.stay-coded", code=after.kept_code)


def gainful_shape(reports: Reports, survive: int) -> Shape | None:
    """The code for the present hardware, if it saves space."""
    members, places = _present_hardware(reports, survive)
    is_gainful = bool(places) and goal_of(members, places, survive) is Goal.SHARDS
    return best_shape(members, places, survive) if is_gainful else None


def best_level_for_coding(reports: Reports) -> int | None:
    """The highest `survive` whose code saves space on this hardware, or else is possible on it. None: no code is."""
    hardware = {survive: _present_hardware(reports, survive) for survive in (2, 1)}
    goals = {survive: goal_of(members, places, survive) for survive, (members, places) in hardware.items() if places}
    fitting = [survive for goal in (Goal.SHARDS, Goal.NONE) for survive in goals if goals[survive] is goal]
    return fitting[0] if fitting else None


def _present_hardware(reports: Reports, survive: int) -> tuple[list[Member], list[ShardPlace]]:
    setup = setup_of(reports).with_survive(survive)
    return _hardware(reports, setup, {node: answer.disk for node, answer in reports.answers.items()})
