"""Uploads in parts: begin, put a part, complete, abort.        Floor: registry (pure).

Law: an upload is open, or completed, or aborted, and never again anything else: of racing commands one decides. A part
counts its blobs from the command that puts it until it is replaced or reaped. Completing touches no part.
"""

from collections.abc import Iterator
from itertools import groupby, islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.acl import Acl
from mys3d.model.body import InlineBlobs, PartsBody, SimpleBody
from mys3d.model.changes import What
from mys3d.model.imports import Imported
from mys3d.model.locks import Lock
from mys3d.model.names import (
    BodyId,
    BucketId,
    Epoch,
    GcEpoch,
    Instant,
    LogIndex,
    ObjectKey,
    UploadId,
    UserId,
    VersionId,
)
from mys3d.model.objects import Checksum, Content, Replica, Sealing, Version
from mys3d.model.sealing import plain_length
from mys3d.model.shards import InShards
from mys3d.model.uploads import Part, PartRun, Upload
from mys3d.model.usage import Held
from mys3d.registry import (
    bodies,
    buckets,
    counters,
    encryption,
    entries,
    faults,
    forms,
    imported,
    keys,
    members,
    objects,
    parts,
    references,
    replicas,
    versions,
)
from mys3d.registry.bodies import BodyRow
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.objects import Precondition
from mys3d.registry.outcomes import Applied, Moment, Outcome, PartPut, UploadBegun, VersionPut
from mys3d.registry.transaction import Reader, Transaction


class Completed(msgspec.Struct, frozen=True, array_like=True):
    """What a completed upload was answered, for a client that asks again."""

    format: int
    token: bytes
    bucket: BucketId
    key: ObjectKey
    made: VersionPut
    etag: str
    checksums: tuple[Checksum, ...]
    expires_at: Instant


class CompletedAtRow(msgspec.Struct, frozen=True, array_like=True):
    """The upload that one log index completed."""

    format: int
    upload: UploadId


decode_upload: Final = decoder(Upload).decode
_completed: Final = decoder(Completed).decode
_completed_at: Final = decoder(CompletedAtRow).decode


def upload(reader: Reader, bucket: BucketId, key: ObjectKey, upload_id: UploadId) -> Upload | None:
    row = reader.get(keys.upload(bucket, key, upload_id))
    return None if row is None else decode_upload(row)


def put_upload(tx: Transaction, bucket: BucketId, key: ObjectKey, upload_id: UploadId, record: Upload) -> None:
    tx.put(keys.upload(bucket, key, upload_id), encode(record))


def drop_upload(tx: Transaction, bucket: BucketId, key: ObjectKey, upload_id: UploadId) -> None:
    found = upload(tx, bucket, key, upload_id)
    if found is not None and found.counted_bytes is not None:
        counters.add(tx, bucket, Held(uploads_count=-1, uploads_bytes=-found.counted_bytes))
    tx.delete(keys.upload(bucket, key, upload_id))


def completed(reader: Reader, upload_id: UploadId) -> Completed | None:
    row = reader.get(keys.completed(upload_id))
    return None if row is None else _completed(row)


def put_completed(tx: Transaction, index: LogIndex, upload_id: UploadId, record: Completed) -> None:
    tx.put(keys.completed(upload_id), encode(record))
    tx.put(keys.completed_at(index), encode(CompletedAtRow(FORMAT, upload_id)))


def drop_completed(tx: Transaction, index: LogIndex, upload_id: UploadId) -> None:
    tx.delete(keys.completed(upload_id))
    tx.delete(keys.completed_at(index))


def completions(reader: Reader) -> Iterator[tuple[LogIndex, UploadId]]:
    """Completed uploads that are remembered, in the order of their completion."""
    for key, row in reader.scan(*keys.stretch(keys.COMPLETED_AT)):
        yield LogIndex(keys.body_id(key)), _completed_at(row).upload


def uploads_orphaned(reader: Reader) -> list[tuple[BucketId, ObjectKey, UploadId]]:
    """Some open uploads of buckets that are gone."""
    buckets = (BucketId(keys.body_id(key)) for key, _ in reader.scan(*keys.stretch(keys.ORPHANS)))
    rows = (key for bucket_id in buckets for key, _ in reader.scan(*keys.uploads(bucket_id)))
    found = (keys.upload_place(key) for key in islice(rows, limits.reap_bodies_max))
    return [(bucket_id, ObjectKey(key), upload_id) for bucket_id, key, upload_id in found]


