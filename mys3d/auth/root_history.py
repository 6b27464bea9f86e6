"""The digests by which a cluster with `minio_access` recognises keys that root has had.

Invariant: a key is recorded before it is replaced, because a node may be configured with it and not have restarted yet.
Source: docs/decisions/0146-minio-access.md.
"""

from typing import Final

import trio

from mys3d.auth.slow_hash import derive_key
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ReplaceRootKey

_DIGEST_BYTES: Final = 16


async def digest_of_key(first: Credential, access_key: str, secret: str) -> bytes:
    """`first`: root's first key. The hash is slow because backups contain it, and root's secret opens them."""
    salt = f"{first.created_at} {access_key}".encode()
    return (await trio.to_thread.run_sync(derive_key, secret, salt))[:_DIGEST_BYTES]


async def command_to_record(ports: Ports, vault: Vault, key: Credential) -> ReplaceRootKey | None:
    """Return the command that records a key. None: it is not root's present one, or needs no record."""
    view = ports.registry.view()
    if not key.is_root or key.is_disabled or not queries.settings(view).has_minio_access:
        return None
    if (first := queries.credential(view, AccessKey(key.root_id))) is None:
        return None
    try:
        secret = vault.open(key.access_key, key.sealed_secret)
    except Unavailable:  # a reset is the remedy for a secret that does not open, so it must go on
        return None
    digest = await digest_of_key(first, key.access_key, secret)
    if digest in first.configured_digests:
        return None
    return ReplaceRootKey(key.access_key, key.access_key, b"", vault.generation, digest)
