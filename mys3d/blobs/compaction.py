"""Empty and remove volumes with dead records.

Law: a volume is never compacted in place. A live record is appended to the current volume and synced. Then its index
row is changed to the copy, unless the blob was forgotten or rewritten meanwhile. The old file is removed only when no
row names it. A crash at any step leaves every blob in at least one known volume. A volume is begun only if all its live
records fit above the floor of the disk.
Source: docs/decisions/0048-space-always-comes-back.md.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final

import msgspec

from mys3d import limits
from mys3d.blobs import index_ranges, reclaiming, record
from mys3d.blobs.index import Place
from mys3d.blobs.reader import Reader
from mys3d.blobs.scan import headers
from mys3d.blobs.space import Space
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.blobs.verify import Bad, live_record
from mys3d.blobs.volume import Volume
from mys3d.errors import Damaged
from mys3d.messages import Message

_EVERYTHING: Final = 2**63  # beyond any offset


class Goal(msgspec.Struct, frozen=True):
    """Which volumes are worth compacting, and how fast."""

    dead_percent: float  # of the space that a volume takes; 0: any remains of a deleted blob
    seal_bytes_min: int = 0  # dead bytes for which the current volume is sealed although it has live ones
    rest_factor: float = 0.0  # 1: `limits.compaction_bytes_per_second`; 0: as fast as the disk


RECLAIM: Final = Goal(limits.compaction_dead_percent_reclaim)
PURGE: Final = Goal(0)


class Hours(msgspec.Struct, frozen=True):
    """What the maintenance window means for the compaction that no one has asked for."""

    must_wait: Callable[[], Awaitable[bool]]
    is_in_window: Callable[[], bool]  # then it rests only for requests


def background_goal(space: Space) -> Goal:
    """The fuller the disk, the fewer dead bytes are tolerated, and the faster they go."""
    calm = 1 - space.pressure
    least, most = limits.compaction_dead_percent_full, limits.compaction_dead_percent
    return Goal(least + calm * (most - least), limits.seal_early_bytes_min, calm)


@dataclass(slots=True)
class Copied:
    """The result of one step. `next_offset` is None when it reached the end of the volume."""

    bytes_count: int = 0
    next_offset: int | None = None
    bad: list[Bad] = field(default_factory=list)  # not copied: to be quarantined, and repaired first


def choose(storage: VolumeStorage, goal: Goal, last: int = _EVERYTHING) -> int | None:
    """Return the sealed volume up to number `last` that frees the most for each copied byte, of those that fit.

    None: there is none to copy now. A volume with damaged records waits until they are repaired or collected: they may
    be the last copies.
    """
    room_bytes = storage.space().compaction_room_bytes
    gains = {
        number: storage.dead_bytes(number) / use.held_bytes
        for number in storage.sealed_numbers()
        if number <= last
        and 0 < (use := storage.index.use_of(number)).held_bytes <= room_bytes
        and not use.quarantined_count
        and _is_worth_it(storage, number, goal)
    }
    return max(gains, key=gains.__getitem__, default=None)


def seal_early(storage: VolumeStorage, goal: Goal) -> bool:
    """Begin the next volume if the current one is worth compacting: on a large disk it may never become full.

    Waits for the disk: runs in a thread. Raises Unavailable.
    """

    def is_due(number: int) -> bool:
        use = storage.index.use_of(number)
        if use.quarantined_count or not _is_worth_it(storage, number, goal):
            return False
        if not use.held_bytes:
            return True
        is_enough = storage.dead_bytes(number) >= goal.seal_bytes_min
        return is_enough and use.held_bytes <= storage.space().compaction_room_bytes

    return storage.seal(is_due)


def remove_empty(storage: VolumeStorage) -> int:
    """Remove all sealed volumes that hold nothing, and return their number. Runs in a thread. Raises Unavailable."""
    sealed = storage.sealed_numbers()  # first: a volume gets no more rows once it is sealed
    numbers = sorted(set(sealed) - storage.index.volumes)
    try:
        if numbers:
            reclaiming.remove_volumes(storage, numbers)
    finally:
        storage.copied_bytes = 0
    return len(numbers)


def blocker(storage: VolumeStorage, goal: Goal, last: int) -> Message | None:
    """Why volumes up to number `last` are still worth compacting after a compaction. None: there are none."""
    numbers = [number for number in storage.volume_numbers() if number <= last]
    left = [storage.index.use_of(number) for number in numbers if _is_worth_it(storage, number, goal)]
    sound = [use.held_bytes for use in left if not use.quarantined_count]
    lacking_bytes = min(sound, default=0) - storage.space().compaction_room_bytes
    if sound and lacking_bytes > 0:
        lacking = -(-lacking_bytes // limits.MIB)
        return Message("reclaim.needs-room", path=storage.folder, mebibytes=lacking)
    if len(sound) < len(left):
        return Message("reclaim.damaged-blobs", path=storage.folder)
    return None


def _is_worth_it(storage: VolumeStorage, number: int, goal: Goal) -> bool:
    if not storage.has_dead_records(number):
        return False
    dead_bytes = storage.dead_bytes(number)
    return 100 * dead_bytes >= goal.dead_percent * (dead_bytes + storage.index.use_of(number).held_bytes)


def copy_step(storage: VolumeStorage, reader: Reader, number: int, offset: int, bytes_max: int) -> Copied:
    """Copy live records of a volume from `offset` on. Waits for the disk: runs in a thread. Raises Unavailable."""
    copied = Copied()
    source = storage.pin(number)
    if source is None:
        return copied
    try:
        moves = _live(storage, reader, source, max(offset, record.RECORDS_START), bytes_max, copied)
    finally:
        storage.unpin(source)
    if moves:
        storage.move(moves)
    return copied


def left_behind(storage: VolumeStorage, reader: Reader, number: int) -> list[Bad]:
    """The live records that remain in a volume that was copied: they have no readable header. Raises Unavailable."""
    if storage.index.use_of(number).held_bytes == 0:
        return []
    bad: list[Bad] = []
    for key, place in index_ranges.within(storage.index, number, [(0, _EVERYTHING)]):
        if storage.offline is not None:
            break
        try:
            reader.read_waiting(key, place, 0, place.length)
        except Damaged as error:
            bad.append(Bad(key, place, error))
    return bad


def _live(
    storage: VolumeStorage, reader: Reader, source: Volume, start: int, bytes_max: int, copied: Copied
) -> list[tuple[NewBlob, Place]]:
    """Read and verify the live records of one step."""
    moves: list[tuple[NewBlob, Place]] = []
    for seen_count, header in enumerate(headers(source, start, source.end)):
        if copied.bytes_count >= bytes_max or seen_count >= limits.headers_step_max:
            copied.next_offset = header.offset
            break
        if (live := live_record(storage, source.header.number, header)) is None:
            continue
        key, place = live
        copied.bytes_count += record.record_bytes(place.length)
        try:
            data = reader.read_waiting(key, place, 0, place.length)
        except Damaged as error:
            copied.bad.append(Bad(key, place, error))
            if storage.offline is not None:
                break
            continue
        blob = NewBlob(header.digest, (data,), place.length, place.touch, header.flags, header.sub_digests)
        moves.append((blob, place))
    return moves
