"""Calls about usage, quotas, compression, the trash and reclaiming space."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call
from mys3d.messages import Message
from mys3d.model.reclaim import ReclaimProgress

_Trashed = Annotated[str, Meta(min_length=1, description="The name of a bucket, or NAME@ID of a deleted one.")]
_After = Annotated[str, Meta(description="Continue: `after` of the previous response.")]


class Used(msgspec.Struct, frozen=True):
    """A bucket, or all buckets of a user. The totals are what its quota counts."""

    name: str
    objects_count: int
    versions_count: int  # those of the objects included
    markers_count: int
    bytes_count: int  # of all versions
    uploads_count: int
    uploads_bytes: int
    trash_count: int
    trash_bytes: int
    total_count: int
    total_bytes: int
    objects_max: int | None  # None: no limit
    bytes_max: int | None
    is_counted: bool  # False: a bucket of an earlier release is still being counted, and the figures may be too low
    owner: str = ""  # of a bucket
    trash_days: int = 0  # of a bucket
    saved_bytes: int = 0  # by which compression has made the versions in `bytes_count` smaller
    compression: bool = False  # of a bucket: it is turned on
    snapshot_count: int = 0  # versions that only snapshots still hold; in the totals
    snapshot_bytes: int = 0
    drops_leading_slash: bool = False  # of a bucket


class Trashed(msgspec.Struct, frozen=True):
    """A version in the trash."""

    key: str
    id: int
    size: int
    modified_at: int
    cause: str  # deleted, overwritten or expired
    deleted_at: int
    expires_at: int


class TrashPage(msgspec.Struct, frozen=True):
    """Some of the trash of a bucket, and the figures of all of it."""

    bucket: str  # NAME@ID of a deleted one
    is_deleted: bool
    trash_days: int
    trash_count: int
    trash_bytes: int
    listed_at: int  # by the registry's clock
    objects: list[Trashed]
    after: str  # empty: these were the last


class DeletedBucket(msgspec.Struct, frozen=True):
    """A bucket in the trash."""

    bucket: str  # NAME@ID
    owner: str
    trash_count: int
    trash_bytes: int
    deleted_at: int
    expires_at: int  # later if its objects are kept longer


class Purged(msgspec.Struct, frozen=True):
    removed_count: int  # by this call
    after: str  # empty: there is nothing more to do
    is_bucket_removed: bool = False


class Undone(msgspec.Struct, frozen=True):
    objects: list[Trashed]  # that this call restored
    refused: list[Message]  # one for each object that stays in the trash
    after: str = ""  # empty: there is nothing more to do


@call("usage-buckets", Right.READ)
class BucketUsage(Request[list[Used]], frozen=True):
    """Show exactly what buckets hold, and their quotas, sorted by name, 1,000 per call."""

    bucket: Annotated[str, Meta(description="Only this bucket.")] = ""
    after: Annotated[str, Meta(description="Only those whose names sort after this one.")] = ""


@call("usage-users", Right.READ)
class UserUsage(Request[list[Used]], frozen=True):
    """Show exactly what the buckets of each user hold together, and the user's quota."""

    user: Annotated[str, Meta(description="Only this user. Default: root, and all with a bucket or a quota.")] = ""


@call("quota-set", Right.CHANGE)
class SetQuota(Request[Used], frozen=True):
    """Replace both limits of a bucket or of a user."""

    bucket: Annotated[str, Meta(description="The bucket to limit.")] = ""
    user: Annotated[str, Meta(description="Instead of a bucket, the user whose buckets are limited together.")] = ""
    bytes_max: Annotated[int | None, Meta(description="The limit of bytes, at least 1. Default: no limit.")] = None
    objects_max: Annotated[int | None, Meta(description="The limit of objects, at least 1. Default: no limit.")] = None


@call("compression-set", Right.CHANGE)
class SetCompression(Request[Used], frozen=True):
    """Turn the compression of new objects in a bucket on or off."""

    bucket: Bucket
    enabled: Annotated[bool, Meta(description="Compress what is written from now on.")]


@call("leading-slash-set", Right.CHANGE)
class SetLeadingSlash(Request[Used], frozen=True):
    """Make a bucket ignore slashes at the start of a key, as MinIO does, or keep them."""

    bucket: Bucket
    drop: Annotated[bool, Meta(description="Refused while a key, rule or policy of the bucket has a leading slash.")]


@call("reclaim", Right.CHANGE, reads=lambda request: request.only_show)
class Reclaim(Request[ReclaimProgress], frozen=True):
    """Begin to free the space of deleted objects on all nodes, and show how far that is."""

    all: Annotated[bool, Meta(description="Leave no byte of deleted objects in volumes, journals or registry.")] = False
    only_show: Annotated[bool, Meta(description="Begin nothing: show the last run that this node led.")] = False


@call("trash-set", Right.CHANGE)
class SetTrash(Request[Used], frozen=True):
    """Set how long a bucket keeps what is deleted or overwritten from now on."""

    bucket: Bucket
    days: Annotated[int, Meta(ge=0, le=limits.trash_days_max, description="The number of days. 0 turns the trash off.")]


@call("trash-list", Right.READ)
class ListTrash(Request[TrashPage], frozen=True):
    """List the trash of a bucket by key, the newest version of each first."""

    bucket: _Trashed
    prefix: Prefix = ""
    after: _After = ""
    limit: Annotated[int, Meta(ge=1, le=limits.trash_listed_max, description="The maximum number of entries.")] = 1000


@call("trash-buckets", Right.READ)
class ListDeletedBuckets(Request[list[DeletedBucket]], frozen=True):
    """List the deleted buckets that can be restored: the 1,000 that were deleted last."""


@call("trash-empty", Right.CHANGE)
class EmptyTrash(Request[Purged], frozen=True):
    """Permanently delete the trash of a bucket, a part with each call. A deleted bucket goes with it."""

    bucket: _Trashed
    until: Annotated[int, Meta(ge=0, description="What was deleted later stays: `listed_at` of trash-list.")]
    prefix: Prefix = ""
    after: _After = ""


@call("undo-object", Right.CHANGE, reads=lambda request: request.only_list)
class UndoObject(Request[Undone], frozen=True):
    """Restore one object from the trash. What its key holds now goes into the trash."""

    bucket: Bucket
    key: Annotated[str, Meta(min_length=1, description="The key of the object.")]
    id: Annotated[int, Meta(ge=0, le=2**62, description="Which version, as trash-list shows it. 0: the newest.")] = 0
    only_list: Annotated[bool, Meta(description="Only say what would be restored.")] = False


@call("undo-objects", Right.CHANGE, reads=lambda request: request.only_list)
class UndoObjects(Request[Undone], frozen=True):
    """Restore the deleted objects of a bucket, a part with each call."""

    bucket: _Trashed
    prefix: Prefix = ""
    since: Annotated[
        int | None, Meta(description="Undo deletes and overwrites from this time on, in milliseconds since 1970.")
    ] = None
    after: _After = ""
    is_key: Annotated[bool, Meta(description="The prefix is a whole key.")] = False
    only_list: Annotated[bool, Meta(description="Only say what would be restored.")] = False


@call("undo-bucket", Right.CHANGE)
class UndoBucket(Request[Used], frozen=True):
    """Restore a deleted bucket with its settings. Its objects stay in its trash until undo-objects."""

    bucket: _Trashed
    name: Annotated[str, Meta(description="Another name for it. Its policy is then left out.")] = ""
