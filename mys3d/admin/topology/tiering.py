"""The setting `disk_tiering`: what it does on these disks, and the plan to change it.

Invariant: it changes only through the call that shows the plan, and only if the objects fit afterwards.
Source: docs/decisions/0116-ssds-and-hard-disks.md.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import msgspec

from mys3d.admin import calls
from mys3d.admin.calls import StoragePlan, Tiering
from mys3d.admin.handlers import handles
from mys3d.admin.topology.estimates import NO_CODING
from mys3d.admin.topology.mirror_moves import move_to_ssds, with_moves
from mys3d.admin.topology.plans import Setup, Stored, describe_tolerance, plan_of, progress_of, setup_of
from mys3d.admin.topology.replanning import computed, has_coding, notes_on_shards, recoding, replanned, stored_now
from mys3d.config.cluster_settings import DiskTiering
from mys3d.duties.erasure.planner import holders_of, places_for_shards
from mys3d.duties.free_space import headrooms_on
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.window import is_closed
from mys3d.errors import Reason, Rejected
from mys3d.health.reports import Reports, collect_reports, tolerance_of
from mys3d.health.space import staying_of
from mys3d.messages import Message, Remedy
from mys3d.model.names import NodeId
from mys3d.ports import Mirrors, Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.registry.members import DISK_TIERING


@handles(calls.ShowTiering)
async def tiering(ports: Ports, missing: MissingCopies, scrub: Scrub) -> Tiering:
    """Raises Unavailable before this node knows its cluster."""
    reports = await collect_reports(ports, missing, scrub)
    setup, survives = setup_of(reports), describe_tolerance(tolerance_of(reports))
    notes = list(_notes(reports, setup))
    if not setup.settings.is_tiered:
        notes += [Message("tiering.suggested", node=reports.names[node]) for node in _mixed(setup)]
    return Tiering(setup.settings.disk_tiering, survives, progress_of(reports, setup.machines), tuple(notes))


@handles(calls.SetTiering)
async def set_tiering(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.SetTiering) -> StoragePlan:
    """Plan it, and begin it unless `dry_run` is set. Raises Rejected DISKS_UNFIT, Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    reports = await collect_reports(ports, missing, scrub)
    stored = await stored_now(ports, reports, has_shards=True)
    plan = await computed(partial(plan_tiering, reports, stored, request.state), has_shards=has_coding(reports))
    if is_closed(ports) and _mixed(setup_of(reports)):
        waits = Message("tiering.waits-for-window", window=reports.settings.maintenance_window)
        plan = msgspec.structs.replace(plan, notes=(*plan.notes, waits))
    if request.dry_run:
        return plan
    # Nodes treat a proposed `on` as the confirmation of this plan, so it is proposed even if tiering is on already.
    if request.state is not queries.settings(ports.registry.view()).disk_tiering or _moves(reports, request.state):
        await ports.registry.propose(ChangeSettings(disk_tiering=request.state))
    return msgspec.structs.replace(plan, is_begun=True)


async def refuse_tiering_without_plan(ports: Ports, wanted: DiskTiering) -> None:
    """For a change among the other settings. Raises Rejected DISKS_UNFIT, Unavailable."""
    await ports.registry.barrier()
    if wanted is not queries.settings(ports.registry.view()).disk_tiering:
        refusal = Message("tiering.confirm", state=wanted.value)
        raise Rejected(Reason.DISKS_UNFIT, refusal.with_remedy(Remedy("disk-tiering", {"state": wanted.value})))


def plan_tiering(reports: Reports, stored: Stored, state: DiskTiering) -> StoragePlan:
    """Raises Rejected DISKS_UNFIT."""
    before = setup_of(reports)
    if state is before.settings.disk_tiering:
        moves = _moves(reports, state)
        if moves and (silent := before.machines.keys() - reports.answers.keys()):  # the plan omits their moves
            raise Rejected(Reason.DISKS_UNFIT, Message("survive.disks-unknown", nodes=reports.named(silent)))
        notes = tuple(each for each in _notes(reports, before) if not each.is_a("tiering.mirror-awaits-plan"))
        return with_moves(plan_of(Message("tiering.stays", state=state.value), before, before, stored, 0, notes), moves)
    if old := [member.id for member in reports.members if member.level < DISK_TIERING]:
        raise Rejected(Reason.DISKS_UNFIT, Message("tiering.old-software", nodes=reports.named(old)))
    if silent := before.machines.keys() - reports.answers.keys():
        raise Rejected(Reason.DISKS_UNFIT, Message("survive.disks-unknown", nodes=reports.named(silent)))
    after = replace(before, settings=msgspec.structs.replace(before.settings, disk_tiering=state))
    if mixed := _mixed(before):
        after = replanned(reports, after)
    if (excess_bytes := after.excess_bytes(stored)) > before.excess_bytes(stored):
        raise Rejected(Reason.DISKS_UNFIT, Message("tiering.no-room", stored=stored.bytes_count, excess=excess_bytes))
    moved_bytes = sum(_moved_bytes(reports, after, node, stored) for node in mixed)
    coding = recoding(reports, after, stored) if mixed else NO_CODING
    action = Message("tiering.switching-on" if after.settings.is_tiered else "tiering.switching-off")
    notes = (*_notes(reports, after), *_notes_on_metadata(reports, after), *notes_on_shards(before, after, stored))
    return with_moves(plan_of(action, before, after, stored, moved_bytes, notes, coding), _moves(reports, state))


