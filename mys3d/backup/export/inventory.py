"""The metadata of an export's source, and where its blobs are.        Floor: backup. Called by: sources, plan, reading.

Law: everything that grows with the number of objects is kept in a temporary SQLite database, so memory stays bounded.
Its file has no name, and disappears when the process ends in any way.
"""

import os
import sqlite3
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.registry import carried, keys

# The tables of the registry that an export reads. Users, access keys and targets are not copied.
TABLES: Final = (
    keys.BUCKETS, keys.BUCKET_NAMES, keys.LIVE, keys.VERSIONS, keys.NULLS, keys.BODIES, keys.EXTENTS, keys.PARTS,
    keys.PART_TABLES, keys.ENCRYPTION_KEYS, keys.CARRIED, keys.MEMBERS, keys.CODING_STATE, keys.CODING_TABLES,
    keys.APPENDS, keys.SNAPSHOTS, keys.SAVED,
)  # fmt: skip

_SCHEMA: Final = f"""
    PRAGMA temp_store = FILE;
    PRAGMA journal_mode = OFF;
    PRAGMA cache_size = -{limits.export_cache_bytes // limits.KIB};
    CREATE TABLE rows (key BLOB PRIMARY KEY, value BLOB) WITHOUT ROWID;
    CREATE TABLE carried (digest BLOB PRIMARY KEY, data BLOB);
    CREATE TABLE files (id INTEGER PRIMARY KEY, name BLOB);
    CREATE TABLE copies (digest BLOB, file INTEGER, start INTEGER, PRIMARY KEY (digest, file, start)) WITHOUT ROWID;
    CREATE TABLE shards (
        digest BLOB, number INTEGER, file INTEGER, start INTEGER, PRIMARY KEY (digest, number, file, start)
    ) WITHOUT ROWID;
"""


class Location(NamedTuple):
    """Bytes [start, stop) of a pack or volume."""

    file: int
    start: int
    stop: int


class Inventory:
    """Implements registry.transaction.Reader. Every method raises sqlite3.Error when TMPDIR is full."""

    def __init__(self) -> None:
        self.database: Final = sqlite3.connect("")  # the plan keeps its tables here too
        self.database.executescript(_SCHEMA)

    def close(self) -> None:
        self.database.close()

    def load_rows(self, rows: Iterable[tuple[bytes, bytes]]) -> None:
        """Replace the rows. Small bodies from earlier calls stay, since they are found by their digests."""
        self.database.execute("DELETE FROM rows")
        for key, row in rows:
            if key[:1] == keys.CARRIED:
                body = carried.decode_carried(row)
                self.database.execute("INSERT OR REPLACE INTO carried VALUES (?, ?)", (body.digest, body.data))
            elif key[:1] in TABLES:
                self.database.execute("INSERT OR REPLACE INTO rows VALUES (?, ?)", (key, row))

    def add_file(self, name: str, blobs: Iterable[tuple[bytes, int]]) -> int:
        """Note the digest and offset of each blob in a pack or volume. Return the number of the file."""
        file = self.database.execute("INSERT INTO files (name) VALUES (?)", (os.fsencode(name),)).lastrowid
        copies = ((digest, file, start) for digest, start in blobs)
        self.database.executemany("INSERT OR IGNORE INTO copies VALUES (?, ?, ?)", copies)
        assert file is not None, "an inserted row has an id"
        return file

    def add_shards(self, file: int, shards: Iterable[tuple[bytes, int, int]]) -> None:
        """Note each shard of a volume: its blob's digest, its number, and the offset of its record."""
        rows = ((digest, number, file, start) for digest, number, start in shards)
        self.database.executemany("INSERT OR IGNORE INTO shards VALUES (?, ?, ?, ?)", rows)

    def file_name(self, file: int) -> str:
        (name,) = self.database.execute("SELECT name FROM files WHERE id = ?", (file,)).fetchone()
        return os.fsdecode(name)

    def locations(self, blob: BlobRef) -> list[Location]:
        """All copies of a blob, always in the same order."""
        query = "SELECT file, start FROM copies WHERE digest = ? ORDER BY file, start"
        return [Location(file, at, at + blob.length) for file, at in self.database.execute(query, (blob.digest,))]

    def shards(self, blob: BlobRef) -> list[tuple[int, int, int]]:
        """The number, file and offset of each record of a blob's shards, by number."""
        query = "SELECT number, file, start FROM shards WHERE digest = ? ORDER BY number, file, start"
        return self.database.execute(query, (blob.digest,)).fetchall()

    def carried_body(self, digest: Digest) -> bytes | None:
        """A small body that came in the log, and may not be in any volume."""
        row = self.database.execute("SELECT data FROM carried WHERE digest = ?", (digest,)).fetchone()
        return None if row is None else bytes(row[0])

    def get(self, key: bytes, /) -> bytes | None:
        row = self.database.execute("SELECT value FROM rows WHERE key = ?", (key,)).fetchone()
        return None if row is None else bytes(row[0])

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        query = f"SELECT key, value FROM rows WHERE key >= ? AND key < ? ORDER BY key {'DESC' if reverse else 'ASC'}"
        return self.database.execute(query, (start, stop))
