"""Texts with wildcards and variables, as policies write them.        Floor: policy (pure). Called by: the language.

Law: a match takes a few microseconds, or is made in counted steps: anyone who owns a bucket writes patterns that every
request to it is compared with. What a variable stands for is taken literally, also where it holds a wildcard.
Source: IAM User Guide, "IAM policy elements: Variables and tags".
"""

from collections.abc import Callable, Iterable
from typing import Final

import msgspec

from mys3d.messages import Message
from mys3d.policy.work import Steps, finish

# Half a surrogate pair is in no text that was UTF-8, so neither is in a request or a document.
MANY: Final = "\ud800"
ONE: Final = "\ud801"
_ESCAPED: Final = ("*", "?", "$")
ARN_PARTS: Final = 6  # the last has all further colons
_OF_S3: Final = "arn:aws:s3:::"
_MARK_CHARS: Final = 8
_AT_ONCE_MAX: Final = 16_384  # the length of a pattern times that of a text, for a search without steps

Facts = Callable[[str], tuple[str, ...] | None]  # the values of a condition key in lower case. None: it has none
Match = bool | Steps[bool]  # the answer, or the steps that lead to it


class Variable(msgspec.Struct, frozen=True, gc=False):
    """A condition key whose value stands here."""

    key: str
    default: str | None  # None: without a value nothing matches


class Pattern(msgspec.Struct, frozen=True, gc=False):
    """A text of a policy. `pieces` has one text unless there are variables."""

    pieces: tuple[str | Variable, ...]
    work: int = 1  # of making its text, and of a match without steps
    plain: str = ""  # its text, if it has no variables
    mark: str = ""  # a few characters that every text has which it describes: most others are known by that
    counts_bytes: bool = False  # `?` stands for one byte of UTF-8, as at MinIO: compare both texts `in_bytes`

    def __str__(self) -> str:
        words = (piece if isinstance(piece, str) else f"${{{piece.key}}}" for piece in self.pieces)
        return "".join(words).replace(MANY, "*").replace(ONE, "?")

    @property
    def is_fixed(self) -> bool:
        """True when it describes one text, whatever the request."""
        first = self.pieces[0]
        return len(self.pieces) == 1 and isinstance(first, str) and MANY not in first and ONE not in first

    def text(self, facts: Facts, chars_max: int) -> str | None:
        """The text for one request, wildcards marked.

        None: a variable has no value, an empty one, or several; or the values are longer than `chars_max` together.
        """
        first = self.pieces[0]
        if len(self.pieces) == 1 and isinstance(first, str):
            return first
        found: list[str] = []
        for piece in self.pieces:
            if isinstance(piece, Variable):
                values = facts(piece.key)
                value = values[0] if values and len(values) == 1 and values[0] else piece.default
                if value is None or len(value) > chars_max:
                    return None
                chars_max -= len(value)
                found.append(value)
            else:
                found.append(piece)
        return "".join(found)

    @property
    def widest(self) -> str:
        """All that it may describe, whatever the request, wildcards marked."""
        return "".join(piece if isinstance(piece, str) else MANY for piece in self.pieces)


def parse_pattern(text: str, *, has_wildcards: bool, has_variables: bool) -> Pattern:
    """Read a text of a policy. Raises ValueError: what was expected, and what was found."""
    pieces: list[str | Variable] = []
    rest = text
    while has_variables and "${" in rest:
        before, _, rest = rest.partition("${")
        name, end, rest = rest.partition("}")
        if not end:
            raise ValueError(Message("policy.open-variable", name=name))
        pieces += [marked(before) if has_wildcards else before, _variable(name)]
    pieces.append(marked(rest) if has_wildcards else rest)
    return pattern_of(pieces)


