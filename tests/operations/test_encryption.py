"""Encrypted objects through dispatch: what clients see, and what is stored."""

import base64
import hashlib
import re
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import contents
from mys3d.auth.transit import Transit
from mys3d.errors import Unavailable
from mys3d.model.sealing import sealed_length
from mys3d.registry import usage
from tests.auth.test_transit import WITH_TOKEN, MemoryVault

AES = {"x-amz-server-side-encryption": "AES256"}
DEFAULT = b"""<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>
<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"""
LONG = bytes(range(256)) * 1100  # more than four pieces


def customer(letter: str, prefix: str = "x-amz-") -> dict[str, str]:
    """The headers with a customer's key."""
    key = letter.encode() * 32
    head = f"{prefix}server-side-encryption-customer-"
    md5 = hashlib.md5(key, usedforsecurity=False).digest()
    return {
        f"{head}algorithm": "AES256",
        f"{head}key": base64.b64encode(key).decode(),
        f"{head}key-md5": base64.b64encode(md5).decode(),
    }


def named_key(name: str) -> dict[str, str]:
    return {"x-amz-server-side-encryption": "aws:kms", "x-amz-server-side-encryption-aws-kms-key-id": name}


def of_source(letter: str) -> dict[str, str]:
    return customer(letter, "x-amz-copy-source-")


def stored(client: Any) -> bytes:
    """The bytes of all blobs."""
    return b"".join(map(bytes, client.blobs._blobs.values()))


@pytest.mark.parametrize("given", [AES, customer("k")], ids=["ring", "customer"])
@pytest.mark.parametrize("body", [b"", b"plain text", LONG], ids=["empty", "short", "long"])
async def test_an_encrypted_object_is_read_as_it_was_sent(bucket: Any, given: dict[str, str], body: bytes) -> None:
    put = await bucket("PUT", "/photos/k", body, given)
    assert put.status == 200
    own = given if given != AES else {}
    found = await bucket("GET", "/photos/k", headers=own)
    assert (found.status, found.body, found.length) == (200, body, len(body))
    head = await bucket("HEAD", "/photos/k", headers=own)
    assert (head.status, head.length) == (200, len(body))
    shown = {name: text for name, text in given.items() if not name.endswith("-key")}
    for answer in (put, found, head):
        assert shown.items() <= answer.headers.items()
    assert (await bucket("GET", "/photos?list-type=2")).xml["Contents"]["Size"] == str(len(body))


@pytest.mark.parametrize(("first", "last"), [(0, 0), (65_535, 65_536), (70_000, 200_000), (131_072, 196_607)])
async def test_a_range_opens_what_it_touches(bucket: Any, first: int, last: int) -> None:
    await bucket("PUT", "/photos/k", LONG, AES)
    found = await bucket("GET", "/photos/k", headers={"Range": f"bytes={first}-{last}"})
    assert (found.status, found.body) == (206, LONG[first : last + 1])
    assert found.headers["content-range"] == f"bytes {first}-{last}/{len(LONG)}"


async def test_nothing_that_is_stored_is_plain_text_or_a_key(bucket: Any) -> None:
    text = b"a sentence that no one else may read"
    await bucket("PUT", "/photos/ring", text, AES)
    await bucket("PUT", "/photos/customer", text, customer("k"))
    rows = b"".join(key + row for key, row in bucket.services.ports.registry.view().scan(b"", b"\xff"))
    for place in (stored(bucket), rows):
        assert text not in place
        assert b"k" * 32 not in place
        assert base64.b64encode(b"k" * 32) not in place
    assert len(stored(bucket)) == 2 * sealed_length(len(text))


