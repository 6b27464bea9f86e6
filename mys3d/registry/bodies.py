"""Bodies that have rows of their own: staged, owned, shared, given up, reaped.        Floor: registry (pure).

Law: a body is unfinished, or owned by at least one version, part or append, or dead. A blob is counted for each extent
that names it, from the command that stages the extent to the one that reaps it. A step of reaping touches at most 256
blobs and 128 parts or appends, and leaves the rows as true as they were.
"""

from collections.abc import Callable, Sequence
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.body import AppendedBody, BlobRef, Body, InlineBlobs, PartsBody, SimpleBody, StagedBody
from mys3d.model.names import BodyId, Epoch, GcEpoch, Instant
from mys3d.model.objects import Version
from mys3d.model.shards import InShards
from mys3d.registry import append_rows, carried, cluster, faults, forms, keys, layout, parts, references
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, BodyStaged, Carried, Moment, Outcome
from mys3d.registry.parts import first_rows
from mys3d.registry.transaction import Reader, Transaction

SINGLE_PART: Final = 0  # bodies of one PUT have no parts


class BodyRow(msgspec.Struct, frozen=True, array_like=True):
    """A body that has extents. Without owners it is unfinished, and has a row that says when it may be given up."""

    format: int
    owners_count: int  # versions, parts and appends that name it
    blobs_count: int
    extents_count: int
    size: int  # bytes


class ExtentRow(msgspec.Struct, frozen=True, array_like=True):
    """Some blobs of a body, in order. Each of them counts one reference while the row exists."""

    format: int
    blobs: tuple[BlobRef, ...]


class UnfinishedRow(msgspec.Struct, frozen=True, array_like=True):
    """A body that is being staged. The row goes when the body becomes visible, or dies."""

    format: int
    expires_at: Instant


class DeadBody(msgspec.Struct, frozen=True, array_like=True):
    """A body without an owner. Its extents from `cursor` on are still there."""

    format: int
    cursor: int  # a sequence; of parts, a part number; of appends, the number of steps taken
    died_at: Instant
    is_parts: bool = False  # True: its rows are parts, and not extents


_body: Final = decoder(BodyRow).decode
decode_extent: Final = decoder(ExtentRow).decode
decode_unfinished: Final = decoder(UnfinishedRow).decode
decode_dead: Final = decoder(DeadBody).decode


def find(reader: Reader, body_id: BodyId) -> BodyRow | None:
    """A body that is unfinished or owned; dead ones have no row here."""
    row = reader.get(keys.body(body_id))
    return None if row is None else _body(row)


def put_body(tx: Transaction, body_id: BodyId, record: BodyRow) -> None:
    tx.put(keys.body(body_id), encode(record))


def drop_body(tx: Transaction, body_id: BodyId) -> None:
    tx.delete(keys.body(body_id))


def extent(reader: Reader, body_id: BodyId, sequence: int) -> tuple[BlobRef, ...] | None:
    row = reader.get(keys.extent(body_id, SINGLE_PART, sequence))
    return None if row is None else decode_extent(row).blobs


def put_extent(tx: Transaction, body_id: BodyId, sequence: int, blobs: tuple[BlobRef, ...]) -> None:
    tx.put(keys.extent(body_id, SINGLE_PART, sequence), encode(ExtentRow(FORMAT, blobs)))


def drop_extent(tx: Transaction, body_id: BodyId, sequence: int) -> None:
    tx.delete(keys.extent(body_id, SINGLE_PART, sequence))


def unfinished(reader: Reader, body_id: BodyId) -> UnfinishedRow | None:
    row = reader.get(keys.unfinished(body_id))
    return None if row is None else decode_unfinished(row)


def put_unfinished(tx: Transaction, body_id: BodyId, expires_at: Instant) -> None:
    tx.put(keys.unfinished(body_id), encode(UnfinishedRow(FORMAT, expires_at)))


