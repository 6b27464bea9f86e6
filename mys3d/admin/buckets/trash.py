"""The trash: turn it on, list it, empty it, restore from it.

Invariant: each call does a bounded part and says where the next one continues, so that it can be interrupted and
repeated. Emptying removes nothing that was deleted after the operator looked. A visitor of the console (`caller`) also
needs the S3 permissions for the objects concerned; each function raises S3Error AccessDenied without them.
"""

from functools import partial
from heapq import nlargest
from itertools import islice

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.buckets.usage import used_by
from mys3d.admin.calls.space import DeletedBucket, Purged, Trashed, TrashPage, Undone, Used
from mys3d.admin.handlers import handles
from mys3d.auth import authors, needs
from mys3d.auth.needs import Need
from mys3d.errors import Reason, Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName, Instant, ObjectKey, UserId, VersionId, parse_bucket_name
from mys3d.objects.undelete import undo_all, undo_of
from mys3d.policy.decide import Resource
from mys3d.ports import Ports
from mys3d.registry import deleted_buckets, queries, trash, undo
from mys3d.registry.commands import PurgeBucket, SetTrash, UndoBucket, UndoObject
from mys3d.registry.transaction import Reader
from mys3d.registry.trash import Entry, Item, Scope
from mys3d.s3 import version_ids


@handles(calls.SetTrash)
async def set_trash(ports: Ports, request: calls.SetTrash) -> Used:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    await ports.registry.propose(SetTrash(bucket_of(ports.registry.view(), request.bucket).id, request.days))
    return used_by(ports.registry.view(), bucket_of(ports.registry.view(), request.bucket))


@handles(calls.ListTrash)
async def list_trash(ports: Ports, request: calls.ListTrash, caller: Author | None = None) -> TrashPage:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), Unavailable."""

    def read(reader: Reader) -> TrashPage:
        bucket = _find_bucket(reader, request.bucket)
        found, after = _page(reader, Scope(bucket.id, request.prefix), request.after, request.limit)
        used, is_deleted = used_by(reader, bucket), deleted_buckets.find(reader, bucket.id) is not None
        figures = (used.trash_days, used.trash_count, used.trash_bytes, queries.now(reader))
        name = _full_name(bucket) if is_deleted else bucket.name
        return TrashPage(name, is_deleted, *figures, [_info(each) for each in found], after)

    await ports.registry.barrier()
    await _check_listing(ports, caller, request.bucket, request.prefix)
    return await ports.registry.scan(read)


@handles(calls.ListDeletedBuckets)
async def list_deleted(ports: Ports) -> list[DeletedBucket]:
    """The newest first. Raises Unavailable."""

    def read(reader: Reader) -> list[DeletedBucket]:
        found, shown = islice(deleted_buckets.deleted(reader), limits.buckets_counted_max), []
        for each in nlargest(limits.buckets_listed_max, found, key=lambda each: each.deleted_at):
            used, times = used_by(reader, each.bucket), (each.deleted_at, each.expires_at)
            shown.append(DeletedBucket(_full_name(each.bucket), used.owner, used.trash_count, used.trash_bytes, *times))
        return shown

    await ports.registry.barrier()
    return await ports.registry.scan(read)


@handles(calls.EmptyTrash)
async def empty_trash(ports: Ports, request: calls.EmptyTrash, caller: Author | None = None) -> Purged:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    bucket = await ports.registry.scan(partial(_find_bucket, name=request.bucket))
    read = partial(_page, scope=Scope(bucket.id, request.prefix), after=request.after, limit=limits.trash_listed_max)
    found, after = await ports.registry.scan(read)
    due = [each for each in found if each.kept.deleted_at <= request.until]
    needed = (
        needs.to_destroy(bucket, item.key, version_ids.of(kept.version), kept.version.content.tags)
        for item, kept in due
    )
    await _check_listing(ports, caller, request.bucket, request.prefix)  # a refusal names a key
    await authors.check(ports, caller, needed)
    items = [each.item for each in due]
    for command in trash.purges(ports.registry.view(), items, only_due=False):
        await ports.registry.propose(command)
    deleted = deleted_buckets.find(ports.registry.view(), bucket.id)
    if after or request.prefix or deleted is None or deleted.deleted_at > request.until:
        return Purged(len(items), after)
    await authors.check(ports, caller, [Need("s3:DeleteBucket", Resource(bucket))])
    await ports.registry.propose(PurgeBucket(bucket.id, only_due=False))
    return Purged(len(items), "", is_bucket_removed=True)


@handles(calls.UndoObject)
async def undo_object(ports: Ports, request: calls.UndoObject, caller: Author | None = None) -> Undone:
    """Raises Rejected (NO_SUCH_BUCKET, NOT_IN_TRASH, KEY_CHANGED, STILL_NEEDED), Unavailable, OutcomeUnknown."""

    def read(reader: Reader) -> tuple[Entry, UndoObject]:
        bucket = (_find_bucket if request.only_list else _find_live)(reader, request.bucket)
        item = Item(bucket.id, ObjectKey(bucket.stored_key(request.key)), VersionId(request.id))
        start = item.row_key if request.id else b""
        found = next(trash.entries(reader, Scope(item.bucket, item.key, is_exact=True), start), None)
        if found is None or (request.id and found.item != item):
            message = Message(
                "trash.no-version" if request.id else "trash.no-key",
                bucket=request.bucket,
                key=request.key,
                id=request.id,
            )
            raise Rejected(Reason.NOT_IN_TRASH, message)
        return found, undo_of(reader, found.item)

    await ports.registry.barrier()
    bucket = await _check_listing(ports, caller, request.bucket, request.key, is_key=True)
    found, command = await ports.registry.scan(read)
    await _check_undo(ports, caller, bucket, found)
    if not request.only_list:
        await ports.registry.propose(command)
    return Undone([_info(found)], [])


@handles(calls.UndoObjects)
async def undo_objects(ports: Ports, request: calls.UndoObjects, caller: Author | None = None) -> Undone:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), Unavailable, OutcomeUnknown: what was restored stays."""

    def read(reader: Reader) -> tuple[list[tuple[Entry, UndoObject]], bytes]:
        bucket = (_find_bucket if request.only_list else _find_live)(reader, request.bucket)
        prefix = bucket.stored_key(request.prefix) if request.is_key else request.prefix
        scope, since = Scope(bucket.id, prefix, request.is_key), request.since
        chosen, start = undo.undoable(
            reader, scope, None if since is None else Instant(since), _start(request.after), limits.trash_listed_max
        )
        return [(each, undo_of(reader, each.item)) for each in chosen], start

    await ports.registry.barrier()
    bucket = await _check_listing(ports, caller, request.bucket, request.prefix, is_key=request.is_key)
    found, start = await ports.registry.scan(read)
    refused: dict[Item, Message] = {}
    for entry, _ in found:
        try:
            await _check_undo(ports, caller, bucket, entry)
        except S3Error as refusal:
            refused[entry.item] = message_of(refusal)
    if not request.only_list:
        refused |= await undo_all(ports, [command for each, command in found if each.item not in refused])
    return Undone([_info(each) for each, _ in found if each.item not in refused], list(refused.values()), start.hex())


