"""Folders, objects and versions of a bucket, page by page.

Keys hold any characters, so lists are asked for in encoding-type=url. The documents are our own, and patterns read
their thousands of elements several times as fast as an XML parser.
Source: S3 API, ListObjectsV2, ListObjectVersions.
"""

import re
from binascii import a2b_qp
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

import msgspec

from mys3d import limits
from mys3d.console.frame.slices import in_slices, room_for_list
from mys3d.console.frame.visitor import Visitor
from mys3d.s3 import tokens

_ROW: Final = re.compile(
    r"<(Contents|Version|DeleteMarker)><Key>([^<]*)</Key>(?:<VersionId>([^<]*)</VersionId><IsLatest>(\w+)</IsLatest>)?"
    r"<LastModified>([^<]*)</LastModified>(?:<ETag>&quot;([^&]*)&quot;</ETag>(?:<Checksum[^>]*>[^<]*<[^>]*>)*<Size>(\d+))?"
)
_FOLDER: Final = re.compile(r"<CommonPrefixes><Prefix>([^<]*)<")


class Row(msgspec.Struct, frozen=True):
    """An object, one of its versions, or a folder."""

    key: str  # of a folder: what all keys in it begin with
    size: int = 0
    modified: str = ""
    version: str = ""  # empty: the list is one of objects
    etag: str = ""
    is_latest: bool = True
    is_marker: bool = False  # it says that the object was deleted
    is_folder: bool = False


@dataclass(frozen=True, slots=True)
class Listed:
    """`next`: `after` and `version` of the next page; empty: this is the last one."""

    rows: list[Row]
    next: Mapping[str, str]
    document_bytes: int = 0


async def objects(
    visitor: Visitor, bucket: str, prefix: str, after: str = "", *, deep: bool = False, count_max: int = 0
) -> Listed:
    """Objects, then folders. `after`: a continuation token. `deep`: all objects below, without folders; `after` is a
    key then. `count_max`: 0: as many as S3 allows. Raises Refusal."""
    query = _query(prefix, deep, count_max) | {"list-type": "2"}
    query |= {"start-after" if deep else "continuation-token": after} if after else {}
    async with room_for_list():
        document = (await visitor.s3("GET", bucket, query=query)).body.decode()
        rows = await _rows(document)
    token = _text(document, "NextContinuationToken")  # in a snapshot, the key that it names may not be listed
    return Listed(rows, {"after": tokens.read(token) if deep else token} if token else {}, len(document))


async def versions(
    visitor: Visitor,
    bucket: str,
    prefix: str,
    after: str = "",
    version: str = "",
    *,
    deep: bool = False,
    count_max: int = 0,
) -> Listed:
    """Versions and delete markers, then folders. `after` and `version`: where the page before ended. Raises Refusal."""
    query = _query(prefix, deep, count_max) | {"versions": ""}
    query |= {name: text for name, text in (("key-marker", after), ("version-id-marker", version)) if text}
    async with room_for_list():
        document = (await visitor.s3("GET", bucket, query=query)).body.decode()
        rows = await _rows(document)
    more = {"after": _decoded(_text(document, "NextKeyMarker")), "version": _text(document, "NextVersionIdMarker")}
    return Listed(rows, more if _text(document, "IsTruncated") == "true" else {}, len(document))


def _query(prefix: str, is_deep: bool, count_max: int) -> dict[str, str]:
    query = {"prefix": prefix, "encoding-type": "url", "max-keys": str(count_max or limits.list_keys_max)}
    return query if is_deep else query | {"delimiter": "/"}


def _text(document: str, name: str) -> str:
    tag = f"<{name}>"
    start = document.find(tag)  # partition would copy megabytes
    return "" if start < 0 else document[start + len(tag) : document.index("<", start + 1)]


async def _rows(document: str) -> list[Row]:
    # With long keys, finding all matches at once would take several time slices without a pause.
    entries = (match.groups("") for match in _ROW.finditer(document))
    rows = [
        Row(_decoded(key), int(size or 0), modified, version, etag, latest != "false", kind == "DeleteMarker")
        async for kind, key, version, latest, modified, etag, size in in_slices(entries)
    ]
    return rows + [Row(_decoded(match[1]), is_folder=True) async for match in in_slices(_FOLDER.finditer(document))]


def _decoded(key: str) -> str:
    """Quoted-printable differs only in its sign, which an encoded key never has, and is decoded ten times as fast."""
    return a2b_qp(key.replace("%", "=")).decode() if "%" in key else key


def folder_of(prefix: str) -> str:
    """The folder in which keys with this prefix lie: that of `a/b` and of `a/` is `a/`."""
    return prefix[: prefix.rfind("/") + 1]


def trail(prefix: str) -> Iterable[tuple[str, str]]:
    """The folders that lead to a prefix, each with its name: those of `a/b/` are `a/` and `a/b/`.

    Of very many, the first stands for all that are not among the last ones.
    """
    place = 0
    above, *below = prefix.rsplit("/", limits.console_trail_folders_max)
    if "/" in above and below:
        place = len(above) + 1
        yield prefix[:place], prefix[:place]
    while (stop := prefix.find("/", place) + 1) > 0:
        yield prefix[place:stop], prefix[:stop]
        place = stop
