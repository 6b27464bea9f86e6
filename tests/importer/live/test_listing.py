"""The histories of the keys in a bucket of a running store."""

from urllib.parse import quote

import pytest

import tests.importer.stores
import tests.sites
from mys3d import limits
from mys3d.importer.source import Unreadable
from mys3d.ports import HttpAnswer
from tests.importer.stores import listed, newest, source_of, when
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store


@pytest.fixture(autouse=True)
def short_pages(monkeypatch):
    monkeypatch.setattr(limits, "source_page_rows", 3)
    monkeypatch.setattr(limits, "source_key_page_rows", 2)


async def write(store, key, pattern):
    """Returns the ids, oldest first. `d` in the pattern is a delete marker."""
    path = f"/{quote(key)}"
    made = [await (store("DELETE", path) if sign == "d" else store("PUT", path, b"x")) for sign in pattern]
    return [each.headers["x-amz-version-id"] for each in made]


def ids(histories):
    return [(history.key, [version.id for version in history.versions]) for history in histories]


async def test_each_key_comes_once_with_its_versions_in_order_across_pages(store, autojump_clock):
    patterns = {"a": "vd", "a b+\x01": "vdvvdvd", "a/": "v", "a/../b": "vv", "a//b": "d", "é": "vdv"}
    expected = [(key, await write(store, key, pattern)) for key, pattern in patterns.items()]
    source = await source_of(store)
    assert ids(await listed(source)) == expected
    assert ids(await listed(source, after="a/")) == expected[3:]
    assert ids([await source.history("photos", key) for key in ("a", "a b+\x01", "a b")]) == [
        *expected[:2],
        ("a b", []),
    ]


async def test_a_key_with_too_many_versions_is_an_obstacle_and_the_listing_continues(
    store, autojump_clock, monkeypatch
):
    monkeypatch.setattr(limits, "source_versions_max", 4)
    await write(store, "a", "ddddddd")
    await write(store, "b", "d")
    first, second = await listed(await source_of(store))
    assert (first.versions, "versions" in first.obstacle, len(second.versions)) == ((), True, 1)


async def test_current_objects_are_listed_only_if_the_bucket_never_kept_versions(store, autojump_clock):
    await store.client("PUT", "/plain")
    for key in "abcd":
        await store.client("PUT", f"/plain/{key}", b"x")
    store.instead = when("versions=", refusal(501, "NotImplemented"))
    source = await source_of(store)
    assert ids(await listed(source, "plain")) == [(key, ["null"]) for key in "abcd"]
    await source.open("plain", await newest(source, "a", "plain"))
    assert "versionId" not in store.received[-1].url
    with pytest.raises(Unreadable, match="cannot list them"):
        await listed(source)
    store.instead = when("versions=", refusal(403, "AccessDenied"))
    with pytest.raises(Unreadable, match="s3:ListBucketVersions"):
        await listed(source)


async def test_a_listing_that_hides_a_key_or_does_not_advance_is_not_believed(store, autojump_clock):
    await write(store, "a", "v")
    source = await source_of(store)

    def empty(more):
        return HttpAnswer(200, {}, f"<ListVersionsResult>{more}</ListVersionsResult>".encode())

    store.instead = when("versions=", empty("<IsTruncated>false</IsTruncated>"))
    assert "does not list it" in (await source.history("photos", "a")).obstacle
    store.instead = when("versions=", empty("<IsTruncated>true</IsTruncated><NextKeyMarker>a</NextKeyMarker>"))
    with pytest.raises(Unreadable, match="does not advance"):
        await listed(source)
    store.instead = when("versions=", empty(""))
    with pytest.raises(Unreadable, match="not valid"):
        await listed(source)


async def test_an_empty_page_that_is_truncated_does_not_end_the_versions_of_a_key(store, autojump_clock):
    await write(store, "a", "vvv")
    empty = b"<ListVersionsResult><IsTruncated>true</IsTruncated></ListVersionsResult>"
    store.instead = when("version-id-marker=", HttpAnswer(200, {}, empty))
    history = await (await source_of(store)).history("photos", "a")
    assert (history.versions, bool(history.obstacle)) == ((), True)


@pytest.mark.parametrize(("server", "is_known"), [("MinIO", False), ("AmazonS3", True)])
async def test_a_refused_head_does_not_prove_absence_where_listings_hide_keys(store, autojump_clock, server, is_known):
    store.instead = when("/photos/a/b", HttpAnswer(403))
    history = await (await source_of(store, server)).history("photos", "a/b")
    assert (history.obstacle == "") == is_known


async def test_the_plan_says_that_minio_hides_keys(store, autojump_clock):
    assert await (await source_of(store)).notes() == []
    assert "neither copied nor compared" in (await (await source_of(store, "MinIO")).notes())[0]
