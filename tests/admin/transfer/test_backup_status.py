"""Warnings about backups appear by themselves, and end by the commands that they name."""

from typing import Any

import pytest
import trio
from msgspec.structs import replace

from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.transfer import backup_status
from mys3d.model.problems import Problem
from mys3d.model.schedules import Report, Result, Schedule
from mys3d.registry.commands import PutSchedule
from tests.scheduling import BUCKET, DIRECTORY, SUCCESS, Scheduling


@pytest.fixture
async def world(make_grid: Any, nursery: trio.Nursery) -> Scheduling:
    return Scheduling(await make_grid(1), nursery)


def warning(world: Scheduling, template: str) -> Problem:
    assert [each.template for each in world.warnings()] == [template]
    return world.warnings()[0]


async def follow(world: Scheduling, *commands: str) -> None:
    world.report = SUCCESS
    for command in commands:
        typed = await world.type(command)
        assert typed.exit_code == 0, typed.output
        await trio.sleep(8)
    assert world.warnings() == []


@pytest.mark.parametrize(
    ("result", "name"), [(Result.FAILED, "backup-fails"), (Result.INCOMPLETE, "backup-incomplete")]
)
async def test_a_backup_that_does_not_succeed_is_a_warning_and_leaves_the_health_alone(
    world: Scheduling, autojump_clock: Any, result: Result, name: str
) -> None:
    node = world.grid[0]
    health = (await cluster_status(node.ports, node.missing, node.scrub)).health
    world.report = Report(result, "the reason")
    await world.set(BUCKET)
    await trio.sleep(10)
    status = await cluster_status(node.ports, node.missing, node.scrub)
    assert (status.health, status.backups[0].state, status.backups[0].age_seconds) == (health, "failing", None)
    assert warning(world, name) in status.problems and "the reason." in warning(world, name).text
    await follow(world, *warning(world, name).commands)


async def test_a_failed_verification_is_a_warning_until_one_passes(world: Scheduling, autojump_clock: Any) -> None:
    await world.set(BUCKET)
    await trio.sleep(10)
    world.report = Report(Result.FAILED, "1 file is damaged")
    await world.type("mys3d backup schedule run --verify")
    await trio.sleep(10)
    await follow(world, *warning(world, "backup-unverified").commands)


async def test_a_backup_that_no_node_starts_is_overdue_until_one_does(world: Scheduling, autojump_clock: Any) -> None:
    world.stop(0)
    await world.set(DIRECTORY)
    await trio.sleep(599)
    assert world.warnings() == []
    await trio.sleep(2)
    assert (warning(world, "backup-overdue").kind, world.state().state) == ("backup-overdue", "overdue")
    world.start(0)
    await trio.sleep(10)
    assert world.warnings() == []


@pytest.mark.parametrize("which", [0, 1], ids=["resume", "remove"])
@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ({"node": "f" * 32}, "backup-node-removed"),
        ({"node": "f" * 32, "is_paused": True, "is_restored": True}, "backup-restored"),
        ({"destination": "s3://b", "is_paused": True, "is_restored": True}, "backup-restored"),
    ],
)
async def test_a_schedule_of_a_former_node_or_cluster_waits_for_an_operator(
    world: Scheduling, autojump_clock: Any, fields: dict[str, Any], name: str, which: int
) -> None:
    await world.ports[0].registry.propose(PutSchedule(replace(Schedule(1, "usb", "/mnt/usb", 600, 0), **fields), 0))
    with pytest.raises(Exception, match="resume it first"):
        await world.type("mys3d backup schedule run usb")
    await trio.sleep(10)
    assert world.started == []
    await follow(world, warning(world, name).commands[which])
    assert len(world.started) == 1 - which


async def test_the_metrics_follow_the_last_run_and_end_with_the_schedule(
    world: Scheduling, autojump_clock: Any
) -> None:
    async def measured() -> tuple[Any, ...]:
        await backup_status.measure_backups(world.ports[0])
        return tuple(each.series.get(("default",)) for each in (backup_status.FAILED, backup_status.SUCCEEDED_AT))

    world.report = Report(Result.FAILED, "the reason")
    await world.set(BUCKET)
    await trio.sleep(10)
    assert await measured() == (1, 0)
    await follow(world, "mys3d backup schedule run")
    success = world.state().last_success
    assert success is not None and await measured() == (0, success.started_at / 1000)
    await follow(world, "mys3d backup schedule remove")
    assert await measured() == (None, None)
