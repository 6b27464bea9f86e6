"""How many bodies name each blob.        Floor: registry (pure). Called by: bodies, versions, objects, uploads.

Law: counts are derived here from lists of blobs (inline bodies and extents) that appear and vanish, never sent by
anyone; a row exists only while the count is above 0. A blob that leaves one list and enters another in one command
never passes through 0.
"""

from bisect import bisect_right
from collections.abc import Collection, Sequence
from itertools import islice
from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.model.body import BlobRef, Body, InlineBlobs
from mys3d.model.digest import DIGEST_BYTES, Digest
from mys3d.model.names import Partition
from mys3d.model.shards import Form
from mys3d.registry import coding_plans, keys, single_machine
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.transaction import Reader, Transaction

_STEP: Final = 389  # coprime to 1,024: partitions are looked at from all over the digests
_BLOBS_MIN: Final = 2_000  # enough to estimate the size of all; where there are fewer, all are counted
_BLOBS_MAX: Final = 20_000  # that are read of one partition; how far they reach into it tells how many it has
_SCANNED_PER_BLOB: Final = 2  # rows that a scan may read instead of one lookup
_SPAN: Final = 2**64 // limits.partitions_count  # of a partition, in the first eight bytes of digests


class Reference(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """How many bodies name a blob. The row exists only while it is more than 0."""

    format: int
    count: int
    length: int  # bytes of the blob
    form: Form = Form.COPIES


_reference: Final = decoder(Reference).decode


def reference(reader: Reader, digest: Digest) -> Reference | None:
    row = reader.get(keys.reference(digest))
    return None if row is None else _reference(row)


def references_of(reader: Reader, digests: Sequence[Digest]) -> dict[bytes, Reference]:
    """The rows of these blobs, which are in digest order, and perhaps of others between them.

    One scan costs a fifth of the lookups if they are most blobs of their range. It ends early if they are not.
    """
    if not digests:
        return {}
    rows_max = _SCANNED_PER_BLOB * len(digests)
    rows = list(islice(reader.scan(keys.reference(digests[0]), keys.reference(digests[-1]) + b"\x00"), rows_max))
    found = {key[1:]: _reference(row) for key, row in rows}
    if len(rows) == rows_max:
        rest = digests[bisect_right(digests, rows[-1][0][1:]) :]
        found |= {digest: row for digest in rest if (row := reference(reader, digest)) is not None}
    return found


def put_reference(tx: Transaction, blob: BlobRef, count: int, form: Form = Form.COPIES) -> None:
    tx.put(keys.reference(blob.digest), encode(Reference(FORMAT, count, blob.length, form)))


def form_of(reader: Reader, digest: Digest) -> Form | None:
    """None: nothing names the blob."""
    found = reference(reader, digest)
    return None if found is None else found.form


def form_in(row: bytes) -> Form:
    return _reference(row).form


def as_copies(row: bytes) -> bytes:
    """The same row for a blob that is not coded."""
    found = _reference(row)
    return row if found.form is Form.COPIES else encode(Reference(FORMAT, found.count, found.length))


def set_form(tx: Transaction, blob: BlobRef, form: Form) -> bool:
    """False: nothing names the blob, or it has this form already."""
    found = reference(tx, blob.digest)
    if found is None or found.form is form or found.length != blob.length:
        return False
    put_reference(tx, blob, found.count, form)
    step = 1 if form is Form.SHARDS else -1
    coding_plans.count_coded(tx, step, step * blob.length)
    return True


def drop_reference(tx: Transaction, digest: Digest) -> None:
    tx.delete(keys.reference(digest))


def digests_among(row_keys: Sequence[bytes]) -> list[Digest]:
    """The blobs of those keys that are of references."""
    letter = keys.REFERENCES[0]
    return [Digest(key[1:]) for key in row_keys if key[0] == letter]


def span_of(partition: Partition) -> tuple[int, int]:
    """The digests [start, stop) of a partition, as numbers."""
    start, stop = (int.from_bytes(key.ljust(1 + DIGEST_BYTES, b"\x00"), "big") for key in keys.references(partition))
    table = keys.REFERENCES[0] << 8 * DIGEST_BYTES
    return start - table, stop - table


def blob_of(key: bytes, row: bytes) -> tuple[BlobRef, int]:
    """The blob and count of one reference row."""
    found = _reference(row)
    return BlobRef(Digest(key[1:]), found.length), found.count


def change(tx: Transaction, removed: Sequence[BlobRef] = (), added: Sequence[BlobRef] = ()) -> None:
    """Count the blobs of one list less and of another one more."""
    if len(removed) + len(added) == 1:  # a small object comes or goes
        _count(tx, (added or removed)[0], len(added) - len(removed))
        return
    changes: dict[bytes, tuple[BlobRef, int]] = {}
    for blobs, step in ((removed, -1), (added, 1)):
        for blob in blobs:
            changes[blob.digest] = (blob, changes.get(blob.digest, (blob, 0))[1] + step)
    for blob, step in changes.values():
        if step:
            _count(tx, blob, step)


def blobs_of(body: Body | None) -> tuple[BlobRef, ...]:
    """The blobs a row itself names; those of a staged body are named by its extents."""
    return body.blobs if isinstance(body, InlineBlobs) else ()


def _count(tx: Transaction, blob: BlobRef, step: int) -> None:
    found = reference(tx, blob.digest)
    count = (0 if found is None else found.count) + step
    assert count >= 0, f"blob {blob.digest.hex()}: expected references for each body, found {count}"
    if count == 0:
        drop_reference(tx, blob.digest)
        single_machine.note_unnamed(tx, blob.digest)
        if found is not None and found.form is Form.SHARDS:
            coding_plans.count_coded(tx, -1, -found.length)
        return
    put_reference(tx, blob, count, Form.COPIES if found is None else found.form)
    if found is None:
        single_machine.note_named(tx, blob)


def references_count(reader: Reader, digest: Digest) -> int:
    """How many bodies name a blob."""
    found = reference(reader, digest)
    return 0 if found is None else found.count


def referenced(reader: Reader, partition: Partition, after: Digest | None, limit: int) -> list[BlobRef]:
    """At most `limit` blobs of a partition that some body names, after `after`, in digest order."""
    return [blob for blob, _ in with_forms(reader, partition, after, limit)]


def with_forms(reader: Reader, partition: Partition, after: Digest | None, limit: int) -> list[tuple[BlobRef, Form]]:
    """As `referenced`, each with its form."""
    found = ((Digest(key[1:]), _reference(row)) for key, row in _rows(reader, partition, after, limit))
    return [(BlobRef(digest, each.length), each.form) for digest, each in found]


class FormPage(NamedTuple):
    """The blobs of one form among some rows of a partition."""

    blobs: list[BlobRef]
    rows_count: int
    last: Digest | None  # of any form; None: there was no row


def of_form(
    reader: Reader, partition: Partition, after: Digest | None, limit: int, form: Form, last: Partition | None = None
) -> FormPage:
    """Read at most `limit` rows of a partition, or of all from it to `last`, after `after`, in digest order."""
    rows = _rows(reader, partition, after, limit, last)
    blobs = [BlobRef(Digest(key[1:]), each.length) for key, row in rows if (each := _reference(row)).form is form]
    return FormPage(blobs, len(rows), Digest(rows[-1][0][1:]) if rows else None)


def _rows(
    reader: Reader, partition: Partition, after: Digest | None, limit: int, last: Partition | None = None
) -> list[tuple[bytes, bytes]]:
    start, stop = keys.references(partition)
    stop = stop if last is None else keys.references(last)[1]
    rows = reader.scan(start if after is None else max(start, keys.reference(after) + b"\x00"), stop)
    return list(islice(rows, limit))


def average_partition(
    reader: Reader,
    among: Collection[int] = range(limits.partitions_count),
    form: Form | None = None,
    length_min: int = 0,
) -> tuple[float, float]:
    """How many blobs and bytes of one form, or of any, these partitions have on average: an estimate from a sample.

    Blobs below `length_min` are left out."""
    partitions_count = seen_count = blobs_count = bytes_count = 0
    for step in range(limits.partitions_count):
        number = Partition(step * _STEP % limits.partitions_count)
        if number not in among or seen_count >= _BLOBS_MIN:
            continue
        rows = with_forms(reader, number, None, _BLOBS_MAX)
        found = [blob for blob, its_form in rows if form in (None, its_form) and blob.length >= length_min]
        if len(rows) == _BLOBS_MAX:
            factor = _SPAN / (int.from_bytes(rows[-1][0].digest[:8], "big") % _SPAN + 1)
            return factor * len(found), factor * sum(blob.length for blob in found)
        partitions_count += 1
        seen_count += len(rows)
        blobs_count += len(found)
        bytes_count += sum(blob.length for blob in found)
    return blobs_count / partitions_count, bytes_count / partitions_count


def average_copies(reader: Reader, among: Collection[int] = range(limits.partitions_count)) -> tuple[float, float]:
    """As `average_partition`, of the blobs that are stored as copies: what moves when a partition gets a new home."""
    return average_partition(reader, among, Form.COPIES)
