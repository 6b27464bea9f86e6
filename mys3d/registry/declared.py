"""The state of a cluster that a declared file manages, and the commands by which a file changes it.

Invariant: the revision never falls. A change takes effect only under the revision for which it was planned and while
its items are as they were read, and its record is written by the same entry. So an apply that is late or dies undoes
nothing and leaves nothing unrecorded.
Source: docs/decisions/0151.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.names import Instant
from mys3d.registry import faults, keys
from mys3d.registry.accounts import PutAccountDocument
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.compression import SetCompression
from mys3d.registry.declared_records import Record, decode_record, record
from mys3d.registry.import_marks import Item
from mys3d.registry.import_steps import ItemChange, fingerprint_of
from mys3d.registry.keyring import ReplaceSecrets
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.snapshot_schedules import SetProtectedSchedule, SetSnapshotSchedule
from mys3d.registry.targets import PutTarget
from mys3d.registry.transaction import Reader, Transaction
from mys3d.registry.trash import SetTrash

Change = (
    ItemChange
    | PutAccountDocument
    | PutTarget
    | ReplaceSecrets
    | SetCompression
    | SetProtectedSchedule
    | SetSnapshotSchedule
    | SetTrash
)
_MALFORMED: Final = "a malformed change of a declared file"
_CHANGED: Final = "it was changed at the same time: try again"


class Managed(msgspec.Struct, frozen=True, array_like=True):
    """The row of the file that manages the cluster."""

    format: int
    revision: int = 0  # the highest that was begun; 0: no file manages the cluster
    finished: int = 0  # the highest that was completed
    digest: bytes = b""  # keyed, of the content of `revision`
    begun_at: Instant = Instant(0)


_managed: Final = decoder(Managed).decode


def managed(reader: Reader) -> Managed:
    row = reader.get(keys.MANAGED)
    return Managed(FORMAT) if row is None else _managed(row)


class BeginRevision(msgspec.Struct, frozen=True, array_like=True, tag="declared-begin"):
    """Let only this revision change things from now on. Refused: RIGHTS_CHANGED (it, or a higher one, was begun)."""

    revision: int
    digest: bytes

    def fault(self) -> str:
        return faults.number(self.revision) or ("" if len(self.digest) <= limits.sealed_key_bytes_max else _MALFORMED)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        before = managed(tx)
        if self.revision <= before.revision:
            return Rejected(Reason.RIGHTS_CHANGED, _CHANGED)
        tx.put(keys.MANAGED, encode(Managed(FORMAT, self.revision, before.finished, self.digest, at.now)))
        return Applied(at.index)


class ApplyDeclared(msgspec.Struct, frozen=True, array_like=True, tag="declared"):
    """Apply all changes or none. Refused: RIGHTS_CHANGED (something is not as expected), and as the changes are."""

    revision: int  # here and below: as `Managed` is expected to be
    finished: int
    changes: tuple[Change, ...] = ()
    expected: tuple[tuple[Item, bytes], ...] = ()  # with their fingerprints
    before: Record | None = None  # None: the subject has none
    after: Record | None = None
    finishes: bool = False

    def fault(self) -> str:
        if max(len(self.changes), len(self.expected)) > limits.import_step_changes_max:
            return _MALFORMED
        if self.before and self.after and self.before.subject != self.after.subject:
            return _MALFORMED
        if (self.finishes or self.after) and not self.revision:
            return _MALFORMED
        if self.after and (self.after.format != FORMAT or self.after.revision > self.revision):
            return _MALFORMED
        found = (*(faults.number(item.bucket) for item, _ in self.expected), *(each.fault() for each in self.changes))
        return faults.number(self.revision) or faults.number(self.finished) or next(filter(None, found), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        state, noted = managed(tx), self.before or self.after
        if (
            (state.revision, state.finished) != (self.revision, self.finished)
            or (noted is not None and record(tx, noted.subject) != self.before)
            or any(fingerprint_of(tx, item) != fingerprint for item, fingerprint in self.expected)
        ):
            return Rejected(Reason.RIGHTS_CHANGED, _CHANGED)
        for change in self.changes:
            if isinstance(outcome := change.apply(tx, at), Rejected):
                return outcome
        if self.after is not None:
            tx.put(self.after.subject.row, encode(self.after))
        elif self.before is not None:
            tx.delete(self.before.subject.row)
        if self.finishes:
            tx.put(keys.MANAGED, encode(msgspec.structs.replace(state, finished=state.revision)))
        return Applied(at.index)


def check_declared(reader: Reader) -> Iterator[str]:
    """Records lie under their subjects, and are of no revision that is still to come."""
    state = managed(reader)
    if state.finished > state.revision:
        yield f"revision {state.finished} of the declared file is finished and was not begun"
    for key, row in reader.scan(*keys.stretch(keys.DECLARED)):
        found = decode_record(row)
        if found.subject.row != key or found.revision > state.revision:
            yield f"the record of {found.subject} lies under another key, or is of a later revision"
