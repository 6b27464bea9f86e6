"""Searching objects in the console."""

import re
from html import unescape
from typing import Any

from mys3d import limits
from mys3d.console.frame.visitor import Visitor


def names_in(page: Any) -> list[str]:
    return re.findall(r'<a class="object".*?<bdi class="key">(.*?)</bdi>', page.html)


async def finished(root: Any, address: str) -> tuple[Any, int]:
    """The last page of a scan, whose forms are sent as the script sends them, and how many there were."""
    page, count, name = await root.get(address), 1, address.partition("?")[0]
    while 'id="scanning"' in page.html:
        assert "The results are not complete" in page.text
        page, count = await root.post(name, **form_of(page)), count + 1
    assert page.status == 200, page.text
    return page, count


def form_of(page: Any) -> dict[str, str]:
    form = page.html.partition('id="scanning"')[2].partition("</form>")[0]
    return {name: unescape(text) for name, text in re.findall(r'"hidden" name="(.*?)" value="(.*?)"', form, re.S)}


async def test_names_are_found_below_a_prefix_in_any_case(root: Any, visitor: Visitor) -> None:
    for key in ("a/Sea.png", "a/b/ÜBERSEA <1>.png", "a/lake.png", "sea.png"):
        await visitor.s3("PUT", "pictures", key, body=b"1")
    page = await root.get("search?bucket=pictures&prefix=a/&text=sea")
    assert names_in(page) == ["Sea.png", "b/ÜBERSEA &lt;1&gt;.png"]
    assert "Searched 3 objects." in page.text
    assert names_in(await root.get("search?text=s*.PNG")) == ["pictures/a/Sea.png", "pictures/sea.png"]
    assert names_in(await root.get("search?text=%3C")) == ["pictures/a/b/ÜBERSEA &lt;1&gt;.png"]
    assert names_in(await root.get("search?bucket=pictures&prefix=a/&text=sea&shallow=on")) == ["Sea.png"]


async def test_each_filter_of_the_form_counts(root: Any, visitor: Visitor) -> None:
    described = {"content-type": "image/png", "x-amz-tagging": "a=1", "x-amz-meta-by": "ann"}
    await visitor.s3("PUT", "pictures", "full", headers=described, body=b"12345")
    await visitor.s3("PUT", "pictures", "empty")
    for query in ("min_size=5+bytes", "content_type=image/*", "tags=a%3D1", "metadata=by"):
        assert names_in(await root.get(f"search?bucket=pictures&{query}")) == ["full"]
    assert names_in(await root.get("search?bucket=pictures&max_size=0&before=2999-01-01")) == ["empty"]
    assert "Nothing found" in (await root.get("search?bucket=pictures&since=2999-01-01")).text
    for query, field in (("since=May", "since"), ("min_size=5", "min_size"), ("tags=%3D1", "tags")):
        page = await root.get(f"search?bucket=pictures&{query}")
        assert (page.status // 100, page.field) == (4, field)


async def test_a_long_search_is_sorted_as_a_whole(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    for number in range(7):
        await visitor.s3("PUT", "pictures", f"{number}", body=b"1" * (3 * number % 7))
    monkeypatch.setattr(limits, "search_call_seconds", 0)
    monkeypatch.setattr(limits, "console_rows", 3)
    page, count = await finished(root, "search?bucket=pictures&sort=-size")
    assert (names_in(page), count > 2) == (["2", "4", "6"], True)
    assert "Searched 7 objects. These are the first 3 results in this order." in page.text
    page, _ = await finished(root, "search?bucket=pictures")
    assert names_in(page) == ["0", "1", "2"]
    (further,) = re.findall(r'href="([^"]*)">Search further', page.html)
    assert names_in((await finished(root, unescape(further)))[0]) == ["3", "4", "5"]
    monkeypatch.setattr(limits, "console_carried_bytes_max", 200)
    assert names_in((await finished(root, "search?bucket=pictures&sort=-size"))[0]) == ["2"]


async def test_a_large_folder_is_sorted_by_a_search(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    for number in range(4):
        await visitor.s3("PUT", "pictures", f"{number}", body=b"1" * number)
    await visitor.s3("PUT", "pictures", "z/large", body=b"1" * 9)
    monkeypatch.setattr(limits, "list_keys_max", 1)
    page = await root.get("objects?bucket=pictures&sort=-size")
    assert names_in(page) == ["0", "1"], "a part of a folder is not passed off as its largest objects"
    (address,) = re.findall(r'href="([^"]*)" id="by-size"', page.html)
    assert names_in(await root.get(unescape(address))) == ["3", "2", "1", "0"]
