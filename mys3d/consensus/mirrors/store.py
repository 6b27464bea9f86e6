"""The registry's rows on several disks.

Every mirror has a store that receives every batch. Invariant: only a *level* mirror is read, one whose rows are those
of the last write. A write succeeds when a level mirror took it, and changes nothing otherwise. A mirror that stalls
keeps its batches in a bounded backlog. One that is ahead after a crash skips the batches that it has; the batch that
passes its index is right for it too, because a batch holds the last value of every row that its entries wrote. `flush`
returns when every mirror has all rows on disk, so a journal is cut only below every store.
"""

import math
import threading
from collections.abc import Callable, Collection, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from itertools import islice
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.consensus.applier import Writes
from mys3d.consensus.generations import Checkpoint
from mys3d.consensus.mirrors.mirror_list import Mirror, MirrorList, Place, cause_of, is_fault_of_disk
from mys3d.consensus.mirrors.readers import FailoverReader, FailoverSnapshot
from mys3d.consensus.mirrors.snapshots import (
    MirrorExport,
    MirrorIncoming,
    MirrorScratch,
    export_of,
    incoming_of,
    scratch_of,
)
from mys3d.consensus.store_faults import StoreDamaged, StoreStalled, StoreStuck
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message, verbatim
from mys3d.ports import SnapshotFile
from mys3d.registry.memory import MemoryRows
from mys3d.registry.queries import applied
from mys3d.registry.transaction import Reader, Rows

T = TypeVar("T")

_ROW_BYTES: Final = 150  # of memory beside key and value: a tuple and the heads of two bytes objects


