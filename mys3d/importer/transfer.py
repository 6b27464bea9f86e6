"""Copies the bytes of one version from the source.        Floor: importer. Called by: keys, walk, job.

Law: bytes are compared with the ETag and checksums of the source before they become visible. If they do not match, they
are downloaded again, and stored only if they arrive the same way twice. An object that is stored in one piece without
encryption always has its MD5 as ETag, because replication relies on that.
"""

import hashlib
import re
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator, Sequence
from contextlib import aclosing, contextmanager
from functools import partial
from itertools import accumulate
from typing import Final

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.hashing import MD5, combined, hash_of, off_loop
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.importer.retries import with_retries
from mys3d.importer.source import Changed, Details, Download, Source, SourceVersion, Unreadable
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.imports import Imported
from mys3d.model.names import BucketId, ObjectKey, UploadId, VersionId
from mys3d.model.objects import Checksum
from mys3d.objects import multipart
from mys3d.objects.codec import Codec
from mys3d.objects.copy import Place
from mys3d.objects.proposals import propose_all
from mys3d.objects.write import NewObject, NewPart, Pieces, Prepared, commit, prepare
from mys3d.ports import ObjectPorts
from mys3d.registry import listing
from mys3d.registry.commands import AbortUpload
from mys3d.registry.transaction import Reader

_MD5_ETAG: Final = re.compile(r"[0-9a-f]{32}")
_OF_PARTS: Final = re.compile(r"[0-9a-f]{32}-[0-9]+")
_STORABLE: Final = re.compile(r"[A-Za-z0-9+/=_.:-]{1,128}")  # as an ETag in headers and XML
_CRCS: Final = ("CRC32", "CRC32C", "CRC64NVME")
_TOKEN: Final = b"import"  # begins the token of the uploads of an import

log = structlog.get_logger("mys3d.importer")

CodecFor = Callable[[Bucket, Details], Awaitable[Codec]]


class _Mismatch(Unavailable):
    """The bytes do not match what the source says of them."""

    def __init__(self, md5s: Sequence[bytes]) -> None:
        super().__init__(Message("imports.checksum-mismatch"))
        self.md5s: Final = md5s


