"""Tells a hard disk that spins up from one that hangs, and wakes several at once.

Only a sync proves that a disk rotates, because any other call may be served from memory. A disk *rests* when its last
sync is so old that it may have gone to sleep. A call that begins then and takes long counts as a spin-up, until a sync
ends or `limits.spin_up_seconds_max` have passed. Invariant: finding out any of this needs no access to a disk.
Source: docs/decisions/0119-sleeping-disks.md.
"""

import math
import os
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar, TypeVarTuple, Unpack

from mys3d import limits
from mys3d.disks.stalls import CallTimer

T = TypeVar("T")
Args = TypeVarTuple("Args")


def touch_durably(folder: Path) -> None:
    """Write to the medium without needing space or leaving a file. Raises OSError.

    A sleeping drive answers a flush, and sometimes a read, from its cache.
    """
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.utime(descriptor)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


class Spindle:
    """The disk of one directory. Any thread may use it."""

    def __init__(self, folder: Path, spindles: "Spindles") -> None:
        self.can_sleep = spindles.can_sleep is not None  # until the first sync has looked it up
        self._folder: Final = folder
        self._spindles: Final = spindles
        self._now: Final = spindles.monotonic
        self._synced_at = -math.inf
        self._calls: Final = CallTimer(spindles.monotonic)
        self.probe: Final = self._calls.run  # as `call`, for a periodic check that wakes no `Spindles.on_next_call`
        self._waking: Final = threading.Lock()
        self._woken = threading.Event()
        self._woken.set()

    def call(self, function: Callable[[Unpack[Args]], T], *args: *Args) -> T:
        """Run a function that may wait for this disk."""
        return self._calls.run(self._notify_and_run, function, *args)

    def _notify_and_run(self, function: Callable[[Unpack[Args]], T], *args: *Args) -> T:
        """Notify the listener, then run the call. A listener that is set later must check `has_calls`."""
        if self.can_sleep and (listener := self._spindles.on_next_call) is not None:
            self._spindles.on_next_call = None
            listener()
        return function(*args)

    def has_calls(self) -> bool:
        """True while a call runs, if this disk can sleep."""
        return self.can_sleep and self._calls.is_busy()

    def sync(self, function: Callable[[Unpack[Args]], T], *args: *Args) -> T:
        """As `call`, for a function that writes to the medium."""
        if self._now() - self._synced_at >= limits.disk_rest_seconds:
            self.call(self.classify)  # another disk may be mounted here by now
        result = self.call(function, *args)
        self._synced_at = self._now()
        return result

    def classify(self) -> None:
        """Find out whether this disk can sleep. May wait for its file system."""
        can_sleep = self._spindles.can_sleep
        self.can_sleep = can_sleep is not None and can_sleep(self._folder)

    def may_be_asleep(self, seconds: float = limits.disk_rest_seconds) -> bool:
        """True if it had no sync for `seconds` before its oldest call, or before now."""
        return self.can_sleep and self._calls.began_at() - self._synced_at >= seconds

    def is_resting(self, seconds: float = limits.disk_rest_seconds) -> bool:
        """As `may_be_asleep`, but False once it is overdue."""
        return self.may_be_asleep(seconds) and self._calls.stalled_seconds() < limits.spin_up_seconds_max

    def spin_up_seconds(self) -> float:
        """For how long a call has been waiting for it to spin up. 0: none is."""
        return self._calls.stalled_seconds() if self._calls.is_busy() and self.is_resting() else 0.0

    def begin_waking(self) -> None:
        """Wake it in a thread, if it rests. Never waits."""
        if self.is_resting() and self._waking.acquire(blocking=False):
            self._woken.clear()
            threading.Thread(target=self._wake, name="spin-up", daemon=True).start()

    def wait_until_woken(self) -> None:
        while self.is_resting() and not self._woken.wait(limits.mirror_wait_seconds):
            pass

    def _wake(self) -> None:
        try:
            self.call(self.classify)
            with suppress(OSError):  # the call that needs this disk meets the error too, and reports it
                if self.can_sleep:
                    self.sync(self._spindles.touch, self._folder)
        finally:
            self._woken.set()
            self._waking.release()


class Spindles:
    """The disks of one node, by their directories. Any thread may use it."""

    def __init__(
        self,
        can_sleep: Callable[[Path], bool] | None = None,  # None: no disk does
        monotonic: Callable[[], float] = time.monotonic,
        touch: Callable[[Path], None] = touch_durably,
    ) -> None:
        self.can_sleep: Final = can_sleep
        self.monotonic: Final = monotonic
        self.touch: Final = touch
        self.on_next_call: Callable[[], None] | None = None  # called once, by the next call to a disk that can sleep
        self._each: Final[dict[Path, Spindle]] = {}

    def of(self, folder: Path) -> Spindle:
        return self._each.get(folder) or self._each.setdefault(folder, Spindle(folder, self))

    def spin_up_seconds(self) -> float:
        """The longest time for which a call has been waiting for a spin-up."""
        return max((each.spin_up_seconds() for each in list(self._each.values())), default=0.0)

    def has_calls(self) -> bool:
        return any(each.has_calls() for each in list(self._each.values()))

    def begin_waking(self, folders: Iterable[Path]) -> None:
        for folder in folders:
            self.of(folder).begin_waking()

    def wake(self, folders: Iterable[Path]) -> None:
        """Wake the disks that rest, in parallel. Returns when each has answered, failed or is overdue. Blocking."""
        spindles = [self.of(folder) for folder in folders]
        for spindle in spindles:
            spindle.begin_waking()
        for spindle in spindles:
            spindle.wait_until_woken()
