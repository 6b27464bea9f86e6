"""The snapshots of a bucket: list, take, lock, schedule, delete.

Everything is a call of the admin API, with the visitor's permissions. A snapshot is browsed on the pages of objects,
under its bucket name.
"""

import time

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls.snapshots import BucketSnapshots, SnapshotInfo
from mys3d.console.buckets.restores import last_restore
from mys3d.console.frame.durations import exact_duration, parse_duration
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Reason, Rejected
from mys3d.model.snapshot_schedules import Locks, Period, Retention, fault_of_manual_name
from mys3d.model.snapshots import fault_of_lock, fault_of_lock_unit, fault_of_name
from mys3d.policy.decide import READ_SNAPSHOT


@page("/snapshots")
async def show(visit: Visit) -> Response:
    """The newest first. `before`: only those with a lower id."""
    visitor, listed = visit.visitor, await _listed(visit)
    missing = visitor.lacks(READ_SNAPSHOT, listed.bucket) or visitor.lacks("s3:ListBucket", listed.bucket)
    restore = await last_restore(visit, listed.bucket)
    before, most = int(visit.given.get("before", "0")), limits.console_snapshot_rows
    older = [each for each in reversed(listed.snapshots) if not before or each.id < before]
    paging = {"rows": older[:most], "has_more": len(older) > most, "is_continued": before > 0}
    locks = {period.value: _duration(visit, listed.locks.of(period)) for period in Period if listed.locks.of(period)}
    shown = {"listed": listed, "missing": missing, "restore": restore, "locks": locks}
    release = f"mys3d snapshot release {listed.bucket}"
    return await visit.show_list("snapshots.html", release=release, **shown, **paging)


@page("/create-snapshot", "POST")
async def create(visit: Visit) -> Response:
    """Without a name, it is called after the time in UTC."""
    now = time.gmtime(visit.visitor.ports.clock.now() / 1000)
    name = visit.given["snapshot"].strip() or time.strftime("%Y-%m-%d-%H%M%S", now)
    if fault_of_name(name):
        rule = visit.t(
            "Use up to {most} lower-case letters and digits, with single hyphens between them.",
            most=limits.snapshot_name_chars_max,
        )
        raise FieldError("snapshot", rule)
    if fault_of_manual_name(name):
        raise FieldError("snapshot", visit.t("Names of this form are reserved for the schedule. Choose another name."))
    if seconds := _lock_in(visit, "lock"):
        _confirm_lock(visit, visit.t("Lock the snapshot {name}?", name=name), seconds)
    with visit.field("snapshot"):
        try:
            taken = await visit.visitor.ask(calls.CreateSnapshot(visit.given["name"], name, seconds))
        except Rejected as refusal:
            if refusal.reason is not Reason.NAME_TAKEN:
                raise
            raise FieldError("snapshot", visit.t("The name {name} is already in use.", name=name)) from refusal
    return visit.go("snapshots", visit.t("The snapshot {name} was taken.", name=taken.name), name=taken.bucket)


@page("/lock-snapshot", "POST")
async def lock(visit: Visit) -> Response:
    name, seconds = visit.given["snapshot"], _lock_in(visit, "lock")
    if not seconds:
        raise FieldError("lock", _lock_rule(visit))
    _confirm_lock(visit, visit.t("Lock the snapshot {name}?", name=name), seconds)
    locked = await visit.visitor.ask(calls.LockSnapshot(visit.given["name"], name, seconds))
    return visit.go("snapshots", visit.t("The snapshot {name} is locked.", name=name), name=locked.bucket)


