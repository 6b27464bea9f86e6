"""HTTP requests to other servers. Implements ports.Http.

Invariant: an answer is bounded in time and size, a certificate is always verified, no redirect is followed, and the
metadata service of a cloud is never dialled. An error names the server, but not the path or a header: they may hold
secrets. Requests go through the proxy that the environment names.
Source: RFC 9112, sections 6.3 (length of a body), 9.3.1 (retries) and 9.5 (answers before the end of a request).
"""

import os
import re
import ssl
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address
from typing import Final, NamedTuple
from urllib.parse import urlsplit

import httptools
import trio

from mys3d import limits
from mys3d.errors import Unavailable, message_of
from mys3d.messages import Message, verbatim
from mys3d.ports import HttpAnswer, HttpRequest, Streamed
from mys3d.web.proxy import PORTS, Proxy, proxy_for

_HEAD: Final = re.compile(r"[A-Z]+ [!-~]+ HTTP/1\.1\r\n(?:[-!#-'*+.0-9A-Z^-z|~]+: [\t -~\x80-\xff]*\r\n)+\r\n")
_STATUS: Final = re.compile(rb"HTTP/1\.[01] ([0-9]{3})")
_IS_METADATA: Final = Message("connection.metadata-service")
_FAULTS: Final = (OSError, ValueError, trio.BrokenResourceError, httptools.HttpParserError, httptools.HttpParserUpgrade)
# Of Amazon, Google, Alibaba, Azure and Oracle, as their documentation says; the others are link-local.
_METADATA: Final = frozenset(
    map(ip_address, ("fd00:ec2::254", "fd20:ce::254", "100.100.100.200", "168.63.129.16", "192.0.0.192"))
)


class _Server(NamedTuple):
    """Requests share connections only if all of this is equal."""

    scheme: str
    host: str
    port: int
    authority: str
    proxy: Proxy | None = None

    @property
    def name(self) -> Message:
        place = f"{self.host}:{self.port}"
        if self.proxy is None:
            return verbatim(place)
        return Message("connection.through-proxy", server=place, proxy=f"{self.proxy.host}:{self.proxy.port}")


@dataclass(slots=True, eq=False)
class _Connection:
    server: _Server
    tcp: trio.SocketStream
    stream: trio.abc.Stream
    idle_since: float = 0.0

    def close(self) -> None:
        self.tcp.socket.close()


class HttpClient:
    """Keeps connections open between requests. Callers limit how many requests they send at once."""

    def __init__(self) -> None:
        self._idle: list[_Connection] = []  # the oldest first
        self._contexts: dict[str, ssl.SSLContext] = {}  # by authority

    async def send(self, request: HttpRequest) -> HttpAnswer:
        server, head = _prepared(request)
        with trio.move_on_after(request.seconds) as scope:
            try:
                return await self._send(server, head, request, scope)
            except _FAULTS as error:
                raise Unavailable(Message("connection.failed", server=server.name, cause=_reason(error))) from error
        raise Unavailable(Message("connection.timeout", server=server.name, seconds=request.seconds))

    async def aclose(self) -> None:
        while self._idle:
            self._idle.pop().close()

    async def _send(self, server: _Server, head: bytes, request: HttpRequest, scope: trio.CancelScope) -> HttpAnswer:
        if (kept := self._take(server)) is not None:
            exchange = _Exchange(head, request, scope)
            try:
                return await self._run(exchange, kept)
            except trio.BrokenResourceError:
                if exchange.received_bytes:  # otherwise the server closed an idle connection just as it was used
                    raise
        return await self._run(_Exchange(head, request, scope), await self._connect(server))

    async def _run(self, exchange: "_Exchange", connection: _Connection) -> HttpAnswer:
        try:
            answer = await exchange.run(connection.stream)
        except BaseException:
            connection.close()
            raise
        if not (exchange.is_sent and exchange.keeps_alive):
            connection.close()
            return answer
        connection.idle_since = trio.current_time()
        self._idle.append(connection)
        if len(self._idle) > limits.outbound_idle_max:
            self._idle.pop(0).close()
        return answer

    def _take(self, server: _Server) -> _Connection | None:
        oldest = trio.current_time() - limits.outbound_idle_seconds
        while self._idle and self._idle[0].idle_since < oldest:
            self._idle.pop(0).close()
        for index in reversed(range(len(self._idle))):
            if self._idle[index].server == server:
                connection = self._idle.pop(index)
                if not connection.tcp.socket.is_readable():  # it would be its end, or an answer to no request
                    return connection
                connection.close()
        return None

    async def _connect(self, server: _Server) -> _Connection:
        proxy, first = server.proxy, server.proxy or server
        if proxy is not None:
            await _refuse_metadata(server.host, server.port)
        stream: trio.abc.Stream
        stream = tcp = await _dial(first.host, first.port)
        try:
            if proxy is not None and proxy.scheme == "https":
                stream = await self._handshake(stream, proxy.host, "")
            if proxy is not None and server.scheme == "https":
                await _open_tunnel(stream, server, proxy)
            if server.scheme == "https":
                stream = await self._handshake(stream, server.host, server.authority)
        except BaseException:
            tcp.socket.close()
            raise
        return _Connection(server, tcp, stream)

    async def _handshake(self, stream: trio.abc.Stream, host: str, authority: str) -> trio.abc.Stream:
        secure = trio.SSLStream(stream, await self._context(authority), server_hostname=host, https_compatible=True)
        await secure.do_handshake()
        return secure

    async def _context(self, authority: str) -> ssl.SSLContext:
        """Reading the authorities of the system, or of SSL_CERT_FILE, takes tens of milliseconds."""
        if authority not in self._contexts:
            context = await trio.to_thread.run_sync(lambda: ssl.create_default_context(cadata=authority or None))
            context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # since Python 3.13; it refuses a CA of `openssl req -x509`
            if len(self._contexts) >= limits.outbound_idle_max:
                self._contexts.clear()
            self._contexts[authority] = context
        return self._contexts[authority]


