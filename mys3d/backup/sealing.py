"""What opens the secrets of access keys, sealed under root's secret key.        Floor: backup. Called by: cli.

Law: the secrets in a backup can be read only with root's secret key of the time when it was made.
Source: RFC 7914 (scrypt): a configured secret may be short, so each guess has to cost something.
"""

import hashlib
import os
from collections.abc import Sequence
from typing import Final

from mys3d.auth import cluster_keys
from mys3d.auth.cluster_keys import WrongKey
from mys3d.backup.format import Secrets

_PURPOSE: Final = b"what opens the secrets of a backup"
_SALT_BYTES: Final = 16
_OPENER_BYTES: Final = 32
_COST: Final = {"n": 2**15, "r": 8, "p": 1, "maxmem": 2**26, "dklen": 32}  # 32 MiB and about 0.1 s a guess


def seal(openers: Sequence[bytes], access_key: str, secret: str) -> Secrets:
    salt, nonce = os.urandom(_SALT_BYTES), os.urandom(cluster_keys.NONCE_BYTES)
    return Secrets(access_key, salt, cluster_keys.seal(_key(secret, salt), _PURPOSE, b"".join(openers), nonce))


def unseal(secrets: Secrets, secret: str) -> list[bytes] | None:
    """None: it is not root's secret key of that time."""
    try:
        found = cluster_keys.unseal(_key(secret, secrets.salt), _PURPOSE, secrets.sealed)
    except WrongKey:
        return None
    return [found[start : start + _OPENER_BYTES] for start in range(0, len(found), _OPENER_BYTES)]


def _key(secret: str, salt: bytes) -> bytes:
    return hashlib.scrypt(secret.encode(), salt=salt, **_COST)
