"""Holes in place of forgotten blobs."""

import errno
import shutil

from mys3d.blobs import reclaiming
from mys3d.blobs.reader import Reader
from mys3d.blobs.storage import NewBlob
from mys3d.limits import KIB, MIB
from mys3d.model.digest import digest_of
from tests.blobs.test_forget import Build, Crash, Open, Write, allocated


def test_the_space_of_a_large_forgotten_blob_is_freed_and_its_neighbours_stay(
    open_directory: Open, new_blob: Write, blob: Build
) -> None:
    directory = open_directory()
    directory.commit([new_blob(seed, MIB) for seed in range(3)])
    before = allocated(directory)
    directory.forget(blob(1, MIB)[0])
    assert reclaiming.punch_dead(directory) == 1
    assert allocated(directory) <= before - MIB + 8 * KIB
    assert directory.index.use_of(1).held_bytes < 2 * MIB + 4 * KIB
    for seed in (0, 2):
        name, data = blob(seed, MIB)
        place = directory.index.find(name)
        assert place is not None
        assert Reader(directory).read_waiting(name, place, 0, MIB) == data
    directory.close()


def test_a_blob_forgotten_before_a_crash_is_held_whole_or_not_at_all(
    open_directory: Open, new_blob: Write, blob: Build, crash: Crash
) -> None:
    first = open_directory()
    first.commit([new_blob(1, MIB), new_blob(2, MIB)])
    first.index.flush()
    first.forget(blob(1, MIB)[0])  # the row's deletion is in memory only
    crash(first)
    second = open_directory()
    name, data = blob(1, MIB)
    place = second.index.find(name)
    assert place is not None
    assert Reader(second).read_waiting(name, place, 0, MIB) == data
    second.forget(name)
    reclaiming.punch_dead(second)
    crash(second)
    third = open_directory()
    assert third.index.find(name) is None
    assert third.index.blobs_count == 1
    third.close()


def test_a_punched_blob_stays_forgotten_when_the_index_is_rebuilt(
    open_directory: Open, new_blob: Write, blob: Build
) -> None:
    first = open_directory()
    zeros = bytes(MIB)
    first.commit([new_blob(1, MIB), NewBlob(digest_of(zeros), [zeros], MIB, 1), new_blob(2, 64 * KIB), new_blob(3)])
    for name in (blob(1, MIB)[0], blob(2, 64 * KIB)[0]):
        first.forget(name)
    reclaiming.punch_dead(first)
    first.close()
    shutil.rmtree(first.folder / "index")
    second = open_directory()
    assert second.index.find(blob(1, MIB)[0]) is None
    assert second.index.find(blob(2, 64 * KIB)[0]) is None
    assert second.index.find(digest_of(zeros)) is not None  # stored zeros are not a hole
    assert (second.index.blobs_count, second.gaps_count) == (2, 0)
    second.close()


def test_a_file_system_without_holes_works_and_frees_nothing(
    open_directory: Open, new_blob: Write, blob: Build, disk
) -> None:
    disk.punch_errno = errno.EOPNOTSUPP
    directory = open_directory()
    directory.commit([new_blob(1, MIB)])
    directory.forget(blob(1, MIB)[0])
    reclaiming.punch_dead(directory)
    assert directory.offline is None
    directory.commit([new_blob(1, MIB)])
    assert directory.index.find(blob(1, MIB)[0]) is not None
    directory.close()


def test_a_disk_that_fails_while_punching_goes_offline(
    open_directory: Open, new_blob: Write, blob: Build, disk
) -> None:
    disk.punch_errno = errno.EIO
    directory = open_directory()
    directory.commit([new_blob(1, MIB)])
    directory.forget(blob(1, MIB)[0])
    reclaiming.punch_dead(directory)
    assert directory.offline is not None
    directory.close()
