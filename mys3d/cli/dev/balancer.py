"""An HTTP load balancer on loopback that injects faults.

Invariant: without a fault, headers and bodies pass unchanged, so signatures hold. It runs in a thread of its own.
"""

import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus
from typing import Final

import h11
import trio
import xmltodict

from mys3d.testing.faults import Error, Faults, Request, Slowness
from mys3d.testing.free_ports import HOST

_PIECE_BYTES: Final = 64 * 1024
_PIECES_PER_SECOND: Final = 20  # of a throttled body
_LINGER_SECONDS: Final = 2.0
_BROKEN: Final = (h11.ProtocolError, trio.BrokenResourceError)


class Balancer:
    """Listens from its creation until `close`."""

    def __init__(self) -> None:
        self.ports: dict[str, int] = {}  # by node
        self.faults = Faults()
        self._socket = socket.create_server((HOST, 0), backlog=socket.SOMAXCONN)
        self.endpoint: Final = f"http://{HOST}:{self._socket.getsockname()[1]}"
        self._scope = trio.CancelScope()
        self._is_running = threading.Event()
        self._thread = threading.Thread(target=trio.run, args=(self._run,), name="mys3d-balancer", daemon=True)
        self._thread.start()
        self._is_running.wait()

    def close(self) -> None:
        trio.from_thread.run_sync(self._scope.cancel, trio_token=self._token)
        self._thread.join()

    async def _run(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        self._is_running.set()
        listener = trio.SocketListener(trio.socket.from_stdlib_socket(self._socket))
        with self._scope:
            await trio.serve_listeners(self._serve, [listener])

    async def _serve(self, stream: trio.SocketStream) -> None:
        """When either side breaks off or speaks no HTTP, the other sees its connection close."""
        client = _Side(stream, h11.SERVER)
        with suppress(*_BROKEN):
            while isinstance(head := await client.receive(), h11.Request):
                await _Exchange(client, head, self.faults, self.ports).run()
                if client.http.states != {h11.CLIENT: h11.DONE, h11.SERVER: h11.DONE}:
                    break
                client.http.start_next_cycle()
            await stream.send_eof()
            with trio.move_on_after(_LINGER_SECONDS):  # closing with unread bytes could destroy an early response
                while await stream.receive_some(_PIECE_BYTES):
                    pass


class _Side:
    """A connection to a client or to a node."""

    def __init__(self, stream: trio.SocketStream, role: type[h11.CLIENT] | type[h11.SERVER]) -> None:
        self.stream = stream
        self.http = h11.Connection(role, max_incomplete_event_size=_PIECE_BYTES)

    async def receive(self) -> object:
        while (event := self.http.next_event()) is h11.NEED_DATA:
            self.http.receive_data(await self.stream.receive_some(_PIECE_BYTES))
        return event

    async def send(self, event: h11.Event) -> None:
        await self.stream.send_all(self.http.send(event) or b"")

    async def discard_body(self) -> None:
        while isinstance(await self.receive(), h11.Data):
            pass

    async def pass_body(self, to: "_Side", slowness: Callable[[], Slowness]) -> None:
        while isinstance(event := await self.receive(), h11.Data):
            rest = memoryview(event.data)
            while rest:
                rate = slowness().bytes_per_second
                size = max(1, int(min(len(rest), rate / _PIECES_PER_SECOND)))
                await trio.sleep(size / rate)
                await to.send(h11.Data(bytes(rest[:size])))
                rest = rest[size:]
        if isinstance(event, h11.EndOfMessage):
            await to.send(event)


class _Exchange:
    """One request and its response."""

    def __init__(self, client: _Side, head: h11.Request, faults: Faults, ports: dict[str, int]) -> None:
        self._client, self._head, self._faults, self._ports = client, head, faults, ports
        self._request = Request(head.method.decode(), head.target.decode("latin-1"))
        self._error = faults.admit(self._request)

    async def run(self) -> None:
        node = await self._connect() if self._error is None or self._error.applied else None
        if node is None:
            if not self._client.http.they_are_waiting_for_100_continue:
                await self._client.discard_body()
            await self._send_error(self._error or Error(HTTPStatus.BAD_GATEWAY))
            return
        async with node.stream, trio.open_nursery() as nursery:
            nursery.start_soon(self._pass_request, node)
            with suppress(*_BROKEN):  # the response stays unfinished, so the client's connection is closed
                await self._pass_response(node)
            nursery.cancel_scope.cancel()

    async def _connect(self) -> _Side | None:
        """The next node that accepts a connection. A paused one does."""
        for name in self._faults.next_nodes():
            with suppress(OSError):
                stream = await trio.open_tcp_stream(HOST, self._ports[name])
                self._request.node = name
                return _Side(stream, h11.CLIENT)
        return None

    def _slowness(self) -> Slowness:
        return self._faults.slowness.get(self._request.node or "", Slowness())

    async def _pass_request(self, node: _Side) -> None:
        try:
            await node.send(h11.Request(method=self._head.method, target=self._head.target, headers=self._head.headers))
            await self._client.pass_body(node, self._slowness)
        except _BROKEN:  # the client has gone, or the node responded early; that response still passes
            with suppress(trio.BrokenResourceError):
                await node.stream.send_eof()

    async def _pass_response(self, node: _Side) -> None:
        while isinstance(head := await node.receive(), h11.InformationalResponse):
            await self._client.send(head)
        if not isinstance(head, h11.Response):  # the node has closed the connection
            return
        await trio.sleep(self._slowness().seconds)
        if self._error is not None:
            await node.discard_body()
            await self._send_error(self._error)
            return
        self._request.status = head.status_code
        await self._client.send(head)
        await node.pass_body(self._client, self._slowness)

    async def _send_error(self, error: Error) -> None:
        message = "No node accepts connections." if self._error is None else "Injected by mys3d_cluster.fail_next."
        body = xmltodict.unparse({"Error": {"Code": error.code, "Message": message}}).encode()
        headers = [("Content-Type", "application/xml"), ("Content-Length", str(len(body)))]
        if self._client.http.their_state is h11.SEND_BODY:
            headers.append(("Connection", "close"))
        self._request.status = int(error.status)
        reason = HTTPStatus(error.status).phrase
        await self._client.send(h11.Response(status_code=error.status, reason=reason, headers=headers))
        if self._request.method != "HEAD":
            await self._client.send(h11.Data(body))
        await self._client.send(h11.EndOfMessage())
