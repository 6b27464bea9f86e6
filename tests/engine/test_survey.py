"""Bytes may come back while a node is away, or a directory of one that answers is out of service."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import pytest

from mys3d.engine.survey import lost_for_good, survey_members, verdict
from mys3d.errors import NoGoodCopy, Rejected, Unavailable
from mys3d.ports import DirectoryUsage
from mys3d.registry import queries

MakeGrid = Callable[[int], Awaitable[Any]]


@pytest.fixture(autouse=True)
def all_named(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every blob belongs to some object."""
    monkeypatch.setattr(queries, "references_count", lambda *_: 1)


async def test_a_directory_out_of_service_may_hold_missing_blobs(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(2)
    blob, why = await grid.hold(b"bytes", []), NoGoodCopy("nobody has it")
    assert isinstance(await verdict(grid[0].ports, blob, why), Rejected)
    unmounted = DirectoryUsage("/mnt/a", 0, 0, 0, 0, False, "is not mounted")
    usage = replace(grid[1].blobs.usage(), directories=(unmounted,))
    monkeypatch.setattr(grid[1].blobs, "usage", lambda: usage)
    assert (await survey_members(grid[0].ports)).away == ["n2 (/mnt/a)"]
    told = await verdict(grid[0].ports, blob, why)
    assert isinstance(told, Unavailable)
    assert "n2 (/mnt/a) may still hold it" in str(told)


async def test_a_request_for_an_unreferenced_blob_may_be_retried(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(1)
    monkeypatch.setattr(queries, "references_count", lambda *_: 0)
    why = NoGoodCopy("nobody has it")
    assert await verdict(grid[0].ports, await grid.hold(b"bytes", []), why) is why


@pytest.mark.parametrize("references", [(0, 0), (0, 1), (1, 0)])
async def test_a_node_that_lags_does_not_take_a_collected_blob_for_a_lost_one(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch, references: tuple[int, int]
) -> None:
    """Its object was overwritten during the read, and perhaps uploaded again. Each barrier shows the next state."""
    grid, counts = await make_grid(2), iter(references)

    async def catch_up() -> None:
        count = next(counts)
        monkeypatch.setattr(queries, "references_count", lambda *_: count)

    monkeypatch.setattr(grid[0].ports.registry, "barrier", catch_up)
    why = NoGoodCopy("nobody has it")
    assert await verdict(grid[0].ports, await grid.hold(b"bytes", []), why) is why


async def test_a_node_that_cannot_catch_up_calls_nothing_lost(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    grid = await make_grid(2)

    async def fail() -> None:
        raise Unavailable("no majority")

    monkeypatch.setattr(grid[0].ports.registry, "barrier", fail)
    with pytest.raises(Unavailable, match="no majority"):
        await verdict(grid[0].ports, await grid.hold(b"bytes", []), NoGoodCopy("nobody has it"))


async def test_a_blob_that_a_member_has_again_is_not_lost(make_grid: MakeGrid) -> None:
    grid = await make_grid(2)
    why = NoGoodCopy("nobody had it")
    assert await verdict(grid[0].ports, await grid.hold(b"bytes", [1]), why) is why


async def test_what_is_held_here_and_cannot_be_read_now_is_not_lost(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    why = NoGoodCopy("nobody has it")
    assert await verdict(grid[0].ports, await grid.hold(b"bytes", [0]), why) is why


@pytest.mark.parametrize("holder", [0, 1])
async def test_nothing_is_lost_with_a_disk_that_fails_and_returns_during_one_check(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch, holder: int
) -> None:
    grid = await make_grid(2)
    blob, blobs = await grid.hold(b"bytes", [holder]), grid[holder].blobs
    holds = blobs.holds
    answers = iter([False, False])

    def holds_unless_reopened(digest: Any) -> bool:
        blobs.entered_at = 1.0
        return next(answers, holds(digest))

    monkeypatch.setattr(blobs, "holds", holds_unless_reopened)
    assert await lost_for_good(grid[0].ports, [blob]) == set()
    blobs.lose(blob.digest)
    assert await lost_for_good(grid[0].ports, [blob]) == {blob.digest}
