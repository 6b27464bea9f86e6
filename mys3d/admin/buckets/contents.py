"""Buckets: list, create, count and empty them.

Invariant: only what an operator was shown is deleted: what was there when it was counted. Every step follows the rules
of the registry, and each call does a bounded part, so that it can be interrupted and repeated at any moment. A visitor
of the console (`caller`) also needs the S3 permissions for the same work, or gets S3Error AccessDenied.
"""

import base64
from functools import partial
from typing import Final, TypeVar

import msgspec
import trio
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import find_user, name_of
from mys3d.admin.buckets.exposure import exposure_of
from mys3d.admin.calls.buckets import BucketInfo, Contents, Emptied
from mys3d.admin.handlers import handles
from mys3d.auth import authors, needs
from mys3d.duties.monitoring.usage import Usage
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message, verbatim
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket, BucketConfiguration
from mys3d.model.names import BucketName, LogIndex, UserId, parse_bucket_name
from mys3d.model.usage import Trend
from mys3d.objects.bulk_delete import Progress, Result, delete_page, resume
from mys3d.policy.work import Budget
from mys3d.ports import Ports
from mys3d.registry import contents, counters, queries, snapshots
from mys3d.registry.commands import CreateBucket, DeleteBucket, DeleteBucketWithSnapshots
from mys3d.registry.contents import Place, Tally
from mys3d.registry.transaction import Reader

_CHECK_BYTES: Final = 8


@handles(calls.ListBuckets)
async def list_buckets(ports: Ports, request: calls.ListBuckets) -> list[BucketInfo]:
    """At most `limits.buckets_listed_max`. Raises Unavailable."""
    await ports.registry.barrier()

    def shown(reader: Reader) -> list[tuple[Bucket, BucketInfo]]:
        root = queries.root_credential(reader)
        found = []
        for each in queries.buckets(reader, request.after, limits.buckets_listed_max):
            is_roots = root is not None and each.owner == UserId(root.access_key)
            figures = counters.held(reader, each.id)
            plain = (each.name, "root" if is_roots else name_of(reader, each.owner), each.created_at, each.versioning)
            if figures is None:
                found.append((each, BucketInfo(*plain)))
                continue
            counts = (figures.objects_count, figures.versions_count, figures.bytes_count)
            found.append((each, BucketInfo(*plain, *counts)))
        return found

    return [await _with_access(ports, *each) for each in await ports.registry.scan(shown)]


async def _with_access(ports: Ports, bucket: Bucket, info: BucketInfo) -> BucketInfo:
    await trio.lowlevel.checkpoint()  # a decision on a large policy cannot pause
    info = replace(info, has_object_lock=bucket.lock is not None)
    exposure = exposure_of(ports, bucket, Budget(limits.decisions_at_once_work_max))
    if exposure is None:
        return info
    return replace(info, public=exposure.level.value, public_prefixes=tuple(exposure.folders(bucket.name)))


@handles(calls.BucketTrend)
async def bucket_trend(ports: Ports, usage: Usage, request: calls.BucketTrend) -> Trend:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""
    await ports.registry.barrier()
    await usage.note_trends()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    return usage.trends.of(bucket.name, bucket.created_at)


@handles(calls.CreateBucket)
async def create_bucket(ports: Ports, request: calls.CreateBucket) -> BucketInfo:
    """Raises Rejected (BUCKET_EXISTS, BUCKET_OWNED_BY_YOU, NO_SUCH_USER, INVALID_COMMAND), Unavailable,
    OutcomeUnknown."""
    await ports.registry.barrier()
    made = await add_bucket(ports, request.bucket, request.owner)
    info = BucketInfo(made.name, request.owner or "root", made.created_at, made.versioning, 0, 0, 0)
    return await _with_access(ports, made, info)


async def add_bucket(ports: Ports, name: str, owner: str = "") -> Bucket:
    """`owner`: id, name or e-mail address of a user; a member of an account makes it for that. Empty: root.

    Raises as `create_bucket`.
    """
    try:
        parsed = parse_bucket_name(name)
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, message_of(error).about("bucket")) from error
    root = await ports.registry.scan(queries.root_credential)
    of_root = UserId("" if root is None else root.access_key)
    user = find_user(ports.registry.view(), owner) if owner else None
    head = of_root if user is None else UserId(user.account or user.id)
    await ports.registry.propose(CreateBucket(parsed, head, BucketConfiguration(), is_users=head != of_root))
    return bucket_of(ports.registry.view(), name)


def bucket_of(reader: Reader, name: str) -> Bucket:
    """Raises Rejected NO_SUCH_BUCKET."""
    found = queries.bucket(reader, BucketName(name))
    if found is None:
        raise Rejected(Reason.NO_SUCH_BUCKET, name)
    return found


