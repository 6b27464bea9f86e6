"""Every command that follows a job behaves alike after Ctrl-C, with a blocked job, and while a node restarts."""

import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from itertools import chain, repeat
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import Result
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.topology.plans import Stored
from mys3d.admin.topology.survive import plan_survive, protection_of
from mys3d.cli import admin_client, following
from mys3d.cli.configuration import config_of
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.root import root
from mys3d.cli.takeover import commands as takeover
from mys3d.config.cluster_settings import DiskTiering
from mys3d.duties.buckets.restores import BUCKET_QUOTA
from mys3d.messages import Message, verbatim
from mys3d.messages.wire import to_plain
from mys3d.model import restores, schedules
from mys3d.model.imports import Phase
from mys3d.model.reclaim import ReclaimPhase, ReclaimProgress
from mys3d.model.scrub import ScrubReport, ScrubState
from mys3d.model.snapshot_schedules import Retention
from tests.cli.buckets import test_snapshot_restore
from tests.cli.departures import NODE, status_with
from tests.import_jobs import import_state
from tests.reports import machine, reports

POLLS_MAX = 5000  # a command that polls more often than this would never end
DOWN = Failure("no node runs", "start it", Exit.UNREACHABLE)
SLOW = Failure("it did not answer in time", code=Exit.TIMEOUT)


@dataclass(frozen=True, kw_only=True)
class Case:
    """A command, and the responses of its node as the structs that the calls declare."""

    command: str
    start: tuple[object, ...]  # to the calls before the first poll, in their order
    poll: str  # the name of the call that is polled
    running: object
    blocked: object
    done: object
    blocked_code: Exit
    blocked_words: str  # the cause, as it is printed
    hint: str  # the command that shows the job again
    others: Mapping[str, object] = field(default_factory=dict)  # to later calls, by their names
    ends_when_blocked: bool = False  # the cluster itself gives up, so `blocked` is a result
    only: Callable[[], None] | None = None  # the step that follows the job, if the others need a volume


def member_cases() -> Iterator[Case]:
    for command, act, meanwhile, afterwards in (
        ("drain", calls.Act.DRAIN, "draining", "drained"),
        ("drain --undo", calls.Act.STAY, "active", "active"),
        ("replace", calls.Act.REPLACE, "leaving", ""),
    ):
        plan = calls.Departure(NODE, "n4", act, 0, 0, 3, 3, 1, is_begun=False)
        yield Case(
            command=f"{command} n4 --yes --wait",
            start=(plan, replace(plan, is_begun=True)),
            poll="status",
            running=status_with(meanwhile, 40),
            blocked=status_with(meanwhile, 40, ("n2",)),
            done=status_with(afterwards),
            blocked_code=Exit.DEGRADED,
            blocked_words="it waits for n2",
            hint="mys3d status",
        )


def disk_cases() -> Iterator[Case]:
    cluster = reports(1, n1=machine(4))
    plan, protection = plan_survive(cluster, Stored(), 2), protection_of(cluster)
    disks = calls.DiskList((), protection.survives, calls.StorageProgress())
    tiering = calls.Tiering(DiskTiering.ON, protection.survives, calls.StorageProgress(), ())
    copying = calls.StorageProgress(9, (Message("plans.copying", node="n1", bytes=9),))
    stuck = calls.StorageProgress(9, (), (Message("plans.lacks-disks", node="n1", needed=3, count=2),))
    for command, poll, state in (
        ("survive 2", "protection", protection),
        ("survive 2 --no-erasure-coding", "protection", protection),
        ("disk add /d5", "disk-list", disks),
        ("disk replace /d1", "disk-list", disks),
        ("disk remove /d1", "disk-list", disks),
        ("disk tiering on", "disk-tiering-status", tiering),
    ):
        yield Case(
            command=f"{command} --yes",
            start=(plan, replace(plan, is_begun=True)),
            poll=poll,
            running=replace(state, progress=copying),
            blocked=replace(state, progress=stuck),
            done=replace(state, progress=calls.StorageProgress()),
            blocked_code=Exit.DEGRADED,
            blocked_words="not finished: n1: 3 disks are needed",
            hint="mys3d survive",
        )


def reclaim_cases() -> Iterator[Case]:
    running = ReclaimProgress(ReclaimPhase.COLLECTING, waits_for=Message("reclaim.snapshots"))
    yield Case(
        command="reclaim",
        start=(running,),
        poll="reclaim",
        running=running,
        blocked=ReclaimProgress(ReclaimPhase.DONE, obstacles=(Message("reclaim.backup-runs", minutes=10),)),
        done=ReclaimProgress(ReclaimPhase.DONE, is_complete=True),
        blocked_code=Exit.DEGRADED,
        blocked_words="a backup is running",
        hint="mys3d admin reclaim --only-show",
        ends_when_blocked=True,
    )


