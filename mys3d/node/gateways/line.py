"""Typed calls between two processes of one machine.

Each side implements a Protocol of `calls`. The calls and answers of one round of the event loop share a frame: four
bytes of length, then msgpack. Sockets and shared memory travel beside it as file descriptors (unix(7), SCM_RIGHTS).
Invariant: messages arrive in order, and no task runs between two of one frame. A call goes on when its caller is
cancelled.
"""

import inspect
import mmap
import os
import socket
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from functools import cache
from itertools import count
from types import GenericAlias
from typing import Any, Concatenate, Final, Generic, NamedTuple, ParamSpec, TypeVar, cast, get_type_hints

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.auth.data_keys import KeyRefused, NoSuchKey
from mys3d.errors import Damaged, OutcomeUnknown, Reason, Rejected, Unavailable, record_of
from mys3d.messages import Message, wire
from mys3d.node.gateways.arena import Arena, watched
from mys3d.ports import Buffer, Bytes

log = structlog.get_logger("mys3d.gateway")

Side = TypeVar("Side")
T = TypeVar("T")
P = ParamSpec("P")

_ANSWER: Final = ""
_FAULT: Final = "!"
_FREE: Final = "-"
_FILES_MAX: Final = 250  # with one write: SCM_MAX_FD is 253

_Item = tuple[str, int, msgspec.Raw]  # a method or one of the marks above; the call's number, 0: it has no answer
_decode_frame: Final = msgspec.msgpack.Decoder(list[_Item]).decode


class Broken(Exception):
    """The other process has ended or is unusable. Calls under way may have taken effect."""


class Gone(BaseException):
    """As Broken, in a blocking call. It ends the process: a 503 would deny a write that may have taken effect."""


class Bulk:
    """Bytes of a blob. Large ones travel in shared memory, and the receiver may keep its view."""

    def __init__(self, pieces: Sequence[Buffer]) -> None:
        self.pieces: Final = pieces

    @property
    def data(self) -> Bytes:
        """What was received, which is always one piece."""
        return cast(Bytes, self.pieces[0])


class _Method(NamedTuple):
    arguments: Any
    result: Any
    waits: bool


@cache
def _described(method: Callable[..., object]) -> _Method:
    hints = get_type_hints(method)
    result = hints.pop("return")
    return _Method(GenericAlias(tuple, tuple(hints.values())), result, inspect.iscoroutinefunction(method))


class Answer(Generic[T]):
    """The coming result of a call, for any number of tasks."""

    __slots__ = ("_came", "fault", "is_done", "value")
    value: T

    def __init__(self) -> None:
        self._came: Final = trio.lowlevel.ParkingLot()
        self.is_done = False
        self.fault: list[Any] | None = None

    def finish(self) -> None:
        self.is_done = True
        self._came.unpark_all()

    def result(self) -> T:
        if self.fault is not None:
            raise _error_of(self.fault)
        return self.value

    async def wait(self) -> T:
        if not self.is_done:
            await self._came.park()
        if self.fault is not None:
            await trio.lowlevel.checkpoint_if_cancelled()  # see `Line.run`
        return self.result()


