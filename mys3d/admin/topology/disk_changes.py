"""Listing, adding, replacing and removing disks.

Invariant: a dry run writes nothing. Only root may pass a server path, even in a dry run. A disk can be identified by
its mount point, its blob directory, or a symlink to either. The driver decides what is safe, and the duties move
copies and mirrors afterwards. A majority is needed only to tell the other nodes of the new capacity.
"""

import hashlib
import os
from collections.abc import Awaitable, Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path, PurePath
from typing import NamedTuple

import msgspec
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import DiskList, LeavingDisk, NodeDisks, StoragePlan
from mys3d.admin.handlers import handles
from mys3d.admin.topology.capacity import Configured, announce_capacity, capacity_of, layout_for
from mys3d.admin.topology.estimates import NO_CODING
from mys3d.admin.topology.mirror_moves import move_to_ssds, slow_mirrors, with_moves
from mys3d.admin.topology.plans import (
    Stored,
    describe_tolerance,
    plan_of,
    progress_of,
    refusals_about,
    removal_progress,
    setup_of,
)
from mys3d.admin.topology.replanning import (
    computed,
    has_coding,
    notes_on_shards,
    recoding,
    replanned,
    shrinking_refusal,
    stored_now,
)
from mys3d.admin.topology.survive import advice_on_disks
from mys3d.config.sources import BESIDE_MINIO
from mys3d.disks import devices
from mys3d.duties.membership.layouts import gains_of
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, message_of
from mys3d.filesystem import modes
from mys3d.health.disks import disk_states
from mys3d.health.redundancy import staying_disks
from mys3d.health.reports import Reports, collect_reports, tolerance_of
from mys3d.health.space import capacities_of
from mys3d.messages import Message, Remedy
from mys3d.model.authors import Author
from mys3d.model.shards import DirectoryId
from mys3d.ports import DirectoryUsage, DiskUsage, Ports, last_shards
from mys3d.ports.disks import NewDisk, refusal_for
from mys3d.registry.schedules import schedules

UseData = Callable[[bool], Awaitable[None]]  # begin or stop keeping the metadata in the data directory


@dataclass(frozen=True, slots=True)
class _Change:
    """One change of this node's disks."""

    action: Message
    begin: Callable[[], Awaitable[None]]
    added: Sequence[DirectoryUsage] = ()  # as they will be reported
    removed: DirectoryUsage | None = None
    notes: Sequence[Message] = ()
    is_back: bool = False  # `removed` is out of service, and `added` is the same directory
    unmirrored: str = ""  # a data directory without blobs that is given up


class _Addition(NamedTuple):
    """One of the disks that a request adds."""

    begin: Callable[[], Awaitable[None]]
    usage: DirectoryUsage  # as it will be reported
    notes: Sequence[Message]


@handles(calls.ListDisks)
async def list_disks(ports: Ports, missing: MissingCopies, scrub: Scrub) -> DiskList:
    """Raises Unavailable before this node knows its cluster."""
    reports = await collect_reports(ports, missing, scrub)
    nodes = (
        NodeDisks(each.name, each.id in reports.answers, disk_states(reports, each.id)) for each in reports.members
    )
    survives = describe_tolerance(tolerance_of(reports))
    return DiskList(tuple(nodes), survives, progress_of(reports, [ports.node]), removal_progress(reports))


@handles(calls.AddDisks)
async def add_disks(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    configured: Configured,
    request: calls.AddDisks,
    caller: Author | None = None,
    confirm_move: Callable[[], None] = lambda: None,
) -> StoragePlan:
    """Raises Rejected DISKS_UNFIT, Unavailable; S3Error AccessDenied for a visitor other than root."""
    _check_paths(caller, "paths", *request.paths)
    if not request.paths:
        raise _unfit(Message("disks.no-path"))
    reports = await collect_reports(ports, missing, scrub)
    if any(member.id == ports.node and member.is_witness for member in reports.members):
        raise _unfit(Message("disks.witness"))
    additions: list[_Addition] = []
    with refusals_about("paths"):
        for path in request.paths:
            additions.append(await _addition(ports, reports, path, request.force))
            _refuse_twins(additions, request.force)

    async def begin() -> None:
        for addition in additions:
            await addition.begin()

    added = [addition.usage for addition in additions]
    action = Message("disks.adding", node=reports.named([ports.node]), paths=tuple(each.path for each in added))
    notes = [note for addition in additions for note in addition.notes]
    change = _with_confirmation(reports, confirm_move, _Change(action, begin, added, notes=notes))
    return await _carry_out(ports, reports, configured, change, request.dry_run)