class Transfers:
    """The copies of one job."""

    def __init__(self, ports: ObjectPorts, budget: BufferBudget, source: Source, codec_for: CodecFor) -> None:
        self.ports: Final = ports
        self.budget: Final = budget
        self.moved_bytes = 0  # without those of attempts that have failed
        self._failures_count = 0  # since an object or a part was last stored
        self._failure, self._failed_at_bytes = "", 0
        self._source: Final = source
        self._codec_for: Final = codec_for
        self._large: Final = trio.Semaphore(limits.import_large_in_flight)

    @property
    def retry_error(self) -> str:
        """The last error while retries keep failing. Empty once the transfer makes progress again."""
        is_stuck = self._failures_count > 1 and self.moved_bytes <= self._failed_at_bytes
        return self._failure if is_stuck else ""

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Note the outcome of one attempt to store an object or a part."""
        try:
            yield
        except Unavailable as error:
            furthest = self._failed_at_bytes if self._failures_count else 0
            self._failure, self._failed_at_bytes = str(error), max(furthest, self.moved_bytes)
            self._failures_count += 1
            raise
        self._failures_count = 0

    async def copy(self, bucket: Bucket, version: SourceVersion, imported: Imported) -> VersionId:
        """Raises Unreadable, Changed, Rejected, S3Error, Unavailable, OutcomeUnknown."""
        if version.size > limits.object_bytes_max:
            raise Unreadable(Message("imports.object-too-large", size=version.size, most=limits.object_bytes_max))
        if version.size <= limits.import_large_bytes:
            return await self._verified(bucket, version, imported)
        async with self._large:
            return await self._verified(bucket, version, imported)

    async def _verified(self, bucket: Bucket, version: SourceVersion, imported: Imported) -> VersionId:
        try:
            return await self._attempt(bucket, version, imported, None)
        except _Mismatch as mismatch:
            earlier = mismatch.md5s
        try:
            return await self._attempt(bucket, version, imported, earlier)
        except _Mismatch as mismatch:
            why = Message("imports.unstable-bytes")
            raise Unreadable(why) from mismatch

    async def _attempt(
        self, bucket: Bucket, version: SourceVersion, imported: Imported, earlier: Sequence[bytes] | None
    ) -> VersionId:
        download = await self._source.open(bucket.name, version)
        details, etag = download.details, version.etag if _STORABLE.fullmatch(version.etag) else ""
        codec, imported = await self._codec_for(bucket, details), replace(imported, etag=etag)
        new = NewObject(bucket, ObjectKey(version.key), details.content, codec, lock=details.lock, imported=imported)
        copy = _Copy(self, new, version, download, earlier)
        is_whole = (not etag or _MD5_ETAG.fullmatch(etag)) and version.size <= limits.put_bytes_max
        with copy.counting():
            return await (copy.whole() if is_whole else copy.in_parts())


class _Copy:
    """One download of a version. `earlier`: the MD5 of each part in a download that did not match."""

    def __init__(
        self, own: Transfers, new: NewObject, version: SourceVersion, got: Download, earlier: Sequence[bytes] | None
    ) -> None:
        self._transfers, self._ports, self._new, self._version, self._download = own, own.ports, new, version, got
        self._earlier: Final = earlier
        self._checksums: Final = got.checksums[:1]
        self._wanted: Final = frozenset(each.algorithm.lower() for each in self._checksums)
        self._md5 = hashlib.md5(usedforsecurity=False)  # of the parts so far, if the ETag is that of the whole
        self._moved_bytes = 0

    @contextmanager
    def counting(self) -> Iterator[None]:
        """The bytes of a step that fails do not count as progress."""
        before = self._moved_bytes
        try:
            yield
        except Exception:
            self._count(before - self._moved_bytes)
            raise

    def _count(self, bytes_count: int) -> None:
        self._moved_bytes += bytes_count
        self._transfers.moved_bytes += bytes_count

    async def whole(self) -> VersionId:
        prepared = await self._prepare(self._new, 0, self._version.size, None)
        stored, etag = prepared.stored, self._version.etag
        is_md5 = (
            stored.hashes[MD5].hex() == etag or bool(self._download.details.encryption) or not _MD5_ETAG.fullmatch(etag)
        )
        computed = (each for each in self._checksums if each.value == stored.hashes[each.algorithm.lower()])
        kept = tuple(each for each in computed if not each.is_composite)
        if not is_md5 or any(each not in kept and not each.is_composite for each in self._checksums):
            prepared = replace(prepared, target=self._with_own_etag())

        async def check() -> None:
            self._require(is_md5 and kept == self._checksums, [stored.hashes[MD5]])

        return VersionId((await commit(self._ports, replace(prepared, checksums=kept), check)).index)

    async def in_parts(self) -> VersionId:
        bucket, key, first = self._new.bucket, self._new.key, next(iter(self._checksums), None)
        token = _TOKEN + self._ports.entropy.token(limits.upload_token_bytes - len(_TOKEN))
        kind = ("", False) if first is None else (first.algorithm, first.is_composite)
        upload = await multipart.begin(self._ports, self._new, token, bucket.owner, *kind)
        try:
            return await self._fill(upload)
        except BaseException:
            with trio.move_on_after(limits.import_retry_seconds, shield=True):
                await _abort(self._ports, AbortUpload(bucket.id, key, upload))
            raise

    async def _fill(self, upload: UploadId) -> VersionId:
        lengths, etag = _part_lengths(self._version.size, self._download.parts), self._version.etag
        parts = []
        for number, (start, length) in enumerate(zip(accumulate(lengths, initial=0), lengths, strict=False), 1):
            parts.append(await with_retries(partial(self._part, upload, number, start, start + length)))
        md5s, has_same_parts = [part.stored.hashes[MD5] for part in parts], lengths == list(self._download.parts)
        own = f"{hash_of('md5', b''.join(md5s)).hex()}-{len(parts)}"
        expected = own if has_same_parts and _OF_PARTS.fullmatch(etag) else etag
        expected = self._md5.hexdigest() if _MD5_ETAG.fullmatch(etag) else expected
        verifiable = [each for each in self._checksums if (has_same_parts if each.is_composite else _is_crc(each))]
        kept = [each for each in verifiable if each.value == _checksum_of(each, parts)]
        has_its_etag = etag == expected or bool(self._download.details.encryption)
        self._require(has_its_etag and kept == verifiable, md5s)
        # Without strict compatibility, MinIO gives a PUT a random ETag that ends in -1.
        new = self._new if (has_its_etag or len(parts) == 1) and kept == verifiable else self._with_own_etag()
        numbers, checksums = range(1, len(parts) + 1), self._new.codec.stored_checksums(tuple(kept))

        def decide(seen: multipart.Seen) -> multipart.Completion:
            etags = [None if (part := seen.parts.get(number)) is None else part.etag for number in numbers]
            if seen.upload is None or etags != [part.etag for part in parts]:
                raise Unavailable(Message("imports.upload-disturbed"))
            return multipart.Completion(numbers, own, checksums, imported=new.imported)

        place = Place(self._new.bucket.id, self._new.key)
        return (await multipart.complete(self._ports, place, upload, numbers, decide)).version

    async def _part(self, upload: UploadId, number: int, start: int, stop: int) -> Prepared:
        codec, md5 = self._new.codec.for_new_part(self._ports.entropy), self._md5.copy()
        target = NewPart(self._new.bucket, self._new.key, upload, number, codec)
        prepared = await self._prepare(
            target, start, stop, md5.update if _MD5_ETAG.fullmatch(self._version.etag) else None
        )
        checksums = tuple(Checksum(name.upper(), prepared.stored.hashes[name]) for name in self._wanted)
        await commit(self._ports, replace(prepared, checksums=checksums))
        self._md5 = md5
        return prepared

    def _with_own_etag(self) -> NewObject:
        """For bytes that do not match the source's ETag or checksum, so that the comparison reports them."""
        imported = self._new.imported
        return replace(self._new, imported=imported and replace(imported, etag=""))

    def _require(self, is_match: bool, md5s: Sequence[bytes]) -> None:
        if not is_match and md5s != self._earlier:
            raise _Mismatch(md5s)

    async def _prepare(
        self, target: NewObject | NewPart, start: int, stop: int, observe: Callable[[bytes], None] | None
    ) -> Prepared:
        """The engine releases what it has stored after an Unavailable, so a failure of the source passes it as one."""
        failures: list[Unreadable | Changed] = []

        async def pieces(read: AsyncGenerator[bytes, None]) -> AsyncGenerator[bytes, None]:
            count = 0
            try:
                async for piece in read:
                    count += len(piece)
                    if count > stop - start:
                        break
                    if observe is not None:
                        await off_loop(partial(observe, piece), len(piece))
                    self._count(len(piece))
                    yield piece
                if count != stop - start:
                    raise Unreadable(Message("imports.wrong-length", count=count, expected=stop - start))
            except (Unreadable, Changed) as failure:
                failures.append(failure)
                raise Unavailable(*failure.args) from failure

        try:
            with self.counting(), self._transfers.watching():
                async with aclosing(self._download.read(start, stop)) as read, aclosing(pieces(read)) as counted:
                    return await prepare(
                        self._ports, self._transfers.budget, target, Pieces(counted), self._wanted | {MD5}, stop - start
                    )
        except Unavailable:
            if failures:
                raise failures[0] from None
            raise


