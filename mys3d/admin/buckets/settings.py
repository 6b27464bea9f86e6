"""How each setting of a bucket is read from the registry, and the command that changes it."""

from collections.abc import Callable, Mapping
from typing import Any, Final, NamedTuple

from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId
from mys3d.model.usage import Quota
from mys3d.registry import commands, counters, queries
from mys3d.registry.documents import POLICY, Document
from mys3d.registry.encryption import ENCRYPTION
from mys3d.registry.events import NOTIFICATION
from mys3d.registry.import_steps import ItemChange
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.transaction import Reader
from mys3d.s3.website import WEBSITE


class Stored(NamedTuple):
    """One setting. Its value is None while a bucket does not have it."""

    current: Callable[[Reader, Bucket], Any]
    change: Callable[[BucketId, Any], ItemChange]


def _quota(reader: Reader, bucket: Bucket) -> Quota | None:
    counted = counters.counters(reader, bucket.id)
    return None if counted is None else counted.quota


def _document(kind: Document[Any]) -> Stored:
    return Stored(
        lambda reader, bucket: kind.of(reader, bucket.id),
        lambda bucket, value: kind.drop(bucket) if value is None else kind.put(bucket, value),
    )


# By their subresources.
STORED: Final[Mapping[str, Stored]] = {
    "versioning": Stored(lambda _, bucket: bucket.versioning or None, commands.SetVersioning),
    "object-lock": Stored(lambda _, bucket: bucket.lock, commands.LockBucket),
    "encryption": _document(ENCRYPTION),
    "publicAccessBlock": Stored(lambda _, bucket: bucket.public_access, commands.BlockPublicAccess),
    "policy": _document(POLICY),
    "quota": Stored(_quota, commands.LimitBucket),
    "lifecycle": _document(LIFECYCLE),
    "cors": Stored(
        lambda reader, bucket: queries.cors(reader, bucket.id) or None,
        lambda bucket, value: commands.SetCors(bucket, value or ()),
    ),
    "tagging": Stored(
        lambda _, bucket: bucket.configuration.tags or None,
        lambda bucket, value: commands.TagBucket(bucket, value or ()),
    ),
    "notification": _document(NOTIFICATION),
    "website": _document(WEBSITE),
}
