"""Counts the cluster's time on this node, from the committed time and the monotonic clock.

Invariant: the counted time is never later than a committed time plus the time that this node has been running since it
applied that entry. What the machine's clock says counts only once the registry has accepted it.
Source: docs/decisions/0127.
"""

from typing import Final

from mys3d import limits
from mys3d.model.cluster_time import Offset, Reading, is_gap
from mys3d.model.names import Instant, NodeId
from mys3d.ports import Clock
from mys3d.registry import entries, members
from mys3d.registry.transaction import Reader


class Timekeeper:
    """`observe` has to see the rows at the start, and whenever entries were applied."""

    def __init__(self, node: NodeId, clock: Clock) -> None:
        self._node: Final = node
        self._clock: Final = clock
        self._began: Final = clock.now(), 1000 * clock.monotonic()
        self._origin_ms: float | None = None  # the counted time at which the monotonic clock was 0; None: no time yet
        self._committed_offset_ms = 0
        self._confirmations_count = 0
        self._is_known_to_all = False

    def observe(self, rows: Reader) -> None:
        row = entries.clock(rows)
        if not row.time:
            return
        origin_ms = row.reading.counted - 1000 * self._clock.monotonic()
        # An entry is applied some time after it was proposed. Taking the last one would lose that time again and again.
        if self._origin_ms is not None and row.confirmations_count == self._confirmations_count:
            origin_ms = max(origin_ms, self._origin_ms)
        self._origin_ms = origin_ms
        self._committed_offset_ms, self._confirmations_count = row.offset_ms, row.confirmations_count

    def read(self) -> Reading:
        wall, counted = self._clock.now(), self._counted()
        return Reading(wall, counted if counted is not None and is_gap(wall - counted) else wall)

    def expected(self) -> tuple[int, ...]:
        """The times that a clock may show without a jump: the counted time, and that plus the committed offset."""
        counted = self._counted()
        return () if counted is None else (counted, counted + self._committed_offset_ms)

    def for_proposal(self, rows: Reader) -> tuple[Instant, Offset | None]:
        """The time of a proposal, and its offset unless some member would ignore that.

        This node's own row does not count: the entry that raises its level must not move the clock unchecked.
        """
        reading = self.read()
        if not self._is_known_to_all:
            earlier = members.ids_below(rows, members.COUNTED_TIME)
            if earlier - {self._node} or not members.members(rows):
                return reading.wall, None
            self._is_known_to_all = not earlier
        return reading.wall, Offset(reading.offset_ms, self._confirmations_count, self._early_since(reading))

    def hides_jump(self, rows: Reader) -> bool:
        """True if the clock is ahead, and a proposal would not say so. The registry would then believe the clock."""
        return not self._is_known_to_all and self.read().offset_ms > 0 and self.for_proposal(rows)[1] is None

    def _early_since(self, reading: Reading) -> int:
        """A machine without a clock battery begins with an old date, or with that of its shutdown, until it is set."""
        if reading.offset_ms <= 0:
            return reading.counted if reading.offset_ms else 0
        wall, monotonic_ms = self._began
        running_ms = int(1000 * self._clock.monotonic() - monotonic_ms)
        was_set_forward = reading.wall - (wall + running_ms) > limits.clock_gap_ms_max
        if not was_set_forward or running_ms > limits.clock_set_after_ms_max:
            return 0
        start = reading.counted - running_ms
        return start if is_gap(wall - start) else min(wall, start)

    def _counted(self) -> Instant | None:
        return None if self._origin_ms is None else Instant(int(self._origin_ms + 1000 * self._clock.monotonic()))
