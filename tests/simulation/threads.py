"""Threads, played by tasks: a seed can repeat their order.        Floor: tests. Called by: machine's patches.

Law: a thread does not block the loop and is not cancelled with the task that waits for it; only a crash of its node
ends it, in the middle of any call that reaches the disk. What it does happens at some moment of the time it takes: a
crash finds it done or not.
"""

import contextlib
import contextvars
import queue
import threading
import time
from collections.abc import Awaitable, Callable, Sequence
from contextvars import ContextVar
from functools import partial
from types import SimpleNamespace
from typing import Protocol

import outcome
import trio

from mys3d.blobs.serving.committer import Committer
from mys3d.blobs.storage import NewBlob
from tests.simulation import parking
from tests.simulation.files import Disk, PowerCut

START_SECONDS = 0.0002  # mean time until a thread runs
PARKED_SECONDS = 0.1  # between two looks at whether a thread may continue


class Host(Protocol):
    """The node whose task is running."""

    disk: Disk
    nursery: trio.Nursery
    waits: dict[trio.CancelScope, None]  # ended by a crash, and by nothing else


HERE: ContextVar[Host | None] = ContextVar("HERE", default=None)


async def run_sync(
    function: Callable[..., object],
    *arguments: object,
    limiter: object = None,
    abandon_on_cancel: bool = False,
    **_: object,
) -> object:
    """`trio.to_thread.run_sync`."""
    host = HERE.get()
    if host is None:
        await trio.lowlevel.checkpoint()
        return function(*arguments)
    if abandon_on_cancel:
        return await _abandonable(host, partial(run_sync, function, *arguments, limiter=limiter))
    if isinstance(limiter, trio.CapacityLimiter):
        async with limiter:
            return await _run(host, lambda: function(*arguments))
    return await _run(host, lambda: function(*arguments))


async def _abandonable(host: Host, run: Callable[[], Awaitable[object]]) -> object:
    """The thread continues when its caller is cancelled."""
    await trio.lowlevel.checkpoint_if_cancelled()
    results, done = [], trio.Event()

    async def work() -> None:
        HERE.set(host)
        results.append(await outcome.acapture(run))
        done.set()

    host.nursery.start_soon(work)
    await done.wait()
    if isinstance(results[0], outcome.Error) and isinstance(results[0].error, trio.Cancelled):
        raise PowerCut
    return results[0].unwrap()


async def _run(host: Host, function: Callable[[], object]) -> object:
    await trio.lowlevel.checkpoint_if_cancelled()
    disk = host.disk
    await _pass(host, disk.dice.random() * disk.dice.expovariate(1 / disk.trouble.sync_seconds))
    disk.owed_seconds = 0.0
    is_interleaved = disk.interleaves_next_thread()
    if is_interleaved or disk.threads.parked or disk.may_hang():
        result = await _parked(host, parking.Work(function, waits_in_syncs=is_interleaved))
    else:
        result = _inline(host, function)
    if isinstance(result, outcome.Error) and isinstance(result.error, PowerCut):
        raise PowerCut
    await _pass(host, disk.dice.random() * disk.owed_seconds)
    return result.unwrap()


def _inline(host: Host, function: Callable[[], object]) -> outcome.Maybe[object]:
    threads = host.disk.threads
    threads.is_inline = True
    result = outcome.capture(function)
    threads.is_inline = False
    for jobs in threads.ready:
        host.nursery.start_soon(_do_jobs, host, jobs)
    return result


async def _parked(host: Host, work: parking.Work) -> outcome.Maybe[object]:
    parked = host.disk.threads.parked
    parked.append(work)
    try:
        work.advance()
        while work.result is None:
            work.sleep = trio.CancelScope()
            await _pass(host, max(0.0, min(PARKED_SECONDS, work.deadline - trio.current_time())), work.sleep)
            if work.result is None and (work.is_ready() or work.deadline <= trio.current_time() + 1e-9):
                work.advance()
    finally:
        work.abort()
        parked.remove(work)
    return work.result


async def _pass(host: Host, seconds: float, scope: trio.CancelScope | None = None) -> None:
    """Sleep, ignoring cancellation, until the node crashes."""
    life, scope = host.disk.life, scope or trio.CancelScope()
    scope.shield = True
    with scope:
        host.waits[scope] = None
        try:
            await trio.sleep(seconds)
        finally:
            del host.waits[scope]
    if not host.disk.is_on or host.disk.life != life:
        raise PowerCut


