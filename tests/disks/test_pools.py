"""The datasets of a ZFS pool each report its free space."""

import pytest

from mys3d.disks.pools import size_and_free_bytes
from mys3d.duties.free_space import room_bytes
from mys3d.health.space import rooms_of
from tests.reports import directory, disk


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
        assert room_bytes(disk(*directories)) == sum(rooms_of(disk(*directories)).values()) == room
