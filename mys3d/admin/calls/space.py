"""Calls about usage, quotas, compression, the trash and reclaiming space.        Floor: admin (pure)."""

from typing import Annotated, Any

from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call

_Trashed = Annotated[str, Meta(min_length=1, description="The name of a bucket, or NAME@ID of a deleted one.")]
_After = Annotated[str, Meta(description="Continue: `after` of the previous response.")]


@call("usage-buckets", Right.READ)
class BucketUsage(Request[Any], frozen=True):
    """Show exactly what buckets hold, and their quotas, sorted by name, 1,000 per call."""

    bucket: Annotated[str, Meta(description="Only this bucket.")] = ""
    after: Annotated[str, Meta(description="Only those whose names sort after this one.")] = ""


@call("usage-users", Right.READ)
class UserUsage(Request[Any], frozen=True):
    """Show exactly what the buckets of each user hold together, and the user's quota."""

    user: Annotated[str, Meta(description="Only this user. Default: root, and all with a bucket or a quota.")] = ""


@call("quota-set", Right.CHANGE)
class SetQuota(Request[Any], frozen=True):
    """Replace both limits of a bucket or of a user."""

    bucket: Annotated[str, Meta(description="The bucket to limit.")] = ""
    user: Annotated[str, Meta(description="Instead of a bucket, the user whose buckets are limited together.")] = ""
    bytes_max: Annotated[int | None, Meta(description="The limit of bytes, at least 1. Default: no limit.")] = None
    objects_max: Annotated[int | None, Meta(description="The limit of objects, at least 1. Default: no limit.")] = None


@call("compression-set", Right.CHANGE)
class SetCompression(Request[Any], frozen=True):
    """Turn the compression of new objects in a bucket on or off."""

    bucket: Bucket
    enabled: Annotated[bool, Meta(description="Compress what is written from now on.")]


@call("reclaim", Right.CHANGE, reads=lambda request: request.only_show)
class Reclaim(Request[Any], frozen=True):
    """Begin to free the space of deleted objects on all nodes, and show how far that is."""

    all: Annotated[bool, Meta(description="Leave no byte of deleted objects in volumes, journals or registry.")] = False
    only_show: Annotated[bool, Meta(description="Begin nothing: show the last run that this node led.")] = False


@call("trash-set", Right.CHANGE)
class SetTrash(Request[Any], frozen=True):
    """Set how long a bucket keeps what is deleted or overwritten from now on."""

    bucket: Bucket
    days: Annotated[int, Meta(ge=0, le=limits.trash_days_max, description="The number of days. 0 turns the trash off.")]


@call("trash-list", Right.READ)
class ListTrash(Request[Any], frozen=True):
    """List the trash of a bucket by key, the newest version of each first."""

    bucket: _Trashed
    prefix: Prefix = ""
    after: _After = ""
    limit: Annotated[int, Meta(ge=1, le=limits.trash_listed_max, description="The maximum number of entries.")] = 1000


@call("trash-buckets", Right.READ)
class ListDeletedBuckets(Request[Any], frozen=True):
    """List the deleted buckets that can be restored: the 1,000 that were deleted last."""


@call("trash-empty", Right.CHANGE)
class EmptyTrash(Request[Any], frozen=True):
    """Permanently delete the trash of a bucket, a part with each call. A deleted bucket goes with it."""

    bucket: _Trashed
    until: Annotated[int, Meta(ge=0, description="What was deleted later stays: `listed_at` of trash-list.")]
    prefix: Prefix = ""
    after: _After = ""


@call("undo-object", Right.CHANGE, reads=lambda request: request.only_list)
class UndoObject(Request[Any], frozen=True):
    """Restore one object from the trash. What its key holds now goes into the trash."""

    bucket: Bucket
    key: Annotated[str, Meta(min_length=1, description="The key of the object.")]
    id: Annotated[int, Meta(ge=0, le=2**62, description="Which version, as trash-list shows it. 0: the newest.")] = 0
    only_list: Annotated[bool, Meta(description="Only say what would be restored.")] = False


@call("undo-objects", Right.CHANGE, reads=lambda request: request.only_list)
class UndoObjects(Request[Any], frozen=True):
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
class UndoBucket(Request[Any], frozen=True):
    """Restore a deleted bucket with its settings. Its objects stay in its trash until undo-objects."""

    bucket: _Trashed
    name: Annotated[str, Meta(description="Another name for it. Its policy is then left out.")] = ""
