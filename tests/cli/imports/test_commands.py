"""`mys3d import` shows its plan, follows the job, and ends with the exit code of its result."""

import json
from typing import Any

import pytest
import trio

import tests.grid
import tests.import_jobs
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer import import_control
from mys3d.admin.transfer.imports import show_import
from mys3d.cli import admin_client
from mys3d.cli.failure import Exit, Failure
from mys3d.messages.wire import to_plain
from mys3d.model.imports import Phase, Totals
from tests.import_jobs import PLAN, SECRET_KEY, URL, Jobs

jobs, make_grid = tests.import_jobs.jobs, tests.grid.make_grid
IMPORT = f"mys3d import {URL}"


async def work(jobs: Jobs, plan: Totals = PLAN, differences_count: int = 0) -> None:
    """End each phase after three seconds, which is longer than the first call of a command takes."""
    while True:
        await trio.sleep(3.0)
        if jobs.job is not None and jobs.job.phase.is_running:
            await (jobs.planned(plan) if jobs.job.phase is Phase.PLANNING else jobs.done(differences_count))


async def test_it_plans_asks_and_follows_to_the_end(jobs: Jobs, nursery: trio.Nursery, autojump_clock: Any) -> None:
    nursery.start_soon(work, jobs)
    done = await jobs.type_in(f"{IMPORT}/photos --no-users --keep-deleted --region eu-1 --data 'my data'")
    assert done.exit_code == 0 and SECRET_KEY not in done.output, done.output
    assert "to copy: 4 versions, 5.0 KB\n" in done.stdout and ": no differences\n" in done.stdout
    assert done.stdout.endswith("mys3d import finish --data 'my data'\n")
    options = jobs.job.options
    assert (options.buckets, options.includes_users, options.keeps_deleted) == (("photos",), False, True)


@pytest.mark.slow
async def test_every_difference_is_printed_and_the_exit_code_is_8(
    jobs: Jobs, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "import_findings_page_max", 2)
    nursery.start_soon(work, jobs, PLAN, 5)
    done = await jobs.type_in(f"{IMPORT} --compare")
    assert (done.exit_code, done.stdout.count("  differs: object photos/k")) == (Exit.DEGRADED, 5)
    again = await jobs.type_in("mys3d import status --wait --json")
    assert (again.exit_code, len(json.loads(again.stdout)["findings"])) == (Exit.DEGRADED, 5)
    assert (await jobs.type_in("mys3d import status")).exit_code == 0


@pytest.mark.slow
async def test_a_dry_run_or_a_plan_that_does_not_fit_leaves_no_keys_behind(
    jobs: Jobs, nursery: trio.Nursery, autojump_clock: Any
) -> None:
    nursery.start_soon(work, jobs, Totals(copied_bytes=2**60))
    plan = await jobs.type_in(f"{IMPORT} --dry-run --json")
    assert (plan.exit_code, json.loads(plan.stdout)["job"]["space"]["fits"]) == (0, False)
    assert jobs.job.phase is Phase.CANCELLED
    refused = await jobs.type_in(f"{IMPORT} --yes")
    assert (refused.exit_code, jobs.job.phase) == (Exit.REFUSED, Phase.CANCELLED)
    assert "IT DOES NOT FIT" in refused.stdout and "--ignore-space" in refused.stderr
    assert (await jobs.type_in(f"{IMPORT} --yes --ignore-space")).exit_code == 0


@pytest.mark.slow
async def test_the_same_command_attaches_without_keys_and_another_one_is_refused(
    jobs: Jobs, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: Any
) -> None:
    await jobs.copying()
    job_id = jobs.job.id
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    for other in (f"{IMPORT} --no-users", f"{IMPORT} --dry-run", "mys3d import /old", "mys3d import finish"):
        assert (await jobs.type_in(other)).exit_code == Exit.REFUSED
    assert "import from http://old.example:9000 (MinIO), copying: 0 %" in (await jobs.type_in("mys3d status")).stdout
    nursery.start_soon(work, jobs)
    assert (await jobs.type_in(f"{IMPORT}/ --yes")).exit_code == 0 and jobs.job.id == job_id


@pytest.mark.slow
async def test_joining_a_comparison_warns_that_it_may_miss_the_latest_writes(
    jobs: Jobs, nursery: trio.Nursery, autojump_clock: Any
) -> None:
    await jobs.copying()
    await jobs.update(phase=Phase.COMPARING)
    nursery.start_soon(work, jobs)
    assert "may miss the latest writes" in (await jobs.type_in(f"{IMPORT} --yes")).stderr


async def test_a_failure_and_a_cancellation_have_exit_code_1(jobs: Jobs, autojump_clock: Any) -> None:
    await jobs.begin()
    await jobs.update(phase=Phase.FAILED, error="It refuses the keys.\x1b[2J")
    failed = await jobs.type_in("mys3d import status --wait")
    assert failed.exit_code == Exit.FAILED and "failed: It refuses the keys.\\u001b[2J" in failed.stderr
    assert (await jobs.type_in("mys3d import confirm")).exit_code == Exit.NOT_FOUND
    await jobs.copying()
    await import_control.cancel(jobs.ports, jobs.job.id)
    assert (await jobs.type_in("mys3d import status --wait")).exit_code == Exit.FAILED


@pytest.mark.parametrize(
    ("last", "code", "words"),
    [
        (KeyboardInterrupt(), Exit.INTERRUPTED, "the import continues in the cluster"),
        (Failure("it does not answer", code=Exit.UNREACHABLE), Exit.UNREACHABLE, "continues when the cluster does"),
        (None, Exit.TIMEOUT, "cannot continue: it is down."),
    ],
)
async def test_it_follows_through_restarts_and_says_how_to_come_back(
    jobs: Jobs, mys3d: Any, monkeypatch: Any, last: Any, code: Exit, words: str
) -> None:
    await jobs.copying()
    await jobs.update(error="it is down" if last is None else "")
    status = to_plain(await show_import(**jobs.parts))
    answers = [status, Failure("no node runs", code=Exit.UNREACHABLE), Failure("slow", code=Exit.TIMEOUT), status]
    clock = iter(range(0, 10**6, 20))

    def answer(_data: Any, _method: str, path: str, *_: Any) -> Any:
        assert path == f"/{calls.call_of(calls.ShowImport()).name}"
        if isinstance(given := answers.pop(0) if answers else last or status, BaseException):
            raise given
        return given

    with monkeypatch.context() as patch:
        patch.setattr(admin_client, "ask_any", answer)
        patch.setattr(limits, "import_poll_seconds", 0)
        patch.setattr("time.monotonic", lambda: next(clock))
        ended = mys3d("import", "status", "--wait")
    assert (ended.exit_code, answers) == (code, []) and words in ended.stderr and "mys3d import cancel" in ended.stderr
    assert "copying: 0 %, 0 of 4 versions" in ended.stderr
