"""The setting `survive`: what it gives now, and the plan to change it.        Floor: admin. Called by: the calls.

Law: it is raised only if the disks and their room can keep the promise, by whichever call. It lowers protection only
through the call that shows the plan.
"""

from collections.abc import Iterator

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.plans import Plan, Progress, Setup, Stored, in_words, plan_of, progress_of, setup_of, stored_of
from mys3d.admin.reports import Reports, collect_reports, tolerance_of
from mys3d.admin.space import staying_of, usable_bytes
from mys3d.admin.tolerance import Tolerance
from mys3d.cluster_settings import WriteQuorum
from mys3d.duties.repair import MissingCopies
from mys3d.duties.scrub import Scrub
from mys3d.errors import Reason, Rejected
from mys3d.model.names import NodeId
from mys3d.model.units import counted, size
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
    )


async def set_survive(ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.Survive) -> Plan:
    """Plan it, and begin it unless `dry_run` is set. Raises Rejected DISKS_UNFIT, Unavailable, OutcomeUnknown."""
    plan = await _plan_now(ports, missing, scrub, request.failures)
    if request.dry_run:
        return plan
    if request.failures != queries.settings(ports.registry.view()).survive:
        await ports.registry.propose(ChangeSettings(survive=request.failures))
    return msgspec.structs.replace(plan, is_begun=True)


async def refuse_without_plan(ports: Ports, missing: MissingCopies, scrub: Scrub, survive: int) -> None:
    """For a change among the other settings. Raises Rejected DISKS_UNFIT, Unavailable."""
    if (await _plan_now(ports, missing, scrub, survive)).lowers:
        raise Rejected(
            Reason.DISKS_UNFIT,
            f"survive {survive} lowers the protection: see how, and confirm: mys3d survive {survive}",
        )


async def _plan_now(ports: Ports, missing: MissingCopies, scrub: Scrub, survive: int) -> Plan:
    await ports.registry.barrier()
    reports = await collect_reports(ports, missing, scrub)
    return plan_survive(reports, stored_of(await ports.registry.scan(queries.average_partition)), survive)


def plan_survive(reports: Reports, stored: Stored, survive: int) -> Plan:
    """Raises Rejected DISKS_UNFIT."""
    before = setup_of(reports)
    after = before.with_survive(survive)
    if survive > reports.settings.survive and (obstacle := _obstacle(reports, after, stored)):
        raise Rejected(Reason.DISKS_UNFIT, obstacle)
    further_count = sum(max(0, after.copies_on(node) - before.copies_on(node)) for node in after.machines)
    lacking_bytes = sum(answer.copies.bytes_lacking for answer in reports.answers.values())
    copied_bytes = further_count * stored.bytes_count + lacking_bytes * (survive >= reports.settings.survive)
    if survive == reports.settings.survive:
        action = f"survive stays {survive}"
    else:
        action = f"survive {survive} instead of {reports.settings.survive}: {_kept(after)}"
    return plan_of(action, before, after, stored, copied_bytes, _notes(reports, after))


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
        yield "three machines keep a copy of every object, so survive matters only if the cluster shrinks to two or one"
        if setup.settings.write_quorum is not WriteQuorum.ALL:
            yield "a write is acknowledged when two of them have it, so it survives one failure until the third has"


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
