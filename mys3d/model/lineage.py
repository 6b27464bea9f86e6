"""The runs that led to a node's state, by which an older or diverged copy of the node is recognised.

Each start of a node is a run with a random id, and the run counts steps while the node changes. Two copies of a node
share the runs up to the moment of the copy, and no later one.
Invariant: one state continues another only if it has that state's run. Numbers alone never decide this.
Source: the timelines of PostgreSQL, and the generation identifiers of DRBD.
"""

from typing import Self

import msgspec
from msgspec.structs import replace

from mys3d import limits


class Mark(msgspec.Struct, frozen=True, array_like=True, order=True):
    """One moment in a lineage. Only marks of one lineage can be compared by their order."""

    epoch: int
    number: int  # of the run, from 1
    run: str
    step: int


class Lineage(msgspec.Struct, frozen=True):
    """The default is that of a node that has only run releases up to 0.12."""

    origin: str = ""  # the id of the first run
    epoch: int = 0  # when an operator last accepted a loss of data, in milliseconds since 1970; it only rises
    runs_count: int = 0
    runs: tuple[tuple[str, int], ...] = ()  # the newest ones, each with its last step
    confirmed: int = 0  # the number of the last run that caught up with its cluster
    is_fork: bool = False  # it began when a copy was started beside its original

    @property
    def mark(self) -> Mark:
        run, step = self.runs[-1] if self.runs else ("", 0)
        return Mark(self.epoch, self.runs_count, run, step)

    @property
    def is_new_fork(self) -> bool:
        return self.is_fork and not self.confirmed

    def contains(self, mark: Mark) -> bool:
        """True if this lineage has passed through `mark`, or stands there."""
        return any(run == mark.run and step >= mark.step for run, step in self.runs)

    def continues(self, other: "Lineage") -> bool:
        return self.contains(other.mark) if other.runs else not self.is_fork

    def is_newer_than(self, other: "Lineage") -> bool:
        return self.continues(other) and not other.continues(self)

    def has_diverged_from(self, other: "Lineage") -> bool:
        return not self.continues(other) and not other.continues(self)

    def is_refuted_by(self, seen: Mark) -> bool:
        """True if a peer that last saw this node at `seen` proves that this is an older or diverged copy of it.

        A peer that was away for long may remember a run that is no longer listed. That proves nothing if the rest of
        the cluster has accepted a later run.
        """
        is_forgotten = seen.number <= self.runs_count - limits.lineage_runs_sent and seen.number < self.confirmed
        return not (self.contains(seen) or seen.epoch < self.epoch or is_forgotten)

    def abridged(self) -> Self:
        """Only the latest runs that took a step, without the starts that failed."""
        return replace(self, runs=tuple(each for each in self.runs if each[1])[-limits.lineage_runs_sent :])

    def with_run(self, run: str, loss_accepted_at: int | None = None) -> Self:
        runs = [*self.runs, (run, 0)]
        if len(runs) > limits.lineage_runs_max:
            # A service that restarts in a loop must not push out the runs that peers and absent disks remember.
            is_looping = not any(step for _, step in runs[len(runs) // 2 :])
            del runs[-limits.lineage_runs_sent if is_looping else 0]
        # By the clock, so that it also exceeds the epochs that an old copy knows nothing of.
        epoch = self.epoch if loss_accepted_at is None else max(self.epoch + 1, loss_accepted_at)
        return replace(self, origin=self.origin or run, epoch=epoch, runs_count=self.runs_count + 1, runs=tuple(runs))

    def with_step(self) -> Self:
        run, step = self.runs[-1]
        return replace(self, runs=(*self.runs[:-1], (run, step + 1)))

    def forked(self) -> Self:
        """Drop all runs, so that no disk of the original passes for an earlier state of the copy."""
        return replace(self, origin="", runs=(), confirmed=0, is_fork=True)
