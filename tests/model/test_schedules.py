"""When the runs of a backup schedule are due."""

from datetime import datetime
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.model import schedules
from mys3d.model.schedules import (
    Attempt,
    Report,
    Result,
    Run,
    Runs,
    Schedule,
    Task,
    due_task,
    first_time,
    is_overdue,
    next_local_time,
)

MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
DAILY = Schedule(1, "default", "/mnt/usb", 86_400, 100 * DAY + 2 * HOUR)
FIRST = Runs(1, due_at=DAILY.first_at)


def ended(result: Result, at: int) -> Attempt:
    return Attempt("n1", at - MINUTE, at, Report(result))


@pytest.mark.parametrize(
    ("every_seconds", "at", "first"),
    [
        (86_400, "", 12 * HOUR),
        (86_400, "13:30", 13.5 * HOUR),
        (7 * 86_400, "2:00", 26 * HOUR),
        (21_600, "02:00", 14 * HOUR),
    ],
)
def test_the_first_backup_is_now_or_at_the_next_time_that_fits(every_seconds: int, at: str, first: float) -> None:
    assert schedules.first_time(100 * DAY + 12 * HOUR, every_seconds, at) == 100 * DAY + first


def test_many_missed_backups_are_made_up_once_and_the_time_of_day_stays() -> None:
    late = 110 * DAY + 9 * HOUR
    assert (due_task(DAILY, FIRST, DAILY.first_at - 1), due_task(DAILY, FIRST, late)) == (None, Task.BACKUP)
    runs = schedules.after_backup(DAILY, FIRST, ended(Result.SUCCEEDED, late))
    assert (runs.due_at, due_task(DAILY, runs, late + HOUR)) == (111 * DAY + 2 * HOUR, None)


def test_failures_are_retried_with_backoff_but_not_later_than_the_next_regular_time() -> None:
    runs, now, waits = FIRST, DAILY.first_at, []
    for _ in range(9):
        runs = schedules.after_backup(DAILY, runs, ended(Result.FAILED, now))
        waits.append((runs.retry_at - now) // 1000)
        assert (due_task(DAILY, runs, runs.retry_at - 1), due_task(DAILY, runs, runs.retry_at)) == (None, Task.BACKUP)
        now = runs.retry_at
    assert (waits, runs.failing_since) == ([30, 60, 120, 240, 480, 960, 1920, 3600, 3600], DAILY.first_at)
    regular = DAILY.first_at + DAY
    assert schedules.after_backup(DAILY, runs, ended(Result.FAILED, regular - MINUTE)).retry_at == regular


def test_an_incomplete_backup_is_neither_repeated_nor_counted_as_a_success() -> None:
    runs = schedules.after_backup(DAILY, FIRST, ended(Result.INCOMPLETE, DAILY.first_at))
    assert (runs.last_success, due_task(DAILY, runs, DAILY.first_at + HOUR)) == (None, None)


def test_a_time_from_a_clock_that_was_far_ahead_does_not_stop_the_backups() -> None:
    assert due_task(DAILY, replace(FIRST, due_at=900 * DAY), 101 * DAY) is Task.BACKUP


def test_a_backup_is_overdue_an_hour_late_unless_it_is_paused_or_being_written() -> None:
    now = DAILY.first_at + HOUR + 1
    assert (is_overdue(DAILY, FIRST, now - 1), is_overdue(DAILY, FIRST, now)) == (False, True)
    assert not is_overdue(replace(DAILY, is_paused=True), FIRST, now)
    writing = replace(FIRST, running=Run(Task.BACKUP, "a", "n1", 0, 0, now))
    assert (is_overdue(DAILY, writing, now), is_overdue(DAILY, writing, now + 2 * MINUTE)) == (False, True)


def test_verifications_need_a_backup_and_never_crowd_backups_out() -> None:
    schedule, now = replace(DAILY, verify_every_seconds=60), DAILY.first_at
    assert due_task(schedule, FIRST, now) is Task.BACKUP
    runs = schedules.after_backup(schedule, FIRST, ended(Result.SUCCEEDED, now))
    assert due_task(schedule, runs, now + DAY) is Task.VERIFY
    runs = schedules.after_verification(schedule, runs, ended(Result.SUCCEEDED, now + DAY))
    assert due_task(schedule, runs, now + DAY + HOUR) is Task.BACKUP


def test_a_failed_verification_is_repeated_once_after_the_next_backup() -> None:
    schedule, now = replace(DAILY, verify_every_seconds=30 * 86_400), DAILY.first_at
    runs = schedules.after_backup(schedule, FIRST, ended(Result.SUCCEEDED, now))
    runs = schedules.after_verification(schedule, runs, ended(Result.FAILED, now + HOUR))
    assert due_task(schedule, runs, now + 2 * HOUR) is None
    runs = schedules.after_backup(schedule, runs, ended(Result.SUCCEEDED, now + DAY))
    assert due_task(schedule, runs, now + DAY) is Task.VERIFY
    runs = schedules.after_verification(schedule, runs, ended(Result.FAILED, now + DAY + HOUR))
    runs = schedules.after_backup(schedule, runs, ended(Result.SUCCEEDED, now + 2 * DAY))
    assert due_task(schedule, runs, now + 2 * DAY) is None


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ({"name": "(manual)"}, "letters, digits"),
        ({"every_seconds": 59}, "at least one minute"),
        ({"at": "24:00"}, "a time of day"),
        ({"at": "02:00", "every_seconds": 7 * 3600}, "divide a day"),
        ({"destination": "usb"}, "absolute path"),
        ({"destination": "/a\nb"}, "control characters"),
        ({"destination": "https://me:hush@host/bucket"}, "without keys"),
        ({"destination": "https://host"}, "/BUCKET"),
        ({"destination": "https://host:port/bucket"}, "/BUCKET"),
        ({"destination": "ftp://host/bucket"}, "/BUCKET"),
    ],
)
def test_mistakes_are_named(changed: dict[str, Any], words: str) -> None:
    given: dict[str, Any] = {"name": "a", "destination": "s3://bucket", "every_seconds": 3600, "at": ""}
    assert schedules.mistake(**given) is None
    text = str(schedules.mistake(**given | changed))
    assert words in text and "hush" not in text


