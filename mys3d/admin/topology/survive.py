"""The setting `survive`: what it gives now, and the plan to change it.

Invariant: it is raised only if the disks and their room can keep the promise, by whichever call. It lowers protection,
or switches erasure coding, only through the call that shows the plan.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Protection, StoragePlan
from mys3d.admin.handlers import handles
from mys3d.admin.topology.coding_choice import (
    coding_notes,
    coding_refusal,
    comparison,
    conversion,
    without_survive,
)
from mys3d.admin.topology.mirror_moves import drop_of_mirrors, with_moves
from mys3d.admin.topology.plans import Setup, Stored, describe_tolerance, plan_of, progress_of, refusals_about, setup_of
from mys3d.admin.topology.replanning import computed, has_coding, recoding, replanned, stored_now
from mys3d.config.cluster_settings import ErasureCoding, WriteQuorum
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Reason, Rejected
from mys3d.health.reports import Reports, collect_reports, tolerance_of
from mys3d.health.space import as_reported, staying_of, usable_bytes, usable_for_copies
from mys3d.messages import Message, Remedy
from mys3d.model.names import NodeId
from mys3d.placement.copies import copies_per_node, default_survive, mirrors_per_node
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.registry.members import DISK_COPIES


@handles(calls.ShowProtection)
async def protection(ports: Ports, missing: MissingCopies, scrub: Scrub) -> Protection:
    """Raises Unavailable before this node knows its cluster."""
    return protection_of(await collect_reports(ports, missing, scrub))


def protection_of(reports: Reports) -> Protection:
    setup, tolerance, shown = setup_of(reports), tolerance_of(reports), as_reported(reports)
    return Protection(
        survive=reports.settings.survive,
        machines_count=len(setup.machines),
        disks_count=sum(map(len, setup.machines.values())),
        tolerance=tolerance,
        survives=describe_tolerance(tolerance),
        usable_bytes=setup_of(shown).usable_bytes,
        free_bytes=usable_bytes(shown),
        progress=progress_of(reports, setup.machines),
        notes=tuple(_notes(reports, setup)),
        coding=reports.coding,
        code=setup.code,
        free_small_bytes=usable_for_copies(reports),
    )


@handles(calls.Survive)
async def set_survive(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.Survive) -> StoragePlan:
    """Plan it, and begin it unless `dry_run` is set. Raises Rejected DISKS_UNFIT, Unavailable, OutcomeUnknown."""
    with refusals_about("failures"):
        plan = await _plan_now(ports, missing, scrub, request.failures, request.erasure_coding)
    if request.dry_run:
        return plan
    present = queries.settings(ports.registry.view())
    coding = None if request.erasure_coding is present.erasure_coding else request.erasure_coding
    if request.failures != present.survive or coding is not None:
        await ports.registry.propose(ChangeSettings(survive=request.failures, erasure_coding=coding))
    return msgspec.structs.replace(plan, is_begun=True)


async def refuse_without_plan(
    ports: Ports, missing: MissingCopies, scrub: Scrub, survive: int | None, coding: ErasureCoding | None
) -> None:
    """For a change among the other settings. None: that one stays. Raises Rejected DISKS_UNFIT, Unavailable."""
    await ports.registry.barrier()
    present = queries.settings(ports.registry.view())
    if coding is not None and coding is not present.erasure_coding:
        if coding is ErasureCoding.ON and not (present.survive if survive is None else survive):
            reports = await collect_reports(ports, missing, scrub)
            raise Rejected(Reason.DISKS_UNFIT, await computed(partial(without_survive, reports), has_shards=True))
        raise Rejected(Reason.DISKS_UNFIT, _switch_needs_plan(present.survive, survive, coding))
    if survive is None:
        return
    with refusals_about("survive"):
        plan = await _plan_now(ports, missing, scrub, survive, None)
    if survive == present.survive:
        return
    if plan.coding is not None or plan.lowers or any(each.is_a("tiering.last-mirror-may-go") for each in plan.notes):
        refusal = Message("survive.confirm-other-code" if plan.coding else "survive.confirm-lower", survive=survive)
        raise Rejected(Reason.DISKS_UNFIT, refusal.with_remedy(Remedy("survive", {"failures": survive})))


def _switch_needs_plan(present: int, wanted: int | None, coding: ErasureCoding) -> Message:
    """`present` and `wanted` are values of `survive`. None: the request leaves it as it is."""
    is_on, survive = coding is ErasureCoding.ON, present if wanted is None else wanted
    if wanted is None:
        refusal = Message("survive.confirm-coding-on" if is_on else "survive.confirm-coding-off")
    else:
        refusal = Message(
            "survive.confirm-coding-on-at-level" if is_on else "survive.confirm-coding-off-at-level", survive=survive
        )
    return refusal.with_remedy(Remedy("survive", {"failures": survive, "erasure_coding": coding.value}))


async def _plan_now(
    ports: Ports, missing: MissingCopies, scrub: Scrub, survive: int, coding: ErasureCoding | None
) -> StoragePlan:
    await ports.registry.barrier()
    reports = await collect_reports(ports, missing, scrub)
    has_shards = has_coding(reports) or coding is ErasureCoding.ON
    stored = await stored_now(ports, reports, has_shards=has_shards)
    return await computed(partial(plan_survive, reports, stored, survive, coding), has_shards=has_shards)


def plan_survive(reports: Reports, stored: Stored, survive: int, coding: ErasureCoding | None = None) -> StoragePlan:
    """`coding`: None leaves it as it is. Raises Rejected DISKS_UNFIT."""
    if has_coding(reports) or coding is ErasureCoding.ON:
        plan = _plan_with_coding(reports, stored, survive, coding)
    else:
        plan = _plan_with_copies(reports, stored, survive)
    if not plan.lowers and _lowers_unseen(reports, survive):
        plan = msgspec.structs.replace(plan, lowers=(Message("survive.lowers-when-back"),))
    with_shards = (coding or reports.settings.erasure_coding) is ErasureCoding.ON and survive > 0
    return with_moves(
        plan, drop_of_mirrors(reports, mirrors_per_node(setup_of(reports).replicas_count, survive, with_shards))
    )


def _lowers_unseen(reports: Reports, survive: int) -> bool:
    """The figures of a plan count only the disks in service. Those that are away lose their copies when they return."""
    setup = setup_of(reports)
    replicas, present = setup.replicas_count, reports.settings.survive
    is_away = not setup.machines.keys() <= reports.answers.keys()
    is_away |= any(each.offline for answer in reports.answers.values() for each in answer.disk.directories)
    is_away |= any(each.trouble for answer in reports.answers.values() for each in answer.mirrors.each)
    return is_away and any(
        count(replicas, survive) < count(replicas, present) for count in (copies_per_node, mirrors_per_node)
    )


def _plan_with_copies(reports: Reports, stored: Stored, survive: int) -> StoragePlan:
    before = setup_of(reports)
    after = before.with_survive(survive)
    if survive > reports.settings.survive and (refusal := _copies_refusal(reports, after, stored)):
        raise Rejected(Reason.DISKS_UNFIT, refusal)
    copied_bytes = _further_bytes(reports, before, after, stored.bytes_count)
    action = _action_with_copies(before, after)
    return plan_of(action, before, after, stored, copied_bytes, _notes(reports, after))


def _plan_with_coding(reports: Reports, stored: Stored, survive: int, coding: ErasureCoding | None) -> StoragePlan:
    present, before = reports.settings, setup_of(reports)
    settings = msgspec.structs.replace(present, survive=survive, erasure_coding=coding or present.erasure_coding)
    is_same = settings == present and before.coded is not None and not before.has_failed_disk
    after = before if is_same else replanned(reports, replace(before, settings=settings))
    refusal = coding_refusal(reports, after, stored, is_asked_for=coding is ErasureCoding.ON)
    if not refusal and survive > present.survive:
        refusal = _copies_refusal(reports, after, Stored() if after.table else stored)  # with shards, their fit decides
    if refusal:
        raise Rejected(Reason.DISKS_UNFIT, refusal)
    copied_bytes = _further_bytes(reports, before, after, stored.bytes_count - stored.coded_bytes)
    work = recoding(reports, after, stored).plus(conversion(after, stored))
    action = _action_with_coding(before, after, stored)
    notes = (*coding_notes(reports, before, after, stored), *_notes(reports, after))
    plan = plan_of(action, before, after, stored, copied_bytes, notes, work)
    return msgspec.structs.replace(plan, coding=comparison(reports, before, after, stored, plan.copied_bytes))


def _further_bytes(reports: Reports, before: Setup, after: Setup, stored_bytes: int) -> int:
    """Of the copies that machines make on their own disks."""
    further_count = sum(max(0, after.copies_on(node) - before.copies_on(node)) for node in after.machines)
    lacking_bytes = sum(answer.copies.bytes_lacking for answer in reports.answers.values())
    return further_count * stored_bytes + lacking_bytes * (after.settings.survive >= before.settings.survive)


def _level_change(before: Setup, after: Setup) -> Message:
    old, new = before.settings.survive, after.settings.survive
    return Message("survive.stays", survive=new) if old == new else Message("survive.changes", survive=new, before=old)


def _action_with_copies(before: Setup, after: Setup) -> Message:
    level = _level_change(before, after)
    if before.settings.survive == after.settings.survive:
        return level
    if after.replicas_count == limits.replicas_max:
        return Message("survive.on-three-machines", level=level)
    if after.replicas_count == 1:
        return Message("survive.on-one-machine", level=level, disks=after.copies_count)
    return Message("survive.on-two-machines", level=level, disks=after.copies_count)


def _action_with_coding(before: Setup, after: Setup, stored: Stored) -> Message:
    level = _level_change(before, after)
    if after.remaining is not None:
        return Message("survive.with-coding-blocked", level=level)
    if after.code:
        return Message("survive.with-coding", level=level, code=after.code)
    if after.coded is not None:
        return Message("survive.with-coding-idle", level=level)
    return Message("survive.converting-back" if stored.coded_bytes else "survive.without-coding", level=level)


def _copies_refusal(reports: Reports, after: Setup, stored: Stored) -> Message | None:
    """Why the setting cannot be raised, and what would help. None: it can."""
    survive = after.settings.survive
    if old := [member.id for member in reports.members if member.level < DISK_COPIES]:
        return Message("survive.old-software", nodes=reports.named(old))
    if after.replicas_count == limits.replicas_max:
        return None
    if silent := after.machines.keys() - reports.answers.keys():
        return Message("survive.disks-unknown", nodes=reports.named(silent))
    lower = [Message("survive.choose-lower", survive=survive - 1)] if survive - 1 > reports.settings.survive else []
    for node, disks in after.machines.items():
        if len(disks) < after.copies_count:
            return _too_few_disks(reports, after, node, *lower)
        if after.copies_count > 1 and (lacking_bytes := after.lacking_bytes(node, stored.bytes_count)):
            return Message(
                "survive.no-room",
                node=reports.names[node],
                stored=stored.bytes_count,
                count=after.copies_count,
                excess=lacking_bytes,
                steps=(how_to_add(reports, node, 1), *lower),
            )
    return None


def _too_few_disks(reports: Reports, setup: Setup, node: NodeId, *alternatives: Message) -> Message:
    count, answer = len(setup.machines[node]), reports.answers.get(node)
    is_shared = answer is not None and len(staying_of(answer.disk)) > count
    if setup.replicas_count == 1:
        message_id = "survive.too-few-separate-disks" if is_shared else "survive.too-few-disks"
    else:
        message_id = "survive.too-few-separate-disks-of-pair" if is_shared else "survive.too-few-disks-of-pair"
    survive, needed = setup.settings.survive, setup.copies_count
    steps = (how_to_add(reports, node, needed - count), *alternatives)
    return Message(message_id, survive=survive, needed=needed, node=reports.names[node], count=count, steps=steps)


def how_to_add(reports: Reports, node: NodeId, count: int) -> Message:
    """Another machine gets another hint, because the caller's data directory does not apply there."""
    is_here, name = node == reports.node, reports.names[node]
    return Message("survive.add-disks-here" if is_here else "survive.add-disks-there", node=name, disks=count)


