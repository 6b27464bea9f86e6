"""The journal's bytes in its files, and the note of an install beside them.        Floor: driver.

Layout, little endian. Segment `<sequence, 16 hex>.log`: a header of 64 bytes (magic, format, cluster id, sequence,
length of the previous segment, index and term of the last entry before it, checksum), then batches. Format 2 marks a
segment that voids every one before it: the log restarts after an installed snapshot; others have format 1. Batch: a
header of 24 bytes (magic, body length, body checksum, synced end, header checksum), then records `kind, length,
index, term, bytes`. `term-a` and `term-b`: one record each (magic, format, cluster id, generation, term, vote,
checksum).

Law: a batch is written only after the one before it was synced; its `synced end` is its own offset and says so. So a
bad batch with anything after it, or in a sealed segment, is damage and refuses to open; only the tail of the last
segment may be cut. The seed of batch header checksums is the segment header's checksum: no payload can imitate a
batch.
LIMIT: damage inside the very last synced batch looks like a torn write and is cut.

Which segments can be dropped: a journal may begin with a segment only if no record from there on voids entries at or
below the segment's base. An entry that is cut and written again may be below the base of a later segment, and then the
segments before it hold the log in between.

The note `journal/install` says: the registry's generation of this name holds everything up to this entry, and the log
begins after it. Law: it is on disk before the generation is current, and removed before the log grows again. So at
start it distinguishes a crash during an install, which is finished, from a journal that lost its end, which is not
repaired here.
Layout, format 1, little endian, 96 bytes: magic, format, 0, cluster id, index, term, length of the name, name (47),
checksum.
"""

import struct
import zlib
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from mys3d.consensus.messages import Entry

FORMAT: Final = 1
RESET_FORMAT: Final = 2
ENTRY: Final = 1
TRUNCATE: Final = 2
SEGMENT_MAGIC: Final = b"MYS3LOG\n"
BATCH_MAGIC: Final = b"BTCH"
TERM_MAGIC: Final = b"MYS3TRM\n"
_SEGMENT: Final = struct.Struct("<8sHH16sQQQQ")  # and its checksum
_BATCH: Final = struct.Struct("<4sIIQ")  # and its checksum
_TERM: Final = struct.Struct("<8sHH16sQQB64s")  # and its checksum
_CHECKSUM: Final = struct.Struct("<I")
_RECORD: Final = struct.Struct("<BIQQ")
SEGMENT_HEADER_BYTES: Final = _SEGMENT.size + _CHECKSUM.size
BATCH_HEADER_BYTES: Final = _BATCH.size + _CHECKSUM.size
TERM_BYTES: Final = _TERM.size + _CHECKSUM.size
CLUSTER_ID_BYTES: Final = 16
INSTALL_NAME: Final = "install"
INSTALL_FORMAT: Final = 1
INSTALL_MAGIC: Final = b"MYS3INS\n"
_INSTALL: Final = struct.Struct("<8sHH16sQQB47s")  # and its checksum
INSTALL_BYTES: Final = _INSTALL.size + _CHECKSUM.size


class JournalDamaged(Exception):
    """The journal cannot be trusted and was left untouched. Names the file and the byte offset."""

    def __init__(self, path: Path, offset: int, why: str) -> None:
        super().__init__(f"journal {path} at byte {offset}: {why}")
        self.path = path
        self.offset = offset


class JournalForeign(JournalDamaged):
    """The journal is intact, but belongs to another cluster or another release: it stays where it is."""


class SegmentHeader(msgspec.Struct, frozen=True):
    cluster_id: bytes
    sequence: int
    previous_bytes: int  # length of the segment before, 0 for the first
    base_index: int  # the last entry before this segment
    base_term: int
    is_reset: bool = False  # the segments before it are void

    def pack(self) -> bytes:
        head = _SEGMENT.pack(
            SEGMENT_MAGIC,
            RESET_FORMAT if self.is_reset else FORMAT,
            0,
            self.cluster_id,
            self.sequence,
            self.previous_bytes,
            self.base_index,
            self.base_term,
        )
        return head + _CHECKSUM.pack(zlib.crc32(head))


class TermRecord(msgspec.Struct, frozen=True):
    cluster_id: bytes
    generation: int
    term: int
    vote: str | None

    def pack(self) -> bytes:
        vote = (self.vote or "").encode()
        head = _TERM.pack(TERM_MAGIC, FORMAT, 0, self.cluster_id, self.generation, self.term, len(vote), vote)
        return head + _CHECKSUM.pack(zlib.crc32(head))


