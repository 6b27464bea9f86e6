"""Verifying every blob in disk order: all damage to live bytes is found."""

import os
import random
from collections.abc import Callable

import pytest

from mys3d import limits
from mys3d.blobs import reclaiming, record
from mys3d.blobs.reader import Reader
from mys3d.blobs.storage import NewBlob, VolumeStorage
from mys3d.blobs.store import BlobStore
from mys3d.blobs.verify import Step, cursor_of, parse_cursor, verify_step
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch

Build = Callable[..., tuple[Digest, bytes]]
Write = Callable[..., NewBlob]
EPOCH = GcEpoch(1)


@pytest.fixture
def directory(open_directory: Callable[[], VolumeStorage]):
    opened = open_directory()
    yield opened
    opened.close()


def flip(directory: VolumeStorage, number: int, offset: int, bit: int = 0) -> None:
    path = directory.folder / f"{number:08d}.volume"
    with path.open("r+b") as file:
        byte = os.pread(file.fileno(), 1, offset)[0] ^ 1 << bit
        os.pwrite(file.fileno(), bytes([byte]), offset)


def all_steps(directory: VolumeStorage, bytes_max: int) -> list[Step]:
    reader = Reader(directory)
    steps = [verify_step(directory, reader, 0, 0, bytes_max)]
    while (offset := steps[-1].next_offset) is not None:
        steps.append(verify_step(directory, reader, steps[-1].next_volume, offset, bytes_max))
    return steps


def found_bad(steps: list[Step]) -> set[Digest]:
    return {bad.digest for step in steps for bad in step.bad}


def test_a_cursor_is_parsed_back_and_sorts_in_disk_order() -> None:
    text = cursor_of(b"\x07" * 16, 12, 4096)
    assert parse_cursor(text) == ("07" * 16, 12, 4096)
    assert parse_cursor("") == ("", 0, 0)
    assert text < cursor_of(b"\x07" * 16, 12, 1_000_000) < cursor_of(b"\x07" * 16, 13, 0)


def test_steps_cross_volumes_and_read_each_blob_once(directory: VolumeStorage, new_blob: Write) -> None:
    directory.commit([new_blob(seed, 3 * limits.MIB) for seed in range(5)])  # two in each volume
    steps = all_steps(directory, limits.MIB)
    assert [step.blobs_count for step in steps if step.blobs_count] == [1] * 5
    assert sum(step.blobs_count for step in all_steps(directory, limits.GIB)) == 5


def test_records_of_forgotten_or_rewritten_blobs_are_not_read(
    directory: VolumeStorage, new_blob: Write, blob: Build
) -> None:
    directory.commit([new_blob(seed) for seed in range(4)])
    directory.forget(blob(1)[0])
    directory.commit([new_blob(2)])
    flip(directory, 1, record.RECORDS_START + 2 * record.record_bytes(4096) + 200)  # the old record of blob 2
    steps = all_steps(directory, limits.MIB)
    assert (sum(step.blobs_count for step in steps), found_bad(steps)) == (3, set())


@pytest.mark.parametrize("seed", range(40))
def test_any_flipped_bit_of_a_live_record_is_found(
    directory: VolumeStorage, new_blob: Write, blob: Build, seed: int
) -> None:
    """Header or data, wherever it is: only the padding up to the next record is not covered."""
    lengths = [random.Random(seed).choice([1, 15, 4096, 70_000, 200_000]) for _ in range(6)]
    directory.commit([new_blob(number, length) for number, length in enumerate(lengths)])
    victim = seed % 6
    name, data = blob(victim, lengths[victim])
    place = directory.index.find(name)
    assert place is not None
    size = record.header_bytes(len(data)) + len(data)
    header_or_any = record.header_bytes(len(data)) if seed % 2 else size
    flip(directory, place.volume, place.offset + random.Random(seed).randrange(header_or_any), seed % 8)
    for bytes_max in (1, 5000, limits.MIB):
        assert found_bad(all_steps(directory, bytes_max)) == {name}


