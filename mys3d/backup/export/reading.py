"""Reads the objects of an export from packs or volumes.

Invariant: every blob is verified by its digest before it is used, and another copy or its shards are tried if it fails.
Bodies are cut into blobs and decrypted by the engine's code, as for a GET.
"""

from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Final

from mys3d import limits
from mys3d.auth import data_keys
from mys3d.auth.vault import Vault
from mys3d.backup.export import coded
from mys3d.backup.export.inventory import Inventory, Location
from mys3d.backup.export.sources import ReadRange
from mys3d.engine.get import cut_body
from mys3d.errors import Damaged, Unavailable
from mys3d.messages import Message
from mys3d.model.body import BlobRange, BlobRef, Body
from mys3d.model.digest import digest_of
from mys3d.model.encryption import Method
from mys3d.model.objects import Sealing, Version
from mys3d.objects.codec import AS_STORED
from mys3d.objects.compressed import codec_for_reading
from mys3d.objects.encrypted import Encrypted, open_key
from mys3d.objects.read import decode
from mys3d.ports import Bytes, KeyServer
from mys3d.ports.outside import WrappingKey
from mys3d.registry.codec import RowDamaged
from mys3d.registry.transaction import Reader

READ_ERRORS: Final = (Unavailable, Damaged, RowDamaged)  # of one object; the export continues with the next
_NEEDS_CUSTOMER_KEY: Final = Message("export.needs-customer-key")
_NO_COPY: Final = "a blob is missing from the source"


@dataclass(frozen=True, slots=True)
class Keys:
    """The keys that an export has for encrypted objects."""

    openers: Sequence[bytes] | None = None  # of the key ring; None: its objects are skipped
    server: KeyServer | None = None
    customer_keys: Sequence[bytes] = ()
    minio_kms_secret: bytes = b""


