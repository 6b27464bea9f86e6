"""What the node keeps and sends for a gateway."""

import pytest

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from mys3d.node.gateways.feed import Feed, followed
from mys3d.registry import keys
from mys3d.registry.memory import MemoryRows


def made() -> tuple[Feed, Vault, memoryview]:
    rows, vault, count = MemoryRows(), Vault(bytes(32)), memoryview(bytearray(8)).cast("Q")
    return Feed(rows.reader, rows.snapshot, vault, count), vault, count


def test_a_change_of_rights_is_signalled_before_it_is_sent_and_an_ordinary_write_is_not() -> None:
    feed, _, count = made()
    assert not feed.note(followed([(keys.LIVE, b""), (keys.COUNTERS, b"")]))
    assert feed.note(followed([(keys.CREDENTIALS, None)]))
    assert count[0] == 1 == feed.update([]).urgent_count


def test_cluster_keys_are_sent_when_they_change() -> None:
    feed, vault, _ = made()
    assert [feed.update([]).keys for _ in range(2)] == [(0, bytes(32), None), None]
    vault.use(1, b"n" * 32, bytes(32))
    assert feed.update([]).keys == (1, b"n" * 32, bytes(32))


def test_snapshots_are_bounded_and_released() -> None:
    feed, _, _ = made()
    for _ in range(limits.gateway_states_max):
        feed.update([])
        feed.note({})
    with pytest.raises(Unavailable, match="keep up"):
        feed.update([])
    feed.release(2)
    feed.update([])
    with pytest.raises(Unavailable, match="released"):
        feed.row(1, b"k")
