"""GetObject, HeadObject, GetObjectAttributes and GetObjectTorrent."""

import base64
import zlib
from dataclasses import replace
from typing import Any

import pytest

from mys3d import limits
from mys3d.errors import S3Error, Unavailable
from mys3d.model.body import InlineBlobs
from mys3d.model.names import Instant, VersionId
from mys3d.model.objects import Checksum, Content, Version
from mys3d.operations.objects import Stretch, stretch_of
from mys3d.ports import DirectoryUsage, DiskUsage
from mys3d.registry.memory import MemoryRows

BODY = b"0123456789"
MODIFIED = "Wed, 21 Oct 2015 07:28:00 GMT"


@pytest.fixture
async def stored(bucket: Any) -> Any:
    """A client of a bucket with the object `k`."""
    await bucket("PUT", "/photos/k", BODY, {"Content-Type": "text/plain"})
    return bucket


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_an_object_is_returned_with_its_headers(stored: Any, method: str) -> None:
    found = await stored(method, "/photos/k")
    assert found.status == 200
    assert found.body == (BODY if method == "GET" else b"")
    assert found.length == len(BODY)
    assert found.headers["etag"] == '"781e5e245d69b566979b86e28d23f2c7"'
    assert found.headers["content-type"] == "text/plain"
    assert found.headers["accept-ranges"] == "bytes"
    assert found.headers["last-modified"].endswith(" GMT")
    assert "x-amz-storage-class" not in found.headers
    assert "x-amz-checksum-crc64nvme" not in found.headers


@pytest.mark.parametrize("method", ["GET", "HEAD"])
@pytest.mark.parametrize(
    ("wanted", "start", "stop"), [("bytes=0-0", 0, 1), ("bytes=3-", 3, 10), ("bytes=-2", 8, 10), ("bytes=5-99", 5, 10)]
)
async def test_a_range_is_exactly_those_bytes(stored: Any, method: str, wanted: str, start: int, stop: int) -> None:
    found = await stored(method, "/photos/k", headers={"Range": wanted, "x-amz-checksum-mode": "ENABLED"})
    assert found.status == 206
    assert found.headers["content-range"] == f"bytes {start}-{stop - 1}/10"
    assert found.length == stop - start
    assert found.body == (BODY[start:stop] if method == "GET" else b"")
    assert "x-amz-checksum-crc64nvme" not in found.headers


async def test_a_range_outside_is_refused_with_the_size(stored: Any) -> None:
    found = await stored("GET", "/photos/k", headers={"Range": "bytes=10-12"})
    assert (found.status, found.code, found.xml["ActualObjectSize"]) == (416, "InvalidRange", "10")
    assert found.headers["content-range"] == "bytes */10"


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_a_download_goes_on_only_with_the_same_object(stored: Any, method: str) -> None:
    etag = (await stored("HEAD", "/photos/k")).headers["etag"]
    same = await stored(method, "/photos/k", headers={"Range": "bytes=3-", "If-Range": etag})
    assert (same.status, same.length) == (206, 7)
    other = await stored(method, "/photos/k", headers={"Range": "bytes=3-", "If-Range": '"other"'})
    assert (other.status, other.length) == (200, 10)
    beyond = await stored(method, "/photos/k", headers={"Range": "bytes=99-", "If-Range": '"other"'})
    assert beyond.status == 200


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_a_checksum_is_returned_on_request(stored: Any, method: str) -> None:
    found = await stored(method, "/photos/k", headers={"x-amz-checksum-mode": "ENABLED"})
    assert found.headers["x-amz-checksum-type"] == "FULL_OBJECT"
    assert len(found.headers["x-amz-checksum-crc64nvme"]) == 12


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_what_the_client_has_is_not_sent_again(stored: Any, method: str) -> None:
    etag = (await stored("HEAD", "/photos/k")).headers["etag"]
    found = await stored(method, "/photos/k", headers={"If-None-Match": etag})
    assert (found.status, found.body, found.headers["etag"]) == (304, b"", etag)
    assert "content-type" not in found.headers


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_an_object_that_is_not_sent_again_says_how_long_it_is_fresh(bucket: Any, method: str) -> None:
    fresh = {"cache-control": "max-age=60", "expires": "Wed, 21 Oct 2026 07:28:00 GMT"}
    etag = (await bucket("PUT", "/photos/k", b"data", {**fresh, "content-language": "en"})).headers["etag"]
    found = await bucket(method, "/photos/k", headers={"If-None-Match": etag})
    assert (found.status, "content-language" in found.headers) == (304, False)
    assert {name: found.headers[name] for name in fresh} == fresh
    asked = await bucket(method, "/photos/k?response-cache-control=no-cache", headers={"If-None-Match": etag})
    assert asked.headers["cache-control"] == "no-cache"


