"""Blobs wait until they are old enough, in bounded memory."""

import trio

from mys3d import limits
from mys3d.duties.erasure.conversion_backlog import ConversionBacklog
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.shards import Goal

BLOBS = [BlobRef(bytes(31) + bytes([number]), 10) for number in range(4)]  # of partition 0


async def test_blobs_beyond_the_queue_wait_for_the_last_of_them_but_not_for_ever(
    make_grid, autojump_clock, monkeypatch
):
    monkeypatch.setattr(limits, "conversion_queue_max", 1)
    ports = (await make_grid(1))[0].ports
    backlog = ConversionBacklog(ports)
    backlog.age_seconds = 100
    backlog.follow(Goal.SHARDS, frozenset([0]), 0.0)
    backlog.end_scan(backlog.begin_scan([0]), {})
    backlog.add(BLOBS[0])
    due = []
    for blob in BLOBS[1:]:
        await trio.sleep(60.0)
        backlog.add(blob)
        due.append(backlog.due_at(0))
    assert (due, backlog.ripe(), ports.coding.bytes_to_convert) == ([160, 220, 260], BLOBS[:1], 40)
    backlog.follow(Goal.SHARDS, frozenset(), 0.0)
    assert (backlog.ripe(), backlog.owed, ports.coding.bytes_to_convert) == ([], {}, 0)


async def test_an_obstacle_that_has_gone_is_lifted_from_all_partitions(make_grid):
    ports = (await make_grid(1))[0].ports
    backlog = ConversionBacklog(ports)
    backlog.follow(Goal.SHARDS, frozenset({1, 2}), 0.0)
    for owed in backlog.owed.values():
        owed.obstacle, owed.retry_at = Message("shards.node-silent", node="n2"), 1e12
    backlog.lift(Message("shards.node-silent", node="n2"))
    assert not ports.coding.conversion_obstacle and backlog.due_at(2) < 1e12
