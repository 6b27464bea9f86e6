"""From an ASGI request to an S3 request, and back.        Floor: web. Called by: app.

Law: the target and the headers are passed on as the bytes that arrived; bodies are streamed, never held as a whole.
"""

from collections.abc import AsyncIterator, Awaitable, Callable, MutableMapping
from random import getrandbits
from time import perf_counter
from typing import Any, Final

import trio

from mys3d import limits
from mys3d.duties.monitoring.bucket_counters import CANCELED, BucketCounters
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.errors import S3Error, Unavailable
from mys3d.ports import SPENT, Event, Spent
from mys3d.runtime.meters import Counter, Gauge, Histogram
from mys3d.runtime.spin_ups import spin_ups
from mys3d.s3.message import BodySource, KnownBody, Request, Response, Sent
from mys3d.web import in_flight
from mys3d.web.complaint import Complaint
from mys3d.web.connection import is_departure
from mys3d.web.exchange import EXCHANGE, TLS_VERSION, Exchange
from mys3d.web.refusal import slow_down
from mys3d.web.turns import Turn, Turns

REQUESTS: Final = Counter(
    "mys3d_s3_requests_total", "S3 requests, by operation and HTTP status.", "operation", "status"
)
DURATION: Final = Histogram(
    "mys3d_s3_request_duration_seconds", "Latency from the request headers to the response headers.", "operation"
)
RECEIVED: Final = Counter("mys3d_s3_received_bytes_total", "Bytes of request bodies.", "operation")
SENT: Final = Counter("mys3d_s3_sent_bytes_total", "Bytes of response bodies.", "operation")
IN_FLIGHT: Final = Gauge("mys3d_s3_requests_in_flight", "S3 requests in progress.")
IN_FLIGHT.set(0)

Dispatch = Callable[[Request, BodySource], Awaitable[Response]]
Scope = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[MutableMapping[str, Any]]]
Send = Callable[[dict[str, Any]], Awaitable[None]]


class ReceivedBody:
    """The body of one request, as a `BodySource`."""

    __slots__ = ("_exchange", "_failure", "_has_ended", "_receive", "_spent", "_turn", "size")

    def __init__(self, receive: Receive, turn: Turn, exchange: Exchange) -> None:
        self._receive = receive
        self._turn = turn
        self._exchange = exchange
        self._spent = SPENT.get()
        self.size = 0  # bytes that arrived
        self._has_ended = False
        self._failure = ""  # the code of what went wrong: a stored exception would keep the buffers of its frames alive

    async def read(self) -> bytes:
        """Return the next piece, or b"" at the end. Raises S3Error: IncompleteBody, RequestTimeout."""
        if self._failure:
            raise S3Error(self._failure)
        if self._has_ended:
            return b""
        began = perf_counter()
        message = await self._receive()
        self._spent.client += perf_counter() - began
        if message["type"] == "http.disconnect":
            self._failure = "RequestTimeout" if message.get("reason") == "stalled" else "IncompleteBody"
            raise S3Error(self._failure)
        self._has_ended = not message["more_body"]
        piece: bytes = message["body"]
        assert piece or self._has_ended, "a piece of a body that goes on is not empty"
        self._grow(len(piece))
        return piece

    def hurry(self, seconds: float) -> None:
        """See `BodySource`."""
        self._exchange.hurry(seconds)

    def pause_after(self, seconds: float) -> None:
        """See `BodySource`."""
        self._exchange.pause_after(seconds)

    def _grow(self, count: int) -> None:
        self.size += count
        self._turn.has_begun = True
        if self.size >= limits.transfer_bytes_min:
            self._turn.step_aside()


class CountedBody(ReceivedBody, KnownBody):
    """The body of a request with a known length, as a `KnownBody`."""

    __slots__ = ()

    @property
    def left(self) -> int:
        return 0 if self._has_ended else self._exchange.left

    async def fill(self, room: memoryview) -> int:
        """Raises S3Error: IncompleteBody, RequestTimeout; Pause."""
        assert not self._has_ended, "a body that has ended fills nothing"
        if self._failure:
            raise S3Error(self._failure)
        began = perf_counter()
        try:
            count, has_more = await self._exchange.receive_into(room)
        finally:
            self._spent.client += perf_counter() - began
        self._has_ended = not has_more
        self._grow(count)
        if not count:
            await self.read()  # raises the reason
            raise AssertionError("no byte came, and nothing went wrong")
        return count


