"""Each condition key of S3 against the product: what a request says decides, however it says it."""

import json
from dataclasses import replace
from typing import Any, Final, NamedTuple

import pytest

from mys3d.model.names import UserId
from mys3d.policy.of_buckets import KEYS
from mys3d.registry.commands import PutPolicy
from mys3d.registry.rights import of_user
from tests.operations.test_encryption import customer
from tests.operations.test_identities import give
from tests.operations.test_links import link, with_headers
from tests.operations.test_locking import LOCK_CONDITIONS
from tests.operations.test_posting import ANY, post, sign

__all__ = ["link", "sign"]  # fixtures

ANN, BOB = "id=" + "a" * 64, "id=" + "b" * 64
SSE: Final = "x-amz-server-side-encryption"
TAGGED: Final = ("s3:PutObject", "s3:PutObjectTagging")  # what an upload with tags needs
PART: Final = {"x-amz-copy-source": "/bobs/open%2Fk"}


class Row(NamedTuple):
    """A policy that allows `action` on one condition, a request of bob that meets it, and one that does not."""

    action: str | tuple[str, ...]
    condition: dict[str, str]  # operator: value
    good: tuple[Any, ...]  # method, URL, body, headers
    bad: tuple[Any, ...]


def put(**headers: str) -> tuple[Any, ...]:
    return "PUT", "/photos/new", b"x", {name.replace("_", "-"): value for name, value in headers.items()}


def header(name: str, value: str, condition: str | None = None, **more: str) -> Row:
    """A header of PutObject."""
    return Row("s3:PutObject", {"StringLike": condition or value}, put(**{name: value}, **more), put(**more))


def tagging(*pairs: str) -> tuple[Any, ...]:
    tags = "".join("<Tag><Key>{}</Key><Value>{}</Value></Tag>".format(*pair.split("=")) for pair in pairs)
    return "PUT", "/photos/k?tagging", f"<Tagging><TagSet>{tags}</TagSet></Tagging>".encode()


