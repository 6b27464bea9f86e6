"""While a snapshot is locked, no call of an access key changes how objects are protected."""

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import create_snapshot
from mys3d.admin.topology.lock_rules import refuse_if_locked
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.errors import Reason, Rejected
from mys3d.registry.commands import ChangeSettings


@pytest.fixture
async def ports(make_grid):
    ports = (await make_grid(1))[0].ports
    await ports.registry.propose(ChangeSettings(survive=1))
    return ports


@pytest.mark.parametrize(
    "asked",
    [
        calls.Settings(survive=0),
        calls.Settings(erasure_coding=ErasureCoding.ON),
        calls.Settings(disk_tiering=DiskTiering.ON),
        calls.Survive(0, dry_run=False),
        calls.SetTiering(DiskTiering.ON, dry_run=False),
        calls.RemoveDisk("/d2", dry_run=False),
    ],
    ids=repr,
)
async def test_a_change_of_the_protection_is_refused_only_while_there_is_a_lock(ports, asked) -> None:
    await refuse_if_locked(ports, asked)
    await create_snapshot(ports, calls.CreateSnapshot("photos", "locked", 60))
    with pytest.raises(Rejected) as raised:
        await refuse_if_locked(ports, asked)
    assert raised.value.reason is Reason.SNAPSHOT_PROTECTED


async def test_plans_other_settings_and_values_that_stay_need_no_machine(ports) -> None:
    await create_snapshot(ports, calls.CreateSnapshot("photos", "locked", 60))
    for asked in (calls.Settings(), calls.Settings(survive=1, straggler_ms=9), calls.SetTiering(DiskTiering.ON)):
        assert await refuse_if_locked(ports, asked) is None