def _lock_in(visit: Visit, field: str) -> int:
    """The seconds in a field; 0: it is empty. Raises FieldError."""
    text = visit.given.get(field, "").strip() or "0"
    if fault_of_lock_unit(text):
        raise FieldError(field, visit.t("M could mean months or minutes. Write the lock in days, such as 30 d."))
    try:
        seconds = -(-parse_duration(text) // 1000)
    except ValueError as error:
        raise FieldError(field, _lock_rule(visit)) from error
    if fault_of_lock(seconds):
        raise FieldError(field, _lock_rule(visit))
    return seconds


def _lock_rule(visit: Visit) -> str:
    return visit.t("Enter a duration such as 30 d, of at most {most} days.", most=limits.snapshot_lock_days_max)


def _duration(visit: Visit, seconds: int) -> str:
    return exact_duration(1000 * seconds, visit.language)


def _confirm_lock(visit: Visit, title: str, seconds: int, *effects: str) -> None:
    effect = visit.t(
        "For {duration}, no one can delete a locked snapshot or its bucket, or free its space. This cannot be undone.",
        duration=_duration(visit, seconds),
    )
    visit.confirm(title, effect, *effects, button=visit.t("Lock"))


@page("/cancel-schedule-change", "POST")
async def cancel_change(visit: Visit) -> Response:
    changed = await visit.visitor.ask(calls.ScheduleSnapshots(visit.given["name"], cancel_pending=True))
    return visit.go("snapshots", visit.t("The schedule stays as it is."), name=changed.bucket)


@page("/delete-snapshot", "POST")
async def delete(visit: Visit) -> Response:
    """`id`: of the snapshot that the page showed, so that a newer one with its name stays."""
    name = visit.given["snapshot"]
    if not visit.is_confirmed():
        title = visit.t("Delete the snapshot {name}?", name=name)
        effects = visit.t("The bucket can no longer be restored to this moment."), _loss(visit, await _listed(visit), 1)
        visit.confirm(title, *effects, button=visit.t("Delete permanently"))
    try:
        deleted = await visit.visitor.ask(calls.DeleteSnapshot(visit.given["name"], name, int(visit.given["id"])))
    except Rejected as refusal:
        if refusal.reason is not Reason.STILL_NEEDED:
            raise
        raise FieldError("", visit.t("A restore uses this snapshot. Wait for it to end, or cancel it.")) from refusal
    return visit.go("snapshots", visit.t("The snapshot {name} was deleted.", name=deleted.name), name=deleted.bucket)


@page("/schedule-snapshots", "POST")
async def schedule(visit: Visit) -> Response:
    """An empty field: none of this period."""
    most = limits.scheduled_snapshots_max
    wanted = Retention(*(visit.whole_in(period, 0, most) or 0 for period in Period))
    if wanted.fault():
        fullest = max(Period, key=wanted.of)
        raise FieldError(fullest, visit.t("A schedule keeps at most {most} snapshots in all.", most=most))
    protection = await _protection_in(visit, wanted)
    if not visit.is_confirmed():
        _confirm_schedule(visit, await _listed(visit), wanted, [seconds or 0 for seconds in protection[:-1]])
    zone = visit.given["time_zone"].strip() if wanted.total and "time_zone" in visit.given else None
    request = calls.ScheduleSnapshots(
        visit.given["name"], wanted.hourly, wanted.daily, wanted.weekly, zone, *protection
    )
    changed = await visit.visitor.ask(request)
    said = visit.t("The schedule was saved.") if wanted.total else visit.t("The schedule is off. Its snapshots stay.")
    if changed.pending is not None:
        said = visit.t("What weakens the schedule takes effect after the length of its lock.")
    return visit.go("snapshots", said, name=changed.bucket)


async def _protection_in(visit: Visit, wanted: Retention) -> tuple[int | None, int | None, int | None, int | None]:
    """The three locks and the alarm. None where the form says what the schedule has, which needs no permission.

    What a pending change would alter is always sent, or the lock that the form shows would still end with that change.
    """
    if "alarm" not in visit.given or not wanted.total:
        return None, None, None, None
    listed, alarm = await _listed(visit), visit.whole_in("alarm", 0, 100)
    locks = {period: _lock_in(visit, f"lock_{period}") if wanted.of(period) else 0 for period in Period}
    if alarm is None and listed.pending is not None:  # an alarm that is off is shown as an empty field
        alarm = listed.alarm_percent
    later = listed.settings if listed.pending is None else listed.pending.settings
    hourly, daily, weekly = (
        None if each == listed.locks.of(period) == later.locks.of(period) else each for period, each in locks.items()
    )
    return hourly, daily, weekly, None if alarm == listed.alarm_percent == later.alarm_percent > 0 else alarm


def _confirm_schedule(visit: Visit, listed: BucketSnapshots, wanted: Retention, locks: list[int]) -> None:
    """A schedule that locks already deletes nothing at once."""
    fewer = () if listed.locks.longest else _effects_of_fewer(visit, listed, wanted)
    if any(seconds > listed.locks.of(period) for period, seconds in zip(Period, locks, strict=True)):
        delay = visit.t("Weakening the schedule or turning it off will take as long as its longest lock.")
        gap = visit.t("A lock ends before the next snapshot of its series is taken.")
        short = [gap] if Locks(*locks).too_short() else []
        _confirm_lock(visit, visit.t("Lock the scheduled snapshots?"), max(locks), delay, *short, *fewer)
    elif fewer:
        visit.confirm(visit.t("Keep fewer snapshots?"), *fewer, button=visit.t("Save and delete"))


def _effects_of_fewer(visit: Visit, listed: BucketSnapshots, wanted: Retention) -> tuple[str, ...]:
    doomed: list[SnapshotInfo] = []
    for period in Period:
        if 0 < wanted.of(period) < listed.schedule.of(period):
            doomed += [each for each in listed.snapshots if each.schedule == period][: -wanted.of(period)]
    if not doomed:
        return ()
    shown = limits.console_examples_max
    names = ", ".join(each.name for each in doomed[:shown]) + (", …" if len(doomed) > shown else ".")
    effect = visit.tn(
        len(doomed),
        "This deletes {count} snapshot at once: {names}",
        "This deletes {count} snapshots at once: {names}",
        names=names,
    )
    return effect, _loss(visit, listed, len(doomed))


def _loss(visit: Visit, listed: BucketSnapshots, deleted_count: int) -> str:
    """What only snapshots hold is counted for all of them together."""
    if not listed.snapshot_count:
        return visit.t("No object is lost now: the bucket or its trash still has all of them.")
    amount = visit.amount(listed.snapshot_count, listed.snapshot_bytes)
    if deleted_count == len(listed.snapshots):
        return visit.t("This permanently deletes {amount}. It cannot be undone.", amount=amount)
    return visit.t("Objects that nothing else holds are deleted permanently: at most {amount}.", amount=amount)


async def _listed(visit: Visit) -> BucketSnapshots:
    bucket = visit.given["name"] or "-"  # an empty name would list all buckets
    return (await visit.visitor.ask(calls.ListSnapshots(bucket))).buckets[0]