async def test_a_condition_that_fails_is_named(stored: Any) -> None:
    found = await stored("GET", "/photos/k", headers={"If-Match": "other"})
    assert (found.status, found.code, found.xml["Condition"]) == (412, "PreconditionFailed", "If-Match")
    past = await stored("GET", "/photos/k", headers={"If-Unmodified-Since": "Wed, 21 Oct 2009 07:28:00 GMT"})
    assert (past.status, past.xml["Condition"]) == (412, "If-Unmodified-Since")
    assert (await stored("HEAD", "/photos/k", headers={"If-Match": "other"})).body == b""


async def test_the_query_says_what_headers_to_answer_with(stored: Any) -> None:
    query = "response-content-type=image%2Fpng&response-cache-control=no-store&response-expires=never"
    found = await stored("GET", f"/photos/k?{query}")
    assert found.headers["content-type"] == "image/png"
    assert found.headers["cache-control"] == "no-store"
    assert found.headers["expires"] == "never"
    empty = await stored("GET", "/photos/k?response-content-type=&response-cache-control=")
    assert empty.headers == (await stored("GET", "/photos/k")).headers | {
        "x-amz-request-id": empty.headers["x-amz-request-id"]
    }, "an empty value says nothing"


async def test_a_client_whose_clock_is_fast_gets_news(stored: Any) -> None:
    headers = {"If-Modified-Since": "Wed, 21 Oct 2099 07:28:00 GMT"}
    for method in ("GET", "HEAD"):
        assert (await stored(method, "/photos/k", headers=headers)).status == 200


async def test_the_end_of_an_empty_object_is_read(bucket: Any) -> None:
    await bucket("PUT", "/photos/empty")
    found = await bucket("GET", "/photos/empty", headers={"Range": "bytes=-8"})
    assert (found.status, found.body, "content-range" in found.headers) == (200, b"", False)
    assert (await bucket("GET", "/photos/empty", headers={"Range": "bytes=0-"})).code == "InvalidRange"


@pytest.mark.parametrize("text", ["a%0D%0ASet-Cookie%3A%20x%3D1", "a%0Ab", "a%00b"])
async def test_the_query_cannot_add_a_header(stored: Any, text: str) -> None:
    found = await stored("GET", f"/photos/k?response-content-type={text}")
    assert found.code == "InvalidArgument"
    assert "set-cookie" not in found.headers


@pytest.mark.parametrize(
    ("method", "url", "status"),
    [("GET", "/photos/none", 404), ("HEAD", "/photos/none", 404), ("GET", "/none/k", 404), ("GET", "/photos/k/", 404)],
)
async def test_what_is_not_there_is_not_found(stored: Any, method: str, url: str, status: int) -> None:
    found = await stored(method, url)
    assert found.status == status
    assert (found.body == b"") is (method == "HEAD")


async def test_a_missing_key_is_named(stored: Any) -> None:
    found = await stored("GET", "/photos/none")
    assert (found.code, found.xml["Key"]) == ("NoSuchKey", "none")
    assert (await stored("GET", "/none/k")).code == "NoSuchBucket"


async def test_the_only_version_is_the_null_version(stored: Any) -> None:
    assert (await stored("GET", "/photos/k?versionId=null")).body == BODY


