"""MinIO's variables that restrict access, and which of them a cluster with `minio_access` cannot honour.

Invariant: a value that cannot be read counts as a restriction.
Source: measured with MinIO RELEASE.2025-01-20; docs/decisions/0146-minio-access.md.
"""

import re
from collections.abc import Mapping
from typing import Final

from mys3d import limits
from mys3d.config.minio_server import is_on
from mys3d.messages import Message

ROOT_ACCESS: Final = "MINIO_API_ROOT_ACCESS"
CORS_ORIGINS: Final = "MINIO_API_CORS_ALLOW_ORIGIN"
_BROWSER: Final = "MINIO_BROWSER"
LDAP_ENABLE: Final = "MINIO_IDENTITY_LDAP_ENABLE"
LDAP_SERVER: Final = "MINIO_IDENTITY_LDAP_SERVER_ADDR"
_PLUGIN: Final = Message("minio_access.plugin-decides")
# Servers that decide about access or hold the users, each with what would go wrong without it.
SERVERS: Final = {
    "MINIO_POLICY_PLUGIN_URL": _PLUGIN,
    "MINIO_POLICY_OPA_URL": _PLUGIN,
    "MINIO_IAM_OPA_URL": _PLUGIN,
    LDAP_SERVER: Message("minio_access.users-in-ldap"),
    "MINIO_ETCD_ENDPOINTS": Message("minio_access.users-in-etcd"),
}
# Limits of sessions, each with the longest that such a session lasts here.
_DURATIONS: Final = {
    "MINIO_STS_DURATION": limits.own_session_seconds_max,
    "MINIO_BROWSER_SESSION_DURATION": limits.console_session_seconds,
}
ACCESS_VARIABLES: Final = (ROOT_ACCESS, CORS_ORIGINS, _BROWSER, LDAP_ENABLE, *SERVERS, *_DURATIONS)

_DURATION: Final = re.compile(r"(?:([0-9]{1,9})h)?(?:([0-9]{1,9})m)?(?:([0-9]{1,9})s)?")


def _is_off(text: str) -> bool:
    """True for a switch that is set to anything but one of MinIO's words for on."""
    try:
        return bool(text) and not is_on(text)
    except ValueError:
        return True


def is_browser_off(variables: Mapping[str, str]) -> bool:
    return _is_off(variables.get(_BROWSER, ""))


def refuses_root(text: str) -> bool:
    """True for a value of ROOT_ACCESS with which MinIO refuses root: any but `on`, even `true` and `ON`."""
    return text not in ("", "on")


def servers_in_use(variables: Mapping[str, str]) -> list[str]:
    """The names in SERVERS that MinIO would follow."""
    is_ldap_off = _is_off(variables.get(LDAP_ENABLE, ""))
    return [name for name in SERVERS if variables.get(name) and not (name == LDAP_SERVER and is_ldap_off)]


def variable_refusals(variables: Mapping[str, str]) -> list[Message]:
    """Why a node with these variables would allow what MinIO denies. Empty: it would not."""
    refusals = [
        Message("minio_access.server-variable", name=name, why=SERVERS[name]) for name in servers_in_use(variables)
    ]
    for name, seconds_here in _DURATIONS.items():
        if name in variables and _seconds(variables[name]) < seconds_here:
            refusals.append(Message("minio_access.session-variable", name=name, seconds=seconds_here))
    return refusals


def _seconds(text: str) -> int:
    """The seconds of a duration such as `1h30m`. 0: it has another form."""
    duration = _DURATION.fullmatch(text)
    hours, minutes, seconds = map(int, duration.groups("0")) if duration else (0, 0, 0)
    return 3600 * hours + 60 * minutes + seconds
