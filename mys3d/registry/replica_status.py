"""Whether the targets of a bucket have a version, and what is known or allowed at each of them.

Invariant: once a target is found to have lost its copies, no version counts as replicated to it.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.replication import Status
from mys3d.model.targets import Target
from mys3d.registry.documents import Document
from mys3d.registry.replication import REPLICATION, Copy, Link, State, copy_of, is_behind, plan
from mys3d.registry.transaction import Reader

LEVEL: Final = 5  # from this level on, a bucket may have the two documents below


class Sample(msgspec.Struct, frozen=True, array_like=True):
    """A version whose copy shows that a target is still the one that received it."""

    key: ObjectKey
    version: VersionId


class Loss(msgspec.Struct, frozen=True, array_like=True):
    """A target had none of the copies that were looked for."""

    link: int  # a resync begins another one, to which this does not apply
    missing: tuple[Sample, ...]
    is_mixed: bool  # copies may have gone to the replacement, so the return of the former store does not end it


class Consent(msgspec.Struct, frozen=True, array_like=True):
    """What an operator has allowed. It does not pass to another target of the same name."""

    target: int  # its id
    overwrites: int = 0  # the offset of the history that may replace newer replicas; 0: none may
    accepts_missing: bool = False  # the target removes copies by itself, so their absence says nothing


LOSS: Final = Document("replica-loss", Loss)  # both by the name of the target
CONSENT: Final = Document("replica-consent", Consent)


def loss_of(reader: Reader, bucket: BucketId, link: Link) -> Loss | None:
    loss = LOSS.of(reader, bucket, link.target)
    return loss if loss is not None and loss.link == link.id else None


def consent_of(reader: Reader, bucket: BucketId, target: Target) -> Consent:
    consent = CONSENT.of(reader, bucket, target.name)
    return consent if consent is not None and consent.target == target.id else Consent(target.id)


def status(reader: Reader, bucket: Bucket, key: ObjectKey, version: Version) -> Status | None:
    """Over all targets. None: no rule covers the version."""
    if version.is_replica:
        return Status.REPLICA
    if REPLICATION.kind not in bucket.heeded:
        return None
    copies = list(_copies_of(reader, bucket.id, key, version))
    for link, copy in copies:
        if copy is not None and (copy.has_failed or copy.remote.state is State.SKIPPED):
            return Status.FAILED
        if _is_lost(reader, bucket.id, link, copy):
            return Status.FAILED
    if any(copy is None or is_behind(copy, version) for _, copy in copies):
        return Status.PENDING
    return Status.COMPLETED if copies else None


def is_pending(reader: Reader, bucket: BucketId, key: ObjectKey, version: Version) -> bool:
    """True while a version or marker, or a change of it, has yet to reach some target. Lifecycle rules leave it."""
    if version.is_replica:
        return False
    return any(
        copy is None or is_behind(copy, version) or _is_lost(reader, bucket, link, copy)
        for link, copy in _copies_of(reader, bucket, key, version)
    )


def _copies_of(
    reader: Reader, bucket: BucketId, key: ObjectKey, version: Version
) -> Iterator[tuple[Link, Copy | None]]:
    """One for each link that covers a version. None: it is not planned yet."""
    found = plan(reader, bucket)
    if found is None or (rules := REPLICATION.of(reader, bucket)) is None:
        return
    for link in found.links:
        copy = copy_of(reader, link.id, key, version.id) if link.target else None
        if copy is not None or rules.rule_for(link.target, key, version, link.since) is not None:
            yield link, copy


def _is_lost(reader: Reader, bucket: BucketId, link: Link, copy: Copy | None) -> bool:
    return copy is not None and copy.remote.state is State.PRESENT and loss_of(reader, bucket, link) is not None
