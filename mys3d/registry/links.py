"""Versions that share one body, so that snapshots are not charged for bytes that are counted already.

A restore, an undo, a rename and a copy make a new version from the body of another one. If a snapshot may hold that
source, both are linked into a group. The rules of snapshots count each version that only snapshots hold. This module
takes back what they count too much: all of a group while the bucket or its trash has one of its versions, and
otherwise all but one. An append makes a longer version in a group of its own, the successor of the former one. A group
with a successor is not charged either, because that has all its bytes.

Invariant: a version is in at most one group, and a group has a row exactly while it has versions. Links are made only
once all members have level 4, and without links every counter is what release 0.12 computes.
LIMIT: equal uploads, and copies made before any snapshot had their source, are not linked. Each of them counts.
A group has one successor: if a restored or copied version is appended to as well, its first bytes count twice.
Source: docs/decisions/0113-shared-bodies-count-once.md.
"""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.model.objects import Version
from mys3d.model.usage import Held
from mys3d.registry import buckets, counters, keys, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.transaction import Reader, Transaction

ROWS_OF_LINK: Final = 10  # that are touched to link one version, at most
_FIRST: Final = VersionId(0)


class Link(msgspec.Struct, frozen=True, array_like=True):
    """The group of a version."""

    format: int
    group: VersionId  # of the version from which the others were made


class Group(msgspec.Struct, frozen=True, array_like=True):
    """The versions that share one body."""

    format: int
    length: int  # of each, as clients see it
    in_bucket_count: int = 0  # current, older or in the trash
    saved_count: int = 0  # held by snapshots alone
    predecessor: VersionId | None = None  # the next shorter group, with whose bytes this body begins
    successor: VersionId | None = None

    @property
    def is_counted_elsewhere(self) -> bool:
        return self.in_bucket_count > 0 or self.successor is not None

    @property
    def uncharged_count(self) -> int:
        """How many of the saved versions the counters leave out."""
        return self.saved_count if self.is_counted_elsewhere else max(0, self.saved_count - 1)


class Progress(msgspec.Struct, frozen=True, array_like=True):
    """The cursors of a bucket. Without this row they have their defaults."""

    format: int
    cursor: bytes | None = b""  # the last key whose saved rows of an earlier release are linked; None: all are
    forgotten: VersionId = _FIRST  # where `forget` continues: the store is slow to step over rows just removed


_link: Final = decoder(Link).decode
_group: Final = decoder(Group).decode
_progress: Final = decoder(Progress).decode
_version: Final = decoder(Version).decode


def is_enabled(reader: Reader) -> bool:
    return members.lowest_level(reader) >= members.LINKS


def group_of(reader: Reader, bucket: BucketId, version: VersionId) -> VersionId | None:
    row = reader.get(keys.link(bucket, version))
    return None if row is None else _link(row).group


def is_in_bucket(reader: Reader, bucket: BucketId, key: ObjectKey, version: VersionId) -> bool:
    """True while its key or the trash has a version."""
    if reader.get(keys.trashed(bucket, key, version)) or reader.get(keys.version(bucket, key, version)):
        return True
    row = reader.get(keys.live(bucket, key))
    return row is not None and _version(row).id == version


def is_free_to_restore(reader: Reader, bucket: BucketId, key: ObjectKey, version: VersionId) -> bool:
    """True when a version of a snapshot is charged to the snapshots, which its restore would end."""
    group = group_of(reader, bucket, version)
    if group is None:
        return not is_in_bucket(reader, bucket, key, version) and is_enabled(reader)
    return not _group_row(reader, bucket, group).is_counted_elsewhere


def saved_count(reader: Reader, bucket: BucketId, group: VersionId) -> int:
    return _group_row(reader, bucket, group).saved_count


def derive(tx: Transaction, bucket: BucketId, key: ObjectKey, source: Version, new: VersionId) -> None:
    """Call it before `new` is made from the body that `source` has under `key`, in the same bucket."""
    if (group := _group_of_source(tx, bucket, key, source)) is not None:
        tx.put(keys.link(bucket, new), encode(Link(FORMAT, group)))
        _change(tx, bucket, group, in_bucket=1)


