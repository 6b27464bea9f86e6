"""Uploads in parts, and how parts make one object.        Floor: model (pure). Called by: registry, engine, operations.

Law: the bytes of an object in parts are those of the parts its table names, in the order of their numbers; the table
alone says where each begins, so a range is found without looking at the parts before it.
"""

from bisect import bisect_right
from itertools import accumulate
from typing import Final

import msgspec

from mys3d.model.acl import Acl
from mys3d.model.body import SimpleBody
from mys3d.model.locks import Lock
from mys3d.model.names import Instant, UserId, VersionId
from mys3d.model.objects import Checksum, Content, Sealing
from mys3d.model.sealing import plain_length


class Upload(msgspec.Struct, frozen=True, array_like=True):
    """An upload that is neither completed nor aborted. The row of the registry."""

    format: int
    token: bytes  # 16 random bytes: the id of an upload cannot be guessed
    owner: UserId
    begun_at: Instant
    content: Content
    algorithm: str = ""  # of the checksum that the object will keep; empty: the client wanted none
    is_composite: bool = False  # how that checksum is made of those of the parts
    revision: int = 0  # raised by each part
    parts_count: int = 0
    acl: Acl | None = None  # of the object that it becomes
    newest: VersionId | None = None  # of its key when it was begun; 0: there was none. None: older software began it
    lock: Lock | None = None  # of the object that it becomes
    sealing: Sealing | None = None  # None: its parts are not encrypted
    counted_bytes: int | None = None  # of its parts, in the counters of its bucket; None: it is not counted there


class Part(msgspec.Struct, frozen=True, array_like=True):
    """One part, of an open upload or of an object. The row of the registry."""

    format: int
    body: SimpleBody
    size: int  # stored bytes
    etag: str  # without quotes: the MD5 of its bytes in hex
    modified_at: Instant
    checksums: tuple[Checksum, ...] = ()
    salt: bytes = b""  # makes its key from that of the upload; empty: it is not encrypted
    original_length: int | None = None  # None: it is not compressed

    @property
    def length(self) -> int:
        """The bytes that clients see: encryption stores more, and compression fewer."""
        if self.original_length is not None:
            return self.original_length
        return plain_length(self.size) if self.salt else self.size


class PartRun(msgspec.Struct, frozen=True, array_like=True):
    """Parts of one size whose numbers follow one another."""

    first: int
    count: int
    size: int  # bytes of each


def runs_of(parts: list[tuple[int, int]]) -> tuple[PartRun, ...]:
    """Gather (number, size) of parts, ascending, into as few runs as they make."""
    runs: list[list[int]] = []
    for number, size in parts:
        if runs and runs[-1][0] + runs[-1][1] == number and runs[-1][2] == size:
            runs[-1][1] += 1
        else:
            runs.append([number, 1, size])
    return tuple(PartRun(*run) for run in runs)


def table_of(parts: list[tuple[int, Part]]) -> tuple[tuple[PartRun, ...], int, int, bool]:
    """Describe an object by its numbered parts: their runs, its stored size, its length (0: it is plain), and whether
    the runs hold original lengths instead of stored sizes.

    They do if a part is compressed: clients send parts of one length, but no two of them shrink to the same size.
    """
    has_lengths = any(part.original_length is not None for _, part in parts)
    runs = runs_of([(number, part.length if has_lengths else part.size) for number, part in parts])
    size, length = sum(part.size for _, part in parts), sum(part.length for _, part in parts)
    return runs, size, length if has_lengths or length != size else 0, has_lengths


class PartTable:
    """Where the parts of an object lie. An ordinal is a part's place in the object, from 1."""

    def __init__(self, runs: tuple[PartRun, ...]) -> None:
        self._runs: Final = runs
        self._firsts: Final = [run.first for run in runs]
        self._ordinals: Final = list(accumulate((run.count for run in runs), initial=1))
        self._offsets: Final = list(accumulate((run.count * run.size for run in runs), initial=0))

    @property
    def parts_count(self) -> int:
        return self._ordinals[-1] - 1

    @property
    def size(self) -> int:
        """Bytes of all parts."""
        return self._offsets[-1]

    def names(self, number: int) -> bool:
        """True when the part uploaded as `number` belongs to the object."""
        at = bisect_right(self._firsts, number) - 1
        return at >= 0 and number < self._runs[at].first + self._runs[at].count

    def number(self, ordinal: int) -> int:
        """The number under which a part was uploaded. `ordinal` is 1 to `parts_count`."""
        at = self._run_of(ordinal)
        return self._runs[at].first + ordinal - self._ordinals[at]

    def part_range(self, ordinal: int) -> tuple[int, int] | None:
        """The bytes [start, stop) of a part. None: there are fewer parts."""
        if not 1 <= ordinal <= self.parts_count:
            return None
        at = self._run_of(ordinal)
        start = self._offsets[at] + (ordinal - self._ordinals[at]) * self._runs[at].size
        return start, start + self._runs[at].size

    def ordinal_at(self, offset: int) -> int:
        """The part that holds the byte at `offset`, which is below `size`."""
        assert 0 <= offset < self.size, f"byte {offset} of {self.size}"
        at = bisect_right(self._offsets, offset) - 1  # of runs that begin there the last one: others have no bytes
        return self._ordinals[at] + (offset - self._offsets[at]) // self._runs[at].size

    def _run_of(self, ordinal: int) -> int:
        return bisect_right(self._ordinals, ordinal) - 1