@handles(calls.ReplaceDisk)
async def replace_disk(
    ports: Ports,
    missing: MissingCopies,
    scrub: Scrub,
    configured: Configured,
    use_data_directory: UseData,
    request: calls.ReplaceDisk,
    caller: Author | None = None,
    confirm_move: Callable[[], None] = lambda: None,
) -> StoragePlan:
    """Raises as `add_disks`."""
    _check_paths(caller, "path", request.path)
    _check_paths(caller, "new_path", request.new_path or request.path)
    reports = await collect_reports(ports, missing, scrub)
    successor = await _directory_at(reports, request.new_path) if request.new_path else None
    old = await _known(reports, configured, request.path, ports.disks.removed, successor)
    with refusals_about("new_path"):
        if old is not None and successor is not None and successor is not old and not successor.offline:
            change = _running_replacement(old, successor)
        elif old is None:
            is_same = not request.new_path or await _leads_to(request.new_path, [PurePath(configured.data)])
            change = _return_of_data(reports, configured.data, use_data_directory, is_same=is_same)
            await _check_data_directory(configured.data, request.force)
        else:
            change = await _replacement(ports, reports, old, request.new_path or old.path, request.force)
            change = _with_last_shards(reports, change, request.accept_data_loss)
            change = _with_confirmation(reports, confirm_move, change)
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
) -> StoragePlan:
    """Raises as `add_disks`."""
    _check_paths(caller, "path", request.path)
    reports = await collect_reports(ports, missing, scrub)
    old = await _known(reports, configured, request.path, ports.disks.removed)
    with refusals_about("path"):
        if old is None:
            change = _removal_of_data(reports, configured.data, use_data_directory)
        else:
            change = _with_last_shards(reports, _removal(ports, reports, old), request.accept_data_loss)
            change = _with_failed_data(reports, configured.data, use_data_directory, change)
        return await _carry_out(ports, reports, configured, change, request.dry_run)


@handles(calls.AcceptRollback)
async def accept_state(accept_rollback: Callable[[], Awaitable[bool]]) -> calls.AcceptedRollback:
    """Raises Unavailable."""
    return calls.AcceptedRollback(await accept_rollback())


def _check_paths(caller: Author | None, field: str, *paths: str) -> None:
    if caller is not None and not caller.is_root:
        raise S3Error("AccessDenied", Message("disks.root-only"))
    for path in paths:
        if not PurePath(path).is_absolute() or "\0" in path or len(path) > limits.disk_path_chars_max:
            # Older command lines take what follows the first ": " for the hint.
            shown = path[: limits.audit_text_chars_max].replace(": ", ":")
            raise _unfit(Message("disks.bad-path", path=shown).about(field))


async def _addition(ports: Ports, reports: Reports, path: str, insists: bool) -> _Addition:
    known = await _directory_at(reports, path)
    if known is not None and known.offline:
        raise _unfit(
            Message("disks.has-failed", path=known.path).with_remedy(Remedy("disk-replace", {"path": known.path}))
        )
    if known is not None and not known.is_leaving:
        raise _unfit(Message("disks.already-added", path=known.path))
    if known is not None:
        room_bytes = ports.disks.room_if_kept(known.path)
        staying = replace(known, is_leaving=False, is_writable=room_bytes > 0, room_bytes=room_bytes)
        note = Message("disks.removal-cancelled", path=known.path)
        return _Addition(partial(ports.disks.cancel_removal, known.path), staying, [note])
    with _driver_refusals():
        new = await ports.disks.inspect(path)
    begin = partial(ports.disks.add, path, insists=insists)
    return _Addition(begin, _usage_of(new), _doubts(new, insists))