class _Counting(msgspec.Struct, array_like=True):
    """The state of a count, which the client carries from call to call as a cursor."""

    until: LogIndex
    after: bytes
    tally: Tally


State = TypeVar("State", bound=msgspec.Struct)


@handles(calls.CountContents)
async def count_contents(ports: Ports, request: calls.CountContents, caller: Author | None = None) -> Contents:
    """Count for about a second. Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), Unavailable."""
    until_seconds = ports.clock.monotonic() + limits.contents_call_seconds
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    await authors.check(ports, caller, [needs.to_list(bucket, request.prefix)])
    until, _ = queries.applied(ports.registry.view())
    state = _Counting(until, b"", Tally())
    if request.after:
        state = decode_cursor(request.after, _Counting, bucket, request.prefix)
    place = Place(bucket.id, request.prefix, state.until)
    while True:
        step = partial(
            contents.count, place=place, after=state.after, limit=limits.contents_rows_max, tally=state.tally
        )
        state.after = await ports.registry.scan(step)
        is_done = not state.after
        if is_done or ports.clock.monotonic() >= until_seconds:
            break
    found = state.tally
    left = found.versions_count + found.markers_count + found.uploads_count
    return Contents(
        bucket.name,
        request.prefix,
        found.objects_count,
        found.versions_count,
        found.markers_count,
        found.uploads_count,
        found.bytes_count,
        after="" if is_done else encode_cursor(state, bucket, request.prefix),
        confirm=encode_cursor(Progress(state.until, left), bucket, request.prefix) if is_done else "",
        trash_days=bucket.trash_days,
        has_snapshots=bucket.newest_snapshot > 0,
    )


@handles(calls.EmptyBucket)
async def empty_bucket(ports: Ports, request: calls.EmptyBucket, caller: Author | None = None) -> Emptied:
    """Delete for about a second. Raises Rejected (NO_SUCH_BUCKET, INVALID_COMMAND), Unavailable, OutcomeUnknown: what
    was deleted is deleted, and the same call continues."""
    if request.with_bucket and request.prefix:
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.prefix-with-deletion"))
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    state = decode_cursor(request.confirm, Progress, bucket, request.prefix)
    whole = needs.to_delete_bucket(bucket) if request.with_bucket else ()
    await authors.check(ports, caller, [needs.to_list(bucket, request.prefix), *whole])
    if request.with_bucket:
        snapshots.check_bucket_deletion(ports.registry.view(), bucket.id, ports.registry.time().trusted)

    async def delete(page: contents.Page) -> Result:
        await authors.check(ports, caller, needs.to_remove(ports.registry.view, bucket, page))
        return await delete_page(ports, bucket, page)

    removed_count = await resume(ports, bucket, request.prefix, state, delete, repeats=True)
    refused, state.why = verbatim(state.why), ""  # each response has the refusals of its own call
    if not state.is_done:
        return Emptied(removed_count, state.left_count, encode_cursor(state, bucket, request.prefix), refused)
    is_deleted, why = False, refused
    if request.with_bucket and bucket.newest_snapshot > state.until:
        why = Message("buckets.newer-snapshot")
    elif request.with_bucket:
        command = DeleteBucketWithSnapshots if bucket.newest_snapshot else DeleteBucket  # as it was checked above
        try:
            await ports.registry.propose(command(bucket.id, bucket.name))
            is_deleted = True
        except Rejected as refusal:
            if refusal.reason not in (Reason.BUCKET_NOT_EMPTY, Reason.HAS_SNAPSHOTS):
                raise
            why = Message("buckets.newer-contents")
    return Emptied(removed_count, state.kept_count, "", why if refused.is_empty else refused, is_deleted)


def encode_cursor(state: msgspec.Struct, bucket: Bucket, prefix: str) -> str:
    """Return a cursor with a checksum, by which it is refused for any other bucket or prefix."""
    data = msgspec.msgpack.encode(state)
    return base64.urlsafe_b64encode(_checksum(data, bucket, prefix) + data).decode()


def decode_cursor(text: str, kind: type[State], bucket: Bucket, prefix: str) -> State:
    """Raises Rejected INVALID_COMMAND."""
    try:
        data = base64.urlsafe_b64decode(text)
        found = msgspec.msgpack.decode(data[_CHECK_BYTES:], type=kind)
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.invalid-cursor")) from error
    if data[:_CHECK_BYTES] != _checksum(data[_CHECK_BYTES:], bucket, prefix):
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.foreign-cursor"))
    return found


def _checksum(data: bytes, bucket: Bucket, prefix: str) -> bytes:
    about = msgspec.msgpack.encode((bucket.id, prefix, data))
    return blake3(about, derive_key_context="mys3d contents of a bucket").digest(length=_CHECK_BYTES)
