"""Clients cannot tell whether an object is compressed: every codec gives the same answers."""

import base64
import hashlib
import zlib
from itertools import accumulate
from random import Random

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import contents, trash, usage
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.model.body import PartsBody
from mys3d.objects.compressed import FRAME_BYTES
from mys3d.registry import queries
from mys3d.registry.invariants import violations
from tests.backup.export.conftest import Stored
from tests.backup.export.test_reading import read as read_exported
from tests.objects.test_compressed import NOISE, text
from tests.operations.conftest import Client
from tests.operations.test_encryption import customer
from tests.operations.test_snapshots import MONDAY, take

ENCRYPTED = {"x-amz-server-side-encryption": "AES256"}
TEXT = text(3 * FRAME_BYTES + 5)


async def compress(client: Client, enabled: bool = True, bucket: str = "photos") -> None:
    await usage.set_compression(client.services.ports, calls.SetCompression(bucket, enabled))


async def used(client: Client, bucket: str = "photos") -> usage.Used:
    return (await usage.of_buckets(client.services.ports, calls.BucketUsage(bucket)))[0]


def row(client: Client, key: str, bucket: str = "photos"):
    view = client.services.ports.registry.view()
    return queries.live(view, queries.bucket(view, bucket).id, key)


class Objects:
    """Writes random objects in all ways, and remembers the parts of each."""

    def __init__(self, client: Client, dice: Random, length_max: int) -> None:
        self.parts: dict[str, list[bytes]] = {}
        self._client, self._dice, self._length_max = client, dice, length_max

    async def write(self, key: str) -> None:
        await compress(self._client, self._dice.random() < 0.8)
        headers = ENCRYPTED if self._dice.random() < 0.25 else {}
        way = self._dice.choice((self._put, self._upload, self._upload, self._copy) if self.parts else (self._put,))
        self.parts[key] = await way(key, headers)

    async def check(self, key: str) -> None:
        parts = self.parts[key]
        data, url = b"".join(parts), f"/photos/{key}"
        whole = await self._client("GET", url)
        assert (whole.length, whole.body) == (len(data), data)
        for _ in range(6):
            start, stop = self._range(len(data))
            answer = await self._client("GET", url, headers={"range": f"bytes={start}-{stop - 1}"})
            assert answer.headers["content-range"] == f"bytes {start}-{stop - 1}/{len(data)}"
            assert answer.body == data[start:stop]
        for number, (part, stop) in enumerate(zip(parts, accumulate(map(len, parts)), strict=True), 1):
            answer = await self._client("GET", f"{url}?partNumber={number}")
            assert answer.headers["content-range"] == f"bytes {stop - len(part)}-{stop - 1}/{len(data)}"
            assert answer.body == part

    def _position(self, length: int) -> int:
        """Often next to the edge of a frame."""
        at = self._dice.randrange(length)
        near = at // FRAME_BYTES * FRAME_BYTES + self._dice.choice((-1, 0, 1))
        return self._dice.choice((at, min(max(near, 0), length - 1)))

    def _range(self, length: int) -> tuple[int, int]:
        first, last = sorted((self._position(length), self._position(length)))
        return first, last + 1

    def _data(self) -> bytes:
        length = self._position(self._dice.choice((5000, self._length_max, self._length_max))) + 1
        makers, data = (text, text, bytes, self._dice.randbytes), b""
        while len(data) < length:
            data += self._dice.choice(makers)(self._dice.randint(1, length))
        return data[:length]

    async def _put(self, key: str, headers: dict[str, str]) -> list[bytes]:
        data, step = self._data(), self._dice.choice((10_000, limits.receive_bytes))
        request = self._client.signed("PUT", f"/photos/{key}", data, headers)
        answer = await self._client.send(request, *[data[at : at + step] for at in range(0, len(data), step)])
        assert answer.headers["etag"] == f'"{hashlib.md5(data).hexdigest()}"'
        return [data]

    async def _copy(self, key: str, headers: dict[str, str]) -> list[bytes]:
        source = self._dice.choice(list(self.parts))
        answer = await self._client("PUT", f"/photos/{key}", b"", headers | {"x-amz-copy-source": f"photos/{source}"})
        assert answer.status == 200
        is_in_parts = isinstance(row(self._client, key).body, PartsBody)
        return self.parts[source] if is_in_parts else [b"".join(self.parts[source])]

    async def _upload(self, key: str, headers: dict[str, str]) -> list[bytes]:
        upload = (await self._client("POST", f"/photos/{key}?uploads", b"", headers)).xml["UploadId"]
        url, parts, rows = f"/photos/{key}?uploadId={upload}", [], ""
        for number in sorted(self._dice.sample(range(1, 6), self._dice.randint(1, 4))):
            await compress(self._client, self._dice.random() < 0.7)
            data = await self._part(f"{url}&partNumber={number}")
            if not parts or self._dice.random() < 0.8:  # the others are left over
                parts.append(data)
                rows += f"<Part><PartNumber>{number}</PartNumber><ETag>{hashlib.md5(data).hexdigest()}</ETag></Part>"
        document = f"<CompleteMultipartUpload>{rows}</CompleteMultipartUpload>".encode()
        assert (await self._client("POST", url, document)).status == 200
        return parts

    async def _part(self, url: str) -> bytes:
        if self._dice.random() < 0.5:
            data = self._data()
            assert (await self._client("PUT", url, data)).status == 200
            return data
        source = self._dice.choice(list(self.parts))
        data = b"".join(self.parts[source])
        start, stop = self._dice.choice((self._range(len(data)), (0, len(data))))
        headers = {"x-amz-copy-source": f"photos/{source}"}
        headers |= {"x-amz-copy-source-range": f"bytes={start}-{stop - 1}"} if stop - start < len(data) else {}
        assert (await self._client("PUT", url, b"", headers)).status == 200
        return data[start:stop]


