"""Work in the background loses no item, and ends when its time is up."""

import trio

from mys3d import limits
from mys3d.runtime.background import Pacer, in_background


async def test_a_thread_gets_every_item_once_in_bounded_batches() -> None:
    items, cpu_seconds = iter(range(1_000)), Pacer.cpu_seconds
    async with in_background() as pacer:
        assert await trio.to_thread.run_sync(list, pacer.batches(items, 0)) == [[0]]
        batches = await trio.to_thread.run_sync(list, iter(pacer.batches(items, 3_600).__next__, []))
    assert [item for batch in batches for item in batch] == list(range(1, 1_000))
    assert Pacer.cpu_seconds > cpu_seconds
    assert max(map(len, batches)) <= limits.background_batch_rows_max
