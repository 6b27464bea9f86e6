"""Which node runs a scheduled backup, and what happens when it fails."""

from types import SimpleNamespace
from typing import Any

import pytest
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.duties.buckets.backups import candidates
from mys3d.duties.monitoring.node_warnings import time_of
from mys3d.errors import Unavailable
from mys3d.model.members import Intent
from mys3d.model.schedules import Report, Result, Runs, Schedule, Task
from mys3d.registry import queries, schedules
from mys3d.registry.commands import PauseSchedule, PutSchedule, RemoveSchedule, RequestRun
from tests.scheduling import BUCKET, DIRECTORY, SUCCESS, Scheduling


@pytest.fixture
async def world(make_grid: Any, nursery: trio.Nursery) -> Scheduling:
    return Scheduling(await make_grid(3), nursery)


async def test_one_node_makes_one_backup_in_each_interval(world: Scheduling, autojump_clock: Any) -> None:
    await world.set(replace(BUCKET, every_seconds=60))
    await trio.sleep(150)
    assert world.started == [(0, Task.BACKUP, "hush")] * 3
    assert (world.state(2).state, world.warnings(2)) == ("ok", [])


async def test_a_directory_is_written_only_by_its_node(world: Scheduling, autojump_clock: Any) -> None:
    world.report = Report(Result.FAILED, "not mounted")
    await world.set(DIRECTORY, 2)
    await trio.sleep(60)
    assert [number for number, _, _ in world.started] == [2, 2]


async def test_after_a_failure_the_next_node_tries(world: Scheduling, autojump_clock: Any) -> None:
    world.report = Report(Result.FAILED, "no route")
    await world.set(BUCKET)
    await trio.sleep(20)
    world.report = SUCCESS
    await trio.sleep(30)
    assert ([number for number, _, _ in world.started], world.state().state) == ([0, 1], "ok")


async def test_a_long_run_keeps_its_lease_and_shows_its_progress(world: Scheduling, autojump_clock: Any) -> None:
    world.seconds = 2 * limits.schedule_lease_seconds
    await world.set(replace(BUCKET, every_seconds=60))
    await trio.sleep(world.seconds - 5)
    running = world.state(1).running
    assert running is not None and (str(running.progress), len(world.started), world.warnings()) == ("50 %", 1, [])


async def test_a_node_that_is_cut_off_ends_its_run_before_another_begins_one(
    world: Scheduling, autojump_clock: Any
) -> None:
    world.seconds = 1000
    world.stop(0)  # the only voter of a grid stays connected
    await world.set(BUCKET)
    await trio.sleep(20)
    world.grid.cluster.isolate(world.grid.ids[1])
    await trio.sleep(limits.schedule_unrenewed_seconds)
    assert world.running == set()
    world.seconds = 5
    await trio.sleep(90)
    assert ([number for number, _, _ in world.started], world.state().state) == ([1, 2], "ok")
    world.grid.cluster.heal(world.grid.ids[1])
    await trio.sleep(10)
    assert world.state(1).last == world.state().last_success, "its late report changes nothing"


async def test_a_restarted_node_repeats_its_run_without_waiting_for_the_lease(
    world: Scheduling, autojump_clock: Any
) -> None:
    await world.set(DIRECTORY)
    await trio.sleep(3)
    world.stop(0)
    world.start(0)
    await trio.sleep(5)
    last = world.state().last
    assert last is not None and (last.result, world.warnings()) == (Result.INTERRUPTED, [])
    await trio.sleep(40)
    assert world.state().state == "ok"


async def test_requests_during_a_run_wait_for_it_and_none_is_lost(world: Scheduling, autojump_clock: Any) -> None:
    await world.set(BUCKET)
    await trio.sleep(3)
    for task in (Task.BACKUP, Task.VERIFY, Task.BACKUP):
        await world.ports[1].registry.propose(RequestRun("default", task))
    await trio.sleep(25)
    assert [task for _, task, _ in world.started] == [Task.BACKUP, Task.BACKUP, Task.VERIFY]


