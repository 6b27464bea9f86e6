"""The versions of a key: the visible one, those after it, and how they appear and vanish.    Floor: registry (pure).

Law: the visible version is the live row and nothing else; every other version and every delete marker is a row of its
own, newest first; the null version among these has a pointer. Every version appears through `create` and
ends through `retire`, and every marker is made here. So what follows from a change is decided here as well: counters,
the trash, snapshots and the outbox. Each touches at most `version_rows_max` rows, those of one body, and those that
follow.
Source: S3 User Guide, "How S3 Versioning works", "Working with delete markers".
"""

from collections.abc import Iterator
from itertools import groupby
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d.errors import Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.buckets import Versioning
from mys3d.model.changes import Stream, What
from mys3d.model.names import NULL_VERSION, BucketId, ObjectKey, VersionId
from mys3d.model.objects import History, Version, marker
from mys3d.registry import bodies, buckets, counters, keys, mass_changes, outbox, references, snapshot_rows, trash
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, VersionPut, VersionRemoved
from mys3d.registry.transaction import Reader, Transaction
from mys3d.registry.trash import Cause


class NullRow(msgspec.Struct, frozen=True, array_like=True):
    """Which version is the null version of a key, while it is not the visible one."""

    format: int
    version: VersionId


decode_version: Final = decoder(Version).decode
decode_versions: Final = decoder(Version).decode_all
_null = decoder(NullRow).decode
_CAUSES: Final = {False: Cause.DELETED, True: Cause.EXPIRED}  # by whether a rule removes it


def live(reader: Reader, bucket_id: BucketId, key: ObjectKey) -> Version | None:
    """The visible version of a key."""
    row = reader.get(keys.live(bucket_id, key))
    return None if row is None else decode_version(row)


def put_live(tx: Transaction, at: Moment, bucket_id: BucketId, key: ObjectKey, record: Version) -> None:
    snapshot_rows.save(tx, at, bucket_id, key, record)
    tx.put(keys.live(bucket_id, key), encode(record))


def drop_live(tx: Transaction, at: Moment, bucket_id: BucketId, key: ObjectKey) -> None:
    snapshot_rows.save(tx, at, bucket_id, key, None)
    tx.delete(keys.live(bucket_id, key))


def find(reader: Reader, bucket: BucketId, key: ObjectKey, version: VersionId) -> Version | None:
    """The version or marker that a client names: by its own id, or NULL_VERSION. The null version has no other name."""
    visible = live(reader, bucket, key)
    if version == NULL_VERSION:
        return visible if visible is not None and visible.is_null else hidden_null(reader, bucket, key)
    found = visible if visible is not None and visible.id == version else _hidden(reader, bucket, key, version)
    return None if found is None or found.is_null else found


def made_at(reader: Reader, bucket: BucketId, key: ObjectKey, index: VersionId) -> Version | None:
    """The version or marker that the entry at `index` made, whatever clients call it."""
    visible = live(reader, bucket, key)
    return visible if visible is not None and visible.id == index else _hidden(reader, bucket, key, index)


def newest(reader: Reader, bucket: BucketId, key: ObjectKey) -> Version | None:
    """The newest version of a key: the visible one, or the marker that hides the others."""
    return live(reader, bucket, key) or newest_hidden(reader, bucket, key)


def newest_hidden(reader: Reader, bucket: BucketId, key: ObjectKey) -> Version | None:
    """The newest version or marker that is not visible."""
    for _, row in reader.scan(*keys.versions_of(bucket, key)):
        return decode_version(row)
    return None


def hidden_null(reader: Reader, bucket: BucketId, key: ObjectKey) -> Version | None:
    """The null version, when it is not the visible one."""
    found = pointer(reader, keys.null_pointer(bucket, key)[1:])
    return None if found is None else _hidden(reader, bucket, key, found)


def pointer(reader: Reader, name: bytes) -> VersionId | None:
    """Where a null pointer leads. `name`: bucket and key, as they stand after the letter in each row of the key."""
    row = reader.get(keys.NULLS + name)
    return None if row is None else _null(row).version


