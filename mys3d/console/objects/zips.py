"""A folder or a selection as one zip file, written while it is sent.

The archive is streamed, with one buffer of one object in memory. Each object is read with the visitor's permissions.
What cannot be read is named in a text inside the zip; an object is whole in it, or not in it at all.
Source: PKWARE, APPNOTE.TXT 6.3.9: 4.3.9 (sizes after the data), 4.5.3 (zip64), appendix D (names in UTF-8).
"""

import re
import struct
from bisect import bisect_left
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import Final
from urllib.parse import quote
from zipfile import ZipFile, ZipInfo

import structlog
import trio
from quart import Response

from mys3d import limits
from mys3d.console.frame.replies import Refusal, length_of, pieces_of
from mys3d.console.frame.slices import in_slices
from mys3d.console.frame.visit import Visit, page
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.listing import Row
from mys3d.console.objects.selection import Selection, Walk, selected
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.s3.message import Response as S3Response
from mys3d.s3.message import texts

_UNSAFE: Final = re.compile(r"[\x00-\x1f\x7f\\]")  # in names of files; Windows takes \ for a separator
_MODIFIED: Final = 0x5455  # the extra field "extended timestamp" of Info-ZIP: seconds since 1970
_FOLDER: Final = 0o755 << 16 | 0x10
_FILE: Final = 0o644 << 16
_LARGE: Final = 2**31  # bytes: such a file needs zip64
_running: Final[list[str]] = []  # the buckets of those that are being written

log = structlog.get_logger("mys3d.console")


@page("/zip")
async def download(visit: Visit) -> Response:
    """All objects below `prefix`. Raises S3Error when there are too many; Unavailable."""
    prefix = visit.given.get("prefix", "")
    return await _zip(visit, Selection(visit.given["bucket"], prefix, (), (prefix,)))


@page("/zip-selected", "POST")
async def download_selected(visit: Visit) -> Response:
    """A single folder gives the file its name."""
    selection = selected(visit)
    is_one_folder = not selection.rows and len(selection.folders) == 1
    return await _zip(visit, replace(selection, prefix=selection.folders[0]) if is_one_folder else selection)


async def _zip(visit: Visit, selection: Selection) -> Response:
    bucket, prefix = selection.bucket, selection.prefix
    _check_room()
    name = prefix.rstrip("/").rpartition("/")[2] or bucket
    _running.append(bucket)  # its list takes memory too
    try:
        files = await named(await _rows(visit, selection), prefix, name)
    finally:
        _running.remove(bucket)
    if not files:
        raise S3Error("NoSuchKey", visit.t("There are no objects to download."))
    disposition = f"attachment; filename*=UTF-8''{quote(name, safe='')}.zip"
    written = _written(visit, bucket, files)
    return Response(written, 200, {"content-disposition": disposition}, content_type="application/zip")


def _check_room() -> None:
    """Raises Unavailable."""
    if len(_running) >= limits.zips_max:
        raise Unavailable(Message("pages.too-many-zips"))


async def _rows(visit: Visit, selection: Selection) -> list[Row]:
    found: list[Row] = []
    walk, name_bytes = Walk(selection), 0
    while not walk.is_over:
        rows = await walk.take(visit.visitor, limits.list_keys_max)
        found += rows
        name_bytes += sum(len(row.key.encode()) for row in rows)
        if name_bytes > limits.zip_name_bytes_max:
            text = visit.t("The names are too long for one zip file. Download fewer folders, or use an S3 client.")
            raise S3Error("InvalidRequest", text)
        if len(found) > limits.zip_objects_max:
            text = visit.tn(
                limits.zip_objects_max,
                "A zip file holds at most {count} object. Download fewer folders, or use an S3 client.",
                "A zip file holds at most {count} objects. Download fewer folders, or use an S3 client.",
            )
            raise S3Error("InvalidRequest", text)
    return found


async def named(rows: Sequence[Row], prefix: str, folder: str) -> list[tuple[str, Row]]:
    """Rows with the names of their files, which no program takes for a place outside of `folder`. Each is unique."""
    start = prefix.rfind("/") + 1
    paths = [_path(folder, row.key[start:]) async for row in in_slices(rows)]
    ordered, taken, tries = sorted(paths), set[str](), Counter[str]()
    found = []
    async for wanted, row in in_slices(zip(paths, rows, strict=True)):
        path = wanted
        while not path.endswith("/") and (path in taken or _is_folder(ordered, path)):  # S3 may have `a` beside `a/b`
            tries[wanted] += 1
            path = f"{wanted}~{tries[wanted] if tries[wanted] > 1 else ''}"
        taken.add(path)
        found.append((path, row))
    return found


