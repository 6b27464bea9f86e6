"""Rows as pages show them."""

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.listing import objects, trail, versions


def test_a_trail_leads_through_all_folders() -> None:
    assert list(trail("a/b c/")) == [("a/", "a/"), ("b c/", "a/b c/")]
    assert list(trail("a//b")) == [("a/", "a/"), ("/", "a//")]
    assert list(trail("")) == []


def test_a_deep_prefix_has_a_bounded_trail() -> None:
    found = list(trail("a/" * 10_000))
    assert (len(found), "".join(name for name, _ in found)) == (limits.console_trail_folders_max, "a/" * 10_000)


async def test_a_row_has_its_key_and_size_whatever_the_key_holds(visitor: Visitor) -> None:
    key = "a=41_ %41+=\r\n<ü>\t "
    await visitor.s3("PUT", "pictures", key, body=b"12345")
    for listed in (await objects(visitor, "pictures", ""), await versions(visitor, "pictures", "")):
        assert [(row.key, row.size, len(row.etag)) for row in listed.rows] == [(key, 5, 32)]
