"""One range of a blob, fetched in stripes from several holders at once.

Invariant: each stripe is verified by its holder. A whole blob is verified here again before its first byte is passed
on, unless fetching it takes over `limits.fetch_piece_seconds`. The stripes of a blob are requested together, and the
next blob only when they have nearly arrived: blobs that share the link would all be complete late. Decision 86.
"""

import math
from collections import deque
from dataclasses import dataclass
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.hashing import matches_digest
from mys3d.engine.sources import BlobSource
from mys3d.ports import Bytes


class InFlight:
    """Counts the bytes of the unanswered stripes of one download."""

    def __init__(self) -> None:
        self.size = 0
        self.fewer: Final = trio.lowlevel.ParkingLot()


@dataclass(slots=True)
class _Stripe:
    start: int
    stop: int
    data: Bytes | None = None  # None: it has not arrived


class StripedFetch:
    """Bytes [start, stop) of a blob. One task runs `request`, and one calls `take`."""

    def __init__(self, remote: BlobSource, start: int, stop: int) -> None:
        self.size: Final = stop - start
        self._remote: Final = remote
        self._start = start  # of the bytes that were not requested yet
        self._stop = stop
        self._is_whole = self.size == remote.blob.length  # and nothing was taken yet
        self._stripes: Final[deque[_Stripe]] = deque()  # requested and not taken
        self._unassigned: Final[deque[_Stripe]] = deque()  # those of them whose task has not begun
        self._is_ahead = True  # False: the caller of `fetch` may still use what the source has decoded
        self._began_at = math.inf  # when the first stripe was requested
        self._error: Exception | None = None
        self._changed: Final = trio.lowlevel.ParkingLot()

    @property
    def source(self) -> BlobSource:
        return self._remote

    async def fetch(self) -> list[Bytes]:
        """Return all bytes, or the first of them if the link is slow, with no task left. Raises Unavailable."""
        self._is_ahead = False
        async with trio.open_nursery() as nursery:
            await self.request(nursery, InFlight(), limits.fetch_piece_seconds)
        self._is_whole &= self._start == self._stop
        return await self.take()

    async def request(self, nursery: trio.Nursery, in_flight: InFlight, seconds: float = math.inf) -> None:
        """Start a task for each stripe. Returns when the last one was started, or after `seconds`."""
        while self._start < self._stop and self._error is None and trio.current_time() < self._began_at + seconds:
            capacity = self._remote.reader.capacity()
            count = int(capacity.room_bytes / capacity.stripe_bytes)
            is_early = self._began_at == math.inf and in_flight.size > capacity.overlap_bytes
            if in_flight.size and (is_early or not count):
                await in_flight.fewer.park()
                continue
            self._began_at = min(self._began_at, trio.current_time())
            room = max(count, 1) * capacity.stripe_bytes
            while self._start < self._stop and room > 0:
                start, self._start = (
                    self._start,
                    self._remote.reader.stripe_stop(self._start, self._stop, capacity.stripe_bytes),
                )
                room -= self._start - start
                self._stripes.append(stripe := _Stripe(start, self._start))
                self._unassigned.append(stripe)
                in_flight.size += stripe.stop - start
                nursery.start_soon(self._fetch_stripe, in_flight)
            if self._start < self._stop:
                await in_flight.fewer.park()

    async def take(self) -> list[Bytes]:
        """Return the next verified bytes, at least one. A whole blob matches its digest. Raises Unavailable."""
        if self._is_whole:
            self._is_whole = False
            with trio.move_on_at(min(self._began_at, trio.current_time()) + limits.fetch_piece_seconds):
                while not self._is_complete():
                    await self._wait()
        while not (pieces := self._arrived()):
            await self._wait()
        return await self._verified(pieces) if sum(map(len, pieces)) == self._remote.blob.length else pieces

    def fail(self, error: Exception) -> None:
        """Drop what has arrived, and make `take` raise."""
        self._error = self._error or error
        self._stripes.clear()
        self._remote.reader.forget()
        self._changed.unpark_all()

    async def _fetch_stripe(self, in_flight: InFlight) -> None:
        stripe = self._unassigned.popleft()  # tasks start in any order, and stripes must be requested in theirs
        try:
            stripe.data = await self._remote.read(stripe.start, stripe.stop, is_stripe=True)
            if self._is_ahead and self._is_complete():
                self._remote.reader.forget()  # only the range counts in the budget
            self._changed.unpark_all()
        except Exception as error:  # noqa: BLE001 (`take` raises it in the request; here it would end the process)
            self.fail(error)
        finally:
            in_flight.size -= stripe.stop - stripe.start
            in_flight.fewer.unpark_all()

    def _is_complete(self) -> bool:
        has_all = self._start == self._stop and all(stripe.data is not None for stripe in self._stripes)
        return has_all and self._error is None

    async def _wait(self) -> None:
        if self._error is not None:
            raise self._error
        await self._changed.park()

    def _arrived(self) -> list[Bytes]:
        pieces = []
        while self._stripes and (data := self._stripes[0].data) is not None:
            pieces.append(data)
            self._stripes.popleft()
        return pieces

    async def _verified(self, pieces: list[Bytes]) -> list[Bytes]:
        blob = self._remote.blob
        if len(pieces) == 1 or await matches_digest(blob.digest, pieces):  # one stripe was verified on arrival
            return pieces
        try:
            return [await self._remote.read_after_mismatch()]
        finally:
            if self._is_ahead:
                self._remote.reader.forget()
