"""Which mirrors of journal and registry are in use.

Invariant: the last mirror is never lost, and when all fail together none is: their errors are the node's. A mirror is
lost in memory at once, from any thread, and is not used again. The loss is recorded under the journal's lock, before
any write of the journal returns. A mirror is closed only after its last job has ended, which on a hung disk may be
never.
"""

import errno
import math
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import Final, TypeVar

import structlog

from mys3d.consensus.applier import Writes
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.segments import JournalDamaged
from mys3d.consensus.store_faults import StoreBusy, StoreDamaged, StoreOutOfFiles
from mys3d.disks.spindles import Spindle, Spindles
from mys3d.disks.stalls import Stall
from mys3d.disks.states import Event
from mys3d.disks.status import Status
from mys3d.disks.threads import Results, Worker, in_background
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message
from mys3d.registry.codec import RowDamaged
from mys3d.registry.queries import applied

T = TypeVar("T")

log = structlog.get_logger("mys3d.consensus")

_OF_THE_PROCESS: Final = (errno.EMFILE, errno.ENFILE, errno.ENOMEM)

NOT_WANTED: Final = Message("metadata_disks.released-unwanted")
INSTALLING: Final = Message("metadata_disks.released-for-snapshot")
STOPPING: Final = Message("metadata_disks.released-at-stop")
PLANNED: Final = (NOT_WANTED, INSTALLING, STOPPING)  # the causes that are no faults


@dataclass(frozen=True)
class Place:
    """The two directories of one mirror."""

    journal: Path
    registry: Path

    @cached_property
    def registry_disk(self) -> Path:
        """The directory by which the disk of the registry is known: that of the journal, unless it lies elsewhere."""
        return self.journal.parent if self.registry.is_relative_to(self.journal.parent) else self.registry


# The current mirrors, and those just lost with the reason. Blocking, and durable on return.
Record = Callable[[tuple[Place, ...], Mapping[Place, Message]], None]


@dataclass(slots=True, eq=False)
class Mirror:
    """A journal and a store on one disk."""

    place: Place
    store: GenerationStore = field(init=False)  # once `has_store`
    disk: FileDisk = field(init=False)  # once `has_disk`
    has_store: bool = False
    has_disk: bool = False
    worker: Worker | None = None  # writes the journal; None: not needed so far
    jobs: list[None] = field(default_factory=list)  # one item for each job under way: a count that needs no lock
    status: Status = field(default_factory=Status)
    is_level: bool = True  # its rows are those of the last write, so they may be read
    ahead_index: int = 0  # at the start its rows ended with this entry, which the others have not reached; 0: no
    backlog: deque[tuple[Writes, int]] = field(default_factory=deque)  # batches that it lacks, and their bytes
    backlog_bytes: int = 0
    stall: Stall = field(default_factory=Stall)  # for so long it has accepted nothing of its backlog

    @property
    def loss(self) -> Message | None:
        """Why it is not used any more."""
        return self.status.cause

    def open_store(self, journal: FileDisk | None = None, *, may_create: bool = True) -> None:
        self.store, self.has_store = GenerationStore(self.place.registry, journal=journal, may_create=may_create), True

    def use_disk(self, disk: FileDisk) -> None:
        self.close_disk()
        self.disk, self.has_disk = disk, True

    def close_disk(self) -> None:
        if self.has_disk:
            self.has_disk = False
            self.disk.close()

    def close(self) -> None:
        """Waits for the disk."""
        if self.worker is not None:
            self.worker.stop()
            self.worker = None
        self.backlog.clear()
        try:
            self.close_disk()
        finally:
            if self.has_store:
                self.has_store = False
                self.store.close()


def is_fault_of_disk(error: Exception) -> bool:
    """False for what concerns the whole process or will pass, and for faults of our own code."""
    if isinstance(error, OSError):
        return error.errno not in _OF_THE_PROCESS
    if isinstance(error, Unavailable):
        return not isinstance(error, (StoreBusy, StoreOutOfFiles))
    return isinstance(error, (JournalDamaged, RowDamaged))


