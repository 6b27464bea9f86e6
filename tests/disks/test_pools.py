"""The datasets of a ZFS pool each report its free space."""

from dataclasses import replace

import pytest
from msgspec import structs

from mys3d.admin.topology.plans import setup_of
from mys3d.admin.topology.survive import protection_of
from mys3d.disks.pools import size_and_free_bytes
from mys3d.duties.free_space import room_bytes, with_pools_once
from mys3d.health.space import as_reported, rooms_of, usable_bytes
from tests.reports import directory, disk, reports


def two(names: tuple[str, str]) -> list:
    """They hold 10 and 30 bytes, and a quota leaves the second less than the 100 that are free."""
    sizes = (
        {"size_bytes": 110, "free_bytes": 100, "room_bytes": 95},
        {"size_bytes": 90, "free_bytes": 60, "room_bytes": 55},
    )
    return [directory(path=f"/{n}", device=n, disk=names[n], **sizes[n]) for n in range(2)]


@pytest.mark.parametrize(
    ("names", "size_bytes", "free_bytes", "room"),
    [
        (("zfs-tank", "zfs-tank"), 140, 100, 95),
        (("drive-a+zfs-tank", "drive-a+zfs-tank"), 140, 100, 95),
        (("zfs-tank", "zfs-other"), 200, 160, 150),
        (("drive-a+zfs-other+zfs-tank", "drive-a+zfs-other+zfs-tank"), 200, 160, 150),
        (("sda", "sda"), 200, 160, 150),
    ],
)
def test_the_free_space_of_a_pool_counts_once(
    names: tuple[str, str], size_bytes: int, free_bytes: int, room: int
) -> None:
    for directories in (two(names), two(names)[::-1]):
        assert size_and_free_bytes(directories) == (size_bytes, free_bytes)
        usage = with_pools_once(disk(*directories))
        assert room_bytes(usage) == sum(rooms_of(usage).values()) == room


def test_datasets_with_quotas_refuse_no_import_plan_or_rebuild_that_fits() -> None:
    sizes = {"size_bytes": 10**12, "free_bytes": 10**11, "room_bytes": 10**11, "disk": "zfs-tank"}
    usage = disk(*(directory(path=f"/{n}", device=n, **sizes) for n in range(2)))
    state = reports(1, n1={"disk": usage})
    assert room_bytes(usage) == usable_bytes(state) == setup_of(state).usable_bytes == 2 * 10**11
    assert usable_bytes(as_reported(state)) == protection_of(state).free_bytes == 10**11


def test_nodes_with_datasets_of_one_pool_share_only_the_reported_space() -> None:
    nodes = {f"n{n}": {"disk": disk(directory(device=n, disk="zfs-tank"))} for n in (1, 2)}
    state = reports(2, **nodes)
    state = replace(
        state, members=tuple(structs.replace(it, addresses=state.members[0].addresses) for it in state.members)
    )
    assert usable_bytes(state) == 2 * usable_bytes(as_reported(state)) == 9 * 10**10