def _part_lengths(size: int, at_source: Sequence[int]) -> list[int]:
    """The parts of the source, if an object here can have them."""
    if 0 < len(at_source) <= limits.parts_max and sum(at_source) == size and max(at_source) <= limits.put_bytes_max:
        return list(at_source)
    length = max(limits.import_part_bytes, -(-size // limits.parts_max))
    return [min(length, size - start) for start in range(0, size, length)] or [0]


def _is_crc(checksum: Checksum) -> bool:
    return checksum.algorithm in _CRCS


def _checksum_of(like: Checksum, parts: Sequence[Prepared]) -> bytes:
    name = like.algorithm.lower()
    if like.is_composite:
        return hash_of(name, b"".join(part.stored.hashes[name] for part in parts))
    return combined(name, [(part.stored.hashes[name], part.stored.size) for part in parts])


async def _abort(ports: ObjectPorts, command: AbortUpload) -> None:
    try:
        await ports.registry.propose(command)
    except (Rejected, Unavailable, OutcomeUnknown) as error:
        if not isinstance(error, Rejected) or error.reason is not Reason.NO_SUCH_UPLOAD:
            log.info("import.upload_left", why=str(error))  # for `abort_uploads`


async def abort_uploads(ports: ObjectPorts, bucket: BucketId) -> None:
    """Abort the uploads that an interrupted import has left. Raises Unavailable, OutcomeUnknown."""
    start: listing.Marker | None = listing.Marker()
    while start is not None:
        page = await ports.registry.scan(partial(_uploads, bucket=bucket, start=start))
        own = [AbortUpload(bucket, each.key, each.id) for each in page.entries if each.record.token.startswith(_TOKEN)]
        await propose_all(ports, own, limits.import_keys_in_flight)
        start = page.following


def _uploads(reader: Reader, bucket: BucketId, start: listing.Marker) -> listing.UploadPage:
    return listing.list_uploads(reader, bucket, "", "", start, limits.import_page_rows)