def drop_unfinished(tx: Transaction, body_id: BodyId) -> None:
    tx.delete(keys.unfinished(body_id))


def dead_body(reader: Reader, body_id: BodyId) -> DeadBody | None:
    row = reader.get(keys.dead_body(body_id))
    return None if row is None else decode_dead(row)


def put_dead_body(tx: Transaction, body_id: BodyId, record: DeadBody) -> None:
    tx.put(keys.dead_body(body_id), encode(record))


def drop_dead_body(tx: Transaction, body_id: BodyId) -> None:
    tx.delete(keys.dead_body(body_id))


def reapable_from(reader: Reader, body: BodyId) -> int | None:
    """The cursor of the next Reap of a body. None: it is not dead and has no leftovers, or all is gone."""
    dead = dead_body(reader, body)
    return parts.leftovers(reader, body) if dead is None else dead.cursor


def bodies_expired(reader: Reader, at: Instant) -> list[BodyId]:
    """Some bodies that were staged and not committed in their time, of the oldest 10,000 unfinished ones."""
    found = (
        keys.body_id(key) for key, row in first_rows(reader, keys.UNFINISHED) if decode_unfinished(row).expires_at <= at
    )
    return list(islice(found, limits.reap_bodies_max))


def bodies_dead(reader: Reader, died_until: Instant, count_max: int | None = None) -> list[tuple[BodyId, DeadBody]]:
    """Some bodies that died at or before an instant, of the oldest 10,000 dead ones."""
    rows = ((keys.body_id(key), decode_dead(row)) for key, row in first_rows(reader, keys.DEAD_BODIES))
    return list(
        islice((found for found in rows if found[1].died_at <= died_until), count_max or limits.reap_bodies_max)
    )


def bodies_dated_after(reader: Reader, after: Instant) -> tuple[list[BodyId], list[BodyId]]:
    """A page of the staged bodies and one of the dead bodies that a clock which was ahead has dated after this time."""
    expires_after = after + limits.staged_lifetime_ms
    staged = (
        key for key, row in first_rows(reader, keys.UNFINISHED) if decode_unfinished(row).expires_at > expires_after
    )
    dead = (key for key, row in first_rows(reader, keys.DEAD_BODIES) if decode_dead(row).died_at > after)
    most = limits.reap_bodies_max
    return list(map(keys.body_id, islice(staged, most))), list(map(keys.body_id, islice(dead, most)))


class StageExtent(msgspec.Struct, frozen=True, array_like=True, tag="stage"):
    """Name the next 1 to 256 blobs of a body that is not visible yet; the first extent (`body` None) creates it.

    Every blob is durable on its write quorum under `layout_epoch`; `gc_epoch` is the lowest epoch of its pushes.
    From here on the blobs are referenced. Refused: LAYOUT_EPOCH_OLD, GC_EPOCH_OLD, NO_SUCH_BODY (committed, given up or
    never begun), INVALID_COMMAND (not the next sequence).
    """

    body: BodyId | None
    sequence: int  # 0 for the first extent
    blobs: tuple[BlobRef, ...]
    layout_epoch: Epoch
    gc_epoch: GcEpoch
    expires_at: Instant  # from then on the body may be given up, unless it was committed or another extent came
    shards: InShards | None = None  # None: all its blobs have copies

    def fault(self) -> str:
        if not 1 <= len(self.blobs) <= limits.extent_blobs_max:
            return f"an extent of {len(self.blobs)} blobs"
        if (self.body is None) != (self.sequence == 0):
            return "the first extent, and no other, creates its body"
        fault = faults.number(self.body or 0) or faults.sequence(self.sequence) or faults.number(self.expires_at)
        return fault or faults.blobs(self.blobs) or forms.fault_of_shards(self.blobs, self.shards)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        refusal = _admit(tx, at, self.blobs, self.layout_epoch, self.gc_epoch)
        if refusal is not None:
            return refusal
        body, found = _being_staged(tx, at, self.body)
        if found is None:
            return Rejected(Reason.NO_SUCH_BODY, f"body {body} is not being staged")
        if self.sequence != found.extents_count:
            return Rejected(Reason.INVALID_COMMAND, f"expected sequence {found.extents_count}, found {self.sequence}")
        grown = BodyRow(
            FORMAT,
            owners_count=0,
            blobs_count=found.blobs_count + len(self.blobs),
            extents_count=found.extents_count + 1,
            size=found.size + sum(blob.length for blob in self.blobs),
        )
        put_body(tx, body, grown)
        put_extent(tx, body, self.sequence, self.blobs)
        put_unfinished(tx, body, self.expires_at)
        references.change(tx, added=self.blobs)
        return forms.with_shards(tx, at, Applied(at.index, BodyStaged(body)), self.blobs, self.shards)


