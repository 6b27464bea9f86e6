"""The read-only check of a directory that is not in use."""

import errno
import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from mys3d.blobs import record
from mys3d.blobs.examine import examine, held, position_of, rows_of
from mys3d.blobs.index import IndexLost
from mys3d.blobs.storage import VolumeStorage
from mys3d.blobs.volume import SUFFIX

CLUSTER = b"cluster of tests"


def test_rows_and_position_are_those_of_the_last_close(open_directory: Callable[[], VolumeStorage], new_blob) -> None:  # type: ignore[no-untyped-def]
    directory = open_directory()
    blobs = [new_blob(seed) for seed in range(5)]
    directory.commit(blobs)
    position, path = directory.index.position, directory.folder / "index"
    directory.close()
    assert position_of(path) == position
    assert [digest for digest, _ in rows_of(path)] == sorted(blob.digest for blob in blobs)


def test_a_missing_index_raises_index_lost_and_writes_no_mark(tmp_path: Path) -> None:
    for read in (position_of, lambda path: list(rows_of(path))):
        with pytest.raises(IndexLost):
            read(tmp_path / "index")
    assert not (tmp_path / "index.lost").exists()


@pytest.fixture
async def folder(tmp_path, open_store, blob):
    """A directory with ten blobs of one volume."""
    async with open_store() as blobs:
        for seed in range(10):
            digest, data = blob(seed)
            await blobs.put(digest, [data], 1)
    return tmp_path / "blobs"


def volume_of(folder: Path) -> Path:
    (path,) = folder.glob(f"*{SUFFIX}")
    return path


def changed(path: Path, needle: bytes, step: int = 0) -> None:
    data = bytearray(path.read_bytes())
    data[data.index(needle) + step] ^= 1
    path.write_bytes(data)


def contents(folder: Path) -> dict[str, bytes]:
    return {str(path): path.read_bytes() for path in folder.rglob("*") if path.is_file() and "LOG" not in path.name}


async def test_an_intact_directory_has_no_faults_and_is_not_changed(folder):
    before = contents(folder)
    assert list(examine(folder, CLUSTER, set())) == []
    assert contents(folder) == before


async def test_a_damaged_blob_is_named(folder, blob):
    digest, data = blob(3)
    changed(volume_of(folder), data[:64], 5)
    (sentence,) = examine(folder, CLUSTER, set())
    assert digest.hex() in sentence and "are damaged" in sentence


async def test_a_damaged_record_header_is_reported(folder, blob):
    digest, _ = blob(3)
    changed(volume_of(folder), digest)
    (sentence,) = examine(folder, CLUSTER, set())
    assert digest.hex() in sentence and "cannot be read" in sentence


async def test_a_missing_volume_is_reported_for_each_of_its_blobs(folder):
    volume_of(folder).unlink()
    sentences = list(examine(folder, CLUSTER, set()))
    assert len(sentences) == 10
    assert all("is missing" in sentence for sentence in sentences)


async def test_an_unreadable_volume_is_named_itself(folder):
    path = volume_of(folder)
    path.write_bytes(bytes(record.RECORDS_START) + path.read_bytes()[record.RECORDS_START :])
    assert str(path) in next(examine(folder, CLUSTER, set()))


async def test_a_volume_of_another_cluster_is_reported(folder):
    assert "belongs to cluster" in next(examine(folder, b"another cluster!", set()))


async def test_a_quarantined_blob_is_reported(folder, open_store, blob, rot):
    digest, _ = blob(2)
    async with open_store() as blobs:
        rot(blobs, digest)
        with pytest.raises(Exception, match="damaged"):
            await blobs.read(digest, 0, 4096)
    (sentence,) = examine(folder, CLUSTER, set())
    assert digest.hex() in sentence and "quarantined" in sentence


async def test_a_damaged_index_is_one_sentence(folder):
    (folder / "index" / "CURRENT").write_text("hello")
    (sentence,) = examine(folder, CLUSTER, set())
    assert "rebuilds it" in sentence


async def test_a_sector_that_cannot_be_read_is_a_sentence(folder, monkeypatch):
    real = os.pread

    def pread(fd, count, offset):
        if count == record.HEADER_BYTES_MAX:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        return real(fd, count, offset)

    monkeypatch.setattr(os, "pread", pread)
    assert all("cannot be read" in sentence for sentence in examine(folder, CLUSTER, set()))


async def test_held_blobs_are_listed_in_order_with_unindexed_and_without_damaged_ones(folder, blob, open_store):
    names = sorted(blob(seed)[0] for seed in range(10))
    assert list(held(folder, set())) == names
    assert list(held(folder, {names[3]})) == [*names[:3], *names[4:]]
    shutil.rmtree(folder / "index")
    assert list(held(folder, set())) == names
    volume_of(folder).unlink()
    assert list(held(folder, set())) == []
    assert not (folder / "index.lost").exists()
