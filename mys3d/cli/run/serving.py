"""Runs one node until it is stopped, and tunes its memory.

Invariant: SIGTERM, Ctrl-C and, for a node of `mys3d dev`, the end of its supervisor all stop a node gracefully.
"""

import ctypes
import functools
import signal
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Final

import trio

from mys3d import limits
from mys3d.cli.failure import Failure, as_failures
from mys3d.cli.run.huge_pages import keep_collapsing
from mys3d.cli.run.lifeline import cancel_when_stdin_closes
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.filesystem import modes
from mys3d.runtime.software import import_libraries
from mys3d.runtime.ticks import AlignedClock


def run_until_stopped(
    node: Callable[[], Awaitable[None]], *, until_stdin_closes: bool, is_temporary: bool = False
) -> None:
    """Run `node` to its end. Errors that an operator can fix end the command with one sentence."""
    modes.keep_private()
    bound_heaps()
    _share_the_interpreter()
    with as_failures(OSError, ExceptionGroup, Failure, OutcomeUnknown, Rejected, Unavailable):
        trio.run(_serve, node, until_stdin_closes, is_temporary, clock=AlignedClock())


def run_child(work: Callable[[], Awaitable[None]]) -> None:
    """Run a further process of a node, with the same tuning."""

    async def serve() -> None:
        _drop_instruments()
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_give_memory_back)
            nursery.start_soon(keep_collapsing)
            await work()
            nursery.cancel_scope.cancel()

    bound_heaps()
    _share_the_interpreter()
    trio.run(serve)


def _share_the_interpreter() -> None:
    """Let computing threads release the GIL sooner than after CPython's 5 ms.

    The loop asks for it after each system call. Beside four threads that cut pages, one byte to a socket and back took
    121 ms at p99, and takes 25. The CPU of a GET and a PUT is the same.
    """
    sys.setswitchinterval(limits.interpreter_seconds)


def _drop_instruments() -> None:
    """Give the running loop a plain dictionary for its instruments, of which a node has none.

    trio 0.35.0 keeps them in a `UserDict`, and so calls Python code twice for each turn of the loop and three times for
    each step of a task.
    """
    runner = trio.lowlevel.current_task()._runner
    runner.instruments = runner.instruments.data  # type: ignore[assignment] # the loop only asks which hooks it has


async def _serve(node: Callable[[], Awaitable[None]], until_stdin_closes: bool, is_temporary: bool) -> None:
    _drop_instruments()
    with trio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_cancel_on_signal, signals, nursery.cancel_scope)
            if until_stdin_closes:
                nursery.start_soon(cancel_when_stdin_closes, nursery.cancel_scope)
            if not is_temporary:
                nursery.start_soon(import_libraries)
            nursery.start_soon(_give_memory_back)
            nursery.start_soon(keep_collapsing)
            await node()
            nursery.cancel_scope.cancel()


async def _give_memory_back() -> None:
    """Runs on the loop, although it takes some milliseconds: tasks that need memory meanwhile would wait anyway."""
    can_give = True
    while can_give:
        await trio.sleep(limits.give_back_seconds)
        can_give = give_back()


async def _cancel_on_signal(signals: AsyncIterator[int], scope: trio.CancelScope) -> None:
    async for _ in signals:
        scope.cancel()


_MMAP_THRESHOLD: Final = -3  # M_MMAP_THRESHOLD of malloc.h
_ARENA_MAX: Final = -8  # M_ARENA_MAX
_ARENAS_COUNT: Final = 1
_MAPPED_BYTES_MIN: Final = 128 * 1024  # the value that glibc starts with


def bound_heaps() -> bool:
    """Use one heap, and map large blocks outside it. Call it before threads start.

    glibc gives threads up to eight heaps per core, and free memory in one cannot be used by the others. It also moves
    the size from which a block is mapped on its own (and goes back to the kernel when it is freed) up to that of
    any such block it frees: after a few bodies of MiB all of them come from the heap and leave gaps of all sizes there.
    In ten minutes of full load the gaps of two heaps grew to 28 MiB, those of one without large blocks to 9. Requests
    of 4 KiB to 1 MiB cost the same, within 4 %.

    Returns False where the C library has no such settings (musl, macOS). Source: mallopt(3).
    """
    mallopt = _function("mallopt")
    bounds = ((_ARENA_MAX, _ARENAS_COUNT), (_MMAP_THRESHOLD, _MAPPED_BYTES_MIN))
    return mallopt is not None and all(mallopt(name, value) == 1 for name, value in bounds)


def give_back() -> bool:
    """Return free memory between used blocks to the kernel: about 5 ms for 30 MiB.

    Bodies of all sizes leave gaps, so that a node would grow for as long as it is busy although it uses no more.

    Returns False where the C library has no such call. Source: malloc_trim(3).
    """
    malloc_trim = _function("malloc_trim")
    if malloc_trim is None:
        return False
    malloc_trim(0)
    return True


@functools.cache
def _function(name: str) -> "ctypes._NamedFuncPointer | None":
    return getattr(ctypes.CDLL(None), name, None)
