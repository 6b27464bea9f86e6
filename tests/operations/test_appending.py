"""PutObject with x-amz-write-offset-bytes, as clients see it."""

import base64
import hashlib
from itertools import accumulate
from random import Random
from urllib.parse import urlsplit

import pytest
import trio
from botocore.auth import S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets import trash
from mys3d.admin.integrity import damage
from mys3d.backup.export.reading import Keys, ObjectReader
from mys3d.engine import get
from mys3d.engine.hashing import hash_of
from mys3d.model.digest import digest_of
from mys3d.model.usage import Quota
from mys3d.operations.dispatch import dispatch
from mys3d.registry import members, queries
from mys3d.registry.commands import GrantVersion, LimitBucket, TagVersion
from mys3d.registry.invariants import violations
from mys3d.registry.naming import namings
from tests.backup.export.conftest import Stored
from tests.backup.export.test_reading import read as read_exported
from tests.operations.conftest import URL, Body, read_answer
from tests.operations.test_compression import ENCRYPTED, TEXT, compress, row, used
from tests.operations.test_links import sent
from tests.operations.test_posting import post
from tests.operations.test_snapshots import MONDAY, take

OFFSET = "x-amz-write-offset-bytes"
WITH_CHECKSUM = {"x-amz-checksum-mode": "ENABLED"}


async def append(client, offset, data, headers=None, key="k"):
    return await client("PUT", f"/photos/{key}", data, {OFFSET: str(offset), **(headers or {})})


async def read(client, key="k"):
    return (await client("GET", f"/photos/{key}")).body


def checksum(name, data):
    return {f"x-amz-checksum-{name}": base64.b64encode(hash_of(name, data)).decode()}


async def set_versioning(client, status):
    document = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
    assert (await client("PUT", "/photos?versioning", document.encode())).status == 200


async def test_each_append_tells_the_size_and_a_new_etag_that_is_no_md5(bucket):
    data, etags = b"", set()
    for piece in (b"same", b"same", Random(1).randbytes(limits.carried_bytes_max + 1)):
        answer = await append(bucket, len(data), piece)
        data += piece
        found = await bucket("GET", "/photos/k")
        assert (answer.status, answer.headers["x-amz-object-size"]) == (200, str(len(data)))
        assert (found.body, found.headers["etag"]) == (data, answer.headers["etag"])
        etags.add(answer.headers["etag"])
    assert sorted(etag[41:] for etag in etags) == ['-1"', '-2"', '-3"']
    assert (await bucket("GET", "/photos?list-type=2")).xml["Contents"]["Size"] == str(len(data))
    assert "x-amz-object-size" not in (await bucket("PUT", "/photos/k", b"plain")).headers


@pytest.mark.parametrize(
    ("key", "offset", "data", "headers", "status", "code"),
    [
        ("k", 3, b"x", {}, 400, "InvalidWriteOffset"),
        ("k", 5, b"x", {}, 400, "InvalidWriteOffset"),
        ("k", 0, b"x", {}, 400, "InvalidWriteOffset"),
        ("k", -4, b"x", {}, 400, "InvalidArgument"),
        ("k", "", b"x", {}, 400, "InvalidArgument"),
        ("k", 2**63, b"x", {}, 400, "InvalidArgument"),
        ("k", 4, b"", {}, 400, "InvalidRequest"),
        ("missing", 4, b"x", {}, 404, "NoSuchKey"),
        ("missing", 0, b"x", {"if-match": "*"}, 404, "NoSuchKey"),
        ("k", 4, b"x", {"if-match": '"other"'}, 412, "PreconditionFailed"),
        ("k", 4, b"x", {"if-none-match": "*"}, 412, "PreconditionFailed"),
        ("k", 4, b"x", {"x-amz-meta-a": "b"}, 400, "InvalidRequest"),
        ("k", 4, b"x", {"cache-control": "no-cache"}, 400, "InvalidRequest"),
        ("k", 4, b"x", {"x-amz-tagging": "a=b"}, 400, "InvalidRequest"),
        ("k", 4, b"x", {"x-amz-storage-class": "GLACIER"}, 400, "InvalidRequest"),
        ("k", 4, b"x", {"x-amz-object-lock-legal-hold": "ON"}, 400, "InvalidRequest"),
        ("k", 4, b"x", checksum("crc32", b"y"), 400, "BadDigest"),
        ("k", 4, b"x", ENCRYPTED, 501, "NotImplemented"),
        ("k", 4, b"", {"x-amz-copy-source": "photos/k"}, 501, "NotImplemented"),
    ],
)
async def test_a_refused_append_changes_nothing(bucket, key, offset, data, headers, status, code):
    await bucket("PUT", "/photos/k", b"base")
    before = row(bucket, key)
    answer = await append(bucket, offset, data, headers, key)
    assert (answer.status, answer.code, row(bucket, key)) == (status, code, before)


