"""Turn a sentence that was stored in a row, or sent by an older node, back into its record.

Invariant: this is the only code that reads our own sentences. Its work is linear in the length of the text for each
wording, and a text that it does not know is kept as it is.
LIMIT: a value that contains the words which follow it in the sentence is cut at these words.
"""

import os
import re
import shlex
from collections.abc import Iterable, Iterator
from functools import cache, lru_cache
from itertools import islice
from string import Formatter
from typing import Final, NamedTuple

from mys3d.messages.catalogue import all_entries, entries_about, entry_of
from mys3d.messages.records import Message, Value, clauses, verbatim

_LENGTH_MAX: Final = 8192  # characters; longer texts are not ours
_DEPTH_MAX: Final = 4  # messages inside messages
_DIGITS_MAX: Final = 19  # more do not fit into the 64 bits of msgpack
_LETTERS_MIN: Final = 4  # a wording with fewer would match other sentences, unless it begins with a capitalised word
_READINGS_MAX: Final = 3  # of one text
_ITEMS_MAX: Final = 16  # in a list of messages; each is compared with the whole catalogue
_CACHED_MAX: Final = 256
_WHOLE_NUMBERS: Final = ("count", "d")
# Without these, a short wording such as "node {id:hex}: {cause}" would match sentences that only begin like it.
_HEX: Final = re.compile(r"[0-9a-f]+")
_FIELD: Final = re.compile(r"[a-z_]+")
_ERRNO: Final = re.compile(r"\[Errno (\d{1,4})\]")
_WORD: Final = re.compile(r"\S+")
_REPR: Final = re.compile(r"""'[^'\\]*'|"[^"\\]*\"""")
_ELEMENT: Final = re.compile(r"(?:Statement|Condition|(?:Not)?(?:Action|Resource|Principal))\S*")  # of a policy
_SHAPES: Final = {"element": _ELEMENT, "hex": _HEX, "field": _FIELD, "word": _WORD, "repr": _REPR}
# With these reasons a detail is never a sentence for people. It is an object key, or has epochs, ids and timestamps.
REASONS_WITHOUT_SENTENCE: Final = frozenset(
    {
        "no-such-key", "no-such-version", "no-such-upload", "no-such-body", "upload-changed", "layout-epoch-old",
        "gc-epoch-old", "expired", "transition-running", "no-transition", "keys-rotated", "members-changed",
    }
)  # fmt: skip
# With these reasons a detail is one of the listed sentences, or else a name, which may have blanks.
_REASONS_WITH_NAMES: Final[dict[str, tuple[str, ...]]] = {
    "no-such-bucket": (),
    "no-such-group": ("users.not-in-group",),
    "no-such-policy": ("users.not-attached",),
    "no-such-schedule": (),
    "no-such-snapshot": ("restores.snapshot-deleted", "snapshots.replaced"),
    "no-such-user": ("users.root-has-no-password",),
    "user-exists": ("handover.user-exists",),
    "user-owns-buckets": (),
}


class _Pattern(NamedTuple):
    """A wording: `literals` stand before, between and after its `slots`, which are names with their formats."""

    message_id: str
    literals: tuple[str, ...]
    slots: tuple[tuple[str, str], ...]
    longest: str  # of the literals; looking for it first rules out most wordings cheaply


class _Reading(NamedTuple):
    message: Message
    matched_count: int  # characters of the text that are literals of its wording, or of those inside it


def recognize(text: str, subjects: tuple[str, ...] = ()) -> Message:
    """The record of a sentence. Its `str` is this text again. `subjects`: only these files of the catalogue count."""
    return _recognize(text, _DEPTH_MAX, subjects) if 0 < len(text) <= _LENGTH_MAX else verbatim(text)


def recognize_refusal(reason: str, detail: str) -> Message:
    """The record of a refusal whose detail is a sentence, a name, or empty. A newer node may give an unknown reason."""
    if reason in _REASONS_WITH_NAMES:
        for known in _REASONS_WITH_NAMES[reason]:
            if has_wording(detail, known):
                return recognize(detail, (known.partition(".")[0],))
    elif " " in detail and reason not in REASONS_WITHOUT_SENTENCE:
        # A PUT over its quota must not wait until the whole catalogue is parsed.
        message = recognize(detail, ("registry",) if reason == "quota-exceeded" else ())
        is_fault = message.id.startswith("registry_faults.")
        return Message("refusals.invalid-field", fault=message) if is_fault else message
    message_id = f"reason.{reason}"
    if entry_of(message_id) is None:
        return Message("refusals.unknown-reason", reason=f"{reason.replace('-', ' ')} {detail}".strip())
    if not detail and entry_of(f"{message_id}-unnamed") is not None:
        return Message(f"{message_id}-unnamed")
    return Message(message_id, name=detail)


def split_refusal(text: str) -> tuple[str, Message]:
    """The reason and the record of a `Rejected` that an older node has sent as one line."""
    reason, _, detail = text.partition(": ")
    return reason, recognize_refusal(reason, detail)


def recognize_with_advice(text: str) -> tuple[Message, Message]:
    """For a response that has a refusal of the form `what is wrong: what to do` in two fields.

    The first is the record of the whole refusal, but its `str` is only what is wrong.
    """
    wrong, _, advice = text.partition(": ")
    return recognize(text).received_as(wrong), verbatim(advice)


