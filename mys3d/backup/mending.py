"""Makes the rows of a backup consistent again after some were lost.        Floor: backup (pure). Called by: contents.

Law: nothing becomes readable that was not readable before, and every blob that a remaining row names is counted. So
only rows of objects can be done without: a lost policy or key would change who may do what.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from itertools import groupby, takewhile
from typing import Final

from msgspec.structs import replace

from mys3d.backup import deleted
from mys3d.model.body import AppendedBody, Body, InlineBlobs, PartsBody, StagedBody
from mys3d.model.names import BodyId, BucketId, Instant, ObjectKey, UserId, VersionId
from mys3d.model.objects import History, Version, marker
from mys3d.model.usage import Held
from mys3d.registry import (
    append_rows,
    bodies,
    counters,
    entries,
    keys,
    links,
    naming,
    parts,
    references,
    snapshot_rows,
    snapshots,
    trash,
    uploads,
    usage,
    versions,
)
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.transaction import Reader, Transaction

# Tables whose lost rows are derived from others, cost only objects, or have harmless defaults. Any other is essential.
_DISPENSABLE: Final = (
    keys.BODIES, keys.COMPLETED, keys.COMPLETED_AT, keys.DEAD_BODIES, keys.EXTENTS, keys.LEFTOVERS, keys.LIVE, keys.NOW,
    keys.NULLS, keys.PART_TABLES, keys.PARTS, keys.REFERENCES, keys.SETTINGS, keys.TRASH, keys.TRASH_QUEUE,
    keys.LINKS, keys.SAVED, keys.UNFINISHED, keys.UPLOADS, keys.VERSIONS, keys.APPENDS,
    keys.HISTORY,  # the restore begins a new one
)  # fmt: skip
_ESSENTIAL: Final = [
    table
    for name, table in vars(keys).items()
    if name.isupper() and isinstance(table, bytes) and len(table) == 1
    if table not in _DISPENSABLE and deleted.is_backed_up(table)
]


def can_mend(after: bytes, before: bytes) -> bool:
    """True when a cluster can do without all rows between these two keys."""
    return not any(after[:1] <= table <= before[:1] for table in _ESSENTIAL)


def mend(rows: Transaction, index: int, taken_at: int, tell: Callable[[bytes, Version], None]) -> None:
    """`index`, `taken_at`: of the backup. `tell` gets each version that has to go, because its body is incomplete."""
    latest = max((version.modified_at for _, version in versions.all_versions(rows)), default=0)
    if entries.latest(rows) < latest or rows.get(keys.NOW) is None:
        rows.put(keys.NOW, encode(entries.NowRow(FORMAT, Instant(max(latest, taken_at)))))
    _clear(rows, keys.BODIES, keys.COMPLETED, keys.COMPLETED_AT, keys.NULLS, keys.REFERENCES, keys.TRASH_QUEUE)
    _clear(rows, *deleted.TABLES)
    owners = Counter[BodyId]()
    _mend_versions(rows, owners, tell)
    _mend_parts(rows, owners)
    for table in (keys.EXTENTS, keys.PART_TABLES, keys.APPENDS):
        for key, _ in rows.scan(*keys.stretch(table)):
            if keys.body_id(key) not in owners:
                rows.delete(key)
    _mend_history(rows, VersionId(index))
    for item, kept in trash.all_entries(rows):
        rows.put(keys.trash_queue(kept.expires_at, item.row_key), trash.QUEUED)
    for blob in naming.all_named(rows):
        references.change(rows, added=[blob])
    for bucket in sorted({BucketId(keys.body_id(key)) for key, _ in rows.scan(*keys.stretch(keys.LINKS))}):
        links.rebuild(rows, bucket, snapshots.versions_with_bodies(rows, bucket))
    _count_again(rows)


def _mend_versions(rows: Transaction, owners: Counter[BodyId], tell: Callable[[bytes, Version], None]) -> None:
    """Remove the versions whose bodies are incomplete. All are told first, while the snapshots still have them."""
    incomplete = []
    for key, version in versions.all_versions(rows):
        if version.body is not None and not _own(rows, version.body, version.size, owners):
            tell(key, version)
            incomplete.append(key)
    for key in incomplete:
        if key[:1] == keys.SAVED:  # without a row, its snapshots would read the next one
            rows.put(key, encode(snapshot_rows.nothing(int.from_bytes(key[-8:], "big"))))
        else:
            rows.delete(key)


def _clear(rows: Transaction, *tables: bytes) -> None:
    for table in tables:
        for key, _ in rows.scan(*keys.stretch(table)):
            rows.delete(key)


def _own(rows: Transaction, body: Body, size: int, owners: Counter[BodyId]) -> bool:
    """Count one more owner of a body. False: some of its rows are lost."""
    if isinstance(body, InlineBlobs):
        return True
    record = bodies.find(rows, body.body)
    if record is None:
        record = _own_appends(rows, body, owners) if isinstance(body, AppendedBody) else _body_row(rows, body, size)
    if record is None:
        return False
    owners[body.body] += 1
    bodies.put_body(rows, body.body, replace(record, owners_count=owners[body.body]))
    return True


def _own_appends(rows: Transaction, body: AppendedBody, owners: Counter[BodyId]) -> bodies.BodyRow | None:
    """As `_body_row`. Its appends that were not counted yet become owners of what they name."""
    new = list(takewhile(lambda each: each[0].body not in owners, append_rows.backwards(rows, body)))
    named = [(row.part.body, row.part.size) for _, row in new]
    if not new or not all(_is_complete(rows, *each) for each in (*named, (new[-1][1].previous, new[-1][1].offset))):
        return None
    for each, row in reversed(new):
        bodies.put_body(rows, each.body, bodies.BodyRow(FORMAT, 0, 0, 0, row.size))
        _own(rows, row.previous, row.offset, owners)
        _own(rows, row.part.body, row.part.size, owners)
    return bodies.find(rows, body.body)


def _is_complete(rows: Reader, body: Body, size: int) -> bool:
    """An appended body has to be counted already."""
    if isinstance(body, InlineBlobs) or bodies.find(rows, body.body) is not None:
        return True
    return not isinstance(body, AppendedBody) and _body_row(rows, body, size) is not None


def _body_row(rows: Reader, body: StagedBody | PartsBody, size: int) -> bodies.BodyRow | None:
    """The row of a body without its owners. None: extents or parts of it are lost."""
    if isinstance(body, StagedBody):
        counts = [len(bodies.decode_extent(row).blobs) for _, row in rows.scan(*keys.extents(body.body))]
        is_complete = sum(counts) == body.blobs_count
        return bodies.BodyRow(FORMAT, 0, body.blobs_count, len(counts), size) if is_complete else None
    table = parts.part_table(rows, body.body)
    named = [part for number, part in parts.parts(rows, body.body) if table is not None and table.names(number)]
    staged = (_body_row(rows, part.body, part.size) for part in named if isinstance(part.body, StagedBody))
    is_complete = len(named) == body.parts_count and None not in staged
    return bodies.BodyRow(FORMAT, 0, 0, 0, size) if is_complete else None


def _mend_parts(rows: Transaction, owners: Counter[BodyId]) -> None:
    """Keep the parts of remaining objects and of open uploads. A client can send a lost part again."""
    open_counts = {int(keys.upload_place(key)[2]): 0 for key, _ in rows.scan(*keys.stretch(keys.UPLOADS))}
    for key, part in parts.all_parts(rows):
        body = keys.body_id(key)
        table = parts.part_table(rows, body) if body in owners else None
        is_wanted = body in open_counts or (table is not None and table.names(keys.part_number(key)))
        if not is_wanted or not _own(rows, part.body, part.size, owners):
            rows.delete(key)
        elif body in open_counts:
            open_counts[body] += 1
    for key, row in rows.scan(*keys.stretch(keys.UPLOADS)):
        rows.put(key, encode(replace(uploads.decode_upload(row), parts_count=open_counts[keys.upload_place(key)[2]])))
    for key, _ in rows.scan(*keys.stretch(keys.ORPHANS)):
        if next(rows.scan(*keys.uploads(BucketId(keys.body_id(key)))), None) is None:
            rows.delete(key)


def _mend_history(rows: Transaction, index: VersionId) -> None:
    """Where the newest version of a key is lost, a delete marker takes its place: no older one becomes current."""
    hiding = replace(marker(FORMAT, index, False, entries.now(rows)), history=History(is_local=True))
    for name, hidden in groupby(_hidden_versions(rows), key=lambda each: each[0]):
        bucket, key = BucketId(int.from_bytes(name[:8], "big")), ObjectKey(keys.key_of(name))
        for position, (_, version) in enumerate(hidden):
            if version.is_null:
                versions.hide(rows, bucket, key, version)  # for its pointer
            if position == 0 and not version.is_marker and versions.live(rows, bucket, key) is None:
                versions.hide(rows, bucket, key, hiding)


def _hidden_versions(rows: Reader) -> Iterator[tuple[bytes, Version]]:
    return ((key[1:-8], versions.decode_version(row)) for key, row in rows.scan(*keys.stretch(keys.VERSIONS)))


def _count_again(rows: Transaction) -> None:
    sums: dict[UserId, Held] = {}
    for key, row in rows.scan(*keys.stretch(keys.COUNTERS)):
        bucket, record = BucketId(keys.body_id(key)), counters.decode_counters(row)
        record.held = usage.recount(rows, bucket, record)
        counters.put(rows, bucket, record)
        if record.owner is not None:
            sums.setdefault(record.owner, Held()).add(record.held)
    for user, held in sums.items():
        counters.put_of_user(rows, user, replace(counters.of_user(rows, user), held=held))
