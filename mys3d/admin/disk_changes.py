"""Listing, adding, replacing and removing disks.        Floor: admin. Called by: the calls.

Law: a dry run writes nothing. Only root may pass a server path, even in a dry run. A disk can be identified by its
mount point, its blob directory, or a symlink to either. The driver decides what is safe, and the duties move
copies and mirrors afterwards. A majority is needed only to tell the other nodes of the new capacity.
"""

import hashlib
import os
import shlex
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path, PurePath
from typing import Final

import msgspec
import trio

from mys3d import devices, limits
from mys3d.admin import calls
from mys3d.admin.capacity import Configured, announce_capacity, capacity_of, layout_for
from mys3d.admin.handlers import handles
from mys3d.admin.plans import Plan, Progress, Stored, in_words, plan_of, progress_of, setup_of
from mys3d.admin.replanning import (
    computed,
    has_coding,
    notes_on_shards,
    obstacle_to_shrinking,
    replanned,
    stored_now,
    written_bytes,
)
from mys3d.admin.survive import advice_on_disks
from mys3d.duties.layouts import gains_of
from mys3d.duties.repair import MissingCopies
from mys3d.duties.scrub import Scrub
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.health.disks import disk_states
from mys3d.health.redundancy import staying_disks
from mys3d.health.reports import Reports, collect_reports, tolerance_of
from mys3d.health.space import capacities_of
from mys3d.health.states import DiskState
from mys3d.model.authors import Author
from mys3d.model.shards import DirectoryId
from mys3d.ports import DirectoryUsage, Ports, last_shards
from mys3d.ports.disks import NewDisk

UseData = Callable[[bool], Awaitable[None]]  # begin or stop keeping the metadata in the data directory
_FORCE: Final = "check where the disk is mounted; --force uses it all the same"


class NodeDisks(msgspec.Struct, frozen=True):
    name: str
    reachable: bool
    disks: tuple[DiskState, ...]


class DiskList(msgspec.Struct, frozen=True):
    nodes: tuple[NodeDisks, ...]
    survives: str  # what the cluster survives now, in words
    progress: Progress  # of the node that answers


@dataclass(frozen=True, slots=True)
class _Change:
    """One change of this node's disks."""

    action: str
    begin: Callable[[], Awaitable[None]]
    added: Sequence[DirectoryUsage] = ()  # as they will be reported
    removed: DirectoryUsage | None = None
    notes: Sequence[str] = ()
    is_back: bool = False  # `removed` is out of service, and `added` is the same directory


@handles(calls.ListDisks)
async def list_disks(ports: Ports, missing: MissingCopies, scrub: Scrub) -> DiskList:
    """Raises Unavailable before this node knows its cluster."""
    reports = await collect_reports(ports, missing, scrub)
    nodes = (
        NodeDisks(each.name, each.id in reports.answers, disk_states(reports, each.id)) for each in reports.members
    )
    return DiskList(tuple(nodes), in_words(tolerance_of(reports)), progress_of(reports, [ports.node]))


@handles(calls.AddDisks)
async def add_disks(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    configured: Configured,
    request: calls.AddDisks,
    caller: Author | None = None,
) -> Plan:
    """Raises Rejected DISKS_UNFIT, Unavailable; S3Error AccessDenied for a visitor other than root."""
    _refuse_caller(caller, *request.paths)
    if not request.paths:
        raise Rejected(Reason.DISKS_UNFIT, "no disk is named: mys3d disk add PATH")
    reports = await collect_reports(ports, missing, scrub)
    if any(member.id == ports.node and member.is_witness for member in reports.members):
        raise Rejected(Reason.DISKS_UNFIT, "a witness stores no objects: type this on a machine that does")
    changes: list[_Change] = []
    for path in request.paths:
        changes.append(await _addition(ports, reports, path, request.force))
        _refuse_twins(changes, request.force)

    async def begin() -> None:
        for change in changes:
            await change.begin()

    added = [each for change in changes for each in change.added]
    action = f"{reports.named([ports.node])} gets {', '.join(each.path for each in added)}, and rebalances its disks"
    notes = [note for change in changes for note in change.notes]
    return await _carry_out(ports, reports, configured, _Change(action, begin, added, notes=notes), request.dry_run)


