"""A request and a response as values, and headers as text.        Floor: s3 (pure). Called by: web, operations.

Law: the raw bytes of the target are kept as received, because the signature and the key both depend on every byte.
Repeated lines of a list header are joined in their order, which is also how they are signed. Any other header may occur
only once: choosing one of its lines would be a guess, and a condition could be ignored. Equal lines of an ordinary
header count as one.
Source: RFC 9110, 5.2 and 5.3; botocore 1.44.5, the S3 model.
"""

import re
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass, field
from typing import Final, Protocol

import msgspec

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.names import BucketId, LogIndex
from mys3d.s3 import uri
from mys3d.s3.uri import QueryPairs

CONTROL: Final = re.compile("[\x00-\x08\x0a-\x1f\x7f]")  # what no header value may hold (RFC 9110, 5.5)
Headers = tuple[tuple[bytes, bytes], ...]  # lower-case names, raw values, in order of arrival
_METADATA: Final = "x-amz-meta-"
_LISTS: Final = frozenset(
    {
        "x-amz-copy-source-if-match",
        "x-amz-copy-source-if-none-match",
        "x-amz-grant-full-control",
        "x-amz-grant-read",
        "x-amz-grant-read-acp",
        "x-amz-grant-write",
        "x-amz-grant-write-acp",
        "x-amz-object-attributes",
        "x-amz-optional-object-attributes",
        "x-amz-rename-source-if-match",
        "x-amz-rename-source-if-none-match",
        "x-amz-trailer",
    }
)  # among the x-amz- headers. All others, except those below, may be repeated.
_SINGLE: Final = frozenset(
    {
        "content-disposition",
        "content-md5",
        "content-type",
        "expires",
        "if-modified-since",
        "if-range",
        "if-unmodified-since",
        "range",
    }
)


@dataclass(slots=True)  # not frozen: each request makes one, and that would take four times as long
class Request:
    """The head of one request. It is never changed: `dataclasses.replace` makes another."""

    method: str
    raw_path: bytes  # as received, without the query
    raw_query: bytes  # as received, without "?"
    headers: Headers
    scheme: str  # "http" or "https"
    remote: str  # peer address, for the log
    id: str  # 16 upper-case hex digits, the x-amz-request-id of the answer
    tls_version: str = ""  # such as 1.3; empty: sent without TLS
    made_until: LogIndex | None = None  # only the console sets it: a deletion leaves what later entries have made
    first: dict[bytes, bytes] = field(init=False, repr=False, compare=False)  # the first value of each header

    def __post_init__(self) -> None:
        self.first = dict(reversed(self.headers))

    @property
    def pairs(self) -> QueryPairs:
        """The decoded pairs of the query, in order of arrival, decoded once. Raises S3Error InvalidURI."""
        return uri.query_pairs(self.raw_query) if self.raw_query else ()

    @property
    def query(self) -> dict[str, str]:
        """The query as text; the first of equal names counts. Raises S3Error InvalidURI."""
        return uri.query_texts(self.pairs)

    def header(self, name: bytes) -> str | None:
        """The value of the first header `name` (lower-case), decoded as latin-1; None when absent."""
        value = self.first.get(name)
        return None if value is None else value.decode("latin-1")

    def listed(self, name: bytes) -> str | None:
        """The values of all headers `name`, as one list; None when absent."""
        values = [value.decode("latin-1") for candidate, value in self.headers if candidate == name]
        return ",".join(values) if values else None


class BodySource(Protocol):
    """The body of a request, read on demand: the first read sends 100-continue to the client."""

    async def read(self) -> bytes:
        """Return the next piece (1 byte to 64 KiB), or b"" at the end. Raises S3Error: IncompleteBody when the client
        left or broke its framing, RequestTimeout when it stalled; Pause, see `pause_after`."""
        ...

    def hurry(self, seconds: float) -> None:
        """Limit the time of all reads from now on, while the client is not authenticated. inf: it is now, and only the
        ordinary limits of a body apply."""
        ...

    def pause_after(self, seconds: float) -> None:
        """See `engine.intake.KnownSource`."""
        ...


class KnownBody(ABC):
    """A body whose length is known from the headers."""

    __slots__ = ()

    @property
    @abstractmethod
    def left(self) -> int:
        """Bytes that are still to come, with any framing inside them."""
        ...

    @abstractmethod
    async def fill(self, room: memoryview) -> int:
        """Put the next bytes into `room`, which is no longer than `left`; return how many, at least one. They fill it
        unless the client pauses. Raises as `read`."""
        ...


class Sent(msgspec.Struct, frozen=True):
    """What became of a response."""

    bytes_count: int  # of its body; 0: it was not sent to its end
    answer_seconds: float  # from the head of the request to that of the response
    total_seconds: float  # ... to the end of the response


class Response(msgspec.Struct):
    """An answer. `body` is whole, or a stream of `length` bytes; a stream that raises breaks the connection."""

    status: int
    headers: list[tuple[bytes, bytes]] = msgspec.field(default_factory=list)
    body: bytes | AsyncIterator[bytes | memoryview] = b""
    length: int | None = None  # of a streamed body (None: it is open-ended), or the Content-Length of a HEAD answer
    operation: str = "none"  # the requested operation, as AWS names it; none: it is not known
    on_sent: Callable[[Sent], None] | None = None  # told at the end; None: no one waits for that
    refusal: Message | None = None  # for the console, never sent; None: no error, or its code says it all
    key_refusals: tuple[Message | None, ...] = ()  # the same for each Error in the result of DeleteObjects
    bucket_id: BucketId | None = None  # of the bucket that was addressed; None: none was, or it does not exist
    sent_bytes: int = 0  # of the body, so far


def texts(headers: Headers) -> dict[str, str]:
    """Return every header by its name in lower case. Raises S3Error InvalidArgument."""
    try:
        found = {name.decode("latin-1"): value.decode().strip() for name, value in headers}
    except UnicodeDecodeError:
        return _joined_texts(headers)
    return found if len(found) == len(headers) else _joined_texts(headers)


def _joined_texts(headers: Headers) -> dict[str, str]:
    """As `texts`, for repeated names and values that are not UTF-8."""
    found: dict[str, str] = {}
    for raw_name, value in headers:
        name = raw_name.decode("latin-1")
        if name not in found:
            found[name] = _text(value)
        elif not is_single(name):
            found[name] += f",{_text(value)}"
        elif name.startswith("x-amz-") or found[name] != _text(value):
            raise S3Error(
                "InvalidArgument",
                f"The header {name} is not a list, but was sent more than once.",
                ArgumentName=name,
                ArgumentValue=_text(value),
            )
    return found


def as_text(latin: str) -> str:
    """Part of a value that `Request.header` has returned, as the text that the client meant."""
    return latin if latin.isascii() else _text(latin.encode("latin-1"))


def is_single(name: str) -> bool:
    """True for a header that has a single value and is not a list."""
    return name in _SINGLE or (name.startswith("x-amz-") and name not in _LISTS and not name.startswith(_METADATA))


def _text(value: bytes) -> str:
    """Header values are UTF-8 where they can be: metadata is returned as it was sent."""
    try:
        return value.decode().strip()
    except UnicodeDecodeError:
        return value.decode("latin-1").strip()