@pytest.mark.parametrize("method", ["GET", "DELETE"])
@pytest.mark.parametrize("version_id", ["1", "..", "3HL4kqtJlcpXrof3vjVBH40Nrjfkd"])
async def test_another_version_is_refused(stored: Any, method: str, version_id: str) -> None:
    found = await stored(method, f"/photos/k?versionId={version_id}")
    assert (found.status, found.code) == (400, "InvalidArgument")
    assert (await stored("GET", "/photos/k")).status == 200


async def test_an_empty_object_has_no_bytes(bucket: Any) -> None:
    await bucket("PUT", "/photos/empty", b"")
    found = await bucket("GET", "/photos/empty")
    assert (found.status, found.body, found.length) == (200, b"", 0)
    assert (await bucket("GET", "/photos/empty", headers={"Range": "bytes=0-"})).status == 416


async def test_a_large_object_is_streamed_in_pieces(bucket: Any) -> None:
    body = bytes(range(256)) * 4096 * 5
    request = bucket.signed("PUT", "/photos/large", body)
    await bucket.send(request, *[body[at : at + 65536] for at in range(0, len(body), 65536)])
    found = await bucket("GET", "/photos/large")
    assert (found.body == body, found.length) == (True, len(body))
    wanted = f"bytes={limits.blob_bytes_max - 3}-{limits.blob_bytes_max + 300_000}"
    part = await bucket("GET", "/photos/large", headers={"Range": wanted})
    assert part.body == body[limits.blob_bytes_max - 3 : limits.blob_bytes_max + 300_001]


class Bare:
    """Blobs that hold nothing, in one directory."""

    def __init__(self, offline: str) -> None:
        self._directory = DirectoryUsage("/srv/s3", 1, 1, 1, 0, False, offline)

    async def read(self, *_asked: object) -> None:
        raise Unavailable("nothing can be read here")

    def holds(self, _digest: bytes) -> bool:
        return False

    async def have(self, *_asked: object) -> bool:
        return False

    def usage(self) -> DiskUsage:
        return DiskUsage(1, 1, 0, False, (self._directory,))


@pytest.mark.parametrize("size", [10, limits.read_piece_bytes + 1])
@pytest.mark.parametrize(
    ("offline", "answer"), [("EIO", (503, "SlowDown", "1")), ("", (403, "InvalidObjectState", ""))]
)
async def test_missing_bytes_are_retryable_only_while_they_may_return(
    bucket: Any, with_ports: Any, size: int, offline: str, answer: tuple[int, str, str]
) -> None:
    await bucket.send(bucket.signed("PUT", "/photos/k", b"x" * size), b"x" * size)
    found = await with_ports(bucket, blobs=Bare(offline))("GET", "/photos/k")
    assert (found.status, found.code, found.headers.get("retry-after", "")) == answer


@pytest.fixture
async def in_parts(stored: Any, put_in_parts: Any) -> Any:
    """A client of a bucket with the object `p` of the parts `abc`, `de` and `f`."""
    await put_in_parts(stored, b"abc", b"de", b"f")
    return stored


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_one_part_is_read(in_parts: Any, method: str) -> None:
    found = await in_parts(method, "/photos/p?partNumber=2", headers={"x-amz-checksum-mode": "ENABLED"})
    assert (found.status, found.length, found.headers["content-range"]) == (206, 2, "bytes 3-4/6")
    assert found.headers["x-amz-mp-parts-count"] == "3"
    assert found.headers["etag"].endswith('-3"')
    assert len(found.headers["x-amz-checksum-sha256"]) == 44, "that of the part"
    assert found.headers["x-amz-checksum-type"] == "COMPOSITE", "that of the object"
    if method == "GET":
        assert found.body == b"de"


async def test_for_a_part_the_algorithm_of_its_object_is_returned(bucket: Any) -> None:
    upload = (await bucket("POST", "/photos/p?uploads")).xml["UploadId"]
    crc32 = {"x-amz-checksum-crc32": "NSRBwg=="}
    etag = (await bucket("PUT", f"/photos/p?uploadId={upload}&partNumber=1", b"abc", crc32)).headers["etag"]
    listed = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    document = f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode()
    assert (await bucket("POST", f"/photos/p?uploadId={upload}", document)).status == 200
    found = await bucket("GET", "/photos/p?partNumber=1", headers={"x-amz-checksum-mode": "ENABLED"})
    told = {name for name in found.headers if name.startswith("x-amz-checksum")}
    assert told == {"x-amz-checksum-crc64nvme", "x-amz-checksum-type"}
    assert found.headers["x-amz-checksum-type"] == "FULL_OBJECT"


