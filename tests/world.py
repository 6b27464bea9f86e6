"""The clock and the randomness of tests, as `mys3d/node/world.py` has those of a machine."""

from dataclasses import dataclass
from random import Random

import trio

from mys3d.model.names import Instant

DATE = 1_700_000_000_000  # where fake clocks start, milliseconds since 1970


@dataclass(slots=True)
class FakeClock:
    """ports.Clock: it follows trio's clock from `date` on, or stands there."""

    date: int = DATE
    stands: bool = False
    has_time_source: bool = False

    def now(self) -> Instant:
        return Instant(self.date if self.stands else self.date + int(trio.current_time() * 1000))

    def monotonic(self) -> float:
        return trio.current_time()

    async def is_synchronized(self) -> bool:
        await trio.lowlevel.checkpoint()
        return self.has_time_source


class FakeEntropy:
    """ports.Entropy: the same bytes for the same seed."""

    def __init__(self, seed: int | str | Random = 0) -> None:
        self._random = seed if isinstance(seed, Random) else Random(seed)

    def token(self, size: int) -> bytes:
        return self._random.randbytes(size)
