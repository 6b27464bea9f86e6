"""What is in an object, at a glance.

Invariant: no stored page runs as a page of the console. The browser gets pictures, films and documents from the S3
port, each with a type that this module chose; all else is read here in part and shown as text. A preview reads a
bounded part.
"""

import csv
import re
import zlib
from dataclasses import dataclass, field
from itertools import accumulate
from typing import Final

import msgspec
from quart import Response

from mys3d import limits
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import links, parquet
from mys3d.console.objects.described import Described, describe
from mys3d.console.objects.named import Named, in_address
from mys3d.console.objects.parquet import Schema
from mys3d.s3 import mime

PICTURE: Final = "picture"  # what templates call the kinds of previews
FILM: Final = "film"
SOUND: Final = "sound"
DOCUMENT: Final = "document"
TEXT: Final = "text"
TABLE: Final = "table"
SCHEMA: Final = "schema"
NONE: Final = "none"

_PICTURES: Final = frozenset(
    ("apng", "avif", "bmp", "gif", "jpeg", "png", "svg+xml", "vnd.microsoft.icon", "webp", "x-icon")
)  # those that browsers draw; in an `img` no SVG runs a script
_UNKNOWN: Final = frozenset(("", "application/octet-stream", mime.DEFAULT, "application/gzip", "application/x-gzip"))
_PARQUET: Final = "application/vnd.apache.parquet"
_GZIP: Final = b"\x1f\x8b"
_CONTROL: Final = re.compile("[\x00-\x08\x0e-\x1a\x1c-\x1f]")  # in no text; 1b: colours of a terminal
_NESTING: Final = re.compile(r'"(?:[^"\\]|\\.)*+"?|[\[\]{}]', re.DOTALL)  # strings of JSON, and brackets outside them
_SEPARATORS: Final = ",;\t|"


@dataclass(frozen=True, slots=True)
class Preview:
    kind: str
    link: str = ""
    text: str = ""
    rows: list[list[str]] = field(default_factory=list)
    schema: Schema | None = None
    is_part: bool = False  # there is more than is shown


@page("/preview")
async def show(visit: Visit) -> Response:
    """The preview of an object, as a piece of its page."""
    named = in_address(visit)
    found = await describe(visit.visitor, named)
    return visit.show("object_preview.html", named=named, preview=await _preview(visit, named, found))


async def _preview(visit: Visit, named: Named, found: Described) -> Preview:
    content_type = type_of(named.key, found.content_type)
    family, _, kind = content_type.partition("/")
    if family == "image" and kind in _PICTURES and found.size <= limits.console_picture_bytes_max:
        return Preview(PICTURE, links.link(visit, named, links.shown_as(content_type)))
    if family in ("video", "audio"):
        return Preview(FILM if family == "video" else SOUND, links.link(visit, named, links.shown_as(content_type)))
    if content_type == "application/pdf":
        return Preview(DOCUMENT, links.link(visit, named, links.shown_as(content_type)))
    if content_type == _PARQUET:
        return await _schema(visit, named, found.size)
    data = await _read(visit, named, 0, min(found.size, limits.console_text_bytes_max)) if found.size else b""
    return preview_of(data, content_type, is_part=found.size > len(data))


def type_of(key: str, stored: str) -> str:
    """The content type that counts: the stored one, unless it says nothing."""
    stored = stored.partition(";")[0].strip().lower()
    return mime.guess(key.removesuffix(".gz")) if stored in _UNKNOWN else stored


async def _read(visit: Visit, named: Named, start: int, stop: int) -> bytes:
    """Bytes [start, stop) of an object."""
    headers = {"range": f"bytes={start}-{stop - 1}"}
    return (await visit.visitor.s3("GET", named.bucket, named.key, named.versioned, headers)).body


async def _schema(visit: Visit, named: Named, size: int) -> Preview:
    """The footer of a file stands before its last bytes, and its first fields are enough."""
    if size <= parquet.TAIL_BYTES:
        return Preview(NONE)
    end = size - parquet.TAIL_BYTES
    try:
        start = end - parquet.footer_bytes(await _read(visit, named, end, size))
        if not 0 <= start < end:
            return Preview(NONE)
        footer = await _read(visit, named, start, min(end, start + limits.console_text_bytes_max))
        return Preview(SCHEMA, schema=parquet.schema_of(footer))
    except parquet.NotParquet:
        return Preview(NONE)


def preview_of(data: bytes, content_type: str, *, is_part: bool) -> Preview:
    """What to show of an object that begins with `data`."""
    if data.startswith(_GZIP):
        data, is_part = _unpacked(data, is_part=is_part)
    text = _text(data, is_part=is_part)
    if text is None:
        return Preview(NONE)
    if content_type in ("text/csv", "text/tab-separated-values"):
        return _table(text, is_part=is_part)
    if content_type.endswith(("/json", "+json")) and not is_part:
        text = _indented(text)
    return Preview(TEXT, text=text, is_part=is_part)


def _unpacked(data: bytes, *, is_part: bool) -> tuple[bytes, bool]:
    """What is packed in `data`, and whether that is a part only."""
    unpacker = zlib.decompressobj(wbits=31)
    try:
        found = unpacker.decompress(data, limits.console_text_bytes_max)
    except zlib.error:
        return data, is_part
    return found, not unpacker.eof


def _text(data: bytes, *, is_part: bool) -> str | None:
    """None: it is no text. A character at the end of a part may be cut."""
    for encoding in ("utf-16",) if data[:2] in (b"\xff\xfe", b"\xfe\xff") else ("utf-8-sig", "cp1252"):
        try:
            text = data.decode(encoding)
        except UnicodeDecodeError as error:
            if not is_part or error.start < len(data) - 4:
                continue
            text = data[: error.start].decode(encoding)
        return None if _CONTROL.search(text) else text
    return None


def _indented(text: str) -> str:
    """Each line is indented by its depth, so a deep document is shown as it is."""
    steps = (1 if token in "[{" else -1 for token in _NESTING.findall(text) if token[0] != '"')
    if max(accumulate(steps), default=0) > limits.console_json_depth_max:
        return text
    try:
        return msgspec.json.format(text)
    except msgspec.DecodeError:
        return text


def _table(text: str, *, is_part: bool) -> Preview:
    """The first rows of a table. What separates its columns is what its first line has most of."""
    first = text.partition("\n")[0]
    lines = text.splitlines(keepends=True)
    if is_part:
        lines = lines[:-1]  # it may be cut
    rows: list[list[str]] = []
    try:
        for row in csv.reader(lines, delimiter=max(_SEPARATORS, key=first.count)):
            if len(rows) == limits.console_table_rows:
                is_part = True
                break
            rows.append(row[: limits.console_table_columns])
    except csv.Error:
        return Preview(TEXT, text=text, is_part=is_part)
    return Preview(TABLE, rows=rows, is_part=is_part) if rows else Preview(TEXT, text=text, is_part=is_part)
