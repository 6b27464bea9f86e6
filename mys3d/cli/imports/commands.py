"""`import`, and the commands that follow, confirm, cancel and finish one.

Invariant: nothing is copied before the plan was shown. The import runs in the cluster, and this command only watches
it. Exit code 0 of a command that watched it to its end means that the comparison found no difference.
"""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final, TypeVar

import click
from msgspec.structs import asdict, replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import ImportFinding, ImportFindings, ImportState, ImportStatus
from mys3d.admin.transfer.import_progress import Pace, progress_line, share_done
from mys3d.cli.calling import (
    confirm,
    confirm_plan,
    data_option,
    plan_options,
)
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.following import Job, Running, follow, leaving_it_running, retry_unreachable
from mys3d.cli.imports.lines import (
    next_steps,
    plan_lines,
    result_lines,
    source_words,
    takeover_line,
)
from mys3d.cli.imports.source import request_for, with_keys
from mys3d.cli.output import echo, echo_result, json_of, json_option
from mys3d.cli.profiles import AdminAccess, Profile, path_at_node
from mys3d.cli.subcommands import WithSubcommands, subcommand_names
from mys3d.cli.suggestions import with_data
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.cli.times import local_time
from mys3d.messages.units import counted, span
from mys3d.model.imports import Phase
from mys3d.model.problems import Problem

_COME_BACK: Final = "repeat this command, or run `mys3d import status --wait`; `mys3d import cancel` cancels the import"
_ALREADY_COMPARING: Final = (
    "it is already comparing, and may miss the latest writes to the source: run this command again when it has ended"
)
_Response = TypeVar("_Response")
_space_option = click.option("--ignore-space", is_flag=True, help="Start even if the plan does not fit.")
_no_wait_option = click.option("--no-wait", is_flag=True, help="End once the copying has started.")


@dataclass(frozen=True, slots=True)
class Run:
    """The options that decide how far a command takes an import."""

    access: AdminAccess
    as_json: bool
    yes: bool = False
    dry_run: bool = False
    ignore_space: bool = False
    no_wait: bool = False

    def call(self, request: calls.Request[_Response]) -> _Response:
        return retry_unreachable(_followed_job(), partial(call, self.access, request))


@click.group("import", cls=WithSubcommands, no_args_is_help=False)
@click.argument("source", shell_complete=subcommand_names)
@click.option("--bucket", "buckets", metavar="NAME", multiple=True, help="Only this bucket; may be repeated [all].")
@click.option("--no-users", is_flag=True, help="Leave out users, groups, service accounts and policies.")
@click.option("--keep-deleted", is_flag=True, help="Keep imported objects that the source has deleted since.")
@click.option("--compare", is_flag=True, help="Only compare both sides, and change nothing.")
@click.option("--region", help="The region of the source [AWS_DEFAULT_REGION, us-east-1].")
@click.option(
    "--ca-file",
    type=TEXT_FILE,
    metavar="FILE",
    help="PEM certificates to trust [those of the system].",
)
@_space_option
@_no_wait_option
@plan_options
def import_command(
    *,
    source: str,
    buckets: tuple[str, ...],
    no_users: bool,
    keep_deleted: bool,
    compare: bool,
    region: str | None,
    ca_file: TextFile | None,
    data: str | None,
    **options: bool,
) -> None:
    """Copy a MinIO or another S3 store into this cluster: plan, ask, copy, and compare both sides.

    SOURCE is http[s]://HOST[:PORT][/BUCKET] of a running store, or the path of the volume of a stopped MinIO as the
    node sees it. The source is only read. Its keys come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or are asked
    for. The import continues in the cluster if you interrupt this command. Repeat the command to follow it again, or
    later to copy what has changed.

    Exit code 0: no differences. 8: differences, which are printed. 1: it failed or was cancelled.
    """
    if compare and options["dry_run"]:
        raise Failure("expected either --compare or --dry-run, and not both", code=Exit.USAGE)
    run = Run(admin_access(data), **options)
    if isinstance(run.access, Profile) and "://" not in source and source:
        source = path_at_node(run.access, source)
    request = replace(request_for(source, buckets), no_users=no_users, keep_deleted=keep_deleted, only_compare=compare)
    status, hint = call(run.access, calls.ShowImport()), ""
    if status.job is not None and _continues(run, status.job, request):
        echo(f"continuing with the import that began {local_time(status.job.began_at)}", err=True)
        if status.job.phase == Phase.COMPARING:
            echo(_ALREADY_COMPARING, err=True)
    else:
        request, hint = with_keys(run.access, request, region, yes=run.yes)
        status = run.call(replace(request, authority="" if ca_file is None else ca_file.read_pem()))
    _carry_out(run, status, hint)