class MirroredStore:
    """Implements snapshot.SnapshotStore. Written by one task; methods that wait for the disk run in a thread."""

    def __init__(self, mirrors: MirrorList) -> None:
        self.on_written: Callable[[Writes | None], None] | None = None  # None: read all again. It must not raise
        self.has_given_up_rows = False  # the node may end because of a loss, which must then be recorded
        self._mirrors: Final = mirrors
        self._live: Final = FailoverReader(mirrors, self.chosen)
        self._snapshots: Final[dict[FailoverSnapshot, None]] = {}
        self._writing: Final = threading.RLock()  # of backlogs, which threads write too; held for no disk
        self._stuck: StoreStuck | None = None
        self._trusted_until = -math.inf
        self._announced = mirrors.current
        self._preferred: frozenset[Place] = frozenset()
        self.level()

    def level(self) -> None:
        """Read the mirror that is furthest behind. Before the first write, whenever a start has lost mirrors."""
        ends = self._mirrors.read_applied() if len(self._mirrors.current) > 1 else {}
        current = self._mirrors.current
        indexes = [ends[mirror][0] for mirror in current] if len(current) > 1 else [0]
        for mirror, index in zip(current, indexes, strict=True):
            mirror.is_level = index == min(indexes)
            mirror.ahead_index = 0 if mirror.is_level else index
        self._announced = current
        self.chosen()

    def chosen(self) -> Mirror:
        """The mirror to read: the first level one. Raises StoreStuck: there is none, until the node starts again."""
        current = self._mirrors.current
        order = self.read_first if self._preferred else current
        found = next((mirror for mirror in order if mirror.is_level), None) or self._caught_up()
        if found is not self._live.mirror or not self._live.writes_count:
            self._live.mirror = found
            for mirror in current:
                mirror.store.set_standby(mirror is not found)
        return found

    @property
    def read_first(self) -> tuple[Mirror, ...]:
        """The current mirrors, the level ones first."""
        current = self._mirrors.current
        return tuple(sorted(current, key=lambda mirror: (not mirror.is_level, mirror.place not in self._preferred)))

    def prefer(self, places: Collection[Place]) -> None:
        """Read from these mirrors while one of them is level."""
        if frozenset(places) != self._preferred:
            self._preferred, self._announced = frozenset(places), ()
            self._announce()

    # --- applier.Store

    @property
    def damage(self) -> StoreDamaged | None:
        """Why no store is trusted any more. A damaged one is lost here if another remains."""
        current = self._mirrors.current  # each loss shortens it, here or in another thread
        errors = {mirror: found for mirror in current if (found := mirror.store.damage) is not None}
        for mirror, found in errors.items():
            is_of_all = isinstance(found, StoreStuck) or len(errors) == len(current)
            if is_of_all or not self._mirrors.lose(mirror, cause_of(found)):
                return found
        return self._stuck

    def reader(self) -> Rows:
        """The rows as they are at each call. Valid until the next await."""
        current = self._mirrors.current
        return current[0].store.live if len(current) == 1 and current[0].is_level else self._live

    def snapshot(self) -> AbstractContextManager[Reader]:
        """The rows as they are now, for any thread. Close it soon."""
        current = self._mirrors.current
        return current[0].store.snapshot() if len(current) == 1 and current[0].is_level else self._snapshot_of_all()

    def write(self, writes: Writes) -> None:
        """Raises Unavailable: nothing was written, try again."""
        written = self._mirrors.written
        if len(written) == 1 and written[0].is_level:
            written[0].store.write(writes)
        else:
            with self._writing:
                self._write_all(writes)
        self._live.writes_count += 1
        if self.on_written is not None:
            self.on_written(writes)

    # --- snapshot.SnapshotStore

    @property
    def generation(self) -> str:
        """That of the first mirror. It matters only for an install, which leaves no other."""
        return self._mirrors.current[0].store.generation

    @property
    def listed_deletes_count(self) -> int:
        return max(mirror.store.listed_deletes_count for mirror in self._mirrors.current)

    def distrust(self, why: Message, rows: Reader | None = None) -> bool:
        """Lose the mirror that returned a damaged row to `rows`. False: there is no other.

        Without `rows` it is the one that is read now, unless that has just changed: several requests report one row.
        """
        if rows is None and trio.current_time() < self._trusted_until:
            return True
        suspect = rows.mirror if isinstance(rows, (FailoverReader, FailoverSnapshot)) else self.read_first[0]
        if not self._mirrors.lose(suspect, why):
            return False
        self._trusted_until, self.has_given_up_rows = trio.current_time() + limits.mirror_trust_seconds, True
        self._announce()
        return True

    def flush(self) -> None:
        """Return once everything written is on every disk. For a thread. Raises Unavailable."""
        self._on_all(self._mirrors.written, self.flush_one, limits.mirror_flush_seconds, is_fault_of_disk)

    def export(self) -> MirrorExport:
        return export_of(self._mirrors, self.export_one)

    def scratch(self) -> MirrorScratch:
        return scratch_of(self._mirrors)

    def prove(self) -> None:
        """Read the rows of every mirror from its disk, one after the other. Raises StoreDamaged, Unavailable."""
        errors: dict[Mirror, Exception] = {}
        for mirror in self._mirrors.current:
            try:
                self._mirrors.on(mirror, partial(self._prove_one, mirror))
            except (Unavailable, OSError) as error:
                errors[mirror] = error
        self._mirrors.judge(errors, _is_damage)

    def purge(self) -> None:
        joining = self._mirrors.joining
        if joining is not None:
            self._mirrors.lose(joining, Message("metadata_disks.lost-by-purge"))
        self._on_all(self._mirrors.current, self._purge_one, math.inf, _is_damage)

    def unpurged(self) -> tuple[str, ...]:
        found = self._on_all(self._mirrors.current, lambda mirror: mirror.store.unpurged(), math.inf, _is_damage)
        joining = self._mirrors.joining
        copied = (str(joining.place.registry),) if joining is not None and joining.loss else ()
        return (*(name for names in found for name in names), *copied)

    def receive(self, files: tuple[SnapshotFile, ...]) -> MirrorIncoming:
        return incoming_of(self._mirrors, files, self.flush_one)

    def switch(self, generation: str) -> None:
        (only,) = self._mirrors.current
        only.store.switch(generation)

    def adopt(self, generation: str) -> None:
        (only,) = self._mirrors.current
        only.store.adopt(generation)
        only.backlog.clear()
        only.is_level, only.ahead_index, only.backlog_bytes = True, 0, 0
        self._mirrors.is_installing = False

    def clean(self) -> None:
        self._on_all(self._mirrors.current, lambda mirror: mirror.store.clean(), math.inf, _is_damage)

    # --- for the other parts of the mirrors

    def flush_one(self, mirror: Mirror) -> None:
        """Write the backlog that a mirror has now, and flush it. For a thread. Raises Unavailable."""
        if not mirror.has_store:
            return  # it is joining, and is flushed before it counts
        for _ in range(1 + len(mirror.backlog) // limits.mirror_merged_batches_max):
            try:
                self._catch_up(mirror, limits.mirror_merged_batches_max)
            except Unavailable:
                mirror.store.flush()  # which ends a stall for lack of memory
                self._catch_up(mirror, limits.mirror_merged_batches_max)
        mirror.store.flush()

    def export_one(self, mirror: Mirror) -> Checkpoint:
        """Freeze a copy of one mirror, with its backlog. For a thread. Raises Unavailable."""
        self._before_copy(mirror)
        return mirror.store.export()

    def tend(self, seconds: float) -> None:
        """On the loop, every `seconds`: continue with backlogs, and let go of lost mirrors."""
        for mirror in self._mirrors.current:
            if mirror.backlog:
                mirror.stall.observe(seconds, is_excused=self._mirrors.spindles.spin_up_seconds() > 0)
                self._try_backlog(mirror, limits.mirror_merged_batches_max)
            if mirror.stall.seconds > limits.mirror_flush_seconds and any(m.is_level for m in self._mirrors.current):
                self._mirrors.lose(mirror, Message("metadata_disks.lost-stalled", seconds=mirror.stall.seconds))
        self._announce()

    # --- inside

    def _announce(self) -> None:
        """Snapshots that gateways hold may lack a new mirror, and rows that they keep may come from a damaged one."""
        if self._announced == self._mirrors.current:
            return
        self._announced = self._mirrors.current
        for snapshot in self._snapshots:
            snapshot.release_lost()
        if any(mirror.is_level for mirror in self._announced):
            self.chosen()
        if self.on_written is not None:
            self.on_written(None)

    @contextmanager
    def _snapshot_of_all(self) -> Iterator[Reader]:
        snapshot = FailoverSnapshot(self._mirrors, self.chosen())
        self._snapshots[snapshot] = None
        try:
            yield snapshot
        finally:
            del self._snapshots[snapshot]
            snapshot.close()

    def _write_all(self, writes: Writes) -> None:
        mirrors = self._mirrors
        if not all(mirror.is_level for mirror in mirrors.written):
            self._make_room()
        takers = self._write_level(writes)
        others = [mirror for mirror in mirrors.written if mirror not in takers]
        for mirror in others:
            self._defer(mirror, writes)
        if others and any(mirror.is_level for mirror in mirrors.current):
            self.chosen()

    def _make_room(self) -> None:
        """Write a part of each backlog. Raises Unavailable while one is full, or when no mirror is level."""
        for mirror in self._mirrors.written:
            if mirror.backlog and mirror.has_store:
                self._try_backlog(mirror, limits.mirror_batches_at_once)
            if mirror.backlog_bytes > limits.mirror_backlog_bytes_max and not mirror.loss:
                if mirror in self._mirrors.current:
                    raise Unavailable(Message("metadata_disks.mirror-stalled", path=mirror.place.registry))
                self._mirrors.lose(mirror, Message("metadata_disks.lost-slow"))
        self.chosen()

    def _write_level(self, writes: Writes) -> list[Mirror]:
        """Write to the level mirrors; return those that took it, at least one of them current."""
        takers, errors = list[Mirror](), dict[Mirror, Exception]()
        for mirror in self._mirrors.written:  # the joining one is last
            if mirror.is_level and (takers or mirror in self._mirrors.current):
                try:
                    mirror.store.write(writes)
                    takers.append(mirror)
                except Unavailable as error:
                    errors[mirror] = error
        if errors:
            self._mirrors.judge(
                {mirror: error for mirror, error in errors.items() if not isinstance(error, StoreStalled)}
            )
        if not takers:
            raise Unavailable(next(map(own_message_of, errors.values()), Message("metadata_disks.read-mirror-lost")))
        return takers

    def _defer(self, mirror: Mirror, writes: Writes) -> None:
        """Keep a batch for a mirror that did not take it, unless it is ahead of that batch."""
        ahead_index = mirror.ahead_index
        if (
            ahead_index
            and applied(MemoryRows((key, value) for key, value in writes if value is not None))[0] < ahead_index
        ):
            return
        size = sum(len(key) + len(value or b"") + _ROW_BYTES for key, value in writes)
        mirror.backlog.append((writes, size))
        mirror.is_level, mirror.ahead_index, mirror.backlog_bytes = False, 0, mirror.backlog_bytes + size
        if ahead_index:
            self._try_backlog(mirror, 1)

    def _try_backlog(self, mirror: Mirror, count: int) -> None:
        """As `_catch_up`, but a stall is no error, and a mirror that fails is lost if another remains."""
        try:
            self._catch_up(mirror, count)
        except Unavailable as error:
            if is_fault_of_disk(error):
                self._mirrors.lose(mirror, cause_of(error))

    def _catch_up(self, mirror: Mirror, count: int) -> None:
        """Write up to `count` batches of a backlog as one. Raises Unavailable."""
        with self._writing:
            batches = list(islice(mirror.backlog, count))
            if batches:
                mirror.store.write(list({key: value for writes, _ in batches for key, value in writes}.items()))
            for _ in batches:
                mirror.backlog_bytes -= mirror.backlog.popleft()[1]
            mirror.stall.end()
            mirror.is_level = not mirror.backlog and not mirror.ahead_index
            if mirror.loss:  # checked afterwards, since any thread may lose it
                mirror.is_level = False

    def _caught_up(self) -> Mirror:
        """The last level mirror is lost: make another one level. Raises StoreStuck."""
        for mirror in self._mirrors.current:
            self._try_backlog(mirror, len(mirror.backlog))
            if mirror.is_level:
                return mirror
        why = Message("metadata_disks.reopen-elsewhere", cause=self._live.mirror.loss or verbatim(""))
        self._stuck, self.has_given_up_rows = StoreStuck(why), True
        raise StoreStuck(why)

    def _prove_one(self, mirror: Mirror) -> None:
        self._before_copy(mirror)
        mirror.store.prove()

    def _before_copy(self, mirror: Mirror) -> None:
        """rocksdict 0.3.29 stops all threads while it makes a copy, but not during a flush: that meets a hung disk."""
        if mirror.backlog or len(self._mirrors.written) > 1:
            self.flush_one(mirror)

    def _purge_one(self, mirror: Mirror) -> None:
        if mirror.backlog:
            self.flush_one(mirror)
        mirror.store.purge()

    def _on_all(
        self,
        mirrors: tuple[Mirror, ...],
        job: Callable[[Mirror], T],
        seconds: float,
        is_fault: Callable[[Exception], bool],
    ) -> list[T]:
        if len(mirrors) == 1 and mirrors == self._mirrors.current:
            return [self._mirrors.on(mirrors[0], partial(job, mirrors[0]))]
        values, errors = self._mirrors.each(mirrors, job, seconds)
        self._mirrors.judge(errors, is_fault)
        return [values[mirror] for mirror in mirrors if mirror in values]


def _is_damage(error: Exception) -> bool:
    """A mirror that only lacks the room for a copy or a rewrite still takes every write."""
    return isinstance(error, (StoreDamaged, OSError)) and is_fault_of_disk(error)
