"""Add, replace and remove the directories of a running node.

Invariant: a change counts from the moment it is on the roster, and one that a crash cut short can be repeated. A
directory in service is given up only when it holds no blob and no shard.
"""

import os
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.blobs import identity, opening
from mys3d.blobs.balance import Balance
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.rendezvous import disks_count
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.vetting import check_rest, refuse_unwritable, vet
from mys3d.blobs.writer import Writer
from mys3d.config import BlobsFolder
from mys3d.disks.states import Event
from mys3d.errors import Reason, Rejected, Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch, Partition
from mys3d.ports import Misplaced, NewDisk
from mys3d.ports.disks import IsReferenced, Suspicion, refusal_for

log = structlog.get_logger("mys3d.blobs")


class StoreDisks:
    """The disks of a `BlobStore`."""

    def __init__(self, directories: BlobDirectories, writer: Writer) -> None:
        self._directories: Final = directories
        self._writer: Final = writer
        self._balance: Final = Balance(directories, writer)

    @property
    def requests_count(self) -> int:
        return self._directories.requests_count

    @property
    def copies_count(self) -> int:
        return self._directories.copies_count

    @property
    def returned(self) -> frozenset[str]:
        return frozenset(
            str(path) for path in self._directories.returned if _serving_at(self._directories, path) is not None
        )

    @property
    def removed(self) -> frozenset[str]:
        return self._directories.roster.removed()

    def want(self, copies_count: int, mirrors_count: int) -> None:
        directories = self._directories
        directories.mirrors_count = mirrors_count
        if copies_count != directories.copies_count:
            directories.copies_count = copies_count
            directories.rearrange()

    async def wake(self) -> None:
        folders = [directory.folder for directory in self._directories.lineup().serving]
        await trio.to_thread.run_sync(self._directories.world.spindles.wake, folders, abandon_on_cancel=True)

    async def check(self) -> None:
        """A sleeping drive may answer a read from its cache, so it is woken with a write first."""
        await self.wake()
        async with trio.open_nursery() as nursery:
            for directory in self._directories.lineup().serving:
                nursery.start_soon(directory.probe, True)

    def use_tiers(self, is_on: bool) -> None:
        directories = self._directories
        if is_on != directories.uses_tiers:
            directories.uses_tiers = is_on
            directories.rearrange()

    def subscribe(self, listener: Callable[[], None]) -> None:
        self._directories.on_changes.append(listener)

    def subscribe_suspicions(self, listener: Suspicion) -> None:
        self._directories.on_suspicions.append(listener)

    def subscribe_unfinished(self, listener: Callable[[Digest], None]) -> None:
        self._writer.on_unfinished.append(listener)

    def subscribe_damage(self, listener: Callable[[BlobRef], None]) -> None:
        self._directories.on_damages.append(listener)

    def may_lack_copies(self, digest: Digest) -> bool:
        return self._writer.may_lack_copies(digest)

    async def compare(self, partitions: Sequence[Partition], is_referenced: IsReferenced) -> list[Misplaced]:
        return await self._balance.compare(partitions, is_referenced)

    async def compare_blobs(self, blobs: Sequence[BlobRef]) -> list[Misplaced]:
        return await self._balance.compare_blobs(blobs)

    async def copy(self, blobs: Sequence[BlobRef]) -> None:
        await self._balance.copy(blobs)

    async def tidy(self, blobs: Sequence[BlobRef], touch_max: GcEpoch | None) -> None:
        await self._balance.tidy(blobs, touch_max)

    async def inspect(self, path: str, replaced: str = "") -> NewDisk:
        async with self._directories.changing:
            return await self._vetted(path, _named(self._directories, replaced) if replaced else None, insists=True)

    async def add(self, path: str, capacity_bytes: int | None = None, *, insists: bool = False) -> None:
        if capacity_bytes is not None and capacity_bytes <= 0:
            raise Rejected(Reason.INVALID_COMMAND, Message("disks.bad-capacity", bytes=capacity_bytes))
        async with self._directories.changing:
            new = await self._vetted(path, None, insists=insists)
            with trio.CancelScope(shield=True):
                await self._take_in(BlobsFolder(Path(new.path), capacity_bytes), None, {})

    async def replace(self, old: str, new: str, *, insists: bool = False) -> None:
        directories = self._directories
        async with directories.changing:
            before = _named(self._directories, old)
            if old == new and str(before) in self.returned:
                return
            path = Path((await self._vetted(new, before, insists=insists)).path)
            folder = directories.folders[before] if path == before else BlobsFolder(path, None)
            with trio.CancelScope(shield=True):
                if (serving := _serving_at(self._directories, before)) is not None:
                    await self._take_in(folder, None, {serving.id: True})
                    return
                await _close_failed(self._directories, before)
                await self._take_in(folder, None if path == before else before, {})

    async def _vetted(self, path: str, replaced: Path | None, *, insists: bool) -> NewDisk:
        try:
            with trio.fail_after(limits.disk_hung_seconds):
                check = partial(vet, self._directories, _absolute(path), replaced)
                new = await trio.to_thread.run_sync(check, abandon_on_cancel=True)
        except trio.TooSlowError as error:
            raise Unavailable(Message("blobs.not-responding", path=path)) from error
        except OSError as error:
            raise Unavailable(Message("blobs.unusable", path=path, cause=own_message_of(error))) from error
        if replaced is not None and (leaving := _serving_at(self._directories, replaced)) is not None:
            check_rest(self._directories, leaving, new)
        if new.doubts and not insists:
            raise Rejected(Reason.PRECONDITION_FAILED, refusal_for(*new.doubts))
        return new

    async def _take_in(self, folder: BlobsFolder, removed: Path | None, leaving: Mapping[bytes, bool]) -> None:
        directories = self._directories
        try:
            await trio.to_thread.run_sync(refuse_unwritable, folder.path)
            opened = await trio.to_thread.run_sync(directories.open_directory, folder.path, None)
        except OSError as error:
            raise Unavailable(Message("blobs.unusable", path=folder.path, cause=own_message_of(error))) from error
        new_id = opened[0].identity.directory_id
        try:
            marks = {new_id: False, **leaving}
            await _save(partial(directories.roster.change, new=(folder, new_id), removed=removed, leaving=marks))
        except Unavailable:
            await trio.to_thread.run_sync(opened[0].close)
            raise
        log.info("blobs.added", folder=str(folder.path), disk=opened[1], blobs=opened[0].index.blobs_count)
        directories.enter(folder, opened)
        if removed is not None:
            directories.drop(removed)

    def check_removal(self, path: str) -> None:
        folder = _named(self._directories, path)
        staying = [directory for directory in self._directories.lineup().serving if not directory.is_leaving]
        if all(directory.folder == folder for directory in staying):
            raise Rejected(Reason.STILL_NEEDED, Message("disks.last-one", path=folder))
        if (directory := _serving_at(self._directories, folder)) is not None and not directory.is_leaving:
            check_rest(self._directories, directory, None)

    async def remove(self, path: str) -> None:
        directories = self._directories
        async with directories.changing:
            self.check_removal(path)
            folder = _named(self._directories, path)
            with trio.CancelScope(shield=True):
                if (directory := _serving_at(self._directories, folder)) is not None:
                    await _mark(directories, directory.id, is_leaving=True)
                    return
                await _save(partial(directories.roster.change, removed=folder))
                await _close_failed(self._directories, folder)
                directories.drop(folder)
                log.info("blobs.removed", folder=str(folder))

    def room_if_kept(self, path: str) -> int:
        directory = _serving_at(self._directories, Path(path))
        return 0 if directory is None else directory.room_bytes()

    async def cancel_removal(self, path: str) -> None:
        async with self._directories.changing:
            folder = _named(self._directories, path)
            known = self._directories.roster.id_at(folder)
            if known is None or not self._directories.roster.is_leaving(known):
                raise Rejected(Reason.INVALID_COMMAND, Message("disks.not-leaving", path=folder))
            with trio.CancelScope(shield=True):
                await _mark(self._directories, known, is_leaving=False)

    async def finish_removal(self, path: str) -> bool:
        directories = self._directories
        async with directories.changing:
            directory = _serving_at(self._directories, Path(path))
            if directory is None or not directory.is_leaving or directory.index.held_bytes or directory.writing():
                return False
            if not directory.monitor.is_present():  # the files at its path may be those of another directory
                return False
            lineup, folder = directories.lineup(), directory.folder
            if disks_count([each for each in lineup.serving if each is not directory]) < lineup.copies_count:
                raise Unavailable(Message("blobs.still-needed", path=folder))
            with trio.CancelScope(shield=True):
                await self._give_up(directory)
        log.info("blobs.removed", folder=str(folder))
        return True

    async def _give_up(self, directory: BlobDirectory) -> None:
        """It is reported as leaving until its disk may be unmounted. What could not be read stays for a rescue."""
        directories, storage = self._directories, directory.storage
        has_remains = storage.unreadable_count > 0 or bool(storage.index.volumes)  # of quarantined records
        unfinished = Message("blobs.removal-unfinished")
        await directories.take_out(directory, Event.RELEASED, unfinished)
        try:
            await _save(partial(directories.roster.change, removed=storage.folder))
        except Unavailable:
            directories.absent.report(storage.folder, Event.REFUSED, storage.monitor.status.cause or unfinished)
            raise
        if has_remains:
            log.warning("blobs.not_deleted", folder=str(storage.folder), why="it has damaged records or volumes")
        else:
            await trio.to_thread.run_sync(_delete_files, storage.folder)
        directories.drop(storage.folder)

    async def release_failed(self) -> None:
        directories = self._directories
        failed = [each for each in directories.each if each.offline is not None and not directories.may_revive(each)]
        async with directories.changing:
            for directory in failed:
                if directory in directories.each:
                    await _close_failed(self._directories, directory.folder)


