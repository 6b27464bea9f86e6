"""Encoding and decoding without blocking the event loop.        Floor: engine. Called by: engine, duties."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple, TypeVar

import trio

from mys3d import limits
from mys3d.erasure import shards
from mys3d.errors import Damaged
from mys3d.model.body import BlobRef
from mys3d.model.shards import Shard
from mys3d.ports import Buffer

T = TypeVar("T")


async def encode(blob: BlobRef, data: Buffer | list[Buffer], numbers: Iterable[int]) -> list[Shard]:
    """See `erasure.shards.encode`. Raises Damaged."""
    return await _run(blob.length, partial(shards.encode, blob, data, tuple(numbers)))


async def decode(blob: BlobRef, found: Mapping[int, Buffer]) -> bytes:
    """See `erasure.shards.decode`. Raises Damaged."""
    return await _run(blob.length, partial(shards.decode, blob, dict(found)))


class Rebuild(NamedTuple):
    """The shards of a blob that are wanted, and eight others."""

    blob: BlobRef
    found: Mapping[int, Buffer]
    numbers: Sequence[int]


async def rebuild_all(wanted: Sequence[Rebuild]) -> dict[BlobRef, list[Shard]]:
    """See `erasure.shards.rebuild`; all in one thread. A blob that its shards do not add up to is left out."""

    def work() -> dict[BlobRef, list[Shard]]:
        rebuilt = {}
        for each in wanted:
            with suppress(Damaged):
                rebuilt[each.blob] = shards.rebuild(*each)
        return rebuilt

    return await _run(sum(each.blob.length for each in wanted), work)


async def _run(size: int, work: Callable[[], T]) -> T:
    return work() if size <= limits.hash_batch_bytes else await trio.to_thread.run_sync(work)
