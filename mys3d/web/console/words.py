"""The words of the console in the language of its reader.        Floor: web. Called by: frame.

Law: English stands in the templates, and is what a catalogue translates from. What has no translation stays English.
"""

import json
import re
from functools import cache
from pathlib import Path
from typing import Final

ENGLISH: Final = "en"
FRENCH: Final = "fr"
NAMES: Final = {ENGLISH: "English", FRENCH: "Français"}
CATALOGUES: Final = Path(__file__).parent / "french"
_SENTENCES: Final[dict[str, str]] = {
    text: french
    for path in sorted((CATALOGUES / "sentences").glob("*.json"))
    for text, french in json.loads(path.read_text("utf-8")).items()
}
_NAME: Final = re.compile(r"{(\w+)}")


@cache
def french() -> dict[str, str]:
    """All catalogues as one."""
    found: dict[str, str] = {}
    for path in sorted(CATALOGUES.glob("*.json")):
        found |= json.loads(path.read_text("utf-8"))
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


def retold(language: str, sentence: str) -> str:
    """What a node says of itself, in the language of the reader. Clauses that no catalogue has stay English."""
    if language != FRENCH:
        return sentence
    return " ; ".join(_retold(clause) for clause in sentence.split("; "))


def _retold(clause: str) -> str:
    for text, french in _SENTENCES.items():
        values = values_in(text, clause)
        if values is not None:
            return french.format_map(values)
    return clause


def values_in(text: str, clause: str) -> dict[str, str] | None:
    """What stands in a clause for the names in the braces of a text. None: the clause is another one."""
    first, *others = _NAME.split(text)
    rest, values = clause.removeprefix(first), {}
    for name, behind in zip(others[::2], others[1::2], strict=True):
        values[name], _, rest = rest.partition(behind) if behind else (rest, "", "")
    return values if text.format_map(values) == clause else None
