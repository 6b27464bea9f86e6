"""Rows on several disks: every store gets every batch, whichever stalls, fails or is ahead."""

import os

import pytest
import trio

from mys3d import limits
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from mys3d.registry.queries import applied
from tests.consensus.mirrored import Refusing, batch, rows_at, rows_of, work

STALL = "Result incomplete: Write stall"
BROKEN = "IO error: Input/output error"


def refusing(machine, place, text, *names):
    return Refusing(machine.mirror(place).store, text, *names)


def rows_in(machine, place):
    return rows_of(machine.mirror(place).store.reader())


def rot(machine, place):
    machine.store.flush()
    for path in place.registry.glob("g-*/*.sst"):
        with path.open("r+b") as file:
            file.write(b"rotten")


async def test_one_mirror_is_read_without_anything_in_between(one):
    assert one.store.reader() is one.mirror(one.a).store.reader()
    assert not one.store.distrust(verbatim("a row"))


@pytest.mark.parametrize("stops", [(7, 10), (4, 7, 8, 9, 10)])
async def test_after_a_crash_the_mirror_furthest_behind_is_read_until_the_others_are_reached(three, stops):
    three.append(4)
    three.stop()
    three.set_rows(three.a, 7)
    three.set_rows(three.b, 2)
    assert three.start().set.places[0] == three.b
    start = 3
    for stop in stops:
        three.store.write(batch(start, stop))
        assert rows_of(three.store.reader()) == rows_at(stop - 1)
        assert rows_in(three, three.a) == rows_at(max(stop - 1, 7)) and rows_in(three, three.c) == rows_at(9)
        start = stop
    assert three.set.places == (three.a, three.b, three.c)


async def test_losing_the_only_mirror_that_is_not_ahead_opens_the_registry_again_without_it(two):
    two.stop()
    two.set_rows(two.b, 2)
    refusing(two.start(), two.b, BROKEN, "get")
    with pytest.raises(Unavailable, match="only one that is up to date"):
        await two.set.drop(two.b, verbatim("asked"))
    with pytest.raises(StoreStuck):
        two.store.reader().get(b"last")
    assert isinstance(two.store.damage, StoreStuck)
    two.assert_whole(two.a)


@pytest.mark.parametrize("name", ["a", "b"])
async def test_a_stalled_store_gets_its_batches_later_and_is_not_read_meanwhile(two, name):
    place = getattr(two, name)
    stall = refusing(two, place, STALL, "write")
    for _ in range(9):
        two.append()
    with two.store.snapshot() as frozen:
        assert rows_of(two.store.reader()) == rows_of(frozen) == rows_at(14) and rows_in(two, place) == rows_at(5)
    with pytest.raises(Unavailable, match="stalled"):
        two.store.flush()
    stall.text = ""
    two.append()
    two.store.flush()
    assert rows_in(two, place) == rows_at(15) and two.set.places == (two.a, two.b)


async def test_a_write_that_is_refused_changes_no_store(two, monkeypatch):
    stalls = [refusing(two, place, STALL, "write") for place in two.listed]
    with pytest.raises(Unavailable, match="stalled"):
        two.store.write(batch(6, 9))
    stalls[0].text = ""
    two.store.write(batch(6, 7))
    monkeypatch.setattr(limits, "mirror_backlog_bytes_max", 1)
    with pytest.raises(Unavailable, match="stalled"):
        two.store.write(batch(7, 9))
    stalls[1].text = ""
    two.store.tend(1.0)
    assert rows_in(two, two.a) == rows_in(two, two.b) == rows_at(6)


async def test_a_store_that_stalls_for_too_long_is_lost(two):
    refusing(two, two.a, STALL, "write")
    two.append()
    two.store.tend(limits.mirror_flush_seconds)
    assert len(two.set.places) == 2
    two.store.tend(1.0)
    two.append()
    two.assert_whole(two.b)


async def test_a_backlog_is_written_at_once_when_the_mirror_that_was_read_is_lost(two):
    stall = refusing(two, two.b, STALL, "write")
    two.append()
    stall.text = ""
    refusing(two, two.a, BROKEN, "get")
    assert two.store.reader().get(b"last") == b"6"


