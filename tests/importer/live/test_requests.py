"""Requests to a source: what is never sent, where they go, and who is blamed for a failure."""

import pytest

import tests.importer.stores
import tests.sites
from mys3d.errors import Unavailable
from mys3d.importer.live.requests import ReadOnly, parse
from mys3d.importer.source import Unreadable
from mys3d.ports import HttpAnswer, HttpRequest, NoHttp
from tests.importer.stores import bytes_of, listed, newest, source_of, when
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store


@pytest.mark.parametrize("method", ["PUT", "POST", "DELETE"])
async def test_no_request_that_could_write_is_sent(method):
    with pytest.raises(AssertionError, match="never writes"):
        await ReadOnly(NoHttp()).send(HttpRequest(method, "http://store/photos/a"))


async def test_a_version_that_always_fails_is_unreadable_only_while_the_store_answers(store, autojump_clock):
    await store.put("bad")
    source = await source_of(store)
    version = await newest(source, "bad")
    for status, code in ((500, "InternalError"), (503, "SlowDownRead")):
        store.instead = when("/bad", refusal(status, code))
        with pytest.raises(Unreadable, match=f"keeps failing: {status} {code}"):
            await source.open("photos", version)
    for answer, words in (
        (refusal(500, "InternalError"), "does not answer"),
        (refusal(400, "ExpiredToken"), "expired"),
    ):
        store.instead = when("", answer)
        with pytest.raises(Unavailable, match=words):
            await source.open("photos", version)
    failures = [refusal(503, "SlowDown")] * 5
    store.instead = lambda request: failures.pop() if failures else None
    assert await bytes_of(await source.open("photos", version), 0, 1) == b"x"


async def test_a_redirect_is_followed_only_to_a_regional_endpoint_of_amazon(store, autojump_clock):
    urls, moved = [], HttpAnswer(301, {"x-amz-bucket-region": "eu-west-1", "location": "https://elsewhere/"})

    def answer(request):
        urls.append(request.url)
        if "/photos" not in request.url:
            return None
        if "/eu-west-1/s3/" not in request.headers["authorization"]:
            return moved
        empty = "<ListVersionsResult><IsTruncated>false</IsTruncated></ListVersionsResult>"
        return HttpAnswer(200, {}, empty.encode())

    store.instead = answer
    assert await listed(await source_of(store, "AmazonS3", "https://s3.amazonaws.com")) == []
    assert urls[-1].startswith("https://s3.eu-west-1.amazonaws.com/photos?")
    with pytest.raises(Unreadable, match="another address in the region eu-west-1"):
        await listed(await source_of(store, "other"))
    assert not any("elsewhere" in url for url in urls)


@pytest.mark.parametrize("document", [b"", b"<a>", b"{}", b'<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>'])
def test_a_document_that_is_not_plain_xml_is_not_parsed(document):
    assert parse(document) is None
