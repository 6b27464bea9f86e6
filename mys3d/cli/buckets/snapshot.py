"""`snapshot`: take, list and delete the snapshots of buckets.

Invariant: only the snapshot that the operator confirmed is deleted, even if its name was used again meanwhile.
"""

import time

import click

from mys3d.admin import calls
from mys3d.cli.buckets.snapshot_diff import snapshot_diff
from mys3d.cli.buckets.snapshot_lock import COMMANDS as LOCK_COMMANDS
from mys3d.cli.buckets.snapshot_lock import confirm_lock, lock_seconds
from mys3d.cli.buckets.snapshot_restore import COMMANDS as RESTORE_COMMANDS
from mys3d.cli.buckets.snapshot_restore import bucket_argument, find_snapshot
from mys3d.cli.buckets.snapshot_schedule import schedule_lines, snapshot_schedule
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.pager import pages
from mys3d.cli.tables import print_table
from mys3d.cli.times import local_time
from mys3d.messages.units import counted, size
from mys3d.model.snapshot_schedules import fault_of_manual_name
from mys3d.model.snapshots import fault_of_name


@click.group(commands=[*RESTORE_COMMANDS, *LOCK_COMMANDS, snapshot_diff, snapshot_schedule])
def snapshot() -> None:
    """Take, schedule, lock, restore and delete snapshots of buckets."""


@snapshot.command("create")
@click.option("--lock", metavar="DURATION", help="Let no one delete it for this long, such as 30d.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation of the lock.")
@data_option
@json_option
@bucket_argument
@click.argument("name", required=False)
def snapshot_create(
    lock: str | None, yes: bool, data: str | None, as_json: bool, bucket: str, name: str | None
) -> None:
    """Take a snapshot of the current objects of a bucket. It copies nothing.

    Without NAME it is named after the time in UTC, such as 2026-05-01-143000.
    """
    # Chosen here, so that a call that is repeated at another node cannot take a second snapshot.
    name = time.strftime("%Y-%m-%d-%H%M%S", time.gmtime()) if name is None else name
    if fault := fault_of_name(name):
        raise Failure(f"{fault}, found {name!r}", code=Exit.USAGE)
    if fault := fault_of_manual_name(name):
        raise Failure(fault, "choose another name, or see `mys3d snapshot schedule --help`", Exit.USAGE)
    seconds = 0 if lock is None else lock_seconds(lock)
    if seconds:
        confirm_lock(bucket, name, seconds, yes)
    taken = call(admin_access(data), calls.CreateSnapshot(bucket, name, seconds))
    echo(json_of(taken) if as_json else f"took the snapshot {name} of {bucket}: s3://{taken.read_as}")


@snapshot.command("list", short_help="List the snapshots and schedules of one or all buckets.")
@data_option
@json_option
@click.argument("bucket", default="")
def snapshot_list(data: str | None, as_json: bool, bucket: str) -> None:
    """List the snapshots and the schedule of a bucket, or of all buckets.

    TAKEN is in local time. READ AS is the name of the read-only bucket for S3 clients.
    """
    buckets = [each for page in pages(admin_access(data), calls.ListSnapshots(bucket)) for each in page.buckets]
    if as_json:
        echo(json_of(buckets))
        return
    rows = [_cells(each) for own in buckets for each in own.snapshots]
    table = [["BUCKET", "SNAPSHOT", "TAKEN", "OBJECTS", "SIZE", "SCHEDULE", "READ AS", "LOCKED UNTIL"], *rows]
    print_table(table if any(row[-1] != "-" for row in rows) else [row[:-1] for row in table])
    if not rows:
        echo(f"{bucket} has no snapshots" if bucket else "there are no snapshots", err=True)
    for own in buckets:
        if own.schedule.total or own.alarm:
            echo(*schedule_lines(own))
        if own.snapshot_count:
            held = f"{counted(own.snapshot_count, 'object')} ({size(own.snapshot_bytes)})"
            echo(f"{own.bucket}: only snapshots still hold {held}")


def _cells(info: calls.SnapshotInfo) -> list[str]:
    count = "-" if info.objects_count is None else str(info.objects_count)
    length = "-" if info.bytes_count is None else size(info.bytes_count)
    taken = local_time(info.created_at)
    until = [*([local_time(info.locked_until)] if info.locked_until else ()), *(["held"] if info.is_held else ())]
    return [info.bucket, info.name, taken, count, length, info.schedule or "-", info.read_as, ", ".join(until) or "-"]


@snapshot.command("delete")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@bucket_argument
@click.argument("name")
def snapshot_delete(yes: bool, data: str | None, as_json: bool, bucket: str, name: str) -> None:
    """Delete a snapshot permanently, after confirmation. Objects that only it holds are lost."""
    access = admin_access(data)
    info = find_snapshot(access, bucket, name)
    confirm(f"Delete the snapshot {name} of {bucket}, taken {local_time(info.created_at)}, permanently?", yes)
    deleted = call(access, calls.DeleteSnapshot(bucket, name, info.id))
    echo(json_of(deleted) if as_json else f"deleted the snapshot {name} of {bucket}")
