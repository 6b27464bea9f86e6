"""What lifecycle rules do to versions and uploads.        Floor: registry (pure). Called by: duties, operations, admin.

Law: the leader only suggests. Each step is decided again here, from the rules, tags, locks and clock of this moment, so
a step that comes late or twice does nothing. The cursor moves in the command that does the work.
Source: S3 User Guide, "Expiring objects", "How S3 Lifecycle interacts with other bucket configurations".
"""

import enum
from functools import partial
from itertools import islice
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket
from mys3d.model.changes import What
from mys3d.model.cluster_time import time_for
from mys3d.model.lifecycle import Action, Lifecycle, Rule, Standing, precedence
from mys3d.model.names import NULL_VERSION, BucketId, Instant, ObjectKey, UploadId, VersionId
from mys3d.model.objects import Version
from mys3d.registry import (
    bodies,
    buckets,
    cluster,
    entries,
    faults,
    imports,
    keys,
    replica_status,
    snapshots,
    uploads,
    versions,
)
from mys3d.registry.documents import Document
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

MARK_BYTES: Final = 8


class Done(enum.StrEnum):
    """What a step did. The values are stored, and are labels of a metric."""

    EXPIRED = "expired"
    NONCURRENT = "noncurrent_removed"
    MARKER = "marker_removed"
    MOVED = "transitioned"
    ABORTED = "upload_aborted"


class Cursor(msgspec.Struct, frozen=True, array_like=True):
    """How far a round through a bucket is: it reads the versions below each prefix of the rules, then the uploads."""

    began_at: Instant
    mark: bytes  # a digest of the rules that it began with
    is_finished: bool = False
    in_uploads: bool = False
    prefix: str = ""
    key: str = ""  # the last one that was read; empty: none of this prefix
    index: int = 0  # its version or upload


class Progress(msgspec.Struct, frozen=True, array_like=True):
    """What the rules of a bucket have done so far."""

    cursor: Cursor | None = None  # None: no round has begun
    finished_at: Instant | None = None  # the end of the last whole round
    counts: dict[Done, int] = {}


LIFECYCLE: Final = Document("lifecycle", Lifecycle, is_heeded=True)
_PROGRESS: Final = Document("lifecycle-progress", Progress)


def progress(reader: Reader, bucket: BucketId) -> Progress:
    return _PROGRESS.of(reader, bucket) or Progress()


class Step(msgspec.Struct, frozen=True, array_like=True):
    """A version or upload for which a rule seemed due."""

    key: ObjectKey
    index: int  # of the entry that made it
    rule: int  # its position among the rules
    is_upload: bool = False


