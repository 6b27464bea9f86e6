"""The two directions of one connection, each wait with its deadline.        Floor: web.

Called by: connection, exchange.

Law: reading is pulled, so a slow application slows its client; a client that does not read or write in time is
disconnected. If it is late with a head or in reading the response, the sweep of the lobby closes the connection. A
stalled body still gets a response, so it has a cancel scope of its own. A request that waits for its client does not
block others (see `turns`), and its connection may be replaced when there are too many (see `places`).
"""

import math
import socket
import struct
from contextlib import suppress
from typing import Final

import trio
from hypercorn.utils import parse_socket_addr

from mys3d import limits
from mys3d.engine.intake import Pause
from mys3d.web import direct
from mys3d.web.direct import Stream
from mys3d.web.head import END, check_beginning
from mys3d.web.lobby import Guest, Lobby
from mys3d.web.turns import Turn

Bytes = bytes | bytearray | memoryview
Address = tuple[str, int] | tuple[str] | None

_JOIN_BYTES: Final = 64 * limits.KIB  # copying this much is cheaper than a second system call
_RESET: Final = struct.pack("ii", 1, 0)  # SO_LINGER of 0 seconds: close sends RST, never mistaken for a normal end


class Stalled(Exception):
    """The client sent no body byte in time."""


class Wire:
    """One connection's bytes. `unread` was received but not yet used."""

    __slots__ = (
        "_body_due",
        "_deadlines",
        "_guest",
        "_has_failed",
        "_lobby",
        "_patience",
        "_pause_at",
        "_stream",
        "_transport",
        "socket",
        "turn",
        "unread",
    )

    def __init__(self, stream: Stream, guest: Guest, lobby: Lobby) -> None:
        self._stream = stream
        self._guest = guest
        self._lobby = lobby
        self._deadlines = lobby.deadlines
        self._transport = stream.transport_stream if isinstance(stream, trio.SSLStream) else stream
        self.socket = self._transport.socket
        self._has_failed = False
        self.unread = b""
        self.turn: Turn | None = None  # of the current request; None: it needs none
        self._patience = self._deadlines.body_stall  # seconds that the current body may still wait for its client
        self._body_due = math.inf  # when what is read of it now has to be here, by the clock of trio
        self._pause_at = math.inf  # when a wait for it ends in a Pause

    async def handshake(self) -> None:
        """Do the TLS handshake, if the listener uses TLS."""
        if isinstance(self._stream, trio.SSLStream):
            self._wait(self._deadlines.handshake)
            await self._stream.do_handshake()
            self._wait_is_over()

    def _wait(self, seconds: float) -> None:
        """Begin a wait for a client that has not sent a complete head yet."""
        guest = self._guest
        now = trio.current_time()
        guest.due = now + seconds
        guest.yields_from = now + guest.rest

    def _wait_is_over(self) -> None:
        self._guest.due = self._guest.yields_from = math.inf

    def addresses(self) -> tuple[Address, Address]:
        """Return the client's and our own. Raises trio.BrokenResourceError when the client left already."""
        sock = self.socket
        try:
            return (
                parse_socket_addr(sock.family, sock.getpeername()),
                parse_socket_addr(sock.family, sock.getsockname()),
            )
        except OSError as error:
            raise trio.BrokenResourceError from error

    async def head(self) -> bytes:
        """Return the next request head with its empty line, or b"" when the client left. Raises BadHead."""
        data, guest = self.unread, self._guest
        if data:
            await trio.lowlevel.checkpoint()  # of requests that came together, each lets other connections have a turn
        else:
            guest.is_idle = True
            if self._lobby.is_closing:
                return b""
            self._wait(self._deadlines.keep_alive)
            data = await direct.receive_next(self._stream, limits.receive_bytes)
            guest.due = guest.yields_from = math.inf
            guest.is_idle = False
            if not data:
                return b""
        # RFC 9112 2.2: a server SHOULD ignore at least one empty line received prior to the request line.
        start = 2 if data[:2] == b"\r\n" else 0
        end = data.find(END, start)
        if end < 0:
            data, start, end = await self._rest_of_head(data)
            if end < 0:
                return b""
        stop = end + len(END)
        self.unread = data[stop:]
        self._patience = self._deadlines.body_stall
        self._body_due = self._pause_at = math.inf
        return data[start:stop]

    async def _rest_of_head(self, data: bytes) -> tuple[bytes, int, int]:
        """Return the bytes received, where the head starts, and where its end is; -1 when the client left."""
        self._wait(self._deadlines.head)
        checked, end = 0, -1
        while end < 0:
            check_beginning(data, checked)
            checked = len(data)
            piece = await self._stream.receive_some(limits.receive_bytes)
            if not piece:
                break
            data += piece
            start = 2 if data[:2] == b"\r\n" else 0
            end = data.find(END, max(start, checked + 1 - len(END)))
        self._wait_is_over()
        return data, 2 if data[:2] == b"\r\n" else 0, end

    async def receive(self, bytes_max: int = limits.receive_bytes, expected_bytes: int = 1) -> bytes:
        """Return the next bytes of a body; b"" when the client left. Raises Stalled.

        All waits for a body together may take `body_stall` at most. Received bytes give time back, at `body_pace` and
        up to that maximum. So a byte now and then does not keep a body alive. `expected_bytes`: how many are known to
        follow.
        """
        if self.unread:
            data, self.unread = self.unread[:bytes_max], self.unread[bytes_max:]
            return data
        at_hand = direct.read_now(self._stream, bytes_max)
        if at_hand is None:
            return await self._wait_for_body(bytes_max, expected_bytes)
        self._has_sent(len(at_hand), 0.0)
        await trio.lowlevel.cancel_shielded_checkpoint()  # other connections have their turn
        return at_hand

    def hurry(self, seconds: float) -> None:
        """Set a deadline for the next reads of the body; inf: only the usual one."""
        self._body_due = trio.current_time() + seconds

    def pause_after(self, seconds: float) -> None:
        """Let reads of the body raise Pause after this time when there is nothing to read."""
        self._pause_at = trio.current_time() + seconds

    async def _wait_for_body(self, bytes_max: int, expected_bytes: int) -> bytes:
        """Let other requests run meanwhile. Raises Stalled; Pause; Unavailable: there is no place to continue."""
        turn = self.turn
        data: bytes | None = None
        if trio.current_time() >= self._pause_at:
            raise Pause
        if turn is not None:
            turn.leave()
        before = self._stand_still(self._deadlines.standstill if self._body_due == math.inf else self._guest.rest)
        due = min(before + self._patience, self._body_due)
        with trio.move_on_at(min(due, self._pause_at)):
            data = await direct.receive_next(self._stream, bytes_max, expected_bytes)
        if data is None:  # fewer bytes than expected may have arrived in time
            data = direct.read_now(self._stream, bytes_max)
        self._has_sent(len(data or b""), trio.current_time() - before)
        self._go_on()
        if turn is not None:
            await turn.come_back()  # also to say that nothing came
        if data is None:
            raise Pause if self._pause_at < due else Stalled
        return data

    def _stand_still(self, seconds: float) -> float:
        """Begin a wait in the middle of a request; return when it began."""
        guest, now = self._guest, trio.current_time()
        guest.is_busy, guest.yields_from = True, now + seconds
        return now

    def _go_on(self) -> None:
        self._guest.is_busy, self._guest.yields_from = False, math.inf

    def _has_sent(self, count: int, waited: float) -> None:
        gained = count / self._deadlines.body_pace - waited
        self._patience = min(self._patience + gained, self._deadlines.body_stall)

    async def receive_into(self, room: memoryview) -> int:
        """Fill `room` with the next bytes of a body; return how many there were before the client left or pauses.

        One call for all of it: passing 64 KiB at a time through all layers cost 25 us each. Raises Stalled; Pause, when
        there were none.
        """
        filled = min(len(self.unread), len(room))
        room[:filled], self.unread = self.unread[:filled], self.unread[filled:]
        while filled < len(room):
            count = direct.take_now(self._stream, room[filled:])
            if count is not None:
                self._has_sent(count, 0.0)
            else:
                missing = len(room) - filled
                try:
                    data = await self._wait_for_body(min(missing, limits.receive_bytes), missing)
                except Pause:
                    if filled:
                        break
                    raise
                count = len(data)
                room[filled : filled + count] = data
            if count == 0:
                break
            filled += count
        return filled

    async def send(self, head: bytes, body: Bytes = b"", *, is_last: bool = False) -> None:
        """Send both, in one system call when they are small. Raises trio.BrokenResourceError when the client left."""
        if len(body) > _JOIN_BYTES:
            await self._send_large(head, memoryview(body), is_last)
            return
        data = head + body
        sent = direct.give_now(self._stream, [data])
        if sent < len(data):
            await self._until_taken(memoryview(data)[sent:])

    @property
    def waits_for_client(self) -> bool:
        return self._guest.is_busy

    async def send_aside(self, data: bytes) -> None:
        """Send a few bytes while another task reads: all of them, even if this is cancelled.

        Raises trio.BrokenResourceError when the client left, or does not read.
        """
        with trio.move_on_after(self._deadlines.drain, shield=True):
            await self._stream.send_all(data)
            return
        raise trio.BrokenResourceError("the client does not read")

    async def _send_large(self, head: bytes, body: memoryview, is_last: bool) -> None:
        """Write what the kernel takes at once, then wait for a little at a time, each wait with its own deadline.

        Other tasks run after each write but the last one of a response: then its buffer is free before they need one.
        """
        while body:
            piece = body[: limits.read_piece_bytes_max]
            sent = direct.give_now(self._stream, [head, piece] if head else [piece])
            if sent < len(head):
                await self._until_taken(memoryview(head)[sent:])
            sent = max(0, sent - len(head))
            rest = piece[sent : sent + limits.read_piece_bytes]
            head, body = b"", body[sent + len(rest) :]
            if rest:
                await self._until_taken(rest)
            elif body or not is_last:
                await trio.lowlevel.checkpoint()

    async def _until_taken(self, data: memoryview) -> None:
        """Send what the kernel did not take at once: other requests may run until the client has read."""
        turn = self.turn
        if turn is not None:
            turn.wait_for_reader(self._guest)
        self._guest.due = self._stand_still(self._deadlines.standstill) + self._deadlines.write_stall
        await self._stream.send_all(data)
        self._guest.due = math.inf
        self._go_on()
        if turn is not None:
            turn.go_on()

    async def left(self) -> None:
        """Wait until the client leaves. One that sends its next request meanwhile is not noticed leaving."""
        if isinstance(self._stream, trio.SocketStream) and not self.unread:
            try:
                if not await self._stream.socket.recv(1, socket.MSG_PEEK):
                    return
            except OSError:
                return
        await trio.sleep_forever()

    async def drain(self) -> None:
        """Let a refused client read its answer: end our side, then read and drop a bounded part of what it still
        sends."""
        self.unread = b""
        left = limits.drain_bytes_max
        guest = self._guest
        guest.due = math.inf  # the deadline of a refused head is over
        # Above the limit, answered connections are closed before those that have not been answered yet.
        guest.is_busy, guest.yields_from = False, trio.current_time() + guest.rest if guest.rest else 0.0
        with trio.move_on_after(self._deadlines.drain):
            await self._end()
            await self._transport.send_eof()
            while left > 0:
                data = await self._transport.receive_some(limits.receive_bytes)
                if not data:
                    return
                left -= len(data)
            await trio.sleep_forever()  # closing now would reset the connection before the answer is read

    async def _end(self) -> None:
        """Tell a TLS client that no more data follows. Raises trio.BrokenResourceError when it left."""
        words = direct.last_words(self._stream) if isinstance(self._stream, trio.SSLStream) else b""
        if words:
            await self._transport.send_all(words)

    async def close(self, is_good: bool) -> None:
        """Close the connection. `is_good`: every response was sent completely, so the connection may close normally."""
        try:
            if is_good and not self._has_failed and self._transport is not self._stream:
                with trio.move_on_after(self._deadlines.drain), suppress(trio.BrokenResourceError):
                    await self._end()
        finally:
            await trio.aclose_forcefully(self._transport)

    def reset(self) -> None:
        """Make the coming close visible as a failure: the client must not take a partial response for a complete
        one."""
        self._has_failed = True
        try:
            self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
        except OSError:
            return  # closed already
