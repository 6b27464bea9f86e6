"""Inventories of buckets: what is configured, the lines of a list, and its manifest.        Floor: s3 (pure).

Called by: duties, operations.
Law: the manifest names the columns of its files, so a reader needs to know nothing else. Keys are percent-encoded, so
nothing in a line could end it.
Source: S3 API, PutBucketInventoryConfiguration; S3 User Guide, "Cataloging and analyzing your data with S3 Inventory",
"Inventory manifest".
"""

import json
from base64 import b64encode
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime
from typing import Annotated, Final, NamedTuple
from urllib.parse import quote

import msgspec

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.acl import GROUPS, Acl, shown
from mys3d.model.body import PartsBody
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.lifecycle import Lifecycle
from mys3d.model.names import BucketName, Instant, ObjectKey, UserId
from mys3d.model.objects import Sealing, Version
from mys3d.s3 import dates, version_ids
from mys3d.s3.key_ids import checked_key_id
from mys3d.s3.schema import Element

_ARN: Final = "arn:aws:s3:::"
FREQUENCIES: Final = {"Daily": 1, "Weekly": 7}  # days
_ALL: Final = "All"


class SSES3(msgspec.Struct, frozen=True):
    pass


class SSEKMS(msgspec.Struct, frozen=True):
    key_id: Annotated[str, Element("KeyId")]


class InventoryEncryption(msgspec.Struct, frozen=True):
    s3: Annotated[SSES3 | None, Element("SSE-S3")] = None
    kms: Annotated[SSEKMS | None, Element("SSE-KMS")] = None


class InventoryBucket(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Element("Bucket")]  # its ARN
    format: Annotated[str, Element("Format")]
    account: Annotated[str | None, Element("AccountId")] = None
    prefix: Annotated[str | None, Element("Prefix")] = None
    encryption: Annotated[InventoryEncryption | None, Element("Encryption")] = None

    @property
    def name(self) -> BucketName:
        return BucketName(self.bucket.removeprefix(_ARN))

    @property
    def sealing(self) -> Sealing | None:
        """How the files are encrypted. None: as their bucket encrypts objects."""
        if self.encryption is None:
            return None
        if self.encryption.kms is None:
            return DefaultEncryption(Method.CLUSTER).wanted()
        return DefaultEncryption(Method.NAMED, self.encryption.kms.key_id).wanted()


class InventoryDestination(msgspec.Struct, frozen=True):
    bucket: Annotated[InventoryBucket, Element("S3BucketDestination")]


class InventoryFilter(msgspec.Struct, frozen=True):
    prefix: Annotated[str, Element("Prefix")]


class InventoryFields(msgspec.Struct, frozen=True):
    names: Annotated[tuple[str, ...], Element("Field")] = ()


class InventorySchedule(msgspec.Struct, frozen=True):
    frequency: Annotated[str, Element("Frequency")]


class InventoryConfiguration(msgspec.Struct, frozen=True):
    id: Annotated[str, Element("Id")]
    destination: Annotated[InventoryDestination, Element("Destination")]
    is_enabled: Annotated[bool, Element("IsEnabled")]
    versions: Annotated[str, Element("IncludedObjectVersions")]
    schedule: Annotated[InventorySchedule, Element("Schedule")]
    filter: Annotated[InventoryFilter | None, Element("Filter")] = None
    fields: Annotated[InventoryFields | None, Element("OptionalFields")] = None

    @property
    def has_versions(self) -> bool:
        return self.versions == _ALL


class Row(NamedTuple):
    """One version of a key, and what its fields may need."""

    bucket: Bucket
    key: ObjectKey
    version: Version
    is_latest: bool
    id_of: Callable[[UserId], str]  # canonical ids
    lifecycle: Lifecycle | None = None  # of its bucket
    replication: str = ""  # its status


def _expiry(row: Row) -> str:
    if row.lifecycle is None or not row.is_latest or row.version.is_marker:
        return ""
    found = row.lifecycle.expiry(row.key, row.version)
    return "" if found is None else dates.iso_date(found[0])


def _grants(row: Row) -> str:
    """The list of an object as Amazon writes it: JSON in Base64."""
    acl: Acl = row.bucket.acl_of(row.version.acl)
    grants = [
        {"uri": each.grantee, "type": "Group", "permission": each.permission.value}
        if each.grantee in GROUPS
        else {
            "canonicalId": row.id_of(UserId(each.grantee)),
            "type": "CanonicalUser",
            "permission": each.permission.value,
        }
        for each in shown(acl.grants)
    ]
    return b64encode(json.dumps({"version": "2022-11-10", "status": "AVAILABLE", "grants": grants}).encode()).decode()


