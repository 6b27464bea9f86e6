"""Ends a process when its standard input closes, or gracefully on a signal.

Invariant: a process that starts nodes holds the other end of their standard input, so that they end when it ends, in
any way.
"""

import os
import signal
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final, NoReturn

import trio

_ENDINGS: Final = (signal.SIGTERM, signal.SIGHUP)  # Ctrl-C raises KeyboardInterrupt anyway


async def cancel_when_stdin_closes(scope: trio.CancelScope) -> None:
    """A supervisor holds the other end of our standard input and never writes: when it closes, the supervisor is
    gone."""
    stream = trio.lowlevel.FdStream(os.dup(sys.stdin.fileno()))
    async with stream:
        while await stream.receive_some(1024):
            pass
    scope.cancel()


@contextmanager
def ending_in_order() -> Iterator[None]:
    """Let SIGTERM and the loss of the terminal unwind the program as Ctrl-C does, so that it cleans up."""
    if threading.current_thread() is not threading.main_thread():
        yield  # signals are handled only there
        return
    handled = [number for number in _ENDINGS if signal.getsignal(number) is signal.SIG_DFL]  # nohup ignores SIGHUP
    for number in handled:
        signal.signal(number, _exit)
    try:
        yield
    finally:
        for number in handled:
            signal.signal(number, signal.SIG_DFL)


def _exit(number: int, _: object) -> NoReturn:
    signal.signal(number, signal.SIG_IGN)  # ignore further ones: cleaning up takes a while
    sys.exit(128 + number)
