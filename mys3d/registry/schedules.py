"""Backup schedules and their runs, by name.        Floor: registry (pure). Called by: duties, admin, node.

Law: a schedule has at most one run. Of two nodes that start one from the same rows, one is refused, and only the run
that is recorded can be renewed or finished. The secret key of a destination is here only sealed, as that of a target.
"""

from collections.abc import Iterator
from functools import lru_cache, partial
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.schedules import (
    MANUAL,
    Attempt,
    Result,
    Run,
    Runs,
    Schedule,
    Task,
    after_backup,
    after_verification,
)
from mys3d.registry import faults, keyring, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

decode_schedule: Final = lru_cache(maxsize=limits.schedules_max)(decoder(Schedule).decode)
_decode_runs: Final = decoder(Runs).decode
_TIME_STOP: Final = 2**53  # so that sums of times and intervals still fit a row
_RECORD_BYTES_MAX: Final = 8 * limits.KIB


def schedule(reader: Reader, name: str) -> Schedule | None:
    row = reader.get(keys.schedule(name))
    return None if row is None else decode_schedule(row)


def schedules(reader: Reader) -> list[Schedule]:
    """All of them, by name: at most `limits.schedules_max`."""
    return [decode_schedule(row) for _, row in reader.scan(*keys.stretch(keys.SCHEDULES))]


def runs(reader: Reader, name: str) -> Runs:
    row = reader.get(keys.backup_runs(name))
    return Runs(FORMAT) if row is None else _decode_runs(row)


def _put_runs(tx: Transaction, name: str, record: Runs) -> None:
    tx.put(keys.backup_runs(name), encode(record))


def pause_inherited(tx: Transaction, at: Moment) -> None:
    """Pause the schedules that a new history has from its original, which may still use their destinations."""
    for each in schedules(tx):
        if not each.is_paused:
            tx.put(keys.schedule(each.name), encode(replace(each, is_paused=True, is_restored=True, revision=at.index)))
        if (state := runs(tx, each.name)).requested:
            _put_runs(tx, each.name, replace(state, requested=()))


def _times(*times: int) -> str:
    return "" if all(0 <= each < _TIME_STOP for each in times) else "a time out of range"


def _size(record: msgspec.Struct, bytes_max: int = _RECORD_BYTES_MAX) -> str:
    return "" if len(encode(record)) <= bytes_max else f"more than {bytes_max} bytes"


def _superseded(name: str) -> Rejected:
    return Rejected(Reason.PRECONDITION_FAILED, f"the schedule {name} or its run has changed")


class PutSchedule(msgspec.Struct, frozen=True, array_like=True, tag="schedule"):
    """Set or replace a schedule. Its history stays if the destination does. Refused: KEYS_ROTATED, TOO_MANY, NAME_TAKEN
    (another schedule writes the same kind of backup to this destination, and they would remove each other's)."""

    schedule: Schedule
    generation: int  # of the cluster key that seals its secret

    def fault(self) -> str:
        new = self.schedule
        if new.format != FORMAT:
            return f"a schedule of format {new.format}"
        if not 0 <= new.verify_every_seconds <= limits.schedule_every_seconds_max:
            return "the interval of verifications is at most 366 days"
        if not limits.schedule_every_seconds_min <= new.every_seconds <= limits.schedule_every_seconds_max:
            return f"an interval of {new.every_seconds} seconds"
        wrong = f"a schedule called {MANUAL}" if new.name == MANUAL else faults.names(new.name)
        return wrong or _times(new.first_at) or faults.number(new.keep) or _size(new, limits.schedule_bytes_max)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.generation != keyring.key_generation(tx):
            return keyring.stale(tx)
        new, former = self.schedule, schedule(tx, self.schedule.name)
        others = [each for each in schedules(tx) if each.name != new.name]
        if len(others) >= limits.schedules_max:
            return Rejected(Reason.TOO_MANY, f"a cluster has at most {limits.schedules_max} backup schedules")
        if twin := next((each for each in others if _backups_of(each) == _backups_of(new)), None):
            return Rejected(Reason.NAME_TAKEN, f"the schedule {twin.name} writes such backups to this destination")
        state = runs(tx, new.name)
        if former is None or _backups_of(former) != _backups_of(new):
            state, former = Runs(FORMAT, state.run_id, state.running), None
        due_at = min(new.first_at, at.now) if state.failures_count else new.first_at
        verified_at = new.first_at if state.verification is None else state.verification.ended_at
        verify_at = verified_at + 1000 * new.verify_every_seconds
        if former is not None and not former.is_paused:  # setting it again, as a script may, puts off nothing
            due_at = min(due_at, state.due_at) if state.due_at <= at.now else due_at
            verify_at = state.verify_at if former.verify_every_seconds == new.verify_every_seconds else verify_at
        tx.put(keys.schedule(new.name), encode(replace(new, revision=at.index)))
        _put_runs(tx, new.name, replace(state, due_at=due_at, retry_at=0, verify_at=verify_at))
        return Applied(at.index)


