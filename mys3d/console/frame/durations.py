"""Durations as people type and read them."""

import math
import re
from decimal import Decimal
from typing import Final

from mys3d.console.frame.visit import Visit
from mys3d.console.frame.words import FRENCH

_MINUTE_MS: Final = 60_000
_HOUR_MS: Final = 60 * _MINUTE_MS
_DAY_MS: Final = 24 * _HOUR_MS
_UNITS: Final = {  # the first spelling is the one that is written
    _DAY_MS: ("d", "day", "days", "j", "jour", "jours"),
    _HOUR_MS: ("h", "hr", "hrs", "hour", "hours", "heure", "heures"),
    _MINUTE_MS: ("min", "m", "mn", "mins", "minute", "minutes"),
    1000: ("s", "sec", "secs", "second", "seconds", "seconde", "secondes"),
    1: ("ms", "millisecond", "milliseconds", "milliseconde", "millisecondes"),
}
_FACTORS: Final = {word: factor for factor, spellings in _UNITS.items() for word in spellings}
_PART: Final = re.compile(r"(\d{1,12}(?:[.,]\d{1,2})?)([a-z]{1,16})")  # three decimals could separate thousands
_DURATION: Final = re.compile(rf"(?:{_PART.pattern}){{1,5}}", re.ASCII)


def parse_duration(text: str) -> int:
    """Return the milliseconds of `250 ms`, `1,5 h` or `1 h 30 min`. Raises ValueError. Only 0 needs no unit."""
    bare = "".join(text.split()).lower()
    if bare == "0":
        return 0
    parts = _PART.findall(bare) if _DURATION.fullmatch(bare) else []
    if not parts or any(unit not in _FACTORS for _, unit in parts):
        raise ValueError("not a duration with a unit")
    return math.ceil(sum(Decimal(number.replace(",", ".")) * _FACTORS[unit] for number, unit in parts))


def exact_duration(milliseconds: int, language: str = "") -> str:
    """Return a duration for a field, in the largest unit that divides it."""
    if not milliseconds:
        return "0"
    factor = next(factor for factor in _UNITS if milliseconds % factor == 0)
    return f"{milliseconds // factor} {'j' if factor == _DAY_MS and language == FRENCH else _UNITS[factor][0]}"


def estimate(visit: Visit, seconds: float) -> str:
    """Return an estimated time in words, such as `about 3 hours`."""
    minutes = round(seconds / 60)
    if seconds < 60:
        return visit.t("less than a minute")
    if minutes < 120:
        return visit.tn(minutes, "about {count} minute", "about {count} minutes")
    if minutes < 48 * 60:
        return visit.t("about {count} hours", count=round(minutes / 60))
    return visit.t("about {count} days", count=round(minutes / (24 * 60)))
