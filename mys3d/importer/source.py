"""What an import reads from: a running S3 store, or the volume of a MinIO.        Floor: importer.

Law: a source is only read. It never reports a key or version as absent unless it is certain, because that deletes the
imported copy. Its methods raise Unavailable when the source as a whole does not answer, and may then be called again.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from typing import Final, Protocol

import msgspec

from mys3d.model.imports import BucketSetup, IamSetup, Options
from mys3d.model.locks import Lock
from mys3d.model.names import Instant
from mys3d.model.objects import Checksum, Content
from mys3d.ports import Ports
from mys3d.remote.address import Address, Credentials

NULL: Final = "null"  # the id of a version that was written while its bucket kept no versions


class Unusable(Exception):
    """The source cannot be imported from: wrong keys, not a MinIO volume, ... The text says why and what to do."""


class Unreadable(Exception):
    """This bucket or version cannot be read, although others can. The text is a sentence that says why."""


class Changed(Exception):
    """The version is gone, or was overwritten since it was listed."""


class Details(msgspec.Struct, frozen=True):
    """What a version has besides its bytes."""

    content: Content  # with its tags, normalised as a PUT here would store it
    lock: Lock | None = None  # None: it has neither a retention nor a legal hold
    encryption: str = ""  # "AES256" or "aws:kms" if the source encrypts it
    key_id: str = ""  # of "aws:kms"
    dropped: tuple[str, ...] = ()  # the names of headers with metadata that a copy here does not have


class SourceVersion(msgspec.Struct, frozen=True):
    key: str
    id: str
    modified_at: Instant
    size: int = 0  # as clients see it
    etag: str = ""  # without quotes
    is_marker: bool = False
    # None: the listing does not have them. MinIO's listing omits the Expires header, so these can show that a copy is
    # up to date, but a difference must be confirmed with `Source.details`, and a copy takes those of its Download.
    details: Details | None = None
    obstacle: str = ""  # a sentence: why it cannot be read, if the listing shows that
    foreign_class: str = ""  # its storage class in the listing, if S3 has none of that name


class History(msgspec.Struct, frozen=True):
    """All versions and delete markers of one key, oldest first."""

    key: str
    versions: Sequence[SourceVersion] = ()
    obstacle: str = ""  # a sentence: why they are unknown. `versions` is empty then


class Download(msgspec.Struct, frozen=True):
    """One version. `read(start, stop)` yields exactly these bytes, a few MiB at a time, or raises as `open` does."""

    details: Details
    read: Callable[[int, int], AsyncGenerator[bytes, None]]
    parts: Sequence[int] = ()  # the lengths of its parts; empty: it has none, or the source does not tell them
    checksums: tuple[Checksum, ...] = ()  # of S3's checksum headers


class Identified(msgspec.Struct, frozen=True):
    """The identity that the source reports now."""

    identity: str
    # By name, if the identity is only an address, and the store is known never to change these dates.
    buckets_created_at: Mapping[str, Instant | None] = {}


class Source(Protocol):
    @property
    def identity(self) -> str:
        """The same for every import from this store: MinIO's deployment id if it is known, or else the address."""
        ...

    @property
    def description(self) -> str:
        """Such as "MinIO 2025-01-20", "MinIO volume" or "S3 store"."""
        ...

    async def identify(self) -> Identified:
        """Read the identity of the source again. Raises Unusable."""
        ...

    async def notes(self) -> list[str]:
        """Sentences about the source as a whole, for the plan."""
        ...

    async def comparison_notes(self) -> list[str]:
        """Those of the notes that say what a comparison cannot see, for its result."""
        ...

    async def bucket_names(self) -> list[str]:
        """Sorted. Raises Unusable if they cannot be listed."""
        ...

    async def bucket(self, name: str) -> BucketSetup:
        """Raises Unreadable, also if it does not exist."""
        ...

    async def iam(self) -> IamSetup | None:
        """None: the source is not a MinIO."""
        ...

    def histories(self, bucket: str, after: str = "") -> AsyncGenerator[History, None]:
        """Each key above `after` once, in the order of their UTF-8 bytes as far as the source keeps to it.

        Raises Unreadable.
        """
        ...

    async def history(self, bucket: str, key: str) -> History:
        """One key as it is now; without versions if it does not exist. Raises Unreadable."""
        ...

    async def details(self, bucket: str, version: SourceVersion) -> Details:
        """As they are now. Raises Unreadable, Changed."""
        ...

    async def open(self, bucket: str, version: SourceVersion) -> Download:
        """A small version costs one request, together with its bytes. Raises Unreadable, Changed."""
        ...


OpenSource = Callable[[Ports, Options, Address, Credentials], Awaitable[Source]]
