"""Threads that wait in the middle of a call, for a disk that hangs.        Floor: tests. Called by: threads, drives.

Law: such work runs in a real thread, but only while the event loop waits for it: at any moment one of them runs, so a
seed still repeats its run. The loop itself must never wait for a disk that hangs, nor for a lock that is held there.
"""

import contextvars
import threading
from collections.abc import Callable

import outcome
from trio._core import _run

from tests.simulation.files import PowerCut

_OWN = threading.local()


class LoopBlocked(BaseException):
    """The whole node would stand still."""


class Work:
    """One function in a thread. `result` None: it has not ended."""

    def __init__(self, function: Callable[[], object]) -> None:
        self.result: outcome.Maybe[object] | None = None
        self.is_ready: Callable[[], bool] = lambda: True
        self._is_void = False
        self._its_turn, self._our_turn = threading.Semaphore(0), threading.Semaphore(0)
        arguments = (self._serve, function, _run.GLOBAL_RUN_CONTEXT.runner)
        threading.Thread(target=contextvars.copy_context().run, args=arguments, daemon=True).start()

    def advance(self) -> None:
        """Let it run until it ends, or waits again."""
        self._its_turn.release()
        self._our_turn.acquire()

    def abort(self) -> None:
        """Its process has ended."""
        self._is_void = True
        if self.result is None:
            self.advance()

    def _serve(self, function: Callable[[], object], runner: object) -> None:
        self._its_turn.acquire()
        _OWN.work, _run.GLOBAL_RUN_CONTEXT.runner = self, runner  # the product's monotonic clock is trio's here
        self.result = outcome.capture(function)
        self._our_turn.release()

    def _wait_until(self, is_ready: Callable[[], bool]) -> None:
        self.is_ready = is_ready
        if not self._is_void:
            self._our_turn.release()
            self._its_turn.acquire()
        if self._is_void:
            raise PowerCut


def is_in_thread() -> bool:
    return hasattr(_OWN, "work")


def wait_until(is_ready: Callable[[], bool], what: str) -> None:
    """Raises PowerCut when the node ends meanwhile, LoopBlocked when the event loop calls it."""
    if not is_in_thread():
        raise LoopBlocked(f"the event loop waits for {what}")
    _OWN.work._wait_until(is_ready)


class Lock:
    """`threading.Lock`. It can be found locked only while its holder waits for a disk."""

    def __init__(self) -> None:
        self._is_held = False

    def locked(self) -> bool:
        return self._is_held

    def acquire(self, blocking: bool = True) -> bool:
        if self._is_held:
            if not blocking:
                return False
            wait_until(lambda: not self._is_held, "a lock whose holder waits for a disk that hangs")
        self._is_held = True
        return True

    def release(self, *_: object) -> None:
        self._is_held = False

    __enter__, __exit__ = acquire, release


class SimulatedThreading:
    """Module `threading`."""

    Lock = Lock

    def __getattr__(self, name: str) -> object:
        return getattr(threading, name)
