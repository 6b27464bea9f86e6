"""XML documents as frozen records.        Floor: s3 (pure). Called by: table, operations.

Law: a document is checked against its record while it is parsed, and parsing ends at the first unknown element. Nothing
is built that has no place in a record, so each byte of a document costs a bounded number of bytes of memory. White
space between elements is ignored, and so is the namespace of an element; in a leaf every byte counts.

A record is a frozen struct. Each field is annotated `Annotated[X, Element("Name")]`, where X is `str`, `int`,
`bool`, a record, or `tuple[..., ...]` of one of these for repeated elements; a default means "may be absent". An
`Attribute("name")` in the place of an element is read from the start tag; attributes that no field names are ignored.
"""

import re
import types
from collections.abc import Callable, Mapping
from typing import Annotated, Any, Final, TypeGuard, TypeVar, Union, get_args, get_origin
from xml.parsers import expat

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.s3.xml import XSI_NAMESPACE, Node

Record = TypeVar("Record")

_SEPARATOR: Final = "\f"  # after the namespace in names from expat: no document can contain it
_ANY: Final = "*"  # in place of the name of a root element
_SHOWN_CHARS_MAX: Final = 100  # of a name in a refusal
_PREFIXES: Final = {"xsi": XSI_NAMESPACE}
_UTF16: Final = {b"\xff\xfe": "utf-16", b"\xfe\xff": "utf-16", b"<\0": "utf-16-le", b"\0<": "utf-16-be"}  # XML 1.0, F.1
_LATIN: Final = re.compile(rb"""<\?xml[^>]{1,80}encoding\s*=\s*["'](iso-8859-1|windows-1252)["']""", re.IGNORECASE)
# Some SDKs name a root element after its shape or member in the API model, and Amazon S3 accepts that.
_OTHER_ROOTS: Final[Mapping[str, tuple[str, ...]]] = {
    "CompleteMultipartUpload": ("CompletedMultipartUpload", "MultipartUpload"),
    "LegalHold": ("ObjectLockLegalHold",),
    "LifecycleConfiguration": ("BucketLifecycleConfiguration",),
    "Retention": ("ObjectLockRetention",),
}


class Element(msgspec.Struct, frozen=True):
    """The name of the element that a field holds, and how often a repeated one may occur. None: no limit of its own."""

    name: str
    count_max: int | None = None


class Attribute(Element, frozen=True):
    """The name of the attribute that a field holds."""


class _Slot(msgspec.Struct, frozen=True):
    """What an element, or an attribute, becomes."""

    field: str
    is_repeated: bool
    count_max: int | None
    read: Callable[[str], object] | None  # converts the text of a leaf; None: it is a record
    shape: "_Shape | None"


class _Shape(msgspec.Struct, frozen=True):
    """What a record looks like on the wire. Names of attributes include their namespace, as expat reports them."""

    make: Callable[..., object]
    elements: Mapping[str, _Slot]
    attributes: Mapping[str, _Slot]
    required: frozenset[str]
    repeated: tuple[str, ...]

    def build(self, values: dict[str, Any]) -> object:
        """Raises S3Error MalformedXML when something is missing."""
        if not self.required <= values.keys():
            raise S3Error("MalformedXML")
        for field in self.repeated:
            if field in values:
                values[field] = tuple(values[field])
        return self.make(**values)


def read(record: type[Record], root: str | None, document: bytes) -> Record:
    """Build a `record` from a document with this root element (None: any). Raises S3Error MalformedXML."""
    document = _in_utf8(document.lstrip())
    # Expat would detect UTF-16 again, which could hide an entity. An entity could stand for any length.
    if b"\0" in document[:4] or b"<!ENTITY" in document:
        raise S3Error("MalformedXML")
    roots = (_ANY,) if root is None else (root, *_OTHER_ROOTS.get(root, ()))
    builder = _Builder(dict.fromkeys(roots, _Slot(_ANY, False, None, None, _shape(record))))
    parser = builder.parser()
    size = limits.xml_slice_bytes
    try:
        for start in range(0, len(document), size):  # after an error expat would still parse the rest of its input
            parser.Parse(document[start : start + size], False)
            if start > max(0, parser.CurrentByteIndex):  # and it parses an open tag or comment again with each slice
                raise _Refused("a tag or comment is longer than a slice")
        parser.Parse(b"", True)
    except (expat.ExpatError, _Refused) as error:
        raise S3Error("MalformedXML") from error
    found: Record = builder.values[_ANY]
    return found