async def _open_tunnel(stream: trio.abc.Stream, server: _Server, proxy: Proxy) -> None:
    """Raises ValueError if the proxy refuses."""
    host = f"[{server.host}]" if ":" in server.host else server.host.encode("idna").decode()
    login = f"proxy-authorization: {proxy.authorization}\r\n" if proxy.authorization else ""
    await stream.send_all(
        f"CONNECT {host}:{server.port} HTTP/1.1\r\nhost: {host}:{server.port}\r\n{login}\r\n".encode()
    )
    head = b""
    while b"\r\n\r\n" not in head and len(head) < limits.receive_bytes and (data := await stream.receive_some()):
        head += data
    status = _STATUS.match(head)
    if status is None or not status[1].startswith(b"2"):
        found = verbatim(status[1].decode()) if status else Message("connection.no-status")
        raise ValueError(Message("connection.no-tunnel", found=found))


async def _refuse_metadata(host: str, port: int) -> None:
    """Raises ValueError. LIMIT: the proxy resolves the name again, and it alone if this machine cannot."""
    with suppress(OSError), trio.move_on_after(limits.outbound_resolve_seconds):
        resolved = await trio.socket.getaddrinfo(host, port, type=trio.socket.SOCK_STREAM)
        if any(is_metadata(str(address)) for *_, (address, *_) in resolved):
            raise ValueError(_IS_METADATA)


async def _dial(host: str, port: int) -> trio.SocketStream:
    """Resolve a name once, and connect to the first permitted address that answers. Raises OSError, ValueError."""
    resolved = await trio.socket.getaddrinfo(host, port, type=trio.socket.SOCK_STREAM)
    addresses = [address for *_, (address, *_) in resolved if not is_metadata(str(address))]
    if not addresses:
        raise ValueError(_IS_METADATA)
    streams: list[trio.SocketStream] = []
    errors: list[OSError] = []

    async def attempt(address: str, failed: trio.Event) -> None:
        try:
            streams.append(await trio.open_tcp_stream(address, port))
            nursery.cancel_scope.cancel()
        except OSError as error:
            errors.append(error)
            failed.set()

    try:
        async with trio.open_nursery() as nursery:
            for address in addresses:
                nursery.start_soon(attempt, str(address), failed := trio.Event())
                with trio.move_on_after(limits.outbound_stagger_seconds):
                    await failed.wait()
        if not streams:
            raise errors[0]
        return streams.pop(0)
    finally:
        for stream in streams:
            stream.socket.close()


def is_metadata(address: str) -> bool:
    """True for an address at which clouds tell a machine its secrets."""
    found = ip_address(address.partition("%")[0])
    found = getattr(found, "ipv4_mapped", None) or found
    return found.is_link_local or found in _METADATA


def _reason(error: BaseException) -> Message:
    """Trio wraps the errors of sockets, and groups those of the addresses of one host."""
    inner = error.exceptions[0] if isinstance(error, BaseExceptionGroup) else error.__cause__
    if inner is not None:
        return _reason(inner)
    if isinstance(error, ConnectionError) and error.errno:
        return verbatim(os.strerror(error.errno))
    return message_of(error)


