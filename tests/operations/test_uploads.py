"""Uploads in parts through dispatch: begin, put parts, complete, abort."""

import base64
import hashlib
from typing import Any

import pytest

from mys3d import limits
from mys3d.engine.hashing import hash_of
from mys3d.errors import Reason, Rejected
from mys3d.operations.dispatch import dispatch
from mys3d.registry import queries
from mys3d.s3.checksums import ALGORITHMS, Algorithm
from tests.operations.conftest import Body


async def begin_key(client: Any, key: str = "k", **headers: str) -> str:
    begun = await client("POST", f"/photos/{key}?uploads", headers={n.replace("_", "-"): v for n, v in headers.items()})
    assert begun.status == 200, begun.body
    return str(begun.xml["UploadId"])


async def test_an_upload_is_begun_under_an_id_of_its_own(bucket: Any) -> None:
    begun = await bucket("POST", "/photos/a%20b?uploads")
    assert (begun.xml["Bucket"], begun.xml["Key"]) == ("photos", "a b")
    assert begun.headers["content-type"] == "application/xml"
    assert "x-amz-checksum-algorithm" not in begun.headers
    assert begun.xml["UploadId"] != (await bucket("POST", "/photos/a%20b?uploads")).xml["UploadId"]


@pytest.mark.parametrize(
    ("headers", "kind"),
    [
        ({"x-amz-checksum-algorithm": "sha256"}, "COMPOSITE"),
        ({"x-amz-checksum-algorithm": "CRC32", "x-amz-checksum-type": "FULL_OBJECT"}, "FULL_OBJECT"),
        ({"x-amz-checksum-algorithm": "CRC64NVME"}, "FULL_OBJECT"),
    ],
)
async def test_the_checksum_of_an_upload_is_returned(bucket: Any, headers: dict[str, str], kind: str) -> None:
    begun = await bucket("POST", "/photos/k?uploads", headers=headers)
    assert begun.headers["x-amz-checksum-algorithm"] == headers["x-amz-checksum-algorithm"].upper()
    assert begun.headers["x-amz-checksum-type"] == kind


@pytest.mark.parametrize(
    ("path", "headers", "code"),
    [
        ("/photos/k", {"x-amz-checksum-algorithm": "CRC99"}, "InvalidRequest"),
        ("/photos/k", {"x-amz-checksum-type": "COMPOSITE"}, "InvalidRequest"),
        ("/photos/k", {"x-amz-checksum-algorithm": "SHA1", "x-amz-checksum-type": "FULL_OBJECT"}, "InvalidRequest"),
        ("/photos/k", {"x-amz-storage-class": "BEST"}, "InvalidStorageClass"),
        ("/photos/k", {"x-amz-meta-a": "v" * 3000}, "MetadataTooLarge"),
        ("/nobody/k", {}, "NoSuchBucket"),
        (f"/photos/{'k' * 1025}", {}, "KeyTooLongError"),
    ],
)
async def test_an_upload_that_cannot_be_begun(bucket: Any, path: str, headers: dict[str, str], code: str) -> None:
    assert (await bucket("POST", f"{path}?uploads", headers=headers)).code == code


async def test_an_aborted_upload_is_gone(bucket: Any) -> None:
    upload = await begin_key(bucket)
    assert (await bucket("DELETE", f"/photos/k?uploadId={upload}")).status == 204
    assert (await bucket("DELETE", f"/photos/k?uploadId={upload}")).code == "NoSuchUpload"
    assert (await bucket("PUT", f"/photos/k?partNumber=1&uploadId={upload}", b"x")).code == "NoSuchUpload"


@pytest.mark.parametrize("path", ["/photos/other?uploadId={}", "/photos/k?uploadId=none", "/photos/k?uploadId={}0"])
async def test_an_upload_is_named_by_its_whole_id_and_its_key(bucket: Any, path: str) -> None:
    upload = await begin_key(bucket)
    assert (await bucket("DELETE", path.format(upload))).code == "NoSuchUpload"


async def test_an_id_with_another_token_is_unknown(bucket: Any) -> None:
    upload = await begin_key(bucket)
    guessed = upload[:-1] + ("0" if upload[-1] != "0" else "1")
    for method, query in (("DELETE", ""), ("GET", ""), ("PUT", "partNumber=1&")):
        assert (await bucket(method, f"/photos/k?{query}uploadId={guessed}")).code == "NoSuchUpload"
    listed = b"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>x</ETag></Part></CompleteMultipartUpload>"
    assert (await bucket("POST", f"/photos/k?uploadId={guessed}", listed)).code == "NoSuchUpload"


