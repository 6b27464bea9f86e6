"""The row of a cluster's timeline.

Invariant: two clusters that have parted never add the same token, because each begins with an election.
"""

from collections.abc import Iterator
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.model.timeline import Recovery, Stage, Timeline
from mys3d.registry import entries, faults, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

LEVEL: Final = 5  # from this level on, a backup is noted in the timeline


class TimelineRow(msgspec.Struct, frozen=True, array_like=True):
    format: int
    timeline: Timeline


_row: Final = decoder(TimelineRow).decode


def timeline(reader: Reader) -> Timeline:
    row = reader.get(keys.TIMELINE)
    return Timeline() if row is None else _row(row).timeline


def note_recovery(tx: Transaction, node: str) -> None:
    """These rows become those of a recovered cluster, whose first member is `node`."""
    (index, term), before = entries.applied(tx), timeline(tx)
    recoveries = (*before.recoveries, Recovery(term, index, node))
    _put(tx, replace(before, recoveries=recoveries[-limits.timeline_recoveries_max :]))


def _put(tx: Transaction, record: Timeline) -> None:
    tx.put(keys.TIMELINE, encode(TimelineRow(FORMAT, record)))


class NoteBackup(msgspec.Struct, frozen=True, array_like=True, tag="note-backup"):
    """A backup is about to freeze the rows. The first one of a term gives that term its token."""

    token: str  # random

    def fault(self) -> str:
        return faults.names(self.token)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        (_, term), before = entries.applied(tx), timeline(tx)
        stages, token = list(before.stages), self.token
        if stages and stages[-1].term == term:
            token = stages.pop().token
        stages.append(Stage(token, term, at.index))
        _put(tx, replace(before, stages=tuple(stages[-limits.timeline_stages_max :])))
        return Applied(at.index)


def check_timeline(reader: Reader) -> Iterator[str]:
    """Stages are in the order of the log."""
    indexes = [each.index for each in timeline(reader).stages]
    if indexes != sorted(set(indexes)):
        yield "the stages of the timeline are out of order"