def _refuse_twins(additions: Sequence[_Addition], insists: bool) -> None:
    """The driver compares a new disk only with those that it has."""
    *earlier, last = (addition.usage for addition in additions)
    for other in earlier:
        if other.path == last.path:
            raise _unfit(Message("disks.given-twice", path=last.path))
        if other.disk == last.disk and not insists:
            raise _unfit(refusal_for(Message("disks.both-on-one-disk", path=last.path, other=other.path)))


async def _replacement(ports: Ports, reports: Reports, old: DirectoryUsage, new_path: str, insists: bool) -> _Change:
    is_same = await _leads_to(new_path, _names_of(old.path))
    path = old.path if is_same else new_path
    try:
        if is_same and not old.offline:
            raise _unfit(Message("disks.in-service", path=old.path))
        with _driver_refusals():
            new = await ports.disks.inspect(path, replaced=old.path)
    except Rejected:
        if is_same and old.path in ports.disks.returned:  # scripts mount a disk and then run this, as 0.12 required
            return _Change(Message("disks.taken-back", path=old.path), trio.lowlevel.checkpoint)
        raise
    if is_same:
        action = Message("disks.replacing-in-place", path=old.path)
    elif old.offline:
        action = Message("disks.replacing-failed", old=old.path, new=new.path)
    else:
        action = Message("disks.replacing", old=old.path, new=new.path)
    begin = partial(ports.disks.replace, old.path, path, insists=insists)
    given_up = _only_copies(reports, old) if old.offline and not new.is_back else ()
    added = replace(_usage_of(new), id=old.id) if new.is_back and old.id else _usage_of(new)
    return _Change(action, begin, [added], old, [*given_up, *_doubts(new, insists)], new.is_back)


def _running_replacement(old: DirectoryUsage, new: DirectoryUsage) -> _Change:
    """Follow a replacement that has begun. Raises Rejected if these two directories of the node are not in one."""
    if new.is_leaving and not old.is_leaving:
        raise _unfit(Message("disks.new-is-leaving", old=old.path, new=new.path))
    if new.is_leaving or old.offline or not old.is_leaving:
        raise _unfit(Message("disks.new-is-added", old=old.path, new=new.path))
    return _Change(Message("disks.still-replacing", old=old.path, new=new.path), trio.lowlevel.checkpoint, removed=old)


def _removal(ports: Ports, reports: Reports, old: DirectoryUsage) -> _Change:
    with _driver_refusals():
        ports.disks.check_removal(old.path)
    if old.offline:
        action, notes = Message("disks.forgetting", path=old.path), list(_only_copies(reports, old))
    else:
        action = Message("disks.removing", path=old.path)
        notes = [Message("disks.may-cancel", path=old.path)]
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
    if not accepts_loss:
        raise _unfit(Message("disks.has-last-shards", path=old.path, percent=percent))
    return replace(change, notes=[*change.notes, Message("disks.loses-shards", path=old.path, percent=percent)])


def _return_of_data(reports: Reports, data: str, use_data: UseData, *, is_same: bool) -> _Change:
    """Of a data directory without blobs."""
    if not is_same:
        raise _unfit(Message("disks.data-keeps-path", path=data))
    if data in _current_mirrors(reports):
        raise _unfit(Message("disks.data-in-service", path=data).with_remedy(Remedy("disk-remove", {"path": data})))
    return _Change(Message("disks.mirroring-again", path=data), partial(use_data, True))


async def _check_data_directory(data: str, insists: bool) -> None:
    """An empty mount point would get the keys of the cluster, and hide them once its disk is mounted."""

    def check() -> None:
        if not insists and devices.disk_of(Path(data)) == devices.disk_of(Path("/")):
            raise _unfit(refusal_for(Message("disks.system-disk", path=data)))
        if not modes.is_writable(Path(data)):
            raise _unfit(modes.why_unwritable(Path(data)))

    try:
        await trio.to_thread.run_sync(check, abandon_on_cancel=True)
    except OSError as error:
        raise Unavailable(Message("blobs.unusable", path=data, cause=message_of(error))) from error