async def test_the_whole_of_an_object_in_parts_tells_no_count(in_parts: Any) -> None:
    found = await in_parts("GET", "/photos/p")
    assert (found.status, found.body) == (200, b"abcdef")
    assert "x-amz-mp-parts-count" not in found.headers


async def test_an_object_of_one_put_is_its_only_part(stored: Any) -> None:
    found = await stored("GET", "/photos/k?partNumber=1")
    assert (found.status, found.body, found.headers["content-range"]) == (206, BODY, "bytes 0-9/10")
    assert "x-amz-mp-parts-count" not in found.headers
    await stored("PUT", "/photos/empty", b"")
    empty = await stored("GET", "/photos/empty?partNumber=1")
    assert (empty.status, empty.body) == (200, b"")


@pytest.mark.parametrize(
    ("url", "headers", "code"),
    [
        ("/photos/k?partNumber=2", {}, "InvalidPartNumber"),
        ("/photos/p?partNumber=4", {}, "InvalidPartNumber"),
        ("/photos/p?partNumber=0", {}, "InvalidArgument"),
        ("/photos/p?partNumber=10001", {}, "InvalidArgument"),
        ("/photos/p?partNumber=x", {}, "InvalidArgument"),
        ("/photos/p?partNumber=1", {"Range": "bytes=0-1"}, "InvalidRequest"),
    ],
)
async def test_a_part_that_there_is_not(in_parts: Any, url: str, headers: dict[str, str], code: str) -> None:
    found = await in_parts("GET", url, headers=headers)
    assert (found.status, found.code) == (416 if code == "InvalidPartNumber" else 400, code)


async def test_every_answer_about_an_object_keeps_browsers_from_guessing_its_type(bucket: Any) -> None:
    stored = await bucket("PUT", "/photos/k", b"<script>alert(1)</script>", {"Content-Type": "text/plain"})
    seen = {"If-None-Match": stored.headers["etag"]}
    for method, headers, status in (
        ("GET", {}, 200),
        ("HEAD", {}, 200),
        ("GET", {"Range": "bytes=0-3"}, 206),
        ("HEAD", {"Range": "bytes=0-3"}, 206),
        ("GET", seen, 304),
        ("HEAD", seen, 304),
    ):
        found = await bucket(method, "/photos/k", b"", headers)
        assert (found.status, found.headers["x-content-type-options"]) == (status, "nosniff")


async def test_a_stored_page_runs_no_scripts_where_pages_are_sandboxed(bucket: Any) -> None:
    stored = await bucket("PUT", "/photos/k.html", b"<script>alert(1)</script>")
    await bucket("PUT", "/photos/k.txt", b"<script>alert(1)</script>")
    sandboxing = replace(bucket, services=replace(bucket.services, sandboxes_pages=True))
    seen = {"If-None-Match": stored.headers["etag"]}
    as_page = "?response-content-type=image%2Fsvg%2Bxml"
    for url, headers in (("k.html", {}), ("k.html", {"Range": "bytes=0-3"}), ("k.html", seen), (f"k.txt{as_page}", {})):
        for method in ("GET", "HEAD"):
            found = await sandboxing(method, f"/photos/{url}", b"", headers)
            assert found.headers["content-security-policy"] == "sandbox"
            assert "content-security-policy" not in (await bucket(method, f"/photos/{url}", b"", headers)).headers
    for url in ("k.txt", "k.html?response-content-type=text%2Fplain"):
        assert "content-security-policy" not in (await sandboxing("GET", f"/photos/{url}")).headers


LABELLED = b"0123456789"
ETAG = "781e5e245d69b566979b86e28d23f2c7"
CRC32 = base64.b64encode(zlib.crc32(LABELLED).to_bytes(4, "big")).decode()


