"""How a bucket differs between two of its snapshots, or between one and the present.

Invariant: `of_keys` and `scan` decide from the rows alone and by the same rule, so an index of changed keys only saves
time. An object is unchanged exactly where a restore would say so of its bytes, metadata and tags.
Source: docs/decisions/0125-diffs-use-an-index-in-memory.md.
"""

from bisect import bisect
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from mys3d import limits
from mys3d.model.names import BucketId, ObjectKey
from mys3d.model.objects import Version
from mys3d.model.snapshots import SnapshotId
from mys3d.registry import keys, versions
from mys3d.registry.snapshot_rows import Saved, SnapshotView, histories, row_in, version_id
from mys3d.registry.transaction import Reader


class Sides(NamedTuple):
    """What is compared. `first` may be the newer one."""

    bucket: BucketId
    first: SnapshotId
    second: SnapshotId | None  # None: the present
    prefix: str = ""


class Change(NamedTuple):
    key: ObjectKey
    before: Version | None  # None: it was added
    after: Version | None  # None: it was deleted


class Step(NamedTuple):
    """The result for a range of keys."""

    changes: list[Change]
    cursor: str | None  # the first key after the range; None: there is none
    since_snapshot: list[tuple[int, ObjectKey]]  # keys that may differ between this snapshot and the next one


def is_same_object(one: Version, other: Version) -> bool:
    """Bytes, metadata and tags."""
    return (one.body, one.length, one.etag, one.content) == (other.body, other.length, other.etag, other.content)


def of_keys(reader: Reader, sides: Sides, candidates: Iterable[ObjectKey]) -> list[Change]:
    """The changes among some keys."""
    first = SnapshotView(reader, sides.bucket, sides.first)
    second = reader if sides.second is None else SnapshotView(reader, sides.bucket, sides.second)
    rows = ((key, keys.live(sides.bucket, key)) for key in candidates)
    return [change for key, row in rows if (change := _change(key, first.get(row), second.get(row)))]


def scan(
    reader: Reader, sides: Sides, cursor: str, changes_max: int, ticks: Iterator[None], snapshot_ids: Sequence[int] = ()
) -> Step:
    """Compare a bounded number of rows from `cursor` on. It takes one of `ticks` for each key, where it can be paused.

    `snapshot_ids`: all that the bucket has, in order, if the caller wants to know between which of them keys changed.
    """
    start, stop = keys.names(sides.bucket, sides.prefix)
    start = min(stop, max(start, keys.name(sides.bucket, cursor)))
    changes: list[Change] = []
    since_snapshot: list[tuple[int, ObjectKey]] = []
    left, oldest = limits.diff_step_rows_max, min(sides.first, sides.second or sides.first, *snapshot_ids[:1])
    for name, saved, live in histories(reader, start, stop):
        if left <= 0 or len(changes) >= changes_max:
            return Step(changes, keys.key_of(name), since_snapshot)
        next(ticks)
        left -= 1 + len(saved)
        if not saved and live is not None and version_id(live) < oldest:  # most keys: all snapshots have this row
            continue
        key = ObjectKey(keys.key_of(name))
        after = live if sides.second is None else row_in(sides.second, saved, live)
        if change := _change(key, row_in(sides.first, saved, live), after):
            changes.append(change)
        if snapshot_ids:
            since_snapshot += ((snapshot, key) for snapshot in _changed_after(snapshot_ids, saved, live))
    return Step(changes, None, since_snapshot)


def _change(key: ObjectKey, before_row: bytes | None, after_row: bytes | None) -> Change | None:
    if before_row == after_row:
        return None
    before, after = (None if row is None else versions.decode_version(row) for row in (before_row, after_row))
    return None if before and after and is_same_object(before, after) else Change(key, before, after)


def _changed_after(snapshot_ids: Sequence[int], saved: Saved, live: bytes | None) -> list[int]:
    """Neighbouring snapshots read different rows only if one was saved between them, or a version was made."""
    moments = [moment for saved_for, row in saved for moment in (saved_for, version_id(row))]
    if live is not None:
        moments.append(version_id(live))
    return [snapshot_ids[place - 1] for place in sorted({bisect(snapshot_ids, each) for each in moments}) if place]
