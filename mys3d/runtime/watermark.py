"""Wait for many bytes of a socket with one wake-up.

A network delivers a large body in packets, and an idle event loop wakes for each few KiB. A receive low watermark lets
the kernel collect them first.

Invariant: bytes that have arrived are reported within `watermark_seconds`, so a slow sender still shows its progress.
The watermark is back at one byte after each wait, so it delays no other read.
Source: socket(7), SO_RCVLOWAT. Decision 108.
"""

import os
import re
import socket
import sys
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits

Socket = socket.socket | trio.socket.SocketType

_RELEASE: Final = re.compile(r"(\d+)\.(\d+)")
# An older kernel does not enlarge the receive buffer for a watermark, so the sender could never reach it.
_LINUX_MIN: Final = (4, 18)


def supports_watermark(platform: str, release: str) -> bool:
    version = _RELEASE.match(release)
    return platform == "linux" and version is not None and (int(version[1]), int(version[2])) >= _LINUX_MIN


_IS_SUPPORTED: Final = supports_watermark(sys.platform, os.uname().release)


async def wait_readable(sock: Socket, expected_bytes: int = 1) -> None:
    """Wait until a read would not block, and for a moment longer until it would return `expected_bytes`.

    The other side must be obliged to send that many without waiting for us. Raises trio.ClosedResourceError.
    """
    if expected_bytes >= limits.watermark_bytes_min and _IS_SUPPORTED:
        _set_watermark(sock, min(expected_bytes, limits.watermark_bytes_max))
        try:
            with trio.move_on_after(limits.watermark_seconds):
                await trio.lowlevel.wait_readable(sock)
                return
        finally:
            _set_watermark(sock, 1)
        if sock.fileno() < 0:  # closed after the timeout, while no task was waiting for it
            raise trio.ClosedResourceError
    await trio.lowlevel.wait_readable(sock)


def _set_watermark(sock: Socket, count: int) -> None:
    with suppress(OSError):  # the socket was closed, or a sandbox refuses the option, which costs only speed
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT, count)
