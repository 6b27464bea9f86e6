"""Compaction of volumes that are mostly dead, with a crash at any step."""

import contextlib
import errno
import os
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.blobs import compaction, reclaiming, record
from mys3d.blobs.index import Index, IndexLost, Use
from mys3d.blobs.reader import Reader
from mys3d.blobs.space import Space
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.errors import Damaged, Unavailable
from mys3d.limits import KIB, MIB
from mys3d.model.digest import Digest
from tests.blobs.fuse import Fuse, burning_index
from tests.blobs.goals import calm

Open = Callable[..., VolumeStorage]
Write = Callable[..., NewBlob]
Build = Callable[..., tuple[Digest, bytes]]
Crash = Callable[[VolumeStorage], None]
LENGTH = 60 * KIB  # too small to be punched out; 136 of them fill a volume of 8 MiB
COUNT = 300  # two volumes are full, a third is being written


def fill(directory: VolumeStorage, new_blob: Write, dead_share: int = 3) -> set[int]:
    """Write blobs and forget two of three; return the seeds of the live ones."""
    for first in range(0, COUNT, 100):
        directory.commit([new_blob(seed, LENGTH, touch=7) for seed in range(first, first + 100)])
    living = {seed for seed in range(COUNT) if seed % dead_share == 0}
    for seed in range(COUNT):
        if seed not in living:
            directory.forget(new_blob(seed, LENGTH).digest)
    return living


def compact(directory: VolumeStorage, number: int) -> list[Digest]:
    """Do all steps; return the damaged records."""
    offset: int | None = 0
    while offset is not None:
        step = compaction.copy_step(directory, Reader(directory), number, offset, 2 * MIB)
        if step.bad:
            return [bad.digest for bad in step.bad]
        offset = step.next_offset
    left = compaction.left_behind(directory, Reader(directory), number)
    compaction.remove_empty(directory)
    return [bad.digest for bad in left]


def check(directory: VolumeStorage, blob: Build, living: set[int]) -> None:
    """Check that every live blob, and every forgotten one that is held again, is read correctly."""
    reader = Reader(directory)
    for seed in range(COUNT):
        name, data = blob(seed, LENGTH)
        place = directory.index.find(name)
        assert place is not None or seed not in living, seed
        if place is not None:
            assert reader.read_waiting(name, place, 0, LENGTH) == data


def test_a_volume_that_is_mostly_dead_is_chosen_and_one_that_is_not_stays(
    open_directory: Open, new_blob: Write
) -> None:
    directory = open_directory()
    fill(directory, new_blob, dead_share=1)
    assert compaction.choose(directory, calm()) is None
    for seed in range(136, 230):
        directory.forget(new_blob(seed, LENGTH).digest)
    assert compaction.choose(directory, calm()) == 2
    for seed in range(130):
        directory.forget(new_blob(seed, LENGTH).digest)
    assert compaction.choose(directory, calm()) == 1  # it frees more
    for seed in range(230, COUNT):
        directory.forget(new_blob(seed, LENGTH).digest)
    assert 3 not in {compaction.choose(directory, calm())}  # it is still being written
    directory.close()


def test_compaction_frees_space_and_keeps_every_live_blob_with_its_touch(
    open_directory: Open, new_blob: Write, blob: Build
) -> None:
    directory = open_directory()
    living = fill(directory, new_blob)
    before = directory.index.blobs_count
    while (number := compaction.choose(directory, calm())) is not None:
        assert compact(directory, number) == []
        assert not (directory.folder / f"{number:08d}.volume").exists()
    assert directory.volume_numbers()[0] == 3
    assert directory.index.blobs_count == before == len(living)
    check(directory, blob, living)
    assert {directory.index.find(blob(seed, LENGTH)[0]).touch for seed in living} == {7}
    directory.close()
    again = open_directory()  # the index names no volume that is gone
    assert (again.recovered_count, again.index.blobs_count) == (0, len(living))
    check(again, blob, living)
    again.close()
    shutil.rmtree(again.folder / "index")
    rebuilt = open_directory()
    check(rebuilt, blob, living)
    rebuilt.close()


