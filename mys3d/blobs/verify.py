"""Read and verify every blob and shard of a directory, in disk order.        Floor: blobs (driver). Called by: store.

Law: a round misses no blob that was held throughout. Headers lead from record to record; where none is readable, the
index says which blobs should be there. What it verifies was read from the disk during the round.
"""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from mys3d import limits
from mys3d.blobs import index_ranges, record
from mys3d.blobs.index import QUARANTINED, Place
from mys3d.blobs.reader import Reader
from mys3d.blobs.record import Key, RecordHeader
from mys3d.blobs.scan import has_its_data, headers
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.volume import Volume
from mys3d.errors import Damaged, own_message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest

_CURSOR: Final = "{}-{:08d}-{:012d}"  # directory, volume, offset: cursors sort in disk order
END: Final = (2**32, 0)  # a volume and an offset after all others


@dataclass(slots=True)
class Bad:
    """A record whose bytes do not match its digest."""

    key: Key
    place: Place
    error: Damaged

    @property
    def digest(self) -> Digest:
        return record.digest_in(self.key)


@dataclass(slots=True)
class Step:
    """The result of one step through a directory. `next_offset` is None after the end of its last volume."""

    blobs_count: int = 0
    bytes_count: int = 0
    bad: list[Bad] = field(default_factory=list)
    shards: list[Key] = field(default_factory=list)  # all that were read
    next_volume: int = 0
    next_offset: int | None = None
    has_met_moved: bool = False  # a record or a volume that it came to had been moved by compaction


def cursor_of(directory_id: bytes, volume: int, offset: int) -> str:
    return _CURSOR.format(directory_id.hex(), volume, offset)


def parse_cursor(text: str) -> tuple[str, int, int]:
    """Return directory id, volume and offset of a cursor; ("", 0, 0) if it is empty or has another format."""
    parts = text.split("-")
    if len(parts) != 3 or not (parts[1].isdecimal() and parts[2].isdecimal()):
        return "", 0, 0
    return parts[0], int(parts[1]), int(parts[2])


def verify_step(
    storage: VolumeStorage, reader: Reader, volume: int, offset: int, bytes_max: int, until: tuple[int, int] = END
) -> Step:
    """Verify the blobs that begin from `offset` of `volume` on, and before the volume and offset in `until`.

    Waits for the disk, so it runs in a thread. Raises Unavailable.
    """
    step, position = Step(), storage.index.position
    numbers = storage.volume_numbers()
    for number in numbers[bisect_left(numbers, volume) :]:
        if step.bytes_count >= bytes_max or storage.offline is not None or number > until[0]:
            step.next_volume, step.next_offset = number, 0
            return step
        start = max(offset if number == volume else 0, record.RECORDS_START)
        stopped = _verify_volume(storage, reader, (number, start), until, bytes_max, step)
        if stopped is not None:
            step.next_volume, step.next_offset = number, stopped
            return step
    if step.has_met_moved and storage.index.position != position:  # the record may be behind the end that it saw
        step.next_volume, step.next_offset = max((volume, offset), (position.volume, position.offset))
    return step


def _verify_volume(
    storage: VolumeStorage, reader: Reader, at: tuple[int, int], until: tuple[int, int], bytes_max: int, step: Step
) -> int | None:
    """Verify the indexed blobs of one volume. Return the offset where it stopped; None: at the end."""
    number, start = at
    is_sealed = number < storage.index.position.volume
    target = storage.pin(number)
    if target is None:
        step.has_met_moved = True
        if storage.index.use_of(number).held_bytes:  # it was not compacted: its file has vanished
            _verify_indexed(storage, reader, number, [(0, limits.volume_bytes_max)], step)
        return None
    try:
        if not _check_file_exists(storage, target):
            return start
        gaps: list[tuple[int, int]] = []
        expected, end = start, target.end
        stopped: int | None = None
        dropped_until, earlier_bytes = reader.paused_rounds.pop(at, (start, 0))
        began_bytes = step.bytes_count
        unread, unread_bytes = list[RecordHeader](), 0
        if dropped_until < end:  # dropping each record would also drop what was read ahead, at the cost of a seek
            target.drop_cached(dropped_until)
        ahead = min(end, start + bytes_max - step.bytes_count, until[1] if until[0] == number else end)
        if start < ahead:  # headers are read before their data, which would make a hard disk seek back
            reader.read_ahead([(number, start, ahead)])
        for seen_count, header in enumerate(headers(target, start, end)):
            if header.offset > expected:
                gaps.append((expected, header.offset))
            if step.bytes_count + unread_bytes >= bytes_max and not _is_of_same_blob(header, unread):
                _verify_records(storage, reader, target, unread, step)  # dead ones leave room for more
                unread, unread_bytes = [], 0
            is_enough = step.bytes_count >= bytes_max or storage.offline is not None
            if is_enough or seen_count >= limits.headers_step_max or (number, header.offset) >= until:
                stopped, expected = header.offset, end
                break
            expected = header.offset + record.record_bytes(header.length)
            unread.append(header)
            unread_bytes += expected - header.offset
        _verify_records(storage, reader, target, unread, step)
        if storage.offline is not None:
            return start
        if expected < end:
            gaps.append((expected, end))
        _verify_indexed(storage, reader, number, gaps, step)
        read_bytes = earlier_bytes + step.bytes_count - began_bytes
        if stopped is None and is_sealed and read_bytes < storage.index.use_of(number).held_bytes:
            _verify_indexed(storage, reader, number, [(end, limits.volume_bytes_max)], step)  # the file may be cut
        if stopped is not None:
            _note_pause(reader, (number, stopped), end, read_bytes)
        return stopped
    finally:
        storage.unpin(target)


