"""Every combination of failures that `survive 2` promises, with the real planner, reads and repair on fakes."""

from itertools import combinations

import pytest
import trio

from mys3d import limits
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.duties.duty import run_duties
from mys3d.duties.erasure.planner import ShardPlanning
from mys3d.engine.get import read_blob
from mys3d.errors import Unavailable
from mys3d.model.digest import partition_of
from mys3d.model.shards import FailureDomains
from mys3d.registry import invariants, queries
from mys3d.registry.commands import ChangeSettings
from tests.coding import absent_shards, content, directory_id, put_coded, start_shard_repair
from tests.harness.waiting import until

pytestmark = [pytest.mark.campaign, pytest.mark.usefixtures("no_threads")]

SHAPES = {  # the terabytes of each disk of each machine
    "1x4": [[4] * 4],
    "3x4": [[4] * 4] * 3,
    "6x1": [[4]] * 6,
    "unequal": [[4, 8], [12], [4, 4, 6], [8], [6, 6]],
}
CONTENTS = dict(content(seed) for seed in range(12))
REPAIR_SECONDS = 3600


def promised(machines):
    """Sets of disks: any two, or all of one machine and one more."""
    disks = [(node, disk) for node, sizes in enumerate(machines) for disk in range(len(sizes))]
    found = [frozenset(pair) for pair in combinations(disks, 2)]
    for node in range(len(machines)) if len(machines) > 1 else ():
        own = frozenset(disk for disk in disks if disk[0] == node)
        found += [own | {disk} for disk in disks if disk not in own]
    return sorted(sorted(each) for each in set(found))


@pytest.mark.parametrize(
    ("shape", "lost"), [(shape, lost) for shape, machines in SHAPES.items() for lost in promised(machines)], ids=str
)
async def test_all_is_read_and_repaired_and_one_more_is_an_error(shape, lost, make_grid, nursery, autojump_clock):
    machines = SHAPES[shape]
    grid = await make_grid(len(machines))
    ports = grid[0].ports
    for node, sizes in enumerate(machines):
        for disk, size in enumerate(sizes):
            grid[node].blobs.shards.add(directory_id(node, disk), size * limits.TIB)
    await nursery.start(run_duties, [ShardPlanning(ports).duty])
    await ports.registry.propose(ChangeSettings(survive=2, erasure_coding=ErasureCoding.ON))
    await trio.sleep(1)
    await put_coded(grid, "object", *CONTENTS.values())
    await start_shard_repair(grid, nursery)

    for node, disk in lost:
        grid[node].blobs.shards.fail(directory_id(node, disk))
    for blob, data in CONTENTS.items():
        for node in grid.nodes:
            assert await read_blob(node.ports, blob) == data
    await check_one_more(grid, {directory_id(*disk) for disk in lost})

    for node, disk in lost:
        del grid[node].blobs.shards.directories[directory_id(node, disk)]
        grid[node].blobs.shards.add(directory_id(node, disk + 100), machines[node][disk] * limits.TIB)

    def is_repaired() -> bool:
        return not (queries.coding_plan(ports.registry.view()).moving or absent_shards(grid, *CONTENTS))

    await until(is_repaired, REPAIR_SECONDS, pause=10)
    plan = queries.coding_plan(ports.registry.view())
    domains = FailureDomains(queries.members(ports.registry.view()))
    assert all(domains.survives(slots, 2) for slots in plan.base)
    for blob, data in CONTENTS.items():
        assert await read_blob(ports, blob) == data
    assert invariants.violations(ports.registry.view()) == []


async def check_one_more(grid, lost):
    """With each further disk away, a blob is read if eight shards remain, and else is an error."""
    ports = grid[0].ports
    plan = queries.coding_plan(ports.registry.view())
    for further in [each for node in grid.nodes for each in node.blobs.shards.directories.values() if not each.offline]:
        further.offline = "it is away"
        for blob, data in list(CONTENTS.items())[:2]:
            slots = plan.base[partition_of(blob.digest)]
            if sum(slot.place.directory not in {*lost, further.id} for slot in slots) >= limits.data_shards_count:
                assert await read_blob(ports, blob) == data
            else:
                with pytest.raises(Unavailable):
                    await read_blob(ports, blob)
        further.offline = ""