def test_a_volume_without_live_blobs_is_removed_without_copying(open_directory: Open, new_blob: Write, disk) -> None:
    directory = open_directory()
    fill(directory, new_blob, dead_share=COUNT)
    disk.written.clear()
    assert compact(directory, 2) == []
    assert disk.written == []
    assert directory.volume_numbers() == [1, 3]
    directory.close()


def test_nothing_is_copied_while_the_disk_has_no_space_for_it(open_directory: Open, new_blob: Write, disk) -> None:
    directory = open_directory()
    fill(directory, new_blob)
    assert compaction.choose(directory, calm()) is not None
    disk.free_bytes = 8 * MIB  # the floor is 16 MiB, and a little is left of the volume being written
    assert compaction.choose(directory, calm()) is None
    with pytest.raises(Unavailable, match="too little free space"):
        compact(directory, 1)
    directory.close()


def test_the_row_of_a_blob_forgotten_or_rewritten_during_its_copy_is_unchanged(
    open_directory: Open, new_blob: Write, blob: Build
) -> None:
    directory = open_directory()
    living = fill(directory, new_blob)
    real = directory.move

    def race(moves: Sequence[tuple[NewBlob, object]]) -> None:
        directory.forget(moves[0][0].digest)
        directory.commit([new_blob(3, LENGTH, touch=9)])
        real(moves)  # type: ignore[arg-type]

    directory.move = race
    compaction.copy_step(directory, Reader(directory), 1, 0, MIB)
    assert directory.index.find(blob(0, LENGTH)[0]) is None  # blob 0 is the first that was copied
    place = directory.index.find(blob(3, LENGTH)[0])
    assert place is not None and place.touch == 9
    directory.move = real
    compact(directory, 1)
    check(directory, blob, living - {0})
    directory.close()


def test_a_read_under_way_finishes_and_a_later_one_finds_the_copy(
    open_directory: Open, new_blob: Write, blob: Build
) -> None:
    directory = open_directory()
    fill(directory, new_blob)
    name = blob(0, LENGTH)[0]
    old = directory.index.find(name)
    assert old is not None
    pinned = directory.pin(1)
    assert pinned is not None
    compact(directory, 1)
    assert os.pread(pinned.fd, 4, old.offset) == record.MAGIC  # the file is unlinked but still open
    directory.unpin(pinned)
    reclaiming.punch_dead(directory)
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(pinned.fd)
    with pytest.raises(Damaged, match="is missing"):
        Reader(directory).read_waiting(name, old, 0, 10)
    directory.close()


@pytest.mark.parametrize("is_header", [True, False])
def test_a_volume_with_damage_is_compacted_after_its_repair(
    open_directory: Open, new_blob: Write, blob: Build, is_header: bool
) -> None:
    directory = open_directory()
    living = fill(directory, new_blob)
    name = blob(3, LENGTH)[0]
    place = directory.index.find(name)
    assert place is not None
    with (directory.folder / "00000001.volume").open("r+b") as file:
        os.pwrite(file.fileno(), b"\xff\xff", place.offset + (8 if is_header else 500))
    assert compact(directory, 1) == [name]
    assert 1 in directory.volume_numbers()
    directory.index.quarantine(name, directory.index.find(name))
    assert compaction.choose(directory, calm()) != 1
    compact(directory, 1)
    assert 1 in directory.volume_numbers()
    directory.commit([new_blob(3, LENGTH)])  # repaired
    compact(directory, 1)
    assert 1 not in directory.volume_numbers()
    check(directory, blob, living)
    directory.close()


