"""Gives the space of dead records back to the file system, by holes and by removing volumes. All of it blocks.

Invariant: data is punched out only after the deletion of its row is flushed. Removing a volume without live records
needs no free space.
"""

import contextlib
from collections.abc import Sequence

import structlog

from mys3d import limits
from mys3d.blobs import record, volume
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.index import NoRoom, Place
from mys3d.blobs.scan import all_keys
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.volume import UNSUPPORTED, Volume
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import sync_folder
from mys3d.messages import Message

log = structlog.get_logger("mys3d.blobs")


def remove_volumes(storage: VolumeStorage, numbers: Sequence[int]) -> None:
    """Remove sealed volumes that no row names. Reads under way can finish. Raises Unavailable.

    Without room for a flush the files go first. If a crash follows, the index on the disk names a volume that is
    gone, and is rebuilt: every live record was synced in another volume before.
    """
    assert set(numbers) <= set(storage.sealed_numbers()), f"one of the volumes {numbers} is still written"
    storage.monitor.require_service()
    _check_unused(storage, numbers)
    is_flushed = _flush_if_room(storage)
    try:
        for number in numbers:
            _unlink(storage, storage.shelf[number])
            storage.shelf.retire(number)
            storage.footprint.drop(number)
        sync_folder(storage.folder)
    except OSError as error:  # a power cut may bring a file back: no row names it then
        if error.errno not in (*volume.SCARCE, *volume.FULL):
            storage.monitor.report_fault(Message("blobs.removing-failed", error=str(error)))
        raise Unavailable(Message("blobs.volume-stays", path=storage.folder, cause=own_message_of(error))) from error
    finally:
        storage.shelf.close_retired()
    with contextlib.suppress(NoRoom):  # the row of a volume that is gone does no harm
        storage.index.drop_volumes(numbers)  # not sooner: a file without its row makes the next open rebuild the index
    if not is_flushed:
        _flush_if_room(storage)


def _check_unused(storage: VolumeStorage, numbers: Sequence[int]) -> None:
    """Raise IndexLost if a row names one of these volumes.

    A large index is asked only for the records of a few volumes, unless some of their headers are unreadable.
    """
    if storage.index.blobs_count + storage.index.shards.held_count > limits.index_scan_rows_max * len(numbers):
        with contextlib.suppress(record.Malformed, OSError):
            for number in numbers:
                with storage.shelf.pinned(number) as found:
                    storage.index.check_unused([number], all_keys(found))
            return
    storage.index.check_unused(numbers)


def _unlink(storage: VolumeStorage, dead: Volume) -> None:
    """Delete a volume. A full copy-on-write file system may have to shorten it first. Raises OSError."""
    try:
        storage.calls.unlink(dead.path)
    except FileNotFoundError:
        return
    except OSError as error:
        if error.errno not in volume.FULL:
            raise
        with storage.shelf.pinned(dead.header.number):
            dead.end = record.RECORDS_START
            dead.drop_tail()
        storage.footprint.drop(dead.header.number)
        storage.calls.unlink(dead.path)


def _flush_if_room(storage: VolumeStorage) -> bool:
    """Flush the index. False: the disk has no room for it."""
    if not storage.has_room_to_flush():
        return False
    try:
        storage.index.flush()
    except NoRoom:
        return False
    return True


def keep_quarantined(storage: VolumeStorage, place: Place) -> None:
    """Make the quarantine of a record that matches its own digests outlast a crash, and the loss of the index.

    Its data is punched out, which counts as free when its row goes. Not at the same time as `remove_volumes`.
    Raises Unavailable. LIMIT: without room for the flush, or without holes, only the other step is taken.
    """
    _flush_if_room(storage)
    if (target := storage.pin(place.volume)) is None:
        return
    try:
        with storage.writing():  # a sync beside that of a batch could take its error away
            if place.offset < target.end:
                _punch_durably(storage, target, place)
    finally:
        storage.unpin(target)


def _punch_durably(storage: VolumeStorage, target: Volume, place: Place) -> None:
    try:
        target.punch(place.offset, place.length)
    except OSError as error:
        if error.errno not in (*UNSUPPORTED, *volume.FULL):
            raise
        log.info("blobs.cannot_punch", folder=str(storage.folder), why=str(error))
    else:
        storage.calls.sync(target.fd)


def has_space_to_free(storage: VolumeStorage) -> bool:
    """False if `punch_dead` would do nothing."""
    return bool(storage.dead) or storage.shelf.has_retired()


def punch_dead(storage: VolumeStorage) -> int:
    """Punch out the data of forgotten blobs and return their number. Waits for the disk: runs in a thread.

    Not at the same time as itself or `remove_volumes`. Raises Unavailable: the rest waits for a later call.
    """
    storage.shelf.close_retired()
    count = len(storage.dead)  # those whose rows were deleted before the flush
    if count == 0 or not storage.monitor.is_present():
        return 0
    if not storage.has_room_to_flush():
        storage.release_preallocated()
    if not storage.has_room_to_flush():
        return 0
    storage.index.flush()
    try:
        for _ in range(count):
            _punch(storage, storage.dead[0])
            storage.dead.popleft()
    except OSError as error:
        if error.errno in volume.FULL:  # a hole splits an extent, which may need a block
            raise Unavailable(Message("blobs.too-full-to-free", path=storage.folder, error=str(error))) from error
        storage.monitor.report_fault(Message("blobs.punching-failed", error=str(error)))
    return count


def _punch(storage: VolumeStorage, place: Place) -> None:
    target = storage.pin(place.volume)
    if target is None:
        return
    try:
        if storage.can_punch and place.offset < target.end:
            freed_bytes = target.punch(place.offset, place.length)
            if storage.holes is Holes.FREE:
                storage.footprint.add(place.volume, -freed_bytes)
    except OSError as error:
        if error.errno not in UNSUPPORTED:
            raise
        storage.can_punch = False
        log.info("blobs.cannot_punch", folder=str(storage.folder), why=str(error))
    finally:
        storage.unpin(target)
