"""How buckets encrypt new objects, and other keys for existing ones.        Floor: registry (pure).

Law: a locked version keeps its key. Under a key that is deleted afterwards it would be as good as removed.
Source: S3 API, PutBucketEncryption, UpdateObjectEncryption.
"""

from typing import Final

import msgspec

from mys3d.config.cluster_settings import AutoEncryption
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.model.objects import Sealing, Version
from mys3d.registry import buckets, cluster, faults, versions
from mys3d.registry.documents import Document
from mys3d.registry.outcomes import Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

ENCRYPTION: Final = Document("encryption", DefaultEncryption, is_heeded=True)
_NONE: Final = DefaultEncryption()


def default_of(reader: Reader, bucket: Bucket) -> DefaultEncryption:
    """The rule of a bucket, completed by the settings of the cluster."""
    rule = (ENCRYPTION.of(reader, bucket.id) or _NONE) if ENCRYPTION.kind in bucket.heeded else _NONE
    settings = cluster.settings(reader)
    if settings.default_kms_key and rule.key_id is None:
        rule = msgspec.structs.replace(rule, key_id=settings.default_kms_key)
    if settings.auto_encryption is AutoEncryption.ON and rule.method is None:
        rule = msgspec.structs.replace(rule, method=Method.NAMED if rule.key_id else Method.CLUSTER)
    return rule


def refusal_of_new(reader: Reader, bucket: BucketId, sealing: Sealing | None) -> Rejected | None:
    """NO_SUCH_BUCKET, or NOT_ENCRYPTED for a write whose node did not know the rule yet: it is sent again."""
    heeded = buckets.heeded_by(reader, bucket)
    if heeded is None:
        return Rejected(Reason.NO_SUCH_BUCKET)
    if ENCRYPTION.kind in heeded and sealing is None and (ENCRYPTION.of(reader, bucket) or _NONE).method is not None:
        return Rejected(Reason.NOT_ENCRYPTED, "the bucket has just begun to encrypt its objects")
    if sealing is None and cluster.settings(reader).auto_encryption is AutoEncryption.ON:
        return Rejected(Reason.NOT_ENCRYPTED, "the cluster has just begun to encrypt all objects")
    return None


def mismatch(reader: Reader, bucket: Bucket, version: Version) -> str:
    """Why the rule of a bucket no longer accepts a former version as it is stored. Empty: it does."""
    rule = default_of(reader, bucket)
    if version.sealing is None:
        if cluster.settings(reader).auto_encryption is AutoEncryption.ON:
            return "it is not encrypted, and the cluster now has auto_encryption=on"
        return "" if rule.method is None else "it is not encrypted, and the bucket now encrypts all objects"
    is_blocked = version.sealing.method == Method.CUSTOMER and Method.CUSTOMER in (rule.blocked or ())
    return "it is encrypted with SSE-C, which the bucket now blocks" if is_blocked else ""


class RewrapVersion(msgspec.Struct, frozen=True, array_like=True, tag="rewrap"):
    """Store the data key of a version as another key wraps it. It stays the same version.

    Refused: NO_SUCH_BUCKET, NO_SUCH_VERSION, LOCKED, INVALID_COMMAND.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it
    sealing: Sealing

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not buckets.has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        found = versions.made_at(tx, self.bucket, self.key, self.version)
        if found is None:
            return Rejected(Reason.NO_SUCH_VERSION, self.key)
        if found.sealing is None or found.sealing.length != self.sealing.length:
            return Rejected(Reason.INVALID_COMMAND, "the version is not encrypted, or has another length")
        if at.is_locked(found):
            return Rejected(Reason.LOCKED, "it is locked")
        after = msgspec.structs.replace(found, sealing=self.sealing)
        return versions.change(tx, at, self.bucket, self.key, found, after, what=None)
