"""A reader whose mirror fails continues on another one."""

import pytest

from mys3d.consensus.store_faults import StoreDamaged
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from tests.consensus.mirrored import END, Refusing, rows_at, rows_of


def breaking(reader, count):
    """Its scans fail after `count` rows."""
    scan = reader.scan

    def broken(start, stop, *, reverse=False):
        rows = scan(start, stop, reverse=reverse)
        return (next(rows) if number < count else fail() for number in range(count + 1))

    def fail(*_):
        raise StoreDamaged("a block is rotten")

    reader.scan, reader.get = broken, fail


async def test_lookups_go_from_mirror_to_mirror_and_the_error_of_the_last_passes(three):
    reader = three.store.reader()
    Refusing(three.mirror(three.a).store, "Corruption", "get")
    assert reader.get(b"last") == b"5"
    Refusing(three.mirror(three.b).store, "Corruption", "get")
    assert reader.get_many([b"last", b"none"]) == [b"5", None]
    Refusing(three.mirror(three.c).store, "Corruption", "iter")
    with pytest.raises(StoreDamaged):
        rows_of(reader)
    assert three.set.places == (three.c,)


async def test_too_many_open_files_reach_the_caller_and_cost_no_mirror(two):
    Refusing(two.mirror(two.a).store, "Too many open files", "get")
    with pytest.raises(Unavailable, match="ulimit"):
        two.store.reader().get(b"last")
    assert two.set.places == (two.a, two.b)


@pytest.mark.parametrize("reverse", [False, True])
async def test_a_scan_continues_after_its_last_row(three, reverse):
    breaking(three.mirror(three.a).store.reader(), 2)
    breaking(three.mirror(three.b).store.reader(), 0)
    assert list(three.store.reader().scan(b"", END, reverse=reverse)) == sorted(rows_at(5), reverse=reverse)


async def test_a_scan_does_not_continue_in_rows_that_have_changed(two):
    breaking(two.mirror(two.a).store.reader(), 2)
    rows = two.store.reader().scan(b"", END)
    two.append()
    with pytest.raises(Unavailable, match="have changed"):
        list(rows)


@pytest.mark.parametrize("reverse", [False, True])
async def test_a_snapshot_keeps_its_moment_on_the_next_mirror(three, reverse):
    with three.store.snapshot() as frozen:
        three.append(3)
        breaking(frozen._readers[three.mirror(three.a)], 2)
        breaking(frozen._readers[three.mirror(three.b)], 99)
        rows = frozen.scan(b"", END, reverse=reverse)
        first = next(rows)
        assert frozen.get(b"last") == b"5"
        assert [first, *rows] == sorted(rows_at(5), reverse=reverse)
    assert three.set.places == (three.c,)


async def test_an_open_snapshot_does_not_keep_a_lost_mirror_from_being_filled_again(two):
    with two.store.snapshot() as frozen:
        await two.set.drop(two.a, verbatim("asked"))
        await two.set.add(two.a)
        two.append()
        assert rows_of(frozen) == rows_at(5)
        await two.set.drop(two.b, verbatim("asked"))
        with pytest.raises(Unavailable, match="are lost"):
            frozen.get(b"last")
