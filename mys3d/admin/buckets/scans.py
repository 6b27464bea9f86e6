"""One call's part of a scan over one bucket or all: where it begins, how long it takes, and where it ends.

Invariant: the node keeps nothing between two calls, so a client cancels a scan by not calling again. The cursor is
encrypted, because it may name a bucket or a key that the caller may not list.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Final, NamedTuple, TypeVar

import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.sealed_cursors import SealedCursors
from mys3d.admin.buckets.visibility import Listable, Place, check_snapshots_readable
from mys3d.auth import authors, needs
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.snapshots import address_of
from mys3d.ports import Ports
from mys3d.registry import counters, keys, queries
from mys3d.registry.searching import Row, rows_of
from mys3d.registry.snapshot_buckets import real_bucket, snapshot_at
from mys3d.registry.transaction import Reader
from mys3d.runtime.background import in_background
from mys3d.runtime.per_run import per_run

T = TypeVar("T")
# Scans a place after a name. Returns the name after which the next call continues; None: the place is finished.
Visit = Callable[[Place, Listable, bytes], Awaitable[bytes | None]]

_calls: Final = per_run(lambda: trio.Semaphore(limits.searches_max))
_BUCKETS_AT_ONCE: Final = 32


class _Cursor(NamedTuple):
    bucket: str = ""  # the name of the bucket in which the last call ended
    after: bytes | None = None  # the name of its last row; None: that bucket is finished


class Scan:
    """`run` passes each place to a visitor, which reads it with `step`, and returns when `is_over`."""

    def __init__(
        self, ports: Ports, vault: Vault, caller: Author | None, request: calls.FindObjects | calls.MeasureFolders
    ) -> None:
        self._ports: Final = ports
        subject = (calls.call_of(request).name, request.bucket, request.prefix)
        self._cursors: Final = SealedCursors(vault, ports.entropy, _Cursor, subject)
        self._caller: Final = caller
        self._request: Final = request
        self._until = 0.0
        self._handled_count = 0
        self.is_full = False  # set by the visitor: the response has no room for more
        self.searched_count = 0  # counted by the visitor
        self.expected_count = 0

    @property
    def is_over(self) -> bool:
        return self.is_full or self._ports.clock.monotonic() >= self._until

    async def run(self, visit: Visit) -> str:
        """Return the next cursor. Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), S3Error, Unavailable."""
        cursor = self._cursors.open(self._request.after) if self._request.after else _Cursor()
        try:
            with trio.fail_after(limits.work_wait_seconds):
                await _calls().acquire()
        except trio.TooSlowError as error:
            raise Unavailable(Message("requests.cpu-busy", seconds=limits.work_wait_seconds)) from error
        try:
            await self._ports.registry.barrier()
            self._until = self._ports.clock.monotonic() + limits.search_call_seconds
            end = await (self._in_one(cursor, visit) if self._request.bucket else self._in_all(cursor, visit))
        finally:
            _calls().release()
        return "" if end is None else self._cursors.seal(end)

    async def step(
        self,
        place: Place,
        after: bytes,
        read: Callable[[Iterable[list[Row]]], T],
        tables: Sequence[bytes] = (keys.LIVE,),
    ) -> T:
        """Run `read` on the next rows, while the event loop is idle."""

        def query(reader: Reader) -> T:
            rows = rows_of(place.rows(reader), place.bucket.id, place.prefix, after, tables)
            return read(pacer.batches(rows, limits.search_step_seconds))

        async with in_background() as pacer:
            return await self._ports.registry.scan(query)

    async def pause(self) -> None:
        """Call it for each thing that is handled on the event loop."""
        self._handled_count += 1
        if self._handled_count % limits.search_slice_rows == 0:
            await trio.lowlevel.checkpoint()

    async def _in_one(self, cursor: _Cursor, visit: Visit) -> _Cursor | None:
        place = await self._named_place()
        listable = Listable(self._ports, self._caller, place)
        if not await listable.look():
            await authors.check(self._ports, self._caller, [needs.to_list(place.bucket, place.prefix)])
            raise Unavailable(Message("buckets.permissions-changed"))
        held = counters.held(self._ports.registry.view(), place.bucket.id)
        if held is not None and listable.is_whole and not place.prefix and place.snapshot is None:
            self.expected_count = held.objects_count
        after = await visit(place, listable, cursor.after or b"")
        return None if after is None else _Cursor(place.name, after)

    async def _named_place(self) -> Place:
        name, prefix = self._request.bucket, self._request.prefix
        bucket, address = real_bucket(self._ports.registry.view(), name), address_of(name)
        if bucket is not None and address is None:
            return Place(name, bucket, prefix)
        if bucket is not None and address is not None:
            await check_snapshots_readable(self._ports, self._caller, bucket)
            snapshot = snapshot_at(self._ports.registry.view(), bucket.id, address)
            if snapshot is not None:
                return Place(name, bucket, prefix, snapshot)
        raise Rejected(Reason.NO_SUCH_BUCKET, name)

    async def _in_all(self, cursor: _Cursor, visit: Visit) -> _Cursor | None:
        def following(reader: Reader) -> list[Place]:
            unfinished = None if cursor.after is None else real_bucket(reader, cursor.bucket)
            found = [unfinished] if unfinished else queries.buckets(reader, cursor.bucket, _BUCKETS_AT_ONCE)
            return [Place(each.name, each, self._request.prefix) for each in found]

        while places := await self._ports.registry.scan(following):
            for place in places:
                listable, after = Listable(self._ports, self._caller, place), None
                if await listable.look():
                    after = await visit(place, listable, (place.name == cursor.bucket and cursor.after) or b"")
                cursor = _Cursor(place.name, after)
                if after is not None or self.is_over:
                    return cursor
        return None
