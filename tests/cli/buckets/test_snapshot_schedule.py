"""`mys3d snapshot schedule`."""

from typing import Any

from mys3d.cli.failure import Exit
from tests.cli.buckets.test_snapshot import INFO, OWN, PAGE, answering

__all__ = ["answering"]


def test_a_schedule_is_lowered_after_a_question_and_turned_off_without_one(mys3d: Any, answering: Any) -> None:
    own = OWN | {"snapshots": [INFO | {"name": name, "schedule": "hourly"} for name in "abc"]}
    page = {"buckets": [own], "after": ""}
    sent = answering(page, page, page, page, OWN | {"schedule": {"hourly": 0, "daily": 0, "weekly": 0}})
    assert mys3d("snapshot", "schedule", "photos").stdout == "photos: the schedule keeps 3 hourly\n"
    assert mys3d("snapshot", "schedule", "photos", "--daily", "240").exit_code == Exit.USAGE
    refused = mys3d("snapshot", "schedule", "photos", "--hourly", "1")
    assert (refused.exit_code, refused.stderr.splitlines()[0]) == (Exit.REFUSED, "beyond the new counts: a, b")
    assert "kept until you delete them: 3 snapshots" in mys3d("snapshot", "schedule", "photos", "--off").stderr
    assert sent[-1] == ("/snapshot-schedule", {"bucket": "photos", "hourly": 0, "daily": 0, "weekly": 0})


def test_a_schedule_takes_a_time_zone(mys3d: Any, answering: Any) -> None:
    sent = answering({"buckets": [OWN], "after": ""}, OWN | {"time_zone": "Europe/Berlin"})
    shown = mys3d("snapshot", "schedule", "photos", "--time-zone", "Europe/Berlin").stdout
    assert shown == "photos: the schedule keeps 3 hourly, in the time zone Europe/Berlin\n"
    assert sent[-1] == ("/snapshot-schedule", {"bucket": "photos", "time_zone": "Europe/Berlin"})


def test_a_lock_is_confirmed_and_a_pending_change_is_shown(mys3d: Any, answering: Any) -> None:
    locking = OWN | {"locks": {"hourly": 129600}, "alarm_percent": 50, "pending": {"settings": {}, "due_at": 0}}
    sent = answering(PAGE, PAGE, locking)
    assert mys3d("snapshot", "schedule", "photos", "--lock-hourly", "36h").exit_code == Exit.REFUSED
    lines = mys3d("snapshot", "schedule", "photos", "--lock-hourly", "36h", "--lock-daily", "off", "--yes").stdout
    assert sent[-1][1] == {"bucket": "photos", "hourly_lock_seconds": 129600, "daily_lock_seconds": 0}
    assert "keeps 3 hourly locked for 36h, with an alarm at 50 %" in lines and "it is off" in lines
