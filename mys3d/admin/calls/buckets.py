"""Calls about buckets and what they hold.        Floor: admin (pure)."""

from typing import Annotated, Any

from msgspec import Meta

from mys3d.admin.calls.table import Bucket, Prefix, Request, Right, call


@call("xray", Right.READ)
class Xray(Request[Any], frozen=True):
    """Read the copies and shards of an object on all nodes now, and say which are good."""

    bucket: Bucket
    key: Annotated[str, Meta(min_length=1, description="The key of the object.")]
    version: Annotated[str, Meta(description="Its version id. Default: the newest.")] = ""
    start: Annotated[int, Meta(ge=0, description="Begin at this byte: `next_start` of the previous response.")] = 0


@call("bucket-list", Right.READ)
class ListBuckets(Request[Any], frozen=True):
    """List buckets with their owners, and what they hold, sorted by name, 1,000 per call."""

    after: Annotated[str, Meta(description="Only those whose names sort after this one.")] = ""


@call("bucket-trend", Right.READ)
class BucketTrend(Request[Any], frozen=True):
    """Show the size of a bucket over time, since the start of the node that is called."""

    bucket: Bucket


@call("bucket-create", Right.CHANGE)
class CreateBucket(Request[Any], frozen=True):
    """Create a bucket."""

    bucket: Bucket
    owner: Annotated[str, Meta(description="The user who owns the bucket. Default: root.")] = ""


@call("bucket-count", Right.READ)
class CountContents(Request[Any], frozen=True):
    """Count what a bucket holds, all of it or a part with each call."""

    bucket: Bucket
    prefix: Prefix = ""
    after: Annotated[str, Meta(description="Continue counting: `after` of the previous response.")] = ""


@call("bucket-empty", Right.CHANGE)
class EmptyBucket(Request[Any], frozen=True):
    """Delete what was counted in a bucket, a part of it with each call. What came later stays."""

    bucket: Bucket
    confirm: Annotated[
        str, Meta(min_length=1, description="`confirm` of the previous response to bucket-count or to this.")
    ]
    prefix: Prefix = ""
    with_bucket: Annotated[bool, Meta(description="Delete the bucket as well, once it is empty.")] = False
