"""Read the fields of a form, refuse one of them, and ask for a confirmation.

`static/forms.js` sends forms with the header `console-form`, and reads the header `console-answer`: `error` (shown next
to the field that `console-field` names), `question` (a dialog, after which the same form comes again with the field
`confirmed`) or `content` (a page, or a piece of one). A redirect has `hx-redirect` instead.
"""

import re
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final

from mys3d.config.values import read_size

CONFIRMED: Final = "confirmed"
_SIZE: Final = re.compile(r"([\d.,]{1,24})([a-z]{1,6})")
_WHOLE: Final = re.compile(r"\d{1,18}|\d{1,3}(?:,\d{3}){1,5}", re.ASCII)
_AMBIGUOUS: Final = re.compile(r"[1-9]\d{0,2},\d{3}")  # a thousand times more in English than in French
_UNITS: Final = (
    ("TB", 10**12), ("TiB", 2**40), ("GB", 10**9), ("GiB", 2**30), ("MB", 10**6), ("MiB", 2**20), ("KB", 10**3),
    ("KiB", 2**10),
)  # fmt: skip
_BYTES: Final = frozenset(("byte", "bytes", "o", "octet", "octets"))


class FieldError(Exception):
    """A form is refused. `message` is in the reader's language; `index` counts fields with the same name."""

    def __init__(self, field: str, message: str, index: int = 0, status: int = HTTPStatus.BAD_REQUEST) -> None:
        super().__init__(message)
        self.field = field
        self.message = message
        self.index = index
        self.status = status


@dataclass(eq=False)
class Question(Exception):
    """A change waits for a confirmation. Nothing has changed yet."""

    title: str
    effects: tuple[str, ...]  # a paragraph each
    button: str
    name: str  # what has to be typed; empty: a click is enough
    is_dangerous: bool


def parse_size(text: str) -> int:
    """Return the bytes of `1,5 GB`, `1.5GB`, `2 TiB` or `500 Mo`. Raises ValueError, also when the unit is missing."""
    match = _SIZE.fullmatch("".join(text.split()).lower())
    if match is None or _AMBIGUOUS.fullmatch(match[1]):
        raise ValueError("not a size with a unit")
    unit = "b" if match[2] in _BYTES else match[2].replace("o", "b")
    unit += "b" if unit in ("k", "m", "g", "t") else ""  # decimal, as the console shows sizes
    return read_size(match[1].replace(",", ".") + unit, strict=False)


def exact_size(count: int) -> str:
    """Return a size for a field, in the largest unit in which `parse_size` reads the same number back."""
    for unit, factor in _UNITS:
        text = f"{count / factor:.1f}".removesuffix(".0") + f" {unit}"
        if count >= factor and parse_size(text) == count:
            return text
    return f"{count} bytes"


def parse_whole(text: str) -> int:
    """Return the number in `10000`, `10,000` or `10 000`. Raises ValueError."""
    digits = "".join(text.split())
    if _WHOLE.fullmatch(digits) is None:
        raise ValueError("not a whole number")
    return int(digits.replace(",", ""))
