"""Settings of the bulk lanes, and the seals that authenticate frames of a plain one.        Floor: driver.

Law: a frame is accepted only if the other side made it for this connection, order and direction; any other frame ends
the connection. The seal of a PUSH or SEGMENT covers everything but the blob. The blob's digest is covered, and no node
stores a blob before its bytes were compared with the digest (duties/service.py). Layout (docs/formats/peers.md): the
payload of every frame begins with 16 bytes of keyed BLAKE3.
"""

import hmac
import struct
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import msgspec
from blake3 import blake3

from mys3d.peers.frames import HEAD, Frame, Kind, head
from mys3d.peers.messages import PUSH_HEAD, segment_head_bytes
from mys3d.ports import Buffer, Entropy
from mys3d.runtime.buffers import Buffers

SECRET_BYTES: Final = 32
SEAL_BYTES: Final = 16
_KEY_BYTES: Final = 32
_CONTEXT: Final = "mys3d 2026 frames of a plain lane"
_PLACE: Final = struct.Struct(">QIBI")  # number of the frame in its direction, bytes of its payload, kind, request


@dataclass(slots=True)
class Seal:
    """One direction of one connection."""

    key: bytes
    count: int = 0  # frames sealed or opened so far

    def close(self, frame_head: Buffer, payload: Sequence[Buffer]) -> list[Buffer]:
        """Return the pieces to send for one frame: a head whose length includes the seal, the seal, the payload."""
        _, kind, request = HEAD.unpack(frame_head)
        size = sum(map(len, payload))
        return [
            head(kind, request, SEAL_BYTES + size),
            self._next(kind, request, size, _covered(kind, payload)),
            *payload,
        ]

    def open(self, frame: Frame) -> Frame:
        """Return the frame without its seal. Raises ValueError if the seal is wrong."""
        whole = memoryview(frame.payload)
        found, payload = whole[:SEAL_BYTES], whole[SEAL_BYTES:]
        covered = payload[: _head_bytes(frame.kind, payload)]
        expected = self._next(frame.kind, frame.request, len(payload), [covered])
        if not hmac.compare_digest(found, expected):
            raise ValueError(f"frame {self.count} of a plain lane was not sealed by the other side")
        return Frame(frame.kind, frame.request, payload)

    def _next(self, kind: int, request: int, size: int, covered: Sequence[Buffer]) -> bytes:
        mac = blake3(_PLACE.pack(self.count, size, kind, request), key=self.key)
        for piece in covered:
            mac.update(piece)
        self.count += 1
        return mac.digest(length=SEAL_BYTES)


def seals_of(dialler: bytes, listener: bytes) -> tuple[Seal, Seal]:
    """Derive two seals from the secrets of both sides: one for the dialler's frames, one for the listener's.

    Raises ValueError if a secret has the wrong length.
    """
    first, second = keys_of(dialler, listener, _CONTEXT)
    return Seal(first), Seal(second)


def keys_of(dialler: bytes, listener: bytes, context: str) -> tuple[bytes, bytes]:
    """Derive a key for each direction, the dialler's first. Raises ValueError if a secret has the wrong length."""
    for secret in (dialler, listener):
        if len(secret) != SECRET_BYTES:
            raise ValueError(f"the secret of a lane has {SECRET_BYTES} bytes, found {len(secret)}")
    keys = blake3(dialler + listener, derive_key_context=context).digest(length=2 * _KEY_BYTES)
    return keys[:_KEY_BYTES], keys[_KEY_BYTES:]


def _covered(kind: int, payload: Sequence[Buffer]) -> Sequence[Buffer]:
    size = _head_bytes(kind, payload[0]) if payload else None
    if size is None:
        return payload
    assert len(payload[0]) == size, "the first piece of a push is its head"
    return payload[:1]


def _head_bytes(kind: int, payload: Buffer) -> int | None:
    """What comes before the bytes of a blob that its receiver verifies. None: the frame has none. Raises ValueError."""
    if kind == Kind.SEGMENT:
        return segment_head_bytes(payload)
    return PUSH_HEAD.size if kind == Kind.PUSH else None


class Bulk(msgspec.Struct, frozen=True):
    """`buffers` hold large frames. `has_plain`: send blobs over 64 KiB unencrypted to peers with the same setting."""

    buffers: Buffers
    entropy: Entropy
    has_plain: bool = False
    keeps_tls: bool = False  # send no secret on a bulk lane: it then stays in TLS, whatever the peer prefers

    def new_secret(self) -> bytes:
        """Our secret for the keys of one connection."""
        return self.entropy.token(SECRET_BYTES)