def hide(tx: Transaction, bucket: BucketId, key: ObjectKey, version: Version) -> None:
    """Store a version or marker that is not visible."""
    tx.put(keys.version(bucket, key, version.id), encode(version))
    if version.is_null:
        tx.put(keys.null_pointer(bucket, key), encode(NullRow(FORMAT, version.id)))


def drop_hidden(tx: Transaction, bucket: BucketId, key: ObjectKey, version: Version) -> None:
    """Take away what `hide` put."""
    tx.delete(keys.version(bucket, key, version.id))
    if version.is_null:
        tx.delete(keys.null_pointer(bucket, key))


def _hidden(reader: Reader, bucket: BucketId, key: ObjectKey, version: VersionId) -> Version | None:
    row = reader.get(keys.version(bucket, key, version))
    return None if row is None else decode_version(row)


def create(
    tx: Transaction,
    at: Moment,
    bucket: BucketId,
    key: ObjectKey,
    before: Version | None,
    version: Version,
    *,
    what: What,
    versioning: Versioning | None = None,
    extends: bool = False,
) -> Applied:
    """Put `version` on top of its key, whose visible version is `before`, as `versioning` says; None: its bucket's.

    Whether it is the null version is decided here. A staged body has counted it as an owner already.
    `extends`: it has all bytes of `before`, which therefore needs no trash.
    """
    versioning = buckets.versioning(tx, bucket) if versioning is None else versioning
    assert versioning is not None, f"bucket {bucket} is there"
    if at.latest and (versioning is not Versioning.NEVER or Stream.REPLICATION in buckets.streams(tx, bucket)):
        version = _in_order(at, version, before or newest_hidden(tx, bucket, key))
    if versioning is Versioning.ENABLED:
        version = replace(version, is_null=False)
        replaced = None
    else:
        replaced = _take_null(tx, bucket, key, before, versioning)
    if before is not None and before is not replaced:
        hide(tx, bucket, key, before)
    references.change(tx, added=references.blobs_of(version.body))
    put_live(tx, at, bucket, key, version)
    if before is not None and not extends:
        mass_changes.count_loss(tx, at, bucket, before)
    if replaced is not None:
        cause = None if extends and replaced is before else Cause.OVERWRITTEN
        retire(tx, at, bucket, key, replaced, cause, bodies.Room(1))
    counters.change(tx, bucket, key, made=version, gone=replaced, before=before, after=version)
    outbox.note(tx, at, bucket, key, what, version)
    return Applied(at.index, VersionPut(version.id, version.modified_at, version.is_null))


def _in_order(at: Moment, version: Version, below: Version | None) -> Version:
    """After the clock went back: clients and other sites order versions by date, so none is dated before the one below.

    A replica or an imported version keeps the date of its origin.
    """
    if below is None or below.arrived_at <= at.now or (version.history is not None and version.history.origin):
        return version
    if version.renamed_at == at.now:
        return replace(version, renamed_at=below.arrived_at)
    return replace(version, modified_at=below.arrived_at) if version.modified_at == at.now else version


def revived(tx: Transaction, at: Moment, bucket: BucketId, old: Version) -> Version:
    """A former version as a new write, for `create`. It is private if its grants are public and those are blocked."""
    acl = buckets.list_of_new(tx, bucket, old.acl)
    acl, lock = None if isinstance(acl, Rejected) else acl, buckets.lock_of_new(tx, bucket, None, at)
    new = replace(old, id=VersionId(at.index), is_null=True, modified_at=at.now, renamed_at=None, history=None)
    return replace(new, acl=acl, lock=lock)


def retire(
    tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, gone: Version, cause: Cause | None, room: bodies.Room
) -> None:
    """Move a version whose row was removed to the trash, or else release its body.

    `cause` None: it was renamed or appended to.
    """
    if buckets.keeps_nothing_removed(tx, bucket):
        room.forget(tx, at, gone)
    elif cause is None or not trash.keep(tx, at, bucket, key, gone, cause):
        snapshot_rows.count_if_saved(tx, bucket, key, gone)
        room.forget(tx, at, gone)