class CreateUpload(msgspec.Struct, frozen=True, array_like=True, tag="mpu"):
    """Begin an upload; its id is the log index. Refused: NO_SUCH_BUCKET, NOT_ENCRYPTED."""

    bucket: BucketId
    key: ObjectKey
    token: bytes
    owner: UserId
    content: Content
    algorithm: str
    is_composite: bool
    acl: Acl | None = None
    lock: Lock | None = None
    sealing: Sealing | None = None

    def fault(self) -> str:
        is_token = len(self.token) == limits.upload_token_bytes
        fault = faults.keys(self.bucket, self.key) or faults.acl(self.acl)
        return fault or ("" if is_token else f"a token of {len(self.token)} bytes")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        refusal = encryption.refusal_of_new(tx, self.bucket, self.sealing)
        if refusal is not None:
            return refusal
        upload = UploadId(at.index)
        record = Upload(
            FORMAT,
            self.token,
            self.owner,
            at.now,
            self.content,
            self.algorithm,
            self.is_composite,
            acl=self.acl,
            newest=_newest(tx, self.bucket, self.key) if members.lowest_level(tx) >= members.KEYS_OF_UPLOADS else None,
            lock=self.lock,
            sealing=self.sealing,
            counted_bytes=0 if counters.add(tx, self.bucket, Held(uploads_count=1)) else None,
        )
        put_upload(tx, self.bucket, self.key, upload, record)
        return Applied(at.index, UploadBegun(upload))


class PutPart(msgspec.Struct, frozen=True, array_like=True, tag="part"):
    """Put a part, in place of the one of its number. Every blob of an inline body is durable, as in PutObject.

    Refused: NO_SUCH_UPLOAD (completed, aborted or never begun), LAYOUT_EPOCH_OLD, GC_EPOCH_OLD, NO_SUCH_BODY,
    INVALID_COMMAND, as PutObject is.
    """

    bucket: BucketId
    key: ObjectKey
    upload: UploadId
    number: int  # 1 to 10,000
    size: int
    etag: str
    body: SimpleBody
    checksums: tuple[Checksum, ...]
    layout_epoch: Epoch
    gc_epoch: GcEpoch
    salt: bytes = b""  # of a part of an encrypted upload
    original_length: int | None = None  # None: it is not compressed
    shards: InShards | None = None  # None: all blobs of an inline body have copies

    def fault(self) -> str:
        is_number = 1 <= self.number <= limits.parts_max
        fault = faults.keys(self.bucket, self.key) or faults.number(self.upload) or faults.body(self.body, self.size)
        fault = fault or faults.original_length(self.original_length, is_encrypted=bool(self.salt))
        fault = fault or forms.fault_of_shards(references.blobs_of(self.body), self.shards)
        return fault or ("" if is_number else f"part {self.number}")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        return forms.with_shards(tx, at, self._store(tx, at), references.blobs_of(self.body), self.shards)

    def _store(self, tx: Transaction, at: Moment) -> Outcome:
        found = upload(tx, self.bucket, self.key, self.upload)
        if found is None:
            return Rejected(Reason.NO_SUCH_UPLOAD, f"upload {self.upload} is not open")
        refusal = bodies.claim(tx, at, self.body, self.size, self.layout_epoch, self.gc_epoch)
        if refusal is not None:
            return refusal
        before = parts.part(tx, self.upload, self.number)
        replaced = before.body if before is not None else None
        bodies.disown(tx, at, replaced)
        references.change(tx, references.blobs_of(replaced), references.blobs_of(self.body))
        part = Part(FORMAT, self.body, self.size, self.etag, at.now, self.checksums, self.salt, self.original_length)
        parts.put_part(tx, self.upload, self.number, part)
        grown = msgspec.structs.replace(
            found,
            revision=found.revision + 1,
            parts_count=found.parts_count + (before is None),
            counted_bytes=_count_part(tx, self.bucket, found, before, part),
        )
        put_upload(tx, self.bucket, self.key, self.upload, grown)
        return Applied(at.index, PartPut(at.now))


