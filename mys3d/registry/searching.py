"""Reads the rows of a bucket in batches, to select objects or to add up folders.

Invariant: a row is decoded only as far as a criterion needs, and a step holds a bounded number of rows and bytes. A
step says in which folder each row lies, so that its caller can leave out what someone may not list.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from heapq import merge, nsmallest
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.model.names import BucketId
from mys3d.model.objects import Content
from mys3d.model.search import Folder, Order
from mys3d.registry import keys, versions
from mys3d.registry.codec import decoder
from mys3d.registry.contents import Head
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader

Row = tuple[bytes, bytes]  # of a key that a snapshot does not have, the value is empty
Pairs = Sequence[tuple[str, str | None]]  # a value of None stands for any


class _InTrash(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The beginning of the row of a version in the trash."""

    format: int
    version: Head


_heads: Final = decoder(Head)
_in_trash: Final = decoder(_InTrash).decode
_VALUE: Final = itemgetter(1)
_INDEX_BYTES: Final = 8  # of a version, at the end of the key of its row


class Criteria(NamedTuple):
    """What all results have in common. Each test is None if it holds for everything."""

    names: Callable[[Sequence[str]], list[int]] | None  # returns the positions of the keys that match
    sizes: range | None
    dates: range | None
    content_type: Callable[[str], bool] | None
    metadata: Pairs
    tags: Pairs
    order: Order

    @property
    def asks_for_metadata(self) -> bool:
        return self.content_type is not None or bool(self.metadata)


class Match(NamedTuple):
    rank: int
    position: int  # of its key in the step
    row: bytes


class Selection(NamedTuple):
    """The result of one step of a search."""

    keys: list[str]  # of all objects that were read
    folders: list[tuple[str, int]]  # consecutive keys in one folder, and the position after them
    matches: list[Match]  # in the order of their keys
    last: bytes  # the name of the last row that was read; empty: no row follows


def rows_of(reader: Reader, bucket: BucketId, prefix: str, after: bytes, tables: Sequence[bytes]) -> Iterator[Row]:
    """The rows of these tables below a prefix, by key. `after`: the key of a row without its table.

    All rows of a key follow one another, so that a version which moves between two steps is counted at most once.
    """
    start, stop = keys.names(bucket, prefix)
    start = max(start, after + b"\x00")
    if isinstance(reader, SnapshotView):
        return ((keys.LIVE + name, row or b"") for name, row in reader.rows(start, stop))
    scans = [reader.scan(table + start, table + stop) for table in tables]
    return scans[0] if len(scans) == 1 else merge(*scans, key=lambda row: row[0][1:])


class _Step:
    """The batches of one step, without empty rows. `last` is as in `Selection` once they are read."""

    def __init__(self, batches: Iterable[list[Row]]) -> None:
        self._batches: Final = batches
        self.last = b""

    def __iter__(self) -> Iterator[dict[bytes, bytes]]:
        count = size = 0
        for batch in self._batches:
            self.last = batch[-1][0][1:] if batch else b""
            if not batch:
                return
            rows = dict(filter(_VALUE, batch))
            yield rows
            count, size = count + len(batch), size + sum(map(len, rows)) + sum(map(len, rows.values()))
            if count >= limits.search_step_rows_max or size >= limits.search_step_bytes_max:
                return


def select(
    batches: Iterable[list[Row]], criteria: Criteria, below: float, count_max: int | None, *, by_folder: bool
) -> Selection:
    """Find the objects that match and rank below `below`. `count_max`: only so many with the lowest ranks."""
    step, read, folders, matches = _Step(batches), list[str](), list[tuple[str, int]](), list[Match]()
    for batch in step:
        names = keys.keys_of(batch)
        matches += _matching(names, list(batch.values()), criteria, below, len(read))
        position = len(read)
        read += names
        for folder, own in groupby([name[: name.rfind("/") + 1] for name in names] if by_folder else ()):
            position += len(list(own))
            if folders and folders[-1][0] == folder:
                folders.pop()
            folders.append((folder, position))
    if count_max is not None and len(matches) > count_max:
        matches = sorted(nsmallest(count_max, matches), key=_VALUE)
    return Selection(read, folders if by_folder or not read else [("", len(read))], matches, step.last)


def _matching(names: Sequence[str], rows: list[bytes], criteria: Criteria, below: float, first: int) -> list[Match]:
    """The cheapest tests come first. A row has the bytes of each text in it, so most rows need no decoding."""
    chosen: Sequence[int] = range(len(rows)) if criteria.names is None else criteria.names(names)
    for name, value in (*criteria.tags, *criteria.metadata):
        text = (value or name).encode()
        chosen = [at for at in chosen if rows[at].find(text) >= 0]
    heads = _heads.decode_all(rows if len(chosen) == len(rows) else [rows[at] for at in chosen])
    (by_size, by_date), sizes, dates = criteria.order.weights, criteria.sizes, criteria.dates
    ranked = [
        (rank, at)
        for at, head in zip(chosen, heads, strict=True)
        if (rank := by_size * (size := head.length) + by_date * head.modified_at) < below
        and (sizes is None or sizes.start <= size < sizes.stop)
        and (dates is None or dates.start <= head.modified_at < dates.stop)
    ]
    if criteria.asks_for_metadata or criteria.tags:
        ranked = [each for each in ranked if _is_described(versions.decode_version(rows[each[1]]).content, criteria)]
    return [Match(rank, first + at, rows[at]) for rank, at in ranked]


def _is_described(content: Content, criteria: Criteria) -> bool:
    if criteria.content_type is not None and not criteria.content_type(content.content_type):
        return False
    return _has_all(content.tags, criteria.tags) and _has_all(content.metadata, criteria.metadata)


def _has_all(present: Sequence[tuple[str, str]], wanted: Pairs) -> bool:
    values = dict(present)
    return all(name in values and value in (None, values[name]) for name, value in wanted)


class Measured(NamedTuple):
    """The result of one step of measuring."""

    folders: list[Folder]  # consecutive rows in one folder; the paths are without the bucket
    ends: list[bytes]  # the name of the last row of each
    last: bytes  # as in `Selection`


def measure(batches: Iterable[list[Row]]) -> Measured:
    step, folders, ends = _Step(batches), list[Folder](), list[bytes]()
    present, folder = None, Folder("")
    for batch in step:
        for key, row in batch.items():
            table = key[:1]
            name = key[1:] if table == keys.LIVE else key[1:-_INDEX_BYTES]
            if present != (inside := name[8 : name.rfind(b"/", 8) + 1]):
                text = keys.key_of(name)
                present, folder = inside, Folder(text[: text.rfind("/") + 1])
                folders.append(folder)
                ends.append(b"")
            ends[-1] = key[1:]
            if table == keys.LIVE:
                folder.objects_count += 1
                folder.objects_bytes += _heads.decode(row).length
            elif table == keys.TRASH:
                folder.trash_count += 1
                folder.trash_bytes += _in_trash(row).version.length
            elif (head := _heads.decode(row)).etag:
                folder.older_count += 1
                folder.older_bytes += head.length
    return Measured(folders, ends, step.last)
