"""What each call of an API declares about itself.        Floor: model (pure). Called by: the tables of all APIs, api.

Law: the request pipeline decides by these declarations, and never by the name of a call, a module or a field.
"""

import enum
from collections.abc import Iterable, Mapping
from typing import Final
from urllib.parse import urlsplit

import msgspec

HIDDEN: Final = "..."  # stands in the place of a secret


class Impact(enum.Enum):
    """What a call can do."""

    READ = enum.auto()  # it changes nothing and shows no secret
    CHANGE = enum.auto()
    GRANT = enum.auto()  # it can create or widen someone's access, or shows a secret that gives access


class Secrecy(enum.Enum):
    """How much of a field is secret."""

    WHOLE = enum.auto()
    URL = enum.auto()  # all but its host and port: user, path and query often hold a token
    OPTIONS = enum.auto()  # of a list of NAME=VALUE, the values


class Declaration(msgspec.Struct, frozen=True):
    """The security properties of one call."""

    permission: str  # as policies name it
    impact: Impact
    secrets: Mapping[str, Secrecy] = msgspec.field(default_factory=dict)  # by the names that fields have on the wire
    needs_majority: bool = True  # False: it explains an outage, so the rights that this node knows last decide


def hidden(*names: str) -> dict[str, Secrecy]:
    """Fields that are secret as a whole."""
    return dict.fromkeys(names, Secrecy.WHOLE)


def check_secrets(secrets: Mapping[str, Secrecy], fields: Iterable[str]) -> None:
    """A mistyped name would leave its field in the logs."""
    assert secrets.keys() <= set(fields), f"secrets that are no fields: {sorted(secrets.keys() - set(fields))}"


def without_secrets(secrets: Mapping[str, Secrecy], fields: Mapping[str, object]) -> dict[str, object]:
    """The fields of a request as logs and terminals may show them."""
    return {name: _shown(secrets[name], value) if name in secrets else value for name, value in fields.items()}


def _shown(secrecy: Secrecy, value: object) -> object:
    if secrecy is Secrecy.URL and isinstance(value, str):
        return _host_of(value)
    if secrecy is Secrecy.OPTIONS and isinstance(value, list | tuple):
        return [str(option).partition("=")[0] for option in value]
    return HIDDEN


def _host_of(url: str) -> str:
    """A password with an unescaped slash looks like a host, so a URL with an `@` after its host is hidden whole."""
    try:
        parts = urlsplit(url if "://" in url else f"//{url}")
    except ValueError:
        return HIDDEN
    return HIDDEN if "@" in parts.path + parts.query + parts.fragment else parts.netloc.rpartition("@")[2]