@pytest.fixture
def crash_at(
    tmp_path: Path, new_blob: Write, crash: Crash, has_room: bool
) -> Callable[[int], tuple[str | None, set[int]]]:
    """Compact a volume and lose the power at call number k; return that call and the live blobs.

    Without `has_room` the copies take the last free byte, so the index is flushed only after the old file is gone.
    """

    def run(k: int) -> tuple[str | None, set[int]]:
        shutil.rmtree(tmp_path / "blobs", ignore_errors=True)
        fuse = Fuse()
        emptied: list[VolumeStorage] = []

        def space(folder: Path) -> Space:
            is_full = any(not each.index.use_of(1).held_bytes for each in emptied) and any(folder.glob("*01.volume"))
            return Space(512 * MIB, 0 if is_full else 300 * MIB)

        directory = VolumeStorage(tmp_path / "blobs", b"cluster of tests", fuse.calls(), space)
        living = fill(directory, new_blob)
        directory.index.flush()
        burning_index(directory, fuse)
        emptied += [] if has_room else [directory]
        fuse.left = k
        with contextlib.suppress(OSError, Unavailable):
            compact(directory, 1)
        fuse.left = None
        crash(directory)
        return (fuse.burnt[0] if fuse.burnt else None), living

    return run


@pytest.mark.parametrize("has_room", [True, False])
def test_a_crash_at_any_step_keeps_every_live_blob(
    crash_at: Callable[[int], tuple[str | None, set[int]]], open_directory: Open, blob: Build, has_room: bool
) -> None:
    steps: list[str] = []
    while True:
        step, living = crash_at(len(steps))
        for _ in range(2):  # a second start finds the same
            directory = open_directory()
            check(directory, blob, living)
            directory.close()
        directory = open_directory()
        while (number := compaction.choose(directory, calm())) is not None:
            assert compact(directory, number) == []  # and the compaction can be finished
        check(directory, blob, living)
        directory.close()
        if step is None:
            break
        steps.append(step)
    assert steps[:4] == ["allocate", "write", "sync", "swap"]
    assert steps[-3:] == (["flush", "unlink", "drop_volumes"] if has_room else ["unlink", "drop_volumes", "flush"])


@pytest.mark.parametrize("is_unreadable", [False, True])
def test_a_volume_that_was_away_for_one_start_is_held_again_and_not_removed_as_empty(
    open_directory: Open, new_blob: Write, blob: Build, is_unreadable: bool
) -> None:
    first = open_directory()
    living = fill(first, new_blob, dead_share=1)
    first.close()
    path = first.folder / "00000002.volume"
    away = path.rename(first.folder.with_name("away"))
    if is_unreadable:
        path.write_bytes(bytes(record.RECORDS_START))
    open_directory().close()
    away.rename(path)
    back = open_directory()
    assert compaction.remove_empty(back) == 0
    check(back, blob, living)
    back.close()


def test_neither_a_volume_without_rows_nor_a_crash_before_its_removal_costs_a_rebuild(
    open_directory: Open, new_blob: Write, crash: Crash, disk
) -> None:
    first = open_directory()
    first.commit([new_blob(seed, 3 * MIB) for seed in range(3)])
    for seed in range(2):
        first.forget(new_blob(seed, 3 * MIB).digest)
    reclaiming.punch_dead(first)
    first.close()
    shutil.rmtree(first.folder / "index")
    second = open_directory()
    disk.unlink_errno = errno.EIO
    with pytest.raises(Unavailable):
        compaction.remove_empty(second)
    crash(second)
    third = open_directory()
    assert (third.recovered_count, third.index.blobs_count, third.volume_numbers()) == (0, 1, [1, 2])
    third.close()