@import_command.command("status")
@click.option("--wait", is_flag=True, help="Follow the import, and end with its exit code.")
@data_option
@json_option
def import_status(wait: bool, data: str | None, as_json: bool) -> None:
    """Show the plan, the progress or the result of the import."""
    run = Run(admin_access(data), as_json)
    status = call(run.access, calls.ShowImport())
    if not wait:
        _report(run, status)
    elif status.job is None:
        raise Failure("no import was found", code=Exit.NOT_FOUND)
    else:
        _conclude(run, _follow(run, status))


@import_command.command("confirm")
@_space_option
@_no_wait_option
@click.option("--yes", is_flag=True, help="Begin without asking.")
@data_option
@json_option
def import_confirm(data: str | None, **options: bool) -> None:
    """Show a plan that waits for confirmation, and start it."""
    run = Run(admin_access(data), **options)
    status = call(run.access, calls.ShowImport())
    if status.job is None or status.job.phase.has_ended:
        raise Failure("no import waits for confirmation", "mys3d import status", Exit.NOT_FOUND)
    _carry_out(run, status)


@import_command.command("cancel")
@data_option
@json_option
def import_cancel(data: str | None, as_json: bool) -> None:
    """Cancel the import. What it has copied stays."""
    run = Run(admin_access(data), as_json)
    status = call(run.access, calls.CancelImport())
    if _job_of(status).phase != Phase.CANCELLED:
        echo("nothing was cancelled: the import has already ended", err=True)
    _report(run, status)