class MirrorList:
    """The mirrors of one node, for any thread."""

    def __init__(self, places: Sequence[Place], record: Record, spindles: Spindles | None = None) -> None:
        assert places, "a node has at least one mirror"
        self.current = tuple(Mirror(place) for place in places)  # in the order of preference
        self.joining: Mirror | None = None  # it is being filled
        self.written = self.current  # the current ones, and the joining one once it receives batches
        self.is_installing = False  # a snapshot is about to replace the rows of the only mirror
        self.unrecorded: Final[dict[Place, Message]] = {}
        self.unclosed: Final[list[Mirror]] = []  # lost ones
        self.journal_lock: Final = threading.Lock()  # may be held while a disk is waited for: never take it on the loop
        self.spindles: Final = spindles or Spindles()
        self._record: Final = record
        self._lock: Final = threading.RLock()

    def lose(self, mirror: Mirror, why: Message) -> bool:
        """Stop using a mirror. False: it is the last one, and stays."""
        with self._lock:
            if mirror.loss:
                return True
            if self.current == (mirror,):
                return False
            why = why if str(why) else Message("metadata_disks.lost-unexplained")
            mirror.status.report(Event.RELEASED if why in PLANNED else Event.FAULT, why)
            mirror.is_level = False
            is_listed = mirror in self.current
            if is_listed:
                self.unrecorded[mirror.place] = why  # before `current` changes: a write reads them in turn
            self.current = tuple(each for each in self.current if each is not mirror)
            self.written = tuple(each for each in self.written if each is not mirror)
            self.unclosed.append(mirror)
        if is_listed:
            log.debug("a mirror is not used any more", journal=str(mirror.place.journal), why=str(why))
        return True

    def judge(
        self, errors: Mapping[Mirror, Exception], is_fault: Callable[[Exception], bool] = is_fault_of_disk
    ) -> None:
        """Lose the mirrors that failed. Raises an error that is no fault of a disk, or one of theirs if all did.

        That is StoreDamaged only if all stores are damaged, because the node then gives up all its rows.
        """
        with self._lock:
            for mirror, error in errors.items():
                if mirror not in self.current:
                    self.lose(mirror, cause_of(error))
            failed = [mirror for mirror in self.current if mirror in errors]
            for mirror in failed:
                if not is_fault(errors[mirror]):
                    raise errors[mirror]
            if len(failed) == len(self.current):
                raise min((errors[mirror] for mirror in failed), key=lambda error: isinstance(error, StoreDamaged))
            for mirror in failed:
                self.lose(mirror, _cause_of_job(mirror, errors[mirror]))

    def read_applied(self) -> dict[Mirror, tuple[int, int]]:
        """The index and term with which the rows of each current mirror end. Loses or raises as `judge` does."""
        values: dict[Mirror, tuple[int, int]] = {}
        errors: dict[Mirror, Exception] = {}
        for mirror in self.current:
            try:
                values[mirror] = applied(mirror.store.reader())
            except (OSError, Unavailable, RowDamaged) as error:
                errors[mirror] = error
        self.judge(errors)
        return values

    def keep_only(self, kept: Mirror, why: Message, *, is_installing: bool = False) -> None:
        """Lose all other mirrors, and record that. Blocking. Raises Unavailable: `kept` itself is lost."""
        with self.journal_lock:
            with self._lock:
                _refuse_lost(kept)
                self.is_installing = is_installing
                for mirror in (*self.current, self.joining):
                    if mirror is not None and mirror is not kept:
                        self.lose(mirror, why)
            self.record_losses()

    def begin_joining(self, mirror: Mirror) -> None:
        """Raises Unavailable."""
        with self._lock:
            if self.is_installing:
                raise Unavailable(Message("metadata_disks.installing"))
            self.joining = mirror

    def follow(self, mirror: Mirror) -> None:
        """Give the joining mirror every batch from now on. Raises Unavailable."""
        with self._lock:
            _refuse_lost(mirror)
            self.written = (*self.written, mirror)

    def admit(self, mirror: Mirror) -> None:
        """Make the joining mirror a current one, and record that. The journal's lock is held. Raises Unavailable."""
        self.record_losses()
        with self._lock:
            _refuse_lost(mirror)
            places = (*(each.place for each in self.current), mirror.place)
        try:
            self._record(places, {})
        except BaseException:
            # Some disks may have the new list.
            self.unrecorded[mirror.place] = Message("metadata_disks.lost-unlistable")
            raise
        with self._lock:
            if mirror.loss:
                self.unrecorded[mirror.place] = mirror.loss
            _refuse_lost(mirror)
            self.current, self.joining = (*self.current, mirror), None

    def record_losses(self) -> None:
        """Blocking. The journal's lock is held."""
        while self.unrecorded:
            with self._lock:
                places, lost = tuple(mirror.place for mirror in self.current), dict(self.unrecorded)
            self._record(places, lost)
            for place in lost:
                del self.unrecorded[place]

    def each(
        self, mirrors: Sequence[Mirror], job: Callable[[Mirror], T], seconds: float, *, is_frequent: bool = False
    ) -> tuple[dict[Mirror, T], dict[Mirror, Exception]]:
        """Run `job` for these mirrors at once; return what it returned and what it raised. Blocking.

        A job counts as failed when it takes `seconds` longer than one that succeeded, or its mirror is lost meanwhile.
        The time in which its disk spins up does not count.
        """
        results, spindles = Results[Mirror, T](len(mirrors)), dict[Mirror, Spindle]()
        for mirror in mirrors:
            mirror.jobs.append(None)
            if is_frequent and mirror.worker is None:
                mirror.worker = Worker()
            start = mirror.worker.submit if is_frequent and mirror.worker is not None else in_background
            folder = mirror.place.journal.parent if is_frequent else mirror.place.registry_disk
            spindles[mirror] = self.spindles.of(folder)
            start(partial(results.run, mirror, lambda each: spindles[each].call(lambda: _counted(job, each))))

        def is_late() -> bool:
            has_other = any(mirror in results.values or mirror not in mirrors for mirror in self.current)
            return has_other and not any(results.is_open(each) and spindles[each].spin_up_seconds() for each in mirrors)

        results.wait(lambda: any(results.is_open(mirror) and not mirror.loss for mirror in mirrors), is_late, seconds)
        values, errors = dict(results.values), dict(results.errors)
        for mirror in mirrors:
            if mirror not in values and mirror not in errors:
                why = mirror.loss or Message("metadata_disks.lost-hung", seconds=seconds)
                errors[mirror] = _Abandoned(why, mirror.place.journal)
        return values, errors

    def on(self, mirror: Mirror, job: Callable[[], T], seconds: float = math.inf) -> T:
        """Run a job that needs the disk of one mirror. Blocking. Raises its error, or OSError as `each` reports it."""
        if self.current == (mirror,) and self.joining is None:
            return _counted(lambda _: job(), _begun(mirror))
        values, errors = self.each((mirror,), lambda _: job(), seconds)
        if errors:
            raise errors.pop(mirror)
        return values[mirror]


class _Abandoned(OSError):
    """A job has not ended in time, or its mirror was lost meanwhile."""

    def __init__(self, why: Message, journal: Path) -> None:
        super().__init__(errno.ETIMEDOUT, str(why), str(journal))
        self.why: Final = why.received_as(str(self))


def cause_of(error: Exception) -> Message:
    """The record of an error for which a mirror is lost."""
    return error.why if isinstance(error, _Abandoned) else own_message_of(error)


def _cause_of_job(mirror: Mirror, error: Exception) -> Message:
    """A journal explains its errors as the end of the node, which the loss of one mirror is not."""
    if isinstance(error, OSError) and isinstance(error.__cause__, OSError):
        return Message("metadata_disks.unwritten", path=mirror.place.journal, why=str(error.__cause__.strerror))
    return cause_of(error)


def _begun(mirror: Mirror) -> Mirror:
    mirror.jobs.append(None)
    return mirror


def _counted(job: Callable[[Mirror], T], mirror: Mirror) -> T:
    try:
        _refuse_lost(mirror)
        return job(mirror)
    finally:
        mirror.jobs.pop()


def _refuse_lost(mirror: Mirror) -> None:
    if mirror.loss:
        raise Unavailable(mirror.loss)
