"""MinIO's batch upload ("snowball"): a PutObject whose body is a tar archive of the objects to store.

Invariant: each entry is decided as a PutObject of its own, with the headers of the request and of its PAX records.
No object is committed before the whole body has matched its length, signature and checksums. A 200 means that every
entry was stored, apart from the directories that the request asked to leave out.
Source: MinIO RELEASE.2025-01-20, as `make minio-habits` compares it.
"""

import posixpath
from collections.abc import Mapping
from contextlib import closing
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.hashing import BodyHashes
from mys3d.errors import Rejected, S3Error
from mys3d.model.buckets import Bucket, Versioning
from mys3d.objects.archive import Archive, Entry, Kind
from mys3d.objects.batch import Batch
from mys3d.objects.decompressing import decompressed
from mys3d.objects.proposals import WRITE_ERRORS
from mys3d.objects.write import NewObject, Prepared, commit
from mys3d.operations.answers import header, quoted
from mys3d.operations.call import Call, bucket_known, bucket_now, check_not_revoked, writing_to
from mys3d.operations.payload import Payload
from mys3d.operations.storing import PutObject, check_length, made_headers, new_object
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.work import Exhausted
from mys3d.s3 import checksums, errors, extensions, promises, version_ids
from mys3d.s3.message import Response
from mys3d.s3.signing import stated
from mys3d.s3.table import TABLE, Wire, bind
from mys3d.s3.uri import Target

_OF_THE_ARCHIVE: Final = extensions.OF_BATCH_UPLOADS | {"content-type", "content-encoding"}
_HEADER_RECORD: Final = "minio.metadata."
_VERSION_RECORD: Final = "minio.versionId"
_OF_AN_ENTRY: Final = frozenset(
    (
        *("cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires"),
        *("x-amz-storage-class", "x-amz-tagging", "x-amz-website-redirect-location"),
    )
)
_MEANINGFUL: Final = ("x-amz-", "x-minio-", "if-", "content-md5")  # PutObject ignores other headers too
_HEADER_BYTES: Final = 192  # of memory for one header of an entry, beside its text


async def upload(call: Call, request: PutObject) -> Response:
    """Raises S3Error, Rejected, Unavailable, OutcomeUnknown. After the commits have begun, some objects may exist."""
    check_length(call.payload.promised)
    headers = call.context.headers
    if call.caller != ANONYMOUS and "authorization" not in headers:
        raise S3Error("AccessDenied", "A presigned URL is for one key, so it cannot upload a batch.")
    if request.write_offset is not None:
        raise S3Error("NotImplemented", "A batch upload cannot append", Header="x-amz-write-offset-bytes")
    await call.services.ports.registry.barrier()
    with closing(Batch(call.services.ports, call.services.budget, call.services.batches)) as batch:
        return await _Upload(call, bucket_known(call, request.bucket), batch).run()


class _Hashed:
    """The body of the request, hashed while it is read."""

    def __init__(self, payload: Payload) -> None:
        self._payload: Final = payload
        self._hashes: Final = BodyHashes(payload.promised.wanted())
        self._size = 0

    async def read(self) -> bytes:
        piece = await self._payload.read()
        self._size += len(piece)
        await self._hashes.update([piece], len(piece))
        return piece

    def verify(self) -> list[tuple[bytes, bytes]]:
        """After its end. Returns the headers that describe it. Raises S3Error."""
        checksum = promises.check(self._payload.promised, self._payload.trailers, self._size, self._hashes.wanted())
        pairs = () if checksum is None else checksums.headers_of(checksum)
        return [header("etag", quoted(self._hashes.fingerprint().hex())), *(header(*pair) for pair in pairs)]