def _prepared(request: HttpRequest) -> tuple[_Server, bytes]:
    """Where a request goes, and its head. Raises Unavailable."""
    try:
        parts = urlsplit(request.url)
        usual_port = PORTS[parts.scheme]
        server = _Server(parts.scheme, parts.hostname or "", parts.port or usual_port, request.authority)
    except (KeyError, ValueError):
        server = None
    if server is None or not server.host:
        raise Unavailable(Message("connection.invalid-url"))
    try:
        server = server._replace(proxy=proxy_for(server.scheme, server.host, server.port, os.environ))
    except ValueError as error:
        raise Unavailable(Message("connection.failed", server=server.name, cause=message_of(error))) from error
    headers, origin = {"host": parts.netloc.rpartition("@")[2], "user-agent": "mys3d"}, ""
    if server.proxy is not None and server.scheme == "http":  # no tunnel: RFC 9112, 3.2.2
        origin = f"http://{headers['host']}"
        headers |= {"proxy-authorization": server.proxy.authorization} if server.proxy.authorization else {}
    headers.update((name.lower(), value) for name, value in request.headers.items())
    length = request.body.length if isinstance(request.body, Streamed) else len(request.body)
    if length or request.method in ("PUT", "POST"):
        headers["content-length"] = str(length)
    lines = "".join([f"{name}: {value}\r\n" for name, value in headers.items()])
    target = f"{origin}{parts.path or '/'}{'?' if parts.query else ''}{parts.query}"
    head = f"{request.method} {target} HTTP/1.1\r\n{lines}\r\n"
    if head.count("\n") != len(headers) + 2 or not _HEAD.fullmatch(head):
        raise Unavailable(Message("connection.invalid-character", server=server.name))
    return server, head.encode("latin-1")


async def _once(data: bytes) -> AsyncGenerator[bytes, None]:
    yield data


class _Exchange:
    """One request and its answer. The parser calls the methods whose names begin with `on_`."""

    def __init__(self, head: bytes, request: HttpRequest, scope: trio.CancelScope) -> None:
        self._head, self._request, self._scope = head, request, scope
        self._parser = httptools.HttpResponseParser(self)
        self._status = 0  # of the final answer, once its head is complete
        self._headers: dict[str, str] = {}
        self._body = bytearray()
        self._is_complete = self._has_ended = self.is_sent = self.keeps_alive = False
        self.received_bytes = 0

    async def run(self, stream: trio.abc.Stream) -> HttpAnswer:
        body = self._request.body
        if isinstance(body, bytes) and len(body) > limits.outbound_send_bytes:
            body = Streamed(len(body), partial(_once, body))  # so that its deadline measures progress
        try:
            if isinstance(body, Streamed):
                await self._stream(stream, body)
            else:
                with suppress(trio.BrokenResourceError):  # receiving finds the refusal, or reports the break
                    await stream.send_all(self._head + body)
                    self.is_sent = True
                await self._receive(stream)
        finally:
            del self._parser  # it refers to this object, and the cycle would keep the bodies in memory
        self.keeps_alive &= self._has_ended
        return HttpAnswer(self._status, self._headers, bytes(self._body))

    async def _stream(self, stream: trio.abc.Stream, body: Streamed) -> None:
        """Listen while sending: a server that refuses a request does not read the rest of it."""
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._send_pieces, stream, body)
                await self._receive(stream)
                nursery.cancel_scope.cancel()
        except ExceptionGroup as group:
            raise group.exceptions[0] from group.exceptions[0].__cause__

    async def _send_pieces(self, stream: trio.abc.Stream, body: Streamed) -> None:
        left = body.length
        with suppress(trio.BrokenResourceError):  # as above
            await stream.send_all(self._head)
            async with aclosing(body.pieces()) as pieces:
                async for piece in pieces:
                    left -= len(piece)
                    if left < 0:
                        break
                    for start in range(0, len(piece), limits.outbound_send_bytes):
                        await stream.send_all(memoryview(piece)[start : start + limits.outbound_send_bytes])
                        self._scope.deadline = trio.current_time() + self._request.seconds
            if left:
                raise ValueError(Message("connection.short-body", expected=body.length, found=body.length - left))
            self.is_sent = True

    async def _receive(self, stream: trio.abc.Stream) -> None:
        most = self._request.answer_bytes_max
        while not self._is_complete:
            data = await stream.receive_some(limits.receive_bytes)
            if not data:
                if self._status and not self._headers.keys() & {"content-length", "transfer-encoding"}:
                    return
                raise trio.BrokenResourceError(Message("connection.closed-early"))
            if self.received_bytes % limits.outbound_send_bytes + len(data) >= limits.outbound_send_bytes:
                self._scope.deadline = trio.current_time() + self._request.seconds
            self.received_bytes += len(data)
            self._parser.feed_data(data)
            if len(self._body) > most or self.received_bytes > 2 * most + limits.receive_bytes:  # head and framing
                raise ValueError(Message("connection.response-too-large", most=most))

    def on_message_begin(self) -> None:
        self.keeps_alive = False
        if not self._status:
            self._headers = {}  # those of a 1xx

    def on_header(self, name: bytes, value: bytes) -> None:
        if not self._status:
            self._headers[name.decode("latin-1").lower()] = value.decode("latin-1").strip(" \t")

    def on_headers_complete(self) -> None:
        if not self._status and self._parser.get_status_code() >= 200:
            self._status = self._parser.get_status_code()
            self.keeps_alive = self._parser.should_keep_alive()
            self._is_complete = self._request.method == "HEAD" or self._request.ignores_body
            self._has_ended = self._request.method == "HEAD"

    def on_body(self, data: bytes) -> None:
        if self._has_ended:
            self.keeps_alive = False
        elif not self._request.ignores_body:
            self._body += data

    def on_message_complete(self) -> None:
        self._is_complete = self._has_ended = self._status != 0
