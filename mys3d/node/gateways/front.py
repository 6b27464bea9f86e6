"""Connections in a gateway, and the requests that it leaves to its node.        Floor: composition root.

Called by: process, pool.
Law: one process at a time reads a connection, and it changes hands only before a request is begun. A plain connection
goes back with the bytes that were read. A TLS session cannot move, so the bytes of exactly one request are relayed.
"""

import socket
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final, cast

import trio

from mys3d import limits
from mys3d.node.gateways.calls import Client, NodeSide
from mys3d.node.gateways.line import Answer, Line
from mys3d.node.gateways.routes import Routes
from mys3d.web.connection import Connection
from mys3d.web.exchange import EXCHANGE, TLS_VERSION
from mys3d.web.front_config import App, FrontConfig
from mys3d.web.head import Head
from mys3d.web.transfer import BadFraming, Chunked, Counted, Framing
from mys3d.web.wire import Address


@dataclass(slots=True)
class Front:
    """What the connections of a gateway share."""

    app: App
    config: FrontConfig
    routes: Routes
    line: Line[NodeSide]
    surplus: int = 0  # connections to give back


class Borrowed(Connection):
    """A connection of the node, in a gateway. After `run`, the node continues with `rest`, unless that is None."""

    def __init__(self, front: Front, accepted: socket.socket, unread: bytes) -> None:
        super().__init__(front.app, front.config, None, None, front.config.arrivals.stream_of(accepted))
        self.rest: bytes | None = None
        self._front: Final = front
        self._wire.unread = unread
        self._is_new = True

    async def _request(self, data: bytes, head: Head, client: Address, server: Address, has_place: bool) -> bool:
        front = self._front
        is_ours = front.routes.is_for_gateway(head, client[0] if client else "")
        is_surplus = front.surplus > 0 and not self._is_new
        front.surplus -= is_surplus
        self._is_new = False
        if self._tls is not None:
            if not is_ours:
                ends = cast(tuple[tuple[str, int], tuple[str, int]], (client, server))
                return await self._relay(data, head, Client(*ends, self._tls.version().removeprefix("TLSv")))
            head.keeps_alive &= not is_surplus
        elif is_surplus or not is_ours:
            self.rest = data + self._wire.unread
            return False
        return await super()._request(data, head, client, server, has_place)

    async def _relay(self, data: bytes, head: Head, client: Client) -> bool:
        """The node applies its deadlines to the pipe, and closes it after the response."""
        body: Framing = Chunked() if head.length is None else Counted(head.length)
        near, far = socket.socketpair()
        answer: Answer[bool | None] = Answer()
        with far:
            self._front.line.start(answer, NodeSide.relay, (far, client))
        async with _stream_of(near) as pipe, trio.open_nursery() as nursery:
            nursery.start_soon(self._pass_request, pipe, data, body)
            while piece := await _next_of(pipe):
                await self._wire.send(b"", piece)
            nursery.cancel_scope.cancel()
        may_go_on = await answer.wait()
        if may_go_on is None:
            self._wire.reset()
        elif not body.is_done:
            await self._wire.drain()
        return bool(may_go_on) and body.is_done

    async def _pass_request(self, pipe: trio.SocketStream, head: bytes, body: Framing) -> None:
        """A body that breaks off or is malformed ends early, and the node answers accordingly."""
        wire = self._wire
        with suppress(trio.BrokenResourceError, BadFraming):
            await pipe.send_all(head)
            while not body.is_done and (data := wire.unread or bytes(await self._stream.receive_some(body.wants))):
                _, wire.unread = body.feed(data)
                await pipe.send_all(data[: len(data) - len(wire.unread)])
        if not body.is_done:
            with suppress(trio.BrokenResourceError):
                await pipe.send_eof()


async def _next_of(pipe: trio.SocketStream) -> bytes:
    try:
        return await pipe.receive_some(limits.receive_bytes)
    except trio.BrokenResourceError:  # the node closed it with a part of the body unread
        return b""


def _stream_of(end: socket.socket) -> trio.SocketStream:
    return trio.SocketStream(trio.socket.from_stdlib_socket(end))


class Relayed(Connection):
    """One request from a gateway's TLS connection, in the node."""

    def __init__(self, app: App, config: FrontConfig, pipe: socket.socket, client: Client) -> None:
        super().__init__(app, config, None, None, _stream_of(pipe))
        self.may_go_on: bool | None = None  # None: the response is not whole
        self._client: Final = client
        self._lender = None

    def _addresses(self) -> tuple[Address, Address]:
        return self._client.address, self._client.server

    async def _answer(self, head: Head, scope: dict[str, Any], has_place: bool) -> bool:
        scope["scheme"], scope["extensions"][TLS_VERSION] = "https", self._client.tls_version
        may_go_on = False
        try:
            may_go_on = await super()._answer(head, scope, has_place)
        finally:
            self.may_go_on = may_go_on if scope["extensions"][EXCHANGE].is_complete else None
        return False
