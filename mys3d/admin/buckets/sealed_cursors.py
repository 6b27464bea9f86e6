"""Cursors of scans that pass over keys which their caller may not list.

Invariant: a cursor is encrypted and padded, so it tells its client nothing of where it lies, and only the request that
it was made for accepts it.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

import base64
from typing import Final, Generic, TypeVar

import msgspec
from blake3 import blake3
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.ports import Entropy

State = TypeVar("State")
_CONTEXT: Final = "mys3d cursor of a search"
_PADDED_BYTES: Final = 256  # the length of a state is a multiple of this, and says little about that of a key
_END: Final = b"\x01"  # between a state and the zeros that pad it


class SealedCursors(Generic[State]):
    """The cursors of one scan. `subject`: its call, and the fields of the request that may not change meanwhile."""

    def __init__(self, vault: Vault, entropy: Entropy, kind: type[State], subject: tuple[object, ...]) -> None:
        self._cipher: Final = AESGCM(blake3(vault.keys[1], derive_key_context=_CONTEXT).digest())
        self._entropy: Final = entropy
        self._kind: Final = kind
        self._subject: Final = msgspec.msgpack.encode(subject)

    def seal(self, state: State) -> str:
        nonce, data = self._entropy.token(NONCE_BYTES), msgspec.msgpack.encode(state) + _END
        sealed = self._cipher.encrypt(nonce, data + bytes(-len(data) % _PADDED_BYTES), self._subject)
        return base64.urlsafe_b64encode(nonce + sealed).decode()

    def open(self, text: str) -> State:
        """Raises Rejected INVALID_COMMAND."""
        try:
            data = base64.urlsafe_b64decode(text)
            opened = self._cipher.decrypt(data[:NONCE_BYTES], data[NONCE_BYTES:], self._subject)
        except (ValueError, InvalidTag) as error:
            raise Rejected(Reason.INVALID_COMMAND, Message("buckets.foreign-search")) from error
        return msgspec.msgpack.decode(opened.rpartition(_END)[0], type=self._kind)
