"""Uploads from the browser: their links, and the uploads in parts behind large files.

Files are uploaded by presigned URLs that the visitor's own credentials sign, never through these pages. An
upload in parts becomes an object only when its parts have the size of the file.
Source: S3 User Guide, "Uploading and copying objects using multipart upload".
"""

from os.path import commonprefix
from typing import Final

import msgspec
from quart import Response

from mys3d import limits
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.console.objects import links, listing
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.s3 import xml
from mys3d.s3.signer import path_of


class Piece(msgspec.Struct, frozen=True):
    """What the browser wants to send: a whole file, or one part of an upload."""

    key: str
    upload: str = ""
    number: int = 0


_PIECES: Final = msgspec.json.Decoder(list[Piece])


@page("/upload-links", "POST")
async def sign(visit: Visit) -> Response:
    """Links for `pieces`, in their order."""
    bucket = visit.given["bucket"]
    try:
        pieces = _PIECES.decode(visit.given["pieces"])
    except (msgspec.DecodeError, UnicodeError) as error:
        raise S3Error("InvalidArgument", Message("pages.upload-pieces", detail=str(error))) from error
    if len(pieces) > limits.upload_links_max:
        raise S3Error("InvalidArgument", Message("pages.too-many-links", most=limits.upload_links_max))
    return _json({"links": [_link(visit, bucket, each) for each in pieces]})


def _link(visit: Visit, bucket: str, piece: Piece) -> str:
    query = {"uploadId": piece.upload, "partNumber": str(piece.number)} if piece.upload else {}
    return links.for_browser(visit, "PUT", path_of(bucket, piece.key), query, limits.upload_link_seconds)


@page("/upload-existing", "POST")
async def find_existing(visit: Visit) -> Response:
    """Keys that there are already, among them those from `first` to `last`. `more`: only the first thousand of them."""
    bucket, first, last = visit.given["bucket"], visit.given["first"], visit.given["last"]
    if visit.visitor.lacks("s3:ListBucket", bucket):
        return _json({"keys": [], "more": True})
    prefix = commonprefix([first, last])  # noqa: RUF071 (keys are text)
    found = await listing.objects(visit.visitor, bucket, prefix, first[:-1], deep=True)
    return _json({"keys": [row.key for row in found.rows], "more": bool(found.next)})


@page("/upload-begin", "POST")
async def begin(visit: Visit) -> Response:
    """Begin an upload in parts. Without a `type`, the name of the object says what it is."""
    bucket, key = visit.given["bucket"], visit.given["key"]
    headers = {"content-type": visit.given["type"]} if visit.given.get("type") else {}
    tree = (await visit.visitor.s3("POST", bucket, key, {"uploads": ""}, headers)).tree
    return _json({"upload": tree["UploadId"]})


@page("/upload-parts", "POST")
async def list_parts(visit: Visit) -> Response:
    """The numbers and sizes of the parts that arrived."""
    return _json({"parts": [(number, size) for number, size, _ in await _parts(visit)]})


async def _parts(visit: Visit) -> list[tuple[int, int, str]]:
    """Number, size and ETag of all parts, in order."""
    found: list[tuple[int, int, str]] = []
    query = {"uploadId": visit.given["upload"]}
    for _ in range(limits.parts_max // limits.list_parts_max):
        tree = (await visit.visitor.s3("GET", visit.given["bucket"], visit.given["key"], query)).tree
        found += [(int(part["PartNumber"]), int(part["Size"]), part["ETag"]) for part in tree.get("Part") or ()]
        if tree["IsTruncated"] != "true":
            break
        query["part-number-marker"] = tree["NextPartNumberMarker"]
    return found


@page("/upload-finish", "POST")
async def finish(visit: Visit) -> Response:
    """Make an object of the parts. Raises S3Error IncompleteBody when they are not as long as the file, `size`."""
    size = int(visit.given["size"])
    try:
        parts = await _parts(visit)
    except Refusal as error:
        if error.code == "NoSuchUpload" and await _is_there(visit, size):
            return _json({})  # the answer to an earlier request was lost
        raise
    arrived = sum(length for _, length, _ in parts)
    if arrived != size or [number for number, _, _ in parts] != list(range(1, len(parts) + 1)):
        raise S3Error("IncompleteBody", visit.t("{arrived} of {size} bytes arrived.", arrived=arrived, size=size))
    rows = [xml.row("Part", (("PartNumber", str(number)), ("ETag", etag))) for number, _, etag in parts]
    body = xml.write_list("CompleteMultipartUpload", {}, rows)
    query = {"uploadId": visit.given["upload"]}
    await visit.visitor.s3("POST", visit.given["bucket"], visit.given["key"], query, body=body)
    return _json({})


async def _is_there(visit: Visit, size: int) -> bool:
    try:
        found = await visit.visitor.s3("HEAD", visit.given["bucket"], visit.given["key"])
    except Refusal:
        return False
    return found.headers["content-length"] == str(size)


@page("/upload-drop", "POST")
async def drop(visit: Visit) -> Response:
    """Give up an upload in parts, and free its space."""
    query = {"uploadId": visit.given["upload"]}
    await visit.visitor.s3("DELETE", visit.given["bucket"], visit.given["key"], query)
    return _json({})


def _json(value: object) -> Response:
    return Response(msgspec.json.encode(value), content_type="application/json")
