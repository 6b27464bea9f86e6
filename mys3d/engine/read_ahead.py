"""Fetches the next blobs of one download while its client receives the current one.        Floor: engine. Called by:
get.

Law: a download is ahead by no more than its client reads in about two seconds, so one that does not read causes no
fetch. What was fetched for a client that stops reading is dropped: soon if other downloads need the room, and else
after a few seconds. So even a stream that is never closed leaves no task and no memory behind. Decision 86.
"""

import math
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.stripes import InFlight, StripedFetch
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.ports.downloads import Downloads
from mys3d.runtime.meters import Counter

DISCARDED: Final = Counter(
    "mys3d_read_ahead_discarded_total", "Blobs that were fetched ahead for a download whose client stopped reading."
)


class ClientPace:
    """How fast the client of one download reads. A piece counts as read when the next one is requested."""

    __slots__ = ("_read_bytes", "_recent_bytes", "_requested_at", "_sent_bytes", "idle_since")

    def __init__(self) -> None:
        self.idle_since = math.inf  # when the last piece was handed on; inf: the client waits for the next one
        self._sent_bytes = 0  # of that piece
        self._requested_at = 0.0
        self._recent_bytes = 0.0  # read, with less weight for older pieces
        self._read_bytes = 0  # since the beginning; negative after a discard

    def next_size(self) -> int:
        """Note that the client wants the next piece, and return its size: it stays in memory until it is sent."""
        sent = self._sent_bytes
        if not sent:
            return limits.read_piece_bytes
        now = trio.current_time()
        weight = math.exp((self._requested_at - now) / limits.client_pace_seconds) if self._recent_bytes else 0.0
        self._recent_bytes, self._requested_at = self._recent_bytes * weight + sent, now
        self._read_bytes += sent
        keeps_up = sent >= (now - self.idle_since) * limits.keeping_up_bytes_per_second
        self._sent_bytes, self.idle_since = 0, math.inf
        return limits.read_piece_bytes_max if keeps_up else limits.read_piece_bytes

    def handed_on(self, length: int) -> None:
        self._sent_bytes, self.idle_since = length, trio.current_time()

    def window_bytes(self) -> int:
        """A blob that begins within so many bytes may be fetched now."""
        if self._read_bytes < limits.read_ahead_from_bytes:
            return 0
        return min(int(self._recent_bytes * limits.read_ahead_factor), limits.read_ahead_bytes_max)

    @property
    def is_established(self) -> bool:
        """True when the client itself has read, and not only the socket buffers on the way to it."""
        return self._read_bytes >= limits.socket_buffers_bytes

    def start_over(self) -> None:
        """After a discard: a client that reads in bursts must not have the same blobs fetched again and again."""
        self._read_bytes = -limits.read_ahead_bytes_max


class ReadAhead:
    """The fetches that run ahead for one download. It stops for good when the last of them is released."""

    def __init__(self, downloads: Downloads, nursery: trio.Nursery, client: ClientPace) -> None:
        self._downloads: Final = downloads
        self._client: Final = client
        self._fetches: Final[list[StripedFetch]] = []  # that count in `ahead_bytes`
        self._send, self._receive = trio.open_memory_channel[StripedFetch](math.inf)  # no more than `_fetches`
        self._scope: Final = trio.CancelScope()
        nursery.start_soon(self._run)

    @property
    def is_stopped(self) -> bool:
        return self._scope.cancel_called

    def add(self, fetch: StripedFetch) -> None:
        """Start a fetch that `Downloads.admits`, after the earlier ones."""
        self._downloads.ahead_bytes += fetch.size
        self._fetches.append(fetch)
        self._send.send_nowait(fetch)

    def release(self, fetch: StripedFetch) -> None:
        """Give back the room of a fetch that was taken to its end, or has failed."""
        if fetch in self._fetches:
            self._fetches.remove(fetch)
            self._downloads.ahead_bytes -= fetch.size
        if not self._fetches:
            self._scope.cancel()

    def stop(self) -> None:
        """Cancel all fetches, and drop their bytes."""
        for fetch in list(self._fetches):
            DISCARDED.add(1)
            fetch.fail(Unavailable(Message("engine.read-ahead-ended")))
            self.release(fetch)

    async def _run(self) -> None:
        in_flight = InFlight()
        try:
            with self._scope:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._watch_client)
                    async for fetch in self._receive:
                        await fetch.request(nursery, in_flight)
        finally:
            self.stop()

    async def _watch_client(self) -> None:
        while True:
            await trio.sleep(limits.read_ahead_yield_seconds / 2)
            idle_seconds = trio.current_time() - self._client.idle_since
            is_wanted = self._downloads.refused_at >= self._client.idle_since
            if idle_seconds >= (limits.read_ahead_yield_seconds if is_wanted else limits.read_ahead_idle_seconds):
                self._client.start_over()
                self.stop()
