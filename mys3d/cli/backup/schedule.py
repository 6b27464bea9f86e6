"""`backup schedule`: backups that the cluster makes by itself.

Invariant: the keys of a bucket come from the environment, as for `mys3d backup`, and never from an argument.
"""

import time
from functools import partial
from pathlib import Path
from typing import Any, Final

import click
from click.core import ParameterSource
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import BackupState, EndedRun, ScheduleChanged
from mys3d.backup.format import Manifest
from mys3d.cli import admin_client
from mys3d.cli.backup.destinations import failing_plainly, location_of, scheduled
from mys3d.cli.backup.lines import detail_lines, exact_span, table_rows, trouble_lines
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.following import Job, Running, follow
from mys3d.cli.output import echo, echo_result, escape, json_of, json_option
from mys3d.cli.profiles import AdminAccess, path_at_node
from mys3d.cli.subcommands import refuse_bare_word
from mys3d.cli.suggestions import with_data
from mys3d.cli.tables import print_table
from mys3d.cli.text_files import TEXT_FILE, TextFile
from mys3d.messages.units import parse_span, span
from mys3d.model.schedules import DEFAULT, Result, Task, is_bucket, mistake

TEST_SECONDS: Final = limits.schedule_test_seconds + 45  # the node also ends the test, and commits the schedule
_KEEP_THE_KEY: Final = "keep root's secret key outside the cluster, because a restore needs it: `mys3d key root`"
_INTERVALS: Final = {"hourly": "1h", "daily": "1d", "weekly": "7d"}
_EXITS: Final = {Result.SUCCEEDED: Exit.OK, Result.INCOMPLETE: Exit.DEGRADED}

_name_argument = click.argument("name", default=DEFAULT)
_root_disk_option = click.option("--allow-root-disk", is_flag=True, help="Accept a directory on the root file system.")


def _seconds(_context: click.Context, _option: click.Parameter, text: str | None) -> int:
    try:
        return 0 if text is None else parse_span(_INTERVALS.get(text, text))
    except ValueError as error:
        raise click.BadParameter(str(error)) from error


@click.group(invoke_without_command=True)
@data_option
@json_option
@click.pass_context
def schedule(context: click.Context, data: str | None, as_json: bool) -> None:
    """Have the cluster make backups regularly. Without a command: list the schedules."""
    if context.invoked_subcommand is None:
        context.invoke(schedule_list, data=data, as_json=as_json, name=None)
    else:
        given = {"as_json": as_json} | ({} if data is None else {"data": data})
        context.default_map = {context.invoked_subcommand: given}


@schedule.command("set")
@click.argument("destination", metavar="TO")
@click.option(
    "--name", default=DEFAULT, metavar="NAME", help="The name of the schedule, if you have several [default]."
)
@click.option(
    "--every",
    "every_seconds",
    default="1d",
    callback=_seconds,
    metavar="TIME",
    help="The interval, such as 6h, 7d or daily [1d].",
)
@click.option("--at", default="", metavar="HH:MM", help="The time of day [the first backup begins now].")
@click.option("--time-zone", default="", metavar="ZONE", help="The zone of --at, such as Europe/Berlin [UTC].")
@click.option("--keep", type=click.IntRange(1, 1_000_000), metavar="N", help="Keep only the newest N backups [all].")
@click.option("--metadata", is_flag=True, help="Leave out the bytes of the objects.")
@click.option(
    "--verify-every",
    "verify_every_seconds",
    callback=_seconds,
    metavar="TIME",
    help="How often the newest backup is verified [never].",
)
@click.option("--ca-file", type=TEXT_FILE, metavar="FILE", help="PEM certificates to trust.")
@_root_disk_option
@data_option
@json_option
def schedule_set(
    destination: str, keep: int | None, ca_file: TextFile | None, data: str | None, as_json: bool, **given: Any
) -> None:
    """Test a destination and back up to it regularly. This replaces the schedule of the same name.

    TO is a directory of the node's machine, or a bucket as for `mys3d backup`. The keys of a bucket are taken from the
    environment now, and stored encrypted in the cluster.
    """
    refuse_bare_word(destination)
    destination = _absolute(admin_access(data), destination)
    authority = "" if ca_file is None else ca_file.read_pem()
    request = calls.SetBackupSchedule(destination, keep=keep or 0, authority=authority, **given)
    if wrong := mistake(request.name, destination, request.every_seconds, request.at):  # the audit log keeps the URL
        raise Failure(wrong, "mys3d backup schedule set --help", Exit.USAGE)
    request = _with_keys(request) if is_bucket(destination) else request
    before = next((each for each in _listed(data) if each.name == request.name), None)
    _show(_call_with_test(data, request), as_json)
    if before is not None and (dropped := _dropped_options(before)):
        echo(f"note: this replaces the whole schedule, which also had {dropped}; repeat what should stay", err=True)
    echo(with_data(_KEEP_THE_KEY), err=True)


