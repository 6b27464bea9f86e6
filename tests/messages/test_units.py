"""Numbers as a person reads them."""

import pytest

from mys3d.messages.units import parse_span, size, span


@pytest.mark.parametrize(
    ("count", "text"),
    [(0, "0 B"), (999, "999 B"), (1500, "1.5 KB"), (123_456_789, "123 MB"), (1_800_000_000_000, "1.8 TB")],
)
def test_sizes_have_two_or_three_digits_and_a_unit(count: int, text: str) -> None:
    assert size(count) == text


@pytest.mark.parametrize(
    ("seconds", "text"), [(-5, "0 s"), (59, "59 s"), (60, "1 min"), (7200, "2 h"), (14 * 86400, "14 d")]
)
def test_a_time_has_one_unit(seconds: float, text: str) -> None:
    assert span(seconds) == text


def test_a_time_is_typed_with_its_unit() -> None:
    assert [parse_span(text) for text in ("90m", "24h", "7D")] == [5400, 86400, 7 * 86400]
    for text in ("", "5", "0h", "-1d", "1w"):
        with pytest.raises(ValueError, match="such as 90m, 24h or 7d"):
            parse_span(text)
