"""Previews: what browsers are shown of an object, and as what."""

import gzip
import re
from html import unescape
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import previews
from mys3d.console.objects.previews import preview_of, type_of
from tests.console.objects.test_parquet import element, footer

SCRIPT = b"<script>alert(document.domain)</script>"
SVG = b'<svg xmlns="http://www.w3.org/2000/svg">' + SCRIPT + b"</svg>"


async def preview(root: Any, visitor: Visitor, key: str, body: bytes, **headers: str) -> Any:
    named = {name.replace("_", "-"): text for name, text in headers.items()}
    await visitor.s3("PUT", "pictures", key, headers=named, body=body)
    return await root.get(f"preview?bucket=pictures&key={key}", **{"hx-request": "true"})


@pytest.mark.parametrize(
    ("key", "tag", "content_type"),
    [
        ("a.png", "img", "image/png"),
        ("a.svg", "img", "image/svg+xml"),
        ("a.mp4", "video", "video/mp4"),
        ("a.mp3", "audio", "audio/mpeg"),
        ("a.pdf", "iframe", "application/pdf"),
    ],
)
async def test_the_browser_gets_media_from_the_s3_port(
    root: Any, visitor: Visitor, key: str, tag: str, content_type: str
) -> None:
    page = await preview(root, visitor, key, SVG)
    (link,) = re.findall(rf'<{tag}[^>]* src="([^"]*)"', page.html)
    assert unescape(link).startswith(f"http://console.test:9000/pictures/{key}?")
    assert parse_qs(urlsplit(unescape(link)).query)["response-content-type"] == [content_type]
    assert "alert" not in page.html
    kept = ["attachment"] if key.endswith(".svg") else ["inline"]  # a page of its own would run its scripts
    assert parse_qs(urlsplit(unescape(link)).query)["response-content-disposition"] == kept


@pytest.mark.parametrize(
    "headers",
    [{}, {"content_type": "text/html"}, {"content_type": "application/xhtml+xml"}, {"content_type": "text/plain"}],
)
async def test_a_stored_page_is_text(root: Any, visitor: Visitor, headers: dict[str, str]) -> None:
    page = await preview(root, visitor, "a.html", SCRIPT, **headers)
    assert "&lt;script&gt;alert(document.domain)&lt;/script&gt;" in page.html
    assert "<script>alert" not in page.html


async def test_the_schema_of_a_parquet_file_is_read_from_its_footer(root: Any, visitor: Visitor) -> None:
    found = footer(element("schema", children=1), element("<b>town", kind=6, converted=0))
    page = await preview(
        root, visitor, "a.parquet", b"PAR1" + bytes(100) + found + len(found).to_bytes(4, "little") + b"PAR1"
    )
    assert "7 rows, 1 columns" in page.text
    assert "&lt;b&gt;town" in page.html
    for broken in (b"", b"PAR1", bytes(20), b"\xff\xff\xff\x7fPAR1" * 3):
        assert "no preview" in (await preview(root, visitor, "a.parquet", broken)).text


async def test_a_large_object_is_read_in_part(root: Any, visitor: Visitor) -> None:
    page = await preview(root, visitor, "a.txt", "é".encode() * limits.console_text_bytes_max)
    assert page.html.count("é") == limits.console_text_bytes_max // 2
    assert "This is the beginning." in page.text


def test_tables_are_cut_into_columns() -> None:
    found = preview_of(b'a;b\n1;"x;y"\n2,5;z\n', "text/csv", is_part=False)
    assert (found.kind, found.rows) == (previews.TABLE, [["a", "b"], ["1", "x;y"], ["2,5", "z"]])
    assert preview_of(b"a,b\n1,2\n3,", "text/csv", is_part=True).rows == [["a", "b"], ["1", "2"]]
    assert preview_of(b'"' + b"a" * 200_000, "text/csv", is_part=False).kind == previews.TEXT
    many = preview_of(b"a\n" * 1000, "text/csv", is_part=False)
    assert (len(many.rows), many.is_part) == (limits.console_table_rows, True)


def test_json_is_indented_if_it_is_whole_and_valid() -> None:
    assert preview_of(b'{"a":[1,12345678901234567890]}', "application/json", is_part=False).text == (
        '{\n  "a": [\n    1,\n    12345678901234567890\n  ]\n}'
    )
    assert preview_of(b'{"a":', "application/json", is_part=False).text == '{"a":'
    assert preview_of(b"[" * 10_000, "application/json", is_part=False).text == "[" * 10_000


def test_packed_text_is_unpacked_up_to_a_limit() -> None:
    found = preview_of(gzip.compress(b"a" * 10_000_000), "text/plain", is_part=False)
    assert (len(found.text), found.is_part) == (limits.console_text_bytes_max, True)
    assert preview_of(gzip.compress(b"hello"), "text/plain", is_part=False).text == "hello"
    assert preview_of(b"\x1f\x8bhello", "text/plain", is_part=False).kind == previews.NONE


def test_bytes_without_sense_have_no_preview() -> None:
    assert preview_of(bytes(range(256)), "", is_part=False).kind == previews.NONE
    assert preview_of("Zoé".encode("cp1252"), "", is_part=False).text == "Zoé"
    assert preview_of("Zoé".encode("utf-16"), "", is_part=False).text == "Zoé"


def test_the_key_says_what_an_object_is_when_nothing_else_does() -> None:
    assert type_of("a.csv", "binary/octet-stream") == "text/csv"
    assert type_of("a.csv.gz", "application/gzip") == "text/csv"
    assert type_of("a.csv", "text/plain; charset=utf-8") == "text/plain"


@pytest.mark.parametrize("first", ["1", '"' + "]" * 900 + '"'])
def test_deep_json_is_not_indented(first: str) -> None:
    text = f"[{first}," + "[" * 900 + "1," * 20_000 + "1" + "]" * 901
    assert preview_of(text.encode(), "application/json", is_part=False).text == text