class Worker:
    """`consensus.mirror_threads.Worker`. The jobs of several workers run in any order."""

    def __init__(self) -> None:
        self._jobs = parking.Jobs()

    def submit(self, job: Callable[[], None]) -> None:
        host, jobs = HERE.get(), self._jobs
        if host is None:
            job()
            return
        if not host.disk.is_on:
            raise PowerCut
        jobs.queue.append(job)
        if not jobs.is_taken:
            jobs.is_taken = True
            host.disk.threads.ready.append(jobs)
            if not host.disk.threads.is_inline:
                host.nursery.start_soon(_do_jobs, host, jobs)

    def stop(self) -> None:
        """There is no thread to end."""


async def _do_jobs(host: Host, jobs: parking.Jobs) -> None:
    """Unless a thread that waits for them has done them meanwhile."""

    def run() -> None:
        if jobs in host.disk.threads.ready:
            host.disk.threads.ready.remove(jobs)
            jobs.run()

    HERE.set(host)
    with trio.CancelScope(shield=True), contextlib.suppress(PowerCut):
        await _run(host, run)


class Token:
    """`trio.lowlevel.TrioToken`: what a thread has handed to the loop is lost with its process."""

    _real = staticmethod(trio.lowlevel.current_trio_token)

    def __init__(self) -> None:
        self._token, self._context = self._real(), contextvars.copy_context()
        self._host = HERE.get()
        self._life = self._host.disk.life

    def run_sync_soon(self, function: Callable[..., None], *arguments: object) -> None:
        def run() -> None:
            if self._host.disk.is_on and self._host.disk.life == self._life:
                self._context.run(function, *arguments)

        self._token.run_sync_soon(run)


class SimulatedTime:
    """Module `time`: a thread that sleeps lets the others work."""

    def __getattr__(self, name: str) -> object:
        return getattr(time, name)

    def sleep(self, seconds: float) -> None:
        if seconds and (parking.is_in_thread() or not HERE.get().disk.threads.help_out()):
            parking.wait_until(lambda: False, "the end of a sleep", max(seconds, PARKED_SECONDS))


class _Event:
    """`threading.Event`."""

    _is_set = False

    def set(self) -> None:
        self._is_set = True

    def clear(self) -> None:
        self._is_set = False

    def wait(self, seconds: float) -> bool:
        while not self._is_set and not parking.is_in_thread() and HERE.get().disk.threads.help_out():
            pass
        if not self._is_set:
            parking.wait_until(lambda: self._is_set, "a disk that spins up", max(seconds, PARKED_SECONDS))
        return self._is_set


class SimulatedThreading:
    """Module `threading`."""

    Lock = staticmethod(partial(parking.Lock, lambda: HERE.get().disk.threads))
    RLock = staticmethod(partial(parking.RLock, lambda: HERE.get().disk.threads))
    Event = _Event

    def Thread(self, target: Callable[[], None], **_: object) -> SimpleNamespace:
        return SimpleNamespace(start=partial(Worker().submit, target))

    def __getattr__(self, name: str) -> object:
        return getattr(threading, name)


class LoopCommitter(Committer):
    """`blobs.committer.Committer` with a task for its thread."""

    def __init__(self, commit: Callable[[Sequence[NewBlob]], None], *listeners: Callable[..., None]) -> None:
        super().__init__(commit, *listeners)
        self._queue = _Queue(self._start_working)
        self._is_working = False

    def start(self) -> None:
        host = HERE.get()
        assert host is not None, "a committer belongs to a node"
        self._host = host

    async def stop(self) -> None:
        while self._is_working and self._host.disk.is_on:  # noqa: ASYNC110 # as a join of the thread
            await trio.sleep(START_SECONDS)

    def _start_working(self) -> None:
        if not self._is_working:
            self._is_working = True
            self._host.nursery.start_soon(self._work)

    async def _work(self) -> None:
        HERE.set(self._host)
        try:
            while self._queue.items:
                await self._commit_some()
        finally:
            self._is_working = False

    async def _commit_some(self) -> None:
        await _pass(self._host, self._host.disk.dice.expovariate(1 / START_SECONDS))
        batch = self._take()
        blobs = [write.blob for write in batch]

        def commit() -> outcome.Maybe[None]:
            result = outcome.capture(self._commit, blobs)
            if isinstance(result, outcome.Value):
                self._host.laws.synced(self._host.id, [blob.key for blob in blobs])
            return result

        result = await _run(self._host, commit)
        if isinstance(result, outcome.Error) and isinstance(result.error, PowerCut):
            raise PowerCut
        self._wake(batch, result)


class _Queue:
    """`queue.SimpleQueue` for one consumer that looks only when there is something."""

    def __init__(self, on_put: Callable[[], None]) -> None:
        self.items: list[object] = []
        self._on_put = on_put

    def put(self, item: object) -> None:
        self.items.append(item)
        self._on_put()

    def get(self) -> object:
        return self.items.pop(0)

    def get_nowait(self) -> object:
        if not self.items:
            raise queue.Empty
        return self.items.pop(0)
