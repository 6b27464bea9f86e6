"""The space of forgotten blobs comes back, also on a disk that is full."""

import errno
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.blobs.file_systems import Holes
from mys3d.blobs.index import NoRoom
from mys3d.blobs.serving import compactor
from mys3d.blobs.space import Space
from mys3d.blobs.store import BlobStore, Folder
from mys3d.errors import Unavailable
from mys3d.limits import KIB, MIB
from mys3d.messages import verbatim
from mys3d.messages.wire import to_plain
from mys3d.model.digest import Digest
from mys3d.model.names import GcEpoch
from tests.blobs.conftest import CLUSTER, FailingDisk

Build = Callable[..., tuple[Digest, bytes]]
SIZE = 3 * MIB
RESERVE = 512 * KIB  # two volumes, as on a large disk
FLOOR = RESERVE // 4
LENGTH = 20 * KIB


@dataclass
class SmallDisk:
    """A disk on which a file takes its whole length, as on btrfs."""

    folder: Path
    other_bytes: int = 0  # of other files
    least_free_bytes: int = SIZE

    def space(self, _: Path) -> Space:
        taken = 0
        for path in self.folder.glob("*.volume"):
            with suppress(FileNotFoundError):
                taken += path.stat().st_size
        free_bytes = max(0, SIZE - taken - self.other_bytes)
        self.least_free_bytes = min(self.least_free_bytes, free_bytes)
        return Space(SIZE, free_bytes)

    def holds(self, data: bytes) -> bool:
        """True if its first or last bytes are in a volume."""
        files = [path.read_bytes() for path in self.folder.glob("*.volume")]
        return any(data[:32] in each or data[-32:] in each for each in files)


