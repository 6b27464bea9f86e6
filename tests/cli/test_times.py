"""Times have their zone."""

import time
from collections.abc import Iterator

import pytest

from mys3d.cli.times import local_time, parse_instant

NOON = 1_777_636_800_000  # 2026-05-01 12:00 UTC


@pytest.fixture
def two_hours_east() -> Iterator[None]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "EAST-2")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("two_hours_east")
def test_a_printed_time_has_its_zone_and_can_be_typed_again() -> None:
    assert local_time(NOON) == "2026-05-01T14:00:00+02:00"
    assert parse_instant(local_time(NOON)) == parse_instant("2026-05-01T14:00") == NOON
