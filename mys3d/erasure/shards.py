"""A blob becomes shards, and any eight of them become the blob.        Floor: erasure. Called by: engine, node, backup.

Nothing that was computed is returned before it was compared with the blob's digest. These functions take milliseconds
and release the GIL, so a node calls them in a thread.
"""

import threading
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from blake3 import blake3

from mys3d import limits
from mys3d.erasure import isal, reference
from mys3d.errors import Damaged
from mys3d.model.body import BlobRef
from mys3d.model.digest import piece_digests
from mys3d.model.shards import Shard, shard_bytes
from mys3d.runtime.buffers import Buffers

Buffer = bytes | bytearray | memoryview

DATA_NUMBERS: Final = tuple(range(limits.data_shards_count))

# Fresh memory costs four times as much as computing the parity in it.
_buffers: Final = Buffers(limits.shard_buffers_kept_max, limits.sub_digest_bytes, limits.shard_buffer_bytes)
_taking: Final = threading.Lock()


def encode(blob: BlobRef, data: Buffer | list[Buffer], numbers: Iterable[int]) -> list[Shard]:
    """The shards of a blob with these numbers. `data` may be in pieces. A data shard within one piece is a view of it.

    Raises Damaged.
    """
    return rebuild(blob, dict(enumerate(_split(data if isinstance(data, list) else [data], blob.length))), numbers)


def decode(blob: BlobRef, shards: Mapping[int, Buffer]) -> bytes:
    """The blob, from the eight shards with the lowest numbers. Raises Damaged if they do not give its digest."""
    return b"".join(_verified(blob, _lowest(shards)))


def rebuild(blob: BlobRef, shards: Mapping[int, Buffer], numbers: Iterable[int]) -> list[Shard]:
    """The shards with these numbers, from the eight given ones with the lowest numbers.

    Each shard is hashed before anything is computed from it, and at last the blob is decoded from the new shards. So a
    wrong source, or a wrong bit from faulty memory or a faulty library, is either found here, or when the shard is
    read. Raises Damaged.
    """
    numbers, given, size = tuple(numbers), _lowest(shards), shard_bytes(blob.length)
    _check_lengths(blob, given)
    new = [number for number in numbers if number not in given]
    pieces = {number: piece_digests([given[number]], size) for number in numbers if number in given}
    every = given | _derive(given, new)
    pieces |= {number: piece_digests([every[number]], size) for number in new}
    order = sorted(given, key=lambda number: number not in numbers)
    for start in range(0, max(len(new), 1), len(DATA_NUMBERS)):
        group = new[start : start + len(DATA_NUMBERS)]
        _verified(blob, {number: every[number] for number in (*group, *order)[: len(DATA_NUMBERS)]})
    return [Shard(blob.digest, number, every[number], pieces[number]) for number in numbers]


def _lowest(shards: Mapping[int, Buffer]) -> dict[int, Buffer]:
    chosen = {number: shards[number] for number in sorted(shards)[: len(DATA_NUMBERS)]}
    assert len(chosen) == len(DATA_NUMBERS), f"a blob needs eight shards, found {len(chosen)}"
    return chosen


def _check_lengths(blob: BlobRef, shards: Mapping[int, Buffer]) -> None:
    if set(map(len, shards.values())) != {size := shard_bytes(blob.length)}:
        raise Damaged(blob.digest, found=f"a shard that does not have {size} bytes")


def _verified(blob: BlobRef, shards: dict[int, Buffer]) -> list[memoryview]:
    """The bytes of the blob in eight parts, from exactly eight shards. Raises Damaged."""
    _check_lengths(blob, shards)
    size = shard_bytes(blob.length)
    every = shards | _derive(shards, [number for number in DATA_NUMBERS if number not in shards])
    parts = [memoryview(every[number])[: max(0, blob.length - number * size)] for number in DATA_NUMBERS]
    hasher = blake3()
    for part in parts:
        hasher.update(part)
    padding = b"".join(memoryview(every[number])[len(part) :] for number, part in enumerate(parts))
    if hasher.digest() != blob.digest or any(padding):
        raise Damaged(blob.digest, found=f"other bytes in the shards {sorted(shards)}")
    return parts


def _split(pieces: Sequence[Buffer], length: int) -> list[Buffer]:
    assert sum(map(len, pieces)) == length, f"expected a blob of {length} bytes, found {sum(map(len, pieces))}"
    size = shard_bytes(length)
    shares: list[list[memoryview]] = [[] for _ in DATA_NUMBERS]
    position = 0
    for piece in (*pieces, bytes(size * len(shares) - length)):
        rest = memoryview(piece)
        while rest:
            part = rest[: size - position % size]
            shares[position // size].append(part)
            rest, position = rest[len(part) :], position + len(part)
    return [share[0] if len(share) == 1 else _joined(share, size) for share in shares]


def _joined(parts: Sequence[memoryview], size: int) -> memoryview:
    shard, position = _room(size), 0
    for part in parts:
        shard[position : position + len(part)] = part
        position += len(part)
    return shard


def _room(size: int) -> memoryview:
    with _taking:
        return _buffers.take(size)


def _derive(shards: Mapping[int, Buffer], wanted: Sequence[int]) -> dict[int, Buffer]:
    """Other shards, from exactly eight. Encoding and decoding are both this step."""
    if not wanted:
        return {}
    held = tuple(sorted(shards))
    size = len(shards[held[0]])
    results: list[memoryview] = []
    # Finding a free buffer costs more than computing a small shard. Each keeps its whole buffer in memory.
    while count := min(len(wanted) - len(results), max(1, limits.shard_buffer_bytes // size)):
        room = _room(count * size)
        results += [room[number * size : (number + 1) * size] for number in range(count)]
    isal.fastest()(reference.factors_of(held, tuple(wanted)), [shards[number] for number in held], results)
    return dict(zip(wanted, results, strict=True))