class CompleteUpload(msgspec.Struct, frozen=True, array_like=True, tag="complete"):
    """Make an object of the parts of an upload, as they were at `revision`. The same one again has the same answer.

    Refused: NO_SUCH_BUCKET, NO_SUCH_UPLOAD (aborted, never begun, or completed with another entity tag),
    UPLOAD_CHANGED (another revision), PRECONDITION_FAILED, NO_SUCH_KEY (If-Match on a missing key), KEY_CHANGED (the
    condition holds, but of something newer than the upload), PUBLIC_ACCESS_BLOCKED (its list of grants may not be
    public any more).
    """

    bucket: BucketId
    key: ObjectKey
    upload: UploadId
    revision: int
    runs: tuple[PartRun, ...]  # the parts that count, ascending
    size: int
    etag: str
    checksums: tuple[Checksum, ...]
    precondition: Precondition = objects.Precondition()
    length: int = 0  # that clients see, when the upload is encrypted or has compressed parts
    replica: Replica | None = None  # it comes from another bucket, and is refused as `replicas.admit` says
    has_lengths: bool = False  # some parts are compressed, and `runs` hold original lengths instead of stored sizes
    imported: Imported | None = None  # an import writes it, and it is refused as `imported.store` says

    def fault(self) -> str:
        fault = faults.keys(self.bucket, self.key) or faults.number(self.upload) or faults.number(self.length)
        return fault or _fault_of_runs(self)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if not buckets.has_bucket(tx, self.bucket):
            return Rejected(Reason.NO_SUCH_BUCKET)
        found = upload(tx, self.bucket, self.key, self.upload)
        if found is None:
            return _again(tx, at, self)
        if found.revision != self.revision:
            return Rejected(Reason.UPLOAD_CHANGED, f"revision {found.revision}, found {self.revision}")
        before = versions.live(tx, self.bucket, self.key)
        refusal = objects.refusal_of(before, self.precondition) or _conflict(tx, self, found)
        if refusal is not None:
            return refusal
        acl = buckets.list_of_new(tx, self.bucket, found.acl)
        if isinstance(acl, Rejected):
            return acl
        body = _gathered(tx, self, found)
        version = Version(
            FORMAT,
            VersionId(at.index),
            is_null=True,
            modified_at=at.now,
            size=self.size,
            etag=self.etag,
            body=body,
            content=found.content,
            checksums=self.checksums,
            acl=acl,
            lock=buckets.lock_of_new(tx, self.bucket, found.lock, at),
            sealing=None if found.sealing is None else msgspec.structs.replace(found.sealing, length=self.length),
            original_length=self.length if self.has_lengths else None,
        )
        if self.imported is not None:
            return imported.store(tx, at, self.bucket, self.key, version, found.lock, self.imported)
        if self.replica is not None:
            admitted = replicas.admit(tx, at, self.bucket, self.key, version, self.replica)
            if isinstance(admitted, Rejected):
                return admitted
            version = admitted
        made = versions.create(tx, at, self.bucket, self.key, before, version, what=What.COMPLETE)
        assert isinstance(made.detail, VersionPut), f"a version was put, found {made.detail}"
        _remember(tx, at, self, found, made.detail)
        return made


class AbortUpload(msgspec.Struct, frozen=True, array_like=True, tag="abort"):
    """Give an upload up, with all its parts. Refused: NO_SUCH_UPLOAD (also when it was completed)."""

    bucket: BucketId
    key: ObjectKey
    upload: UploadId

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.upload)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = upload(tx, self.bucket, self.key, self.upload)
        if found is None:
            return Rejected(Reason.NO_SUCH_UPLOAD, f"upload {self.upload} is not open")
        drop_upload(tx, self.bucket, self.key, self.upload)
        if found.parts_count:
            bodies.bury(tx, at, BodyId(self.upload), is_parts=True)
        if not buckets.has_bucket(tx, self.bucket) and not buckets.has_uploads(tx, self.bucket):
            buckets.drop_orphans(tx, self.bucket)
        return Applied(at.index)


