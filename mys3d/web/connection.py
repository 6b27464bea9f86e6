"""One HTTP/1.1 connection, from its first byte to its last.        Floor: web.

Called by: Hypercorn, in place of its TCPServer.

Law: one task per connection, and the application is awaited inline. A failure in it ends only this connection.
Source: the interface of `hypercorn.trio.tcp_server.TCPServer` 0.18.0.
"""

import math
import os
from collections.abc import Generator
from typing import Any
from urllib.parse import unquote

import structlog
import trio

from mys3d import limits
from mys3d.runtime.connection_slots import origin_of
from mys3d.web import in_flight
from mys3d.web.direct import Stream
from mys3d.web.exchange import EXCHANGE, TLS_VERSION, Exchange
from mys3d.web.front_config import App, FrontConfig
from mys3d.web.head import BadHead, Head, parse_head
from mys3d.web.lobby import Guest
from mys3d.web.refusal import refusal
from mys3d.web.wire import Address, Wire

log = structlog.get_logger("mys3d.web")


class Connection:
    """Serves one stream; Hypercorn makes it and awaits it."""

    def __init__(self, app: App, config: FrontConfig, context: object, state: object, stream: Stream) -> None:
        self._app = app
        self._config = config
        self._ours = context, state  # Hypercorn's, for connections that come in with this one
        self._stream = stream
        self._tls = stream if isinstance(stream, trio.SSLStream) else None
        self._lender = config.lender
        self._is_lent = False  # a gateway serves it, or has ended it
        self._guest = Guest()
        self._wire = Wire(stream, self._guest, config.lobby)

    def __await__(self) -> Generator[Any, None, None]:
        self._bring_in_others()
        return self.run().__await__()

    def _bring_in_others(self) -> None:
        nursery = trio.lowlevel.current_task().parent_nursery
        assert nursery is not None, "Hypercorn serves each connection in a task of its own"
        for stream in self._config.arrivals.take():
            nursery.start_soon(Connection(self._app, self._config, *self._ours, stream).run)

    async def run(self) -> None:
        lobby, guest = self._config.lobby, self._guest
        is_good = False  # True: it ended between two requests, or with a whole answer
        try:
            client, server = self._addresses()
            guest.origin = origin_of(client[0]) if client is not None else ""
            has_place = lobby.enter(guest)
            if not has_place:
                guest.scope.deadline = trio.current_time() + lobby.deadlines.turn_away
            with guest.scope:
                await self._converse(client, server, has_place)
            is_good = guest.is_idle or not guest.scope.cancelled_caught
        except Exception as error:
            self._wire.reset()
            if not is_departure(error):
                log.exception("a connection failed")
        except BaseExceptionGroup as group:
            # A cancelled application may fail as well: only the cancellation is passed on.
            cancelled, others = group.split(trio.Cancelled)
            if cancelled is None or (others is not None and not isinstance(others, ExceptionGroup)):
                raise
            self._wire.reset()
            log.exception("a connection failed while it was cancelled")
            raise cancelled from None
        finally:
            lobby.leave(guest)
            await self._wire.close(is_good and not self._is_lent)

    async def _converse(self, client: Address, server: Address, has_place: bool) -> None:
        """Answer one request after the other; only one when there are too many connections."""
        wire = self._wire
        if self._tls is not None and has_place and self._is_wanted(None, client) and not await self._lend(b""):
            return
        await wire.handshake()
        while True:
            try:
                data = await wire.head()
                if not data:
                    return
                head = parse_head(data)
            except BadHead as error:
                await self._refuse(error)
                return
            if not has_place:
                self._guest.scope.deadline = math.inf  # it was for its head alone
            if not await self._request(data, head, client, server, has_place):
                return

    async def _request(self, data: bytes, head: Head, client: Address, server: Address, has_place: bool) -> bool:
        """Serve the request whose head is `data`, here or in a gateway. True: another may follow."""
        tls = self._tls
        if has_place and self._is_wanted(head, client):
            if tls is None:
                return await self._lend(data + self._wire.unread)
            head.keeps_alive = False  # a TLS session cannot move, but the client's next connection can
        scope = asgi_scope(head, "http" if tls is None else "https", client, server)
        if tls is not None:
            scope["extensions"][TLS_VERSION] = tls.version().removeprefix("TLSv")
        return await self._answer(head, scope, has_place)

    def _is_wanted(self, head: Head | None, client: Address) -> bool:
        lender = self._lender
        return lender is not None and lender.is_attentive and lender.wants(self, head, client[0] if client else "")

    async def _lend(self, unread: bytes) -> bool:
        """Wait while a gateway serves this connection. True: it came back."""
        assert self._lender is not None
        self._is_lent, self._wire.unread = True, b""
        rest = await self._lender.lend(self._wire.socket.fileno(), unread)
        self._is_lent, self._wire.unread = rest is None, rest or b""
        return rest is not None

    def _addresses(self) -> tuple[Address, Address]:
        return self._wire.addresses()

    async def _refuse(self, error: BadHead) -> None:
        await self._wire.send(refusal(error, os.urandom(8).hex().upper()))
        await self._wire.drain()

    async def _answer(self, head: Head, scope: dict[str, Any], has_place: bool) -> bool:
        """Let the application answer one request; True when another may follow on this connection."""
        exchange = Exchange(self._wire, head, self._config.lobby, self._guest.origin, has_place)
        scope["extensions"][EXCHANGE] = exchange
        in_flight.begin(exchange)
        try:
            await self._app(scope, exchange.receive, exchange.send, trio.to_thread.run_sync, trio.from_thread.run)
        finally:
            in_flight.end(exchange)
        if not exchange.is_complete:
            self._wire.reset()
            if not exchange.has_client_left:  # Quart cancels the handler then
                log.error("a response was not completed", method=head.method, path=head.raw_path)
            return False
        if exchange.has_unread_body:
            await self._wire.drain()
            return False
        return not exchange.is_last


def is_departure(error: Exception) -> bool:
    """True when the only problem is that the client disconnected: that is not our failure."""
    if isinstance(error, ExceptionGroup):
        return error.split(trio.BrokenResourceError)[1] is None
    return isinstance(error, trio.BrokenResourceError)


def asgi_scope(head: Head, scheme: str, client: Address, server: Address) -> dict[str, Any]:
    """Describe a request to an ASGI application. `path` is lossy: keys are taken from `raw_path`."""
    raw_path = head.raw_path
    path = raw_path.decode("ascii")
    return {
        "type": "http",
        "asgi": {"spec_version": "2.3", "version": "3.0"},
        "http_version": head.http_version,
        "method": head.method,
        "scheme": scheme,
        "path": unquote(path) if "%" in path and len(path) <= limits.path_bytes_max else path,
        "raw_path": raw_path,
        "query_string": head.raw_query,
        "root_path": "",
        "headers": head.headers,
        "client": client,
        "server": server,
        "state": {},
        "extensions": {},
    }