def _removal_of_data(reports: Reports, data: str, use_data: UseData) -> _Change:
    """Of a data directory without blobs. Plans count only disks with blobs, so the mirrors are counted here."""
    answer = reports.answers[reports.node]
    needed_count = min(reports.mirrors_count, len(_current_mirrors(reports)))
    if data in _current_mirrors(reports) and len(staying_disks(answer)) < needed_count:
        raise _unfit(Message("disks.too-few-for-mirrors", count=needed_count, left=len(staying_disks(answer))))
    return _Change(Message("disks.moving-metadata", path=data), partial(use_data, False), unmirrored=data)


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


def _with_confirmation(reports: Reports, confirm_move: Callable[[], None], change: _Change) -> _Change:
    """If the plan says that the last mirror leaves the hard disks, beginning the change also permits that move."""

    async def begin() -> None:
        await change.begin()
        confirm_move()

    return replace(change, begin=begin) if _moves(reports, change) else change


def _moves(reports: Reports, change: _Change) -> list[Message]:
    """The warnings if all mirrors end up on SSDs, because tiering prefers a new SSD or their hard disk is removed."""
    planned, slow = _planned(reports, change), slow_mirrors(reports, reports.node)
    staying = {each.disk for each in planned.directories}
    is_pulled = reports.settings.is_tiered and any(each.disk_class == devices.SSD for each in change.added)
    gone = set() if change.removed is None else {change.removed.disk} - staying
    is_pushed = all(each.path == change.unmirrored or not gone.isdisjoint(each.disks) for each in slow)
    return move_to_ssds(reports, reports.node, planned) if is_pulled or is_pushed else []


def _planned(reports: Reports, change: _Change) -> DiskUsage:
    usage = reports.answers[reports.node].disk
    paths = {each.path for each in (*change.added, change.removed) if each is not None}
    return replace(usage, directories=(*(each for each in usage.directories if each.path not in paths), *change.added))


def _is_last_in(data: str, removed: DirectoryUsage, others: Sequence[DirectoryUsage]) -> bool:
    return [each for each in (removed, *others) if PurePath(each.path).is_relative_to(data)] == [removed]


def _current_mirrors(reports: Reports) -> set[str]:
    return {each.path for each in reports.answers[reports.node].mirrors.each if each.is_current}


def _doubts(new: NewDisk, insists: bool) -> list[Message]:
    if new.doubts and not insists:
        raise _unfit(refusal_for(*new.doubts))
    return list(new.doubts)


def _usage_of(new: NewDisk) -> DirectoryUsage:
    """Its id is not known before it is added; the preview of a plan needs any one."""
    usage = DirectoryUsage(new.path, new.device, new.size_bytes, 0, 0, True, room_bytes=new.room_bytes, disk=new.disk)
    name = DirectoryId(hashlib.sha256(os.fsencode(new.path)).hexdigest()[:32])
    return replace(usage, id=name, disk_class=new.disk_class)


def _only_copies(reports: Reports, old: DirectoryUsage) -> Iterator[Message]:
    if reports.answers[reports.node].unfound or (reports.machines_count == 1 and not reports.settings.survive):
        yield Message("disks.loses-only-copies", path=old.path)


async def _carry_out(
    ports: Ports, reports: Reports, configured: Configured, change: _Change, dry_run: bool
) -> StoragePlan:
    reports = reports.with_warnings(await ports.predict_warnings(_planned(reports, change).directories))
    stored = await stored_now(ports, reports, has_shards=has_coding(reports))
    plan = await computed(partial(_plan, reports, configured, change, stored), has_shards=has_coding(reports))
    plan = msgspec.structs.replace(plan, leaving=_leaving_disk(ports, reports, change))
    if dry_run:
        return plan
    with _driver_refusals():
        await change.begin()
    warnings = await announce_capacity(ports, reports, capacity_of(ports.blobs.usage(), configured))
    return msgspec.structs.replace(plan, notes=(*plan.notes, *warnings), is_begun=True)


