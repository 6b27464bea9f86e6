"""Reading one version from a running store."""

import pytest

import tests.importer.stores
import tests.sites
from mys3d import limits
from mys3d.importer.live.versions import _checksums_of
from mys3d.importer.source import Changed, Unreadable
from mys3d.model.objects import Checksum
from mys3d.ports import HttpAnswer
from tests.importer.stores import bytes_of, newest, source_of, when, without
from tests.operations.test_posting import made, request_of, signed_form
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store

DATA = bytes(range(50))


@pytest.fixture(autouse=True)
def short_ranges(monkeypatch):
    monkeypatch.setattr(limits, "source_small_bytes_max", 10)
    monkeypatch.setattr(limits, "source_range_bytes", 8)


async def plain(store, body, headers=None):
    """Returns the source, and the version of an object in a bucket without versions."""
    await store.client("PUT", "/plain")
    await store.client("PUT", "/plain/a", body, headers)
    source = await source_of(store)
    return source, await newest(source, "a", "plain")


async def test_a_small_version_costs_one_request_and_is_not_decoded(store, autojump_clock):
    source, version = await plain(store, b"not gzip", {"content-encoding": "gzip", "x-amz-meta-a": "é"})
    store.received.clear()
    download = await source.open("plain", version)
    assert (await bytes_of(download, 0, 8), len(store.received)) == (b"not gzip", 1)
    assert download.details.content.headers == (("content-encoding", "gzip"),)
    assert download.details.content.metadata == (("a", "é"),)
    assert [checksum.algorithm for checksum in download.checksums] == ["CRC64NVME"]


async def test_a_large_version_is_read_in_ranges_until_it_is_overwritten(store, autojump_clock):
    source, version = await plain(store, DATA)
    download = await source.open("plain", version)
    assert await bytes_of(download, 0, 50) == DATA
    assert await bytes_of(download, 7, 16) == DATA[7:16]
    await store.client("PUT", "/plain/a", DATA[::-1])
    with pytest.raises(Changed):
        await bytes_of(download, 0, 50)
    await store.client("DELETE", "/plain/a")
    with pytest.raises(Changed):
        await source.open("plain", version)


async def test_an_answer_with_other_bytes_than_were_requested_is_refused(store, autojump_clock):
    source, version = await plain(store, DATA)
    download = await source.open("plain", version)
    for headers, body, error in (
        ({"content-range": "bytes 0-7/50"}, b"short", Unreadable),
        ({"content-range": "bytes 8-15/50"}, b"12345678", Unreadable),
        ({"content-range": "bytes 0-7/50", "etag": '"other"'}, b"12345678", Changed),
    ):
        store.instead = when("/a", HttpAnswer(206, headers, body))
        with pytest.raises(error):
            await bytes_of(download, 0, 8)


async def test_the_lengths_of_parts_are_exact_or_unknown(store, autojump_clock):
    await store.put_parts("a", DATA[:20], DATA[20:25], DATA[25:])
    source = await source_of(store)
    version = await newest(source, "a")
    assert (await source.open("photos", version)).parts == (20, 5, 25)
    assert not any("partNumber" in request.url for request in store.received if request.method == "HEAD")
    store.instead = when("attributes", refusal(501, "NotImplemented"))
    assert (await source.open("photos", version)).parts == (20, 5, 25)
    store.alters = without("x-amz-mp-parts-count")
    assert (await source.open("photos", version)).parts == ()


async def test_the_reason_for_a_refused_head_is_learned_from_a_get(store, autojump_clock):
    source, version = await plain(store, DATA)
    for answer, words in (
        (refusal(400, "InvalidRequest", "The object was stored using a form of Server Side Encryption."), "SSE-C"),
        (refusal(403, "InvalidObjectState", "The operation is not valid for the object's storage class"), "archived"),
        (refusal(403, "AccessDenied"), "s3:GetObject"),
    ):
        store.instead = lambda request, given=answer: HttpAnswer(given.status) if request.method == "HEAD" else given
        with pytest.raises(Unreadable, match=words):
            await source.open("plain", version)


@pytest.mark.parametrize(
    ("value", "kind", "parts_count", "expected"),
    [
        ("AAAAAA==", "", 0, (Checksum("CRC32", bytes(4)),)),
        ("AAAAAA==-2", "", 2, (Checksum("CRC32", bytes(4), True, 2),)),
        ("AAAAAA==", "FULL_OBJECT", 2, (Checksum("CRC32", bytes(4)),)),
        ("AAAAAA==", "", 2, ()),
        ("AA==", "", 0, ()),
    ],
)
def test_a_checksum_is_kept_if_its_kind_is_certain(value, kind, parts_count, expected):
    assert _checksums_of({"x-amz-checksum-crc32": value, "x-amz-checksum-type": kind}, parts_count) == expected


async def test_the_parts_of_an_appended_object_are_not_asked_for(store, autojump_clock):
    await plain(store, b"base")
    await store.client("PUT", "/plain/a", b"more", {"x-amz-write-offset-bytes": "4"})
    source = await source_of(store)
    version = await newest(source, "a", "plain")
    store.received.clear()
    download = await source.open("plain", version)
    assert (await bytes_of(download, 0, 8), download.parts, len(store.received)) == (b"basemore", (), 1)


@pytest.mark.parametrize(("server", "body"), [("mys3d", b"small"), ("nginx", b"large" * 5)])
async def test_the_fields_of_a_form_upload_are_read_whole(store, autojump_clock, server, body):
    given = {"cache-control": "ü", "content-disposition": "inline; filename=grün—猫.txt"}
    form = made(signed_form(store.client.access_key, store.client.secret, None, {"key": "a"} | given), body)
    assert (await store.client.send(request_of(form), form)).status == 204
    source = await source_of(store, server)
    version = await newest(source, "a")
    for details in (await source.details("photos", version), (await source.open("photos", version)).details):
        assert dict(details.content.headers) == given
