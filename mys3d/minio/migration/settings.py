"""The settings of another store's bucket, as values of ours.

Invariant: each document passes the validation of the S3 operation that sets it. Every document of the source either
becomes a value, says only what is the default here, or is named with a reason.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Annotated, Any, Final

import msgspec

from mys3d import limits
from mys3d.admin.buckets.settings import STORED
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.minio.migration import policies, rules
from mys3d.minio.quotas import SetQuota, size_of
from mys3d.model.acl import PublicAccessBlock
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.events import Rules
from mys3d.model.imports import BucketSetup
from mys3d.model.names import BucketId
from mys3d.model.usage import Quota
from mys3d.operations import acls, tagging
from mys3d.registry.documents import BucketPolicy
from mys3d.registry.import_steps import ItemChange
from mys3d.registry.transaction import Reader
from mys3d.runtime.decoding import analyse
from mys3d.s3 import cors, default_encryption, object_lock, schema, website
from mys3d.s3.schema import Element

Parsed = tuple[Any, list[Message]]  # the value, or None; and sentences about what was left out
_BLOCK: Final = "publicAccessBlock"


@dataclass(frozen=True, slots=True)
class Setting:
    """One setting. Its value is None while a bucket does not have it."""

    title: Message
    action: str  # the permission that sets it
    current: Callable[[Reader, Bucket], Any]
    change: Callable[[BucketId, Any], ItemChange]
    parse: Callable[[bytes, BucketSetup], Parsed]  # raises S3Error


@dataclass(slots=True)
class Wanted:
    """A bucket of the source. Settings are named by their subresources."""

    setup: BucketSetup
    author: Author | None  # of its event rules; None: an operator
    values: dict[str, Any] = field(default_factory=dict)  # without the settings that could not be read
    denials: str | None = None  # its policy without what that allows
    omitted: list[tuple[str, Message]] = field(default_factory=list)  # a subresource and a sentence


class _Excluded(msgspec.Struct, frozen=True):
    prefix: Annotated[str, Element("Prefix")] = ""


class _Versioning(msgspec.Struct, frozen=True):
    """S3's document with MinIO's additional elements."""

    status: Annotated[str, Element("Status")] = ""
    mfa_delete: Annotated[str, Element("MfaDelete")] = ""
    excluded: Annotated[tuple[_Excluded, ...], Element("ExcludedPrefixes")] = ()
    excludes_folders: Annotated[bool, Element("ExcludeFolders")] = False


analyse(SetQuota)


def _versioning(document: bytes, _: BucketSetup) -> Parsed:
    given = schema.read(_Versioning, "VersioningConfiguration", document)
    if given.status not in tuple(Versioning):
        raise S3Error("MalformedXML")
    omitted = [Message("migration.mfa-delete")] if given.mfa_delete == "Enabled" else []
    if given.excluded or given.excludes_folders:
        omitted.append(Message("migration.excluded-prefixes"))
    return Versioning(given.status) or None, omitted


def _lock(document: bytes, _: BucketSetup) -> Parsed:
    given = schema.read(object_lock.ObjectLockConfiguration, "ObjectLockConfiguration", document)
    if not given.enabled:
        return None, []
    try:
        return object_lock.rules_of(given), []
    except S3Error as error:  # the objects still need their locks
        without = object_lock.rules_of(object_lock.ObjectLockConfiguration(given.enabled))
        return without, [Message("migration.retention-invalid", why=rules.reason_of(error))]


def _encryption(document: bytes, _: BucketSetup) -> Parsed:
    kind = default_encryption.ServerSideEncryptionConfiguration
    given = schema.read(kind, "ServerSideEncryptionConfiguration", document)
    return default_encryption.rule_of(given) if given.rules else None, []


def _block(document: bytes, _: BucketSetup) -> Parsed:
    given = schema.read(acls.PublicAccessBlockConfiguration, "PublicAccessBlockConfiguration", document)
    return PublicAccessBlock(given.block_acls, given.ignore_acls, given.block_policy, given.restrict_buckets), []


def _quota(document: bytes, setup: BucketSetup) -> Parsed:
    try:
        given = msgspec.json.decode(document, type=dict[str, object])
        size = size_of(msgspec.convert({**given, "bucket": setup.name}, SetQuota))
    except (msgspec.DecodeError, RecursionError) as error:
        raise S3Error("InvalidArgument", str(error)) from error
    return Quota(size) if size else None, []


def _cors(document: bytes, _: BucketSetup) -> Parsed:
    return cors.rules_of(schema.read(cors.CORSConfiguration, "CORSConfiguration", document)) or None, []


def _tags(document: bytes, _: BucketSetup) -> Parsed:
    return tagging.set_of(schema.read(tagging.Tagging, "Tagging", document).tag_set, limits.bucket_tags_max) or None, []


def _website(document: bytes, _: BucketSetup) -> Parsed:
    given = schema.read(website.WebsiteConfiguration, "WebsiteConfiguration", document)
    website.check(given)
    return given, []


def _policy(document: bytes, setup: BucketSetup) -> Parsed:
    translated = policies.translate(document, setup.name, is_minio=setup.is_minio)
    return translated, list(translated.omitted)


def _setting(
    name: str, title: Message, action: str, parse: Callable[[bytes, BucketSetup], Parsed]
) -> dict[str, Setting]:
    return {name: Setting(title, action, *STORED[name], parse)}


# In the order in which they are written.
SETTINGS: Final[Mapping[str, Setting]] = {
    **_setting("versioning", Message("migration.the-versioning"), "s3:PutBucketVersioning", _versioning),
    **_setting("object-lock", Message("migration.the-lock"), "s3:PutBucketObjectLockConfiguration", _lock),
    **_setting("encryption", Message("migration.the-encryption"), "s3:PutEncryptionConfiguration", _encryption),
    **_setting(_BLOCK, Message("migration.the-access-block"), "s3:PutBucketPublicAccessBlock", _block),
    **_setting("policy", Message("migration.the-bucket-policy"), "s3:PutBucketPolicy", _policy),
    **_setting("quota", Message("migration.the-quota"), "admin:SetBucketQuota", _quota),
    **_setting(
        "lifecycle",
        Message("migration.the-lifecycle"),
        "s3:PutLifecycleConfiguration",
        lambda document, setup: rules.lifecycle_of(document, is_minio=setup.is_minio),
    ),
    **_setting("cors", Message("migration.the-cors"), "s3:PutBucketCORS", _cors),
    **_setting("tagging", Message("migration.the-tags"), "s3:PutBucketTagging", _tags),
    **_setting(
        "notification",
        Message("migration.the-events"),
        "s3:PutBucketNotification",
        lambda document, _: rules.events_of(document),
    ),
    **_setting("website", Message("migration.the-website"), "s3:PutBucketWebsite", _website),
}

# Settings that are never imported: an element that shows that a bucket has one, and the reason.
_OTHERS: Final[Mapping[str, tuple[bytes, Message]]] = {
    "replication": (b"<Rule>", Message("migration.replication")),
    "logging": (b"<TargetBucket>", Message("migration.logging")),
    "requestPayment": (b">Requester<", Message("migration.requester-pays")),
    "accelerate": (b">Enabled<", Message("migration.acceleration")),
    "ownershipControls": (b"<Rule>", Message("migration.ownership")),
}


def wanted_of(setup: BucketSetup, author: Author | None = None) -> Wanted:
    wanted = Wanted(setup, author)
    for name, why in setup.unreadable.items():
        wanted.omitted.append(
            (name, Message("migration.setting-unreadable", name=name, why=why.removesuffix(".") + "."))
        )
    for name, setting in SETTINGS.items():
        if name not in setup.unreadable:
            _parse(wanted, name, setting)
    for name, document in setup.documents.items():
        if name not in SETTINGS and (text := _why_left_out(name, document)):
            wanted.omitted.append((name, text))
    if wanted.values.get("notification"):
        wanted.values["notification"] = Rules(wanted.values["notification"], author)
    if wanted.values.get("policy"):
        _settle_policy(wanted, wanted.values["policy"])
    return wanted


def _parse(wanted: Wanted, name: str, setting: Setting) -> None:
    document, omitted = wanted.setup.documents.get(name, b""), list[Message]()
    try:
        if len(document) > limits.xml_lifecycle_bytes_max:
            raise S3Error("EntityTooLarge", Message("imports.document-too-large", most=limits.xml_lifecycle_bytes_max))
        wanted.values[name], omitted = setting.parse(document, wanted.setup) if document.strip() else (None, [])
    except S3Error as error:
        omitted = [Message("migration.setting-invalid", subject=setting.title, why=rules.reason_of(error))]
        if name not in ("versioning", "object-lock", "encryption", _BLOCK):  # these protect, so they count as unknown
            wanted.values[name] = None
    wanted.omitted += [(name, text) for text in omitted]


def _settle_policy(wanted: Wanted, translated: policies.Translated) -> None:
    """Only at MinIO is a public policy certain to have its effect.

    Elsewhere a public access block of the account, Requester Pays or the policy of a KMS key may limit it.
    """
    text = translated.text
    if not wanted.setup.is_minio and any(each.is_public for each in policies.statements_of(text)):
        wanted.omitted.append(("policy", Message("migration.public-policy-left-out")))
        text = translated.denials
    wanted.values["policy"] = None if text is None else BucketPolicy(text, is_strict=True)
    wanted.denials = translated.denials


def _why_left_out(name: str, document: bytes) -> Message | None:
    """None: the document says only what is the default here."""
    if name == "acl":
        return Message("migration.acl") if _grants(document) else None
    if name == "ownershipControls" and b"BucketOwnerEnforced" in document:
        return None  # no imported object or bucket has grants
    sign, why = _OTHERS.get(name, (b"", Message("migration.setting-unsupported", name=name)))
    return why if sign in document else None


def _grants(document: bytes) -> bool:
    """True when an ACL may grant something to anyone but its owner."""
    try:
        given = schema.read(acls.AccessControlPolicy, "AccessControlPolicy", document)
    except S3Error:
        return b"<URI>" in document or document.count(b"<Grant>") > 1
    grantees = [grant.grantee for grant in given.access_control_list.grants]
    return any(each.uri or each.email or each.id not in ("", given.owner.id) for each in grantees)
