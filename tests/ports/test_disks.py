"""A node whose blobs are in memory has no directories to change."""

import pytest

from mys3d.errors import Rejected
from mys3d.model.names import Partition
from mys3d.ports.disks import NoDisks


async def test_without_directories_changes_are_refused_and_nothing_is_misplaced() -> None:
    disks = NoDisks()
    disks.want(2, 2)
    assert (disks.copies_count, await disks.compare([Partition(0)], lambda _: True)) == (2, [])
    assert disks.room_if_kept("/d1") == 0
    for change in (disks.inspect, disks.add, disks.remove, disks.cancel_removal):
        with pytest.raises(Rejected, match="no directories"):
            await change("/d1")
