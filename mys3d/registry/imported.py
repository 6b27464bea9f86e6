"""Versions that an import writes, and the ledger that tells them from those of clients.        Floor: registry (pure).

Called by: objects, uploads, importer. Law: an import changes a key only while its newest version is the one that this
import's source put there, and changes a version only while it has the tags and lock with which it was imported. It
never ends a compliance retention, and causes no events. Source: docs/decisions/0074-an-import-reconciles-each-key.md.
"""

import heapq
from collections.abc import Iterator
from itertools import groupby, islice
from operator import itemgetter
from typing import Final

import msgspec
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import Versioning
from mys3d.model.changes import What
from mys3d.model.imports import Claim, Imported
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import NULL_VERSION, BucketId, Instant, ObjectKey, VersionId
from mys3d.model.objects import Content, Version
from mys3d.registry import bodies, buckets, faults, imports, keys, versions
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.replicas import TIME_STOP
from mys3d.registry.transaction import Reader, Transaction

DIGEST_BYTES: Final = 12
NO_VERSION: Final = VersionId(0)
_CHANGED: Final = Rejected(Reason.KEY_CHANGED, "it was changed in this cluster")


class Entry(msgspec.Struct, frozen=True, array_like=True):
    """The ledger's row for one imported version. It outlives a version that a client deletes.

    Under NO_VERSION it describes the last version of its key that could not be imported.
    """

    format: int
    source: bytes  # a digest of the identity of the store that it came from
    stamp: bytes  # a digest of its id, date, size and ETag there
    state: bytes = b""  # `state_of` it, as it was imported
    failure: str = ""


class LocalKey(msgspec.Struct, frozen=True):
    """What this cluster has of one key."""

    key: ObjectKey
    versions: tuple[Version, ...] = ()  # oldest first, with delete markers
    ledger: dict[VersionId, Entry] = {}
    is_complete: bool = True  # False: it has too many versions


_entry: Final = decoder(Entry).decode


def digest(*values: object) -> bytes:
    return blake3(msgspec.msgpack.encode(values)).digest(DIGEST_BYTES)


def state_of(content: Content, lock: Lock | None) -> bytes:
    """What can change in a version. Lifecycle rules of each side change its storage class, so that does not count."""
    lock = lock or Lock()
    retention = None if lock.mode is None else (lock.mode, lock.until)
    return digest(content.content_type, content.headers, content.metadata, content.tags, retention, lock.is_held)


def is_untouched(version: Version, entry: Entry) -> bool:
    """True unless a client has changed the tags, the lock or the ACL of an imported version."""
    return version.acl is None and entry.state == state_of(version.content, version.lock)


def is_in_compliance(lock: Lock | None, now: Instant) -> bool:
    return lock is not None and lock.mode is Mode.COMPLIANCE and lock.is_retained(now)


def local_key(reader: Reader, bucket: BucketId, key: ObjectKey) -> LocalKey:
    return next(_local_keys(reader, *keys.stretch(keys.name(bucket, key))), LocalKey(key))


def local_page(reader: Reader, bucket: BucketId, after: str) -> list[LocalKey]:
    """The next keys that have versions or ledger entries, in order. Empty: there are no more."""
    start, stop = keys.names(bucket, "")
    page, rows_count = [], 0
    for local in _local_keys(reader, keys.after(keys.name(bucket, after)) if after else start, stop):
        page.append(local)
        rows_count += len(local.versions) + len(local.ledger)
        if rows_count >= limits.import_page_rows:
            break
    return page


def entries_count(reader: Reader, bucket: BucketId) -> int:
    """Of the ledger for one bucket, but at most `limits.import_page_rows`."""
    return sum(1 for _ in islice(_entries(reader, bucket), limits.import_page_rows))


def bucket_names(reader: Reader, source: bytes) -> list[str]:
    """The buckets whose first imported key came from this source."""
    firsts = ((name, next(_entries(reader, bucket), None)) for bucket, name in buckets.names(reader))
    return [name for name, entry in firsts if entry is not None and entry.source == source]


def _entries(reader: Reader, bucket: BucketId) -> Iterator[Entry]:
    return (_entry(row) for _, row in reader.scan(*keys.stretch(keys.IMPORTED + keys.number(bucket))))


def _local_keys(reader: Reader, start: bytes, stop: bytes) -> Iterator[LocalKey]:
    def rows(table: bytes, name_stop: int | None) -> Iterator[tuple[bytes, bytes, bytes]]:
        return ((key[1:name_stop], key, row) for key, row in reader.scan(table + start, table + stop))

    tables = rows(keys.LIVE, None), rows(keys.VERSIONS, -8), rows(keys.IMPORTED, -8)
    for name, own in groupby(heapq.merge(*tables, key=itemgetter(0)), key=itemgetter(0)):
        newest_first, ledger = [], {}
        for _, key, row in islice(own, 2 * limits.import_key_versions_max + 2):
            if key[:1] == keys.IMPORTED:
                ledger[_version_in(key)] = _entry(row)
            else:
                newest_first.append(versions.decode_version(row))
        is_complete = next(own, None) is None
        yield LocalKey(ObjectKey(keys.key_of(name)), tuple(reversed(newest_first)), ledger, is_complete)


