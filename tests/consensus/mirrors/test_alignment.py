"""A start finds mirrors that differ: by a write that was under way, by damage, or because one is empty."""

import shutil
from contextlib import closing

import pytest

from mys3d.consensus import segments
from mys3d.consensus.disk import Work
from mys3d.consensus.mirrors import alignment
from mys3d.consensus.mirrors.mirror_set import MirrorDamaged, MirrorSet
from mys3d.consensus.segments import JournalDamaged
from mys3d.consensus.store import RocksStore
from mys3d.errors import Unavailable
from mys3d.registry.queries import applied
from tests.consensus.mirrored import CLUSTER, VOTER, Refusing, entry, rows_at, rows_of, work
from tests.consensus.test_store import manifest_of, starts
from tests.unreadable import fail_lookups

OTHER = "b" * 32


@pytest.fixture
async def stopped(two):
    two.append()
    two.stop()
    return two


def damage_journal(place):
    for name in ("term-a", "term-b"):
        (place.journal / name).write_bytes(b"rot")


def damage_rows(place):
    (place.registry / "GENERATION").write_bytes(b"rot")


async def test_a_crash_between_mirrors_leaves_a_tail_and_a_vote_that_all_get(three):
    three.stop()
    three.write_to(three.a, Work(b"", (3, None), entry(5)))
    three.write_to(three.b, work(6, 7, term=(2, VOTER), entry_term=2))
    three.write_to(three.c, Work(b"", (3, OTHER), entry(5)))
    loaded = three.start().loaded
    assert (loaded.entries[-2:], loaded.term, loaded.vote) == ([entry(6, 2), entry(7, 2)], 3, OTHER)
    three.stop()
    assert [three.alone(place) for place in three.listed] == [loaded] * 3


async def test_entries_that_one_mirror_has_replaced_are_replaced_in_all(stopped):
    for place in stopped.listed:
        stopped.write_to(place, work(7, 8, 9))
    body = segments.pack_truncate(8) + segments.pack_entry(entry(8, 2))
    stopped.write_to(stopped.b, Work(body, (2, None), entry(8, 2), 8))
    assert stopped.start().loaded.entries[-2:] == [entry(7), entry(8, 2)]
    stopped.stop()
    assert stopped.alone(stopped.a) == stopped.alone(stopped.b) == stopped.loaded


async def test_a_damaged_last_batch_which_looks_torn_is_restored_from_another_mirror(stopped):
    (path,) = stopped.a.journal.glob("*.log")
    path.write_bytes(path.read_bytes()[:-1] + b"?")
    assert stopped.start().last == 6
    stopped.assert_whole(stopped.a, stopped.b)


@pytest.mark.parametrize("damaged", [0, 1])
@pytest.mark.parametrize(
    ("written", "counted"),
    [([entry(7), entry(8, 3)], [entry(7), entry(8, 3)]), ([entry(7)], [entry(7, 2), entry(8, 2), entry(9, 2)])],
)
async def test_a_damaged_last_batch_that_replaced_entries_counts_if_it_has_one_of_the_leaders_term(
    stopped, damaged, written, counted
):
    """No other acknowledgement commits anything. test_identity.py has what follows when the replaced entries return."""
    body = segments.pack_truncate(7) + b"".join(map(segments.pack_entry, written))
    for place in stopped.listed:
        stopped.write_to(place, work(7, 8, 9, term=(2, None), entry_term=2), Work(body, (3, OTHER), written[-1], 7))
    (path,) = stopped.listed[damaged].journal.glob("*.log")
    path.write_bytes(path.read_bytes()[:-1] + b"?")
    loaded = stopped.start().loaded
    assert (loaded.entries[6:], loaded.term, loaded.vote) == (counted, 3, OTHER)
    stopped.stop()
    assert stopped.alone(stopped.a) == stopped.alone(stopped.b) == loaded


