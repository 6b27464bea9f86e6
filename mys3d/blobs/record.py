"""The bytes of a volume: its header and the headers of its records.        Floor: blobs (pure part).

Law: a record is valid only at its own offset. The header checksum is keyed by a secret of the volume and covers the
offset, so neither a misdirected write nor an upload that looks like a record is taken for one. Layout and reasons:
docs/formats/volumes.md.
"""

import struct
from typing import Final

import msgspec
from blake3 import blake3

from mys3d import limits
from mys3d.model.digest import DIGEST_BYTES, Digest, digest_of, piece_digests

Key = bytes  # what a record holds: the digest of a blob, and for one of its shards one more byte, the number

ALIGNMENT: Final = 16  # every record starts at a multiple of this
MAGIC: Final = b"MYSR"
RECORD_VERSION: Final = 1
BLOB: Final = 0  # flags of a record that holds a blob
SHARD: Final = 128  # flags of shard 0, to which the number is added; other flags are for later kinds, and are skipped
FIXED_BYTES: Final = 64
CHECKSUM_BYTES: Final = 16
_PAGE: Final = 4096  # holes are made of these on every file system in use
HEADER_BYTES_MIN: Final = FIXED_BYTES + CHECKSUM_BYTES
HEADER_BYTES_MAX: Final = (
    FIXED_BYTES + DIGEST_BYTES * (limits.blob_bytes_max // limits.sub_digest_bytes) + CHECKSUM_BYTES
)
_FIXED: Final = struct.Struct("<4sBBHIIQQ32s")  # magic, version, flags, 0, length, 0, offset, synced end, digest
_DIGEST: Final = f"{DIGEST_BYTES}s"

VOLUME_MAGIC: Final = b"MYS3DVOL"
VOLUME_FORMAT: Final = 1
VOLUME_HEADER_BYTES: Final = 128
VOLUME_HEADER_OFFSETS: Final = (0, 2048)  # two copies in two sectors: one flipped bit must not cost a volume
RECORDS_START: Final = 4096
_VOLUME: Final = struct.Struct("<8sII16s16s32s16s")  # magic, format, number, cluster, directory, record key, 0

assert _FIXED.size == FIXED_BYTES
assert _VOLUME.size == VOLUME_HEADER_BYTES - DIGEST_BYTES
assert HEADER_BYTES_MIN % ALIGNMENT == 0
assert RECORDS_START % ALIGNMENT == 0
assert SHARD + limits.shard_numbers_count == 256
assert limits.coded_bytes_min > limits.data_shards_count * limits.sub_digest_bytes  # every shard has piece digests


class Malformed(ValueError):
    """These bytes are not a valid header. The text says what was found."""


class VolumeHeader(msgspec.Struct, frozen=True):
    """The ids of a volume, and the secret key of its record headers."""

    number: int
    cluster_id: bytes  # 16 bytes
    directory_id: bytes  # 16 bytes
    record_key: bytes  # 32 random bytes


class RecordHeader(msgspec.Struct, frozen=True):
    """The header of one record. `synced_end`: the volume was durable up to there when the record was written."""

    digest: Digest
    length: int
    flags: int
    offset: int
    synced_end: int
    sub_digests: tuple[bytes, ...]  # of each 64 KiB stretch; empty if there is only one

    @property
    def key(self) -> Key | None:
        """None: the record is of a later kind."""
        if self.flags == BLOB:
            return self.digest
        return shard_key(self.digest, self.flags - SHARD) if self.flags >= SHARD and self.sub_digests else None

    def matches(self, data: bytes) -> bool:
        """True if this is the data of the record. A shard has the name of its blob, so its pieces decide."""
        if self.flags == BLOB:
            return digest_of(data) == self.digest
        return len(data) == self.length and piece_digests([data], self.length) == self.sub_digests


def data_shard_keys(digest: Digest) -> list[Key]:
    return [shard_key(digest, number) for number in range(limits.data_shards_count)]


def shard_key(digest: Digest, number: int) -> Key:
    return digest + number.to_bytes()


def is_shard(key: Key) -> bool:
    return len(key) > DIGEST_BYTES


def digest_in(key: Key) -> Digest:
    return Digest(key[:DIGEST_BYTES])


def number_in(key: Key) -> int:
    """Of a shard."""
    return key[DIGEST_BYTES]


def described(key: Key) -> str:
    blob = f"blob {digest_in(key).hex()}"
    return f"shard {number_in(key)} of {blob}" if is_shard(key) else blob


def header_bytes(length: int) -> int:
    """Size of the header of a blob of `length` bytes."""
    if length <= limits.sub_digest_bytes:
        return HEADER_BYTES_MIN
    return HEADER_BYTES_MIN + DIGEST_BYTES * -(-length // limits.sub_digest_bytes)


def record_bytes(length: int) -> int:
    """Size of a whole record: header, data, and zeros up to the next record."""
    return -(-(header_bytes(length) + length) // ALIGNMENT) * ALIGNMENT


def punched_range(offset: int, length: int) -> tuple[int, int]:
    """The whole pages in the data of the record at `offset`, which are punched out when it is dead. May be empty."""
    start = offset + header_bytes(length)
    return -(-start // _PAGE) * _PAGE, (start + length) // _PAGE * _PAGE


def encode_header(header: RecordHeader, record_key: bytes) -> bytes:
    fixed = _FIXED.pack(
        MAGIC, RECORD_VERSION, header.flags, 0, header.length, 0, header.offset, header.synced_end, header.digest
    )
    body = b"".join((fixed, *header.sub_digests))
    encoded = body + _checksum(body, record_key)
    assert len(encoded) == header_bytes(header.length)
    return encoded


def parse_header(data: bytes | bytearray | memoryview, offset: int, record_key: bytes) -> RecordHeader:
    """Return the header at the start of `data`, which was read at `offset`. Raises Malformed if any byte is wrong."""
    if len(data) < HEADER_BYTES_MIN:
        raise Malformed(f"a record header has at least {HEADER_BYTES_MIN} bytes, found {len(data)}")
    magic, version, flags, zero, length, zeros, place, synced_end, digest = _FIXED.unpack_from(data)
    if magic != MAGIC or version != RECORD_VERSION or zero or zeros:
        raise Malformed(f"no record at {offset}")
    if place != offset or length > limits.blob_bytes_max or (flags == BLOB and length == 0):
        raise Malformed(f"the record at {offset} says offset {place}, length {length}")
    size = header_bytes(length)
    if len(data) < size:
        raise Malformed(f"the header at {offset} has {size} bytes, found {len(data)}")
    whole, stop = bytes(data[:size]), size - CHECKSUM_BYTES
    if _checksum(whole[:stop], record_key) != whole[stop:]:
        raise Malformed(f"the checksum of the header at {offset} is wrong")
    subs = struct.unpack_from(_DIGEST * ((stop - FIXED_BYTES) // DIGEST_BYTES), whole, FIXED_BYTES)
    return RecordHeader(Digest(digest), length, flags, offset, synced_end, subs)


def encode_volume_header(header: VolumeHeader) -> bytes:
    """Return the whole first page of a volume."""
    fixed = _VOLUME.pack(
        VOLUME_MAGIC,
        VOLUME_FORMAT,
        header.number,
        header.cluster_id,
        header.directory_id,
        header.record_key,
        bytes(16),
    )
    copy = fixed + blake3(fixed).digest()
    page = bytearray(RECORDS_START)
    for offset in VOLUME_HEADER_OFFSETS:
        page[offset : offset + len(copy)] = copy
    return bytes(page)


def parse_volume_header(page: bytes) -> VolumeHeader:
    """Return the header from the first page of a volume. Raises Malformed if both copies are damaged."""
    for offset in VOLUME_HEADER_OFFSETS:
        copy = page[offset : offset + VOLUME_HEADER_BYTES]
        fixed = copy[: _VOLUME.size]
        if len(copy) < VOLUME_HEADER_BYTES or blake3(fixed).digest() != copy[_VOLUME.size :]:
            continue
        magic, number_of_format, number, cluster, directory, key, _ = _VOLUME.unpack(fixed)
        if magic != VOLUME_MAGIC or number_of_format != VOLUME_FORMAT:
            raise Malformed(f"this program reads volumes of format {VOLUME_FORMAT}, found {number_of_format}")
        return VolumeHeader(number, cluster, directory, key)
    raise Malformed("both copies of the volume header are damaged")


def _checksum(body: bytes | memoryview, record_key: bytes) -> bytes:
    return blake3(body, key=record_key).digest(length=CHECKSUM_BYTES)
