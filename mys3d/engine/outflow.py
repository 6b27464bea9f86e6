"""How fast the blobs of uploads become durable.        Floor: engine. Called by: budget, intake.

Law: a body is read about as fast as its blobs are pushed. Reading it at once would leave its client without any
progress until the link has caught up, and clients give up after a minute of that. Links count as slow until a push has
shown that they are not. Decision 50.
"""

import math

import trio

from mys3d import limits


class Outflow:
    """The pushes of one process. `with outflow:` encloses one."""

    def __init__(self) -> None:
        self.pushed_bytes = 0  # of all pushes that were measured
        self._running_count = 0
        self._failed_at = -math.inf  # of trio's clock
        self._measured_at = -math.inf
        self._bytes_per_second = 0.0

    def __enter__(self) -> None:
        self._running_count += 1

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._running_count -= 1
        if kind is not None and issubclass(kind, Exception):  # a cancellation says nothing about the links
            self._failed_at = trio.current_time()

    def is_moving(self, since: float) -> bool:
        """True while pushes run, and none has failed since then. Each fails by itself when it makes no progress."""
        return self._running_count > 0 and self._failed_at < since

    def measure(self, size: int, seconds: float, others_bytes: int = 0, ahead_bytes: int = 0) -> None:
        """Note how long a push took, with its wait behind others, and how much of these was pushed meanwhile.

        `ahead_bytes` of the blob were sent before the push. A shorter push than usual is then enough to measure: the
        rest of a blob is seldom longer than a quarter of it.
        """
        size -= ahead_bytes
        self.pushed_bytes += size
        size_min = max(limits.paced_bytes_min - ahead_bytes, limits.paced_bytes_min // 4)
        if size + others_bytes >= max(seconds * limits.paced_bytes_per_second_max, size_min):
            self._measured_at, self._bytes_per_second = trio.current_time(), math.inf
        elif size >= size_min:
            self._measured_at, self._bytes_per_second = trio.current_time(), size / seconds

    def bytes_per_second(self) -> float:
        """How fast one body may be read while a blob of it is being pushed. inf: as fast as it comes."""
        if trio.current_time() - self._measured_at > limits.speed_lifetime_seconds:
            return limits.paced_bytes_per_second_min
        return max(self._bytes_per_second, limits.paced_bytes_per_second_min)
