"""The call that compares snapshots."""

from typing import Annotated, Literal

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.snapshots import SnapshotName
from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call


class ComparedObject(msgspec.Struct, frozen=True):
    """What a listing shows of an object."""

    size: int
    etag: str
    modified_at: int


class ObjectChange(msgspec.Struct, frozen=True):
    """One key that differs."""

    key: str
    change: Literal["added", "changed", "deleted"]
    before: ComparedObject | None  # None: it was added
    after: ComparedObject | None  # None: it was deleted


class DiffPage(msgspec.Struct, frozen=True):
    changes: list[ObjectChange]  # by key; there may be none although more follow
    after: str = ""  # empty: these were the last


@call("snapshot-diff", Right.READ)
class DiffSnapshots(Request[DiffPage], frozen=True):
    """List the objects that were added, changed or deleted since a snapshot, a part with each call."""

    bucket: Bucket
    name: SnapshotName
    to: Annotated[str, Meta(description="The snapshot to compare it with. Default: the bucket as it is now.")] = ""
    prefix: Prefix = ""
    limit: Annotated[int, Meta(ge=1, le=limits.diff_changes_max, description="At most this many changes.")] = (
        limits.diff_changes_max
    )
    after: Annotated[str, Meta(description="Continue: `after` of the previous response.")] = ""