async def _check_listing(
    ports: Ports, caller: Author | None, name: str, prefix: str, *, is_key: bool = False
) -> Bucket:
    """Return a bucket whose names below `prefix` the caller may learn. Raises Rejected NO_SUCH_BUCKET, S3Error."""
    bucket = await ports.registry.scan(partial(_find_bucket, name=name))
    await authors.check(ports, caller, [needs.to_list(bucket, bucket.stored_key(prefix) if is_key else prefix)])
    return bucket


async def _check_undo(ports: Ports, caller: Author | None, bucket: Bucket, entry: Entry) -> None:
    """An undo is a copy from the trash. Raises S3Error AccessDenied."""
    if caller is not None:
        place = (bucket, entry.item.key, entry.kept.version)
        await authors.check(ports, caller, [*needs.to_read(*place), *needs.to_write(*place, caller.user)])


@handles(calls.UndoBucket)
async def undo_bucket(ports: Ports, request: calls.UndoBucket, caller: Author | None = None) -> Used:
    """Raises Rejected (NO_SUCH_BUCKET, BUCKET_EXISTS, NOT_IN_TRASH, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    bucket = await ports.registry.scan(partial(_find_deleted, name=request.bucket))
    if bucket is None:
        raise Rejected(Reason.NOT_IN_TRASH, Message("trash.no-bucket", bucket=request.bucket))
    try:
        name = parse_bucket_name(request.name) if request.name else bucket.name
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, message_of(error).about("name")) from error
    needed = [needs.to_list(bucket, ""), Need("s3:CreateBucket", Resource(name=name))]
    await authors.check(ports, caller, needed)
    root = await ports.registry.scan(queries.root_credential)
    await ports.registry.propose(UndoBucket(bucket.id, name, UserId("" if root is None else root.access_key)))
    return used_by(ports.registry.view(), bucket_of(ports.registry.view(), name))


def _full_name(bucket: Bucket) -> str:
    return f"{bucket.name}@{bucket.id}"


def _find_deleted(reader: Reader, name: str) -> Bucket | None:
    """By NAME@ID; or of those with a name, the one that was deleted last."""
    found = islice(deleted_buckets.deleted(reader), limits.buckets_counted_max)
    fitting = (each for each in found if name in (each.bucket.name, _full_name(each.bucket)))
    last = max(fitting, key=lambda each: (each.deleted_at, each.bucket.id), default=None)
    return None if last is None else last.bucket


def _find_bucket(reader: Reader, name: str) -> Bucket:
    """A bucket in use, else a deleted one. Raises Rejected NO_SUCH_BUCKET."""
    return queries.bucket(reader, BucketName(name)) or _find_deleted(reader, name) or bucket_of(reader, name)


def _find_live(reader: Reader, name: str) -> Bucket:
    """Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND)."""
    found = _find_bucket(reader, name)
    if deleted_buckets.find(reader, found.id) is not None:
        raise Rejected(Reason.INVALID_COMMAND, Message("trash.bucket-deleted", bucket=name))
    return found


def _page(reader: Reader, scope: Scope, after: str, limit: int) -> tuple[list[Entry], str]:
    found = list(islice(trash.entries(reader, scope, _start(after)), limit + 1))
    return found[:limit], found[limit].item.row_key.hex() if len(found) > limit else ""


def _start(after: str) -> bytes:
    try:
        return bytes.fromhex(after)
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("trash.invalid-cursor")) from error


def _info(entry: Entry) -> Trashed:
    item, kept = entry
    times = (kept.deleted_at, kept.expires_at)
    return Trashed(item.key, item.version, kept.version.length, kept.version.modified_at, kept.cause, *times)
