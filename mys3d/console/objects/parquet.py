"""The schema of a Parquet file, from its footer.

Invariant: a file is a stranger's: every length is checked before it is used, and depth and number of elements are
bounded.
Source: Apache Parquet, "File Format" and parquet.thrift (FileMetaData, SchemaElement); Apache Thrift, "Thrift Compact
protocol encoding".
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from mys3d import limits

TAIL_BYTES: Final = 8  # of a file: the length of its footer, and PAR1
_MAGIC: Final = b"PAR1"
_DEPTH_MAX: Final = 32
_VARINT_BYTES_MAX: Final = 10
_TYPES: Final = ("boolean", "int32", "int64", "int96", "float", "double", "byte array", "fixed bytes")
_REPETITIONS: Final = ("required", "optional", "repeated")
_CONVERTED: Final = (
    "string", "map", "map entry", "list", "enum", "decimal", "date", "time", "time", "timestamp", "timestamp", "uint8",
    "uint16", "uint32", "uint64", "int8", "int16", "int32", "int64", "json", "bson", "interval",
)  # fmt: skip
_LOGICAL: Final = {
    1: "string", 2: "map", 3: "list", 4: "enum", 5: "decimal", 6: "date", 7: "time", 8: "timestamp", 10: "integer",
    11: "null", 12: "json", 13: "bson", 14: "uuid", 15: "float16", 16: "variant", 17: "geometry", 18: "geography",
    19: "file", 20: "vector",
}  # fmt: skip


class NotParquet(ValueError):
    """The bytes are not the footer of a Parquet file."""


@dataclass(frozen=True, slots=True)
class Column:
    """`depth`: 0 for columns of the file, more for those inside others."""

    name: str
    kind: str
    repetition: str
    depth: int


@dataclass(frozen=True, slots=True)
class Schema:
    rows_count: int
    columns: list[Column]


def footer_bytes(tail: bytes) -> int:
    """How long the footer is, by the last bytes of a file. Raises NotParquet."""
    if len(tail) != TAIL_BYTES or tail[4:] != _MAGIC:
        raise NotParquet("the file does not end with PAR1")
    return int.from_bytes(tail[:4], "little")


def schema_of(footer: bytes) -> Schema:
    """Read the first fields of a footer; what follows them may be missing. Raises NotParquet."""
    try:
        found = _Reader(footer).struct(_DEPTH_MAX, until=3)
        return Schema(int(found[3]), _columns(found[2]))
    except (IndexError, KeyError, TypeError, AttributeError, ValueError) as error:
        raise NotParquet(f"the footer cannot be read: {error}") from error


def _columns(elements: list[Mapping[int, Any]]) -> list[Column]:
    """Elements come depth first, each with the number of its children; the first one is the file itself."""
    found, open_children = [], [int(elements[0].get(5, 0))]
    for element in elements[1:]:
        while open_children and open_children[-1] == 0:
            open_children.pop()
        if not open_children or len(open_children) > _DEPTH_MAX:
            raise ValueError("its columns do not form a tree")
        open_children[-1] -= 1
        name, repetition = element[4].decode("utf-8", "replace"), _REPETITIONS[element.get(3, 0)]
        found.append(Column(name, _kind(element), repetition, len(open_children) - 1))
        if element.get(5):
            open_children.append(int(element[5]))
    return found


def _kind(element: Mapping[int, Any]) -> str:
    if 6 in element:
        return _CONVERTED[element[6]]
    if element.get(10):
        return _LOGICAL.get(next(iter(element[10])), "?")
    return _TYPES[element[1]] if 1 in element else "group"


class _Reader:
    """Values of the compact protocol. Raises IndexError where the bytes end."""

    def __init__(self, data: bytes) -> None:
        self._data = data
        self._at = 0
        self._values_left = limits.console_parquet_values_max

    def struct(self, depth: int, until: int = 0) -> dict[int, Any]:
        """The fields of a struct by their numbers. `until`: stop after this one; 0: read all."""
        found: dict[int, Any] = {}
        number = 0
        while (head := self._byte()) != 0:
            number = number + (head >> 4) if head >> 4 else self._signed()
            kind = head & 15
            found[number] = kind == 1 if kind in (1, 2) else self._value(kind, depth)
            if number == until:
                break
        return found

    def _value(self, kind: int, depth: int) -> Any:
        if depth == 0:
            raise ValueError("it is too deep")
        self._values_left -= 1
        if self._values_left < 0:
            raise ValueError("it has too many values")
        match kind:
            case 1 | 2 | 3:
                return self._byte()
            case 4 | 5 | 6:
                return self._signed()
            case 7 | 8:
                return self._bytes(8 if kind == 7 else self._varint())
            case 9 | 10:
                return self._list(depth - 1)
            case 12:
                return self.struct(depth - 1)
        raise ValueError(f"it has a value of the unknown kind {kind}")

    def _byte(self) -> int:
        self._at += 1
        return self._data[self._at - 1]

    def _varint(self) -> int:
        found = 0
        for place in range(_VARINT_BYTES_MAX):
            byte = self._byte()
            found |= (byte & 127) << 7 * place
            if byte < 128:
                return found
        raise ValueError("it has a number that is too long")

    def _signed(self) -> int:
        found = self._varint()
        return (found >> 1) ^ -(found & 1)

    def _bytes(self, count: int) -> bytes:
        self._at += count
        if self._at > len(self._data):
            raise IndexError("it ends too early")
        return self._data[self._at - count : self._at]

    def _list(self, depth: int) -> list[Any]:
        head = self._byte()
        count = head >> 4 if head >> 4 < 15 else self._varint()
        if count > len(self._data) - self._at:  # an element takes a byte at least
            raise IndexError("it ends too early")
        return [self._value(head & 15, depth) for _ in range(count)]
