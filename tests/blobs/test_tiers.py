"""SSDs beside hard disks. The names of SSDs end with `s`."""

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random

import pytest

from mys3d import limits
from mys3d.blobs.rendezvous import choose, ordered, tiered_weights
from mys3d.blobs.space import Space
from mys3d.blobs.store import BlobStore
from mys3d.errors import Unavailable
from mys3d.limits import MIB
from mys3d.model.names import GcEpoch
from mys3d.placement.tiers import fitting_bytes
from tests.blobs.machine import EPOCH, Machine, data_of, name_of, take_offline

COUNT = 20
SMALL, LARGE = range(10), range(10, COUNT)


class Tiered(Machine):
    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.free_mib: dict[str, int] = {}  # of 512, with a reserve of 96

    def _space(self, path: Path) -> Space:
        found = super()._space(path)
        return Space(
            found.size_bytes, self.free_mib.get(self._name_of(path), found.free_bytes // MIB) * MIB, found.device
        )

    @asynccontextmanager
    async def running(self, names: str, copies_count: int = 2, *, is_on: bool = True) -> AsyncIterator[BlobStore]:
        self.classes = {Path(self.path(name)): "hdd" for name in names.split() if not name.endswith("s")}
        async with self.started(names.split(), copies_count) as blobs:
            blobs.disks.use_tiers(is_on)
            await blobs.tiers.look()
            yield blobs

    def tiers_of(self, numbers: range) -> set[str]:
        """For each blob, an `s` for each copy on an SSD and an `h` for each other one."""
        return {"".join(sorted("hs"[name.endswith("s")] for name in self.holders(number))) for number in numbers}


@pytest.fixture
def machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Tiered:
    monkeypatch.setattr(limits, "coded_bytes_min", len(data_of(LARGE[0])))
    return Tiered(tmp_path)


@pytest.mark.parametrize(
    ("names", "small", "large"),
    [("as bs ch dh eh", "ss", "hh"), ("as ch dh", "hs", "hh"), ("as bs ch", "ss", "hs"), ("a1s a2s ch dh", "hs", "hh")],
)
async def test_each_tier_takes_as_many_copies_as_it_has_disks(machine, names: str, small: str, large: str) -> None:
    async with machine.running(names):
        await machine.fill(COUNT - 1)
        await machine.put(COUNT - 1)
        assert (machine.tiers_of(SMALL), machine.tiers_of(LARGE)) == ({small}, {large})
        assert await machine.misplaced(COUNT) == []


async def test_blobs_move_only_when_asked_and_move_back(machine) -> None:
    async with machine.running("as bs ch dh", is_on=False) as blobs:
        await machine.fill(COUNT)
        before = [machine.holders(number) for number in range(COUNT)]
        assert len(machine.tiers_of(SMALL)) > 1 and await machine.misplaced(COUNT) == []
        blobs.disks.use_tiers(True)
        assert all(each.moving_count and not each.lacking_count for each in await machine.misplaced(COUNT))
        await machine.tidy(COUNT)
        assert (machine.tiers_of(SMALL), machine.tiers_of(LARGE), await machine.misplaced(COUNT)) == (
            {"ss"},
            {"hh"},
            [],
        )
        blobs.disks.use_tiers(False)
        await machine.tidy(COUNT)
        assert [machine.holders(number) for number in range(COUNT)] == before


async def test_a_move_to_an_ssd_that_fails_drops_no_copy(machine) -> None:
    async with machine.running("as bs ch dh", is_on=False) as blobs:
        await machine.fill(COUNT)
        before = [set(machine.holders(number)) for number in range(COUNT)]
        blobs.disks.use_tiers(True)
        machine.failing.add("as")
        with pytest.raises(Unavailable):
            await machine.tidy(COUNT)
        assert all(len(machine.holders(number)) >= len(before[number] - {"as"}) for number in range(COUNT))


async def test_a_full_ssd_keeps_room_for_the_metadata_and_gets_its_blobs_when_it_has_room_again(machine) -> None:
    machine.free_mib["as"] = 190
    async with machine.running("as bs ch dh") as blobs:
        await machine.fill(COUNT)
        heard = machine.suspicions()
        for machine.free_mib["as"] in (190, 210):
            await blobs.tiers.look()
            assert (machine.tiers_of(SMALL), await machine.misplaced(COUNT), heard) == ({"hs"}, [], [])
        del machine.free_mib["as"]
        await blobs.tiers.look()
        await blobs.tiers.look()
        assert heard == [(None, 0)]
        await machine.tidy(COUNT)
        machine.free_mib["as"] = 100
        assert (machine.tiers_of(SMALL), await machine.misplaced(COUNT)) == ({"ss"}, [])


async def test_when_all_hard_disks_are_full_the_ssds_take_everything(machine) -> None:
    machine.full |= {"ch", "dh"}
    machine.free_mib |= {"as": 120, "bs": 120}
    async with machine.running("as bs ch dh") as blobs:
        for number in range(COUNT):
            await machine.put(number)
        assert machine.tiers_of(range(COUNT)) == {"ss"}
        assert blobs.usage().is_writable and await machine.misplaced(COUNT) == []
        machine.full.clear()
        await machine.tidy(COUNT)
        assert (machine.tiers_of(SMALL), machine.tiers_of(LARGE)) == ({"ss"}, {"hh"})


async def test_the_copies_of_a_failed_ssd_are_made_on_hard_disks_and_move_to_its_successor(machine) -> None:
    async with machine.running("as bs ch dh") as blobs:
        await machine.fill(COUNT)
        take_offline(blobs.disks, machine.path("as"), "broken")
        await blobs.disks.copy([each.blob for each in await machine.misplaced(COUNT)])
        assert (machine.tiers_of(SMALL), await machine.misplaced(COUNT)) == ({"hs"}, [])
    machine.folder("as").rename(machine.root / "broken")
    async with machine.running("as bs ch dh") as blobs:
        await blobs.disks.replace(machine.path("as"), machine.path("as"), insists=True)
        await machine.tidy(COUNT)
        assert machine.tiers_of(SMALL) == {"ss"}


async def test_an_ssd_that_is_removed_gives_its_blobs_to_the_hard_disks(machine) -> None:
    async with machine.running("as ch dh") as blobs:
        await machine.fill(COUNT)
        await blobs.disks.remove(machine.path("as"))
        await machine.tidy(COUNT)
        assert machine.tiers_of(range(COUNT)) == {"hh"}


async def test_small_blobs_cause_no_lookup_in_the_index_of_a_hard_disk(machine, monkeypatch) -> None:
    monkeypatch.setattr(limits, "index_filter_step_rows", 3)
    async with machine.running("as bs ch dh", is_on=False):
        await machine.fill(COUNT)
    async with machine.running("as bs ch dh") as blobs:
        await machine.tidy(COUNT)
        asked = []
        for name in ("ch", "dh"):
            index = machine.directory(name).storage.index
            index._get = lambda key, get=index._get: asked.append(key) or get(key)
        for number in (*SMALL, -1):
            for _ in range(2):
                await machine.put(number % 10)
            assert await machine.read(number) == (data_of(number) if number >= 0 else None)
            assert await blobs.have(name_of(number), EPOCH) == blobs.forget(name_of(number), GcEpoch(9))
            assert not blobs.holds(name_of(number))
        assert asked == []
        assert [await machine.read(number) for number in LARGE] == list(map(data_of, LARGE)) and asked


async def test_rows_that_come_and_go_while_a_filter_is_filled_hide_no_blob(machine, monkeypatch) -> None:
    monkeypatch.setattr(limits, "index_filter_step_rows", 2)
    async with machine.running("ch", 1) as blobs:
        await machine.fill(10)
        index, number = machine.directory("ch").storage.index, 0
        start = index.fill_filter(None)
        while start is not None:
            await machine.put(COUNT + number)
            assert blobs.forget(name_of(number), GcEpoch(9))
            start, number = index.fill_filter(start), number + 1
        held = [each for each in range(2 * COUNT) if blobs.holds(name_of(each))]
        assert index.has_filter and held == [*range(number, 10), *range(COUNT, COUNT + number)]


async def test_an_index_with_too_many_copies_works_without_a_filter(machine, monkeypatch) -> None:
    monkeypatch.setattr(limits, "index_filter_blobs_max", 4)
    async with machine.running("as ch dh") as blobs:
        assert machine.directory("ch").storage.index.has_filter
        await machine.fill(COUNT)
        await blobs.tiers.look()
        assert not machine.directory("ch").storage.index.has_filter
        assert [len(machine.holders(number)) for number in range(COUNT)] == [2] * COUNT


@pytest.mark.parametrize("is_small", [True, False])
@pytest.mark.parametrize(
    ("hard_disks", "ssds", "count"),
    [([800, 400, 400], [100], 2), ([900], [200, 100], 2), ([600, 600, 300, 300], [200, 100, 100], 3)],
)
def test_unequal_disks_take_about_as_much_as_is_reported(hard_disks, ssds, count: int, is_small: bool) -> None:
    sizes = {f"h{n}": 3 * size for n, size in enumerate(hard_disks)} | {
        f"s{n}": 3 * size for n, size in enumerate(ssds)
    }
    headrooms = {disk: size // 5 for disk, size in sizes.items() if disk[0] == "s"}
    weights = tiered_weights([(disk, size * MIB) for disk, size in sizes.items()], headrooms, count)[not is_small]
    disks = [type("Disk", (), {"disk": disk}) for disk in sizes]
    rooms, dice, stored = Counter(sizes), Random(1), 0
    while True:
        order = [
            disks[at] for at in ordered(dice.randbytes(32), list(zip(map(str.encode, sizes), weights, strict=True)))
        ]
        order.sort(key=lambda each: (rooms[each.disk] < headrooms.get(each.disk, 0), (each.disk[0] == "s") != is_small))
        if len(chosen := choose(order, count, lambda each: rooms[each.disk] > 0)) < count:
            break
        rooms.subtract(each.disk for each in chosen)
        stored += 1
    assert stored >= 0.95 * fitting_bytes(sizes, headrooms, count)


@pytest.mark.parametrize(
    ("names", "metadata", "reserves"),
    [("ah bh", "hdd", False), ("as bs", "ssd", False), ("as bh", "hdd", True), ("as bs", "hdd", True)],
)
async def test_tiers_reserve_room_for_a_mirror_only_beside_the_other_class(machine, names, metadata, reserves) -> None:
    machine.classes = {Path(machine.path(name)): "hdd" for name in names.split() if not name.endswith("s")}
    async with machine.started(names.split(), 1, metadata_class=metadata) as blobs:
        before = blobs.usage().directories[0].room_bytes
        blobs.disks.use_tiers(True)
        assert (blobs.usage().directories[0].room_bytes < before) == reserves