async def test_a_wrong_offset_is_refused_before_the_body_is_read(bucket):
    await bucket("PUT", "/photos/k", b"base")
    body = Body(b"x")
    response = await dispatch(bucket.services, bucket.signed("PUT", "/photos/k", b"x", {OFFSET: "1"}), body)
    assert (response.status, body.was_read) == (400, False)


async def test_the_offset_counts_in_a_presigned_url_and_is_refused_in_a_form(bucket):
    await bucket("PUT", "/photos?acl", headers={"x-amz-acl": "public-read-write"})
    await bucket("PUT", "/photos/k", b"base")
    asked = AWSRequest("PUT", f"{URL}/photos/k?{OFFSET}=4")
    S3SigV4QueryAuth(Credentials(bucket.access_key, bucket.secret), "s3", bucket.region, expires=60).add_auth(asked)
    put = sent("PUT", "/photos/k", urlsplit(asked.url).query, {"content-length": "1"})
    assert [(await bucket.send(put, b"x")).status for _ in range(2)] == [200, 400]
    assert ((await post(bucket, {"key": "k", OFFSET: "5"})).status, await read(bucket)) == (501, b"basex")


async def test_an_empty_body_creates_an_object_but_adds_to_none(bucket):
    made = await append(bucket, 0, b"", {"if-none-match": "*"})
    assert (made.headers["etag"], made.headers["x-amz-object-size"]) == (f'"{hashlib.md5().hexdigest()}"', "0")
    assert (await append(bucket, 0, b"")).message.startswith("Request body cannot be empty")
    assert (await append(bucket, 0, b"first", {"if-match": made.headers["etag"]})).status == 200
    assert await read(bucket) == b"first"


async def test_the_first_append_describes_the_object_and_later_ones_keep_that(bucket):
    same = {"cache-control": "no-cache", "x-amz-tagging": "a=b", "x-amz-storage-class": "STANDARD_IA"}
    await append(bucket, 0, b"a", same | {"content-type": "text/csv", "x-amz-meta-city": "Oslo"})
    before = row(bucket, "k").content
    assert (await append(bucket, 1, b"b", {"content-type": "application/octet-stream"})).status == 200
    assert (await append(bucket, 2, b"c", same)).status == 200
    assert (row(bucket, "k").content, before.content_type, before.metadata) == (before, "text/csv", (("city", "Oslo"),))


async def test_an_append_needs_the_right_to_write_and_leaves_the_object_to_its_owner(client, ann, bob):
    await ann("PUT", "/photos", headers={"x-amz-object-ownership": "ObjectWriter"})
    await ann("PUT", "/photos/k", b"private")
    assert (await append(bob, 7, b"x")).status == 403
    await ann("PUT", "/photos?acl", headers={"x-amz-grant-write": f"id={'b' * 64}"})
    assert (await append(bob, 7, b"x", {"x-amz-acl": "private"})).code == "InvalidRequest"
    assert (await append(bob, 7, b"x")).status == 200
    assert ((await bob("GET", "/photos/k")).status, await read(ann)) == (403, b"privatex")