def _leaving_disk(ports: Ports, reports: Reports, change: _Change) -> LeavingDisk | None:
    if change.removed is not None and change.removed.offline:
        return None
    path = change.unmirrored if change.removed is None else change.removed.path
    destinations = {each.mount for each in schedules(ports.registry.view()) if each.node == ports.node}
    for each in disk_states(reports, reports.node):
        if each.path == path and each.state != "offline":
            return LeavingDisk(reports.named([reports.node]), path, each.mount_point, each.mount_point in destinations)
    return None


def _plan(reports: Reports, configured: Configured, change: _Change, stored: Stored) -> StoragePlan:
    """Raises Rejected DISKS_UNFIT: the shards cannot do without a disk that works."""
    node, planned = reports.node, _planned(reports, change)
    paths = {each.path for each in (*change.added, change.removed) if each is not None}
    before, disks = setup_of(reports), capacities_of(planned)
    after = before.with_disks(node, planned) if node in before.machines else before
    after = replanned(reports, after, {node: planned}) if paths else before
    emptied = change.removed if change.removed is not None and not change.removed.offline else None
    if emptied is not None and (refusal := shrinking_refusal(reports, after, stored, emptied.path)):
        raise _unfit(refusal)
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
    coding = recoding(reports, after, stored) if paths else NO_CODING
    notes = [*change.notes, *notes_on_shards(before, after, stored), *advice_on_disks(reports, after)]
    if change.removed is not None and _is_last_in(configured.data, change.removed, planned.directories):
        notes.append(Message("disks.change-start-command", path=configured.data))
    if (layout := layout_for(reports, capacity_of(planned, configured), partition)) is not None:
        copied_bytes += int(partition[1] * sum(gains_of(reports.layout, layout).values()))
        notes.append(Message("disks.partitions-move"))
    if reports.machines_count == 1 and not reports.settings.survive and len(disks) > len(before.machines.get(node, ())):
        notes.append(Message("disks.spreads-unprotected"))
    plan = plan_of(change.action, before, after, stored, copied_bytes, notes, coding)
    return with_moves(plan, _moves(reports, change))


async def _known(
    reports: Reports,
    configured: Configured,
    path: str,
    removed: Collection[str] = (),
    successor: DirectoryUsage | None = None,
) -> DirectoryUsage | None:
    """The directory for blobs that a path names. None: the data directory, with no blobs in it. Raises Rejected.

    The refusal is worded by `removed`, the node's former directories, and `successor`, the one that is to take over.
    """
    directory, node = await _directory_at(reports, path), reports.named([reports.node])
    if directory is not None:
        return directory
    former = [name for each in removed for name in _names_of(each)]
    was_removed = PurePath(path) / BESIDE_MINIO in former or await _leads_to(path, former)
    if (successor is None or not was_removed) and await _leads_to(path, [PurePath(configured.data)]):
        return None
    given, directories = PurePath(path), reports.answers[reports.node].disk.directories
    inside = [  # the status shows a disk by its mount point, which is not known if it was missing at the start
        each
        for each in directories
        if given == PurePath(each.mount_point) or given / BESIDE_MINIO in _names_of(each.path)
    ]
    if inside and not given.name:  # a script gives / for "$DISK/" if the variable is empty
        raise _unfit(Message("disks.name-on-system-disk", paths=tuple(each.path for each in inside)))
    if len(inside) == 1:
        return inside[0]
    if inside:
        raise _unfit(Message("disks.name-directory", path=path, paths=tuple(each.path for each in inside)))
    if successor is not None and was_removed:
        raise _unfit(Message("disks.already-replaced", path=path, node=node, new=successor.path))
    if successor is not None:
        raise _unfit(Message("disks.swapped", path=path, node=node, new=successor.path))
    if was_removed:
        raise _unfit(Message("disks.already-removed", path=path, node=node))
    raise _unfit(Message("disks.unknown", path=path, node=node))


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
def _driver_refusals() -> Iterator[None]:
    """Give the refusals of the driver the reason that all other refusals of these calls have."""
    try:
        yield
    except Rejected as error:
        raise _unfit(message_of(error)) from error


def _unfit(refusal: Message) -> Rejected:
    return Rejected(Reason.DISKS_UNFIT, refusal)
