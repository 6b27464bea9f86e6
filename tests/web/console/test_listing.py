"""Rows as pages show them."""

from mys3d import limits
from mys3d.web.console.listing import trail


def test_a_trail_leads_through_all_folders() -> None:
    assert list(trail("a/b c/")) == [("a/", "a/"), ("b c/", "a/b c/")]
    assert list(trail("a//b")) == [("a/", "a/"), ("/", "a//")]
    assert list(trail("")) == []


def test_a_deep_prefix_has_a_bounded_trail() -> None:
    found = list(trail("a/" * 10_000))
    assert (len(found), "".join(name for name, _ in found)) == (limits.console_trail_folders_max, "a/" * 10_000)
