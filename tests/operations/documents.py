"""The most costly documents that the limits allow, of every operation that reads one.        Floor: tests.

Law: they are made of the records of the operation table, so a new document is among them by itself.
"""

import re
from collections.abc import Iterator
from typing import Any, get_args, get_origin

from mys3d.operations import dispatch
from mys3d.s3.schema import Attribute, bare, fields, is_record
from mys3d.s3.table import TABLE, Row, XmlBody
from mys3d.s3.xml import XSI_NAMESPACE

assert dispatch.FAMILIES  # importing it fills the table
ROWS = [row for _, row in sorted(TABLE.items()) if row.payload is not None and isinstance(row.payload.place, XmlBody)]
WIDE = "\U0001f600"  # of a text that holds one such character each takes four bytes


def place_of(row: Row) -> XmlBody:
    assert row.payload is not None and isinstance(row.payload.place, XmlBody)
    return row.payload.place


def costly(row: Row, size: int) -> Iterator[tuple[str, bytes]]:
    """Documents of at most `size` bytes, by what they are full of."""
    assert row.payload is not None
    root, record = place_of(row).root, row.payload.kind
    long = "u" * (size // 3)
    yield "different names in a long namespace", _fill(f'<{root} xmlns="{long}">', "<a{:06x}/>", f"</{root}>", size)
    yield "different attributes", _fill(f"<{root}", ' a{:06x}=""', "/>", size)
    yield "namespaces", _fill(f"<{root}", ' xmlns:a{:06x}="u"', "/>", size)
    yield "nested elements", _fill("", f"<{root}>", "", size)
    yield "comments", _fill(f"<{root}>", "<!---->", f"</{root}>", size)
    yield "one comment", _fill(f"<{root}><!--", "<", f"--></{root}>", size)
    before, leaf, behind = _around_text(root, record)
    yield "text", _fill(f"{before}<{leaf}>{WIDE}", "a", f"</{leaf}>{behind}", size)
    yield "references", _fill(f"{before}<{leaf}>", "&#65;", f"</{leaf}>{behind}", size)
    repeated = _around_repeated(root, record)
    if repeated is not None:
        before, smallest, behind = repeated
        yield "small elements", _fill(before, smallest, behind, size)
        long = re.sub(r"<(\w+)></\1>", rf"<\1>{WIDE}{'a' * 1_000}</\1>", smallest)
        yield "long texts", _fill(before, long, behind, size)


def usual(row: Row, count: int) -> bytes:
    """A document with so many of the elements that repeat, or of its few elements alone."""
    assert row.payload is not None
    root, record = place_of(row).root, row.payload.kind
    before, smallest, behind = _around_repeated(root, record) or (_smallest(root, record), "", "")
    return f"{before}{smallest * count}{behind}".encode()


def _fill(before: str, repeated: str, behind: str, size: int) -> bytes:
    room = size - len(before.encode()) - len(behind)
    count = room // len(repeated.format(0).encode())
    if "{" in repeated:
        return (before + "".join(map(repeated.format, range(count))) + behind).encode()
    return (before + repeated * count + behind).encode()


def _fields(record: Any) -> Iterator[tuple[Any, Any, bool, bool]]:
    """Place, kind, whether it repeats and whether it is required, of each field."""
    for field in fields(record):
        kind, place = get_args(field.type)
        kind = bare(kind)
        is_repeated = get_origin(kind) is tuple
        yield place, get_args(kind)[0] if is_repeated else kind, is_repeated, field.required


def _smallest(name: str, kind: Any) -> str:
    """The shortest element of this name that is good."""
    if not is_record(kind):
        return f"<{name}>{ {int: '1', bool: '1'}.get(kind, '') }</{name}>"
    needed = [(place, inner) for place, inner, _, required in _fields(kind) if required]
    marks = [f' xmlns:xsi="{XSI_NAMESPACE}" {place.name}=""' for place, _ in needed if isinstance(place, Attribute)]
    inside = [_smallest(place.name, inner) for place, inner in needed if not isinstance(place, Attribute)]
    return f"<{name}{''.join(marks)}>{''.join(inside)}</{name}>"


def _around_repeated(name: str, record: Any) -> tuple[str, str, str] | None:
    """The text before and after the first element that may repeat, and the smallest such element."""
    before = f"<{name}>"
    for place, kind, is_repeated, required in _fields(record):
        if is_repeated:
            return before, _smallest(place.name, kind), f"</{name}>"
        found = _around_repeated(place.name, kind) if is_record(kind) else None
        if found is not None:
            return before + found[0], found[1], f"{found[2]}</{name}>"
        before += _smallest(place.name, kind) if required and not isinstance(place, Attribute) else ""
    return None


def _around_text(name: str, record: Any) -> tuple[str, str, str]:
    """The text before and after the first leaf that holds text, and the name of the leaf."""
    for place, kind, _, _ in _fields(record):
        if kind is str and not isinstance(place, Attribute):
            return f"<{name}>", place.name, f"</{name}>"
        if is_record(kind):
            before, leaf, behind = _around_text(place.name, kind)
            return f"<{name}>{before}", leaf, f"{behind}</{name}>"
    return "", name, ""
