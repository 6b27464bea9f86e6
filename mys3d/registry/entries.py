"""What is remembered of log entries: the last one, the clock, and what became of operations.    Floor: registry (pure).

Law: an operation id is decided once. A proposal expires before its outcome is forgotten, so a late copy is refused as
expired and never applied twice. Each outcome is on one expiry list, and a list is deleted with its outcomes when it is
at least 200,000 entries old. Older software writes a list for each entry; from level 3 on, 32 entries share one.
Source: docs/decisions/0083-fewer-rows-for-each-command.md.
"""

import struct
from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.cluster_time import Correction, Reading
from mys3d.model.names import Instant, LogIndex, OperationId, Term
from mys3d.registry import keys, members
from mys3d.registry.codec import FORMAT, RowDamaged, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

OPERATION_BYTES: Final = 16
GROUP_ENTRIES: Final = 32  # that share an expiry list; part of the stored format
# The open list is the expiry list of the current group. The ids follow this header, so appending decodes nothing.
_HEADER: Final = struct.Struct(">BQ")  # format, index of the first group


class AppliedRow(msgspec.Struct, frozen=True, array_like=True):
    """The last entry whose rows are all here."""

    format: int
    index: LogIndex
    term: Term


class NowRow(msgspec.Struct, frozen=True, array_like=True):
    """The registry's clock as of the last command. `registry/clock` moves it."""

    format: int
    time: Instant  # the date that the command gave to new things
    counted: Instant = Instant(0)  # 0: it equals `time`
    offset_ms: int = 0  # as `Reading.offset_ms`
    latest: Instant = Instant(0)  # the latest date that was ever given; 0: it is `time`
    confirmations_count: int = 0
    has_pending_locks: bool = False  # some snapshot may have a `pending_lock_ms`
    early: tuple[int, int] | None = None  # the first and last date that the next confirmation may prove too early
    corrections: tuple[Correction, ...] = ()

    @property
    def reading(self) -> Reading:
        counted = self.counted or self.time
        return Reading(Instant(counted + self.offset_ms), counted)


class OutcomeRow(msgspec.Struct, frozen=True, array_like=True):
    """What became of an operation. Exactly one of `applied` and `reason` is set."""

    format: int
    applied: Applied | None
    reason: Reason | None = None
    detail: str = ""

    @classmethod
    def of(cls, outcome: Outcome) -> "OutcomeRow":
        if isinstance(outcome, Applied):
            return cls(1, outcome)
        return cls(1, None, outcome.reason, outcome.detail)

    def outcome(self) -> Outcome:
        if self.applied is not None:
            return self.applied
        assert self.reason is not None, "an outcome row has an answer"
        return Rejected(self.reason, self.detail)


class OutcomesAtRow(msgspec.Struct, frozen=True, array_like=True):
    """An expiry list: the operations that were decided at one log index, or in the group of entries before it."""

    format: int
    operations: tuple[OperationId, ...]


_applied: Final = decoder(AppliedRow).decode
_now: Final = decoder(NowRow).decode
_outcome: Final = decoder(OutcomeRow).decode
_outcomes_at: Final = decoder(OutcomesAtRow).decode


def applied(reader: Reader) -> tuple[LogIndex, Term]:
    """The last applied entry; (0, 0) for an empty store."""
    row = reader.get(keys.APPLIED)
    if row is None:
        return LogIndex(0), Term(0)
    found = _applied(row)
    return found.index, found.term


def put_applied(tx: Transaction, index: LogIndex, term: Term) -> None:
    tx.put(keys.APPLIED, encode(AppliedRow(FORMAT, index, term)))


def clock(reader: Reader) -> NowRow:
    row = reader.get(keys.NOW)
    return NowRow(FORMAT, Instant(0)) if row is None else _now(row)


def put_clock(tx: Transaction, row: NowRow) -> None:
    tx.put(keys.NOW, encode(row))


def now(reader: Reader) -> Instant:
    return clock(reader).time


def latest(reader: Reader) -> Instant:
    """No row has a later date."""
    row = clock(reader)
    return max(row.time, row.latest)


def put_now(tx: Transaction, time: Instant) -> None:
    """Move all times of the clock by the same amount, outside of a command."""
    row = clock(tx)
    counted, last = (Instant(each and each + time - row.time) for each in (row.counted, row.latest))
    put_clock(tx, msgspec.structs.replace(row, time=time, counted=counted, latest=last))


