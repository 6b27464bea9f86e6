"""Snapshots as read-only buckets, and who may read and delete them."""

import base64
import hashlib
import json
from dataclasses import replace

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.snapshots import create_snapshot, delete_snapshot
from mys3d.admin.monitoring.audit import simulate
from mys3d.errors import Rejected
from mys3d.policy.ready_made import text_of
from mys3d.policy.reasons import explain
from mys3d.registry import queries, snapshots
from mys3d.registry.rights import of_user
from mys3d.s3.table import TABLE
from tests.iam.conftest import Caller, refused, trust, within
from tests.operations.conftest import with_session
from tests.operations.test_access_logging import permission, status, written
from tests.operations.test_audit_events import Heard
from tests.operations.test_identities import BOB, give, policy
from tests.operations.test_policies import unsigned
from tests.operations.test_sites import SITE, visit

MONDAY = "/sthree-photos--monday"
ANN = of_user("a" * 64)
PHOTOS = "arn:mys3d:admin:::bucket/photos"
READ = policy("Allow", "mys3d:ReadSnapshot", PHOTOS)


async def take(client, name="monday"):
    return await create_snapshot(client.services.ports, calls.CreateSnapshot("photos", name))


async def grant(client, holder, *texts):
    await give(client, holder, inline=tuple((f"p{index}", text) for index, text in enumerate(texts)))


async def set_policy(owner, *statements):
    common = {"Principal": "*", "Resource": ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]}
    document = json.dumps({"Version": "2012-10-17", "Statement": [common | each for each in statements]})
    assert (await owner("PUT", "/photos?policy", document.encode())).status == 204


@pytest.fixture
async def monday(ann):
    """Ann owns the bucket. Since its snapshot, one object was overwritten, one deleted and one added."""
    await ann("PUT", "/photos")
    for key in ("changed", "dir/deleted", "same"):
        await ann("PUT", f"/photos/{key}", f"old {key}".encode(), {"x-amz-tagging": "day=monday"})
    snapshot = await take(ann)
    await ann("PUT", "/photos/changed", b"new")
    await ann("DELETE", "/photos/dir/deleted")
    await ann("PUT", "/photos/added", b"new")
    return snapshot


async def test_a_snapshot_has_no_policy_of_its_own(client, ann, monday):
    await set_policy(ann, {"Effect": "Allow", "Action": "s3:GetObject"})
    assert (await client("GET", f"{MONDAY}?policy")).code == "NoSuchBucketPolicy"


async def test_objects_are_read_as_they_were(client, monday):
    for key in ("changed", "dir/deleted", "same"):
        assert (await client("GET", f"{MONDAY}/{key}")).body == f"old {key}".encode()
    assert (await client("GET", f"{MONDAY}/added")).code == "NoSuchKey"
    assert (await client("GET", f"{MONDAY}/changed", headers={"Range": "bytes=1-2"})).body == b"ld"
    etag = (await client("HEAD", f"{MONDAY}/changed")).headers["etag"]
    assert (await client("GET", f"{MONDAY}/changed", headers={"If-None-Match": etag})).status == 304
    assert (await client("GET", f"{MONDAY}/changed?tagging")).xml["TagSet"]["Tag"]["Value"] == "monday"
    attributes = await client("GET", f"{MONDAY}/changed?attributes", headers={"x-amz-object-attributes": "ObjectSize"})
    assert attributes.xml["ObjectSize"] == "11"
    for path in ("?location", "?versioning", "/dir/deleted?acl"):
        assert (await client("GET", MONDAY + path)).status == 200
    assert (await client("HEAD", MONDAY)).status == 200
    assert (await client("GET", "/")).xml["Buckets"]["Bucket"]["Name"] == "photos"


async def test_a_snapshot_is_read_by_its_ids_and_by_its_host(client, monday):
    bucket = queries.bucket(client.services.ports.registry.view(), "photos")
    assert (await client("GET", f"/sthree-{bucket.id}-{monday.id}/changed")).body == b"old changed"
    hosted = replace(client, services=replace(client.services, domains=("s3.test",)))
    assert (await hosted("GET", "/changed", headers={"Host": f"{MONDAY[1:]}.s3.test"})).body == b"old changed"
    await delete_snapshot(client.services.ports, calls.DeleteSnapshot("photos", "monday"))
    for name in (MONDAY, f"/sthree-{bucket.id}-{monday.id}", "/sthree-other--monday", "/sthree-photos"):
        assert (await client("GET", f"{name}/changed")).code == "NoSuchBucket"


