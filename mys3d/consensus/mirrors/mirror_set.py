"""A journal and a registry that are kept on several disks.

Raft sees one `Disk` and one `SnapshotStore`. The node chooses the places and keeps the list of mirrors durably.
Invariant: every mirror of the last recorded list has every acknowledged write, and rows that its own journal continues,
so the node can start from any one of them. With one mirror everything happens as without this module.
Source: docs/formats/journal.md, "Mirrors".
"""

import gc
import time
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.consensus.disk import Disk
from mys3d.consensus.mirrors.alignment import MirrorDamaged, open_mirrors
from mys3d.consensus.mirrors.filling import Filling, empty_place
from mys3d.consensus.mirrors.journal import MirroredJournal
from mys3d.consensus.mirrors.mirror_list import STOPPING, Mirror, MirrorList, Place, Record
from mys3d.consensus.mirrors.store import MirroredStore
from mys3d.consensus.segments import JournalDamaged
from mys3d.consensus.store import spare_threads
from mys3d.consensus.ticker import in_thread
from mys3d.disks.spindles import Spindles
from mys3d.disks.threads import Results, in_background
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.runtime.ticks import next_tick

__all__ = ["MirrorDamaged", "MirrorSet", "Place", "Record", "TargetFailed", "empty_place"]

log = structlog.get_logger("mys3d.consensus")


class TargetFailed(Unavailable):
    """A mirror was not made because of its own disk."""


