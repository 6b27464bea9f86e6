"""When the store compacts by itself."""

from collections.abc import Callable

import pytest
import trio
import trio.testing

from mys3d import limits
from mys3d.blobs import compaction
from mys3d.blobs.store import BlobStore
from tests.blobs.test_compaction import LENGTH, Build, Write, fill
from tests.harness.waiting import until


async def test_the_store_compacts_by_itself_and_reads_go_on(
    open_store: Callable[[], BlobStore], blob: Build, new_blob: Write, autojump_clock: object
) -> None:
    async with open_store() as blobs:
        directory = blobs.directories[0].storage
        living = fill(directory, new_blob)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(blobs.maintain)
            while directory.volume_numbers()[0] < 3:
                for seed in sorted(living)[::20]:
                    name, data = blob(seed, LENGTH)
                    assert await blobs.read(name, 0, LENGTH) == data
                await trio.sleep(limits.compaction_pause_seconds)
            nursery.cancel_scope.cancel()
        assert directory.volume_numbers()[0] == 3
        assert blobs.usage().blobs_count == len(living)


@pytest.mark.usefixtures("no_threads")
async def test_compaction_waits_for_the_window_and_does_not_rest_in_it(
    open_store: Callable[[], BlobStore], new_blob: Write, autojump_clock: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "compaction_bytes_per_second", 1)
    opens_at = trio.current_time() + 5 * limits.compaction_pause_seconds

    async def must_wait() -> bool:
        return trio.current_time() < opens_at

    async with open_store() as blobs, trio.open_nursery() as nursery:
        directory = blobs.directories[0].storage
        fill(directory, new_blob)
        nursery.start_soon(blobs.maintain, compaction.Hours(must_wait, lambda: trio.current_time() >= opens_at))
        await trio.sleep_until(opens_at - 1)
        assert directory.volume_numbers()[0] == 1
        # At its usual rate, one blob would take so long.
        await until(lambda: directory.volume_numbers()[0] >= 3, LENGTH, pause=limits.compaction_pause_seconds)
        nursery.cancel_scope.cancel()
