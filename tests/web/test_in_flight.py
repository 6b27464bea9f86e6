"""Since when requests have been running."""

import time

from mys3d.web import in_flight


def test_the_oldest_running_request_counts() -> None:
    first, second = object(), object()
    in_flight.begin(first)
    between = time.monotonic()
    in_flight.begin(second)
    after = time.monotonic()
    assert in_flight.ended_before() <= between
    in_flight.end(first)
    in_flight.end(first)
    assert between <= in_flight.ended_before() <= after
    in_flight.end(second)
    assert in_flight.ended_before() >= after
