"""cluster.toml as typed values that know their line and column.        Floor: config (pure). Called by: load.py.

Law: lines are exact without a parser of our own: a statement starts after the longest readable prefix of the file in
which its path does not exist yet, because no prefix that ends inside a statement can be read.
"""

import re
import tomllib
from difflib import get_close_matches
from typing import Any, Final

import msgspec

from mys3d.config.record import Problem
from mys3d.config.settings import BY_PATH, TABLES
from mys3d.messages.syntax import stray_character

_PLACE: Final = re.compile(r"(.*) \(at (?:line (\d+), column (\d+)|end of document)\)", re.DOTALL)
_WORD: Final = re.compile(r"[\w-]+")

# A secret is never printed, not even a misplaced one: these lines are shown that begin a table or a value, under names
# that promise none.
_HARMLESS: Final = re.compile(r"\s*+(\[[\w. -]*\]?|[^=\"'\[]+=)")
_SECRET: Final = re.compile(r"secret|pass|key|token", re.IGNORECASE)


class TomlText(msgspec.Struct, frozen=True):
    """A file's name and lines, and what was read from it: path -> value."""

    name: str
    lines: tuple[str, ...]
    found: dict[str, object]
    problems: tuple[Problem, ...]

    def problem_at(self, path: str, message: str) -> Problem:
        line, column = locate(self.lines, path)
        return problem_in(self.name, self.lines, line, column, message)


def read_toml(name: str, text: str) -> TomlText:
    """Return the known keys of a file, and a problem for everything else in it."""
    lines = tuple(text.splitlines())
    try:
        document = tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        return TomlText(name, lines, {}, (syntax_problem(name, lines, error),))
    found: dict[str, object] = {}
    unknown: list[tuple[int, int, str]] = []
    for table, content in document.items():
        if table not in TABLES:
            unknown.append((*locate(lines, table), f'unknown table "{table}"{_guess(table, list(TABLES))}'))
        elif not isinstance(content, dict):
            unknown.append((*locate(lines, table), f"{table} must be a table, written [{table}]"))
        else:
            unknown += _take_table(lines, table, content, found)
    problems = tuple(problem_in(name, lines, *entry) for entry in sorted(unknown))
    return TomlText(name, lines, found, problems)


def _take_table(
    lines: tuple[str, ...], table: str, content: dict[str, Any], found: dict[str, object]
) -> list[tuple[int, int, str]]:
    known = [path.split(".")[1] for path in BY_PATH if path.startswith(f"{table}.")]
    unknown = []
    for key, value in content.items():
        if key in known:
            found[f"{table}.{key}"] = value
        else:
            unknown.append(
                (*locate(lines, f"{table}.{key}"), f'unknown key "{key}" in [{table}]{_guess_key(table, key, known)}')
            )
    return unknown


def _guess_key(table: str, key: str, known: list[str]) -> str:
    """A near name of the same table, else the table in which this very key does exist."""
    elsewhere = [path for path in BY_PATH if path.endswith(f".{key}")]
    return _guess(key, known) or (f" - it belongs to [{elsewhere[0].split('.')[0]}]" if elsewhere else "")


def _guess(word: str, known: list[str]) -> str:
    near = get_close_matches(word, known, n=1, cutoff=0.6)
    return f' - did you mean "{near[0]}"?' if near else ""


def locate(lines: tuple[str, ...], path: str) -> tuple[int, int]:
    """Return the 1-based line and column where the statement that makes `path`, a table and a key, starts."""
    return place_of(lines, tuple(path.split(".", 1)))


def place_of(lines: tuple[str, ...], parts: tuple[str, ...]) -> tuple[int, int]:
    """As `locate`, for a path of any depth. What is missing is where the table around it starts."""
    while parts and not _has(_readable(lines, len(lines)), parts):
        parts = parts[:-1]
    if not parts:
        return 1, 1
    without, complete = 0, len(lines)  # readable prefixes: the one has no such path yet, the other has it
    while (count := _readable_between(lines, without, complete)) is not None:
        if _has(_readable(lines, count), parts):
            complete = count
        else:
            without = count
    return without + 1, _column(lines[without], parts[-1])


def _readable_between(lines: tuple[str, ...], low: int, high: int) -> int | None:
    """A number of lines between these that can be read by themselves, near the middle. None: one statement is there."""
    middle = (low + high) // 2
    near = [*range(middle, low, -1), *range(middle + 1, high)]
    return next((count for count in near if _readable(lines, count) is not None), None)


def _readable(lines: tuple[str, ...], count: int) -> dict[str, Any] | None:
    try:
        return tomllib.loads("\n".join(lines[:count]) + "\n")
    except tomllib.TOMLDecodeError:
        return None


def _has(document: object, parts: tuple[str, ...]) -> bool:
    for part in parts:
        if not isinstance(document, dict) or part not in document:
            return False
        document = document[part]
    return True


def _column(line: str, key: str) -> int:
    """Where the key itself stands in the line: it may be dotted, or inside an inline table."""
    found = next((word.start() for word in _WORD.finditer(line) if word[0] == key), line.find(key))
    return (found if found >= 0 else len(line) - len(line.lstrip())) + 1


def syntax_problem(name: str, lines: tuple[str, ...], error: tomllib.TOMLDecodeError) -> Problem:
    match = _PLACE.fullmatch(str(error))
    message = match[1] if match else str(error)
    if match is None or match[2] is None:
        return problem_in(name, lines, max(len(lines), 1), 1, f"this is not TOML: {message}")
    line, column = int(match[2]), int(match[3])
    cause = stray_character("".join(lines[line - 1 : line])[column - 1 : column])
    return problem_in(name, lines, line, column, f"this is not TOML: {cause or message}")


def problem_in(name: str, lines: tuple[str, ...], line: int, column: int, message: str) -> Problem:
    text = lines[line - 1] if 0 < line <= len(lines) else ""
    is_shown = _HARMLESS.match(text) and not _SECRET.search(text)
    return Problem(f"{name}:{line}:{column}", message, f"{line:>5} | {text}" if is_shown else "")
