"""Inventories through dispatch: from the configuration to the list that another bucket gets."""

import csv
import gzip
import hashlib
import io
import json
from base64 import b64decode
from typing import Any

import pytest

from mys3d import limits
from mys3d.auth.transit import Transit
from mys3d.duties.buckets.inventories import make_due
from mys3d.engine.budget import BufferBudget
from tests.auth.test_transit import WITH_TOKEN, MemoryVault
from tests.operations.fields import VERSIONING
from tests.operations.test_encryption import DEFAULT, stored

DAY = "2015-10-21T07-28Z"


def wanted(versions: str = "Current", fields: str = "", more: str = "", target: str = "lists") -> bytes:
    names = "".join(f"<Field>{name}</Field>" for name in fields.split())
    return f"""<InventoryConfiguration><Id>daily</Id><Destination><S3BucketDestination>
    <Bucket>arn:aws:s3:::{target}</Bucket><Format>CSV</Format><Prefix>all</Prefix></S3BucketDestination></Destination>
    <IsEnabled>true</IsEnabled>{more}<IncludedObjectVersions>{versions}</IncludedObjectVersions><OptionalFields>{names}
    </OptionalFields><Schedule><Frequency>Daily</Frequency></Schedule></InventoryConfiguration>""".encode()


async def listed(client: Any) -> tuple[dict[str, Any], list[dict[str, str]]]:
    """The manifest of the list that is due, and the rows of its files."""
    await make_due(client.services.ports, BufferBudget(), client.services.vault)
    place = f"/lists/all/photos/daily/{DAY}/manifest"
    found = await client("GET", f"{place}.json")
    assert found.status == 200
    assert (await client("GET", f"{place}.checksum")).body.decode() == hashlib.md5(found.body).hexdigest()
    manifest = json.loads(found.body)
    rows = []
    for each in manifest["files"]:
        data = (await client("GET", f"/lists/{each['key']}")).body
        assert (len(data), hashlib.md5(data).hexdigest()) == (each["size"], each["MD5checksum"])
        names = manifest["fileSchema"].split(", ")
        rows += [dict(zip(names, row, strict=True)) for row in csv.reader(io.StringIO(gzip.decompress(data).decode()))]
    return manifest, rows


@pytest.fixture
async def lists(bucket: Any) -> Any:
    """A client with a bucket for lists, and some objects."""
    await bucket("PUT", "/lists")
    for key in ("a%20%22b", "a/c", "b"):
        await bucket("PUT", f"/photos/{key}", key.encode())
    return bucket


async def test_a_list_has_every_object_and_a_manifest(lists: Any) -> None:
    assert (await lists("PUT", "/photos?inventory&id=daily", wanted(fields="ETag Size"))).status == 204
    manifest, rows = await listed(lists)
    assert manifest["destinationBucket"] == "arn:aws:s3:::lists"
    assert manifest["fileSchema"] == "Bucket, Key, Size, ETag"
    assert manifest["creationTimestamp"] == "1445412480000"
    assert [(row["Bucket"], row["Key"], row["Size"]) for row in rows] == [
        ("photos", "a%20%22b", "8"),
        ("photos", "a/c", "3"),
        ("photos", "b", "1"),
    ]
    assert rows[2]["ETag"] == hashlib.md5(b"b").hexdigest()
    links = (await lists("GET", "/lists/all/photos/daily/hive/dt=2015-10-21-07-28/symlink.txt")).body.decode()
    assert links == f"s3://lists/{manifest['files'][0]['key']}\n"


async def test_a_list_may_have_all_versions_of_some_keys_in_several_files(
    lists: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "inventory_page_rows", 1)
    monkeypatch.setattr(limits, "inventory_rows_max", 2)
    await lists("PUT", "/photos?versioning", VERSIONING.encode())
    version = (await lists("PUT", "/photos/a/c", b"new")).headers["x-amz-version-id"]
    await lists("DELETE", "/photos/a/c")
    prefix = "<Filter><Prefix>a</Prefix></Filter>"
    await lists("PUT", "/photos?inventory&id=daily", wanted("All", "Size", prefix))
    manifest, rows = await listed(lists)
    assert len(manifest["files"]) == 2
    assert [(row["Key"], row["IsLatest"], row["IsDeleteMarker"], row["Size"]) for row in rows] == [
        ("a%20%22b", "true", "false", "8"),
        ("a/c", "true", "true", "0"),
        ("a/c", "false", "false", "3"),
        ("a/c", "false", "false", "3"),
    ]
    assert [row["VersionId"] for row in rows[2:]] == [version, ""]


