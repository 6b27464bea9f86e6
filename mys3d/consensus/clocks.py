"""The time on which the voters agree.

Invariant: a leader appends a proposal only if a majority of the voters vouches for its time. If no majority agrees, the
voter whose clock matches the counted time is believed, and if none matches, nothing is appended. The clocks of the
voters arrive with their replies, and are carried forward by the leader's monotonic clock.
"""

import math
from collections.abc import Callable, Collection, Sequence
from typing import Final

import msgspec
from pysyncobj.node import Node

from mys3d import limits
from mys3d.consensus import membership
from mys3d.consensus.anatomy import by_id
from mys3d.model.cluster_time import is_gap
from mys3d.ports import Clock


class _Stamp(msgspec.Struct, array_like=True, gc=False):
    """The beginning of a `registry.commands.Proposal`."""

    format: int
    operation: bytes
    expires_at: int
    time: int


_stamp: Final = msgspec.msgpack.Decoder(_Stamp)


def time_of(command: bytes) -> int | None:
    """The time in a command with its type byte. None: it is not a proposal, and cannot move the registry's clock."""
    if command[0] != membership.REGULAR:
        return None
    try:
        return _stamp.decode(memoryview(command)[1:]).time
    except (ValueError, RecursionError):
        return None


class Clocks:
    """The wall clocks of other nodes, as last heard."""

    def __init__(self, clock: Clock) -> None:
        self._clock: Final = clock
        self._offsets_ms: Final[dict[Node, float | None]] = {}  # from our monotonic clock; None: it sends no time
        self.expected: Callable[[], Sequence[int]] = tuple  # as `Timekeeper.expected`

    def note(self, node: Node, now: int) -> None:
        """`now` 0: the node runs an earlier release, and counts as agreeing with this one."""
        self._offsets_ms[node] = now - 1000 * self._clock.monotonic() if now else None

    def forget(self, node: Node) -> None:
        self._offsets_ms.pop(node, None)

    def latest(self, others: Collection[Node]) -> float | None:
        """The latest time that a proposal may have. None: too few voters were heard, or this node's clock is wrong."""
        agreed = self._agreed(others)
        return (
            agreed + limits.clock_error_max_ms if agreed is not None and _is_near(self._clock.now(), agreed) else None
        )

    def better(self, others: Collection[Node]) -> set[Node]:
        """The voters with the right time, if this node's clock is wrong. Else none."""
        agreed = self._agreed(others)
        if agreed is None or _is_near(self._clock.now(), agreed):
            return set()
        return {node for node in others if node in self._offsets_ms and _is_near(self._time(node), agreed)}

    def ahead(self, others: Collection[Node]) -> list[Node]:
        """The voters whose clocks are ahead of this node's counted time, which they may have counted themselves.

        An idle cluster commits no time, so a node that has just started lacks the running time of the others.
        """
        counted = next(iter(self.expected()), math.inf)
        return sorted((node for node in others if node in self._offsets_ms and self._time(node) > counted), key=by_id)

    def is_doubted(self, others: Collection[Node]) -> bool:
        """True when enough voters were heard, and this node's clock is not believed."""
        return len(self._times(others)) >= _majority(others) and self.latest(others) is None

    def _agreed(self, others: Collection[Node]) -> float | None:
        """The time on which a majority agrees, or else that of the voter whose clock matches the counted time.

        None: too few voters have replied, or no clock matches.
        """
        times, majority = self._times(others), _majority(others)
        if len(times) < majority:
            return None
        reached, expected = times[-majority], self.expected()
        if not expected or sum(_is_near(each, reached) for each in times) >= majority:
            return reached
        for wanted in expected:
            distance, nearest = min((abs(each - wanted), each) for each in times)
            if not is_gap(distance):
                return nearest
        return None

    def _times(self, others: Collection[Node]) -> list[float]:
        return sorted([self._clock.now(), *[self._time(node) for node in others if node in self._offsets_ms]])

    def _time(self, node: Node) -> float:
        offset = self._offsets_ms[node]
        return self._clock.now() if offset is None else offset + 1000 * self._clock.monotonic()


def _majority(others: Collection[Node]) -> int:
    return (len(others) + 1) // 2 + 1


def _is_near(one: float, other: float) -> bool:
    return abs(one - other) <= limits.clock_error_max_ms
