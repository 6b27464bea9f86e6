"""Decrypts the configuration and the users of a MinIO that ran with MINIO_KMS_SECRET_KEY.

    version (1) | length of the header (4, little-endian) | header in JSON | pieces as in `minio/frames`

The header has the key of the file, wrapped by the secret key and bound to the file's path.
Invariant: nothing of a file is returned unless all of it is authentic.
Source: docs/formats/minio-volume.md.
"""

import hmac
import json
from typing import Final

import msgspec
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

from mys3d.importer.source import Unreadable
from mys3d.importer.volume.files import SYSTEM
from mys3d.messages import Message
from mys3d.minio.frames import BrokenSeal, decrypt_pieces
from mys3d.runtime.decoding import decode_json

_VERSION: Final = b"\1"
_HEADER_AT: Final = 5
_IV_BYTES: Final = 16
_NONCE_BYTES: Final = 12
_ESCAPED: Final = {ord(each): f"\\u{ord(each):04x}" for each in "<>&\u2028\u2029"}  # as Go writes them in JSON


class _Header(msgspec.Struct, frozen=True):
    kmskey: bytes
    algorithm: str
    nonce: bytes


class _WrappedKey(msgspec.Struct, frozen=True):
    """Releases before 2024 stored this as JSON, and later ones store its values one after the other."""

    sealed: bytes = msgspec.field(name="bytes")
    iv: bytes
    nonce: bytes


def decrypted(data: bytes, path: str, secret: bytes) -> bytes:
    """The plain text of a file, which may not be encrypted at all. `path`: below .minio.sys. Raises Unreadable."""
    if not (data.startswith(_VERSION) and data.startswith(b'{"keyid"', _HEADER_AT)):
        return data
    directory = SYSTEM.decode()
    unreadable = Unreadable(Message("import_volume.needs-kms-secret", path=f"{directory}/{path}"))
    if not secret:
        raise unreadable
    context = json.dumps({directory: f"{directory}/{path}"}, separators=(",", ":"), ensure_ascii=False)
    pieces_at = _HEADER_AT + int.from_bytes(data[len(_VERSION) : _HEADER_AT], "little")
    try:
        header = decode_json(data[_HEADER_AT:pieces_at], _Header)
        key = unwrap_key(header.kmskey, context.translate(_ESCAPED).encode(), secret)
        cipher = AESGCM(key) if header.algorithm == "AES-256-GCM" else ChaCha20Poly1305(key)
        return decrypt_pieces(cipher, header.nonce, data[pieces_at:])
    except (ValueError, msgspec.DecodeError, RecursionError, InvalidTag, BrokenSeal):
        raise unreadable from None


def unwrap_key(stored: bytes, context: bytes, secret: bytes) -> bytes:
    """Raises InvalidTag, ValueError, DecodeError.

    LIMIT: on processors without AES instructions, releases before 2024 wrapped keys with ChaCha20. Those do not open.
    """
    if stored.startswith(b'{"aead"'):
        key = decode_json(stored, _WrappedKey)
    else:
        iv_at = -_IV_BYTES - _NONCE_BYTES
        key = _WrappedKey(stored[:iv_at], stored[iv_at:-_NONCE_BYTES], stored[-_NONCE_BYTES:])
    return AESGCM(hmac.digest(secret, key.iv, "sha256")).decrypt(key.nonce, key.sealed, context)