def _version_in(row_key: bytes) -> VersionId:
    return VersionId(2**64 - 1 - int.from_bytes(row_key[-8:], "big"))


def fault_of(imported: Imported) -> str:
    if len(imported.stamp) != DIGEST_BYTES or len(imported.etag) > limits.import_text_chars_max:
        return f"a stamp of {len(imported.stamp)} bytes, and an ETag of {len(imported.etag)} characters"
    return _fault_of_claim(imported.claim) if 0 <= imported.modified_at < TIME_STOP else "a time that is not a date"


def _fault_of_claim(claim: Claim) -> str:
    is_digest = len(claim.source) == DIGEST_BYTES
    return faults.number(claim.job) or faults.number(claim.newest) or ("" if is_digest else "an invalid source")


def _refusal(tx: Transaction, bucket: BucketId, key: ObjectKey, claim: Claim) -> Rejected | None:
    if (refusal := imports.refusal_of_write(tx, claim.job)) is not None:
        return refusal
    if not buckets.has_bucket(tx, bucket):
        return Rejected(Reason.NO_SUCH_BUCKET)
    newest = versions.newest(tx, bucket, key)
    if claim.newest != (NO_VERSION if newest is None else newest.id):
        return _CHANGED
    for row_key, row in tx.scan(keys.imported(bucket, key, None), keys.imported(bucket, key, NO_VERSION)):
        return None if (_version_in(row_key), _entry(row).source) == (claim.newest, claim.source) else _CHANGED
    return None if newest is None else _CHANGED


def _refusal_of_change(
    tx: Transaction, bucket: BucketId, key: ObjectKey, claim: Claim, version: Version | None
) -> Rejected | None:
    row = None if version is None else tx.get(keys.imported(bucket, key, version.id))
    if version is None or row is None or _entry(row).source != claim.source or not is_untouched(version, _entry(row)):
        return _CHANGED
    return None


def _refusal_of_removal(
    tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, claim: Claim, version: Version | None
) -> Rejected | None:
    """The source has ended the governance retention or legal hold of a version that it no longer has."""
    if version is not None and is_in_compliance(version.lock, at.time_for(version.arrived_at)):
        return Rejected(Reason.LOCKED, "its compliance retention has not ended")
    return _refusal_of_change(tx, bucket, key, claim, version)


def _admit(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, new: Imported) -> Versioning | Rejected:
    """Return the versioning under which a new version keeps or lacks the id "null", as at its source."""
    if (refusal := _refusal(tx, bucket, key, new.claim)) is not None:
        return refusal
    versioning = buckets.versioning(tx, bucket)
    if not new.is_null:
        return Rejected(Reason.NOT_VERSIONED) if versioning is Versioning.NEVER else Versioning.ENABLED
    replaced = versions.find(tx, bucket, key, NULL_VERSION) if new.claim.newest else None
    if replaced is not None:
        if (refusal := _refusal_of_removal(tx, at, bucket, key, new.claim, replaced)) is not None:
            return refusal
        tx.delete(keys.imported(bucket, key, replaced.id))
    return Versioning.NEVER if versioning is Versioning.NEVER else Versioning.SUSPENDED


def _record(tx: Transaction, bucket: BucketId, key: ObjectKey, version: Version, source: bytes, stamp: bytes) -> None:
    entry = Entry(FORMAT, source, stamp, state_of(version.content, version.lock))
    tx.put(keys.imported(bucket, key, version.id), encode(entry))


def store(
    tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, version: Version, lock: Lock | None, new: Imported
) -> Outcome:
    """Put an imported version on top of its key, with exactly this lock.

    Refused: NO_SUCH_IMPORT, NO_SUCH_BUCKET, KEY_CHANGED, LOCKED, NOT_VERSIONED, NOT_LOCKABLE.
    """
    if fault := fault_of(new):
        return Rejected(Reason.INVALID_COMMAND, fault)
    versioning = _admit(tx, at, bucket, key, new)
    if isinstance(versioning, Rejected):
        return versioning
    if lock is not None and not _is_lockable(tx, bucket):
        return Rejected(Reason.NOT_LOCKABLE)
    date = min(at.now, new.modified_at)
    version = replace(version, modified_at=date, etag=new.etag or version.etag, lock=lock, acl=None)
    _record(tx, bucket, key, version, new.claim.source, new.stamp)
    before, silently = versions.live(tx, bucket, key), replace(at, is_silent=True)
    return versions.create(tx, silently, bucket, key, before, version, what=What.PUT, versioning=versioning)


