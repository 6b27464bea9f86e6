"""Entries that have left the leader's log, and that a member still needs after a snapshot.

Invariant: the spill is empty, or holds applied entries without a gap up to the first index of the log. It is only ever
sent: no vote, commit or restart relies on it, so it may be dropped at any time, at the cost of another snapshot.
`spilling` moves its pages between memory and a temporary file.
Source: docs/decisions/0109-large-stores.md.
"""

from bisect import bisect_left
from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import Final

from mys3d import limits
from mys3d.consensus.journal import Journal, size_of
from mys3d.consensus.messages import Entry

_LAST: Final = attrgetter("last")


@dataclass(slots=True, eq=False)
class Page:
    """Consecutive entries of one term, which are written and read together."""

    first: int
    last: int
    term: int
    bytes_count: int  # of memory, while it has its entries
    entries: Sequence[Entry] | None  # None: they are only in the file
    place: tuple[int, int, int] | None = None  # start and stop in the file, and CRC-32. None: not written yet


class Spill:
    """The pages before the log. Its queries cover the log as well, so that a sender sees one sequence of entries."""

    def __init__(self, log: Journal) -> None:
        self.pages: Final[list[Page]] = []
        self.unwritten: Final = deque[Page]()
        self.clears_count = 0
        self._log: Final = log
        self._base_term = 0  # of the entry before the first page

    @property
    def first_index(self) -> int:
        """Index of the entry before the first one that can be sent."""
        return self.pages[0].first - 1 if self.is_adjacent else self._log.first_index

    @property
    def is_adjacent(self) -> bool:
        """False: it is empty, or a purge or an install has moved the beginning of the log."""
        return bool(self.pages) and self.pages[-1].last == self._log.first_index

    def term_at(self, index: int) -> int:
        """The term of an entry from `first_index` on."""
        log = self._log
        if index >= log.first_index:
            return log[index - log.first_index][2]
        return self._base_term if index == self.first_index else self.page_of(index).term

    def page_of(self, index: int) -> Page:
        assert self.first_index < index <= self._log.first_index, f"entry {index} is not spilled"
        return self.pages[bisect_left(self.pages, index, key=_LAST)]

    def is_unread(self, index: int) -> bool:
        """True: this entry can be sent only after it has been read from the file."""
        return self.first_index < index <= self._log.first_index and self.page_of(index).entries is None

    def between(self, start: int, stop: int) -> Sequence[Entry]:
        """The entries of [start, stop) that are in memory, up to the end of the page that has `start`."""
        if start > self._log.first_index:
            return self._log.between(start, stop)
        page = self.page_of(start)
        return (page.entries or ())[start - page.first : stop - page.first]

    def take_over(self, floor: int) -> None:
        """Keep the entries up to `floor`. The caller trims them from the log before anything else happens."""
        log = self._log
        if not self.is_adjacent:
            self.clear()
            self._base_term = log[0][2]
        pages = list(_paged(log.between(log.first_index + 1, floor + 1)))
        self.pages.extend(pages)
        self.unwritten.extend(pages)

    def clear(self) -> None:
        self.pages.clear()
        self.unwritten.clear()
        self.clears_count += 1


def _paged(entries: Sequence[Entry]) -> Iterator[Page]:
    start = bytes_count = 0
    for stop, entry in enumerate(entries, 1):
        bytes_count += size_of(entry)
        if stop == len(entries) or entries[stop][2] != entry[2] or bytes_count >= limits.spill_page_bytes:
            yield Page(entries[start][1], entry[1], entry[2], bytes_count, entries[start:stop])
            start, bytes_count = stop, 0
