"""Digests and checksums of a body, computed while it arrives.        Floor: engine.

Called by: intake, scheme, objects, duties, operations.

Law: every hash sees every byte once, in order. Work that takes longer than a switch to a thread leaves the loop:
batches of 1 MiB share one switch, small bodies are hashed on the loop. Hashes release the GIL and run in parallel.
"""

import hashlib
import zlib
from collections.abc import Callable, Sequence
from functools import cache, partial
from types import ModuleType
from typing import TYPE_CHECKING, Final, Protocol, TypeVar

import trio
from blake3 import blake3

from mys3d import limits
from mys3d.model.digest import Digest
from mys3d.ports import Buffer
from mys3d.runtime.software import import_library

if TYPE_CHECKING:
    from awscrt.checksums import XXHash

INLINE_BYTES_MAX: Final = 256 * limits.KIB  # MD5 at 551 MB/s: below 0.5 ms on the loop, a hop costs 0.05 ms

Result = TypeVar("Result")


class Hash(Protocol):
    """The part of hashlib's interface that is needed here."""

    def update(self, data: Buffer, /) -> object: ...

    def digest(self) -> bytes: ...


class _Crc:
    """A running CRC with the interface of hashlib. The digest is big-endian, as S3 sends it."""

    def __init__(self, step: Callable[[Buffer, int], int], size: int) -> None:
        self._step: Final = step
        self._size: Final = size
        self._value = 0

    def update(self, data: Buffer, /) -> None:
        self._value = self._step(data, self._value)

    def digest(self) -> bytes:
        return self._value.to_bytes(self._size, "big")


class _XxHash:
    """An XXHash of awscrt with the interface of hashlib: it takes only `bytes`, and can be finished only once."""

    def __init__(self, make: "Callable[[], XXHash]") -> None:
        self._hash: Final = make()
        self._digest = b""

    def update(self, data: Buffer, /) -> None:
        self._hash.update(bytes(data))

    def digest(self) -> bytes:
        self._digest = self._digest or self._hash.finalize()
        return self._digest


@cache
def crt() -> ModuleType:
    """The checksums of awscrt. Its first import takes 50 ms, which commands and temporary nodes seldom need."""
    return import_library("awscrt.checksums")


MD5: Final = "md5"
_MAKERS: Final[dict[str, Callable[[], Hash]]] = {
    MD5: partial(hashlib.md5, usedforsecurity=False),
    "sha256": hashlib.sha256,
    "sha512": hashlib.sha512,
    "sha1": partial(hashlib.sha1, usedforsecurity=False),
    "crc32": lambda: _Crc(zlib.crc32, 4),
    "crc32c": lambda: _Crc(crt().crc32c, 4),
    "crc64nvme": lambda: _Crc(crt().crc64nvme, 8),
    "xxhash64": lambda: _XxHash(crt().XXHash.new_xxhash64),
    "xxhash3": lambda: _XxHash(crt().XXHash.new_xxhash3_64),
    "xxhash128": lambda: _XxHash(crt().XXHash.new_xxhash3_128),
}
NAMES: Final = frozenset(_MAKERS)
COMBINABLE: Final = ("crc32", "crc32c", "crc64nvme")


class BodyHashes:
    """The fingerprint and the wanted hashes of a whole body, and the BLAKE3 of its current blob."""

    def __init__(self, wanted: frozenset[str], *, has_md5_fingerprint: bool = True) -> None:
        assert wanted <= NAMES, f"unknown hashes: {sorted(wanted - NAMES)}"
        self._wanted: Final = {name: _MAKERS[name]() for name in sorted(wanted)}
        self._all: Final = list(self._wanted.values())
        if has_md5_fingerprint and MD5 in wanted:
            self._fingerprint = self._wanted[MD5]
        else:
            self._fingerprint = _MAKERS[MD5]() if has_md5_fingerprint else blake3()
            self._all.append(self._fingerprint)
        self._blob: Hash = blake3()

    @property
    def room(self) -> int:
        """How many bytes the current blob takes from the body at most, when it has none yet."""
        return limits.blob_bytes_max

    @property
    def fits_in_place(self) -> bool:
        """True when `update` never returns more bytes for a blob than it was given, so their buffer can hold them."""
        return True

    @property
    def has_rest(self) -> bool:
        """True after `finish` if something did not fit into the blob. The next call returns it, for one more blob."""
        return False

    async def update(self, pieces: Sequence[Buffer], size: int) -> Sequence[Buffer]:
        """Hash the next `size` bytes of the body, on the loop when they are few. Returns what is to be stored now."""
        await off_loop(partial(self._hash, pieces), size)
        return pieces

    def flush(self) -> Sequence[Buffer]:
        """The current blob ends, and the body may continue. Returns what else belongs in this blob."""
        return ()

    def finish(self) -> Sequence[Buffer]:
        """The body has ended. Returns what is left to be stored."""
        return ()

    def encode_small(self, data: bytes) -> bytes:
        """Hash a whole body of a few KiB, and return what is to be stored. Only if it `fits_in_place`."""
        self.hash_plain(data)
        return data

    def blob_digest(self) -> Digest:
        """Return the digest of the current blob and start the next one."""
        digest = Digest(self._blob.digest())
        self._blob = blake3()
        return digest

    def fingerprint(self) -> bytes:
        """The digest of the plain text from which the ETag is made: its MD5, or else its BLAKE3, which costs less."""
        return self._fingerprint.digest()

    def wanted(self) -> dict[str, bytes]:
        return {name: each.digest() for name, each in self._wanted.items()}

    def _hash(self, pieces: Sequence[Buffer]) -> None:
        for piece in pieces:
            self.hash_stored(piece)
            self.hash_plain(piece)

    def hash_plain(self, piece: Buffer) -> None:
        for each in self._all:
            each.update(piece)

    def hash_stored(self, piece: Buffer) -> None:
        self._blob.update(piece)


async def off_loop(work: Callable[[], Result], size: int) -> Result:
    """Work on `size` bytes: in a thread when they are many, else at once. It releases the GIL."""
    return work() if size <= INLINE_BYTES_MAX else await trio.to_thread.run_sync(work)


def hash_of(name: str, data: bytes) -> bytes:
    """Return one hash of a few bytes."""
    made = _MAKERS[name]()
    made.update(data)
    return made.digest()


def combined(name: str, stretches: Sequence[tuple[bytes, int]]) -> bytes:
    """Return the CRC of the concatenation of parts with these CRCs and lengths."""
    assert name in COMBINABLE, f"{name} of a whole cannot be computed from those of its parts"
    size = len(_MAKERS[name]().digest())
    combine = getattr(crt(), f"combine_{name}")
    value = 0
    for crc, length in stretches:
        value = combine(value, int.from_bytes(crc, "big"), length)
    return value.to_bytes(size, "big")


async def matches_digest(digest: Digest, data: Sequence[Buffer]) -> bool:
    """True when `data` in order has this BLAKE3 digest."""
    if sum(map(len, data)) <= limits.hash_batch_bytes:  # 0.15 ms
        return digest_of_pieces(data) == digest
    return await trio.to_thread.run_sync(digest_of_pieces, data) == digest


def digest_of_pieces(data: Sequence[Buffer]) -> bytes:
    blob = blake3()
    for piece in data:
        blob.update(piece)
    return blob.digest()