LIST, GET = ("GET", "/photos"), ("GET", "/photos/k")
ROWS: Final[dict[str, tuple[Row, ...]]] = {
    "s3:prefix": (Row("s3:ListBucket", {"StringEquals": "open/"}, ("GET", "/photos?prefix=open%2F"), LIST),),
    "s3:delimiter": (Row("s3:ListBucket", {"StringEquals": "/"}, ("GET", "/photos?delimiter=%2F"), LIST),),
    "s3:max-keys": (Row("s3:ListBucket", {"NumericLessThanEquals": "9"}, ("GET", "/photos?max-keys=5"), LIST),),
    "s3:versionid": (
        Row("s3:GetObjectVersion", {"StringEquals": "null"}, ("GET", "/photos/k?versionId=null"), GET),
        Row("s3:DeleteObjectVersion", {"StringEquals": "null"}, ("DELETE", "/photos/k?versionId=null"), GET),
    ),
    "s3:ExistingObjectTag/Team": (
        Row("s3:GetObject", {"StringEquals": "red"}, ("GET", "/photos/red"), GET),
        Row(
            "s3:GetObjectTagging", {"StringEquals": "red"}, ("GET", "/photos/red?tagging"), ("GET", "/photos/k?tagging")
        ),
        Row("s3:GetObjectAcl", {"StringEquals": "red"}, ("GET", "/photos/red?acl"), ("GET", "/photos/k?acl")),
        Row("s3:PutObjectTagging", {"StringEquals": "red"}, ("PUT", "/photos/red?tagging", tagging()[2]), tagging()),
        Row("s3:DeleteObject", {"StringEquals": "red"}, ("DELETE", "/photos/red"), ("DELETE", "/photos/k")),
        Row(
            "s3:Get*",
            {"StringEquals": "red"},
            ("PUT", "/bobs/copy", b"", {"x-amz-copy-source": "photos/red"}),
            ("PUT", "/bobs/copy", b"", {"x-amz-copy-source": "photos/k"}),
        ),
    ),
    "s3:RequestObjectTag/Team": (
        header("x-amz-tagging", "a=b&Team=red", "red")._replace(action=TAGGED),
        Row("s3:PutObjectTagging", {"StringEquals": "red"}, tagging("Team=red"), tagging("Team=blue")),
        Row(
            "s3:PutObjectTagging",
            {"StringEquals": "red"},
            tagging("Team=red"),
            (*tagging("Team=blue"), {"x-amz-tagging": "Team=red"}),
        ),
    ),
    "s3:RequestObjectTagKeys": (
        Row(TAGGED, {"ForAnyValue:StringEquals": "Team"}, put(x_amz_tagging="a=b&Team=red"), put()),
        Row("s3:PutObjectTagging", {"ForAnyValue:StringEquals": "Team"}, tagging("a=b", "Team=red"), tagging("a=b")),
        Row("s3:PutObjectTagging", {"ForAllValues:StringEquals": "Team"}, tagging(), tagging("a=b", "Team=red")),
    ),
    "s3:if-match": (header("if-match", "*"),),
    "s3:if-none-match": (header("if-none-match", "*"),),
    "s3:ObjectCreationOperation": (
        Row("s3:PutObject", {"Bool": "true"}, put(), ("POST", "/photos/new?uploads")),
        Row("s3:PutObject", {"Bool": "false"}, ("POST", "/photos/new?uploads"), put()),
    ),
    "s3:authType": (Row("s3:GetObject", {"StringEquals": "REST-HEADER"}, GET, LIST),),
    "s3:signatureversion": (Row("s3:GetObject", {"StringEquals": "AWS4-HMAC-SHA256"}, GET, LIST),),
    "s3:signatureAge": (Row("s3:GetObject", {"NumericLessThan": "600000"}, GET, LIST),),
    "s3:ResourceAccount": (Row("s3:GetObject", {"StringLike": "????????????"}, GET, LIST),),
    "s3:x-amz-content-sha256": (header("x-amz-content-sha256", "UNSIGNED-PAYLOAD"),),
    "s3:x-amz-acl": (header("x-amz-acl", "bucket-owner-full-control"),),
    "s3:x-amz-grant-full-control": (header("x-amz-grant-full-control", ANN),),
    "s3:x-amz-grant-read": (header("x-amz-grant-read", ANN),),
    "s3:x-amz-grant-read-acp": (header("x-amz-grant-read-acp", ANN),),
    "s3:x-amz-grant-write-acp": (header("x-amz-grant-write-acp", ANN),),
    "s3:x-amz-grant-write": (
        Row(
            "s3:PutBucketAcl",
            {"StringEquals": BOB},
            ("PUT", "/photos?acl", b"", {"x-amz-grant-write": BOB}),
            ("PUT", "/photos?acl", b"", {"x-amz-grant-write": ANN}),
        ),
    ),
    "s3:x-amz-copy-source": (
        Row("s3:PutObject", {"StringLike": "bobs/open/*"}, ("PUT", "/photos/new", b"", PART), put()),
        Row(
            "s3:PutObject",
            {"StringNotLike": "bobs/open/*"},
            put(),
            ("PUT", "/photos/new", b"", {"x-amz-copy-source": "bobs/%6fpen/k?versionId=null"}),
        ),
    ),
    "s3:x-amz-metadata-directive": (
        Row(
            "s3:PutObject",
            {"StringEquals": "REPLACE"},
            ("PUT", "/photos/new", b"", {**PART, "x-amz-metadata-directive": "REPLACE"}),
            ("PUT", "/photos/new", b"", PART),
        ),
    ),
    f"s3:{SSE}": (header(SSE, "AES256"),),
    f"s3:{SSE}-aws-kms-key-id": (header(f"{SSE}-aws-kms-key-id", "SSE-S3", **{SSE: "aws:kms"}),),
    f"s3:{SSE}-customer-algorithm": (Row("s3:PutObject", {"Null": "false"}, put(**customer("k")), put()),),
    "s3:x-amz-storage-class": (header("x-amz-storage-class", "STANDARD_IA"),),
    "s3:x-amz-website-redirect-location": (header("x-amz-website-redirect-location", "/elsewhere"),),
}
# Keys with tests of their own: they concern TLS, locks, and buckets that do not exist yet.
OTHERS: Final = {
    "s3:TlsVersion",
    "s3:locationconstraint",
    "s3:x-amz-object-ownership",
    *(key for key, *_ in LOCK_CONDITIONS),
}
# Keys of what this store does not have. A condition finds no value then.
WITHOUT_VALUE: Final = """
    AccessGrantScope AccessGrantsInstanceArn AccessGrantsLocationScope AccessPointNetworkOrigin AccessPointTag/
    annotation-prefix BucketTag/ DataAccessPointAccount DataAccessPointArn deliverySourceArn destinationRegion
    ExistingJobOperation ExistingJobPriority InventoryAccessibleOptionalFields isReplicationPauseRequest
    JobSuspendedCause logType max-annotation-results RequestJobOperation RequestJobPriority
    resourceArnBeingAuthorized x-amz-bucket-namespace x-amz-object-annotation-directive x-amz-object-if-match
"""


