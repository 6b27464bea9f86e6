"""How the registry's rows are read from RocksDB.        Floor: driver. Called by: store.

Law: a read of a damaged block raises; damage never looks like the end of the rows, or like a missing row. Rows that are
kept in memory are those of the last write.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import chain, islice
from typing import Final

from rocksdict import Rdict, RdictIter, ReadOptions

from mys3d import limits
from mys3d.consensus.store_faults import Faults, StoreDamaged
from mys3d.filesystem.rocksdb_rows import rows_while
from mys3d.registry import keys

# Rows that nearly every request or command reads.
_KEPT: Final = frozenset(
    (
        keys.BUCKETS,
        keys.BUCKET_NAMES,
        keys.CARRIED_QUEUE,
        keys.CLUSTER,
        keys.CODING_STATE,
        keys.CODING_TABLES,
        keys.COUNTERS,
        keys.USER_COUNTERS,
        keys.CREDENTIALS,
        keys.DOCUMENTS,
        keys.GC_EPOCH,
        keys.HOMES,
        keys.LAYOUT,
        keys.MEMBERS,
        keys.NOW,
        keys.OPEN_LIST,
        keys.POLICIES,
        keys.RIGHTS,
        keys.SETTINGS,
        keys.SINGLE_MACHINE,
        keys.VOTERS,
    )
)
_MEMBERS: Final = keys.stretch(keys.MEMBERS)


class LiveReader:
    """Rows as they are at each call. Single rows are looked up by the task that writes, or by its thread: some are kept
    in memory, as the last write left them."""

    def __init__(self, rows: Rdict, faults: Faults) -> None:
        self.kept: Final[dict[bytes, bytes | None]] = {}  # at most `limits.rows_kept`; None: there is no such row
        self.members: list[tuple[bytes, bytes]] | None = None  # proposals scan them; None: not read since a change
        self._rows: Final = rows
        self._faults: Final = faults
        self._get: Final[Callable[[bytes], bytes | None]] = rows.get

    def get(self, key: bytes, /) -> bytes | None:
        if self._faults.damage is not None:
            self._faults.refuse_when_damaged()
        kept = self.kept
        if key in kept:
            return kept[key]
        try:
            value = self._get(key)
        except Exception as error:
            raise self._faults.explain(error) from error
        if key[:1] in _KEPT:
            if len(kept) >= limits.rows_kept:
                kept.clear()
            kept[key] = value
        return value

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Like `get`, for many rows in one call: a quarter of the time of single calls while another thread is busy."""
        self._faults.refuse_when_damaged()
        try:
            found: list[bytes | None] = self._rows.get(list(keys))  # type: ignore[assignment] # a list of keys returns a list
        except Exception as error:
            raise self._faults.explain(error) from error
        return found

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        """Yield rows of [start, stop) as of this call, lazily. Raises when damage ends the scan early."""
        self._faults.refuse_when_damaged()
        if (start, stop) != _MEMBERS or reverse:
            return self._from_store(start, stop, reverse=reverse)
        if self.members is None:
            self.members = list(self._from_store(start, stop, reverse=False))
        return iter(self.members)

    def _from_store(self, start: bytes, stop: bytes, *, reverse: bool) -> Iterator[tuple[bytes, bytes]]:
        try:
            rows = _scan(self._rows, start, stop, reverse=reverse)
        except Exception as error:
            raise self._faults.explain(error) from error
        return self._watched(rows)

    def _watched(self, rows: Iterator[tuple[bytes, bytes]]) -> Iterator[tuple[bytes, bytes]]:
        try:
            yield from rows
        except Exception as error:
            raise self._faults.explain(error) from error


