"""What opens the secrets of access keys, sealed under root's secret key.        Floor: backup. Called by: cli.

Law: the secrets in a backup can be read only with root's secret key of the time when it was made.
"""

import os
from collections.abc import Sequence
from typing import Final

from mys3d.auth import cluster_keys
from mys3d.auth.cluster_keys import WrongKey
from mys3d.auth.slow_hash import derive_key
from mys3d.backup.format import Secrets

_PURPOSE: Final = b"what opens the secrets of a backup"
_SALT_BYTES: Final = 16
_OPENER_BYTES: Final = 32


def seal(openers: Sequence[bytes], access_key: str, secret: str) -> Secrets:
    salt, nonce = os.urandom(_SALT_BYTES), os.urandom(cluster_keys.NONCE_BYTES)
    return Secrets(access_key, salt, cluster_keys.seal(derive_key(secret, salt), _PURPOSE, b"".join(openers), nonce))


def unseal(secrets: Secrets, secret: str) -> list[bytes] | None:
    """None: it is not root's secret key of that time."""
    try:
        found = cluster_keys.unseal(derive_key(secret, secrets.salt), _PURPOSE, secrets.sealed)
    except WrongKey:
        return None
    return [found[start : start + _OPENER_BYTES] for start in range(0, len(found), _OPENER_BYTES)]
