"""MinIO's forced deletion through dispatch."""

import dataclasses

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.trash import set_trash, undo_object
from mys3d.errors import Reason, Unavailable
from mys3d.model.names import BucketName
from mys3d.model.replication import Replication, ReplicationRule
from mys3d.objects.bulk_delete import Result, delete_page
from mys3d.operations.extensions import forced_deletion
from mys3d.registry import queries
from mys3d.registry.replication import REPLICATION
from tests.operations import test_links
from tests.operations.extensions.test_batch_upload import VERSIONING, anonymous, keys, presigned
from tests.operations.test_audit_events import Heard
from tests.operations.test_snapshots import set_policy, take

sign_v2 = test_links.sign_v2

FORCE = {"x-minio-force-delete": "true"}
KEYS = ["p", "q", "q.txt", "q/", "q/a", "q/d/", "q/d/b", "q0", "qq/a"]
ALL = {"Effect": "Allow", "Action": "s3:*"}


@pytest.fixture
async def full(ann):
    """Ann, with objects in her bucket."""
    await ann("PUT", "/photos")
    for key in KEYS:
        await ann("PUT", f"/photos/{key}", b"x")
    return ann


async def force(client, path, headers=None):
    return await client("DELETE", f"/photos{path}", headers=FORCE | (headers or {}))


@pytest.mark.parametrize(
    ("key", "gone"),
    [("q", {"q", "q/a", "q/d/", "q/d/b"}), ("q/", {"q/", "q/a", "q/d/", "q/d/b"}), ("q/a", {"q/a"}), ("qq/b", set())],
)
async def test_a_key_covers_itself_and_its_folder_and_no_other_key_that_begins_so(full, key, gone):
    assert (await force(full, f"/{key}")).status == 204
    assert set(KEYS) - set(await keys(full)) == gone


async def test_without_force_or_with_a_version_one_object_is_deleted(full):
    assert (await force(full, "/q", dict.fromkeys(FORCE, "false"))).status == 204
    assert (await force(full, "/q/d?versionId=null")).status == 204
    assert (await force(full, "/q", dict.fromkeys(FORCE, "maybe"))).code == "InvalidArgument"
    assert (await force(full, "/q", {"If-Match": "*"})).code == "NotImplemented"
    assert (await force(full, "/q", {"x-amz-if-match-size": "1"})).code == "NotImplemented"
    assert set(KEYS) - set(await keys(full)) == {"q"}


async def test_all_versions_and_markers_go_in_small_steps_and_uploads_stay(full, with_ports, monkeypatch):
    monkeypatch.setattr(limits, "removed_rows_max", 2)
    await full("PUT", "/photos?versioning", VERSIONING)
    for key in ("q", "q/a", "q0") * 2:
        await full("PUT", f"/photos/{key}", b"y")
        await full("DELETE", f"/photos/{key}")
    await full("POST", "/photos/q/big?uploads")
    heard = Heard()
    assert (await force(with_ports(full, audit=heard), "/q")).status == 204
    left = (await full("GET", "/photos?versions")).xml
    assert {row["Key"] for row in left["Version"] + left["DeleteMarker"]} == {"p", "q.txt", "q/", "q0", "qq/a"}
    assert (await full("GET", "/photos?uploads")).xml["Upload"]["Key"] == "q/big"
    told = sorted(key for event in heard for key, _, code in event.keys if not code)
    assert told == ["q"] * 5 + ["q/a"] * 5 + ["q/d/", "q/d/b"]


async def test_the_trash_and_snapshots_keep_what_is_deleted(full, client):
    await set_trash(client.services.ports, calls.SetTrash("photos", 1))
    await take(client)
    assert (await force(full, "/q")).status == 204
    assert await keys(client, "sthree-photos--monday") == KEYS
    await undo_object(client.services.ports, calls.UndoObject("photos", "q/a"))
    assert (await full("GET", "/photos/q/a")).body == b"x"


async def test_a_bucket_with_object_lock_refuses(client):
    await client("PUT", "/photos", headers={"x-amz-bucket-object-lock-enabled": "true"})
    await client("PUT", "/photos/q/a", b"x")
    assert [(await force(client, path)).code for path in ("/q", "")] == ["InvalidRequest", "MethodNotAllowed"]
    assert await keys(client) == ["q/a"]


