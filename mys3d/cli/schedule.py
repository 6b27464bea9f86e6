"""`backup schedule`: backups that the cluster makes by itself.        Floor: top. Called by: backup.

Law: the keys of a bucket come from the environment, as for `mys3d backup`, and never from an argument.
"""

import json
import time
from pathlib import Path
from typing import IO, Any, Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.backup.format import Manifest
from mys3d.cli import admin_client
from mys3d.cli.backup_lines import detail_lines
from mys3d.cli.calling import call_node, confirm, data_option
from mys3d.cli.client import wire_of
from mys3d.cli.configuration import data_directory
from mys3d.cli.destinations import failing_plainly, location_of, scheduled
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, escape, json_option, progress_display
from mys3d.cli.suggestions import with_data
from mys3d.messages.units import parse_span
from mys3d.model.schedules import DEFAULT, is_bucket, mistake

_TEST_SECONDS: Final = limits.schedule_test_seconds + 45  # the node also ends the test, and commits the schedule
_KEEP_THE_KEY: Final = "keep root's secret key outside the cluster, because a restore needs it: `mys3d key root`"
_EXITS: Final = {"succeeded": Exit.OK, "incomplete": Exit.DEGRADED}

_name_argument = click.argument("name", default=DEFAULT)
_root_disk_option = click.option("--allow-root-disk", is_flag=True, help="Accept a directory on the root file system.")


def _seconds(_context: click.Context, _option: click.Parameter, text: str | None) -> int:
    try:
        return 0 if text is None else parse_span(text)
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
    help="The interval, such as 6h or 7d [1d].",
)
@click.option("--at", default="", metavar="HH:MM", help="The time of day, in UTC [the first backup begins now].")
@click.option("--keep", type=click.IntRange(1, 1_000_000), metavar="N", help="Keep only the newest N backups [all].")
@click.option("--metadata", is_flag=True, help="Leave out the bytes of the objects.")
@click.option(
    "--verify-every",
    "verify_every_seconds",
    callback=_seconds,
    metavar="TIME",
    help="How often the newest backup is verified [never].",
)
@click.option("--ca-file", type=click.File(errors="replace"), metavar="FILE", help="PEM certificates to trust.")
@_root_disk_option
@data_option
@json_option
def schedule_set(
    destination: str, keep: int | None, ca_file: IO[str] | None, data: str | None, as_json: bool, **given: Any
) -> None:
    """Test a destination and back up to it regularly. This replaces the schedule of the same name.

    TO is a directory of this machine, or a bucket as for `mys3d backup`. The keys of a bucket are taken from the
    environment now, and stored encrypted in the cluster.
    """
    destination = _absolute(destination)
    authority = "" if ca_file is None else ca_file.read()
    request = calls.SetBackupSchedule(destination, keep=keep or 0, authority=authority, **given)
    if wrong := mistake(request.name, destination, request.every_seconds, request.at):  # the audit log keeps the URL
        raise Failure(wrong, "mys3d backup schedule set --help", Exit.USAGE)
    _show(_call_with_test(data, _with_keys(request) if is_bucket(destination) else request), as_json)
    echo(with_data(_KEEP_THE_KEY), err=True)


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
    """Show all schedules or one, with their last results."""
    backups = _listed(data) if name is None else [_named(data, name)]
    if as_json:
        echo(json.dumps(backups))
        return
    echo(*(line for each in backups for line in detail_lines(each, time.time())))
    if not any(each["every_seconds"] for each in backups):
        echo(with_data("no backup is scheduled: `mys3d backup schedule set TO`"))


@schedule.command("run")
@_name_argument
@click.option("--verify", is_flag=True, help="Read the newest backup back instead.")
@click.option("--wait", is_flag=True, help="Wait for the result. Exit code 1: it failed; 8: it is incomplete.")
@data_option
@json_option
@click.pass_context
def schedule_run(context: click.Context, name: str, verify: bool, wait: bool, data: str | None, as_json: bool) -> None:
    """Start the backup of a schedule now, or after its present run."""
    changed = call_node(data_directory(data), calls.RunBackupSchedule(name, verify))
    if not wait:
        _show(changed, as_json)
        return
    task, field = ("verify", "verification") if verify else ("backup", "last")
    backup = changed["schedule"]
    before = backup[field]
    with progress_display(limits.progress_shown_seconds) as show:
        while task in backup["requested"] or (backup["running"] or {}).get("task") == task:
            before = backup[field]  # an earlier run may have ended meanwhile
            show(backup["running"]["progress"] if backup["running"] else "waiting for the run to begin")
            time.sleep(limits.schedule_poll_seconds)
            backup = _named(data, name)
    _show({"schedule": backup, "note": ""}, as_json)
    if backup[field] == before:
        raise Failure("the run was cancelled or interrupted", "mys3d backup schedule list")
    context.exit(_EXITS.get(backup[field]["result"], Exit.FAILED))


@schedule.command("pause")
@_name_argument
@data_option
@json_option
def schedule_pause(name: str, data: str | None, as_json: bool) -> None:
    """Make no backups until the schedule is resumed, and end its present run."""
    _show(call_node(data_directory(data), calls.PauseBackupSchedule(name)), as_json)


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
    directory = data_directory(data)
    confirm(f"Remove the backup schedule {name}?", yes)
    removed = call_node(directory, calls.RemoveBackupSchedule(name))
    echo(json.dumps(removed) if as_json else f"removed the schedule {name}; its backups stay")


def record_manual(
    data: Path, destination: str, made: Manifest, new_bytes: int, began: float, *, is_complete: bool
) -> None:
    """Tell the cluster of a backup that was made by hand. The backup stays good if this fails.

    `began`: on the monotonic clock.
    """
    if scheduled() is not None:
        return
    sizes = made.objects_count, made.blobs_bytes, new_bytes
    shown = escape(_absolute(destination))  # a path need not be UTF-8
    request = calls.RecordManualBackup(shown, made.name, int(time.monotonic() - began), *sizes)
    try:
        call_node(data, replace(request, is_incomplete=not is_complete, metadata=not made.has_blobs))
    except admin_client.NotKnown:  # an earlier release, whose status shows no backups
        return
    except Failure as failure:
        echo(f"the status will not show this backup: {failure.message}", err=True)


def _absolute(destination: str) -> str:
    return destination if is_bucket(destination) else str(Path(destination).expanduser().absolute())


def _call_with_test(data: str | None, request: calls.Request[object]) -> Any:
    return admin_client.ask_any(data_directory(data), *wire_of(request), _TEST_SECONDS)


def _listed(data: str | None) -> Any:
    return call_node(data_directory(data), calls.ListBackupSchedules())


def _named(data: str | None, name: str) -> Any:
    backup = next((each for each in _listed(data) if each["name"] == name), None)
    if backup is None:
        raise Failure(f"there is no backup schedule {name}", "mys3d backup schedule list", Exit.NOT_FOUND)
    return backup


def _show(changed: dict[str, Any], as_json: bool) -> None:
    echo(*[json.dumps(changed["schedule"])] if as_json else detail_lines(changed["schedule"], time.time()))
    if changed["note"]:
        echo(f"note: {changed['note']}", err=True)