async def test_a_bucket_goes_in_spite_of_an_upload(bucket: Any) -> None:
    await begin_key(bucket)
    assert (await bucket("DELETE", "/photos")).status == 204
    view = bucket.services.ports.registry.view()
    assert [key for _, key, _ in queries.uploads_orphaned(view)] == ["k"]


BODY = b"hello"


async def begin(client: Any, headers: dict[str, str] | None = None) -> str:
    begun = await client("POST", "/photos/k?uploads", headers=headers)
    return f"/photos/k?uploadId={begun.xml['UploadId']}"


async def test_a_part_is_answered_with_its_md5_and_its_checksum(bucket: Any) -> None:
    upload = await begin(bucket, {"x-amz-checksum-algorithm": "CRC64NVME"})
    put = await bucket("PUT", f"{upload}&partNumber=1", BODY)
    assert (put.status, put.headers["etag"]) == (200, f'"{hashlib.md5(BODY).hexdigest()}"')
    assert put.headers["x-amz-checksum-crc64nvme"] == "M3eFcAZSQlc="
    assert "x-amz-checksum-type" not in put.headers


@pytest.mark.parametrize("algorithm", ALGORITHMS.values(), ids=lambda algorithm: algorithm.name)
async def test_a_part_has_the_checksum_of_its_upload(bucket: Any, algorithm: Algorithm) -> None:
    upload = await begin(bucket, {"x-amz-checksum-algorithm": algorithm.name})
    value = base64.b64encode(hash_of(algorithm.hash, BODY)).decode()
    told = await bucket("PUT", f"{upload}&partNumber=1", BODY, {algorithm.header: value})
    assert told.headers[algorithm.header] == value
    untold = await bucket("PUT", f"{upload}&partNumber=2", BODY)
    assert untold.headers[algorithm.header] == value
    wrong = base64.b64encode(bytes(algorithm.size)).decode()
    assert (await bucket("PUT", f"{upload}&partNumber=3", BODY, {algorithm.header: wrong})).code == "BadDigest"


async def test_a_part_with_the_checksum_of_another_algorithm_is_refused(bucket: Any) -> None:
    upload = await begin(bucket, {"x-amz-checksum-algorithm": "SHA1"})
    put = await bucket("PUT", f"{upload}&partNumber=1", BODY, {"x-amz-checksum-crc32": "NhCmhg=="})
    assert (put.code, "expected checksum Type: sha1" in put.message) == ("InvalidRequest", True)


@pytest.mark.parametrize(
    ("number", "headers", "code"),
    [
        ("0", {}, "InvalidArgument"),
        ("10001", {}, "InvalidArgument"),
        ("x", {}, "InvalidArgument"),
        ("1", {"Content-MD5": "AAAAAAAAAAAAAAAAAAAAAA=="}, "BadDigest"),
        ("1", {"Content-Length": str(limits.put_bytes_max + 1)}, "EntityTooLarge"),
        ("1", {"Content-Length": "6"}, "IncompleteBody"),
    ],
)
async def test_a_part_that_is_refused(bucket: Any, number: str, headers: dict[str, str], code: str) -> None:
    upload = await begin(bucket)
    assert (await bucket("PUT", f"{upload}&partNumber={number}", BODY, headers)).code == code
    assert "Part" not in (await bucket("GET", upload)).xml


async def test_the_body_of_a_part_without_an_upload_is_not_read(bucket: Any) -> None:
    body = Body(BODY)
    request = bucket.signed("PUT", f"/photos/k?partNumber=1&uploadId={'0' * 48}", BODY)
    assert (await dispatch(bucket.services, request, body)).status == 404
    assert not body.was_read


async def test_a_part_put_again_takes_the_place_of_the_first(bucket: Any) -> None:
    upload = await begin(bucket)
    await bucket("PUT", f"{upload}&partNumber=1", b"first")
    await bucket("PUT", f"{upload}&partNumber=1", b"second!")
    part = (await bucket("GET", upload)).xml["Part"]
    assert (part["Size"], part["ETag"]) == ("7", f'"{hashlib.md5(b"second!").hexdigest()}"')


ONE, TWO = b"first part", b"the last"
CRC32 = {"x-amz-checksum-algorithm": "CRC32"}


@pytest.fixture(autouse=True)
def small_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "part_bytes_min", 9)


