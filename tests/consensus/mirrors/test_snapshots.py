"""Snapshots that a node with mirrors sends and receives."""

import shutil

import pytest

from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.segments import Install
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from tests.consensus.mirrored import batch, rows_at, rows_of
from tests.consensus.test_generations import copy, receive


@pytest.fixture
def other(tmp_path):
    other = GenerationStore(tmp_path / "other")
    other.write(batch(2, 51))
    yield other
    other.close()


async def test_an_install_leaves_one_mirror_and_the_others_are_added_afterwards(two, other):
    received = receive(two.store, other)
    assert two.listed == (two.a,)
    with pytest.raises(Unavailable, match="being installed"):
        await two.set.add(two.b)
    two.disk.mark(Install(50, 1, received.generation))
    two.store.switch(received.generation)
    two.disk.reset(50, 1)
    two.disk.unmark()
    two.store.adopt(received.generation)
    two.last = 50
    await two.set.add(two.b)
    two.append()
    assert rows_of(two.store.reader()) == rows_at(51)
    two.assert_whole(two.a, two.b)


async def test_a_fetch_that_is_given_up_costs_no_mirror_and_an_abandoned_snapshot_allows_adding(two, other):
    two.store.receive(other.export().files).abandon()
    assert two.set.places == (two.a, two.b)
    receive(two.store, other).abandon()
    await two.set.add(two.b)
    two.assert_whole(two.a, two.b)


async def test_a_snapshot_is_received_on_a_mirror_that_has_room(two, other, monkeypatch):
    monkeypatch.setattr(two.mirror(two.a).store, "_free_bytes", lambda _: 0)
    receive(two.store, other).abandon()
    assert two.listed == (two.b,)


async def test_a_disk_that_fails_during_a_fetch_fails_only_the_fetch(two, other):
    export = other.export()
    incoming = two.store.receive(export.files)
    shutil.rmtree(two.a.registry)
    with pytest.raises(Unavailable, match="is lost"):
        copy(export, incoming)
    incoming.abandon()
    assert two.set.places == (two.b,)


async def test_a_disk_that_fails_while_a_snapshot_is_sent_fails_only_that_snapshot(two, other):
    export = two.store.export()
    shutil.rmtree(two.a.registry)
    with pytest.raises(Unavailable, match="is lost"):
        export.read(0, 0, 1)
    export.close()
    assert rows_of(receive(other, two.store).reader) == rows_at(5)


async def test_a_read_of_a_snapshot_that_was_removed_costs_no_mirror(two):
    export = two.store.export()
    export.close()
    with pytest.raises(Unavailable, match="not kept"):
        export.read(0, 0, 1)
    assert two.set.places == (two.a, two.b)


async def test_a_temporary_file_is_on_one_mirror_and_ends_with_it(two):
    file = two.store.scratch()
    file.append(b"entries")
    assert file.read(2, 5) == b"tri"
    assert two.store.distrust(verbatim("a row is damaged"))
    file.close()
    other = two.store.scratch()
    other.append(b"more")
    other.close()