@pytest.mark.parametrize("path", ["/q", ""])
@pytest.mark.parametrize(
    "denied",
    [
        {"Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::photos/q/d/b"},
        {"Action": "s3:DeleteObject", "Condition": {"StringEquals": {"s3:ExistingObjectTag/keep": "yes"}}},
        {"Action": "s3:ListBucket"},
    ],
)
async def test_one_refused_key_keeps_all(full, bob, monkeypatch, denied, path):
    monkeypatch.setattr(limits, "removed_rows_max", 1)
    await full("PUT", "/photos/q/d/b", b"x", {"x-amz-tagging": "keep=yes"})
    await set_policy(full, ALL, {"Effect": "Deny"} | denied)
    refused = await force(bob, path)
    assert refused.code == "AccessDenied" and b"q/d/b" not in refused.body
    await full("DELETE", "/photos?policy")
    assert await keys(full) == KEYS


async def test_keys_beyond_the_first_check_are_checked_too(full, bob, monkeypatch):
    monkeypatch.setattr(limits, "removed_rows_max", 1)
    monkeypatch.setattr(limits, "forced_checked_pages_max", 0)
    await set_policy(
        full, ALL, {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::photos/q/d/b"}
    )
    assert (await force(bob, "/q")).code == "AccessDenied"
    assert set(KEYS) - set(await keys(full)) == {"q/a", "q/d/"}


async def test_versions_need_their_own_permission_and_one_key_no_listing(full, bob):
    await set_policy(full, {"Effect": "Allow", "Action": "s3:DeleteObject"})
    assert (await force(bob, "/p")).status == 204
    await full("PUT", "/photos?versioning", VERSIONING)
    assert "s3:DeleteObjectVersion" in (await force(bob, "/q0")).message
    assert await keys(full) == KEYS[1:]


async def test_the_header_counts_only_if_it_is_signed(full):
    added = full.signed("DELETE", "/photos/q")
    added = dataclasses.replace(added, headers=(*added.headers, (b"x-minio-force-delete", b"true")))
    for request in (added, presigned(full, "DELETE", "/photos/q", {}, FORCE), anonymous("DELETE", "/photos/q", FORCE)):
        assert (await full.send(request)).code == "AccessDenied"
    assert await keys(full) == KEYS


@pytest.fixture(params=["version 2", "presigned", "condition"])
def weakly(request, full, sign_v2):
    """Send a forced deletion in a way that cannot delete more than an ordinary one."""

    async def send(key, client=full):
        path = f"/photos/{key}"
        if request.param == "condition":
            return await force(client, f"/{key}", {"x-amz-if-match-size": "1"})
        if request.param == "presigned":
            return await client.send(presigned(client, "DELETE", path, {}, FORCE))
        return await client.send(sign_v2(client, "DELETE", path, FORCE))

    return send


async def test_one_object_needs_no_force(full, bob, weakly):
    assert (await weakly("p", bob)).code == "AccessDenied"
    await full("POST", "/photos/p/big?uploads")
    assert [(await weakly(key)).status for key in ("p", "q/a", "absent")] == [204] * 3
    for key in ("q", "q/", "qq", "q/d"):
        assert (await weakly(key)).code in ("AccessDenied", "NotImplemented")
    assert [(await weakly(key)).status for key in ("q/d/b", "q/d", "q/d/")] == [204] * 3
    assert set(KEYS) - set(await keys(full)) == {"p", "q/a", "q/d/", "q/d/b"}


async def test_versions_do_need_force(full, weakly):
    await full("PUT", "/photos?versioning", VERSIONING)
    await full("PUT", "/photos/new", b"x")
    for key in ("p", "new", "qq"):
        assert (await weakly(key)).code in ("AccessDenied", "NotImplemented")
    assert (await weakly("absent")).status == 204
    assert await keys(full) == ["new", *KEYS]


async def test_the_condition_of_a_forced_deletion_holds(full):
    etag = (await full("HEAD", "/photos/p")).headers["etag"]
    assert [(await force(full, "/p", {"If-Match": each})).status for each in ('"other"', etag)] == [412, 204]
    assert await keys(full) == KEYS[1:]


async def test_a_long_deletion_says_that_it_is_unfinished_and_continues(full, monkeypatch):
    monkeypatch.setattr(limits, "removed_rows_max", 2)
    monkeypatch.setattr(limits, "forced_deletion_seconds", 0.0)
    statuses = [(await force(full, "")).status for _ in range(5)]
    assert statuses == [503] * 4 + [204]
    assert (await full("GET", "/photos")).code == "NoSuchBucket"


async def test_what_is_written_meanwhile_stays_and_so_does_its_bucket(full, monkeypatch):
    async def overtaken(ports, bucket, page):
        await full("PUT", "/photos/q/a", b"new")
        return await delete_page(ports, bucket, page)

    monkeypatch.setattr(forced_deletion, "delete_page", overtaken)
    assert (await force(full, "")).code == "BucketNotEmpty"
    assert await keys(full) == ["q/a"]


async def test_a_step_that_fails_or_is_refused_is_no_success(full, with_ports, monkeypatch):
    outcomes, heard = [Unavailable("no leader"), Result(0, [("q/a", str(Reason.LOCKED))])], Heard()

    async def failing(*_):
        if isinstance(outcome := outcomes.pop(0), Exception):
            raise outcome
        return outcome

    monkeypatch.setattr(forced_deletion, "delete_page", failing)
    client = with_ports(full, audit=heard)
    assert [(await force(client, "/q/a")).code for _ in range(2)] == ["SlowDown", "AccessDenied"]
    assert [code for event in heard for _, _, code in event.keys] == ["ServiceUnavailable", "AccessDenied"]


async def test_a_bucket_goes_with_its_uploads_for_one_who_may_force_it(full, bob):
    await full("POST", "/photos/big?uploads")
    await set_policy(full, {"Effect": "Allow", "Action": ["s3:DeleteBucket", "s3:DeleteObject", "s3:ListBucket"]})
    assert ((await force(bob, "")).code, await keys(full)) == ("AccessDenied", KEYS)
    await set_policy(full, ALL)
    assert (await force(bob, "")).status == 204
    assert (await full("GET", "/photos")).code == "NoSuchBucket"


async def test_a_bucket_with_snapshots_is_not_even_emptied_without_their_permission(full, client):
    await take(client)
    assert "mys3d:DeleteSnapshot" in (await force(full, "")).message
    assert await keys(full) == KEYS
    assert (await force(client, "")).status == 204


async def test_replicas_are_never_deleted_by_force(full):
    registry = full.services.ports.registry
    rules = (ReplicationRule("far", prefix="q/d", copies_deletes=True), ReplicationRule("far"))
    bucket = queries.bucket(registry.view(), BucketName("photos"))
    await registry.propose(REPLICATION.put(bucket.id, Replication(rules)))
    assert [(await force(full, path)).status for path in ("", "/q", "/q/d/b", "/p")] == [405, 400, 400, 204]
    assert await keys(full) == KEYS[1:]


@pytest.mark.parametrize("path", ["/q", ""])
async def test_a_condition_on_the_id_of_a_version_protects_it(full, bob, path):
    await full("PUT", "/photos?versioning", VERSIONING)
    condition = {"StringEquals": {"s3:VersionId": "null"}}
    await set_policy(full, ALL, {"Effect": "Deny", "Action": "s3:DeleteObjectVersion", "Condition": condition})
    assert (await bob("DELETE", "/photos/q/a?versionId=null")).code == "AccessDenied"
    assert ((await force(bob, path)).code, await keys(full)) == ("AccessDenied", KEYS)


@pytest.mark.parametrize("has_lock", ["false", "true"])
async def test_an_empty_bucket_needs_no_force(ann, bob, has_lock):
    await ann("PUT", "/photos", headers={"x-amz-bucket-object-lock-enabled": has_lock})
    assert (await force(bob, "")).code == "AccessDenied"
    await set_policy(ann, {"Effect": "Allow", "Action": "s3:DeleteBucket"})
    assert (await force(bob, "")).status == 204
    assert (await ann("GET", "/photos")).code == "NoSuchBucket"
