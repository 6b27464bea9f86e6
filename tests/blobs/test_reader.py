"""Reads verify what they return: with any flipped bit, the result is the right bytes or Damaged."""

import errno
import os
import random
import resource
from collections.abc import Callable
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.blobs import reader as reader_module
from mys3d.blobs import record
from mys3d.blobs.index import Place
from mys3d.blobs.reader import Reader
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.errors import Damaged
from mys3d.model.digest import Digest
from tests.harness.waiting import eventually

STRETCH = limits.sub_digest_bytes
Build = Callable[..., tuple[Digest, bytes]]
Write = Callable[..., NewBlob]


@pytest.fixture
def tmp_path(disk_path: Path) -> Path:
    return disk_path


@pytest.fixture
def directory(open_directory: Callable[[], VolumeStorage]):
    opened = open_directory()
    yield opened
    opened.close()


@pytest.fixture
def reader(directory: VolumeStorage) -> Reader:
    return Reader(directory)


def flip(directory: VolumeStorage, offset: int, bit: int) -> None:
    fd = directory.shelf[1].fd
    byte = os.pread(fd, 1, offset)[0] ^ 1 << bit
    os.pwrite(fd, bytes([byte]), offset)


def held(reader: Reader, name: Digest, place: Place, start: int, stop: int):
    """What is in memory. A page that is being written to the disk counts as one that is not: it is tried again."""

    def look() -> list:  # an empty range gives empty bytes
        return [] if (found := reader.read_cached(name, place, start, stop)) is None else [found]

    return eventually(look, 10, "the bytes stay in memory", 0.001)[0]


