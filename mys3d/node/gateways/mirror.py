"""The registry's rows in a gateway.        Floor: composition root. Called by: remote, process.

Law: between two awaits it is exactly one state of the node's registry. A row that is not cached is read from the node's
snapshot of that state, which blocks the gateway; the rows of ordinary requests are cached, or came with the barrier.
"""

from collections.abc import Callable, Iterator
from typing import Final

from mys3d import limits
from mys3d.node.gateways.calls import Page, Rows, Update
from mys3d.node.gateways.feed import FOLLOWED
from mys3d.runtime.meters import Counter

LOOKUPS: Final = Counter(
    "mys3d_gateway_lookups_total", "Registry reads for which a gateway had to wait for the main process."
)
_ENTRY_BYTES: Final = 150  # of a dict entry and its objects


class _Cache:
    """Rows, and pages of scans by their table. Emptied when it is full."""

    def __init__(self) -> None:
        self.rows: Final[Rows] = {}
        self.pages: Final[dict[bytes, dict[tuple[bytes, bytes, bool], Page]]] = {}
        self._bytes = 0

    def clear(self) -> None:
        self.rows.clear()
        self.pages.clear()
        self._bytes = 0

    def make_room(self, size: int) -> None:
        if self._bytes + size > limits.gateway_rows_bytes_max:
            self.clear()
        self._bytes += size

    def put(self, key: bytes, value: bytes | None) -> None:
        known = len(self.rows[key] or b"") + len(key) + _ENTRY_BYTES if key in self.rows else 0
        self.make_room(max(0, len(value or b"") + len(key) + _ENTRY_BYTES - known))
        self.rows[key] = value


class Mirror:
    """A `Reader`. `row` and `page` are those of the node's `Feed`, and may raise Unavailable."""

    def __init__(
        self, row: Callable[[int, bytes], bytes | None], page: Callable[[int, bytes, bytes, bool], Page]
    ) -> None:
        self.state = self.urgent_count = 0
        self._row: Final = row
        self._page: Final = page
        self._followed: Final = _Cache()
        self._passing: Final = _Cache()  # valid in this state only

    def update(self, update: Update) -> None:
        if update.state != self.state:
            self._passing.clear()
        self.state, self.urgent_count = update.state, update.urgent_count
        if update.changes is None:
            self._followed.clear()
        for key, value in (update.changes or {}).items():
            self._followed.pages.pop(key[:1], None)
            if key in self._followed.rows:
                self._followed.put(key, value)
        for key, value in update.rows.items():
            self._passing.put(key, value)

    def get(self, key: bytes, /) -> bytes | None:
        if key in self._followed.rows:
            return self._followed.rows[key]
        if key in self._passing.rows:
            return self._passing.rows[key]
        LOOKUPS.add(1)
        value = self._row(self.state, key)
        (self._followed if key[:1] in FOLLOWED else self._passing).put(key, value)
        return value

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        while True:
            page = self._cached_page(start, stop, reverse)
            yield from page
            if len(page) < limits.gateway_scan_rows:
                return
            start, stop = (start, page[-1][0]) if reverse else (page[-1][0] + b"\0", stop)

    def _cached_page(self, start: bytes, stop: bytes, reverse: bool) -> Page:
        table, name = start[:1], (start, stop, reverse)
        cache = self._followed if table in FOLLOWED and stop <= bytes((table[0] + 1,)) else self._passing
        page = cache.pages.get(table, {}).get(name)
        if page is None:
            LOOKUPS.add(1)
            page = self._page(self.state, *name)
            cache.make_room(sum(len(key) + len(value) + _ENTRY_BYTES for key, value in (*page, (start, stop))))
            cache.pages.setdefault(table, {})[name] = page
        return page
