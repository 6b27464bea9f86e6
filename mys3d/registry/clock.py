"""The registry's clock: how each entry moves it, and how an operator or a synchronised kernel confirms it.

Invariant: the counted time rises only by what a proposer has counted, or by a confirmation. Dates follow the clock, but
are never before the counted time. No change of the clock shortens a lock or revives a join token.
Source: docs/decisions/0127.
"""

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.cluster_time import Correction, Offset, Reading, is_gap
from mys3d.model.names import Instant
from mys3d.registry import cluster, entries, faults, members, snapshot_locks
from mys3d.registry.entries import NowRow
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Transaction


def advance(tx: Transaction, time: Instant, offset: Offset | None) -> tuple[NowRow, Reading | None]:
    """Move the clock for a proposal. The reading is None for a proposal below level 5, whose time is believed."""
    before = entries.clock(tx)
    if offset is None and not before.counted and not before.offset_ms:
        if time <= before.time:
            return before, None
        return _put(tx, before, replace(before, time=time)), None
    if offset is None or offset.confirmations_count != before.confirmations_count:  # its node had not caught up
        return before, Reading(min(time, before.time), before.counted or before.time)
    counted = before.counted or before.time
    reading = Reading(time, Instant(max(counted, time - offset.ms)))
    date = reading.date
    if date < before.time and not is_gap(date - before.time):  # a late proposal does not turn dates back
        date = before.time
    early = before.early if reading.offset_ms else None
    if offset.early_since and reading.offset_ms:
        first, last = early or (reading.counted, reading.counted)
        if reading.offset_ms - before.offset_ms > limits.clock_gap_ms_max:  # dates may have been ahead, and still early
            last = max(last, before.time)
        early = min(offset.early_since, first), max(last, reading.counted)
    # Drop a correction when the counted time reaches its range. It was recorded while the clock was ahead, and would
    # otherwise delay the expiry of objects that are written from now on.
    kept = tuple(each for each in before.corrections if not counted < each.first <= reading.counted)
    return _move(tx, before, replace(before, early=early, corrections=kept), reading, date), reading


def refusal_of_default_locks(at: Moment) -> Rejected | None:
    """CLOCK_WRONG if the retention would last much too long, should the clock be right and the counted time wrong."""
    if at.now - at.trusted > limits.clock_late_lock_ms_max and at.reading is not None and at.reading.offset_ms < 0:
        return Rejected(Reason.CLOCK_WRONG, "the clock is behind the counted time: correct or confirm the clock")
    return None


class ConfirmTime(msgspec.Struct, frozen=True, array_like=True, tag="confirm-time"):
    """Believe the proposer's clock, whether it is ahead of the counted time or behind it.

    Refused: PRECONDITION_FAILED (the time was confirmed meanwhile, or the clock has jumped again).
    """

    time: Instant  # what the clock showed when it was found to be right
    confirmations_count: int

    def fault(self) -> str:
        return faults.number(self.time) or faults.number(self.confirmations_count)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        before = entries.clock(tx)
        is_current = self.confirmations_count == before.confirmations_count
        if at.reading is None or not is_current or abs(at.reading.wall - self.time) > limits.clock_error_max_ms:
            return Rejected(Reason.PRECONDITION_FAILED, "the time has changed since it was read")
        wall = at.reading.wall
        if before.offset_ms:
            count, corrections = before.confirmations_count + 1, _corrected(before, wall)
            after = replace(before, confirmations_count=count, early=None, corrections=corrections)
            _move(tx, before, after, Reading(wall, wall), wall)
        return Applied(at.index)


def _corrected(row: NowRow, wall: Instant) -> tuple[Correction, ...]:
    """The corrections once `wall` is known to be right. None of them moves a past date beyond it.

    Those in its future stay while there is room, in case the clock was confirmed by mistake.
    """
    every = [each for each in row.corrections if each.first <= wall]
    if row.early:
        every.append(Correction(row.early[0], min(row.early[1], wall), wall - row.reading.counted))
    every = [each._replace(step_ms=min(each.step_ms, wall - each.first)) for each in every]
    every = sorted(each for each in every if each.step_ms > 0)
    if len(every) > limits.clock_corrections_max:
        position = min(range(len(every) - 1), key=lambda each: _delay_of_merging(*every[each : each + 2]))
        every[position : position + 2] = [_merged(*every[position : position + 2])]
    return (*every, *(each for each in row.corrections if each.first > wall))[: limits.clock_corrections_max]


def _merged(one: Correction, other: Correction) -> Correction:
    return Correction(one.first, max(one.last, other.last), max(one.step_ms, other.step_ms))


def _delay_of_merging(one: Correction, other: Correction) -> int:
    """The cost of merging two corrections: the span of dates that would expire late, multiplied by the delay."""
    whole, first, second = ((each.last - each.first) * each.step_ms for each in (_merged(one, other), one, other))
    return whole - first - second


def _move(tx: Transaction, before: NowRow, after: NowRow, reading: Reading, date: Instant) -> NowRow:
    """Store `after` with these times."""
    highest = max(before.latest, before.time)
    counted = Instant(0 if reading.counted == date else reading.counted)
    latest = Instant(highest if highest > date else 0)
    after = replace(after, time=date, counted=counted, offset_ms=reading.offset_ms, latest=latest)
    if date < before.time:
        _limit_future_deadlines(tx, date)
    if before.has_pending_locks and (not after.offset_ms or is_gap(after.offset_ms - before.offset_ms)):
        has_more = snapshot_locks.carry_over(tx, before.reading.trusted, reading)
        after = replace(after, has_pending_locks=has_more)
    return _put(tx, before, after)


def _put(tx: Transaction, before: NowRow, after: NowRow) -> NowRow:
    if after != before:
        entries.put_clock(tx, after)
    return after


def _limit_future_deadlines(tx: Transaction, date: Instant) -> None:
    """After the time has gone back, drop the join tokens and shorten a backup's hold. Both could last for years."""
    for token in members.tokens(tx):
        members.drop_token(tx, token.secret_digest)
    if cluster.held_until(tx) > date + limits.gc_hold_ms_max:
        cluster.put_hold(tx, Instant(date + limits.gc_hold_ms_max))