class MirrorSet:
    """The mirrors of one node."""

    def __init__(
        self, places: Sequence[Place], cluster_id: bytes, record: Record, spindles: Spindles | None = None
    ) -> None:
        """Open the stores and align the journals. Every place has every acknowledged write; the first is preferred.

        The directories of a single place must exist.
        Blocking. Raises MirrorDamaged, Unavailable, OSError, and what `record` raises.
        """
        self._mirrors: Final = MirrorList(places, record, spindles)
        self._closing: Final[dict[Mirror, Results[Mirror, None]]] = {}
        self._unlisted: Final[set[Mirror]] = set()  # their filling failed: they are emptied when they are closed
        self._adding: Final = trio.Lock()
        self._changed = trio.Event()
        if len(places) > 1:
            spare_threads()
        try:
            if open_mirrors(self._mirrors, cluster_id):
                self._record_losses()
            self.store: Final = MirroredStore(self._mirrors)
        except BaseException:
            self._close_all()
            raise
        self._journal: Final = MirroredJournal(self._mirrors, cluster_id, self.store.level)

    @property
    def places(self) -> tuple[Place, ...]:
        """The current mirrors, the one that is read first."""
        return tuple(mirror.place for mirror in self.store.read_first)

    def journal(self) -> Disk:
        """The journal. Each `load` reads the files again."""
        return self._journal

    def keep_only(self, place: Place, why: Message) -> None:
        """Lose all other mirrors, before the journal or registry of this one is put aside. Blocking.

        Not while the journal is in use.
        """
        self._mirrors.keep_only(self._current(place), why)
        self.store.level()

    async def add(self, place: Place) -> None:
        """Empty a place, fill it and record it. Raises TargetFailed, Unavailable: the list is as it was."""
        async with self._adding:
            if place in self.places:
                return
            if not self._journal.is_loaded:
                raise Unavailable(Message("metadata_disks.no-journal"))
            if not await self._is_released(place):
                raise TargetFailed(Message("metadata_disks.still-open", path=place.registry))
            mirror = Mirror(place, is_level=False)
            self._mirrors.begin_joining(mirror)
            self._changed.set()
            filling = None
            try:
                spare_threads()
                filling = Filling(self._mirrors, self.store, self._journal, mirror)
                await _fill(filling)
            except (OSError, Unavailable, JournalDamaged) as error:
                raise (TargetFailed if filling is not None and filling.is_fault_of_target(error) else Unavailable)(
                    Message("metadata_disks.not-made", path=place.registry, cause=mirror.loss or own_message_of(error))
                ) from error
            finally:
                await self._end_filling(mirror)
        log.debug("a mirror is filled", journal=str(place.journal))

    async def drop(self, place: Place, why: Message) -> None:
        """Stop using a mirror and record that; its files stay. Raises Unavailable: no other one could be read."""
        joining = self._mirrors.joining
        if joining is not None and joining.place == place:
            self._mirrors.lose(joining, why)
        for mirror in self._mirrors.current:
            if mirror.place == place:
                has_other = any(each.is_level and each is not mirror for each in self._mirrors.current)
                if not has_other or not self._mirrors.lose(mirror, why):
                    raise Unavailable(Message("metadata_disks.only-current", path=place.registry))
        await in_thread(self._record_losses)
        await self._is_released(place)

    async def run(
        self,
        is_quiet: Callable[[], bool] = lambda: False,
        *,
        task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED,
    ) -> None:
        """Check the mirrors, record losses and close lost mirrors, until cancelled. With one mirror it only waits.

        Start it before the node answers other nodes: a start that found no whole mirror has recorded nothing so far.
        While the node `is_quiet` and writes nothing, the files are not checked: their inodes may have left the cache.
        """
        mirrors = self._mirrors
        if mirrors.unrecorded:
            await in_thread(self._record_losses)
        task_status.started()
        while True:
            if len(mirrors.current) == 1 and not (mirrors.joining or mirrors.unclosed or mirrors.unrecorded):
                self._changed = trio.Event()
                await self._changed.wait()
            await next_tick(limits.mirror_look_seconds)
            if self._journal.is_unchecked or mirrors.unrecorded or not is_quiet():
                await in_thread(self._journal.look)
            self.store.tend(limits.mirror_look_seconds)
            self._close_lost()

    def close(self) -> None:
        """Blocking. A mirror whose disk hangs stays open."""
        try:
            if self.store.has_given_up_rows and not self._journal.has_failed:
                self._record_losses()  # or the next start would read the same rows
        finally:
            self._close_all()

    # --- inside

    def _current(self, place: Place) -> Mirror:
        for mirror in self._mirrors.current:
            if mirror.place == place:
                return mirror
        raise Unavailable(Message("metadata_disks.no-mirror", path=place.registry))

    def _record_losses(self) -> None:
        with self._mirrors.journal_lock:
            self._mirrors.record_losses()

    async def _end_filling(self, mirror: Mirror) -> None:
        if mirror is not self._mirrors.joining:
            self.store.tend(0.0)
            return
        self._mirrors.lose(mirror, Message("metadata_disks.lost-unfilled"))
        self._unlisted.add(mirror)
        try:
            await self._is_released(mirror.place)
        finally:
            self._mirrors.joining = None

    async def _is_released(self, place: Place) -> bool:
        """Wait until no lost mirror has files open in this place. False: its disk hangs."""
        with trio.move_on_after(limits.mirror_close_seconds):
            while True:
                self.store.tend(0.0)
                self._close_lost()
                if all(mirror.place != place for mirror in self._mirrors.unclosed):
                    return True
                await trio.sleep(limits.mirror_wait_seconds / 10)
        return False

    def _close_lost(self) -> None:
        """Begin to close the mirrors whose loss is recorded, and forget those that are closed. Never waits."""
        for mirror in list(self._mirrors.unclosed):
            if mirror not in self._closing and mirror.place not in self._mirrors.unrecorded:
                self._begin_closing(mirror)
            if mirror in self._closing and not self._closing[mirror].is_open(mirror):
                self._mirrors.unclosed.remove(mirror)
                self._unlisted.discard(mirror)
                for error in self._closing.pop(mirror).errors.values():
                    log.warning(
                        "a lost mirror was not closed cleanly", place=str(mirror.place.registry), why=str(error)
                    )

    def _begin_closing(self, mirror: Mirror) -> None:
        results = self._closing[mirror] = Results(1)
        in_background(partial(results.run, mirror, self._close_one))

    def _close_one(self, mirror: Mirror) -> None:
        while mirror.jobs:
            time.sleep(limits.mirror_wait_seconds / 10)
        had_store = mirror.has_store
        mirror.close()
        if had_store:
            gc.collect()  # an iterator in the frames of an error would keep the store open
        if mirror in self._unlisted and mirror.place not in self._mirrors.unrecorded:
            empty_place(mirror.place)

    def _close_all(self) -> None:
        mirrors = self._mirrors
        if mirrors.joining is not None:
            mirrors.lose(mirrors.joining, STOPPING)
        for mirror in mirrors.unclosed:
            if mirror not in self._closing:
                self._begin_closing(mirror)
        if len(mirrors.current) == 1:
            mirrors.current[0].close()
        else:
            for error in mirrors.each(mirrors.current, Mirror.close, limits.mirror_flush_seconds)[1].values():
                log.warning("a mirror was not closed cleanly", why=str(error))
        for mirror, results in self._closing.items():
            if results.is_open(mirror):
                results.wait(lambda: True, lambda: True, limits.mirror_close_seconds)


async def _fill(filling: Filling) -> None:
    await _abandonable(filling.prepare)
    await _abandonable(filling.copy_rows)
    filling.follow()
    await _abandonable(filling.copy_rows)
    await _abandonable(filling.open_rows)
    await _abandonable(filling.copy_journal)
    await in_thread(filling.finish)


async def _abandonable(step: Callable[[], None]) -> None:
    """A cancelled step ends by itself, since its mirror is lost then."""
    await trio.to_thread.run_sync(step, abandon_on_cancel=True)
