"""Work in the background loses no item, and ends when its time is up."""

import trio

from mys3d import limits
from mys3d.runtime.background import in_background


async def test_a_thread_gets_every_item_once_in_bounded_batches() -> None:
    items = iter(range(1_000))
    async with in_background() as pacer:
        assert await trio.to_thread.run_sync(list, pacer.batches(items, 0)) == [[0]]
        batches = await trio.to_thread.run_sync(list, iter(pacer.batches(items, 3_600).__next__, []))
    assert [item for batch in batches for item in batch] == list(range(1, 1_000))
    assert max(map(len, batches)) <= limits.background_batch_rows_max
