"""The client for other stores, against a mys3d in memory. Other makers' stores: tests/outside/test_client.py."""

import hashlib

import pytest
import trio

import tests.sites
from mys3d.errors import Unavailable
from mys3d.ports import HttpAnswer
from mys3d.remote.address import Address, Credentials
from mys3d.remote.client import S3Client
from mys3d.remote.errors import ChecksumMismatch, Refused
from tests.operations.conftest import ACCESS_KEY, SECRET

sites = tests.sites.sites


@pytest.fixture
async def store(sites, autojump_clock):
    return await sites.open("store")


def client_of(store, region="us-east-1", **options):
    ports, address = store.ports, Address("http://store/photos", region)
    return S3Client(ports.http, ports.clock, ports.entropy, address, lambda: Credentials(ACCESS_KEY, SECRET), **options)


def error(status, code, more=""):
    return HttpAnswer(status, {}, f"<Error><Code>{code}</Code>{more}</Error>".encode())


async def test_odd_keys_and_metadata_arrive_and_are_listed_page_by_page(store):
    client, keys = client_of(store), sorted(["/lead", "a b+c", "a//b", "a/../b", "é%2F\x01", "?x=1&y"])
    for key in keys:
        await client.call("PutObject", Key=key, Body=key.encode(), Metadata={"note": "à\u00a0la  carte"})
    pages = [page async for page in client.pages("ListObjectsV2", MaxKeys=4)]
    assert [[entry["Key"] for entry in page["Contents"]] for page in pages] == [keys[:4], keys[4:]]
    versions = [page async for page in client.pages("ListObjectVersions", MaxKeys=1)]
    assert [page["Versions"][0]["Key"] for page in versions] == keys
    assert (await client.call("GetObject", Key="a b+c", Range="bytes=1-2"))["Body"] == b" b"
    assert all("content-md5" in request.headers for request in store.received if request.method == "PUT")


@pytest.mark.parametrize(
    ("headers", "is_mismatch"),
    [
        ({"etag": f'"{hashlib.md5(b"x").hexdigest().upper()}"'}, False),
        ({"etag": '"' + "0" * 32 + '"'}, True),
        ({"etag": '"' + "0" * 32 + '"', "x-amz-server-side-encryption": "aws:kms"}, False),
        ({"etag": '"' + "0" * 32 + '-1"'}, False),
    ],
)
async def test_an_etag_that_is_the_md5_of_other_bytes_fails_the_upload(store, headers, is_mismatch):
    store.instead = lambda request: HttpAnswer(200, headers)
    if is_mismatch:
        with pytest.raises(ChecksumMismatch):
            await client_of(store).send("PUT", "k", body=b"x")
    else:
        assert (await client_of(store).send("PUT", "k", body=b"x")).status == 200


async def test_transient_failures_are_retried_with_backoff_and_others_are_not(store, autojump_clock):
    answers = iter(
        [HttpAnswer(429), error(400, "RequestTimeout"), error(400, "BadDigest"), error(200, "InternalError")]
    )
    store.instead, began = lambda request: next(answers, None), trio.current_time()
    reported = []
    await client_of(store, attempts=5, on_retry=reported.append).send("PUT", "k", body=b"x")
    assert (len(store.received), [each.status for each in reported]) == (5, [429])
    assert 7.5 <= trio.current_time() - began <= 16
    store.instead = lambda request: error(501, "NotImplemented")
    with pytest.raises(Refused, match="501 NotImplemented"):
        await client_of(store, attempts=5).send("PUT", "k", body=b"x")
    assert len(store.received) == 6


@pytest.mark.parametrize(
    ("code", "header", "seconds"), [("SlowDown", "30", 30), ("Busy", "9999", 60), ("SlowDownRead", "60", 1)]
)
async def test_a_store_that_throttles_gets_the_pause_that_it_asks_for(store, autojump_clock, code, header, seconds):
    answers = iter([HttpAnswer(503, {"retry-after": header}, error(503, code).body)])
    store.instead, began = lambda request: next(answers, None), trio.current_time()
    await client_of(store, attempts=2).send("PUT", "k", body=b"x")
    assert trio.current_time() - began == pytest.approx(seconds, abs=1)


async def test_the_region_that_the_store_names_is_used_if_that_is_allowed(store):
    wrong = error(400, "AuthorizationHeaderMalformed", "<Region>us-east-1</Region>")
    store.instead = lambda request: wrong if "/mars/" in request.headers["authorization"] else None
    with pytest.raises(Refused) as refused:
        await client_of(store, "mars").call("ListObjectsV2")
    assert refused.value.region == "us-east-1"
    assert (await client_of(store, "mars", follows_region=True).call("ListObjectsV2"))["KeyCount"] == 0


class Regions:
    """Implements ports.Http, as Amazon does for a bucket in eu-west-1."""

    def __init__(self, status):
        self.status, self.urls = status, []

    async def send(self, request):
        self.urls.append(request.url)
        assert request.headers["host"] == request.url.split("/")[2]
        named = {"x-amz-bucket-region": "eu-west-1", "location": "https://elsewhere/"}
        if "/eu-west-1/s3/" not in request.headers["authorization"] and self.status == 307:
            return HttpAnswer(400, named)
        if ".eu-west-1." not in request.url:
            return HttpAnswer(self.status, named)
        assert "/eu-west-1/s3/" in request.headers["authorization"]
        return HttpAnswer(200, {"etag": hashlib.md5(request.body).hexdigest()})


@pytest.mark.parametrize(
    ("status", "given", "used"),
    [
        (301, "https://a.s3.b.s3.us-west-2.amazonaws.com", "https://a.s3.b.s3.eu-west-1.amazonaws.com"),
        (301, "https://s3.dualstack.us-west-2.amazonaws.com/b", "https://s3.dualstack.eu-west-1.amazonaws.com/b"),
        (307, "https://b.s3.amazonaws.com", "https://b.s3.eu-west-1.amazonaws.com"),
        (301, "https://s3.amazonaws.com.example/b", None),
    ],
)
async def test_a_request_moves_only_to_the_endpoint_of_amazon_for_the_region_of_its_bucket(store, status, given, used):
    http, ports, keys = Regions(status), store.ports, Credentials(ACCESS_KEY, SECRET)
    client = S3Client(http, ports.clock, ports.entropy, Address(given, "us-west-2"), lambda: keys, follows_region=True)
    if used is None:
        with pytest.raises(Refused):
            await client.send("PUT", "k", body=b"x")
        assert http.urls == [f"{given}/k?"]
        return
    for key in "kl":
        await client.send("PUT", key, body=b"x")
    assert http.urls[-2:] == [f"{used}/k?", f"{used}/l?"]


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"<html><body>Welcome</body></html>",
        b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
        b"<a><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken></a>",
    ],
)
async def test_a_strange_answer_is_never_taken_for_a_complete_listing(store, body):
    store.instead = lambda request: HttpAnswer(200, {}, body)
    with pytest.raises(Unavailable, match="answer to ListObjectsV2"):
        [page async for page in client_of(store).pages("ListObjectsV2")]
