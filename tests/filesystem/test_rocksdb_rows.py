"""Rows from a cursor of RocksDB."""

from pathlib import Path

from rocksdict import Options, Rdict

from mys3d.filesystem.rocksdb_rows import rows_while


def test_rows_end_at_the_bound_or_with_the_store_in_either_direction(tmp_path: Path) -> None:
    rows = [(b"a", b"1"), (b"b", b""), (b"c", b"3")]
    with Rdict(str(tmp_path), Options(raw_mode=True)) as store:
        for key, value in rows:
            store.put(key, value)
        cursor = store.iter()
        cursor.seek(b"a")
        assert list(rows_while(cursor, cursor.next, b"c".__gt__)) == rows[:2]
        assert list(rows_while(cursor, cursor.prev, b"".__le__)) == rows[::-1]
        assert list(rows_while(cursor, cursor.next, b"z".__gt__)) == []
        del cursor