@pytest.mark.parametrize("is_in_one_volume", [False, True])
def test_a_rebuilt_index_prefers_a_record_to_its_torn_copy(
    open_directory: Open, new_blob: Write, crash: Crash, is_in_one_volume: bool
) -> None:
    first, blobs = open_directory(), [new_blob(1), new_blob(2)]
    first.commit(blobs)
    first.seal(lambda _: not is_in_one_volume)
    first.index.flush()
    first.move([(each, first.index.find(each.key)) for each in blobs])
    torn = first.index.find(blobs[0].key)
    os.pwrite(first.shelf[torn.volume].fd, bytes(512), torn.offset + 512)  # the power went during the sync
    crash(first)
    second = open_directory()
    second.commit([new_blob(3)])  # its header says that all before it was synced
    second.close()
    shutil.rmtree(first.folder / "index")
    third = open_directory()
    compaction.remove_empty(third)
    for each in blobs:
        assert Reader(third).read_waiting(each.key, third.index.find(each.key), 0, each.length) == each.data[0]
    third.close()


@pytest.mark.parametrize("free", [compaction.remove_empty, reclaiming.punch_dead])
def test_space_is_not_freed_in_another_directory_that_has_taken_the_path(
    open_directory: Open, new_blob: Write, tmp_path: Path, free: Callable[[VolumeStorage], int]
) -> None:
    blobs = [new_blob(seed, 3 * MIB) for seed in range(3)]
    other = open_directory()
    other.commit(blobs)
    other.close()
    waiting = other.folder.rename(tmp_path / "other")
    before = (waiting / "00000001.volume").read_bytes()
    directory = open_directory()
    directory.commit(blobs)
    for each in blobs[:2]:
        directory.forget(each.key)
    directory.shelf._close_surplus(0)  # as on a disk with more volumes than open files
    directory.folder.rename(tmp_path / "away")
    waiting.rename(directory.folder)
    with contextlib.suppress(Unavailable):
        free(directory)
    is_unchanged = (directory.folder / "00000001.volume").read_bytes() == before
    assert is_unchanged and directory.offline is not None
    directory.close()


def test_records_are_not_moved_into_a_volume_whose_file_was_deleted(open_directory: Open, new_blob: Write) -> None:
    first = open_directory()
    living = fill(first, new_blob)
    (first.folder / "00000003.volume").unlink()
    with pytest.raises(Unavailable):
        compact(first, 1)
    first.close()
    second = open_directory()
    assert all(second.index.find(new_blob(seed, LENGTH).key) for seed in living if seed < 200)
    second.close()


@pytest.fixture
def scans(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """Every index counts as large. Returns where its scans began."""
    starts, scan = [], Index.scan
    monkeypatch.setattr(limits, "index_scan_rows_max", 0)
    monkeypatch.setattr(Index, "scan", lambda self, start, stop: starts.append(start) or scan(self, start, stop))
    return starts


@pytest.mark.parametrize("length", [LENGTH, 200 * KIB], ids=["whole", "punched"])
def test_a_large_index_is_not_scanned_to_remove_a_volume(
    length: int, open_directory: Open, new_blob: Write, scans: list[bytes]
) -> None:
    directory = open_directory()
    blobs = [new_blob(seed, length) for seed in range(9 * MIB // length)]
    directory.commit(blobs[:-20])
    directory.commit(blobs[-20:])
    directory.commit([new_blob(1000, length)])
    for each in blobs:
        directory.forget(each.digest)
    reclaiming.punch_dead(directory)
    scans.clear()
    assert compaction.remove_empty(directory) == 1
    assert not scans
    directory.close()


@pytest.mark.parametrize("is_header_damaged", [False, True])
def test_a_volume_that_only_counts_as_empty_stays_with_a_large_index(
    is_header_damaged: bool, open_directory: Open, new_blob: Write, scans: list[bytes]
) -> None:
    directory = open_directory()
    fill(directory, new_blob, dead_share=COUNT - 1)
    place, path = directory.index.find(new_blob(0, LENGTH).digest), directory.folder / "00000001.volume"
    if is_header_damaged:
        with path.open("r+b") as file:
            os.pwrite(file.fileno(), bytes(16), place.offset)
    directory.index._uses[1] = Use(0, 0)
    scans.clear()
    with pytest.raises(IndexLost, match="rows name one of the volumes"):
        compaction.remove_empty(directory)
    assert path.exists() and bool(scans) == is_header_damaged
    directory.close()
