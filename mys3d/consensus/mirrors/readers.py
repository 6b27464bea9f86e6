"""Reads rows from one mirror, and from the next when that fails.

Invariant: a reader changes only to a mirror with the same rows, so its caller notices nothing; a scan continues after
the last row that it returned. Where there is no such mirror, the error reaches the caller.
LIMIT: lookups run on the event loop, so one that has to read from a hung disk stops the node until that read fails.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from typing import Final

from mys3d.consensus.mirrors.mirror_list import Mirror, MirrorList, cause_of, is_fault_of_disk
from mys3d.consensus.store_readers import SnapshotReader
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message, verbatim

Row = tuple[bytes, bytes]


class FailoverReader:
    """The rows as they are at each call. `choose` returns the mirror to read, or raises Unavailable."""

    def __init__(self, mirrors: MirrorList, choose: Callable[[], Mirror]) -> None:
        self.mirror = mirrors.current[0]  # the one that was read last
        self.writes_count = 0
        self._mirrors: Final = mirrors
        self._choose: Final = choose

    def get(self, key: bytes, /) -> bytes | None:
        while True:
            mirror = self.mirror if self.mirror.is_level else self._choose()
            try:
                return mirror.store.reader().get(key)
            except Unavailable as error:
                if not _is_lost(self._mirrors, mirror, error):
                    raise

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        while True:
            mirror = self.mirror if self.mirror.is_level else self._choose()
            try:
                return mirror.store.reader().get_many(keys)
            except Unavailable as error:
                if not _is_lost(self._mirrors, mirror, error):
                    raise

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[Row]:
        """Yield rows of [start, stop) as of this call, lazily."""
        while True:
            mirror = self.mirror if self.mirror.is_level else self._choose()
            try:
                rows = mirror.store.reader().scan(start, stop, reverse=reverse)
            except Unavailable as error:
                if not _is_lost(self._mirrors, mirror, error):
                    raise
            else:
                return self._continued(mirror, rows, self.writes_count, start, stop, reverse)

    def _continued(
        self, mirror: Mirror, rows: Iterator[Row], writes_count: int, start: bytes, stop: bytes, reverse: bool
    ) -> Iterator[Row]:
        row = None
        try:
            for row in rows:
                yield row
        except Unavailable as error:
            if not _is_lost(self._mirrors, mirror, error):
                raise
            if writes_count != self.writes_count:
                raise Unavailable(Message("metadata_disks.scan-lost", cause=own_message_of(error))) from error
        else:
            return
        yield from self.scan(*_rest(start, stop, row, reverse), reverse=reverse)


class FailoverSnapshot:
    """The rows as they were when it was made, for one thread at a time: a snapshot of each mirror that had them."""

    def __init__(self, mirrors: MirrorList, first: Mirror) -> None:
        """Raises Unavailable."""
        self.mirror = first  # the one that was read last
        self._mirrors: Final = mirrors
        self._readers: Final[dict[Mirror, SnapshotReader]] = {}
        self._held: Final[dict[Mirror, ExitStack]] = {}
        for mirror in (first, *(each for each in mirrors.current if each.is_level and each is not first)):
            held = ExitStack()
            try:
                self._readers[mirror] = held.enter_context(mirror.store.snapshot())
            except Unavailable as error:
                if not _is_lost(mirrors, mirror, error):
                    self.close()
                    raise
            else:
                self._held[mirror] = held

    def get(self, key: bytes, /) -> bytes | None:
        while True:
            mirror, reader = self._chosen()
            try:
                return reader.get(key)
            except Unavailable as error:
                if not _is_lost(self._mirrors, mirror, error):
                    raise

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[Row]:
        while True:
            (mirror, reader), row = self._chosen(), None
            try:
                for row in reader.scan(start, stop, reverse=reverse):
                    yield row
            except Unavailable as error:
                if not _is_lost(self._mirrors, mirror, error):
                    raise
                start, stop = _rest(start, stop, row, reverse)
            else:
                return

    def release_lost(self) -> None:
        """Give up the snapshots of lost mirrors, which would keep their files open."""
        for mirror in [mirror for mirror in self._held if mirror.loss]:
            del self._readers[mirror]
            self._held.pop(mirror).close()

    def close(self) -> None:
        self._readers.clear()
        while self._held:
            self._held.popitem()[1].close()

    def _chosen(self) -> tuple[Mirror, SnapshotReader]:
        for mirror, reader in list(self._readers.items()):  # the loop may release one meanwhile
            if not mirror.loss:
                self.mirror = mirror
                return mirror, reader
        raise Unavailable(Message("metadata_disks.rows-lost", cause=self.mirror.loss or verbatim("")))


def _is_lost(mirrors: MirrorList, mirror: Mirror, error: Unavailable) -> bool:
    return is_fault_of_disk(error) and mirrors.lose(mirror, cause_of(error))


def _rest(start: bytes, stop: bytes, last: Row | None, reverse: bool) -> tuple[bytes, bytes]:
    """The part of a scan that follows its row `last`."""
    if last is None:
        return start, stop
    return (start, last[0]) if reverse else (last[0] + b"\0", stop)
