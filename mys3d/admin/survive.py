"""The setting `survive`: what it gives now, and the plan to change it.        Floor: admin. Called by: the calls.

Law: it is raised only if the disks and their room can keep the promise, by whichever call. It lowers protection, or
switches erasure coding, only through the call that shows the plan.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.coding_choice import coding_notes, comparison, converted_bytes, obstacle_to_coding, without_survive
from mys3d.admin.handlers import handles
from mys3d.admin.plans import Plan, Progress, Setup, Stored, in_words, plan_of, progress_of, setup_of
from mys3d.admin.replanning import computed, has_coding, replanned, stored_now, written_bytes
from mys3d.cluster_settings import ErasureCoding, WriteQuorum
from mys3d.duties.repair import MissingCopies
from mys3d.duties.scrub import Scrub
from mys3d.errors import Reason, Rejected
from mys3d.health.reports import Reports, collect_reports, tolerance_of
from mys3d.health.space import staying_of, usable_bytes, usable_for_copies
from mys3d.health.states import CodingState, Tolerance
from mys3d.messages.units import counted, size
from mys3d.model.names import NodeId
from mys3d.placement import default_survive
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.registry.members import DISK_COPIES


class Protection(msgspec.Struct, frozen=True):
    """The present state."""

    survive: int  # the setting
    machines_count: int  # that store objects
    disks_count: int  # in service, of all of them
    tolerance: Tolerance  # now
    survives: str  # the same in words
    usable_bytes: int  # of objects, those that are stored included
    free_bytes: int  # of further objects
    progress: Progress
    notes: tuple[str, ...]
    coding: CodingState | None = None  # None: erasure coding is off, and nothing is left of it
    code: str = ""  # of new large objects, such as 8+4; empty: they keep their copies
    free_small_bytes: int = 0  # of further objects that keep their copies


@handles(calls.ShowProtection)
async def protection(ports: Ports, missing: MissingCopies, scrub: Scrub) -> Protection:
    """Raises Unavailable before this node knows its cluster."""
    return protection_of(await collect_reports(ports, missing, scrub))


def protection_of(reports: Reports) -> Protection:
    setup, tolerance = setup_of(reports), tolerance_of(reports)
    return Protection(
        survive=reports.settings.survive,
        machines_count=len(setup.machines),
        disks_count=sum(map(len, setup.machines.values())),
        tolerance=tolerance,
        survives=in_words(tolerance),
        usable_bytes=setup.usable_bytes,
        free_bytes=usable_bytes(reports),
        progress=progress_of(reports, setup.machines),
        notes=tuple(_notes(reports, setup)),
        coding=reports.coding,
        code=setup.code,
        free_small_bytes=usable_for_copies(reports),
    )


@handles(calls.Survive)
async def set_survive(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.Survive) -> Plan:
    """Plan it, and begin it unless `dry_run` is set. Raises Rejected DISKS_UNFIT, Unavailable, OutcomeUnknown."""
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
    if coding not in (None, present.erasure_coding):
        if coding is ErasureCoding.ON and not (present.survive if survive is None else survive):
            reports = await collect_reports(ports, missing, scrub)
            raise Rejected(Reason.DISKS_UNFIT, await computed(partial(without_survive, reports), has_shards=True))
        flag = "--erasure-coding" if coding is ErasureCoding.ON else "--no-erasure-coding"
        words = flag if survive is None else f"{survive} {flag}"
        command = f"mys3d survive {words}"
        raise Rejected(Reason.DISKS_UNFIT, f"erasure coding is switched with a plan: see it, and confirm: {command}")
    if survive is None:
        return
    plan = await _plan_now(ports, missing, scrub, survive, None)
    if survive == present.survive:
        return
    if plan.coding is not None:
        found = f"survive {survive} changes the erasure coding"
        raise Rejected(Reason.DISKS_UNFIT, f"{found}: see how, and confirm: mys3d survive {survive}")
    if plan.lowers:
        raise Rejected(
            Reason.DISKS_UNFIT,
            f"survive {survive} lowers the protection: see how, and confirm: mys3d survive {survive}",
        )


async def _plan_now(
    ports: Ports, missing: MissingCopies, scrub: Scrub, survive: int, coding: ErasureCoding | None
) -> Plan:
    await ports.registry.barrier()
    reports = await collect_reports(ports, missing, scrub)
    has_shards = has_coding(reports) or coding is ErasureCoding.ON
    stored = await stored_now(ports, reports, has_shards=has_shards)
    return await computed(partial(plan_survive, reports, stored, survive, coding), has_shards=has_shards)


def plan_survive(reports: Reports, stored: Stored, survive: int, coding: ErasureCoding | None = None) -> Plan:
    """`coding`: None leaves it as it is. Raises Rejected DISKS_UNFIT."""
    if has_coding(reports) or coding is ErasureCoding.ON:
        return _plan_with_coding(reports, stored, survive, coding)
    before = setup_of(reports)
    after = before.with_survive(survive)
    if survive > reports.settings.survive and (obstacle := _obstacle(reports, after, stored)):
        raise Rejected(Reason.DISKS_UNFIT, obstacle)
    copied_bytes = _further_bytes(reports, before, after, stored.bytes_count)
    if survive == reports.settings.survive:
        action = f"survive stays {survive}"
    else:
        action = f"survive {survive} instead of {reports.settings.survive}: {_kept(after)}"
    return plan_of(action, before, after, stored, copied_bytes, _notes(reports, after))


def _plan_with_coding(reports: Reports, stored: Stored, survive: int, coding: ErasureCoding | None) -> Plan:
    present, before = reports.settings, setup_of(reports)
    settings = msgspec.structs.replace(present, survive=survive, erasure_coding=coding or present.erasure_coding)
    is_same = settings == present and before.coded is not None and not before.has_failed_disk
    after = before if is_same else replanned(reports, replace(before, settings=settings))
    obstacle = obstacle_to_coding(reports, after, stored, is_asked_for=coding is ErasureCoding.ON)
    if not obstacle and survive > present.survive:
        obstacle = _obstacle(reports, after, Stored() if after.table else stored)  # with shards, their fit decides
    if obstacle:
        raise Rejected(Reason.DISKS_UNFIT, obstacle)
    copied_bytes = _further_bytes(reports, before, after, stored.bytes_count - stored.coded_bytes)
    copied_bytes += written_bytes(reports, after, stored) + converted_bytes(after, stored)
    action = (
        f"survive stays {survive}" if survive == present.survive else f"survive {survive} instead of {present.survive}"
    )
    if after.remaining is not None:
        action += ", with erasure coding, for which too few disks work: new objects keep their copies"
    elif after.code:
        action += f", with erasure coding: objects above 512 KiB are stored as {after.code} shards"
    elif after.coded is not None:
        action += ", with erasure coding, which saves no space here: new objects keep their copies"
    elif stored.coded_bytes:
        action += ", without erasure coding: coded objects are converted back to copies"
    else:
        action += ", without erasure coding: all objects keep their copies"
    notes = (*coding_notes(reports, before, after, stored), *_notes(reports, after))
    plan = plan_of(action, before, after, stored, copied_bytes, notes)
    return msgspec.structs.replace(plan, coding=comparison(reports, before, after, stored, copied_bytes))


def _further_bytes(reports: Reports, before: Setup, after: Setup, stored_bytes: int) -> int:
    """Of the copies that machines make on their own disks."""
    further_count = sum(max(0, after.copies_on(node) - before.copies_on(node)) for node in after.machines)
    lacking_bytes = sum(answer.copies.bytes_lacking for answer in reports.answers.values())
    return further_count * stored_bytes + lacking_bytes * (after.settings.survive >= before.settings.survive)


def _kept(setup: Setup) -> str:
    if setup.replicas_count == limits.replicas_max:
        return "three machines keep one copy each, as before"
    keeper = "this machine" if setup.replicas_count == 1 else "each of the two machines"
    return f"{keeper} keeps every object on {counted(setup.copies_count, 'disk')}"


def _obstacle(reports: Reports, after: Setup, stored: Stored) -> str:
    """Why the setting cannot be raised, and what would help. Empty: it can."""
    survive = after.settings.survive
    if old := [member.id for member in reports.members if member.level < DISK_COPIES]:
        return f"the software of {reports.named(old)} does not know survive: upgrade and restart it first"
    if after.replicas_count == limits.replicas_max:
        return ""
    if silent := after.machines.keys() - reports.answers.keys():
        return f"{reports.named(silent)} does not answer, so its disks are not known: start it first"
    lower = f", or choose `mys3d survive {survive - 1}`" if survive - 1 > reports.settings.survive else ""
    for node, disks in after.machines.items():
        name = reports.names[node]
        if len(disks) < after.copies_count:
            return (
                f"{_too_few(reports, after, node)}: {how_to_add(reports, node, after.copies_count - len(disks))}{lower}"
            )
        if after.copies_count > 1 and (lacking_bytes := after.lacking_bytes(node, stored.bytes_count)):
            found = f"{size(stored.bytes_count)} of objects do not fit on {name} with {after.copies_count} copies"
            return f"{found}: delete {size(lacking_bytes)}, or {how_to_add(reports, node, 1)}{lower}"
    return ""


def _too_few(reports: Reports, setup: Setup, node: NodeId) -> str:
    count, answer = len(setup.machines[node]), reports.answers.get(node)
    where = "" if setup.replicas_count == 1 else " on each of two machines"
    found = f"survive {setup.settings.survive} needs {setup.copies_count} disks{where}"
    is_shared = answer is not None and len(staying_of(answer.disk)) > count
    return f"{found}, and {reports.names[node]} has {count} in service" + " (its directories share disks)" * is_shared


def how_to_add(reports: Reports, node: NodeId, count: int) -> str:
    """The caller's directory is not that of another machine."""
    command = "`mys3d disk add PATH`" if node == reports.node else "`mys3d disk add PATH --data DIR`"
    return f"add {counted(count, 'disk')} on {reports.names[node]} with {command}"