def policy(action: str | tuple[str, ...], conditions: dict[str, dict[str, str]], effect: str = "Allow") -> bytes:
    resource = ["arn:aws:s3:::photos", "arn:aws:s3:::photos/*"]
    statement = {"Effect": effect, "Principal": "*", "Action": action, "Resource": resource, "Condition": conditions}
    return json.dumps({"Version": "2012-10-17", "Statement": statement}).encode()


@pytest.fixture
async def photos(ann: Any, bob: Any) -> Any:
    """Ann, with objects in her bucket; bob has one of his own."""
    await ann("PUT", "/photos")
    await ann("PUT", "/photos/k", b"mine")
    await ann("PUT", "/photos/red", b"mine", {"x-amz-tagging": "Team=red"})
    await bob("PUT", "/bobs")
    await bob("PUT", "/bobs/open/k", b"his")
    return ann


@pytest.mark.parametrize(("key", "row"), [(key, row) for key, rows in ROWS.items() for row in rows])
async def test_a_condition_decides_by_what_the_request_says(photos: Any, bob: Any, key: str, row: Row) -> None:
    conditions = {operator: {key: value} for operator, value in row.condition.items()}
    assert (await photos("PUT", "/photos?policy", policy(row.action, conditions))).status == 204
    refused = await bob(*row.bad)
    assert (refused.status, refused.code) == (403, "AccessDenied")
    allowed = await bob(*row.good)
    assert allowed.status in (200, 204, 404, 412), "it may meet no object, and is allowed all the same"


def test_each_key_that_s3_documents_is_decided_on() -> None:
    known = {key.partition("/")[0].lower() for key in (*ROWS, *OTHERS)}
    known |= {f"s3:{name}".partition("/")[0].lower() for name in WITHOUT_VALUE.split()}
    assert known == {key.partition("/")[0] for key in KEYS if key.startswith("s3:")}


async def test_links_say_how_they_are_signed_and_their_headers(photos: Any, bob: Any, link: Any) -> None:
    version = "AWS4-HMAC-SHA256" if b"X-Amz-Date" in link(bob, "GET", "/").raw_query else "AWS"
    conditions = {"s3:authType": "REST-QUERY-STRING", "s3:signatureversion": version, "s3:x-amz-acl": "private"}
    await photos("PUT", "/photos?policy", policy("s3:PutObject", {"StringEquals": conditions}))
    for acl, status in (("private", 200), ("public-read", 403)):
        asked = with_headers(link(bob, "PUT", "/photos/new", {"x-amz-acl": acl}), content_length="1")
        assert (await bob.send(asked, b"x")).status == status
    assert (await bob("PUT", "/photos/new", b"x", {"x-amz-acl": "private"})).code == "AccessDenied"