class _Upload:
    """One request, from its first entry to its last commit."""

    def __init__(self, call: Call, bucket: Bucket, batch: Batch) -> None:
        headers = call.context.headers
        self._call: Final = call
        self._bucket: Final = bucket
        self._batch: Final = batch
        self._shared: Final = {name: text for name, text in headers.items() if name not in _OF_THE_ARCHIVE}
        folder = _cleaned(headers.get(extensions.ARCHIVE_PREFIX, ""))
        self._prefix: Final = folder and f"{folder}/"
        self._ignores_directories: Final = extensions.is_true(headers.get(extensions.IGNORE_DIRECTORIES))
        self._ignores_errors: Final = extensions.is_true(headers.get(extensions.IGNORE_ERRORS))
        self._began: Final = call.services.ports.clock.monotonic()
        self._first_refusal: S3Error | None = None
        self._decided_count = self._refused_count = self._stored_count = 0

    async def run(self) -> Response:
        outcome: Response | Exception
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self._batch.keep)
            try:
                outcome = await self._store()
            except WRITE_ERRORS as error:  # the nursery would wrap it in a group
                outcome = error
            nursery.cancel_scope.cancel()
        if isinstance(outcome, Response):
            return outcome
        await self._batch.abandon()
        try:
            raise outcome
        finally:
            del outcome  # a reference cycle of error and frame would keep the batch in memory

    async def _store(self) -> Response:
        call = self._call
        whole = Resource(self._bucket, self._prefix + call.key)
        if call.caller == ANONYMOUS:  # nothing is decompressed for a stranger who may not write here
            await call.check(whole)
        body = _Hashed(call.payload)
        archive = Archive(await decompressed(body, self._batch.reserve))
        while (entry := await archive.next_entry()) is not None:
            await self._add(entry, archive)
        headers = body.verify()
        if not self._decided_count and not self._refused_count:
            await call.check(whole)
        try:
            await self._batch.commit()
        except S3Error as error:
            if not self._stored_count:
                raise
            stored = f"Only a part of the archive was stored. Objects stored: {self._stored_count}."
            raise S3Error(error.code, f"{stored} {_sentence(error)}", **error.fields) from error
        if self._first_refusal is not None:
            raise self._summary(self._first_refusal)
        return Response(200, headers)

    async def _add(self, entry: Entry, archive: Archive) -> None:
        if entry.kind is Kind.COMMENT or (entry.kind is Kind.DIRECTORY and self._ignores_directories):
            return
        try:
            name = _cleaned(entry.name)
            if not name and entry.kind is Kind.DIRECTORY:  # the root of the archive
                return
            own = self._headers_of(entry, name)
            new = await self._decide(self._prefix + name + ("/" if entry.kind is Kind.DIRECTORY else ""), own, entry)
        except (S3Error, Rejected) as error:
            self._refuse(entry.name, error)
            return
        own_bytes = sum(_HEADER_BYTES + len(name) + len(text.encode()) for name, text in own.items())
        await self._batch.add(new, archive, entry.size, partial(self._commit, own), own_bytes)

    def _headers_of(self, entry: Entry, name: str) -> dict[str, str]:
        """The headers that an entry adds to those of the request. Raises S3Error if it cannot become an object."""
        if entry.kind is Kind.OTHER:
            raise S3Error("NotImplemented", "Links and sparse files cannot be stored.")
        if not name:
            raise S3Error("BadRequest", "A file has no name.")
        version = entry.records.get(_VERSION_RECORD)
        if version and (version != version_ids.NULL or self._bucket.versioning is Versioning.ENABLED):
            raise S3Error("NotImplemented", "A client cannot choose the id of a version.")
        headers = dict(
            stated(_valid(record).removeprefix(_HEADER_RECORD).lower(), _valid(text))
            for record, text in entry.records.items()
            if record.startswith(_HEADER_RECORD)
        )
        own = {name: text for name, text in headers.items() if name in _OF_AN_ENTRY or name.startswith("x-amz-meta-")}
        for other in headers:
            if other not in own and other.startswith(_MEANINGFUL):
                raise S3Error("NotImplemented", f"An entry cannot have the header {other}.", Header=other)
        return own

    async def _decide(self, key: str, own: Mapping[str, str], entry: Entry) -> NewObject:
        call = self._call_for(key, own)
        await call.check(Resource(self._bucket, key))
        request = bind(TABLE["PutObject"], Wire(Target(self._bucket.name, key), {}, call.context.headers))
        assert isinstance(request, PutObject)
        return await new_object(replace(call, allowed=(self._bucket, None)), request, entry.size)

    def _call_for(self, key: str, own: Mapping[str, str]) -> Call:
        """The request as policies see it for one object. As many keys share a budget as in DeleteObjects."""
        self._decided_count += 1
        if self._decided_count % limits.delete_keys_max == 0:
            self._call.event.budget.renew()
        return replace(self._call, key=key, context=replace(self._call.context, headers={**self._shared, **own}))

    async def _commit(self, own: Mapping[str, str], prepared: Prepared) -> None:
        ports, key = self._call.services.ports, prepared.target.key

        async def check_again() -> None:
            if ports.clock.monotonic() - self._began > limits.decision_seconds:
                check_not_revoked(self._call)
                await bucket_now(self._call_for(key, own), self._bucket.name)

        event = replace(self._call.event, key=key, refusal=None)  # without a status, the object may exist
        try:
            with writing_to(self._call, self._bucket):
                event.headers, event.status = made_headers(await commit(ports, prepared, check_again)), 200
            self._stored_count += 1
        except (S3Error, Rejected) as error:
            event.status = 400  # nothing changed, and the request's own event has the refusal
            self._refuse(key, error)
        finally:
            ports.audit.note(event)

    def _refuse(self, name: str, error: S3Error | Rejected) -> None:
        """Raises S3Error unless the request goes on with its other entries."""
        refusal = error if isinstance(error, S3Error) else errors.refusal_error(error)
        shown = name.encode(errors="replace").decode()[: limits.key_bytes_max]
        why = f"{_sentence(refusal)} The entry is {shown!r}."  # mc prints no field but the message
        refusal = S3Error(refusal.code, why, **{**refusal.fields, "Key": shown})
        if not self._ignores_errors or isinstance(error, Exhausted):
            raise refusal from error
        self._first_refusal = self._first_refusal or refusal
        self._refused_count += 1

    def _summary(self, first: S3Error) -> S3Error:
        counts = f"Objects stored: {self._stored_count}. Entries refused: {self._refused_count}."
        return S3Error(first.code, f"{counts} The first refusal: {first.message}", **first.fields)


def _cleaned(path: str) -> str:
    """A path without empty steps, dots, or slashes at its ends, as MinIO makes it. Raises S3Error BadRequest."""
    cleaned = posixpath.normpath(_valid(path)).lstrip("/")
    if cleaned.partition("/")[0] == "..":
        raise S3Error("BadRequest", "A path in a batch upload cannot lead out of its prefix.")
    return "" if cleaned == "." else cleaned


def _valid(text: str) -> str:
    try:
        text.encode()
    except UnicodeEncodeError as error:
        raise S3Error("BadRequest", "The name or the metadata of an entry is not UTF-8.") from error
    return text


def _sentence(error: S3Error) -> str:
    return (error.message or errors.CATALOGUE[error.code].message).removesuffix(".") + "."
