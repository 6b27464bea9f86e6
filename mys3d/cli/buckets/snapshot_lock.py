"""`snapshot lock` and `snapshot release`.

Invariant: a lock cannot be taken back, so none is set before the operator has seen when it ends.
"""

import time
from typing import Final

import click

from mys3d.admin import calls
from mys3d.cli.buckets.snapshot_restore import bucket_argument, find_snapshot
from mys3d.cli.calling import confirm, data_option, local_data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access, data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.times import local_time
from mys3d.messages.units import parse_span
from mys3d.model.snapshots import fault_of_lock, fault_of_lock_unit


def lock_seconds(text: str) -> int:
    """Ends the command if the text is not a duration, or exceeds the longest lock."""
    if fault := fault_of_lock_unit(text):
        raise Failure(fault, code=Exit.USAGE)
    try:
        seconds = parse_span(text)
    except ValueError as error:
        raise Failure(str(error), code=Exit.USAGE) from error
    if fault := fault_of_lock(seconds):
        raise Failure(f"{fault}, found {text}", code=Exit.USAGE)
    return seconds


def confirm_lock(bucket: str, name: str, seconds: int, yes: bool) -> None:
    until = local_time(int(1000 * (time.time() + seconds)))
    echo(f"until {until} no one can delete the snapshot or its bucket, and its space cannot be freed", err=True)
    confirm(f"Lock the snapshot {name} of {bucket}? This cannot be undone.", yes)


@click.command("lock", short_help="Lock a snapshot, or extend its lock.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@bucket_argument
@click.argument("name")
@click.argument("duration")
def snapshot_lock(yes: bool, data: str | None, as_json: bool, bucket: str, name: str, duration: str) -> None:
    """Lock a snapshot for a DURATION from now, such as 12h or 30d, after confirmation.

    Until then no one can delete it. A lock can be extended, and never shortened.
    """
    seconds, access = lock_seconds(duration), admin_access(data)
    info = find_snapshot(access, bucket, name)
    if info.locked_until > 1000 * (time.time() + seconds):
        until = local_time(info.locked_until)
        raise Failure(f"{name} is locked until {until}, and a lock cannot be shortened", code=Exit.REFUSED)
    if info.schedule:
        echo(f"{name} leaves the schedule, and stays after its lock until you delete it", err=True)
    confirm_lock(bucket, name, seconds, yes)
    locked = call(access, calls.LockSnapshot(bucket, name, seconds, info.id))
    echo(
        json_of(locked)
        if as_json
        else f"locked the snapshot {name} of {bucket} until {local_time(locked.locked_until)}"
    )


@click.command("release", short_help="End the alarm for mass changes, and release its snapshots.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@local_data_option
@json_option
@bucket_argument
def snapshot_release(yes: bool, data: str | None, as_json: bool, bucket: str) -> None:
    """End the alarm for mass changes of a bucket, and release the snapshots that it holds. Their locks stay.

    It works only on the machine of a node. Restore first: the schedule may delete released snapshots.
    """
    access = data_directory(data)
    (own,) = call(access, calls.ListSnapshots(bucket)).buckets
    if own.alarm is None:
        echo(json_of(own) if as_json else f"the alarm of {bucket} is not raised")
        return
    echo(f"held: {', '.join(each.name for each in own.snapshots if each.is_held) or 'none'}", err=True)
    confirm(f"End the alarm of {bucket}? Its schedule may then delete these snapshots.", yes)
    after = call(access, calls.ReleaseSnapshots(bucket, own.alarm.id))
    echo(json_of(after) if as_json else f"ended the alarm of {bucket}, and released its snapshots")


COMMANDS: Final = (snapshot_lock, snapshot_release)