_ENCRYPTED: Final = {"SSE-C": "SSE-C", "AES256": "SSE-S3", "aws:kms": "SSE-KMS"}
_FIXED: Final[dict[str, Callable[[Row], str]]] = {
    "Bucket": lambda row: row.bucket.name,
    "Key": lambda row: quote(row.key, safe="/"),
}
_OF_VERSIONS: Final[dict[str, Callable[[Row], str]]] = {
    "VersionId": lambda row: "" if row.version.is_null else version_ids.of(row.version),
    "IsLatest": lambda row: _truth(row.is_latest),
    "IsDeleteMarker": lambda row: _truth(row.version.is_marker),
}
# In the order of columns. Those without a function are always empty: nothing here has such a property.
_OPTIONAL: Final[dict[str, Callable[[Row], str] | None]] = {
    "Size": lambda row: str(row.version.length),
    "LastModifiedDate": lambda row: dates.iso_date(row.version.modified_at),
    "ETag": lambda row: row.version.etag,
    "StorageClass": lambda row: row.version.content.storage_class,
    "IsMultipartUploaded": lambda row: _truth(isinstance(row.version.body, PartsBody)),
    "ReplicationStatus": lambda row: row.replication,
    "EncryptionStatus": lambda row: (
        "NOT-SSE" if row.version.sealing is None else _ENCRYPTED.get(row.version.sealing.method, "")
    ),
    "ObjectLockRetainUntilDate": lambda row: (
        "" if row.version.lock is None or row.version.lock.mode is None else dates.iso_date(row.version.lock.until)
    ),
    "ObjectLockMode": lambda row: (
        "" if row.version.lock is None or row.version.lock.mode is None else row.version.lock.mode.value
    ),
    "ObjectLockLegalHoldStatus": lambda row: (
        "" if row.version.lock is None else "ON" if row.version.lock.is_held else "OFF"
    ),
    "ObjectLockEventHoldStatus": None,
    "ObjectLockEventHoldDuration": None,
    "IntelligentTieringAccessTier": None,
    "BucketKeyStatus": lambda row: (
        "ENABLED" if row.version.sealing and row.version.sealing.has_bucket_key else "DISABLED"
    ),
    "ChecksumAlgorithm": lambda row: row.version.checksums[0].algorithm if row.version.checksums else "",
    "ObjectAccessControlList": _grants,
    "ObjectOwner": lambda row: row.id_of(row.bucket.acl_of(row.version.acl).owner),
    "LifecycleExpirationDate": _expiry,
    "IntelligentTieringReferenceDate": None,
}


def _truth(value: bool) -> str:
    return "true" if value else "false"


def check(wanted: InventoryConfiguration) -> None:
    """Raise S3Error: MalformedXML, InvalidS3DestinationBucket, InvalidArgument, NotImplemented."""
    place, fields = wanted.destination.bucket, () if wanted.fields is None else wanted.fields.names
    if wanted.versions not in (_ALL, "Current") or wanted.schedule.frequency not in FREQUENCIES:
        raise S3Error("MalformedXML")
    if not set(fields) <= _OPTIONAL.keys() or place.format not in ("CSV", "ORC", "Parquet"):
        raise S3Error("MalformedXML")
    if not place.bucket.startswith(_ARN) or not place.name:
        why = Message("s3_settings.inventory-destination", prefix=_ARN)
        raise S3Error("InvalidS3DestinationBucket", why)
    if place.format != "CSV":
        raise S3Error("NotImplemented", Message("s3_settings.inventory-format"))
    if place.encryption is not None and place.encryption.kms is not None:
        if place.encryption.s3 is not None:
            raise S3Error("MalformedXML")
        checked_key_id("KeyId", place.encryption.kms.key_id)


def columns(wanted: InventoryConfiguration) -> dict[str, Callable[[Row], str] | None]:
    """The columns of a list in their order, each with what fills it."""
    chosen = frozenset(() if wanted.fields is None else wanted.fields.names)
    optional = {name: fill for name, fill in _OPTIONAL.items() if name in chosen}
    return {**_FIXED, **(_OF_VERSIONS if wanted.has_versions else {}), **optional}


def lines(fills: Iterable[Callable[[Row], str] | None], rows: Iterable[Row]) -> bytes:
    """Rows as CSV, each field in quotation marks."""
    chosen = tuple(fills)
    texts = ('","'.join(["" if fill is None else fill(row) for fill in chosen]) for row in rows)
    return "".join([f'"{text}"\n' for text in texts]).encode()


class DataFile(NamedTuple):
    """One file of a list."""

    key: str
    size: int
    md5: str  # in hex


def folder_of(wanted: InventoryConfiguration, source: BucketName) -> str:
    """Where everything of an inventory lies, with a slash at its end."""
    prefix = (wanted.destination.bucket.prefix or "").rstrip("/")
    return f"{prefix}/{source}/{wanted.id}/" if prefix else f"{source}/{wanted.id}/"


def date_of(at: Instant) -> str:
    """The name of the folder with a manifest."""
    return datetime.fromtimestamp(at // 1000, UTC).strftime("%Y-%m-%dT%H-%MZ")


def manifest(wanted: InventoryConfiguration, source: BucketName, at: Instant, files: Sequence[DataFile]) -> bytes:
    """The document that lists the files of one report."""
    tree = {
        "sourceBucket": source,
        "destinationBucket": wanted.destination.bucket.bucket,
        "version": "2016-11-30",
        "creationTimestamp": str(at),
        "fileFormat": "CSV",
        "fileSchema": ", ".join(columns(wanted)),
        "files": [{"key": each.key, "size": each.size, "MD5checksum": each.md5} for each in files],
    }
    return json.dumps(tree, indent=2).encode()
