"""The words of the console in the language of its reader.

Invariant: English stands in the templates, and is what a catalogue translates from. What has no translation stays
English.
"""

import json
from functools import cache
from pathlib import Path
from typing import Final

ENGLISH: Final = "en"
FRENCH: Final = "fr"
NAMES: Final = {ENGLISH: "English", FRENCH: "Français"}
CATALOGUES: Final = Path(__file__).parents[1] / "french"
_FILES: Final = [path.read_bytes() for path in sorted(CATALOGUES.glob("*.json"))]  # before an upgrade replaces them


@cache
def french() -> dict[str, str]:
    """All catalogues as one."""
    found: dict[str, str] = {}
    for text in _FILES:
        found |= json.loads(text)
    return found


def translate(language: str, text: str, values: dict[str, object]) -> str:
    """A text with its values, which replace the names in braces."""
    if language == FRENCH:
        text = french().get(text, text)
    return text.format_map(values) if values else text


def is_singular(language: str, count: int) -> bool:
    return count == 1 or (count == 0 and language == FRENCH)


def language_of(chosen: str, accepted: str) -> str:
    """`chosen`: by the reader, or empty; `accepted`: what the browser says (Accept-Language)."""
    if chosen in NAMES:
        return chosen
    for part in accepted.split(","):
        name = part.partition(";")[0].strip().lower()[:2]
        if name in NAMES:
            return name
    return ENGLISH
