"""A disk error in a walk over a volume costs its directory, never the node, and an export reads around it."""

import errno
import os
import shutil

import pytest

from mys3d import limits
from mys3d.blobs import scan
from mys3d.blobs.volume import Volume
from tests.blobs.bad_sectors import SECTOR, spoil

LENGTH = 60 * limits.KIB


@pytest.fixture
def filled(new_blob):
    """Write 20 blobs into a directory; return their volume and the offsets of their records."""

    def fill(directory):
        blobs = [new_blob(seed, LENGTH) for seed in range(20)]
        directory.commit(blobs)
        return directory.shelf[1], [directory.index.find(each.digest).offset for each in blobs]

    return fill


@pytest.mark.parametrize("number", [errno.EIO, errno.EUCLEAN])
async def test_an_unreadable_header_in_a_compaction_takes_the_directory_offline(
    open_store, filled, new_blob, monkeypatch, number
):
    async with open_store() as blobs:
        directory = blobs.directories[0]
        volume, offsets = filled(directory.storage)
        for seed in range(10):
            directory.forget(new_blob(seed, LENGTH).digest)
        spoil(monkeypatch, volume.path, offsets[5], number=number)
        (obstacle,) = map(str, await blobs.reclaim(purges=True))
        assert os.strerror(number) in obstacle and obstacle == str(directory.offline)
        assert volume.path.exists()


@pytest.mark.parametrize("number", [errno.EIO, errno.EUCLEAN])
async def test_an_unreadable_header_in_a_scrub_takes_the_directory_offline(
    open_store, filled, new_blob, monkeypatch, number
):
    monkeypatch.setattr(limits, "reclaim_seconds", 0)
    async with open_store() as blobs:
        directory = blobs.directories[0]
        volume, offsets = filled(directory.storage)
        directory.forget(new_blob(4, LENGTH).digest)
        spoil(monkeypatch, volume.path, offsets[5], number=number)
        step = await blobs.verify("", limits.GIB)
        assert os.strerror(number) in str(directory.offline)
        assert (await blobs.verify(step.after, limits.GIB)).after is None


async def test_a_volume_whose_size_cannot_be_read_takes_the_directory_offline(open_store, filled, monkeypatch):
    def size(_):
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    async with open_store() as blobs:
        filled(blobs.directories[0].storage)
        monkeypatch.setattr(Volume, "size", property(size))
        (usage,) = blobs.usage().directories
        assert "size of a volume" in usage.offline and not usage.is_writable


def test_the_records_around_bad_sectors_are_found(open_directory, filled, monkeypatch):
    directory = open_directory()
    volume, offsets = filled(directory)
    spoil(monkeypatch, volume.path, offsets[5], count=3)
    spoil(monkeypatch, volume.path, offsets[6])
    spoil(monkeypatch, volume.path, offsets[12] + LENGTH // 2)  # in the data, which is not read
    errors = []
    found = [header.offset for header in scan.headers_around_bad_sectors(volume, errors.append)]
    assert found == offsets[:5] + offsets[7:]
    assert len(errors) == 4
    directory.close()


def test_small_records_just_before_a_bad_sector_are_found(open_directory, new_blob, monkeypatch):
    directory = open_directory()
    directory.commit([new_blob(seed, 176) for seed in range(48)])  # 16 in each sector
    volume = directory.shelf[1]
    spoil(monkeypatch, volume.path, 2 * SECTOR)
    assert len(list(scan.headers_around_bad_sectors(volume, lambda _: None))) == 32
    directory.close()


def test_a_volume_with_too_many_bad_sectors_is_given_up(open_directory, filled, monkeypatch):
    directory = open_directory()
    volume, offsets = filled(directory)
    monkeypatch.setattr(limits, "bad_sectors_per_volume_max", 2)
    spoil(monkeypatch, volume.path, offsets[5], count=3)
    with pytest.raises(OSError, match=os.strerror(errno.EIO)):
        list(scan.headers_around_bad_sectors(volume, lambda _: None))
    directory.close()


@pytest.mark.parametrize("victim", [5, 19])
def test_a_header_that_is_unreadable_for_a_moment_is_not_left_out_of_a_rebuilt_index(
    open_directory, filled, monkeypatch, victim
):
    first = open_directory()
    _, offsets = filled(first)
    first.close()
    shutil.rmtree(first.folder / "index")

    def pread(fd, length, start, real=os.pread):
        if start <= offsets[victim] < start + length:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return real(fd, length, start)

    with monkeypatch.context() as patch, pytest.raises(OSError, match=os.strerror(errno.EIO)):
        patch.setattr(os, "pread", pread)  # the search for the next header uses another call, and succeeds
        open_directory()
    second = open_directory()
    assert second.index.blobs_count == 20
    second.close()
