"""Settings of the whole cluster are shown as applied, and obeyed at once on every node."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from structlog.testing import capture_logs

from mys3d.admin import calls
from mys3d.admin.topology.cluster import change_settings
from mys3d.config.cluster_settings import SingleMachineWrites, WriteQuorum
from mys3d.errors import Reason, Rejected, Unavailable

MakeGrid = Callable[[int], Awaitable[Any]]


async def test_settings_are_shown_and_changed_one_by_one(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    assert await change_settings(grid[1].ports, calls.Settings()) == {
        "write_quorum": "majority", "straggler_ms": 250, "gc_period_ms": 600_000, "dead_after_ms": 60_000,
        "audit_reads": "off",
        "day_ms": 86_400_000,
        "small_body_bytes": 8192,
        "rebuild_after_ms": 1_800_000,
        "repair_bytes_per_second": 0,
        "survive": 0,
        "single_machine_writes": "off",
        "auto_encryption": "off",
        "default_kms_key": "",
        "event_backlog_max": 500_000,
        "erasure_coding": "off",
        "erasure_coding_after_ms": 3_600_000,
        "maintenance_window": "",
        "disk_tiering": "off",
        "minio_habits": "off", "minio_compatible": "off", "minio_region": "", "minio_origins": "*",
        "minio_kms_fingerprint": "",
        "drop_leading_slash": "off",
        "minio_access": "off",
        "root_access": "on",
    }  # fmt: skip
    await change_settings(grid[0].ports, calls.Settings(straggler_ms=100))
    changed = await change_settings(grid[2].ports, calls.Settings(WriteQuorum.ALL))
    assert (changed["write_quorum"], changed["straggler_ms"], changed["gc_period_ms"]) == ("all", 100, 600_000)
    assert (await change_settings(grid[2].ports, calls.Settings(gc_period_ms=200)))["gc_period_ms"] == 200


async def test_a_setting_out_of_its_bounds_is_refused_and_nothing_changes(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    with pytest.raises(Rejected) as refusal:
        await change_settings(grid[0].ports, calls.Settings(straggler_ms=0))
    assert refusal.value.reason is Reason.INVALID_COMMAND
    assert (await change_settings(grid[0].ports, calls.Settings()))["straggler_ms"] == 250


async def test_a_disconnected_node_shows_no_settings(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid.cluster.isolate(grid.ids[2])
    with pytest.raises(Unavailable):
        await change_settings(grid[2].ports, calls.Settings())


async def test_a_change_that_protects_writes_less_is_logged(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    lower = calls.Settings(WriteQuorum.MAJORITY, single_machine_writes=SingleMachineWrites.ON)
    with capture_logs() as lines:
        for request in (calls.Settings(WriteQuorum.ALL), lower, lower):
            await change_settings(ports, request)
    risks = [line["risk"].split(",")[0] for line in lines if line["event"] == "settings.protection_lowered"]
    assert risks == ["with write_quorum=majority", "with single_machine_writes=on"]
