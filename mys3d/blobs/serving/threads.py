"""Runs the blocking calls of one blob directory in threads, and times them.

Invariant: a disk that hangs holds only its own threads, and no caller waits for ever for it once it is offline.
"""

import contextlib
import math
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, TypeVar, TypeVarTuple, Unpack

import trio

from mys3d import limits
from mys3d.blobs.storage import VolumeStorage
from mys3d.disks.spindles import Spindle
from mys3d.disks.stalls import CallTimer
from mys3d.disks.states import Event
from mys3d.errors import Unavailable
from mys3d.messages import Message

Args = TypeVarTuple("Args")
T = TypeVar("T")


class DirectoryThreads:
    def __init__(self, storage: VolumeStorage, spindle: Spindle, monotonic: Callable[[], float]) -> None:
        self.is_closed = False
        self.spindle: Final = spindle
        self.monotonic: Final = monotonic
        self.calls: Final = CallTimer(monotonic)  # only short calls: the spindle also times scans, which may take long
        self.lookup_limiter: Final = trio.CapacityLimiter(limits.blob_reads_waiting_max)  # or they queue behind reads
        self._limiter: Final = trio.CapacityLimiter(limits.blob_reads_waiting_max)
        self._storage: Final = storage
        self._waits: Final[dict[trio.CancelScope, None]] = {}  # of the tasks that wait for a thread
        self._users_count = 0  # calls under way that a close has to wait for
        self._unused: Final = trio.lowlevel.ParkingLot()

    def is_busy(self) -> bool:
        threads_count = self._limiter.borrowed_tokens + self.lookup_limiter.borrowed_tokens
        return bool(self._users_count or threads_count or self.calls.is_busy())

    async def drain(self) -> bool:
        """Refuse further calls, and wait for those under way. False: the disk hangs, and they were abandoned."""
        self.is_closed, began = True, self.monotonic()
        while self.is_busy():
            is_hung = self._storage.offline is not None and self.calls.is_stalled()
            if is_hung or self.monotonic() - began >= limits.disk_hung_seconds:
                self._storage.monitor.status.report(Event.CLOSED, Message("blobs.stalled"))
                self._abandon_calls()
                return False
            with trio.move_on_after(limits.disk_idle_look_seconds):
                await self._unused.park()
        return True

    def is_hung(self) -> bool:
        """True if a call has waited too long. The directory goes offline for this only if another disk answers."""
        return not self.patience_seconds()

    def patience_seconds(self) -> float:
        """How much longer a call may wait before the disk counts as hung. One that may be asleep gets more time."""
        seconds = limits.spin_up_seconds_max if self.spindle.is_resting() else limits.disk_hung_seconds
        return max(0.0, seconds - self.calls.stalled_seconds())

    def abandon_stalled_calls(self) -> None:
        """If the disk hangs, let all who wait for it go on with Unavailable."""
        if self.calls.is_stalled():
            self._abandon_calls()

    def _abandon_calls(self) -> None:
        for scope in self._waits:
            scope.cancel()

    async def run(
        self,
        function: Callable[[Unpack[Args]], T],
        *args: *Args,
        is_read: bool = False,
        is_probe: bool = False,
        seconds: float = math.inf,
        limiter: trio.CapacityLimiter | None = None,
    ) -> T:
        """Call a function in a thread. Raises Unavailable if it is abandoned or the disk fails.

        A cancelled caller leaves a read behind, and waits for all else.
        """
        await trio.lowlevel.checkpoint_if_cancelled()
        with self.in_use(), trio.move_on_after(seconds) as scope:
            if self._storage.offline is not None and self.calls.is_stalled():
                raise Unavailable(self._storage.offline)
            scope.shield, self._waits[scope] = not is_read, None
            timed = self.spindle.probe if is_probe else self.spindle.call
            work = partial(timed, function, *args) if is_read else partial(function, *args)
            try:
                return await trio.to_thread.run_sync(work, limiter=limiter or self._limiter, abandon_on_cancel=True)
            except OSError as error:
                raise self._storage.monitor.report_error(error) from error
            finally:
                del self._waits[scope]
        raise Unavailable(Message("blobs.not-responding", path=self._storage.folder))

    @contextlib.contextmanager
    def in_use(self) -> Iterator[None]:
        """Keep the directory open during the block. Raises Unavailable if it is already closed."""
        if self.is_closed:
            raise Unavailable(Message("blobs.closed", path=self._storage.folder))
        self._users_count += 1
        try:
            yield
        finally:
            self._users_count -= 1
            if not self._users_count:
                self._unused.unpark_all()
