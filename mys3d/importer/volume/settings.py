"""The settings of a bucket, from the files in which MinIO keeps them.        Floor: importer. Called by: reader.

Since 2020 they are together in .metadata.bin; before that each had its own file.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Final

import msgspec

from mys3d.importer.live.requests import parse
from mys3d.importer.live.settings import is_unset
from mys3d.messages import Message
from mys3d.model.imports import BucketSetup
from mys3d.model.names import Instant

COMBINED: Final = ".metadata.bin"
# By subresource: its field in .metadata.bin, and its own file.
_SETTINGS: Final = {
    "versioning": ("VersioningConfigXML", "versioning.xml"),
    "object-lock": ("ObjectLockConfigXML", "object-lock.xml"),
    "policy": ("PolicyConfigJSON", "policy.json"),
    "lifecycle": ("LifecycleConfigXML", "lifecycle.xml"),
    "encryption": ("EncryptionConfigXML", "bucket-encryption.xml"),
    "tagging": ("TaggingConfigXML", "tagging.xml"),
    "notification": ("NotificationConfigXML", "notification.xml"),
    "replication": ("ReplicationConfigXML", "replication.xml"),
    "quota": ("QuotaConfigJSON", "quota.json"),
}
_LOCK_FLAG: Final = "object-lock-enabled.json"
SEPARATE: Final = (*[file for _, file in _SETTINGS.values()], _LOCK_FLAG)

_HEADER: Final = b"\1\0\1\0"  # its format and version
_TIME_EXTENSION: Final = 5  # of MessagePack for Go: seconds in eight bytes and nanoseconds in four
_XMLNS: Final = b'xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
_LOCKED: Final = (
    b"<ObjectLockConfiguration %s><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>" % _XMLNS
)
_VERSIONED: Final = b"<VersioningConfiguration %s><Status>Enabled</Status></VersioningConfiguration>" % _XMLNS


def from_combined(name: str, data: bytes) -> BucketSetup:
    """Raises ValueError with a clause that says what is wrong."""
    if not data.startswith(_HEADER):
        raise ValueError(Message("import_volume.settings-format"))
    try:
        fields = msgspec.msgpack.decode(data[len(_HEADER) :], type=dict[str, object])
    except (msgspec.DecodeError, RecursionError) as error:
        raise ValueError(Message("import_volume.settings-invalid")) from error
    documents = {}
    for subresource, (field, _) in _SETTINGS.items():
        document = fields.get(field) or b""
        if not isinstance(document, bytes):
            raise ValueError(Message("import_volume.settings-field", field=field))  # noqa: TRY004 - bad input, not a bad argument
        documents[subresource] = document
    return _setup(name, _instant(fields.get("Created")), documents, fields.get("LockEnabled") is True)


def from_separate(name: str, files: Mapping[str, bytes]) -> BucketSetup:
    """`files`: those of SEPARATE that exist."""
    documents = {subresource: files.get(file, b"") for subresource, (_, file) in _SETTINGS.items()}
    return _setup(name, None, documents, b"true" in files.get(_LOCK_FLAG, b""))


def unknown(name: str, reason: str) -> BucketSetup:
    return BucketSetup(name, None, is_minio=True, unreadable=dict.fromkeys(_SETTINGS, reason))


def _setup(name: str, created_at: Instant | None, stored: Mapping[str, bytes], has_lock_flag: bool) -> BucketSetup:
    documents = {each: document for each, document in stored.items() if document and not is_unset(each, document)}
    lifecycle = parse(documents.get("lifecycle", b""))
    if lifecycle is not None and lifecycle.find("Rule") is None:  # deleted rules leave the date of their deletion
        del documents["lifecycle"]
    if has_lock_flag:
        documents.setdefault("object-lock", _LOCKED)
    if "object-lock" in documents:
        documents.setdefault("versioning", _VERSIONED)
    return BucketSetup(name, created_at, is_minio=True, documents=documents)


def _instant(value: object) -> Instant | None:
    milliseconds = 0
    if isinstance(value, datetime):
        milliseconds = int(value.timestamp()) * 1000 + value.microsecond // 1000
    elif isinstance(value, msgspec.msgpack.Ext) and value.code == _TIME_EXTENSION:
        data = bytes(value.data)
        seconds, nanoseconds = int.from_bytes(data[:8], "big", signed=True), int.from_bytes(data[8:], "big")
        milliseconds = seconds * 1000 + nanoseconds // 1_000_000
    return Instant(milliseconds) if 0 < milliseconds < 2**47 else None