class Line(Generic[Side]):
    """One end of a Unix socket. `Side` is what the other end implements."""

    def __init__(self, end: socket.socket) -> None:
        end.setblocking(False)
        self.before_frame: Callable[[], None] = lambda: None  # may add messages to the frame
        self._socket: Final = end
        self._encode: Final = msgspec.msgpack.Encoder(enc_hook=self._attach).encode
        self._decoders: Final[dict[object, Callable[[msgspec.Raw], Any]]] = {}
        self._numbers: Final = count(1)
        self._open: Final[dict[int, tuple[Callable[..., object], Answer[Any]]]] = {}
        self._unsent: list[_Item] = []
        self._unsent_bytes = 0
        self._files_out: Final[list[int]] = []
        self._files_in: Final[deque[int]] = deque()
        self._received: Final = bytearray()
        self._arena: Arena | None = None  # None, here and below: it was not needed yet
        self._their_arena: mmap.mmap | None = None
        self._freed: Final[deque[tuple[int, int]]] = deque()  # in their arena, for the next frame
        self._rest = memoryview(b"")  # of the frame that is being written
        self._is_due = False
        self._writer: Final = trio.lowlevel.ParkingLot()
        self.is_closed = False

    def tell(self, method: Callable[Concatenate[Side, P], None], /, *arguments: P.args, **_: P.kwargs) -> None:
        """Call without an answer. Never waits; does nothing once the line is closed."""
        self._queue(method.__name__, 0, arguments)

    def call(
        self, method: Callable[Concatenate[Side, P], Awaitable[T]], /, *arguments: P.args, **_: P.kwargs
    ) -> Awaitable[T]:
        """Raises Broken, Unavailable, and what the method raises. Its deadlines are those of the other side."""
        answer: Answer[T] = Answer()
        self.start(answer, method, arguments)
        return answer.wait()

    def start(self, answer: Answer[Any], method: Callable[..., object], arguments: Sequence[object]) -> None:
        """As `call`, for an answer that tasks may be waiting for already."""
        try:
            if self.is_closed:
                raise Broken("the line is closed")
            if len(self._open) >= limits.gateway_calls_max:
                raise Unavailable(Message("requests.worker-busy"))
            number = next(self._numbers)
            self._queue(method.__name__, number, arguments)
            self._open[number] = method, answer
        except (Broken, Unavailable) as error:
            answer.fault = _fault_of(error)
            answer.finish()

    def call_now(self, method: Callable[Concatenate[Side, P], T], /, *arguments: P.args, **_: P.kwargs) -> T:
        """Block the whole process until the answer is here. For a line that does not `run`. Raises Gone."""
        answer: Answer[T] = Answer()
        try:
            self._socket.setblocking(True)  # a gateway stands still for as long as its node does
            self.start(answer, method, arguments)
            self._socket.sendall(self._next_frame())
            self._block_until_answered()
        except (OSError, Broken) as error:
            raise Gone from error
        return answer.result()

    def _block_until_answered(self) -> None:
        while self._open:
            self._receive()
            for message in self._take_frame() or ():
                self._answered(*message)

    def wake(self) -> None:
        """Have `before_frame` called soon."""
        if not self._is_due:
            self._is_due = True
            self._writer.unpark()

    def flush(self) -> None:
        """Send a frame that is due before this round of the loop ends, if that needs no wait."""
        if self._is_due and not self._rest and not self.is_closed:
            self._rest = memoryview(self._next_frame())
            with suppress(OSError):  # `_write` was woken, and meets the same error
                self._rest = self._rest[self._send(self._rest) :]

    async def run(self, side: object) -> None:
        """Serve calls with the methods of `side` until the other end closes. Raises Broken, OSError, in a group."""
        try:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._write)
                try:
                    await self._read(side, nursery)
                finally:
                    nursery.cancel_scope.cancel()  # first, so that no request turns the failure into a response
                    self._fail_calls()  # at once: calls that are being served may take seconds to end
        finally:
            self.close()

    def close(self) -> None:
        self._fail_calls()
        self._socket.close()
        self._arena = self._their_arena = None
        for files in (self._files_in, self._files_out):
            while files:
                os.close(files.pop())

    def _fail_calls(self) -> None:
        self.is_closed = True
        for _, answer in self._open.values():
            answer.fault = _fault_of(Broken("the other process has ended"))
            answer.finish()
        self._open.clear()

    def _queue(self, name: str, number: int, value: object) -> None:
        if self.is_closed:
            return
        if self._unsent_bytes > limits.gateway_unsent_bytes_max:
            self._socket.shutdown(socket.SHUT_RDWR)  # ends `run` at both ends
            return
        data = self._encode(value)
        self._unsent.append((name, number, msgspec.Raw(data)))
        self._unsent_bytes += len(data)
        self.wake()

    def _next_frame(self) -> bytes:
        self.before_frame()
        while self._freed:
            self._queue(_FREE, 0, self._freed.popleft())
        data = self._encode(self._unsent)
        self._unsent, self._unsent_bytes, self._is_due = [], 0, False
        return len(data).to_bytes(4) + data

    async def _write(self) -> None:
        while True:
            if not self._is_due and not self._rest:
                await self._writer.park()
            if not self._rest and self._is_due:
                self._rest = memoryview(self._next_frame())
            while self._rest:
                try:
                    self._rest = self._rest[self._send(self._rest) :]
                except BlockingIOError:
                    await trio.lowlevel.wait_writable(self._socket)

    def _send(self, data: memoryview) -> int:
        """Descriptors arrive in order, and no later than the last byte of their frame."""
        files = self._files_out[:_FILES_MAX]
        if not files:
            return self._socket.send(data)
        sent = socket.send_fds(self._socket, [data if files == self._files_out else data[:1]], files)
        del self._files_out[:_FILES_MAX]
        for file in files:
            os.close(file)
        return sent

    async def _read(self, side: object, nursery: trio.Nursery) -> None:
        while True:
            frame = self._take_frame()
            if frame is None:
                await trio.lowlevel.wait_readable(self._socket)
                self._receive()
                continue
            has_woken = False
            for name, number, raw in frame:
                if name in (_ANSWER, _FAULT):
                    self._answered(name, number, raw)
                    has_woken = True
                elif name == _FREE and self._arena is not None:
                    self._arena.free(*msgspec.msgpack.decode(raw))
                else:
                    self._serve(getattr(side, name), number, raw, nursery)
            if has_woken:  # these tasks run before the next frame replaces the rows that came for them
                await trio.lowlevel.cancel_shielded_checkpoint()
                if self._received:
                    await trio.lowlevel.cancel_shielded_checkpoint()

    def _receive(self) -> None:
        try:
            data, files, flags, _ = socket.recv_fds(self._socket, limits.gateway_receive_bytes, _FILES_MAX)
        except BlockingIOError:
            return
        self._files_in.extend(files)
        if flags and flags & socket.MSG_CTRUNC:
            raise Broken("too many files are open")
        if not data:
            raise Broken("the other process has ended")
        self._received.extend(data)

    def _take_frame(self) -> list[_Item] | None:
        stop = 4 + int.from_bytes(self._received[:4])
        if len(self._received) < stop:
            return None
        data = self._received[4:stop]
        del self._received[:stop]
        return _decode_frame(data)

    def _answered(self, name: str, number: int, raw: msgspec.Raw) -> None:
        method, answer = self._open[number]
        if name == _FAULT:
            answer.fault = msgspec.msgpack.decode(raw)
        else:
            answer.value = self._decoded(method, _described(method).result, raw)
        del self._open[number]
        answer.finish()

    def _serve(self, method: Any, number: int, raw: msgspec.Raw, nursery: trio.Nursery) -> None:
        described = _described(method.__func__)
        arguments = self._decoded(method.__name__, described.arguments, raw)
        if described.waits:
            nursery.start_soon(self._answer, method, number, arguments, name="call")
        elif not number:
            method(*arguments)
        else:
            try:
                self._queue(_ANSWER, number, method(*arguments))
            except Unavailable as error:
                self._queue(_FAULT, number, _fault_of(error))

    async def _answer(self, method: Callable[..., Awaitable[object]], number: int, arguments: Sequence[object]) -> None:
        try:
            self._queue(_ANSWER, number, await method(*arguments))
        except Exception as error:  # noqa: BLE001 (it is raised in the request that made the call)
            self._queue(_FAULT, number, _fault_of(error))

    def _decoded(self, name: object, kind: Any, raw: msgspec.Raw) -> Any:
        if name not in self._decoders:  # not by `kind`: hashing a union of all commands takes microseconds
            self._decoders[name] = msgspec.msgpack.Decoder(kind, dec_hook=self._detach).decode
        return self._decoders[name](raw)

    def _attach(self, value: socket.socket | Bulk) -> object:
        """A message has at most one of these, so a failure leaves no descriptor behind. Raises Unavailable."""
        try:
            if isinstance(value, Bulk):
                return self._share(value.pieces)
            self._files_out.append(os.dup(value.fileno()))
        except OSError as error:
            raise Unavailable(Message("requests.file-not-passed", error=str(error))) from error
        return True

    def _share(self, pieces: Sequence[Buffer]) -> bytes | tuple[int | None, int]:
        """Small bytes themselves, else offset and size. Without an offset, they fill a file of their own."""
        size = sum(map(len, pieces))
        if size <= limits.gateway_inline_bytes_max:
            return b"".join(pieces)
        if self._arena is None:
            self._arena = Arena(limits.gateway_arena_bytes)
            self._files_out.append(self._arena.file)
        offset = self._arena.put(pieces)
        if offset is None:
            single = Arena(size)
            single.put(pieces)
            self._files_out.append(single.file)
        return offset, size

    def _detach(self, kind: type, value: Any) -> socket.socket | Bulk:
        if kind is not Bulk:
            return socket.socket(fileno=self._files_in.popleft())
        if isinstance(value, bytes):
            return Bulk([value])
        offset, size = value
        if self._their_arena is None:
            self._their_arena = self._mapped()
        if offset is None:
            return Bulk([memoryview(self._mapped())[:size].toreadonly()])
        return Bulk([watched(self._their_arena, offset, size, self._freed.append)])

    def _mapped(self) -> mmap.mmap:
        file = self._files_in.popleft()
        try:
            return mmap.mmap(file, 0)
        finally:
            os.close(file)


def _fault_of(error: Exception) -> list[Any]:
    match error:
        case Rejected():
            return ["Rejected", error.reason.value, error.detail, wire.pack(error.record)]
        case OutcomeUnknown():
            return ["OutcomeUnknown", error.operation_id]
        case Damaged():
            return ["Damaged", error.digest, error.node, error.found]
        case Unavailable() | Broken():
            return [type(error).__name__, str(error), wire.pack(record_of(error))]
    log.error("a call between a node and its gateway failed", exc_info=error)
    return ["Broken", repr(error), b""]


def _error_of(fault: list[Any]) -> Exception:
    kind, *fields = fault
    if kind == "OutcomeUnknown":
        return OutcomeUnknown(*fields)
    if kind == "Damaged":
        return Damaged(*fields)
    *_, text, packed = fields
    if kind == "Rejected":
        return Rejected(Reason(fields[0]), wire.unpack(packed, text))
    kinds: tuple[type[Exception], ...] = (Broken, KeyRefused, NoSuchKey)
    return next((each for each in kinds if each.__name__ == kind), Unavailable)(wire.unpack(packed, text))
