"""Folders, objects and versions of a bucket, page by page.        Floor: web. Called by: objects, object_page.

Law: keys hold any characters, so lists are asked for in encoding-type=url. Rows come in the order of S3, which is that
of code points, folders among them.
Source: S3 API, ListObjectsV2, ListObjectVersions.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final
from urllib.parse import unquote
from xml.etree import ElementTree

from mys3d import limits
from mys3d.model.buckets import Versioning
from mys3d.model.names import BucketName
from mys3d.registry import queries
from mys3d.s3 import tokens
from mys3d.s3.xml import S3_NAMESPACE
from mys3d.web.console.slices import in_slices, room_for_list
from mys3d.web.console.visitor import Visitor

_SPACE: Final = f"{{{S3_NAMESPACE}}}"
_TOKEN: Final = re.compile(rb"<NextContinuationToken>([^<]*)<")
_ROWS: Final = ("Contents", "Version", "DeleteMarker")


@dataclass(frozen=True, slots=True)
class Row:
    """An object, one of its versions, or a folder."""

    key: str  # of a folder: what all keys in it begin with
    size: int = 0
    modified: str = ""
    storage_class: str = ""
    version: str = ""  # empty: the list is one of objects
    etag: str = ""
    is_latest: bool = True
    is_marker: bool = False  # it says that the object was deleted
    is_folder: bool = False


@dataclass(frozen=True, slots=True)
class Listed:
    """`next`: what the query of the next page says; empty: this is the last one."""

    rows: list[Row]
    next: Mapping[str, str]


async def objects(visitor: Visitor, bucket: str, prefix: str, after: str = "", *, deep: bool = False) -> Listed:
    """Objects and folders. `after`: a continuation token. `deep`: all objects below, without folders; `after` is a
    key then. Raises Refusal."""
    if deep:
        async with room_for_list():
            document = await keys(visitor, bucket, prefix, after)
            rows, last = await rows_of(document), continues_after(document)
        return Listed(rows, {"after": last} if last else {})
    query = {"list-type": "2", "prefix": prefix, "encoding-type": "url", "delimiter": "/"}
    query |= {"max-keys": str(limits.console_rows), **({"continuation-token": after} if after else {})}
    tree = await _fetch(visitor, bucket, query)
    token = _text(tree, "NextContinuationToken")
    return Listed(await _rows(tree), {"after": token} if token else {})


async def keys(visitor: Visitor, bucket: str, prefix: str, after: str) -> bytes:
    """The list of all objects below a prefix that come after a key, as S3 wrote it: `rows_of` reads it. Raises
    Refusal."""
    query = {"list-type": "2", "prefix": prefix, "encoding-type": "url", "max-keys": str(limits.list_keys_max)}
    return (await visitor.s3("GET", bucket, query=query | ({"start-after": after} if after else {}))).body


def continues_after(document: bytes) -> str:
    """The key after which a list of `keys` continues; in a snapshot it may not be listed. Empty: the list has ended."""
    token = _TOKEN.search(document)
    return "" if token is None else tokens.read(token[1].decode())


async def rows_of(document: bytes) -> list[Row]:
    return await _rows(await _read(document))


async def versions(
    visitor: Visitor, bucket: str, prefix: str, after: str = "", version: str = "", *, deep: bool = False
) -> Listed:
    """Versions, delete markers and folders. `after` and `version`: where the page before ended. Raises Refusal."""
    query = {"versions": "", "prefix": prefix, "encoding-type": "url", "max-keys": str(limits.console_rows)}
    query |= {name: text for name, text in (("key-marker", after), ("version-id-marker", version)) if text}
    if not deep:
        query["delimiter"] = "/"
    tree = await _fetch(visitor, bucket, query)
    more = {"after": unquote(_text(tree, "NextKeyMarker")), "version": _text(tree, "NextVersionIdMarker")}
    return Listed(await _rows(tree), more if _text(tree, "IsTruncated") == "true" else {})


async def _fetch(visitor: Visitor, bucket: str, query: Mapping[str, str]) -> ElementTree.Element:
    async with room_for_list():
        return await _read((await visitor.s3("GET", bucket, query=query)).body)


async def _read(document: bytes) -> ElementTree.Element:
    """A document of our own: a list has thousands of elements, and this reads it ten times as fast as xmltodict."""
    parser = ElementTree.XMLParser()
    async for start in in_slices(range(0, len(document), limits.read_piece_bytes)):
        parser.feed(document[start : start + limits.read_piece_bytes])
    root: ElementTree.Element = parser.close()
    return root


def _text(element: ElementTree.Element, name: str) -> str:
    return element.findtext(_SPACE + name) or ""


async def _rows(tree: ElementTree.Element) -> list[Row]:
    found = [_row(each) async for each in in_slices(tree) if each.tag.removeprefix(_SPACE) in _ROWS]
    folders = [
        Row(unquote(_text(each, "Prefix")), is_folder=True)
        async for each in in_slices(tree.iter(f"{_SPACE}CommonPrefixes"))
    ]
    return sorted([*found, *folders], key=lambda row: row.key) if folders else found


def _row(element: ElementTree.Element) -> Row:
    fields = {each.tag.removeprefix(_SPACE): each.text or "" for each in element}
    return Row(
        unquote(fields["Key"]),
        int(fields.get("Size", 0)),
        fields["LastModified"],
        fields.get("StorageClass", ""),
        fields.get("VersionId", ""),
        fields.get("ETag", "").strip('"'),
        fields.get("IsLatest", "true") == "true",
        element.tag == f"{_SPACE}DeleteMarker",
    )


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


def has_versions(visitor: Visitor, bucket: str) -> bool:
    """Whether a bucket keeps versions, or once did."""
    found = queries.bucket(visitor.ports.registry.view(), BucketName(bucket))
    return found is not None and found.versioning is not Versioning.NEVER
