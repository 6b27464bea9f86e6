"""The clock and the randomness of a real machine.        Floor: composition root. Called by: life.

Law: these two are the only sources of time and randomness in a running node.
"""

import os
import time

from mys3d.model.names import Instant
from mys3d.node import time_sync


class MachineClock:
    """Implements ports.Clock."""

    def now(self) -> Instant:
        return Instant(time.time_ns() // 1_000_000)

    monotonic = staticmethod(time.monotonic)  # a method around it would cost more than the clock itself

    async def is_synchronized(self) -> bool:
        return await time_sync.is_synchronized(self.now())


class MachineEntropy:
    """Implements ports.Entropy."""

    def token(self, size: int) -> bytes:
        return os.urandom(size)