def _notes(reports: Reports, setup: Setup) -> Iterator[str]:
    """What the setting means for this setup, beyond its figures."""
    yield from advice_on_disks(reports, setup)
    if setup.replicas_count == 2 and setup.settings.survive < 2:
        yield "with two disks on each machine, survive 2 also covers the loss of a machine and a disk at once"
    if setup.replicas_count == limits.replicas_max:
        if setup.settings.erasure_coding is not ErasureCoding.ON:
            yield (
                "three machines keep a copy of every object, so survive matters only if the cluster shrinks to two or "
                "one, or with erasure coding"
            )
        if setup.settings.write_quorum is not WriteQuorum.ALL:
            yield "a write is acknowledged when two machines have it, so it survives one failure until the third has"


def advice_on_disks(reports: Reports, setup: Setup) -> Iterator[str]:
    """For each of one or two machines, whether its disks and the setting are of less use than they could be."""
    survive, is_alone = setup.settings.survive, setup.replicas_count == 1
    for node, disks in setup.machines.items():
        name = reports.names[node]
        if node not in reports.answers or setup.replicas_count == limits.replicas_max:
            continue
        if len(disks) < setup.copies_count:
            yield f"{_too_few(reports, setup, node)}: {how_to_add(reports, node, setup.copies_count - len(disks))}"
        elif len(disks) == 1 and is_alone:
            yield "to survive the loss of a disk, add another one with `mys3d disk add PATH`, or a second machine"
        elif len(disks) == 1 and survive:
            yield f"{name} has one disk, and is down if that fails: {how_to_add(reports, node, 1)}"
        elif len(disks) > 1 and not survive and is_alone:
            yield f"the disks do not protect each other. To change that: `mys3d survive {default_survive(len(disks))}`"
        elif len(disks) > 1 and not survive:
            yield f"{name} is down if the disk with its metadata fails. To change that: `mys3d survive 1`"
