"""What keys held before they changed, and a bucket as a snapshot shows it.        Floor: registry (pure).

Called by: versions, trash, snapshots. Law: at the first change of a key that the newest snapshot would notice, its live
row is saved under the id of that snapshot, and owns the body as a copy would. Snapshot S reads the key's first saved
row at or after S, or else the live row; a version that is newer than S means that the key held nothing. So a new key
saves nothing. Source: docs/decisions/0070-snapshots-save-rows-on-change.md.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby, islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Version, marker
from mys3d.model.snapshots import SnapshotId
from mys3d.model.usage import Held
from mys3d.registry import bodies, buckets, counters, keys, links, references
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay, Reader, Transaction

Saved = Sequence[tuple[int, bytes]]  # the rows of one key, oldest first, each with the snapshot for which it was saved


class _Head(msgspec.Struct, frozen=True, array_like=True):
    """The first fields of a `Version`."""

    format: int
    id: VersionId


_version: Final = decoder(Version).decode
_head: Final = decoder(_Head).decode


def nothing(snapshot: int) -> Version:
    """The saved row of a key that held nothing: a delete marker that is newer than all who read it."""
    return marker(FORMAT, VersionId(snapshot + 1), True, Instant(0))


def save(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, after: Version | None) -> None:
    """Call it before the live row of a key becomes `after`."""
    newest, highest = buckets.snapshot_ids(tx, bucket)
    if not newest:
        return
    at.effects.since_snapshot.append((bucket, newest, key))
    row = tx.get(keys.live(bucket, key))
    before = None if row is None else _version(row)
    if before is None or before.id > newest:
        if after is None or after.id > newest:
            return
        before, row = nothing(newest), None  # an older version becomes visible again
    name = keys.name(bucket, key)
    if highest == newest:
        is_saved = tx.get(keys.saved(name, newest)) is not None
    else:  # rows that were saved for a deleted snapshot serve the older ones
        is_saved = next(saved_rows(tx, name, newest), None) is not None
    if is_saved:
        return
    if before.body is not None:
        bodies.share(tx, before.body)
        references.change(tx, added=references.blobs_of(before.body))
    tx.put(keys.saved(name, newest), row or encode(before))


def refusal_of_writes(attempt: Overlay) -> Rejected | None:
    """TOO_LARGE for a command that saved so much that it is beyond its bound. Its proposer sends fewer keys."""
    if attempt.writes_count() > limits.saving_rows_max and any(map(attempt.writes_to, (keys.SAVED, keys.LINKS))):
        return Rejected(Reason.TOO_LARGE, f"it would write {attempt.writes_count()} rows in a bucket with snapshots")
    return None


def count_if_saved(tx: Transaction, bucket: BucketId, key: ObjectKey, gone: Version) -> None:
    """A version has left its key and the trash: from now on it counts as held by snapshots, if they have it."""
    newest, highest = buckets.snapshot_ids(tx, bucket)
    if gone.is_marker:
        return
    if gone.id > highest and buckets.has_bucket(tx, bucket):
        if highest:
            links.leave_bucket(tx, bucket, gone.id, is_saved=False)
        return
    name = keys.name(bucket, key)
    row = tx.get(keys.saved(name, newest))  # as a rule it was saved by this command
    is_saved = (row is not None and _is_same(_version(row), gone)) or _was_saved(tx, bucket, name, gone)
    if is_saved:
        counters.add(tx, bucket, held_of(gone))
    links.leave_bucket(tx, bucket, gone.id, is_saved=is_saved)


def uncount(tx: Transaction, bucket: BucketId, gone: Version) -> None:
    """The last saved row of a version that only snapshots held is gone."""
    counters.add(tx, bucket, held_of(gone, -1))
    links.leave_snapshots(tx, bucket, gone.id)


def _was_saved(reader: Reader, bucket: BucketId, name: bytes, version: Version) -> bool:
    """Without versioning an object is current only once, so the first saved row after it decides.

    With versioning this may read a row for each snapshot, which those who remove many versions allow for.
    """
    count = 1 if buckets.versioning(reader, bucket) is Versioning.NEVER else None
    return any(_is_same(saved, version) for _, saved in islice(saved_rows(reader, name, version.id), count))


def held_of(version: Version, sign: int = 1) -> Held:
    """What a version adds to the counters while only snapshots have it."""
    return Held(snapshot_count=sign, snapshot_bytes=sign * version.length)


def _is_same(saved: Version, version: Version) -> bool:
    return saved.id == version.id and not saved.is_marker


def saved_rows(reader: Reader, name: bytes, start: int = 0) -> Iterator[tuple[int, Version]]:
    """The saved rows of one key from a snapshot on, oldest first, each with the snapshot for which it was saved."""
    for key, row in reader.scan(keys.saved(name, start), keys.after(keys.SAVED + name)):
        yield int.from_bytes(key[-8:], "big"), _version(row)


class SnapshotView:
    """Rows in which a bucket has the objects of one snapshot, and no older versions. All other rows are unchanged.

    Valid only over a reader in which the snapshot exists. Implements `Reader`, without reverse scans of these objects.
    """

    def __init__(self, reader: Reader, bucket: BucketId, snapshot: SnapshotId) -> None:
        self._reader: Final = reader
        self._snapshot: Final = snapshot
        self._live: Final = keys.LIVE + keys.number(bucket)
        self._hidden: Final = (keys.VERSIONS + keys.number(bucket), keys.NULLS + keys.number(bucket))

    def get(self, key: bytes, /) -> bytes | None:
        if not key.startswith(self._live):
            return None if key.startswith(self._hidden) else self._reader.get(key)
        saved = self._reader.scan(keys.saved(key[1:], self._snapshot), keys.after(keys.SAVED + key[1:]))
        return _shown(next((row for _, row in saved), None) or self._reader.get(key), self._snapshot)

    def scan(self, start: bytes, stop: bytes, /, *, reverse: bool = False) -> Iterator[tuple[bytes, bytes]]:
        """`start` lies among the rows of one bucket."""
        if not start.startswith(self._live):
            return iter(()) if start.startswith(self._hidden) else self._reader.scan(start, stop, reverse=reverse)
        assert not reverse, "a snapshot is listed in the order of its keys"
        return ((keys.LIVE + name, row) for name, row in self.rows(start[1:], stop[1:]) if row is not None)

    def rows(self, start: bytes, stop: bytes) -> Iterator[tuple[bytes, bytes | None]]:
        """Each name in [start, stop) that has a live or saved row, with the row in the snapshot; None: it has none."""
        snapshot = self._snapshot
        return ((name, row_in(snapshot, saved, live)) for name, saved, live in histories(self._reader, start, stop))


def histories(reader: Reader, start: bytes, stop: bytes) -> Iterator[tuple[bytes, Saved, bytes | None]]:
    """Each name in [start, stop) that has a live or saved row, with its saved rows and its live row."""
    lives = reader.scan(keys.LIVE + start, keys.LIVE + stop)
    live = next(lives, None)
    for name, own in groupby(reader.scan(keys.SAVED + start, keys.SAVED + stop), lambda row: row[0][1:-8]):
        if name < start:  # the saved rows of a key are longer than its name
            continue
        live_key, live_row = keys.LIVE + name, None
        while live is not None and live[0] < live_key:
            yield live[0][1:], (), live[1]
            live = next(lives, None)
        if live is not None and live[0] == live_key:
            live_row, live = live[1], next(lives, None)
        yield name, [(int.from_bytes(key[-8:], "big"), row) for key, row in own], live_row
    if live is not None:
        yield live[0][1:], (), live[1]
        yield from ((key[1:], (), row) for key, row in lives)


def row_in(snapshot: int, saved: Saved, live: bytes | None) -> bytes | None:
    """The row that a key with this history has in a snapshot."""
    for saved_for, row in saved:
        if saved_for >= snapshot:
            return _shown(row, snapshot)
    return _shown(live, snapshot)


def version_id(row: bytes) -> VersionId:
    return _head(row).id


def _shown(row: bytes | None, snapshot: int) -> bytes | None:
    return row if row is not None and _head(row).id < snapshot else None
