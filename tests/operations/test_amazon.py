"""Requests that Amazon S3 accepts, and messages that clients match. Sources: recorded answers, and the clients."""

import hashlib
import hmac
import json
from base64 import b64encode
from dataclasses import replace
from typing import Any

import pytest

from mys3d import limits
from mys3d.engine.hashing import hash_of
from mys3d.registry import members
from mys3d.s3.message import Request
from tests.operations.conftest import ACCESS_KEY, SECRET
from tests.operations.test_acls import OWN, PUBLIC, grants_of
from tests.operations.test_encryption import AES, customer
from tests.operations.test_links import link, sent  # noqa: F401 # a fixture
from tests.operations.test_posting import ANY, post, sign  # noqa: F401 # a fixture

CRC32_OF_DATA = "rfPzYw=="


def with_query(request: Request, old: bytes, new: bytes) -> Request:
    assert old in request.raw_query
    return replace(request, raw_query=request.raw_query.replace(old, new))


@pytest.mark.parametrize(("signed", "key"), [("%20", "a b"), ("%2B", "a+b")])
async def test_a_plus_in_a_query_means_what_was_signed(bucket: Any, signed: str, key: str) -> None:
    for name in ("a%20b", "a%2Bb"):
        await bucket("PUT", f"/photos/{name}")
    request = bucket.signed("GET", f"/photos?prefix=a{signed}b")
    assert (await bucket.send(with_query(request, signed.encode(), b"+"))).xml["Contents"]["Key"] == key
    assert (await bucket.send(with_query(request, signed.encode(), b"++"))).code == "SignatureDoesNotMatch"


async def test_a_presigned_url_may_be_encoded_like_a_form(bucket: Any, link: Any) -> None:  # noqa: F811
    await bucket("PUT", "/photos/k")
    request = link(bucket, "GET", "/photos/k?response-content-disposition=attachment%3B%20filename%3Da%2Bb")
    answer = await bucket.send(with_query(request, b"%20", b"+"))
    assert answer.headers["content-disposition"] == "attachment; filename=a+b"


async def test_a_plus_in_an_unsigned_query_is_a_space(bucket: Any) -> None:
    await bucket("PUT", "/photos?acl", headers={"x-amz-acl": "public-read"})
    assert (await bucket.send(sent("GET", "/photos", "prefix=a+b"))).xml["Prefix"] == "a b"


def signed_with_date(header: str, date: str, timestamp: str) -> Request:
    """ListObjects, with `timestamp` in its string to sign."""
    headers = {header: date, "host": "localhost:9000", "x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    names, scope = ";".join(sorted(headers)), "20151021/us-east-1/s3/aws4_request"
    lines = "".join(f"{name}:{value}\n" for name, value in sorted(headers.items()))
    digest = hashlib.sha256(f"GET\n/photos\n\n{lines}\n{names}\nUNSIGNED-PAYLOAD".encode()).hexdigest()
    key = f"AWS4{SECRET}".encode()
    for part in (*scope.split("/"), f"AWS4-HMAC-SHA256\n{timestamp}\n{scope}\n{digest}"):
        key = hmac.digest(key, part.encode(), "sha256")
    authorization = f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope},SignedHeaders={names},Signature={key.hex()}"
    return sent("GET", "/photos", headers={**headers, "authorization": authorization})


async def test_a_signature_may_be_dated_in_every_form(bucket: Any) -> None:
    basic = "20151021T072800Z"
    old = {"aws:SecureTransport": "false"}
    young = {"Condition": {"NumericLessThan": {"s3:signatureAge": "1"}, "Bool": old}}
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::photos", **young}
    forms = [basic, "Wed, 21 Oct 2015 07:28:00 GMT", "Wed Oct 21 07:28:00 2015", "2015-10-21T09:28:00+02:00"]
    for status in (200, 403):  # then with a policy that asks for the age
        for header in ("date", "x-amz-date"):
            for date in forms:
                for timestamp in (basic, date):
                    assert (await bucket.send(signed_with_date(header, date, timestamp))).status == status, date
                other = await bucket.send(signed_with_date(header, date, "20151021T072801Z"))
                assert other.code == "SignatureDoesNotMatch"
        await bucket("PUT", "/photos?policy", json.dumps({"Statement": [deny]}).encode())


