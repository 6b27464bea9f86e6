"""Work on policies, counted and interruptible.        Floor: policy (pure). Called by: policy, engine.

Parsing and evaluating are generators that yield how much work they have done, in units of about a microsecond. So the
same code runs to its end in one call, or in slices between which the event loop serves others.

Law: work that exceeds its budget raises. It never returns an answer, so no Deny is skipped.
Source: docs/decisions/0046.
"""

from collections.abc import Generator
from typing import TypeVar

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message

T = TypeVar("T")
Steps = Generator[int, None, T]


class Exhausted(S3Error):
    """The policies of a request need more work than its budget allows."""

    def __init__(self) -> None:
        super().__init__(
            "AccessDenied",
            Message("policy.too-expensive"),
        )


class Budget(msgspec.Struct, gc=False):
    """The work that all access decisions of one request may take together."""

    work_max: int = limits.decisions_work_max
    spent: int = 0
    paused_at: int = 0  # what was spent when its present slice began

    @property
    def is_exhausted(self) -> bool:
        return self.spent >= self.work_max

    def cover(self, policy_bytes: int) -> None:
        """Grow with the policies that apply, so that the largest stored ones can be evaluated whole."""
        self.work_max = max(self.work_max, limits.decisions_work_max + limits.decisions_work_per_byte * policy_bytes)

    def renew(self) -> None:
        """Begin again, for the next round of a request that has no end."""
        self.paused_at -= self.spent
        self.spent = 0

    def advance(self, steps: Steps[T], work: int) -> tuple[T] | None:
        """Run until `work` is spent in the present slice. Returns the result; None: not yet. Raises Exhausted."""
        spent, stop = self.spent, min(self.paused_at + work, self.work_max)
        try:
            while spent < stop:
                spent += next(steps)
        except StopIteration as end:
            return (end.value,)
        finally:
            self.spent = spent
        if spent >= self.work_max:
            raise Exhausted
        return None

    def finish(self, steps: Steps[T]) -> T:
        """Run without a pause. Raises Exhausted."""
        done = self.advance(steps, self.work_max - self.paused_at)
        assert done is not None, "a slice as large as the budget ends with a result"
        return done[0]


def finish(steps: Steps[T]) -> T:
    """Run without a pause and without a budget: for work whose size the caller knows to be small."""
    try:
        while True:
            next(steps)
    except StopIteration as end:
        result: T = end.value
        return result