@pytest.mark.parametrize(
    "harm",
    [
        damage_journal,
        damage_rows,
        lambda place: shutil.rmtree(place.journal),
        lambda place: shutil.rmtree(place.registry / "g-00000001"),
        lambda place: shutil.rmtree(place.journal.parent),
    ],
)
async def test_a_harmed_first_mirror_is_lost_and_nothing_is_created_in_it(stopped, harm):
    harm(stopped.a)
    before = [path.exists() for path in (stopped.a.journal, stopped.a.registry / "g-00000001")]
    assert rows_of(stopped.start().store.reader()) == rows_at(6) and stopped.last == 6
    stopped.assert_whole(stopped.b)
    assert [path.exists() for path in (stopped.a.journal, stopped.a.registry / "g-00000001")] == before


async def test_a_journal_without_the_incarnation_that_another_has_is_lost(stopped):
    (stopped.b.journal / "incarnation").write_bytes(b"mine")
    stopped.start().assert_whole(stopped.b)


async def test_an_incarnation_that_cannot_be_looked_up_costs_only_its_mirror(stopped, monkeypatch):
    for place in stopped.listed:
        (place.journal / "incarnation").write_bytes(b"mine")
    fail_lookups(monkeypatch, str(stopped.a.journal / "incarnation"))
    stopped.start().assert_whole(stopped.b)


async def test_a_crash_during_a_trim_leaves_journals_that_begin_apart_and_the_longest_is_read(stopped):
    stopped.write_to(stopped.a, Work(b"", None, entry(6), None, 6))
    stopped.set_rows(stopped.b, 3)
    assert stopped.start().loaded.entries[0][1] == stopped.disk.first_index == 1
    assert applied(stopped.store.reader())[0] == 3
    stopped.assert_whole(stopped.a, stopped.b)


async def test_rows_that_end_before_their_journal_begins_cost_their_mirror(stopped):
    stopped.write_to(stopped.a, Work(b"", None, entry(6), None, 6))
    stopped.set_rows(stopped.a, 3)
    stopped.start().assert_whole(stopped.b)
    assert "ends with entry 3" in stopped.lost[stopped.a]


async def test_a_journal_that_ends_before_the_best_one_begins_is_lost(stopped):
    stopped.write_to(stopped.b, work(7, 8, floor=8))
    stopped.set_rows(stopped.b, 8)
    stopped.start().assert_whole(stopped.b)
    assert "does not match" in stopped.lost[stopped.a]


async def test_an_empty_journal_is_not_new_beside_a_damaged_one_and_nothing_is_recorded(stopped):
    shutil.rmtree(stopped.a.journal)
    damage_journal(stopped.b)
    with pytest.raises(JournalDamaged, match="both copies"):
        stopped.start()
    stopped.stop()
    assert not stopped.a.journal.exists() and stopped.lost == {}
    damage_rows(stopped.b)
    with pytest.raises(Unavailable, match="no mirror can be used"):
        stopped.start()
    assert not stopped.a.journal.exists() and stopped.lost == {}


async def test_when_all_registries_are_damaged_one_is_named_and_begins_empty_once_it_is_put_aside(stopped):
    for place in stopped.listed:
        damage_rows(place)
    with pytest.raises(MirrorDamaged) as raised:
        stopped.start()
    assert raised.value.place == stopped.a
    shutil.rmtree(stopped.a.registry)
    assert stopped.start().set.places == (stopped.a,) and rows_of(stopped.store.reader()) == []
    assert stopped.lost == {}  # the node may still refuse to start
    stopped.disk.write(work(7))
    assert stopped.listed == (stopped.a,)


async def test_rows_beyond_every_journal_keep_an_older_mirror_from_rolling_the_node_back(stopped):
    stopped.set_rows(stopped.b, 8)
    damage_journal(stopped.b)
    with pytest.raises(JournalDamaged):
        stopped.start()
    assert stopped.set.places == (stopped.b,) and stopped.lost == {}


async def test_when_all_journals_are_missing_the_most_advanced_rows_are_kept(stopped):
    for place in stopped.listed:
        shutil.rmtree(place.journal)
    stopped.set_rows(stopped.a, 3)
    found = MirrorSet(stopped.listed, CLUSTER, stopped.record)
    assert found.places == (stopped.b,)
    found.close()


