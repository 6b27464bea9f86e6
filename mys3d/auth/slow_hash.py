"""Derives a key from root's secret, for whatever ends up in a backup.

Source: RFC 7914 (scrypt): a configured secret may be short, so each guess has to cost something.
"""

import hashlib
from typing import Final

_COST: Final = {"n": 2**15, "r": 8, "p": 1, "maxmem": 2**26, "dklen": 32}  # 32 MiB and about 0.1 s a guess


def derive_key(secret: str, salt: bytes) -> bytes:
    return hashlib.scrypt(secret.encode(), salt=salt, **_COST)
