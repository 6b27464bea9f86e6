"""Wakes all hard disks of a node as soon as one of them has to spin up.

A request uses several disks in turn: those of its blobs, then those of the journal. Woken one after the other, they
would take longer than clients wait. Lookups in the registry block the event loop, so once a minute a request checks
that its files are in memory, and otherwise wakes the disks beforehand.
Source: docs/decisions/0119-sleeping-disks.md.
"""

import math
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.disks.spindles import Spindles
from mys3d.runtime.spin_ups import Rotation, spin_ups
from mys3d.runtime.ticks import next_tick, until_tick

log = structlog.get_logger("mys3d.node")


class Waking:
    """Implements `spin_ups.Source`.

    `folders` returns the directories in service. `registry` returns the directory by which the disk of the registry is
    known, and the one with its files.
    """

    def __init__(
        self,
        node: str,
        spindles: Spindles,
        folders: Callable[[], Sequence[Path]],
        registry: Callable[[], tuple[Path, Path]],
    ) -> None:
        self._node: Final = node
        self._spindles: Final = spindles
        self._folders: Final = folders
        self._registry: Final = registry
        self._checked_at = -math.inf
        self._preparing: Final = trio.Lock()
        self._called: Final = trio.lowlevel.ParkingLot()

    @contextmanager
    def _registered(self) -> Iterator[None]:
        spin_ups().sources.append(self)
        try:
            yield
        finally:
            spin_ups().sources.remove(self)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Watch for spin-ups, until cancelled."""
        longest_seconds = 0.0
        with self._registered():
            task_status.started()
            while True:
                if longest_seconds or await self._wait_for_call():
                    await next_tick(limits.spin_up_look_seconds)
                seconds = self._spindles.spin_up_seconds()
                if seconds >= limits.spin_up_notice_seconds:
                    spin_ups().note_spin_up(self._node)
                if seconds >= limits.spin_up_others_seconds:
                    self._spindles.begin_waking(self._folders())
                    longest_seconds = max(longest_seconds, seconds)
                elif longest_seconds:
                    log.info("disks.spin_up_waited", seconds=round(longest_seconds))
                    longest_seconds = 0.0

    async def _wait_for_call(self) -> bool:
        """Return True once a disk that can sleep is in use, and False at the time of the next disk probe."""
        token, called = trio.lowlevel.current_trio_token(), self._called

        def wake() -> None:
            with suppress(trio.RunFinishedError):
                token.run_sync_soon(called.unpark_all)

        self._spindles.on_next_call = wake
        if self._spindles.has_calls():
            return True
        with trio.move_on_after(until_tick(limits.disk_probe_seconds)) as timeout:
            await called.park()
        return not timeout.cancelled_caught

    def is_spinning_up(self) -> bool:
        return self._spindles.spin_up_seconds() >= limits.spin_up_notice_seconds

    def rotation(self) -> Rotation:
        if self.is_spinning_up():
            return Rotation.SPINNING_UP
        is_resting = any(self._spindles.of(folder).is_resting() for folder in self._folders())
        return Rotation.RESTING if is_resting else Rotation.AWAKE

    async def before_lookups(self) -> None:
        """Return once a request can look up rows without blocking the event loop for a spin-up."""
        # While requests keep coming, only one of them waits for the check.
        if self._is_due(2 if self._preparing.locked() else 1):
            async with self._preparing:
                if self._is_due(1):
                    await self._prepare()
                    self._checked_at = trio.current_time()

    def _is_due(self, periods_count: int) -> bool:
        return trio.current_time() - self._checked_at >= periods_count * limits.lookup_pause_seconds

    async def _prepare(self) -> None:
        """With the registry on an SSD nothing is woken: most requests then need no hard disk."""
        disk, folder = self._registry()
        if not self._spindles.of(disk).is_resting(limits.lookup_pause_seconds):
            return
        is_cached, call = False, self._spindles.of(disk).call
        with trio.move_on_after(limits.spin_up_others_seconds):  # listing a directory may need its disk too
            is_cached = await trio.to_thread.run_sync(call, are_tables_cached, folder, abandon_on_cancel=True)
        if not is_cached:
            await trio.to_thread.run_sync(self._spindles.wake, self._folders(), abandon_on_cancel=True)


def are_tables_cached(folder: Path) -> bool:
    """True if the page cache has all tables of this RocksDB store. False also if that cannot be found out."""
    if not hasattr(os, "RWF_NOWAIT"):
        return False
    room = bytearray(limits.MIB)
    try:
        sizes = {path: path.stat().st_size for path in folder.rglob("*.sst")}
        if sum(sizes.values()) > limits.lookup_cached_bytes_max:
            return False
        for path, size in sizes.items():
            with path.open("rb", buffering=0) as file:
                for start in range(0, size, len(room)):
                    if os.preadv(file.fileno(), [room], start, os.RWF_NOWAIT) < min(len(room), size - start):
                        return False
    except OSError:  # BlockingIOError: it is not cached
        return False
    return True