def _dropped_options(before: BackupState) -> str:
    """Those of the replaced schedule that the present command does not have."""
    had = {
        "every_seconds": before.every_seconds != 86_400 and f"--every {_typed_span(before.every_seconds)}",
        "at": before.at and f"--at {before.at}",
        "time_zone": before.time_zone and f"--time-zone {before.time_zone}",
        "keep": before.keep and f"--keep {before.keep}",
        "metadata": before.metadata and "--metadata",
        "verify_every_seconds": (seconds := before.verify_every_seconds) and f"--verify-every {_typed_span(seconds)}",
    }
    source_of = click.get_current_context().get_parameter_source
    return " ".join(str(words) for name, words in had.items() if words and source_of(name) is ParameterSource.DEFAULT)


def _typed_span(seconds: int) -> str:
    return exact_span(seconds).replace(" min", "m").replace(" ", "")


def _with_keys(request: calls.SetBackupSchedule) -> calls.SetBackupSchedule:
    with failing_plainly():
        location = location_of(request.destination)
        keys, address = location.credentials(), location.address
    if keys.token:
        hint = "use an access key that does not expire: BACKUP_KEYS=ACCESS:SECRET"
        raise Failure("these credentials are temporary, so the schedule would soon fail", hint, Exit.REFUSED)
    return replace(
        request,
        bucket_url=address.url if request.destination.startswith("s3://") else "",
        region=address.region,
        access_key=keys.access_key,
        secret_key=keys.secret_key,
        authority=request.authority or address.authority,
    )


@schedule.command("list")
@click.argument("name", required=False)
@data_option
@json_option
def schedule_list(name: str | None, data: str | None, as_json: bool) -> None:
    """List the schedules, or show one with its settings and its last results."""
    backups = _listed(data) if name is None else [_named(_listed(data), name)]
    if as_json:
        echo(json_of(backups))
        return
    if name is not None:
        echo(*detail_lines(backups[0], time.time()))
        return
    print_table(table_rows(backups, time.time()))
    echo(*(line for each in backups for line in trouble_lines(each)))
    if not any(each.every_seconds for each in backups):
        echo(with_data("no backup is scheduled: `mys3d backup schedule set TO`"))


@schedule.command("run")
@_name_argument
@click.option("--verify", is_flag=True, help="Read the newest backup back instead.")
@click.option(
    "--wait",
    is_flag=True,
    help="Wait for the result. Exit code 1: it failed; 8: it is incomplete; 9: no node begins it.",
)
@data_option
@json_option
@click.pass_context
def schedule_run(context: click.Context, name: str, verify: bool, wait: bool, data: str | None, as_json: bool) -> None:
    """Start the backup of a schedule now, or after its present run."""
    changed = call(admin_access(data), calls.RunBackupSchedule(name, verify))
    if not wait:
        _show(changed, as_json)
        return
    backup, ended = _follow(admin_access(data), changed.schedule, Task.VERIFY if verify else Task.BACKUP)
    _show(ScheduleChanged(backup), as_json)
    if ended is None:
        raise Failure("the run was cancelled or interrupted", "mys3d backup schedule list")
    context.exit(_EXITS.get(ended.result, Exit.FAILED))


