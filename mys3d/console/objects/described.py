"""What S3 says of an object: details, metadata, tags and lock.

Invariant: what is edited is sent as a whole, so whatever S3 keeps of an object is read here.
Source: S3 User Guide, "Working with object metadata"; RFC 2047 (metadata beyond ASCII).
"""

from collections.abc import Mapping
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from http import HTTPStatus
from typing import Final

from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects.named import Named
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import Instant
from mys3d.s3 import dates
from mys3d.s3.encoding import decode_metadata
from mys3d.s3.extensions import IN_UTF_8

META: Final = "x-amz-meta-"
KEPT: Final = (
    "content-type", "cache-control", "content-disposition", "content-encoding", "content-language", "expires",
    "x-amz-website-redirect-location",
)  # fmt: skip
"""Headers that S3 stores with an object and returns with it."""


@dataclass(frozen=True, slots=True)
class Described:
    size: int
    etag: str
    modified: str  # in ISO 8601
    version: str  # empty: its bucket never kept versions
    storage_class: str
    headers: Mapping[str, str]  # those of `KEPT` that are set
    metadata: Mapping[str, str]
    checksums: Mapping[str, str]  # by the name of their algorithm
    tags_count: int
    parts_count: int
    encryption: Mapping[str, str]  # the headers that give a copy the same key; empty: it is not encrypted
    lock: Lock  # as far as the visitor may know it

    @property
    def content_type(self) -> str:
        return self.headers.get("content-type", "")

    @property
    def kept_by_copy(self) -> dict[str, str]:
        """The headers without which a copy would lose its encryption and its storage class."""
        return {"x-amz-storage-class": self.storage_class, **self.encryption}


async def describe(visitor: Visitor, named: Named) -> Described:
    """Raises Refusal."""
    asked = {"x-amz-checksum-mode": "ENABLED", **IN_UTF_8}
    return read((await visitor.s3("HEAD", named.bucket, named.key, named.versioned, asked)).headers)


async def exists(visitor: Visitor, named: Named) -> bool:
    """Raises Refusal."""
    try:
        await visitor.s3("HEAD", named.bucket, named.key, named.versioned)
    except Refusal as refusal:
        if refusal.status != HTTPStatus.NOT_FOUND:
            raise
        return False
    return True


def read(headers: Mapping[str, str]) -> Described:
    """What the answer to HeadObject says."""
    sums = {name.removeprefix("x-amz-checksum-"): text for name, text in headers.items() if "-checksum-" in name}
    kind = sums.pop("type", "")
    return Described(
        int(headers["content-length"]),
        headers["etag"].strip('"'),
        parsedate_to_datetime(headers["last-modified"]).isoformat(),
        headers.get("x-amz-version-id", ""),
        headers.get("x-amz-storage-class", "STANDARD"),
        {name: headers[name] for name in KEPT if name in headers},
        {name.removeprefix(META): decode_metadata(text) for name, text in headers.items() if name.startswith(META)},
        {
            f"{name.upper()} ({kind.lower()})" if kind == "COMPOSITE" else name.upper(): text
            for name, text in sums.items()
        },
        int(headers.get("x-amz-tagging-count", 0)),
        int(headers.get("x-amz-mp-parts-count", 0)),
        {name: text for name, text in headers.items() if name.startswith("x-amz-server-side-encryption")},
        _lock_of(headers),
    )


def _lock_of(headers: Mapping[str, str]) -> Lock:
    mode, until = headers.get("x-amz-object-lock-mode"), headers.get("x-amz-object-lock-retain-until-date", "")
    is_held = headers.get("x-amz-object-lock-legal-hold") == "ON"
    return Lock(Mode(mode) if mode else None, dates.parse_date(until) or Instant(0), is_held)


async def tags_of(visitor: Visitor, named: Named) -> list[tuple[str, str]]:
    """Raises Refusal."""
    tree = (await visitor.s3("GET", named.bucket, named.key, {"tagging": "", **named.versioned})).tree
    return [(each["Key"] or "", each["Value"] or "") for each in (tree.get("TagSet") or {}).get("Tag", ())]