@pytest.fixture
async def labelled(bucket: Any) -> Any:
    """A client of a bucket with the object `k`."""
    await bucket("PUT", "/photos/k", LABELLED, {"x-amz-checksum-crc32": CRC32, "x-amz-storage-class": "STANDARD_IA"})
    return bucket


async def attributes(client: Any, wanted: str, url: str = "/photos/k?attributes", **headers: str) -> Any:
    return await client("GET", url, headers={"x-amz-object-attributes": wanted, **headers})


async def test_everything_requested_is_returned(labelled: Any) -> None:
    found = await attributes(labelled, "ETag,Checksum,ObjectParts,StorageClass,ObjectSize")
    assert found.status == 200
    told = {name: value for name, value in found.xml.items() if not name.startswith("@")}
    assert told == {
        "ETag": ETAG,
        "Checksum": {"ChecksumCRC32": CRC32, "ChecksumType": "FULL_OBJECT"},
        "StorageClass": "STANDARD_IA",
        "ObjectSize": "10",
    }
    assert found.headers["last-modified"].endswith(" GMT")


@pytest.mark.parametrize("wanted", ["ETag", "Checksum", "StorageClass", "ObjectSize", " ETag , ObjectSize "])
async def test_nothing_else_is_returned(labelled: Any, wanted: str) -> None:
    found = await attributes(labelled, wanted)
    told = {name for name in found.xml if not name.startswith("@")}
    assert told == {name.strip() for name in wanted.split(",")}


async def test_an_object_of_one_put_has_no_parts(labelled: Any) -> None:
    found = await attributes(labelled, "ObjectParts", **{"x-amz-max-parts": "1", "x-amz-part-number-marker": "0"})
    assert (found.status, "ObjectParts" in found.xml) == (200, False)


@pytest.mark.parametrize("wanted", ["", "Size", "ETag,Size", ",", "etag"])
async def test_an_unknown_attribute_is_refused(labelled: Any, wanted: str) -> None:
    found = await attributes(labelled, wanted)
    assert (found.status, found.code) == (400, "InvalidArgument")


async def test_the_attributes_header_is_required(labelled: Any) -> None:
    assert (await labelled("GET", "/photos/k?attributes")).code == "InvalidRequest"


@pytest.mark.parametrize(
    ("url", "code"),
    [
        ("/photos/none?attributes", "NoSuchKey"),
        ("/none/k?attributes", "NoSuchBucket"),
        ("/photos/k?attributes&versionId=1", "InvalidArgument"),
    ],
)
async def test_what_is_not_there_has_no_attributes(labelled: Any, url: str, code: str) -> None:
    assert (await attributes(labelled, "ETag", url)).code == code


async def keep_versions(client: Any) -> None:
    document = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    assert (await client("PUT", "/photos?versioning", document)).status == 200


async def test_a_version_names_itself(labelled: Any) -> None:
    await keep_versions(labelled)
    first = (await labelled("PUT", "/photos/v", b"1")).headers["x-amz-version-id"]
    await labelled("PUT", "/photos/v", b"22")
    found = await attributes(labelled, "ObjectSize", f"/photos/v?attributes&versionId={first}")
    assert (found.xml["ObjectSize"], found.headers["x-amz-version-id"]) == ("1", first)
    await labelled("DELETE", "/photos/v")
    assert (await attributes(labelled, "ETag", "/photos/v?attributes")).code == "NoSuchKey"


@pytest.fixture
async def of_parts(labelled: Any, put_in_parts: Any) -> Any:
    """A client of a bucket with the object `p` of five parts of one to five bytes."""
    await put_in_parts(labelled, *[b"x" * size for size in range(1, 6)])
    return labelled