@handles(calls.ReplaceDisk)
async def replace_disk(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    configured: Configured,
    use_data_directory: UseData,
    request: calls.ReplaceDisk,
    caller: Author | None = None,
) -> Plan:
    """Raises as `add_disks`."""
    _refuse_caller(caller, request.path, request.new_path or request.path)
    reports = await collect_reports(ports, missing, scrub)
    old = await _known(reports, configured, request.path)
    if old is None:
        is_same = not request.new_path or await _leads_to(request.new_path, [PurePath(configured.data)])
        change = _return_of_data(reports, configured.data, use_data_directory, is_same=is_same)
        await _refuse_system_disk(configured.data, request.force)
    else:
        change = await _replacement(ports, reports, old, request.new_path or old.path, request.force)
        change = _with_last_shards(reports, change, request.accept_data_loss)
        change = _with_failed_data(reports, configured.data, use_data_directory, change)
    return await _carry_out(ports, reports, configured, change, request.dry_run)


@handles(calls.RemoveDisk)
async def remove_disk(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    configured: Configured,
    use_data_directory: UseData,
    request: calls.RemoveDisk,
    caller: Author | None = None,
) -> Plan:
    """Raises as `add_disks`."""
    _refuse_caller(caller, request.path)
    reports = await collect_reports(ports, missing, scrub)
    old = await _known(reports, configured, request.path)
    if old is None:
        change = _removal_of_data(reports, configured.data, use_data_directory)
    else:
        change = _with_last_shards(reports, _removal(ports, reports, old), request.accept_data_loss)
        change = _with_failed_data(reports, configured.data, use_data_directory, change)
    return await _carry_out(ports, reports, configured, change, request.dry_run)


def _refuse_caller(caller: Author | None, *paths: str) -> None:
    if caller is not None and not caller.is_root:
        raise S3Error("AccessDenied", "Only root may name paths of the server. Use: mys3d disk --help")
    for path in paths:
        if not PurePath(path).is_absolute() or "\0" in path or len(path) > limits.disk_path_chars_max:
            found = repr(path[: limits.audit_text_chars_max].replace(": ", ":"))
            raise Rejected(Reason.DISKS_UNFIT, f"expected an absolute path, found {found}: name where it is mounted")


async def _addition(ports: Ports, reports: Reports, path: str, insists: bool) -> _Change:
    known = await _directory_at(reports, path)
    if known is not None and known.offline:
        found = f"{known.path} is a disk of this node that is out of service"
        raise Rejected(Reason.DISKS_UNFIT, f"{found}: mys3d disk replace {shlex.quote(known.path)}")
    if known is not None and not known.is_leaving:
        raise Rejected(Reason.DISKS_UNFIT, f"{known.path} is a disk of this node already: mys3d disk list")
    if known is not None:
        staying = replace(known, is_leaving=False)
        return _Change("", partial(ports.disks.cancel_removal, known.path), [staying], notes=[f"{known.path} stays"])
    with _in_words():
        new = await ports.disks.inspect(path)
    begin = partial(ports.disks.add, path, insists=insists)
    return _Change("", begin, [_usage_of(new)], notes=_doubts(new, insists))


def _refuse_twins(changes: Sequence[_Change], insists: bool) -> None:
    """The driver compares a new disk only with those that it has."""
    *earlier, last = (change.added[0] for change in changes)
    for other in earlier:
        if other.path == last.path:
            raise Rejected(Reason.DISKS_UNFIT, f"{last.path} is named twice: name each disk once")
        if other.disk == last.disk and not insists:
            raise Rejected(Reason.DISKS_UNFIT, f"{other.path} and {last.path} are on the same disk: {_FORCE}")


