"""The operation table: one row is route, permission and parameters.        Floor: s3 (pure). Called by: operations.

Law: a record says once where each of its fields is in a request; nothing else of the request reaches the operation. An
empty number in a query counts as absent, as in S3. A condition that a write does not support is refused, since it
protects something. A test compares each row with the S3 model of botocore.

    class GetObject(msgspec.Struct, frozen=True):
        bucket: Annotated[str, Uri("Bucket")]
        key: Annotated[str, Uri("Key")]
        range: Annotated[str | None, Header("Range")] = None

    @operation("GET", "/{Bucket}/{Key+}", GetObject)
    async def get_object(call: Call, request: GetObject) -> Response: ...
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Annotated, Any, Final, NewType, TypeVar, get_args, get_origin

import msgspec

from mys3d.errors import S3Error
from mys3d.model.declarations import Declaration, Impact
from mys3d.s3 import conditions, schema
from mys3d.s3.message import Response
from mys3d.s3.uri import Target

Long = NewType("Long", int)  # a number of 64 bits, as sizes are; an `int` has 32
Metadata = tuple[tuple[str, str], ...]


class Uri(msgspec.Struct, frozen=True):
    """`Bucket` or `Key` of the path."""

    name: str


class Query(msgspec.Struct, frozen=True):
    """A pair of the query."""

    name: str


class Header(msgspec.Struct, frozen=True):
    """A header, by its name on the wire."""

    name: str


class PrefixHeaders(msgspec.Struct, frozen=True):
    """Every header with this prefix: its name without the prefix, and its value, sorted."""

    prefix: str


class XmlBody(msgspec.Struct, frozen=True):
    """The XML body, by the name of its root element; the field's annotation is its record."""

    root: str
    bytes_max: int
    malformed: str = "MalformedXML"  # the error code for a document that cannot be parsed


class TextBody(msgspec.Struct, frozen=True):
    """A body that is a text and no XML, such as a policy; `name` is what S3 calls it."""

    name: str
    bytes_max: int


Place = Uri | Query | Header | PrefixHeaders | XmlBody | TextBody


class Field(msgspec.Struct, frozen=True):
    """One field of a record, and where it sits."""

    name: str
    place: Place
    kind: object  # str, int, Long, bool, Metadata or a record; None: no value is taken
    is_required: bool


@dataclass(frozen=True, eq=False)
class Row:
    """One operation. What follows from the fields of its record is worked out for its first request."""

    name: str  # as AWS names it
    method: str
    uri: str
    record: type[object]
    declaration: Declaration
    grants: Callable[..., Awaitable[Any]] | None  # of call and record: what a request would grant to others
    reads_snapshots: bool  # its bucket may be a snapshot
    is_page: bool  # it answers with a page of a list
    run: Callable[..., Awaitable[Response]]

    @property
    def action(self) -> str:
        return self.declaration.permission

    @cached_property
    def fields(self) -> tuple[Field, ...]:
        return tuple(map(_field, schema.fields(self.record)))

    @cached_property
    def payload(self) -> Field | None:
        """None: no document in the body."""
        return next((field for field in self.fields if isinstance(field.place, XmlBody | TextBody)), None)

    @cached_property
    def headers(self) -> Mapping[str, Field]:
        """Those of the record, by name in lower case, and the conditions that it does not support."""
        own = {field.place.name: field for field in self.fields if isinstance(field.place, Header)}
        return _refused(self.method, self.name) | own

    @cached_property
    def queries(self) -> Mapping[str, Field]:
        return {field.place.name: field for field in self.fields if isinstance(field.place, Query)}

    @cached_property
    def is_overridable(self) -> bool:
        """True if its query may override headers of the response."""
        return any(name.startswith(_OVERRIDE) for name in self.queries)

    @cached_property
    def paths(self) -> tuple[tuple[str, bool], ...]:
        """The names of the fields from the path. True: the bucket, else the key."""
        return tuple((each.name, each.place.name == "Bucket") for each in self.fields if isinstance(each.place, Uri))

    @cached_property
    def others(self) -> tuple[Field, ...]:
        """The fields from several headers, or from the body."""
        return tuple(field for field in self.fields if not isinstance(field.place, Uri | Header | Query))

    @cached_property
    def required(self) -> frozenset[str]:
        """The names of the fields without a default."""
        return frozenset(field.name for field in self.fields if field.is_required)


class Wire(msgspec.Struct, frozen=True):
    """The input of `bind`, as text: header names in lower case, repeated headers joined by commas, and the first of
    equal names in the query."""

    target: Target
    query: Mapping[str, str]
    headers: Mapping[str, str]


TABLE: Final[dict[str, Row]] = {}
_OVERRIDE: Final = "response-"

Handler = TypeVar("Handler", bound=Callable[..., Awaitable[Response]])


