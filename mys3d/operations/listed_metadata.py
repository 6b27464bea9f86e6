"""The metadata and tags that MinIO adds to a listing with `metadata=true`.

Invariant: a row has only what HeadObject and GetObjectTagging would tell the same caller about that version. A page
ends early when its rows are large, or its decisions expensive.
Source: MinIO RELEASE.2025-01-20, as `make minio-habits` compares it.
"""

import re
from collections.abc import Callable
from functools import partial
from typing import Final
from urllib.parse import urlencode

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.descriptions import may_read_metadata, may_read_tags
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.model.objects import Version
from mys3d.operations.call import Call, is_allowed
from mys3d.operations.encryption import headers_of
from mys3d.policy.work import Exhausted
from mys3d.registry.listing import Entry, Page
from mys3d.registry.transaction import Reader
from mys3d.s3 import version_ids, xml
from mys3d.s3.encoding import encode_words

_NAME: Final = re.compile(r"[a-z0-9_.-]*")  # the characters of a header's name that an element's name may have too
_OF_LISTINGS: Final = frozenset(("prefix", "delimiter", "max-keys", "versionId"))  # what policies see of a query
_ROW_BYTES: Final = 1024  # of a row without its key and metadata, at most
_PAIR_BYTES: Final = 32  # of the tags around one header or piece of metadata, without its name
_ESCAPED_BYTES: Final = 6  # of one byte of text, at most


async def page_of(
    call: Call, bucket: Bucket, read: Callable[[Reader, int], Page], count: int, *, has_versions: bool
) -> tuple[Page, list[str]]:
    """Return a page of at most `count` rows, and the further elements of each entry. Raises S3Error, Unavailable."""
    if "Signature" in call.context.query:  # anyone who has such a URL could add the parameter
        raise S3Error("AccessDenied", "A presigned URL for a listing with metadata needs Signature Version 4.")
    query = {name: text for name, text in call.context.query.items() if name not in _OF_LISTINGS}
    call = replace(call, context=replace(call.context, query=query))
    while True:
        page = await call.services.ports.registry.scan(partial(_cut, read=read, count=count))
        more: list[str] = []
        try:
            await _describe(call, bucket, page, more, has_versions)
        except Exhausted:  # a row takes up to four decisions, and the next page has a budget of its own
            count = len(more) // 2
            if not count:
                raise
            call.event.budget.renew()
        else:
            return page, more


async def _describe(call: Call, bucket: Bucket, page: Page, more: list[str], has_versions: bool) -> None:
    """Add the further elements of each entry to `more`. Raises Exhausted."""
    size = 0
    for entry in page.entries:
        size += _size_max(entry)
        if size >= limits.listed_slice_bytes:
            await trio.lowlevel.checkpoint()
            size = 0
        version, may = entry.version, partial(_may_read, call, bucket, entry, has_versions)
        elements = _metadata(version) if await may_read_metadata(version, may) else ""
        if version.content.tags and await may_read_tags(may):
            elements += xml.leaf("UserTags", urlencode(version.content.tags))
        more.append(elements)


def _cut(reader: Reader, read: Callable[[Reader, int], Page], count: int) -> Page:
    """Runs in the reader's thread."""
    page = read(reader, count)
    size = sum(_ESCAPED_BYTES * len(prefix.encode()) for prefix in page.common_prefixes)
    for position, entry in enumerate(page.entries):
        size += _size_max(entry)
        if position and size > limits.listed_metadata_bytes_max:
            return read(reader, position)  # the same rows of the same reader, with the right marker
    return page


def _size_max(entry: Entry) -> int:
    """The bytes that a row takes at most, as XML and in memory."""
    content, sealing = entry.version.content, entry.version.sealing
    pairs = (*content.headers, *content.metadata, *content.tags)
    text = "".join([entry.key, content.content_type, "" if sealing is None else sealing.key_id, *map("".join, pairs)])
    width = 1 if text.isascii() else 4  # in memory, one wide character makes all characters of a string wide
    return _ROW_BYTES + _PAIR_BYTES * len(pairs) + _ESCAPED_BYTES * len(text) * width


def _metadata(version: Version) -> str:
    content, sealing = version.content, version.sealing
    pairs = list(content.described().items())
    pairs += [(_canonical(f"x-amz-meta-{name}"), text) for name, text in content.metadata if _NAME.fullmatch(name)]
    if sealing is not None:
        pairs += [(_canonical(name.decode().lower()), value.decode()) for name, value in headers_of(sealing)]
    fields = [(name, text if xml.is_holdable(text) else encode_words(text)) for name, text in pairs]
    return xml.row("UserMetadata", fields)


def _canonical(name: str) -> str:
    """As Go spells the name of a header. `mc find` compares names with their case."""
    return "-".join([word.capitalize() for word in name.split("-")])


async def _may_read(call: Call, bucket: Bucket, entry: Entry, has_versions: bool, action: str) -> bool:
    """The current version can be read with or without its id, and each way has a permission of its own."""
    call = replace(call.acting(action), key=entry.key)
    if entry.is_latest and await is_allowed(call, bucket, entry.version):
        return True
    if not has_versions:
        return False
    query = {**call.context.query, "versionId": version_ids.of(entry.version)}
    return await is_allowed(replace(call, context=replace(call.context, query=query)), bucket, entry.version)
