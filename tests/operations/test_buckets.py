"""Buckets through dispatch."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.config.minio_compatibility import Compatibility
from mys3d.errors import Rejected
from mys3d.model.names import AccessKey, UserId
from mys3d.operations.buckets import CreateBucket, create_bucket
from mys3d.operations.call import Call
from mys3d.operations.payload import Payload
from mys3d.policy.facts import Principal
from mys3d.s3 import errors, promises

CONFIGURATION = (
    '<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{}</CreateBucketConfiguration>'
)


def configured(inside: str) -> bytes:
    return CONFIGURATION.format(inside).encode()


async def test_a_bucket_is_made_listed_looked_at_and_removed(client: Any) -> None:
    made = await client("PUT", "/photos")
    assert (made.status, made.headers["location"]) == (200, "/photos")
    listed = await client("GET", "/")
    assert listed.xml["Buckets"]["Bucket"]["Name"] == "photos"
    assert listed.xml["Buckets"]["Bucket"]["CreationDate"].endswith(".000Z")
    assert listed.xml["Owner"]["DisplayName"] == "root"
    looked = await client("HEAD", "/photos")
    assert (looked.status, looked.body) == (200, b"")
    assert looked.headers["x-amz-bucket-region"] == "us-east-1"
    assert looked.headers["x-amz-bucket-arn"] == "arn:aws:s3:::photos"
    assert looked.headers["x-amz-access-point-alias"] == "false"
    assert (await client("DELETE", "/photos")).status == 204
    assert (await client("HEAD", "/photos")).status == 404
    assert (await client("GET", "/")).xml["Buckets"] is None


async def test_a_bucket_without_constraint_is_in_the_default_region(bucket: Any) -> None:
    found = await bucket("GET", "/photos?location")
    assert b"<LocationConstraint xmlns=" in found.body
    assert "#text" not in found.xml


async def test_the_whole_configuration_is_stored_and_returned(client: Any) -> None:
    body = configured(
        "<LocationConstraint>eu-west-3</LocationConstraint>"
        "<Location><Name>use1-az4</Name><Type>AvailabilityZone</Type></Location>"
        "<Bucket><DataRedundancy>SingleAvailabilityZone</DataRedundancy><Type>Directory</Type></Bucket>"
    )
    assert (await client("PUT", "/in-paris", body)).status == 200
    assert (await client("GET", "/in-paris?location")).xml["#text"] == "eu-west-3"
    told = (await client("HEAD", "/in-paris")).headers
    assert told["x-amz-bucket-region"] == "eu-west-3"
    assert told["x-amz-bucket-location-name"] == "use1-az4"
    assert told["x-amz-bucket-location-type"] == "AvailabilityZone"
    assert told["x-mys3d-data-redundancy"] == "SingleAvailabilityZone"
    assert told["x-mys3d-bucket-type"] == "Directory"
    assert (await client("GET", "/")).xml["Buckets"]["Bucket"]["BucketRegion"] == "eu-west-3"


def in_region(client: Any, region: str) -> Any:
    """The same store as if it had been set up in another region."""
    return replace(client, region=region, services=replace(client.services, own_region=region))


@pytest.mark.parametrize("region", ["us-east-1", "home", "eu-west-3"])
async def test_everything_that_tells_the_region_of_a_bucket_tells_the_same(client: Any, region: str) -> None:
    owner = in_region(client, region)
    assert (await owner("PUT", "/plain")).status == 200
    if region != "us-east-1":  # which no client names
        body = configured(f"<LocationConstraint>{region}</LocationConstraint>")
        assert (await owner("PUT", "/named", body)).status == 200
    for bucket in (await owner("GET", "/")).xml["Buckets"].values():
        for row in bucket if isinstance(bucket, list) else [bucket]:
            location = (await owner("GET", f"/{row['Name']}?location")).xml
            looked = (await owner("HEAD", f"/{row['Name']}")).headers
            assert location.get("#text", "us-east-1") == looked["x-amz-bucket-region"] == row["BucketRegion"] == region


async def test_a_refused_head_bucket_still_returns_the_region(bucket: Any, ann: Any) -> None:
    await bucket("PUT", "/in-paris", configured("<LocationConstraint>eu-west-3</LocationConstraint>"))
    nobody = replace(bucket.signed("HEAD", "/in-paris"), headers=((b"host", b"localhost:9000"),))
    stray = await replace(bucket, region="eu-north-1")("HEAD", "/in-paris")
    for found, status in ((await bucket.send(nobody), 403), (await ann("HEAD", "/in-paris"), 403), (stray, 400)):
        assert (found.status, found.headers["x-amz-bucket-region"]) == (status, "eu-west-3")
    assert "x-amz-bucket-region" not in (await bucket("HEAD", "/none")).headers


@pytest.mark.parametrize("constraint", ["mars-north-1", "us-east-1", " eu-west-1"])
async def test_a_location_outside_the_list_is_refused(client: Any, constraint: str) -> None:
    found = await client("PUT", "/photos", configured(f"<LocationConstraint>{constraint}</LocationConstraint>"))
    assert (found.status, found.code) == (400, "InvalidLocationConstraint")
    assert (await client("HEAD", "/photos")).status == 404


@pytest.mark.parametrize(
    ("inside", "code"),
    [
        ("<Unknown/>", "MalformedXML"),
        ("<Location><Type>Moon</Type></Location>", "MalformedXML"),
        ("<Bucket><Type>Box</Type></Bucket>", "MalformedXML"),
        ("<Bucket><DataRedundancy>None</DataRedundancy></Bucket>", "MalformedXML"),
        ("<Tags><Tag><Key>aws:a</Key><Value>b</Value></Tag></Tags>", "InvalidTag"),
    ],
)
async def test_another_configuration_is_refused(client: Any, inside: str, code: str) -> None:
    assert (await client("PUT", "/photos", configured(inside))).code == code


async def test_its_owner_may_create_a_bucket_again_in_the_default_region(bucket: Any) -> None:
    assert (await bucket("PUT", "/photos")).status == 200
    assert (await bucket("PUT", "/photos", configured("<Tags></Tags>"))).status == 200
    elsewhere = await bucket("PUT", "/photos", configured("<LocationConstraint>eu-west-3</LocationConstraint>"))
    assert (elsewhere.status, elsewhere.code) == (409, "BucketAlreadyOwnedByYou")


async def test_a_bucket_that_is_there_is_not_made_again_with_what_it_does_not_get(bucket: Any) -> None:
    tagged = configured("<Tags><Tag><Key>a</Key><Value>b</Value></Tag></Tags>")
    assert (await bucket("PUT", "/photos", tagged)).code == "BucketAlreadyOwnedByYou"
    enforced = {"x-amz-object-ownership": "BucketOwnerEnforced"}
    assert (await bucket("PUT", "/photos", headers=enforced)).code == "BucketAlreadyOwnedByYou"
    locked = {"x-amz-bucket-object-lock-enabled": "true"}
    assert (await bucket("PUT", "/photos", headers=locked)).code == "BucketAlreadyOwnedByYou"
    assert [(await bucket("PUT", "/vault", headers=locked)).status for _ in range(2)] == [200, 200]


@pytest.mark.parametrize("name", ["ab", "A-Bucket", "under_score", "1.2.3.4", "xn--a", "a..b", "b" * 64])
async def test_a_name_that_breaks_the_rules_is_refused(client: Any, name: str) -> None:
    found = await client("PUT", f"/{name}")
    assert (found.status, found.code) == (400, "InvalidBucketName")


async def test_a_bucket_with_objects_is_not_removed(bucket: Any) -> None:
    await bucket("PUT", "/photos/cat.jpg", b"meow")
    refused = await bucket("DELETE", "/photos")
    assert (refused.status, refused.code) == (409, "BucketNotEmpty")


@pytest.mark.parametrize(
    ("method", "url"), [("DELETE", "/none"), ("GET", "/none?location"), ("GET", "/none"), ("GET", "/none?list-type=2")]
)
async def test_a_bucket_that_is_not_there_is_named(client: Any, method: str, url: str) -> None:
    found = await client(method, url)
    assert (found.status, found.code, found.xml["BucketName"]) == (404, "NoSuchBucket", "none")


async def test_buckets_come_in_pages(client: Any) -> None:
    for name in ("aaa", "bbb", "ccc", "cdd"):
        await client("PUT", f"/{name}")
    first = (await client("GET", "/?max-buckets=3")).xml
    assert [entry["Name"] for entry in first["Buckets"]["Bucket"]] == ["aaa", "bbb", "ccc"]
    rest = (await client("GET", f"/?max-buckets=3&continuation-token={first['ContinuationToken']}")).xml
    assert rest["Buckets"]["Bucket"]["Name"] == "cdd"
    assert "ContinuationToken" not in rest
    chosen = (await client("GET", "/?prefix=c&max-buckets=1")).xml
    assert (chosen["Buckets"]["Bucket"]["Name"], chosen["Prefix"]) == ("ccc", "c")
    assert "ContinuationToken" in chosen
    assert (await client("GET", "/?bucket-region=eu-west-3")).xml["Buckets"] is None
    assert (await client("GET", "/?bucket-region=eu-east-1")).code == "InvalidArgument"


@pytest.mark.parametrize("query", ["max-buckets=0", "max-buckets=10001", "max-buckets=x", "continuation-token=x"])
async def test_a_page_that_cannot_be_is_refused(client: Any, query: str) -> None:
    assert (await client("GET", f"/?{query}")).code == "InvalidArgument"


async def test_a_user_who_was_deleted_a_moment_ago_is_denied(client: Any) -> None:
    gone = Principal(AccessKey(""), UserId("c" * 64), is_root=False)
    call = Call(client.services, gone, "s3:CreateBucket", Payload(Body(), promises.NOTHING), "")
    with pytest.raises(Rejected) as refused:
        await create_bucket(call, CreateBucket("photos"))
    assert errors.code_of(refused.value.reason) == "AccessDenied"


class Body:
    """No body."""

    async def read(self) -> bytes:
        return b""


ENABLED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
SUSPENDED = b"<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>"
WRONG = "b" + "A" * 31


@pytest.fixture
async def enabled(bucket: Any) -> Any:
    """A client of a bucket that keeps versions."""
    assert (await bucket("PUT", "/photos?versioning", ENABLED)).status == 200
    return bucket


async def put(client: Any, body: bytes, key: str = "k") -> str:
    return str((await client("PUT", f"/photos/{key}", body)).headers["x-amz-version-id"])


async def test_a_bucket_tells_its_status_once_it_has_one(bucket: Any) -> None:
    assert (await bucket("GET", "/photos?versioning")).xml == {"@xmlns": "http://s3.amazonaws.com/doc/2006-03-01/"}
    for document, status in ((SUSPENDED, "Suspended"), (ENABLED, "Enabled"), (ENABLED, "Enabled")):
        assert (await bucket("PUT", "/photos?versioning", document)).status == 200
        assert (await bucket("GET", "/photos?versioning")).xml["Status"] == status


@pytest.mark.parametrize(
    ("inside", "code"),
    [
        ("", "IllegalVersioningConfigurationException"),
        ("<Status>enabled</Status>", "MalformedXML"),
        ("<Status>Enabled</Status><MfaDelete>maybe</MfaDelete>", "MalformedXML"),
        ("<Status>Enabled</Status><MfaDelete>Enabled</MfaDelete>", "NotImplemented"),
    ],
)
async def test_a_status_that_cannot_be_obeyed_is_refused(bucket: Any, inside: str, code: str) -> None:
    document = f"<VersioningConfiguration>{inside}</VersioningConfiguration>".encode()
    assert (await bucket("PUT", "/photos?versioning", document)).code == code
    assert "Status" not in (await bucket("GET", "/photos?versioning")).xml


async def test_a_status_needs_a_document_and_a_bucket(client: Any) -> None:
    assert (await client("PUT", "/none?versioning", ENABLED)).code == "NoSuchBucket"
    assert (await client("GET", "/none?versioning")).code == "NoSuchBucket"
    await client("PUT", "/photos")
    assert (await client("PUT", "/photos?versioning")).code == "MissingRequestBodyError"


async def test_disabled_mfa_delete_is_returned_once_it_was_sent(bucket: Any) -> None:
    await bucket("PUT", "/photos?versioning", ENABLED)
    assert "MfaDelete" not in (await bucket("GET", "/photos?versioning")).xml
    inside = b"<MfaDelete>Disabled</MfaDelete><Status>Enabled</Status>"
    document = b"<VersioningConfiguration>" + inside + b"</VersioningConfiguration>"
    assert (await bucket("PUT", "/photos?versioning", document)).status == 200
    await bucket("PUT", "/photos?versioning", ENABLED)
    assert (await bucket("GET", "/photos?versioning")).xml["MfaDelete"] == "Disabled"


async def test_suspending_a_bucket_with_object_lock_is_refused_in_the_words_that_terraform_expects(client: Any) -> None:
    await client("PUT", "/photos", headers={"x-amz-bucket-object-lock-enabled": "true"})
    refused = await client("PUT", "/photos?versioning", ENABLED.replace(b"Enabled", b"Suspended"))
    words = "An Object Lock configuration is present on this bucket, so the versioning state cannot be changed."
    assert (refused.status, refused.code, refused.message) == (409, "InvalidBucketState", words)


async def test_a_bucket_is_created_in_the_namespace_of_its_account_and_region(client: Any) -> None:
    namespace = {"x-amz-bucket-namespace": "account-regional"}
    assert (await client("PUT", "/photos-000000000000-us-east-1-an", headers=namespace)).status == 200
    refused = await client("PUT", "/photos-000000000000-eu-west-1-an", headers=namespace)
    assert (refused.status, refused.code) == (400, "InvalidBucketNamespace")
    where = b"<CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>"
    assert (await client("PUT", "/photos-000000000000-eu-west-1-an", where, namespace)).status == 200


async def test_every_version_is_read_by_its_id(enabled: Any) -> None:
    first, second = await put(enabled, b"one"), await put(enabled, b"two")
    for version, body in ((first, b"one"), (second, b"two")):
        for method in ("GET", "HEAD"):
            found = await enabled(method, f"/photos/k?versionId={version}")
            assert (found.status, found.headers["x-amz-version-id"]) == (200, version)
            assert found.length == len(body)
    found = await enabled("GET", "/photos/k")
    assert (found.body, found.headers["x-amz-version-id"]) == (b"two", second)
    unchanged = await enabled("GET", "/photos/k", headers={"If-None-Match": found.headers["etag"]})
    assert (unchanged.status, unchanged.headers["x-amz-version-id"]) == (304, second)


async def test_the_version_of_before_is_called_null(bucket: Any) -> None:
    stored = await bucket("PUT", "/photos/k", b"old")
    assert "x-amz-version-id" not in stored.headers
    assert "x-amz-version-id" not in (await bucket("GET", "/photos/k")).headers
    await bucket("PUT", "/photos?versioning", ENABLED)
    assert (await bucket("HEAD", "/photos/k")).headers["x-amz-version-id"] == "null"
    await put(bucket, b"new")
    assert (await bucket("GET", "/photos/k?versionId=null")).body == b"old"


async def test_a_suspended_bucket_replaces_the_null_version_and_names_none_that_it_made(enabled: Any) -> None:
    kept = await put(enabled, b"kept")
    await enabled("PUT", "/photos?versioning", SUSPENDED)
    for body in (b"one", b"two"):
        assert "x-amz-version-id" not in (await enabled("PUT", "/photos/k", body)).headers
    found = await enabled("GET", "/photos/k")
    assert (found.body, found.headers["x-amz-version-id"]) == (b"two", "null")
    assert (await enabled("GET", f"/photos/k?versionId={kept}")).body == b"kept"


async def test_a_copy_names_the_null_version_once_others_were_kept(bucket: Any) -> None:
    await bucket("PUT", "/photos/k", b"one")
    copy = {"x-amz-copy-source": "/photos/k"}
    assert "x-amz-version-id" not in (await bucket("PUT", "/photos/c", headers=copy)).headers
    await bucket("PUT", "/photos?versioning", SUSPENDED)
    assert (await bucket("PUT", "/photos/c", headers=copy)).headers["x-amz-version-id"] == "null"


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_a_removed_key_says_that_a_marker_hides_it(enabled: Any, method: str) -> None:
    await put(enabled, b"one")
    gone = await enabled("DELETE", "/photos/k")
    marker = gone.headers["x-amz-version-id"]
    assert (gone.status, gone.headers["x-amz-delete-marker"]) == (204, "true")
    found = await enabled(method, "/photos/k")
    assert (found.status, found.headers["x-amz-delete-marker"]) == (404, "true")
    assert found.headers["x-amz-version-id"] == marker
    named = await enabled(method, f"/photos/k?versionId={marker}")
    assert (named.status, named.headers["x-amz-delete-marker"], named.headers["allow"]) == (405, "true", "DELETE")
    assert (named.headers["x-amz-version-id"], "last-modified" in named.headers) == (marker, True)


@pytest.mark.parametrize("method", ["GET", "HEAD"])
async def test_a_key_that_never_was_says_that_no_marker_hides_it(enabled: Any, method: str) -> None:
    found = await enabled(method, "/photos/never")
    assert (found.status, found.headers["x-amz-delete-marker"]) == (404, "false")


async def test_removing_a_marker_brings_the_object_back(enabled: Any) -> None:
    version = await put(enabled, b"one")
    marker = (await enabled("DELETE", "/photos/k")).headers["x-amz-version-id"]
    undone = await enabled("DELETE", f"/photos/k?versionId={marker}")
    told = undone.headers
    assert (undone.status, told["x-amz-delete-marker"], told["x-amz-version-id"]) == (204, "true", marker)
    assert (await enabled("GET", "/photos/k")).headers["x-amz-version-id"] == version


async def test_removing_a_version_is_for_good_and_again_no_error(enabled: Any) -> None:
    version = await put(enabled, b"one")
    for _ in range(2):
        gone = await enabled("DELETE", f"/photos/k?versionId={version}")
        assert (gone.status, gone.headers["x-amz-version-id"]) == (204, version)
        assert "x-amz-delete-marker" not in gone.headers
    found = await enabled("GET", f"/photos/k?versionId={version}")
    assert (found.status, found.code, found.xml["VersionId"]) == (404, "NoSuchVersion", version)


async def test_a_suspended_bucket_makes_null_markers(enabled: Any) -> None:
    await enabled("PUT", "/photos?versioning", SUSPENDED)
    await enabled("PUT", "/photos/k", b"one")
    gone = await enabled("DELETE", "/photos/k")
    assert (gone.headers["x-amz-delete-marker"], gone.headers["x-amz-version-id"]) == ("true", "null")
    assert (await enabled("GET", "/photos/k?versionId=null")).status == 405


@pytest.mark.parametrize("method", ["GET", "HEAD", "DELETE"])
@pytest.mark.parametrize("version", ["", "1", WRONG, "nul"])
async def test_an_invalid_version_id_is_refused(enabled: Any, method: str, version: str) -> None:
    await put(enabled, b"one")
    found = await enabled(method, f"/photos/k?versionId={version}")
    assert found.status == 400
    assert method == "HEAD" or found.code == "InvalidArgument"
    assert (await enabled("GET", "/photos/k")).status == 200


async def test_conditions_of_a_put_apply_to_the_visible_version(enabled: Any) -> None:
    fresh = {"If-None-Match": "*"}
    first = await enabled("PUT", "/photos/k", b"one", fresh)
    assert (await enabled("PUT", "/photos/k", b"two", fresh)).code == "PreconditionFailed"
    etag = first.headers["etag"]
    assert (await enabled("PUT", "/photos/k", b"two", {"If-None-Match": etag})).code == "PreconditionFailed"
    assert (await enabled("PUT", "/photos/k", b"two", {"If-None-Match": '"other"'})).status == 200
    assert (await enabled("PUT", "/photos/k", b"three", {"If-Match": etag})).code == "PreconditionFailed"
    await enabled("DELETE", "/photos/k")
    assert (await enabled("PUT", "/photos/k", b"four", {"If-Match": "*"})).code == "NoSuchKey"
    assert (await enabled("PUT", "/photos/k", b"four", fresh)).status == 200


async def test_a_bucket_with_only_a_marker_is_not_empty(enabled: Any) -> None:
    marker = (await enabled("DELETE", "/photos/k")).headers["x-amz-version-id"]
    refused = await enabled("DELETE", "/photos")
    assert refused.code == "BucketNotEmpty"
    assert "You must delete all versions in the bucket." in refused.message
    await enabled("DELETE", f"/photos/k?versionId={marker}")
    assert (await enabled("DELETE", "/photos")).status == 204


def entries(*wanted: tuple[str, str]) -> bytes:
    objects = [f"<Object><Key>{key}</Key>{version}</Object>" for key, version in wanted]
    return f"<Delete>{''.join(objects)}</Delete>".encode()


async def test_many_keys_get_their_markers_and_many_versions_go(enabled: Any) -> None:
    version = await put(enabled, b"one")
    made = (await enabled("POST", "/photos?delete", entries(("k", "")))).xml["Deleted"]
    marker = made["DeleteMarkerVersionId"]
    assert made == {"Key": "k", "DeleteMarker": "true", "DeleteMarkerVersionId": marker}
    both = [("k", f"<VersionId>{each}</VersionId>") for each in (version, marker)]
    for _ in range(2):
        gone = (await enabled("POST", "/photos?delete", entries(*both))).xml["Deleted"]
        assert [row["VersionId"] for row in gone] == [version, marker]
    assert (await enabled("DELETE", "/photos")).status == 204


async def test_a_removed_marker_is_reported_as_one(enabled: Any) -> None:
    marker = (await enabled("DELETE", "/photos/k")).headers["x-amz-version-id"]
    asked = entries(("k", f"<VersionId>{marker}</VersionId>"))
    gone = (await enabled("POST", "/photos?delete", asked)).xml["Deleted"]
    assert gone == {"Key": "k", "VersionId": marker, "DeleteMarker": "true", "DeleteMarkerVersionId": marker}


async def test_a_version_whose_condition_fails_is_named_in_its_error(enabled: Any) -> None:
    version = await put(enabled, b"one")
    asked = entries(("k", f"<VersionId>{version}</VersionId><Size>9</Size>"))
    refused = (await enabled("POST", "/photos?delete", asked)).xml["Error"]
    assert (refused["Key"], refused["VersionId"], refused["Code"]) == ("k", version, "PreconditionFailed")


async def test_a_version_of_another_bucket_is_unknown_here(enabled: Any) -> None:
    version = await put(enabled, b"one")
    await enabled("PUT", "/others")
    assert (await enabled("GET", f"/others/k?versionId={version}")).code == "NoSuchVersion"
    assert (await enabled("GET", f"/photos/other?versionId={version}")).code == "NoSuchVersion"


@pytest.mark.parametrize(
    ("constraint", "accepts_any", "region"),
    [
        ("us-east-1", False, "us-east-1"),
        ("auto", True, "us-east-1"),
        ("eu-west-1", True, "eu-west-1"),
        ("auto", False, ""),
    ],
)
async def test_a_bucket_with_a_location_of_minio_is_served_by_nodes_that_were_started_otherwise(
    client: Any, constraint: str, accepts_any: bool, region: str
) -> None:
    node = replace(
        client,
        services=replace(
            client.services, own_compatibility=Compatibility(True, "" if accepts_any else client.services.region)
        ),
    )
    body = (
        f"<CreateBucketConfiguration><LocationConstraint>{constraint}</LocationConstraint></CreateBucketConfiguration>"
    )
    assert (await node("PUT", "/photos", body.encode())).status == (200 if region else 400)
    if region:
        assert (await replace(client, region=region)("HEAD", "/photos")).headers["x-amz-bucket-region"] == region
        assert (await node("GET", f"/?bucket-region={constraint}")).xml["Buckets"]["Bucket"]["Name"] == "photos"