@pytest.mark.parametrize("query", ["", "&versionId=null"])
@pytest.mark.parametrize("is_replaced", [False, True])
async def test_a_grant_is_revoked_although_appends_overtake_it(client, ann, bob, monkeypatch, query, is_replaced):
    await ann("PUT", "/photos", headers={"x-amz-object-ownership": "ObjectWriter"})
    await append(ann, 0, b"a", {"x-amz-grant-read": f"id={'b' * 64}"})
    registry, offsets = ann.services.ports.registry, [2, 1]
    propose, granted = registry.propose, row(ann, "k").acl

    async def overtaken(command):
        if isinstance(command, GrantVersion) and offsets:
            if is_replaced:
                await ann("DELETE", "/photos/k")
                await append(ann, 0, b"a", {"x-amz-grant-read": f"id={'b' * 64}", "x-amz-tagging": "another=object"})
            assert (await append(ann, 1 if is_replaced else offsets.pop(), b"b")).status == 200
        return await propose(command)

    monkeypatch.setattr(registry, "propose", overtaken)
    answer = await ann("PUT", f"/photos/k?acl{query}", headers={"x-amz-acl": "private"})
    expected = (404 if query else 503, granted) if is_replaced else (200, None)
    assert (answer.status, row(ann, "k").acl) == expected and granted is not None


@pytest.mark.parametrize("case", ["appended", "named", "tagged", "replaced"])
async def test_a_grant_is_revoked_although_the_first_append_since_a_suspension_is_faster(ann, bob, monkeypatch, case):
    shared = {"x-amz-grant-read": f"id={'b' * 64}"}
    await ann("PUT", "/photos", headers={"x-amz-object-ownership": "ObjectWriter"})
    await set_versioning(ann, "Enabled")
    version = "versionId=" + (await ann("PUT", "/photos/k", b"a", shared)).headers["x-amz-version-id"]
    await set_versioning(ann, "Suspended")
    registry, offsets = ann.services.ports.registry, [2, 1]
    propose = registry.propose

    async def overtaken(command):
        if isinstance(command, GrantVersion) and offsets:
            if case == "replaced":
                await ann("PUT", "/photos/k", b"b", shared)
            assert (await append(ann, offsets.pop(), b"b")).status == 200
            if case == "tagged":
                await propose(TagVersion(command.bucket, "k", None, (("a", "b"),)))
        return await propose(command)

    monkeypatch.setattr(registry, "propose", overtaken)
    query = f"&{version}" if case == "named" else ""
    answer = await ann("PUT", f"/photos/k?acl{query}", headers={"x-amz-acl": "private"})
    current, older = [(await bob("GET", url)).status for url in ("/photos/k", f"/photos/k?{version}")]
    assert (answer.status, older) == (503 if case == "tagged" else 200, 403)
    assert current == (403 if case == "appended" else 200)


async def test_of_racing_writers_one_succeeds(bucket):
    await bucket("PUT", "/photos/k", b"base")
    answers = {}

    async def write(data):
        answers[data] = await append(bucket, 4, data)

    async with trio.open_nursery() as nursery:
        for letter in b"abc":
            nursery.start_soon(write, bytes([letter]) * 20_000)
    (winner,) = [data for data, answer in answers.items() if answer.status == 200]
    assert [answer.code for answer in answers.values() if answer.status != 200] == ["InvalidWriteOffset"] * 2
    assert await read(bucket) == b"base" + winner


