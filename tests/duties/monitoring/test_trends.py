"""The size of buckets is remembered: one count an hour and the newest, of the largest buckets."""

import pytest

from mys3d import limits
from mys3d.duties.monitoring.trends import Trends
from mys3d.model.names import BucketName, Instant
from mys3d.model.usage import Point, Trend

PHOTOS, TEXTS = BucketName("photos"), BucketName("texts")
MINUTE, HOUR, DAY = 60_000, 3_600_000, 86_400_000
START = Instant(100 * DAY)


def after(milliseconds: int) -> Instant:
    return Instant(START + milliseconds)


def test_growth_needs_two_points() -> None:
    trends = Trends()
    assert trends.of(PHOTOS, START) == Trend("photos")
    trends.add(START, {PHOTOS: 5})
    assert trends.of(PHOTOS, START) == Trend("photos", (Point(START, 5),))
    trends.add(after(MINUTE), {PHOTOS: 3})
    assert trends.of(PHOTOS, START) == Trend("photos", (Point(START, 5), Point(after(MINUTE), 3)), -2, START)


def test_of_frequent_counts_one_an_hour_stays_and_the_newest() -> None:
    trends = Trends()
    for minute in range(121):
        trends.add(after(minute * MINUTE), {PHOTOS: minute} if minute < 70 else {PHOTOS: minute, TEXTS: 1})
    assert [each.bytes_count for each in trends.of(PHOTOS, START).points] == [0, 50, 100, 120]
    assert [each.at for each in trends.of(TEXTS, START).points] == [after(100 * MINUTE), after(120 * MINUTE)]


def test_memory_is_bounded_and_growth_is_that_of_the_last_days() -> None:
    trends = Trends()
    for hour in range(300):
        trends.add(after(hour * HOUR), {PHOTOS: hour})
    found = trends.of(PHOTOS, START)
    assert len(found.points) == limits.trend_points_max
    assert (found.points[-1].bytes_count, found.grown_bytes) == (299, 7 * 24)


def test_a_store_that_is_counted_rarely_compares_its_last_two_counts() -> None:
    trends = Trends()
    for number, size in enumerate((1, 2, 5)):
        trends.add(after(number * 10 * DAY), {PHOTOS: size})
    assert (trends.of(PHOTOS, START).grown_bytes, trends.of(PHOTOS, START).since) == (3, after(10 * DAY))


@pytest.mark.parametrize("created_at", [after(HOUR + 1), after(2 * HOUR)])
def test_a_new_bucket_does_not_inherit_the_past_of_its_name(created_at: Instant) -> None:
    trends = Trends()
    for hour in range(4):
        trends.add(after(hour * HOUR), {PHOTOS: hour})
    assert [each.bytes_count for each in trends.of(PHOTOS, created_at).points] == [2, 3]
    assert trends.of(PHOTOS, created_at).grown_bytes == 1


def test_a_bucket_that_is_no_longer_among_the_largest_is_forgotten() -> None:
    trends = Trends()
    trends.add(START, {PHOTOS: 1, TEXTS: 1})
    trends.add(after(HOUR), {PHOTOS: 1})
    assert trends.of(TEXTS, START).points == ()


def test_a_clock_that_was_set_back_begins_again() -> None:
    trends = Trends()
    trends.add(after(HOUR), {PHOTOS: 1})
    trends.add(START, {PHOTOS: 2})
    assert trends.of(PHOTOS, START).points == (Point(START, 2),)
