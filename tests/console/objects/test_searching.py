"""Searching names."""

import re
from html import unescape
from typing import Any

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.searching import search


async def test_names_are_found_below_a_prefix_in_any_case(root: Any, visitor: Visitor) -> None:
    for key in ("a/Sea.png", "a/b/ÜBERSEA <1>.png", "a/lake.png", "sea.png"):
        await visitor.s3("PUT", "pictures", key, body=b"1")
    page = await root.get("search?bucket=pictures&prefix=a/&text=sea")
    assert re.findall(r'<a class="object".*?<bdi class="key">(.*?)</bdi>', page.html) == [
        "Sea.png",
        "b/ÜBERSEA &lt;1&gt;.png",
    ]
    assert "Searched the names of 3 objects." in page.text


async def test_a_long_search_says_how_far_it_looked_and_goes_on(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    for number in range(7):
        await visitor.s3("PUT", "pictures", f"{number}", body=b"1")
    monkeypatch.setattr(limits, "list_keys_max", 2)
    monkeypatch.setattr(limits, "console_search_pages", 2)
    found = await search(visitor, "pictures", "", "6", "")
    assert (found.rows, found.looked_count, found.after) == ([], 4, "3")
    page = await root.get("search?bucket=pictures&text=6")
    assert "Searched the names of 4 objects. Search further" in page.text
    (more,) = re.findall(r'hx-get="([^"]*)"', page.html)
    page = await root.get(unescape(more), **{"hx-request": "true"})
    assert "Searched the names of 7 objects." in page.text
    assert ">6</bdi>" in page.html