def test_a_cached_read_and_a_waiting_read_return_the_same(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    name, data = blob(1, 3 * STRETCH)
    directory.commit([new_blob(1, 3 * STRETCH)])
    place = directory.index.find(name)
    assert place is not None
    for start, stop in [(0, len(data)), (1, 2), (STRETCH, STRETCH + 1), (STRETCH - 1, 2 * STRETCH + 1), (5, 5)]:
        assert reader.read_waiting(name, place, start, stop) == data[start:stop]
        assert reader.read_cached(name, place, start, stop) in (data[start:stop], None)


def test_bytes_that_are_not_in_memory_are_read_in_a_thread(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    directory.commit([new_blob(1, limits.MIB)])
    name, data = blob(1, limits.MIB)
    place, fd = directory.index.find(name), directory.shelf[1].fd
    assert place is not None
    assert fd is not None
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    if reader.read_cached(name, place, 0, len(data)) is not None:
        pytest.skip("this file system keeps its pages in memory")
    assert reader.read_waiting(name, place, 0, len(data)) == data
    if not reader.nowait:
        pytest.skip("this build of Python, or this file system, has no RWF_NOWAIT")
    assert held(reader, name, place, 0, len(data)) == data


@pytest.mark.parametrize("length", [200, STRETCH + 100])
def test_no_flipped_bit_is_ever_served(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build, length: int
) -> None:
    directory.commit([new_blob(1, length)])
    name, _ = blob(1, length)
    place = directory.index.find(name)
    assert place is not None
    chance = random.Random(length)
    size = record.header_bytes(length) + length
    offsets = range(size) if size < 1000 else [*range(record.header_bytes(length)), *chance.sample(range(size), 300)]
    for offset in offsets:
        bit = chance.randrange(8)
        flip(directory, place.offset + offset, bit)
        with pytest.raises(Damaged):
            reader.read_waiting(name, place, 0, length)
        flip(directory, place.offset + offset, bit)
    assert reader.read_waiting(name, place, 0, length) == blob(1, length)[1]


def test_a_damaged_stretch_affects_only_ranges_that_overlap_it(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    length = 4 * STRETCH
    directory.commit([new_blob(1, length)])
    name, data = blob(1, length)
    place = directory.index.find(name)
    assert place is not None
    flip(directory, place.offset + record.header_bytes(length) + 2 * STRETCH + 9, 3)
    assert reader.read_waiting(name, place, 0, 2 * STRETCH) == data[: 2 * STRETCH]
    assert reader.read_waiting(name, place, 3 * STRETCH, length) == data[3 * STRETCH :]
    for start, stop in [(0, length), (2 * STRETCH, 2 * STRETCH + 1), (2 * STRETCH - 1, 3 * STRETCH + 1)]:
        with pytest.raises(Damaged):
            reader.read_waiting(name, place, start, stop)


def test_a_row_that_points_to_another_blob_is_damage(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    directory.commit([new_blob(1), new_blob(2)])
    other = directory.index.find(blob(2)[0])
    assert other is not None
    with pytest.raises(Damaged, match="the record of"):
        reader.read_waiting(blob(1)[0], other, 0, 10)


def test_a_row_that_points_beyond_the_volume_is_damage(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    directory.commit([new_blob(1)])
    place = directory.index.find(blob(1)[0])
    assert place is not None
    with pytest.raises(Damaged, match="ends at"):
        reader.read_waiting(blob(1)[0], place._replace(offset=9 * limits.MIB), 0, 10)
    with pytest.raises(Damaged, match="volume 5 is missing"):
        reader.read_waiting(blob(1)[0], place._replace(volume=5), 0, 10)


def test_a_file_system_without_nowait_reads_is_tried_once(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> int:
        raise OSError(errno.EOPNOTSUPP, "not supported")

    directory.commit([new_blob(1)])
    place = directory.index.find(blob(1)[0])
    assert place is not None
    monkeypatch.setattr(reader_module.os, "preadv", refuse)
    assert reader.read_cached(blob(1)[0], place, 0, 10) is None
    assert not reader.nowait


@pytest.mark.parametrize("number", [errno.EIO, errno.ENODEV, errno.ESTALE, errno.EUCLEAN])
def test_a_read_error_is_damage_and_takes_the_directory_offline(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch, number: int
) -> None:
    def fail(*_: object) -> int:
        raise OSError(number, os.strerror(number))

    directory.commit([new_blob(1)])
    place = directory.index.find(blob(1)[0])
    assert place is not None
    monkeypatch.setattr(reader_module.os, "preadv", fail)
    with pytest.raises(Damaged, match=os.strerror(number)):
        reader.read_waiting(blob(1)[0], place, 0, 10)
    assert directory.offline is not None


def test_a_bit_that_flips_once_in_memory_is_not_damage(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory.commit([new_blob(1, 3 * STRETCH)])
    name, data = blob(1, 3 * STRETCH)
    place = directory.index.find(name)
    assert place is not None
    preadv, reads = os.preadv, []

    def flaky(fd: int, buffers: list[memoryview], offset: int, flags: int = 0) -> int:
        count = preadv(fd, buffers, offset, flags)
        if not reads:
            buffers[0][count // 2] ^= 4
        reads.append(offset)
        return count

    monkeypatch.setattr(reader_module.os, "preadv", flaky)
    assert reader.read_waiting(name, place, 0, len(data)) == data
    assert len(reads) == 2


PIECE = limits.read_piece_bytes


@pytest.fixture
def large(directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build):
    """A cached blob of four pieces: its digest, its bytes, and a function that reads a piece."""
    directory.commit([new_blob(1, 4 * PIECE)])
    name, data = blob(1, 4 * PIECE)
    place = directory.index.find(name)
    assert place is not None
    reader.read_waiting(name, place, 0, place.length)  # it was written past the page cache
    if reader.read_cached(name, place, 0, 1) is None:
        pytest.skip("this file system cannot tell what is in memory")

    def read(number: int):
        return held(reader, name, place, number * PIECE, (number + 1) * PIECE)

    return name, data, place, read


def test_a_read_from_the_disk_reuses_a_buffer_only_when_its_view_is_gone(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build
) -> None:
    directory.commit([new_blob(1, 2 * PIECE)])
    name, data = blob(1, 2 * PIECE)
    place = directory.index.find(name)
    assert place is not None
    first, second = (reader.read_waiting(name, place, start, start + PIECE) for start in (0, PIECE))
    assert (first, second) == (data[:PIECE], data[PIECE:])
    buffer = first.obj
    del first
    assert reader.read_waiting(name, place, PIECE, 2 * PIECE).obj is buffer


def test_a_view_of_a_piece_stays_as_it_is_while_others_are_read(large) -> None:
    _, data, _, read = large
    kept = read(0)
    assert isinstance(kept, memoryview) and kept.readonly
    for _ in range(3):
        for number in range(4):
            assert read(number) == data[number * PIECE : (number + 1) * PIECE]
    assert kept == data[:PIECE]


def test_a_flipped_bit_in_a_later_piece_is_found_with_the_cached_header(
    large, directory: VolumeStorage, reader: Reader
) -> None:
    name, data, place, read = large
    assert read(0) == data[:PIECE]
    flip(directory, place.offset + record.header_bytes(place.length) + PIECE + 5, 3)
    with pytest.raises(Damaged):
        read(1)
    with pytest.raises(Damaged):
        reader.read_waiting(name, place, PIECE, 2 * PIECE)
    assert read(2) == data[2 * PIECE : 3 * PIECE]


def test_a_cached_header_is_used_only_while_its_blob_is_read(large, directory: VolumeStorage, reader: Reader) -> None:
    name, data, place, read = large
    assert read(1) == data[PIECE : 2 * PIECE]
    flip(directory, place.offset + 70, 1)
    assert read(2) == data[2 * PIECE : 3 * PIECE]
    assert read(3) == data[3 * PIECE :]
    with pytest.raises(Damaged):
        read(1)
    with pytest.raises(Damaged):
        reader.read_waiting(name, place, 2 * PIECE, 3 * PIECE)


def test_a_scrub_does_not_use_cached_headers(large, directory: VolumeStorage, reader: Reader) -> None:
    name, _, place, read = large
    read(0)
    flip(directory, place.offset + 70, 1)
    with pytest.raises(Damaged):
        reader.read_waiting(name, place, 0, place.length)


def test_the_number_of_cached_headers_is_limited(
    directory: VolumeStorage, reader: Reader, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "headers_kept_max", 2)
    directory.commit([new_blob(seed, 2 * PIECE) for seed in range(5)])
    for seed in [*range(5), 0, 1]:
        name, data = blob(seed, 2 * PIECE)
        place = directory.index.find(name)
        assert place is not None
        assert reader.read_cached(name, place, 0, PIECE) in (data[:PIECE], None)
    assert len(reader._headers) <= 2


def test_a_record_that_shares_its_page_is_dropped_from_the_cache_too(
    directory: VolumeStorage, reader: Reader, new_blob: Write
) -> None:
    """Otherwise a bit that flipped in memory is read twice, and costs a copy that is right on the disk."""
    blobs = [new_blob(seed, 500) for seed in range(30)]
    directory.commit(blobs)
    key, fd = blobs[10].key, directory.shelf[1].fd
    place = directory.index.find(key)
    assert place is not None
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    before = blocks_read()
    reader.read_waiting(key, place, 0, 500)
    if blocks_read() == before:
        pytest.skip("this file system keeps its pages in memory, or does not count reads")
    os.pread(fd, limits.MIB, 0)  # waits for what was read ahead
    reader.forget_cached(place)
    before = blocks_read()
    reader.read_waiting(key, place, 0, 500)
    assert blocks_read() > before


def blocks_read() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_inblock