def restore_cases() -> Iterator[Case]:
    running = test_snapshot_restore.RUNNING
    snapshot = calls.SnapshotInfo("photos", "monday", 3, 0, 1, 1, "", "sthree-photos--monday")
    listed = calls.SnapshotPage([calls.BucketSnapshots("photos", [snapshot], 0, 0, Retention())])
    plan = calls.RestorePlan("photos", "monday", 3, 0, "undo", running.actions, 1, [], [], "")
    starts = {
        "snapshot restore photos monday --yes": (listed, plan, running),
        "snapshot restore-resume photos": (running,),
        "snapshot restore-status photos --wait": (running,),
    }
    for command, start in starts.items():
        yield Case(
            command=command,
            start=start,
            poll="snapshot-restore-status",
            running=running,
            blocked=replace(running, problem=BUCKET_QUOTA.problem("photos", snapshot="monday")),
            done=replace(running, state=restores.State.DONE),
            blocked_code=Exit.DEGRADED,
            blocked_words="would exceed the quota",
            hint="mys3d snapshot restore-status photos --wait",
        )


def import_cases() -> Iterator[Case]:
    def status(phase: Phase, **fields: Any) -> calls.ImportStatus:
        return calls.ImportStatus(import_state(phase, **fields), [])

    running, planned = status(Phase.COPYING), status(Phase.PLANNED, space=calls.ImportFit(1, 2, fits=True))
    findings = calls.ImportFindings([], 0)
    starts = {
        "import /old --yes": (calls.ImportStatus(None, []), status(Phase.PLANNING), planned, findings, running),
        "import confirm --yes": (planned, findings, running),
        "import status --wait": (running,),
    }
    for command, start in starts.items():
        yield Case(
            command=command,
            start=start,
            poll="import-status",
            running=running,
            blocked=status(Phase.COPYING, error="the disk is gone"),
            done=status(Phase.DONE),
            blocked_code=Exit.TIMEOUT,
            blocked_words="the disk is gone",
            hint="mys3d import status --wait",
            others={"import-findings": findings},
        )


def backup_cases() -> Iterator[Case]:
    idle = partial(calls.BackupState, "default", "/mnt", "ok", last=None, last_success=None, age_seconds=0, node="n2")
    ended = calls.EndedRun(schedules.Result.SUCCEEDED, verbatim(""), "n2", 0, 1, "19700101T000000Z", 1, 1, 1)
    for task, flag, result in (
        (schedules.Task.BACKUP, "", "last"),
        (schedules.Task.VERIFY, " --verify", "verification"),
    ):
        yield Case(
            command=f"backup schedule run --wait{flag}",
            start=(calls.ScheduleChanged(idle(requested=(task,))),),
            poll="backup-schedule-list",
            running=[idle(running=calls.ActiveRun(task, "n2", 0, verbatim("")))],
            blocked=[idle(requested=(task,))],
            done=[idle(**{result: ended})],
            blocked_code=Exit.TIMEOUT,
            blocked_words="n2, which has the directory, has not begun",
            hint="mys3d backup schedule list default",
        )


def takeover_cases() -> Iterator[Case]:
    def scrub(state: ScrubState, finished_at: int) -> list[calls.ScrubAnswer]:
        is_fast = state is not ScrubState.WAITING  # only during a round that an operator has started
        return [calls.ScrubAnswer("n1", ScrubReport(state, is_fast, 1, 1, 0.5, 0, 0, finished_at, 0, 0, 0))]

    yield Case(
        command="takeover delete-files --yes",
        start=(scrub(ScrubState.WAITING, 0), scrub(ScrubState.RUNNING, 0)),
        poll="scrub",
        running=scrub(ScrubState.RUNNING, 0),
        blocked=scrub(ScrubState.PAUSED, 0),
        done=scrub(ScrubState.WAITING, 1),
        blocked_code=Exit.REFUSED,
        blocked_words="MinIO's files are kept",
        hint="nothing was deleted",
        ends_when_blocked=True,
        only=lambda: takeover._scrub(config_of({})),
    )


CASES = [
    *member_cases(), *disk_cases(), *reclaim_cases(), *restore_cases(), *import_cases(), *backup_cases(),
    *takeover_cases(),
]  # fmt: skip
each_case = pytest.mark.parametrize("case", CASES, ids=[case.command for case in CASES])
Run = Callable[[Case, Iterable[object]], Result]