def change(
    tx: Transaction,
    at: Moment,
    bucket: BucketId,
    key: ObjectKey,
    before: Version,
    after: Version,
    *,
    what: What | None,
) -> Applied:
    """Write a version again where it lies. It stays the same version, with its id, date and body. `what`: None for a
    change that no one is told about."""
    visible = live(tx, bucket, key)
    if visible is not None and visible.id == before.id:
        put_live(tx, at, bucket, key, after)
    else:
        hide(tx, bucket, key, after)
    if what is not None:
        outbox.note(tx, at, bucket, key, what, after)
    return Applied(at.index, VersionPut(before.id, before.modified_at, before.is_null))


def remove_visible(
    tx: Transaction,
    at: Moment,
    bucket: BucketId,
    key: ObjectKey,
    versioning: Versioning,
    room: bodies.Room,
    *,
    by_rule: bool = False,
    is_renamed: bool = False,
) -> VersionRemoved:
    """Delete the current version, or add a delete marker if the bucket has ever kept versions. `by_rule`: no
    client wanted it, but the bucket's lifecycle. `is_renamed`: it has another key now, and needs no trash."""
    before = live(tx, bucket, key)
    if before is not None:
        mass_changes.count_loss(tx, at, bucket, before)
    if versioning is Versioning.NEVER:
        if before is None:
            return VersionRemoved(key, existed=False)
        drop_live(tx, at, bucket, key)
        retire(tx, at, bucket, key, before, None if is_renamed else _CAUSES[by_rule], room)
        counters.change(tx, bucket, key, gone=before, before=before, after=None)
        outbox.note(tx, at, bucket, key, What.EXPIRE if by_rule else What.DELETE, before)
        return VersionRemoved(key, existed=True)
    is_null = versioning is Versioning.SUSPENDED
    made = marker(FORMAT, VersionId(at.index), is_null, at.now)
    if at.latest:
        made = _in_order(at, made, before or newest_hidden(tx, bucket, key))
    replaced = _take_null(tx, bucket, key, before, versioning) if is_null else None
    if before is not None:
        drop_live(tx, at, bucket, key)
        if before is not replaced:
            hide(tx, bucket, key, before)
    if replaced is not None:
        retire(tx, at, bucket, key, replaced, None if is_renamed and replaced is before else _CAUSES[by_rule], room)
    if by_rule:
        made = replace(made, history=History(is_local=True))
    hide(tx, bucket, key, made)
    counters.change(tx, bucket, key, made=made, gone=replaced, before=before, after=None)
    outbox.note(tx, at, bucket, key, What.EXPIRE_MARK if by_rule else What.MARK, made)
    return VersionRemoved(key, existed=before is not None, marker=made.id, is_null=is_null)


def remove_version(
    tx: Transaction,
    at: Moment,
    bucket: BucketId,
    key: ObjectKey,
    version: VersionId,
    room: bodies.Room,
    *,
    by_rule: bool = False,
) -> VersionRemoved:
    """Remove one version or marker for good. The newest of those left becomes visible, unless it is a marker."""
    found = find(tx, bucket, key, version)
    if found is None:
        return VersionRemoved(key, existed=False, version=version)
    before = visible = live(tx, bucket, key)
    if visible is not None and visible.id == found.id:
        drop_live(tx, at, bucket, key)
        mass_changes.count_loss(tx, at, bucket, visible)
        visible = None
    else:
        drop_hidden(tx, bucket, key, found)
    retire(tx, at, bucket, key, found, _CAUSES[by_rule], room)
    if visible is None:
        visible = _promote(tx, at, bucket, key)
    counters.change(tx, bucket, key, gone=found, before=before, after=visible)
    outbox.note(tx, at, bucket, key, What.EXPIRE if by_rule else What.DELETE, found)
    return VersionRemoved(key, existed=True, version=version, was_marker=found.is_marker)


def _take_null(
    tx: Transaction, bucket: BucketId, key: ObjectKey, before: Version | None, versioning: Versioning
) -> Version | None:
    """The null version or null marker of a key, whose place is taken: no hidden row of it is left."""
    if versioning is Versioning.NEVER or (before is not None and before.is_null):
        return before
    found = find(tx, bucket, key, NULL_VERSION)
    if found is not None:
        drop_hidden(tx, bucket, key, found)
    return found


