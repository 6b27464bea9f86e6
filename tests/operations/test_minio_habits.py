"""Each answer that `minio_habits` changes, with the setting off and on. tests/outside compares them with MinIO's."""

import json

import pytest

from mys3d.config.cluster_settings import MinioHabits
from mys3d.registry.commands import ChangeSettings
from mys3d.s3.message import Request

TAGS = b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"


async def unsigned(client, method, url, body=b""):
    path, _, query = url.partition("?")
    headers = ((b"host", b"localhost:9000"), (b"content-length", b"%d" % len(body)))
    return await client.send(Request(method, path.encode(), query.encode(), headers, "http", "::1", "0" * 16), body)


async def switch_on(client):
    await client.services.ports.registry.propose(ChangeSettings(minio_habits=MinioHabits.ON))


@pytest.fixture
async def public(bucket):
    """Everyone may use the keys of `photos` that begin with `k`."""
    actions = ["s3:GetObject", "s3:PutObject", "s3:ListMultipartUploadParts"]
    allowed = {"Effect": "Allow", "Principal": "*", "Action": actions, "Resource": "arn:aws:s3:::photos/k*"}
    assert (await bucket("PUT", "/photos?policy", json.dumps({"Statement": [allowed]}).encode())).status == 204
    for key in ("k", "private"):
        await bucket("PUT", f"/photos/{key}", b"data", {"Content-Type": "text/plain"})
    return bucket


@pytest.mark.parametrize(
    ("method", "url", "amazon", "minio"),
    [
        ("GET", "/", 200, 403),
        ("GET", "/health", 404, 403),
        ("HEAD", "/minio/login", 404, 403),
        ("OPTIONS", "/", 400, 200),
        ("POST", "/photos/k?uploads", 403, 200),
        ("POST", "/photos/private?uploads", 403, 403),
        ("GET", "/photos/k?response-content-disposition=inline&response-cache-control=no-cache", 400, 200),
        ("GET", "/photos/private?response-content-disposition=inline", 400, 403),
        ("GET", "/photos/k?response-content-disposition=inline&response-content-type=text/html", 400, 400),
        ("GET", "/photos/k?response-content-encoding=gzip", 400, 400),
    ],
)
async def test_unsigned_requests(public, method, url, amazon, minio):
    assert (await unsigned(public, method, url)).status == amazon
    await switch_on(public)
    assert (await unsigned(public, method, url)).status == minio


@pytest.mark.parametrize(
    ("method", "url", "body", "headers", "amazon", "minio"),
    [
        ("GET", "/", b"", {}, 200, 200),
        ("GET", "/missing", b"", {}, 404, 404),
        ("PUT", "/photos?tagging", TAGS, {}, 204, 200),
        ("GET", "/photos/k?versionId=", b"", {}, 400, 200),
        ("GET", "/photos/k?versionId=wrong", b"", {}, 400, 400),
        ("GET", "/photos?encoding-type=", b"", {}, 400, 200),
        ("PUT", "/photos/k", b"x", {"x-amz-acl": "", "x-amz-storage-class": ""}, 400, 200),
        ("PUT", "/other", b"", {"x-amz-bucket-object-lock-enabled": ""}, 400, 200),
    ],
)
async def test_signed_requests(public, method, url, body, headers, amazon, minio):
    assert (await public(method, url, body, headers)).status == amazon
    await switch_on(public)
    assert (await public(method, url, body, headers)).status == minio


async def test_an_unsigned_upload_in_parts_is_listed_and_completed_for_the_owner_of_the_bucket(public):
    await switch_on(public)
    url = "/photos/k2?uploadId=" + (await unsigned(public, "POST", "/photos/k2?uploads")).xml["UploadId"]
    etag = (await unsigned(public, "PUT", f"{url}&partNumber=1", b"part")).headers["etag"]
    assert (await unsigned(public, "GET", url)).xml["Part"]["ETag"] == etag
    assert (await public("GET", "/photos?uploads")).xml["Upload"]["Key"] == "k2"
    parts = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    assert (await unsigned(public, "POST", url, parts.encode())).status == 200
    assert (await public("GET", "/photos/k2")).body == b"part"
    assert (await public("GET", "/photos/k2?acl")).xml["Owner"] == (await public("GET", "/photos?acl")).xml["Owner"]


async def test_a_stranger_renames_a_download_but_does_not_make_it_a_page(public):
    await switch_on(public)
    await public("PUT", "/photos/k", b"<p>", {"Content-Type": "text/html", "Content-Disposition": "attachment"})
    renamed = await unsigned(public, "GET", "/photos/k?response-content-disposition=attachment%3Bfilename%3Da.html")
    assert renamed.headers["content-disposition"] == "attachment;filename=a.html"
    assert (await unsigned(public, "GET", "/photos/k?response-content-disposition=inline")).status == 400