def _backups_of(each: Schedule) -> tuple[str, str, bool]:
    return each.destination, each.node or each.bucket_url, each.is_metadata


class RemoveSchedule(msgspec.Struct, frozen=True, array_like=True, tag="rm-schedule"):
    """Forget a schedule and its history. Refused: NO_SUCH_SCHEDULE."""

    name: str

    def fault(self) -> str:
        return faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if schedule(tx, self.name) is None:
            return Rejected(Reason.NO_SUCH_SCHEDULE, self.name)
        tx.delete(keys.schedule(self.name))
        tx.delete(keys.backup_runs(self.name))
        return Applied(at.index)


class PauseSchedule(msgspec.Struct, frozen=True, array_like=True, tag="pause-schedule"):
    """Pause or resume a schedule. A backup that was missed meanwhile is due now. Refused: NO_SUCH_SCHEDULE."""

    name: str
    is_paused: bool

    def fault(self) -> str:
        return faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        former, state = schedule(tx, self.name), runs(tx, self.name)
        if former is None:
            return Rejected(Reason.NO_SUCH_SCHEDULE, self.name)
        if self.is_paused or former.is_paused:
            changed = replace(former, is_paused=self.is_paused, is_restored=False, revision=at.index)
            tx.put(keys.schedule(self.name), encode(changed))
            _put_runs(tx, self.name, replace(state, requested=(), due_at=max(state.due_at, at.now), retry_at=0))
        return Applied(at.index)


class ResealSchedule(msgspec.Struct, frozen=True, array_like=True, tag="reseal-schedule"):
    """Seal the secret of a schedule again, unless it was changed meanwhile. Refused: KEYS_ROTATED."""

    generation: int
    name: str
    former: bytes
    sealed: bytes

    def fault(self) -> str:
        return faults.names(self.name) or ("" if len(self.sealed) == len(self.former) else "another secret")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.generation != keyring.key_generation(tx):
            return keyring.stale(tx)
        former = schedule(tx, self.name)
        if former is not None and former.sealed_secret == self.former:
            tx.put(keys.schedule(self.name), encode(replace(former, sealed_secret=self.sealed)))
        return Applied(at.index)


class RequestRun(msgspec.Struct, frozen=True, array_like=True, tag="request-run"):
    """Have a schedule run now, or after its present run. Refused: NO_SUCH_SCHEDULE."""

    name: str
    task: Task

    def fault(self) -> str:
        return faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if schedule(tx, self.name) is None:
            return Rejected(Reason.NO_SUCH_SCHEDULE, self.name)
        state = runs(tx, self.name)
        _put_runs(tx, self.name, replace(state, requested=tuple(dict.fromkeys((*state.requested, self.task)))))
        return Applied(at.index)