async def _replacement(ports: Ports, reports: Reports, old: DirectoryUsage, new_path: str, insists: bool) -> _Change:
    is_same = await _leads_to(new_path, _names_of(old.path))
    if is_same and not old.offline:
        advice = f"mount the new disk elsewhere, and name that too: mys3d disk replace {shlex.quote(old.path)} NEW"
        raise Rejected(Reason.DISKS_UNFIT, f"{old.path} is in service: {advice}")
    path = old.path if is_same else new_path
    with _in_words():
        new = await ports.disks.inspect(path, replaced=old.path)
    if is_same:
        action = f"the disk that is at {old.path} now is taken into service, and gets its copies"
    elif old.offline:
        action = f"{new.path} takes the place of {old.path}, which has failed, and gets its copies"
    else:
        action = f"{new.path} is added, and everything is moved off {old.path}; then that may be unmounted"
    begin = partial(ports.disks.replace, old.path, path, insists=insists)
    given_up = _only_copies(reports, old) if old.offline and not new.is_back else ()
    added = replace(_usage_of(new), id=old.id) if new.is_back and old.id else _usage_of(new)
    return _Change(action, begin, [added], old, [*given_up, *_doubts(new, insists)], new.is_back)


def _removal(ports: Ports, reports: Reports, old: DirectoryUsage) -> _Change:
    with _in_words():
        ports.disks.check_removal(old.path)
    if old.offline:
        action, notes = f"{old.path} has failed, and is forgotten", list(_only_copies(reports, old))
    else:
        action = f"everything is moved off {old.path}; then it may be unmounted"
        notes = [f"until it is empty, `mys3d disk add {shlex.quote(old.path)}` takes this back"]
    return _Change(action, partial(ports.disks.remove, old.path), removed=old, notes=notes)


def _with_last_shards(reports: Reports, change: _Change, accepts_loss: bool) -> _Change:
    """Raises Rejected if a failed disk is given up without which some coded blobs cannot be read."""
    old, plan = change.removed, reports.plan
    if old is None or not old.offline or change.is_back or plan is None or not reports.coded.blobs_count:
        return change
    others = {each.id for each in reports.answers[reports.node].disk.directories if each is not old}
    share = last_shards.needed_share(
        plan,
        [(each.disk, each.coding) for each in reports.answers.values()],
        lambda place: (
            place.directory == old.id if old.id else place.node == reports.node and place.directory not in others
        ),
    )
    if not share:
        return change
    percent = last_shards.as_percent(share)
    found = f"without {old.path}, up to {percent} % of the erasure-coded data has fewer than eight shards"
    if not accepts_loss:
        advice = "first bring back the disks and nodes that are down; if they are lost, add --accept-data-loss"
        raise Rejected(Reason.DISKS_UNFIT, f"{found}: {advice}")
    return replace(change, notes=[*change.notes, f"{found}, and stays unreadable; `mys3d lost` lists the objects"])


def _return_of_data(reports: Reports, data: str, use_data: UseData, *, is_same: bool) -> _Change:
    """Of a data directory without blobs."""
    if not is_same:
        advice = f"mount the new disk there, or give it up with `mys3d disk remove {shlex.quote(data)}`"
        raise Rejected(Reason.DISKS_UNFIT, f"the data directory {data} cannot get another path: {advice}")
    if data in _current_mirrors(reports):
        advice = f"to change its disk, first move the metadata away with `mys3d disk remove {shlex.quote(data)}`"
        raise Rejected(Reason.DISKS_UNFIT, f"{data} is in service: {advice}")
    return _Change(f"the metadata is mirrored to {data} again", partial(use_data, True))


