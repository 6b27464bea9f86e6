"""One request and its response, seen by an ASGI application.        Floor: web. Called by: connection.

Law: "100 Continue" is sent by the first read of the body and never before; a body is read only on demand. A client
that asked for it, and has to wait for this node, gets a second one in slow motion, which keeps its read timeout from
expiring. Source: ASGI specification 3.0, HTTP; RFC 9110 sections 10.1.1 and 15.2.
"""

from typing import Any, Final

import trio

from mys3d import limits
from mys3d.web.answer import Answer
from mys3d.web.head import Head
from mys3d.web.lobby import Lobby
from mys3d.web.transfer import BadFraming, Chunked, Counted, Framing
from mys3d.web.turns import Turn
from mys3d.web.wire import Bytes, Stalled, Wire

EXCHANGE: Final = "mys3d.exchange"  # our extension of ASGI: the Exchange itself
TLS_VERSION: Final = "mys3d.tls_version"  # another one: such as 1.3
CONTINUE: Final = b"HTTP/1.1 100 Continue\r\n\r\n"
_INTERIM: Final = b"HTTP/1.1 100 Continue\r\nx-mys3d-waiting: ."  # a dot follows for each further wait

Message = dict[str, Any]


class Exchange:
    """`receive` and `send` of one ASGI call."""

    __slots__ = (
        "_answer",
        "_asks",
        "_body",
        "_failure",
        "_is_interim_open",
        "_is_told",
        "_lobby",
        "_wire",
        "has_place",
        "may_wait_long",
        "origin",
    )

    def __init__(self, wire: Wire, head: Head, lobby: Lobby, origin: str = "", has_place: bool = True) -> None:
        self.origin = origin  # of the client, see `places`
        self.has_place = has_place  # False: there are too many connections, and this is the only request of this one
        self._wire = wire
        self._lobby = lobby
        self._body: Framing = Chunked() if head.length is None else Counted(head.length)
        self._asks = head.expects_continue and not self._body.is_done
        self.may_wait_long = self._asks and (head.length is None or head.length >= limits.paced_bytes_min)
        self._is_interim_open = False
        self._is_told = False  # the application has seen the end of the body
        self._failure = ""
        self._answer = Answer(head.method, head.http_version, head.keeps_alive and has_place)

    def work_under(self, turn: Turn | None) -> None:
        """Let other requests run while this one waits for its client. None: this request has no place any more."""
        self._wire.turn = turn

    def hurry(self, seconds: float) -> None:
        """See `BodySource`."""
        self._wire.hurry(seconds)

    def pause_after(self, seconds: float) -> None:
        """See `BodySource`."""
        self._wire.pause_after(seconds)

    async def receive(self) -> Message:
        """Return the next piece of the body; after its end, wait until the client leaves.

        An `http.disconnect` before the end of the body has a `reason`: "left", "stalled" or "malformed".
        """
        if self._is_told and not self._failure:
            await self._wire.left()
            self._failure = "left"
        data = b"" if self._body.is_done or self._failure else await self._next_piece()
        if self._failure:
            return {"type": "http.disconnect", "reason": self._failure}
        self._is_told = self._body.is_done
        return {"type": "http.request", "body": data, "more_body": not self._is_told}

    async def _next_piece(self) -> bytes:
        """Return at least one byte of the body, unless it ends or fails."""
        piece = b""
        try:
            await self._ask()
            while not piece and not self._body.is_done:
                data = await self._wire.receive(self._body.wants, self.left)
                if not data:
                    self._failure = "left"
                    break
                piece = self._use(data)
        except trio.BrokenResourceError:
            self._failure = "left"
        except Stalled:
            self._failure = "stalled"
        except BadFraming:
            self._failure = "malformed"
        return piece

    async def _ask(self) -> None:
        """Send "100 Continue" if the client waits for it."""
        if self._asks:
            self._asks = False
            if not self._wire.unread and not self._answer.has_begun:
                await self._wire.send(CONTINUE)

    async def reassure(self) -> None:
        """Send a byte now and then while the client waits for us; cancel it before the response. For a request that
        `may_wait_long`. Raises trio.BrokenResourceError when the client left.

        They all belong to one interim response, because the HTTP client of Go before 1.24 accepts only five.
        """
        sent_count = 0
        while sent_count < limits.interim_bytes_max:
            await trio.sleep(limits.interim_seconds)
            if not self._asks and not self._wire.waits_for_client:
                await self._wire.send_aside(b"." if self._is_interim_open else _INTERIM)
                self._is_interim_open = True
                sent_count += 1

    @property
    def is_known(self) -> bool:
        """True when `receive_into` may be used: the length of the body is known."""
        return isinstance(self._body, Counted)

    @property
    def left(self) -> int:
        """Bytes of the body that are still to come; 0 also when that is not known."""
        return self._body.left if isinstance(self._body, Counted) else 0

    async def receive_into(self, room: memoryview) -> tuple[int, bool]:
        """Fill `room` with the next bytes of the body, never with what follows it. Returns how many, and whether more
        are to come. When there are none, `receive` gives the reason; when there are few, the client pauses. Raises
        Pause."""
        assert isinstance(self._body, Counted), "only a body of known length can be read into a buffer"
        count, wanted = 0, min(len(room), self._body.left)
        try:
            await self._ask()
            count = await self._wire.receive_into(room[:wanted])
            self._body.take(count)
            if not count:
                self._failure = "left"
        except trio.BrokenResourceError:
            self._failure = "left"
        except Stalled:
            self._failure = "stalled"
        self._is_told = self._body.is_done
        return count, not self._is_told

    def _use(self, data: bytes) -> bytes:
        piece, behind = self._body.feed(data)
        if behind:
            self._wire.unread = behind + self._wire.unread
        return piece

    async def send(self, message: Message) -> None:
        """Send one part of the response. Raises trio.BrokenResourceError when the client left."""
        if message["type"] == "http.response.start":
            self._answer.start(message["status"], message.get("headers", ()))
        else:
            await self.write(message.get("body", b""), message.get("more_body", False))

    def begin(self, status: int, headers: list[tuple[bytes, bytes]], length: int | None) -> None:
        """Start the response; `write` sends its body. `length` is the Content-Length, or None if it is unknown."""
        self._answer.start(status, headers, length)

    async def write(self, body: Bytes, has_more: bool) -> None:
        """Send one piece of the body. Raises trio.BrokenResourceError when the client left."""
        answer = self._answer
        if not answer.has_begun and (self._lobby.is_closing or not self._has_body_at_hand()):
            answer.keeps_alive = False
        before, body = answer.frame(body, has_more)
        if self._is_interim_open:
            before, self._is_interim_open = b"\r\n\r\n" + before, False
        if before or len(body):
            await self._wire.send(before, body, is_last=not has_more)

    def _has_body_at_hand(self) -> bool:
        """True when the whole body was read or waits in our buffer: the next request can then be found."""
        try:
            while self._wire.unread and not self._body.is_done and not self._failure:
                data, self._wire.unread = self._wire.unread, b""
                self._use(data)
        except BadFraming:
            self._failure = "malformed"
        return self._body.is_done

    @property
    def is_complete(self) -> bool:
        return self._answer.is_whole

    @property
    def has_client_left(self) -> bool:
        return self._failure == "left"

    @property
    def is_last(self) -> bool:
        """True when no other request may follow on this connection."""
        return not self._answer.keeps_alive

    @property
    def has_unread_body(self) -> bool:
        return not self._body.is_done
