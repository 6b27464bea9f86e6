"""The ancestry of a cluster's state, which tells whether one of two states with the same id descends from the other.

A recovery, a clone and a rollback all keep the cluster id, and reuse log indexes and terms. So each term in which a
backup is made gets a random token, and each recovery is recorded. Both are rows, so they are cloned and rolled back
together with the state that they describe.
Invariant: one state descends from another only if it has that state's token. Numbers and dates alone never decide this.
Source: the timelines of PostgreSQL.
"""

from collections.abc import Sequence
from itertools import zip_longest

import msgspec

from mys3d import limits


class Stage(msgspec.Struct, frozen=True, array_like=True):
    """A term in which backups were made."""

    token: str
    term: int
    index: int  # of the entry with which the last of them began


class Recovery(msgspec.Struct, frozen=True, array_like=True):
    """The last entry that a survivor knew."""

    term: int
    index: int
    node: str  # the survivor's new id, which tells two recoveries of one state apart


class Timeline(msgspec.Struct, frozen=True, array_like=True):
    """The latest stages and recoveries, oldest first."""

    stages: tuple[Stage, ...] = ()
    recoveries: tuple[Recovery, ...] = ()

    def has_passed(self, stage: Stage) -> bool:
        return any(each.token == stage.token and each.index >= stage.index for each in self.stages)

    def has_forgotten(self, stage: Stage) -> bool:
        return len(self.stages) >= limits.timeline_stages_max and stage.index < self.stages[0].index


def parting(ours: Sequence[Recovery], theirs: Sequence[Recovery]) -> tuple[int, int] | None:
    """Term and index of the last entry that two histories of one cluster share. None: no recovery has parted them."""
    if ours and ours[0] in theirs:  # one of them may have forgotten its first recoveries
        theirs = theirs[theirs.index(ours[0]) :]
    elif theirs and theirs[0] in ours:
        ours = ours[ours.index(theirs[0]) :]
    for pair in zip_longest(ours, theirs):
        if pair[0] != pair[1]:
            return min((each.term, each.index) for each in pair if each is not None)
    return None