def listed(*parts: tuple[int, str], extra: str = "") -> bytes:
    rows = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{etag}</ETag>{extra}</Part>" for n, etag in parts)
    xmlns = "http://s3.amazonaws.com/doc/2006-03-01/"
    return f'<CompleteMultipartUpload xmlns="{xmlns}">{rows}</CompleteMultipartUpload>'.encode()


def md5(data: bytes) -> str:
    return hashlib.md5(data).hexdigest()


def etag_of(*parts: bytes) -> str:
    return f'"{md5(b"".join(hashlib.md5(part).digest() for part in parts))}-{len(parts)}"'


async def uploaded(client: Any, headers: dict[str, str] | None = None) -> str:
    upload = await begin(client, headers)
    for number, data in ((1, ONE), (2, TWO)):
        assert (await client("PUT", f"{upload}&partNumber={number}", data)).status == 200
    return upload


BOTH = listed((1, md5(ONE)), (2, f'"{md5(TWO)}"'))


async def test_parts_become_an_object(bucket: Any) -> None:
    upload = await uploaded(bucket, {"x-amz-meta-a": "b", "Content-Type": "text/x"})
    assert (await bucket("GET", "/photos/k")).code == "NoSuchKey"
    done = await bucket("POST", upload, BOTH)
    assert done.status == 200
    assert {name: done.xml[name] for name in ("Location", "Bucket", "Key", "ETag")} == {
        "Location": "http://localhost:9000/photos/k",
        "Bucket": "photos",
        "Key": "k",
        "ETag": etag_of(ONE, TWO),
    }
    found = await bucket("GET", "/photos/k")
    assert (found.body, found.headers["etag"]) == (ONE + TWO, etag_of(ONE, TWO))
    assert (found.headers["x-amz-meta-a"], found.headers["content-type"]) == ("b", "text/x")
    ranged = await bucket("GET", "/photos/k", headers={"Range": "bytes=8-12"})
    assert (ranged.status, ranged.body) == (206, (ONE + TWO)[8:13])
    assert (await bucket("GET", upload)).code == "NoSuchUpload"


async def test_parts_that_are_not_listed_do_not_count(bucket: Any) -> None:
    upload = await uploaded(bucket)
    await bucket("PUT", f"{upload}&partNumber=9", b"never mind")
    assert (await bucket("POST", upload, listed((2, md5(TWO))))).status == 200
    assert (await bucket("GET", "/photos/k")).body == TWO


@pytest.mark.parametrize(
    ("body", "code"),
    [
        (listed(), "InvalidRequest"),
        (b"", "InvalidRequest"),
        (b"<Complete", "MalformedXML"),
        (listed((1, md5(ONE)), extra="<Size>5</Size>"), "MalformedXML"),
        (b"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber></Part></CompleteMultipartUpload>", "MalformedXML"),
        (listed((2, md5(TWO)), (1, md5(ONE))), "InvalidPartOrder"),
        (listed((1, md5(ONE)), (1, md5(ONE))), "InvalidPartOrder"),
        (listed((0, md5(ONE)), (1, md5(ONE))), "InvalidArgument"),
        (listed((1, md5(ONE)), (3, md5(TWO))), "InvalidPart"),
        (listed((1, md5(TWO))), "InvalidPart"),
        (listed((1, "x")), "InvalidPart"),
        (listed((1, md5(ONE)), extra="<ChecksumCRC64NVME>AAAAAAAAAAA=</ChecksumCRC64NVME>"), "InvalidPart"),
        (listed((1, md5(ONE)), extra="<ChecksumSHA1>AAAAAAAAAAAAAAAAAAAAAAAAAAA=</ChecksumSHA1>"), "InvalidPart"),
        (listed((1, md5(ONE)), extra="<ChecksumCRC64NVME>bad</ChecksumCRC64NVME>"), "InvalidRequest"),
        (listed((1, md5(ONE)), extra="<ChecksumSHA1>bad</ChecksumSHA1>"), "InvalidRequest"),
    ],
)
async def test_a_list_that_is_refused_leaves_the_upload_open(bucket: Any, body: bytes, code: str) -> None:
    upload = await uploaded(bucket)
    assert (await bucket("POST", upload, body)).code == code
    assert (await bucket("POST", upload, BOTH)).status == 200


