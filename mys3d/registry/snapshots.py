"""Snapshots of buckets: take one, delete one, and release what none reads any more.        Floor: registry (pure).

Called by: admin, operations, duties. Law: taking or deleting a snapshot touches no row of an object. After a deletion,
a sweep goes through the bucket's saved rows in bounded steps, and each step leaves all other snapshots as they were.
"""

from bisect import bisect, bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from datetime import UTC, datetime, timedelta
from itertools import groupby, islice
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.names import BucketId, BucketName, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.restores import Restore
from mys3d.model.snapshot_schedules import Period, ScheduleSettings, SnapshotSchedule, fault_of_manual_name
from mys3d.model.snapshots import Snapshot, SnapshotId, fault_of_name
from mys3d.model.usage import Held
from mys3d.registry import (
    bodies,
    buckets,
    counters,
    faults,
    keys,
    links,
    mass_changes,
    references,
    snapshot_rows,
    trash,
    versions,
)
from mys3d.registry.buckets import DeleteBucket
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.documents import Document
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class Sweep(msgspec.Struct, frozen=True, array_like=True):
    """A bucket has saved rows that no snapshot may read any more."""

    format: int
    cursor: bytes = b""  # the name of the last key that is done; empty: the pass has not begun
    deleted_count: int = 0  # snapshots for which this pass runs
    waiting_count: int = 0  # deleted since it began: they need another pass


SCHEDULE: Final = Document("snapshot-schedule", SnapshotSchedule)
_Saved = list[tuple[int, Version]]  # the rows of one key, oldest first, each with the snapshot for which it was saved

decode_snapshot: Final = decoder(Snapshot).decode
_restore: Final = decoder(Restore).decode
_sweep: Final = decoder(Sweep).decode
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_LAST_MS: Final = (datetime(9999, 1, 1, tzinfo=UTC) - _EPOCH) // timedelta(milliseconds=1)
_ROWS_OF_RELEASE: Final = 8  # that are touched to release a saved version, beside those of its blobs


def find(reader: Reader, bucket: BucketId, name: str) -> Snapshot | None:
    row = reader.get(keys.snapshot(bucket, name))
    return None if row is None else decode_snapshot(row)


def of_bucket(reader: Reader, bucket: BucketId) -> list[Snapshot]:
    """Oldest first; at most `limits.snapshots_max`."""
    rows = reader.scan(*keys.stretch(keys.snapshot(bucket, "")))
    return sorted((decode_snapshot(row) for _, row in rows), key=lambda snapshot: snapshot.id)


def room(reader: Reader, bucket: BucketId, settings: ScheduleSettings, locked_at: int | None = None) -> int:
    """How many more snapshots can be taken by hand, so that the bucket's schedule can always take its own.

    `locked_at`: after deleting all those taken by hand that are not locked at this time.
    """
    snapshots, slots = of_bucket(reader, bucket), settings.slots
    held = mass_changes.held(reader, bucket, snapshots)
    counts = Counter(
        each.schedule
        for each in snapshots
        if each not in held and (each.schedule or locked_at is None or each.locked_until > locked_at)
    )
    lacking = sum(max(0, slots.of(period) - counts[period]) for period in Period)
    reserved = lacking + limits.scheduled_snapshots_spare if slots.total else 0
    return limits.snapshots_max - counts.total() - reserved - (len(Period) if settings.alarm_percent else len(held))


def refusal_of_deletion(reader: Reader, bucket: BucketId, among: Sequence[Snapshot], now: int) -> Rejected | None:
    """SNAPSHOT_PROTECTED if one of these snapshots is locked or held."""
    name, last = buckets.bucket_name(reader, bucket), max(among, key=attrgetter("locked_until"), default=None)
    if last is not None and last.locked_until > now:
        until = f"{_EPOCH + timedelta(milliseconds=min(last.locked_until, _LAST_MS)):%Y-%m-%d %H:%M:%S}"
        return Rejected(Reason.SNAPSHOT_PROTECTED, f"the snapshot {last.name} of {name} is locked until {until} UTC")
    for held in mass_changes.held(reader, bucket, of_bucket(reader, bucket)):
        if held in among:
            why = f"the snapshot {held.name} of {name} is held after a mass change"
            return Rejected(Reason.SNAPSHOT_PROTECTED, why)
    return None


