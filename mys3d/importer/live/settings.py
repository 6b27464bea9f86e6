"""The settings of a bucket of a running store, and MinIO's users.

Invariant: a setting counts as absent only if the store says that the bucket does not have it, or that it has no such
feature.
Source: S3 API, the GetBucket... operations; MinIO's admin API, version 3.
"""

from collections.abc import Mapping
from functools import partial
from typing import Final
from xml.etree.ElementTree import Element

import msgspec

from mys3d import limits
from mys3d.errors import message_of
from mys3d.importer.live.requests import Maker, Requests, gather, is_unsupported, parse, reason, refusal
from mys3d.importer.source import Unreadable
from mys3d.messages import Message
from mys3d.minio.zips import BadArchive, unpack
from mys3d.model.imports import IamSetup
from mys3d.remote.address import Credentials
from mys3d.remote.errors import Refused
from mys3d.runtime.threads import in_turn

ADMIN: Final = "minio/admin/v3/"
# By subresource: the permission that reads it.
_MINIO_SETTINGS: Final = {
    "versioning": "s3:GetBucketVersioning",
    "object-lock": "s3:GetBucketObjectLockConfiguration",
    "policy": "s3:GetBucketPolicy",
    "lifecycle": "s3:GetLifecycleConfiguration",
    "encryption": "s3:GetEncryptionConfiguration",
    "cors": "s3:GetBucketCORS",
    "tagging": "s3:GetBucketTagging",
    "notification": "s3:GetBucketNotification",
    "replication": "s3:GetReplicationConfiguration",
}
_SETTINGS: Final = _MINIO_SETTINGS | {
    "acl": "s3:GetBucketAcl",
    "publicAccessBlock": "s3:GetBucketPublicAccessBlock",
    "ownershipControls": "s3:GetBucketOwnershipControls",
    "website": "s3:GetBucketWebsite",
    "logging": "s3:GetBucketLogging",
    "requestPayment": "s3:GetBucketRequestPayment",
    "accelerate": "s3:GetAccelerateConfiguration",
    "inventory": "s3:GetInventoryConfiguration",
    "analytics": "s3:GetAnalyticsConfiguration",
    "metrics": "s3:GetMetricsConfiguration",
    "intelligent-tiering": "s3:GetIntelligentTieringConfiguration",
}
_IAM_FILES: Final = (
    "policies.json",
    "users.json",
    "groups.json",
    "svcaccts.json",
    "user_mappings.json",
    "group_mappings.json",
)
_TABLE: Final = msgspec.json.Decoder(dict[str, msgspec.Raw] | None)


class _Quota(msgspec.Struct, frozen=True):
    quota: int = 0
    size: int = 0
    rate: int = 0
    requests: int = 0


async def settings_of(
    bucket: Requests, store: Requests, name: str, maker: Maker
) -> tuple[dict[str, bytes], dict[str, str]]:
    """Return the documents of a bucket, and the reasons for those that are unknown. Raises Unavailable."""
    documents: dict[str, bytes] = {}
    unreadable: dict[str, str] = {}

    async def fetch(subresource: str) -> None:
        try:
            document = await (_quota(store, name) if subresource == "quota" else setting(bucket, subresource))
        except Unreadable as error:
            unreadable[subresource] = str(error)
            return
        if document is not None:
            documents[subresource] = document

    subresources = [*(_MINIO_SETTINGS if maker is Maker.MINIO else _SETTINGS)]
    subresources += ["quota"] if maker in (Maker.MINIO, Maker.MYS3D) else []
    await gather([partial(fetch, subresource) for subresource in subresources])
    return dict(sorted(documents.items())), dict(sorted(unreadable.items()))