@pytest.mark.parametrize("base", ["none", "small", "staged", "parts"])
async def test_ranges_parts_and_exports_have_the_right_bytes(bucket, put_in_parts, monkeypatch, base):
    for name, value in (("blob_bytes_max", 20_000), ("inline_blobs_max", 1), ("read_appends_max", 3)):
        monkeypatch.setattr(limits, name, value)
    dice = Random(base)
    parts = {"none": [], "small": [b"small"], "staged": [dice.randbytes(50_000)], "parts": [b"one", b"three"]}[base]
    if base == "parts":
        await put_in_parts(bucket, *parts)
    elif parts:
        await bucket("PUT", "/photos/p", parts[0])
    for length in (1, 2, 45_000, *range(1, 9)):
        parts.append(dice.randbytes(length))
        assert (await append(bucket, sum(map(len, parts[:-1])), parts[-1], key="p")).status == 200
    data, ends = b"".join(parts), list(accumulate(map(len, parts)))
    for _ in range(12):
        start, last = sorted(min(len(data) - 1, dice.choice([0, *ends]) + dice.randrange(2)) for _ in range(2))
        assert (await bucket("GET", "/photos/p", headers={"range": f"bytes={start}-{last}"})).body == data[
            start : last + 1
        ]
    for number, part in enumerate(parts, 1):
        found = await bucket("GET", f"/photos/p?partNumber={number}")
        assert (found.body, found.headers["x-amz-mp-parts-count"]) == (part, str(len(parts)))
    assert (await bucket("GET", f"/photos/p?partNumber={len(parts) + 1}")).code == "InvalidPartNumber"
    for marker, count in ((0, 1000), (1, 3), (4, 2), (len(parts), 5), (2, 0)):
        page = {"x-amz-part-number-marker": str(marker), "x-amz-max-parts": str(count)}
        listed = await bucket("GET", "/photos/p?attributes", headers={"x-amz-object-attributes": "ObjectParts", **page})
        sizes = [int(each["Size"]) for each in listed.xml["ObjectParts"].get("Part", [])]
        assert sizes == [len(part) for part in parts[marker : marker + count]]
    view = bucket.services.ports.registry.view()
    source = Stored(dict(view.scan(b"", b"\xff")))
    blobs = ObjectReader(source.inventory(), source.read, Keys()).blobs_of(row(bucket, "p"))
    source.hold("pack", *[await bucket.blobs.read(blob.digest, 0, blob.length) for blob in blobs])
    assert (await read_exported(source, row(bucket, "p")), violations(view)) == (data, [])
    for inventory in source.inventories:
        inventory.close()


@pytest.mark.parametrize(
    ("first", "second"), [("crc32", "crc32"), ("crc32c", None), ("crc64nvme", "sha256"), (None, "crc32"), (None, None)]
)
async def test_a_crc_stays_that_of_the_whole_object(bucket, first, second):
    await append(bucket, 0, b"base", checksum(first, b"base") if first else {})
    answer = await append(bucket, 4, b"more", checksum(second, b"more") if second else {})
    assert checksum(second or "crc64nvme", b"more").items() <= answer.headers.items()
    whole = checksum(first or "crc64nvme", b"basemore") | {"x-amz-checksum-type": "FULL_OBJECT"}
    assert whole.items() <= (await bucket("HEAD", "/photos/k", headers=WITH_CHECKSUM)).headers.items()


async def test_another_checksum_stays_with_each_part_and_has_to_match_in_its_algorithm(bucket):
    await bucket("PUT", "/photos/k", b"base", checksum("sha1", b"base"))
    refused = await append(bucket, 4, b"more", checksum("crc32c", b"more"))
    assert refused.message.endswith("expected checksum Type: sha1, actual checksum Type: crc32c.")
    await append(bucket, 4, b"more", checksum("sha1", b"more"))
    assert "x-amz-checksum-sha1" not in (await bucket("HEAD", "/photos/k", headers=WITH_CHECKSUM)).headers
    for number, data in ((1, b"base"), (2, b"more")):
        found = await bucket("HEAD", f"/photos/k?partNumber={number}", headers=WITH_CHECKSUM)
        assert checksum("sha1", data).items() <= found.headers.items()


@pytest.mark.parametrize("joined_bytes_max", [0, 100])
async def test_after_the_most_appends_a_copy_takes_more(bucket, monkeypatch, joined_bytes_max):
    monkeypatch.setattr(limits, "appends_max", 2)
    monkeypatch.setattr(limits, "parts_max", 2)
    monkeypatch.setattr(limits, "joined_copy_bytes_max", joined_bytes_max)
    await bucket("PUT", "/photos/k", b"a")
    assert [(await append(bucket, offset, b"b")).status for offset in (1, 2)] == [200, 200]
    assert (await append(bucket, 3, b"c")).code == "TooManyParts"
    assert (await bucket("GET", "/photos/k?partNumber=3")).body == b"b"
    copied = await bucket("PUT", "/photos/copy", headers={"x-amz-copy-source": "photos/k"})
    assert (copied.xml["ETag"], len(row(bucket, "copy").body.blobs)) == (f'"{hashlib.md5(b"abb").hexdigest()}"', 1)
    assert (await append(bucket, 3, b"c", key="copy")).status == 200


