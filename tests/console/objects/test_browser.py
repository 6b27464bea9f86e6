"""Lists of objects."""

import json
import re
from html import unescape
from typing import Any
from urllib.parse import parse_qsl

import pytest

from mys3d import limits
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.browser import icon_of
from tests.console.objects.test_batches import put

STRANGE = "a b/<script>alert(1)</script>\r\n\x01&amp;+%2F ü?#.txt"
NAME = re.compile(r'<a class="(?:folder|object)".*?<bdi class="key">(.*?)</bdi>')


def links(answer: Any, page: str) -> list[str]:
    return [unescape(link) for link in re.findall(rf'href="({page}\?[^"]*)"', answer.html)]


async def names(root: Any, query: str = "") -> list[list[str]]:
    """Those of the first page, and of each click on "Load more"."""
    page, seen = await root.get(f"objects?bucket=pictures{query}"), []
    while True:
        seen.append(NAME.findall(page.html))
        more = re.search(r'hx-get="([^"]*)"', page.html)
        if more is None:
            return seen
        page = await root.get(unescape(more[1]), **{"hx-request": "true"})
        assert "<html" not in page.html


async def test_folders_come_first_and_objects_are_sorted_and_filtered(
    root: Any, visitor: Visitor, jumping_clock: Any
) -> None:
    for key, size in (("b.txt", 1), ("z/", 0), ("z/1", 1), ("a/1", 1), ("C.png", 3), ("a.zip", 2)):
        jumping_clock.jump(1)
        await visitor.s3("PUT", "pictures", key, body=bytes(size))
    assert await names(root) == [["a/", "z/", "a.zip", "b.txt", "C.png"]]
    assert await names(root, "&sort=-name") == [["z/", "a/", "C.png", "b.txt", "a.zip"]]
    assert await names(root, "&sort=-size") == [["a/", "z/", "C.png", "a.zip", "b.txt"]]
    assert await names(root, "&sort=date") == [["a/", "z/", "b.txt", "C.png", "a.zip"]]
    assert await names(root, "&filter=Z") == [["z/", "a.zip"]]
    assert await names(root, "&prefix=z/") == [["1"]]
    assert "2 folders · 3 objects · 6 bytes" in (await root.get("objects?bucket=pictures")).text
    assert [icon_of(key) for key in ("a.JPG", "a.tar.gz", "zip")] == ["file-image", "file-archive", "file"]


async def test_a_name_is_text_whatever_it_holds(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", STRANGE, body=b"1")
    page = await root.get("objects?bucket=pictures&prefix=a%20b%2F%3Cscript%3Ealert(1)%3C%2F")
    assert "<script>alert" not in page.html
    (link,) = links(page, "object")
    assert dict(parse_qsl(link.partition("?")[2]))["key"] == STRANGE


async def test_a_large_folder_is_sorted_in_windows_and_says_so(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "console_rows", 3)
    monkeypatch.setattr(limits, "list_keys_max", 2)
    monkeypatch.setattr(limits, "console_sorted_pages", 2)
    await put(visitor, "1", "2", "3", "4/x", "4/y", "5", "6/x", "65")
    assert await names(root) == [["4/", "1", "2"], ["3"], ["6/", "5", "65"]]
    page = await root.get("objects?bucket=pictures")
    assert "There are more than 4 entries here." in page.text
    assert await names(root, "&filter=6") == [["6/", "65"]]
    assert "names that begin with “5”" in (await root.get("objects?bucket=pictures&filter=5")).text
    await visitor.s3("DELETE", "pictures", "1")
    assert NAME.findall((await root.get(links(page, "objects")[-1])).html) == ["3", "5"], "no row is passed over"


async def test_deleted_objects_are_shown_when_asked_for(root: Any, visitor: Visitor) -> None:
    assert "Show versions" not in (await root.get("objects?bucket=pictures")).text
    body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=body)
    await visitor.s3("PUT", "pictures", "gone", body=b"1")
    await visitor.s3("DELETE", "pictures", "gone")
    page = await root.get("objects?bucket=pictures")
    assert "No current objects Drop files" in page.text
    page = await root.get("objects?bucket=pictures&deleted=on")
    assert "gone Delete marker" in page.text
    assert "gone Earlier version" in page.text


async def test_a_bucket_that_is_not_there_says_so(root: Any) -> None:
    assert (await root.get("objects?bucket=nothing")).status == 404
    assert (await root.get("objects")).status == 400


async def test_who_may_only_write_objects_may_upload_at_the_top_of_a_bucket(stranger: Any, visitor: Visitor) -> None:
    policy = {
        "Version": "2012-10-17",
        "Statement": [
            {"Effect": "Allow", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::pictures"},
            {"Effect": "Allow", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::pictures/*"},
        ],
    }
    await visitor.s3("PUT", "pictures", query={"policy": ""}, body=json.dumps(policy).encode())
    await visitor.s3("PUT", "pictures", "a", body=b"1")
    services = stranger.parts.services
    await create_user(services.ports, CreateUser("ann"))
    made: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await stranger.sign_in(made.access_key, made.secret_key)
    page = await stranger.get("objects?bucket=pictures")
    assert set(re.findall(r'data-missing="You need the permission ([^"]*)\."', page.html)) == {"s3:DeleteObject"}


@pytest.mark.slow
async def test_public_folders_are_marked_and_changed_from_the_list(root: Any, visitor: Any) -> None:
    for key in ("a/ b /", "a/ b /c/", "a/ b /c/d", "e/f"):
        await visitor.s3("PUT", "pictures", key)
    form = {"name": "pictures", "folder": "a/%20b%20/", "prefix": "a/", "back": "objects"}
    assert "holds 1 object now" in (await root.post("publish-bucket", **form)).text
    assert (await root.post("publish-bucket", confirmed="yes", **form)).to == "objects?bucket=pictures&prefix=a%2F"
    start = "objects?bucket=pictures&prefix="
    for prefix, words in (
        ("", "a/ Partly public e/"),
        ("a/", "b / Public"),
        ("a/%20b%20/", "This folder is public."),
        ("a/%20b%20/c/", "inside a public folder"),
    ):
        assert words in (await root.get(start + prefix)).text
    assert "wildcard" in (await root.post("publish-bucket", **form | {"folder": "%2A/"})).text
    await root.post("close-folder", **form)
    assert "Partly public" not in (await root.get(start)).text


@pytest.mark.slow
async def test_a_versioned_bucket_says_where_deleted_objects_are(root: Any, visitor: Any) -> None:
    await root.post("set-trash", name="pictures", days="7")
    for address in ("set-versioning", "set-object-lock", "replication-versioning"):
        assert "instead of going to the trash" in (await root.post(address, name="pictures", status="Enabled")).text
    await root.post("set-versioning", name="pictures", status="Enabled", confirmed="yes")
    assert "This bucket is empty" in (await root.get("objects?bucket=pictures")).text
    await visitor.s3("PUT", "pictures", "a/b")
    assert "Delete a/?" in (await root.post("delete-selected", bucket="pictures", folder="a/")).text
    assert "Show deleted objects" in (await root.post("delete-selected", bucket="pictures", row="/0/a/b")).text
    for address in ("objects?bucket=pictures", "trash?name=pictures"):
        text = (await root.get(address)).text
        assert "Show deleted objects" in text
        assert "This bucket is empty" not in text
