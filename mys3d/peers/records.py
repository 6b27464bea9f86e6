"""Encrypts a bulk lane in records of up to 1 MiB.        Floor: driver. Called by: handshake.

Law: no byte is returned before the tag of its record was verified. Each direction of each connection has its own keys,
and the nonce of a record is its number, so a record that was changed, repeated, moved or left out ends the connection.
This follows the record layer of TLS 1.3 (RFC 8446, section 5), whose records of 16 KiB each cost system calls and a
release of the GIL. Layout: docs/formats/peers.md. Decision 41.
"""

import struct
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

import trio
from blake3 import blake3
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from mys3d.peers.bulk import keys_of
from mys3d.peers.connection import Pipe
from mys3d.peers.flow import Flow
from mys3d.ports import Buffer
from mys3d.runtime.buffers import Buffers

RECORD_BYTES_MAX: Final = 1 << 20
RECORDS_PER_KEY: Final = 4096  # 4 GiB at most; RFC 8446 section 5.5 allows a key some 360 GiB
_CONTEXT: Final = "mys3d 2026 records of a bulk lane"
_LENGTH: Final = struct.Struct(">I")
_JOINED_BYTES_MAX: Final = 128 << 10  # copying a piece of this size costs less than a record of its own
_TAG_BYTES: Final = 16
_NONCE_BYTES: Final = 12


class Direction:
    """The keys and nonces of what one side sends. Ensures that no pair of them is used twice."""

    def __init__(self, secret: bytes) -> None:
        self._secret: Final = secret
        self._count = 0
        self._cipher: AESGCM

    def advance(self) -> tuple[AESGCM, bytes]:
        """The cipher and the nonce of the next record."""
        nonce = self._count.to_bytes(_NONCE_BYTES, "big")
        if self._count % RECORDS_PER_KEY == 0:
            self._cipher = AESGCM(blake3(nonce, key=self._secret).digest())
        self._count += 1
        return self._cipher, nonce


def directions_of(dialler: bytes, listener: bytes) -> tuple[Direction, Direction]:
    """What the dialler sends and what the listener sends, from the secrets of both. Raises ValueError."""
    first, second = keys_of(dialler, listener, _CONTEXT)
    return Direction(first), Direction(second)


class RecordChannel:
    """An encrypted pipe over a plain one. One task may receive while another sends.

    Every failure is an OSError. After a call that failed or was cancelled, the channel must be closed.
    """

    def __init__(self, plain: Pipe, ours: Direction, theirs: Direction, buffers: Buffers) -> None:
        self._plain: Final = plain
        self._ours: Final = ours
        self._theirs: Final = theirs
        self._buffers: Final = buffers
        self._arrived = memoryview(b"")  # still encrypted
        self._opened: memoryview | None = None  # the rest of a record that was longer than the caller's buffer

    @property
    def flow(self) -> Flow:
        return self._plain.flow

    async def receive(self) -> memoryview:
        """Return received bytes, at least one."""
        opened, self._opened = self._opened, None
        return opened or self._open(await self._record())

    async def receive_into(self, room: memoryview) -> int:
        """Receive at least one byte into `room`; return how many."""
        if self._opened is None:
            record = await self._record()
            if len(record) - _TAG_BYTES <= len(room):
                return len(self._open(record, room))
            self._opened = self._open(record)
        count = min(len(room), len(self._opened))
        room[:count] = self._opened[:count]
        self._opened = self._opened[count:] or None
        return count

    async def send(self, *pieces: Buffer) -> None:
        """Send all of `pieces`. A large one has records of its own, which the peer decrypts straight into place."""
        records: list[Buffer] = []
        size = 0
        for piece in self._joined(pieces):
            for start in range(0, len(piece), RECORD_BYTES_MAX):
                if size >= RECORD_BYTES_MAX:
                    await self._plain.send(*records)
                    records, size = [], 0
                    await trio.lowlevel.checkpoint()  # let other connections run
                records.append(self._encrypted(piece[start : start + RECORD_BYTES_MAX]))
                size += len(records[-1])
        await self._plain.send(*records)

    def close(self) -> None:
        self._plain.close()

    def _joined(self, pieces: Sequence[Buffer]) -> Iterator[memoryview]:
        """The same bytes, with adjacent small pieces in one buffer."""
        for is_small, group in groupby(pieces, lambda piece: len(piece) <= _JOINED_BYTES_MAX):
            if not is_small:
                yield from (memoryview(piece) for piece in group)
                continue
            small = list(group)
            whole, filled = self._buffers.take(sum(map(len, small))), 0
            for piece in small:
                whole[filled : filled + len(piece)] = piece
                filled += len(piece)
            yield whole

    def _encrypted(self, data: memoryview) -> memoryview:
        record = self._buffers.take(_LENGTH.size + len(data) + _TAG_BYTES)
        _LENGTH.pack_into(record, 0, len(data))
        cipher, nonce = self._ours.advance()
        cipher.encrypt_into(nonce, data, None, record[_LENGTH.size :])  # the tag of GCM covers the length
        return record

    def _open(self, record: memoryview, room: memoryview | None = None) -> memoryview:
        size = len(record) - _TAG_BYTES
        opened = self._buffers.take(size) if room is None else room[:size]
        cipher, nonce = self._theirs.advance()
        try:
            cipher.decrypt_into(nonce, record, None, opened)
        except InvalidTag as error:
            raise OSError("a record of the bulk lane was not encrypted by the other side") from error
        return opened

    async def _record(self) -> memoryview:
        """The next record with its tag."""
        self._arrived = self._arrived or await self._plain.receive()
        (size,) = _LENGTH.unpack(await self._exactly(_LENGTH.size))
        if not 0 < size <= RECORD_BYTES_MAX:
            raise OSError(f"a record has 1 to {RECORD_BYTES_MAX} bytes, found {size}")
        return await self._exactly(size + _TAG_BYTES)

    async def _exactly(self, size: int) -> memoryview:
        first, self._arrived = self._arrived[:size], self._arrived[size:]
        filled = len(first)
        if filled == size:
            return first
        whole = self._buffers.take(size)
        whole[:filled] = first
        while filled < size:
            count = await self._plain.receive_into(whole[filled:])
            if not count:
                raise OSError("the peer closed the connection")
            filled += count
        return whole
