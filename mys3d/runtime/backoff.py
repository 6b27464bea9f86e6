"""Exponential backoff, for callers that count their failures and for those that keep their last delay.

Invariant: a delay depends only on the arguments, because registry rules use it too. Callers add their own jitter.
"""

import re
from email.utils import mktime_tz, parsedate_tz
from typing import Final

_SECONDS: Final = re.compile(r"[0-9]{1,9}(\.[0-9]{1,9})?")
_EXPONENT_MAX: Final = 32  # far beyond every longest delay; failures may go on until a larger one overflows a float


def backoff_delay(attempt: int, first: float, longest: float, *, factor: int = 2) -> float:
    """The delay after a failed attempt. Attempts are counted from 0."""
    growth: int = factor ** min(attempt, _EXPONENT_MAX)
    return min(first * growth, longest)


def next_delay(previous: float, first: float, longest: float) -> float:
    """The delay that follows `previous`, which is 0 before the first failure."""
    return min(max(2 * previous, first), longest)


def retry_seconds(header: str, now: int, longest: float) -> float:
    """The pause that a Retry-After asks for, up to `longest`. 0: none that can be read."""
    try:
        if _SECONDS.fullmatch(header):
            seconds = float(header)
        else:
            seconds = 0.0 if (date := parsedate_tz(header)) is None else mktime_tz(date) - now / 1000
    except (ValueError, OverflowError):
        return 0.0
    return min(max(seconds, 0.0), longest)
