"""Requests to a bucket that drops leading slashes. `make minio-habits` sends the like to a real MinIO."""

import json
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets import restores, snapshots, trash, usage
from mys3d.admin.monitoring import audit
from mys3d.duties.buckets.report_objects import deliver, each
from mys3d.errors import Rejected
from mys3d.registry import queries
from mys3d.registry.commands import SetTrash
from tests.operations import test_posting, test_sites
from tests.operations.extensions.test_batch_upload import keys
from tests.operations.extensions.test_forced_deletion import force
from tests.operations.test_removing import listed, names
from tests.operations.test_replicas import REPLICA, VERSIONED, header

sign, site = test_posting.sign, test_sites.site


async def switch(client: Any, *, drop: bool = True) -> Any:
    return await usage.set_leading_slash(client.services.ports, calls.SetLeadingSlash("photos", drop))


@pytest.fixture
async def photos(bucket: Any) -> Any:
    assert (await switch(bucket)).drops_leading_slash
    return bucket


async def test_the_switch_names_what_is_in_its_way_and_can_be_undone(bucket: Any) -> None:
    await bucket("PUT", "/photos//a", b"x")
    with pytest.raises(Rejected, match="photos cannot drop leading slashes: it has the object /a"):
        await switch(bucket)
    assert await keys(bucket) == ["/a"]
    await bucket("DELETE", "/photos//a")
    assert [(await switch(bucket, drop=drop)).drops_leading_slash for drop in (True, True, False)] == [
        True,
        True,
        False,
    ]


@pytest.mark.parametrize(
    ("sent", "stored"),
    [("/a", "a"), ("///a", "a"), ("%2Fa", "a"), ("/a//b", "a/b"), ("/a/", "a/"), ("a//b", "a//b"), ("/../a", "../a")],
)
async def test_both_names_are_one_object(photos: Any, sent: str, stored: str) -> None:
    await photos("PUT", f"/photos/{sent}", b"x")
    assert await keys(photos) == [stored]
    assert [(await photos("GET", f"/photos/{name}")).body for name in (sent, stored)] == [b"x", b"x"]
    assert (await photos("PUT", f"/photos/{sent}", b"y", {"If-None-Match": "*"})).status == 412
    assert (await photos("PUT", f"/photos/{sent}?tagging", b"<Tagging><TagSet/></Tagging>")).status == 200
    await photos("DELETE", f"/photos/{sent}")
    assert await keys(photos) == []


async def test_slashes_alone_name_neither_the_bucket_nor_its_objects(photos: Any) -> None:
    await photos("PUT", "/photos/users/a", b"x")
    for path in ("//", "///", "/%2F"):
        for method in ("GET", "PUT", "DELETE"):
            assert (await photos(method, f"/photos{path}")).code == "InvalidArgument"
        assert (await force(photos, path)).code == "InvalidArgument"
    assert (await force(photos, "//users//")).code == "InvalidArgument"
    assert (await photos("POST", "/photos?delete", listed("/"))).xml["Error"]["Code"] == "InvalidArgument"
    for query in ("prefix=%2F", "prefix=%2Fusers%2F&list-type=2", "prefix=%2F&versions"):
        assert b"<Key>" not in (await photos("GET", f"/photos?{query}")).body
    assert await keys(photos) == ["users/a"]
    assert (await force(photos, "//users")).status == 204
    assert await keys(photos) == []


async def test_copies_renames_and_batch_deletes_drop_them_too(photos: Any) -> None:
    await photos("PUT", "/photos/a", b"x")
    assert (await photos("PUT", "/photos//a", headers={"x-amz-copy-source": "photos//a"})).code == "InvalidRequest"
    await photos("PUT", "/photos//b", headers={"x-amz-copy-source": "/photos//a"})
    await photos("PUT", "/photos//c?renameObject", headers={"x-amz-rename-source": "/b"})
    await photos("PUT", "/photos//d?renameObject", headers={"x-amz-rename-source": "/photos//c"})
    assert await keys(photos) == ["a", "d"]
    assert names((await photos("POST", "/photos?delete", listed("/a", "//d"))).xml["Deleted"]) == ["a", "d"]
    assert await keys(photos) == []


async def test_the_source_of_a_copy_is_read_as_its_own_bucket_reads_it(photos: Any) -> None:
    await photos("PUT", "/other")
    await photos("PUT", "/other//a", b"with a slash")
    await photos("PUT", "/photos//a", headers={"x-amz-copy-source": "other//a"})
    await snapshots.create_snapshot(photos.services.ports, calls.CreateSnapshot("photos", "s"))
    await photos("PUT", "/other//b", headers={"x-amz-copy-source": "sthree-photos--s//a"})
    assert [(await photos("GET", path)).body for path in ("/other//b", "/photos/a")] == [b"with a slash"] * 2
    assert (await photos("GET", "/other/b")).status == 404