class RunLifecycle(msgspec.Struct, frozen=True, array_like=True, tag="lifecycle"):
    """Take those steps that are still due, and store the cursor. Refused: NO_SUCH_BUCKET."""

    bucket: BucketId
    steps: tuple[Step, ...]  # in the order of listings
    cursor: Cursor

    def fault(self) -> str:
        if len(self.steps) > limits.lifecycle_steps_max or len(self.cursor.mark) != MARK_BYTES:
            return f"{len(self.steps)} steps, and a mark of {len(self.cursor.mark)} bytes"
        numbers = [self.cursor.index, *(number for step in self.steps for number in (step.index, step.rule))]
        names = [*filter(None, (self.cursor.prefix, self.cursor.key)), *(step.key for step in self.steps)]
        return faults.keys(self.bucket, *names) or next(filter(None, map(faults.number, numbers)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        lifecycle = LIFECYCLE.of(tx, self.bucket)
        if lifecycle is None or imports.is_paused(tx, self.bucket):
            return Applied(at.index)
        judge, before = Judge(tx, bucket, lifecycle, at.trusted), progress(tx, self.bucket)
        room, counts = bodies.Room(len(self.steps), limits.version_rows_max), dict(before.counts)
        for step in reversed(self.steps[: judge.steps_max]):  # oldest first: the version above one gives its age
            done = _take(tx, at, judge, step, room)
            if done is not None:
                counts[done] = counts.get(done, 0) + 1
        finished_at = at.now if self.cursor.is_finished else before.finished_at
        return _PROGRESS.put(self.bucket, Progress(self.cursor, finished_at, counts)).apply(tx, at)


class Judge:
    """Says what is due in one bucket at one moment."""

    def __init__(self, reader: Reader, bucket: Bucket, lifecycle: Lifecycle, now: Instant) -> None:
        self.bucket: Final = bucket
        self.rules: Final = lifecycle.rules
        self._reader: Final = reader
        self._lifecycle: Final = lifecycle
        self._time_for: Final = partial(time_for, trusted=now, corrections=entries.clock(reader).corrections)
        self._day_ms: Final = cluster.settings(reader).day_ms
        kept = (action.kept_count or 0 for rule in self.rules for action in rule.noncurrent)
        self._newer_max: Final = 1 + max(kept, default=0)  # no rule counts further
        steps_max = limits.lifecycle_snapshot_steps_max if bucket.newest_snapshot else limits.lifecycle_steps_max
        reads_max = self._newer_max + snapshots.reads_of_removal(reader, bucket)
        self.steps_max: Final = min(steps_max, limits.removal_rows_max // reads_max)

    def standing(self, key: ObjectKey, version: Version) -> Standing:
        reader, bucket = self._reader, self.bucket.id
        visible = versions.live(reader, bucket, key)
        if visible is not None and visible.id == version.id:
            return Standing(version.modified_at)
        own, (start, stop) = keys.version(bucket, key, version.id), keys.versions_of(bucket, key)
        above = [row for _, row in islice(reader.scan(start, own, reverse=True), self._newer_max)]
        successor = versions.decode_version(above[0]) if above else visible
        if successor is None:
            return Standing(version.modified_at, is_alone=next(reader.scan(own + b"\x00", stop), None) is None)
        return below(successor, version, len(above) + (visible is not None))

    def action(self, rule: Rule, key: ObjectKey, version: Version, standing: Standing) -> Action | None:
        """What a rule does to a version now. None: nothing."""
        if not rule.matches(key, version):
            return None
        due = self._lifecycle.due(rule, version, standing, self._time_for(standing.since), self._day_ms)
        if not due or replica_status.is_pending(self._reader, self.bucket.id, key, version):
            return None
        # A locked version that is current only gets a marker on top: its bucket always keeps versions.
        lock = version.lock if standing.newer_count else None
        if lock is not None and lock.forbids(self._time_for(version.arrived_at)):
            due = [action for action in due if action.storage_class]
        return max(due, key=precedence, default=None)

    def aborts(self, rule: Rule, key: ObjectKey, begun_at: Instant) -> bool:
        due_at = rule.aborts_at(key, begun_at, self._day_ms)
        return due_at is not None and due_at <= self._time_for(begun_at)


def below(successor: Version, version: Version, newer_count: int) -> Standing:
    """A version is noncurrent since the next one came to its key."""
    return Standing(max(successor.arrived_at, version.arrived_at), newer_count)


def _take(tx: Transaction, at: Moment, judge: Judge, step: Step, room: bodies.Room) -> Done | None:
    """None: the step is not due any more."""
    if step.rule >= len(judge.rules):
        return None
    if step.is_upload:
        return _abort(tx, at, judge, step)
    bucket, key = judge.bucket.id, step.key
    version = versions.made_at(tx, bucket, key, VersionId(step.index))
    if version is None:
        return None
    standing = judge.standing(key, version)
    action = judge.action(judge.rules[step.rule], key, version, standing)
    if action is None:
        return None
    if action.storage_class:
        moved = replace(version, content=replace(version.content, storage_class=action.storage_class))
        versions.change(tx, at, bucket, key, version, moved, what=What.MOVE)
        return Done.MOVED
    if not standing.newer_count and not version.is_marker:
        versions.remove_visible(tx, at, bucket, key, judge.bucket.versioning, room, by_rule=True)
        return Done.EXPIRED
    versions.remove_version(tx, at, bucket, key, NULL_VERSION if version.is_null else version.id, room, by_rule=True)
    return Done.MARKER if version.is_marker else Done.NONCURRENT


def _abort(tx: Transaction, at: Moment, judge: Judge, step: Step) -> Done | None:
    place = judge.bucket.id, step.key, UploadId(step.index)
    found = uploads.upload(tx, *place)
    if found is None or not judge.aborts(judge.rules[step.rule], step.key, found.begun_at):
        return None
    uploads.AbortUpload(*place).apply(tx, at)
    return Done.ABORTED