async def test_a_copy_that_shares_the_body_and_its_source_grow_apart(bucket, monkeypatch):
    monkeypatch.setattr(limits, "joined_copy_bytes_max", 0)
    await append(bucket, 0, b"both")
    await bucket("PUT", "/photos/copy", headers={"x-amz-copy-source": "photos/k"})
    assert row(bucket, "copy").body == row(bucket, "k").body
    await append(bucket, 4, b" source")
    await append(bucket, 4, b" copy", key="copy")
    assert (await read(bucket), await read(bucket, "copy")) == (b"both source", b"both copy")


async def test_a_range_across_appends_is_copied_into_a_part(bucket):
    await append(bucket, 0, b"0123")
    await append(bucket, 4, b"4567")
    url = "/photos/m?partNumber=1&uploadId=" + (await bucket("POST", "/photos/m?uploads")).xml["UploadId"]
    copied = await bucket("PUT", url, headers={"x-amz-copy-source": "photos/k", "x-amz-copy-source-range": "bytes=2-5"})
    assert copied.xml["ETag"] == f'"{hashlib.md5(b"2345").hexdigest()}"'


async def test_a_snapshot_a_running_download_and_the_trash_keep_their_lengths(bucket):
    ports, base = bucket.services.ports, Random(1).randbytes(2 * limits.read_piece_bytes)
    await trash.set_trash(ports, calls.SetTrash("photos", 1))
    await append(bucket, 0, base)
    await take(bucket)
    running = await dispatch(bucket.services, bucket.signed("GET", "/photos/k"), Body())
    await append(bucket, len(base), b"more")
    totals = await used(bucket)
    assert (totals.bytes_count, totals.snapshot_bytes, totals.trash_bytes) == (len(base) + 4, 0, 0)
    await bucket("DELETE", "/photos/k")
    assert (await read_answer(running)).body == (await bucket("GET", f"{MONDAY}/k")).body == base
    await trash.undo_object(ports, calls.UndoObject("photos", "k"))
    await append(bucket, len(base) + 4, b"!")
    assert await read(bucket) == base + b"more!"


@pytest.mark.parametrize("trash_days", [0, 1])
@pytest.mark.parametrize(
    ("lost", "is_replaced", "kept"),
    [(b"c", False, [b"base", b"basea", b"baseab"]), (b"a", False, [b"base"]), (b"b", True, [b"base", b"basea"])],
)
async def test_giving_up_a_lost_append_leaves_the_shorter_lengths(bucket, trash_days, lost, is_replaced, kept):
    ports = bucket.services.ports
    await bucket("PUT", "/photos/k", b"base")
    for offset, name in enumerate("abc", 4):
        await take(bucket, name)
        await append(bucket, offset, name.encode())
    if is_replaced:
        await bucket("PUT", "/photos/k", b"other")
    await trash.set_trash(ports, calls.SetTrash("photos", trash_days))
    for found in list(namings(ports.registry.view(), {digest_of(lost)})):
        assert await damage._remove(ports, damage._object(found, {digest_of(lost): 0}))
    answers = [await bucket("GET", f"{MONDAY.replace('monday', name)}/k") for name in "abc"]
    assert [each.body for each in answers if each.status != 404] == kept
    totals, view = await used(bucket), ports.registry.view()
    assert (totals.bytes_count, totals.snapshot_bytes, totals.trash_bytes) == (5 * is_replaced, len(kept[-1]), 0)
    assert (list(namings(view, {digest_of(lost)})), violations(view)) == ([], [])