class S3Front:
    """The ASGI application of S3: asks `dispatch` for the response to every request whose turn it is."""

    def __init__(
        self,
        dispatch: Dispatch,
        turns: Turns | None = None,
        recent: Recent | None = None,
        counters: BucketCounters | None = None,
    ) -> None:
        """`recent`: who is told of slow requests. None: no one."""
        self._dispatch: Final = dispatch
        self._recent: Final = recent
        self._counters: Final = counters or BucketCounters()
        self._turns: Final = turns or Turns()
        self._busy: Final = Complaint("requests waited for their turn in vain")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        client, extensions = scope["client"], scope["extensions"]
        request = Request(
            scope["method"],
            scope["raw_path"],
            scope["query_string"],
            tuple(scope["headers"]),
            scope["scheme"],
            client[0] if client else "",
            f"{getrandbits(64):016X}",  # an id is public, so it is not worth a system call
            extensions.get(TLS_VERSION, ""),
        )
        exchange: Exchange = extensions[EXCHANGE]
        if not exchange.has_place:
            await self._turn_away(request, exchange, "This node serves as many connections as it can.", 0.0)
            return
        spent = Spent()
        SPENT.set(spent)
        if not self._turns.take_now():
            began = perf_counter()
            try:
                await self._turns.take(exchange.origin)
            except Unavailable:
                self._busy.happened()
                why = "This node has too many requests to answer."
                await self._turn_away(request, exchange, why, perf_counter() - began)
                return
            spent.turn = perf_counter() - began
        turn = Turn(self._turns, exchange.origin)
        exchange.work_under(turn)
        IN_FLIGHT.series[()] += 1
        try:
            body = (CountedBody if exchange.is_known else ReceivedBody)(receive, turn, exchange)
            await self._answer(request, body, exchange, turn, spent)
        finally:
            IN_FLIGHT.series[()] -= 1
            exchange.work_under(None)
            turn.end()

    async def _turn_away(self, request: Request, exchange: Exchange, why: str, seconds: float) -> None:
        """Tell the client to try again later. `seconds`: it waited for so long."""
        if self._recent is not None and seconds >= self._recent.from_seconds:
            event = Event(request.id, request.method, request.remote, "none", status=503, code="SlowDown")
            self._recent.note(Spent(turn=seconds, event=event), seconds, 0, 0)
        await send_response(slow_down(request, why), exchange, to_head=request.method == "HEAD")

    async def _answer(self, request: Request, body: ReceivedBody, exchange: Exchange, turn: Turn, spent: Spent) -> None:
        """Send what `dispatch` answers. A request that took long, not counting what its client did, is noted."""
        began, answered, read, response, is_whole = perf_counter(), 0.0, 0.0, None, False
        status = CANCELED  # for the counters of its bucket
        try:
            if not request.raw_path.startswith(b"/minio/"):  # monitoring polls there, and must not wake a disk
                await spin_ups().before_lookups()
            if exchange.may_wait_long:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(exchange.reassure)
                    response = await self._dispatch(request, body)
                    nursery.cancel_scope.cancel()
            else:
                response = await self._dispatch(request, body)
            answered, read = perf_counter(), spent.blobs
            DURATION.observe(answered - began, response.operation)
            if body.size:
                RECEIVED.add(body.size, response.operation)
            await send_response(response, exchange, to_head=request.method == "HEAD", turn=turn)
            is_whole = True
            if response.status < 400 or not exchange.has_client_left:  # an upload that broke off gets 400
                status = response.status
        except Exception as error:
            status = _status_of_break(response, error)
            raise
        finally:
            now = perf_counter()
            if response is None:
                self._count_unanswered(spent.event, status, body.size)
            else:
                if response.bucket_id is not None:
                    self._counters.count(response.bucket_id, response.operation, status, body.size, response.sent_bytes)
                spent.send = now - answered - (spent.blobs - read)
                if response.on_sent is not None:
                    size = 0 if request.method == "HEAD" or not is_whole else _length(response) or 0
                    response.on_sent(Sent(size, answered - began, now - began))
            seconds = now - began + spent.turn
            if self._recent is not None and seconds - spent.client - spent.send >= self._recent.from_seconds:
                sent = 0 if response is None or request.method == "HEAD" else _length(response)
                self._recent.note(spent, seconds, body.size, sent)

    def _count_unanswered(self, event: Event | None, status: int, received_bytes: int) -> None:
        if event is not None and event.bucket_row is not None:
            self._counters.count(event.bucket_row.id, event.operation, status, received_bytes, 0)


def _status_of_break(response: Response | None, error: Exception) -> int:
    """How a request counts whose response did not reach its end, whatever its head has said."""
    if not is_departure(error):
        return 500
    if response is not None and response.length is None and not isinstance(response.body, bytes):
        return response.status  # leaving is the ordinary end of an open-ended response
    return CANCELED


async def send_response(response: Response, exchange: Exchange, *, to_head: bool, turn: Turn | None = None) -> None:
    """Send the whole response. Exceptions of a streamed body reach the caller, which closes the connection.

    `turn` lets other requests run when a streamed body has more than one piece.
    """
    REQUESTS.add(1, response.operation, str(response.status))
    body, length = response.body, response.length
    if isinstance(body, bytes):
        # To HEAD, an answer without a known length has no Content-Length: 0 would be a statement about the object.
        exchange.begin(response.status, response.headers, len(body) or length)
        await exchange.write(body, False)
        if not to_head:
            SENT.add(len(body), response.operation)
            response.sent_bytes = len(body)
        return
    if length is None:
        await _send_open_ended(response, body, exchange, turn)
        return
    exchange.begin(response.status, response.headers, length)
    left = length
    try:
        if to_head or left == 0:
            await exchange.write(b"", False)
        if to_head:
            return
        async for piece in body:
            left -= len(piece)
            if left > 0 and turn is not None:
                turn.step_aside()
            await exchange.write(piece, left > 0)
            SENT.add(len(piece), response.operation)
            response.sent_bytes = length - left
    finally:
        await _close(body)
    assert left <= 0, f"a streamed body of {length} bytes ended {left} bytes early"


async def _send_open_ended(
    response: Response, body: AsyncIterator[bytes | memoryview], exchange: Exchange, turn: Turn | None
) -> None:
    """Such a response mostly waits, so it gives up its turn. Its operation limits how many there are."""
    in_flight.end(exchange)
    if turn is not None:
        turn.leave()
    try:
        exchange.begin(response.status, response.headers, None)
        async for piece in body:
            await exchange.write(piece, True)
            SENT.add(len(piece), response.operation)
            response.sent_bytes += len(piece)
    finally:
        await _close(body)
    await exchange.write(b"", False)


def _length(response: Response) -> int:
    """Bytes of the whole body; of the answer to HEAD what GET would send; 0 for an open-ended one."""
    if isinstance(response.body, bytes) and (response.body or response.length is None):
        return len(response.body)
    return response.length or 0


async def _close(body: object) -> None:
    """Let an unfinished generator release what it holds."""
    close = getattr(body, "aclose", None)
    if close is not None:
        await close()
