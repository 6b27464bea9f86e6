"""The keys that encrypt objects: made, given new versions, listed.

Invariant: a key is made here and is never shown, to no one.
"""

from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.auth import data_keys
from mys3d.auth.vault import Vault
from mys3d.duties.membership.key_rotation import check_software
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.encryption import DIGEST_KEY, EncryptionKey
from mys3d.ports import Ports
from mys3d.registry import queries


@handles(calls.AddEncryptionKey)
async def add(ports: Ports, vault: Vault, request: calls.AddEncryptionKey) -> calls.EncryptionKeyInfo:
    """Raises Rejected (NAME_TAKEN, TOO_LARGE), Unavailable, OutcomeUnknown."""
    await _check(ports)
    if queries.newest_key(ports.registry.view(), request.name) is not None:
        raise Rejected(Reason.NAME_TAKEN, request.name)
    return _shown(await data_keys.add_key(ports, vault, request.name, 1))


@handles(calls.RotateEncryptionKey)
async def rotate(ports: Ports, vault: Vault, request: calls.RotateEncryptionKey) -> calls.EncryptionKeyInfo:
    """Raises Rejected (INVALID_COMMAND: there is no such key; TOO_LARGE), Unavailable, OutcomeUnknown."""
    await _check(ports)
    found = queries.newest_key(ports.registry.view(), request.name)
    if found is None:
        raise Rejected(Reason.INVALID_COMMAND, Message("kms.unknown-key", name=request.name))
    return _shown(await data_keys.add_key(ports, vault, request.name, found.number + 1))


@handles(calls.ListEncryptionKeys)
async def list_all(ports: Ports, request: calls.ListEncryptionKeys) -> list[calls.EncryptionKeyInfo]:
    """Raises Unavailable."""
    await ports.registry.barrier()
    found = await ports.registry.scan(queries.encryption_keys)
    newest = {key.name: key for key in reversed(found) if key.name != DIGEST_KEY}
    return [_shown(newest[name]) for name in sorted(newest)]


async def _check(ports: Ports) -> None:
    """Raises Unavailable while some node's software does not know such keys; Rejected with a key server."""
    if ports.key_server is not None:
        raise Rejected(Reason.INVALID_COMMAND, Message("kms.keys-in-server"))
    await ports.registry.barrier()
    check_software(ports.registry.view())


def _shown(key: EncryptionKey) -> calls.EncryptionKeyInfo:
    return calls.EncryptionKeyInfo(name=key.name, versions=key.number, changed_at=key.created_at)