def _check_file_exists(storage: VolumeStorage, target: Volume) -> bool:
    """Take the directory offline and return False if the file was deleted. Its open descriptor would hide that."""
    try:
        storage.monitor.check_present(target.path)
    except OSError as error:
        if storage.index.use_of(target.header.number).held_bytes:  # else compaction has just removed it
            storage.report_fault(own_message_of(error))
            return False
    return True


def _verify_records(
    storage: VolumeStorage, reader: Reader, target: Volume, found: Sequence[RecordHeader], step: Step
) -> None:
    """Verify those of these records that are live, with one lookup for all. It ends early if the disk fails."""
    keyed = [(key, header) for header in found if (key := header.key) is not None]
    places = storage.index.records_of([key for key, _ in keyed])
    for key, header in keyed:
        if storage.offline is not None:
            return
        if (place := places[key]) is None or place.flags & QUARANTINED:
            continue
        if (place.volume, place.offset) != (target.header.number, header.offset):
            step.has_met_moved = True
        elif _is_intact_shard(storage, target, key, header, place):
            _count(key, place, step)
        else:
            _verify_blob(reader, key, place, step)


def _is_intact_shard(storage: VolumeStorage, target: Volume, key: Key, header: RecordHeader, place: Place) -> bool:
    """This uses the header that was just verified. False proves nothing: the reader finds out what is wrong."""
    try:
        return header.flags != record.BLOB and header.length == place.length and has_its_data(target, header)
    except OSError as error:  # the next read may succeed
        storage.report_fault(Message("blobs.reading-failed", what=record.described(key), error=str(error)))
        return False


def _verify_indexed(
    storage: VolumeStorage, reader: Reader, number: int, gaps: Sequence[tuple[int, int]], step: Step
) -> None:
    """Verify what the index expects in ranges of a volume that have no readable header."""
    for key, place in sorted(index_ranges.within(storage.index, number, gaps), key=lambda each: each[1]):
        if storage.offline is not None:
            break
        _verify_blob(reader, key, place, step)


def _note_pause(reader: Reader, at: tuple[int, int], dropped_until: int, read_bytes: int) -> None:
    """A round that has lost this entry scans the whole index at the end of the volume, so each round has its own."""
    paused = reader.paused_rounds
    paused.pop(at, None)
    paused[at] = (dropped_until, read_bytes)
    if len(paused) > limits.paused_rounds_max:
        del paused[next(iter(paused))]


def _is_of_same_blob(header: RecordHeader, earlier: Sequence[RecordHeader]) -> bool:
    """True for a further shard of the last blob. They are read in one step."""
    return header.flags != record.BLOB and bool(earlier) and earlier[-1].digest == header.digest


def live_record(storage: VolumeStorage, number: int, header: RecordHeader) -> tuple[Key, Place] | None:
    """The row that holds this record of volume `number`. None: the record is dead, quarantined, or of a later kind."""
    if (key := header.key) is None or (place := storage.index.find(key)) is None:
        return None
    return (key, place) if (place.volume, place.offset) == (number, header.offset) else None


def _count(key: Key, place: Place, step: Step) -> None:
    step.blobs_count += 1
    step.bytes_count += record.record_bytes(place.length)
    if record.is_shard(key):
        step.shards.append(key)


def _verify_blob(reader: Reader, key: Key, place: Place, step: Step) -> None:
    _count(key, place, step)
    try:
        reader.read_waiting(key, place, 0, place.length)
    except Damaged as error:
        step.bad.append(Bad(key, place, error))


def damaged_of(bad: Sequence[Bad]) -> tuple[BlobRef, ...]:
    """The whole copies among them."""
    return tuple(BlobRef(each.digest, each.place.length) for each in bad if not record.is_shard(each.key))