async def _refuse_system_disk(data: str, insists: bool) -> None:
    """An empty mount point would get the keys of the cluster, and hide them once its disk is mounted."""

    def is_on_it() -> bool:
        return devices.disk_of(Path(data)) == devices.disk_of(Path("/"))

    try:
        if not insists and await trio.to_thread.run_sync(is_on_it, abandon_on_cancel=True):
            raise Rejected(Reason.DISKS_UNFIT, f"{data} is on the system disk: {_FORCE}")
    except OSError as error:
        raise Unavailable(f"{data} cannot be used: {error}") from error


def _removal_of_data(reports: Reports, data: str, use_data: UseData) -> _Change:
    """Of a data directory without blobs. Plans count only disks with blobs, so the mirrors are counted here."""
    answer = reports.answers[reports.node]
    needed_count = min(reports.mirrors_count, len(_current_mirrors(reports)))
    if data in _current_mirrors(reports) and len(staying_disks(answer)) < needed_count:
        found = f"the metadata is kept on {needed_count} disks, and {len(staying_disks(answer))} would be left"
        raise Rejected(Reason.DISKS_UNFIT, f"{found}: add one first with `mys3d disk add PATH`")
    return _Change(f"the metadata moves from {data} to the other disks", partial(use_data, False))


def _with_failed_data(reports: Reports, data: str, use_data: UseData, change: _Change) -> _Change:
    """A data directory is given up together with the last directory in it, if their disk has failed."""
    kept = [each for each in reports.answers[reports.node].disk.directories if each is not change.removed]
    is_last = change.removed is not None and _is_last_in(data, change.removed, [*kept, *change.added])
    if not is_last or not _current_mirrors(reports) or data in _current_mirrors(reports):
        return change

    async def begin() -> None:
        await change.begin()
        await use_data(False)

    return replace(change, begin=begin)


def _is_last_in(data: str, removed: DirectoryUsage, others: Sequence[DirectoryUsage]) -> bool:
    return [each for each in (removed, *others) if PurePath(each.path).is_relative_to(data)] == [removed]


def _current_mirrors(reports: Reports) -> set[str]:
    return {each.path for each in reports.answers[reports.node].mirrors.each if each.is_current}


def _doubts(new: NewDisk, insists: bool) -> list[str]:
    if new.doubts and not insists:
        raise Rejected(Reason.DISKS_UNFIT, f"{'; '.join(new.doubts).replace(': ', ', ')}: {_FORCE}")
    return list(new.doubts)


def _usage_of(new: NewDisk) -> DirectoryUsage:
    """Its id is not known before it is added; the preview of a plan needs any one."""
    usage = DirectoryUsage(new.path, new.device, new.size_bytes, 0, 0, True, room_bytes=new.room_bytes, disk=new.disk)
    return replace(usage, id=DirectoryId(hashlib.sha256(os.fsencode(new.path)).hexdigest()[:32]))


def _only_copies(reports: Reports, old: DirectoryUsage) -> Iterator[str]:
    if reports.answers[reports.node].unfound or (reports.machines_count == 1 and not reports.settings.survive):
        yield f"objects that have their only copy on {old.path} stay unreadable; `mys3d lost` lists them"


async def _carry_out(ports: Ports, reports: Reports, configured: Configured, change: _Change, dry_run: bool) -> Plan:
    stored = await stored_now(ports, reports, has_shards=has_coding(reports))
    plan = await computed(partial(_plan, reports, configured, change, stored), has_shards=has_coding(reports))
    if dry_run:
        return plan
    with _in_words():
        await change.begin()
    untold = await announce_capacity(ports, reports, capacity_of(ports.blobs.usage(), configured))
    return msgspec.structs.replace(plan, notes=(*plan.notes, *untold), is_begun=True)