EVERY = """Size LastModifiedDate StorageClass ETag IsMultipartUploaded ReplicationStatus EncryptionStatus
ObjectLockRetainUntilDate ObjectLockMode ObjectLockLegalHoldStatus ObjectLockEventHoldStatus ObjectLockEventHoldDuration
IntelligentTieringAccessTier BucketKeyStatus ChecksumAlgorithm ObjectAccessControlList ObjectOwner
LifecycleExpirationDate IntelligentTieringReferenceDate"""


async def test_every_field_of_s3_may_be_asked_for(lists: Any) -> None:
    await lists("PUT", "/photos/b", b"b", {"x-amz-acl": "public-read", "x-amz-storage-class": "GLACIER"})
    await lists("PUT", "/photos?inventory&id=daily", wanted(fields=EVERY))
    row = (await listed(lists))[1][2]
    owner = (await lists("GET", "/photos?acl")).xml["Owner"]["ID"]
    grants = json.loads(b64decode(row.pop("ObjectAccessControlList")))["grants"]
    assert [(each["type"], each["permission"]) for each in grants] == [
        ("CanonicalUser", "FULL_CONTROL"),
        ("Group", "READ"),
    ]
    assert {name: value for name, value in row.items() if value} == {
        "Bucket": "photos",
        "Key": "b",
        "Size": "1",
        "LastModifiedDate": (await lists("GET", "/photos?prefix=b")).xml["Contents"]["LastModified"],
        "ETag": hashlib.md5(b"b").hexdigest(),
        "StorageClass": "GLACIER",
        "IsMultipartUploaded": "false",
        "EncryptionStatus": "NOT-SSE",
        "BucketKeyStatus": "DISABLED",
        "ChecksumAlgorithm": "CRC64NVME",
        "ObjectOwner": owner,
    }


@pytest.mark.parametrize(
    ("before", "after", "code"),
    [
        ("Daily", "Hourly", "MalformedXML"),
        ("Current", "Some", "MalformedXML"),
        ("<Format>CSV", "<Format>XLS", "MalformedXML"),
        ("<Format>CSV", "<Format>ORC", "NotImplemented"),
        ("arn:aws:s3:::lists", "lists", "InvalidS3DestinationBucket"),
        ("<OptionalFields>", "<OptionalFields><Field>Colour</Field>", "MalformedXML"),
        ("<Prefix>all</Prefix>", "<Encryption><SSE-KMS><KeyId>a b</KeyId></SSE-KMS></Encryption>", "InvalidArgument"),
    ],
)
async def test_what_cannot_be_listed_is_refused(bucket: Any, before: str, after: str, code: str) -> None:
    document = wanted().replace(before.encode(), after.encode())
    assert (await bucket("PUT", "/photos?inventory&id=daily", document)).code == code


async def test_a_manifest_has_the_md5_of_files_whose_etag_is_not_one(lists: Any, with_ports: Any) -> None:
    lists = with_ports(lists, key_server=Transit(MemoryVault(), WITH_TOKEN))
    named = b"</Prefix><Encryption><SSE-KMS><KeyId>alias/team</KeyId></SSE-KMS></Encryption>"
    assert (await lists("PUT", "/photos?inventory&id=daily", wanted().replace(b"</Prefix>", named))).status == 204
    manifest, _ = await listed(lists)
    (file,) = manifest["files"]
    assert (await lists("HEAD", f"/lists/{file['key']}")).headers["etag"] != f'"{file["MD5checksum"]}"'


@pytest.mark.parametrize("is_requested", [True, False], ids=["by-request", "by-bucket"])
async def test_a_list_is_encrypted(lists: Any, is_requested: bool) -> None:
    document = wanted()
    if is_requested:
        document = document.replace(b"</Prefix>", b"</Prefix><Encryption><SSE-S3/></Encryption>")
    else:
        await lists("PUT", "/lists?encryption", DEFAULT)
    await lists("PUT", "/photos?inventory&id=daily", document)
    assert len((await listed(lists))[1]) == 3
    assert b"sourceBucket" not in stored(lists)