def _in_utf8(document: bytes) -> bytes:
    """Convert from UTF-16, or from the Latin encoding that it declares. Raises S3Error MalformedXML.

    Valid UTF-8 is read as such whatever it declares: some writers always declare UTF-16.
    """
    try:
        if encoding := _UTF16.get(document[:2]):
            return document.decode(encoding).encode()
        if (declared := _LATIN.match(document)) and not _is_utf8(document):
            return document.decode(declared[1].decode()).encode()
    except UnicodeError as error:
        raise S3Error("MalformedXML") from error
    return document


def _is_utf8(document: bytes) -> bool:
    return document.decode(errors="ignore").encode() == document


def tree_of(record: object) -> dict[str, Node]:
    """What `read` makes a record of, for `xml.write`. What says what it says by default is left out."""
    tree = dict[str, Node]()
    for field in fields(type(record)):
        value, place = getattr(record, field.name), get_args(field.type)[1]
        if value is None or value == field.default:
            continue
        name = f"@{place.name}" if isinstance(place, Attribute) else place.name
        tree[name] = [_node_of(each) for each in value] if isinstance(value, tuple) else _node_of(value)
        if isinstance(place, Attribute) and ":" in place.name:
            prefix = place.name.partition(":")[0]
            tree[f"@xmlns:{prefix}"] = _PREFIXES[prefix]
    return tree


def _node_of(value: object) -> Node:
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value) if isinstance(value, str | int) else tree_of(value) or None


class _Refused(Exception):
    """The document has something that no S3 document needs."""


class _Builder:
    """Makes records while expat reads. `values`: of the fields of the element that is open now."""

    def __init__(self, outermost: Mapping[str, _Slot]) -> None:
        self.values: dict[str, Any] = {}
        self._elements = outermost  # that may occur in the one that is open now
        self._text: list[str] | None = None  # of a leaf; None: a record is open
        self._text_left = 0  # characters that it may still have
        self._around: list[tuple[Mapping[str, _Slot], dict[str, Any], _Slot]] = []
        self._namespaces: set[tuple[str | None, str | None]] = set()
        self._attributes_count = 0

    def parser(self) -> expat.XMLParserType:
        made = expat.ParserCreate("utf-8", _SEPARATOR)  # whatever the document says of its encoding
        made.buffer_text = True
        made.ordered_attributes = True
        made.StartElementHandler = self._start
        made.EndElementHandler = self._end
        made.CharacterDataHandler = self._characters
        made.StartNamespaceDeclHandler = self._declare
        made.StartDoctypeDeclHandler = self._refuse_doctype
        return made

    def _start(self, name: str, attributes: list[str]) -> None:
        name = name.rpartition(_SEPARATOR)[2]
        slot = self._elements.get(name) or self._elements.get(_ANY)
        if slot is None:
            shown = name[:_SHOWN_CHARS_MAX]
            raise S3Error("MalformedXML", Message("s3_settings.element", name=shown))
        if slot.field in self.values and not slot.is_repeated:
            raise _Refused("an element that occurs twice")
        self._around.append((self._elements, self.values, slot))
        if slot.shape is None:
            self._elements, self._text, self._text_left = _NOTHING, [], limits.xml_text_chars_max
        else:
            self._elements, self.values = slot.shape.elements, {}
        if attributes:
            self._take(slot, attributes)

    def _take(self, slot: _Slot, attributes: list[str]) -> None:
        self._attributes_count += len(attributes) // 2
        if self._attributes_count > limits.xml_attributes_max:
            raise _Refused(f"more than {limits.xml_attributes_max} attributes")
        if slot.shape is not None:
            for name, text in zip(attributes[::2], attributes[1::2], strict=True):
                known = slot.shape.attributes.get(name)
                if known is not None and known.read is not None:
                    self.values[known.field] = known.read(text)

    def _characters(self, text: str) -> None:
        if self._text is not None:
            self._text.append(text)
            self._text_left -= len(text)
            if self._text_left < 0:
                raise _Refused(f"a text of more than {limits.xml_text_chars_max} characters")
        elif not text.isspace():
            raise _Refused("text between elements")

    def _end(self, _name: str) -> None:
        inside = self.values
        self._elements, self.values, slot = self._around.pop()
        if self._text is not None:
            assert slot.read is not None
            found = slot.read("".join(self._text))
            self._text = None
        else:
            assert slot.shape is not None
            found = slot.shape.build(inside)
        if not slot.is_repeated:
            self.values[slot.field] = found
            return
        same = self.values.setdefault(slot.field, [])
        same.append(found)
        if slot.count_max is not None and len(same) > slot.count_max:
            raise _Refused(f"more than {slot.count_max} times the same element")

    def _declare(self, prefix: str | None, uri: str | None) -> None:
        """Each name includes its namespace, so namespaces must be short and few."""
        self._namespaces.add((prefix, uri))
        if len(self._namespaces) > limits.xml_namespaces_max or len(uri or "") > limits.xml_namespace_chars_max:
            raise _Refused("too many namespaces, or too long ones")

    def _refuse_doctype(self, *_found: object) -> None:
        raise _Refused("a document type declaration")


