"""Compares a version with what a replication target has.

Invariant: it only reads. What the operator allowed the copies to lack is not a difference.
"""

import enum
from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.duties.replication.remote_bucket import ENCRYPTION, Stored, version_in
from mys3d.duties.replication.route import Route
from mys3d.messages import Message
from mys3d.model.body import PartsBody
from mys3d.model.capabilities import Feature, Support
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Version, is_etag_of_append
from mys3d.ports import HttpAnswer
from mys3d.remote.client import etag_of
from mys3d.remote.errors import Refused
from mys3d.s3 import sosapi
from mys3d.s3.encoding import decode_words
from mys3d.s3.extensions import IN_UTF_8

_METADATA: Final = "x-amz-meta-"


class Kind(enum.StrEnum):
    """The words appear in JSON."""

    MISSING = "missing"
    EXTRA = "extra"
    SIZE = "size"
    ETAG = "etag"
    DATA = "data"
    METADATA = "metadata"
    TAGS = "tags"
    ENCRYPTION = "encryption"
    KEY = "key"
    NEWER = "newer"
    PENDING = "pending"
    FAILED = "failed"
    UNREADABLE = "unreadable"


class Comparison(NamedTuple):
    differences: dict[Kind, Message]
    version: str = ""  # the id of what the target showed
    is_proven: bool = False  # without differences, its bytes and tags are known to be the same


def _query(version_id: str) -> dict[str, str]:
    return {"versionId": version_id} if version_id else {}


async def compare(route: Route, key: ObjectKey, version: Version, version_id: str = "") -> Comparison:
    """Compare with the copy of this id, or without one with the current object. Raises Unavailable."""
    try:
        answer = await route.remote.send("HEAD", key, _query(version_id), IN_UTF_8)
    except Refused as error:
        if error.status not in (404, 405):  # the latter: it is a delete marker
            raise
        return Comparison(
            {} if version.is_marker else {Kind.MISSING: Message("replica_differences.missing")}, is_proven=True
        )
    if version.is_marker and key in sosapi.KEYS and not version_in(answer):  # the target may have generated it
        return Comparison({})
    if version.is_marker:
        return Comparison({Kind.EXTRA: Message("replica_differences.not-deleted")})
    differences = dict(_of_head(route, version, answer))
    if tags := await _of_tags(route, key, version, version_id):
        differences[Kind.TAGS] = tags
    is_proven = etag_of(answer) == version.etag and route.capabilities.of(Feature.TAGS) is not Support.UNPROVEN
    return Comparison(differences, version_in(answer), is_proven)


def _of_head(route: Route, version: Version, answer: HttpAnswer) -> Iterator[tuple[Kind, Message]]:
    size, allows_without = answer.headers.get("content-length"), route.remote.target.allows_without
    if size != str(version.length):
        yield Kind.SIZE, Message("replica_differences.size", expected=version.length, found=str(size))
    elif etag_of(answer) != version.etag and _has_comparable_etag(route, version, answer):
        yield Kind.ETAG, Message("replica_differences.etag", expected=version.etag, found=etag_of(answer))
    if version.sealing is not None and ENCRYPTION not in answer.headers and not allows_without(Feature.ENCRYPTION):
        yield Kind.ENCRYPTION, Message("replica_differences.encryption")
    needs_metadata = route.capabilities.has(Feature.METADATA) or not allows_without(Feature.METADATA)
    if needs_metadata and (names := _different_headers(version, answer.headers)):
        yield Kind.METADATA, Message("replica_differences.headers", names=tuple(names))


def _has_comparable_etag(route: Route, version: Version, answer: HttpAnswer) -> bool:
    """Only the ETag of an unencrypted object that was uploaded in the same parts follows from its bytes."""
    is_in_parts = isinstance(version.body, PartsBody)
    if version.sealing is not None or ENCRYPTION in answer.headers or is_in_parts != ("-" in version.etag):
        return False
    if is_etag_of_append(version.etag):  # an import has kept it
        return False
    return not is_in_parts or route.capabilities.of(Feature.UNEVEN_PARTS) is not Support.NO


def _different_headers(version: Version, headers: Mapping[str, str]) -> list[str]:
    content = version.content
    here = content.described()
    here |= {_METADATA + name: text for name, text in content.metadata}
    there = {
        name: value.encode("latin-1").decode(errors="replace")
        for name, value in headers.items()
        if name in here or name.startswith(_METADATA)
    }
    return sorted(name for name in here | there if _decoded(here.get(name, "")) != _decoded(there.get(name, "")))


def _decoded(value: str) -> str:
    """Stores write text beyond ASCII in different forms of RFC 2047."""
    return decode_words(value).strip()


async def _of_tags(route: Route, key: ObjectKey, version: Version, version_id: str) -> Message | None:
    here = dict(version.content.tags)
    if not route.capabilities.has(Feature.TAGS):
        return route.capabilities.lack_of(Feature.TAGS) if here and route.lacks(Feature.TAGS) else None
    there = await tags_there(route, key, version_id)
    is_accepted = not there and route.remote.target.allows_without(Feature.TAGS)  # the target refused these
    if there == here or is_accepted:
        return None
    return Message("replica_differences.tags", here=len(here), there=len(there))


async def tags_there(route: Route, key: ObjectKey, version_id: str) -> dict[str, str]:
    """Empty if the target has not proven that it keeps tags. Raises Unavailable."""
    if not route.capabilities.has(Feature.TAGS):
        return {}
    answer = await route.remote.send("GET", key, {"tagging": "", **_query(version_id)})
    listed = (await route.remote.client.parse("GetObjectTagging", answer)).get("TagSet", ())
    return {each.get("Key", ""): each.get("Value", "") for each in listed}


async def has_bytes_of(route: Route, key: ObjectKey, version: Version, stored: Stored, version_id: str) -> bool:
    """Read the copy if its ETag cannot tell. False also if it may not be read. Raises as `compare_bytes`."""
    if stored.size != version.length or stored.etag == version.etag:
        return stored.size == version.length
    if stored.head is None:
        return False
    if _has_comparable_etag(route, version, stored.head) and "-" not in stored.etag:
        return False
    return await compare_bytes(route, key, version, version_id, range(version.length)) is None


async def has_description_of(route: Route, key: ObjectKey, version: Version, stored: Stored) -> bool:
    """False if the current object shows other metadata or tags than this version. Raises Unavailable."""
    if stored.head is None:
        return True
    if route.capabilities.has(Feature.METADATA) and _different_headers(version, stored.head.headers):
        return False
    return await tags_there(route, key, "") in ({}, dict(version.content.tags))


async def compare_bytes(route: Route, key: ObjectKey, version: Version, version_id: str, span: range) -> Message | None:
    """Say how these bytes of a copy differ; None: they do not. Raises Unavailable, Rejected, Damaged."""
    source, step = await route.open(version), limits.replication_verify_range_bytes
    for start in span[::step]:
        stop = min(start + step, span.stop)
        headers = {"range": f"bytes={start}-{stop - 1}"}
        answer = await route.remote.client.send("GET", key, _query(version_id), headers, answer_bytes_max=2 * step)
        pieces = source.read(start, stop)
        if answer.body != b"".join([bytes(piece) async for piece in pieces]):
            return Message("replica_differences.bytes", first=start, last=stop - 1)
    return None