def extend(tx: Transaction, bucket: BucketId, key: ObjectKey, source: Version, new: Version) -> None:
    """Call it before `new` is made by an append to `source`."""
    group = _group_of_source(tx, bucket, key, source)
    if group is None or (old := _group_row(tx, bucket, group)).successor is not None:
        return
    tx.put(keys.link(bucket, new.id), encode(Link(FORMAT, new.id)))
    tx.put(keys.link_group(bucket, new.id), encode(Group(FORMAT, new.length, in_bucket_count=1, predecessor=group)))
    _replace(tx, bucket, group, old, replace(old, successor=new.id))


def _group_of_source(tx: Transaction, bucket: BucketId, key: ObjectKey, source: Version) -> VersionId | None:
    """It is made if a snapshot may hold the version. None: no snapshot has its body."""
    highest = buckets.snapshot_ids(tx, bucket)[1]
    group = group_of(tx, bucket, source.id) if highest else None
    if group is not None or source.id > highest or not is_enabled(tx):
        return group
    join(tx, bucket, key, source, source.id)
    return source.id


def join(tx: Transaction, bucket: BucketId, key: ObjectKey, version: Version, group: VersionId) -> None:
    """Put an existing version that has no group into one, which is made if need be."""
    if tx.get(keys.link_group(bucket, group)) is None:
        tx.put(keys.link_group(bucket, group), encode(Group(FORMAT, version.length)))
    tx.put(keys.link(bucket, version.id), encode(Link(FORMAT, group)))
    is_there = is_in_bucket(tx, bucket, key, version.id)
    _change(tx, bucket, group, in_bucket=int(is_there), saved=int(not is_there))


def leave_bucket(tx: Transaction, bucket: BucketId, version: VersionId, *, is_saved: bool) -> None:
    """A version has left its key and the trash. `is_saved`: snapshots still hold it."""
    if (group := group_of(tx, bucket, version)) is not None:
        if not is_saved:
            tx.delete(keys.link(bucket, version))
        _change(tx, bucket, group, in_bucket=-1, saved=int(is_saved))


def leave_snapshots(tx: Transaction, bucket: BucketId, version: VersionId) -> None:
    """A version that only snapshots held is gone."""
    if (group := group_of(tx, bucket, version)) is not None:
        tx.delete(keys.link(bucket, version))
        _change(tx, bucket, group, saved=-1)


def forget(tx: Transaction, bucket: BucketId, rows_max: int) -> bool:
    """Remove some links of a bucket that has no saved rows any more. True: none of its rows are left."""
    progress, count_max = _progress_of(tx, bucket), rows_max // 2  # each link has a group
    rows = tx.scan(keys.link(bucket, progress.forgotten), keys.after(keys.links(bucket)))
    versions = [VersionId(int.from_bytes(key[-8:], "big")) for key, _ in islice(rows, count_max)]
    for version in versions:
        leave_bucket(tx, bucket, version, is_saved=False)
    is_full = len(versions) == count_max
    if is_full or progress.forgotten:  # the last step starts from 0: a rename may have linked an older version since
        following = versions[-1] if is_full else _FIRST
        tx.put(keys.link_progress(bucket), encode(Progress(FORMAT, progress.cursor, following)))
        return False
    if tx.get(keys.link_progress(bucket)) is not None:
        tx.delete(keys.link_progress(bucket))
    return True


