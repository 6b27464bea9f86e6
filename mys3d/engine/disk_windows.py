"""Has hard disks read the next part of a large object in their own order, before a download asks for it in pieces.

Invariant: this only fills the page cache, and no download waits for it longer than for a stalled disk. A window is read
while the one before it is sent. It ends with the requested range, unless the object is being fetched range by range,
as the AWS CLI does it: then all its requests share the windows.
Source: docs/decisions/0117-hard-disks-are-read-in-order.md.
"""

from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.get import Stream, cut_body
from mys3d.engine.sources import is_coded
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRange, Body, InlineBlobs
from mys3d.model.objects import Version
from mys3d.ports import Bytes, GatewayPorts, ObjectPorts, Ports
from mys3d.ports.downloads import Window
from mys3d.runtime.caches import disk_window_bytes_max
from mys3d.runtime.turns import wait_for_turn

NEVER: Final = -1  # from `read_ahead`: the node has no hard disk


def with_windows(ports: ObjectPorts, version: Version, start: int, stop: int, pieces: Stream) -> Stream:
    """The same `pieces`, which are the bytes [start, stop) of an object."""
    if stop - start < limits.disk_window_from_bytes or version.body is None:
        return pieces
    if isinstance(ports, Ports) and not ports.order.hard_disks_count:
        return pieces
    return _Windowed(ports, version, version.body, start, stop, pieces)


class _Windowed:
    """Positions in the stored bytes are estimated, which is nearly exact unless the object is compressed."""

    def __init__(self, ports: ObjectPorts, version: Version, body: Body, start: int, stop: int, pieces: Stream) -> None:
        self._ports: Final = ports
        self._body: Final = body
        self._size: Final = version.size
        self._length: Final = version.length
        self._pieces: Final = pieces
        self._position = start
        self._stop: Final = min(self._stored(stop), self._size)
        self._ready_until = 0  # in the stored bytes
        self._last: tuple[int, float] | None = None  # the position and the time at which it last went on

    def __aiter__(self) -> "_Windowed":
        return self

    async def __anext__(self) -> Bytes:
        if self._ready_until <= (position := self._stored(self._position)) < self._stop:
            stop = min(self._stop, position + limits.blob_bytes_max) if self._is_slow(position) else self._stop
            is_joined = stop - position == self._size and await _is_one_coded_blob(self._ports, self._body)
            until = NEVER if is_joined else await read_ahead(self._ports, self._body, self._size, position, stop)
            self._last = position, trio.current_time()
            self._ready_until = self._stop if until == NEVER else until
        piece = await anext(self._pieces)
        self._position += len(piece)
        return piece

    async def aclose(self) -> None:
        await self._pieces.aclose()

    def _is_slow(self, position: int) -> bool:
        """The windows of a slow client would only push other data out of the page cache."""
        if self._last is None:
            return False
        return position - self._last[0] < (trio.current_time() - self._last[1]) * limits.disk_window_bytes_per_second

    def _stored(self, position: int) -> int:
        return position * self._size // self._length


async def _is_one_coded_blob(ports: ObjectPorts, body: Body) -> bool:
    """A read of all of it requests eight whole shards at once anyway."""
    with suppress(Unavailable):  # a local copy may still be readable
        return isinstance(body, InlineBlobs) and len(body.blobs) == 1 and await is_coded(ports, body.blobs[0])
    return False


async def read_ahead(ports: ObjectPorts, body: Body, size: int, position: int, stop: int) -> int:
    """Wait for the bytes at `position`, for a download up to `stop`. Return the position at which to call again."""
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.read_ahead(body, size, position, stop)
    if not (disks_count := ports.order.hard_disks_count):
        return NEVER
    nursery = ports.downloads.nursery
    windows = ports.downloads.windows_of(body) if stop - position > limits.blob_bytes_max else None
    with trio.move_on_after(limits.disk_stalled_seconds):
        if nursery is None or windows is None:
            stop = min(stop, position + limits.blob_bytes_max)
            await ports.order.read_ahead(await _ranges(ports, body, position, stop))
            return stop
        window_bytes = min(disks_count * limits.disk_window_bytes, disk_window_bytes_max())
        is_continued = any(each.start - window_bytes <= position <= each.stop + window_bytes for each in windows)
        end = size if is_continued else stop

        def window_at(start: int) -> Window:
            window = next((each for each in windows if each.start <= start < each.stop), None)
            if window is None:
                later = (each.start for each in windows if each.start > start)
                windows.append(window := Window(start, min(end, start + window_bytes, *later)))
                nursery.start_soon(_fill, ports, body, window)
            window.used_at = trio.current_time()
            return window

        present = window_at(position)
        if present.stop < end:
            window_at(present.stop)
        stop = present.stop
        await present.is_read.wait()
    return stop


async def _fill(ports: Ports, body: Body, window: Window) -> None:
    with trio.move_on_after(limits.disk_window_seconds):
        await ports.order.read_ahead(await _ranges(ports, body, window.start, window.stop))
    window.is_read.set()


async def _ranges(ports: Ports, body: Body, start: int, stop: int) -> list[BlobRange]:
    ranges: list[BlobRange] = []
    with suppress(Unavailable):  # the download meets the error too
        for count, some in enumerate(cut_body(ports, body, start, stop), 1):
            ranges += some
            if count % limits.read_appends_max == 0:  # a window may span thousands of appends
                await wait_for_turn()
        return ranges
    return []
