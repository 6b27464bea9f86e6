"""The interfaces to servers outside the cluster: HTTP, key servers, brokers.        Floor: ports."""

from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple, Protocol

import msgspec

from mys3d import limits
from mys3d.model.events import Message
from mys3d.model.targets import Target


class Streamed(NamedTuple):
    """A request body that is not held in memory."""

    length: int
    pieces: Callable[[], AsyncGenerator[bytes | bytearray | memoryview, None]]  # each call starts at the first byte


class HttpRequest(msgspec.Struct, frozen=True):
    """A request to a server outside the cluster. Host and Content-Length are added."""

    method: str
    url: str  # path and query are sent as they are, so they are percent-encoded already
    headers: Mapping[str, str] = {}  # a character for each byte (Latin-1)
    body: bytes | Streamed = b""
    seconds: float = limits.outbound_seconds  # starts again whenever 256 KiB have been sent or received
    answer_bytes_max: int = limits.MIB
    authority: str = ""  # PEM of the only certificate authorities to trust. Empty: those of the system
    ignores_body: bool = False  # the answer is complete with its head, however long its body is


class HttpAnswer(msgspec.Struct, frozen=True):
    status: int
    headers: Mapping[str, str] = {}  # names in lower case
    body: bytes = b""


class Http(Protocol):
    """Servers outside the cluster."""

    async def send(self, request: HttpRequest) -> HttpAnswer:
        """Return the answer, whatever its status. A request is sent again if a kept connection turns out to be closed.

        Raises Unavailable when no whole answer came (the server may have acted), and what a streamed body raises.
        """
        ...


@dataclass(frozen=True, slots=True)
class WrappingKey:
    """A key from the key server, which wraps data keys. Only `name` and `wrapped` may be stored."""

    name: str  # of the server's key that unwraps it
    wrapped: str
    secret: bytes = field(repr=False)


class KeyServer(Protocol):
    """Keeps named keys outside the cluster. Both methods raise Unavailable, or `auth.data_keys.KeyRefused`."""

    async def wrapping_key(self, name: str) -> WrappingKey:
        """A key for new objects."""
        ...

    async def unwrap(self, name: str, wrapped: str) -> WrappingKey:
        """A key that was handed out earlier, to any node."""
        ...


class Publisher(Protocol):
    """A connection to one target of events."""

    async def publish(self, target: Target, secret: str, messages: Sequence[Message]) -> None:
        """Return once it has accepted all messages, in order. Raises Unavailable: it may have received some."""
        ...

    async def aclose(self) -> None: ...
