"""Compare the disks of a node, and copy, move and drop copies.        Floor: blobs (driver). Called by: blobs.disks.

Law: a copy is dropped only in a step without an await in which the wanted number of others are held, verified, on
different disks and not leaving. Its touch is kept. Blobs move for balance only while every directory is in service.
With too few disks no copy is surplus: directories may only seem to share a disk.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

import msgspec
import trio

from mys3d import limits
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.lineup import Lineup
from mys3d.blobs.record import digest_in, is_shard, record_bytes
from mys3d.blobs.rendezvous import choose, disks_count, edges_of
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.writer import Job, Writer
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, partition_of
from mys3d.model.names import GcEpoch, Partition
from mys3d.ports import Misplaced
from mys3d.ports.disks import IsReferenced

Rows = list[tuple[BlobRef, bool]]  # of one directory; False: the record is damaged


class _Room(msgspec.Struct, frozen=True):
    """Where copies may go at one moment. May be used by any thread."""

    lineup: Lineup
    roomy: Sequence[BlobDirectory]  # that take a copy which has no other place
    ample: Sequence[BlobDirectory]  # that also take one for balance
    lacks_disks: bool

    def keepers(self, blob: BlobRef, holders: Sequence[BlobDirectory], count: int) -> list[BlobDirectory]:
        """Up to `count` directories that should hold a blob. No copy moves within its disk."""
        staying = [directory for directory in self.lineup.order(blob.digest, blob.length) if not directory.is_leaving]
        held = {directory.disk: directory for directory in reversed(staying) if directory in holders}
        order = [held.get(directory.disk, directory) for directory in staying]
        return choose(order, count, lambda each: each in holders or each in self.ample, self.roomy.__contains__)


class Balance:
    """As `compare`, `copy` and `tidy` of ports.Disks. One call at a time."""

    def __init__(self, directories: BlobDirectories, writer: Writer) -> None:
        self._directories: Final = directories
        self._writer: Final = writer

    async def compare(self, partitions: Sequence[Partition], is_referenced: IsReferenced) -> list[Misplaced]:
        await self._wait_for_abandoned_writes(frozenset(partitions))
        room, edges = self._room(), [edges_of(partition) for partition in partitions]
        with self._writer.observing() as changed:
            rows = {directory: await directory.lookups.rows_of(edges) for directory in room.lineup.serving}
        found = await trio.to_thread.run_sync(_misplaced, room, rows)

        def is_left_to_put(digest: Digest) -> bool:
            return digest in changed and not (is_referenced(digest) and self._writer.may_lack_copies(digest))

        return [each for each in found if not (each.lacking_count and is_left_to_put(each.blob.digest))]

    async def compare_blobs(self, blobs: Sequence[BlobRef]) -> list[Misplaced]:
        room, rows = self._room(), dict[BlobDirectory, Rows]()
        for directory in room.lineup.serving:
            held = set(
                await directory.reads.read_in_thread(
                    partial(directory.lookups.find_all, [blob.digest for blob in blobs])
                )
            )
            rows[directory] = [(blob, True) for blob in blobs if blob.digest in held]
        found = {each.blob: each for each in await trio.to_thread.run_sync(_misplaced, room, rows)}
        return [found[blob] for blob in blobs if blob in found]

    async def _wait_for_abandoned_writes(self, partitions: frozenset[Partition]) -> None:
        """The writes of a cancelled put go on, and one of them may be refused."""
        while True:
            serving = self._directories.lineup().serving
            if stalled := [directory for directory in serving if directory.is_stalled()]:
                raise Unavailable(Message("blobs.not-responding", path=stalled[0].folder))
            writing = (digest_in(key) for directory in serving for key in directory.writing() if not is_shard(key))
            if not any(partition_of(digest) in partitions for digest in writing if digest not in self._writer.busy):
                return
            await trio.sleep(limits.disk_idle_look_seconds)

    def _room(self) -> _Room:
        lineup, size = self._directories.lineup(), record_bytes(limits.blob_bytes_max)
        rooms = {directory: directory.room_bytes() - size for directory in lineup.serving}
        is_whole = len(lineup.serving) == len(self._directories.folders)  # else the blobs would soon move back
        ample = [d for d, room in rooms.items() if room >= lineup.kept_free_bytes(d)]
        roomy = [directory for directory, room in rooms.items() if room >= 0]
        return _Room(lineup, roomy, ample if is_whole else (), self._lacks_disks())

    def _lacks_disks(self) -> bool:
        return self._directories.lineup().disks_count < self._directories.copies_count

    async def copy(self, blobs: Sequence[BlobRef]) -> None:
        writer, room = self._writer, self._room()
        takers = [directory for directory in room.lineup.takers(writer.wanted()) if directory in room.roomy]
        jobs: list[Job] = []
        failures: list[Unavailable] = []
        with writer.reserving([blob.digest for blob in blobs]):
            for blob in blobs:
                holders = list(writer.places(blob.digest))
                if not 0 < disks_count(holders) < writer.wanted():
                    continue
                try:
                    if disks_count([*holders, *takers]) == disks_count(holders):
                        raise Unavailable(Message("blobs.no-room-for-copies"))
                    if (data := await writer.read(blob.digest, holders)) is not None:
                        jobs.append(Job(data, list(writer.places(blob.digest))))
                except Unavailable as error:
                    failures.append(error)
            await writer.write(jobs)
        if failures:
            raise failures[0]

    async def tidy(self, blobs: Sequence[BlobRef], touch_max: GcEpoch | None) -> None:
        room = self._room()
        plans: dict[Digest, list[BlobDirectory]] = {}
        jobs: list[Job] = []
        failures: list[Unavailable] = []
        with self._writer.observing() as changed, self._writer.reserving([blob.digest for blob in blobs]):
            for blob in blobs:
                try:
                    plans[blob.digest] = await self._prepare(blob, room, touch_max, jobs)
                except Unavailable as error:
                    failures.append(error)
            try:
                await self._writer.write(jobs)
            except Unavailable as error:
                failures.append(error)
            for digest, keepers in plans.items():
                await trio.lowlevel.checkpoint()
                is_verified = keepers == [directory for directory in keepers if await directory.reads.is_sound(digest)]
                if is_verified and digest not in changed:  # else a put may count on other copies
                    self._drop_others(digest, keepers)
        if failures:
            raise failures[0]

    async def _prepare(
        self, blob: BlobRef, room: _Room, touch_max: GcEpoch | None, jobs: list[Job]
    ) -> list[BlobDirectory]:
        """Return the directories that should hold a blob, and add the job that brings it there. Raises Unavailable."""
        digest = blob.digest
        holders = list(self._writer.places(digest))
        count = self._count_for(digest, touch_max)
        keepers = room.keepers(blob, holders, count) if holders else []
        if holders and len(keepers) < count:
            raise Unavailable(Message("blobs.no-room-to-move", needed=count, count=len(keepers)))
        done = [directory for directory in keepers if await directory.reads.is_sound(digest)]
        if len(done) < len(keepers) and (data := await self._writer.read(digest, [*done, *holders])) is not None:
            jobs.append(Job(data, done, count, keepers))
        return keepers

    def _count_for(self, digest: Digest, touch_max: GcEpoch | None) -> int:
        """On how many disks a blob has to stay."""
        places, touches = self._writer.places(digest), self._directories.touches
        touched = max([touches.epoch_of(digest), *(place.touch for place in places.values())])
        is_old = touch_max is not None and touched <= touch_max and touches.remembers(GcEpoch(touch_max + 1))
        staying_count = disks_count([directory for directory in places if not directory.is_leaving])
        kept_count = max(staying_count, min(disks_count(list(places)), limits.single_machine_disks))
        return self._writer.wanted(1 if is_old else kept_count)

    def _drop_others(self, digest: Digest, keepers: Sequence[BlobDirectory]) -> None:
        places = self._writer.places(digest)
        kept = [directory for directory in keepers if directory in places and not directory.is_leaving]
        if disks_count(kept) < max(len(keepers), self._writer.wanted()) or self._writer.is_writing(digest):
            return
        newest = max(place.touch for place in places.values())
        if any(places[directory].touch < newest for directory in kept):
            self._directories.touches.touch(digest, GcEpoch(newest))
        for directory in self._directories.lineup().serving:
            is_spared = directory in places and not directory.is_leaving and self._lacks_disks()
            if directory not in kept and not is_spared:
                directory.forget(digest)  # also a damaged record


def _misplaced(room: _Room, rows: dict[BlobDirectory, Rows]) -> list[Misplaced]:
    holders: dict[BlobRef, list[BlobDirectory]] = {}
    damaged: set[Digest] = set()
    for directory, own in rows.items():
        for blob, is_held in own:
            if is_held:
                holders.setdefault(blob, []).append(directory)
            else:
                damaged.add(blob.digest)
    found, wanted = list[Misplaced](), room.lineup.copies_count
    for blob, directories in holders.items():
        count = disks_count(directories)
        if count < wanted:
            found.append(Misplaced(blob, count, wanted - count, 0))
            continue
        moving = sum(directory not in directories for directory in room.keepers(blob, directories, wanted))
        moving = max(moving, wanted - disks_count([directory for directory in directories if not directory.is_leaving]))
        has_surplus = len(directories) > wanted and (
            not room.lacks_disks or any(each.is_leaving for each in directories)
        )
        if moving or has_surplus or blob.digest in damaged:
            found.append(Misplaced(blob, count, 0, moving))
    return found
