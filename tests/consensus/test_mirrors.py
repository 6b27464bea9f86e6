"""The set of mirrors as the node uses it, also under a running Raft."""

import shutil

import pytest
import trio

from mys3d import limits
from mys3d.errors import Unavailable
from tests.consensus.mirrored import Refusing


async def test_a_dropped_mirror_is_recorded_and_closed_and_the_last_one_stays(two):
    await two.set.drop(two.a, "it is removed")
    assert two.lost == {two.a: "it is removed"} and two.alone(two.a).entries[-1][1] == 5
    with pytest.raises(Unavailable, match="only one"):
        await two.set.drop(two.b, "this one too")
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
    with trio.fail_after(30):
        while one.listed != (one.c,) or one.set._mirrors.unclosed:  # noqa: ASYNC110 # it polls, too
            await trio.sleep(0.005)


async def test_one_journal_is_put_aside_and_a_new_one_is_loaded(two):
    two.disk.close()
    with pytest.raises(Unavailable, match="not in use"):
        await two.set.add(two.c)
    two.set.keep_only(two.b, "the node begins another journal")
    shutil.rmtree(two.b.journal)
    assert two.listed == (two.b,) and len(two.set.journal().load().entries) == 1