def _is_lockable(reader: Reader, bucket: BucketId) -> bool:
    found = buckets.bucket_by_id(reader, bucket)
    return found is not None and found.lock is not None


class ImportMarker(msgspec.Struct, frozen=True, array_like=True, tag="import-marker"):
    """Put an imported delete marker on top of its key. Refused: as `store`."""

    bucket: BucketId
    key: ObjectKey
    imported: Imported

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or fault_of(self.imported)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket, key, new = self.bucket, self.key, self.imported
        versioning = _admit(tx, at, bucket, key, new)
        if isinstance(versioning, Rejected):
            return versioning
        if versioning is Versioning.NEVER:
            return Rejected(Reason.NOT_VERSIONED)
        room = bodies.Room(1, limits.version_rows_max)
        removed = versions.remove_visible(tx, replace(at, is_silent=True), bucket, key, versioning, room)
        marker = versions.made_at(tx, bucket, key, VersionId(at.index))
        assert marker is not None, "a bucket with versions gets a delete marker"
        versions.hide(tx, bucket, key, replace(marker, modified_at=min(at.now, new.modified_at)))
        _record(tx, bucket, key, marker, new.claim.source, new.stamp)
        return Applied(at.index, removed)


class UpdateImported(msgspec.Struct, frozen=True, array_like=True, tag="import-update"):
    """Give an imported version the metadata, tags and lock that it now has at its source. Refused: as `store`."""

    bucket: BucketId
    key: ObjectKey
    claim: Claim
    version: VersionId  # the entry that made it
    content: Content
    lock: Lock | None

    def fault(self) -> str:
        fault = faults.keys(self.bucket, self.key) or faults.number(self.version) or _fault_of_claim(self.claim)
        return fault or faults.tags(self.content.tags, limits.object_tags_max)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket, key = self.bucket, self.key
        before = versions.made_at(tx, bucket, key, self.version)
        refusal = _refusal(tx, bucket, key, self.claim) or _refusal_of_change(tx, bucket, key, self.claim, before)
        if refusal is not None or before is None or before.is_marker:
            return refusal or _CHANGED
        if self.lock is not None and not _is_lockable(tx, bucket):
            return Rejected(Reason.NOT_LOCKABLE)
        if not (before.lock or Lock()).may_become(self.lock or Lock(), at.time_for(before.arrived_at), bypasses=True):
            return Rejected(Reason.LOCKED, "its compliance retention has not ended")
        content = replace(self.content, storage_class=before.content.storage_class)
        after = replace(before, content=content, lock=self.lock)
        entry = _entry(tx.get(keys.imported(bucket, key, self.version)) or b"")
        _record(tx, bucket, key, after, entry.source, entry.stamp)
        what = What.LOCK if content == before.content else What.TAG if content.tags else What.UNTAG
        return versions.change(tx, replace(at, is_silent=True), bucket, key, before, after, what=what)


class DeleteImported(msgspec.Struct, frozen=True, array_like=True, tag="import-delete"):
    """Delete an imported version that its source no longer has. Refused: as `store`."""

    bucket: BucketId
    key: ObjectKey
    claim: Claim
    version: VersionId  # the entry that made it

    def fault(self) -> str:
        return faults.keys(self.bucket, self.key) or faults.number(self.version) or _fault_of_claim(self.claim)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket, key = self.bucket, self.key
        doomed = versions.made_at(tx, bucket, key, self.version)
        refusal = _refusal(tx, bucket, key, self.claim) or _refusal_of_removal(tx, at, bucket, key, self.claim, doomed)
        if refusal is not None or doomed is None:
            return refusal or _CHANGED
        tx.delete(keys.imported(bucket, key, doomed.id))
        named, room = NULL_VERSION if doomed.is_null else doomed.id, bodies.Room(1, limits.version_rows_max)
        return Applied(at.index, versions.remove_version(tx, replace(at, is_silent=True), bucket, key, named, room))


class NoteNotImported(msgspec.Struct, frozen=True, array_like=True, tag="import-failure"):
    """Keep for the comparison why a version could not be imported. Refused: NO_SUCH_IMPORT."""

    bucket: BucketId
    key: ObjectKey
    claim: Claim
    stamp: bytes
    failure: str

    def fault(self) -> str:
        is_short = len(self.stamp) == DIGEST_BYTES and len(self.failure) <= limits.import_text_chars_max
        return faults.keys(self.bucket, self.key) or _fault_of_claim(self.claim) or ("" if is_short else "a long text")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if (refusal := imports.refusal_of_write(tx, self.claim.job)) is not None:
            return refusal
        entry = Entry(FORMAT, self.claim.source, self.stamp, failure=self.failure)
        tx.put(keys.imported(self.bucket, self.key, NO_VERSION), encode(entry))
        return Applied(at.index)
