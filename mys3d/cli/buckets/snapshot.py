"""`snapshot`: take, list, schedule and delete the snapshots of buckets.

Invariant: only the snapshot that the operator confirmed is deleted, even if its name was used again meanwhile.
"""

import time
from typing import Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.buckets.snapshot_diff import snapshot_diff
from mys3d.cli.buckets.snapshot_restore import COMMANDS as RESTORE_COMMANDS
from mys3d.cli.buckets.snapshot_restore import bucket_argument, find_snapshot
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.pager import pages
from mys3d.cli.tables import print_table
from mys3d.cli.times import local_time
from mys3d.messages.units import counted, size
from mys3d.model.snapshot_schedules import Period, fault_of_manual_name
from mys3d.model.snapshots import fault_of_name

_KEPT: Final = click.IntRange(0, limits.scheduled_snapshots_max)


@click.group(commands=RESTORE_COMMANDS)
def snapshot() -> None:
    """Take, schedule, restore and delete snapshots of buckets."""


snapshot.add_command(snapshot_diff)


@snapshot.command("create")
@data_option
@json_option
@bucket_argument
@click.argument("name", required=False)
def snapshot_create(data: str | None, as_json: bool, bucket: str, name: str | None) -> None:
    """Take a snapshot of the current objects of a bucket. It copies nothing.

    Without NAME it is named after the time in UTC, such as 2026-05-01-143000.
    """
    # Chosen here, so that a call that is repeated at another node cannot take a second snapshot.
    name = time.strftime("%Y-%m-%d-%H%M%S", time.gmtime()) if name is None else name
    if fault := fault_of_name(name):
        raise Failure(f"{fault}, found {name!r}", code=Exit.USAGE)
    if fault := fault_of_manual_name(name):
        raise Failure(fault, "choose another name, or see `mys3d snapshot schedule --help`", Exit.USAGE)
    taken = call(admin_access(data), calls.CreateSnapshot(bucket, name))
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
    print_table([["BUCKET", "SNAPSHOT", "TAKEN", "OBJECTS", "SIZE", "SCHEDULE", "READ AS"], *rows])
    if not rows:
        echo(f"{bucket} has no snapshots" if bucket else "there are no snapshots", err=True)
    for own in buckets:
        if own.schedule.total:
            echo(_schedule_line(own))
        if own.snapshot_count:
            held = f"{counted(own.snapshot_count, 'object')} ({size(own.snapshot_bytes)})"
            echo(f"{own.bucket}: only snapshots still hold {held}")


def _cells(info: calls.SnapshotInfo) -> list[str]:
    count = "-" if info.objects_count is None else str(info.objects_count)
    length = "-" if info.bytes_count is None else size(info.bytes_count)
    taken = local_time(info.created_at)
    return [info.bucket, info.name, taken, count, length, info.schedule or "-", info.read_as]


def _schedule_line(own: calls.BucketSnapshots) -> str:
    retention, zone = own.schedule, f", in the time zone {own.time_zone}" if own.time_zone else ""
    return f"{own.bucket}: the schedule keeps {retention}{zone}" if retention.total else f"{own.bucket}: no schedule"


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


@snapshot.command("schedule", short_help="Show or change the schedule of a bucket.")
@click.option("--hourly", type=_KEPT, metavar="COUNT", help="Take one every hour, and keep this many.")
@click.option("--daily", type=_KEPT, metavar="COUNT", help="Take one every day at 00:00, and keep this many.")
@click.option("--weekly", type=_KEPT, metavar="COUNT", help="Take one every Monday at 00:00, and keep this many.")
@click.option("--time-zone", metavar="ZONE", help="The zone of these times, such as Europe/Berlin [as before, or UTC].")
@click.option("--off", is_flag=True, help="Remove the schedule. Its snapshots stay until you delete them.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@bucket_argument
def snapshot_schedule(
    time_zone: str | None, off: bool, yes: bool, data: str | None, as_json: bool, bucket: str, **counts: int | None
) -> None:
    """Show or change how many hourly, daily and weekly snapshots a bucket keeps.

    Counts that you omit stay unchanged. A lower one deletes the oldest snapshots, after confirmation. With 0 no more
    are taken, and those that exist stay until you delete them.
    """
    wanted = {period: count for period, count in counts.items() if count is not None}
    if off and (wanted or time_zone is not None):
        raise Failure("expected either --off or counts", "mys3d snapshot schedule --help", Exit.USAGE)
    access, wanted = admin_access(data), dict.fromkeys(counts, 0) if off else wanted
    (before,) = call(access, calls.ListSnapshots(bucket)).buckets
    if fault := replace(before.schedule, **wanted).fault():
        raise Failure(fault, code=Exit.USAGE)
    if expired := [name for period, count in wanted.items() if count for name in _taken_by(before, period)[:-count]]:
        echo(f"beyond the new counts: {', '.join(expired)}", err=True)
        confirm(f"Delete {counted(len(expired), 'snapshot')} of {bucket} permanently?", yes)
    request = calls.ScheduleSnapshots(bucket, time_zone=time_zone, **wanted)
    after = call(access, request) if wanted or time_zone is not None else before
    echo(json_of(after) if as_json else _schedule_line(after))
    if kept := [name for period in Period if wanted.get(period) == 0 for name in _taken_by(before, period)]:
        echo(f"kept until you delete them: {counted(len(kept), 'snapshot')} that the schedule took", err=True)


def _taken_by(own: calls.BucketSnapshots, period: str) -> list[str]:
    """The names of the snapshots that the schedule keeps for a period, oldest first."""
    return [each.name for each in own.snapshots if each.schedule == period]