_NOTHING: Final[Mapping[str, _Slot]] = {}


def elements(record: type[object]) -> dict[str, object]:
    """The elements that `record` knows, and what each of them, or each repetition, is read as."""
    found: dict[str, object] = {}
    for field in fields(record):
        kind, place = get_args(field.type)
        kind = bare(kind)
        found[place.name] = get_args(kind)[0] if get_origin(kind) is tuple else kind
    return found


_SHAPES: Final[dict[type[object], _Shape]] = {}  # one entry per record class of the program


def _shape(record: type[object]) -> _Shape:
    if record not in _SHAPES:
        _SHAPES[record] = _survey(record)
    return _SHAPES[record]


def _survey(record: type[object]) -> _Shape:
    found: dict[type[Element], dict[str, _Slot]] = {Element: {}, Attribute: {}}
    for field in fields(record):
        assert get_origin(field.type) is Annotated, f"the field {field.name} has no place on the wire"
        kind, place = get_args(field.type)
        slot = _slot(field.name, bare(kind), place.count_max)
        found[type(place)][_wire_name(place)] = slot
    slots = {slot.field: slot for part in found.values() for slot in part.values()}
    return _Shape(
        make=record,
        elements=found[Element],
        attributes=found[Attribute],
        required=frozenset(field.name for field in fields(record) if field.required),
        repeated=tuple(name for name, slot in slots.items() if slot.is_repeated),
    )


def _slot(field: str, kind: object, count_max: int | None) -> _Slot:
    is_repeated = get_origin(kind) is tuple
    if is_repeated:
        kind = get_args(kind)[0]
    read = _READERS.get(kind)
    if read is not None:
        return _Slot(field, is_repeated, count_max, read, None)
    assert isinstance(kind, type)
    return _Slot(field, is_repeated, count_max, None, _shape(kind))


def _wire_name(place: Element) -> str:
    """An attribute is in the namespace of its prefix."""
    prefix, _, name = place.name.rpartition(":")
    return f"{_PREFIXES[prefix]}{_SEPARATOR}{name}" if prefix else name


def is_record(kind: object) -> TypeGuard[type[msgspec.Struct]]:
    return isinstance(kind, type) and issubclass(kind, msgspec.Struct)


def fields(record: type[object]) -> tuple[msgspec.structs.FieldInfo, ...]:
    assert is_record(record), f"{record.__name__} is not a struct"
    return msgspec.structs.fields(record)


def bare(hint: object) -> object:
    """Return `X` of `X | None`, and any other annotation unchanged."""
    if get_origin(hint) in (types.UnionType, Union):  # Union: when X is not a class, such as a NewType
        return next(part for part in get_args(hint) if part is not type(None))
    return hint


def _integer(text: str) -> int:
    text = text.strip().removeprefix("+")
    if not (text.isascii() and text.isdigit() and len(text) <= 19):
        raise S3Error("MalformedXML")
    return int(text)


def _boolean(text: str) -> bool:
    text = text.strip().lower()
    if text not in ("true", "false", "1", "0"):
        raise S3Error("MalformedXML")
    return text in ("true", "1")


_READERS: Final[Mapping[object, Callable[[str], object]]] = {str: str, int: _integer, bool: _boolean}
