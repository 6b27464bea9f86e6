"""Parts, while they are uploaded and as the body of an object.        Floor: registry (pure).

Law: a part stays where it was put. Completing an upload writes a table of the parts that count, and touches no part;
what the table does not name is left over, and reaped.
"""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from itertools import islice
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.body import PartsBody
from mys3d.model.names import BodyId, UploadId
from mys3d.model.sealing import plain_length
from mys3d.model.uploads import Part, PartRun, PartTable, runs_of
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.transaction import Reader, Transaction


class PartTableRow(msgspec.Struct, frozen=True, array_like=True):
    """Which parts make an object, as few runs of equal parts."""

    format: int
    runs: tuple[PartRun, ...]
    has_lengths: bool = False  # some parts are compressed, and the runs hold original lengths instead of stored sizes


class LeftoversRow(msgspec.Struct, frozen=True, array_like=True):
    """Parts that a completed upload did not name. Those below `cursor` are gone."""

    format: int
    cursor: int  # a part number


decode_part: Final = decoder(Part).decode
_table: Final = decoder(PartTableRow).decode
_leftovers: Final = decoder(LeftoversRow).decode


def part(reader: Reader, upload_id: int, number: int) -> Part | None:
    row = reader.get(keys.part(upload_id, number))
    return None if row is None else decode_part(row)


def put_part(tx: Transaction, upload_id: int, number: int, record: Part) -> None:
    tx.put(keys.part(upload_id, number), encode(record))


def drop_part(tx: Transaction, upload_id: int, number: int) -> None:
    tx.delete(keys.part(upload_id, number))


def parts(reader: Reader, upload_id: int, from_number: int = 0) -> Iterator[tuple[int, Part]]:
    """The parts of an upload from a number on, in order."""
    for key, row in reader.scan(*keys.parts_from(upload_id, from_number)):
        yield keys.part_number(key), decode_part(row)


def all_parts(reader: Reader) -> Iterator[tuple[bytes, Part]]:
    """Every part there is, with the key of its row."""
    for key, row in reader.scan(*keys.stretch(keys.PARTS)):
        yield key, decode_part(row)


def part_table(reader: Reader, body: BodyId) -> PartTable | None:
    """The table of a body as it is stored. None: it has none, or was removed and reaped."""
    row = reader.get(keys.part_table(body))
    return None if row is None else _unpacked(row)[0]


@lru_cache(maxsize=limits.part_tables_kept)  # ranged reads of one object ask for it again and again
def _unpacked(row: bytes) -> tuple[PartTable, bool]:
    record = _table(row)
    return PartTable(record.runs), record.has_lengths


def part_lengths_of(reader: Reader, body: PartsBody) -> PartTable | None:
    """As `parts_of`, in the bytes that clients see of an object that is not encrypted."""
    return part_table(reader, body.body)


def plain_parts_of(reader: Reader, body: PartsBody) -> PartTable | None:
    """As `parts_of`, in bytes of the plain text of an encrypted object."""
    row = reader.get(keys.part_table(body.body))
    return None if row is None else _decrypted(row)


@lru_cache(maxsize=limits.part_tables_kept)
def _decrypted(row: bytes) -> PartTable:
    return PartTable(tuple(replace(run, size=plain_length(run.size)) for run in _table(row).runs))


def put_part_table(tx: Transaction, body: BodyId, runs: tuple[PartRun, ...], has_lengths: bool = False) -> None:
    tx.put(keys.part_table(body), encode(PartTableRow(FORMAT, runs, has_lengths)))


def drop_part_table(tx: Transaction, body: BodyId) -> None:
    tx.delete(keys.part_table(body))


def leftovers(reader: Reader, body: BodyId) -> int | None:
    """From which number on a body may have parts that it does not name. None: it has none."""
    row = reader.get(keys.leftovers(body))
    return None if row is None else _leftovers(row).cursor


def put_leftovers(tx: Transaction, body: BodyId, cursor: int) -> None:
    tx.put(keys.leftovers(body), encode(LeftoversRow(FORMAT, cursor)))


def drop_leftovers(tx: Transaction, body: BodyId) -> None:
    tx.delete(keys.leftovers(body))


def parts_of(reader: Reader, body: PartsBody) -> PartTable | None:
    """Where the parts of an object lie in its stored bytes. None: the body was removed and reaped.

    If some are compressed, this reads the row of each part. Requests of clients do not need it then.
    """
    row = reader.get(keys.part_table(body.body))
    if row is None:
        return None
    table, has_lengths = _unpacked(row)
    if not has_lengths:
        return table
    sizes = [(number, each.size) for number, each in parts(reader, body.body) if table.names(number)]
    return PartTable(runs_of(sizes)) if len(sizes) == table.parts_count else None


def part_at(reader: Reader, body: PartsBody, ordinal: int) -> Part | None:
    """One part of an object, by its place from 1. None: there are fewer, or the body was removed and reaped."""
    table = part_table(reader, body.body)
    if table is None or table.part_range(ordinal) is None:
        return None
    return part(reader, body.body, table.number(ordinal))


def uploaded_parts(reader: Reader, upload_id: UploadId, after: int, limit: int) -> list[tuple[int, Part]]:
    """At most `limit` parts of an open upload whose numbers are above `after`, in order."""
    return list(islice(parts(reader, upload_id, after + 1), limit))


def named_parts(reader: Reader, upload_id: UploadId, numbers: Sequence[int]) -> dict[int, Part]:
    """Those parts of an open upload that are there of ascending `numbers`. Costs no more than the list is long."""
    possible = [number for number in numbers if 1 <= number <= limits.parts_max]
    if not possible:
        return {}
    found = dict(uploaded_parts(reader, upload_id, possible[0] - 1, len(possible)))  # as a rule they are all there
    for number in possible:
        single = None if number in found else part(reader, upload_id, number)
        if single is not None:
            found[number] = single
    return found


def bodies_with_leftovers(reader: Reader) -> list[BodyId]:
    """Some bodies with parts that they do not name."""
    return [keys.body_id(key) for key, _ in islice(first_rows(reader, keys.LEFTOVERS), limits.reap_bodies_max)]


def first_rows(reader: Reader, table: bytes) -> Iterator[tuple[bytes, bytes]]:
    return islice(reader.scan(*keys.stretch(table)), limits.scan_rows_max)
