"""The codecs of encrypted objects.        Floor: objects. Called by: operations, duties, backup.

Law: each body has a key of its own, and each piece of it a nonce that says its number and whether it is the last: a
piece in another place, a missing end and a changed bit are noticed, and nothing of that piece is returned. Blobs are
named by the digest of what is stored, so no other part of the engine needs a key.
Source: NIST SP 800-38D (GCM); Hoang and others 2015, "Online Authenticated-Encryption and its Nonce-Reuse
Misuse-Resistance", the construction STREAM; BLAKE3 paper, keyed hashing.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from functools import partial
from typing import Final

from cryptography.exceptions import InvalidTag
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth import data_keys
from mys3d.auth.data_keys import SALT_BYTES, DataKey, HasKeys, wrapped_by
from mys3d.auth.vault import Vault
from mys3d.engine.hashing import BodyHashes, off_loop
from mys3d.errors import Damaged, S3Error, Unavailable
from mys3d.model.body import Body
from mys3d.model.encryption import Method
from mys3d.model.objects import Checksum, Sealing, Version
from mys3d.model.sealing import SEALED_PIECE_BYTES, pieces_count, plain_length, sealed_length
from mys3d.model.uploads import Part
from mys3d.objects.codec import AS_STORED, PLAIN, Codec, ReadStored
from mys3d.ports import Buffer, Bytes, Entropy
from mys3d.s3.replicas import Sealed

_PIECES_MAX: Final = limits.blob_bytes_max // SEALED_PIECE_BYTES  # of one blob


class Encrypted(Codec):
    """Encrypts with the data key of one object or upload."""

    is_plain = has_md5_etag = False
    sealing: Sealing

    def __init__(
        self, sealing: Sealing, key: DataKey, headers: Sequence[tuple[bytes, bytes]] = (), salt: bytes = b""
    ) -> None:
        self.sealing, self.headers, self.salt = sealing, headers, salt
        self._key: Final = key

    def encoder(self, wanted: frozenset[str]) -> BodyHashes:
        return _Encrypting(wanted, self._body_key(), has_md5_fingerprint=self.sealing.method == Method.CLUSTER)

    def decode(self, read: ReadStored, body: Body, row: Version | Part, start: int, stop: int) -> AsyncIterator[Bytes]:
        return _Decrypting(partial(read, body), row.length, self._body_key(), start, stop)

    def of(self, row: Version | Part) -> Codec:
        return Encrypted(self.sealing, self._key, self.headers, row.salt) if isinstance(row, Part) else self

    def for_new_part(self, entropy: Entropy) -> Codec:
        return Encrypted(self.sealing, self._key, self.headers, entropy.token(SALT_BYTES))

    def sealing_for(self, length: int) -> Sealing:
        return replace(self.sealing, length=length)

    def etag(self, fingerprint: bytes) -> str:
        """S3 API, "Object": of encrypted objects, only those with AES256 have the MD5 of their data as ETag."""
        return fingerprint.hex() if self.sealing.method == Method.CLUSTER else self._key.etag(fingerprint)

    def stored_checksums(self, plain: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return self._key.seal_checksums(plain)

    def plain_checksums(self, stored: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return self._key.open_checksums(stored)

    def can_share(self, target: Codec) -> bool:
        if not isinstance(target, Encrypted):
            return False
        if self.sealing.method == Method.CUSTOMER:
            return self.headers == target.headers  # they have the MD5 of the key
        before, after = (replace(each.sealing, data_key=b"", length=0) for each in (self, target))
        return before == after and wrapped_by(self.sealing) == wrapped_by(target.sealing)

    def _body_key(self) -> DataKey:
        return self._key.of_part(self.salt) if self.salt else self._key


class AlreadyEncrypted(Codec):
    """Stores what another cluster has encrypted with a customer's key, with the ETag and checksums that it gave."""

    def __init__(self, sealed: Sealed) -> None:
        self.sealing, self.salt = sealed.sealing, sealed.salt
        self._sealed: Final = sealed

    def for_new_part(self, entropy: Entropy) -> Codec:
        if len(self.salt) != SALT_BYTES or "-" in self._sealed.etag:
            raise S3Error("InvalidRequest", "This does not describe an encrypted part.")
        return self

    def sealing_for(self, length: int) -> Sealing:
        if plain_length(length) < 0 or sealed_length(plain_length(length)) != length:
            raise S3Error("InvalidRequest", f"An encrypted body cannot have {length} bytes.")
        return replace(self._sealed.sealing, length=plain_length(length))

    def etag(self, fingerprint: bytes) -> str:
        return self._sealed.etag

    def stored_checksums(self, plain: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return self._sealed.checksums

    def plain_checksums(self, stored: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return ()  # their key is not here


async def open_key(ports: HasKeys, vault: Vault, version: Version) -> Codec:
    """The codec of a version, without a client: AS_STORED if only that has the key. Raises KeyRefused, Unavailable."""
    if version.sealing is None or version.sealing.method == Method.CUSTOMER:
        return PLAIN if version.sealing is None else AS_STORED
    return Encrypted(version.sealing, await data_keys.open_key(ports, vault, version.sealing))


class KeyCheck:
    """Finds out whether the keys of versions are available. It tries each version of a wrapping key once."""

    def __init__(self, ports: HasKeys, vault: Vault) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._failures: Final[dict[str, str]] = {}

    async def failure(self, version: Version) -> str:
        """Why no client could read a version now. Empty: it needs no key of ours, or that key works."""
        if version.sealing is None or version.sealing.method == Method.CUSTOMER:
            return ""
        name = wrapped_by(version.sealing)
        if name not in self._failures:
            try:
                await data_keys.open_key(self._ports, self._vault, version.sealing)
                self._failures[name] = ""
            except Unavailable as error:
                self._failures[name] = str(error)
        return self._failures[name]


class _Encrypting(BodyHashes):
    """Hashes a body, and encrypts it before its blobs are named. The last bytes are kept until it is known whether more
    follow."""

    def __init__(self, wanted: frozenset[str], key: DataKey, *, has_md5_fingerprint: bool) -> None:
        super().__init__(wanted, has_md5_fingerprint=has_md5_fingerprint)
        self._key: Final = key
        self._kept: bytes = b""  # not encrypted yet: at most one piece
        self._number = 0  # of the next piece

    @property
    def room(self) -> int:
        return _PIECES_MAX * limits.plain_piece_bytes - len(self._kept)

    @property
    def fits_in_place(self) -> bool:
        return False

    def finish(self) -> list[Buffer]:
        return [self._sealed(self._kept, is_last=True)] if self._kept else []

    async def update(self, pieces: Sequence[Buffer], size: int) -> list[Buffer]:
        return await off_loop(partial(self._take, pieces), size)

    def _take(self, pieces: Sequence[Buffer]) -> list[Buffer]:
        for piece in pieces:
            self.hash_plain(piece)
        text = b"".join((self._kept, *pieces))
        ready = max(0, pieces_count(len(text)) - 1) * limits.plain_piece_bytes
        self._kept = text[ready:]
        return [self._sealed(memoryview(text)[:ready], is_last=False)] if ready else []

    def _sealed(self, text: Buffer, *, is_last: bool) -> Buffer:
        text, sealed = memoryview(text), bytearray(sealed_length(len(text)))
        for index in range(pieces_count(len(text))):
            piece = text[index * limits.plain_piece_bytes : (index + 1) * limits.plain_piece_bytes]
            room = memoryview(sealed)[index * SEALED_PIECE_BYTES : (index + 1) * SEALED_PIECE_BYTES]
            self._key.seal(self._number, piece, room, is_last=is_last)
            self._number += 1
        self.hash_stored(sealed)
        return sealed


class _Decrypting:
    """The plain text of a body that is not in parts. Not a generator, so that it may be dropped half read."""

    def __init__(
        self, read: Callable[[int, int], AsyncIterator[Bytes]], length: int, key: DataKey, start: int, stop: int
    ) -> None:
        self._key: Final = key
        self._last: Final = pieces_count(length) - 1
        self._number = start // limits.plain_piece_bytes  # of the next piece
        self._skipped = start % limits.plain_piece_bytes  # bytes before the first one that is wanted
        self._left = max(0, stop - start)
        begin = self._number * SEALED_PIECE_BYTES
        end = min(pieces_count(stop) * SEALED_PIECE_BYTES, sealed_length(length)) if self._left else begin
        self._unread = end - begin
        self._stored: Final = read(begin, end)
        self._rest: Bytes = b""  # of a piece that is not complete

    def __aiter__(self) -> "_Decrypting":
        return self

    async def __anext__(self) -> Bytes:
        while self._left:
            piece = await self._next_stored()
            self._unread -= len(piece)
            data = b"".join((self._rest, piece)) if self._rest else piece
            ready = len(data) // SEALED_PIECE_BYTES * SEALED_PIECE_BYTES if self._unread else len(data)
            self._rest = bytes(memoryview(data)[ready:])
            if ready:
                return self._wanted(await off_loop(partial(self._open, memoryview(data)[:ready]), ready))
        raise StopAsyncIteration

    async def _next_stored(self) -> Bytes:
        try:
            return await anext(self._stored)
        except StopAsyncIteration as error:  # it would look like the end of the object
            raise _broken(self._number, f"{self._unread} bytes are missing") from error

    def _wanted(self, text: memoryview) -> memoryview:
        """Cut off what was not asked for, at both ends."""
        text, self._skipped = text[self._skipped :][: self._left], 0
        self._left -= len(text)
        return text

    def _open(self, data: memoryview) -> memoryview:
        """Raises Damaged."""
        room = memoryview(bytearray(plain_length(len(data))))
        for index in range(-(-len(data) // SEALED_PIECE_BYTES)):
            piece = data[index * SEALED_PIECE_BYTES : (index + 1) * SEALED_PIECE_BYTES]
            text = room[index * limits.plain_piece_bytes : (index + 1) * limits.plain_piece_bytes]
            try:
                self._key.open(self._number, piece, text, is_last=self._number == self._last)
            except (InvalidTag, ValueError) as error:
                raise _broken(self._number, "it does not open") from error
            self._number += 1
        return room


def _broken(number: int, why: str) -> Damaged:
    return Damaged(b"", found=f"piece {number} of an encrypted body: {why}")