async def setting(bucket: Requests, subresource: str) -> bytes | None:
    """None: the bucket does not have it. Raises Unreadable, Unavailable."""
    try:
        document = (await bucket.send("GET", query={subresource: ""})).body
    except Refused as error:
        is_garage = subresource in ("cors", "lifecycle") and not error.answer.body  # it has no error document for them
        if is_unsupported(error) or (error.status == 404 and (error.code not in ("", "NoSuchBucket") or is_garage)):
            return None
        raise Unreadable(refusal(error, Message("import_source.this-setting"), _SETTINGS[subresource])) from error
    if not document.strip():
        return None
    if subresource == "policy" and document.lstrip().startswith(b"{"):
        return document
    root = parse(document)
    if root is None or root.tag.lower() in ("html", "error"):
        raise Unreadable(Message("import_source.invalid-setting"))
    return None if _is_default(root) else document


def is_unset(subresource: str, document: bytes) -> bool:
    """True for a document that only says that the bucket does not have the setting."""
    if subresource != "quota":
        return (root := parse(document)) is not None and _is_default(root)
    try:
        return msgspec.json.decode(document, type=_Quota) == _Quota()
    except msgspec.DecodeError:
        return False


def _is_default(root: Element) -> bool:
    """True for what a bucket without this setting returns. A store that ignores the subresource lists the bucket."""
    if root.tag == "AccessControlPolicy":
        owner = root.findtext("Owner/ID") or root.findtext(".//Grantee/ID")  # Garage names no owner
        return all(owner is not None and grant.findtext("Grantee/ID") == owner for grant in root.iter("Grant"))
    if root.tag == "RequestPaymentConfiguration":
        return root.findtext("Payer") != "Requester"
    is_empty = not any("".join(child.itertext()).strip() for child in root if child.tag != "IsTruncated")
    return root.tag == "ListBucketResult" or (is_empty and root.find("EventBridgeConfiguration") is None)


async def _quota(store: Requests, name: str) -> bytes | None:
    """Raises Unreadable, Unavailable."""
    try:
        document = (await store.send("GET", ADMIN + "get-bucket-quota", {"bucket": name})).body
        return None if msgspec.json.decode(document, type=_Quota) == _Quota() else document
    except Refused as error:
        if b"XMinioAdminNoSuchQuotaConfiguration" in error.answer.body:
            return None
        raise Unreadable(refusal(error, Message("import_source.this-setting"), "admin:GetBucketQuota")) from error
    except msgspec.DecodeError as error:
        raise Unreadable(Message("import_source.invalid-setting")) from error


async def iam_of(store: Requests, credentials: Credentials) -> IamSetup:
    """Raises Unavailable."""
    try:
        answer = await store.send("GET", ADMIN + "export-iam", bytes_max=limits.source_iam_bytes_max)
        files = await in_turn(partial(_unzipped, answer.body))
        others = await in_turn(partial(_access_keys, files))
    except Refused as error:
        if error.status == 403:
            return IamSetup(unreadable=str(refusal(error, Message("import_source.its-users"), "admin:ExportIAM")))
        return IamSetup(unreadable=str(Message("import_source.no-export", why=reason(error))))
    except Unreadable as error:
        return IamSetup(unreadable=str(error))
    is_root = not credentials.token and credentials.access_key not in others  # the export has every other lasting key
    return IamSetup(files, credentials.access_key if is_root else "")


def _unzipped(archive: bytes) -> dict[str, bytes]:
    """Raises Unreadable."""
    try:
        return {path.rpartition("/")[2]: data for path, data in unpack(archive, limits.source_iam_bytes_max).items()}
    except BadArchive as error:
        raise Unreadable(Message("import_source.invalid-export", why=message_of(error))) from error


def _access_keys(files: Mapping[str, bytes]) -> set[str]:
    """Those of users and service accounts. Raises Unreadable: MinIO ends the archive early when its export fails."""
    try:
        tables = {name: _TABLE.decode(files[name]) or {} for name in _IAM_FILES}
    except (KeyError, msgspec.DecodeError, RecursionError) as error:
        raise Unreadable(Message("import_source.incomplete-export")) from error
    return {*tables["users.json"], *tables["svcaccts.json"]}
