"""The shards in this node's directories.        Floor: blobs (driver of ports.shards.Shards). Called by: blobs.store.

A shard is a record like any other, under a longer key, in the directory that the caller names. Nothing here moves one.
Invariant: what `put` and `have` confirm is held, in service and touched when they return, and is not forgotten while
they run. No call waits for a disk that has not answered for `limits.disk_hung_seconds`.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable, Iterator, Mapping, Sequence, Set
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final, TypeVar

import trio

from mys3d import limits
from mys3d.blobs import index_ranges, record
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.index import QUARANTINED, Index, IndexLost, Place
from mys3d.blobs.joining import Joiner
from mys3d.blobs.locations import first_record, planned_data_shards, read_first
from mys3d.blobs.record import Key, data_shard_keys, shard_key
from mys3d.blobs.serving.directory import BlobDirectory, load_everywhere
from mys3d.blobs.serving.reads import Record
from mys3d.blobs.storage import NewBlob
from mys3d.blobs.together import read_together
from mys3d.blobs.writer import Job, Writes
from mys3d.errors import Damaged, Unavailable, own_message_of
from mys3d.messages import Message, clauses
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import DIGEST_BYTES, HIGHEST, LOWEST, Digest
from mys3d.model.names import GcEpoch, Partition
from mys3d.model.shards import DirectoryId, Fingerprinted, FoundShard, Shard, ShardAt, Slots
from mys3d.ports import Bytes
from mys3d.ports.shards import Placed, ReadTogether, ShardNumbers, StoredShard

T = TypeVar("T")
_Keys = Mapping[BlobDirectory, Collection[Key]]


class StoreShards:
    """The shards of a `BlobStore`."""

    def __init__(self, directories: BlobDirectories) -> None:
        self._directories: Final = directories
        self._touches: Final = directories.shard_touches
        self._joiner: Final = Joiner()
        self._busy: Final[dict[object, _Keys]] = {}  # what each running call counts on
        self._watched: Final[dict[object, set[ShardAt]]] = {}

    async def put(self, shards: Sequence[Placed], touch: GcEpoch) -> None:
        """A directory that refuses does not keep the others from getting their shards."""
        given: dict[DirectoryId, dict[Key, Shard]] = {}
        for name, shard in shards:
            _check(shard)
            given.setdefault(name, {})[shard_key(shard.digest, shard.number)] = shard
        self._note_request((ShardAt(shard.digest, shard.number, name) for name, shard in shards), touch)
        serving = await self._load(given)
        refusals = [Message("blobs.not-serving", id=name) for name in given if name not in serving]
        wanted = {serving[name]: own for name, own in given.items() if name in serving}
        with self._reserving(wanted):
            is_new = not any(any(map(directory.lookups.row_of, own)) for directory, own in wanted.items())
            held = {} if is_new else await self._confirm(wanted, touch)
            shares = {
                directory: [Job(blob, [], running=[directory]) for blob in self._new(directory, lacking, touch, is_new)]
                for directory, own in wanted.items()
                if (lacking := {key: shard for key, shard in own.items() if key not in held.get(directory, ())})
            }
            refusals += await _write(shares)
        lost = [directory.folder for directory, keys in held.items() if None in map(directory.lookups.find, keys)]
        refusals += [Message("blobs.shard-lost", path=folder) for folder in lost]
        refusals += [directory.offline for directory in shares if directory.offline is not None]
        if refusals:
            raise Unavailable(clauses(refusals))

    def _new(
        self, directory: BlobDirectory, shards: Mapping[Key, Shard], touch: GcEpoch, has_no_rows: bool
    ) -> list[NewBlob]:
        """Each row keeps the touch of one that it replaces."""
        blobs, writing = [], directory.writing()
        for key, shard in shards.items():
            if key in writing:  # the row being written has the touch of another put
                self._touches.touch(key + directory.id, touch)
            before = None if has_no_rows else directory.lookups.row_of(key)
            newest, flags = touch if before is None else max(touch, before.touch), record.SHARD + shard.number
            blobs.append(NewBlob(shard.digest, (shard.data,), len(shard.data), newest, flags, shard.pieces))
        return blobs

    async def have(self, shards: Sequence[ShardAt], touch: GcEpoch) -> tuple[bool, ...]:
        self._note_request(shards, touch)
        asked = _by_directory(shards)
        serving = await self._load(asked)
        known = {serving[name]: own for name, own in asked.items() if name in serving}
        with self._reserving(known):
            held = await self._confirm(known, touch)
        confirmed = {known[directory][key] for directory, keys in held.items() for key in keys}
        return tuple(map(confirmed.__contains__, shards))

    async def _load(self, keys: Mapping[DirectoryId, Collection[Key]]) -> dict[DirectoryId, BlobDirectory]:
        """Return the directories in service, once looking up these shards needs no sleeping disk."""
        await trio.lowlevel.checkpoint()
        for name, directory in self._serving().items():
            if name in keys:
                await load_everywhere([directory], list(keys[name]))
        return self._serving()

    async def _confirm(self, asked: _Keys, touch: GcEpoch) -> dict[BlobDirectory, set[Key]]:
        """Return those that are held and verified, and touch them. The directories are read in parallel."""
        shares = {directory: share for directory, keys in asked.items() if (share := _held(directory, keys))}
        if not shares:
            return {}
        sound: dict[BlobDirectory, list[Key]] = {}
        async with trio.open_nursery() as nursery:
            for directory, share in shares.items():
                nursery.start_soon(_verify, directory, share, sound)
        held = {directory: _held(directory, keys) for directory, keys in sound.items()}
        for directory, records in held.items():
            for place, key in records:
                if touch > place.touch or directory.is_writing(key):
                    self._touches.touch(key + directory.id, touch)
        return {directory: {key for _, key in records} for directory, records in held.items()}

    async def read(self, digest: Digest, number: int, start: int, stop: int) -> Bytes | None:
        return await self._read(digest, number, lambda each, key, seconds: each.reads.read(key, start, stop, seconds))

    async def read_whole(self, digest: Digest, number: int) -> Shard | None:
        return await self._read(digest, number, lambda each, key, seconds: each.reads.read_shard(key, seconds))

    async def join(self, digest: Digest, room: memoryview, slots: Slots = ()) -> bool:
        """The disks are read in parallel."""
        self._directories.requests_count += 1
        directories = [directory for directory in self._directories.each if not directory.is_stalled()]
        if (records := planned_data_shards(directories, digest, slots)) is None:
            keys = data_shard_keys(digest)
            await load_everywhere(self._directories.each, keys)
            directories = [directory for directory in self._directories.each if not directory.is_stalled()]
            records = list(filter(None, (first_record(directories, key) for key in keys)))
        return await self._joiner.join(digest, room, [(directory.reads, place) for directory, place in records])

    async def read_all(self, wanted: Sequence[tuple[Digest, int]]) -> dict[tuple[Digest, int], Bytes]:
        """The disks are read in parallel, and one that stalls is left out: other shards may do as well."""
        self._directories.requests_count += 1
        names = {shard_key(digest, number): (digest, number) for digest, number in wanted}
        directories = [directory for directory in self._directories.each if not directory.is_stalled()]
        await load_everywhere(directories, list(names))
        shares, left = dict[BlobDirectory, list[Record]](), dict.fromkeys(names)
        for directory in directories:
            if share := _held(directory, left):
                shares[directory] = share
                for _, key in share:
                    del left[key]
        found: dict[tuple[Digest, int], Bytes] = {}

        async def read(directory: BlobDirectory) -> None:
            is_resting = directory.threads.spindle.is_resting(limits.lookup_pause_seconds)
            seconds = directory.threads.patience_seconds() if is_resting else limits.disk_stalled_seconds
            records = await directory.reads.read_all(shares[directory], seconds, keeps_bytes=True)
            found.update((names[key], data) for key, data in records.items())

        async with trio.open_nursery() as nursery:
            for directory in shares:
                nursery.start_soon(read, directory)
        return found

    async def _read(
        self, digest: Digest, number: int, read: Callable[[BlobDirectory, Key, float], Awaitable[T | None]]
    ) -> T | None:
        self._directories.requests_count += 1
        if not 0 <= number < limits.shard_numbers_count:
            return None
        key = shard_key(digest, number)
        await load_everywhere(self._directories.each, [key])
        return await read_first(self._directories, key, _attempts(self._directories.each, key), read)

    async def find(self, digests: Sequence[Digest], *, examines: bool = False) -> tuple[FoundShard, ...]:
        await trio.lowlevel.checkpoint()
        found: list[FoundShard] = []
        for directory in self._directories.each:
            for key, place in await directory.lookups.shards_of(digests):
                if (state := await _state_of(directory, key, place, examines=examines)) is not None:
                    found.append(FoundShard(directory.shard_at(key), state, str(directory.folder)))
        order = {digest: position for position, digest in enumerate(digests)}
        return tuple(sorted(found, key=lambda each: (order[each.at.digest], each.at.number, each.at.directory)))

    async def fingerprints(self, digest: Digest) -> tuple[Fingerprinted, ...]:
        """A directory that is out of service and cannot be read is left out: it serves nothing."""
        await trio.lowlevel.checkpoint()
        records = []
        for directory in self._directories.each:
            try:
                for key, _ in await directory.lookups.shards_of([digest]):
                    found = await directory.reads.fingerprint(key, directory.threads.patience_seconds())
                    if found is not None:
                        records.append(Fingerprinted(directory.shard_at(key), found[1]))
            except Unavailable as error:
                if directory.offline is None or isinstance(error, IndexLost):
                    raise
        return tuple(records)

    async def read_together(self, joined: Sequence[BlobRef], fingerprinted: Sequence[Digest] = ()) -> ReadTogether:
        self._directories.requests_count += 1
        return await read_together(self._directories.each, joined, fingerprinted)

    async def quarantine(self, wrong: Fingerprinted) -> None:
        await trio.lowlevel.checkpoint()
        if (found := _record_at(wrong.at, {directory.name: directory for directory in self._directories.each})) is None:
            return
        directory, key = found
        await directory.quarantine_wrong(key, wrong.fingerprint, directory.threads.patience_seconds())

    def holds(self, at: ShardAt) -> bool:
        found = _record_at(at, self._serving())
        return found is not None and found[0].lookups.find(found[1]) is not None

    def records_of(self, *digests: Digest) -> list[StoredShard]:
        return self._records(lambda index: index_ranges.shards_of(index, digests))

    def stored(
        self, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST, only: DirectoryId | None = None
    ) -> list[StoredShard]:
        return self._records(lambda index: index_ranges.stored_shards(index, partition, first, last), only)

    def numbers(
        self,
        partition: Partition,
        first: Digest = LOWEST,
        last: Digest = HIGHEST,
        only: DirectoryId | None = None,
        *,
        is_held: bool = False,
    ) -> dict[DirectoryId, ShardNumbers]:
        read = partial(index_ranges.shard_numbers, partition=partition, first=first, last=last, is_held=is_held)
        return {directory.name: found for directory, found in self._from_indexes(read, only) if found}

    def _records(
        self, rows_of: Callable[[Index], list[tuple[Key, Place]]], only: DirectoryId | None = None
    ) -> list[StoredShard]:
        found = (
            StoredShard(directory.shard_at(key), row.length, not row.flags & QUARANTINED)
            for directory, rows in self._from_indexes(rows_of, only)
            for key, row in rows
        )
        return sorted(found, key=lambda each: (each.at.digest, each.at.number, each.at.directory))

    def _from_indexes(self, read: Callable[[Index], T], only: DirectoryId | None) -> list[tuple[BlobDirectory, T]]:
        """Of the directories in service. One whose index breaks goes out of service, and is left out."""
        found = []
        for directory in self._directories.each:
            if only in (None, directory.name) and directory.offline is None:
                with suppress(IndexLost):
                    found.append((directory, read(directory.index)))
        return found

    def forget(self, shards: Sequence[ShardAt], touch_max: GcEpoch) -> list[ShardAt]:
        """Each record is judged by its own touch. Those of one directory leave its index in one batch."""
        if not self._touches.remembers(GcEpoch(touch_max + 1)):  # the caller's registry lags behind others
            return []
        serving, forgotten = self._serving(), list[ShardAt]()
        for name, own in _by_directory(shards).items():
            if name in serving and (unused := [key for key in own if self._is_unused(serving[name], key, touch_max)]):
                forgotten += (own[key] for key in serving[name].forget(*unused))
        return forgotten

    def _is_unused(self, directory: BlobDirectory, key: Key, touch_max: GcEpoch) -> bool:
        if directory.is_writing(key) or any(key in keys.get(directory, ()) for keys in self._busy.values()):
            return False
        place = directory.lookups.row_of(key)
        return place is not None and self._touch_of(directory, key, place) <= touch_max

    def touched(self, at: ShardAt) -> GcEpoch:
        found = _record_at(at, self._serving())
        return GcEpoch(0) if found is None else self._touch_of(*found, found[0].lookups.row_of(found[1]))

    def _touch_of(self, directory: BlobDirectory, key: Key, place: Place | None) -> GcEpoch:
        return max(GcEpoch(0 if place is None else place.touch), self._touches.epoch_of(key + directory.id))

    @contextmanager
    def watching(self, shards: Sequence[ShardAt]) -> Iterator[Set[ShardAt]]:
        key = object()
        self._watched[key] = set(shards)
        try:
            yield self._watched[key]
        finally:
            del self._watched[key]

    def subscribe_losses(self, listener: Callable[[Digest | None], None]) -> None:
        self._directories.on_shard_losses.append(listener)

    def _serving(self) -> dict[DirectoryId, BlobDirectory]:
        return {directory.name: directory for directory in self._directories.each if directory.offline is None}

    def _note_request(self, shards: Iterable[ShardAt], touch: GcEpoch) -> None:
        self._directories.note_request(touch)
        asked = list(shards) if self._watched else ()
        for unused in self._watched.values():
            unused.difference_update(asked)

    @contextmanager
    def _reserving(self, keys: _Keys) -> Iterator[None]:
        call = object()
        self._busy[call] = keys
        try:
            yield
        finally:
            del self._busy[call]


def _attempts(directories: Sequence[BlobDirectory], key: Key) -> list[tuple[BlobDirectory, float]]:
    """Where to read, and for how long. Of several holders, each gets a short turn first."""
    answering = (each for each in directories if each.offline is None or not each.lookups.may_wait([key]))
    holders = [directory for directory in answering if directory.lookups.row_of(key) is not None]
    holders.sort(key=lambda directory: (directory.offline is not None, directory.is_stalled()))
    short = [(directory, limits.disk_stalled_seconds) for directory in holders] if len(holders) > 1 else []
    return short + [(directory, directory.threads.patience_seconds()) for directory in holders]


def _check(shard: Shard) -> None:
    """Raise Unavailable for what no record can hold: it may come from another node."""
    length, piece = len(shard.data), limits.sub_digest_bytes
    is_named = len(shard.digest) == DIGEST_BYTES and 0 <= shard.number < limits.shard_numbers_count
    has_pieces = list(map(len, shard.pieces)) == [DIGEST_BYTES] * -(-length // piece)
    if not (is_named and has_pieces and piece < length <= limits.blob_bytes_max):
        found = f"number {shard.number} with {length} bytes and {len(shard.pieces)} digests"
        raise Unavailable(f"expected a shard of more than 64 KiB with a digest for each piece, found {found}")


def _is_possible(at: ShardAt) -> bool:
    return len(at.digest) == DIGEST_BYTES and 0 <= at.number < limits.shard_numbers_count


def _record_at(at: ShardAt, serving: dict[DirectoryId, BlobDirectory]) -> tuple[BlobDirectory, Key] | None:
    """None: no such record can be held here."""
    if at.directory not in serving or not _is_possible(at):
        return None
    return serving[at.directory], shard_key(at.digest, at.number)


def _by_directory(shards: Iterable[ShardAt]) -> dict[DirectoryId, dict[Key, ShardAt]]:
    found: dict[DirectoryId, dict[Key, ShardAt]] = {}
    for at in filter(_is_possible, shards):
        found.setdefault(at.directory, {})[shard_key(at.digest, at.number)] = at
    return found


def _held(directory: BlobDirectory, keys: Iterable[Key]) -> list[Record]:
    return [(place, key) for key, place in directory.lookups.find_all(list(keys)).items()]


async def _verify(directory: BlobDirectory, records: Sequence[Record], sound: dict[BlobDirectory, list[Key]]) -> None:
    """Add those that were verified within 24 hours, or are verified now."""
    threads, reads, failed = directory.threads, directory.reads, set[Key]()
    unverified = reads.unverified(records)
    for start in range(0, len(unverified), limits.shard_reads_at_once_max):
        some = unverified[start : start + limits.shard_reads_at_once_max]
        good = {} if threads.is_hung() else await reads.read_all(some, threads.patience_seconds(), keeps_bytes=False)
        for key in (key for _, key in some if key not in good):
            await trio.lowlevel.checkpoint()  # cached shards are verified without yielding
            if threads.is_hung() or not await reads.is_sound(key, threads.patience_seconds()):
                failed.add(key)
    if not threads.is_hung() and directory.monitor.is_present():
        sound[directory] = [key for _, key in records if key not in failed]


async def _write(shares: dict[BlobDirectory, list[Job]]) -> list[Message]:
    """Write to all directories at once. Return why some have not taken their shards."""
    writes, refusals = Writes(), list[Message]()
    try:
        for directory, jobs in shares.items():
            size = sum(record.record_bytes(job.blob.length) for job in jobs)
            if directory.threads.is_hung():
                refusals.append(_no_answer(directory))
            elif not directory.has_room(size, len(shares)):
                refusals.append(directory.offline or Message("blobs.full", path=directory.folder))
            else:
                writes.begin(directory, jobs)
                continue
            jobs[0].running.clear()
        while any(
            jobs[0].running and directory.offline is None and not directory.threads.is_hung()
            for directory, jobs in shares.items()
        ):
            with trio.move_on_after(limits.disk_stalled_look_seconds):
                await writes.ended.park()
            writes.is_eager = True
    finally:
        writes.leave()
    for error in writes.errors:
        if not isinstance(error, Unavailable):
            raise error
    silent = [_no_answer(directory) for directory, jobs in shares.items() if jobs[0].running]
    return [*refusals, *map(own_message_of, writes.errors), *silent]


def _no_answer(directory: BlobDirectory) -> Message:
    return directory.offline or Message("blobs.not-responding", path=directory.folder)


async def _state_of(directory: BlobDirectory, key: Key, place: Place, *, examines: bool) -> CopyState | None:
    """None: the record was forgotten meanwhile."""
    if place.flags & QUARANTINED:
        return CopyState.DAMAGED
    try:
        is_held = not examines or await directory.reads.examine(key, directory.threads.patience_seconds())
    except Damaged:
        return CopyState.DAMAGED
    except Unavailable:
        return CopyState.UNREADABLE
    if directory.offline is not None:
        return CopyState.UNREADABLE
    return CopyState.GOOD if is_held else None
