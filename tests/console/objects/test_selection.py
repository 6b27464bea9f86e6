"""Selections in forms, and walks through them."""

from typing import Any

import pytest

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.listing import Row
from mys3d.console.objects.selection import Counted, Selection, Walk, count, row_of, value_of
from tests.console.objects.test_batches import put


@pytest.mark.parametrize(
    "row", [Row("a/ b\r\n%2F+ü", 5), Row("a", version="null"), Row("/", version="v", is_marker=True)]
)
def test_a_row_survives_a_form(row: Row) -> None:
    assert (row_of(value_of(row)), value_of(row).isprintable()) == (row, True)


async def test_walking_and_counting_are_bounded(root: Any, visitor: Visitor, monkeypatch: pytest.MonkeyPatch) -> None:
    await put(visitor, "a/1", "a/2", "a/3", "ab", "b/1")
    selection = Selection("pictures", "", (Row("ab", 2),), ("a/", "b/"))
    walk, parts = Walk(selection), []
    while not walk.is_over:
        parts.append([row.key for row in await walk.take(visitor, 9, bytes_max=4)])
    assert parts == [["ab"], ["a/1", "a/2"], ["a/3"], ["b/1"]]
    assert await count(visitor, selection) == Counted(5, 14, is_all=True)
    monkeypatch.setattr(limits, "contents_call_seconds", -1.0)
    assert await count(visitor, selection) == Counted(4, 11, is_all=False)
    for form in ({}, {"row": ["/1/a"] * 1001}, {"folder": ""}, {"prefix": "b/", "folder": "a/"}, {"row": "a"}):
        assert (await root.post("delete-selected", bucket="pictures", **form)).status == 400
