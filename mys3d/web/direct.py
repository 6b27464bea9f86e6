"""Faster socket calls than trio's for the stream of a client.        Floor: web. Called by: wire.

Law: the outcomes and errors are those of the stream's own calls; all waiting is left to trio.
A stream of trio tries to read before it waits, which fails for the next request of a client that waits for its answer,
and gives all other tasks a turn after each call: two thirds of what a small request costs beside its system calls.
"""

import os
import ssl
from collections.abc import Sequence
from contextlib import suppress

import trio

from mys3d.runtime.watermark import wait_readable

Stream = trio.SocketStream | trio.SSLStream[trio.SocketStream]


async def receive_next(stream: Stream, size: int, expected_bytes: int = 1) -> bytes:
    """Wait for bytes that are not there yet; b"": the client left. Raises trio.BrokenResourceError.

    `expected_bytes`: how many the client has announced, see `watermark`.
    """
    if not isinstance(stream, trio.SocketStream):
        return bytes(await stream.receive_some(size))
    while True:
        await wait_readable(stream.socket, expected_bytes)
        try:
            return os.read(stream.socket.fileno(), size)  # -1 when it was closed meanwhile, never another's number
        except BlockingIOError:
            continue
        except OSError as error:
            raise trio.BrokenResourceError from error


def read_now(stream: Stream, size: int) -> bytes | None:
    """Return what the kernel has; b"": the client left. None: nothing yet, or the stream does not allow direct reads.

    Raises trio.BrokenResourceError.
    """
    if not isinstance(stream, trio.SocketStream):
        return None
    try:
        return os.read(stream.socket.fileno(), size)
    except BlockingIOError:
        return None
    except OSError as error:
        raise trio.BrokenResourceError from error


def take_now(stream: Stream, room: memoryview) -> int | None:
    """Put into `room` what the kernel has; 0: the client left. None: nothing yet, or the stream does not allow direct
    reads.

    Raises trio.BrokenResourceError.
    """
    if not isinstance(stream, trio.SocketStream):
        return None
    try:
        return os.readv(stream.socket.fileno(), [room])
    except BlockingIOError:
        return None
    except OSError as error:
        raise trio.BrokenResourceError from error


def give_now(stream: Stream, pieces: Sequence[bytes | memoryview]) -> int:
    """Write what the kernel accepts at once; the way through trio costs 10 us. Returns how many bytes.

    Raises trio.BrokenResourceError.
    """
    if not isinstance(stream, trio.SocketStream):
        return 0
    try:
        return os.writev(stream.socket.fileno(), pieces)
    except BlockingIOError:
        return 0
    except OSError as error:
        raise trio.BrokenResourceError from error


def last_words(stream: trio.SSLStream[trio.SocketStream]) -> bytes:
    """Return what has to be sent before a TLS connection is closed, or b"" if it was already returned.

    RFC 8446, 6.1: without the alert close_notify a client cannot tell the end of an answer from an attack that cuts it
    off. `unwrap` of trio 0.35.0 would wait for the client's alert, and send none while unread data is left.
    """
    with suppress(ssl.SSLError):  # the client has not sent its alert yet
        stream._ssl_object.unwrap()
    first, stream._delayed_outgoing = stream._delayed_outgoing or b"", None  # what trio sends with the first answer
    return first + stream._outgoing.read()