@pytest.mark.parametrize(
    ("seed", "length_max"),
    [
        *((seed, 5 * FRAME_BYTES) for seed in range(2)),
        *(pytest.param(seed, 5 * FRAME_BYTES, marks=pytest.mark.slow) for seed in range(2, 30)),
        *(pytest.param(seed, 3 * limits.blob_bytes_max, marks=pytest.mark.slow) for seed in range(30, 34)),
    ],
)
async def test_random_ranges_of_objects_of_all_kinds_are_their_original_bytes(bucket, monkeypatch, seed, length_max):
    monkeypatch.setattr(limits, "part_bytes_min", 1)
    monkeypatch.setattr(limits, "inline_blobs_max", 2)  # so that large bodies are staged
    objects = Objects(bucket, Random(seed), length_max)
    for key in "abcdefghijkl":
        await objects.write(key)
    for key in objects.parts:
        await objects.check(key)
    lengths = {key: sum(map(len, parts)) for key, parts in objects.parts.items()}
    assert {each["Key"]: int(each["Size"]) for each in (await bucket("GET", "/photos")).xml["Contents"]} == lengths
    rows, totals = [row(bucket, key) for key in lengths], await used(bucket)
    saved = sum(each.length - each.size for each in rows if each.sealing is None)
    assert (totals.bytes_count, totals.saved_bytes) == (sum(lengths.values()), saved)
    assert saved > 0
    assert list(violations(bucket.services.ports.registry.view())) == []


async def test_sizes_checksums_conditions_and_quotas_are_those_of_the_original_bytes(bucket):
    ports, crc = bucket.services.ports, base64.b64encode(zlib.crc32(TEXT).to_bytes(4, "big")).decode()
    await compress(bucket)
    await usage.set_quota(ports, calls.SetQuota("photos", bytes_max=2 * len(TEXT) - 1))
    assert (await bucket("PUT", "/photos/k", TEXT, {"x-amz-checksum-crc32": crc})).status == 200
    assert row(bucket, "k").size < len(TEXT) / 3
    assert (await bucket("PUT", "/photos/more", TEXT)).code == "QuotaExceeded"
    head = await bucket("HEAD", "/photos/k", headers={"x-amz-checksum-mode": "ENABLED"})
    assert (head.length, head.headers["x-amz-checksum-crc32"]) == (len(TEXT), crc)
    attributes = await bucket("GET", "/photos/k?attributes", headers={"x-amz-object-attributes": "ObjectSize"})
    assert attributes.xml["ObjectSize"] == str(len(TEXT))
    assert (await contents.count_contents(ports, calls.CountContents("photos"))).bytes_count == len(TEXT)
    assert (await bucket("DELETE", "/photos/k", headers={"x-amz-if-match-size": str(len(TEXT))})).status == 204


@pytest.mark.parametrize("headers", [ENCRYPTED, customer("k")], ids=["AES256", "SSE-C"])
async def test_encrypted_objects_are_not_compressed(bucket, headers):
    await compress(bucket)
    assert (await bucket("PUT", "/photos/k", TEXT, headers)).status == 200
    assert row(bucket, "k").size > len(TEXT)
    assert (await used(bucket)).saved_bytes == 0


