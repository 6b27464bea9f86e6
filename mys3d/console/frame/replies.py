"""What S3 answers to the console.

Invariant: a body is read to its end or closed, and never longer than a page of a list.
"""

from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing
from dataclasses import dataclass
from typing import Any, Final

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.s3 import xml
from mys3d.s3.message import Response, texts

_MANY: Final = frozenset(
    (
        "Bucket", "Contents", "CommonPrefixes", "Version", "DeleteMarker", "Upload", "Part", "Tag", "CORSRule",
        "AllowedMethod", "AllowedOrigin", "AllowedHeader", "ExposeHeader", "Grant", "Error", "Deleted",
    )
)  # fmt: skip
"""Elements that may come more than once: they are lists, also when there is one."""


class Given:
    """A small body as a `BodySource`."""

    def __init__(self, data: bytes) -> None:
        self._data = data

    async def read(self) -> bytes:
        data, self._data = self._data[: limits.read_piece_bytes], self._data[limits.read_piece_bytes :]
        return data

    def hurry(self, seconds: float) -> None:
        """It is here already."""

    def pause_after(self, seconds: float) -> None:
        """It is here already."""


@dataclass(frozen=True, slots=True)
class Reply:
    """An answer that was no error."""

    status: int
    headers: Mapping[str, str]  # names in lower case
    body: bytes
    key_refusals: tuple[Message | None, ...] = ()  # as in `Response`

    @property
    def tree(self) -> dict[str, Any]:
        """The document in the body, without its root. Lists are lists, all else is text or a tree; empty: None."""
        return xml.tree_of(self.body, _MANY) if self.body else {}


class Refusal(S3Error):
    """S3 answered with an error. `request`: its id, for "why?"."""

    def __init__(self, status: int, code: str, message: str | Message, request: str) -> None:
        super().__init__(code, message)
        self.status = status
        self.request = request


async def reply_of(response: Response) -> Reply:
    """Read a response as a whole. Raises Refusal."""
    headers = texts(tuple(response.headers))
    body = response.body if isinstance(response.body, bytes) else await _whole(response)
    if response.length is not None:
        headers["content-length"] = str(response.length)
    if response.status < 400:
        return Reply(response.status, headers, body, response.key_refusals)
    found: dict[str, Any] = _error_in(body)
    code = found.get("Code") or _CODES.get(response.status, "InternalError")
    raise Refusal(response.status, code, response.refusal or "", headers.get("x-amz-request-id", ""))


def _error_in(body: bytes) -> dict[str, Any]:
    found = xml.tree_of(body, ()) if body else {}
    inner: dict[str, Any] = found.get("Error", found)
    return inner


# The answer to HEAD has no body.
_CODES: Final = {
    400: "InvalidRequest",
    403: "AccessDenied",
    404: "NoSuchKey",
    412: "PreconditionFailed",
    503: "SlowDown",
}


async def _whole(response: Response) -> bytes:
    found = bytearray()
    async with aclosing(pieces_of(response)) as pieces:
        async for piece in pieces:
            found += piece
            if len(found) > limits.page_bytes_max:
                raise S3Error("EntityTooLarge", Message("pages.long-response"))
    return bytes(found)


async def pieces_of(response: Response) -> AsyncGenerator[bytes | memoryview, None]:
    """The body of a response, piece by piece. Each is good until the next one. Close it: `contextlib.aclosing`."""
    body = response.body
    if isinstance(body, bytes):
        yield body
        return
    try:
        async for piece in body:
            yield piece
    finally:
        close = getattr(body, "aclose", None)
        if close is not None:
            await close()


def length_of(response: Response) -> int:
    """How many bytes its body has."""
    return len(response.body) if isinstance(response.body, bytes) else response.length or 0
