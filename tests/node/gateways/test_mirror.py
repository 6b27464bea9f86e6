"""A gateway's rows against a copy of the node's."""

import random

import pytest

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.node.gateways.feed import Feed, followed
from mys3d.node.gateways.mirror import Mirror
from mys3d.registry import keys
from mys3d.registry.memory import MemoryRows

KEYS = [table + bytes([n]) for table in (keys.BUCKETS, keys.CLUSTER, keys.COUNTERS, keys.LIVE) for n in range(6)]


@pytest.mark.parametrize("room", [20, 2000, limits.MIB])
def test_it_is_exactly_the_state_of_its_last_update_however_far_the_node_is_ahead(
    room: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "gateway_rows_bytes_max", room)
    monkeypatch.setattr(limits, "gateway_scan_rows", 3)
    dice, rows = random.Random(room), MemoryRows()
    feed = Feed(rows.reader, rows.snapshot, Vault(bytes(32)), memoryview(bytearray(8)).cast("Q"))
    mirror, expected, under_way = Mirror(feed.row, feed.page), MemoryRows(), []
    mirror.update(feed.update([]))
    for _ in range(1500):
        if dice.random() < 0.5:
            writes = [(key, dice.choice([None, dice.randbytes(4)])) for key in dice.sample(KEYS, 2)]
            rows.write(writes)
            feed.note(followed(writes) if dice.random() < 0.98 else None)
        if dice.random() < 0.3:
            under_way.append((feed.update(dice.sample(KEYS, 2)), MemoryRows(rows.rows())))
        if under_way and dice.random() < 0.35:
            update, expected = under_way.pop(0)
            mirror.update(update)
            feed.release(mirror.state)
        key, reverse = dice.choice(KEYS), dice.random() < 0.5
        stretch = dice.choice([keys.stretch(key[:1]), (key[:1], b"z")])
        assert mirror.get(key) == expected.get(key)
        assert list(mirror.scan(*stretch, reverse=reverse)) == list(expected.scan(*stretch, reverse=reverse))
