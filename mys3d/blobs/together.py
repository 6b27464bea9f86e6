"""Reads the local shards of many blobs in one thread for each directory, for the scrub and for backups.

Invariant: a blob is returned only if it matches its digest, and only after every thread that writes to it has ended.
Nothing is diagnosed or quarantined here: the caller reads what is left out by itself.
Source: docs/decisions/0155-the-shards-on-one-disk-are-one-unit.md.
"""

from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from functools import partial

import trio

from mys3d import limits
from mys3d.blobs import index_ranges
from mys3d.blobs.index import QUARANTINED, Place
from mys3d.blobs.reader import Part, Reader, runs_of
from mys3d.blobs.record import Key, digest_in, number_in
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.errors import Damaged, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest, digest_of
from mys3d.model.shards import Fingerprinted, fingerprint_of, shard_bytes
from mys3d.ports.shards import ReadTogether


async def read_together(
    directories: Sequence[BlobDirectory], joined: Sequence[BlobRef], fingerprinted: Sequence[Digest]
) -> ReadTogether:
    """As `Shards.read_together`."""
    asked = [each for each in directories if each.index.has_shards]
    if not asked or any(each.is_stalled() for each in asked):
        return ReadTogether({}, {})
    rooms = {blob: memoryview(bytearray(blob.length)) for blob in joined}
    by_digest = {blob.digest: room for blob, room in rooms.items()}
    shares: dict[BlobDirectory, list[Fingerprinted]] = {}

    async def read(directory: BlobDirectory) -> None:
        threads = directory.threads
        is_resting = threads.spindle.is_resting(limits.lookup_pause_seconds)
        seconds = threads.patience_seconds() if is_resting else limits.disk_stalled_seconds
        with suppress(Damaged, Unavailable):
            work = partial(_read, directory, by_digest, set(fingerprinted))
            shares[directory] = await directory.lookups.scan(work, seconds)

    async with trio.open_nursery() as nursery:
        for directory in asked:
            nursery.start_soon(read, directory)
    if len(shares) < len(asked):
        return ReadTogether({}, {})
    fingerprints: dict[Digest, list[Fingerprinted]] = {digest: [] for digest in fingerprinted}
    for each in (each for directory in asked for each in shares[directory]):
        fingerprints[each.at.digest].append(each)
    is_little = sum(map(len, rooms.values())) <= limits.hash_batch_bytes
    blobs = _verified(rooms) if is_little else await trio.to_thread.run_sync(_verified, rooms)
    return ReadTogether(blobs, fingerprints)


def _read(
    directory: BlobDirectory, rooms: Mapping[Digest, memoryview], fingerprinted: set[Digest]
) -> list[Fingerprinted]:
    """Fill in the data shards of one directory, and read the headers. Raises Damaged, Unavailable."""
    rows = index_ranges.shards_of(directory.index, sorted(fingerprinted.union(rooms)))
    held = sorted((place, key) for key, place in rows if not place.flags & QUARANTINED)
    runs = runs_of(filter(None, (_part(key, place, rooms) for place, key in held)))
    for step in (Reader.prefetch, Reader.fill_unverified):
        for run in runs:
            directory.reads.with_reader(step, run)
    return directory.reads.with_reader(partial(_fingerprints, directory, fingerprinted), held)


def _part(key: Key, place: Place, rooms: Mapping[Digest, memoryview]) -> Part | None:
    """Return None unless the record is a data shard of a requested blob."""
    room, start = rooms.get(digest_in(key)), number_in(key) * place.length
    if room is None or start >= len(room) or place.length != shard_bytes(len(room)):
        return None
    return key, place, room[start : start + place.length]


def _fingerprints(
    directory: BlobDirectory, wanted: Container[Digest], reader: Reader, records: Sequence[tuple[Place, Key]]
) -> list[Fingerprinted]:
    found = []
    for place, key in records:
        if digest_in(key) in wanted:
            header, _ = reader.read_with_header(key, place, 0, 0)
            found.append(Fingerprinted(directory.shard_at(key), fingerprint_of(header.sub_digests)))
    return found


def _verified(rooms: Mapping[BlobRef, memoryview]) -> dict[BlobRef, bytes | memoryview]:
    return {blob: room.toreadonly() for blob, room in rooms.items() if digest_of(room) == blob.digest}