def refusal_of_bucket_deletion(reader: Reader, bucket: BucketId, now: int) -> Rejected | None:
    """Why a bucket cannot be deleted with its snapshots. Ask before emptying it, which could itself raise an alarm."""
    if in_use(reader, bucket):
        return refusal_during_restore(reader, bucket)
    snapshots, schedule = of_bucket(reader, bucket), SCHEDULE.of(reader, bucket)
    refusal = refusal_of_deletion(reader, bucket, snapshots, now)
    if refusal is None and snapshots and schedule is not None and schedule.protects:
        name = buckets.bucket_name(reader, bucket)
        return Rejected(Reason.SNAPSHOT_PROTECTED, f"the schedule of {name} has locks or an alarm: turn it off first")
    return refusal


def check_bucket_deletion(reader: Reader, bucket: BucketId, now: int) -> None:
    """Raises Rejected (STILL_NEEDED, SNAPSHOT_PROTECTED)."""
    if (refusal := refusal_of_bucket_deletion(reader, bucket, now)) is not None:
        raise refusal


def unschedule(tx: Transaction, bucket: BucketId, period: Period) -> None:
    """Keep the snapshots of a period until someone deletes them."""
    for snapshot in of_bucket(tx, bucket):
        if snapshot.schedule == period:
            tx.put(keys.snapshot(bucket, snapshot.name), encode(replace(snapshot, schedule="")))


def in_use(reader: Reader, bucket: BucketId) -> tuple[SnapshotId, ...]:
    """The snapshots that cannot be deleted now: the source of an unfinished restore, and the one for its undo."""
    row = reader.get(keys.restore(bucket))
    return () if row is None else attrgetter("snapshot", "id")(_restore(row))


def sweep_of(reader: Reader, bucket: BucketId) -> Sweep | None:
    row = reader.get(keys.sweep(bucket))
    return None if row is None else _sweep(row)


def sweeping(reader: Reader) -> Iterator[BucketId]:
    """The buckets with an unfinished sweep, also deleted ones."""
    return (BucketId(keys.body_id(key)) for key, _ in reader.scan(*keys.stretch(keys.SWEEPS)))


def has_unlinked(reader: Reader, bucket: BucketId) -> bool:
    """True when `LinkSavedRows` has work in a bucket."""
    has_snapshots = buckets.snapshot_ids(reader, bucket)[0] > 0
    return has_snapshots and links.cursor_of(reader, bucket) is not None and links.is_enabled(reader)


def unlinked(reader: Reader, limit: int) -> list[BucketId]:
    """Some buckets whose saved rows are not linked yet."""
    return list(islice((bucket for bucket, _ in buckets.names(reader) if has_unlinked(reader, bucket)), limit))


def reads_of_removal(reader: Reader, bucket: Bucket) -> int:
    """About how many saved rows the removal of an older version may read."""
    has_to_search = bucket.newest_snapshot and bucket.versioning is not Versioning.NEVER
    return len(of_bucket(reader, bucket.id)) if has_to_search else 0


def holders(
    reader: Reader, among: Sequence[Snapshot], bucket: BucketId, key: ObjectKey, version: VersionId
) -> list[str]:
    """The names of those snapshots in which a key has this version."""
    later = [snapshot for snapshot in among if snapshot.id > version]
    if not later:
        return []
    saved = list(snapshot_rows.saved_rows(reader, keys.name(bucket, key), version))
    ids, shown = [saved_for for saved_for, _ in saved], [*(row for _, row in saved), versions.live(reader, bucket, key)]
    return [each.name for each in later if (row := shown[bisect_left(ids, each.id)]) is not None and row.id == version]


