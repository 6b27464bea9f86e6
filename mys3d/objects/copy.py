"""Copies and renames objects, and copies a range of one into a part.        Floor: objects. Called by: operations.

Law: a copy shares the body of its source, unless its encryption differs or its parts are joined. The client's
conditions on the source are checked against exactly the version that is copied: the command names it, and if it was
removed or replaced meanwhile, the check is repeated. A copy onto itself undoes no write and no change of tags; it
takes nothing else from its source that can change.
LIMIT: before level 4 no rule can see a change of tags, or the metadata of a write of the same bytes. The copy undoes
those that are committed between its last read of the row and its own commit.
"""

from collections.abc import Awaitable, Callable
from contextlib import aclosing

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.engine.copy import Known, store_range
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.body import AppendedBody, PartsBody
from mys3d.model.names import NULL_VERSION, BucketId, ObjectKey, VersionId
from mys3d.model.objects import Checksum, Version
from mys3d.model.snapshots import Snapshot
from mys3d.objects.codec import PLAIN, Codec
from mys3d.objects.compressed import codec_for_writing
from mys3d.objects.read import OpenObject, open_object
from mys3d.objects.write import NewObject, NewPart, Pieces, Prepared, commit, prepare
from mys3d.ports import ObjectPorts
from mys3d.registry import queries
from mys3d.registry.append_rows import appends_count
from mys3d.registry.commands import CopyObject, Precondition, RenameObject
from mys3d.registry.objects import made_until, refusal_of, tags_to_keep
from mys3d.registry.outcomes import Applied
from mys3d.registry.snapshot_buckets import view_of
from mys3d.registry.transaction import Reader
from mys3d.s3.checksums import DEFAULT, Algorithm


class Place(msgspec.Struct, frozen=True):
    """A key in a bucket."""

    bucket: BucketId
    key: ObjectKey
    snapshot: Snapshot | None = None  # in which the source of a copy is; None: in the bucket as it is now


class Copy(msgspec.Struct, frozen=True):
    """What to make of one source version."""

    target: NewObject
    source_key: Codec = PLAIN
    checksums: tuple[Checksum, ...] = ()  # as clients see them
    algorithm: Algorithm | None = None  # of a copy that `needs_new_body`, whose checksum is computed; None: the default


def needs_new_body(source: Version, source_key: Codec, target: Codec) -> bool:
    """True when a copy has to read its source. As in S3, it joins parts and gets the ETag of a single upload.

    LIMIT: a longer source keeps its parts and its ETag, because clients would time out while it is read. One that has
    the most appends is joined all the same, since S3 recommends a copy in order to append more.
    """
    is_joined = isinstance(source.body, PartsBody | AppendedBody) and source.length <= limits.joined_copy_bytes_max
    return is_joined or appends_count(source.body) >= limits.appends_max or not source_key.can_share(target)


async def copy_object(
    ports: ObjectPorts,
    budget: BufferBudget,
    source: Place,
    describe: Callable[[Version], Awaitable[Copy]],
    version: VersionId | None = None,
) -> tuple[Version, Applied]:
    """Return the version that was copied, with the ETag and plain checksums of its copy, and the outcome.

    `version`: as the client names it, or NULL_VERSION; None: the visible one. `describe` raises when the source does
    not meet the client's conditions. Raises Rejected (SOURCE_CHANGED: there is no source, or it is a marker),
    Unavailable, OutcomeUnknown, and what `describe` raises.
    """
    for _ in range(limits.commit_retries_max + 1):
        await ports.registry.barrier()
        found = _source(ports.registry.view(), source, version)
        if found is None or found.is_marker:
            raise Rejected(Reason.SOURCE_CHANGED, Message("s3.no-source"))
        is_replaceable = version is None or (
            version == NULL_VERSION and found == queries.live(ports.registry.view(), source.bucket, source.key)
        )
        copy = await describe(found)
        new = copy.target
        is_in_place = is_replaceable and source == Place(new.bucket.id, new.key)
        if needs_new_body(found, copy.source_key, new.codec):
            copied = await _rewrite(ports, budget, found, copy, is_in_place)
            if copied is not None:
                return copied
            continue
        if is_in_place and not await _is_unchanged(ports, new, found):
            continue
        tags = tags_to_keep(ports.registry.view(), found) if is_in_place else None
        command = CopyObject(
            new.bucket.id,
            new.key,
            source.bucket,
            source.key,
            found.id,
            new.content,
            replace(new.precondition, if_tags=tags),
            checksums=copy.source_key.stored_checksums(copy.checksums),
            is_current=version is None,
            acl=new.acl,
            lock=new.lock,
            source_snapshot=0 if source.snapshot is None else source.snapshot.id,
        )
        try:
            return replace(found, checksums=copy.checksums), await ports.registry.propose(command)
        except Rejected as refusal:
            if refusal.reason is not Reason.SOURCE_CHANGED:
                raise
    raise Unavailable(Message("requests.source-changing", count=limits.commit_retries_max + 1))