def _is_folder(ordered: Sequence[str], path: str) -> bool:
    index = bisect_left(ordered, f"{path}/")
    return index < len(ordered) and ordered[index].startswith(f"{path}/")


def _path(folder: str, rest: str) -> str:
    parts = _UNSAFE.sub("_", f"{folder}/{rest.removesuffix('/')}" if rest else folder).split("/")
    ending = "" if rest and not rest.endswith("/") else "/"
    return "/".join("_" * max(1, len(part)) if part in ("", ".", "..") else part for part in parts) + ending


class _Sink:
    """What `ZipFile` writes to. It cannot seek."""

    def __init__(self) -> None:
        self.data = bytearray()

    def write(self, data: bytes) -> int:
        self.data += data
        return len(data)

    def flush(self) -> None:
        """Nothing is kept back."""

    def take(self) -> bytes:
        data, self.data = self.data, bytearray()
        return bytes(data)


async def _written(visit: Visit, bucket: str, files: Sequence[tuple[str, Row]]) -> AsyncIterator[bytes]:
    _running.append(bucket)
    try:
        sink = _Sink()
        missing: list[str] = []
        with ZipFile(sink, "w") as archive:  # type: ignore[call-overload] # it needs no more than `_Sink` has
            async for name, row in in_slices(files):  # a small object is read without waiting
                info = None
                try:
                    response = await _opened(visit.visitor, bucket, row.key, {})
                    info = _info(name, response)
                    with archive.open(info, "w", force_zip64=length_of(response) >= _LARGE) as entry:
                        async with aclosing(_content(visit.visitor, bucket, row.key, response)) as content:
                            async for piece in content:
                                entry.write(piece)
                                if len(sink.data) >= limits.read_piece_bytes:
                                    yield sink.take()
                except (S3Error, Unavailable) as error:
                    if archive.filelist and archive.filelist[-1] is info:
                        archive.filelist.pop()  # it was begun: readers skip what the directory at the end does not name
                    missing.append(f"{row.key}: {error}\n")
            if missing:
                archive.writestr(f"{visit.t('Missing files')}.txt", "".join(missing))
        yield sink.take()
    finally:
        _running.remove(bucket)


def _info(name: str, response: S3Response) -> ZipInfo:
    modified = parsedate_to_datetime(texts(tuple(response.headers))["last-modified"])
    info = ZipInfo(name, (max(1980, modified.year), *modified.timetuple()[1:6]))
    info.extra = struct.pack("<HHBI", _MODIFIED, 5, 1, int(modified.timestamp()) & 0xFFFFFFFF)
    info.external_attr = _FOLDER if name.endswith("/") else _FILE
    return info


async def _opened(visitor: Visitor, bucket: str, key: str, headers: Mapping[str, str]) -> S3Response:
    """An object that can be read now. While its copies cannot be reached, wait for them. Raises Refusal."""
    for _ in range(limits.zip_attempts_max):
        try:
            return await visitor.open("GET", bucket, key, headers=headers)
        except Refusal as error:
            if error.status != HTTPStatus.SERVICE_UNAVAILABLE:
                raise
        await trio.sleep(limits.zip_retry_seconds)
    return await visitor.open("GET", bucket, key, headers=headers)


async def _content(
    visitor: Visitor, bucket: str, key: str, response: S3Response
) -> AsyncGenerator[bytes | memoryview, None]:
    """The bytes of an object. When they break off, the rest is fetched again. Raises Refusal, Unavailable."""
    sent, etag = 0, texts(tuple(response.headers))["etag"]
    for _ in range(limits.zip_attempts_max):
        try:
            async with aclosing(pieces_of(response)) as pieces:
                async for piece in pieces:
                    sent += len(piece)
                    yield piece
        except Unavailable:
            log.warning("an object for a zip file broke off", bucket=bucket, key=key, sent=sent, exc_info=True)
        else:
            return
        await trio.sleep(limits.zip_retry_seconds)
        response = await _opened(visitor, bucket, key, {"range": f"bytes={sent}-", "if-match": etag})
    raise Unavailable(Message("pages.download-broke-off"))
