"""Find and read the records on hard disks in the order in which they lie. Implements `ports.DiskOrder`.

Invariant: a disk reads ahead for one caller at a time, in ascending order and in steps, so that other reads wait for no
more than one step. No bytes come from here unverified, and a disk that stalls is left out.
Source: docs/decisions/0117-hard-disks-are-read-in-order.md.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import trio

from mys3d import limits
from mys3d.blobs import record
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.index import QUARANTINED, Place
from mys3d.blobs.locations import likely
from mys3d.blobs.reader import Reader, Span
from mys3d.blobs.record import Key
from mys3d.blobs.rendezvous import disks_count
from mys3d.blobs.scan import headers
from mys3d.blobs.serving.directory import BlobDirectory, load_everywhere
from mys3d.blobs.verify import live_record
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRange, BlobRef
from mys3d.model.digest import Digest
from mys3d.model.shards import shard_bytes
from mys3d.ports import Bytes
from mys3d.ports.disk_order import Stretch

_Spans = dict[BlobDirectory, list[Span]]


class StoreOrder:
    """The hard disks of a `BlobStore`."""

    def __init__(self, directories: BlobDirectories) -> None:
        self._directories: Final = directories

    @property
    def hard_disks_count(self) -> int:
        return disks_count([each for each in self._directories.each if each.is_hard_disk and each.offline is None])

    async def positions(self, digests: Sequence[Digest]) -> list[Stretch | None]:
        found = await self._first_records(digests)
        numbers = {directory: number for number, directory in enumerate(self._directories.each)}
        records = (found.get(digest) for digest in digests)
        return [None if each is None else Stretch(numbers.get(each[0], 0), *_span_of(each[2])) for each in records]

    async def copies_in(self, stretch: Stretch) -> list[BlobRef]:
        directories = self._directories.each
        if not 0 <= stretch.directory < len(directories) or not _is_usable(directory := directories[stretch.directory]):
            return []
        start = max(stretch.start, record.RECORDS_START)
        span = stretch.volume, start, min(stretch.stop, start + limits.stretch_bytes + 2 * limits.blob_bytes_max)
        await self._read_spans({directory: [span]})
        return await directory.reads.read_in_thread(partial(_copies_in, directory, span))

    async def read_copies(self, blobs: Sequence[BlobRef]) -> dict[BlobRef, Bytes]:
        self._directories.requests_count += 1
        found: dict[BlobRef, Bytes] = {}
        with suppress(Unavailable):  # the caller reads the others in the usual way
            first = await self._first_records([blob.digest for blob in blobs])
            copies = {digest: (directory, place) for digest, (directory, key, place) in first.items() if key == digest}
            await self._read_spans(_by_directory((directory, _span_of(place)) for directory, place in copies.values()))
            for blob in (blob for blob in blobs if blob.digest in copies):
                directory, place = copies[blob.digest]
                with suppress(Damaged):  # it is quarantined and reported
                    data = await directory.reads.read(blob.digest, 0, place.length, limits.disk_stalled_seconds)
                    if data is not None and len(data) == blob.length:
                        found[blob] = data
        return found

    async def read_ahead(self, ranges: Sequence[BlobRange]) -> None:
        spans: list[tuple[BlobDirectory, Span]] = []
        coded: list[BlobRange] = []
        await load_everywhere(self._directories.each, [each.blob.digest for each in ranges])
        for each in ranges:
            order = likely(self._directories, each.blob.digest)
            places = ((directory, directory.lookups.find(each.blob.digest)) for directory in order)
            if copy := next(((directory, place) for directory, place in places if place is not None), None):
                spans.append((copy[0], _span_of(copy[1], each.start, each.stop)))
            elif each.blob.length >= limits.coded_bytes_min:
                coded.append(each)
        shards = await self._shards_of([each.blob.digest for each in coded])
        for each in coded:
            spans += _needed_shards(each, shards.get(each.blob.digest, {}))
        await self._read_spans(_by_directory(spans))

    async def read_shards_ahead(self, digests: Sequence[Digest]) -> None:
        records = (each for found in (await self._shards_of(digests)).values() for each in found.values())
        await self._read_spans(_by_directory((directory, _span_of(place)) for directory, place in records))

    async def _first_records(self, digests: Sequence[Digest]) -> dict[Digest, tuple[BlobDirectory, Key, Place]]:
        """Raises Unavailable."""
        found: dict[Digest, tuple[BlobDirectory, Key, Place]] = {}
        for directory in filter(_is_usable, self._directories.each):
            if left := [digest for digest in digests if digest not in found]:
                await directory.lookups.load(left)
                for key, place in await directory.reads.read_in_thread(partial(_held_copies, directory, left)):
                    found[Digest(key)] = directory, key, place
        for directory in filter(_is_usable, self._directories.each):
            shards = await directory.lookups.shards_of([digest for digest in digests if digest not in found])
            for key, place in sorted(shards, key=lambda each: each[1]):  # a repaired one lies far from the rest
                found.setdefault(record.digest_in(key), (directory, key, place))
        return found

    async def _shards_of(self, digests: Sequence[Digest]) -> dict[Digest, dict[int, tuple[BlobDirectory, Place]]]:
        """One held record of each shard, by blob and number."""
        found: dict[Digest, dict[int, tuple[BlobDirectory, Place]]] = {}
        for directory in self._directories.each if digests else ():
            with suppress(Unavailable):  # the read meets the error too
                for key, place in await directory.lookups.shards_of(digests) if _is_answering(directory) else ():
                    if not place.flags & QUARANTINED:
                        found.setdefault(record.digest_in(key), {}).setdefault(
                            record.number_in(key), (directory, place)
                        )
        return found

    async def _read_spans(self, spans: _Spans) -> None:
        async def read(directory: BlobDirectory) -> None:
            with trio.move_on_after(limits.disk_hung_seconds), suppress(Unavailable):  # the read meets the error too
                async with directory.long_read:
                    for some in _steps(_merged(spans[directory])):
                        if _is_usable(directory):
                            await directory.reads.read_in_thread(
                                partial(directory.reads.with_reader, Reader.read_ahead, some)
                            )

        async with trio.open_nursery() as nursery:
            for directory in spans:
                if _is_usable(directory) and directory.reads.reader.prefetches:
                    nursery.start_soon(read, directory)


def _is_answering(directory: BlobDirectory) -> bool:
    return directory.offline is None and not directory.is_stalled()


def _is_usable(directory: BlobDirectory) -> bool:
    return directory.is_hard_disk and _is_answering(directory)


def _span_of(place: Place, start: int = 0, stop: int = limits.blob_bytes_max) -> Span:
    """The bytes of a volume with a range of a record's data. They include the header if the range begins there."""
    head, piece = record.header_bytes(place.length), limits.sub_digest_bytes
    first = 0 if start < piece else head + start - start % piece
    last = min(head + stop + -stop % piece, record.record_bytes(place.length))
    return place.volume, place.offset + first, place.offset + last


