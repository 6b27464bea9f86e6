"""`snapshot schedule`: show or change the counts, locks and alarm of a bucket's schedule."""

from typing import Any, Final

import click
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.buckets.snapshot_lock import lock_seconds
from mys3d.cli.buckets.snapshot_restore import bucket_argument
from mys3d.cli.calling import confirm, data_option
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, json_of, json_option
from mys3d.cli.times import local_time
from mys3d.messages.units import counted, exact_span
from mys3d.model.snapshot_schedules import Locks, Period

_KEPT: Final = click.IntRange(0, limits.scheduled_snapshots_max)
_ALARM: Final = (
    f"Raise the alarm when this share of the bucket is lost; 0: never [{limits.mass_change_percent} with locks]."
)


@click.command("schedule", short_help="Show or change the schedule of a bucket.")
@click.option("--hourly", type=_KEPT, metavar="COUNT", help="Take one every hour, and keep this many.")
@click.option("--daily", type=_KEPT, metavar="COUNT", help="Take one every day at 00:00, and keep this many.")
@click.option("--weekly", type=_KEPT, metavar="COUNT", help="Take one every Monday at 00:00, and keep this many.")
@click.option("--lock-hourly", metavar="DURATION", help="Lock each hourly one for this long, such as 24h, or `off`.")
@click.option("--lock-daily", metavar="DURATION", help="Lock each daily one for this long, such as 30d, or `off`.")
@click.option("--lock-weekly", metavar="DURATION", help="Lock each weekly one for this long, such as 90d, or `off`.")
@click.option("--alarm", type=click.IntRange(0, 100), metavar="PERCENT", help=_ALARM)
@click.option("--time-zone", metavar="ZONE", help="The zone of these times, such as Europe/Berlin [as before, or UTC].")
@click.option("--off", is_flag=True, help="Remove the schedule. Its snapshots stay until you delete them.")
@click.option("--cancel-pending", is_flag=True, help="Cancel the change that waits for the lock.")
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@data_option
@json_option
@bucket_argument
def snapshot_schedule(off: bool, yes: bool, data: str | None, as_json: bool, bucket: str, **given: Any) -> None:
    """Show or change how many hourly, daily and weekly snapshots a bucket keeps, and for how long they are locked.

    Counts that you omit stay unchanged. A lower one deletes the oldest snapshots, after confirmation. With 0 no more
    are taken, and those that exist stay until you delete them. What weakens a locking schedule takes effect after the
    length of its longest lock.
    """
    counts = {period.value: given[period] for period in Period if given[period] is not None}
    texts = {period: text for period in Period if (text := given[f"lock_{period}"]) is not None}
    locks = {period: 0 if text == "off" else lock_seconds(text) for period, text in texts.items()}
    fields: dict[str, Any] = {f"{period}_lock_seconds": seconds for period, seconds in locks.items()}
    fields |= {
        "time_zone": given["time_zone"],
        "alarm_percent": given["alarm"],
        "cancel_pending": given["cancel_pending"],
    }
    if off and calls.ScheduleSnapshots(bucket, **counts, **fields) != calls.ScheduleSnapshots(bucket):
        raise Failure("expected either --off or counts", "mys3d snapshot schedule --help", Exit.USAGE)
    access, counts = admin_access(data), {period.value: 0 for period in Period} if off else counts
    (before,) = call(access, calls.ListSnapshots(bucket)).buckets
    if fault := replace(before.schedule, **counts).fault():
        raise Failure(fault, code=Exit.USAGE)
    for period in Locks(**{period.value: seconds for period, seconds in locks.items()}).too_short():
        echo(f"warning: the lock of each {period} snapshot ends before the next one is taken", err=True)
    _confirm(before, counts, locks, yes)
    request = calls.ScheduleSnapshots(bucket, **counts, **fields)
    after = before if request == calls.ScheduleSnapshots(bucket) else call(access, request)
    echo(*([json_of(after)] if as_json else schedule_lines(after)))
    if kept := [name for period in Period if not after.schedule.of(period) for name in _taken_by(before, period)]:
        echo(f"kept until you delete them: {counted(len(kept), 'snapshot')} that the schedule took", err=True)


def schedule_lines(own: calls.BucketSnapshots) -> list[str]:
    zone = f", in the time zone {own.time_zone}" if own.time_zone else ""
    lines = [f"the schedule keeps {own.settings}{zone}" if own.schedule.total else "no schedule"]
    if own.pending is not None:
        settings, due = own.pending.settings, local_time(own.pending.due_at)
        zone = f", in the time zone {settings.time_zone}" if settings.time_zone else ""
        lines.append(f"from {due} it " + (f"keeps {settings}{zone}" if settings.retention.total else "is off"))
    if own.alarm is not None:
        lines.append(f"the alarm for mass changes was raised {local_time(own.alarm.raised_at)}")
    if own.alarm_percent:
        lines.append(f"{own.changed_percent} % was deleted or overwritten since the last snapshots")
    return [f"{own.bucket}: {line}" for line in lines]


def _confirm(before: calls.BucketSnapshots, counts: dict[str, int], locks: dict[Period, int], yes: bool) -> None:
    expired = [name for period, count in counts.items() if count for name in _taken_by(before, period)[:-count]]
    if expired and not before.locks.longest:
        echo(f"beyond the new counts: {', '.join(expired)}", err=True)
        confirm(f"Delete {counted(len(expired), 'snapshot')} of {before.bucket} permanently?", yes)
    if longer := {period: seconds for period, seconds in locks.items() if seconds > before.locks.of(period)}:
        for period, seconds in longer.items():
            echo(f"for {exact_span(seconds)} no one can delete each {period} snapshot or free its space", err=True)
        delay = exact_span(max(*longer.values(), before.locks.longest))
        confirm(f"Lock the snapshots of {before.bucket}? Turning this off will take {delay}.", yes)


def _taken_by(own: calls.BucketSnapshots, period: str) -> list[str]:
    """The names of the snapshots that the schedule keeps for a period, oldest first."""
    return [each.name for each in own.snapshots if each.schedule == period]