async def test_a_checksum_algorithm_without_a_meaning_is_ignored(bucket: Any) -> None:
    put = await bucket("PUT", "/photos/k", b"data", {"x-amz-checksum-algorithm": "TEST"})
    assert "x-amz-checksum-crc64nvme" in put.headers
    headers = {"x-amz-checksum-algorithm": "SHA1", "x-amz-checksum-crc32": CRC32_OF_DATA}
    assert (await bucket("PUT", "/photos/k", b"data", headers)).headers["x-amz-checksum-crc32"] == CRC32_OF_DATA
    assert (await bucket("PUT", "/photos/k", b"date", headers)).code == "BadDigest"


async def test_encoded_metadata_is_decoded_and_form_fields_are_not(bucket: Any, sign: Any) -> None:  # noqa: F811
    await bucket("PUT", "/photos/k", headers={"x-amz-meta-a": "=?UTF-8?B?YWJj?=", "x-amz-meta-b": "=?UTF-8?Q?=0A?="})
    headers = (await bucket("HEAD", "/photos/k")).headers
    assert (headers["x-amz-meta-a"], headers["x-amz-meta-b"]) == ("abc", "=?UTF-8?B?Cg==?=")
    fields = {"key": "k", "x-amz-meta-a": "=?UTF-8?B?YWJj?=", "x-amz-meta-b": "\0\1\2\3\4", "tagging": "<Other/>"}
    conditions = [*ANY, *[{name: value} for name, value in fields.items()]]
    assert (await post(bucket, sign(bucket, fields, conditions))).status == 204
    headers = (await bucket("HEAD", "/photos/k")).headers
    assert (headers["x-amz-meta-a"], headers["x-amz-meta-b"]) == ("=?UTF-8?B?YWJj?=", "=?UTF-8?B?AAECAwQ=?=")


async def upload(client: Any, begin: dict[str, str], part: dict[str, str], data: bytes = b"data") -> tuple[str, str]:
    """Return the URL of an upload of one part, and the elements that name this part."""
    url = f"/photos/k?uploadId={(await client('POST', '/photos/k?uploads', headers=begin)).xml['UploadId']}"
    etag = (await client("PUT", f"{url}&partNumber=1", data, part)).headers["etag"]
    return url, f"<PartNumber>1</PartNumber><ETag>{etag}</ETag>"


def completion(part: str, root: str = "CompleteMultipartUpload") -> bytes:
    return f"<{root}><Part>{part}</Part></{root}>".encode()


async def test_an_upload_without_an_algorithm_is_completed_without_the_customer_key(bucket: Any) -> None:
    key = customer("k")
    url, part = await upload(bucket, key, {**key, "x-amz-checksum-crc32": CRC32_OF_DATA})
    document = completion(part)
    assert (await bucket("POST", url, document, customer("x"))).code == "InvalidRequest"
    done = await bucket("POST", url, document)
    assert done.xml.keys() == {"@xmlns", "Location", "Bucket", "Key", "ETag"}
    assert (await bucket("POST", url, document)).xml == done.xml
    for query in ("", "?partNumber=1"):
        assert (
            await bucket("GET", f"/photos/k{query}", b"", {**key, "x-amz-checksum-mode": "ENABLED"})
        ).body == b"data"
    assert (await bucket("GET", "/photos/k")).code == "InvalidRequest"


async def test_an_upload_with_an_algorithm_needs_the_customer_key_for_its_checksum(bucket: Any) -> None:
    url, part = await upload(bucket, {**customer("k"), "x-amz-checksum-algorithm": "CRC32"}, customer("k"))
    assert "appropriate encryption parameters" in (await bucket("POST", url, completion(part))).message
    assert "ChecksumCRC32" in (await bucket("POST", url, completion(part), customer("k"))).xml


async def test_completion_ignores_a_checksum_that_the_upload_does_not_keep(bucket: Any) -> None:
    url, part = await upload(bucket, {}, {})
    document = completion(part.replace('<ETag>"', '<ETag>W/"') + "<ChecksumSHA1/>", "CompletedMultipartUpload")
    assert (await bucket("POST", url, document, {"x-amz-checksum-crc64nvme": "AAAAAAAAAAA="})).code == "BadDigest"
    assert (await bucket("POST", url, document, {"x-amz-checksum-crc32c": "AAAAAA==-2"})).status == 200