def rebuild(tx: Transaction, bucket: BucketId, remaining: Iterable[tuple[VersionId, bool]]) -> None:
    """After rows were lost, keep the links of the `remaining` versions. With each: the bucket or its trash has it.

    It reads all links of the bucket, so it is for a backup and not for a command. The caller recounts the counters.
    LIMIT: a version whose link or group is lost is linked again only with equal bodies of its key.
    """
    rows = tx.scan(*keys.stretch(keys.link_groups(bucket)))
    former = {VersionId(int.from_bytes(key[-8:], "big")): _group(row) for key, row in rows}
    linked = [
        (version, group, is_there)
        for version, is_there in remaining
        if (group := group_of(tx, bucket, version)) is not None and group in former
    ]
    for key, _ in tx.scan(*keys.stretch(keys.LINKS + keys.number(bucket))):
        tx.delete(key)
    kept: dict[VersionId, Group] = {}
    for version, group, is_there in linked:
        tx.put(keys.link(bucket, version), encode(Link(FORMAT, group)))
        old = kept.get(group) or Group(FORMAT, former[group].length)
        kept[group] = Group(FORMAT, old.length, old.in_bucket_count + is_there, old.saved_count + (not is_there))
    for group in list(kept):
        longer = former[group].successor
        while longer is not None and longer not in kept:
            longer = former[longer].successor if longer in former else None
        if longer is not None:
            kept[group] = replace(kept[group], successor=longer)
            kept[longer] = replace(kept[longer], predecessor=group)
    for group, row in kept.items():
        tx.put(keys.link_group(bucket, group), encode(row))


def cursor_of(reader: Reader, bucket: BucketId) -> bytes | None:
    """After which key the linking of a bucket's saved rows continues. None: it is finished."""
    return _progress_of(reader, bucket).cursor


def put_cursor(tx: Transaction, bucket: BucketId, cursor: bytes | None) -> None:
    tx.put(keys.link_progress(bucket), encode(Progress(FORMAT, cursor)))


def groups(reader: Reader, bucket: BucketId) -> Iterator[Group]:
    return (_group(row) for _, row in reader.scan(*keys.stretch(keys.link_groups(bucket))))


def uncharged(reader: Reader, bucket: BucketId) -> Held:
    """What the counters of a bucket leave out, from its groups. For checks: it reads them all."""
    held = Held()
    for group in groups(reader, bucket):
        held.add(_held(group.uncharged_count, group.length))
    return held


def check_successors(reader: Reader, bucket: BucketId) -> Iterator[str]:
    """A group and its successor name each other, and the successor is longer."""
    for key, row in reader.scan(*keys.stretch(keys.link_groups(bucket))):
        own, group = int.from_bytes(key[-8:], "big"), _group(row)
        for other, is_longer in ((group.successor, True), (group.predecessor, False)):
            if other is None:
                continue
            found = reader.get(keys.link_group(bucket, other))
            back = None if found is None else _group(found).predecessor if is_longer else _group(found).successor
            if found is None or back != own or (_group(found).length > group.length) != is_longer:
                yield f"bucket {bucket}: groups {own} and {other} do not follow each other"


def _progress_of(reader: Reader, bucket: BucketId) -> Progress:
    row = reader.get(keys.link_progress(bucket))
    return Progress(FORMAT) if row is None else _progress(row)


def _group_row(reader: Reader, bucket: BucketId, group: VersionId) -> Group:
    row = reader.get(keys.link_group(bucket, group))
    assert row is not None, f"group {group} of bucket {bucket} has a version, and so a row"
    return _group(row)


def _change(tx: Transaction, bucket: BucketId, group: VersionId, *, in_bucket: int = 0, saved: int = 0) -> None:
    old = _group_row(tx, bucket, group)
    new = replace(old, in_bucket_count=old.in_bucket_count + in_bucket, saved_count=old.saved_count + saved)
    _replace(tx, bucket, group, old, new)
    if new.in_bucket_count or new.saved_count:
        return
    if old.predecessor is not None:
        shorter = _group_row(tx, bucket, old.predecessor)
        _replace(tx, bucket, old.predecessor, shorter, replace(shorter, successor=old.successor))
    if old.successor is not None:
        longer = _group_row(tx, bucket, old.successor)
        _replace(tx, bucket, old.successor, longer, replace(longer, predecessor=old.predecessor))


def _replace(tx: Transaction, bucket: BucketId, group: VersionId, old: Group, new: Group) -> None:
    if new.in_bucket_count or new.saved_count:
        tx.put(keys.link_group(bucket, group), encode(new))
    else:
        tx.delete(keys.link_group(bucket, group))
    if new.uncharged_count != old.uncharged_count:
        counters.add(tx, bucket, _held(old.uncharged_count - new.uncharged_count, old.length))


def _held(count: int, length: int) -> Held:
    return Held(snapshot_count=count, snapshot_bytes=count * length)
