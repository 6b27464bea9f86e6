"""The environment, `.env` and MinIO's file, each value with where it was read.        Floor: config (pure).

Called by: load.py. Law: the environment wins over `.env`, and the file that MINIO_CONFIG_ENV_FILE names over both, as
with MinIO; a MYS3D_ variable that is not ours is reported as a mistake.
"""

import io
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from pathlib import Path
from typing import Final

from dotenv.parser import parse_stream

from mys3d.config.record import Problem
from mys3d.config.settings import BY_VARIABLE, OTHER_VARIABLES, SETTINGS
from mys3d.config.sources import DOTENV_NAME, no_file
from mys3d.messages import Message

ENV_FILE: Final = "MINIO_CONFIG_ENV_FILE"
_PROFILE: Final = "MYS3D_PROFILE"
_USUAL: Final = "config.env"  # images of MinIO name it, whether it is there or not
_OUR_SECRETS: Final = {name for each in SETTINGS if each.is_secret for name in (each.variable, each.ancestor) if name}
_MINIO_KEYS: Final = re.compile(r"MINIO_(ROOT_USER|ROOT_PASSWORD|ACCESS_KEY|SECRET_KEY|NOTIFY_WEBHOOK_AUTH_TOKEN\w*)")
_MINIO_LINE: Final = re.compile(r"(?:export\s+)?(\w+)=(.*)")
_COMMENT: Final = re.compile(r"\s#")
_QUOTED: Final = re.compile(r"""(["'])(.*)\1""")
_COMMENT_AFTER_BARE_VALUE: Final = re.compile(r"""[^=]*=\s*[^\s"'].*\s#""")

# Kubernetes puts MYS3D_PORT=tcp://... and the like into pods when a service is called mys3d.
_SERVICE_LINK_PREFIXES: Final = ("MYS3D_SERVICE_", "MYS3D_PORT_")
_SERVICE_LINK_NAME: Final = "MYS3D_PORT"


@dataclass(slots=True)
class Variables:
    """Name -> (value, where it was read). Empty values count as not set."""

    found: dict[str, tuple[str, str]] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)


def read_variables(environ: Mapping[str, str], dotenv: str, read_file: Callable[[Path], str] = no_file) -> Variables:
    """`read_file` raises OSError or UnicodeDecodeError."""
    variables = Variables()
    _add(_assignments(dotenv, DOTENV_NAME, variables), variables)
    _add([(name, value, name) for name, value in environ.items()], variables)
    if ENV_FILE in variables.found:
        _add(_minio_file(*variables.found[ENV_FILE], read_file, variables), variables)
    return variables


def _add(entries: list[tuple[str, str, str]], variables: Variables) -> None:
    for name, value, where in entries:
        text = value.strip()
        if text and _is_ours(name, text, where, variables):
            variables.found[name] = (text, where)
            if text != value and (name in _OUR_SECRETS or _MINIO_KEYS.fullmatch(name)):
                variables.warnings.append(f"{where}: the white space around this value is not part of it")


def _minio_file(
    path: str, where: str, read_file: Callable[[Path], str], variables: Variables
) -> list[tuple[str, str, str]]:
    problems = variables.problems
    try:
        return _minio_assignments(read_file(Path(path)), path, variables)
    except OSError as error:
        if path == _USUAL and isinstance(error, FileNotFoundError):
            return []
        problems.append(Problem(where, f"{path} cannot be read: {error.strerror}"))
    except UnicodeDecodeError:
        problems.append(Problem(where, f"{path} cannot be read as text: save it as UTF-8"))
    return []


def _minio_assignments(text: str, file: str, variables: Variables) -> list[tuple[str, str, str]]:
    """Keys and secrets are read as MinIO reads them: all that follows `=`, without one pair of quotes around it.

    Other lines may also have comments and escapes, as in `.env`.
    """
    keys, others = [], []
    for number, line in enumerate(text.split("\n"), 1):
        found = _MINIO_LINE.fullmatch(line.strip())
        if found is None or not _MINIO_KEYS.fullmatch(found[1]):
            others.append(line)
            continue
        others.append("")
        quoted, where = _QUOTED.fullmatch(found[2]), f"{file}:{number}:1 {found[1]}"
        keys.append((found[1], quoted[2] if quoted else found[2], where))
        if not quoted and _COMMENT.search(found[2]):
            variables.warnings.append(f"{where}: as with MinIO, the # and what follows it are part of this value")
    return [*_assignments("\n".join(others), file, variables), *keys]


def _assignments(text: str, file: str, variables: Variables) -> list[tuple[str, str, str]]:
    entries = []
    for binding in parse_stream(io.StringIO(text)):
        where = f"{file}:{binding.original.line + _leading_lines(binding.original.string)}:1"
        if binding.error:
            variables.problems.append(Problem(where, "this line is not NAME=value"))
        elif binding.key is not None:
            entries.append((binding.key, binding.value or "", f"{where} {binding.key}"))
            if binding.key in _OUR_SECRETS and _COMMENT_AFTER_BARE_VALUE.match(binding.original.string):
                remedy = "put the secret in quotes to show where it ends"
                variables.warnings.append(f"{where} {binding.key}: the # starts a comment; {remedy}")
    return entries


def _leading_lines(text: str) -> int:
    """A binding of python-dotenv starts with the blank lines before it."""
    return text[: len(text) - len(text.lstrip())].count("\n")


def _is_ours(name: str, value: str, where: str, variables: Variables) -> bool:
    """False for a variable that configures nothing: a service link (noted), an unknown MYS3D_ name (a problem)."""
    is_link = name == _SERVICE_LINK_NAME and value.startswith("tcp://")
    if is_link or name.startswith(_SERVICE_LINK_PREFIXES):
        variables.notes.append(f"{name} is a service link of Kubernetes, it configures nothing")
        return False
    if name == _PROFILE and where != name:  # ignoring it would send a command to a node of this machine
        variables.problems.append(Problem(where, str(Message("config.profile-in-file"))))
        return False
    if not name.startswith("MYS3D_") or name in BY_VARIABLE or name in OTHER_VARIABLES:
        return True
    near = get_close_matches(name, [*BY_VARIABLE, *OTHER_VARIABLES], n=1)
    guess = f" - did you mean {near[0]}?" if near else ""
    variables.problems.append(Problem(where, f"unknown variable{guess}"))
    return False