@pytest.mark.parametrize("encryption", [{}, AES], ids=["plain", "encrypted"])
@pytest.mark.parametrize("data", [b"data", b""])
async def test_a_copy_joins_the_parts_of_its_source(bucket: Any, encryption: dict[str, str], data: bytes) -> None:
    url, part = await upload(bucket, {**encryption, "x-amz-checksum-algorithm": "CRC32"}, {}, data)
    await bucket("POST", url, completion(part))
    headers = {**encryption, "x-amz-copy-source": "photos/k", "x-amz-metadata-directive": "REPLACE"}
    expected = f'"{hashlib.md5(data).hexdigest()}"', CRC32_OF_DATA if data else "AAAAAA=="
    for key in ("c", "k"):
        made = (await bucket("PUT", f"/photos/{key}", headers=headers)).xml
        assert (made["ETag"], made["ChecksumCRC32"], made["ChecksumType"]) == (*expected, "FULL_OBJECT")
        read = await bucket("GET", f"/photos/{key}?partNumber=1", headers={"x-amz-checksum-mode": "ENABLED"})
        assert (read.body, read.headers["etag"], read.headers["x-amz-checksum-crc32"]) == (data, *expected)
        assert "x-amz-mp-parts-count" not in read.headers


async def test_a_copy_of_a_long_source_keeps_its_parts(bucket: Any, put_in_parts: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "joined_copy_bytes_max", 4)
    await put_in_parts(bucket, b"abc", b"de")
    assert (await bucket("PUT", "/photos/c", headers={"x-amz-copy-source": "photos/p"})).xml["ETag"].endswith('-2"')


async def test_creating_a_bucket_again_replaces_its_acl_only_if_one_is_named(ann: Any, bob: Any) -> None:
    await ann("PUT", "/photos", headers={"x-amz-acl": "public-read"})
    for acl, grants in (("public-read", [OWN, PUBLIC]), (None, [OWN, PUBLIC]), ("private", [OWN])):
        assert (await ann("PUT", "/photos", headers={"x-amz-acl": acl} if acl else {})).status == 200
        assert grants_of(await ann("GET", "/photos?acl")) == grants
    assert (await bob("PUT", "/photos", headers={"x-amz-acl": "public-read"})).code == "BucketAlreadyExists"


@pytest.mark.parametrize(("before", "after"), [("private", "public-read"), ("public-read", "public-read-write")])
async def test_creating_a_bucket_again_never_opens_it_to_the_public(ann: Any, before: str, after: str) -> None:
    """rclone sends this request before uploads, with the ACL that is meant for its objects."""
    await ann("PUT", "/photos", headers={"x-amz-acl": before})
    grants = grants_of(await ann("GET", "/photos?acl"))
    assert (await ann("PUT", "/photos", headers={"x-amz-acl": after})).code == "BucketAlreadyOwnedByYou"
    assert grants_of(await ann("GET", "/photos?acl")) == grants


DENY = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutBucketAcl", "Resource": "arn:aws:s3:::photos"}
BLOCK = "<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>"
ENFORCED = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"


@pytest.mark.parametrize(
    ("query", "document", "acl", "status"),
    [
        ("policy", json.dumps({"Statement": [DENY]}), "log-delivery-write", 409),
        ("publicAccessBlock", BLOCK, "public-read", 403),
        ("ownershipControls", ENFORCED, "log-delivery-write", 409),
    ],
)
async def test_creating_a_bucket_again_evades_no_guard_of_its_acl(
    ann: Any, query: str, document: str, acl: str, status: int
) -> None:
    await ann("PUT", "/photos")
    assert (await ann("PUT", f"/photos?{query}", document.encode())).status < 300
    assert (await ann("PUT", "/photos", headers={"x-amz-acl": acl})).status == status
    assert grants_of(await ann("GET", "/photos?acl")) == [OWN]


async def begin_with_a_part(client: Any, begun: dict[str, str], sent: dict[str, str]) -> tuple[str, Any]:
    url = "/photos/k?uploadId=" + (await client("POST", "/photos/k?uploads", headers=begun)).xml["UploadId"]
    return url, await client("PUT", f"{url}&partNumber=1", b"data", sent)


def list_of(part: Any, algorithm: str = "") -> bytes:
    """The list of one part, with its true checksum."""
    row = f"<PartNumber>1</PartNumber><ETag>{part.headers['etag']}</ETag>"
    if algorithm:
        row += f"<Checksum{algorithm}>{b64encode(hash_of(algorithm.lower(), b'data')).decode()}</Checksum{algorithm}>"
    return f"<CompleteMultipartUpload><Part>{row}</Part></CompleteMultipartUpload>".encode()


