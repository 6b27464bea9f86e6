"""Rebuilding an index: completely, in bounded batches, and never when files only lack descriptors."""

import os
import resource
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from unittest import mock

import pytest

from mys3d import limits
from mys3d.blobs import opening
from mys3d.blobs.examine import examine
from mys3d.blobs.index import Index, IndexLost, IndexStuck, Position, SealedSizes
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.model.digest import Digest

Open = Callable[[], VolumeStorage]
Write = Callable[..., NewBlob]
Build = Callable[..., tuple[Digest, bytes]]


def test_rows_are_written_in_bounded_batches_and_the_position_never_runs_ahead_of_them(
    open_directory: Open, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "index_rows_max", 7)
    first = open_directory()
    first.commit([new_blob(seed, 100) for seed in range(40)])
    first.close()
    shutil.rmtree(first.folder / "index")
    batches: list[int] = []
    real = Index.add

    def add(index: Index, blobs: list[object], position: Position) -> object:
        batches.append(len(blobs))
        assert all(place.offset < position.offset for _, place in blobs)  # type: ignore[attr-defined]
        return real(index, blobs, position)  # type: ignore[arg-type]

    monkeypatch.setattr(Index, "add", add)
    second = open_directory()
    assert batches == [7, 7, 7, 7, 7, 5]
    assert (second.recovered_count, second.index.blobs_count) == (40, 40)
    second.close()


def test_an_interrupted_rebuild_continues_where_its_rows_end(
    open_directory: Open, new_blob: Write, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "index_rows_max", 10)
    first = open_directory()
    first.commit([new_blob(seed, 100) for seed in range(60)])
    first.close()
    shutil.rmtree(first.folder / "index")
    real = opening._Rows.write
    written: list[int] = []

    def write(rows: opening._Rows, end: int) -> None:
        if len(written) == 3:
            raise OSError("killed")
        written.append(end)
        real(rows, end)

    monkeypatch.setattr(opening._Rows, "write", write)
    with pytest.raises(OSError, match="killed"):
        open_directory()  # rows are flushed when the index is closed
    monkeypatch.setattr(opening._Rows, "write", real)
    second = open_directory()
    assert (second.recovered_count, second.index.blobs_count) == (30, 60)
    second.close()


def test_a_sealed_volume_ends_where_its_records_end_after_a_restart_too(open_directory: Open, new_blob: Write) -> None:
    first = open_directory()
    first.commit([new_blob(seed, 3 * limits.MIB) for seed in range(5)])
    ends = {number: first.shelf[number].end for number in (1, 2)}
    first.close()
    second = open_directory()
    assert {number: second.shelf[number].end for number in (1, 2)} == ends
    second.close()


@pytest.mark.parametrize("is_end_known", [True, False], ids=["sealed now", "sealed by 0.13"])
def test_a_shortened_sealed_volume_holds_no_blobs_beyond_its_end(
    open_directory: Open, new_blob: Write, monkeypatch: pytest.MonkeyPatch, is_end_known: bool
) -> None:
    first, blobs = open_directory(), [new_blob(seed, 100_000) for seed in range(10)]
    first.commit(blobs)
    keys = [blob.key for blob in blobs]
    if is_end_known:  # the others would fit into what is left
        first.index.forget(*keys[:5])
    path, cut = first.shelf[1].path, first.index.find(keys[7]).offset + 5_000
    assert first.seal(lambda _: True)
    if not is_end_known:
        first.index._rows.delete(b"w" + (1).to_bytes(4, "big"))
    first.close()
    os.truncate(path, cut)
    second = open_directory()
    assert [second.index.find(key) is not None for key in (*keys[5:7], *keys[8:])] == [True, True, False, False]
    second.close()
    monkeypatch.setattr(opening, "remove", lambda _: pytest.fail("the index is rebuilt at each start"))
    open_directory().close()


def test_the_first_start_after_an_upgrade_notes_where_the_sealed_volumes_end(
    open_directory: Open, new_blob: Write
) -> None:
    dead, live = new_blob(0, 100_000), new_blob(1)
    with closing(open_directory()) as first:
        first.commit([dead, live])
        first.index.forget(dead.key)
        path, cut = first.shelf[1].path, first.index.find(live.key).offset
        assert first.seal(lambda _: True)
        first.index._rows.delete(b"w" + (1).to_bytes(4, "big"))
    open_directory().close()
    os.truncate(path, cut)
    with closing(open_directory()) as moved:
        assert moved.index.find(live.key) is None