async def test_only_the_last_part_may_be_small(bucket: Any) -> None:
    upload = await begin(bucket)
    for number, data in ((1, TWO), (2, ONE)):
        await bucket("PUT", f"{upload}&partNumber={number}", data)
    refused = await bucket("POST", upload, listed((1, md5(TWO)), (2, md5(ONE))))
    assert (refused.code, refused.xml["PartNumber"], refused.xml["ProposedSize"]) == ("EntityTooSmall", "1", "8")


async def test_an_object_is_at_most_as_large_as_one_may_be(bucket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    upload = await uploaded(bucket)
    monkeypatch.setattr(limits, "object_bytes_max", 17)
    assert (await bucket("POST", upload, BOTH)).code == "EntityTooLarge"


async def test_parts_that_no_command_can_name_are_refused(bucket: Any, with_ports: Any) -> None:
    class Full:
        """A registry that finds each command too large."""

        def __getattr__(self, name: str) -> Any:
            return getattr(bucket.services.ports.registry, name)

        async def propose(self, command: Any) -> None:
            raise Rejected(Reason.TOO_LARGE, "a command has at most 131072 bytes")

    upload = await uploaded(bucket)
    found = await with_ports(bucket, registry=Full())("POST", upload, BOTH)
    assert (found.status, found.code) == (400, "EntityTooLarge")
    assert "differ in size" in found.message
    assert (await bucket("POST", upload, BOTH)).status == 200


async def test_the_size_of_the_object_may_be_checked(bucket: Any) -> None:
    upload = await uploaded(bucket)
    for size in ("17", str(limits.object_bytes_max)):
        refused = await bucket("POST", upload, BOTH, {"x-amz-mp-object-size": size})
        assert (refused.code, f"value {size} does not match" in refused.message) == ("InvalidRequest", True)
    assert (await bucket("POST", upload, BOTH, {"x-amz-mp-object-size": "18"})).status == 200


async def test_a_condition_is_decided_when_the_object_becomes_visible(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", b"there")
    upload = await uploaded(bucket)
    refused = await bucket("POST", upload, BOTH, {"If-None-Match": "*"})
    assert (refused.status, refused.code, refused.xml["Condition"]) == (412, "PreconditionFailed", "If-None-Match")
    assert (await bucket("POST", upload, BOTH, {"If-Match": '"x"'})).code == "PreconditionFailed"
    present = {"If-None-Match": f'"{md5(b"there")}"'}
    assert (await bucket("POST", upload, BOTH, present)).code == "PreconditionFailed"
    assert (await bucket("POST", upload, BOTH, {"If-Match": f'"{md5(b"there")}"'})).status == 200


async def test_a_condition_on_a_key_that_changed_since_the_upload_began_is_a_conflict(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", b"there")
    upload = await uploaded(bucket)
    await bucket("DELETE", "/photos/k")
    refused = await bucket("POST", upload, BOTH, {"If-None-Match": "*"})
    assert (refused.status, refused.code) == (409, "ConditionalRequestConflict")
    assert refused.xml["Condition"] == "If-None-Match"
    again = await uploaded(bucket)
    assert (await bucket("POST", again, BOTH, {"If-None-Match": "*"})).status == 200


async def test_a_condition_that_an_upload_was_begun_with_holds_at_its_end(bucket: Any) -> None:
    once = {"If-None-Match": "*"}
    first, second = [await uploaded(bucket, once) for _ in range(2)]
    assert (await bucket("POST", first, BOTH)).status == 200
    refused = await bucket("POST", second, BOTH)
    assert (refused.status, refused.xml["Condition"]) == (412, "If-None-Match")
    assert (await bucket("POST", "/photos/k?uploads", headers=once)).status == 412  # nothing is uploaded in vain
    etag = (await bucket("HEAD", "/photos/k")).headers["etag"]
    assert (await bucket("POST", await uploaded(bucket, {"If-Match": etag}), BOTH)).status == 200


async def test_the_same_complete_again_has_the_same_answer(bucket: Any) -> None:
    upload = await uploaded(bucket, CRC32)
    once = {"If-None-Match": "*"}
    first = await bucket("POST", upload, BOTH, once)
    assert first.status == 200
    again = await bucket("POST", upload, BOTH, once)
    assert (again.status, again.body) == (200, first.body)
    assert (await bucket("DELETE", "/photos/k")).status == 204
    assert (await bucket("POST", upload, BOTH, once)).body == first.body
    assert (await bucket("GET", "/photos/k")).code == "NoSuchKey"
    for other in (listed((1, md5(ONE))), listed((1, "zz"))):
        assert (await bucket("POST", upload, other)).code == "NoSuchUpload"
    assert (await bucket("DELETE", upload)).code == "NoSuchUpload"


@pytest.mark.parametrize("algorithm", ALGORITHMS.values(), ids=lambda algorithm: algorithm.name)
@pytest.mark.parametrize("kind", ["COMPOSITE", "FULL_OBJECT"])
async def test_the_checksum_of_an_object_in_parts(bucket: Any, algorithm: Algorithm, kind: str) -> None:
    if kind not in algorithm.kinds:
        return
    upload = await uploaded(bucket, {"x-amz-checksum-algorithm": algorithm.name, "x-amz-checksum-type": kind})
    values = [hash_of(algorithm.hash, data) for data in (ONE, TWO)]
    whole = hash_of(algorithm.hash, ONE + TWO if kind == "FULL_OBJECT" else b"".join(values))
    text = base64.b64encode(whole).decode() + ("-2" if kind == "COMPOSITE" else "")
    parts = [
        f"<Part><PartNumber>{n}</PartNumber><ETag>{md5(data)}</ETag>"
        f"<{algorithm.element}>{base64.b64encode(value).decode()}</{algorithm.element}></Part>"
        for n, data, value in ((1, ONE, values[0]), (2, TWO, values[1]))
    ]
    body = f"<CompleteMultipartUpload>{''.join(parts)}</CompleteMultipartUpload>".encode()
    wrong = base64.b64encode(bytes(algorithm.size)).decode()
    assert (await bucket("POST", upload, body, {algorithm.header: wrong})).code == "BadDigest"
    other = "COMPOSITE" if kind == "FULL_OBJECT" else "FULL_OBJECT"
    assert (await bucket("POST", upload, body, {"x-amz-checksum-type": other})).code == "InvalidRequest"
    done = await bucket("POST", upload, body, {algorithm.header: text, "x-amz-checksum-type": kind})
    assert (done.status, done.xml[algorithm.element], done.xml["ChecksumType"]) == (200, text, kind)
    found = await bucket("HEAD", "/photos/k", headers={"x-amz-checksum-mode": "ENABLED"})
    assert (found.headers[algorithm.header], found.headers["x-amz-checksum-type"]) == (text, kind)


async def test_an_upload_without_a_checksum_header_has_the_default_one(bucket: Any) -> None:
    upload = await uploaded(bucket)
    done = await bucket("POST", upload, BOTH)
    assert done.xml["ChecksumCRC64NVME"] == base64.b64encode(hash_of("crc64nvme", ONE + TWO)).decode()
    assert done.xml["ChecksumType"] == "FULL_OBJECT"


async def test_a_composite_checksum_of_other_parts_is_refused(bucket: Any) -> None:
    upload = await uploaded(bucket, CRC32)
    value = hash_of("crc32", hash_of("crc32", ONE) + hash_of("crc32", TWO))
    text = base64.b64encode(value).decode()
    assert (await bucket("POST", upload, BOTH, {"x-amz-checksum-crc32": f"{text}-3"})).code == "BadDigest"
    assert (await bucket("POST", upload, BOTH, {"x-amz-checksum-crc32": "bad"})).code == "InvalidRequest"
    assert (await bucket("POST", upload, BOTH, {"x-amz-checksum-sha1": f"{text}-2"})).code == "InvalidRequest"
    assert (await bucket("POST", upload, BOTH, {"x-amz-checksum-sha1": f"{'A' * 27}=-2"})).code == "BadDigest"
    two = {"x-amz-checksum-crc32": text, "x-amz-checksum-sha1": "AAAAAAAAAAAAAAAAAAAAAAAAAAA="}
    assert (await bucket("POST", upload, BOTH, two)).code == "InvalidRequest"
    assert (await bucket("POST", upload, BOTH, {"x-amz-checksum-crc32": text})).status == 200


async def test_the_new_version_is_returned_where_versions_are_kept(bucket: Any) -> None:
    assert "x-amz-version-id" not in (await bucket("POST", await uploaded(bucket), BOTH)).headers
    body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    assert (await bucket("PUT", "/photos?versioning", body)).status == 200
    upload = await uploaded(bucket)
    done = await bucket("POST", upload, BOTH)
    version = done.headers["x-amz-version-id"]
    assert (await bucket("GET", f"/photos/k?versionId={version}")).body == ONE + TWO
    assert (await bucket("POST", upload, BOTH)).headers["x-amz-version-id"] == version
