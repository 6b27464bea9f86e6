"""Names the cause of a syntax error in JSON or TOML, where the parser only says what it expected.

Invariant: no letter or digit of the text is quoted, because the text may hold a secret.
"""

import json
import unicodedata
from typing import Final

from mys3d.messages.records import Message

_QUOTES: Final = frozenset("\u2018\u2019\u201a\u201c\u201d\u201e\u00ab\u00bb")  # as word processors replace them
_INVISIBLE: Final = ("Zs", "Zl", "Zp", "Cf")  # Unicode's categories of spaces, separators and format characters


def stray_character(character: str) -> Message | None:
    """Describe a character that comes along when text is copied from a document. None: it is not one of those."""
    if character in _QUOTES:
        return Message("syntax.typographic-quote", character=character)
    if character == "`":
        return Message("syntax.backtick")
    if character.isascii() or unicodedata.category(character) not in _INVISIBLE:
        return None
    return Message("syntax.invisible", code=f"U+{ord(character):04X}", name=unicodedata.name(character).lower())


def json_fault(error: json.JSONDecodeError) -> tuple[int, int, Message | None]:
    """Return the line, the column and the cause of an error. None: the parser's own message is all that is known."""
    text, position = error.doc, error.pos
    # At a trailing comma, Python 3.13 points to the comma, and earlier versions to the bracket after it.
    comma = position if text.startswith(",", position) else len(text[:position].rstrip()) - 1
    if text.startswith(",", comma) and text[comma + 1 :].lstrip().startswith(("]", "}")):
        at = json.JSONDecodeError("", text, comma)
        return at.lineno, at.colno, Message("syntax.trailing-comma")
    if text.startswith(("//", "/*", "#"), position):
        return error.lineno, error.colno, Message("syntax.comment")
    if text.startswith("'", position):
        return error.lineno, error.colno, Message("syntax.single-quote")
    return error.lineno, error.colno, stray_character(text[position : position + 1])
