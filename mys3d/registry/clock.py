"""The registry's clock: how each entry moves it, and how an operator or a synchronised kernel confirms it.

Invariant: the counted time rises only by what a proposer has counted, or by a confirmation. Dates follow the clock, but
are never before the counted time. No change of the clock shortens a lock or revives a join token.
Source: docs/decisions/0127.
"""

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.cluster_time import Offset, Reading, is_gap
from mys3d.model.names import Instant
from mys3d.registry import cluster, entries, faults, members, snapshot_locks
from mys3d.registry.codec import FORMAT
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
    reading = Reading(time, Instant(max(before.counted or before.time, time - offset.ms)))
    date = reading.date
    if date < before.time and not is_gap(date - before.time):  # a late proposal does not turn dates back
        date = before.time
    return _move(tx, before, reading, date, before.confirmations_count), reading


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
            _move(tx, before, Reading(wall, wall), wall, before.confirmations_count + 1)
        return Applied(at.index)


def _move(tx: Transaction, before: NowRow, reading: Reading, date: Instant, confirmations_count: int) -> NowRow:
    latest = max(before.latest, before.time)
    after = NowRow(
        FORMAT,
        date,
        Instant(0 if reading.counted == date else reading.counted),
        reading.offset_ms,
        Instant(latest if latest > date else 0),
        confirmations_count,
        before.has_pending_locks,
    )
    if date < before.time:
        _forget_the_future(tx, date)
    if before.has_pending_locks and (not after.offset_ms or is_gap(after.offset_ms - before.offset_ms)):
        has_more = snapshot_locks.carry_over(tx, before.reading.trusted, reading)
        after = replace(after, has_pending_locks=has_more)
    return _put(tx, before, after)


def _put(tx: Transaction, before: NowRow, after: NowRow) -> NowRow:
    if after != before:
        entries.put_clock(tx, after)
    return after


def _forget_the_future(tx: Transaction, date: Instant) -> None:
    """Join tokens would be valid again or for years, and a backup's hold would stop garbage collection for as long."""
    for token in members.tokens(tx):
        members.drop_token(tx, token.secret_digest)
    if cluster.held_until(tx) > date + limits.gc_hold_ms_max:
        cluster.put_hold(tx, Instant(date + limits.gc_hold_ms_max))