async def test_the_key_of_a_customer_is_needed_for_each_request(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", b"data", customer("k"))
    await bucket("PUT", "/photos/plain", b"data")
    for method in ("GET", "HEAD"):
        assert (await bucket(method, "/photos/k")).status == 400
        assert (await bucket(method, "/photos/k", headers=customer("x"))).status == 403
        assert (await bucket(method, "/photos/plain", headers=customer("k"))).status == 400
        assert (await bucket(method, "/photos/plain", headers=AES)).status == 400
    attributes = {"x-amz-object-attributes": "ObjectSize"}
    assert (await bucket("GET", "/photos/k?attributes", headers=attributes)).code == "InvalidRequest"
    found = await bucket("GET", "/photos/k?attributes", headers={**attributes, **customer("k")})
    assert found.xml["ObjectSize"] == "4"


@pytest.mark.parametrize(
    ("changes", "code"),
    [
        ({"algorithm": "AES192"}, "InvalidEncryptionAlgorithmError"),
        ({"algorithm": None}, "InvalidArgument"),
        ({"key": None}, "InvalidArgument"),
        ({"key": "***"}, "InvalidArgument"),
        ({"key": base64.b64encode(b"short").decode()}, "InvalidArgument"),
        ({"key-md5": None}, "InvalidArgument"),
        ({"key-md5": "AAAAAAAAAAAAAAAAAAAAAA=="}, "InvalidArgument"),
    ],
)
async def test_half_a_key_is_refused(bucket: Any, changes: dict[str, str | None], code: str) -> None:
    head = "x-amz-server-side-encryption-customer-"
    given = {**customer("k"), **{head + name: text for name, text in changes.items()}}
    sent = {name: text for name, text in given.items() if text is not None}
    assert (await bucket("PUT", "/photos/k", b"data", sent)).code == code


@pytest.mark.parametrize(
    ("given", "code"),
    [
        ({"x-amz-server-side-encryption": "aes:kms"}, "InvalidArgument"),
        ({"x-amz-server-side-encryption": "aws:kms"}, "KMS.NotFoundException"),  # no one has made aws/s3
        ({"x-amz-server-side-encryption": "aws:kms:dsse"}, "NotImplemented"),
        ({"x-amz-server-side-encryption-aws-kms-key-id": "k"}, "InvalidArgument"),
        ({**AES, "x-amz-server-side-encryption-aws-kms-key-id": "k"}, "InvalidArgument"),
        ({**AES, **customer("k")}, "InvalidArgument"),
        (named_key(f"arn:{'x' * 3000}:key/SSE-S3"), "InvalidArgument"),
        ({**named_key("SSE-S3"), "x-amz-server-side-encryption-context": "AAAA" * 600}, "InvalidArgument"),
    ],
)
async def test_what_cannot_be_done_is_refused(bucket: Any, given: dict[str, str], code: str) -> None:
    assert (await bucket("PUT", "/photos/k", b"data", given)).code == code


PART = bytes(range(251)) * (limits.part_bytes_min // 251 + 1)


@pytest.mark.parametrize("given", [AES, customer("k")], ids=["ring", "customer"])
async def test_parts_are_encrypted_each_on_its_own(bucket: Any, given: dict[str, str]) -> None:
    own = given if given != AES else {}
    begun = await bucket("POST", "/photos/k?uploads", headers=given)
    upload = begun.xml["UploadId"]
    tags = []
    for number, body in ((1, b"replaced"), (1, PART), (2, b"the end")):
        put = await bucket("PUT", f"/photos/k?partNumber={number}&uploadId={upload}", body, own)
        tags.append(put.headers["etag"])
    if own:
        assert (await bucket("PUT", f"/photos/k?partNumber=3&uploadId={upload}", b"x")).code == "InvalidRequest"
    listed = (await bucket("GET", f"/photos/k?uploadId={upload}")).xml["Part"]
    assert [part["Size"] for part in listed] == [str(len(PART)), "7"]
    parts = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{tags[n]}</ETag></Part>" for n in (1, 2))
    document = f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode()
    done = await bucket("POST", f"/photos/k?uploadId={upload}", document, own)
    assert done.status == 200
    whole = PART + b"the end"
    found = await bucket("GET", "/photos/k", headers=own)
    assert (found.body == whole, found.length) == (True, len(whole))
    assert (await bucket("GET", "/photos/k?partNumber=2", headers=own)).body == b"the end"
    start = len(PART) - 5
    found = await bucket("GET", "/photos/k", headers={**own, "Range": f"bytes={start}-{start + 6}"})
    assert found.body == whole[start : start + 7]
    shown = {name: text for name, text in given.items() if not name.endswith("-key")}
    for answer in (begun, done, found):
        assert shown.items() <= answer.headers.items()


@pytest.mark.parametrize("target", [{}, AES, customer("t")], ids=["to-plain", "to-ring", "to-customer"])
@pytest.mark.parametrize("source", [{}, AES, customer("s")], ids=["plain", "ring", "customer"])
async def test_a_copy_has_the_key_that_its_request_names(
    bucket: Any, source: dict[str, str], target: dict[str, str]
) -> None:
    await bucket("PUT", "/photos/source", LONG, source)
    named = {"x-amz-copy-source": "/photos/source", **(of_source("s") if source == customer("s") else {})}
    assert (await bucket("PUT", "/photos/copy", headers={**named, **target})).status == 200
    own = target if target != AES else {}
    assert (await bucket("GET", "/photos/copy", headers=own)).body == LONG
    upload = (await bucket("POST", "/photos/parts?uploads", headers=target)).xml["UploadId"]
    part = {**named, **own, "x-amz-copy-source-range": "bytes=65530-200000"}
    made = await bucket("PUT", f"/photos/parts?partNumber=1&uploadId={upload}", headers=part)
    document = f"<Part><PartNumber>1</PartNumber><ETag>{made.xml['ETag']}</ETag></Part>"
    document = f"<CompleteMultipartUpload>{document}</CompleteMultipartUpload>"
    assert (await bucket("POST", f"/photos/parts?uploadId={upload}", document.encode(), own)).status == 200
    assert (await bucket("GET", "/photos/parts", headers=own)).body == LONG[65530:200001]


async def test_a_copy_under_the_same_key_moves_no_bytes(bucket: Any) -> None:
    await bucket("PUT", "/photos/ring", LONG, AES)
    await bucket("PUT", "/photos/customer", LONG, customer("k"))
    before = len(stored(bucket))
    assert (await bucket("PUT", "/photos/a", headers={"x-amz-copy-source": "/photos/ring", **AES})).status == 200
    keys = {**customer("k"), **of_source("k"), "x-amz-copy-source": "/photos/customer"}
    assert (await bucket("PUT", "/photos/b", headers=keys)).status == 200
    assert len(stored(bucket)) == before
    assert (await bucket("GET", "/photos/a")).body == LONG
    assert (await bucket("GET", "/photos/b", headers=customer("k"))).body == LONG


async def test_an_entity_tag_says_nothing_of_what_a_customer_encrypted(bucket: Any) -> None:
    md5 = hashlib.md5(b"data", usedforsecurity=False).hexdigest()
    assert (await bucket("PUT", "/photos/ring", b"data", AES)).headers["etag"] == f'"{md5}"'
    found = (await bucket("PUT", "/photos/customer", b"data", customer("k"))).headers["etag"]
    assert re.fullmatch('"[0-9a-f]{32}"', found)
    assert found != f'"{md5}"'


@pytest.mark.parametrize("given", [customer("k"), named_key("alias/team")], ids=["customer", "named"])
async def test_a_part_keeps_its_etag_when_it_is_sent_again_and_its_md5_is_verified(
    bucket: Any, with_ports: Any, given: dict[str, str]
) -> None:
    bucket = with_ports(bucket, key_server=Transit(MemoryVault(), WITH_TOKEN))
    upload = (await bucket("POST", "/photos/k?uploads", headers=given)).xml["UploadId"]
    path, own = f"/photos/k?partNumber=1&uploadId={upload}", given if given == customer("k") else {}
    with_md5 = own | {"content-md5": base64.b64encode(hashlib.md5(b"data").digest()).decode()}
    sent = [(b"data", own), (b"data", own), (b"data", with_md5), (b"other", own)]
    *same, other = [(await bucket("PUT", path, body, headers)).headers["etag"] for body, headers in sent]
    assert len(set(same)) == 1
    assert other not in same
    assert (await bucket("PUT", path, b"other", with_md5)).code == "BadDigest"
    assert (await bucket("PUT", "/photos/k", b"other", given | with_md5)).code == "BadDigest"


@pytest.mark.parametrize("given", [AES, named_key("alias/team")], ids=["default", "named"])
async def test_nothing_opens_without_the_key_server(bucket: Any, with_ports: Any, given: dict[str, str]) -> None:
    server = MemoryVault()
    one, two, three = (with_ports(bucket, key_server=Transit(server, WITH_TOKEN)) for _ in range(3))
    assert (await one("PUT", "/photos/k", b"data", given)).status == 200
    assert (await one("PUT", "/photos/k", b"data", named_key("mistyped"))).code == "KMS.NotFoundException"
    assert (await two("GET", "/photos/k")).body == b"data"
    assert not any(b"wrapping key" in row for _, row in bucket.services.ports.registry.view().scan(b"", b"\xff"))
    assert (await bucket("GET", "/photos/k")).status == 503
    server.versions.clear()
    assert (await three("GET", "/photos/k")).code == "AccessDenied"
    server.fault = Unavailable("it is down")
    assert (await three("GET", "/photos/k")).status == (await three("PUT", "/photos/k", b"x", given)).status == 503
    assert (await three("DELETE", "/photos/k")).status == 204


async def test_a_copy_moves_an_object_from_the_ring_to_the_key_server(bucket: Any, with_ports: Any) -> None:
    await bucket("PUT", "/photos/k", b"data", AES)
    node = with_ports(bucket, key_server=Transit(MemoryVault(), WITH_TOKEN))
    assert (await node("PUT", "/photos/k", headers={"x-amz-copy-source": "/photos/k", **AES})).status == 200
    assert (await node("GET", "/photos/k")).body == b"data"
    assert (await bucket("GET", "/photos/k")).status == 503


@pytest.mark.parametrize("given", [AES, customer("k")], ids=["ring", "customer"])
async def test_checksums_are_plain_for_clients_and_encrypted_in_rows(bucket: Any, given: dict[str, str]) -> None:
    own, source = ({}, {}) if given == AES else (given, of_source("k"))
    digest = hashlib.sha256(b"1234").digest()
    text, of_parts = base64.b64encode(digest).decode(), hashlib.sha256(digest).digest()
    algorithm, mode = {"x-amz-checksum-algorithm": "SHA256"}, {"x-amz-checksum-mode": "ENABLED"}
    await bucket("PUT", "/photos/k", b"1234", given | algorithm)
    begun = await bucket("POST", "/photos/p?uploads", headers=given | algorithm)
    upload = f"/photos/p?uploadId={begun.xml['UploadId']}"
    etag = (await bucket("PUT", f"{upload}&partNumber=1", b"1234", own)).headers["etag"]
    assert (await bucket("GET", upload, headers=own)).xml["Part"]["ChecksumSHA256"] == text
    assert ("ChecksumSHA256" in (await bucket("GET", upload)).xml["Part"]) == (given == AES)
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag><ChecksumSHA256>{text}</ChecksumSHA256></Part>"
    document = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
    done, again = [(await bucket("POST", upload, document, own)).xml for _ in range(2)]
    assert done["ChecksumSHA256"] == f"{base64.b64encode(of_parts).decode()}-1"
    assert (again["ETag"], again.get("ChecksumSHA256")) == (done["ETag"], None)
    wanted = {"x-amz-object-attributes": "Checksum,ObjectParts"}
    found = (await bucket("GET", "/photos/p?attributes", headers=own | wanted)).xml
    assert found["ObjectParts"]["Part"]["ChecksumSHA256"] == text
    assert found["Checksum"]["ChecksumSHA256"].startswith(base64.b64encode(of_parts).decode())
    await bucket("PUT", "/photos/same", headers={"x-amz-copy-source": "/photos/k", **source, **given})
    await bucket("PUT", "/photos/other", headers={"x-amz-copy-source": "/photos/p", **source, **customer("t")})
    await bucket("PUT", "/photos/renamed?renameObject", headers={"x-amz-rename-source": "k"})
    for name, key in (("renamed", own), ("same", own), ("p?partNumber=1", own), ("other", customer("t"))):
        read = await bucket("GET", f"/photos/{name}", headers=key | mode)
        assert (read.body, read.headers["x-amz-checksum-sha256"]) == (b"1234", text)
    rows = b"".join(row for _, row in bucket.services.ports.registry.view().scan(b"", b"\xff"))
    assert digest not in rows
    assert of_parts not in rows


async def test_bytes_are_counted_as_clients_see_them(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", LONG, AES)
    ports = bucket.services.ports
    assert (await contents.count_contents(ports, calls.CountContents("photos"))).bytes_count == len(LONG)
    assert usage.census(ports.registry.view()).total.bytes_count == len(LONG)


async def test_a_refusal_that_is_a_sentence_names_its_header_in_another(bucket: Any) -> None:
    refused = await bucket("PUT", "/photos/k", b"x", {"x-amz-server-side-encryption": "aws:kms:dsse"})
    assert refused.message.endswith("use aws:kms. This concerns the header x-amz-server-side-encryption.")
