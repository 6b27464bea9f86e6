"""Sizes and times as people read and type them."""

import re

_TIMES = {"s": 1, "m": 60, "h": 3600, "d": 86400}
_SPAN = re.compile(r"([1-9]\d{0,5})([smhd])")
_UNITS = ("B", "KB", "MB", "GB", "TB", "PB")


def size(count: int) -> str:
    """Bytes in decimal units, as disks are sold: `1.8 TB`."""
    value, unit = float(count), 0
    while value >= 999.5 and unit < len(_UNITS) - 1:
        value, unit = value / 1000, unit + 1
    return f"{value:.0f} {_UNITS[unit]}" if unit == 0 or value >= 99.5 else f"{value:.1f} {_UNITS[unit]}"


def counted(count: int, noun: str) -> str:
    """`1 disk`, `2 disks`."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def span(seconds: float) -> str:
    """A time in its largest unit: `3 d`."""
    for unit, length in (("d", 86400), ("h", 3600), ("min", 60)):
        if seconds >= length:
            return f"{seconds / length:.0f} {unit}"
    return f"{max(0.0, seconds):.0f} s"


def exact_span(seconds: int) -> str:
    """The inverse of `parse_span`: `36h`, `7d`."""
    unit = next(unit for unit in reversed(_TIMES) if seconds % _TIMES[unit] == 0)
    return f"{seconds // _TIMES[unit]}{unit}"


def odds(probability: float) -> int:
    """The N of "1 in N", to one digit and at most a billion: the models behind such figures are no more precise."""
    return round(float(f"{1 / max(probability, 1e-9):.0e}"))


def parse_span(text: str) -> int:
    """`90m`, `24h` or `7d` -> seconds. Raises ValueError."""
    found = _SPAN.fullmatch(text.strip().lower())
    if found is None:
        raise ValueError(f"expected a time such as 90m, 24h or 7d, found {text!r}")
    return int(found[1]) * _TIMES[found[2]]
