"""Buckets: configuration, versioning, and who may use them.        Floor: model (pure).

Called by: registry, policy, operations.

Law: a bucket that has kept versions once never forgets that: it can only stop making new ones.
Source: S3 User Guide, "Retaining multiple versions of objects with S3 Versioning".
"""

import enum
import re
from typing import Final

import msgspec

from mys3d.model.acl import Acl, Grants, Ownership, PublicAccessBlock, is_public, private_to
from mys3d.model.locks import LockRules
from mys3d.model.names import BucketId, BucketName, Instant, UserId

PAYMENT: Final = "payment"  # the document of a bucket whose requesters pay
ABAC: Final = "abac"  # the document of a bucket whose tags policies can ask for (attribute-based access control)
_SLASHES: Final = re.compile("//+")


class BucketConfiguration(msgspec.Struct, frozen=True, array_like=True):
    """CreateBucketConfiguration as the client sent it; its tags may be replaced. Source: S3 API, CreateBucket."""

    location_constraint: str = ""  # empty: the default region us-east-1
    location_name: str = ""
    location_type: str = ""
    data_redundancy: str = ""
    bucket_type: str = ""
    tags: tuple[tuple[str, str], ...] = ()  # by key


class Versioning(enum.StrEnum):
    """What becomes of a version when another one takes its place. The values are those of S3's XML."""

    NEVER = ""  # it is gone: the only version of a key is its null version
    ENABLED = "Enabled"  # it is kept
    SUSPENDED = "Suspended"  # the null version is gone, every other one is kept


class Bucket(msgspec.Struct, frozen=True, array_like=True):
    """The row of one bucket."""

    format: int
    id: BucketId
    name: BucketName
    owner: UserId
    created_at: Instant
    configuration: BucketConfiguration
    versioning: Versioning = Versioning.NEVER
    grants: Grants | None = None  # None: full control to the owner, and nothing else
    ownership: Ownership = Ownership.UNSET
    public_access: PublicAccessBlock | None = None  # None: nothing is blocked
    lock: LockRules | None = None  # None: objects in it cannot be locked
    heeded: tuple[str, ...] = ()  # the kinds of its documents that requests have to know of, sorted
    trash_days: int = 0  # for which it keeps what is deleted or overwritten; 0: it has no trash
    newest_snapshot: int = 0  # its id; 0: it has no snapshots
    highest_snapshot: int = 0  # the highest id that saved rows may have, also of a deleted snapshot; 0: there are none
    compresses: bool = False  # new objects and parts, unless they are encrypted
    has_alarm: bool = False  # its deletes and overwrites are counted, for the alarm for mass changes
    drops_leading_slash: bool = False  # as in MinIO, "/a" names the key "a", and no stored key begins with a slash

    @property
    def charges_requesters(self) -> bool:
        """True when only those may use it who say that they would pay (Requester Pays)."""
        return PAYMENT in self.heeded

    @property
    def has_abac(self) -> bool:
        """True when conditions of policies see its tags, so that changing them can change who has access."""
        return ABAC in self.heeded

    @property
    def acl(self) -> Acl:
        """The list of the bucket itself."""
        if self.grants is None or self.ownership is Ownership.BUCKET_OWNER_ENFORCED:
            return Acl(self.owner, private_to(self.owner))
        return Acl(self.owner, self.grants)

    @property
    def ignores_public_grants(self) -> bool:
        """True when what a list grants to the public does not count."""
        return self.public_access is not None and self.public_access.ignore_acls

    def stored_key(self, key: str) -> str:
        """Return the key that a client's `key` stands for. It is never empty: a key of slashes alone names nothing.

        MinIO also merges the repeated slashes inside a key that begins with one, so its "/a//b" is stored as "a/b".
        """
        if not self.drops_leading_slash or not key.startswith("/"):
            return key
        return _SLASHES.sub("/", key)[1:] or key

    def blocks(self, grants: Grants) -> bool:
        """True when these grants are public and no new list may be."""
        return self.public_access is not None and self.public_access.block_acls and is_public(grants)

    def acl_of(self, kept: Acl | None) -> Acl:
        """The list that counts for an object which keeps this one."""
        if kept is None or self.ownership is Ownership.BUCKET_OWNER_ENFORCED:
            return Acl(self.owner, private_to(self.owner))
        return kept