async def test_a_read_of_many_cached_appends_lets_other_requests_run(bucket, monkeypatch, nursery):
    monkeypatch.setattr(limits, "read_appends_max", 2)
    for offset in range(8):
        await append(bucket, offset, b"%d" % offset)
    turns, turns_at_reads = 0, []

    async def cached(_ports, digest, _start, _stop):
        turns_at_reads.append(turns)
        return next(data for data in (b"%d" % each for each in range(8)) if digest_of(data) == digest)

    async def other_request():
        nonlocal turns
        while True:
            turns += 1
            await trio.lowlevel.checkpoint()

    monkeypatch.setattr(get, "read_here", cached)
    nursery.start_soon(other_request)
    assert await read(bucket) == b"01234567"
    assert len(set(turns_at_reads)) > 2


async def test_short_appends_are_sent_together_in_pieces_of_a_bounded_size(bucket, monkeypatch):
    for name, value in (("read_appends_max", 3), ("read_joined_bytes", 5), ("read_piece_bytes", 8)):
        monkeypatch.setattr(limits, name, value)
    monkeypatch.setattr(limits, "read_piece_bytes_max", 8)
    data = b""
    for added in (b"a", b"b", b"c", b"dd", b"eee", b"f", b"0123456789", b"gg"):
        await append(bucket, len(data), added)
        data += added
    pieces = get.read_body(bucket.services.ports, row(bucket, "k").body, 0, len(data) - 1)
    assert [bytes(piece) async for piece in pieces] == [b"abc", b"ddeee", b"f0123456", b"789g"]


async def test_a_quota_counts_what_is_added(bucket, monkeypatch):
    monkeypatch.setattr(limits, "quota_early_bytes_min", 3)
    registry = bucket.services.ports.registry
    await registry.propose(LimitBucket(queries.bucket(registry.view(), "photos").id, Quota(10, 1)))
    assert [(await append(bucket, offset, b"12345")).status for offset in (0, 5)] == [200, 200]
    assert [(await append(bucket, 10, data)).code for data in (b"1", b"123")] == ["QuotaExceeded"] * 2


async def test_versioning_refuses_it_until_it_is_suspended(bucket):
    await set_versioning(bucket, "Enabled")
    version = (await bucket("PUT", "/photos/k", b"base")).headers["x-amz-version-id"]
    refused = await append(bucket, 4, b"x")
    assert (refused.status, "versioning" in refused.message) == (501, True)
    await set_versioning(bucket, "Suspended")
    assert [(await append(bucket, offset, b"x")).status for offset in (4, 5)] == [200, 200]
    assert (await read(bucket), await read(bucket, f"k?versionId={version}")) == (b"basexx", b"base")
    assert len((await bucket("GET", "/photos?versions")).xml["Version"]) == 2


async def test_while_versioning_is_suspended_it_replaces_an_older_null_version_as_a_put_does(bucket):
    await trash.set_trash(bucket.services.ports, calls.SetTrash("photos", 1))
    await bucket("PUT", "/photos/k", b"old")
    await set_versioning(bucket, "Enabled")
    await bucket("PUT", "/photos/k", b"base")
    await set_versioning(bucket, "Suspended")
    await append(bucket, 4, b"x")
    totals = await used(bucket)
    assert (await read(bucket, "k?versionId=null"), totals.trash_bytes) == (b"basex", len(b"old"))
    assert totals.bytes_count == len(b"base") + len(b"basex")


async def test_encrypted_and_compressed_objects_refuse_it_and_say_why(bucket):
    await compress(bucket)
    await bucket("PUT", "/photos/secret", b"base", ENCRYPTED)
    await bucket("PUT", "/photos/text", TEXT)
    for key, offset, word in (("secret", 4, "encryption"), ("text", len(TEXT), "compressed")):
        refused = await append(bucket, offset, b"x", key=key)
        assert (refused.status, word in refused.message) == (501, True)
    assert [(await append(bucket, offset, TEXT)).status for offset in (0, len(TEXT))] == [200, 200]
    assert await read(bucket) == TEXT * 2


async def test_it_is_refused_until_every_node_is_upgraded(bucket, monkeypatch):
    monkeypatch.setattr(members, "APPENDS", members.APPENDS + 100)
    refused = await append(bucket, 0, b"x")
    assert (refused.status, "Upgrade n1 first" in refused.message, row(bucket, "k")) == (501, True, None)