def held_by_all(reader: Reader) -> tuple[int, int]:
    """How many objects, and bytes, only snapshots hold in the whole cluster."""
    count = size = 0
    for _, row in reader.scan(*keys.stretch(keys.COUNTERS)):
        held = counters.decode_counters(row).held
        count, size = count + held.snapshot_count, size + held.snapshot_bytes
    return count, size


class CreateSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="snap"):
    """Take a snapshot; its id is the log index. Refused: NO_SUCH_BUCKET, NAME_TAKEN, TOO_MANY."""

    bucket: BucketId
    name: str
    schedule: str = ""  # as in `Snapshot`

    def fault(self) -> str:
        of_schedule = fault_of_name(self.schedule) if self.schedule else fault_of_manual_name(self.name)
        return faults.number(self.bucket) or fault_of_name(self.name) or of_schedule

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if find(tx, bucket.id, self.name) is not None:
            return Rejected(Reason.NAME_TAKEN, f"{bucket.name} already has a snapshot named {self.name}")
        existing, schedule = of_bucket(tx, bucket.id), SCHEDULE.of(tx, bucket.id)
        if len(existing) >= limits.snapshots_max:
            return Rejected(Reason.TOO_MANY, f"{bucket.name} has {limits.snapshots_max} snapshots: delete one first")
        if schedule is not None and not self.schedule and room(tx, bucket.id, schedule.settings) <= 0:
            reserved = f"the schedule of {bucket.name} needs the rest of its {limits.snapshots_max} snapshots"
            return Rejected(Reason.TOO_MANY, f"{reserved}: delete one that was taken by hand, or lower the schedule")
        sweep = sweep_of(tx, bucket.id)
        if sweep is not None and sweep.deleted_count + sweep.waiting_count >= limits.snapshots_max:
            return Rejected(Reason.TOO_MANY, f"deleted snapshots of {bucket.name} are still being removed: try later")
        counters.ensure(tx, bucket)
        held, snapshot = counters.held(tx, bucket.id), SnapshotId(at.index)
        count = None if held is None else held.objects_count
        size = held.bytes_count if held is not None and held.versions_count == count else None
        counted_at = at.counted if at.is_unconfirmed else 0
        record = Snapshot(FORMAT, snapshot, self.name, at.now, count, size, self.schedule, counted_at=counted_at)
        tx.put(keys.snapshot(bucket.id, self.name), encode(record))
        if not bucket.highest_snapshot and links.is_enabled(tx):  # it has no saved rows of an earlier release
            links.put_cursor(tx, bucket.id, None)
        buckets.put_bucket(tx, replace(bucket, newest_snapshot=snapshot, highest_snapshot=snapshot))
        return Applied(at.index)


class DeleteSnapshot(msgspec.Struct, frozen=True, array_like=True, tag="rmsnap"):
    """Refused: NO_SUCH_SNAPSHOT, also if another snapshot has this name by now; STILL_NEEDED by a restore;
    SNAPSHOT_PROTECTED."""

    bucket: BucketId
    name: str
    snapshot: SnapshotId

    def fault(self) -> str:
        return faults.number(self.bucket) or fault_of_name(self.name) or faults.number(self.snapshot)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        snapshot = find(tx, self.bucket, self.name)
        if snapshot is None or snapshot.id != self.snapshot:
            return Rejected(Reason.NO_SUCH_SNAPSHOT, self.name)
        if snapshot.id in in_use(tx, self.bucket):
            return refusal_during_restore(tx, self.bucket)
        if (refusal := refusal_of_deletion(tx, self.bucket, [snapshot], at.trusted)) is not None:
            return refusal
        delete(tx, self.bucket, [snapshot])
        return Applied(at.index)