async def test_a_node_that_does_not_take_its_turn_is_passed_over(world: Scheduling, autojump_clock: Any) -> None:
    world.stop(0)
    await world.set(BUCKET)
    await trio.sleep(20)
    assert [number for number, _, _ in world.started] == [1]


@pytest.mark.parametrize("command", [PauseSchedule("default", True), RemoveSchedule("default")])
async def test_a_pause_or_a_removal_ends_the_run_without_a_failure(
    world: Scheduling, autojump_clock: Any, command: Any
) -> None:
    world.seconds = 1000
    await world.set(BUCKET)
    await trio.sleep(5)
    await world.ports[1].registry.propose(command)
    await trio.sleep(5)
    runs = schedules.runs(world.ports[1].registry.view(), "default")
    assert (world.running, runs.running, runs.last) == (set(), None, None)


async def test_a_secret_that_cannot_be_opened_is_a_failure_with_a_remedy(
    world: Scheduling, autojump_clock: Any
) -> None:
    await world.ports[0].registry.propose(PutSchedule(Schedule(1, "a", "s3://b", 600, 0, sealed_secret=bytes(40)), 0))
    await trio.sleep(5)
    assert world.started == [] and "set the schedule again" in world.warnings()[0].text


async def test_witnesses_never_run_a_backup_to_a_bucket_and_nodes_in_maintenance_only_if_they_must(
    world: Scheduling,
    autojump_clock: Any,
) -> None:
    a, b, c = queries.members(world.ports[0].registry.view())
    schedule, witness, paused = (
        Schedule(1, "a", "s3://b", 60, 0),
        replace(a, is_witness=True),
        replace(b, intent=Intent.PAUSE),
    )
    assert candidates(schedule, Runs(1), [witness, paused, c]) == [c.id]
    assert candidates(schedule, Runs(1), [witness, paused]) == [b.id]
    assert candidates(schedule, Runs(1, last_node=c.id), [a, b, c]) == [c.id, a.id, b.id]


async def test_a_registry_that_is_damaged_during_a_run_ends_the_run_and_not_the_node(
    world: Scheduling, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    def damaged(*_: object) -> None:
        raise Unavailable("the registry is damaged")

    world.seconds = 1000
    await world.set(DIRECTORY)
    await trio.sleep(3)
    with monkeypatch.context() as patch:
        patch.setattr(schedules, "schedule", damaged)
        await trio.sleep(limits.schedule_tick_seconds)
    assert world.running == {0}, "a short fault costs nothing"
    world.seconds = 5
    with monkeypatch.context() as patch:
        patch.setattr("mys3d.duties.buckets.backups.schedules", SimpleNamespace(schedule=damaged, schedules=damaged))
        patch.setattr("mys3d.duties.buckets.backups.own_name", damaged)
        await trio.sleep(limits.schedule_unrenewed_seconds)
    assert world.running == set()
    await trio.sleep(60)
    assert world.state().state == "ok"


async def test_setting_a_schedule_again_does_not_put_off_the_backup_that_it_interrupts(
    world: Scheduling, autojump_clock: Any
) -> None:
    nightly = replace(DIRECTORY, every_seconds=86_400, at=time_of(world.ports[0].clock.now() + 120_000)[11:16])
    world.seconds = 300
    await world.set(nightly)
    await trio.sleep(130)
    assert world.running == {0}
    await world.set(replace(nightly, keep=7))
    await trio.sleep(320)
    assert world.state().last_success is not None
    await world.set(nightly)
    await trio.sleep(10)
    assert len(world.started) == 2, "no backup is owed now"


async def test_the_next_backup_of_a_schedule_with_a_zone_is_due_by_its_clocks(
    world: Scheduling, autojump_clock: Any
) -> None:
    await world.set(replace(BUCKET, every_seconds=86_400, at="02:30", time_zone="Europe/Berlin"))
    assert time_of(world.state().next_at) == "2023-11-15 01:30 UTC"
    world.grid.cluster.believe(world.ports[0].clock)
    for ports in world.ports:
        ports.clock.date += 180 * limits.day_ms
    await trio.sleep(30)
    assert (len(world.started), time_of(world.state().next_at)) == (1, "2024-05-13 00:30 UTC")
