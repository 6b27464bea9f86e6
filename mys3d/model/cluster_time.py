"""The one answer to whether the time can be trusted.

A boot three years ahead looks like three years switched off. So beside the machine's clock the cluster has a counted
time: the last committed time, plus the time that nodes have been running since. While the two are close, the clock
is believed. After a jump or a long gap they differ until the time is confirmed.

Invariant: expiry uses the earlier of the two times, and new dates use the later one, so nothing expires early.
Source: docs/decisions/0127.
"""

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from mys3d import limits
from mys3d.model.names import Instant


class Reading(msgspec.Struct, frozen=True, gc=False):
    """The time at one moment."""

    wall: Instant  # by the machine's clock
    counted: Instant

    @property
    def trusted(self) -> Instant:
        """Locks end and data expires by this time."""
        return min(self.wall, self.counted)

    @property
    def date(self) -> Instant:
        """New things get this date, and schedules run by it."""
        return max(self.wall, self.counted)

    @property
    def offset_ms(self) -> int:
        """How far the clock is ahead of the counted time; negative: behind. 0: it is believed."""
        return self.wall - self.counted if is_gap(self.wall - self.counted) else 0


class Offset(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """How the time of a proposal relates to the counted time, from level 5 on."""

    ms: int  # as `Reading.offset_ms`
    confirmations_count: int  # that the proposer knew: a later confirmation has replaced the time that it counted from
    early_since: int = 0  # dates from this one on may lack the time that the machines were off; 0: none


class Correction(NamedTuple):
    """What was dated from `first` to `last` happened up to `step_ms` later: the clock was set forward afterwards."""

    first: int
    last: int
    step_ms: int


def time_for(date: int, trusted: Instant, corrections: Sequence[Correction]) -> Instant:
    """The time to compare with the expiry of something that has this date. It is earlier if the date was too early."""
    if not corrections:
        return trusted
    return Instant(trusted - max((each.step_ms for each in corrections if each.first <= date <= each.last), default=0))


def is_gap(difference_ms: float) -> bool:
    """True when two times differ by so much that the clock has jumped, or the cluster was stopped."""
    return abs(difference_ms) > limits.clock_gap_ms_max
