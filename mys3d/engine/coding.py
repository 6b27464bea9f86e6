"""Encoding and decoding without blocking the event loop.        Floor: engine. Called by: engine, duties."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from typing import TypeVar

import trio

from mys3d import limits
from mys3d.erasure import shards
from mys3d.model.body import BlobRef
from mys3d.model.shards import Shard
from mys3d.ports import Buffer

T = TypeVar("T")


async def encode(blob: BlobRef, data: Buffer | list[Buffer], numbers: Iterable[int]) -> list[Shard]:
    """See `erasure.shards.encode`. Raises Damaged."""
    return await _run(blob, partial(shards.encode, blob, data, tuple(numbers)))


async def decode(blob: BlobRef, found: Mapping[int, Buffer]) -> bytes:
    """See `erasure.shards.decode`. Raises Damaged."""
    return await _run(blob, partial(shards.decode, blob, dict(found)))


async def _run(blob: BlobRef, work: Callable[[], T]) -> T:
    return work() if blob.length <= limits.hash_batch_bytes else await trio.to_thread.run_sync(work)
