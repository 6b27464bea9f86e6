"""Rows of the index: content, counts, and what survives a restart."""

import ctypes
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

from mys3d import limits
from mys3d.blobs import index_ranges
from mys3d.blobs.index import Index, IndexLost, Place, Position, Use, remove
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import Partition
from mys3d.runtime.caches import index_cache_bytes

OURS = b"d" * 16
A, B = Digest(b"a" * 32), Digest(b"b" * 32)
PLACE = Place(1, 4096, 100, 0, 5)
OTHER = Place(2, 8192, 200, 0, 6)


@pytest.fixture
def index(tmp_path: Path) -> Iterator[Index]:
    index = Index(tmp_path / "index", OURS)
    yield index
    index.close()


def test_a_row_is_found_as_it_was_added(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    assert index.find(A) == PLACE
    assert index.find(B) is None
    assert (index.blobs_count, index.position, index.volumes) == (1, Position(1, 5000), {1})


def test_the_log_of_rocksdb_does_not_grow_with_the_number_of_flushes(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(limits, "rocksdb_log_bytes_max", 50_000)
    index = Index(tmp_path / "index", OURS)
    for number in range(100):
        index.add([(Digest(bytes([number]) * 32), PLACE)], Position(1, 5000 + number))
        index.flush()
    index.close()
    assert sum(path.stat().st_size for path in (tmp_path / "index").glob("LOG*")) < 3 * 50_000
    remove(tmp_path / "index")
    assert list(tmp_path.rglob("LOG*")) == []


def test_asking_about_absent_keys_leaks_no_memory(index: Index) -> None:
    mallinfo = getattr(ctypes.CDLL(None), "mallinfo2", None)
    if mallinfo is None:
        pytest.skip("only glibc counts the allocated bytes")
    mallinfo.restype = type("Counts", (ctypes.Structure,), {"_fields_": [("of", ctypes.c_size_t * 10)]})
    allocated, lookups_count = 7, 100_000  # uordblks in mallinfo2(3)
    before = mallinfo().of[allocated]
    assert not any(index.needs_disk(A) for _ in range(lookups_count))
    assert mallinfo().of[allocated] - before < 16 * lookups_count


def test_a_reopened_index_keeps_its_cache_and_bloom_filters(tmp_path: Path) -> None:
    for _ in range(2):
        Index(tmp_path, OURS).close()
    options = (tmp_path / "LOG").read_text()
    assert "filter_policy: bloomfilter" in options
    assert f"capacity : {index_cache_bytes()}" in options


def test_a_later_record_replaces_an_earlier_one_and_is_counted_once(index: Index) -> None:
    index.add([(A, PLACE), (A, OTHER)], Position(2, 9000))
    assert index.find(A) == OTHER
    assert index.blobs_count == 1
    assert index.volumes == {2}


def test_a_quarantined_blob_is_not_held_and_still_stored(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    assert index.quarantine(A, PLACE)
    assert index.find(A) is None
    assert index_ranges.stored(index, Partition(0x61 << 2 | 0x61 >> 6)) == [BlobRef(A, PLACE.length)]
    assert index.blobs_count == 0
    assert index.forget(A)
    assert index_ranges.stored(index, Partition(0x61 << 2 | 0x61 >> 6)) == []


def test_a_blob_is_quarantined_once(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    assert index.quarantine(A, PLACE)
    assert not index.quarantine(A, PLACE)
    assert index.blobs_count == 0


def test_a_rewritten_blob_is_not_quarantined_for_its_old_record(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    index.add([(A, OTHER)], Position(2, 9000))
    assert not index.quarantine(A, PLACE)
    assert index.find(A) == OTHER


def test_a_quarantined_blob_that_is_rewritten_is_held_again(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    index.quarantine(A, PLACE)
    index.add([(A, OTHER)], Position(2, 9000))
    assert index.find(A) == OTHER
    assert index.blobs_count == 1


def test_rows_survive_a_close(tmp_path: Path) -> None:
    first = Index(tmp_path / "index", OURS)
    first.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    first.close()
    second = Index(tmp_path / "index", OURS)
    assert (second.find(A), second.find(B)) == (PLACE, OTHER)
    assert (second.blobs_count, second.position, second.volumes) == (2, Position(2, 9000), {1, 2})
    second.close()


def test_an_index_of_another_directory_is_lost(tmp_path: Path) -> None:
    first = Index(tmp_path / "index", OURS)
    first.add([(A, PLACE)], Position(1, 5000))
    first.close()
    with pytest.raises(IndexLost, match="directory"):
        Index(tmp_path / "index", b"x" * 16)


def test_an_unreadable_index_raises_index_lost_and_can_be_rebuilt(tmp_path: Path) -> None:
    path = tmp_path / "index"
    Index(path, OURS).close()
    (path / "CURRENT").write_bytes(b"no manifest")
    with pytest.raises(IndexLost):
        Index(path, OURS)
    remove(path)
    Index(path, OURS).close()


def rot_tables(path: Path) -> None:
    for table in path.glob("*.sst"):
        data = bytearray(table.read_bytes())
        data[: len(data) // 2] = bytes(len(data) // 2)
        table.write_bytes(data)


def test_damaged_rows_raise_index_lost_at_each_later_open(tmp_path: Path) -> None:
    path = tmp_path / "index"
    names = [Digest(number.to_bytes(32, "big")) for number in range(5000)]
    first = Index(path, OURS)
    first.add([(name, PLACE) for name in names], Position(1, 5000))
    first.close()
    rot_tables(path)
    try:
        second = Index(path, OURS)
    except IndexLost:
        pass
    else:
        with pytest.raises(IndexLost, match="has to be rebuilt"):
            second.find(names[0])
        with pytest.raises(IndexLost):
            index_ranges.stored(second, Partition(0))
        second.close()
    with pytest.raises(IndexLost, match="found unreadable before"):
        Index(path, OURS)
    remove(path)
    third = Index(path, OURS)
    assert third.find(names[0]) is None
    third.close()


def test_a_volume_is_used_by_what_is_held_in_it_and_by_what_is_quarantined(tmp_path: Path) -> None:
    first = Index(tmp_path / "index", OURS)
    first.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    assert first.quarantine(B, OTHER)
    assert (first.use_of(1), first.use_of(2)) == ((192, 0), (0, 1))
    assert first.forget(B) is not None
    assert first.use_of(2) == (0, 0)
    first.add([(A, OTHER)], Position(2, 10_000))
    first.close()
    second = Index(tmp_path / "index", OURS)
    assert (second.use_of(1), second.use_of(2)) == ((0, 0), (288, 0))
    second.close()


def test_a_forgotten_blob_has_no_row_and_is_forgotten_once(index: Index) -> None:
    index.add([(A, PLACE)], Position(1, 5000))
    assert index.forget(A) == {A: PLACE}
    assert (index.record_of(A), index.blobs_count) == (None, 0)
    assert index.forget(A) == {}


def test_only_rows_that_name_the_old_place_are_swapped(index: Index) -> None:
    moved, newer = Place(3, 4096, 100, 0, 5), Place(3, 9000, 200, 0, 9)
    index.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    index.add([(B, newer)], Position(3, 9300))
    index.swap([(A, PLACE, moved), (B, OTHER, moved)], Position(3, 9999))
    assert (index.find(A), index.find(B)) == (moved, newer)
    assert index.position == Position(3, 9999)
    index.forget(A)
    index.swap([(A, moved, OTHER)], Position(3, 9999))
    assert index.find(A) is None


def test_only_an_unused_volume_can_be_dropped_from_the_index(index: Index, tmp_path: Path) -> None:
    index.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    with pytest.raises(AssertionError, match="in use"):
        index.check_unused([1])
    index.forget(A)
    index.check_unused([1])
    index.drop_volumes([1])
    assert index.volumes == {2}


def test_a_volume_that_only_counts_as_empty_is_never_dropped(index: Index, tmp_path: Path) -> None:
    index.add([(A, PLACE), (B, OTHER)], Position(2, 9000))
    index._uses[1] = Use(0, 0)
    with pytest.raises(IndexLost, match=r"rows name one of the volumes \[1\]"):
        index.check_unused([1])
    assert index.find(A) == PLACE
    assert (tmp_path / "index.lost").exists()  # the next open counts again


@pytest.mark.parametrize("kind", [AssertionError, TypeError, AttributeError, ValueError, OSError])
def test_a_bug_is_not_taken_for_a_broken_index(index: Index, tmp_path: Path, kind: type[Exception]) -> None:
    def fail(*_: object) -> None:
        raise kind("ours")

    rows, index._rows, index._get = index._rows, SimpleNamespace(write=fail, flush=fail, iter=fail), fail
    for call in (
        lambda: index.find(A),
        lambda: index.add([], Position(1, 5000)),
        lambda: index_ranges.stored(index, Partition(0)),
        index.flush,
    ):
        with pytest.raises(kind, match="ours"):
            call()
    assert not (tmp_path / "index.lost").exists()
    index._rows = rows