def parse_term(path: Path, data: bytes, cluster_id: bytes) -> TermRecord | None:
    """Return the record, None when its bytes are not whole. Raises JournalDamaged for another cluster or format."""
    if len(data) != TERM_BYTES or zlib.crc32(data[: _TERM.size]) != _CHECKSUM.unpack_from(data, _TERM.size)[0]:
        return None
    magic, form, _, cluster, generation, term, length, vote = _TERM.unpack_from(data)
    _expect(path, magic == TERM_MAGIC, "not a term record")
    if form != FORMAT:
        raise JournalForeign(path, 0, f"expected format {FORMAT}, found {form}")
    if cluster != cluster_id:
        raise JournalForeign(path, 0, f"expected cluster {cluster_id.hex()}, found {cluster.hex()}")
    return TermRecord(cluster, generation, term, vote[:length].decode() or None)


def parse_header(path: Path, data: bytes, cluster_id: bytes) -> SegmentHeader:
    """Return the header of a segment. Raises JournalDamaged."""
    _expect(path, len(data) >= SEGMENT_HEADER_BYTES, f"a segment header has {SEGMENT_HEADER_BYTES} bytes")
    checksum = _CHECKSUM.unpack_from(data, _SEGMENT.size)[0]
    _expect(path, zlib.crc32(data[: _SEGMENT.size]) == checksum, "the segment header's checksum does not match")
    magic, form, _, cluster, sequence, previous, index, term = _SEGMENT.unpack_from(data)
    _expect(path, magic == SEGMENT_MAGIC, "not a journal segment")
    if form not in (FORMAT, RESET_FORMAT):
        raise JournalForeign(path, 0, f"expected format {FORMAT} or {RESET_FORMAT}, found {form}")
    if cluster != cluster_id:
        raise JournalForeign(path, 0, f"expected cluster {cluster_id.hex()}, found {cluster.hex()}")
    return SegmentHeader(cluster, sequence, previous, index, term, form == RESET_FORMAT)


def _expect(path: Path, is_true: bool, why: str) -> None:
    if not is_true:
        raise JournalDamaged(path, 0, why)


def is_whole_header(data: bytes) -> bool:
    """False: the creation of this segment was cut short, and nothing was ever written after its header."""
    if len(data) > SEGMENT_HEADER_BYTES:
        return True
    return (
        len(data) == SEGMENT_HEADER_BYTES
        and zlib.crc32(data[: _SEGMENT.size]) == _CHECKSUM.unpack_from(data, _SEGMENT.size)[0]
    )


def is_reset(data: bytes) -> bool:
    """True when a segment that begins with these bytes voids all before it."""
    head = data[:SEGMENT_HEADER_BYTES]
    return is_whole_header(head) and _SEGMENT.unpack_from(head)[:2] == (SEGMENT_MAGIC, RESET_FORMAT)


def seed_of(header: SegmentHeader) -> int:
    return int(_CHECKSUM.unpack_from(header.pack(), _SEGMENT.size)[0])


def pack_entry(entry: Entry) -> bytes:
    return _RECORD.pack(ENTRY, len(entry[0]), entry[1], entry[2]) + entry[0]


def pack_truncate(index: int) -> bytes:
    """From `index` on, inclusive, earlier entries are void."""
    return _RECORD.pack(TRUNCATE, 0, index, 0)


def pack_batch(body: bytes, synced_end: int, seed: int) -> bytes:
    head = _BATCH.pack(BATCH_MAGIC, len(body), zlib.crc32(body), synced_end)
    return b"".join((head, _CHECKSUM.pack(zlib.crc32(head, seed)), body))


def batch_at(data: bytes, offset: int, seed: int) -> tuple[int, int] | None:
    """Return (body length, body checksum) of the batch header at `offset`, None when there is no valid one."""
    if offset + BATCH_HEADER_BYTES > len(data):
        return None
    checksum = _CHECKSUM.unpack_from(data, offset + _BATCH.size)[0]
    if zlib.crc32(data[offset : offset + _BATCH.size], seed) != checksum:
        return None
    magic, length, body_checksum, synced_end = _BATCH.unpack_from(data, offset)
    if magic != BATCH_MAGIC or synced_end != offset:
        return None
    return length, body_checksum


