"""Threads that wait in the middle of a call: for a disk, a lock or other threads.        Floor: tests.

Called by: threads, drives. Law: such work runs in a real thread, but only while the event loop waits for it: at any
moment one of them runs, so a seed still repeats its run. Most work runs in one piece instead, which is cheaper. The
loop itself must never wait for a disk that hangs, nor for a lock that is held there.
"""

import _thread
import contextvars
import math
import threading
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from random import Random

import outcome
import trio
from trio._core import _run

_OWN = threading.local()


class PowerCut(BaseException):
    """The node is dead: this call never returned."""


class LoopBlocked(BaseException):
    """The whole node would stand still."""


class Work:
    """One function in a real thread. `result` None: it has not ended."""

    def __init__(self, function: Callable[[], object], *, waits_in_syncs: bool) -> None:
        self.waits_in_syncs = waits_in_syncs  # False: it waits only for locks and for disks that hang
        self.result: outcome.Maybe[object] | None = None
        self.is_ready: Callable[[], bool] = lambda: True
        self.deadline = math.inf  # when it continues even if it is not ready
        self.is_syncing = False  # it waits for a disk that works
        self.sleep = trio.CancelScope()  # of the task that waits with it
        self._is_void = False
        self._its_turn, self._our_turn = threading.Lock(), threading.Lock()
        self._its_turn.acquire()
        self._our_turn.acquire()
        arguments = (self._serve, function, _run.GLOBAL_RUN_CONTEXT.runner)
        _thread.start_new_thread(contextvars.copy_context().run, arguments)  # unlike a Thread, without a handshake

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

    def _wait(self, is_ready: Callable[[], bool], seconds: float, is_syncing: bool) -> None:
        self.is_ready, self.deadline, self.is_syncing = is_ready, trio.current_time() + seconds, is_syncing
        if not self._is_void:
            self._our_turn.release()
            self._its_turn.acquire()
        if self._is_void:
            raise PowerCut


@dataclass(eq=False)
class Jobs:
    """What one thread of the product has yet to do, in order."""

    queue: deque[Callable[[], None]] = field(default_factory=deque)
    is_taken: bool = False  # someone runs them, or they are in `Threads.ready`

    def run(self) -> None:
        try:
            while self.queue:
                self.queue.popleft()()
        finally:
            self.is_taken = False


@dataclass
class Threads:
    """Those of one process."""

    dice: Random
    parked: list[Work] = field(default_factory=list)
    ready: list[Jobs] = field(default_factory=list)  # have not begun
    is_inline: bool = False  # the loop is playing a thread, in one piece

    def help_out(self) -> bool:
        """Do any piece of the work that a caller who cannot be parked may wait for. False: none is left."""
        if self.ready:
            self.ready.pop(self.dice.randrange(len(self.ready))).run()
            return True
        for work in self.parked:
            if work.result is None and (work.is_syncing or work.is_ready()):
                work.advance()
                work.sleep.cancel()
                return True
        return False


def is_in_thread() -> bool:
    return hasattr(_OWN, "work")


def wait_until(is_ready: Callable[[], bool], what: str, seconds: float = math.inf) -> None:
    """Raises PowerCut when the node ends meanwhile, LoopBlocked when the event loop calls it."""
    if not is_in_thread():
        raise LoopBlocked(f"the event loop waits for {what}")
    _OWN.work._wait(is_ready, seconds, False)


def waits_in_sync(seconds: float) -> bool:
    """Let other work go on while a disk syncs. False: the caller runs in one piece, and owes the time."""
    if is_waiting := is_in_thread() and _OWN.work.waits_in_syncs:
        _OWN.work._wait(lambda: False, seconds, True)
    return is_waiting


class Lock:
    """`threading.Lock`."""

    def __init__(self, threads: Callable[[], Threads]) -> None:
        self._threads = threads
        self._is_held = False
        self._waiting: list[Work] = []

    def locked(self) -> bool:
        return self._is_held

    def acquire(self, blocking: bool = True, timeout: float = math.inf) -> bool:
        if self._is_held and blocking:
            self._wait(timeout)
        was_free, self._is_held = not self._is_held, True
        return was_free

    def _wait(self, seconds: float) -> None:
        if is_in_thread():
            self._waiting.append(_OWN.work)
        else:
            while self._is_held and self._threads().help_out():
                pass
        if self._is_held:
            wait_until(lambda: not self._is_held, "a lock whose holder waits for a disk that hangs", seconds)

    def release(self, *_: object) -> None:
        self._is_held = False
        while self._waiting:
            self._waiting.pop().sleep.cancel()

    __enter__, __exit__ = acquire, release


class RLock(Lock):
    """`threading.RLock`. All work that runs in one piece counts as one thread."""

    _owner: Work | None = None
    _depth = 0

    def acquire(self, blocking: bool = True, timeout: float = math.inf) -> bool:
        caller = getattr(_OWN, "work", None)
        if not (self._depth and self._owner is caller) and not super().acquire(blocking, timeout):
            return False
        self._owner, self._depth = caller, self._depth + 1
        return True

    def release(self, *_: object) -> None:
        self._depth -= 1
        if not self._depth:
            super().release()

    __enter__, __exit__ = acquire, release