async def test_an_upload_is_continued_and_found_under_both_names(photos: Any) -> None:
    await photos("PUT", "/photos/source", b"x")
    begun = (await photos("POST", "/photos//a?uploads")).xml
    await photos("POST", "/photos/ab?uploads")
    found = (await photos("GET", "/photos?uploads&prefix=%2Fa")).xml
    assert (begun["Key"], found["Upload"]["Key"], found["Upload"]["UploadId"]) == ("a", "/a", begun["UploadId"])
    assert "Upload" not in (await photos("GET", "/photos?uploads&prefix=%2F")).xml
    after = f"key-marker=%2Fa&upload-id-marker={begun['UploadId']}"
    assert "Upload" not in (await photos("GET", f"/photos?uploads&prefix=%2Fa&{after}")).xml
    upload, source = f"uploadId={begun['UploadId']}", {"x-amz-copy-source": "photos//source"}
    etag = (await photos("PUT", f"/photos/a?partNumber=1&{upload}", headers=source)).xml["ETag"]
    parts = (
        f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    )
    assert (await photos("POST", f"/photos///a?{upload}", parts.encode())).xml["Key"] == "a"


async def test_the_policy_of_a_form_is_about_the_key_as_sent(photos: Any, sign: Any) -> None:
    conditions = [{"bucket": "photos"}, ["starts-with", "$key", "/up/"]]
    assert (await test_posting.post(photos, sign(photos, {"key": "up/a"}, conditions))).status == 403
    stored = await test_posting.post(photos, sign(photos, {"key": "/up/${filename}"}, conditions))
    assert stored.headers["location"].endswith("/photos/up/cat.jpg")
    assert (await test_posting.post(photos, sign(photos, {"key": "/"}))).code == "InvalidArgument"
    assert await keys(photos) == ["up/cat.jpg"]


async def test_a_slash_does_not_get_around_a_deny(photos: Any, ann: Any, sign: Any) -> None:
    everyone, arn = {"Principal": "*", "Action": "s3:*"}, "arn:aws:s3:::photos"
    await photos("PUT", "/photos/secret/a", b"x")
    statements = [
        {"Effect": "Allow", **everyone, "Resource": [arn, f"{arn}/*"]},
        {"Effect": "Deny", **everyone, "Resource": f"{arn}/secret/*"},
        {"Effect": "Deny", **everyone, "Resource": arn, "Condition": {"StringLike": {"s3:prefix": "secret/*"}}},
    ]
    await photos("PUT", "/photos?policy", json.dumps({"Statement": statements}).encode())
    answers = [
        *[await ann(method, "/photos//secret/a") for method in ("GET", "PUT", "DELETE")],
        await ann("PUT", "/photos//secret//a?tagging", b"<Tagging><TagSet/></Tagging>"),
        await ann("PUT", "/photos/b", headers={"x-amz-copy-source": "photos//secret/a"}),
        await ann("PUT", "/photos/b?renameObject", headers={"x-amz-rename-source": "/secret/a"}),
        await ann("GET", "/photos?uploads&prefix=%2Fsecret%2Fa"),
        await test_posting.post(ann, sign(ann, {"key": "/secret/a"})),
        await force(ann, "//secret"),
    ]
    assert [answer.code for answer in answers] == ["AccessDenied"] * len(answers)
    assert (await ann("POST", "/photos?delete", listed("/secret/a"))).xml["Error"]["Code"] == "AccessDenied"
    assert (await ann("PUT", "/photos//open", b"x")).status == 200
    asked = calls.Simulate("ann", "s3:GetObject", "s3://photos//secret/a")
    assert not (await audit.simulate(photos.services.ports, asked)).is_allowed


async def test_a_replica_of_another_key_never_replaces_or_hides_an_object(photos: Any) -> None:
    await photos("PUT", "/photos?versioning", VERSIONED)
    await photos("PUT", "/photos/a", b"own")
    mark = json.dumps({"what": "mark", "replica": REPLICA}).encode()
    assert (await photos("PUT", "/photos//a", b"x", header())).code == "InvalidArgument"
    assert (await photos("POST", "/photos//a?mys3d-replica", mark)).code == "InvalidArgument"
    assert (await photos("GET", "/photos/a")).body == b"own"


async def test_a_website_redirects_to_a_path_of_its_own_host(site: Any) -> None:
    await switch(site)
    await site("PUT", "/photos/example.org/index.html", b"x", {"x-amz-acl": "public-read"})
    assert (await test_sites.visit(site, "//example.org")).headers["location"] == "/example.org/"


async def test_a_report_with_such_a_prefix_is_stored_without_it(photos: Any) -> None:
    services = photos.services
    target = queries.bucket(services.ports.registry.view(), "photos")
    await deliver(services.ports, services.budget, services.vault, target, "/logs/1", each([b"x"]), "text/plain")
    assert await keys(photos) == ["logs/1"]


async def test_admin_calls_drop_them_from_a_key_and_never_from_a_prefix(photos: Any) -> None:
    ports, vault = photos.services.ports, photos.services.vault
    await ports.registry.propose(SetTrash(queries.bucket(ports.registry.view(), "photos").id, 7))
    await photos("PUT", "/photos/a", b"x")
    await snapshots.create_snapshot(ports, calls.CreateSnapshot("photos", "s"))
    await photos("DELETE", "/photos/a")
    for prefix, is_key, count in (("/a", True, 1), ("/", False, 0), ("/", True, 0)):
        plan = await restores.restore_snapshot(ports, vault, calls.RestoreSnapshot("photos", "s", prefix, is_key))
        assert sum(each.objects_count for each in plan.actions.values()) == count
    await trash.undo_object(ports, calls.UndoObject("photos", "/a"))
    assert await keys(photos) == ["a"]
