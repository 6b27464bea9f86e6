"""Moves the audit log while lines are being written: off a disk that is being removed, or to an SSD, because each write
of an object adds a line, which would keep a hard disk awake.

Invariant: at every moment one of the two places has the whole log, and its files are the newest, which is how a start
chooses. A log that the new place has from an earlier time is put aside, and never deleted. Other files in these folders
stay where they are. A disk that hangs ends the move, and the log goes on where it was.
"""

import errno
import os
import shutil
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.audit.log import AUDIT_FILES, AUDIT_NAME, AuditLog
from mys3d.duties.duty import NEVER, Duty
from mys3d.filesystem.durable import exists, sync_file, sync_folder, write_aside
from mys3d.filesystem.own_files import own_in, remove_own
from mys3d.node.mirrors.files import require_list
from mys3d.node.mirrors.keeper import Keeper
from mys3d.ports import Ports

log = structlog.get_logger("mys3d.node")

_NEWER_SECONDS: Final = 2  # the coarsest times that a file system keeps
_COPY_NAME: Final = f"{AUDIT_NAME}.new"
_MOVED_NAME: Final = f"{AUDIT_NAME}.moved"  # a crash of release 0.13 may have left it


class AuditMoving:
    """The duty. It is apart from that of the mirrors, which must not wait for it to replace a lost one."""

    def __init__(self, ports: Ports, keeper: Keeper, audit: AuditLog, on_end: Callable[[], None]) -> None:
        self._keeper: Final = keeper
        self._audit: Final = audit
        self._on_end: Final = on_end  # of each attempt
        self._source: Path | None = None  # of the running move
        self._target: Path | None = None
        self.has_failed = False  # the last attempt to reach this target
        self._last: Final[dict[Path, AuditMove]] = {}  # by target
        self.duty: Final = Duty(ports, "audit-move", self._look, self._rest_seconds)

    @property
    def place(self) -> Path:
        """Where the log is. Until a move has ended, that is the old place."""
        return self._source or self._keeper.audit_place

    def aim_at(self, target: Path | None) -> None:
        """None: the log stays where it is."""
        if target != self._target:
            self._target, self.has_failed = target, False
            self.duty.wake()

    def _rest_seconds(self) -> float:
        return NEVER if self._target is None else limits.audit_move_again_seconds

    async def _look(self) -> None:
        old, new = self._keeper.audit_place, self._target
        if new is None or new == old:
            return
        self._source = old
        try:
            await self._move(old, new)
            self.has_failed = False
        except OSError as error:
            log.warning("the move of the audit log did not finish", old=str(old), new=str(new), why=str(error))
            self.has_failed = new == self._target
        self._source = None
        self._on_end()

    async def _move(self, old: Path, new: Path) -> None:
        if new in self._last and self._last[new].is_busy:
            raise OSError(errno.EBUSY, "the last attempt still waits for a disk")
        move = self._last[new] = AuditMove(old, new)
        await self._in_thread(move, move.copy)
        switch = partial(self._keeper.move_audit, old, new, move.switch)
        await self._audit.while_paused(partial(self._in_thread, move, switch))
        log.info("the audit log has moved", path=str(new))
        await self._in_thread(move, move.remove_old)

    async def _in_thread(self, move: "AuditMove", work: Callable[[], None]) -> None:
        """Abandons the move when it makes no progress for long. Raises OSError."""
        failure = OSError(errno.ETIMEDOUT, "one of the two disks does not respond")

        async def watch(scope: trio.CancelScope) -> None:
            seen_count = -1
            while seen_count != move.steps_count:
                seen_count = move.steps_count
                await trio.sleep(limits.audit_move_hang_seconds)
            scope.cancel()

        async with trio.open_nursery() as nursery:
            nursery.start_soon(watch, nursery.cancel_scope)
            try:
                return await trio.to_thread.run_sync(move.run, work, abandon_on_cancel=True)
            except OSError as error:  # raised below, where the nursery does not wrap it
                failure = error
            except trio.Cancelled:
                move.is_abandoned = True
                raise
            finally:
                nursery.cancel_scope.cancel()
        raise failure