class AbandonBody(msgspec.Struct, frozen=True, array_like=True, tag="abandon"):
    """Put a staged body that was never committed among the dead. Refused: NO_SUCH_BODY (also before it expired, when
    `is_expired` says that this is the reason)."""

    body: BodyId
    is_expired: bool

    def fault(self) -> str:
        return faults.number(self.body)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        staged = unfinished(tx, self.body)
        if staged is None:
            return Rejected(Reason.NO_SUCH_BODY, f"body {self.body} is not being staged")
        if self.is_expired and at.now < staged.expires_at:
            return Rejected(Reason.NO_SUCH_BODY, f"body {self.body} has not expired")
        drop_unfinished(tx, self.body)
        bury(tx, at, self.body)
        return Applied(at.index)


class Reap(msgspec.Struct, frozen=True, array_like=True, tag="reap"):
    """Remove the extent of a dead body at its cursor, and what it counts; with the last one the body is gone.

    Of a dead body of parts, and of the parts that a completed upload left over, some parts from the cursor on.
    Of an appended body, its last appends, back to one that has another owner.
    Refused: NO_SUCH_BODY (neither dead nor with leftovers, or the cursor has moved on).
    """

    body: BodyId
    cursor: int  # a sequence, or a part number

    def fault(self) -> str:
        return faults.number(self.body) or faults.sequence(self.cursor)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        dead = dead_body(tx, self.body)
        if dead is not None and dead.cursor == self.cursor:
            if dead.is_parts:
                _reap_parts(tx, at, self.body, dead)
            elif (row := append_rows.row_at(tx, self.body)) is not None:
                _reap_appends(tx, at, self.body, dead, row)
            else:
                _reap_extent(tx, self.body, dead)
            return Applied(at.index)
        if dead is None and parts.leftovers(tx, self.body) == self.cursor:
            _reap_leftovers(tx, at, self.body, self.cursor)
            return Applied(at.index)
        return Rejected(Reason.NO_SUCH_BODY, f"body {self.body} is not dead at {self.cursor}")


def _being_staged(tx: Transaction, at: Moment, body: BodyId | None) -> tuple[BodyId, BodyRow | None]:
    if body is None:
        return BodyId(at.index), BodyRow(FORMAT, 0, 0, 0, 0)
    return body, find(tx, body) if unfinished(tx, body) is not None else None


def claim(
    tx: Transaction, at: Moment, body: SimpleBody, size: int, layout_epoch: Epoch, gc_epoch: GcEpoch, data: bytes = b""
) -> Rejected | None:
    """Take the body of a version or part that is about to appear. The refusal, when it cannot be.

    Staged blobs are counted since they were staged: epochs matter for blobs that nothing names yet.
    `data`: the bytes of a body that the command carries instead.
    """
    if isinstance(body, StagedBody):
        return own(tx, body, size)
    if data:
        carried.add(tx, at, Carried(FORMAT, body.blobs[0].digest, data))
    return _admit(tx, at, () if data else body.blobs, layout_epoch, gc_epoch)


