"""A recovered cluster keeps the places of its former members' shards, and says whose disks it needs."""

from pathlib import Path
from typing import Any

import msgspec
import pytest

from mys3d.auth.admission import admit, create_token
from mys3d.blobs.identity import allow_shards, claim
from mys3d.errors import Rejected
from mys3d.model.digest import digest_of
from mys3d.model.members import JoinOptions, MemberState
from mys3d.model.names import Instant, NodeId
from mys3d.node.offline import former_members
from mys3d.peers import pki
from mys3d.registry import codec, coding_plans, keys, members, queries
from mys3d.registry.commands import JoinMember
from mys3d.registry.levels import LEVEL
from mys3d.registry.transaction import Overlay
from tests import coding
from tests.grid import addresses, make_grid

__all__ = ["make_grid"]

NEW, NOW = NodeId("e" * 32), Instant(1_700_000_000_000)


async def with_plan(make_grid: Any, count: int, shards_count: int) -> Any:
    grid = await make_grid(count)
    await coding.set_plan(grid, coding.rotating(coding.add_disks(grid, *[1] * count), shards_count), 1)
    return grid


async def test_the_plan_keeps_its_directories_and_no_old_certificate_is_accepted(make_grid: Any) -> None:
    grid = await with_plan(make_grid, 3, 12)
    rows, old = Overlay(grid[0].ports.registry.view()), grid.ids[0]
    before, authority = queries.coding_plan(rows), pki.new_authority(b"c" * 16, NOW)
    former = former_members.awaited(rows, old, authority, NOW)
    assert [each.id for each in former] == list(grid.ids[1:])
    assert all(pki.is_issued(authority.certificate, each.certificate) and not each.is_storage() for each in former)
    members.put_member(rows, msgspec.structs.replace(queries.member(rows, old), id=NEW))
    members.drop_member(rows, old)
    former_members.take_over(rows, former, old, NEW)
    after = queries.coding_plan(rows)
    assert (after.number, after.nodes) == (before.number + 1, {NEW, *grid.ids[1:]})
    assert [slot.place.directory for slot in after.base[5]] == [slot.place.directory for slot in before.base[5]]
    assert list(coding_plans.check_coding_plan(rows)) == []


async def test_a_directory_with_shards_counts_even_if_the_rows_know_none(make_grid: Any, tmp_path: Path) -> None:
    grid = await make_grid(3)
    identity = claim(tmp_path, b"c" * 16)
    assert not former_members.uses_coding(grid[0].ports.registry.view(), [tmp_path])
    allow_shards(tmp_path, identity)
    identity.release()
    assert former_members.uses_coding(grid[0].ports.registry.view(), [tmp_path])


async def test_the_report_counts_objects_and_the_members_that_are_enough(make_grid: Any) -> None:
    grid = await with_plan(make_grid, 4, 12)
    await coding.put_coded(grid, "coded", coding.content(1)[1])
    await coding.put_coded(grid, "copied too", coding.content(2)[1], keeps_copies=True)
    await grid[0].blobs.put(coding.content(2)[0].digest, [coding.content(2)[1]], 1)
    blobs = grid[0].blobs
    found = former_members.shortfall(
        grid[0].ports.registry.view(),
        grid.ids[0],
        blobs.holds,
        lambda digest: [each.at.number for each in blobs.shards.records_of(digest)],
    )
    assert found == former_members.Shortfall(1, coding.LENGTH, 1, coding.LENGTH, 1, {"n2": 1, "n3": 1, "n4": 1}, 2)


@pytest.mark.parametrize(
    ("knows_its_id", "disks", "is_recognised"), [(True, 0, True), (False, 2, True), (False, 1, False)]
)
async def test_a_former_member_takes_its_place_by_its_id_or_with_all_its_directories(
    make_grid: Any, knows_its_id: bool, disks: int, is_recognised: bool
) -> None:
    grid = await make_grid(3)
    await coding.set_plan(grid, coding.rotating(coding.add_disks(grid, 2, 2, 2), 12), 1)
    ports, old = grid[0].ports, grid.ids[2]
    row = msgspec.structs.replace(queries.member(ports.registry.view(), old), is_former=True)
    for node in grid.nodes:
        node.ports.registry.rows.commit([(keys.member(old), codec.encode(row))])
    await coding.put_coded(grid, "k", coding.content(1)[1])
    for away in grid.ids[1:]:
        grid.network.cut(grid.ids[0], away)
    secret, _ = await create_token(ports)
    command = JoinMember(digest_of(secret), NEW, "n3", b"i" * 16, addresses(2), "z", 10**12, LEVEL)
    directories = tuple(coding.directory_id(2, disk) for disk in range(disks))
    options = JoinOptions(former_id=old if knows_its_id else "", directories=directories)
    if not is_recognised:
        with pytest.raises(Rejected, match="--replace n3"):
            await admit(ports, command, options)
        return
    await admit(ports, command, options)
    view = ports.registry.view()
    assert (queries.member(view, NEW).name, queries.member(view, old).state) == ("n3", MemberState.LEAVING)
