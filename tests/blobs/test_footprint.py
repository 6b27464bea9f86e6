"""What volumes take of a disk is known from their records, whatever `st_blocks` says."""

import errno
from collections.abc import Callable

import pytest

from mys3d.blobs import compaction, reclaiming
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.record import record_bytes
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.errors import Unavailable
from mys3d.limits import KIB, MIB, TIB
from tests.blobs.goals import calm

Open = Callable[[], VolumeStorage]
Write = Callable[..., NewBlob]


def allocated(directory: VolumeStorage) -> int:
    return sum(path.stat().st_blocks * 512 for path in directory.folder.glob("*.volume"))


@pytest.mark.parametrize("holes", list(Holes))
def test_a_hole_counts_as_free_only_where_it_is_known_to_be(
    open_directory: Open, new_blob: Write, disk, holes: Holes
) -> None:
    disk.holes = holes
    directory = open_directory()
    directory.commit([new_blob(seed, MIB) for seed in range(8)])
    assert directory.reclaimable_bytes == 0
    assert not reclaiming.has_space_to_free(directory)
    for seed in range(4):
        directory.forget(new_blob(seed, MIB).digest)
    assert reclaiming.has_space_to_free(directory) == (holes is not Holes.USELESS)
    assert directory.reclaimable_bytes == 4 * record_bytes(MIB)
    assert reclaiming.punch_dead(directory) == (0 if holes is Holes.USELESS else 4)
    assert not reclaiming.has_space_to_free(directory)
    for _ in range(2):  # and after a restart
        if holes is Holes.FREE:
            assert 0 < directory.reclaimable_bytes < 64 * KIB
        else:
            assert directory.reclaimable_bytes == 4 * record_bytes(MIB)
        assert compaction.choose(directory, calm()) == (None if holes is Holes.FREE else 1)
        directory.close()
        directory = open_directory()
    directory.close()


def test_a_hole_that_finds_no_room_is_punched_later(open_directory: Open, new_blob: Write, disk) -> None:
    directory = open_directory()
    directory.commit([new_blob(1, MIB)])
    directory.forget(new_blob(1, MIB).digest)
    disk.punch_errno = errno.ENOSPC
    with pytest.raises(Unavailable, match="too full to punch"):
        reclaiming.punch_dead(directory)
    assert (directory.offline, directory.reclaimable_bytes) == (None, record_bytes(MIB))
    disk.punch_errno, disk.free_bytes = None, 0
    assert reclaiming.punch_dead(directory) == 0  # the index could not be flushed
    disk.free_bytes = 300 * MIB
    assert reclaiming.punch_dead(directory) == 1
    assert directory.reclaimable_bytes < 16 * KIB
    directory.close()


def test_an_almost_empty_directory_takes_almost_nothing_of_a_large_disk(
    open_directory: Open, new_blob: Write, disk
) -> None:
    disk.size_bytes = disk.free_bytes = TIB
    for seed in range(2):
        directory = open_directory()
        directory.commit([new_blob(seed)])
        assert allocated(directory) < 2 * MIB
        directory.close()