def recognize_clauses(text: str) -> Message:
    """Return the record of messages that `clauses` has joined, and that have no semicolon of their own."""
    return clauses(map(recognize, text.split("; "))).received_as(text) if "; " in text else recognize(text)


def recognize_error(text: str) -> Message:
    """The record of a stored error, which may begin with its reason, its S3 code or a node, and a colon."""
    label, _, detail = text.partition(": ")
    if entry_of(f"reason.{label}") is not None:
        return recognize_refusal(label, detail).received_as(text)
    whole = recognize(text)
    if not whole.is_a("general.verbatim") or " " in label or recognize(detail).is_a("general.verbatim"):
        return whole
    return Message("status.on-node", node=label, cause=recognize(detail)).received_as(text)


def has_wording(text: str, message_id: str) -> bool:
    """True if a text fits this message, even where it fits another one better."""
    entry = entry_of(message_id)
    assert entry is not None, f"{message_id} is not in the catalogue"
    patterns = (each for wording in (*entry.legacy, entry.line) for each in _patterns_of(message_id, wording))
    return any(_split(text, each.literals) is not None for each in patterns)


def error_number_in(text: str, numbers: Iterable[int]) -> int | None:
    """Return the one of these errors of the operating system that a cause quotes. RocksDB quotes only its text."""
    if found := _ERRNO.search(text):
        return next((number for number in numbers if number == int(found[1])), None)
    return next((number for number in numbers if f": {os.strerror(number)}" in text), None)


def _recognize(text: str, depth: int, subjects: tuple[str, ...]) -> Message:
    return _best_reading(text, depth, subjects).message


@lru_cache(_CACHED_MAX)
def _best_reading(text: str, depth: int, subjects: tuple[str, ...]) -> _Reading:
    """An inner wording that begins with a value also fits the sentence around it, so a few readings are compared."""
    readings = islice(_readings(text, depth, subjects), _READINGS_MAX if depth else 0)
    return max(readings, key=lambda reading: reading.matched_count, default=_Reading(verbatim(text), 0))


def _readings(text: str, depth: int, subjects: tuple[str, ...]) -> Iterator[_Reading]:
    """The most specific wording that fits, and after it those that contain other messages."""
    is_first = True
    for pattern in (each for each in _patterns(subjects) if each.longest in text):
        is_candidate = is_first or any(spec.startswith("message") for _, spec in pattern.slots)
        if is_candidate and (pieces := _split(text, pattern.literals)) is not None:
            slots = list(zip(pattern.slots, pieces, strict=True))
            if any(spec in _SHAPES and not _SHAPES[spec].fullmatch(piece) for (_, spec), piece in slots):
                continue
            values = {name: _value(piece, spec, depth - 1, subjects) for (name, spec), piece in slots}
            if all(isinstance(values[name], int) for name, spec in pattern.slots if spec in _WHOLE_NUMBERS):
                is_first = False
                count = sum(map(len, pattern.literals)) + _matched_count(tuple(values.values()), depth - 1, subjects)
                yield _Reading(Message(pattern.message_id, **values).received_as(text), count)


def _matched_count(value: Value, depth: int, subjects: tuple[str, ...]) -> int:
    if isinstance(value, Message):
        return _best_reading(str(value), depth, subjects).matched_count
    return sum(_matched_count(item, depth, subjects) for item in value) if isinstance(value, tuple) else 0


@cache
def _patterns(subjects: tuple[str, ...]) -> list[_Pattern]:
    """The most specific first."""
    patterns = [
        pattern
        for entries in (map(entries_about, subjects) if subjects else [all_entries()])
        for message_id, entry in entries.items()
        for wording in (*entry.legacy, entry.line)
        for pattern in _patterns_of(message_id, wording)
        if sum(map(str.isalpha, "".join(pattern.literals))) >= _LETTERS_MIN
        or pattern.literals[0].istitle()
        or any(spec == "element" for _, spec in pattern.slots)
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
    return [_Pattern(message_id, literals, tuple(slots), max(literals, key=len)) for literals in variants]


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


def _value(piece: str, spec: str, depth: int, subjects: tuple[str, ...]) -> Value:
    kind, _, separator = spec.partition(":")
    if kind == "message":
        return _recognize(piece, depth, subjects)
    if kind == "messages":
        items = piece.split(separator or ", ", _ITEMS_MAX)
        return tuple(_item(each, depth, subjects) for each in items) if len(items) <= _ITEMS_MAX else piece
    try:
        if kind in _WHOLE_NUMBERS and len(piece.replace(",", "")) <= _DIGITS_MAX:
            return int(piece.replace(",", ""))
        if kind == "shell":
            return " ".join(shlex.split(piece))
    except ValueError:
        return piece
    return piece[1:-1] if kind == "repr" else piece


def _item(text: str, depth: int, subjects: tuple[str, ...]) -> Message:
    """An item of a list may be the failure of one node, which begins with its id and has no words of its own."""
    node, _, detail = text.partition(": ")
    if _HEX.fullmatch(node) and not (cause := _recognize(detail, depth, subjects)).is_a("general.verbatim"):
        return Message("status.on-node", node=node, cause=cause).received_as(text)
    return _recognize(text, depth, subjects)
