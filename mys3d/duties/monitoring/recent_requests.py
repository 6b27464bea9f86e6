"""The last requests to S3 of this node: slow ones, and all while someone watches.

Invariant: a request compares its time with one number, `from_seconds`, and is noted only if it took as long. So a fast
one costs nothing while nobody watches. Both lists are bounded, and a later call gets what is new.
"""

import math
from collections import deque
from typing import Final

import msgspec
import structlog

from mys3d import limits
from mys3d.model.audit import Served
from mys3d.model.redaction import claimed_key, hide_secrets
from mys3d.ports import Clock, Spent

log = structlog.get_logger("mys3d.s3")


class Recent:
    """What is remembered of requests. `from_seconds`: requests that took as long are noted."""

    def __init__(self, clock: Clock, slow_ms: int = 0) -> None:
        """`slow_ms`: how long a slow request takes at least; 0: none is slow."""
        self._clock: Final = clock
        self._slow_seconds: Final = slow_ms / 1000 if slow_ms else math.inf
        self.from_seconds = self._slow_seconds
        self._slow: Final[deque[Served]] = deque(maxlen=limits.recent_slow_max)
        self._watched: Final[deque[Served]] = deque(maxlen=limits.recent_watched_max)
        self._watched_until = -math.inf
        self._number = self._first = 1000 * clock.now()
        self._lines_from, self._lines_count, self._left_out = -math.inf, 0, 0

    def note(self, spent: Spent, seconds: float, received: int, sent: int) -> None:
        """Keep a request that has ended and took `from_seconds` or more, without the time that its client took."""
        event = spent.event
        if event is None:
            return
        caller, own_seconds = event.caller, seconds - spent.client - spent.send
        served = Served(
            0,
            self._clock.now(),
            event.request,
            event.method,
            event.operation,
            event.bucket[: limits.audit_text_chars_max],
            hide_secrets(event.key[: limits.key_bytes_max]),
            "root" if caller.is_root else caller.actor,
            caller.access_key or claimed_key(event.claimed_key, event.code),
            event.remote,
            hide_secrets(event.agent),
            event.status,
            event.code,
            round(1000 * seconds, 1),
            received,
            sent,
            _parts(spent, seconds),
        )
        self.keep(served, own_seconds)

    def keep(self, served: Served, own_seconds: float) -> None:
        """Number and keep a request, which a gateway may have served."""
        served.number = self._number = self._number + 1
        if own_seconds >= self._slow_seconds:
            self._slow.append(served)
            self._log(served)
        if self._clock.monotonic() < self._watched_until:
            self._watched.append(served)
        elif self.from_seconds != self._slow_seconds:
            self.from_seconds = self._slow_seconds
            self._watched.clear()

    def slow(self, after: int) -> list[Served]:
        """Slow requests with a higher number than `after`, the oldest first."""
        return [served for served in self._slow if served.number > after]

    def watch(self, after: int) -> tuple[list[Served], int]:
        """Requests since `after`, fast ones too. All are noted from now on, until nobody has asked for a while."""
        self._watched_until = self._clock.monotonic() + limits.watch_seconds
        self.from_seconds = -math.inf
        found = [served for served in self._watched if served.number > after]
        missed = found[0].number - after - 1 if found and after >= self._first else 0
        return found, missed

    @property
    def number(self) -> int:
        """Of the newest request that was noted."""
        return self._number

    def _log(self, served: Served) -> None:
        """Write a line, unless there were many lately: these are counted."""
        now = self._clock.monotonic()
        if now >= self._lines_from + limits.slow_lines_seconds:
            self._lines_from, self._lines_count = now, 0
        self._lines_count += 1
        if self._lines_count > limits.slow_lines_max:
            self._left_out += 1
            return
        more = {"left_out": self._left_out} if self._left_out else {}
        self._left_out = 0
        told = {name: value for name, value in msgspec.to_builtins(served).items() if name not in _UNTOLD}
        log.warning("slow request", **told | served.parts | more)


def _parts(spent: Spent, seconds: float) -> dict[str, float]:
    """Milliseconds by what they were spent on; what is less than a tenth is left out."""
    known = {name: getattr(spent, name) for name in _PARTS}
    known["rest"] = seconds - sum(known.values())
    return {f"{name}_ms": round(1000 * each, 1) for name, each in known.items() if each >= 0.00005}


_PARTS: Final = ("turn", "client", "blobs", "registry", "send")
_UNTOLD: Final = frozenset(("number", "at", "agent", "parts"))
