"""The time and the randomness of a node."""

from typing import Protocol

from mys3d.model.names import Instant


class Clock(Protocol):
    def now(self) -> Instant:
        """Wall clock in milliseconds since 1970. Nothing may expire by it: see `Registry.time`."""
        ...

    def monotonic(self) -> float:
        """Seconds that never run backwards."""
        ...

    async def is_synchronized(self) -> bool:
        """True when the kernel reports that a time source keeps the wall clock right."""
        ...


class Entropy(Protocol):
    def token(self, size: int) -> bytes:
        """`size` random bytes, unpredictable in the product, seeded in simulation."""
        ...
