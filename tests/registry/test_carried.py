"""Small bodies stay in rows until volumes have them."""

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.model.members import Intent
from mys3d.model.objects import Content
from mys3d.registry import carried, invariants, keys, queries
from mys3d.registry.codec import encode
from mys3d.registry.commands import Precondition, PutObject, ReportStored, UpdateMember
from mys3d.registry.transaction import Overlay
from tests.grid import make_grid  # noqa: F401 # a fixture


@pytest.fixture
async def grid(make_grid):  # noqa: F811 # the fixture
    made = await make_grid(3)
    for node in made.ids:
        await made[0].ports.registry.set_voter(node, True)
    return made


async def put(grid, content, **changes):
    registry = grid[0].ports.registry
    body = InlineBlobs((BlobRef(digest_of(content), len(content)),))
    epochs = queries.layout(registry.view()).epoch, queries.gc_epoch(registry.view())
    command = PutObject(grid.bucket, "k", len(content), "e", body, Content("a/b"), (), *epochs, data=content)
    await registry.propose(replace(command, **changes))


async def left_after(grid, node, stop):
    registry = grid[0].ports.registry
    await registry.propose(ReportStored(node, stop))
    assert invariants.violations(registry.view()) == []
    return [body.data for body in carried.bodies(registry.view())]


async def test_a_row_goes_when_all_members_have_stored_it(grid):
    await put(grid, b"a")
    await put(grid, b"b")
    assert await left_after(grid, grid.ids[0], 2) == [b"a", b"b"]
    assert await left_after(grid, grid.ids[1], 2) == [b"a", b"b"]
    assert await left_after(grid, grid.ids[2], 1) == [b"b"]


async def test_a_member_that_is_drained_is_not_waited_for_but_a_quorum_is(grid):
    await put(grid, b"a")
    for node in grid.ids[1:]:
        await grid[0].ports.registry.propose(UpdateMember(node, intent=Intent.DRAIN))
    for node in (*grid.ids[:2], "no member"):
        assert await left_after(grid, node, 1) == [b"a"]
    await grid[0].ports.registry.propose(UpdateMember(grid.ids[1], intent=Intent.STAY))
    assert await left_after(grid, grid.ids[0], 1) == []


async def test_a_report_does_not_count_for_later_bodies(grid):
    for node in grid.ids:
        await left_after(grid, node, 99)
    await put(grid, b"a")
    assert await left_after(grid, grid.ids[0], 1) == [b"a"]


@pytest.mark.parametrize(
    ("size", "changes", "reason"),
    [
        (1, {"data": b"b"}, Reason.INVALID_COMMAND),
        (limits.carried_bytes_max + 1, {}, Reason.INVALID_COMMAND),
        (1, {"precondition": Precondition(if_match="x")}, Reason.NO_SUCH_KEY),
    ],
)
async def test_a_refused_command_leaves_no_body(grid, size, changes, reason):
    with pytest.raises(Rejected) as refused:
        await put(grid, b"a" * size, **changes)
    assert refused.value.reason is reason
    assert await left_after(grid, grid.ids[0], 0) == []


async def test_the_check_finds_wrong_bytes_and_a_missing_row(grid):
    await put(grid, b"a")
    rows = Overlay(grid[0].ports.registry.view())
    rows.put(keys.carried(0), encode(carried.Carried(1, digest_of(b"a"), b"b")))
    assert "not those of blob" in next(carried.check_carried(rows))
    rows.delete(keys.carried(0))
    assert list(carried.check_carried(rows)) == ["carried bodies: expected 0 to 1, found 0 rows"]