def _follow(access: AdminAccess, requested: BackupState, task: Task) -> tuple[BackupState, EndedRun | None]:
    """Return the schedule after the requested run, and the result of that run. None: it has left no result."""
    earlier = _last_run(requested, task)

    def progress_of(backups: tuple[BackupState, ...]) -> Running | None:
        nonlocal earlier
        backup = _named(backups, requested.name)
        if task not in backup.requested and (backup.running is None or backup.running.task is not task):
            return None
        earlier = _last_run(backup, task)  # another run may have ended meanwhile
        if backup.running is not None:
            return Running(str(backup.running.progress))
        # A node makes one run at a time, so that of another schedule is a good reason to wait.
        return Running("waiting for the run to begin", is_blocked=all(each.running is None for each in backups))

    job = Job(
        name="the run",
        hint=f"`mys3d backup schedule list {requested.name}` shows its progress and its result",
        poll_seconds=limits.schedule_poll_seconds,
        shown_seconds=limits.progress_shown_seconds,
        silence_seconds=limits.schedule_silence_seconds,
        blocked_seconds=limits.schedule_blocked_seconds,
    )
    first: tuple[BackupState, ...] = (requested,)
    backups, is_blocked = follow(job, partial(call, access, calls.ListBackupSchedules()), progress_of, first)
    backup = _named(backups, requested.name)
    if is_blocked:
        runner = f"{backup.node}, which has the directory, has not" if backup.node else "no node has"
        message = f"{runner} begun the run within {span(job.blocked_seconds)}; it stays requested"
        raise Failure(message, "look at: mys3d status", Exit.TIMEOUT)
    latest = _last_run(backup, task)
    return backup, None if latest == earlier else latest


def _last_run(backup: BackupState, task: Task) -> EndedRun | None:
    return backup.verification if task is Task.VERIFY else backup.last


@schedule.command("pause")
@_name_argument
@data_option
@json_option
def schedule_pause(name: str, data: str | None, as_json: bool) -> None:
    """Make no backups until the schedule is resumed, and end its present run."""
    _show(call(admin_access(data), calls.PauseBackupSchedule(name)), as_json)


@schedule.command("resume")
@_name_argument
@_root_disk_option
@data_option
@json_option
def schedule_resume(name: str, allow_root_disk: bool, data: str | None, as_json: bool) -> None:
    """Resume a schedule. A directory whose node is not a member any more is looked for on this machine."""
    _show(_call_with_test(data, calls.ResumeBackupSchedule(name, allow_root_disk)), as_json)


@schedule.command("remove")
@_name_argument
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
def schedule_remove(name: str, yes: bool, data: str | None, as_json: bool) -> None:
    """Remove a schedule, and end its present run. Its backups stay."""
    access = admin_access(data)
    confirm(f"Remove the backup schedule {name}?", yes)
    removed = call(access, calls.RemoveBackupSchedule(name))
    echo_result(removed, as_json, f"removed the schedule {name}; its backups stay")


def record_manual(
    data: Path, destination: str, made: Manifest, new_bytes: int, began: float, *, is_complete: bool
) -> None:
    """Tell the cluster of a backup that was made by hand. The backup stays good if this fails.

    `began`: on the monotonic clock.
    """
    if scheduled() is not None:
        return
    sizes = made.objects_count, made.blobs_bytes, new_bytes
    shown = escape(_absolute(data, destination))  # a path need not be UTF-8
    request = calls.RecordManualBackup(shown, made.name, int(time.monotonic() - began), *sizes)
    try:
        call(data, replace(request, is_incomplete=not is_complete, metadata=not made.has_blobs))
    except admin_client.NotKnown:  # an earlier release, whose status shows no backups
        return
    except Failure as failure:
        echo(f"the status will not show this backup: {failure.message}", err=True)


def _absolute(access: AdminAccess, destination: str) -> str:
    return destination if is_bucket(destination) else path_at_node(access, destination)


def _call_with_test(data: str | None, request: calls.Request[ScheduleChanged]) -> ScheduleChanged:
    return call(admin_access(data), request, TEST_SECONDS)


def _listed(data: str | None) -> tuple[BackupState, ...]:
    return call(admin_access(data), calls.ListBackupSchedules())


def _named(backups: tuple[BackupState, ...], name: str) -> BackupState:
    backup = next((each for each in backups if each.name == name), None)
    if backup is None:
        raise Failure(f"there is no backup schedule {name}", "mys3d backup schedule list", Exit.NOT_FOUND)
    return backup


def _show(changed: ScheduleChanged, as_json: bool) -> None:
    echo_result(changed.schedule, as_json, *detail_lines(changed.schedule, time.time()))
    if not changed.note.is_empty:
        echo(f"note: {changed.note}", err=True)
