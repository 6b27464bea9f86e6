"""MinIO's batch upload through dispatch."""

import base64
import gzip
import hashlib
import tarfile
from random import Random

import pytest
from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.usage import set_quota
from mys3d.errors import S3Error
from mys3d.model.changes import What
from mys3d.operations.dispatch import dispatch
from mys3d.s3.message import Request
from tests.archives import EXTRACT, archive, described, entry, s2_stream
from tests.operations.conftest import URL, Body, read_answer
from tests.operations.test_audit_events import Heard
from tests.operations.test_snapshots import set_policy

OPTION = "x-amz-meta-minio-snowball-"
GO_ON = {f"{OPTION}ignore-errors": "true"}
TWO = archive({"p/a": b"1", "q/b": b"2"})
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


async def upload(client, data, headers=None):
    answer = await client("PUT", "/photos/snowball.tar", data, EXTRACT | (headers or {}))
    assert client.services.batches.shared.free_bytes == limits.batches_bytes_max
    return answer


async def keys(client, bucket="photos"):
    rows = (await client("GET", f"/{bucket}?list-type=2")).xml.get("Contents", [])
    return [row["Key"] for row in (rows if isinstance(rows, list) else [rows])]


def presigned(client, method, path, signed=None, unsigned=None):
    request = AWSRequest(method, URL + path, headers=signed)
    S3SigV4QueryAuth(Credentials(client.access_key, client.secret), "s3", client.region).add_auth(request)
    headers = {"host": "localhost:9000", **(signed or {}), **(unsigned or {})}
    raw = tuple((name.encode(), value.encode()) for name, value in headers.items())
    return Request(method, path.encode(), request.url.partition("?")[2].encode(), raw, "http", "127.0.0.1", "0" * 16)


def anonymous(method, url, headers):
    raw = tuple((name.encode(), value.encode()) for name, value in {"host": "localhost:9000", **headers}.items())
    path, _, query = url.partition("?")
    return Request(method, path.encode(), query.encode(), raw, "http", "127.0.0.1", "0" * 16)


@pytest.mark.parametrize("compress", [bytes, gzip.compress, s2_stream])
async def test_each_file_becomes_an_object_and_the_archive_none(bucket, compress):
    sizes = (0, 1, limits.carried_bytes_max + 1, limits.batch_buffered_bytes_max + 1, *range(2, 20))
    objects = {f"p/{at:02}.txt": Random(at).randbytes(size) for at, size in enumerate(sizes)}
    data = compress(archive(objects))
    answer = await upload(bucket, data)
    assert (answer.status, answer.headers["etag"]) == (200, f'"{hashlib.md5(data).hexdigest()}"')
    assert await keys(bucket) == list(objects)
    for key, content in objects.items():
        found = await bucket("GET", f"/photos/{key}", headers={"x-amz-checksum-mode": "ENABLED"})
        assert (found.body, found.headers["etag"]) == (content, f'"{hashlib.md5(content).hexdigest()}"')
        assert found.headers["content-type"].startswith("text/plain") and "x-amz-checksum-crc64nvme" in found.headers
        assert not [name for name in found.headers if "snowball" in name]


async def test_names_are_cleaned_and_get_the_prefix(bucket):
    folders = entry(".", kind=tarfile.DIRTYPE) + entry("./d", kind=tarfile.DIRTYPE)
    data = folders + entry("./d//x/../a") + entry("/b")
    assert (await upload(bucket, data, {f"{OPTION}prefix": "/in"})).status == 200
    assert (await upload(bucket, data, {f"{OPTION}ignore-dirs": "true"})).status == 200
    assert await keys(bucket) == ["b", "d/a", "in/b", "in/d/", "in/d/a"]


async def test_records_describe_one_object_and_the_request_all(bucket):
    own = described("own", Content_Type="a/b", X_Amz_Meta_Who="é", X_Amz_Tagging="t=own", Unknown="ignored")
    shared = {"x-amz-meta-who": "all", "x-amz-tagging": "t=all", "x-amz-storage-class": "GLACIER"}
    assert (
        await upload(bucket, own + entry("other.html"), shared | {"content-type": "application/x-tar"})
    ).status == 200
    for key, expected in (("own", ("a/b", "=?UTF-8?Q?=C3=A9?=", "own")), ("other.html", ("text/html", "all", "all"))):
        head = (await bucket("HEAD", f"/photos/{key}")).headers
        tag = (await bucket("GET", f"/photos/{key}?tagging")).xml["TagSet"]["Tag"]["Value"]
        assert (head["content-type"].partition(";")[0], head["x-amz-meta-who"], tag) == expected
        assert head["x-amz-storage-class"] == "GLACIER"