@pytest.mark.parametrize("kept_bytes", [0, 40, 5_000], ids=["between records", "in a header", "in the data"])
@pytest.mark.parametrize("kept_count", [0, 3])
def test_a_shortened_volume_holds_only_whole_blobs_and_all_of_them_once_it_is_copied_again(
    open_directory: Open, new_blob: Write, monkeypatch: pytest.MonkeyPatch, kept_bytes: int, kept_count: int
) -> None:
    first, blobs = open_directory(), [new_blob(seed, 100_000) for seed in range(6)]
    first.commit(blobs)
    keys, path = [blob.key for blob in blobs], first.shelf[1].path
    cut = first.index.find(keys[kept_count]).offset + kept_bytes
    assert first.seal(lambda _: True)
    first.close()
    whole = path.read_bytes()

    def held() -> list[bytes]:
        open_directory().close()
        with monkeypatch.context() as patch:
            patch.setattr(opening, "remove", lambda _: pytest.fail("the index is rebuilt at each start"))
            with closing(open_directory()) as again:
                return [key for key in keys if again.index.find(key) is not None]

    os.truncate(path, cut)
    assert held() == keys[:kept_count]
    path.write_bytes(whole)
    assert held() == keys, "compaction would drop the others as dead"


@pytest.mark.parametrize("copied", ["*.volume", "**/*"], ids=["the volumes", "all files"])
@pytest.mark.parametrize(("volumes_count", "is_killed"), [(1, False), (3, False), (3, True)])
def test_repeating_an_interrupted_copy_overwrites_no_blob_that_was_written_meanwhile(
    open_directory: Open, new_blob: Write, tmp_path: Path, volumes_count: int, is_killed: bool, copied: str
) -> None:
    old, new = [new_blob(seed) for seed in range(6 * volumes_count)], [new_blob(100), new_blob(101)]
    with closing(open_directory()) as first:
        for start in range(0, len(old), 6):
            first.seal(lambda _: True)
            first.commit(old[start : start + 6])
        cut = first.index.find(old[2].key).offset + 1_000
    original = shutil.copytree(first.folder, tmp_path / "original")
    shortened, *absent = sorted(first.folder.glob("*.volume"))
    os.truncate(shortened, cut)
    for path in absent:
        path.unlink()
    if is_killed:
        with mock.patch.object(Index, "add", side_effect=OSError("killed")), pytest.raises(OSError, match="killed"):
            open_directory()
    with closing(open_directory()) as second:
        second.commit(new[:1])
        second.seal(lambda _: True)
        second.commit(new[1:])
    for path in filter(Path.is_file, original.glob(copied)):
        shutil.copy(path, first.folder / path.relative_to(original))
    with closing(open_directory()) as third:
        assert all(third.index.find(blob.key) for blob in old + new)
    assert list(examine(first.folder, first.identity.cluster_id, set())) == []


def test_an_index_whose_sizes_of_volumes_are_unreadable_is_rebuilt_at_once(
    open_directory: Open, new_blob: Write
) -> None:
    blob = new_blob(0)
    with closing(open_directory()) as first:
        first.commit([blob])
        assert first.seal(lambda _: True)
    damaged = mock.patch.object(SealedSizes, "has_shrunk", side_effect=IndexLost("block checksum mismatch"))
    with damaged, closing(open_directory()) as second:
        assert second.index.find(blob.key) is not None


@contextmanager
def free_descriptors(count: int) -> Iterator[None]:
    """Limit how many more files this process can open."""
    used, before = [os.open(os.devnull, os.O_RDONLY)], resource.getrlimit(resource.RLIMIT_NOFILE)
    last = max(map(int, os.listdir("/proc/self/fd")))
    while used[-1] < last:
        used.append(os.open(os.devnull, os.O_RDONLY))
    resource.setrlimit(resource.RLIMIT_NOFILE, (used[-1] + 1 + count, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, before)
        for fd in used:
            os.close(fd)


def test_an_index_is_not_rebuilt_because_too_many_files_are_open(open_directory: Open, new_blob: Write) -> None:
    first = open_directory()
    first.commit([new_blob(seed, 100) for seed in range(5)])
    first.close()
    refusals: list[Exception] = []
    for count in range(100):
        try:
            with free_descriptors(count):
                second = open_directory()
            break
        except (OSError, IndexStuck) as error:
            refusals.append(error)
    assert {type(error) for error in refusals} == {OSError, IndexStuck}
    assert (second.recovered_count, second.index.blobs_count) == (0, 5)
    second.close()
