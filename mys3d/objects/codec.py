"""How the bytes that clients see become the bytes that are stored, and back.        Floor: objects.

Law: only a codec knows whether a body is plain, encrypted or compressed. Blobs are named by what is stored, so
repair, scrub and backups need neither a codec nor a key.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Final

from mys3d.engine.hashing import BodyHashes
from mys3d.model.body import Body, PartsBody
from mys3d.model.objects import Checksum, Sealing, Version
from mys3d.model.uploads import Part, PartTable
from mys3d.ports import Bytes, Entropy
from mys3d.registry import queries
from mys3d.registry.transaction import Reader

ReadStored = Callable[[Body, int, int], AsyncIterator[Bytes]]  # bytes [start, stop) of a body, as they are stored


class Codec:
    """Stores bytes as they are. Other codecs override what they do differently."""

    is_plain = True  # the stored bytes are those that are written and read
    has_md5_etag = True  # the ETag of one PUT or part is the MD5 of what is read
    sealing: Sealing | None = None  # for the row of an upload
    salt = b""  # for the row of a part
    headers: Sequence[tuple[bytes, bytes]] = ()  # of each response about the object

    def encoder(self, wanted: frozenset[str]) -> BodyHashes:
        """Hashes one body, and makes the bytes that are stored."""
        return BodyHashes(wanted)

    def decode(self, read: ReadStored, body: Body, row: Version | Part, start: int, stop: int) -> AsyncIterator[Bytes]:
        """Bytes [start, stop) of a body, which has no parts unless the codec is plain.

        The streams of `read` are read to their ends, in the order in which they were made. What is made now can be
        fetched ahead; nothing is made after the first piece was returned.
        """
        return read(body, start, stop)

    def of(self, row: Version | Part) -> "Codec":
        """The codec that reads this version or part."""
        return self

    def for_new_part(self, entropy: Entropy) -> "Codec":
        return self

    def sealing_for(self, length: int) -> Sealing | None:
        """For the row of a version, after so many bytes were written."""
        return None

    def original_length(self, encoder: BodyHashes) -> int | None:
        """For the row of a version or part, after its encoder has finished. None: it is not compressed."""
        return None

    def etag(self, fingerprint: bytes) -> str:
        return fingerprint.hex()

    def stored_checksums(self, plain: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return plain

    def plain_checksums(self, stored: tuple[Checksum, ...]) -> tuple[Checksum, ...]:
        return stored

    def can_share(self, target: "Codec") -> bool:
        """True when a copy that is written with `target` may keep the blobs of its source."""
        return target is self


PLAIN: Final = Codec()  # for objects that need no key
AS_STORED: Final = Codec()  # reads the ciphertext of an encrypted object
AS_STORED.has_md5_etag = False


def part_table(version: Version, reader: Reader, body: PartsBody) -> PartTable | None:
    """Where the parts of a version lie in the bytes that clients see. None: it was removed and reaped."""
    return (queries.part_lengths_of if version.sealing is None else queries.plain_parts_of)(reader, body)
