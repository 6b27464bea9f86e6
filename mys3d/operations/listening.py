"""The endless response that `mc watch` reads: a line of JSON for each change.        Floor: operations.

Called by: dispatch. Law: rights and credentials are checked again before each piece, so a stream does not outlast them.
A node that has lost the majority ends its streams instead of staying silent.
Source: the requests of minio-go's ListenBucketNotification and ListenNotification. Amazon has no such operation.
"""

import math
from collections.abc import AsyncIterator
from typing import Annotated, Final

import msgspec
import structlog
import trio

from mys3d.auth.sessions import is_valid
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.changes import Change, Happened, Noted
from mys3d.model.events import Selection
from mys3d.objects.listeners import Listener
from mys3d.operations.call import Call, bucket_now
from mys3d.policy.decide import Resource
from mys3d.policy.work import Exhausted
from mys3d.registry import members, queries
from mys3d.registry.codec import FORMAT
from mys3d.registry.events import notice_of
from mys3d.registry.owners import owner_element
from mys3d.s3.events import line_of, whats_of
from mys3d.s3.message import Response
from mys3d.s3.table import Query, Uri, operation

_UNKNOWN_EVENT: Final = Message("s3_settings.events-unknown-to-listener")  # minio-js waits for MinIO's words
_PING: Final = b'{"Records":null}\n'
_PING_SECONDS: Final = 10  # what minio-go requests, and less than proxies wait
_LINES_MAX: Final = 64  # in one piece: about a millisecond
_HEADERS: Final = (
    (b"content-type", b"text/event-stream"),
    (b"cache-control", b"no-cache"),
    (b"x-accel-buffering", b"no"),  # for nginx
)

log = structlog.get_logger("mys3d.s3")


class ListenNotification(msgspec.Struct, frozen=True, kw_only=True):
    events: Annotated[str, Query("events")]  # names, joined by commas
    prefix: Annotated[str, Query("prefix")] = ""
    suffix: Annotated[str, Query("suffix")] = ""
    ping_seconds: Annotated[int, Query("ping")] = _PING_SECONDS


@operation("GET", "/?events", ListenNotification)
async def listen_notification(call: Call, request: ListenNotification) -> Response:
    await call.services.ports.registry.barrier()
    return _response(call, request, None)


class ListenBucketNotification(ListenNotification, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?events", ListenBucketNotification)
async def listen_bucket_notification(call: Call, request: ListenBucketNotification) -> Response:
    await call.services.ports.registry.barrier()
    return _response(call, request, await bucket_now(call, request.bucket))


def _response(call: Call, request: ListenNotification, bucket: Bucket | None) -> Response:
    whats = whats_of(request.events.split(","), is_minio=True, unknown=_UNKNOWN_EVENT)
    selection = Selection(whats, request.prefix, request.suffix)
    if not call.services.listeners.has_room(call.caller.user):
        raise S3Error("SlowDown", "Too many clients listen for events at this node.")
    listener = Listener(call.caller.user, None if bucket is None else bucket.id, selection)
    return Response(200, [*_HEADERS], _stream(call, listener, bucket, min(max(request.ping_seconds, 1), _PING_SECONDS)))


async def _stream(call: Call, listener: Listener, bucket: Bucket | None, ping_seconds: int) -> AsyncIterator[bytes]:
    registry, waiting = call.services.ports.registry, listener.waiting
    generation = call.services.vault.generation
    with call.services.listeners.feeding(listener):
        yield _PING  # with it the head is sent, and the client knows that it misses nothing from now on
        ping_at = trio.current_time() + ping_seconds
        while waiting or not listener.is_ended:
            listener.woken = trio.Event()
            with trio.move_on_at(-math.inf if waiting else ping_at):
                await listener.woken.wait()
            call.event.budget.renew()
            is_due = trio.current_time() >= ping_at
            try:
                if is_due:
                    await registry.barrier()
                if bucket is not None:
                    present = queries.bucket_by_id(registry.view(), bucket.id)
                    bucket, listener.is_ended = present or bucket, listener.is_ended or present is None
                if _has_ended(call, generation) or not await call.may(Resource(bucket)):
                    return
                lines = await _lines(call, bucket, [waiting.popleft() for _ in range(min(len(waiting), _LINES_MAX))])
            except (Unavailable, Exhausted) as error:
                log.info("listener.ended", why=str(error))
                return
            if lines or is_due:
                yield lines or _PING
                ping_at = trio.current_time() + ping_seconds


def _has_ended(call: Call, generation: int) -> bool:
    """`generation`: of the cluster key when the stream began. Another one ends all sessions."""
    ports, vault = call.services.ports, call.services.vault
    if call.caller.via is not None and vault.generation != generation:
        return True
    return not is_valid(ports.registry.view(), vault, call.caller, ports.clock.now())


async def _lines(call: Call, bucket: Bucket | None, changes: list[Happened]) -> bytes:
    """The changes in buckets that the caller may listen to."""
    registry, listening = call.services.ports.registry, call.acting("s3:ListenBucketNotification")
    found = [bucket or queries.bucket_by_id(registry.view(), each) for each in {change.bucket for change in changes}]
    allowed = {each.id: each for each in found if each is not None and await listening.may(Resource(each))}
    is_upgraded = members.lowest_level(registry.view()) >= members.EVENT_DETAILS
    noted = (_noted(allowed[each.bucket], each, is_upgraded) for each in changes if each.bucket in allowed)
    owners = {each.id: owner_element(registry.view(), each.owner)["ID"] for each in allowed.values()}
    return b"".join(line_of(each, call.services.region, owners[each.bucket]) for each in noted)


def _noted(bucket: Bucket, happened: Happened, is_upgraded: bool) -> Noted:
    """`is_upgraded`: no member runs release 0.2, whose sequencers are lower, and to which the client may reconnect."""
    version = happened.version
    change = Change(happened.what, happened.at, version.length, version.etag, version.is_null)
    notice = notice_of(bucket, version, "", is_minio=True)
    sequencer = happened.sequencer if is_upgraded else 0
    return Noted(
        FORMAT, 0, happened.index, bucket.id, happened.key, version.id, change, notice, sequencer, happened.requester
    )
