"""Conditions and byte ranges of a read.        Floor: s3 (pure). Called by: operations.

Law: the order of RFC 9110, 13.2.2: If-Match, else If-Unmodified-Since; then If-None-Match, else If-Modified-Since. An
invalid date is ignored, and so is one in the future: a client whose clock is fast still gets updates. Conditions of a
write are not decided here but inside apply, so that exactly one of two concurrent writers wins. Ranges are half-open in
the code; the inclusive form exists only in the header. A range that cannot be parsed, or that names several parts, is
ignored and the whole object is sent, as S3 does. An empty object has no first byte, but "the last n bytes" of it is
valid: that is the whole object.
Source: RFC 9110, 13.1; S3 API, GetObject and CopyObject.
Source: RFC 9110, 14.1.2 and 14.2; S3 API, GetObject ("doesn't support retrieving multiple ranges").
"""

import enum
import re
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.model.names import Instant
from mys3d.s3 import dates

HEADERS: Final = frozenset(("if-match", "if-none-match", "if-modified-since", "if-unmodified-since"))
# Some clients end at 2^64 - 1. A list may have white space and empty elements (RFC 9110, 5.6.1).
RANGE: Final = re.compile(r"bytes=[ \t,]*(\d{0,20})-(\d{0,20})[ \t,]*", re.IGNORECASE | re.ASCII)


class Verdict(enum.Enum):
    PROCEED = enum.auto()
    NOT_MODIFIED = enum.auto()  # 304
    FAILED = enum.auto()  # 412


class ReadConditions(msgspec.Struct, frozen=True):
    """The four headers as received. None: not sent."""

    if_match: str | None = None
    if_none_match: str | None = None
    if_modified_since: str | None = None
    if_unmodified_since: str | None = None


def matches(header: str, etag: str) -> bool:
    """True when `etag` (without quotes) is in a list of entity tags, or the list is `*`."""
    return any(candidate in ("*", etag) for candidate in map(bare_etag, header.split(",", limits.entity_tags_max)))


def bare_etag(tag: str) -> str:
    """An entity tag without its quotes, and without the mark of a weak one, which compressing proxies add."""
    return tag.strip().removeprefix("W/").strip('"')


def judge(conditions: ReadConditions, etag: str, modified_at: Instant, now: Instant) -> tuple[Verdict, str]:
    """Return the verdict on an object, and the name of the condition that decided it."""
    second = Instant(modified_at // 1000 * 1000)  # HTTP dates know whole seconds only
    if conditions.if_match is not None:
        if not matches(conditions.if_match, etag):
            return Verdict.FAILED, "If-Match"
    elif conditions.if_unmodified_since is not None:
        limit = dates.parse_date(conditions.if_unmodified_since)
        if limit is not None and second > limit:
            return Verdict.FAILED, "If-Unmodified-Since"
    if conditions.if_none_match is not None:
        if matches(conditions.if_none_match, etag):
            return Verdict.NOT_MODIFIED, "If-None-Match"
    elif conditions.if_modified_since is not None:
        since = dates.parse_date(conditions.if_modified_since)
        if since is not None and second <= since <= max(now, second):  # another node's clock may be ahead of ours
            return Verdict.NOT_MODIFIED, "If-Modified-Since"
    return Verdict.PROCEED, ""


def demand(conditions: ReadConditions, etag: str, modified_at: Instant, now: Instant, prefix: str) -> None:
    """Raise S3Error PreconditionFailed unless all hold, even where a read would be a 304 (S3 API, CopyObject).

    `prefix`: what the header names of these conditions begin with.
    """
    verdict, condition = judge(conditions, etag, modified_at, now)
    if verdict is not Verdict.PROCEED:
        raise S3Error("PreconditionFailed", Condition=f"{prefix}{condition}")


def is_same(if_range: str, etag: str, modified_at: Instant) -> bool:
    """True when If-Range matches this object, by its entity tag or by its date (RFC 9110, 13.1.5)."""
    date = dates.parse_http_date(if_range)
    if date is not None:
        return modified_at // 1000 * 1000 == date
    return if_range.strip().strip('"') == etag  # a weak tag never matches


class Range(msgspec.Struct, frozen=True):
    """Bytes [start, stop) of an object."""

    start: int
    stop: int

    def content_range(self, size: int) -> str:
        return f"bytes {self.start}-{self.stop - 1}/{size}"


def parse_range(header: str | None, size: int) -> Range | None:
    """Return the requested range, or None for the whole object. Raises S3Error InvalidRange."""
    found = RANGE.fullmatch(header) if header else None
    if found is None:
        return None
    first, last = found.groups()
    if not first:
        return _suffix(header or "", last, size)
    if last and int(last) < int(first):
        return None
    if int(first) >= size:
        raise _unsatisfiable(header or "", size)
    return Range(int(first), min(int(last) + 1, size) if last else size)


def _suffix(header: str, last: str, size: int) -> Range | None:
    if not last:
        return None
    if int(last) == 0:
        raise _unsatisfiable(header, size)
    return Range(max(0, size - int(last)), size) if size else None


def _unsatisfiable(header: str, size: int) -> S3Error:
    return S3Error("InvalidRange", RangeRequested=header, ActualObjectSize=str(size))