class ObjectReader:
    """Implements auth.data_keys.HasKeys."""

    def __init__(self, inventory: Inventory, read: ReadRange, keys: Keys) -> None:
        self.registry: Final = _Registry(inventory)
        self.key_server: Final = None if keys.server is None else _KeyServer(keys.server)
        self.minio_kms_secret: Final = keys.minio_kms_secret
        self._inventory: Final = inventory
        self._read: Final = read
        self._keys: Final = keys
        self._vault: Final = Vault.for_reading(keys.openers or ())
        self._window: tuple[Location, memoryview] | None = None  # what was read ahead

    def blobs_of(self, version: Version) -> Iterator[BlobRef]:
        """Raises one of READ_ERRORS if rows of its body are missing."""
        if version.body is not None:
            yield from (each.blob for each in chain.from_iterable(cut_body(self, version.body, 0, version.size)))

    def missing_key(self, sealing: Sealing) -> str:
        """Why an encrypted object cannot be decrypted, as far as that is known without asking a key server."""
        if sealing.method == Method.CUSTOMER:
            return "" if self._customer_codec(sealing) else str(_NEEDS_CUSTOMER_KEY)
        if data_keys.needs_minio_secret(sealing) and not self.minio_kms_secret:
            return "it needs MINIO_KMS_SECRET_KEY"
        if data_keys.needs_key_ring(sealing):
            return "it needs root's secret key, to open the key ring" if self._keys.openers is None else ""
        return "it needs the key server: configure kms.url" if self.key_server is None else ""

    def read_ahead(self, span: Location) -> None:
        """Read the blobs of several objects with one request. Raises SourceUnreachable."""
        self._window = None
        try:
            self._window = span, memoryview(self._read(self._inventory.file_name(span.file), span.start, span.stop))
        except OSError:
            return  # each blob is then read by itself, and those that fail report the error

    async def open(self, version: Version) -> AsyncIterator[Bytes]:
        """The bytes that a client would get. This and the iterator raise one of READ_ERRORS, or SourceUnreachable."""
        codec = self._customer_codec(version.sealing) or await open_key(self, self._vault, version)
        if codec is AS_STORED:
            raise Unavailable(_NEEDS_CUSTOMER_KEY)
        return decode(self, self._stored, version, codec_for_reading(codec, version), 0, version.length)

    def read_blob(self, blob: BlobRef) -> Bytes:
        """Raises Unavailable if neither a copy nor eight shards are intact, SourceUnreachable."""
        carried = self._inventory.carried_body(blob.digest)
        if carried is not None and digest_of(carried) == blob.digest:
            return carried
        failures = []
        for location in self._inventory.locations(blob):
            try:
                data = self._bytes_at(location)
                if digest_of(data) == blob.digest:
                    return data
                reason = f"the blob at offset {location.start} is damaged"
            except OSError as error:
                reason = error.strerror or str(error)
            failures.append(f"{self._inventory.file_name(location.file)}: {reason}")
        if self._inventory.shards(blob):
            return coded.read_coded(self._inventory, blob)
        raise Unavailable("; ".join(failures) or _NO_COPY)

    def lack_of(self, blob: BlobRef) -> str:
        """Why a blob that is in no pack or volume as a whole cannot be read. Empty: it may be."""
        if self._inventory.carried_body(blob.digest) is not None:
            return ""
        numbers = {number for number, _, _ in self._inventory.shards(blob)}
        if len(numbers) >= limits.data_shards_count:
            return ""
        return coded.shortage(self._inventory, blob, numbers) if numbers else _NO_COPY

    def _bytes_at(self, location: Location) -> Bytes:
        if self._window is not None:
            span, data = self._window
            if span.file == location.file and span.start <= location.start and location.stop <= span.stop:
                return data[location.start - span.start : location.stop - span.start]
        return self._read(self._inventory.file_name(location.file), location.start, location.stop)

    def _stored(self, body: Body, start: int, stop: int) -> AsyncIterator[Bytes]:
        return _StoredBytes(self, chain.from_iterable(cut_body(self, body, start, stop)))

    def _customer_codec(self, sealing: Sealing | None) -> Encrypted | None:
        if sealing is None or sealing.method != Method.CUSTOMER:
            return None
        for key in self._keys.customer_keys:
            try:
                return Encrypted(sealing, data_keys.open_for_customer(sealing, key))
            except data_keys.WrongCustomerKey:
                continue
        return None


class _StoredBytes:
    """A body as it is stored, blob by blob. Not a generator, so that it may be dropped half read."""

    def __init__(self, reader: ObjectReader, ranges: Iterator[BlobRange]) -> None:
        self._reader: Final = reader
        self._ranges: Final = ranges

    def __aiter__(self) -> "_StoredBytes":
        return self

    async def __anext__(self) -> Bytes:
        blob_range = next(self._ranges, None)
        if blob_range is None:
            raise StopAsyncIteration
        return memoryview(self._reader.read_blob(blob_range.blob))[blob_range.start : blob_range.stop]


@dataclass(frozen=True, slots=True)
class _Registry:
    """Implements ports.RegistryView."""

    rows: Reader

    def view(self) -> Reader:
        return self.rows

    def report_corruption(self, damage: RowDamaged) -> Unavailable:
        return Unavailable(str(damage))


class _KeyServer:
    """Remembers which keys failed, so that a server that is down costs one timeout for each key, not each object."""

    def __init__(self, server: KeyServer) -> None:
        self.wrapping_key: Final = server.wrapping_key
        self._server: Final = server
        self._failures: Final[dict[tuple[str, str], str]] = {}

    async def unwrap(self, name: str, wrapped: str) -> WrappingKey:
        if (name, wrapped) in self._failures:
            raise Unavailable(self._failures[name, wrapped])
        try:
            return await self._server.unwrap(name, wrapped)
        except Unavailable as error:
            if len(self._failures) >= limits.wrapping_keys_max:
                self._failures.clear()
            self._failures[name, wrapped] = str(error)
            raise