def operation(
    method: str,
    uri: str,
    record: type[object],
    *,
    action: str = "",
    grants: Callable[..., Awaitable[Any]] | None = None,
    reads_snapshots: bool = False,
) -> Callable[[Handler], Handler]:
    """Put the decorated function into the table, under the name of `record`.

    `action`: the right that it needs, where Amazon names it differently from the operation. `grants`: the
    operation can give others access, and this function says which. The audit log gets no field of a record.
    `reads_snapshots`: its bucket may be a snapshot; it must then read objects through `Call.rows`.
    """
    assert not reads_snapshots or method in ("GET", "HEAD"), "a snapshot never changes"
    impact = Impact.GRANT if grants is not None else Impact.READ if method in ("GET", "HEAD") else Impact.CHANGE

    def enter(run: Handler) -> Handler:
        assert record.__name__ not in TABLE, f"{record.__name__} is in the table twice"
        TABLE[record.__name__] = Row(
            name=record.__name__,
            method=method,
            uri=uri,
            record=record,
            declaration=Declaration(action or f"s3:{record.__name__}", impact),
            grants=grants,
            reads_snapshots=reads_snapshots,
            is_page=record.__name__.startswith("List") and not record.__name__.startswith("Listen"),
            run=run,
        )
        return run

    return enter


# They replace no object. Some clients send the condition of an upload with each of its requests.
_UNFINISHED: Final = frozenset({"CreateMultipartUpload", "UploadPart", "UploadPartCopy"})


def _refused(method: str, name: str) -> dict[str, Field]:
    """Conditions that are refused wherever a row has no field for them."""
    if method in ("GET", "HEAD") or name in _UNFINISHED:
        return {}
    return {name: Field(name, Header(name), None, is_required=False) for name in conditions.HEADERS}


def bind(row: Row, wire: Wire, payload: object = None) -> object:
    """Build the row's record. Raises S3Error InvalidArgument for a value of the wrong kind.

    Requests set few of the possible fields, so this iterates over the request.
    """
    values: dict[str, object] = {}
    for name in filter(row.headers.__contains__, wire.headers):
        field, text = row.headers[name], wire.headers[name]
        values[field.name] = text if field.kind is str else _convert(field, name, text)
    for name, text in wire.query.items():
        found = row.queries.get(name)
        if found is None:
            if row.is_overridable and name.startswith(_OVERRIDE):
                raise _no_override(name, text)
        elif found.kind is str:
            values[found.name] = text
        elif text or found.is_required:
            values[found.name] = _convert(found, name, text)
    for name, is_bucket in row.paths:
        values[name] = wire.target.bucket if is_bucket else wire.target.key
    for field in row.others:
        value = _value(field.place, wire, payload)
        if value is not None:
            values[field.name] = value
    if not row.required <= values.keys():
        raise _missing(row, values)
    return row.record(**values)


def _value(place: Place, wire: Wire, payload: object) -> object:
    match place:
        case PrefixHeaders():
            return _prefixed(place.prefix, wire.headers)
        case _:
            assert isinstance(place, XmlBody | TextBody), "path, headers and queries are bound from the request"
            return payload


def _no_override(name: str, text: str) -> S3Error:
    why = f"{name} is not in the set of overridable response headers."
    return S3Error("InvalidArgument", why, ArgumentName=name, ArgumentValue=text)


def _missing(row: Row, values: Mapping[str, object]) -> S3Error:
    field = next(field for field in row.fields if field.is_required and field.name not in values)
    if isinstance(field.place, TextBody) and field.place.name == "Policy":
        return S3Error("MalformedPolicy", "Policies must be valid JSON and the first byte must be '{'")
    if isinstance(field.place, XmlBody | TextBody):
        return S3Error("MissingRequestBodyError")
    return S3Error("InvalidRequest", f"Missing required parameter: {_wire_name(field.place)}")


def _prefixed(prefix: str, headers: Mapping[str, str]) -> Metadata:
    return tuple(sorted([(name[len(prefix) :], text) for name, text in headers.items() if name.startswith(prefix)]))


def _convert(field: Field, name: str, text: str) -> object:
    if field.kind is None:
        raise S3Error("NotImplemented", Header=name.title())
    stop = _STOPS.get(field.kind)
    if stop is not None:
        if not (text.isascii() and text.isdigit() and len(text) <= _DIGITS_MAX and int(text) < stop):
            raise S3Error(
                "InvalidArgument",
                f"Provided {name} not an integer or within integer range",
                ArgumentName=name,
                ArgumentValue=text,
            )
        return int(text)
    assert field.kind is bool
    if text.lower() not in ("true", "false"):
        raise S3Error("InvalidArgument", f"{name} is neither true nor false", ArgumentName=name, ArgumentValue=text)
    return text.lower() == "true"


_STOPS: Final[Mapping[object, int]] = {int: 2**31, Long: 2**63}
_DIGITS_MAX: Final = 19


def _wire_name(place: Place) -> str:
    match place:
        case PrefixHeaders():
            return place.prefix
        case XmlBody():
            return place.root
        case _:
            return place.name


def _field(field: msgspec.structs.FieldInfo) -> Field:
    assert get_origin(field.type) is Annotated, f"the field {field.name} has no place on the wire"
    kind, place = get_args(field.type)
    assert isinstance(place, Place)
    if isinstance(place, Header):
        place = Header(place.name.lower())
    return Field(field.name, place, schema.bare(kind), field.required)
