"""The set of mirrors as the node uses it, also under a running Raft."""

import shutil
from contextlib import asynccontextmanager

import pytest
import trio

from mys3d import limits
from mys3d.consensus.machine import MACHINE
from mys3d.consensus.store_faults import StoreDamaged, StoreStuck
from mys3d.errors import Unavailable
from mys3d.messages import verbatim
from mys3d.registry import keys, queries
from mys3d.registry.codec import RowDamaged
from tests.blobs.machine import until
from tests.consensus.conftest import A, Cluster, at_once, bucket
from tests.consensus.mirrored import Refusing, rows_of


async def test_a_dropped_mirror_is_recorded_and_closed_and_the_last_one_stays(two):
    await two.set.drop(two.a, verbatim("it is removed"))
    assert two.lost == {two.a: "it is removed"} and two.alone(two.a).entries[-1][1] == 5
    with pytest.raises(Unavailable, match="only one"):
        await two.set.drop(two.b, verbatim("this one too"))
    two.append()
    two.assert_whole(two.b)


async def test_losses_of_an_idle_node_are_recorded_in_the_background(one, nursery, monkeypatch):
    monkeypatch.setattr(limits, "mirror_look_seconds", 0.005)
    await nursery.start(one.set.run)
    await one.set.add(one.b)
    await one.set.add(one.c)
    Refusing(one.mirror(one.a).store, "Corruption", "get")
    one.store.reader().get(b"last")
    shutil.rmtree(one.b.journal)
    await until(lambda: one.listed == (one.c,) and not one.set._mirrors.unclosed, seconds=30)


async def test_one_journal_is_put_aside_and_a_new_one_is_loaded(two):
    two.disk.close()
    with pytest.raises(Unavailable, match="not in use"):
        await two.set.add(two.c)
    two.set.keep_only(two.b, verbatim("the node begins another journal"))
    shutil.rmtree(two.b.journal)
    two.b.journal.mkdir()
    assert two.listed == (two.b,) and len(two.set.journal().load().entries) == 1


@asynccontextmanager
async def raft_on(disks):
    """The only voter, on three mirrors."""
    async with trio.open_nursery() as nursery:
        cluster = Cluster(nursery, machine=MACHINE, sync=at_once, keep=2)
        cluster.disks[A], cluster.rows[A] = disks.start().disk, disks.store
        node = await cluster.start(A, initial=[A])
        await node.propose(bucket("first"))
        for place in (disks.b, disks.c):
            await disks.set.add(place)
        yield node
        nursery.cancel_scope.cancel()


async def test_proposals_continue_while_two_of_three_disks_fail_and_all_are_there_after_a_restart(disks):
    async with raft_on(disks) as node:
        Refusing(disks.mirror(disks.a).store, "Corruption", "get")
        await node.propose(bucket("second"))
        shutil.rmtree(disks.b.journal)
        disks.disk.look()
        for number in range(9):
            await node.propose(bucket(f"more-{number}"))
        rows = await node.scan(rows_of)
    disks.stop()
    assert disks.listed == (disks.c,) and rows_of(disks.start().store.reader()) == rows
    assert queries.bucket(disks.store.reader(), "more-8") is not None


async def test_a_row_that_does_not_decode_in_one_mirror_is_read_from_the_next_one(disks, monkeypatch):
    monkeypatch.setattr(limits, "mirror_trust_seconds", 600.0)
    async with raft_on(disks) as node:
        disks.mirror(disks.a).store.write([(keys.NOW, b"rot")])
        await node.propose(bucket("second"))
        disks.mirror(disks.b).store.write([(keys.APPLIED, b"rot")])
        with pytest.raises(Unavailable, match="another disk") as raised:
            await node.scan(queries.applied)
        assert not isinstance(raised.value, StoreDamaged)
        assert not isinstance(node.report_corruption(RowDamaged("the same row")), StoreDamaged)
        await node.propose(bucket("third"))
    assert disks.listed == (disks.c,)


@pytest.mark.slow
async def test_a_damaged_row_that_a_listener_reads_opens_the_registry_again_without_its_mirror(disks):
    def misread(_):
        raise RowDamaged("row x")

    with pytest.RaisesGroup(pytest.RaisesExc(StoreStuck, match="row x"), flatten_subgroups=True):
        async with raft_on(disks) as node:
            node.subscribe(misread)
            await node.propose(bucket("second"))
            await trio.sleep_forever()
    disks.stop()
    assert disks.listed == (disks.b, disks.c)


async def test_a_quiet_node_checks_the_files_of_its_mirrors_only_after_a_write(two, nursery, monkeypatch):
    monkeypatch.setattr(limits, "mirror_look_seconds", 0.002)
    two.disk.look()
    asked = []
    await nursery.start(two.set.run, lambda: asked.append(None) is None)
    shutil.rmtree(two.a.journal)
    await until(lambda: len(asked) > 3)
    assert two.listed == (two.a, two.b)
    two.append()
    await until(lambda: two.listed == (two.b,))
