"""One TLS connection that sends and receives bytes.        Floor: driver. Called by: connection, handshake, join.

Law: TLS 1.3 only. The socket never blocks: OpenSSL reads and writes it directly, and trio only waits until it is ready.
This takes half the CPU time of trio.SSLStream (20 us instead of 46 us for a small message, both ends), whose buffers,
locks and checkpoints are for transports that are not sockets. Every failure is an OSError.
"""

import socket
import ssl
from collections.abc import Sequence
from itertools import groupby
from typing import Final

import trio

from mys3d import limits
from mys3d.peers.flow import Flow
from mys3d.ports import Buffer
from mys3d.runtime.watermark import wait_readable

_RECORD_BYTES: Final = 16 * limits.KIB  # RFC 8446 section 5.1; one read returns at most one record
_JOINED_BYTES_MAX: Final = 64 * limits.KIB  # copying this much is cheaper than a record for the head of a frame
_PROBES_COUNT: Final = 3
_PROBE_SECONDS: Final = 2
_SILENCE_MS: Final = int(limits.push_deadline_seconds * 1000)


class Channel:
    """A connected TLS socket after its handshake. One task may receive while another sends."""

    def __init__(self, sock: ssl.SSLSocket) -> None:
        self.flow: Final = Flow(sock)
        self._sock: Final = sock
        self._buffer: Final = memoryview(bytearray(limits.peer_batch_bytes))

    @property
    def certificate(self) -> bytes | None:
        """The peer's verified certificate, DER. None: it sent none."""
        return self._sock.getpeercert(binary_form=True)

    async def receive(self) -> memoryview:
        """Return received bytes, at least one. Empty: the peer closed. Valid until the next call."""
        return self._buffer[: await self.receive_into(self._buffer)]

    async def receive_into(self, room: memoryview) -> int:
        """Receive at least one byte into `room`; return how many. 0: the peer closed."""
        room = room[: limits.peer_batch_bytes]
        while True:
            if not self._sock.pending():
                await ready(self._sock, for_reading=True)
            filled = 0
            try:
                while filled < len(room):
                    taken = self._sock.recv_into(room[filled:], len(room) - filled)
                    filled += taken
                    self.flow.received_bytes += taken
                    if taken < _RECORD_BYTES:
                        return filled
            except ssl.SSLWantReadError:
                pass  # the rest of the record has not arrived
            if filled:
                return filled

    async def send(self, *pieces: Buffer) -> None:
        """Send all of `pieces`. If this fails or is cancelled, the channel must be closed."""
        for piece in joined(pieces):
            view = memoryview(piece)
            while view:
                try:
                    sent = self._sock.send(view[: limits.peer_batch_bytes])
                except ssl.SSLWantWriteError:
                    await ready(self._sock, for_reading=False)
                except ssl.SSLWantReadError:
                    await ready(self._sock, for_reading=True)
                else:
                    self.flow.sent_bytes += sent
                    view = view[sent:]
                    if view:
                        await trio.lowlevel.checkpoint()  # let other connections run

    async def bare(self) -> socket.socket:
        """End TLS on both sides and return the plain socket, which this channel no longer owns.

        The other side must do the same at this point. OpenSSL reads no byte after the end of TLS, so later bytes are
        still in the socket. Raises OSError; the caller sets a deadline.
        """
        while True:
            try:
                self._sock.unwrap()
                return socket.socket(fileno=self._sock.detach())
            except ssl.SSLWantReadError:
                await ready(self._sock, for_reading=True)
            except ssl.SSLWantWriteError:
                await ready(self._sock, for_reading=False)

    def close(self) -> None:
        """Close the socket; tasks that wait for it get an OSError."""
        if self._sock.fileno() >= 0:
            trio.lowlevel.notify_closing(self._sock)
            self._sock.close()


def joined(pieces: Sequence[Buffer]) -> Sequence[Buffer]:
    """Join small pieces: each piece costs a TLS record and a system call."""
    if sum(map(len, pieces)) < _JOINED_BYTES_MAX:
        return [b"".join(pieces)] if pieces else []
    found: list[Buffer] = []
    for is_small, group in groupby(pieces, lambda piece: len(piece) < _RECORD_BYTES):
        adjacent = list(group)
        found += [b"".join(adjacent)] if is_small else adjacent
    return found


async def connect(address: str, context: ssl.SSLContext, host: str | None) -> Channel:
    """Dial `address` and check the certificate for the name `host`. Raises OSError; the caller sets a deadline."""
    name, port = split_address(address)
    stream = await trio.open_tcp_stream(name, port)
    return await _shake(stream, context, host, is_server=False)


async def accept(stream: trio.SocketStream, context: ssl.SSLContext) -> Channel:
    """Start TLS on an accepted connection. Raises OSError; the caller sets a deadline."""
    return await _shake(stream, context, None, is_server=True)


def split_address(address: str) -> tuple[str, int]:
    """Split `host:port`, with an IPv6 host in brackets. Raises OSError if it is malformed."""
    host, _, port = address.rpartition(":")
    if not host or not port.isascii() or not port.isdigit() or not 0 < int(port) < 65536:
        raise OSError(f"an address is host:port, found {address!r}")
    return host.removeprefix("[").removesuffix("]"), int(port)


async def _shake(stream: trio.SocketStream, context: ssl.SSLContext, host: str | None, is_server: bool) -> Channel:
    sock = _wrap(stream, context, host, is_server)
    try:
        while True:
            try:
                sock.do_handshake()
                return Channel(sock)
            except ssl.SSLWantReadError:
                await ready(sock, for_reading=True)
            except ssl.SSLWantWriteError:
                await ready(sock, for_reading=False)
    except BaseException:
        sock.close()
        raise


def _wrap(stream: trio.SocketStream, context: ssl.SSLContext, host: str | None, is_server: bool) -> ssl.SSLSocket:
    plain = socket.socket(fileno=stream.socket.detach())
    try:
        plain.setblocking(False)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for name, value in (
            ("TCP_KEEPIDLE", _PROBE_SECONDS),
            ("TCP_KEEPINTVL", _PROBE_SECONDS),
            ("TCP_KEEPCNT", _PROBES_COUNT),
            ("TCP_USER_TIMEOUT", _SILENCE_MS),
        ):
            if hasattr(socket, name):  # Linux has all of them
                plain.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)
        plain.getpeername()  # fails if the peer has reset it; ssl would then leave its own socket open
        return context.wrap_socket(plain, is_server, do_handshake_on_connect=False, server_hostname=host)
    except BaseException:
        plain.close()
        raise


async def ready(sock: socket.socket, *, for_reading: bool, expected_bytes: int = 1) -> None:
    """Wait until a socket is ready. Raises OSError if this side closed it. `expected_bytes`: see `watermark`."""
    if sock.fileno() < 0:
        raise OSError("the connection was closed on this side")
    try:
        if for_reading:
            await wait_readable(sock, expected_bytes)
        else:
            await trio.lowlevel.wait_writable(sock)
    except trio.ClosedResourceError as error:
        raise OSError("the connection was closed on this side") from error
