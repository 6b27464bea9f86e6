"""Decides which targets receive a change.        Floor: registry (pure). Called by: outbox, operations, duties, admin.

Law: the configuration and the targets count as they are when the change is applied. An event contains all that its
message needs, so it is still delivered after its object, its rule or its bucket is gone.
"""

from typing import Final

from mys3d import limits
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.changes import Notice, What
from mys3d.model.events import Rules
from mys3d.model.names import BucketId
from mys3d.model.objects import Version
from mys3d.model.targets import Kind, Target
from mys3d.registry import buckets, targets
from mys3d.registry.codec import RowDamaged
from mys3d.registry.documents import Document
from mys3d.registry.transaction import Reader

NOTIFICATION: Final = Document("notification", Rules, is_heeded=True)


def queue_of(target: Target) -> BucketId:
    """Events are queued by target: in the outbox its id takes the place of a bucket's. Both are log indexes."""
    return BucketId(target.id)


def receiver(reader: Reader, name: str, bucket: Bucket) -> Target | None:
    """The target of this name, if the bucket may send events to it."""
    found = targets.target(reader, name)
    return found if found is not None and found.kind is not Kind.S3 and found.admits(bucket.name) else None


def notices(reader: Reader, bucket_id: BucketId, key: str, what: What, version: Version) -> dict[BucketId, Notice]:
    """The events that a change causes, by their queues."""
    bucket = buckets.bucket_by_id(reader, bucket_id)
    assert bucket is not None, f"bucket {bucket_id} is there"
    found: dict[BucketId, Notice] = {}
    for rule in rules_of(reader, bucket_id).rules:
        if rule.selection.has(what, key) and (target := receiver(reader, rule.target, bucket)) is not None:
            found[queue_of(target)] = notice_of(bucket, version, rule.id, is_minio=rule.is_minio)
            if len(found) == limits.event_targets_max:
                break
    return found


def notice_of(bucket: Bucket, version: Version, rule: str, *, is_minio: bool) -> Notice:
    has_versions = bucket.versioning is not Versioning.NEVER
    content_type, metadata = (version.content.content_type, version.content.metadata) if is_minio else ("", ())
    return Notice(bucket.name, bucket.owner, has_versions, rule, is_minio, content_type, metadata)


def rules_of(reader: Reader, bucket: BucketId) -> Rules:
    try:
        found = NOTIFICATION.of(reader, bucket)
    except RowDamaged:  # PutDocument takes any bytes, and an entry that raises would stop every node
        buckets.document(reader, bucket, NOTIFICATION.kind)  # raises if the row itself is damaged
        return Rules(())
    return found or Rules(())