@pytest.fixture
def small(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SmallDisk:
    scaled = {
        "volume_bytes_min": 256 * KIB,
        "disk_reserve_bytes_min": RESERVE,
        "preallocation_bytes_min": 32 * KIB,
        "index_buffer_bytes": 64 * KIB,
        "blob_bytes_max": 128 * KIB,
    }
    for name, value in scaled.items():
        monkeypatch.setattr(limits, name, value)
    return SmallDisk(tmp_path / "blobs")


@pytest.fixture
async def blobs(small: SmallDisk, disk: FailingDisk) -> AsyncIterator[BlobStore]:
    async with BlobStore([Folder(small.folder)], CLUSTER, calls=disk.calls(), space=small.space) as store:
        yield store


async def fill(blobs: BlobStore, blob: Build, count: int = 1000, length: int = LENGTH) -> list[int]:
    """Put blobs until the disk is full; return their seeds."""
    seeds: list[int] = []
    with suppress(Unavailable):
        for seed in range(count):
            name, data = blob(seed, length)
            await blobs.put(name, [data], GcEpoch(1))
            seeds.append(seed)
    return seeds


def forget(blobs: BlobStore, blob: Build, seeds: list[int], percent: int, length: int = LENGTH) -> list[int]:
    """Forget so many, evenly spread; return the seeds of the others."""
    dead = [seed for seed in seeds if seed * percent // 100 != (seed + 1) * percent // 100]
    assert all(blobs.forget(blob(seed, length)[0], GcEpoch(9)) for seed in dead)
    return [seed for seed in seeds if seed not in dead]


async def check(blobs: BlobStore, blob: Build, living: list[int], length: int = LENGTH) -> None:
    for seed in living:
        name, data = blob(seed, length)
        assert await blobs.read(name, 0, length) == data


@pytest.mark.parametrize("percent", [12, 45, 100])
async def test_a_full_disk_gets_its_space_back_and_keeps_its_floor(
    blobs: BlobStore, small: SmallDisk, blob: Build, percent: int
) -> None:
    seeds = await fill(blobs, blob)
    living = forget(blobs, blob, seeds, percent)
    dead_bytes, before = (len(seeds) - len(living)) * LENGTH, blobs.usage().directories[0]
    assert not before.is_writable
    assert before.reclaimable_bytes == pytest.approx(dead_bytes, rel=0.01)
    assert await compactor.compact(blobs.directories[0]) is None
    after = blobs.usage().directories[0]
    assert after.is_writable
    assert after.room_bytes + after.reclaimable_bytes == pytest.approx(before.room_bytes + dead_bytes, abs=64 * KIB)
    assert after.reclaimable_bytes <= {12: 0.6, 45: 0.1, 100: 0}[percent] * dead_bytes
    assert small.least_free_bytes >= FLOOR
    await check(blobs, blob, living)


@pytest.mark.parametrize(("other_bytes", "looks_count"), [(0, 2), (SIZE, 24)])
async def test_a_full_disk_is_looked_at_every_five_seconds_and_one_with_room_once_a_minute(
    blobs: BlobStore, small: SmallDisk, autojump_clock: object, other_bytes: int, looks_count: int, monkeypatch
) -> None:
    looks: list[float] = []

    async def note(*_: object, **__: object) -> None:
        looks.append(trio.current_time())

    async def punch_nothing(_: object) -> None:
        await trio.lowlevel.checkpoint()

    monkeypatch.setattr(compactor, "compact", note)
    monkeypatch.setattr(compactor, "punch_dead", punch_nothing)
    small.other_bytes = other_bytes
    with trio.move_on_after(121):
        await blobs.maintain()
    assert len(looks) == looks_count


async def test_dead_volumes_go_from_a_disk_without_one_free_byte(
    blobs: BlobStore, small: SmallDisk, blob: Build, disk: FailingDisk
) -> None:
    seeds = await fill(blobs, blob)
    forget(blobs, blob, seeds[:60], 100)
    small.other_bytes, disk.write_errno, disk.allocate_errno = SIZE, errno.ENOSPC, errno.ENOSPC
    await compactor.compact(blobs.directories[0])
    assert blobs.directories[0].storage.volume_numbers()[0] == 6
    assert blobs.directories[0].offline is None
    await check(blobs, blob, seeds[60:])


async def test_a_volume_that_cannot_be_deleted_for_lack_of_room_is_cut_and_deleted_later(
    blobs: BlobStore, small: SmallDisk, blob: Build, disk: FailingDisk
) -> None:
    forget(blobs, blob, await fill(blobs, blob, 3, 100 * KIB), 100, 100 * KIB)
    disk.unlink_errno = errno.ENOSPC
    assert "cannot be removed now" in str(await compactor.compact(blobs.directories[0]))
    assert (small.folder / "00000001.volume").stat().st_size == 4096
    await compactor.punch_dead(blobs.directories[0])  # of records that are gone
    disk.unlink_errno = None
    assert await compactor.compact(blobs.directories[0]) is None
    assert blobs.directories[0].storage.volume_numbers() == [3]


async def test_below_the_floor_nothing_is_copied_and_the_lack_is_named(
    blobs: BlobStore, small: SmallDisk, blob: Build, disk: FailingDisk
) -> None:
    forget(blobs, blob, await fill(blobs, blob), 45)
    small.other_bytes = RESERVE
    disk.written.clear()
    assert to_plain(await blobs.reclaim(purges=False)) == [
        f"{small.folder} needs 1 MiB more to compact a volume: remove other files from its disk"
    ]
    assert disk.written == []
    small.other_bytes = 0
    assert await blobs.reclaim(purges=False) == []
    assert blobs.usage().directories[0].reclaimable_bytes == 0


@pytest.mark.parametrize("holes", [Holes.FREE, Holes.USELESS])
async def test_a_purge_leaves_no_byte_of_a_forgotten_blob(small: SmallDisk, blob: Build, disk, holes: Holes) -> None:
    disk.holes = holes
    async with BlobStore([Folder(small.folder)], CLUSTER, calls=disk.calls(), space=small.space) as blobs:
        large = forget(blobs, blob, await fill(blobs, blob, 4, 100 * KIB), 50, 100 * KIB)
        name, tiny = blob(99, 64)
        await blobs.put(name, [tiny], GcEpoch(1))
        await blobs.put(blob(98, LENGTH)[0], [blob(98, LENGTH)[1]], GcEpoch(1))
        assert await blobs.reclaim(purges=False) == []
        assert blobs.forget(name, GcEpoch(9))
        assert await blobs.reclaim(purges=False) == []
        assert small.holds(tiny)  # it is not worth the copying
        assert await blobs.reclaim(purges=True) == []
        assert not small.holds(tiny)
        assert [seed for seed in range(4) if small.holds(blob(seed, 100 * KIB)[1])] == large
        await check(blobs, blob, large, 100 * KIB)


async def test_a_purge_names_what_it_has_to_leave(blobs: BlobStore, small: SmallDisk, blob: Build, rot) -> None:
    living = forget(blobs, blob, await fill(blobs, blob, 4), 50)
    rot(blobs, blob(living[0], LENGTH)[0])
    assert "has damaged blobs" in str((await blobs.reclaim(purges=True))[0])
    blobs.directories[0].storage.report_fault(verbatim("for the test"))
    assert "is offline" in str((await blobs.reclaim(purges=True))[0])


async def test_a_reclaim_does_not_wait_for_the_slow_compaction_in_the_background(
    blobs: BlobStore, blob: Build, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "compaction_bytes_per_second", 1)
    monkeypatch.setattr(limits, "compaction_pause_seconds", 3600)
    living = forget(blobs, blob, await fill(blobs, blob, 40), 50)
    directory, has_copied = blobs.directories[0].storage, trio.Event()
    move = directory.move

    def noting(moves: list[Any]) -> None:
        move(moves)
        trio.from_thread.run_sync(has_copied.set)

    directory.move = noting
    async with trio.open_nursery() as nursery:
        nursery.start_soon(blobs._maintenance._compact_each, blobs.directories, None)
        await has_copied.wait()
        with trio.fail_after(60):  # the other one rests for a day
            assert await blobs.reclaim(purges=False) == []
    assert blobs.usage().directories[0].reclaimable_bytes == 0
    await check(blobs, blob, living)


async def test_a_damaged_copy_is_not_held_although_a_full_disk_cannot_mark_it(
    blobs: BlobStore, blob: Build, rot, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise NoRoom("the disk is full")

    (name, data), directory = blob(1), blobs.directories[0]
    await blobs.put(name, [data], GcEpoch(1))
    rot(blobs, name)
    with monkeypatch.context() as patch:
        patch.setattr(directory.index, "_write", refuse)
        (damaged,) = (await blobs.verify("", 1 << 30)).damaged
    assert (blobs.holds(name), await blobs.missing([damaged]), [*directory.lookups.find_all([name])]) == (
        False,
        [damaged],
        [],
    )
    assert await directory.lookups.rows_of([(name, name)]) == [(damaged, False)]
    await blobs.put(name, [data], GcEpoch(1))
    assert (blobs.holds(name), await blobs.read(name, 0, len(data)), blobs.usage().blobs_count) == (True, data, 1)