@pytest.mark.parametrize(
    ("begun", "listed", "kind", "code"),
    [
        ("", "CRC32", "", "InvalidPart"),
        ("", "SHA256", "", "InvalidPart"),
        ("", "", "FULL_OBJECT", "InvalidRequest"),
        ("", "", "COMPOSITE", "InvalidRequest"),
        ("CRC32", "SHA256", "", "BadDigest"),
        ("CRC32", "CRC32", "FULL_OBJECT", "InvalidRequest"),
    ],
)
async def test_an_upload_is_completed_only_with_the_checksums_that_it_began_with(
    bucket: Any, begun: str, listed: str, kind: str, code: str
) -> None:
    algorithm = {"x-amz-checksum-algorithm": begun} if begun else {}
    url, part = await begin_with_a_part(bucket, algorithm, {"x-amz-checksum-crc32": CRC32_OF_DATA})
    assert part.headers["x-amz-checksum-crc32"] == CRC32_OF_DATA
    refused = await bucket("POST", url, list_of(part, listed), {"x-amz-checksum-type": kind} if kind else {})
    assert refused.code == code
    assert (await bucket("POST", url, list_of(part, begun))).status == 200


async def test_an_upload_without_an_algorithm_shows_no_checksum_that_a_client_could_repeat(bucket: Any) -> None:
    url, part = await begin_with_a_part(bucket, {}, {})
    assert not [name for name in part.headers if "checksum" in name]
    await bucket("PUT", f"{url}&partNumber=2", b"data", {"x-amz-checksum-crc32": CRC32_OF_DATA})
    await bucket("PUT", "/photos/source", b"data")
    copied = await bucket("PUT", f"{url}&partNumber=3", headers={"x-amz-copy-source": "/photos/source"})
    assert set(copied.xml) == {"@xmlns", "LastModified", "ETag"}
    assert b"Checksum" not in (await bucket("GET", url)).body
    assert (await bucket("POST", url, list_of(part, "CRC64NVME"))).status == 200, "release 0.12 returned this one"


async def test_any_true_checksum_of_a_part_passes_while_a_member_may_have_shown_it(
    bucket: Any, monkeypatch: Any
) -> None:
    url, part = await begin_with_a_part(bucket, {}, {"x-amz-checksum-crc32": CRC32_OF_DATA})
    monkeypatch.setattr(members, "below", lambda view, level: ("n2",) if level >= members.LISTED_CHECKSUMS else ())
    assert (await bucket("POST", url, list_of(part, "CRC32"))).status == 200


async def test_the_expected_digest_of_a_part_is_in_base64(bucket: Any) -> None:
    wrong = b64encode(bytes(range(16))).decode()
    _, part = await begin_with_a_part(bucket, {}, {"Content-MD5": wrong})
    assert (part.code, part.xml["ExpectedDigest"]) == ("BadDigest", wrong)


async def test_a_list_of_uploads_has_a_prefix_only_if_one_was_sent(bucket: Any) -> None:
    assert "Prefix" not in (await bucket("GET", "/photos?uploads")).xml
    assert (await bucket("GET", "/photos?uploads&prefix=a")).xml["Prefix"] == "a"


SSE, LOCK = "x-amz-server-side-encryption", "x-amz-object-lock"


@pytest.mark.parametrize(
    ("headers", "name", "value"),
    [
        ({f"{LOCK}-mode": "GOVERNANCE"}, f"{LOCK}-retain-until-date", None),
        ({f"{LOCK}-retain-until-date": "2099-01-01T00:00:00Z"}, f"{LOCK}-mode", None),
        ({f"{SSE}-customer-algorithm": "KMS"}, SSE, "KMS"),
        ({f"{SSE}-customer-algorithm": "AES256"}, SSE, None),
        ({f"{SSE}-customer-key": "AAAA"}, SSE, None),
        (
            {f"{SSE}-customer-algorithm": "AES256", f"{SSE}-customer-key": "A" * 43, f"{SSE}-customer-key-md5": "A"},
            SSE,
            None,
        ),
        ({f"{SSE}-aws-kms-key-id": "key"}, SSE, None),
        ({SSE: "AES256", f"{SSE}-customer-algorithm": "KMS"}, SSE, "AES256"),
    ],
)
async def test_an_error_names_the_argument_that_amazon_names(
    client: Any, headers: dict[str, str], name: str, value: str | None
) -> None:
    await client("PUT", "/locked", headers={"x-amz-bucket-object-lock-enabled": "true"})
    error = (await client("PUT", "/locked/k", b"data", headers)).xml
    assert (error["ArgumentName"], error.get("ArgumentValue"), "ArgumentValue" in error) == (name, value, bool(value))
