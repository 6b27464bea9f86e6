"""The requests that the setting `minio_habits` lets through although Amazon refuses them.

Invariant: with the setting off, nothing here changes a request.
Source: the answers of MinIO RELEASE.2025-01-20; docs/reference/minio.md lists all habits.
"""

from collections.abc import Mapping
from typing import Final

from mys3d.api.services import Services
from mys3d.model.objects import Content
from mys3d.s3 import mime
from mys3d.s3.table import Wire

# Clients send these without a value when an option is not set, and MinIO takes that for none.
_OPTIONAL_QUERIES: Final = ("versionId", "encoding-type")
_OPTIONAL_HEADERS: Final = ("x-amz-acl", "x-amz-storage-class", "x-amz-bucket-object-lock-enabled")
# The others, the type and the encoding, would let a stranger turn any public file into a page.
_HARMLESS_OVERRIDES: Final = frozenset(("cache-control", "content-disposition", "content-language", "expires"))


def without_empty_fields(services: Services, wire: Wire) -> Wire:
    """Call this after the signature was verified, which covers the empty fields too."""
    if ("" not in wire.query.values() and "" not in wire.headers.values()) or not services.has_minio_habits:
        return wire
    query = {name: text for name, text in wire.query.items() if text or name not in _OPTIONAL_QUERIES}
    headers = {name: text for name, text in wire.headers.items() if text or name not in _OPTIONAL_HEADERS}
    return Wire(wire.target, query, headers)


def allows_unsigned_overrides(services: Services, overrides: Mapping[str, str]) -> bool:
    """True when an unsigned request may set these response headers."""
    return overrides.keys() <= _HARMLESS_OVERRIDES and services.has_minio_habits


def displays_download(overrides: Mapping[str, str], content: Content) -> bool:
    """True when a browser would run a page that was stored to be downloaded."""
    stored = content.described().get("content-disposition", "")
    wanted = overrides.get("content-disposition", stored)
    return mime.is_page(content.content_type) and _is_attachment(stored) and not _is_attachment(wanted)


def _is_attachment(disposition: str) -> bool:
    return disposition.partition(";")[0].strip().lower() == "attachment"
