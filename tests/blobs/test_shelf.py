"""Any number of volumes, and few open files."""

import os
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path

import pytest

from mys3d.blobs import volume
from mys3d.blobs.record import VolumeHeader
from mys3d.blobs.shelf import Shelf
from mys3d.blobs.storage import VolumeStorage
from mys3d.limits import MIB

Scarce = Callable[[], AbstractContextManager[None]]
COUNT = 20


@pytest.fixture
def shelf(tmp_path: Path, disk) -> Shelf:  # type: ignore[no-untyped-def]
    """Twenty volumes, of which four may be open."""
    made = Shelf(4)
    for number in range(1, COUNT + 1):
        made.add(volume.create(tmp_path, VolumeHeader(number, bytes(16), bytes(16), bytes(32)), 4096, disk.calls()))
    yield made
    made.close()


def open_numbers(shelf: Shelf) -> list[int]:
    return [number for number in shelf.numbers() if shelf[number].fd >= 0]


def test_recently_used_and_pinned_volumes_stay_open(shelf: Shelf) -> None:
    assert open_numbers(shelf) == [17, 18, 19, 20]
    assert shelf.pin_open(1) is None
    read = shelf.pin(1)
    assert read is not None
    for number in range(2, COUNT + 1):
        with shelf.pinned(number) as other:
            assert os.fstat(other.fd).st_size == 4096
    assert open_numbers(shelf) == [1, 18, 19, 20]
    shelf.unpin(read)
    with shelf.pinned(2):
        assert open_numbers(shelf) == [2, 18, 19, 20] or open_numbers(shelf) == [2, 19, 20, 1]


def test_reads_of_a_removed_volume_finish_and_a_lost_file_is_not_found(shelf: Shelf) -> None:
    read = shelf.pin(3)
    assert read is not None
    shelf.retire(3)
    shelf.close_retired()
    assert os.fstat(read.fd).st_size == 4096
    assert shelf.has_retired()
    shelf.unpin(read)
    shelf.close_retired()
    assert not shelf.has_retired()
    assert (read.fd, shelf.pin(3)) == (-1, None)
    shelf[5].path.unlink()
    assert shelf.pin(5) is None
    assert shelf[5].pins_count == 0


def test_unpinned_files_are_closed_when_descriptors_run_out(shelf: Shelf, no_descriptors: Scarce) -> None:
    pinned = [shelf.pin(number) for number in (17, 18, 19, 20)]
    with no_descriptors():
        assert shelf.pin_open(17) is not None
        with pytest.raises(OSError, match="Too many open files"):
            shelf.pin(1)
    assert shelf[1].pins_count == 0
    assert None not in pinned


def test_many_threads_find_each_volume_open(shelf: Shelf) -> None:
    wrong: list[int] = []

    def read(seed: int) -> None:
        for step in range(500):
            number = (seed * 7 + step * 13) % COUNT + 1
            with shelf.pinned(number) as found:
                head = os.pread(found.fd, 4096, 0)
                wrong.extend([number] if volume.record.parse_volume_header(head).number != number else [])

    threads = [threading.Thread(target=read, args=(seed,)) for seed in range(8)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert not wrong
    assert all(shelf[number].pins_count == 0 for number in shelf.numbers())
    assert len(open_numbers(shelf)) <= 4 + len(threads)


def test_a_directory_with_more_volumes_than_files_is_read_written_and_opened_again(
    tmp_path: Path,
    disk,
    new_blob,  # type: ignore[no-untyped-def]
) -> None:
    def opened() -> VolumeStorage:
        return VolumeStorage(tmp_path / "blobs", bytes(16), disk.calls(), disk.space, volumes_open_max=2)

    directory = opened()
    for seed in range(14):  # volumes of 8 MiB: three blobs each
        directory.commit([new_blob(seed, 2 * MIB + 1)])
    assert len(directory.volume_numbers()) == 5
    directory.close()
    again = opened()
    assert len(open_numbers(again.shelf)) == 2
    assert again.index.blobs_count == 14
    again.commit([new_blob(99)])
    again.close()