async def _close_failed(directories: BlobDirectories, folder: Path) -> None:
    for directory in directories.each:
        if directory.folder == folder and (cause := directory.monitor.status.cause):
            await directories.take_out(directory, Event.CLOSED, cause)


async def _mark(directories: BlobDirectories, directory_id: bytes, *, is_leaving: bool) -> None:
    await _save(partial(directories.roster.change, leaving={directory_id: is_leaving}))
    directories.rearrange()


async def _save(change: Callable[[], None]) -> None:
    try:
        await trio.to_thread.run_sync(change)
    except OSError as error:
        raise Unavailable(Message("blobs.roster-unwritable", cause=own_message_of(error))) from error


def _serving_at(directories: BlobDirectories, folder: Path) -> BlobDirectory | None:
    return next((directory for directory in directories.lineup().serving if directory.folder == folder), None)


def _named(directories: BlobDirectories, path: str) -> Path:
    folder = _find(directories, Path(path)) or _find(directories, _absolute(path))
    if folder is None:
        known = tuple(map(str, directories.folders))
        raise Rejected(Reason.INVALID_COMMAND, Message("disks.unknown-directory", path=path, known=known))
    return folder


def _find(directories: BlobDirectories, path: Path) -> Path | None:
    """Return the directory at or directly in a path. No disk is asked, since the one that is meant may hang."""
    folders = list(directories.folders)
    if path in folders:
        return path
    inside = [folder for folder in folders if folder.parent == path]
    return inside[0] if len(inside) == 1 else None


def _absolute(path: str) -> Path:
    if "\0" in path or not Path(path).is_absolute():
        raise Rejected(Reason.INVALID_COMMAND, Message("disks.relative-path", path=path))
    return Path(os.path.normpath(path))


def _delete_files(folder: Path) -> None:
    """The identity goes last: what a crash leaves is recognised if the path is added again."""
    try:
        opening.delete_all(folder)
        (folder / identity.FILE).unlink()
        (folder / identity.STAMP_FILE).unlink(missing_ok=True)
    except OSError as error:
        log.warning("blobs.not_deleted", folder=str(folder), why=str(error))