def split_batches(path: Path, data: bytes, seed: int, is_last: bool) -> tuple[list[bytes], int]:
    """Return the bodies of a segment's batches and the offset where the whole ones end.

    Raises JournalDamaged unless what follows that offset can only be a write that was never synced.
    """
    bodies: list[bytes] = []
    offset = SEGMENT_HEADER_BYTES
    while offset < len(data):
        head = batch_at(data, offset, seed)
        stop = offset + BATCH_HEADER_BYTES + head[0] if head else len(data)
        body = data[offset + BATCH_HEADER_BYTES : stop]
        if head is not None and len(body) == head[0] and zlib.crc32(body) == head[1]:
            bodies.append(body)
            offset = stop
            continue
        _refuse_damage(path, data, seed, offset, stop, is_last)
        break
    return bodies, offset


def _refuse_damage(path: Path, data: bytes, seed: int, offset: int, stop: int, is_last: bool) -> None:
    """Return when the batch at `offset` may be cut as an unsynced tail."""
    if not is_last:
        raise JournalDamaged(path, offset, "a sealed segment holds a batch that is not whole")
    if stop < len(data):
        raise JournalDamaged(path, offset, "a batch is not whole, and bytes after it prove that it was synced")
    later = data.find(BATCH_MAGIC, offset + 1)
    while later != -1:
        if batch_at(data, later, seed) is not None:
            raise JournalDamaged(
                path, offset, f"a batch is not whole, and the batch at byte {later} proves it was synced"
            )
        later = data.find(BATCH_MAGIC, later + 1)


def records(path: Path, body: bytes) -> Iterator[tuple[int, Entry]]:
    """Yield (kind, entry) of a batch whose checksum was verified. Raises JournalDamaged when it is not valid."""
    offset = 0
    while offset < len(body):
        if offset + _RECORD.size > len(body):
            raise JournalDamaged(path, offset, "a record's header ends beyond its batch")
        kind, length, index, term = _RECORD.unpack_from(body, offset)
        offset += _RECORD.size
        if kind not in (ENTRY, TRUNCATE) or offset + length > len(body):
            raise JournalDamaged(path, offset, f"a record of kind {kind} and {length} bytes")
        yield kind, (body[offset : offset + length], index, term)
        offset += length


class Extent(NamedTuple):
    """The part of the log that one segment covers."""

    base: int  # index of the last entry before it
    void_min: int | None  # the lowest index from which it voids entries, None when it voids none


def dropped_count(extents: Sequence[Extent], floor: int) -> int:
    """How many of the first segments hold no valid entry above `floor`, and none that later ones need. Never all."""
    starts = [False] * len(extents)  # may the journal begin with this segment?
    void_min: int | None = None  # of the segments from here on
    for position, extent in reversed(list(enumerate(extents))):
        if extent.void_min is not None:
            void_min = extent.void_min if void_min is None else min(void_min, extent.void_min)
        starts[position] = void_min is None or void_min > extent.base
    return max((at for at, extent in enumerate(extents) if starts[at] and extent.base <= floor), default=0)


class Install(msgspec.Struct, frozen=True):
    """The log begins after the entry (index, term), once `generation` is current."""

    index: int
    term: int
    generation: str

    def pack(self, cluster_id: bytes) -> bytes:
        name = self.generation.encode()
        assert len(name) <= 47, f"a generation called {self.generation}"
        head = _INSTALL.pack(INSTALL_MAGIC, INSTALL_FORMAT, 0, cluster_id, self.index, self.term, len(name), name)
        return head + _CHECKSUM.pack(zlib.crc32(head))


def parse_install(path: Path, data: bytes, cluster_id: bytes) -> Install | None:
    """None: the note was being written when the node stopped, so nothing relied on it. Raises JournalDamaged."""
    if len(data) != INSTALL_BYTES or zlib.crc32(data[: _INSTALL.size]) != _CHECKSUM.unpack_from(data, _INSTALL.size)[0]:
        return None
    magic, form, _, cluster, index, term, length, name = _INSTALL.unpack_from(data)
    if magic != INSTALL_MAGIC or form != INSTALL_FORMAT or cluster != cluster_id:
        raise JournalDamaged(path, 0, f"not a note of an install in format {INSTALL_FORMAT} of this cluster")
    return Install(index, term, name[:length].decode())