class DeleteBucketWithSnapshots(msgspec.Struct, frozen=True, array_like=True, tag="rbsnap"):
    """As DeleteBucket, for a caller who may delete snapshots. If it is refused, they all stay."""

    bucket: BucketId
    name: BucketName

    def fault(self) -> str:
        return faults.number(self.bucket) or faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if (refusal := refusal_of_bucket_deletion(tx, self.bucket, at.trusted)) is not None:
            return refusal
        if snapshots := of_bucket(tx, self.bucket):
            delete(tx, self.bucket, snapshots)
        return DeleteBucket(self.bucket, self.name).apply(tx, at)


def refusal_during_restore(reader: Reader, bucket: BucketId) -> Rejected:
    name = buckets.bucket_name(reader, bucket)
    advice = f"wait for it, or cancel it with `mys3d snapshot restore-cancel {name}`"
    return Rejected(Reason.STILL_NEEDED, f"{name} has an unfinished restore: {advice}")


def delete(tx: Transaction, bucket_id: BucketId, snapshots: Sequence[Snapshot]) -> None:
    for snapshot in snapshots:
        tx.delete(keys.snapshot(bucket_id, snapshot.name))
    bucket, left = buckets.bucket_by_id(tx, bucket_id), of_bucket(tx, bucket_id)
    assert bucket is not None, "the bucket of a snapshot exists"
    buckets.put_bucket(tx, replace(bucket, newest_snapshot=left[-1].id if left else 0))
    sweep = sweep_of(tx, bucket_id) or Sweep(FORMAT)
    if sweep.cursor:
        sweep = replace(sweep, waiting_count=sweep.waiting_count + len(snapshots))
    else:
        sweep = replace(sweep, deleted_count=sweep.deleted_count + len(snapshots))
    tx.put(keys.sweep(bucket_id), encode(sweep))


class SweepSnapshots(msgspec.Struct, frozen=True, array_like=True, tag="sweepsnap"):
    """Do the next step of a bucket's sweep, if it has one."""

    bucket: BucketId

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        sweep = sweep_of(tx, self.bucket)
        if sweep is None:
            return Applied(at.index)
        ids = [snapshot.id for snapshot in of_bucket(tx, self.bucket)]
        at.effects.swept.append((self.bucket, ids))
        cursor, left = sweep.cursor, limits.sweep_rows_max
        for name, rows in _saved_keys(tx, self.bucket, cursor):
            left = _sweep_key(tx, at, self.bucket, name, rows, ids, left)
            if left <= 0:  # the next step reads this key again: it may not be done
                tx.put(keys.sweep(self.bucket), encode(replace(sweep, cursor=cursor)))
                return Applied(at.index)
            cursor = name
        if not ids and not sweep.waiting_count and not links.forget(tx, self.bucket, limits.sweep_rows_max):
            tx.put(keys.sweep(self.bucket), encode(replace(sweep, cursor=cursor)))
            return Applied(at.index)
        tx.delete(keys.sweep(self.bucket))
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if sweep.waiting_count:
            tx.put(keys.sweep(self.bucket), encode(Sweep(FORMAT, deleted_count=sweep.waiting_count)))
        elif bucket is not None and not ids:
            buckets.put_bucket(tx, replace(bucket, highest_snapshot=0))
        return Applied(at.index)


class LinkSavedRows(msgspec.Struct, frozen=True, array_like=True, tag="linksaved"):
    """Link the next saved rows that an earlier release wrote with the versions of their key that have the same body.

    Refused: NO_SUCH_BUCKET.
    """

    bucket: BucketId

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not buckets.has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        cursor, left = links.cursor_of(tx, self.bucket), limits.sweep_rows_max
        if cursor is None or not has_unlinked(tx, self.bucket):
            return Applied(at.index)
        for name, rows in _saved_keys(tx, self.bucket, cursor):
            left, is_done = _link_key(tx, self.bucket, ObjectKey(keys.key_of(name)), rows, left)
            cursor = name if is_done else cursor
            if left <= 0:
                links.put_cursor(tx, self.bucket, cursor)
                return Applied(at.index)
        links.put_cursor(tx, self.bucket, None)
        return Applied(at.index)