def own(tx: Transaction, body: StagedBody, size: int) -> Rejected | None:
    """Give an unfinished body to a version or part that is about to appear. The refusal, when it cannot be."""
    if unfinished(tx, body.body) is None:
        return Rejected(Reason.NO_SUCH_BODY, f"body {body.body} is not being staged")
    found = find(tx, body.body)
    assert found is not None, f"unfinished body {body.body} has its row"
    if (found.blobs_count, found.size) != (body.blobs_count, size):
        staged = f"{found.blobs_count} blobs of {found.size} bytes"
        return Rejected(Reason.INVALID_COMMAND, f"{staged} are staged, found {body.blobs_count} of {size}")
    put_body(tx, body.body, msgspec.structs.replace(found, owners_count=1))
    drop_unfinished(tx, body.body)
    return None


def share(tx: Transaction, body: Body) -> None:
    """Another version is about to name the body of a visible one. Inline blobs are counted when it appears."""
    if isinstance(body, InlineBlobs):
        return
    found = find(tx, body.body)
    assert found is not None and found.owners_count > 0, f"body {body.body}: expected an owner, found {found}"
    put_body(tx, body.body, msgspec.structs.replace(found, owners_count=found.owners_count + 1))


def disown(tx: Transaction, at: Moment, body: Body | None) -> None:
    """A version, part or append that named `body` vanishes. The last owner leaves it dead."""
    if body is None or isinstance(body, InlineBlobs):
        return
    found = find(tx, body.body)
    assert found is not None and found.owners_count > 0, f"body {body.body}: expected an owner, found {found}"
    if found.owners_count > 1:
        fewer = msgspec.structs.replace(found, owners_count=found.owners_count - 1)
        put_body(tx, body.body, fewer)
        if isinstance(body, AppendedBody):
            append_rows.put(tx, body.body, msgspec.structs.replace(append_rows.existing(tx, body), released_at=at.now))
    else:
        bury(tx, at, body.body, is_parts=isinstance(body, PartsBody))


class Room:
    """The rows that one removal of many versions may touch: what does not fit becomes a dead body of its own."""

    def __init__(self, versions_count: int, rows_each: int = 1) -> None:
        """`rows_each`: how many rows a removal touches beside those of the body."""
        worst = versions_count * (rows_each + limits.body_rows_max)
        self._left = max(0, limits.removal_rows_max - limits.inline_blobs_max - worst)

    def forget(self, tx: Transaction, at: Moment, version: Version) -> None:
        """Take back what a version counts, now or, when that is too many rows, by later reaping."""
        disown(tx, at, version.body)
        blobs = references.blobs_of(version.body)
        beyond = max(0, len(blobs) - limits.body_rows_max)
        if beyond <= self._left:
            self._left -= beyond
            references.change(tx, removed=blobs)
            return
        body = BodyId(version.id)  # a log index as well, and no body was created by that entry
        put_extent(tx, body, 0, blobs)
        put_dead_body(tx, body, DeadBody(FORMAT, 0, at.now))


def _admit(
    tx: Transaction, at: Moment, blobs: Sequence[BlobRef], layout_epoch: Epoch, gc_epoch: GcEpoch
) -> Rejected | None:
    """Report pushed blobs as new. They may be named only under epochs in which they cannot have been removed."""
    if not layout.accepts(tx, layout_epoch):
        return Rejected(Reason.LAYOUT_EPOCH_OLD, f"epoch {layout_epoch}")
    if gc_epoch < cluster.gc_epoch(tx) - 1:
        return Rejected(Reason.GC_EPOCH_OLD, f"epoch {gc_epoch}")
    at.effects.new_blobs.extend(blobs)
    return None


def bury(tx: Transaction, at: Moment, body: BodyId, *, is_parts: bool = False) -> None:
    """From here on the body is dead and nothing else. What it left over is reaped with the rest."""
    drop_body(tx, body)
    if is_parts:
        parts.drop_leftovers(tx, body)
    put_dead_body(tx, body, DeadBody(FORMAT, 0, at.now, is_parts))