@pytest.mark.parametrize(
    ("wrong", "code"),
    [
        (entry("link", kind=tarfile.SYMTYPE), "NotImplemented"),
        (entry("link", kind=tarfile.LNKTYPE), "NotImplemented"),
        (entry("v", records={"minio.versionId": "1234"}), "NotImplemented"),
        (described("acl", x_amz_acl="public-read"), "NotImplemented"),
        (described("replica", x_amz_mys3d_replica="{}"), "NotImplemented"),
        (described("type", content_type="a\r\nb: c"), "InvalidArgument"),
        (described("large", x_amz_meta_a="a" * 3000), "MetadataTooLarge"),
        (entry("a/../../up"), "BadRequest"),
        (entry("."), "BadRequest"),
        (entry("\udcff"), "BadRequest"),
        (entry("k" * 1025, b"skipped"), "KeyTooLongError"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
async def test_a_refused_entry_stores_nothing_or_with_ignore_errors_only_the_others(bucket, wrong, code):
    data = entry("a", b"1") + wrong + entry("z", b"2")
    refused = await upload(bucket, data)
    assert (refused.code, await keys(bucket)) == (code, []) and refused.xml["Key"]
    refused = await upload(bucket, data, GO_ON)
    assert (refused.code, await keys(bucket)) == (code, ["a", "z"])
    assert refused.message.startswith("Objects stored: 2. Entries refused: 1.")


@pytest.mark.parametrize("headers", [{}, GO_ON])
async def test_the_message_names_the_refused_entry_without_its_control_characters(bucket, headers):
    refused = await upload(bucket, entry("a") + entry("l/\x1blink", kind=tarfile.SYMTYPE), headers)
    assert refused.message.endswith("Links and sparse files cannot be stored. The entry is 'l/\\x1blink'.")


async def test_an_empty_body_is_the_batch_that_minio_go_sends_for_no_objects(bucket):
    assert ((await upload(bucket, b"")).status, await keys(bucket)) == (200, [])


@pytest.mark.parametrize(
    ("headers", "code"),
    [
        ({"x-amz-content-sha256": "0" * 64}, "XAmzContentSHA256Mismatch"),
        ({"content-md5": base64.b64encode(bytes(16)).decode()}, "BadDigest"),
        ({"x-amz-checksum-crc32": "AAAAAA=="}, "BadDigest"),
        ({"Content-Length": str(len(TWO) * 9 + 1)}, "IncompleteBody"),
    ],
)
async def test_nothing_is_stored_from_a_body_that_breaks_a_promise(bucket, headers, code):
    data = b"".join(entry(f"{number}", b"x") for number in range(40))
    assert (await upload(bucket, data, headers | GO_ON)).code == code
    assert await keys(bucket) == []


async def test_nothing_is_stored_from_a_damaged_archive_or_a_client_that_leaves(bucket):
    for data in (TWO + b"rest", gzip.compress(TWO)[:-1], entry("a") + entry("b", b"xx")[:513]):
        assert (await upload(bucket, data, GO_ON)).code == "BadRequest"
    request = bucket.signed("PUT", "/photos/t", TWO, EXTRACT)
    assert (await bucket.send(request, TWO[:4096], S3Error("RequestTimeout"))).code == "RequestTimeout"
    assert await keys(bucket) == []


async def test_each_key_needs_its_permission_with_its_own_headers(bucket, bob):
    untagged = {"StringEquals": {"s3:RequestObjectTag/secret": "yes"}}
    await set_policy(
        bucket,
        {"Effect": "Allow", "Action": ["s3:PutObject", "s3:PutObjectTagging"], "Resource": "arn:aws:s3:::photos/p/*"},
        {"Effect": "Deny", "Action": "s3:PutObject", "Condition": untagged},
    )
    refused = await upload(bob, TWO)
    assert (refused.code, refused.xml["Key"]) == ("AccessDenied", "q/b")
    for data in (described("p/t", x_amz_tagging="secret=yes"), b""):
        assert (await upload(bob, data)).code == "AccessDenied"
    assert await keys(bucket) == []
    assert (await upload(bob, described("p/t", x_amz_tagging="secret=no"))).status == 200
    assert await keys(bucket) == ["p/t"]


async def test_a_stranger_needs_the_permission_before_anything_is_read(bucket):
    request = anonymous("PUT", "/photos/t", EXTRACT | {"content-length": str(len(TWO))})
    assert (await bucket.send(request, AssertionError("the body was read"))).code == "AccessDenied"
    await set_policy(bucket, {"Effect": "Allow", "Action": "s3:PutObject"})
    assert ((await bucket.send(request, TWO)).status, await keys(bucket)) == (200, ["p/a", "q/b"])


async def test_a_presigned_url_stays_one_for_its_key(bucket):
    length = {"content-length": str(len(TWO))}
    for request in (
        presigned(bucket, "PUT", "/photos/t", EXTRACT, length),
        presigned(bucket, "PUT", "/photos/t", {}, length | EXTRACT),
    ):
        assert (await bucket.send(request, TWO)).code == "AccessDenied"
    assert await keys(bucket) == []


class Interrupted(Body):
    """Does something before it ends."""

    def __init__(self, data, action):
        super().__init__(data)
        self.action = action

    async def read(self):
        piece = await super().read()
        if not piece and self.action:
            action, self.action = self.action, None
            await action()
        return piece


async def interrupted(client, data, action):
    request = client.signed("PUT", "/photos/t", data, EXTRACT)
    return await read_answer(await dispatch(client.services, request, Interrupted(data, action)))


async def test_a_permission_that_is_revoked_during_the_upload_counts(bucket, bob, monkeypatch):
    monkeypatch.setattr(limits, "decision_seconds", -1.0)
    await set_policy(bucket, {"Effect": "Allow", "Action": "s3:PutObject"})
    refused = await interrupted(bob, TWO, lambda: bucket("DELETE", "/photos?policy"))
    assert (refused.code, await keys(bucket)) == ("AccessDenied", [])


async def test_the_last_entry_of_a_key_wins_and_each_makes_a_version_an_event_and_an_audit_line(bucket, with_ports):
    heard, changes = Heard(), []
    await bucket("PUT", "/photos?versioning", VERSIONING)
    bucket.services.ports.registry.subscribe(
        lambda entries: changes.extend(c for e in entries for c in e.effects.changes)
    )
    data = b"".join(entry("k", bytes([at]) * (9_000 if at % 2 else 1)) for at in range(5))
    assert (await upload(with_ports(bucket, audit=heard), data)).status == 200
    assert (await bucket("GET", "/photos/k")).body == b"\4"
    assert [(each.what, each.key) for each in changes] == [(What.PUT, "k")] * 5
    versions = [row["VersionId"] for row in (await bucket("GET", "/photos?versions")).xml["Version"]]
    told = [dict(event.headers)[b"x-amz-version-id"].decode() for event in heard if event.key == "k"]
    assert told == versions[::-1]


async def test_a_condition_holds_for_each_key(bucket):
    await bucket("PUT", "/photos/q/b", b"old")
    assert (await upload(bucket, TWO, {"If-None-Match": "*"})).code == "PreconditionFailed"
    assert await keys(bucket) == ["q/b"]
    assert (await upload(bucket, TWO, {"If-None-Match": "*"} | GO_ON)).code == "PreconditionFailed"
    assert (await keys(bucket), (await bucket("GET", "/photos/q/b")).body) == (["p/a", "q/b"], b"old")


async def test_a_quota_counts_the_objects(bucket):
    await set_quota(bucket.services.ports, calls.SetQuota("photos", bytes_max=2))
    assert (await upload(bucket, TWO)).status == 200
    assert (await upload(bucket, entry("third", b"3"))).code == "QuotaExceeded"
    assert await keys(bucket) == ["p/a", "q/b"]


async def test_a_failure_after_some_commits_says_how_many_objects_were_stored(bucket):
    await set_quota(bucket.services.ports, calls.SetQuota("photos", objects_max=2))
    refused = await upload(bucket, archive(dict.fromkeys("abcde", b"1")))
    assert (refused.code, refused.xml["QuotaLimit"], len(await keys(bucket))) == ("QuotaExceeded", "2", 2)
    assert refused.message.startswith("Only a part of the archive was stored. Objects stored: 2. ")
    assert "Objects stored" not in (await upload(bucket, entry("f", b"1"))).message


async def test_each_object_is_locked_and_encrypted_as_the_request_says(client):
    await client("PUT", "/photos", headers={"x-amz-bucket-object-lock-enabled": "true"})
    sse = "x-amz-server-side-encryption-customer-"
    key = {
        f"{sse}algorithm": "AES256",
        f"{sse}key": base64.b64encode(b"k" * 32).decode(),
        f"{sse}key-md5": base64.b64encode(hashlib.md5(b"k" * 32).digest()).decode(),
    }
    assert (await upload(client, TWO, key | {"x-amz-object-lock-legal-hold": "ON"})).status == 200
    for name, content in (("p/a", b"1"), ("q/b", b"2")):
        assert (await client("GET", f"/photos/{name}")).code == "InvalidRequest"
        found = await client("GET", f"/photos/{name}", headers=key)
        assert (found.body, found.headers["x-amz-object-lock-legal-hold"]) == (content, "ON")


async def test_a_batch_cannot_append(bucket):
    assert (await upload(bucket, TWO, {"x-amz-write-offset-bytes": "0"})).code == "NotImplemented"
    assert await keys(bucket) == []
