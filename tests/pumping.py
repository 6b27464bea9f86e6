"""How the cost of a pattern grows with its text.        Floor: tests.

Law: a pattern is linear when four times the text takes about four times as long. What counts is the CPU time of this
thread in the faster of several runs. A busy virtual machine can still distort that for some milliseconds, so a text
counts as costly only if a second measurement agrees.

The texts are made of the pattern's own characters: the beginning of a text that it matches, one stretch repeated many
times, and an end that does not fit. There a backtracking matcher tries every way to divide the repetition.
"""

import random
import re
import time
from collections.abc import Callable, Iterator
from functools import lru_cache
from itertools import product
from re import _constants as codes  # type: ignore[attr-defined]  # how `re` itself reads a pattern
from re import _parser as reader  # type: ignore[attr-defined]
from typing import Any, Final

Text = Any  # str or bytes, as the pattern wants it
Use = Callable[[Text], object]

LENGTHS: Final = (12, 18, 27, 100, 1_000)  # short first: the worst patterns double their time with each letter
QUIET_SECONDS: Final = 0.2e-3  # 200 ns a character of the longest text; what takes less is linear enough
LONG_SECONDS: Final = 0.01
GROWTH_MAX: Final = 8.0  # for four times the text: 4 is linear, 16 is quadratic
ATTEMPTS: Final = 5
_NEAR: Final = 4  # what a pattern repeats at a place stands there in the text that it matches
WAYS: Final[dict[str, Callable[[re.Pattern[Any], Text], object]]] = {
    "match": lambda pattern, text: pattern.match(text),
    "fullmatch": lambda pattern, text: pattern.fullmatch(text),
    "search": lambda pattern, text: pattern.search(text),
    "findall": lambda pattern, text: pattern.findall(text),
    "finditer": lambda pattern, text: list(pattern.finditer(text)),
    "split": lambda pattern, text: pattern.split(text),
    "sub": lambda pattern, text: pattern.sub(text[:0], text),
}