def test_two_adjacent_damaged_headers_are_both_found(directory: VolumeStorage, new_blob: Write, blob: Build) -> None:
    directory.commit([new_blob(seed) for seed in range(6)])
    for victim in (2, 3, 5):
        flip(directory, 1, record.RECORDS_START + victim * record.record_bytes(4096) + 3)
    assert found_bad(all_steps(directory, 1)) == {blob(victim)[0] for victim in (2, 3, 5)}


def test_each_round_drops_a_volume_from_the_page_cache_once_and_then_what_was_added(
    directory: VolumeStorage, new_blob: Write, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory.commit([new_blob(seed, limits.MIB) for seed in range(3)])
    reader, dropped = Reader(directory), []

    def advise(_fd: int, offset: int, size: int, advice: int) -> None:
        dropped.extend([(offset, size)] * (advice == os.POSIX_FADV_DONTNEED))

    monkeypatch.setattr(os, "posix_fadvise", advise)
    step = verify_step(directory, reader, 0, 0, 1)
    step = verify_step(directory, reader, step.next_volume, step.next_offset, 1)
    assert dropped == [(0, 0)]
    directory.commit([new_blob(3, limits.MIB)])
    assert verify_step(directory, reader, step.next_volume, step.next_offset, limits.GIB).blobs_count == 2
    verify_step(directory, reader, 0, 0, limits.GIB)
    assert dropped == [(0, 0), (2 * limits.MIB, 0), (0, 0)]


@pytest.mark.parametrize("is_during_a_step", [False, True])
def test_a_record_that_compaction_moves_past_the_end_is_still_read(
    directory: VolumeStorage, new_blob: Write, monkeypatch: pytest.MonkeyPatch, is_during_a_step: bool
) -> None:
    blobs = [new_blob(seed) for seed in range(3)]
    directory.commit(blobs)
    reader, read = Reader(directory), []
    real = reader.read_waiting

    def move() -> None:
        directory.move([(blobs[2], directory.index.find(blobs[2].key))])

    def note(key, *words):  # type: ignore[no-untyped-def]
        read.append(key)
        if is_during_a_step and len(read) == 2:
            move()
        return real(key, *words)

    monkeypatch.setattr(reader, "read_waiting", note)
    step = verify_step(directory, reader, 0, 0, 1)
    if not is_during_a_step:
        move()
    while step.next_offset is not None:
        step = verify_step(directory, reader, step.next_volume, step.next_offset, limits.GIB)
    assert read == [blob.key for blob in blobs]


async def test_a_damaged_blob_is_quarantined_and_named(open_store: Callable[[], BlobStore], blob: Build) -> None:
    async with open_store() as blobs:
        for seed in range(5):
            await blobs.put(blob(seed)[0], [blob(seed)[1]], EPOCH)
        flip(blobs.directories[0].storage, 1, record.RECORDS_START + record.record_bytes(4096) + 500)
        step = await blobs.verify("", limits.MIB)
        assert [bad.digest for bad in step.damaged] == [blob(1)[0]]
        assert (step.damaged[0].length, step.blobs_count, step.after) == (4096, 5, None)
        assert not blobs.holds(blob(1)[0])
        assert blobs.usage().directories[0].damages_count == 1
        assert (await blobs.verify("", limits.MIB)).blobs_count == 4
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        assert (await blobs.verify("", limits.MIB)).blobs_count == 5


async def test_an_index_that_cannot_be_read_takes_its_directory_offline(
    open_store: Callable[[], BlobStore], blob: Build, break_index: Callable[[VolumeStorage], None]
) -> None:
    async with open_store() as blobs:
        await blobs.put(blob(1)[0], [blob(1)[1]], EPOCH)
        break_index(blobs.directories[0].storage)
        assert (await blobs.verify("", limits.MIB)).blobs_count == 0
        assert "unreadable" in blobs.usage().directories[0].offline


def test_a_disk_that_fails_while_it_is_verified_ends_the_step(
    directory: VolumeStorage, new_blob: Write, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory.commit([new_blob(seed) for seed in range(10)])
    reader = Reader(directory)
    real = reader.read_waiting

    def fail(*words):  # type: ignore[no-untyped-def]
        directory.report_fault(verbatim("for the test"))
        return real(*words)

    monkeypatch.setattr(reader, "read_waiting", fail)
    step = verify_step(directory, reader, 0, 0, limits.MIB)
    assert (step.blobs_count, step.next_offset is None) == (1, False)


def test_the_blobs_of_a_volume_whose_file_has_vanished_are_found_damaged(
    directory: VolumeStorage, new_blob: Write
) -> None:
    blobs = [new_blob(seed, 3 * limits.MIB) for seed in range(3)]  # two in each volume
    directory.commit(blobs)
    directory.shelf._close_surplus(0)  # as on a disk with more volumes than open files
    (directory.folder / "00000001.volume").unlink()
    assert found_bad(all_steps(directory, limits.MIB)) == {each.key for each in blobs[:2]}


def test_the_blobs_of_an_unmounted_disk_are_not_found_damaged(directory: VolumeStorage, new_blob: Write) -> None:
    directory.commit([new_blob(seed, 3 * limits.MIB) for seed in range(3)])
    directory.shelf._close_surplus(0)
    away = directory.folder.rename(directory.folder.with_name("away"))
    try:
        with pytest.raises(Unavailable):
            verify_step(directory, Reader(directory), 0, 0, limits.MIB)
    finally:
        away.rename(directory.folder)
    assert directory.offline is not None


@pytest.mark.parametrize("bytes_max", [1, limits.GIB])
@pytest.mark.parametrize("kept_bytes", [0, 40, 100_000])
def test_the_blobs_beyond_the_end_of_a_shortened_volume_are_found_damaged_and_can_be_put_again(
    open_directory: Callable[[], VolumeStorage], new_blob: Write, kept_bytes: int, bytes_max: int
) -> None:
    """A start does not notice this cut: 0.13 has sealed the volume, and what it holds would fit into the rest."""
    first, blobs = open_directory(), [new_blob(seed, 200_000) for seed in range(8)]
    first.commit(blobs)
    first.seal(lambda _: True)
    first.index._rows.delete(b"w" + (1).to_bytes(4, "big"))
    first.forget(*(each.key for each in blobs[:3]))
    os.truncate(first.folder / "00000001.volume", first.index.find(blobs[5].key).offset + kept_bytes)
    first.close()
    second = open_directory()
    assert sorted(bad.key for step in all_steps(second, bytes_max) for bad in step.bad) == sorted(
        each.key for each in blobs[5:]
    )
    second.commit(blobs[5:])
    assert (reclaiming.punch_dead(second), found_bad(all_steps(second, bytes_max))) == (3, set())
    second.close()


def test_a_round_over_whole_volumes_never_scans_the_index(
    directory: VolumeStorage, new_blob: Write, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory.commit([new_blob(seed, limits.MIB) for seed in range(9)])
    directory.forget(new_blob(2, limits.MIB).key)
    monkeypatch.setattr(directory.index, "scan", None)
    assert sum(step.blobs_count for step in all_steps(directory, 1)) == 8


@pytest.mark.parametrize("number", [1, 3])
def test_a_volume_that_was_deleted_while_its_file_is_open_takes_the_directory_offline(
    directory: VolumeStorage, new_blob: Write, number: int
) -> None:
    directory.commit([new_blob(seed, 3 * limits.MIB) for seed in range(5)])  # two in each volume
    (directory.folder / f"{number:08d}.volume").unlink()
    step = verify_step(directory, Reader(directory), 0, 0, limits.GIB)
    assert f"{number:08d}.volume" in str(directory.offline)
    assert (step.next_volume, step.bad) == (number, []), "its blobs can still be read, and so be rescued"