async def _rewrite(
    ports: ObjectPorts, budget: BufferBudget, source: Version, copy: Copy, replaces_source: bool
) -> tuple[Version, Applied] | None:
    """Copy the source as it is while it is read. None: it was to be replaced, and has changed meanwhile."""
    new = copy.target
    if replaces_source:  # the client's condition may also allow a newer object, which would be lost
        if (unmet := refusal_of(source, new.precondition)) is not None:
            raise unmet
        view = ports.registry.view()
        until, tags = made_until(view, source.id), tags_to_keep(view, source)
        new = replace(new, precondition=Precondition(source.etag, if_made_until=until, if_tags=tags))

    async def check_unchanged() -> None:
        if not await _is_unchanged(ports, new, source):
            raise Rejected(Reason.PRECONDITION_FAILED)

    algorithm, opened = copy.algorithm or DEFAULT, open_object(ports, source, copy.source_key)
    prepared = await prepare_range(budget, new, opened, range(source.length), frozenset([algorithm.hash]), None)
    kept = (Checksum(algorithm.name, prepared.stored.hashes[algorithm.hash]),)
    try:
        applied = await commit(ports, replace(prepared, checksums=kept), check_unchanged if replaces_source else None)
    except Rejected as refusal:
        has_changed = refusal.reason in (Reason.PRECONDITION_FAILED, Reason.NO_SUCH_KEY, Reason.SOURCE_CHANGED)
        if replaces_source and has_changed:
            return None
        raise
    return replace(source, etag=prepared.etag, checksums=kept), applied


async def _is_unchanged(ports: ObjectPorts, new: NewObject, source: Version) -> bool:
    """Before level 4 only this sees new tags or metadata. Reading the source, also for a checksum, can take minutes."""
    await ports.registry.barrier()
    return queries.live(ports.registry.view(), new.bucket.id, new.key) == source


async def prepare_range(
    budget: BufferBudget,
    target: NewObject | NewPart,
    source: OpenObject,
    span: range,
    wanted: frozenset[str],
    known: Known | None,
) -> Prepared:
    """As `prepare`, for bytes of another object. `known`: their hashes. Raises Unavailable, Rejected, Damaged."""
    is_plain = source.codec.is_plain and codec_for_writing(target.codec, target.bucket).is_plain
    if not is_plain or isinstance(source.version.body, AppendedBody):  # its blobs may be tiny, and are not kept
        async with aclosing(source.read(span.start, span.stop)) as pieces:
            return await prepare(source.ports, budget, target, Pieces(pieces), wanted)
    assert source.version.body is not None, "a delete marker is not a source"
    stored = await store_range(source.ports, budget, source.version.body, span.start, span.stop, wanted, known)
    return Prepared(target, stored)


async def rename_object(
    ports: ObjectPorts,
    source: Place,
    target: Place,
    accept: Callable[[Version, Version | None], Awaitable[None]],
) -> Applied:
    """Rename an object within its bucket.

    `accept` raises when the client's conditions do not allow renaming this version, or replacing that one (None: none).
    Both are still the visible ones when the rename is applied. Raises Rejected (SOURCE_CHANGED: there is no source),
    Unavailable, OutcomeUnknown, and what `accept` raises.
    """
    assert source.bucket == target.bucket, "an object is renamed within its bucket"
    for _ in range(limits.commit_retries_max + 1):
        await ports.registry.barrier()
        view = ports.registry.view()
        found = queries.live(view, source.bucket, source.key)
        replaced = queries.live(view, target.bucket, target.key)
        if found is None:
            raise Rejected(Reason.SOURCE_CHANGED, Message("s3.no-source"))
        await accept(found, replaced)
        command = RenameObject(
            target.bucket, target.key, source.key, found.id, None if replaced is None else replaced.id
        )
        try:
            return await ports.registry.propose(command)
        except Rejected as refusal:
            if refusal.reason is not Reason.SOURCE_CHANGED:
                raise
    raise Unavailable(Message("requests.keys-changing", count=limits.commit_retries_max + 1))


def _source(reader: Reader, place: Place, version: VersionId | None) -> Version | None:
    rows = reader if place.snapshot is None else view_of(reader, place.bucket, place.snapshot)
    if rows is None:
        return None
    if version is None:
        return queries.live(rows, place.bucket, place.key)
    return queries.version(rows, place.bucket, place.key, version)
