"""Delays grow from the first to the longest."""

from mys3d.runtime.backoff import backoff_delay, next_delay

DELAYS = [0.05, 0.1, 0.2, 0.4, 0.5, 0.5]


def test_the_delay_doubles_up_to_the_longest() -> None:
    assert [backoff_delay(attempt, 0.05, 0.5) for attempt in range(6)] == DELAYS


def test_the_last_delay_gives_the_same_sequence_as_the_count() -> None:
    assert [next_delay(previous, 0.05, 0.5) for previous in (0, *DELAYS[:-1])] == DELAYS


def test_endless_failures_do_not_overflow() -> None:
    assert backoff_delay(10**9, 0.005, 3600.0) == backoff_delay(10**9, 2.0, 3600.0, factor=4) == 3600


def test_the_longest_delay_also_limits_the_first() -> None:
    assert backoff_delay(0, 5, 1) == next_delay(0, 5, 1) == 1
