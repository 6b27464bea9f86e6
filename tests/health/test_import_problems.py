"""Each warning about an import is shown in its state, and the commands of its remedy end it."""

from typing import Any

import pytest
import trio

import tests.import_jobs
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import lifecycle
from mys3d.admin.transfer import import_control, imports
from mys3d.health import import_problems
from mys3d.model.imports import Options
from mys3d.model.problems import Template
from tests.import_jobs import Jobs

jobs = tests.import_jobs.jobs


async def source_is_down(jobs: Jobs) -> None:
    await jobs.copying()
    await jobs.update(error="it does not answer")


async def volume_is_unmounted(jobs: Jobs) -> None:
    await jobs.copying(path="/old")
    await jobs.update(error="it cannot be read")


async def node_was_removed(jobs: Jobs) -> None:
    await import_control.begin(jobs.ports, jobs.vault, Options("/old", "f" * 32), None)


async def plan_is_left_behind(jobs: Jobs) -> None:
    await jobs.begin()
    await jobs.planned()
    assert await shown(jobs) == []
    await trio.sleep(limits.import_plan_fresh_seconds + 1)


async def ends_with_differences(jobs: Jobs) -> None:
    await jobs.copying()
    await jobs.done(2)


async def is_cancelled_with_paused_rules(jobs: Jobs) -> None:
    await jobs.copying()
    await jobs.pause_rules()
    assert await shown(jobs) == []
    await import_control.cancel(jobs.ports, jobs.job.id)
    assert (await lifecycle.status(jobs.ports, calls.LifecycleStatus("photos"))).paused_by_import


SCENARIOS = {
    "import-blocked": source_is_down,
    "import-volume-blocked": volume_is_unmounted,
    "import-node-removed": node_was_removed,
    "import-unconfirmed": plan_is_left_behind,
    "import-differs": ends_with_differences,
    "lifecycle-paused": is_cancelled_with_paused_rules,
}


async def shown(jobs: Jobs) -> list[Any]:
    return [each for each in (await jobs.status()).problems if "import" in each.remedy]


async def follow(jobs: Jobs, name: str) -> None:
    (problem,) = await shown(jobs)
    assert problem.template == name
    for command in problem.commands:
        result = await jobs.type_in(f"{command} --no-wait" if command.endswith("confirm") else command)
        assert result.exit_code == 0, result.output
    assert await shown(jobs) == []


@pytest.mark.slow
@pytest.mark.parametrize("name", SCENARIOS)
async def test_the_commands_succeed_and_the_problem_ends(jobs: Jobs, autojump_clock: Any, name: str) -> None:
    await SCENARIOS[name](jobs)
    await follow(jobs, name)


@pytest.mark.slow
async def test_the_node_of_a_volume_is_missed_also_by_the_command_that_follows(
    make_grid: Any, autojump_clock: Any
) -> None:
    jobs = Jobs(await make_grid(3))
    await import_control.begin(jobs.ports, jobs.vault, Options("/old", jobs.grid.ids[2]), None)
    jobs.grid.network.partition(jobs.grid.ids[2])
    await trio.sleep(limits.import_stalled_seconds + 1)
    assert "because n3, which reads that volume, is down" in (await imports.show_import(**jobs.parts)).job.problem.text
    await follow(jobs, "import-node-down")


def test_every_template_has_a_scenario() -> None:
    declared = {each.name for each in vars(import_problems).values() if isinstance(each, Template)}
    assert declared == {*SCENARIOS, "import-node-down"}
