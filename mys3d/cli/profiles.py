"""Named profiles: the address of a node on another machine, and an access key for it.

Invariant: a profile is one file that only its owner can read. While one is chosen, no command looks for a node of this
machine.
Source: docs/decisions/0112-profiles-sign-admin-calls-with-access-keys.md.
"""

import os
import re
import shlex
from pathlib import Path
from typing import Final

import click
import msgspec

from mys3d.cli.failure import Exit, Failure
from mys3d.cli.suggestions import PROFILE, named_profile
from mys3d.config.saved_text import decode
from mys3d.filesystem.durable import write_aside

VARIABLE: Final = "MYS3D_PROFILE"
_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,63}")
_SUFFIX: Final = ".json"


class Profile(msgspec.Struct, frozen=True, omit_defaults=True):
    name: str
    url: str  # of the admin port; it has a path only behind a proxy that removes it
    access_key: str
    secret_key: str
    authority: str = ""  # PEM certificates to trust; empty: those of the system
    fingerprint: str = ""  # the SHA-256 of the only certificate to accept, in hex; empty: an authority decides

    def __repr__(self) -> str:
        return f"Profile({self.name!r}, {self.url!r})"


# How a command reaches the admin API: by the directory of a node on this machine, or by a profile.
AdminAccess = Path | Profile


def _note(context: click.Context, _option: click.Parameter, name: str | None) -> None:
    if name is not None:
        context.meta[PROFILE] = name


profile_option: Final = click.option(
    "--profile",
    metavar="NAME",
    expose_value=False,
    callback=_note,
    help=f"Use the node of this profile, on another machine [{VARIABLE}].",
)


def chosen_profile(data: str | None) -> str | None:
    """The name of the profile of the running command. `data`: its --data. An option wins over a variable."""
    typed = named_profile()
    if typed is not None and data is not None:
        raise Failure("--profile and --data exclude each other", "give only one of them", Exit.USAGE)
    if typed is not None or data:
        return typed
    name = os.environ.get(VARIABLE) or None
    if name is not None and os.environ.get("MYS3D_DATA"):
        raise Failure(f"both {VARIABLE} and MYS3D_DATA are set", "add --profile NAME or --data DIR", Exit.USAGE)
    return name


def refuse_profile(data: str | None) -> None:
    """End a command that works only on this machine, if a profile is chosen. `data`: its --data."""
    if chosen_profile(data) is not None:
        raise only_local(click.get_current_context().command_path)


def only_local(command: str) -> Failure:
    hint = f"type it on the machine of the node; to use this machine, omit --profile and unset {VARIABLE}"
    return Failure(f"`{command}` works only on the machine where you type it, not through a profile", hint, Exit.USAGE)


def path_at_node(access: AdminAccess, path: str) -> str:
    """The absolute form of a path that the node will open. The working directory of another machine means nothing."""
    if not isinstance(access, Profile):
        return str(Path(path).expanduser().absolute())
    if not path.startswith("/"):
        raise Failure(f"expected an absolute path on the machine of {access.name}, found {path}", code=Exit.USAGE)
    return str(Path(path))


def folder() -> Path:
    """Source: the XDG Base Directory Specification, which says to ignore a relative path."""
    given = Path(os.environ.get("XDG_CONFIG_HOME", ""))
    return (given if given.is_absolute() else Path.home() / ".config") / "mys3d" / "profiles"


def file_of(name: str) -> Path:
    if not _NAME.fullmatch(name):
        expected = "up to 64 letters, digits, dots, dashes and underscores that begin with a letter or a digit"
        raise Failure(f"the name of a profile is {expected}, found {name!r}", code=Exit.USAGE)
    return folder() / f"{name}{_SUFFIX}"


def names() -> list[str]:
    return sorted(path.stem for path in folder().glob(f"*{_SUFFIX}") if _NAME.fullmatch(path.stem))


def unknown(name: str) -> Failure:
    return Failure(f"there is no profile {name}", "mys3d profile list", Exit.NOT_FOUND)


def read_profile(name: str) -> Profile:
    """Ends the command if it is missing or damaged, or if other accounts can read its secret."""
    path = file_of(name)
    try:
        mode, text = path.stat().st_mode, path.read_bytes()
    except FileNotFoundError as error:
        raise unknown(name) from error
    if mode & 0o077:
        hint = f"chmod 600 {shlex.quote(str(path))}"
        raise Failure(f"{path} holds a secret key, and other accounts have access to it", hint, Exit.CONFIG)
    try:
        return msgspec.structs.replace(msgspec.json.decode(decode(text), type=Profile), name=name)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        hint = f"mys3d profile add {name} URL --replace"
        raise Failure(f"{path} is not a profile: {error}", hint, Exit.CONFIG) from error


def write_profile(profile: Profile) -> None:
    """Raises OSError."""
    path = file_of(profile.name)
    path.parent.mkdir(0o700, parents=True, exist_ok=True)
    write_aside(path, msgspec.json.format(msgspec.json.encode(profile)) + b"\n")