def _count_part(tx: Transaction, bucket: BucketId, upload: Upload, before: Part | None, after: Part) -> int | None:
    """Count a part in the place of another one; return the `counted_bytes` of its upload.

    LIMIT: parts that are older than the counters of their bucket count only once their upload is completed.
    """
    old = upload.counted_bytes or 0
    new = max(0, old - (0 if before is None else before.length)) + after.length
    more = Held(uploads_count=int(upload.counted_bytes is None), uploads_bytes=new - old)
    return new if counters.add(tx, bucket, more) else None


def _newest(tx: Transaction, bucket: BucketId, key: ObjectKey) -> VersionId:
    """The newest version or marker of a key; 0: there is none."""
    found = versions.newest(tx, bucket, key)
    return VersionId(0) if found is None else found.id


def _conflict(tx: Transaction, command: CompleteUpload, upload: Upload) -> Rejected | None:
    """Refuse a condition that holds when its key was written to or removed since the upload began.

    S3 User Guide, "Conditional writes": the client has to begin the upload again, and looks at the key before.
    """
    if command.precondition == Precondition() or upload.newest is None:
        return None
    if upload.newest == _newest(tx, command.bucket, command.key):
        return None
    return Rejected(Reason.KEY_CHANGED, "If-Match" if command.precondition.if_match else "If-None-Match")


def _gathered(tx: Transaction, command: CompleteUpload, upload: Upload) -> PartsBody:
    """The upload becomes a body with one owner. What its table does not name is left over."""
    parts_count = sum(run.count for run in command.runs)
    body = BodyId(command.upload)
    bodies.put_body(tx, body, BodyRow(FORMAT, owners_count=1, blobs_count=0, extents_count=0, size=command.size))
    parts.put_part_table(tx, body, command.runs, command.has_lengths)
    if parts_count < upload.parts_count:
        parts.put_leftovers(tx, body, 0)
    drop_upload(tx, command.bucket, command.key, command.upload)
    return PartsBody(body, parts_count)


def _remember(tx: Transaction, at: Moment, command: CompleteUpload, upload: Upload, made: VersionPut) -> None:
    """Keep the answer, and forget some that are older than a day."""
    for index, older in list(islice(completions(tx), limits.completed_forgotten_max)):
        found = completed(tx, older)
        if found is not None and found.expires_at > at.now:
            break
        drop_completed(tx, index, older)
    expires_at = Instant(at.now + limits.completed_lifetime_ms)
    checksums = command.checksums if upload.sealing is None else ()  # their key is not kept here
    record = Completed(FORMAT, upload.token, command.bucket, command.key, made, command.etag, checksums, expires_at)
    put_completed(tx, at.index, command.upload, record)


def _again(tx: Transaction, at: Moment, command: CompleteUpload) -> Outcome:
    """The answer that the upload got when it was completed, if the same parts are meant."""
    found = completed(tx, command.upload)
    is_same = found is not None and (found.bucket, found.key, found.etag) == (command.bucket, command.key, command.etag)
    if found is None or not is_same or found.expires_at <= at.now:
        return Rejected(Reason.NO_SUCH_UPLOAD, f"upload {command.upload} is not open")
    return Applied(at.index, found.made)


def _fault_of_runs(command: CompleteUpload) -> str:
    """Numbers ascend, and the sizes make that of the object."""
    stop, is_encrypted = 1, command.length != 0 and not command.has_lengths
    for run in command.runs:
        length = plain_length(run.size) if is_encrypted else run.size
        if run.first < stop or run.count < 1 or not 0 <= length <= limits.put_bytes_max:
            return f"parts {run.first} and {run.count - 1} more, of {run.size} bytes, behind part {stop - 1}"
        stop = run.first + run.count
    size = sum(run.count * run.size for run in command.runs)
    length = sum(run.count * plain_length(run.size) for run in command.runs) if is_encrypted else size
    if not 1 < stop <= limits.parts_max + 1 or length > limits.object_bytes_max:
        return f"parts up to {stop - 1}, of {size} bytes"
    if (command.length or command.has_lengths) and command.length != length:
        return f"length {command.length} for parts with {length} bytes of plain text"
    if command.has_lengths:
        return faults.number(command.size)
    return "" if size == command.size else f"size {command.size} for parts of {size} bytes"