def _at(text: str) -> int:
    return int(datetime.fromisoformat(text).timestamp()) * 1000


@pytest.mark.parametrize(
    ("hours", "now", "times"),
    [
        (24, "2026-03-28T00:00+01:00", "03-28T02:30+01:00 03-29T03:30+02:00 03-30T02:30+02:00"),
        (24, "2026-10-24T02:30+02:00", "10-24T02:30+02:00 10-25T02:30+02:00 10-26T02:30+01:00"),
        (168, "2026-03-21T12:00+01:00", "03-22T02:30+01:00 03-29T03:30+02:00 04-05T02:30+02:00"),
        (48, "2026-03-28T12:00+01:00", "03-29T03:30+02:00 03-31T02:30+02:00 04-02T02:30+02:00"),
        (6, "2026-10-24T20:00+02:00", "10-24T20:30+02:00 10-25T02:30+02:00 10-25T08:30+01:00"),
        (1, "2026-10-25T02:00+02:00", "10-25T02:30+02:00 10-25T02:30+01:00 10-25T03:30+01:00"),
    ],
)
def test_a_time_of_day_follows_the_clocks_of_its_zone(hours: int, now: str, times: str) -> None:
    found = [first_time(_at(now), 3600 * hours, "02:30", "Europe/Berlin")]
    schedule = Schedule(1, "a", "/b", 3600 * hours, found[0], "02:30", time_zone="Europe/Berlin")
    found += [second := next_local_time(schedule, found[0]), next_local_time(schedule, second + 60_000)]
    assert found == [_at(f"2026-{each}") for each in times.split()]
    assert next_local_time(schedule, found[-1] - 1) == found[-1]


def test_a_time_from_a_clock_that_was_far_ahead_does_not_stop_the_verifications() -> None:
    weekly, now = replace(DAILY, verify_every_seconds=7 * 86_400), DAILY.first_at - HOUR
    runs = replace(FIRST, last_success=ended(Result.SUCCEEDED, now))
    assert due_task(weekly, replace(runs, verify_at=now + 8 * DAY), now) is None
    assert due_task(weekly, replace(runs, verify_at=now + 3650 * DAY), now) is Task.VERIFY


@pytest.mark.parametrize("zone", ["", "Europe/Paris"])
@pytest.mark.parametrize("result", [Result.SUCCEEDED, Result.INCOMPLETE, Result.FAILED])
def test_a_schedule_that_was_set_by_a_clock_that_was_ahead_runs_once_in_each_interval(zone, result) -> None:
    schedule = replace(DAILY, at="03:00" if zone else "02:00", time_zone=zone)
    runs, starts = FIRST, []
    for now in range(10 * DAY, 13 * DAY, HOUR):
        if due_task(schedule, runs, now) is Task.BACKUP:
            starts.append((now - 10 * DAY) // HOUR)
            runs = schedules.after_backup(schedule, runs, ended(result, now))
    assert starts == (list(range(72)) if result is Result.FAILED else [0, 2, 26, 50])
    assert is_overdue(schedule, runs, 15 * DAY)


def test_a_run_that_failed_by_a_clock_that_was_ahead_brings_no_backup_forward() -> None:
    runs = schedules.after_backup(DAILY, FIRST, ended(Result.SUCCEEDED, DAILY.first_at))
    runs = schedules.after_backup(DAILY, runs, ended(Result.FAILED, 1000 * DAY))
    assert schedules.next_backup_at(DAILY, runs, DAILY.first_at + HOUR) == DAILY.first_at + DAY


@pytest.mark.parametrize("then_fails", [False, True])
def test_a_run_by_a_clock_that_was_hours_ahead_does_not_delay_the_next_backup(then_fails: bool) -> None:
    hourly, now = replace(DAILY, every_seconds=3600), DAILY.first_at + HOUR
    runs = schedules.after_backup(hourly, FIRST, ended(Result.SUCCEEDED, now + 8 * HOUR))
    if then_fails:
        runs = schedules.after_backup(hourly, runs, ended(Result.FAILED, now + 9 * HOUR + MINUTE))
    assert due_task(hourly, runs, now) is Task.BACKUP
    runs = schedules.after_backup(hourly, runs, ended(Result.SUCCEEDED, now))
    assert schedules.next_backup_at(hourly, runs, now + MINUTE) == now + HOUR


def test_a_failure_by_a_clock_that_was_hours_ahead_is_retried_at_once() -> None:
    runs = schedules.after_backup(DAILY, FIRST, ended(Result.FAILED, DAILY.first_at + 19 * HOUR))
    assert due_task(DAILY, runs, DAILY.first_at + HOUR) is Task.BACKUP