class GiveUpSaved(msgspec.Struct, frozen=True, array_like=True, tag="give-up-saved"):
    """Take a version whose bytes are lost out of all snapshots: in them its key then holds nothing.

    Refused: STILL_NEEDED (its key or the trash has it), NO_SUCH_VERSION.
    """

    bucket: BucketId
    key: ObjectKey
    version: VersionId  # the entry that made it

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if links.is_in_bucket(tx, self.bucket, self.key, self.version):
            return Rejected(Reason.STILL_NEEDED, self.key)
        name = keys.name(self.bucket, self.key)
        saved = snapshot_rows.saved_rows(tx, name, self.version)
        lost = [(saved_for, row) for saved_for, row in saved if row.id == self.version and not row.is_marker]
        if not lost:
            return Rejected(Reason.NO_SUCH_VERSION, self.key)
        for saved_for, version in lost:
            tx.put(keys.saved(name, saved_for), encode(snapshot_rows.nothing(saved_for)))
            _release(tx, at, version)
        snapshot_rows.uncount(tx, self.bucket, lost[0][1])
        return Applied(at.index)


def _saved_keys(reader: Reader, bucket: BucketId, after: bytes = b"") -> Iterator[tuple[bytes, _Saved]]:
    """The names of the keys after `after` that have saved rows, each with these rows."""
    start, stop = keys.stretch(keys.SAVED + keys.number(bucket))
    rows = reader.scan(keys.after(keys.SAVED + after) if after else start, stop)
    for name, own in groupby(rows, lambda row: row[0][1:-8]):
        yield name, [(int.from_bytes(key[-8:], "big"), versions.decode_version(row)) for key, row in own]


def _release(tx: Transaction, at: Moment, version: Version) -> int:
    """Take back what a saved row counts. Returns about how many rows that touches."""
    blobs = references.blobs_of(version.body)
    bodies.disown(tx, at, version.body)
    references.change(tx, removed=blobs)
    return len(blobs) + _ROWS_OF_RELEASE


def _sweep_key(
    tx: Transaction, at: Moment, bucket: BucketId, name: bytes, rows: _Saved, ids: Sequence[int], left: int
) -> int:
    """Remove the saved rows of a key that no snapshot in `ids` needs. Returns how many rows may still be touched."""
    key = ObjectKey(keys.key_of(name))
    following = versions.live(tx, bucket, key)  # what snapshots would read without the row that is looked at
    left -= len(rows) + 1
    for index in reversed(range(len(rows))):
        (saved_for, version), earlier = rows[index], rows[index - 1][0] if index else 0
        place = bisect(ids, saved_for)
        newest_reader = ids[place - 1] if place and ids[place - 1] > earlier else 0
        hides_following = following is not None and following.id < newest_reader
        if version.id < newest_reader or (hides_following and version.is_marker):
            following = version
            continue
        if left <= 0:
            break
        rows[index] = saved_for, snapshot_rows.nothing(saved_for)
        tx.delete(keys.saved(name, saved_for))
        if hides_following:
            following = rows[index][1]
            tx.put(keys.saved(name, saved_for), encode(following))
        if not version.is_marker:
            left -= _release(tx, at, version)
            is_saved = any(other.id == version.id and not other.is_marker for _, other in rows)
            if not is_saved and not links.is_in_bucket(tx, bucket, key, version.id):
                snapshot_rows.uncount(tx, bucket, version)
    return left


