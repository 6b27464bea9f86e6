"""Turn a sentence that was stored in a row, or sent by an older node, back into its record.

Invariant: this is the only code that reads our own sentences. Its work is linear in the length of the text for each
wording, and a text that it does not know is kept as it is.
LIMIT: a value that contains the words which follow it in the sentence is cut at these words.
"""

import ast
import shlex
from functools import cache, lru_cache
from string import Formatter
from typing import Final, NamedTuple

from mys3d.messages.catalogue import all_entries
from mys3d.messages.records import Message, Value, verbatim

_LENGTH_MAX: Final = 8192  # characters; longer texts are not ours
_DEPTH_MAX: Final = 4  # messages inside messages
_LETTERS_MIN: Final = 4  # a wording with fewer letters of its own would match the sentences of others
_CACHED_MAX: Final = 256
_WHOLE_NUMBERS: Final = ("count", "d")


class _Pattern(NamedTuple):
    """A wording: `literals` stand before, between and after its `slots`, which are names with their formats."""

    message_id: str
    literals: tuple[str, ...]
    slots: tuple[tuple[str, str], ...]


def recognize(text: str) -> Message:
    """The record of a sentence. Its `str` is this text again."""
    return _recognize(text, _DEPTH_MAX) if 0 < len(text) <= _LENGTH_MAX else verbatim(text)


@lru_cache(_CACHED_MAX)
def _recognize(text: str, depth: int) -> Message:
    for pattern in _patterns() if depth else ():
        if (pieces := _split(text, pattern.literals)) is not None:
            slots = zip(pattern.slots, pieces, strict=True)
            values = {name: _value(piece, spec, depth - 1) for (name, spec), piece in slots}
            if all(isinstance(values[name], int) for name, spec in pattern.slots if spec in _WHOLE_NUMBERS):
                return Message(pattern.message_id, **values).received_as(text)
    return verbatim(text)


@cache
def _patterns() -> list[_Pattern]:
    """The most specific first."""
    patterns = [
        pattern
        for message_id, entry in all_entries().items()
        for wording in (*entry.legacy, entry.line)
        for pattern in _patterns_of(message_id, wording)
        if sum(map(str.isalpha, "".join(pattern.literals))) >= _LETTERS_MIN
    ]
    return sorted(patterns, key=lambda pattern: -sum(map(len, pattern.literals)))


def _patterns_of(message_id: str, wording: str) -> list[_Pattern]:
    """One for each combination of singulars and plurals."""
    variants: list[tuple[str, ...]] = [("",)]
    slots = []
    for text, name, spec, _ in Formatter().parse(wording):
        kind, _, argument = (spec or "").partition(":")
        endings = argument.split("/") if kind == "plural" else [""]
        variants = [(*each[:-1], each[-1] + text + ending) for each in variants for ending in endings]
        if name is not None and kind != "plural":
            slots.append((name, spec or ""))
            variants = [(*each, "") for each in variants]
    return [_Pattern(message_id, literals, tuple(slots)) for literals in variants]


def _split(text: str, literals: tuple[str, ...]) -> list[str] | None:
    """What stands between the literals. None: the text has another wording."""
    if len(literals) == 1:
        return [] if text == literals[0] else None
    start, stop = len(literals[0]), len(text) - len(literals[-1])
    if start > stop or not text.startswith(literals[0]) or not text.endswith(literals[-1]):
        return None
    pieces = []
    for literal in literals[1:-1]:
        if (at := text.find(literal, start, stop)) < 0:
            return None
        pieces.append(text[start:at])
        start = at + len(literal)
    return [*pieces, text[start:stop]]


def _value(piece: str, spec: str, depth: int) -> Value:
    kind, _, separator = spec.partition(":")
    if kind == "message":
        return _recognize(piece, depth)
    if kind == "messages":
        return tuple(_recognize(each, depth) for each in piece.split(separator or ", "))
    try:
        if kind in _WHOLE_NUMBERS:
            return int(piece.replace(",", ""))
        if kind == "shell":
            return " ".join(shlex.split(piece))
        if kind == "repr" and piece.startswith(("'", '"')):
            return str(ast.literal_eval(piece))
    except (ValueError, SyntaxError, RecursionError, MemoryError):
        return piece
    return piece
