"""Footers of Parquet files."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.console.objects.parquet import Column, NotParquet, footer_bytes, schema_of


def number(value: int) -> bytes:
    """A number of the compact protocol, for values below 64."""
    return bytes([value << 1])


def element(name: str, kind: int | None = None, children: int = 0, converted: int | None = None) -> bytes:
    """A SchemaElement: fields 1 (type), 3 (repetition), 4 (name), 5 (children), 6 (converted type)."""
    found, last = b"", 0
    for place, value in ((1, kind), (3, 1), (4, name), (5, children or None), (6, converted)):
        if value is None:
            continue
        head = (place - last) << 4
        found += bytes([head | 8, len(name)]) + name.encode() if place == 4 else bytes([head | 5]) + number(int(value))
        last = place
    return found + b"\0"


def footer(*elements: bytes) -> bytes:
    """Fields 1 (version), 2 (schema) and 3 (rows), and the beginning of what follows."""
    return (
        b"\x15"
        + number(1)
        + b"\x19"
        + bytes([len(elements) << 4 | 12])
        + b"".join(elements)
        + b"\x16"
        + number(7)
        + b"\x19"
    )


def test_columns_are_read_with_those_inside_them() -> None:
    found = schema_of(
        footer(
            element("schema", children=3),
            element("id", kind=2),
            element("place", children=1),
            element("town", kind=6, converted=0),
            element("when", kind=3),
        )
    )
    assert found.rows_count == 7
    assert found.columns == [
        Column("id", "int64", "optional", 0),
        Column("place", "group", "optional", 0),
        Column("town", "string", "optional", 1),
        Column("when", "int96", "optional", 0),
    ]


def test_a_file_says_at_its_end_how_long_its_footer_is() -> None:
    assert footer_bytes(b"\x10\x01\0\0PAR1") == 272
    for tail in (b"", b"PAR1", b"\0\0\0\0PARE"):
        with pytest.raises(NotParquet):
            footer_bytes(tail)


@pytest.mark.parametrize(
    "data",
    [
        b"",
        footer(element("schema", children=1), element("a", kind=2))[:-4],
        footer(element("schema", children=0), element("a", kind=2)),
        footer(element("schema", children=1), element("a", kind=60)),
        b"\x1c" * 1000,
        b"\x19" * 1000,
        b"\x15" + b"\xff" * 1000,
    ],
)
def test_what_is_no_footer_is_refused(data: bytes) -> None:
    with pytest.raises(NotParquet):
        schema_of(data)


@given(st.binary(max_size=200))
def test_any_bytes_are_a_footer_or_none(data: bytes) -> None:
    for each in (data, footer(element("schema", children=1)) + data, b"\x15\x02\x19" + data):
        try:
            schema_of(each)
        except NotParquet:
            continue


def test_a_number_where_a_name_belongs_takes_no_memory() -> None:
    many = b"\xfe" + b"\xff" * 5 + b"\x7f"  # some 2**48
    with pytest.raises(NotParquet):
        schema_of(footer(element("schema", children=1), b"\x45" + many + b"\0"))


def test_text_where_the_number_of_rows_belongs_is_no_schema() -> None:
    with pytest.raises(NotParquet):
        schema_of(footer(element("schema")).replace(b"\x16" + number(7), b"\x18\x01x"))