def _plan(reports: Reports, configured: Configured, change: _Change, stored: Stored) -> Plan:
    """Raises Rejected DISKS_UNFIT: the shards cannot do without a disk that works."""
    node, usage = reports.node, reports.answers[reports.node].disk
    paths = {each.path for each in (*change.added, change.removed) if each is not None}
    kept = (each for each in usage.directories if each.path not in paths)
    planned = replace(usage, directories=(*kept, *change.added))
    before, disks = setup_of(reports), capacities_of(planned)
    after = before.with_disks(node, disks) if node in before.machines else before
    after = replanned(reports, after, {node: planned}) if paths else before
    emptied = change.removed if change.removed is not None and not change.removed.offline else None
    if emptied is not None and (obstacle := obstacle_to_shrinking(reports, after, stored, emptied.path)):
        raise Rejected(Reason.DISKS_UNFIT, obstacle)
    partition = (  # of blobs that have copies
        stored.blobs_count / limits.partitions_count,
        (stored.bytes_count - stored.coded_bytes) / limits.partitions_count,
    )
    held_bytes = round(partition[1] * sum(node in homes for homes in reports.layout.target or reports.layout.base))
    share = sum(disks[name] for name in {each.disk for each in change.added}) / max(1, sum(disks.values()))
    filled_bytes = held_bytes * max(
        min(after.copies_on(node) * share, len(change.added)), after.copies_on(node) - before.copies_on(node)
    )
    emptied_bytes = 0 if emptied is None else emptied.held_bytes - emptied.shard_bytes
    copied_bytes = max(int(filled_bytes) - sum(each.held_bytes for each in change.added), emptied_bytes)
    copied_bytes += written_bytes(reports, after, stored) if paths else 0
    notes = [*change.notes, *notes_on_shards(before, after, stored), *advice_on_disks(reports, after)]
    if change.removed is not None and _is_last_in(configured.data, change.removed, planned.directories):
        notes.append(f"if the command that starts the node names only {configured.data}, name a remaining disk there")
    if (layout := layout_for(reports, capacity_of(planned, configured), partition)) is not None:
        copied_bytes += int(partition[1] * sum(gains_of(reports.layout, layout).values()))
        notes.append("partitions move between the nodes, so that their shares follow the new capacity")
    return plan_of(change.action, before, after, stored, copied_bytes, notes)


async def _known(reports: Reports, configured: Configured, path: str) -> DirectoryUsage | None:
    """The directory for blobs that a path names. None: the data directory, with no blobs in it. Raises Rejected."""
    directory = await _directory_at(reports, path)
    if directory is None and not await _leads_to(path, [PurePath(configured.data)]):
        found = f"{path} is not a disk of {reports.named([reports.node])}"
        raise Rejected(Reason.DISKS_UNFIT, f"{found}: type this on the machine that has it; see `mys3d disk list`")
    return directory


async def _directory_at(reports: Reports, path: str) -> DirectoryUsage | None:
    """The names are compared first: a disk that has failed may not answer."""
    directories = reports.answers[reports.node].disk.directories
    for directory in directories:
        if PurePath(path) in _names_of(directory.path):
            return directory
    for directory in directories:
        if await _leads_to(path, _names_of(directory.path)):
            return directory
    return None


def _names_of(folder: str) -> tuple[PurePath, ...]:
    path = PurePath(folder)
    return (path, path.parent) if path.name == "blobs" else (path,)


async def _leads_to(path: str, names: Sequence[PurePath]) -> bool:
    def follow_links() -> bool:
        return os.path.realpath(path) in map(os.path.realpath, names)

    if PurePath(path) in names:
        return True
    with trio.move_on_after(limits.disk_link_seconds):
        return await trio.to_thread.run_sync(follow_links, abandon_on_cancel=True)
    return False


@contextmanager
def _in_words() -> Iterator[None]:
    """Give the refusals of the driver the reason that commands print as they are."""
    try:
        yield
    except Rejected as error:
        detail = f"{error.detail.replace(': ', ', ')}: {_FORCE}"
        is_doubt = error.reason is Reason.PRECONDITION_FAILED
        raise Rejected(Reason.DISKS_UNFIT, detail if is_doubt else error.detail) from error