async def test_a_copy_shares_the_body_as_it_is_whatever_its_bucket_does(bucket):
    await bucket("PUT", "/other")
    await bucket("PUT", "/other/plain", TEXT)
    await compress(bucket)
    await bucket("PUT", "/photos/small", TEXT)
    for source, copy in (("photos/small", "other/small"), ("other/plain", "photos/plain")):
        await bucket("PUT", f"/{copy}", headers={"x-amz-copy-source": source})
        assert (await bucket("GET", f"/{copy}")).body == TEXT
    for key in ("small", "plain"):
        assert row(bucket, key).body == row(bucket, key, "other").body
    assert (await used(bucket)).saved_bytes == (await used(bucket, "other")).saved_bytes > 0


async def test_a_copy_in_parts_compresses_an_existing_object(bucket):
    await bucket("PUT", "/photos/k", TEXT)
    await compress(bucket)
    url = "/photos/k?uploadId=" + (await bucket("POST", "/photos/k?uploads")).xml["UploadId"]
    etag = (await bucket("PUT", f"{url}&partNumber=1", headers={"x-amz-copy-source": "photos/k"})).xml["ETag"]
    assert (await bucket("GET", url)).xml["Part"]["Size"] == str(len(TEXT))
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    await bucket("POST", url, f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode())
    assert row(bucket, "k").size < len(TEXT) / 3
    assert (await bucket("GET", "/photos/k")).body == TEXT


async def test_a_copy_in_parts_reports_a_source_that_has_lost_a_later_blob(bucket):
    await bucket("PUT", "/photos/k", text(limits.blob_bytes_max + 1))
    await compress(bucket)
    bucket.blobs.lose(row(bucket, "k").body.blobs[1].digest)
    url = "/photos/copy?partNumber=1&uploadId=" + (await bucket("POST", "/photos/copy?uploads")).xml["UploadId"]
    assert (await bucket("PUT", url, headers={"x-amz-copy-source": "photos/k"})).code == "InvalidObjectState"


async def test_an_export_has_the_original_bytes_of_staged_plain_and_empty_parts(bucket, monkeypatch):
    monkeypatch.setattr(limits, "part_bytes_min", 0)
    monkeypatch.setattr(limits, "inline_blobs_max", 1)
    await compress(bucket)
    url = "/photos/k?uploadId=" + (await bucket("POST", "/photos/k?uploads")).xml["UploadId"]
    parts, listed = {1: b"", 2: text(limits.blob_bytes_max + 1), 4: NOISE[:70_000], 5: TEXT, 6: b""}, ""
    await bucket("PUT", f"{url}&partNumber=3", TEXT)  # left over
    for number, data in parts.items():
        etag = (await bucket("PUT", f"{url}&partNumber={number}", data)).headers["etag"]
        listed += f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"
    await bucket("POST", url, f"<CompleteMultipartUpload>{listed}</CompleteMultipartUpload>".encode())
    version, data = row(bucket, "k"), b"".join(parts.values())
    assert (await bucket("GET", "/photos/k")).body == data
    source = Stored(dict(bucket.services.ports.registry.view().scan(b"", b"\xff")))
    blobs = list(ObjectReader(source.inventory(), source.read, Keys()).blobs_of(version))
    assert sum(blob.length for blob in blobs) == version.size < len(data) / 3
    source.hold("pack", *[await bucket.blobs.read(blob.digest, 0, blob.length) for blob in blobs])
    assert await read_exported(source, version) == data
    for inventory in source.inventories:
        inventory.close()


async def test_a_snapshot_keeps_a_compressed_object_that_was_replaced(bucket):
    await compress(bucket)
    await bucket("PUT", "/photos/k", TEXT)
    await take(bucket)
    await bucket("PUT", "/photos/k", b"new")
    assert (await bucket("GET", f"{MONDAY}/k", headers={"range": "bytes=70000-"})).body == TEXT[70_000:]
    totals = await used(bucket)
    assert (totals.snapshot_bytes, totals.saved_bytes) == (len(TEXT), 0)


async def test_an_object_stays_readable_through_the_trash_after_compression_was_turned_off(bucket):
    ports = bucket.services.ports
    await compress(bucket)
    await trash.set_trash(ports, calls.SetTrash("photos", 1))
    await bucket("PUT", "/photos/k", TEXT)
    await bucket("PUT", "/photos/noise", NOISE[:100_000])
    saved = (await used(bucket)).saved_bytes
    await compress(bucket, enabled=False)
    await bucket("DELETE", "/photos/k")
    assert (await used(bucket)).saved_bytes == 0
    await trash.undo_object(ports, calls.UndoObject("photos", "k"))
    assert (await bucket("GET", "/photos/k")).body == TEXT
    assert (await used(bucket)).saved_bytes == saved == len(TEXT) - row(bucket, "k").size