def _notes(reports: Reports, setup: Setup) -> Iterator[Message]:
    """What the setting means for this setup, beyond its figures."""
    yield from advice_on_disks(reports, setup)
    if setup.replicas_count == 2 and setup.settings.survive < 2:
        yield Message("survive.pair-could-survive-more")
    if setup.replicas_count == limits.replicas_max:
        if setup.settings.erasure_coding is not ErasureCoding.ON:
            yield Message("survive.no-effect-on-three")
        if setup.settings.write_quorum is not WriteQuorum.ALL:
            yield Message("survive.majority-writes")


def advice_on_disks(reports: Reports, setup: Setup) -> Iterator[Message]:
    """For each of one or two machines, whether its disks and the setting are of less use than they could be."""
    survive, is_alone = setup.settings.survive, setup.replicas_count == 1
    for node, disks in setup.machines.items():
        name = reports.names[node]
        if node not in reports.answers or setup.replicas_count == limits.replicas_max:
            continue
        if len(disks) < setup.copies_count:
            yield _too_few_disks(reports, setup, node)
        elif len(disks) == 1 and is_alone and node == reports.node:
            yield Message("survive.single-disk")
        elif len(disks) == 1 and is_alone:  # asked on a witness, or on the machine that leaves
            yield Message("survive.single-disk-there", step=how_to_add(reports, node, 1))
        elif len(disks) == 1 and survive:
            yield Message("survive.node-has-one-disk", node=name, step=how_to_add(reports, node, 1))
        elif len(disks) > 1 and not survive and is_alone:
            yield Message("survive.disks-unprotected", survive=default_survive(len(disks)))
        elif len(disks) > 1 and not survive:
            yield Message("survive.metadata-unprotected", node=name)
