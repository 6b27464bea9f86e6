"""Durations as people type them."""

import pytest

from mys3d.console.frame.durations import exact_duration, parse_duration


def test_a_duration_needs_a_unit_and_is_written_as_it_is_read() -> None:
    typed = {"250 ms": 250, "1,5 H": 5_400_000, "1h 30 minutes": 5_400_000, "2 jours": 172_800_000, " 0 ": 0}
    assert {text: parse_duration(text) for text in typed} == typed
    for text in ("", "30", "-1 s", "1,500 s", "5 apples", "s", "9" * 400 + " s"):
        with pytest.raises(ValueError, match="not a duration"):
            parse_duration(text)
    for count in (0, 1, 1500, 60_000, 90_000, 86_400_000):
        assert parse_duration(exact_duration(count)) == parse_duration(exact_duration(count, "fr")) == count
