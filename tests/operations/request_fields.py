"""The fields that the records of operations implement, and a tracer that notes which of them are read."""

import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any, get_args, get_type_hints

import pytest

from mys3d.operations import dispatch
from mys3d.registry import documents
from mys3d.s3 import schema
from mys3d.s3.request_fields import HARMLESS, REFUSED_VALUES, Entry, Kind
from mys3d.s3.table import TABLE, Header, PrefixHeaders, Query, XmlBody

assert dispatch.FAMILIES, "importing dispatch fills the table"


@dataclass(frozen=True, slots=True)
class Bound:
    """A field of a request that has a place in a record."""

    operation: str
    kind: Kind
    name: str  # of an element: its path below the root
    record: Any
    attribute: str


def bound_fields() -> Iterator[Bound]:
    for row in TABLE.values():
        for field in row.fields:
            match field.place:
                case Header(name):
                    yield Bound(row.name, Kind.HEADER, name, row.record, field.name)
                case PrefixHeaders(prefix):
                    yield Bound(row.name, Kind.HEADER, f"{prefix}*", row.record, field.name)
                case Query(name):
                    yield Bound(row.name, Kind.QUERY, name, row.record, field.name)
                case XmlBody():
                    yield from _elements(row.name, field.kind, "")


def _elements(operation: str, record: Any, above: str) -> Iterator[Bound]:
    kinds = schema.elements(record)
    for attribute, hint in get_type_hints(record, include_extras=True).items():
        name = get_args(hint)[1].name
        yield Bound(operation, Kind.ELEMENT, above + name, record, attribute)
        if schema.is_record(kinds[name]):
            yield from _elements(operation, kinds[name], f"{above}{name}/")


def entry_of(entries: Iterable[Entry], operation: str, kind: Kind, name: str) -> Entry | None:
    """The first entry that covers a field. An element is covered by an entry for any element around it."""
    names = name.split("/") if kind is Kind.ELEMENT else [name]
    for entry in (each for each in entries if each.kind is kind and each.concerns(operation)):
        if any(fnmatchcase(each, pattern) for each in names for pattern in entry.names):
            return entry
    return None


def implemented() -> list[Bound]:
    """The fields of records, without those that are only parsed to be refused, or stored without effect."""
    others = [
        *(entry for entry in HARMLESS if entry.operations),
        *(entry for entry in REFUSED_VALUES if not entry.when),
    ]
    return [field for field in bound_fields() if entry_of(others, field.operation, field.kind, field.name) is None]


def trace_reads(patch: pytest.MonkeyPatch) -> set[tuple[Any, str]]:
    """Return a set that gets the record and attribute of each field that the product reads from now on.

    Comparing a record, storing it or writing it back as XML does not count: a field that is only stored has no effect.
    """
    reads: set[tuple[Any, str]] = set()
    slots = {(field.record, field.attribute): getattr(field.record, field.attribute) for field in bound_fields()}
    for (record, attribute), slot in slots.items():

        def get(self: object, attribute: str = attribute, slot: Any = slot) -> Any:
            caller = sys._getframe(1).f_code
            is_stored = caller is schema.tree_of.__code__ or caller.co_filename == documents.__file__
            if not is_stored and not caller.co_filename.startswith("<"):
                reads.add((type(self), attribute))
            return slot.__get__(self)

        patch.setattr(record, attribute, property(get, slot.__set__))
    return reads
