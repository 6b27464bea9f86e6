"""A running store as a source, in memory. Other makers' stores: tests/outside/test_import_source.py."""

import pytest

import tests.importer.stores
import tests.sites
from mys3d.admin import calls
from mys3d.admin.buckets import usage
from mys3d.errors import Unavailable
from mys3d.importer.source import Identified, Unreadable, Unusable
from mys3d.ports import HttpAnswer
from tests.importer.stores import bytes_of, listed, source_of, when
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store


async def test_everything_is_read_with_get_and_head_alone(store, autojump_clock):
    await store.put("a", b"one", {"x-amz-tagging": "t=1"})
    await store.put_parts("b", b"12", b"3", b"456")
    await store("DELETE", "/a")
    store.received.clear()
    source = await source_of(store)
    assert await source.bucket_names() == ["photos"]
    assert (await source.bucket("photos")).created_at == store.bucket.created_at // 1000 * 1000
    assert await source.iam() is None
    versions = [version for history in await listed(source) for version in history.versions if not version.is_marker]
    downloads = [await source.open("photos", version) for version in versions]
    assert [await bytes_of(each, 0, 9) for each in downloads] == [b"one", b"123456"]
    assert [await source.details("photos", version) for version in versions] == [each.details for each in downloads]
    assert {request.method for request in store.received} == {"GET", "HEAD"}


async def test_a_key_that_may_not_list_buckets_still_reads_one(store, autojump_clock):
    store.instead = when("store/?", refusal(403, "AccessDenied"))
    source = await source_of(store)
    with pytest.raises(Unusable, match="s3:ListAllMyBuckets"):
        await source.bucket_names()
    assert (await source.bucket("photos")).created_at is None
    with pytest.raises(Unreadable, match="does not have this bucket"):
        await source.bucket("missing")


async def test_buckets_are_listed_page_by_page_and_an_endless_list_is_refused(store, autojump_clock):
    def page(name, token):
        buckets = f"<Buckets><Bucket><Name>{name}</Name></Bucket></Buckets>"
        text = (
            f"<ListAllMyBucketsResult>{buckets}<ContinuationToken>{token}</ContinuationToken></ListAllMyBucketsResult>"
        )
        return HttpAnswer(200, {}, text.encode())

    source = await source_of(store)
    store.instead = lambda request: page("a", "") if "token=next" in request.url else page("b", "next")
    assert await source.bucket_names() == ["a", "b"]
    store.instead = lambda request: page("b", "next")
    with pytest.raises(Unusable, match="does not end"):
        await source.bucket_names()


async def test_a_store_is_asked_for_its_id_again_and_without_one_for_the_dates_of_its_buckets(store, autojump_clock):
    source = await source_of(store)
    assert await source.identify() == Identified("http://store", {"photos": store.bucket.created_at // 1000 * 1000})
    store.instead = when("minio/admin/v3/info", HttpAnswer(200, {}, b'{"deploymentID": "another"}'))
    assert await source.identify() == Identified("another")
    assert await (await source_of(store, "AmazonS3")).identify() == Identified("http://store")


async def test_an_object_that_is_throttled_is_not_unreadable(store, autojump_clock):
    await store.put("a", b"one")
    source = await source_of(store)
    ((version,),) = (history.versions for history in await listed(source))
    store.instead = when("photos/a", refusal(503, "SlowDown"))
    with pytest.raises(Unavailable, match="SlowDown"):
        await source.details("photos", version)


async def test_another_mys3d_tells_whether_a_bucket_drops_leading_slashes(store, autojump_clock):
    source = await source_of(store, "mys3d")
    assert not (await source.bucket("photos")).drops_leading_slash
    await usage.set_leading_slash(store.client.services.ports, calls.SetLeadingSlash("photos", True))
    assert (await source.bucket("photos")).drops_leading_slash