class StartRun(msgspec.Struct, frozen=True, array_like=True, tag="start-run"):
    """Take the lease of a schedule. The log index is the id of the run. Refused: PRECONDITION_FAILED."""

    name: str
    previous_id: int  # of the latest run that the proposer knew
    run: Run

    def fault(self) -> str:
        return faults.names(self.name) or _times(self.run.started_at, self.run.renewed_at) or _size(self.run)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        present, state = schedule(tx, self.name), runs(tx, self.name)
        if present is None or present.revision != self.run.revision:
            return _superseded(self.name)
        if state.running is not None or state.run_id != self.previous_id:
            return _superseded(self.name)
        requested = tuple(each for each in state.requested if each is not self.run.task)
        _put_runs(tx, self.name, replace(state, run_id=at.index, running=self.run, requested=requested))
        return Applied(at.index)


class RenewRun(msgspec.Struct, frozen=True, array_like=True, tag="renew-run"):
    """Renew the lease of a run, and record its progress. Refused: PRECONDITION_FAILED (it has lost the lease)."""

    name: str
    run_id: int
    renewed_at: int
    progress: str

    def fault(self) -> str:
        return faults.names(self.name) or _times(self.renewed_at) or _size(self)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        state = runs(tx, self.name)
        if state.running is None or state.run_id != self.run_id:
            return _superseded(self.name)
        running = replace(state.running, renewed_at=self.renewed_at, progress=self.progress)
        _put_runs(tx, self.name, replace(state, running=running))
        return Applied(at.index)


class FinishRun(msgspec.Struct, frozen=True, array_like=True, tag="finish-run"):
    """Release the lease of a run, and record its result unless the schedule was changed meanwhile.

    Refused: PRECONDITION_FAILED.
    """

    name: str
    run_id: int
    attempt: Attempt
    renewed_at: int | None = None  # from another node: the last renewal that it saw; a later one proves it wrong
    next_at: int = 0  # of a schedule with a time zone: its next time after the attempt

    def fault(self) -> str:
        return (
            faults.names(self.name)
            or _times(self.attempt.started_at, self.attempt.ended_at, self.next_at)
            or _size(self)
        )

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        present, state = schedule(tx, self.name), runs(tx, self.name)
        run = state.running
        if present is None or run is None or state.run_id != self.run_id:
            return _superseded(self.name)
        if self.renewed_at not in (None, run.renewed_at):
            return _superseded(self.name)
        state = replace(state, running=None)
        if run.revision == present.revision:
            after = partial(after_backup, next_at=self.next_at) if run.task is Task.BACKUP else after_verification
            state = after(present, replace(state, last_node=run.node), self.attempt)
        _put_runs(tx, self.name, state)
        return Applied(at.index)


class RecordBackup(msgspec.Struct, frozen=True, array_like=True, tag="record-backup"):
    """Record a backup that was made by hand."""

    destination: str
    attempt: Attempt
    is_metadata: bool = False

    def fault(self) -> str:
        return _times(self.attempt.started_at, self.attempt.ended_at) or _size(self)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        former = runs(tx, MANUAL)
        is_alike = (former.destination, former.is_metadata) == (self.destination, self.is_metadata)
        success = former.last_success if is_alike else None
        success = self.attempt if self.attempt.report.result is Result.SUCCEEDED else success
        state = Runs(FORMAT, last=self.attempt, last_success=success)
        _put_runs(tx, MANUAL, replace(state, destination=self.destination, is_metadata=self.is_metadata))
        return Applied(at.index)


def check_schedules(reader: Reader) -> Iterator[str]:
    """A schedule lies under its name, and runs belong to a schedule."""
    names = [MANUAL]
    for key, row in reader.scan(*keys.stretch(keys.SCHEDULES)):
        names.append(decode_schedule(row).name)
        if keys.schedule(names[-1]) != key:
            yield f"backup schedule {names[-1]} lies under another key"
    for key, row in reader.scan(*keys.stretch(keys.BACKUP_RUNS)):
        _decode_runs(row)
        if key not in map(keys.backup_runs, names):
            yield f"row {key.hex()}: the runs of a backup schedule that does not exist"