@pytest.mark.parametrize("position", [0, 1])
@pytest.mark.parametrize("loads_count", [1, 2], ids=["when the mirrors are opened", "when Raft loads the journal"])
async def test_rows_that_fail_while_journals_are_loaded_cost_only_their_mirror(
    stopped, monkeypatch, position, loads_count
):
    failing, sound = stopped.listed[position], stopped.listed[1 - position]
    load_all, loads = alignment._load_all, []

    def load_and_fail(mirrors, cluster_id):
        loads.append(None)
        if len(loads) == loads_count:
            Refusing(mirrors.current[position].store, "IO error: Input/output error", "get")
        return load_all(mirrors, cluster_id)

    monkeypatch.setattr(alignment, "_load_all", load_and_fail)
    stopped.start().append()
    assert "Input/output error" in stopped.lost[failing]
    stopped.assert_whole(sound)


def flush_twice(machine, floor):
    """Stop with entry 6 in one file of rows and entry 7 in another. The journal has dropped those up to `floor`."""
    for _ in range(2):
        machine.append(floor=1)
        machine.store.flush()
    machine.disk.write(Work(b"", None, entry(7), None, floor))
    machine.stop()


def up_to_last_flush(data):
    """Where the records of a MANIFEST begin. That of a flush names the highest key of its file."""
    return [start for start in starts(data) if b"last" in data[start:]]


def cut(data, start):
    return data[:start]


def torn(data, start):
    return data[: start + 9]


def zeroed(data, start):
    return data[:start] + bytes(len(data) - start)


def too_long(data, start):
    return data[: start + 5] + b"\x40" + data[start + 6 :]


def files_of(place):
    return {path.name: path.read_bytes() for path in place.registry.glob("g-*/*") if path.suffix != ".json"}


@pytest.mark.parametrize("spoil", [cut, torn, zeroed, too_long])
@pytest.mark.parametrize("mirrors", ["one", "two"])
async def test_a_manifest_that_lost_what_the_journal_has_dropped_is_damage_and_no_file_changes(two, mirrors, spoil):
    flush_twice(two, floor=7)
    two.listed = two.listed[: 1 if mirrors == "one" else 2]
    paths = [manifest_of(place.registry / "g-00000001") for place in two.listed]
    wholes = [path.read_bytes() for path in paths]
    for back in range(1, 4):
        for path, data in zip(paths, wholes, strict=True):
            path.write_bytes(spoil(data, up_to_last_flush(data)[-back]))
        before = list(map(files_of, two.listed))
        with pytest.raises(MirrorDamaged):
            two.start()
        assert list(map(files_of, two.listed)) == before
    for path, data in zip(paths, wholes, strict=True):
        path.write_bytes(data)
    assert rows_of(two.start().store.reader()) == rows_at(7)


@pytest.mark.parametrize("spoil", [cut, torn, zeroed, too_long])
async def test_a_manifest_that_lost_only_what_the_journal_holds_is_continued(two, spoil):
    flush_twice(two, floor=6)
    two.listed = (two.a,)
    path = manifest_of(two.a.registry / "g-00000001")
    data = path.read_bytes()
    path.write_bytes(spoil(data, up_to_last_flush(data)[-1]))
    assert rows_of(two.start().store.reader()) == rows_at(6)
    assert two.loaded.entries[0][1] == 6
    assert list(two.a.registry.glob("kept-*")) == []


@pytest.mark.parametrize("harm", [lambda place: shutil.rmtree(place.journal), damage_journal])
async def test_a_manifest_that_lost_records_beside_an_unusable_journal_has_all_its_files_kept(two, harm):
    flush_twice(two, floor=6)
    path = manifest_of(two.a.registry / "g-00000001")
    data = path.read_bytes()
    path.write_bytes(cut(data, up_to_last_flush(data)[-1]))
    harm(two.a)
    before = files_of(two.a)
    for _ in range(2):
        MirrorSet((two.a,), CLUSTER, two.record).close()
    (kept,) = two.a.registry.glob("kept-*/g-00000001")
    assert {name: (kept / name).read_bytes() for name in before} == before
    (kept / path.name).write_bytes(data)
    with closing(RocksStore(kept)) as rescued:
        assert rows_of(rescued.reader()) == rows_at(7)


async def test_rows_that_only_end_before_the_journal_are_no_damage(two):
    """They are an older copy, or new ones that wait for a snapshot."""
    flush_twice(two, floor=7)
    two.listed = (two.a,)
    two.set_rows(two.a, 6)
    assert rows_of(two.start().store.reader()) == rows_at(6)
