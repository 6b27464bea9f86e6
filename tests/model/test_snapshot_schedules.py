"""Each hour, day and week of UTC has one name."""

from datetime import datetime

import pytest

from mys3d.model.snapshot_schedules import Period, fault_of_manual_name
from mys3d.model.snapshots import fault_of_name


@pytest.mark.parametrize(
    ("time", "names"),
    [
        ("2027-01-03T23:59:59Z", ["hourly-2027-01-03-23", "daily-2027-01-03", "weekly-2026-12-28"]),
        ("2027-01-04T00:00:00Z", ["hourly-2027-01-04-00", "daily-2027-01-04", "weekly-2027-01-04"]),
        ("1970-01-01T00:00:00Z", ["hourly-1970-01-01-00", "daily-1970-01-01", "weekly-1969-12-29"]),
    ],
)
def test_a_snapshot_is_named_after_the_start_of_its_period(time: str, names: list[str]) -> None:
    assert [period.snapshot_name(1000 * int(datetime.fromisoformat(time).timestamp())) for period in Period] == names


@pytest.mark.parametrize("time", [0, 2**63 - 1])
def test_any_time_has_a_name_that_only_a_schedule_can_give(time: int) -> None:
    for period in Period:
        assert not fault_of_name(period.snapshot_name(time))
        assert fault_of_manual_name(period.snapshot_name(time))
    assert not fault_of_manual_name("daily-backup")