def _link_key(tx: Transaction, bucket: BucketId, key: ObjectKey, rows: _Saved, left: int) -> tuple[int, bool]:
    """Link the saved and current versions of a key by body. Returns the rows left to touch, and whether it is done."""
    live = versions.live(tx, bucket, key)
    distinct = {each.id: each for each in (*(row for _, row in rows), live) if each is not None and not each.is_marker}
    by_body: dict[object, list[Version]] = {}
    for version in distinct.values():
        by_body.setdefault((version.body, version.length), []).append(version)
    for same in (each for each in by_body.values() if len(each) > 1):
        groups = [links.group_of(tx, bucket, version.id) for version in same]
        group = next((each for each in groups if each is not None), same[0].id)
        for version in (version for version, own in zip(same, groups, strict=True) if own is None):
            if left <= 0:
                return left, False
            links.join(tx, bucket, key, version, group)
            left -= links.ROWS_OF_LINK
    return left - 2 * len(rows) - 1, True


def recount(reader: Reader, bucket: BucketId) -> Held:
    """The versions that only snapshots hold, from their rows. For checks: it reads them all."""
    held = Held()
    for name, rows in _saved_keys(reader, bucket):
        saved = {version.id: version for _, version in rows if not version.is_marker}
        for version in saved.values():
            if not links.is_in_bucket(reader, bucket, ObjectKey(keys.key_of(name)), version.id):
                held.add(snapshot_rows.held_of(version))
    held.add(links.uncharged(reader, bucket), -1)
    return held


def check_links(reader: Reader) -> Iterator[str]:
    """The groups of a bucket count the linked versions that it has, and every link has its version."""
    for owner, rows in groupby(reader.scan(*keys.stretch(keys.LINKS)), lambda row: keys.body_id(row[0])):
        bucket = BucketId(owner)
        links_count = sum(key.startswith(keys.links(bucket)) for key, _ in rows)
        counted, found = Counter[bool](), Counter[bool]()  # by whether the bucket or its trash has the version
        for group in links.groups(reader, bucket):
            counted.update({True: group.in_bucket_count, False: group.saved_count})
        for version, is_there in versions_with_bodies(reader, bucket):
            found[is_there] += links.group_of(reader, bucket, version) is not None
        if counted != found or found.total() != links_count:
            yield f"bucket {bucket}: {links_count} links, {found.total()} linked versions, {counted.total()} in groups"
        yield from links.check_successors(reader, bucket)


def versions_with_bodies(reader: Reader, bucket: BucketId) -> Iterator[tuple[VersionId, bool]]:
    """Each once, and whether the bucket or its trash has it."""
    for table in (keys.LIVE, keys.VERSIONS):
        for _, row in reader.scan(*keys.stretch(table + keys.number(bucket))):
            if not (version := versions.decode_version(row)).is_marker:
                yield version.id, True
    yield from ((entry.item.version, True) for entry in trash.entries(reader, trash.Scope(bucket)))
    for name, rows in _saved_keys(reader, bucket):
        for saved in sorted({version.id for _, version in rows if not version.is_marker}):
            if not links.is_in_bucket(reader, bucket, ObjectKey(keys.key_of(name)), saved):
                yield saved, False


def check_snapshots(reader: Reader) -> Iterator[str]:
    """A bucket knows its newest snapshot, and saved rows belong to a bucket with snapshots or with a sweep."""
    newest: dict[BucketId, int] = {}
    for key, row in reader.scan(*keys.stretch(keys.SNAPSHOTS)):
        bucket = BucketId(keys.body_id(key))
        newest[bucket] = max(newest.get(bucket, 0), decode_snapshot(row).id)
    known = {bucket: ids[0] for bucket, _ in buckets.names(reader) if (ids := buckets.snapshot_ids(reader, bucket))[0]}
    if known != newest:
        yield f"the newest snapshots of buckets are {newest}, and their rows say {known}"
    for owner, _ in groupby(reader.scan(*keys.stretch(keys.SAVED)), lambda row: keys.body_id(row[0])):
        if BucketId(owner) not in newest and sweep_of(reader, BucketId(owner)) is None:
            yield f"bucket {owner}: has saved rows, and neither a snapshot nor a sweep"
