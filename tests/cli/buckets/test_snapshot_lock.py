"""`mys3d snapshot lock` and `release`."""

from typing import Any

from mys3d.cli.failure import Exit
from tests.cli.buckets.test_snapshot import INFO, OWN, PAGE, answering

__all__ = ["answering"]

LOCKED = INFO | {"locked_until": 2**42, "is_held": True}
RAISED = {"buckets": [OWN | {"snapshots": [LOCKED], "alarm": {"id": 9, "raised_at": 0, "percent": 50}}]}


def test_a_lock_is_confirmed_bounded_and_never_shortened(mys3d: Any, answering: Any) -> None:
    sent = answering(PAGE, LOCKED, LOCKED, RAISED)
    for duration in ("3000d", "30", "0d", "1M"):
        assert mys3d("snapshot", "create", "photos", "--lock", duration, "--yes").exit_code == Exit.USAGE
    unconfirmed = mys3d("snapshot", "create", "photos", "--lock", "30d")
    assert (unconfirmed.exit_code, "its space cannot be freed" in unconfirmed.stderr, sent) == (Exit.REFUSED, True, [])
    assert mys3d("snapshot", "lock", "photos", "first", "1h", "--yes").exit_code == Exit.OK
    assert sent[-1] == ("/snapshot-lock", {"bucket": "photos", "name": "first", "seconds": 3600, "id": 7})
    mys3d("snapshot", "create", "photos", "first", "--lock", "2m", "--yes")
    assert sent[-1][1] == {"bucket": "photos", "name": "first", "lock_seconds": 120}
    assert "cannot be shortened" in mys3d("snapshot", "lock", "photos", "first", "1h", "--yes").stderr


def test_only_the_alarm_that_was_shown_is_released(mys3d: Any, answering: Any) -> None:
    sent = answering(PAGE, RAISED, RAISED, RAISED, OWN)
    assert mys3d("snapshot", "release", "photos").stdout == "the alarm of photos is not raised\n"
    assert ", held" in mys3d("snapshot", "list").stdout
    assert mys3d("snapshot", "release", "photos").exit_code == Exit.REFUSED
    assert mys3d("snapshot", "release", "photos", "--yes").stderr == "held: first\n"
    assert sent[-1] == ("/snapshot-release", {"bucket": "photos", "alarm": 9})


def test_a_schedule_refuses_months_warns_of_short_locks_and_shows_its_share(mys3d: Any, answering: Any) -> None:
    own = RAISED["buckets"][0] | {"alarm_percent": 50, "changed_percent": 80}
    answering(RAISED, own, RAISED, own)
    schedule = ("snapshot", "schedule", "photos", "--yes", "--daily", "7", "--lock-daily")
    assert "in days" in mys3d(*schedule, "6M").stderr
    assert "ends before the next one" in mys3d(*schedule, "23h").stderr
    result = mys3d(*schedule, "1d")
    assert ("warning" in result.stderr, "was raised" in result.stdout, "80 %" in result.stdout) == (False, True, True)