@pytest.mark.parametrize(("text", "call"), [(BROKEN, "write"), ("No space left on device", "flush")])
async def test_a_store_that_fails_is_recorded_as_lost_before_the_journal_is_cut(two, text, call):
    refusing(two, two.a, text, call)
    two.append()
    two.store.flush()
    assert two.store.damage is None
    two.append(floor=6)
    two.assert_whole(two.b)


async def test_when_all_stores_fail_none_is_lost(two):
    for place in two.listed:
        refusing(two, place, BROKEN, "write")
    with pytest.raises(StoreDamaged):
        two.append()
    assert two.store.damage is not None and two.set.places == (two.a, two.b)


async def test_a_damaged_store_is_lost_although_the_other_one_is_full(two):
    refusing(two, two.a, BROKEN, "write")
    full = refusing(two, two.b, "No space left on device", "write")
    with pytest.raises(Unavailable) as refusal:
        two.append()
    assert not isinstance(refusal.value, StoreDamaged), "the node would give up both"
    assert two.store.damage is None
    full.text = ""
    two.store.write(batch(6, 7))
    two.append()
    two.assert_whole(two.b)


async def test_two_stores_that_are_found_damaged_together_are_no_damage_of_the_third(three):
    for place in (three.a, three.b):
        refusing(three, place, BROKEN, "flush")
        with pytest.raises(StoreDamaged):
            three.mirror(place).store.flush()  # the flush of the third is still under way, so none is lost yet
    assert three.store.damage is None
    three.append()
    three.assert_whole(three.c)


async def test_too_many_open_files_open_the_registry_again_with_all_mirrors(two):
    refusing(two, two.b, "Too many open files", "write")
    with pytest.raises(StoreStuck):
        two.append()
    assert isinstance(two.store.damage, StoreStuck)
    two.assert_whole(two.a, two.b)


@pytest.mark.slow
async def test_a_flush_that_hangs_in_rocksdb_costs_its_mirror_and_does_not_stop_the_flushes_of_others(two, monkeypatch):
    two.append()
    store = two.a.registry / "g-00000001"
    pipes = [path for number in range(40) if not (path := store / f"{number:06d}.sst").exists()]
    for path in pipes:
        os.mkfifo(path)  # opening it for writing waits for a reader
    monkeypatch.setattr(limits, "mirror_flush_seconds", 0.03)
    two.store.flush()
    two.append()
    two.store.flush()
    assert two.set.places == (two.b,)
    readers = [os.open(path, os.O_RDWR) for path in pipes[::-1] if path.exists()]
    two.stop()
    for reader in readers:
        os.close(reader)


async def test_the_scrub_proves_every_mirror_and_loses_a_rotten_one_unless_it_is_the_last(two):
    rot(two, two.b)
    two.store.prove()
    assert two.set.places == (two.a,)
    rot(two, two.a)
    with pytest.raises(StoreDamaged):
        two.store.prove()


@pytest.mark.slow
async def test_several_reports_of_one_damaged_row_cost_one_mirror(three, autojump_clock):
    notes = []
    three.store.on_written = notes.append
    with three.store.snapshot() as first, three.store.snapshot() as second:
        assert three.store.distrust(verbatim("a row"), first) and three.store.distrust(verbatim("a row"))
        await trio.sleep(limits.mirror_trust_seconds)
        assert three.store.distrust(verbatim("a row"), second)
    assert three.set.places == (three.b, three.c) and notes == [None]
    await trio.sleep(limits.mirror_trust_seconds)
    assert three.store.distrust(verbatim("another row")) and not three.store.distrust(
        verbatim("a third"), three.store.reader()
    )
    three.assert_whole(three.c)


async def test_a_purge_covers_every_mirror(two):
    kept = two.mirror(two.b).store.export()
    two.store.purge()
    assert two.store.unpurged() == ("checkpoint-2",)
    kept.close()
    assert two.store.unpurged() == ()


async def test_a_mirror_without_room_for_a_purge_stays(two, monkeypatch):
    monkeypatch.setattr(two.mirror(two.b).store, "_free_bytes", lambda _: 0)
    with pytest.raises(Unavailable, match="must be free"):
        two.store.purge()
    two.disk.write(work(6))
    assert two.listed == (two.a, two.b) and applied(two.store.reader())[0] == 5