class AuditMove:
    """From one listed directory to another. All methods wait for the disks, and raise OSError."""

    def __init__(self, old: Path, new: Path) -> None:
        self.old: Final = old
        self.new: Final = new
        self._copied: Final[dict[str, tuple[int, float]]] = {}  # size and time of each file before it was read
        self.steps_count = 0
        self.is_busy = False
        self.is_abandoned = False  # a thread that returns late changes nothing more

    def run(self, work: Callable[[], None]) -> None:
        self.is_busy = True
        try:
            work()
        finally:
            self.is_busy = False

    def copy(self) -> None:
        """Copy most of it. The log may be written meanwhile."""
        require_list(self.new)
        remove_own(self.new / _COPY_NAME, AUDIT_FILES)
        (self.new / _COPY_NAME).mkdir(mode=0o700, exist_ok=True)
        try:
            if not self._fits():
                raise OSError(errno.ENOSPC, f"{self.new} has too little room for the audit log")
            self._update()
        except OSError:
            with suppress(OSError):  # the next attempt removes it
                remove_own(self.new / _COPY_NAME, AUDIT_FILES)
            raise

    def _fits(self) -> bool:
        """A series may take only a part of its disk, so on a smaller one its oldest lines could be removed."""
        sizes, disk = Counter[str](), shutil.disk_usage(self.new)
        for name, (size, _) in self._files().items():
            sizes[name.partition("-")[0]] += size
        is_cut = max(sizes.values(), default=0) > disk.total // limits.audit_disk_parts
        return disk.free >= 2 * sizes.total() and not (is_cut and disk.total < shutil.disk_usage(self.old).total)

    def switch(self) -> None:
        """Copy the rest, and put the copy in the place of the log. Nothing may write to the log meanwhile."""
        self._update()
        self._step()
        target = self.new / AUDIT_NAME
        if earlier := own_in(target, AUDIT_FILES):
            names = (self.new / f"{AUDIT_NAME}.{number}" for number in count(1))
            self._move_files(earlier, next(name for name in names if not exists(name)))
        self._move_files(own_in(self.new / _COPY_NAME, AUDIT_FILES), target)
        # The times come from the old files and not from the clock, which may be behind them.
        for name, (_, at) in sorted(self._copied.items(), key=lambda item: -item[1][1]):
            self._step()
            _date(target / name, at + _NEWER_SECONDS)
        remove_own(self.new / _COPY_NAME, AUDIT_FILES)
        self._step()

    def _move_files(self, paths: list[Path], folder: Path) -> None:
        self._step()
        folder.mkdir(mode=0o700, exist_ok=True)
        for path in paths:
            self._step()
            path.rename(folder / path.name)
        sync_folder(folder)
        sync_folder(self.new)

    def remove_old(self) -> None:
        for name in (_MOVED_NAME, AUDIT_NAME):
            remove_own(self.old / name, AUDIT_FILES)

    def _step(self) -> None:
        self.steps_count += 1
        if self.is_abandoned:
            raise OSError(errno.ECANCELED, "the move was abandoned")

    def _files(self) -> dict[str, tuple[int, float]]:
        require_list(self.old)
        folder, found = self.old / AUDIT_NAME, {}
        for path in own_in(folder, AUDIT_FILES):
            self._step()
            try:
                status = path.stat()
            except FileNotFoundError:  # the log has made room
                continue
            found[path.name] = status.st_size, status.st_mtime
        return found

    def _update(self) -> None:
        files, copy = self._files(), self.new / _COPY_NAME
        for name in sorted(self._copied.keys() - files.keys()):
            (copy / name).unlink()
            del self._copied[name]
        for name, status in sorted(files.items()):
            self._step()
            if self._copied.get(name) != status:
                try:
                    data = (self.old / AUDIT_NAME / name).read_bytes()
                except FileNotFoundError:
                    continue
                write_aside(copy / name, data)
                _date(copy / name, 0)  # a start must not take a part of the copy for the log
                self._copied[name] = status
        sync_folder(copy)


def _date(path: Path, seconds: float) -> None:
    """Set the time of a file, durably."""
    os.utime(path, (seconds, seconds))
    with path.open("rb") as file:
        sync_file(file.fileno())
