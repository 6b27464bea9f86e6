"""Deleting what was counted, a part at a time."""

import json
from typing import Any

import pytest

from mys3d import limits
from mys3d.console.frame import entry
from mys3d.console.objects.emptying import delete_targets, go_on
from mys3d.errors import S3Error
from mys3d.objects.bulk_delete import Progress
from mys3d.registry import queries

KEYS = ("a", "b/c", "b/ü&<\r", "b/\x01")
ENABLED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


@pytest.fixture
async def visitor(stranger: Any) -> Any:
    found = entry.visitor_of(stranger.parts, await entry.begin_as_root(stranger.parts), "", "http")
    assert found is not None
    for key in KEYS:
        await found.s3("PUT", "photos", key, body=b"x")
    return found


def counted(visitor: Any) -> Progress:
    return Progress(queries.applied(visitor.ports.registry.view())[0], 4)


async def emptied(visitor: Any, progress: Progress, prefix: str = "") -> Progress:
    await go_on(visitor, "photos", prefix, progress)
    return progress


async def keys_in(visitor: Any) -> list[str]:
    tree = (await visitor.s3("GET", "photos", query={"versions": "", "encoding-type": "url"})).tree
    return [each["Key"] for each in [*tree.get("Version", []), *tree.get("DeleteMarker", [])]]


async def test_all_that_was_counted_goes_and_what_came_later_stays(visitor: Any) -> None:
    await visitor.s3("POST", "photos", "upload", query={"uploads": ""})
    progress = counted(visitor)
    await visitor.s3("PUT", "photos", "later", body=b"y")
    await visitor.s3("PUT", "photos", "a", body=b"another a")
    found = await emptied(visitor, progress)
    assert (found.removed_count, found.kept_count, found.is_done) == (4, 0, True)
    assert await keys_in(visitor) == ["a", "later"]
    assert "Upload" not in (await visitor.s3("GET", "photos", query={"uploads": ""})).tree


@pytest.mark.parametrize("key", ["a", "b/\x01"], ids=["in-xml", "not-in-xml"])
@pytest.mark.parametrize(("body", "level"), [(b"newer", 3), (b"y", 3), (b"x", 4)], ids=["size", "etag", "same"])
async def test_an_object_that_is_replaced_just_before_its_deletion_stays(
    visitor: Any, monkeypatch: pytest.MonkeyPatch, key: str, body: bytes, level: int
) -> None:
    """All have one date, as after a clock was ahead."""
    monkeypatch.setattr("tests.consensus.memory.MemoryCluster.now", lambda _: 4_000_000_000_123)
    monkeypatch.setattr("mys3d.registry.members.lowest_level", lambda _: level)
    await visitor.s3("PUT", "photos", key, body=b"x")

    async def replace_first(*arguments: Any) -> Any:
        if any(target.key == key for target in arguments[2]):
            await visitor.s3("PUT", "photos", key, body=body)
        return await delete_targets(*arguments)

    monkeypatch.setattr("mys3d.console.objects.emptying.delete_targets", replace_first)
    found = await emptied(visitor, counted(visitor))
    assert (found.removed_count, len(await keys_in(visitor))) == (3, 1)


async def test_versions_and_markers_go_too(visitor: Any) -> None:
    await visitor.s3("PUT", "photos", query={"versioning": ""}, body=ENABLED)
    for key in KEYS:
        await visitor.s3("PUT", "photos", key, body=b"new")
    await visitor.s3("DELETE", "photos", "a")
    found = await emptied(visitor, counted(visitor))
    assert (found.removed_count, found.is_done) == (9, True)
    assert await keys_in(visitor) == []
    await visitor.s3("DELETE", "photos")


async def test_a_folder_is_emptied_alone_and_in_parts(visitor: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "contents_call_seconds", 0.0)
    monkeypatch.setattr(limits, "delete_keys_max", 2)
    progress, parts_count = counted(visitor), 0
    while not progress.is_done:
        progress, parts_count = await emptied(visitor, progress, "b/"), parts_count + 1
    assert parts_count > 3
    assert progress.removed_count == 3
    assert await keys_in(visitor) == ["a"]


async def test_what_a_policy_protects_stays_and_is_named(visitor: Any) -> None:
    protected = (
        '{"Version": "2012-10-17", "Statement": {"Effect": "Deny", "Principal": "*", "Action": "s3:DeleteObject",'
        ' "Resource": ["arn:aws:s3:::photos/a", "arn:aws:s3:::photos/b/\\u0001"]}}'
    )
    await visitor.s3("PUT", "photos", query={"policy": ""}, body=protected.encode())
    found = await emptied(visitor, counted(visitor))
    assert (found.removed_count, found.kept_count, found.is_done) == (2, 2, True)
    assert found.why.startswith("a: ")


async def test_without_the_bucket_it_says_so(visitor: Any) -> None:
    with pytest.raises(S3Error, match="NoSuchBucket"):
        await go_on(visitor, "nothing", "", counted(visitor))


async def test_a_page_of_later_uploads_does_not_hide_a_counted_one(visitor: Any, monkeypatch: Any) -> None:
    await visitor.s3("POST", "photos", "z", query={"uploads": ""})
    progress = counted(visitor)
    await visitor.s3("POST", "photos", "later", query={"uploads": ""})
    monkeypatch.setattr(limits, "delete_keys_max", 1)
    while not progress.is_done:
        await emptied(visitor, progress)
    uploads = (await visitor.s3("GET", "photos", query={"uploads": ""})).tree["Upload"]
    assert [each["Key"] for each in uploads] == ["later"]


@pytest.mark.parametrize("action", ["s3:ListBucketMultipartUploads", "s3:AbortMultipartUpload"])
async def test_aborting_an_upload_needs_the_permissions_of_s3(visitor: Any, action: str) -> None:
    upload = (await visitor.s3("POST", "photos", "u", query={"uploads": ""})).tree["UploadId"]
    resources = ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]
    deny = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": resources}
    await visitor.s3("PUT", "photos", query={"policy": ""}, body=json.dumps({"Statement": deny}).encode())
    with pytest.raises(S3Error, match="AccessDenied"):
        await emptied(visitor, counted(visitor))
    assert (await visitor.s3("GET", "photos", "u", query={"uploadId": upload})).tree["UploadId"] == upload