@import_command.command("finish", short_help="End the migration, and resume the lifecycle rules.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
def import_finish(yes: bool, data: str | None, as_json: bool) -> None:
    """End the migration, and resume the lifecycle rules that it has paused.

    The cluster forgets which objects were imported. A later import no longer updates or deletes them.
    """
    access = admin_access(data)
    before = call(access, calls.ShowImport())
    if before.job is not None and before.job.phase.is_running:
        raise _still_running(before.job)
    paused = counted(len(before.paused_buckets), "bucket")
    resume = f" The lifecycle rules of {paused} will start to delete objects." if before.paused_buckets else ""
    confirm(f"A later import will no longer update what was imported so far.{resume} Finish?", yes)
    status = call(access, calls.FinishImport())
    resumed = f"; the lifecycle rules of {paused} run again" if before.paused_buckets else ""
    echo_result(status, as_json, f"the migration is finished{resumed}")


def _continues(run: Run, job: ImportState, request: calls.BeginImport) -> bool:
    """True if this command has begun `job` before. Ends the command if another import is in the way."""
    asked = (request.url or request.path, request.buckets, not request.no_users, request.keep_deleted)
    is_same = asked == (job.address, job.buckets, job.includes_users, job.keeps_deleted)
    is_same = is_same and job.only_compares == request.only_compare
    phase = job.phase
    if phase.is_running and (not is_same or (run.dry_run and phase is not Phase.PLANNING)):
        raise _still_running(job)
    is_fresh = phase is Phase.PLANNED and time.time() - job.changed_at / 1000 < limits.import_plan_fresh_seconds
    return is_same and (phase.is_running or is_fresh)


def _still_running(job: ImportState) -> Failure:
    hint = "`mys3d import status --wait` follows it, and `mys3d import cancel` cancels it"
    return Failure(f"an import from {job.address} is already running", hint, Exit.REFUSED)


def _carry_out(run: Run, status: ImportStatus, hint: str = "") -> None:
    """Take an import from its present phase to its end. `hint`: for the case that the source refuses the keys."""
    if _job_of(status).phase == Phase.PLANNING:
        status = _follow(run, status, until=Phase.COPYING)
    if _job_of(status).phase == Phase.PLANNED:
        status = _decide(run, status)
    if run.no_wait and _job_of(status).phase.is_running:
        _report(run, status)
    else:
        _conclude(run, _follow(run, status), hint)


def _decide(run: Run, status: ImportStatus) -> ImportStatus:
    """Show the plan, and confirm it. Otherwise it is cancelled, so that the cluster does not keep the source's keys."""
    job = _job_of(status)
    findings, is_refused = [*findings_of(run.call, job)], not (job.space is None or job.space.fits or run.ignore_space)
    if run.as_json and (run.dry_run or is_refused):
        echo(json_of(asdict(status) | {"findings": findings}))
    else:
        echo(*plan_lines(job, findings, is_complete=run.dry_run), err=run.as_json)
    try:
        if run.dry_run:
            click.get_current_context().exit(Exit.OK)
        if is_refused:
            hint = "add disks or nodes, or choose buckets with --bucket; --ignore-space starts it anyway"
            raise Failure("nothing was begun, because the import does not fit", hint, Exit.REFUSED)
        confirm_plan(run.yes)
    except (Failure, click.Abort, click.exceptions.Exit):
        run.call(calls.CancelImport(job.id))
        raise
    with leaving_it_running(_followed_job()):
        return run.call(calls.ConfirmImport(job.id, run.ignore_space))


def _follow(run: Run, status: ImportStatus, until: Phase | None = None) -> ImportStatus:
    """Return once the import is not running, or has reached `until`. Progress goes to standard error."""
    job_id, pace = _job_of(status).id, Pace()

    def progress_of(latest: ImportStatus) -> Running | None:
        job = _job_of(latest, job_id)
        if not job.phase.is_running or job.phase is until:
            return None
        pace.add(time.monotonic(), job)
        if job.problem is None:
            return Running(progress_line(job) + pace.words(), share_done(job))
        notice = _problem_lines(job.problem)
        return Running(f"{progress_line(job)}; blocked", share_done(job), is_blocked=True, notice=notice)

    status, is_blocked = follow(_followed_job(), partial(call, run.access, calls.ShowImport()), progress_of, status)
    if is_blocked and (problem := _job_of(status).problem):
        message = f"the import has been blocked for {span(limits.import_silence_seconds)}, and is still retried"
        raise Failure(message, str(problem.remedy), Exit.TIMEOUT, str(problem.text))
    return status


def _followed_job() -> Job:
    return Job(
        name="the import",
        hint=_COME_BACK,
        poll_seconds=limits.import_poll_seconds,
        shown_seconds=limits.import_shown_seconds,
        silence_seconds=limits.import_silence_seconds,
        blocked_seconds=limits.import_silence_seconds,
        notice_seconds=limits.import_stalled_seconds,
    )


def _job_of(status: ImportStatus, job_id: int | None = None) -> ImportState:
    """End the command if the import is gone, or has another id than `job_id`."""
    if status.job is None or job_id not in (None, status.job.id):
        raise Failure("someone else has finished or replaced this import", "mys3d import status")
    return status.job


def _conclude(run: Run, status: ImportStatus, hint: str = "") -> None:
    """Print the result of an import that no longer runs, and end with its exit code."""
    job = _job_of(status)
    if run.as_json or job.phase != Phase.FAILED:
        _report(run, status)
    if job.phase == Phase.FAILED:
        is_about_keys = job.error.field in ("access_key", "secret_key")
        raise Failure(f"the import from {job.address} failed: {job.error}", hint if is_about_keys else "")
    if job.phase == Phase.CANCELLED:
        raise Failure("the import was cancelled before it ended")
    if job.phase == Phase.PLANNED:
        raise Failure("the import waits for confirmation", "mys3d import confirm", Exit.REFUSED)
    if job.differences_count:
        click.get_current_context().exit(Exit.DEGRADED)


def _report(run: Run, status: ImportStatus) -> None:
    job = status.job
    findings = findings_of(run.call, job) if job is not None and job.phase in (Phase.PLANNED, Phase.DONE) else iter(())
    if run.as_json:
        echo(json_of(asdict(status) | {"findings": [*findings]}))
        return
    for line in ["no import was found"] if job is None else _state_lines(job, findings):
        echo(line)
    if job is None or job.phase.has_ended:
        steps = next_steps(job, len(status.paused_buckets), may_finish=status.finish_refusal.is_empty)
        echo(*[with_data(takeover_line(status.takeover))] if status.takeover else steps)


def _state_lines(job: ImportState, findings: Iterator[ImportFinding]) -> Iterator[str]:
    heading = f"the import from {source_words(job)}, begun {local_time(job.began_at)},"
    match job.phase:
        case Phase.DONE:
            yield from result_lines(job, findings)
        case Phase.PLANNED:
            yield from plan_lines(job, findings, is_complete=True)
            yield with_data("it waits for `mys3d import confirm` or `mys3d import cancel`")
        case Phase.FAILED:
            yield f"{heading} failed: {job.error}"
        case Phase.CANCELLED:
            yield f"{heading} was cancelled{'; what it has copied stays' if job.pass_number else ''}"
        case _:
            yield from (f"{heading} is running", f"  {progress_line(job)}")
            yield from _problem_lines(job.problem) if job.problem else ()
            yield with_data("to follow it: mys3d import status --wait")


def _problem_lines(problem: Problem) -> tuple[str, ...]:
    return f"  {problem.text}", f"    -> {with_data(str(problem.remedy))}"


def findings_of(ask: Callable[[calls.ListImportFindings], ImportFindings], job: ImportState) -> Iterator[ImportFinding]:
    after = 0
    while True:
        page = ask(calls.ListImportFindings(job.id, after))
        yield from page.findings
        if not (after := page.after):
            return