class SnapshotReader:
    """Rows as they were when it was made, for one thread at a time.

    All reads share one iterator: rocksdict 0.3.29 takes its snapshots into account for single lookups only (its
    iterators over a snapshot show later writes), but an iterator keeps the rows of the moment in which it was made.
    """

    def __init__(self, cursor: RdictIter, faults: Faults) -> None:
        self._cursor: Final = cursor
        self._faults: Final = faults
        self._owner: object = None  # the scan that moved the cursor last; None: a lookup did
        self._gap: tuple[bytes, bytes | None] = (b"", b"")  # the last lookup that failed, and the row after it, if any

    def get(self, key: bytes, /) -> bytes | None:
        try:
            return self._looked_up(key)
        except Exception as error:
            raise self._faults.explain(error) from error

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        """Yield rows of [start, stop), lazily; other reads may come in between.

        It reads ahead, but no more rows than it has yielded before.
        """
        return chain.from_iterable(self._watched(start, stop, reverse=reverse))

    def _watched(self, start: bytes, stop: bytes, *, reverse: bool) -> Iterator[list[tuple[bytes, bytes]]]:
        try:
            yield from self._walk(start, stop, reverse=reverse)
        except Exception as error:
            raise self._faults.explain(error) from error

    def _looked_up(self, key: bytes) -> bytes | None:
        """A seek skips all tombstones up to the next row. After a mass delete, each lookup would skip the same ones."""
        start, stop = self._gap
        if start <= key and (stop is None or key < stop):
            return None
        self._owner = None  # not `self`: a cycle would keep the cursor, and with it files that were replaced
        self._cursor.seek(key)
        found: bytes | None = self._cursor.key()
        if found == key:
            value: bytes = self._cursor.value()
            return value
        self._at_end_only(found)
        self._gap = key, found
        return None

    def _walk(self, start: bytes, stop: bytes, *, reverse: bool) -> Iterator[list[tuple[bytes, bytes]]]:
        if start >= stop:
            return
        cursor, me, count = self._cursor, object(), 1
        step, is_inside = (cursor.prev, start.__le__) if reverse else (cursor.next, stop.__gt__)
        self._owner = me
        self._seek_first(start, stop, reverse=reverse)
        found = rows_while(cursor, step, is_inside)
        while len(rows := list(islice(found, count))) == count:
            yield rows
            if self._owner is not me:
                self._owner = me
                cursor.seek(rows[-1][0])
            count = min(2 * count, limits.rows_ahead_max)
        self._at_end_only(cursor.key())
        yield rows

    def _seek_first(self, start: bytes, stop: bytes, *, reverse: bool) -> None:
        if not reverse:
            self._cursor.seek(start)
            return
        self._cursor.seek_for_prev(stop)
        if self._cursor.key() == stop:
            self._cursor.prev()

    def _at_end_only(self, key: bytes | None) -> None:
        """A cursor without a row is after the last one, or at a damaged block: then its status raises."""
        if key is None:
            self._cursor.status()


def _scan(rows: Rdict, start: bytes, stop: bytes, *, reverse: bool) -> Iterator[tuple[bytes, bytes]]:
    """Start a scan now; its rows are those of this moment.

    rocksdict 0.3.29 keeps only the address of the bound: its bytes must live as long as the iterators, or a scan ends
    at whatever their memory contains by then. Both generators keep a reference.
    """
    if start >= stop:
        return iter(())
    bounds = ReadOptions()
    bounds.set_iterate_upper_bound(stop)
    witness = rows.iter(bounds)
    items: Iterator[tuple[bytes, bytes]] = iter(
        rows.items(backwards=reverse, from_key=stop if reverse else start, read_opt=bounds)  # type: ignore[arg-type]
    )
    return (_descending if reverse else _ascending)(items, witness, start, stop)


def _ascending(
    items: Iterator[tuple[bytes, bytes]], witness: RdictIter, start: bytes, stop: bytes
) -> Iterator[tuple[bytes, bytes]]:
    """The fast iterator ends silently at a damaged block, so a second one checks that no row follows its last one."""
    last = b""
    for row in items:
        last = row[0]
        yield row
    _expect(last < stop, f"a scan up to {stop.hex()} returned row {last.hex()}")
    witness.seek(last or start)
    if last and witness.valid():
        _expect(witness.key() == last, f"a scan returned row {last.hex()}, which does not exist")
        witness.next()
    witness.status()
    _expect(not witness.valid(), f"a scan ended early, after row {last.hex()}")


def _descending(
    items: Iterator[tuple[bytes, bytes]], witness: RdictIter, start: bytes, stop: bytes
) -> Iterator[tuple[bytes, bytes]]:
    last = b""
    for row in items:
        _expect(row[0] < stop, f"a scan down from {stop.hex()} returned row {row[0].hex()}")
        if row[0] < start:
            return
        last = row[0]
        yield row
    if last:
        witness.seek(last)
        _expect(witness.valid(), f"a scan returned row {last.hex()}, which does not exist")
        witness.prev()
    else:
        witness.seek_to_last()
    witness.status()
    _expect(not witness.valid(), f"a scan ended early, before row {last.hex()}")


def _expect(is_so: bool, why: str) -> None:
    """Check what RocksDB guarantees for its iterators. Raises StoreDamaged."""
    if not is_so:
        raise StoreDamaged(why)
