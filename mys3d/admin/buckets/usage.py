"""What buckets and users hold, their quotas, compression and leading slashes.

Invariant: the figures of one response are those of one log index, after every write that was acknowledged before the
call.
"""

from functools import partial

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import find_user
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.calls.space import Used
from mys3d.admin.handlers import handles
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.usage import Held, Quota
from mys3d.ports import Ports
from mys3d.registry import counters, leading_slashes, queries, usage
from mys3d.registry.commands import LimitBucket, LimitUser, SetCompression, SetLeadingSlash
from mys3d.registry.transaction import Reader


def _used(name: str, held: Held, quota: Quota | None, *, is_counted: bool) -> Used:
    figures = {field: getattr(held, field) for field in Used.__struct_fields__ if hasattr(held, field)}
    return Used(name, **figures, **msgspec.structs.asdict(quota or Quota()), is_counted=is_counted)


def used_by(reader: Reader, bucket: Bucket) -> Used:
    found = counters.counters(reader, bucket.id)
    held, quota = (Held(), None) if found is None else (found.held, found.quota)
    used = _used(bucket.name, held, quota, is_counted=found is not None and found.reached is None)
    owner = queries.called(reader, bucket.owner)
    return msgspec.structs.replace(
        used,
        owner=owner,
        trash_days=bucket.trash_days,
        compression=bucket.compresses,
        drops_leading_slash=bucket.drops_leading_slash,
    )


@handles(calls.BucketUsage)
async def of_buckets(ports: Ports, request: calls.BucketUsage) -> list[Used]:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""

    def read(reader: Reader) -> list[Used]:
        if request.bucket:
            return [used_by(reader, bucket_of(reader, request.bucket))]
        return [used_by(reader, each) for each in queries.buckets(reader, request.after, limits.buckets_listed_max)]

    await ports.registry.barrier()
    return await ports.registry.scan(read)


@handles(calls.UserUsage)
async def of_users(ports: Ports, request: calls.UserUsage) -> list[Used]:
    """Raises Rejected NO_SUCH_USER, Unavailable."""
    await ports.registry.barrier()
    if request.user:
        return [await ports.registry.scan(partial(_of_user, name=request.user))]
    return await ports.registry.scan(_of_all_users)


def _of_user(reader: Reader, name: str) -> Used:
    if name == "root" and queries.find_user(reader, name) is None:
        return _of_all_users(reader)[0]
    user = find_user(reader, name)
    found, own = counters.of_user(reader, user.id), queries.buckets_of(reader, user.id, "", limits.buckets_max)
    is_counted = not any(counters.is_unfinished(reader, each.id) for each in own)
    return _used(user.name, found.held, found.quota, is_counted=is_counted)


def _of_all_users(reader: Reader) -> list[Used]:
    """Root first: it has what no user has."""
    found = usage.census(reader)
    rest, shown = found.total, []
    for name, each in sorted(found.users.items()):
        rest.add(each.held, -1)
        shown.append(_used(name, each.held, each.quota, is_counted=found.is_whole))
    return [_used("root", rest, None, is_counted=found.is_whole), *shown]


@handles(calls.SetQuota)
async def set_quota(ports: Ports, request: calls.SetQuota) -> Used:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_USER, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    if bool(request.bucket) == bool(request.user):
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.bucket-or-user"))
    await ports.registry.barrier()
    view, wanted = ports.registry.view(), Quota(request.bytes_max, request.objects_max)
    quota = None if wanted == Quota() else wanted
    command: LimitBucket | LimitUser
    if request.bucket:
        command = LimitBucket(bucket_of(view, request.bucket).id, quota)
    elif request.user == "root" and queries.find_user(view, request.user) is None:
        raise Rejected(Reason.INVALID_COMMAND, Message("buckets.root-has-no-quota"))
    else:
        command = LimitUser(find_user(view, request.user).id, quota)
    if fault := command.fault():  # a number that is too large could not even be encoded
        raise Rejected(Reason.INVALID_COMMAND, fault)
    await ports.registry.propose(command)
    if request.bucket:
        return (await of_buckets(ports, calls.BucketUsage(request.bucket)))[0]
    return (await of_users(ports, calls.UserUsage(request.user)))[0]


@handles(calls.SetCompression)
async def set_compression(ports: Ports, request: calls.SetCompression) -> Used:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable (also while a node has an earlier release), OutcomeUnknown."""
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    if bucket.compresses != request.enabled:
        await ports.registry.propose(SetCompression(bucket.id, request.enabled))
    return used_by(ports.registry.view(), bucket_of(ports.registry.view(), request.bucket))


@handles(calls.SetLeadingSlash)
async def set_leading_slash(ports: Ports, request: calls.SetLeadingSlash) -> Used:
    """Raises Rejected (NO_SUCH_BUCKET, LEADING_SLASH), Unavailable (also below level 5), OutcomeUnknown."""
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    if bucket.drops_leading_slash != request.drop:
        # The command checks this again, but its refusal does not say what is in the way.
        cause = await ports.registry.scan(partial(leading_slashes.obstacle, bucket=bucket)) if request.drop else None
        if cause is not None:
            raise Rejected(Reason.LEADING_SLASH, Message("leading_slashes.in-use", bucket=bucket.name, cause=cause))
        await ports.registry.propose(SetLeadingSlash(bucket.id, request.drop))
    return used_by(ports.registry.view(), bucket_of(ports.registry.view(), request.bucket))
