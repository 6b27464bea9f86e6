"""Objects and folders are copied, moved and renamed, and nothing is replaced or lost on the way."""

from typing import Any
from urllib.parse import quote

import pytest

from mys3d import limits
from mys3d.admin.calls import CreateSnapshot, SetLeadingSlash
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.described import describe
from mys3d.console.objects.named import Named
from tests.console.objects.test_batches import fields, finish, keys, put, sign_in_without
from tests.console.objects.test_object_page import VERSIONS
from tests.operations.test_encryption import AES

MOVE = {"bucket": "pictures", "to_bucket": "pictures", "moves": "on"}


async def contents(visitor: Visitor, bucket: str = "pictures") -> dict[str, str]:
    """The bytes of each object, which are the key that it began with."""
    return {key: (await visitor.s3("GET", bucket, key)).body.decode() for key in await keys(visitor, bucket)}


async def test_an_object_gets_another_name_and_replaces_none(root: Any, visitor: Visitor) -> None:
    await put(visitor, "a+b ü%2F", "taken", "pictures/x", "x")
    form = fields((await root.post("rename-form", bucket="pictures", row=f"/1/{quote('a+b ü%2F')}")).html)
    for name, words in (("taken", "already exists"), (" / ", "Enter a new name"), ("x" * 1025, "too long")):
        refused = await root.post("rename-selected", name=name, **form)
        assert (refused.field, words in refused.text) == ("name", True), refused.text
    assert (await root.post("rename-selected", name="new", **form)).text == "Renamed to new."
    opened = await root.post("rename-selected", bucket="pictures", row="/1/pictures/x", name="y", opens="on")
    assert opened.to == "object?bucket=pictures&key=pictures%2Fy"
    assert await contents(visitor) == {"new": "a+b ü%2F", "taken": "taken", "pictures/y": "pictures/x", "x": "x"}


async def test_a_folder_is_renamed_in_parts_and_says_what_is_in_the_way(
    root: Any, visitor: Visitor, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "moves_at_once_max", 2)
    await put(visitor, "a/", "a/1", "a/2", "a/3 +\x01", "a/sub/4", "b/2", "ab")
    done = await finish(root, await root.post("rename-selected", bucket="pictures", folder="a/", name="b"))
    assert "Renamed 4 objects. 1 was skipped:" in done.text
    assert "2: An object with this name already exists." in done.text
    moved = {"b/": "a/", "b/1": "a/1", "b/3 +\x01": "a/3 +\x01", "b/sub/4": "a/sub/4"}
    assert await contents(visitor) == {"a/2": "a/2", "b/2": "b/2", "ab": "ab"} | moved


async def test_a_move_to_another_bucket_replaces_only_after_a_question(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "letters")
    await put(visitor, "in/taken", bucket="letters")
    await put(visitor, "a/taken", "a/sub/1")
    await visitor.s3("PUT", "pictures", "a/sub/2", headers={**AES, "x-amz-tagging": "a=1"}, body=b"2")
    asked = await root.post("copy-form", bucket="pictures", prefix="a/", row="/7/a/taken", folder="a/sub/", moves="on")
    assert "Destination bucket letters" in asked.text
    form = fields(asked.html) | {"to_bucket": "letters", "to": "/in"}
    assert "Moved 2 objects. 1 was skipped" in (await finish(root, await root.post("copy-selected", **form))).text
    assert await contents(visitor, "letters") == {"in/sub/1": "a/sub/1", "in/sub/2": "2", "in/taken": "in/taken"}
    moved = await describe(visitor, Named("letters", "in/sub/2"))
    assert (bool(moved.encryption), moved.tags_count, await keys(visitor)) == (True, 1, ["a/taken"])
    question = await root.post("copy-selected", replaces="on", **form)
    assert question.is_question
    assert "replaced permanently. 1 object (7 bytes) is written to letters/in/." in question.text
    await finish(root, await root.post("copy-selected", replaces="on", confirmed="yes", **form))
    assert ((await contents(visitor, "letters"))["in/taken"], await keys(visitor)) == ("a/taken", [])


async def test_nothing_is_moved_twice_or_into_itself(root: Any, visitor: Visitor) -> None:
    await put(visitor, "a/", "a/a/b/1", "a/a/2", "a/b/3")
    selection = {"prefix": "a/", "folder": ["a/a/", "a/b/"], "row": "/2/a/"}
    for to in ("a/b/c", "a"):
        assert (await root.post("copy-selected", to=to, **MOVE, **selection)).field == "to"
    done = await finish(root, await root.post("copy-selected", to="", **MOVE, **selection))
    assert "Moved 2 objects. 2 were skipped" in done.text
    assert await contents(visitor) == {"a/": "a/", "a/a/b/1": "a/a/b/1", "a/2": "a/a/2", "b/3": "a/b/3"}