def costly_text(pattern: re.Pattern[Any], way: str, texts_max: int | None = None) -> str:
    """Describe a text for which this use of a pattern is not linear; "" when none was found.

    `texts_max`: try no more, always the same sample. A long pattern has more than 100,000.
    """
    for before, pump, behind in _texts(pattern, texts_max):

        def grown(length: int, parts: tuple[str, str, str] = (before, pump, behind)) -> Text:
            text = parts[0] + parts[1] * (length // len(parts[1])) + parts[2]
            return text.encode("latin-1") if isinstance(pattern.pattern, bytes) else text

        if not any(is_linear(lambda text: WAYS[way](pattern, text), grown) for _ in range(2)):
            return f"{before!r}, {pump!r} repeated, {behind!r}"
    return ""


@lru_cache(maxsize=1)  # a pattern is tried in several ways, one after the other
def _texts(pattern: re.Pattern[Any], texts_max: int | None) -> list[tuple[str, str, str]]:
    texts = list(attacks(pattern))
    return texts if texts_max is None or len(texts) <= texts_max else random.Random(0).sample(texts, texts_max)


def is_linear(use: Use, grown: Callable[[int], Text]) -> bool:
    """False when the time of `use` grows faster than the text `grown(length)`, in every one of some attempts."""
    for length in LENGTHS:
        text = grown(length)
        began = time.perf_counter()  # a tenth of the price of CPU time, and never less
        use(text)
        at_most = time.perf_counter() - began
        if at_most <= QUIET_SECONDS or at_most <= GROWTH_MAX * seconds(use, grown(length // 4), 10):
            continue  # further runs of this text could only find a shorter time
        if (taken := seconds(use, text, 3)) > QUIET_SECONDS:
            # A bounded repetition such as {0,255} can match the shorter text at once and fail on the longer one. That
            # is a single step in the time, so the growth is measured beyond it, unless that could take very long.
            beyond = 4 * length if length == LENGTHS[-1] and taken < LONG_SECONDS else length
            return any(growth(use, grown, beyond) <= GROWTH_MAX for _ in range(ATTEMPTS))
    return True


def growth(use: Use, grown: Callable[[int], Text], length: int) -> float:
    """How much longer `use` takes for a text of this length than for one of a quarter of it."""
    return seconds(use, grown(length), 3) / seconds(use, grown(length // 4), 10)


def seconds(use: Use, text: Text, runs: int) -> float:
    """The second least CPU time of several runs, or that of one that takes long.

    The clock of a virtual machine sometimes counts only a part of one run.
    """
    times = list[float]()
    for _ in range(runs):
        began = time.thread_time()
        use(text)
        times.append(time.thread_time() - began)
        if min(times) > LONG_SECONDS:
            break
    return max(*sorted(times)[:2], 1e-9)


def attacks(pattern: re.Pattern[Any]) -> Iterator[tuple[str, str, str]]:
    """What stands before the repetition, what is repeated, and what stands after it."""
    tree = reader.parse(pattern.pattern, pattern.flags & ~re.UNICODE if isinstance(pattern.pattern, bytes) else 0)
    letters = alphabet(tree)
    for whole in dict.fromkeys(_sample(tree, letters, count) for count in (0, 1, 2)):
        places = {
            whole[max(0, at - 2) : at + 2]: at for at in range(len(whole) + 1)
        }  # in a long run one is like another
        for at in places.values():
            near = range(max(0, at - _NEAR), min(len(whole), at + _NEAR))
            pieces = {whole[begin : begin + size] for begin in near for size in (2, 3, 4)}
            yield from product([whole[:at]], sorted({*letters, *pieces}), ("", *letters, f"{whole[at:]}\0"))


def alphabet(tree: Any) -> list[str]:
    """One ASCII character for each way in which the places of a pattern tell characters apart."""
    places = list({repr(place): place for place in _places(tree)}.values())
    found: dict[tuple[bool, ...], str] = {}
    for letter in map(chr, range(128)):
        found.setdefault(tuple(_accepts(place, letter) for place in places), letter)
    return list(found.values())


def _places(tree: Any) -> Iterator[tuple[Any, Any]]:
    """Every part of a pattern that matches one character."""
    for code, value in tree:
        if code in (codes.LITERAL, codes.NOT_LITERAL, codes.ANY, codes.IN):
            yield code, value
        for inner in _inner(value):
            yield from _places(inner)


def _inner(value: Any) -> Iterator[Any]:
    if isinstance(value, reader.SubPattern):
        yield value
    elif isinstance(value, tuple | list):
        for each in value:
            yield from _inner(each)


_CATEGORIES: Final[dict[Any, Callable[[str], bool]]] = {
    codes.CATEGORY_SPACE: str.isspace,
    codes.CATEGORY_DIGIT: str.isdigit,
    codes.CATEGORY_WORD: lambda letter: letter.isalnum() or letter == "_",
    codes.CATEGORY_NOT_SPACE: lambda letter: not letter.isspace(),
    codes.CATEGORY_NOT_DIGIT: lambda letter: not letter.isdigit(),
    codes.CATEGORY_NOT_WORD: lambda letter: not (letter.isalnum() or letter == "_"),
}


def _accepts(place: tuple[Any, Any], letter: str) -> bool:
    code, value = place
    if code is codes.IN:
        is_negated = value[0][0] is codes.NEGATE
        return any(_accepts(each, letter) for each in value[is_negated:]) != is_negated
    if code is codes.RANGE:
        return bool(value[0] <= ord(letter) <= value[1])
    if code is codes.CATEGORY:
        return _CATEGORIES[value](letter)
    if code is codes.ANY:
        return letter != "\n"
    return bool((ord(letter) == value) == (code is codes.LITERAL))


def _sample(tree: Any, letters: list[str], count: int) -> str:
    """A text that fits a pattern, with each repetition `count` times where that may be."""
    return "".join(_sample_of(code, value, letters, count) for code, value in tree)


def _sample_of(code: Any, value: Any, letters: list[str], count: int) -> str:
    if code in (codes.MAX_REPEAT, codes.MIN_REPEAT, codes.POSSESSIVE_REPEAT):
        least, most, repeated = value
        return _sample(repeated, letters, count) * min(max(least, count), most)
    if code in (codes.LITERAL, codes.NOT_LITERAL, codes.ANY, codes.IN):
        return next((letter for letter in letters if letter > " " and _accepts((code, value), letter)), " ")
    if code in (codes.ASSERT, codes.ASSERT_NOT):
        return ""
    choices = list(_inner(value))  # of a group one, of alternatives one of them
    return _sample(choices[min(count, len(choices) - 1)], letters, count) if choices else ""
