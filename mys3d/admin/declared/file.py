"""Reads the file that declares buckets and users, and the files and variables it names.

Invariant: every fault is reported at once, with its line; no secret is ever a part of one. A secret that cannot be read
is no fault here: it is needed only while its key is missing.
"""

import json
import tomllib
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.admin.calls import DeclaredFault
from mys3d.admin.declared.state import END, SWITCH, State, date_as_text, read_state
from mys3d.admin.declared.values import CONFIGURATIONS, Document
from mys3d.config import Problem
from mys3d.config.saved_text import decode, why_not_text
from mys3d.config.toml_text import place_of, problem_in, syntax_problem
from mys3d.messages import Message
from mys3d.messages.syntax import json_fault


class DeclaredFile(msgspec.Struct, frozen=True):
    """What a file says, with the content of others in place, and what is wrong with it."""

    name: str
    lines: tuple[str, ...]  # empty: it is JSON, whose lines are not known
    document: Document
    state: State
    problems: tuple[Problem, ...]

    @property
    def text(self) -> str:
        """The document for the admin API, with the secrets that were read."""
        return json.dumps(self.document, separators=(",", ":"), default=date_as_text)

    def problem_of(self, fault: DeclaredFault) -> Problem:
        return _problem(self.name, self.lines, fault)


def read_declared(path: Path, environ: Mapping[str, str]) -> DeclaredFile:
    """Read TOML, or JSON with the same content. Files that it names lie beside it."""
    name = str(path)
    try:
        text = decode(_content(path))
    except OSError as error:
        return _broken(name, Problem(name, f"cannot be read: {error.strerror or error}"))
    except UnicodeDecodeError as error:
        return _broken(name, Problem(name, why_not_text(error)))
    lines = () if text.lstrip().startswith(("{", "//", "/*")) else tuple(text.splitlines())
    try:
        document = tomllib.loads(text) if lines else json.loads(text or "{}")
    except tomllib.TOMLDecodeError as error:
        return _broken(name, syntax_problem(name, lines, error))
    except json.JSONDecodeError as error:
        line, column, cause = json_fault(error)
        return _broken(name, Problem(f"{name}:{line}:{column}", f"this is not JSON: {cause or error.msg}"))
    except (RecursionError, ValueError):  # the latter for a number of thousands of digits
        return _broken(name, Problem(name, str(Message("declared.too-deep"))))
    faults = [*_check_whole(document, lines), *_gather(document, path.parent, environ)]
    state = read_state(document)
    broken = {fault.path for fault in faults}
    faults += [fault for fault in state.faults if fault.path not in broken]
    problems = [_problem(name, lines, fault) for fault in faults[: limits.declared_faults_max]]
    if len(faults) > len(problems):
        problems.append(Problem(name, f"and {len(faults) - len(problems)} more faults"))
    return DeclaredFile(name, lines, document, state, tuple(problems))


def _check_whole(document: Document, lines: tuple[str, ...]) -> list[DeclaredFault]:
    """TOML that is cut short is mostly still TOML. So a managed file begins with its switch and says where it ends."""
    if not lines or document.get("managed") is not True:
        return []
    if next(iter(document)) not in SWITCH:
        return [DeclaredFault(("managed",), Message("declared.switch-is-first"))]
    last = next(words for line in reversed(lines) if (words := line.partition("#")[0].strip()))
    if END not in document:
        return [DeclaredFault(("managed",), Message("declared.needs-end"))]
    return [] if "".join(last.split()) == f"[{END}]" else [DeclaredFault((END,), Message("declared.end-is-last"))]


def _broken(name: str, problem: Problem) -> DeclaredFile:
    return DeclaredFile(name, (), {}, State(), (problem,))


def _problem(name: str, lines: tuple[str, ...], fault: DeclaredFault) -> Problem:
    if not lines:
        return Problem(f"{name}: {'.'.join(fault.path)}" if fault.path else name, str(fault.message))
    return problem_in(name, lines, *place_of(lines, fault.path), str(fault.message))


def _content(path: Path) -> bytes:
    """Raises OSError, also for a file that is too long."""
    with path.open("rb") as file:
        data = file.read(limits.declared_bytes_max + 1)
    if len(data) > limits.declared_bytes_max:
        raise OSError(f"expected at most {limits.declared_bytes_max} bytes")
    return data


def _gather(document: dict[str, Any], folder: Path, environ: Mapping[str, str]) -> list[DeclaredFault]:
    """Put the content of files and variables where they are named. Values of a wrong type are left to `read_state`."""
    faults = []
    policies, buckets = _table(document, "policies"), _table(document, "buckets")
    places: list[tuple[dict[str, Any], str, tuple[str, ...]]] = [
        *((policies, name, ("policies", name)) for name in policies),
        *((_table(buckets, name), key, ("buckets", name, key)) for name in buckets for key in _IN_FILES),
    ]
    for table, name, path in places:
        value = table.get(name)
        if isinstance(value, str):
            try:
                table[name] = json.loads(decode(_content(folder / value)))
            except (OSError, ValueError, RecursionError) as error:
                why = _why_unreadable(error)
                faults.append(DeclaredFault(path, Message("declared.unreadable-file", file=value, cause=why)))
    for user in _table(document, "users").values():
        for table in (user, *_table(user, "keys").values()):
            _put_secret(table, folder, environ)
    for table in _table(document, "targets").values():
        _put_secret(table, folder, environ)
    return faults


def _why_unreadable(error: Exception) -> str | Message:
    if isinstance(error, OSError):
        return error.strerror or str(error)
    if isinstance(error, UnicodeDecodeError):
        return f"it {why_not_text(error)}"
    if isinstance(error, json.JSONDecodeError):
        line, column, cause = json_fault(error)
        return Message("declared.file-not-json", error=f"line {line}, column {column}: {cause or error.msg}")
    return Message("declared.file-not-json", error=str(error))


def _put_secret(table: object, folder: Path, environ: Mapping[str, str]) -> None:
    if not isinstance(table, dict):
        return
    file, variable = table.get(_FILE), table.get(_VARIABLE)
    if isinstance(file, str) and "secret" not in table:
        try:
            table["secret"] = decode(_content(folder / file)).strip("\n")
        except (OSError, UnicodeDecodeError):
            return
        del table[_FILE]
    elif isinstance(variable, str) and environ.get(variable) and "secret" not in table:
        table["secret"] = environ[variable]
        del table[_VARIABLE]


_IN_FILES: Final = ("policy", *CONFIGURATIONS)
_FILE: Final = "secret_file"
_VARIABLE: Final = "secret_env"


def _table(parent: object, name: str) -> dict[str, Any]:
    found = parent.get(name) if isinstance(parent, dict) else None
    return found if isinstance(found, dict) else {}