def _needed_shards(
    wanted: BlobRange, held: dict[int, tuple[BlobDirectory, Place]]
) -> Iterator[tuple[BlobDirectory, Span]]:
    """The data shards with these bytes. If one is missing, a read takes the first eight shards."""
    size = shard_bytes(wanted.blob.length)
    numbers = range(wanted.start // size, (wanted.stop - 1) // size + 1)
    if all(number in held for number in numbers):
        for number in numbers:
            directory, place = held[number]
            yield directory, _span_of(place, max(0, wanted.start - number * size), wanted.stop - number * size)
    elif len(held) >= limits.data_shards_count:
        for number in sorted(held)[: limits.data_shards_count]:
            yield held[number][0], _span_of(held[number][1])


def _by_directory(spans: Iterable[tuple[BlobDirectory, Span]]) -> _Spans:
    found: _Spans = {}
    for directory, span in spans:
        found.setdefault(directory, []).append(span)
    return found


def _merged(spans: Iterable[Span]) -> list[Span]:
    """In the order of the disk, with adjacent ones joined."""
    merged: list[Span] = []
    for volume, start, stop in sorted(spans):
        if merged and merged[-1][0] == volume and start <= merged[-1][2]:
            merged[-1] = volume, merged[-1][1], max(stop, merged[-1][2])
        elif start < stop:
            merged.append((volume, start, stop))
    return merged


def _steps(spans: Iterable[Span]) -> Iterator[list[Span]]:
    """As much as is requested at once."""
    step, room_bytes = list[Span](), limits.read_ahead_step_bytes
    for volume, first, stop in spans:
        start = first
        while start < stop:
            step.append((volume, start, end := min(stop, start + room_bytes)))
            start, room_bytes = end, room_bytes - (end - start)
            if not room_bytes:
                yield step
                step, room_bytes = [], limits.read_ahead_step_bytes
    if step:
        yield step


def _held_copies(directory: BlobDirectory, digests: Sequence[Digest]) -> list[tuple[Key, Place]]:
    return [(digest, place) for digest in digests if (place := directory.lookups.find(digest)) is not None]


def _copies_in(directory: BlobDirectory, span: Span) -> list[BlobRef]:
    """Runs in a thread. Raises Unavailable, OSError."""
    storage, (number, start, stop) = directory.storage, span
    if (volume := storage.pin(number)) is None:
        return []
    try:
        found = headers(volume, start, min(stop, volume.end))
        live = (each for each in found if each.flags == record.BLOB and live_record(storage, number, each))
        return [BlobRef(each.digest, each.length) for each in live]
    finally:
        storage.unpin(volume)