def outcome(reader: Reader, operation: OperationId) -> Outcome | None:
    row = reader.get(keys.outcome(operation))
    return None if row is None else _outcome(row).outcome()


def outcomes_at(reader: Reader, index: LogIndex) -> tuple[OperationId, ...]:
    row = reader.get(keys.outcomes_at(index))
    return () if row is None else _outcomes_at(row).operations


def remember(tx: Transaction, index: LogIndex, operation: OperationId, outcome: Outcome) -> None:
    """Store an outcome, and add its operation to an expiry list."""
    tx.put(keys.outcome(operation), encode(OutcomeRow.of(outcome)))
    row = tx.get(keys.OPEN_LIST)
    if row is None:
        tx.put(keys.outcomes_at(index), encode(OutcomesAtRow(FORMAT, (*outcomes_at(tx, index), operation))))
    else:
        tx.put(keys.OPEN_LIST, row + operation)


def expire_outcomes(tx: Transaction, index: LogIndex) -> None:
    """Delete the expiry lists that are due at `index`. The first entry of a group also closes the open list."""
    row = tx.get(keys.OPEN_LIST)
    if row is None:
        _delete_list(tx, index - limits.operation_lifetime_entries)
        if index % GROUP_ENTRIES == 0 and members.lowest_level(tx) >= members.SHARED_EXPIRY:
            tx.put(keys.OPEN_LIST, _HEADER.pack(FORMAT, index))
    elif index % GROUP_ENTRIES == 0:
        first_group, operations = _open_list(row)
        last = index - limits.operation_lifetime_entries
        for old in range(max(1, last - GROUP_ENTRIES + 1), last + 1):
            if old < first_group or old % GROUP_ENTRIES == 0:
                _delete_list(tx, old)
        if operations:
            tx.put(keys.outcomes_at(index), encode(OutcomesAtRow(FORMAT, operations)))
            tx.put(keys.OPEN_LIST, row[: _HEADER.size])


def _open_list(row: bytes) -> tuple[int, tuple[OperationId, ...]]:
    """The index of the first group, and the operations of the current one. Raises RowDamaged."""
    if len(row) % OPERATION_BYTES != _HEADER.size or row[0] != FORMAT:
        raise RowDamaged(f"the open expiry list of {len(row)} bytes does not decode")
    starts = range(_HEADER.size, len(row), OPERATION_BYTES)
    return _HEADER.unpack_from(row)[1], tuple([OperationId(row[start : start + OPERATION_BYTES]) for start in starts])


def _delete_list(tx: Transaction, index: int) -> None:
    if index > 0 and (operations := outcomes_at(tx, LogIndex(index))):
        for operation in operations:
            tx.delete(keys.outcome(operation))
        tx.delete(keys.outcomes_at(LogIndex(index)))


class CancelOperation(msgspec.Struct, frozen=True, array_like=True, tag="cancel"):
    """Give up an operation in doubt: from here on it is remembered as not applied, unless it already was."""

    operation: OperationId

    def fault(self) -> str:
        return "" if len(self.operation) == OPERATION_BYTES else "an operation id has 16 bytes"

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        """Applied either way; the outcome of the other operation is then known for sure."""
        if outcome(tx, self.operation) is None:
            remember(tx, at.index, self.operation, Rejected(Reason.EXPIRED, "cancelled"))
        return Applied(at.index)


def check_outcomes(reader: Reader) -> Iterator[str]:
    """Each outcome has its place in the queue of those to forget, and none is older than its life."""
    index, _ = applied(reader)
    row = reader.get(keys.OPEN_LIST)
    expired_at = index if row is None else index - index % GROUP_ENTRIES
    queued = dict.fromkeys(map(keys.outcome, () if row is None else _open_list(row)[1]))
    for key, _ in reader.scan(*keys.stretch(keys.OUTCOMES_AT)):
        decided = LogIndex(int.from_bytes(key[1:], "big"))
        if not expired_at - limits.operation_lifetime_entries < decided <= index:
            yield f"outcomes of index {decided} are kept at index {index}"
        queued |= {keys.outcome(operation): None for operation in outcomes_at(reader, decided)}
    stored = {key: None for key, _ in reader.scan(*keys.stretch(keys.OUTCOMES))}
    if queued.keys() != stored.keys():
        yield f"{len(stored)} outcomes are stored and {len(queued)} are queued to be forgotten"