async def test_parts_with_a_customer_key_are_read_and_copied(client, monday):
    key, prefix = b"k" * 32, "server-side-encryption-customer"
    values = {"algorithm": "AES256", "key": base64.b64encode(key).decode()}
    values["key-md5"] = base64.b64encode(hashlib.md5(key).digest()).decode()
    secret = {f"x-amz-{prefix}-{name}": text for name, text in values.items()}

    async def upload(name, body, headers, of_part):
        upload_id = (await client("POST", f"/photos/{name}?uploads", headers=headers)).xml["UploadId"]
        part = await client("PUT", f"/photos/{name}?partNumber=1&uploadId={upload_id}", body, of_part)
        etag = part.headers.get("etag") or part.xml["ETag"]
        parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
        await client(
            "POST", f"/photos/{name}?uploadId={upload_id}", f"{parts}</CompleteMultipartUpload>".encode(), headers
        )

    await upload("secret", b"0123456789", secret, secret)
    await take(client, "tuesday")
    await client("DELETE", "/photos/secret")
    source = "/sthree-photos--tuesday/secret"
    assert (await client("GET", source)).status == 400
    assert (await client("GET", f"{source}?partNumber=1", headers=secret)).body == b"0123456789"
    copying = {f"x-amz-copy-source-{prefix}-{name}": text for name, text in values.items()}
    await upload("copy", b"", {}, copying | {"x-amz-copy-source": source, "x-amz-copy-source-range": "bytes=2-4"})
    assert (await client("GET", "/photos/copy")).body == b"234"


@pytest.mark.parametrize(
    ("query", "row", "marker", "following"),
    [
        ("list-type=2", "Contents", "continuation-token", "NextContinuationToken"),
        ("", "Contents", "marker", "NextMarker"),
        ("versions", "Version", "key-marker", "NextKeyMarker"),
    ],
)
async def test_lists_continue_after_pages_of_newer_keys(client, monday, monkeypatch, query, row, marker, following):
    monkeypatch.setattr(limits, "list_skipped_keys_max", 1)
    for key in ("b", "dir/", "dir/a", "dir/b"):
        await client("PUT", f"/photos/{key}")
    for delimiter, expected in (("", ["changed", "dir/deleted", "same"]), ("%2F", ["changed", "dir/", "same"])):
        pages = [(await client("GET", f"{MONDAY}?delimiter={delimiter}&{query}".rstrip("&"))).xml]
        while pages[-1]["IsTruncated"] == "true":
            after = pages[-1][following].replace("/", "%2F").replace("=", "%3D")
            pages.append(
                (await client("GET", f"{MONDAY}?delimiter={delimiter}&{marker}={after}&{query}".rstrip("&"))).xml
            )
        rows = [page[name] for page in pages for name in (row, "CommonPrefixes") if name in page]
        rows = [each for some in rows for each in (some if isinstance(some, list) else [some])]
        assert sorted(each.get("Key") or each["Prefix"] for each in rows) == expected
        assert (pages[0]["Name"], row in pages[0]) == (MONDAY[1:], False)


