"""Runs one job for each disk at the same time.

Invariant: the waiting thread makes no call to a disk itself, so it can leave a job that hangs behind. It is woken once,
by the job that ends last.
"""

import itertools
import queue
import threading
from collections.abc import Callable, Hashable
from typing import Final, Generic, TypeVar

from mys3d import limits
from mys3d.disks.stalls import Stall

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")


class Worker:
    """A thread that runs jobs in order. It does not keep the process alive. Jobs must not raise."""

    def __init__(self) -> None:
        self._jobs: Final = queue.SimpleQueue[Callable[[], None] | None]()
        threading.Thread(target=self._serve, name="mirror", daemon=True).start()

    def submit(self, job: Callable[[], None]) -> None:
        self._jobs.put(job)

    def stop(self) -> None:
        """End the thread after the jobs that it has."""
        self._jobs.put(None)

    def _serve(self) -> None:
        while (job := self._jobs.get()) is not None:
            job()


def in_background(job: Callable[[], None]) -> None:
    """Run one job in a thread of its own."""
    worker = Worker()
    worker.submit(job)
    worker.stop()


class Results(Generic[K, T]):
    """What `count` jobs returned or raised, as far as they have ended."""

    def __init__(self, count: int) -> None:
        self.values: Final[dict[K, T]] = {}
        self.errors: Final[dict[K, Exception]] = {}
        self._count: Final = count
        self._ended: Final = itertools.count(1)  # atomic, unlike an addition
        self._done: Final = threading.Lock()
        self._done.acquire()

    def run(self, key: K, job: Callable[[K], T]) -> None:
        try:
            self.values[key] = job(key)
        except Exception as error:  # noqa: BLE001 (the waiting thread handles it)
            self.errors[key] = error
        if next(self._ended) == self._count:
            self._done.release()

    def is_open(self, key: K) -> bool:
        return key not in self.values and key not in self.errors

    def wait(self, is_awaited: Callable[[], bool], is_late: Callable[[], bool], seconds: float) -> None:
        """Return when all jobs have ended, when none `is_awaited` any more, or after `seconds` of being late."""
        stall = Stall()
        while self._count and not self._done.acquire(timeout=limits.mirror_wait_seconds):
            stall.observe(limits.mirror_wait_seconds, is_excused=not is_late())
            if stall.seconds >= seconds or not is_awaited():
                return
