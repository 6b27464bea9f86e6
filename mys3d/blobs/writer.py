"""Write blobs to several disks at once.        Floor: blobs (driver). Called by: blobs.store, blobs.balance.

Law: a write ends well only when, at that moment, each blob is on as many disks in service as are wanted then. A disk
that refuses, fails or stalls is replaced by the next. A blob that a request leaves with fewer copies is reported.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Final

import trio

from mys3d import limits
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.index import Place
from mys3d.blobs.lineup import Lineup
from mys3d.blobs.record import record_bytes
from mys3d.blobs.rendezvous import choose, disks_count
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.storage import NewBlob
from mys3d.errors import Damaged, Unavailable, own_message_of
from mys3d.messages import Message, clauses
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch


@dataclass(slots=True)
class Job:
    """One blob on its way to its disks."""

    blob: NewBlob
    done: list[BlobDirectory]  # that have a copy which counts
    disks_min: int = 1
    targets: Sequence[BlobDirectory] | None = None  # None: as a put chooses them
    running: list[BlobDirectory] = field(default_factory=list)
    refused: list[BlobDirectory] = field(default_factory=list)


class Writes:
    """What one call has begun on several disks."""

    def __init__(self) -> None:
        self.errors: Final[list[BaseException]] = []
        self.running_count = 0
        self.is_eager = False  # True: some may never end, so the caller is woken by each that does
        self.ended: Final = trio.lowlevel.ParkingLot()
        self._leaving: Final[list[Callable[[], None]]] = []

    def begin(self, directory: BlobDirectory, jobs: Sequence[Job]) -> None:
        self.running_count += 1
        try:
            self._leaving.append(directory.begin([job.blob for job in jobs], partial(self._end, directory, jobs)))
        except Unavailable as error:
            self._end(directory, jobs, error)

    def _end(self, directory: BlobDirectory, jobs: Sequence[Job], error: BaseException | None) -> None:
        self.running_count -= 1
        for job in jobs:
            job.running.remove(directory)
            (job.done if error is None else job.refused).append(directory)
        if error is not None:
            self.errors.append(error)
        if error is not None or self.is_eager or not self.running_count:
            self.ended.unpark()

    def leave(self) -> None:
        for leave in self._leaving if self.running_count else ():
            leave()
        self._leaving.clear()  # they refer to this object, and the cycle would keep the buffers of the blobs


class Writer:
    """The writes of one store, and the blobs that someone is working on."""

    def __init__(self, directories: BlobDirectories) -> None:
        self.busy: Final[dict[Digest, int]] = {}  # no one else forgets or drops a copy of these
        self.on_unfinished: Final[list[Callable[[Digest], None]]] = []
        self._directories: Final = directories
        self._observers: Final[list[set[Digest]]] = []

    def wanted(self, disks_min: int = 1) -> int:
        """On how many disks a blob has to be now."""
        lineup = self._directories.lineup()
        return lineup.copies_count if disks_min == 1 else max(lineup.copies_count, min(disks_min, lineup.disks_count))

    def patience_seconds(self) -> float:
        """How long a read waits for one disk before it tries another."""
        return limits.disk_stalled_seconds if self._directories.lineup().copies_count > 1 else math.inf

    @contextmanager
    def reserving(self, digests: Sequence[Digest]) -> Iterator[None]:
        self._reserve(digests, 1)
        try:
            yield
        finally:
            self._reserve(digests, -1)

    def _reserve(self, digests: Sequence[Digest], change: int) -> None:
        for digest in digests:
            if count := self.busy.pop(digest, 0) + change:
                self.busy[digest] = count

    @contextmanager
    def requesting(self, digests: Sequence[Digest]) -> Iterator[None]:
        """Reserve blobs for a request. Comparisons may leave them out meanwhile, so this reports lacking copies."""
        suspicions_count, has_failed = self._directories.suspicions_count, True
        self.note_change(digests)
        self._reserve(digests, 1)
        try:
            yield
            has_failed = False
        finally:
            self._reserve(digests, -1)
            if (has_failed or suspicions_count != self._directories.suspicions_count) and self.wanted() > 1:
                for digest in filter(self.may_lack_copies, digests):
                    if has_failed:
                        for listener in self.on_unfinished:
                            listener(digest)
                    else:
                        self._directories.suspect(partition_of(digest), limits.disk_copies_max)

    def may_lack_copies(self, digest: Digest) -> bool:
        count = disks_count(list(self.places(digest)))
        return count < self.wanted() and (count > 0 or self.is_writing(digest))

    @contextmanager
    def observing(self) -> Iterator[set[Digest]]:
        """Collect the blobs that requests may change during the block."""
        changed = set(self.busy)
        self._observers.append(changed)
        try:
            yield changed
        finally:
            self._observers[:] = [each for each in self._observers if each is not changed]

    def note_change(self, digests: Sequence[Digest]) -> None:
        for changed in self._observers:
            changed.update(digests)

    def is_writing(self, digest: Digest) -> bool:
        return any(directory.offline is None and directory.is_writing(digest) for directory in self._directories.each)

    def places(self, digest: Digest) -> dict[BlobDirectory, Place]:
        """The directories in service that hold a blob."""
        return {each: place for each in self._directories.each if (place := each.lookups.find(digest)) is not None}

    async def verified(self, digest: Digest, holders: Sequence[BlobDirectory], disks_min: int) -> list[BlobDirectory]:
        """As many of `holders` as are wanted, on different disks in service, whose copy is known to be right."""
        found: dict[str, BlobDirectory] = {}
        for directory in sorted(holders, key=BlobDirectory.is_stalled):
            is_needed = len(found) < self.wanted(disks_min) and directory.disk not in found
            if is_needed and await directory.reads.is_sound(digest, self.patience_seconds()):
                found[directory.disk] = directory
        return _serving(list(found.values()))

    async def read(self, digest: Digest, holders: Sequence[BlobDirectory]) -> NewBlob | None:
        """A held blob, to be written elsewhere with the newest touch of its rows. None: no good copy is left.

        Raises Unavailable if a copy is left that cannot be read now.
        """
        refusal: Unavailable | None = None
        for directory in sorted(holders, key=BlobDirectory.is_stalled):
            try:
                data = await directory.reads.read(digest, 0, limits.blob_bytes_max)
            except Damaged:  # it is quarantined and reported
                continue
            except Unavailable as error:
                refusal = error
                continue
            if data is not None:
                touch = max((place.touch for place in self.places(digest).values()), default=0)
                return NewBlob(digest, (data,), len(data), touch)
        if refusal is not None:
            raise refusal
        return None

    def check_room(self, jobs: Sequence[Job]) -> None:
        """Raise Unavailable before anything is written, if too few disks have room for all copies."""
        count = self.wanted(max(job.disks_min for job in jobs))
        if count == 1:
            return
        size = sum(record_bytes(job.blob.length) for job in jobs)
        takers = sorted(self._directories.lineup().takers(count), key=lambda directory: directory.is_hard_disk)
        roomy = choose(takers, count, lambda directory: directory.has_room(size, count))
        for job in jobs if disks_count(roomy) < count else ():
            found = disks_count([*job.done, *roomy])
            if found < self.wanted(job.disks_min):  # asking for its space may have taken a directory offline
                raise Unavailable(Message("blobs.too-few-disks", count=count, found=found))

    async def write(self, jobs: Sequence[Job]) -> None:
        """Make the lacking copies. Raises Unavailable: some may have been made."""
        if len(self._directories.each) == 1 and (alone := self._directories.each[0]).offline is None:
            pending = self.unfinished(jobs)
            self._touch_joined(alone, pending)
            await alone.write(*[job.blob for job in pending])
            for job in pending:
                job.done.append(alone)
            if self._directories.lineup().serving == (alone,):
                return
        await self._write_to_several(jobs)
        for job in jobs:
            if len(job.done) + len(job.running) > self._directories.copies_count or any(d.is_leaving for d in job.done):
                self._directories.suspect(partition_of(job.blob.digest), 0)

    async def _write_to_several(self, jobs: Sequence[Job]) -> None:
        writes = Writes()
        try:
            while pending := self.unfinished(jobs):
                errors_count, lineup = len(writes.errors), self._directories.lineup()
                for directory, share in self._shares(pending).items():
                    self._touch_joined(directory, share)
                    writes.begin(directory, share)
                if len(writes.errors) > errors_count:  # refused at once
                    continue
                if not any(directory.offline is None for job in pending for directory in job.running):
                    if self._directories.lineup() is not lineup:  # a disk that was counted on has just failed
                        continue
                    whys = [own_message_of(error) for error in writes.errors]
                    whys += filter(None, (directory.offline for directory in self._directories.each))
                    raise Unavailable(clauses(whys) if whys else Message("blobs.none-in-service"))
                with trio.move_on_after(limits.disk_stalled_look_seconds):
                    await writes.ended.park()
                writes.is_eager = True
                for error in writes.errors:
                    if not isinstance(error, Unavailable):
                        raise error
        finally:
            writes.leave()

    def unfinished(self, jobs: Sequence[Job]) -> list[Job]:
        return [job for job in jobs if not job.done or disks_count(_serving(job.done)) < self.wanted(job.disks_min)]

    def _shares(self, jobs: Sequence[Job]) -> dict[BlobDirectory, list[Job]]:
        """The writes to begin now. One that has stalled is not counted on, but goes on."""
        lineup = self._directories.lineup()
        stalled = [directory for directory in lineup.serving if directory.is_stalled()]
        if len(jobs) == 1 and not stalled and (directories := self._first_choice(jobs[0], lineup)):
            jobs[0].running += directories
            return {directory: [jobs[0]] for directory in directories}
        counts = {disks_min: self.wanted(disks_min) for disks_min in {job.disks_min for job in jobs}}
        takers = {disks_min: lineup.takers(count) for disks_min, count in counts.items()}
        shares: dict[BlobDirectory, list[Job]] = {}
        for job in jobs:
            count, allowed = counts[job.disks_min], takers[job.disks_min] if job.targets is None else job.targets
            order = [each for each in lineup.writing_order(job.blob.digest, job.blob.length) if each in allowed]
            if job.done or job.running or job.refused:
                covered = {d.disk for d in _serving([*job.done, *(d for d in job.running if d not in stalled)])}
                order = [d for d in order if d.disk not in covered and d not in (*job.running, *job.refused)]
                count -= len(covered)
            for directory in choose(order, count, lambda each: each not in stalled, stalled.__contains__):
                job.running.append(directory)
                shares.setdefault(directory, []).append(job)
        return shares

    def _first_choice(self, job: Job, lineup: Lineup) -> list[BlobDirectory]:
        """A shortcut for the usual put, whose first disks all take it. Empty: this is not one."""
        if job.done or job.running or job.refused or job.targets is not None:
            return []
        first = lineup.writing_order(job.blob.digest, job.blob.length)[: self.wanted(job.disks_min)]
        return first if disks_count([each for each in first if not each.is_leaving]) == len(first) else []

    def _touch_joined(self, directory: BlobDirectory, jobs: Sequence[Job]) -> None:
        for job in jobs:
            if directory.is_writing(job.blob.digest):  # the row being written has the touch of another put
                self._directories.touches.touch(job.blob.digest, GcEpoch(job.blob.touch))


def _serving(directories: Sequence[BlobDirectory]) -> list[BlobDirectory]:
    return [directory for directory in directories if directory.offline is None]