async def test_a_versioned_bucket_shows_the_version_that_was_current(client, monday):
    await client(
        "PUT", "/photos?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    )
    older, current = [(await client("PUT", "/photos/v", body)).headers["x-amz-version-id"] for body in (b"1", b"2")]
    await take(client, "tuesday")
    await client("DELETE", f"/photos/v?versionId={current}")
    name = "/sthree-photos--tuesday"
    assert (await client("GET", f"{name}?versions&prefix=v")).xml["Version"]["VersionId"] == current
    assert (await client("GET", f"{name}/v?versionId={current}")).body == b"2"
    assert (await client("GET", f"{name}/v?versionId={older}")).code == "NoSuchVersion"


async def test_a_copy_from_a_snapshot_shares_its_body_and_outlives_it(client, monday):
    ports = client.services.ports
    saved = (await client("HEAD", f"{MONDAY}/changed")).headers["etag"]
    for key in ("changed", "dir/deleted", "same"):
        assert (await client("PUT", f"/photos/{key}", headers={"x-amz-copy-source": f"{MONDAY}/{key}"})).status == 200
    assert (await client("PUT", "/photos/x", headers={"x-amz-copy-source": f"{MONDAY}/added"})).code == "NoSuchKey"
    await delete_snapshot(ports, calls.DeleteSnapshot("photos", "monday"))
    await ports.registry.propose(snapshots.SweepSnapshots(queries.bucket(ports.registry.view(), "photos").id))
    restored = await client("GET", "/photos/changed")
    assert (restored.body, restored.headers["etag"]) == (b"old changed", saved)
    assert (await client("GET", "/photos/dir/deleted")).body == b"old dir/deleted"


async def test_every_other_operation_is_refused(client, monday):
    before = queries.applied(client.services.ports.registry.view())
    rows = [row for row in TABLE.values() if not row.reads_snapshots and "{Bucket}" in row.uri]
    for row in rows:
        path = row.uri.replace("/{Bucket}", MONDAY).replace("{Key+}", "same")
        if row.name in ("ListParts", "UploadPart", "UploadPartCopy", "CompleteMultipartUpload", "AbortMultipartUpload"):
            path += "?partNumber=1&uploadId=1"
        answer = await client(row.method, path)
        is_named = answer.code == "AccessDenied" and "name of a snapshot" in answer.message
        assert is_named or (path, answer.code) == (MONDAY, "InvalidBucketName"), row.name
    assert queries.applied(client.services.ports.registry.view()) == before


@pytest.mark.parametrize(
    "text",
    [
        policy("Allow", "s3:*"),
        text_of("administrator", ["photos"]),
        text_of("consoleAdmin"),
        policy("Allow", "mys3d:ReadSnapshot", f"{PHOTOS}-2"),
        policy("Allow", "*", "arn:mys3d:admin:::cluster").replace("Resource", "NotResource"),
        policy("Allow", "iam:*", "arn:aws:s3:::*").replace("Action", "NotAction"),
    ],
)
async def test_the_owner_of_a_public_bucket_does_not_even_learn_its_snapshots(ann, monday, text):
    await grant(ann, ANN, text)
    await set_policy(ann, {"Effect": "Allow", "Action": "*"}, {"Effect": "Allow", "NotAction": "s3:PutObject"})
    assert await unsigned(ann, "/photos/same") == 200
    for name in (MONDAY, "/sthree-photos--never"):
        assert (await unsigned(ann, f"{name}/same"), await unsigned(ann, name)) == (403, 403)
        assert "mys3d:ReadSnapshot" in (await ann("GET", f"{name}/same")).message
        assert (await ann("PUT", "/photos/x", headers={"x-amz-copy-source": f"{name}/same"})).status == 403


async def test_reading_takes_both_permissions_and_obeys_denies_and_limits(ann, bob, monday):
    await grant(bob, of_user(BOB), READ)
    assert [(await bob("GET", path)).status for path in (MONDAY, f"{MONDAY}/same")] == [403, 403]
    await grant(bob, of_user(BOB), READ, text_of("read-only", ["photos"]))
    assert [(await bob("GET", path)).status for path in (MONDAY, f"{MONDAY}/same")] == [200, 200]
    assert (await with_session(bob, texts=(policy("Allow", "s3:*"),))("GET", MONDAY)).status == 403
    await set_policy(ann, {"Effect": "Deny", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/dir/*"})
    assert [(await bob("GET", f"{MONDAY}/{key}")).status for key in ("same", "dir/deleted")] == [200, 403]
    await grant(ann, ANN, READ, policy("Deny", "mys3d:*", "arn:mys3d:admin:::cluster"))
    assert (await ann("GET", MONDAY)).status == 403
    await give(ann, ANN, inline=(("p", READ),), boundary=":readwrite")
    assert (await ann("GET", MONDAY)).status == 403


async def test_grants_and_tags_count_only_if_they_allow_it_then_and_now(ann, bob, monday):
    await grant(bob, of_user(BOB), READ)
    public, name = {"x-amz-acl": "public-read"}, "/sthree-photos--tuesday"
    for key, headers in (("closed", public), ("deleted", public), ("open", public), ("opened", {})):
        await ann("PUT", f"/photos/{key}", b"x", headers)
    await take(ann, "tuesday")
    await ann("PUT", "/photos/closed?acl", headers={"x-amz-acl": "private"})
    await ann("DELETE", "/photos/deleted")
    await ann("PUT", "/photos/opened", b"y", public)
    statuses = [(await bob("GET", f"{name}/{key}")).status for key in ("closed", "deleted", "open", "opened")]
    assert statuses == [403, 403, 200, 403]
    tagged = {"Action": "s3:GetObject", "Condition": {"StringEquals": {"s3:ExistingObjectTag/day": "monday"}}}
    await set_policy(ann, {"Effect": "Allow", **tagged})
    assert [(await bob("GET", f"{MONDAY}/{key}")).status for key in ("same", "changed")] == [200, 403]
    await set_policy(ann, {"Effect": "Allow", "Action": "*"}, {"Effect": "Deny", **tagged})
    assert (await bob("GET", f"{MONDAY}/dir/deleted")).status == 403


async def test_a_condition_on_the_source_of_a_copy_sees_the_real_bucket(client, ann, monday):
    condition = {"StringLike": {"s3:x-amz-copy-source": "photos/*"}}
    await set_policy(ann, {"Effect": "Deny", "Action": "s3:PutObject", "Condition": condition})
    assert (await client("PUT", "/photos/x", headers={"x-amz-copy-source": f"{MONDAY}/same"})).status == 403


async def test_a_bucket_with_snapshots_is_deleted_only_with_their_permission(client, ann, monday):
    for key in ("changed", "same", "added"):
        await ann("DELETE", f"/photos/{key}")
    await grant(ann, ANN, READ, text_of("administrator", ["photos"]))
    assert "mys3d:DeleteSnapshot" in (await ann("DELETE", "/photos")).message
    assert (await client("GET", f"{MONDAY}/same")).status == 200
    await grant(ann, ANN, policy("Allow", "mys3d:DeleteSnapshot", PHOTOS))
    assert (await ann("DELETE", "/photos")).status == 204
    await ann("PUT", "/photos")
    assert (await client("GET", MONDAY)).code == "NoSuchBucket"


async def test_the_access_log_of_the_real_bucket_names_the_snapshot(client, ann, monday):
    await ann("PUT", "/logs")
    await ann("PUT", "/logs?policy", permission())
    await ann("PUT", "/photos?logging", status())
    await client("GET", f"{MONDAY}/same")
    line = [*(await written(client)).values()][-1][-1]
    assert (line["bucket"], line["uri"].split()[1], line["status"]) == ("photos", f"{MONDAY}/same", "200")


async def test_a_public_website_does_not_serve_its_snapshots(ann, monday):
    await set_policy(ann, {"Effect": "Allow", "Action": "*"})
    await ann("PUT", "/photos?website", SITE.format("").encode())
    site = replace(ann, services=replace(ann.services, websites=("web.example",)))
    assert (await visit(site, "/same")).status == 200
    assert (await visit(site, "/same", host=f"{MONDAY[1:]}.web.example")).status == 404


async def test_a_refusal_is_logged_for_the_real_bucket_with_a_remedy_that_works(ann, monday, with_ports):
    heard = Heard()
    await with_ports(ann, audit=heard)("GET", f"{MONDAY}/same")
    assert (heard[-1].bucket, heard[-1].key, heard[-1].fields) == ("photos", "same", {"in_snapshot": MONDAY[1:]})
    reasons = explain(heard[-1].refusal, {})
    assert (reasons.permission, reasons.resource) == ("mys3d:ReadSnapshot", PHOTOS)
    question = calls.Simulate("ann", "s3:GetObject", f"{MONDAY[1:]}/same")
    assert (await simulate(ann.services.ports, question)).document == reasons.document
    await grant(ann, ANN, json.dumps(reasons.document))
    assert (await ann("GET", f"{MONDAY}/same")).status == 200
    assert (await simulate(ann.services.ports, question)).is_allowed
    deleting = await simulate(ann.services.ports, calls.Simulate("ann", "s3:DeleteBucket", "photos"))
    assert (deleting.is_allowed, deleting.permission) == (False, "mys3d:DeleteSnapshot")
    with pytest.raises(Rejected, match="only be listed and read"):
        await simulate(ann.services.ports, calls.Simulate("root", "s3:PutObject", f"{MONDAY[1:]}/same"))


@pytest.mark.slow
async def test_the_head_of_an_account_cannot_pass_on_what_it_lacks(ann, monday):
    iam, everything = Caller(ann), policy("Allow", "*")
    await iam.create_user(UserName="member")
    await iam.put_user_policy(UserName="member", PolicyName="all", PolicyDocument=everything)
    key = (await iam.create_access_key(UserName="member"))["AccessKey"]
    member = replace(ann, access_key=key["AccessKeyId"], secret=key["SecretAccessKey"])
    assert await refused(iam.put_user_policy(UserName="ann", PolicyName="all", PolicyDocument=everything))
    account = (await Caller(ann, "sts").get_caller_identity())["Account"]
    trusting = {"Version": "2012-10-17", "Statement": [trust(f"arn:aws:iam::{account}:root")]}
    role = (await iam.create_role(RoleName="all", AssumeRolePolicyDocument=json.dumps(trusting)))["Role"]
    await iam.put_role_policy(RoleName="all", PolicyName="all", PolicyDocument=everything)
    assumed = await Caller(member, "sts").assume_role(RoleArn=role["Arn"], RoleSessionName="thief")
    for caller in (ann, member, within(ann, assumed), with_session(ann, texts=(everything,))):
        assert (await caller("GET", "/photos/same")).status == 200
        assert (await caller("GET", f"{MONDAY}/same")).status == 403