def pattern_of(pieces: Iterable[str | Variable]) -> Pattern:
    """A pattern of texts, whose wildcards are marked, and variables."""
    joined: list[str | Variable] = []
    for piece in pieces:
        if isinstance(piece, str) and joined and isinstance(joined[-1], str):
            joined[-1] += piece
        else:
            joined.append(piece)
    mark = _mark_of(joined[-1]) if isinstance(joined[-1], str) else ""
    plain = joined[0] if len(joined) == 1 and isinstance(joined[0], str) else ""
    text = "".join(piece if isinstance(piece, str) else piece.key for piece in joined)
    return Pattern(tuple(joined), len(joined) + text.count(MANY) // 4 + len(text) // 256, plain, mark)


def _mark_of(text: str) -> str:
    """The end of the last run without wildcards."""
    return text.replace(ONE, MANY).rstrip(MANY).rpartition(MANY)[2][-_MARK_CHARS:]


def marked(text: str) -> str:
    """A text in which `*` and `?` are wildcards."""
    return text.replace("*", MANY).replace("?", ONE)


def in_bytes(text: str) -> str:
    """A text with one character for each of its bytes in UTF-8. Marked wildcards stay."""
    if text.isascii():
        return text
    spelled = text.encode(errors="surrogatepass").decode("latin-1")
    return spelled.replace("\xed\xa0\x80", MANY).replace("\xed\xa0\x81", ONE)


def _variable(name: str) -> str | Variable:
    if name in _ESCAPED:
        return name
    key, comma, default = name.partition(",")
    default = default.strip()
    if comma and not (len(default) >= 2 and default[0] == default[-1] == "'"):
        raise ValueError(Message("policy.variable-default", key=key.strip(), found=default))
    if ":" not in key:
        raise ValueError(Message("policy.variable-key", found=name))
    return Variable(key.strip().lower(), default[1:-1] if comma else None)


def matches(pattern: str, text: str) -> bool:
    """True when `text` is what `pattern` describes; its wildcards are marked. For short texts: nothing is counted."""
    found = match(pattern, text)
    return found if isinstance(found, bool) else finish(found)


def matches_arn(pattern: str, arn: str) -> bool:
    """As `matches`, by the rules of `match_arn`."""
    found = match_arn(pattern, arn)
    return found if isinstance(found, bool) else finish(found)


def match(pattern: str, text: str) -> Match:
    """Whether `text` is what `pattern` describes. Usual patterns are answered at once, which costs less than steps."""
    if ONE in pattern:
        return text.startswith(pattern.partition(ONE)[0].partition(MANY)[0]) and _matching(pattern, text)
    if MANY not in pattern:
        return pattern == text
    others = pattern.split(MANY)
    first, last = others.pop(0), others.pop()
    if not text.startswith(first):
        return False
    at = len(first)
    if others and (len(pattern) - at) * len(text) > _AT_ONCE_MAX:
        return _matching(pattern, text)
    for piece in others:
        found = text.find(piece, at)
        if found < 0:
            return False
        at = found + len(piece)
    return len(text) - len(last) >= at and text.endswith(last)


def match_arn(pattern: str, arn: str) -> Match:
    """As `match`, for each of the six parts by itself: a wildcard does not reach over a colon between them."""
    if pattern.startswith(_OF_S3) or pattern == MANY:  # then only the last part has wildcards
        return match(pattern, arn)
    return match(pattern, arn) is not False and _matching_parts(pattern, arn)


def _matching_parts(pattern: str, arn: str) -> Steps[bool]:
    parts, others = pattern.split(":", ARN_PARTS - 1), arn.split(":", ARN_PARTS - 1)
    yield ARN_PARTS
    if len(parts) != len(others):
        return False
    for part, other in zip(parts, others, strict=True):
        found = match(part, other)
        if not (found if isinstance(found, bool) else (yield from found)):
            return False
    return True


def _matching(pattern: str, text: str) -> Steps[bool]:
    """The first and the last piece between stars have their places. Each other one takes the first place that fits."""
    first, *others = pattern.split(MANY)
    if not others:
        return len(first) == len(text) and (yield from _finding(first, text, 0, len(text))) == 0
    last = others.pop()
    at, stop = len(first), len(text) - len(last)
    if stop < at or (yield from _finding(first, text, 0, at)) < 0:
        return False
    if (yield from _finding(last, text, stop, len(text))) < 0:
        return False
    for piece in others:
        found = yield from _finding(piece, text, at, stop)
        if found < 0:
            return False
        at = found + len(piece)
    return True


def _finding(piece: str, text: str, start: int, stop: int) -> Steps[int]:
    """The first place in [start, stop) that a pattern without stars describes. -1: there is none."""
    runs = piece.split(ONE)
    yield 1 + len(runs) // 64
    while start + len(piece) <= stop:
        at = start
        for run in runs:
            found = text.find(run, at, stop)
            # At worst `find` compares a run of up to 100 characters at each place; longer ones it finds in linear time.
            yield 1 + ((stop if found < 0 else found) - at) * min(len(run), 100) // 1000
            if found < 0:
                return -1
            if found > at:
                start += found - at
                break
            at += len(run) + 1
        else:
            return start
    return -1
