"""Quotas as S3 clients meet them."""

from typing import Any

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import create_snapshot
from mys3d.admin.buckets.trash import set_trash, undo_object
from mys3d.admin.buckets.usage import of_buckets, set_quota

LARGE = bytes(limits.quota_early_bytes_min)


async def test_a_large_body_that_cannot_fit_is_not_read(bucket: Any) -> None:
    await set_quota(bucket.services.ports, calls.SetQuota("photos", bytes_max=2 * len(LARGE)))
    part = f"/photos/p?uploadId={(await bucket('POST', '/photos/p?uploads')).xml['UploadId']}&partNumber="
    for url in ("/photos/k", f"{part}1") * 2:
        assert (await bucket("PUT", url, LARGE)).status == 200
    await set_trash(bucket.services.ports, calls.SetTrash("photos", 1))
    for url in ("/photos/other", "/photos/k", f"{part}2"):
        found = await bucket.send(bucket.signed("PUT", url, LARGE), AssertionError("the body was read"))
        assert (found.status, found.code) == (403, "QuotaExceeded")
    assert f"this bucket is {2 * len(LARGE)} bytes" in (await bucket("PUT", "/photos/small", b"x")).message
    for url in ("/photos/copy", f"{part}2"):
        assert (await bucket("PUT", url, b"", {"x-amz-copy-source": "photos/k"})).code == "QuotaExceeded"


async def test_an_encrypted_object_counts_its_plain_bytes_and_comes_back_into_a_full_bucket(bucket: Any) -> None:
    ports = bucket.services.ports
    await set_quota(ports, calls.SetQuota("photos", bytes_max=4))
    await set_trash(ports, calls.SetTrash("photos", 1))
    assert (await bucket("PUT", "/photos/k", b"data", {"x-amz-server-side-encryption": "AES256"})).status == 200
    assert (await bucket("DELETE", "/photos/k")).status == 204
    await undo_object(ports, calls.UndoObject("photos", "k"))
    assert (await bucket("GET", "/photos/k")).body == b"data"


async def test_a_public_object_comes_back_private_once_that_is_blocked(bucket: Any) -> None:
    await set_trash(bucket.services.ports, calls.SetTrash("photos", 1))
    await bucket("PUT", "/photos/k", b"data", {"x-amz-acl": "public-read"})
    assert b"AllUsers" in (await bucket("GET", "/photos/k?acl")).body
    await bucket("DELETE", "/photos/k")
    block = b"<PublicAccessBlockConfiguration><BlockPublicAcls>true</BlockPublicAcls></PublicAccessBlockConfiguration>"
    await bucket("PUT", "/photos?publicAccessBlock", block)
    await undo_object(bucket.services.ports, calls.UndoObject("photos", "k"))
    assert b"AllUsers" not in (await bucket("GET", "/photos/k?acl")).body


async def test_an_object_that_a_snapshot_holds_makes_no_room_for_its_replacement(bucket: Any) -> None:
    ports = bucket.services.ports
    await set_quota(ports, calls.SetQuota("photos", bytes_max=len(LARGE)))
    await bucket("PUT", "/photos/k", LARGE)
    await create_snapshot(ports, calls.CreateSnapshot("photos", "full"))
    refused = await bucket.send(bucket.signed("PUT", "/photos/k", LARGE), AssertionError("the body was read"))
    assert refused.code == "QuotaExceeded"
    assert (await bucket("DELETE", "/photos/k")).status == 204
    (used,) = await of_buckets(ports, calls.BucketUsage("photos"))
    assert (used.bytes_count, used.snapshot_bytes, used.total_bytes) == (0, len(LARGE), len(LARGE))