async def test_the_parts_of_an_object_are_returned_with_their_checksums(of_parts: Any) -> None:
    found = (await attributes(of_parts, "ObjectParts,Checksum", "/photos/p?attributes")).xml
    told = found["ObjectParts"]
    assert [(part["PartNumber"], part["Size"]) for part in told["Part"]] == [(str(n), str(n)) for n in range(1, 6)]
    assert all(len(part["ChecksumSHA256"]) == 44 for part in told["Part"])
    assert (told["PartsCount"], told["IsTruncated"]) == ("5", "false")
    assert found["Checksum"]["ChecksumType"] == "COMPOSITE"
    head = await of_parts("HEAD", "/photos/p", headers={"x-amz-checksum-mode": "ENABLED"})
    assert head.headers["x-amz-checksum-sha256"] == f"{found['Checksum']['ChecksumSHA256']}-5"


@pytest.mark.parametrize(
    ("most", "marker", "numbers", "last", "is_truncated"),
    [
        ("2", "0", ["1", "2"], "2", "true"),
        ("2", "3", ["4", "5"], "5", "false"),
        ("1", "3", ["4"], "4", "true"),
        ("10", "4", ["5"], "5", "false"),
        ("10", "9", [], "0", "false"),
        ("0", "0", [], "0", "true"),
    ],
)
async def test_parts_are_returned_in_pages(
    of_parts: Any, most: str, marker: str, numbers: list[str], last: str, is_truncated: str
) -> None:
    headers = {"x-amz-max-parts": most, "x-amz-part-number-marker": marker}
    told = (await attributes(of_parts, "ObjectParts", "/photos/p?attributes", **headers)).xml["ObjectParts"]
    parts = told.get("Part", [])
    found = [part["PartNumber"] for part in (parts if isinstance(parts, list) else [parts])]
    assert (found, told["NextPartNumberMarker"], told["IsTruncated"]) == (numbers, last, is_truncated)
    assert (told["MaxParts"], told["PartNumberMarker"]) == (most, marker)


async def test_the_attributes_are_returned_in_the_order_of_s3(of_parts: Any) -> None:
    everything = "ObjectSize,StorageClass,ObjectParts,Checksum,ETag"
    told = (await attributes(of_parts, everything, "/photos/p?attributes")).xml
    assert list(told) == ["@xmlns", "ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]


KEPT = (Checksum("CRC32", b"abcd"),)


def version(size: int) -> Version:
    return Version(1, VersionId(7), True, Instant(0), size, "e", InlineBlobs(()), Content(""), KEPT)


@pytest.mark.parametrize(
    ("wanted", "number", "stretch"),
    [
        (None, None, Stretch(0, 10, checksums=KEPT)),
        ("bytes=0-0,5-6", None, Stretch(0, 10, checksums=KEPT)),
        ("bytes=2-4", None, Stretch(2, 5, "bytes 2-4/10")),
        ("bytes=0-99", None, Stretch(0, 10, "bytes 0-9/10", checksums=KEPT)),
        (None, 1, Stretch(0, 10, "bytes 0-9/10", checksums=KEPT)),
    ],
)
def test_a_checksum_is_of_exactly_the_bytes_that_are_sent(
    wanted: str | None, number: int | None, stretch: Stretch
) -> None:
    assert stretch_of(MemoryRows(), version(10), wanted, number) == stretch


def test_no_bytes_have_no_range() -> None:
    assert stretch_of(MemoryRows(), version(0), None, 1) == Stretch(0, 0, checksums=KEPT)


def test_a_range_and_a_part_exclude_each_other() -> None:
    with pytest.raises(S3Error) as refused:
        stretch_of(MemoryRows(), version(10), "bytes=0-1", 1)
    assert refused.value.code == "InvalidRequest"


async def test_no_object_has_a_torrent(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", b"data")
    for url, status, code in (
        ("/photos/k?torrent", 404, "NoSuchKey"),
        ("/none/k?torrent", 404, "NoSuchBucket"),
        (f"/photos/{'k' * 1025}?torrent", 400, "KeyTooLongError"),
    ):
        found = await bucket("GET", url)
        assert (found.status, found.code) == (status, code)


async def test_a_caller_without_access_does_not_learn_it(bucket: Any) -> None:
    found = await replace(bucket, access_key="ANN")("GET", "/photos/k?torrent")
    assert (found.status, found.code) == (403, "AccessDenied")
