"""Digests of passwords.        Floor: auth. Called by: iam, admin.

Law: someone who copies the rows of the registry has to try passwords one by one, at this cost for each. A node
computes one digest at a time, and a user without a password costs as much as a wrong password.
Source: OWASP Password Storage Cheat Sheet, "Argon2id"; RFC 9106; NIST SP 800-63B, 3.1.1.
"""

import unicodedata
from functools import partial
from typing import Final

import trio
from cryptography.exceptions import InvalidKey
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.runtime.threads import in_turn

SALT_BYTES: Final = 16
_DIGEST_BYTES: Final = 32
_MEMORY_KIB: Final = 19 * 1024  # with two iterations 25 to 50 ms of a core, which a small machine bears
_ITERATIONS: Final = 2
_NONE: Final = f"$argon2id$v=19$m={_MEMORY_KIB},t={_ITERATIONS},p=1${'A' * 22}${'A' * 43}"  # the digest of no password
_line: Final = trio.Lock()


def check_password(password: str) -> None:
    """Raise Rejected INVALID_COMMAND when nobody may choose this password."""
    least, most = limits.password_chars_min, limits.password_chars_max
    if not least <= len(password) <= most or not password.isprintable():
        raise Rejected(Reason.INVALID_COMMAND, Message("users.invalid-password", least=least, most=most))


async def digest_of(password: str, salt: bytes) -> str:
    """What is stored of a password. Raises Rejected INVALID_COMMAND, Unavailable."""
    check_password(password)
    assert len(salt) == SALT_BYTES, f"a salt has {SALT_BYTES} bytes, found {len(salt)}"
    made = Argon2id(salt=salt, length=_DIGEST_BYTES, iterations=_ITERATIONS, lanes=1, memory_cost=_MEMORY_KIB)
    return await in_turn(partial(made.derive_phc_encoded, _bytes_of(password)), _line)


async def is_right(password: str, digest: str) -> bool:
    """True for the password that has this digest. An empty one is that of no password. Raises Unavailable."""
    short = password[: limits.password_chars_max + 1]
    return await in_turn(partial(_is_right, _bytes_of(short), digest or _NONE), _line)


def _is_right(password: bytes, digest: str) -> bool:
    try:
        Argon2id.verify_phc_encoded(password, digest)
    except InvalidKey:
        return False
    return True


def _bytes_of(password: str) -> bytes:
    """Keyboards differ in how they write an accent. Source: RFC 8265, 4.2.1."""
    return unicodedata.normalize("NFC", password).encode()
