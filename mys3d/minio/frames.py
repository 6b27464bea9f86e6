"""Sealed bodies: MinIO's clients encrypt what has secrets in it with the secret key of the caller.    Floor: minio
(pure). Called by: front.

    salt (32) | algorithm (1) | nonce (8) | pieces of 16 KiB, each with its tag (16)

The nonce of a piece ends in a counter from 1, little-endian. Its associated data says whether it is the last one, and
has the tag of an empty message under the counter 0, which binds it to this body.
Law: nothing of a body is returned unless all of it is what its sender sealed. Each derivation by Argon2id takes 64 MiB,
so whoever calls this does it once at a time.
Source: measured with bodies of madmin-go, and the test vectors that it publishes.
"""

from collections.abc import Callable
from typing import Final

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.argon2 import Argon2id
from cryptography.hazmat.primitives.kdf.pbkdf2 import PBKDF2HMAC

SALT_BYTES: Final = 32
NONCE_BYTES: Final = 8
_HEAD_BYTES: Final = SALT_BYTES + 1 + NONCE_BYTES
_TAG_BYTES: Final = 16
_PIECE_BYTES: Final = 16 * 1024
_KEY_BYTES: Final = 32
_NEXT, _LAST = b"\x00", b"\x80"

Cipher = AESGCM | ChaCha20Poly1305


class BrokenSeal(Exception):
    """A body that was not sealed with this secret, or was changed since; the text says what was expected."""


def _argon2id(secret: bytes, salt: bytes) -> bytes:
    kdf = Argon2id(salt=salt, length=_KEY_BYTES, iterations=1, lanes=4, memory_cost=64 * 1024)
    return kdf.derive(secret)


def _pbkdf2(secret: bytes, salt: bytes) -> bytes:
    return PBKDF2HMAC(SHA256(), _KEY_BYTES, salt, iterations=8192).derive(secret)


_ALGORITHMS: Final[tuple[tuple[Callable[[bytes, bytes], bytes], type[Cipher]], ...]] = (
    (_argon2id, AESGCM),
    (_argon2id, ChaCha20Poly1305),
    (_pbkdf2, AESGCM),
)


ARGON2ID: Final = 0
PBKDF2: Final = 2


def seal(secret: str, data: bytes, random: bytes, algorithm: int = ARGON2ID) -> bytes:
    """`random`: SALT_BYTES + NONCE_BYTES, never used before. Not every client reads another algorithm."""
    assert len(random) == SALT_BYTES + NONCE_BYTES, "a salt and a nonce"
    salt, nonce = random[:SALT_BYTES], random[SALT_BYTES:]
    derive, kind = _ALGORITHMS[algorithm]
    cipher = kind(derive(secret.encode(), salt))
    bound = cipher.encrypt(_numbered(nonce, 0), b"", b"")
    pieces = [data[at : at + _PIECE_BYTES] for at in range(0, len(data), _PIECE_BYTES)] or [b""]
    sealed = (
        cipher.encrypt(_numbered(nonce, number), piece, (_LAST if number == len(pieces) else _NEXT) + bound)
        for number, piece in enumerate(pieces, 1)
    )
    return b"".join((salt, bytes((algorithm,)), nonce, *sealed))


def unseal(secret: str, body: bytes) -> bytes:
    """Raises BrokenSeal."""
    if len(body) < _HEAD_BYTES + _TAG_BYTES or body[SALT_BYTES] >= len(_ALGORITHMS):
        raise BrokenSeal("expected a body that is encrypted with the secret key of the caller")
    salt, nonce = body[:SALT_BYTES], body[SALT_BYTES + 1 : _HEAD_BYTES]
    derive, kind = _ALGORITHMS[body[SALT_BYTES]]
    return decrypt_pieces(kind(derive(secret.encode(), salt)), nonce, body[_HEAD_BYTES:])


def decrypt_stream(key: bytes, pieces: bytes) -> bytes:
    """Pieces without a head, whose key is used only once and so has a nonce of zeros. Raises BrokenSeal."""
    return decrypt_pieces(AESGCM(key), bytes(NONCE_BYTES), pieces)


def decrypt_pieces(cipher: Cipher, nonce: bytes, body: bytes) -> bytes:
    """Raises BrokenSeal."""
    bound = cipher.encrypt(_numbered(nonce, 0), b"", b"")
    size = _PIECE_BYTES + _TAG_BYTES
    starts = range(0, max(1, len(body)), size)  # even an empty text has one piece
    try:
        return b"".join(
            cipher.decrypt(
                _numbered(nonce, number), body[at : at + size], (_LAST if number == len(starts) else _NEXT) + bound
            )
            for number, at in enumerate(starts, 1)
        )
    except InvalidTag as error:
        raise BrokenSeal("the body is not encrypted with the secret key of the caller, or was changed") from error


def _numbered(nonce: bytes, number: int) -> bytes:
    return nonce + number.to_bytes(4, "little")
