"""Blobs leave the queue when they are due, the most endangered first."""

import trio

from mys3d import limits
from mys3d.duties.repair.queue import RepairQueue, backoff_seconds, rescan_seconds
from mys3d.model.body import BlobRef

FIRST, SECOND, THIRD = (BlobRef(bytes([number]) * 32, 1) for number in range(3))


async def test_of_the_blobs_that_are_due_the_lowest_rank_comes_first(autojump_clock):
    queue = RepairQueue(lambda partition: -partition)
    queue.add(THIRD, 0, 5.0)
    queue.add(FIRST)
    queue.add(SECOND)
    assert [((await queue.next()).blob, trio.current_time()) for _ in range(3)] == [(SECOND, 0), (FIRST, 0), (THIRD, 5)]


async def test_only_the_waits_after_failures_can_be_ended(autojump_clock):
    queue = RepairQueue(lambda _: 0)
    queue.add(FIRST, 0, 5.0)
    queue.add(SECOND, 3, 60.0)
    queue.retry_now()
    assert [((await queue.next()).blob, trio.current_time()) for _ in range(2)] == [(SECOND, 0), (FIRST, 5)]


def test_waits_grow_up_to_their_limits():
    assert [backoff_seconds(attempt) for attempt in (0, 3, 10**6)] == [1, 8, limits.repair_backoff_max_seconds]
    assert [rescan_seconds(attempt, 10.0, 8, 16) for attempt in (0, 2, 10**6)] == [1, 40, limits.rescan_seconds_max]
    assert rescan_seconds(1, 3.0, 1, 1) == 3, "a single slow partition does not wait as if all had failed"
