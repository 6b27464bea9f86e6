"""Exponential backoff, for callers that count their failures and for those that keep their last delay.

Invariant: a delay depends only on the arguments, because registry rules use it too. Callers add their own jitter.
"""

from typing import Final

_EXPONENT_MAX: Final = 32  # far beyond every longest delay; failures may go on until a larger one overflows a float


def backoff_delay(attempt: int, first: float, longest: float, *, factor: int = 2) -> float:
    """The delay after a failed attempt. Attempts are counted from 0."""
    growth: int = factor ** min(attempt, _EXPONENT_MAX)
    return min(first * growth, longest)


def next_delay(previous: float, first: float, longest: float) -> float:
    """The delay that follows `previous`, which is 0 before the first failure."""
    return min(max(2 * previous, first), longest)
