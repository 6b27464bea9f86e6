"""Finds the restrictions of a MinIO that a takeover of its volume would lose.

Invariant: a restriction in MinIO's variables or in its stored configuration is either kept by `minio_access`, or is a
reason to refuse. A stored configuration that cannot be read is one too. As in MinIO, a variable wins over it.
Source: docs/decisions/0146-minio-access.md.
"""

from collections.abc import Mapping, Sequence
from typing import Final

import msgspec

from mys3d.config import NodeConfig
from mys3d.config.minio_access import (
    CORS_ORIGINS,
    LDAP_ENABLE,
    LDAP_SERVER,
    ROOT_ACCESS,
    SERVERS,
    refuses_root,
    servers_in_use,
    variable_refusals,
)
from mys3d.errors import message_of
from mys3d.importer.source import Unreadable
from mys3d.importer.volume.reader import Volume
from mys3d.messages import Message
from mys3d.runtime.decoding import decode_json

# By variable: the subsystem and the key under which `mc admin config set` stores the same.
_STORED_AS: Final = {
    ROOT_ACCESS: ("api", "root_access"),
    CORS_ORIGINS: ("api", "cors_allow_origin"),
    "MINIO_POLICY_PLUGIN_URL": ("policy_plugin", "url"),
    "MINIO_POLICY_OPA_URL": ("policy_opa", "url"),
    LDAP_ENABLE: ("identity_ldap", "enable"),
    LDAP_SERVER: ("identity_ldap", "server_addr"),
    "MINIO_ETCD_ENDPOINTS": ("etcd", "endpoints"),
}
_DEFAULT_TARGET: Final = "_"


class _Entry(msgspec.Struct, frozen=True):
    key: str
    value: str


_Configuration = dict[str, Mapping[str, Sequence[_Entry] | None] | None]  # by subsystem and target


async def refusals(config: NodeConfig, volume: Volume) -> list[Message]:
    """Why a takeover would allow what MinIO denied, each with the way on. Writes nothing. Raises Unavailable."""
    variables = config.minio_restrictions
    try:
        stored = _as_variables(await volume.configuration())
    except Unreadable as error:
        return [*variable_refusals(variables), Message("minio_access.configuration-unreadable", why=message_of(error))]
    return [*variable_refusals(variables), *_stored_refusals(stored, config)]


def _as_variables(data: bytes | None) -> dict[str, str]:
    """The stored restrictions under the names of their variables. Raises Unreadable."""
    try:
        subsystems: _Configuration = {} if data is None else decode_json(data, _Configuration)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        # The cause is left out: its text could quote a secret.
        raise Unreadable(Message("minio_access.configuration-unknown")) from None
    return {
        name: entry.value
        for name, (subsystem, key) in _STORED_AS.items()
        for entry in (subsystems.get(subsystem) or {}).get(_DEFAULT_TARGET) or ()
        if entry.key == key
    }


def _stored_refusals(stored: Mapping[str, str], config: NodeConfig) -> list[Message]:
    variables = config.minio_restrictions
    refused = [
        Message("minio_access.stored-server", subsystem=_STORED_AS[name][0], why=SERVERS[name])
        for name in servers_in_use({**stored, **variables})
        if stored.get(name)
    ]
    if refuses_root(stored.get(ROOT_ACCESS, "")) and ROOT_ACCESS not in variables:
        refused.append(_needs_variable(ROOT_ACCESS, "off"))
    origins = stored.get(CORS_ORIGINS, "")
    if origins and "*" not in origins.split(",") and CORS_ORIGINS not in variables:
        refused.append(_needs_variable(CORS_ORIGINS, origins))
    return refused


def _needs_variable(name: str, value: str) -> Message:
    return Message("minio_access.stored-restriction", setting=" ".join(_STORED_AS[name]), name=name, value=value)
