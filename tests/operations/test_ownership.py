"""Who owns what others put into a bucket, and what may be public in it."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.operations.dispatch import dispatch
from mys3d.s3.table import TABLE, Query, Row
from tests.operations.conftest import read_answer
from tests.operations.test_acls import ANN, BOB, grant, grants_of, policy

assert dispatch, "importing it fills the table"
OF_BUCKETS = [row for _, row in sorted(TABLE.items()) if "{Bucket}" in row.uri and row.name != "CreateBucket"]


QUERY = {"events": "x", "id": "i", "partNumber": "1", "uploadId": "0" * 48}
BODIES = {
    "DeleteObjects": b"<Delete><Object><Key>k</Key></Object></Delete>",
    "CompleteMultipartUpload": b"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>x</ETag></Part>"
    b"</CompleteMultipartUpload>",
}


def url_of(row: Row) -> str:
    asked = [field.place.name for field in row.fields if field.is_required and isinstance(field.place, Query)]
    query = "&".join([f"{name}={QUERY[name]}" for name in asked])
    url = row.uri.replace("{Bucket}", "photos").replace("{Key+}", "k")
    return f"{url}{'&' if '?' in url else '?'}{query}" if query else url


@pytest.mark.parametrize("row", OF_BUCKETS, ids=lambda row: row.name)
async def test_an_operation_is_refused_in_the_bucket_of_another_user(ann: Any, row: Row) -> None:
    """Ann's bucket, and a request of Bob's as plain as it can be: every row of the table, those to come as well."""
    assert (await ann("PUT", "/photos")).status == 200
    assert (await ann("PUT", "/photos/k", b"mine")).status == 200
    body = BODIES.get(row.name, b"")
    headers = {"x-amz-copy-source": "/photos/other"} if row.name in ("CopyObject", "UploadPartCopy") else {}
    headers |= {"x-amz-rename-source": "other"} if row.name == "RenameObject" else {}
    headers |= {"x-amz-object-attributes": "ETag"} if row.name == "GetObjectAttributes" else {}
    found = await replace(ann, access_key="BOB")(row.method, url_of(row), body, headers)
    if row.payload is not None and not body:
        assert found.status in (400, 403)
    else:
        assert found.status == 403
    assert (await ann("GET", "/photos/k")).body == b"mine"


async def test_a_user_has_its_own_buckets(ann: Any, client: Any) -> None:
    bob = replace(ann, access_key="BOB")
    for name in ("a-1", "a-2", "a-3"):
        await ann("PUT", f"/{name}")
    await bob("PUT", "/b-1")
    await client("PUT", "/root-1")
    listed = (await ann("GET", "/")).xml
    assert [entry["Name"] for entry in listed["Buckets"]["Bucket"]] == ["a-1", "a-2", "a-3"]
    assert listed["Owner"] == {"ID": "a" * 64, "DisplayName": "ann"}
    first = (await ann("GET", "/?max-buckets=2")).xml
    rest = (await ann("GET", f"/?max-buckets=2&continuation-token={first['ContinuationToken']}")).xml
    assert rest["Buckets"]["Bucket"]["Name"] == "a-3"
    assert len((await client("GET", "/")).xml["Buckets"]["Bucket"]) == 5
    await ann("PUT", "/a-1/k", b"x")
    assert (await ann("GET", "/a-1")).xml["Contents"]["Owner"] == {"ID": "a" * 64, "DisplayName": "ann"}


async def test_the_name_of_anothers_bucket_is_taken(ann: Any) -> None:
    await ann("PUT", "/photos")
    found = await replace(ann, access_key="BOB")("PUT", "/photos")
    assert (found.status, found.code) == (409, "BucketAlreadyExists")


async def test_root_may_do_anything_with_any_bucket(ann: Any, client: Any) -> None:
    await ann("PUT", "/photos")
    await ann("PUT", "/photos/k", b"x")
    assert (await client("GET", "/photos/k")).body == b"x"
    assert (await client("DELETE", "/photos/k")).status == 204
    assert (await client("DELETE", "/photos")).status == 204


async def test_a_missing_bucket_is_reported_to_everyone(ann: Any) -> None:
    found = await ann("GET", "/none/k")
    assert (found.status, found.code) == (404, "NoSuchBucket")


OPEN = {"x-amz-acl": "public-read-write"}
FULL = {"x-amz-acl": "bucket-owner-full-control"}


def controls(*names: str) -> bytes:
    rules = "".join([f"<Rule><ObjectOwnership>{name}</ObjectOwnership></Rule>" for name in names])
    return f"<OwnershipControls>{rules}</OwnershipControls>".encode()


async def test_controls_are_returned_and_removed(ann: Any) -> None:
    await ann("PUT", "/photos")
    missing = await ann("GET", "/photos?ownershipControls")
    assert (missing.status, missing.code) == (404, "OwnershipControlsNotFoundError")
    for name in ("ObjectWriter", "BucketOwnerPreferred", "BucketOwnerEnforced"):
        assert (await ann("PUT", "/photos?ownershipControls", controls(name))).status == 200
        assert (await ann("GET", "/photos?ownershipControls")).xml["Rule"] == {"ObjectOwnership": name}
    for _ in range(2):
        assert (await ann("DELETE", "/photos?ownershipControls")).status == 204
    assert (await ann("GET", "/photos?ownershipControls")).status == 404


async def test_a_bucket_is_made_with_controls(ann: Any) -> None:
    made = await ann("PUT", "/photos", headers={"x-amz-object-ownership": "BucketOwnerPreferred"})
    assert made.status == 200
    assert (await ann("GET", "/photos?ownershipControls")).xml["Rule"]["ObjectOwnership"] == "BucketOwnerPreferred"
    for name in ("", "Everybody"):
        refused = await ann("PUT", "/others", headers={"x-amz-object-ownership": name})
        assert (refused.status, refused.code) == (400, "InvalidArgument")
    enforced = {"x-amz-object-ownership": "BucketOwnerEnforced"}
    refused = await ann("PUT", "/others", headers={**enforced, **OPEN})
    assert (refused.status, refused.code) == (400, "InvalidBucketAclWithObjectOwnership")
    assert (await ann("PUT", "/others", headers={**enforced, "x-amz-acl": "private"})).status == 200


@pytest.mark.parametrize(
    "body", [controls(), controls("Everybody"), controls(""), controls("ObjectWriter", "ObjectWriter"), b"<junk"]
)
async def test_unknown_controls_are_refused(ann: Any, body: bytes) -> None:
    await ann("PUT", "/photos")
    refused = await ann("PUT", "/photos?ownershipControls", body)
    assert (refused.status, refused.code) == (400, "MalformedXML")


async def test_an_enforced_owner_and_grants_on_the_bucket_exclude_each_other(ann: Any) -> None:
    await ann("PUT", "/photos", headers=OPEN)
    refused = await ann("PUT", "/photos?ownershipControls", controls("BucketOwnerEnforced"))
    assert (refused.status, refused.code) == (400, "InvalidBucketAclWithObjectOwnership")
    await ann("PUT", "/photos?acl", headers={"x-amz-acl": "private"})
    assert (await ann("PUT", "/photos?ownershipControls", controls("BucketOwnerEnforced"))).status == 200


async def test_where_the_owner_is_enforced_no_list_is_set_or_counts(ann: Any, bob: Any) -> None:
    await ann("PUT", "/photos", headers=OPEN)
    await bob("PUT", "/photos/k", b"bobs", {"x-amz-acl": "public-read"})
    await ann("PUT", "/photos?acl", headers={"x-amz-acl": "private"})
    await ann("PUT", "/photos?ownershipControls", controls("BucketOwnerEnforced"))
    assert (await bob("GET", "/photos/k")).code == "AccessDenied"
    assert grants_of(await ann("GET", "/photos/k?acl")) == [("CanonicalUser", ANN, "FULL_CONTROL")]
    for method, url, headers in (
        ("PUT", "/photos/new", {"x-amz-acl": "private"}),
        ("PUT", "/photos/new", {"x-amz-grant-read": f"id={BOB}"}),
        ("PUT", "/photos/new", {"x-amz-acl": "private", "x-amz-copy-source": "/photos/k"}),
        ("POST", "/photos/new?uploads", {"x-amz-acl": "private"}),
        ("PUT", "/photos?acl", {"x-amz-acl": "private"}),
        ("PUT", "/photos/k?acl", {"x-amz-acl": "private"}),
    ):
        refused = await ann(method, url, b"", headers)
        assert (refused.status, refused.code) == (400, "AccessControlListNotSupported")
    assert (await ann("PUT", "/photos/new", b"x", FULL)).status == 200
    assert (await ann("PUT", "/photos/plain", b"x")).status == 200
    listed = [each["Owner"]["ID"] for each in (await ann("GET", "/photos")).xml["Contents"]]
    assert listed == [ANN, ANN, ANN]
    await ann("DELETE", "/photos?ownershipControls")
    assert (await bob("GET", "/photos/k")).body == b"bobs"


@pytest.mark.parametrize(("name", "owner"), [("BucketOwnerPreferred", ANN), ("ObjectWriter", BOB)])
async def test_a_writer_may_leave_its_object_to_the_owner_of_the_bucket(
    ann: Any, bob: Any, name: str, owner: str
) -> None:
    await ann("PUT", "/photos", headers=OPEN)
    await ann("PUT", "/photos?ownershipControls", controls(name))
    await bob("PUT", "/photos/k", b"x", FULL)
    await bob("PUT", "/photos/copy", b"", {**FULL, "x-amz-copy-source": "/photos/k"})
    assert (await ann("GET", "/photos/k?acl")).xml["Owner"]["ID"] == owner
    upload = (await bob("POST", "/photos/p?uploads", b"", FULL)).xml["UploadId"]
    assert (await bob("GET", f"/photos/p?uploadId={upload}")).xml["Owner"]["ID"] == owner
    await bob("PUT", "/photos/mine", b"x", {"x-amz-acl": "private"})
    assert (await bob("GET", "/photos/mine?acl")).xml["Owner"]["ID"] == BOB


async def test_the_grants_of_an_object_are_the_concern_of_its_writer(ann: Any, bob: Any, client: Any) -> None:
    """Who owns the bucket has all other rights, and takes this one by enforcing its ownership."""
    await ann("PUT", "/photos", headers=OPEN)
    await bob("PUT", "/photos/k", b"bobs")
    assert (await ann("GET", "/photos/k")).body == b"bobs"
    assert (await ann("GET", "/photos/k?acl")).code == "AccessDenied"
    assert (await ann("PUT", "/photos/k?acl", headers={"x-amz-acl": "public-read"})).code == "AccessDenied"
    assert (await client("GET", "/photos/k?acl")).status == 200, "root may"
    await ann("DELETE", "/photos?ownershipControls")
    await bob("PUT", "/photos/k?acl", headers=FULL)
    assert (await ann("GET", "/photos/k?acl")).xml["Owner"]["ID"] == BOB
    await bob("PUT", "/photos/k", b"bobs")
    await ann("PUT", "/photos?acl", headers={"x-amz-acl": "private"})
    await ann("PUT", "/photos?ownershipControls", controls("BucketOwnerEnforced"))
    assert (await ann("GET", "/photos/k?acl")).xml["Owner"]["ID"] == ANN


PUBLIC = {"x-amz-acl": "public-read"}
NAMES = ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets")


def block(*names: str) -> bytes:
    told = "".join([f"<{name}>true</{name}>" for name in names])
    return f"<PublicAccessBlockConfiguration>{told}</PublicAccessBlockConfiguration>".encode()


async def test_a_block_is_returned_and_removed(ann: Any) -> None:
    await ann("PUT", "/photos")
    missing = await ann("GET", "/photos?publicAccessBlock")
    assert (missing.status, missing.code) == (404, "NoSuchPublicAccessBlockConfiguration")
    for set_ in (NAMES, NAMES[:1], NAMES[1:2], NAMES[2:3], NAMES[3:], ()):
        assert (await ann("PUT", "/photos?publicAccessBlock", block(*set_))).status == 200
        told = (await ann("GET", "/photos?publicAccessBlock")).xml
        assert {name: told[name] for name in NAMES} == {name: "true" if name in set_ else "false" for name in NAMES}
    for _ in range(2):
        assert (await ann("DELETE", "/photos?publicAccessBlock")).status == 204
    assert (await ann("GET", "/photos?publicAccessBlock")).status == 404
    assert (await ann("PUT", "/photos?publicAccessBlock", b"<junk")).code == "MalformedXML"


async def test_nothing_new_becomes_public(ann: Any) -> None:
    await ann("PUT", "/photos")
    await ann("PUT", "/photos/k", b"x")
    await ann("PUT", "/photos?publicAccessBlock", block("BlockPublicAcls"))
    group = grant("Group", "<URI>http://acs.amazonaws.com/groups/global/AuthenticatedUsers</URI>", "READ")
    for method, url, body, headers in (
        ("PUT", "/photos?acl", b"", PUBLIC),
        ("PUT", "/photos?acl", policy(group), {}),
        ("PUT", "/photos/k?acl", b"", {"x-amz-acl": "authenticated-read"}),
        ("PUT", "/photos/new", b"x", PUBLIC),
        ("PUT", "/photos/new", b"", {**PUBLIC, "x-amz-copy-source": "/photos/k"}),
        ("POST", "/photos/new?uploads", b"", PUBLIC),
    ):
        refused = await ann(method, url, body, headers)
        assert (refused.status, refused.code) == (403, "AccessDenied")
    assert (await ann("PUT", "/photos/new", b"x", {"x-amz-grant-read": f"id={BOB}"})).status == 200
    assert (await ann("PUT", "/photos/new", b"x", {"x-amz-acl": "private"})).status == 200


async def test_an_upload_that_began_before_a_block_makes_no_public_object(ann: Any, bob: Any) -> None:
    await ann("PUT", "/photos")
    upload = (await ann("POST", "/photos/k?uploads", b"", PUBLIC)).xml["UploadId"]
    etag = (await ann("PUT", f"/photos/k?uploadId={upload}&partNumber=1", b"x")).headers["etag"]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    document = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
    await ann("PUT", "/photos?publicAccessBlock", block("BlockPublicAcls"))
    refused = await ann("POST", f"/photos/k?uploadId={upload}", document)
    assert (refused.status, refused.code) == (403, "AccessDenied")
    assert "blocks public access control lists" in refused.message
    assert (await ann("GET", "/photos/k")).code == "NoSuchKey"
    await ann("DELETE", "/photos?publicAccessBlock")
    assert (await ann("POST", f"/photos/k?uploadId={upload}", document)).status == 200
    assert (await bob("GET", "/photos/k")).body == b"x"


async def test_a_body_that_arrives_while_a_block_is_set_makes_no_public_object(ann: Any) -> None:
    await ann("PUT", "/photos")
    request = ann.signed("PUT", "/photos/k", b"x" * 9, PUBLIC)

    class Arriving:
        """A body whose owner thinks better of it meanwhile."""

        async def read(self) -> bytes:
            if rest:
                await ann("PUT", "/photos?publicAccessBlock", block("BlockPublicAcls"))
            return rest.pop() if rest else b""

    rest = [b"x" * 9]
    refused = await read_answer(await dispatch(ann.services, request, Arriving()))
    assert (refused.status, refused.code) == (403, "AccessDenied")
    assert (await ann("GET", "/photos/k")).code == "NoSuchKey"


async def test_what_is_public_may_be_ignored(ann: Any, bob: Any) -> None:
    await ann("PUT", "/photos", b"", PUBLIC)
    await ann("PUT", "/photos/k", b"x", PUBLIC)
    assert (await bob("GET", "/photos/k")).status == 200
    await ann("PUT", "/photos?publicAccessBlock", block("IgnorePublicAcls"))
    assert (await ann("PUT", "/photos?acl", b"", PUBLIC)).status == 200
    for url in ("/photos", "/photos/k"):
        assert (await bob("GET", url)).code == "AccessDenied"
    await ann("DELETE", "/photos?publicAccessBlock")
    assert (await bob("GET", "/photos/k")).status == 200


async def test_a_bucket_tells_whether_it_is_public(ann: Any) -> None:
    await ann("PUT", "/photos")

    async def is_public() -> str:
        return str((await ann("GET", "/photos?policyStatus")).xml["IsPublic"])

    assert await is_public() == "false"
    for name in ("public-read", "authenticated-read"):
        await ann("PUT", "/photos?acl", b"", {"x-amz-acl": name})
        assert await is_public() == "true"
    await ann("PUT", "/photos?publicAccessBlock", block("IgnorePublicAcls"))
    assert await is_public() == "false"
