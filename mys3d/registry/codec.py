"""Records as bytes.        Floor: registry (pure). Called by: every noun, commands.

Law: equal values have equal bytes on every node. Rows are our own writing: one that does not decode is RowDamaged.
Encoding: msgpack arrays (msgspec), a format number first; docs/formats/registry.md.
"""

from collections.abc import Callable, Iterable, Mapping
from operator import attrgetter
from typing import Final, Generic, TypeVar

import msgspec
from msgspec.structs import astuple

from mys3d.model.objects import Version
from mys3d.model.usage import Held

FORMAT: Final = 1  # of every record and proposal written today

T = TypeVar("T")


class RowDamaged(Exception):
    """A row of this node is not what was written. Pass it to `Registry.report_corruption`: no row is trusted then."""


_encode: Final = msgspec.msgpack.Encoder().encode


# Rows that have grown since the first release, and how many fields it wrote. Later ones are left out while they have
# their default: during an upgrade, members with older and with newer software write the same bytes.
_GROWN: Final[Mapping[str, int]] = {
    "Bucket": 10,
    "BucketNameRow": 3,
    "Cluster": 4,
    "ClusterSettings": 5,
    "Copy": 6,
    "Credential": 6,
    "Job": 7,
    "Member": 10,
    "NamedPolicy": 11,
    "Noted": 8,
    "NowRow": 2,
    "Part": 6,
    "PartTableRow": 2,
    "Reference": 3,
    "Replication": 2,
    "Rights": 13,
    "Schedule": 19,
    "Snapshot": 7,
    "SnapshotSchedule": 4,
    "Upload": 10,
    "User": 5,
    "Version": 10,
}
# Rows whose second field is such a record, and how many fields of it they had in the first release that wrote them.
_HOLDING_GROWN: Final[Mapping[str, int]] = {"DeletedBucket": 13, "Kept": 14}
_ARRAY: Final = 0x90  # MessagePack: an array of at most 15 begins with this and its length, and None is one byte
_LATER: Final = attrgetter(*Version.__struct_fields__[_GROWN["Version"] :])
_NONES: Final = (None,) * (len(Version.__struct_fields__) - _GROWN["Version"])
_HELD_FIELDS: Final = 9  # the default of all later ones is 0
_SHORTEST: Final = bytes((_ARRAY + _GROWN["Version"],))


def encode(record: msgspec.Struct) -> bytes:
    kind = type(record).__name__
    count = _GROWN.get(kind)
    if count is None:
        if kind not in _HOLDING_GROWN:
            return _encode(record)
        format_number, inner, *rest = astuple(record)
        return _encode((format_number, _shortened(inner, _HOLDING_GROWN[kind]), *rest))
    if type(record) is Version:  # each write to an object makes some
        return _without_ends(record, count)
    return _encode(_shortened(record, count))


def encode_counters(record: msgspec.Struct, held: Held) -> bytes:
    """For a row whose second field is `held`, which has grown in the same way as the rows in `_GROWN`."""
    figures = astuple(held)
    if any(figures[_HELD_FIELDS:]):
        return _encode(record)
    fields = list(astuple(record))
    fields[1] = figures[:_HELD_FIELDS]
    return _encode(fields)


def _without_ends(record: Version, count: int) -> bytes:
    """As `_shortened`, where None is the default of all later fields. Measured: 0.5 us more than writing them all."""
    data, names = _encode(record), record.__struct_fields__
    if _LATER(record) == _NONES:
        return _SHORTEST + data[1 : -len(_NONES)]
    stop = len(names)
    while stop > count and getattr(record, names[stop - 1]) is None:
        stop -= 1
    return bytes((_ARRAY + stop,)) + data[1 : len(data) - len(names) + stop]


def _shortened(record: msgspec.Struct, count: int) -> list[object]:
    """The first `count` fields, and those after them up to the last one that has not its default."""
    names, defaults = record.__struct_fields__, record.__struct_defaults__
    stop = len(names)
    while stop > count and getattr(record, names[stop - 1]) == defaults[stop - 1 - len(names)]:
        stop -= 1
    return [getattr(record, name) for name in names[:stop]]


class RowDecoder(msgspec.Struct, Generic[T], frozen=True):
    """The decoder of one kind of record. Rows are our own writing: a row that does not decode is damage."""

    kind: str
    _decode: Callable[[bytes], T]

    def decode(self, row: bytes) -> T:
        """Raises RowDamaged."""
        try:
            return self._decode(row)
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise self._damaged(error) from error

    def decode_all(self, rows: Iterable[bytes]) -> list[T]:
        """As `decode`, without a call of Python for each row."""
        try:
            return list(map(self._decode, rows))
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise self._damaged(error) from error

    def _damaged(self, error: Exception) -> RowDamaged:
        return RowDamaged(f"a row of kind {self.kind} does not decode: {error}")


def decoder(kind: type[T]) -> RowDecoder[T]:
    return RowDecoder(kind.__name__, msgspec.msgpack.Decoder(kind).decode)
