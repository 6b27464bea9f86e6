"""Lists the rows of an index by ranges of digests, or by their places in a volume.

Invariant: a block that cannot be read raises IndexLost, and never shortens a list.
"""

from collections.abc import Iterator, Sequence
from itertools import chain

from mys3d import limits
from mys3d.blobs.index import AFTER_RECORDS, BLOB, FLAGS_AT, PLACE, QUARANTINED, SHARD, Index, Place
from mys3d.blobs.record import Key, shard_key
from mys3d.model.body import BlobRef
from mys3d.model.digest import HIGHEST, LOWEST, Digest
from mys3d.model.names import Partition
from mys3d.ports.shards import ShardNumbers


def stored(index: Index, partition: Partition, first: Digest = LOWEST, last: Digest = HIGHEST) -> list[BlobRef]:
    """Return the blobs of one partition from `first` to `last` that have a record, held or quarantined, in order."""
    start, stop = _keys_within(BLOB, partition, first, last)
    if first == last:  # a lookup uses the filter, and does not step over deleted rows
        place = index.record_of(first) if start < stop else None
        return [] if place is None else [BlobRef(first, place.length)]
    rows = index.scan(start, stop)
    return [BlobRef(Digest(key[1:]), PLACE.unpack(row)[2]) for key, row in rows]


def stored_shards(index: Index, partition: Partition, first: Digest, last: Digest) -> list[tuple[Key, Place]]:
    """As `stored`, for shards."""
    return _shards(index, *_keys_within(SHARD, partition, first, last))


def shard_numbers(index: Index, partition: Partition, first: Digest, last: Digest, *, is_held: bool) -> ShardNumbers:
    """As `stored_shards`, with one entry for each blob. `is_held`: without the quarantined ones."""
    found: ShardNumbers = {}
    left_out = QUARANTINED if is_held else 0
    for key, row in index.scan_marked(*_keys_within(SHARD, partition, first, last)) if index.has_shards else ():
        if not row[FLAGS_AT] & left_out:
            digest: Digest = key[1:-1]  # type: ignore[assignment] # a call for each row would double the cost
            found[digest] = found.get(digest, 0) | 1 << key[-1]
    return found


def shards_of(index: Index, digests: Sequence[Digest]) -> list[tuple[Key, Place]]:
    """Return the shards of these blobs that have a record, held or quarantined."""
    ranges = ((SHARD + digest, SHARD + shard_key(digest, limits.shard_numbers_count)) for digest in digests)
    return _shards(index, *chain.from_iterable(ranges))


def _shards(index: Index, *edges: bytes) -> list[tuple[Key, Place]]:
    rows = index.scan_marked(*edges) if edges and index.has_shards else ()
    return [(key[1:], Place._make(PLACE.unpack(row))) for key, row in rows]


def between(index: Index, first: Digest, last: Digest) -> list[Digest]:
    """Return the blobs held from `first` to `last`, in digest order."""
    rows = index.scan_marked(BLOB + first, BLOB + last + b"\x00")
    return [Digest(key[1:]) for key, row in rows if not row[FLAGS_AT] & QUARANTINED]


def records_between(index: Index, first: Digest, last: Digest) -> Iterator[tuple[BlobRef, bool]]:
    """Return the blobs with a record from `first` to `last`, and whether each is held."""
    for key, row in index.scan_marked(BLOB + first, BLOB + last + b"\x00"):
        _, _, length, flags, _ = PLACE.unpack(row)
        yield BlobRef(Digest(key[1:]), length), not flags & QUARANTINED


def within(index: Index, volume: int, stretches: Sequence[tuple[int, int]]) -> list[tuple[Key, Place]]:
    """Return the held records that begin in one of the given ranges of a volume. Scans the whole index."""
    if not stretches:
        return []
    found: list[tuple[Key, Place]] = []
    prefix = volume.to_bytes(4, "little")  # a full disk has millions of rows, so the others are not unpacked
    for key, row in index.scan(BLOB, AFTER_RECORDS):
        if row.startswith(prefix) and not row[FLAGS_AT] & QUARANTINED:
            place = Place._make(PLACE.unpack(row))
            if any(start <= place.offset < stop for start, stop in stretches):
                found.append((key[1:], place))
    return found


def _keys_within(kind: bytes, partition: Partition, first: Digest, last: Digest) -> tuple[bytes, bytes]:
    start, stop = _partition_keys(kind, partition)
    return max(start, kind + first), min(stop, kind + shard_key(last, limits.shard_numbers_count))


def _partition_keys(kind: bytes, partition: Partition) -> tuple[bytes, bytes]:
    """The first key of a partition and of the next one. A partition is the first ten bits of a digest."""
    start = (partition << 6).to_bytes(2, "big")
    stop = ((partition + 1) << 6).to_bytes(3, "big")
    return kind + start, (kind + stop[1:]) if stop[0] == 0 else bytes([kind[0] + 1])
