"""Read a whole blob from its local data shards and verify it, in at most one thread.

Invariant: the bytes count only if they match the digest of the blob, so the digests of their pieces are not needed.
A small blob in the page cache is read on the event loop, as a copy is. Shards that are not cached are requested from
all disks before the first is waited for, so the disks work in parallel. Where that request may do nothing, or when no
thread for joins is free, each disk is read in a thread of its own. A failure here does not say which shard is bad: the
caller then reads them one by one.
Source: docs/decisions/0110-fewer-passes-over-coded-bytes.md.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from itertools import dropwhile
from typing import Final, Protocol, TypeVar

import trio

from mys3d import limits
from mys3d.blobs.index import Place
from mys3d.blobs.reader import Part, Reader, Run, runs_of
from mys3d.blobs.record import Malformed, shard_key
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import Digest, digest_of
from mys3d.model.shards import shard_bytes
from mys3d.runtime.spin_ups import PatientTimeout

T = TypeVar("T")

_FAILURES: Final = (Damaged, Unavailable, Malformed, OSError)


class Disk(Protocol):
    """What a join needs of a directory."""

    @property
    def reader(self) -> Reader:
        """Only for calls that do not wait."""

    def with_reader(self, read: Callable[[Reader, Run], T], run: Run, /) -> T:
        """Call `read` in the present thread. Raises Unavailable if the directory is closed."""

    async def read_in_thread(self, read: Callable[[], None], /) -> None:
        """Call `read` in a thread for the reads of this directory, which a cancellation leaves behind."""


_Runs = Sequence[tuple[Disk, Run]]


class Joiner:
    """The threads of the joins of one process. They belong to no disk, so a hanging one takes none from the others."""

    def __init__(self) -> None:
        self._threads: Final = trio.CapacityLimiter(limits.join_threads_max)

    async def join(self, digest: Digest, room: memoryview, records: Sequence[tuple[Disk, Place]]) -> bool:
        """As `Shards.join`, from the records of the data shards in order. Fewer than eight give False."""
        size = shard_bytes(len(room))
        if [place.length for _, place in records] != [size] * limits.data_shards_count:
            return False
        parts: dict[Disk, list[Part]] = {}
        for number, (disk, place) in enumerate(records):
            part = shard_key(digest, number), place, room[number * size : (number + 1) * size]
            parts.setdefault(disk, []).append(part)
        runs = [(disk, run) for disk, own in parts.items() for run in runs_of(own)]
        with suppress(*_FAILURES):
            if len(room) <= limits.hash_batch_bytes and _all_prefetch(runs):
                runs = list(dropwhile(lambda each: each[0].reader.fill_cached(each[1]), runs))
            return (await self._read_and_hash(room, runs) if runs else digest_of(room)) == digest
        return False

    async def _read_and_hash(self, room: memoryview, runs: _Runs) -> Digest | None:
        """None: a disk has failed or hangs."""
        found = None
        with PatientTimeout(limits.disk_hung_seconds):
            if self._threads.available_tokens and _all_prefetch(runs):
                found = await trio.to_thread.run_sync(
                    _fill_and_hash, room, runs, limiter=self._threads, abandon_on_cancel=True
                )
            if found is None and await _fill_by_disk(runs):
                found = await trio.to_thread.run_sync(digest_of, room)
        return found


def _fill_and_hash(room: memoryview, runs: _Runs) -> Digest | None:
    """None: the first read of a file system has shown that it may not prefetch."""
    uncached = list(dropwhile(lambda each: each[0].with_reader(Reader.fill_cached, each[1]), runs))
    if not _all_prefetch(uncached):
        return None
    _fill(uncached)
    return digest_of(room)


async def _fill_by_disk(runs: _Runs) -> bool:
    """False: a disk has failed."""

    async def fill(disk: Disk) -> None:
        try:
            await disk.read_in_thread(partial(_fill, [each for each in runs if each[0] is disk]))
        except _FAILURES:
            nursery.cancel_scope.cancel()

    async with trio.open_nursery() as nursery:
        for disk in dict.fromkeys(disk for disk, _ in runs):
            nursery.start_soon(fill, disk)
    return not nursery.cancel_scope.cancel_called


def _fill(runs: _Runs) -> None:
    for step in (Reader.prefetch, Reader.fill_unverified):
        for disk, run in runs:
            disk.with_reader(step, run)


def _all_prefetch(runs: _Runs) -> bool:
    return all(disk.reader.prefetches for disk, _ in runs)