def check_uploads(reader: Reader) -> Iterator[str]:
    """An open upload has the parts it counts, and a bucket that is there or remembered to be gone."""
    index, _ = entries.applied(reader)
    counts: dict[BodyId, int] = {}
    orphaned: dict[BucketId, None] = {}
    for key, row in reader.scan(*keys.stretch(keys.UPLOADS)):
        bucket, _, upload_id = keys.upload_place(key)
        upload = decode_upload(row)
        if upload.parts_count:
            counts[BodyId(upload_id)] = upload.parts_count
        if upload_id > index:
            yield f"upload {upload_id}: is newer than entry {index}"
        if not buckets.has_bucket(reader, bucket):
            orphaned[bucket] = None
        if bodies.find(reader, BodyId(upload_id)) or completed(reader, upload_id):
            yield f"upload {upload_id}: is open, and completed"
    remembered = {BucketId(keys.body_id(key)): None for key, _ in reader.scan(*keys.stretch(keys.ORPHANS))}
    if orphaned != remembered:
        yield f"buckets {list(remembered)} are remembered for their uploads, expected {list(orphaned)}"
    yield from _check_parts(reader, counts)


def _check_parts(reader: Reader, open_counts: dict[BodyId, int]) -> Iterator[str]:
    """Parts belong to an open upload, to a body with a table, or to a dead body."""
    for body, own in groupby(parts.all_parts(reader), key=lambda row: keys.body_id(row[0])):
        count, named, size, is_left_over = 0, 0, 0, False
        table = parts.part_table(reader, body)
        for key, part in own:
            number = keys.part_number(key)
            count += 1
            if isinstance(part.body, InlineBlobs) and sum(blob.length for blob in part.body.blobs) != part.size:
                yield f"part {number} of {body}: {part.size} bytes are not those of its blobs"
            if table is not None and table.names(number):
                named += 1
                size += part.size
            else:
                is_left_over = True
        found, dead = bodies.find(reader, body), bodies.dead_body(reader, body)
        if dead is not None and dead.is_parts and found is None:
            continue
        if open_counts.pop(body, 0) == count and found is None and table is None:
            continue
        if found is None or table is None or (named, size) != (table.parts_count, found.size):
            yield f"body {body}: its {count} parts are neither those of an upload nor of a table"
        elif is_left_over and parts.leftovers(reader, body) is None:
            yield f"body {body}: parts that it does not name are not remembered"
    for body, count in open_counts.items():
        yield f"upload {body}: has not the {count} parts that it counts"


def check_part_tables(reader: Reader) -> Iterator[str]:
    """A table belongs to a body, and the versions that name it have its size."""
    for key, _ in reader.scan(*keys.stretch(keys.PART_TABLES)):
        body = keys.body_id(key)
        table, found, dead = (
            parts.part_table(reader, body),
            bodies.find(reader, body),
            bodies.dead_body(reader, body),
        )
        assert table is not None, "a row that was scanned is there"
        if (found is None) == (dead is None or not dead.is_parts):
            yield f"table {body}: is of no body"
        elif found is not None:
            size = (parts.parts_of(reader, PartsBody(body, table.parts_count)) or table).size
            if (found.size, found.extents_count) != (size, 0):
                yield f"table {body}: {size} bytes are not the {found.size} of its body"
    for key, _ in reader.scan(*keys.stretch(keys.LEFTOVERS)):
        body = keys.body_id(key)
        if bodies.find(reader, body) is None or parts.part_table(reader, body) is None:
            yield f"leftovers {body}: are of no body"
    for key, version in versions.all_versions(reader):
        if isinstance(version.body, PartsBody):
            table, stored = parts.part_table(reader, version.body.body), parts.parts_of(reader, version.body)
            expected = version.original_length or version.size, version.size, version.body.parts_count
            if table is None or stored is None or (table.size, stored.size, table.parts_count) != expected:
                yield f"row {key.hex()}: {version.size} bytes are not those of the parts it names"


def check_completed(reader: Reader) -> Iterator[str]:
    """Each answer that is remembered has its place in the queue of those to forget."""
    queued = {keys.completed(upload): index for index, upload in completions(reader)}
    stored = {key: None for key, _ in reader.scan(*keys.stretch(keys.COMPLETED))}
    if queued.keys() != stored.keys():
        yield f"{len(stored)} completed uploads are remembered and {len(queued)} are queued to be forgotten"