def _promote(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey) -> Version | None:
    newest = newest_hidden(tx, bucket, key)
    if newest is None or newest.is_marker:
        return None
    drop_hidden(tx, bucket, key, newest)
    put_live(tx, at, bucket, key, newest)
    return newest


def all_versions(reader: Reader) -> Iterator[tuple[bytes, Version]]:
    """Every version and marker with the key of its row: visible ones, hidden and saved ones, those in the trash."""
    for table in (keys.LIVE, keys.VERSIONS, keys.SAVED):
        for key, row in reader.scan(*keys.stretch(table)):
            yield key, decode_version(row)
    for item, kept in trash.all_entries(reader):
        yield item.row_key, kept.version


def check_live(reader: Reader) -> Iterator[str]:
    """A live row is the newest version of its key, and no marker."""
    bucket, versioning = b"", None
    for key, row in reader.scan(*keys.stretch(keys.LIVE)):
        version = decode_version(row)
        newest = next(_hidden_rows(reader, key[1:]), None)
        if version.is_marker or (newest is not None and newest.id >= version.id):
            older = newest.id if newest is not None else 0
            yield f"live row {key.hex()}: version {version.id} is a marker, or older than version {older}"
        yield from _check_size(f"live row {key.hex()}", version)
        if key[1:9] != bucket:
            bucket, versioning = key[1:9], buckets.versioning(reader, _bucket_of(key))
            if versioning is None:
                yield f"live row {key.hex()}: its bucket is gone"
        if versioning is Versioning.NEVER and not version.is_null:
            yield f"live row {key.hex()}: version {version.id} of a bucket that never kept versions"


def check_hidden(reader: Reader) -> Iterator[str]:
    """A key has a live row exactly while its newest version is not a marker. It has one null version at most."""
    bucket, versioning = b"", None
    for name, own in groupby(reader.scan(*keys.stretch(keys.VERSIONS)), key=lambda row: row[0][1:-8]):
        live_row = reader.get(keys.LIVE + name)
        nulls = 1 if live_row is not None and decode_version(live_row).is_null else 0
        for position, (key, row) in enumerate(own):
            version = decode_version(row)
            if position == 0 and live_row is None and not version.is_marker:
                yield f"key {name.hex()}: version {version.id} is visible and has no live row"
            if key[-8:] != keys.newest_first(version.id):
                yield f"row {key.hex()}: version {version.id} lies under another key"
            yield from _check_size(f"row {key.hex()}", version)
            nulls += version.is_null
            if version.is_null and pointer(reader, name) != version.id:
                yield f"key {name.hex()}: nothing points at its null version {version.id}"
        if nulls > 1:
            yield f"key {name.hex()}: {nulls} null versions"
        if name[:8] != bucket:
            bucket, versioning = name[:8], buckets.versioning(reader, BucketId(int.from_bytes(name[:8], "big")))
            if versioning in (None, Versioning.NEVER):
                yield f"key {name.hex()}: hidden versions, and its bucket is gone or never kept any"


def check_nulls(reader: Reader) -> Iterator[str]:
    """A pointer leads to the null version of its key, which is not the live one."""
    for key, _ in reader.scan(*keys.stretch(keys.NULLS)):
        found = pointer(reader, key[1:])
        assert found is not None, "a row that was scanned is there"
        row = reader.get(keys.VERSIONS + key[1:] + keys.newest_first(found))
        if row is None or not decode_version(row).is_null:
            yield f"null pointer {key.hex()}: version {found} is not a hidden null version of its key"


def _hidden_rows(reader: Reader, name: bytes) -> Iterator[Version]:
    """The hidden versions of a key, newest first. `name`: its bucket and itself, as in the keys of all its rows."""
    start, stop = keys.stretch(keys.VERSIONS + name)
    return (decode_version(row) for _, row in reader.scan(start, stop))


def _bucket_of(key: bytes) -> BucketId:
    return BucketId(int.from_bytes(key[1:9], "big"))


def _check_size(what: str, version: Version) -> Iterator[str]:
    blobs = version.body.blobs if isinstance(version.body, InlineBlobs) else ()
    is_listed = version.is_marker or isinstance(version.body, InlineBlobs)
    if is_listed and sum(blob.length for blob in blobs) != version.size:
        yield f"{what}: {version.size} bytes are not those of its blobs"
