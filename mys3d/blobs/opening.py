"""Open the volumes of a directory, and complete or rebuild its index.        Floor: blobs (driver).

Called by: blobs.storage.
Law: the volumes are the source of truth. The index is trusted up to its position, and rebuilt if it is unreadable or
does not fit the volumes. Memory stays bounded for any number of blobs.
"""

import secrets
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import msgspec
import structlog

from mys3d import limits
from mys3d.blobs import record, volume
from mys3d.blobs.identity import Identity
from mys3d.blobs.index import QUARANTINED, Index, IndexLost, IndexStuck, Place, Position, remove
from mys3d.blobs.record import Key, RecordHeader, VolumeHeader
from mys3d.blobs.scan import Scan, is_intact, scan
from mys3d.blobs.shelf import Shelf
from mys3d.blobs.volume import DiskCalls
from mys3d.errors import Unavailable
from mys3d.messages import Message

INDEX: Final = "index"

log = structlog.get_logger("mys3d.blobs")


class Recovered(msgspec.Struct, frozen=True):
    """What the index lacked."""

    records_count: int
    gaps_count: int


def open_volumes(folder: Path, identity: Identity, calls: DiskCalls, volumes: Shelf) -> int:
    """Add every volume to `volumes`; return how many are unreadable. Raises Unavailable (a foreign one), OSError."""
    unreadable_count = 0
    for path in volume.list_volumes(folder):
        try:
            found = volume.open_volume(path, calls)
        except record.Malformed as error:  # kept for manual recovery; its blobs count as missing
            log.error("blobs.volume_unreadable", path=str(path), why=str(error))
            unreadable_count += 1
            continue
        found.end = found.size  # `recover` finds the true end of those that the index does not cover
        volumes.add(found)
        if (found.header.cluster_id, found.header.directory_id) != (identity.cluster_id, identity.directory_id):
            raise Unavailable(Message("blobs.foreign-volume", path=path))
    return unreadable_count


def open_index(folder: Path, identity: Identity, volumes: Shelf) -> Index:
    """Open the index, or start an empty one if it is unreadable or does not belong to the volumes.

    Raises NoRoom and IndexStuck, which leave the index as it was.
    """
    path, writable_min = folder / INDEX, 0
    try:
        with ExitStack() as undo:
            index = Index(path, identity.directory_id)
            undo.callback(index.close)
            returned, shortened = _returned(index, volumes), _shortened(index, volumes)
            writable_min, numbers = index.sizes.writable_min(), volumes.numbers()
            if shortened or not _reaches(index.position, volumes) or not index.volumes <= set(numbers):
                # After a crash, the position may be one volume behind.
                writable_min = max(writable_min, index.position.volume + 2, max(numbers, default=0) + 1)
            elif not returned:
                undo.pop_all()
                return index
        why = f"it ends at {index.position}, names the volumes {sorted(index.volumes)}, and lacks {returned}"
        why += f"; the volumes {shortened} are too short" if shortened else ""
    except IndexStuck:
        raise
    except IndexLost as error:
        why = str(error)
    log.warning("blobs.index_rebuilt", folder=str(folder), why=why)
    remove(path)
    index = Index(path, identity.directory_id)
    if writable_min:
        with ExitStack() as undo:
            undo.callback(index.close)
            index.sizes.note_writable_min(writable_min)
            index.flush()  # the rebuild may be interrupted
            undo.pop_all()
    return index


def recover(index: Index, volumes: Shelf) -> Recovered:
    """Index the records after the position of the index, and find the end of each of these volumes."""
    known = index.position
    records_count, gaps_count = 0, 0
    numbers = volumes.numbers()
    for number in sorted(index.volumes):
        if number < known.volume:
            index.sizes.note_end_if_unknown(number, volumes[number].end)
    for number in (number for number in numbers if number >= known.volume):
        start = known.offset if number == known.volume else record.RECORDS_START
        with volumes.pinned(number) as target:
            rows = _Rows(index, volumes, number, target.size)
            if number != numbers[-1]:
                index.sizes.note_scanned(number, target.size)
            found: Scan = scan(target, start, start, number != numbers[-1], rows.take)
            target.end = found.end
            end = found.end if number == numbers[-1] else min(found.end, target.size)  # or it stays too short
        rows.write(end)
        records_count += rows.records_count
        gaps_count += found.gaps_count
    index.flush()
    return Recovered(records_count, gaps_count)


def leave_volumes(folder: Path, identity: Identity, calls: DiskCalls, volumes: Shelf, number_min: int) -> None:
    """Seal the last volume and create the next, since repeating an interrupted copy of the disk overwrites the others.

    Call `recover` before and after it. A full disk gets no new volume. Raises OSError.
    """
    number = max(number_min, volume.next_number(folder))
    header = VolumeHeader(number, identity.cluster_id, identity.directory_id, secrets.token_bytes(32))
    try:
        if numbers := volumes.numbers():
            with volumes.pinned(numbers[-1]) as last:
                last.cut()
        volumes.add(volume.create(folder, header, record.RECORDS_START, calls))
    except OSError as error:
        if error.errno not in volume.FULL:
            raise


def delete_all(folder: Path) -> None:
    """Delete the volumes and the index of a closed directory. Raises OSError."""
    for path in volume.list_volumes(folder):
        path.unlink()
    remove(folder / INDEX)


class _Rows:
    """Writes the rows of one volume to the index in batches."""

    def __init__(self, index: Index, volumes: Shelf, number: int, size: int) -> None:
        self.records_count = 0
        self._index = index
        self._volumes = volumes
        self._number = number
        self._size = size
        self._rows: list[tuple[Key, Place]] = []

    def take(self, header: RecordHeader) -> None:
        self.records_count += 1
        if (key := header.key) is None:
            return
        is_cut = header.offset + record.header_bytes(header.length) + header.length > self._size
        self._rows.append((key, Place(self._number, header.offset, header.length, QUARANTINED if is_cut else 0, 0)))
        if len(self._rows) >= limits.index_rows_max:
            self.write(header.offset + record.record_bytes(header.length))

    def write(self, end: int) -> None:
        """Write the collected rows. After this, every record below `end` has its row.

        The last record of a key counts, unless only an earlier one is intact: a crash may have torn its copy.
        """
        known = self._index.records_of([key for key, _ in self._rows])
        chosen: dict[Key, Place] = {}
        for key, place in self._rows:
            earlier = chosen.get(key) or known[key]
            if earlier is None or self._is_intact(place) or not self._is_intact(earlier):
                chosen[key] = place
        self._index.add(list(chosen.items()), Position(self._number, end))
        self._rows = []

    def _is_intact(self, place: Place) -> bool:
        with self._volumes.pinned(place.volume) as target:
            return is_intact(target, place.offset)


def _reaches(position: Position, volumes: Shelf) -> bool:
    if position.volume == 0:
        return True
    return position.volume in volumes and position.offset <= volumes[position.volume].end


def _shortened(index: Index, volumes: Shelf) -> list[int]:
    """The sealed volumes in use that have lost their last records, as after an interrupted copy of the disk."""
    sealed = (each for each in sorted(index.volumes) if each < index.position.volume and each in volumes)
    return [each for each in sealed if index.sizes.has_shrunk(each, volumes[each].end, index.use_of(each))]


def _returned(index: Index, volumes: Shelf) -> list[int]:
    """The volumes that are back, or whole again, since the index was built. Compaction would drop what it lacks."""
    sizes = {each: volumes[each].end for each in volumes.numbers() if volumes[each].end > record.RECORDS_START}
    return [each for each, size in sizes.items() if not index.covers(each) or index.sizes.has_grown(each, size)]
