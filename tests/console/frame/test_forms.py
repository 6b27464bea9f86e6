"""Sizes and numbers as people type them, and confirmations."""

from typing import Any

import pytest

from mys3d.console.frame.forms import Question, exact_size, parse_size, parse_whole
from mys3d.console.frame.visit import Visit


@pytest.mark.parametrize(
    ("text", "count"),
    [
        ("1,5 GB", 1_500_000_000),
        (" 1.5GB ", 1_500_000_000),
        ("1,5\N{NO-BREAK SPACE}Go", 1_500_000_000),
        ("2 TiB", 2 * 2**40),
        ("1 500 mo", 1_500_000_000),
        ("10g", 10**10),
        ("1 K", 1000),
        ("12 bytes", 12),
        ("12 octets", 12),
    ],
)
def test_a_size_is_read_in_both_languages(text: str, count: int) -> None:
    assert parse_size(text) == count


@pytest.mark.parametrize("text", ["500", "0 GB", "-1 GB", "1,500 GB", "1.2.3 GB", "GB", "5 apples", "9" * 400 + " GB"])
def test_a_size_without_a_unit_or_with_two_meanings_is_refused(text: str) -> None:
    with pytest.raises(ValueError, match="not a size"):
        parse_size(text)


@pytest.mark.parametrize("count", [1, 999, 1024, 1_500_000_000, 2**30, 1_234_567_891, 5 * 10**15])
def test_a_size_in_a_field_is_saved_unchanged(count: int) -> None:
    assert parse_size(exact_size(count)) == count


def test_a_whole_number_may_have_separators() -> None:
    assert [parse_whole(text) for text in ("10000", "10,000", "10 000")] == [10_000] * 3
    for text in ("1,5", "1.5", "-1", "", "²"):
        with pytest.raises(ValueError, match="whole"):
            parse_whole(text)


@pytest.mark.parametrize(
    ("confirmed", "name", "is_asked"),
    [
        ("", "", True),
        ("yes", "", False),
        ("yes", "photos", True),
        ("photo", "photos", True),
        ("photos", "photos", False),
    ],
)
def test_a_change_waits_for_its_confirmation(confirmed: str, name: str, is_asked: bool) -> None:
    nothing: Any = None
    visit = Visit(nothing, None, {"confirmed": confirmed}, list, "", "http", "", "en", "", "", is_part=False)
    assert visit.is_confirmed(name) is not is_asked
    if is_asked:
        with pytest.raises(Question):
            visit.confirm("Delete?", "This deletes 3 objects.", button="Delete", name=name)