class Clock:
    """Time passes only while the follower sleeps, at least five seconds each time."""

    now = 0.0

    def monotonic(self) -> float:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += max(seconds, 5.0)


@pytest.fixture
def run(mys3d: Any, monkeypatch: pytest.MonkeyPatch) -> Run:
    """Type the command of a case. Its polls get these responses or exceptions."""
    monkeypatch.setattr(following, "time", Clock())

    def run(case: Case, polls: Iterable[object]) -> Result:
        start, numbered = list(case.start), enumerate(polls)

        def ask_any(_data: Any, _method: str, path: str, *_: Any) -> object:
            if start or path != f"/{case.poll}":
                return to_plain(start.pop(0) if start else case.others[path[1:]])
            number, response = next(numbered)
            assert number < POLLS_MAX
            if isinstance(response, BaseException):
                raise response.with_traceback(None)
            return to_plain(response)

        monkeypatch.setattr(admin_client, "ask_any", ask_any)
        if (only := case.only) is not None:
            monkeypatch.setattr(command_of(case), "callback", lambda **_: only())
        result: Result = mys3d(*case.command.split())
        if result.exception is not None and not isinstance(result.exception, SystemExit):
            raise result.exception
        return result

    return run


@each_case
def test_ctrl_c_leaves_the_job_running_and_says_how_to_see_it(run: Run, case: Case) -> None:
    for polls in ([], [case.running], [case.running, DOWN]):
        result = run(case, [*polls, KeyboardInterrupt()])
        assert result.exit_code == Exit.INTERRUPTED, result.output
        assert "continues in the cluster" in result.stderr and case.hint in result.stderr


@each_case
def test_a_job_that_stays_blocked_ends_the_command_with_its_cause(run: Run, case: Case) -> None:
    result = run(case, chain([case.running], repeat(case.blocked)))
    assert result.exit_code == case.blocked_code != Exit.OK, result.output
    assert case.blocked_words in result.output


@each_case
def test_a_job_that_is_blocked_now_and_then_is_followed_to_its_end(run: Run, case: Case) -> None:
    result = run(case, [*[case.blocked, case.running] * 70, case.done])
    assert result.exit_code == (case.blocked_code if case.ends_when_blocked else Exit.OK), result.output


@each_case
def test_a_job_is_followed_through_restarts_of_its_node(run: Run, case: Case) -> None:
    polls = iter([*[*[DOWN] * 7, SLOW, case.running] * 3, case.done])
    result = run(case, polls)
    assert (result.exit_code, list(polls)) == (Exit.OK, []), result.output


@each_case
def test_a_node_that_stays_down_ends_the_command(run: Run, case: Case) -> None:
    result = run(case, chain([case.running], repeat(DOWN)))
    assert result.exit_code == Exit.UNREACHABLE, result.output
    assert DOWN.message in result.stderr and DOWN.hint in result.stderr and case.hint in result.stderr


def test_a_reclaim_that_its_node_has_forgotten_is_not_reported_as_done(run: Run) -> None:
    result = run(next(reclaim_cases()), [DOWN, ReclaimProgress()])
    assert (result.exit_code, "the node that led this run has stopped" in result.stderr) == (Exit.FAILED, True)


def commands_below(group: click.Group) -> Iterator[click.Command]:
    context = click.Context(group)
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None
        yield command
        if isinstance(command, click.Group):
            yield from commands_below(command)


def command_of(case: Case) -> click.Command:
    command: click.Command = root
    for word in case.command.split():
        if not isinstance(command, click.Group) or word not in command.list_commands(click.Context(command)):
            break
        command = command.get_command(click.Context(command), word) or command
    return command


def test_every_command_that_follows_a_job_has_a_case() -> None:
    tested = {command_of(case) for case in CASES}
    flags = {"--wait", "--no-wait"}
    waiting = {each for each in commands_below(root) if any(flags & {*option.opts} for option in each.params)}
    assert waiting and waiting - tested == set()
    modules = {name: module for name, module in sys.modules.items() if name.startswith("mys3d.cli.")}
    followers = {name for name, module in modules.items() if vars(module).get("follow") is following.follow}
    assert followers - {following.__name__} == {each.callback.__module__ for each in tested}


def test_no_command_has_a_wait_loop_of_its_own() -> None:
    """The exceptions wait for processes, pods or new requests, and not for a job of the cluster."""
    folder = Path(following.__file__).parent
    exceptions = {"bench", "dev", "kubernetes", "scheduled_run.py", "service", "trace.py"}
    paths = (path for path in folder.rglob("*.py") if exceptions.isdisjoint(path.relative_to(folder).parts))
    assert [path.name for path in paths if "time.sleep(" in path.read_text()] == ["following.py"]