async def test_an_old_link_can_be_refused(photos: Any, bob: Any, link: Any) -> None:
    old = policy("s3:GetObject", {"NumericLessThanEquals": {"s3:signatureAge": "600000"}})
    await photos("PUT", "/photos?policy", old)
    asked = link(bob, "GET", "/photos/k", expires=3600)
    assert (await bob.send(asked)).status == 200
    bob.services.ports.clock.date += 601_000
    is_old = b"X-Amz-Date" in asked.raw_query
    assert (await bob.send(asked)).status == (403 if is_old else 200), "Version 2 says no age, and S3 takes it for 0"


async def test_forms_say_how_they_are_signed_and_their_fields(photos: Any, bob: Any, sign: Any) -> None:
    fields = {"key": "new", "acl": "private", "tagging": tagging("Team=red")[2].decode()}
    conditions = [*ANY, {"acl": "private"}, ["starts-with", "$tagging", ""]]
    signed = sign(bob, fields, conditions)
    wanted = {
        "s3:authType": "POST",
        "s3:signatureversion": "AWS4-HMAC-SHA256" if "x-amz-signature" in signed else "AWS",
        "s3:signatureAge": "0",
        "s3:x-amz-acl": "private",
        "s3:RequestObjectTag/Team": "red",
    }
    await photos("PUT", "/photos?policy", policy(TAGGED, {"StringEquals": wanted}))
    assert (await post(bob, signed)).status == 204
    del fields["tagging"]
    assert (await post(bob, sign(bob, fields, conditions))).code == "AccessDenied"


async def test_the_version_of_tls_decides(photos: Any, bob: Any) -> None:
    await photos("PUT", "/photos?policy", policy("s3:GetObject", {"NumericGreaterThan": {"s3:TlsVersion": "1.2"}}))
    asked = bob.signed("GET", "/photos/k")
    for version, status in (("", 403), ("1.2", 403), ("1.3", 200)):
        assert (await bob.send(replace(asked, tls_version=version))).status == status


@pytest.mark.parametrize("effect", ["Allow", "Deny"])
async def test_where_a_bucket_is_to_be_decides(bob: Any, effect: str) -> None:
    """A limit allows what its condition says; a denial refuses all but that."""
    operator = "StringEquals" if effect == "Allow" else "StringNotEquals"
    conditions = {operator: {"s3:LocationConstraint": "eu-west-1", "s3:x-amz-object-ownership": "ObjectWriter"}}
    if effect == "Deny":
        del conditions[operator]["s3:x-amz-object-ownership"]
    own = json.dumps({"Statement": {"Effect": effect, "Action": "*", "Resource": "*", "Condition": conditions}})
    rights = {"inline": (("own", own),)} if effect == "Deny" else {"boundary": "own"}
    await bob.services.ports.registry.propose(PutPolicy("own", own))
    await give(bob, of_user(UserId("b" * 64)), **rights)
    place = "<CreateBucketConfiguration><LocationConstraint>{}</LocationConstraint></CreateBucketConfiguration>"
    ownership = {"x-amz-object-ownership": "ObjectWriter"}
    assert (await bob("PUT", "/bobs-1", place.format("us-west-2").encode(), ownership)).code == "AccessDenied"
    assert (await bob("PUT", "/bobs-1", b"", ownership)).code == "AccessDenied"
    assert (await bob("PUT", "/bobs-1", place.format("eu-west-1").encode(), ownership)).status == 200
    if effect == "Allow":
        assert (await bob("PUT", "/bobs-2", place.format("eu-west-1").encode())).code == "AccessDenied"


async def test_tags_protect_objects_from_removal_by_a_list_too(photos: Any, bob: Any) -> None:
    await photos("PUT", "/photos?policy", policy("s3:Delete*", {"Null": {"s3:ExistingObjectTag/Team": "true"}}))
    keys = "".join(f"<Object><Key>{key}</Key></Object>" for key in ("k", "red"))
    found = (await bob("POST", "/photos?delete", f"<Delete>{keys}</Delete>".encode())).xml
    assert (found["Deleted"]["Key"], found["Error"]["Key"]) == ("k", "red")
