"""The record of a message, and how it becomes a sentence.

A placeholder may name a format:

| placeholder                 | value                | result                                   |
|-----------------------------|----------------------|------------------------------------------|
| `{n:size}`                  | bytes                | 1.8 TB                                   |
| `{n:count}`                 | a whole number       | 12,000                                   |
| `{n:span}`                  | seconds              | 3 d                                      |
| `{n:plural:disk/disks}`     | a whole number       | the singular or the plural               |
| `{name:shell}`              | text                 | the text, quoted for a shell             |
| `{name:repr}`               | text                 | the text in quotes, with escapes         |
| `{cause:message}`           | a message            | its sentence                             |
| `{causes:messages:; }`      | a tuple of messages  | their sentences, joined by the separator |
| `{names}`, `{names:list:/}` | a tuple              | its items, joined by commas or otherwise |

`{n:d}`, `{id:hex}`, `{name:field}`, `{name:word}` and `{place:element}` (a path in a policy) change nothing, and tell
the adapter what can stand there. Any other format is one of `str.format`. Values are never read as templates.
"""

import os
import shlex
from collections.abc import Callable, Iterable, Mapping
from string import Formatter
from typing import Final, NamedTuple, TypeAlias

from mys3d.messages import units
from mys3d.messages.catalogue import Entry, entry_of

Value: TypeAlias = "str | int | float | Message | tuple[Value, ...]"
VERBATIM: Final = "general.verbatim"


class Remedy(NamedTuple):
    """A call that helps: its name in the admin API or in S3, and its fields as in JSON."""

    call: str
    fields: Mapping[str, object]


class Style(NamedTuple):
    """How a front end words messages. The defaults are those of the admin API and of logs."""

    wording: Callable[[Entry], str] = lambda entry: entry.line
    size: Callable[[int], str] = units.size
    number: Callable[[int], str] = "{:,}".format
    span: Callable[[float], str] = units.span
    is_singular: Callable[[float], bool] = lambda count: count == 1
    amount: Callable[[str], str] = str  # a size or a span that a row or an older node has as text: `3.0 MB`, `2 d`


PLAIN: Final = Style()


class Message:
    """An immutable record. It is not a Struct, because JSON has two forms of it: see `wire`."""

    __slots__ = ("_field", "id", "original", "remedies", "values")

    def __init__(self, message_id: str, /, **values: "Value | os.PathLike[str]") -> None:
        self.id: Final = message_id
        self.values: Final[Mapping[str, Value]] = {
            name: os.fspath(value) if isinstance(value, os.PathLike) else value for name, value in values.items()
        }
        self.remedies: tuple[Remedy, ...] = ()
        self.original = ""  # the sentence of the row or node that it came from
        self._field = ""

    @property
    def field(self) -> str:
        """The field of the request that this is about. Empty: none."""
        entry = entry_of(self.id)
        return self._field or ("" if entry is None else entry.field)

    @property
    def is_empty(self) -> bool:
        """True for `verbatim("")`, which stands where the JSON of a response has "" for no message."""
        return self.id == VERBATIM and not self.values.get("text")

    def is_a(self, *message_ids: str) -> bool:
        return self.id in message_ids

    def find(self, *message_ids: str) -> "Message | None":
        """This message or the first one among its values, at any depth, that has one of these ids."""
        if self.id in message_ids:
            return self
        items = (item for value in self.values.values() for item in (value if isinstance(value, tuple) else (value,)))
        return next(filter(None, (item.find(*message_ids) for item in items if isinstance(item, Message))), None)

    def about(self, field: str) -> "Message":
        return self._copy(field, self.remedies, self.original)

    def with_remedy(self, *remedies: Remedy) -> "Message":
        return self._copy(self._field, (*self.remedies, *remedies), self.original)

    def received_as(self, sentence: str) -> "Message":
        return self._copy(self._field, self.remedies, sentence)

    def _copy(self, field: str, remedies: tuple[Remedy, ...], original: str) -> "Message":
        copy = Message(self.id, **self.values)
        copy._field, copy.remedies, copy.original = field, remedies, original
        return copy

    def render(self, style: Style = PLAIN) -> str:
        """A message of other software, whose id or values do not fit this catalogue, is shown as it came."""
        if (entry := entry_of(self.id)) is None:
            return self.original or self.id
        try:
            return fill(style.wording(entry), self.values, style)
        except (KeyError, ValueError, OverflowError):
            if not self.original:
                raise
            return self.original

    def sentence_and_hint(self) -> tuple[str, str]:
        """For a terminal, which prints the hint on a line of its own."""
        line, entry = self.render(), entry_of(self.id)
        if entry is None or not entry.hint or not placeholders(entry.line) <= self.values.keys():
            return line, ""
        return fill(entry.en, self.values), fill(entry.hint, self.values)

    def __str__(self) -> str:
        return self.original or self.render()

    def __repr__(self) -> str:
        return f"Message({self.id!r}{''.join(f', {name}={value!r}' for name, value in self.values.items())})"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Message) and (self.id, self.values) == (other.id, other.values)

    def __hash__(self) -> int:
        return hash((self.id, frozenset(self.values.items())))


def verbatim(text: str) -> Message:
    """Text that is not ours to translate: that of the operating system, of another program, or of a user."""
    return Message("general.verbatim", text=text)


def clauses(messages: Iterable[Message]) -> Message:
    """One record for several messages, each of which it has once."""
    return Message("status.clauses", clauses=tuple(dict.fromkeys(messages)))


def placeholders(template: str) -> set[str]:
    return {name for _, name, _, _ in Formatter().parse(template) if name is not None}


def fill(template: str, values: Mapping[str, Value], style: Style = PLAIN) -> str:
    """Raises KeyError for a missing value."""
    pieces, has_full_stop = [], False
    for text, name, spec, _ in Formatter().parse(template):
        value = "" if name is None else values[name]
        pieces += [text.removeprefix(".") if has_full_stop else text, _formatted(value, spec or "", style)]
        # A front end may word an inner message as a whole sentence, which needs no second full stop.
        has_full_stop = style is not PLAIN and isinstance(value, Message) and pieces[-1].endswith(".")
    return "".join(pieces)


def _formatted(value: Value, spec: str, style: Style) -> str:
    kind, _, argument = spec.partition(":")
    if isinstance(value, Message):
        return str(value) if style is PLAIN else value.render(style)
    if isinstance(value, tuple):
        return (argument or ", ").join(_formatted(item, "shell" if kind == "shell" else "", style) for item in value)
    if kind == "plural":
        singular, _, plural = argument.partition("/")
        return singular if not isinstance(value, str) and style.is_singular(value) else plural
    if kind in ("shell", "repr"):
        return shlex.quote(str(value)) if kind == "shell" else repr(value)
    if isinstance(value, str):  # also a number that an older node has formatted already
        return style.amount(value) if kind in ("size", "span") else value
    if kind in ("size", "count"):
        return style.size(int(value)) if kind == "size" else style.number(int(value))
    return style.span(value) if kind == "span" else format(value, spec)
