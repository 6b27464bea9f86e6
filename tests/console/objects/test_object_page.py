"""The page of one object."""

import re
from html import unescape
from typing import Any

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.visitor import Visitor

VERSIONS = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


async def test_it_shows_what_s3_says_of_an_object(root: Any, visitor: Visitor) -> None:
    headers = {"content-type": "text/plain", "x-amz-meta-by": "<i>ann</i>", "x-amz-tagging": "sort=sea"}
    await visitor.s3("PUT", "pictures", "a/b.txt", headers=headers, body=b"hello")
    page = await root.get("object?bucket=pictures&key=a/b.txt")
    for words in ("5 bytes", "text/plain", "by <i>ann</i>", "sort: sea", "CRC64NVME"):
        assert words in page.text
    assert "<i>ann" not in page.html


async def test_a_key_with_a_dropped_slash_shows_the_stored_object(root: Any, visitor: Visitor) -> None:
    await visitor.ask(calls.SetLeadingSlash("pictures", drop=True))
    await visitor.s3("PUT", "pictures", "/a/b.txt", body=b"hello")
    sent, stored = [(await root.get(f"object?bucket=pictures&key={key}")).text for key in ("/a/b.txt", "a/b.txt")]
    assert "5 bytes" in sent
    assert sent == stored


async def test_a_download_comes_from_the_s3_port(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a/b c.txt", body=b"hello")
    to = (await root.get("download?bucket=pictures&key=a/b c.txt")).to
    assert to.startswith("http://console.test:9000/pictures/a/b%20c.txt?")
    assert "response-content-disposition=attachment%3B%20filename%2A%3DUTF-8%27%27b%2520c.txt" in to


async def test_an_object_that_never_was_is_not_found(root: Any, visitor: Visitor) -> None:
    assert (await root.get("object?bucket=pictures&key=a")).status == 404


async def test_a_deleted_object_shows_its_versions(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    await visitor.s3("PUT", "pictures", "a", body=b"1")
    await visitor.s3("PUT", "pictures", "ab", body=b"1")
    await visitor.s3("DELETE", "pictures", "a")
    page = await root.get("object?bucket=pictures&key=a")
    assert "This object was deleted" in page.text
    assert page.text.count("Delete marker") == 1
    (version,) = re.findall(r'href="(object\?[^"]*version=[^"]*)"', page.html)
    page = await root.get(unescape(version))
    assert "This is one version of the object." in page.text


async def test_more_versions_than_fit_a_page_are_one_click_away(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "console_versions_max", 2)
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    for key in ("a", "a", "ab"):
        await visitor.s3("PUT", "pictures", key, body=b"1")
    assert "Show all versions" not in (await root.get("object?bucket=pictures&key=a")).text
    await visitor.s3("PUT", "pictures", "a", body=b"1")
    assert "Show all versions" in (await root.get("object?bucket=pictures&key=a")).text