@pytest.mark.slow
async def test_a_folder_keeps_its_older_versions_where_versions_are_kept(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    await put(visitor, "a/1", "a/1")
    await root.post("copy-selected", folder="a/", to="b", **MOVE)
    assert await contents(visitor) == {"b/a/1": "a/1"}
    found = (await visitor.s3("GET", "pictures", query={"versions": "", "prefix": "a/"})).tree
    assert (len(found["Version"]), len(found["DeleteMarker"])) == (2, 1)


@pytest.mark.slow
async def test_objects_are_copied_out_of_a_snapshot(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    await put(visitor, "a/1", "a/large")
    snapshot = (await visitor.ask(CreateSnapshot("pictures", "monday"))).read_as
    await visitor.s3("DELETE", "pictures", "a/1")
    monkeypatch.setattr(limits, "put_bytes_max", 5)
    form = fields((await root.post("copy-form", bucket=snapshot, folder="a/")).html)
    done = await root.post("copy-selected", to_bucket="pictures", to="old", **form)
    assert "a/large: It is larger than 5 GiB." in done.text
    assert await contents(visitor) == {"a/large": "a/large", "old/a/1": "a/1"}


@pytest.mark.slow
async def test_a_source_that_may_not_be_deleted_stays_and_is_named(stranger: Any, visitor: Visitor) -> None:
    await put(visitor, "a")
    await sign_in_without(stranger, visitor, "s3:DeleteObject")
    await visitor.s3("PUT", "letters")
    policy = (await visitor.s3("GET", "pictures", query={"policy": ""})).body
    await visitor.s3("PUT", "letters", query={"policy": ""}, body=policy.replace(b"pictures", b"letters"))
    done = await stranger.post("copy-selected", row="/1/a", to="", **MOVE | {"to_bucket": "letters"})
    assert "a: It was copied, but not deleted here. You do not have permission" in done.text
    assert await keys(visitor) == await keys(visitor, "letters") == ["a"]


@pytest.mark.slow
async def test_a_chosen_destination_keeps_its_spaces_and_slashes(root: Any, visitor: Visitor) -> None:
    await put(visitor, "x", "a/x")
    for to in (" a/", "a//"):
        form = {"bucket": "pictures", "to_bucket": "pictures", "row": "/1/x", "replaces": "on", "confirmed": "yes"}
        await root.post("copy-selected", to=to, **form)
    assert await contents(visitor) == {" a/x": "x", "a//x": "x", "a/x": "a/x", "x": "x"}


@pytest.mark.slow
async def test_a_public_destination_is_named_before_private_objects_go_there(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "site")
    await put(visitor, "x", "draft/www/y", "pub/www/z")
    await root.post("publish-bucket", name="site", confirmed="yes")
    await root.post("publish-bucket", name="pictures", folder="pub/www", confirmed="yes")
    for address, form in (
        ("copy-selected", MOVE | {"row": "/1/x", "to_bucket": "site", "to": ""}),
        ("copy-selected", MOVE | {"row": "/1/x", "to": "pub/www", "replaces": "on"}),
        ("rename-selected", {"bucket": "pictures", "folder": "draft/", "name": "pub"}),
    ):
        asked = await root.post(address, **form)
        assert (asked.is_question, "The destination is public" in asked.text) == (True, True)
        assert ("replaced permanently" in asked.text) == ("replaces" in form)
    assert await keys(visitor) == ["draft/www/y", "pub/www/z", "x"]
    for form in (
        {"row": "/1/x", "to": "pub"},
        {"row": "/1/pub/www/z", "to_bucket": "site", "to": ""},
        {"row": "/1/pub/x", "to_bucket": "site", "to": "", "confirmed": "yes"},
    ):
        assert "Moved 1 object." in (await root.post("copy-selected", **MOVE | form)).text


@pytest.mark.slow
async def test_a_rename_says_what_becomes_public_and_what_stays_so(root: Any, visitor: Visitor) -> None:
    await put(visitor, "secret", "site/a")
    await root.post("publish-bucket", name="pictures", folder="site", confirmed="yes")
    form = {"bucket": "pictures", "row": "/6/secret", "name": "site/secret"}
    assert (await root.post("rename-selected", **form)).is_question
    assert await keys(visitor) == ["secret", "site/a"]
    assert (await root.post("rename-selected", confirmed="yes", **form)).text == "Renamed to site/secret."
    for address in ("rename-form", "copy-form"):
        dialog = await root.post(address, bucket="pictures", folder="site/", moves="on")
        assert "it stays with the name site/." in dialog.text
        assert 'href="bucket-access?name=pictures"' in dialog.html
    assert "stays with" not in (await root.post("copy-form", bucket="pictures", folder="site/")).text
    done = await finish(root, await root.post("rename-selected", bucket="pictures", folder="site/", name="web"))
    assert "Renamed to web." in done.text


async def test_a_bucket_that_drops_slashes_does_not_merge_two_objects(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "letters")
    await visitor.ask(SetLeadingSlash("letters", drop=True))
    await put(visitor, "in//a", "in/a")
    form = MOVE | {"to_bucket": "letters", "to": "", "replaces": "on", "confirmed": "yes"}
    done = await finish(root, await root.post("copy-selected", prefix="in/", folder="in//", row="/4/in/a", **form))
    assert (await contents(visitor), await contents(visitor, "letters")) == ({"in//a": "in//a"}, {"a": "in/a"})
    assert "Its new name begins with a slash, which the destination bucket drops." in done.text
