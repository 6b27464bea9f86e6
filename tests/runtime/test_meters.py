"""Metrics, and how fast each peer answers."""

import random
from collections.abc import Iterator

import pytest

from mys3d.runtime import meters
from mys3d.runtime.meters import SERIES_MAX, Counter, Gauge, Histogram, Pace, Traffic, traffic


@pytest.fixture(autouse=True)
def declared(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """What a test declares is forgotten after it."""
    monkeypatch.setattr(meters, "METERS", {})
    yield


def test_a_counter_counts_each_combination_of_labels() -> None:
    requests = Counter("t_requests_total", "Requests.", "operation", "status")
    for operation, status in (("GetObject", "200"), ("GetObject", "404"), ("GetObject", "200")):
        requests.add(1, operation, status)
    assert requests.series == {("GetObject", "200"): 2, ("GetObject", "404"): 1}
    assert list(meters.METERS) == ["t_requests_total"]


def test_a_counter_without_labels_begins_with_zero_and_may_follow_another_count() -> None:
    found = Counter("t_found_total", "Found.")
    assert found.series == {(): 0}
    found.reach(7)
    found.reach(9)
    assert found.series == {(): 9}


def test_a_gauge_has_its_last_value() -> None:
    free = Gauge("t_free_bytes", "Free.", "directory")
    free.set(3, "/a")
    free.set(2, "/a")
    assert free.series == {("/a",): 2}


def test_a_histogram_counts_by_upper_bounds_and_sums_up() -> None:
    sizes = Histogram("t_bytes", "Sizes.", bounds=(1, 10))
    for size in (0, 1, 2, 10, 11):
        sizes.observe(size)
    assert sizes.series == {(): [2, 2, 1, 24]}


def test_a_label_with_too_many_values_fills_no_memory() -> None:
    counted, seen = Counter("t_total", "Counted.", "key"), Histogram("t_seconds", "Seen.", "key")
    for number in range(SERIES_MAX + 5):
        counted.add(1, str(number))
        seen.observe(1, str(number))
    assert (len(counted.series), counted.series["other",]) == (SERIES_MAX + 1, 5)
    assert (len(seen.series), sum(seen.series["other",][:-1])) == (SERIES_MAX + 1, 5)


def test_a_metric_is_declared_once_and_used_with_its_labels() -> None:
    counted = Counter("t_total", "Counted.", "key")
    for mistake in (
        lambda: Gauge("t_total", "Again."),
        lambda: Counter("t_count", "No total."),
        lambda: counted.add(1),
        lambda: counted.add(1, "a", "b"),
    ):
        with pytest.raises(AssertionError):
            mistake()


def test_a_peer_that_never_answered_has_no_pace() -> None:
    assert Pace().percentile_seconds("n1") is None


def test_the_percentile_settles_where_one_push_in_twenty_is_slower() -> None:
    pace, chance = Pace(), random.Random(7)
    for _ in range(20_000):
        pace.answered("n1", chance.uniform(0.0, 1.0))
    percentile = pace.percentile_seconds("n1")
    assert percentile is not None
    assert 0.85 < percentile < 1.15


def test_misses_are_counted_in_a_row() -> None:
    pace = Pace()
    assert [pace.missed("n1"), pace.missed("n1")] == [1, 2]
    pace.answered("n1", 0.001)
    assert (pace.misses("n1"), pace.missed("n1")) == (0, 1)


def test_one_peers_pace_is_not_anothers() -> None:
    pace = Pace()
    pace.answered("n1", 1.0)
    assert pace.percentile_seconds("n2") is None


def test_a_peer_is_full_from_its_own_word_to_its_own_word() -> None:
    pace = Pace()
    pace.refused("a")
    assert (pace.doubted(), pace.is_full("a")) == (("a",), False)
    pace.reported("a", False)
    pace.refused("a")
    assert pace.is_full("a")
    pace.reported("a", True)
    assert (pace.doubted(), pace.is_full("a")) == ((), False)
    pace.reported("b", True)
    assert pace.doubted() == ()


def test_the_traffic_of_a_node_is_read_from_its_metrics() -> None:
    assert traffic() == Traffic()
    requests = Counter("mys3d_s3_requests_total", "Requests.", "operation", "status")
    for status in ("200", "200", "404"):
        requests.add(1, "GetObject", status)
    Counter("mys3d_s3_sent_bytes_total", "Bytes.", "operation").add(5, "GetObject")
    Counter("mys3d_peers_sent_bytes_total", "Bytes.").add(7)
    assert traffic() == Traffic({"GetObject": {"200": 2, "404": 1}}, {}, {"GetObject": 5}, 0, 7)