def _reap_extent(tx: Transaction, body: BodyId, dead: DeadBody) -> None:
    blobs = extent(tx, body, dead.cursor)
    if blobs is not None:
        references.change(tx, removed=blobs)
        drop_extent(tx, body, dead.cursor)
    following = msgspec.structs.replace(dead, cursor=dead.cursor + 1)
    if extent(tx, body, following.cursor) is None:
        drop_dead_body(tx, body)
    else:
        put_dead_body(tx, body, following)


def _reap_parts(tx: Transaction, at: Moment, body: BodyId, dead: DeadBody) -> None:
    cursor = _take_parts(tx, at, body, dead.cursor, lambda _: True)
    if cursor is None:
        parts.drop_part_table(tx, body)
        drop_dead_body(tx, body)
    else:
        put_dead_body(tx, body, msgspec.structs.replace(dead, cursor=cursor))


def _reap_appends(tx: Transaction, at: Moment, body: BodyId, dead: DeadBody, row: append_rows.Append) -> None:
    """The row of the next append to release moves to the dead body, where the next step finds it."""
    blobs_count = 0
    for taken_count in range(limits.reap_parts_max):
        previous = row.previous
        blobs = references.blobs_of(row.part.body) + references.blobs_of(previous)
        blobs_count += len(blobs)
        if taken_count and blobs_count > limits.extent_blobs_max:  # a step that took none would be repeated for ever
            break
        references.change(tx, removed=blobs)
        disown(tx, at, row.part.body)
        following = _take_append(tx, at, previous, dead.died_at)
        if following is None:
            append_rows.drop(tx, body)
            drop_dead_body(tx, body)
            return
        row = following
    append_rows.put(tx, body, row)
    put_dead_body(tx, body, msgspec.structs.replace(dead, cursor=dead.cursor + 1))


def _take_append(tx: Transaction, at: Moment, body: Body, died_at: Instant) -> append_rows.Append | None:
    """Release what a reaped append extended. Returns its row if that can be reaped at once, and is removed."""
    found = find(tx, body.body) if isinstance(body, AppendedBody) else None
    if not isinstance(body, AppendedBody) or found is None or found.owners_count > 1:
        disown(tx, at, body)
        return None
    row = append_rows.existing(tx, body)
    drop_body(tx, body.body)
    if row.released_at > died_at:  # a copy or snapshot had it for longer, and its downloads get their time too
        put_dead_body(tx, body.body, DeadBody(FORMAT, 0, Instant(row.released_at)))
        return None
    append_rows.drop(tx, body.body)
    return row


def _reap_leftovers(tx: Transaction, at: Moment, body: BodyId, start: int) -> None:
    table = parts.part_table(tx, body)
    assert table is not None, f"body {body} has leftovers, and a table"
    cursor = _take_parts(tx, at, body, start, lambda number: not table.names(number))
    if cursor is None:
        parts.drop_leftovers(tx, body)
    else:
        parts.put_leftovers(tx, body, cursor)


def _take_parts(tx: Transaction, at: Moment, body: BodyId, start: int, is_taken: Callable[[int], bool]) -> int | None:
    """Remove parts from `start` on; return the number to go on from, None at the end."""
    blobs_count = 0
    found = list(islice(parts.parts(tx, body, start), limits.reap_parts_max + 1))
    for number, part in found[: limits.reap_parts_max]:
        if not is_taken(number):
            continue
        blobs = references.blobs_of(part.body)
        if blobs_count + len(blobs) > limits.extent_blobs_max:
            return number
        blobs_count += len(blobs)
        references.change(tx, removed=blobs)
        disown(tx, at, part.body)  # a staged one becomes a dead body of its own
        parts.drop_part(tx, body, number)
    return found[-1][0] if len(found) > limits.reap_parts_max else None
