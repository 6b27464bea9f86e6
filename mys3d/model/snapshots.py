"""Snapshots of a bucket.        Floor: model (pure). Called by: registry, operations, admin.

Law: a snapshot has the current objects of its bucket at one log index, and never changes.
"""

import re
from collections.abc import Sequence
from typing import Final, NewType

import msgspec

from mys3d import limits
from mys3d.model.buckets import Bucket
from mys3d.model.names import RESERVED_SUFFIXES, BucketId, BucketName, Instant, parse_bucket_name

SnapshotId = NewType("SnapshotId", int)  # log index of the command that took it
_MONTHS: Final = re.compile(r"M(?![A-Za-z])")
_NAMED_MAX: Final = 3  # snapshots in one line of a report
_NAME: Final = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*")
BUCKET_PREFIX: Final = "sthree-"  # S3 reserves it, and no release has ever allowed it in the name of a bucket
_BY_IDS: Final = re.compile(r"([1-9][0-9]{0,17})-([1-9][0-9]{0,17})")


class Snapshot(msgspec.Struct, frozen=True, array_like=True):
    """The row of one snapshot."""

    format: int
    id: SnapshotId
    name: str
    created_at: Instant
    objects_count: int | None = None  # None: the bucket was still being counted
    bytes_count: int | None = None  # of these objects; None: not known, because the bucket had older versions
    schedule: str = ""  # the period whose schedule took it, and will delete it; empty: it stays until it is deleted
    locked_until: int = 0  # before this time of the registry's clock nothing deletes it; 0: it was never locked
    counted_at: int = 0  # the counted time at which it was taken; 0: the clock was believed
    pending_lock_ms: int = 0  # of a lock that was set while the time was unconfirmed, and moves when the time does


def fault_of_lock_unit(text: str) -> str:
    """Why the text of a lock is ambiguous; empty: it is not. Other durations read `1M` as one minute."""
    fault = f"M could mean months or minutes, so write the lock in days, such as 30d; found {text!r}"
    return fault if _MONTHS.search(text) else ""


def fault_of_lock(seconds: int) -> str:
    """Why a lock cannot be this long; empty: it can."""
    is_right = 0 <= 1000 * seconds <= limits.snapshot_lock_days_max * limits.day_ms
    return "" if is_right else f"a snapshot can be locked for at most {limits.snapshot_lock_days_max} days at a time"


def fault_of_name(name: str) -> str:
    """Why a snapshot cannot have this name; empty: it can."""
    if len(name) <= limits.snapshot_name_chars_max and _NAME.fullmatch(name):
        return ""
    most = limits.snapshot_name_chars_max
    return f"a snapshot name has 1 to {most} lower-case letters and digits, with single hyphens between them"


class Address(msgspec.Struct, frozen=True):
    """Which snapshot a bucket name refers to: by two names, or by two ids."""

    bucket: BucketName | BucketId
    snapshot: str | SnapshotId


def bucket_name_of(bucket: Bucket, snapshot: Snapshot) -> str:
    """The name under which S3 clients read a snapshot. It has their ids where clients would refuse the two names."""
    name = f"{BUCKET_PREFIX}{bucket.name}--{snapshot.name}"
    is_usable = len(name) <= limits.bucket_name_max and not name.endswith(RESERVED_SUFFIXES)
    return name if is_usable else f"{BUCKET_PREFIX}{bucket.id}-{snapshot.id}"


def address_of(name: str) -> Address | None:
    """The inverse of `bucket_name_of`. None: no snapshot can have this bucket name."""
    stem = name.removeprefix(BUCKET_PREFIX)
    if stem == name:
        return None
    if ids := _BY_IDS.fullmatch(stem):
        return Address(BucketId(int(ids[1])), SnapshotId(int(ids[2])))
    bucket, _, snapshot = stem.rpartition("--")  # only the name of the bucket can have two hyphens in a row
    try:
        return None if fault_of_name(snapshot) else Address(parse_bucket_name(bucket), snapshot)
    except ValueError:
        return None


def where_held(names: Sequence[str], is_only: bool) -> str:
    """The end of a line that reports a damaged version: which snapshots hold it. Empty: none does."""
    if not names:
        return ""
    listed = ", ".join(names) if len(names) <= _NAMED_MAX else f"{names[0]} to {names[-1]} ({len(names)} in all)"
    return f"  {'only' if is_only else 'also'} in {'snapshots' if len(names) > 1 else 'snapshot'} {listed}"