def _moves(reports: Reports, state: DiskTiering) -> list[Message]:
    answers = reports.answers.items() if state is DiskTiering.ON else ()
    return [each for node, answer in answers for each in move_to_ssds(reports, node, answer.disk)]


def _mixed(setup: Setup) -> list[NodeId]:
    """The nodes that have both SSDs and hard disks."""
    return [node for node in setup.machines if setup.headrooms.get(node)]


def _moved_bytes(reports: Reports, after: Setup, node: NodeId, stored: Stored) -> int:
    """Of the copies that change their tier. Without tiers, a disk has its share of small and large ones alike."""
    disks, headrooms, count = after.machines[node], after.headrooms[node], after.copies_on(node)
    held_bytes = sum(each.held_bytes - each.shard_bytes for each in staying_of(reports.answers[node].disk))
    small_bytes = (
        held_bytes * (stored.bytes_count - stored.large_bytes) / max(1, stored.bytes_count - stored.coded_bytes)
    )
    large_bytes = held_bytes - small_bytes
    share = min(sum(disks[disk] for disk in headrooms) / max(1, sum(disks.values())), len(headrooms) / count)
    room_bytes = sum(max(0, disks[disk] - headroom) for disk, headroom in headrooms.items())
    small_on_ssds = min(room_bytes, small_bytes * min(1, len(headrooms) / count))
    large_on_ssds = large_bytes * max(0, 1 - (len(disks) - len(headrooms)) / count)
    return round(abs(small_on_ssds - share * small_bytes) + abs(large_on_ssds - share * large_bytes))


def _notes(reports: Reports, setup: Setup) -> Iterator[Message]:
    """What the setting does on each node, with the disks that are in service now."""
    if not _mixed(setup):
        yield Message("tiering.no-mixed-node")
    disks = {node: answer.disk for node, answer in reports.answers.items()}
    is_known = bool(setup.table) and setup.machines.keys() <= disks.keys()
    places = places_for_shards(holders_of(reports.members), disks, setup.settings) if is_known else ()
    needed = {place.directory for place in places}
    for node in _mixed(setup) if setup.settings.is_tiered else ():
        name, usage = reports.names[node], reports.answers[node].disk
        headrooms, rooms = headrooms_on(usage), {each.disk: each.room_bytes for each in staying_of(usage)}
        full = [disk for disk, headroom in headrooms.items() if rooms[disk] < headroom]
        needed_count = max(setup.copies_on(node), min(reports.mirrors_count, len(rooms)))
        mirrors = (each for each in reports.answers[node].mirrors.each if each.is_current and each.is_ssd)
        apart_count = sum(rooms.keys().isdisjoint(each.disks) for each in mirrors)  # a data directory without blobs
        if len(headrooms) < setup.copies_on(node) or len(headrooms) + apart_count < needed_count:
            yield Message("tiering.few-ssds", node=name, count=len(headrooms), needed=needed_count)
        elif len(headrooms) - len(full) < setup.copies_on(node):
            yield Message("tiering.ssds-full", node=name, count=len(full))
        elif setup.settings == reports.settings and reports.answers[node].mirrors.awaits_plan:
            yield Message("tiering.mirror-awaits-plan", node=name)
        elif setup.settings == reports.settings and _keeps_slow_mirror(reports.answers[node].mirrors):
            yield Message("tiering.mirror-stays", node=name)
        else:
            yield Message("tiering.enough-ssds", node=name, count=len(headrooms))
        ssds = {each.id for each in usage.directories if each.disk in headrooms}
        if len(rooms) - len(headrooms) < setup.copies_on(node) or not needed.isdisjoint(ssds):
            yield Message("tiering.few-hard-disks", node=name, survive=setup.settings.survive)


def _keeps_slow_mirror(mirrors: Mirrors) -> bool:
    return not mirrors.is_moving and any(each.is_current and not each.is_ssd for each in mirrors.each)


def _notes_on_metadata(reports: Reports, after: Setup) -> Iterator[Message]:
    for node in _mixed(after) if after.settings.is_tiered else ():
        mirrors = [each for each in reports.answers[node].mirrors.each if each.is_current]
        used = {disk for each in mirrors for disk in each.disks}
        count = min(sum(not each.is_ssd for each in mirrors), len(after.headrooms[node].keys() - used))
        if count:
            yield Message("tiering.mirrors-move", node=reports.names[node], count=count)
