"""Server access logging: which bucket wants it, and what is said of a request. Called by:
dispatch.

Invariant: a bucket without it costs a request nothing: its row says so. What is told is known when the answer was sent.
Source: S3 API, PutBucketLogging, GetBucketLogging; S3 User Guide, "Enabling Amazon S3 server access logging".
"""

from collections.abc import Callable
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.api.services import Services
from mys3d.auth.identities import without_policies
from mys3d.auth.needs import ANY
from mys3d.duties.buckets.access_logs import BY_EVENT, LOGGING, LogTarget, needs_of
from mys3d.duties.buckets.report_objects import origin_of, target_now
from mys3d.errors import Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.access import account_number
from mys3d.model.acl import Grants
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName
from mys3d.operations.acls import AccessControlList, grant_element, resolved, wanted_of
from mys3d.operations.answers import XML_TYPE, owner_element, region_of
from mys3d.operations.authoring import author_of, check_author
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.policy.decide import ANONYMOUS
from mys3d.policy.delivery import Service
from mys3d.policy.facts import Principal, arn_of
from mys3d.ports import Event
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.transaction import Reader
from mys3d.s3 import access_log, errors, xml
from mys3d.s3.message import Request, Response, Sent
from mys3d.s3.schema import Element
from mys3d.s3.signing import Way, way_of
from mys3d.s3.table import Uri, XmlBody, operation

_SOURCES: Final = (BY_EVENT, "DeliveryTime")


class SimplePrefix(msgspec.Struct, frozen=True):
    pass


class PartitionedPrefix(msgspec.Struct, frozen=True):
    source: Annotated[str, Element("PartitionDateSource")] = "DeliveryTime"


class TargetObjectKeyFormat(msgspec.Struct, frozen=True):
    simple: Annotated[SimplePrefix | None, Element("SimplePrefix")] = None
    partitioned: Annotated[PartitionedPrefix | None, Element("PartitionedPrefix")] = None


class LoggingEnabled(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Element("TargetBucket")]
    prefix: Annotated[str, Element("TargetPrefix")]
    grants: Annotated[AccessControlList | None, Element("TargetGrants")] = None
    keys: Annotated[TargetObjectKeyFormat, Element("TargetObjectKeyFormat")] = TargetObjectKeyFormat()


class BucketLoggingStatus(msgspec.Struct, frozen=True):
    enabled: Annotated[LoggingEnabled | None, Element("LoggingEnabled")] = None


class PutBucketLogging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    status: Annotated[BucketLoggingStatus, XmlBody("BucketLoggingStatus", limits.xml_acl_bytes_max)]


@operation("PUT", "/{Bucket}?logging", PutBucketLogging)
async def put_bucket_logging(call: Call, request: PutBucketLogging) -> Response:
    wanted = request.status.enabled
    bucket = await bucket_for_write(call, request.bucket)
    if wanted is None:
        await propose_for(call, bucket, LOGGING.drop(bucket.id))
        return Response(200)
    dates = _dates_of(wanted.keys)
    if len(wanted.prefix.encode()) > limits.access_log_prefix_bytes_max:
        why = Message("s3_settings.logging-prefix", most=limits.access_log_prefix_bytes_max)
        raise S3Error("InvalidArgument", why, ArgumentName="TargetPrefix", ArgumentValue=wanted.prefix)
    ports = call.services.ports
    key = access_log.key_of(wanted.prefix, _folder(call.services, bucket, dates), ports.clock.now(), ANY)
    target, author = await _target(call, bucket, wanted, key), author_of(call)
    grants = await _grants(call, target, wanted.grants)
    stored = LogTarget(target.name, wanted.prefix, dates, grants, author, is_simple=wanted.keys.simple is not None)
    view = ports.registry.view()
    await check_author(call, author, needs_of(view, origin_of(view, bucket), stored, key))
    await propose_for(call, bucket, LOGGING.put(bucket.id, stored))
    return Response(200)


def _folder(services: Services, bucket: Bucket, dates: str) -> str:
    return access_log.folder_of(account_number(bucket.owner), region_of(services, bucket), bucket.name) if dates else ""


def _dates_of(keys: TargetObjectKeyFormat) -> str:
    """Raises S3Error MalformedXML."""
    if keys.partitioned is None:
        return ""
    if keys.simple is not None or keys.partitioned.source not in _SOURCES:
        raise S3Error("MalformedXML")
    return keys.partitioned.source


async def _target(call: Call, bucket: Bucket, wanted: LoggingEnabled, key: str) -> Bucket:
    """The bucket that the log goes to. As in S3, a bucket of the same account may allow the log later.

    Raises S3Error InvalidTargetBucketForLogging, InvalidArgument; Unavailable.
    """
    ports = call.services.ports
    await ports.registry.barrier()
    view = ports.registry.view()
    target = queries.bucket(view, BucketName(wanted.bucket))
    if target is None:
        raise S3Error("InvalidTargetBucketForLogging", TargetBucket=wanted.bucket)
    if target.owner != bucket.owner:
        try:
            target_now(ports, Service.LOGS, origin_of(view, bucket), target.name, key)
        except Rejected as refusal:
            raise S3Error("InvalidTargetBucketForLogging", _FOREIGN_TARGET, TargetBucket=target.name) from refusal
    if target.charges_requesters:
        why = Message("s3_settings.logging-requester-pays", bucket=target.name)
    elif target.lock is not None and target.lock.mode is not None:
        why = Message("s3_settings.logging-locked", bucket=target.name)
    else:
        return target
    raise S3Error("InvalidArgument", why, ArgumentName="TargetBucket", ArgumentValue=target.name)


_FOREIGN_TARGET: Final = Message("s3_settings.logging-other-account", service=Service.LOGS.value)


async def _grants(call: Call, target: Bucket, wanted: AccessControlList | None) -> Grants:
    """What others may do with the objects of the log. Their owner, who has the target, may do everything anyway."""
    if wanted is None:
        return ()
    found = await resolved(call, wanted_of(wanted), (target.owner,))
    return tuple(grant for grant in found if grant.grantee != target.owner)


class GetBucketLogging(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?logging", GetBucketLogging)
async def get_bucket_logging(call: Call, request: GetBucketLogging) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    view = registry.view()
    found = LOGGING.of(view, (await bucket_now(call, request.bucket)).id)
    if found is None:
        return Response(200, [XML_TYPE], xml.write("BucketLoggingStatus", {}))
    enabled: dict[str, xml.Node] = {"TargetBucket": found.bucket, "TargetPrefix": found.prefix}
    if found.grants:
        enabled["TargetGrants"] = {"Grant": [grant_element(view, grant) for grant in found.grants]}
    if found.dates:
        enabled["TargetObjectKeyFormat"] = {"PartitionedPrefix": {"PartitionDateSource": found.dates}}
    elif found.is_simple:
        enabled["TargetObjectKeyFormat"] = {"SimplePrefix": None}
    return Response(200, [XML_TYPE], xml.write("BucketLoggingStatus", {"LoggingEnabled": enabled}))


def watch(services: Services, request: Request, event: Event, bucket: Bucket, response: Response) -> None:
    """Have a request logged when its answer was sent, if its bucket wants that. Never raises."""
    if LOGGING.kind not in bucket.heeded:
        return
    try:
        view = services.ports.registry.view()
        target = LOGGING.of(view, bucket.id)
        if target is not None:
            response.on_sent = _noting(services, view, request, event, bucket, target)
    except Unavailable:  # there are no rows to ask: the answer says so
        return
    except RowDamaged as error:
        services.ports.registry.report_corruption(error)


def _noting(
    services: Services, view: Reader, request: Request, event: Event, bucket: Bucket, target: LogTarget
) -> Callable[[Sent], None]:
    """What notes the request once it is known how its answer was sent."""
    origin, headers, at = origin_of(view, bucket), dict(event.headers), services.ports.clock.now()
    folder = _folder(services, bucket, target.dates)
    entry = access_log.Entry(
        owner=origin.owner_id,
        bucket=bucket.name,
        at=at,
        requester=_requester(view, event.caller),
        operation=access_log.OPERATIONS.get(event.operation, f"REST.{request.method}.{event.operation.upper()}"),
        key=event.key,
        status=event.status,
        error=event.code,
        object_bytes=_object_size(request, event, headers),
        version=headers.get(b"x-amz-version-id", b"").decode(),
        host_id=services.host_id,
        way=_way(request),
    )
    removed = [
        replace(entry, operation=access_log.BATCH, key=key, version=version, error=code, status=_status_of(code))
        for key, version, code in event.keys
    ]

    def note(sent: Sent) -> None:
        for each in (entry, *removed):
            services.access_logs.note(origin, target, folder, at, access_log.line(each, request, sent))

    return note


def _status_of(code: str) -> int:
    """Of one key of DeleteObjects, as if it had been a request of its own."""
    return errors.status_of(S3Error(code)) if code else 204


def _requester(reader: Reader, caller: Principal) -> str:
    """The canonical id of a user, or the ARN of a member of an account. Empty: the request was not signed."""
    if caller == ANONYMOUS:
        return ""
    if not caller.member:
        return owner_element(reader, caller.user)["ID"]
    if caller.session:
        return caller.actor
    identity = without_policies(reader, caller).identity
    return arn_of(caller, "" if identity is None else identity.name) or ""


def _object_size(request: Request, event: Event, headers: dict[bytes, bytes]) -> int | None:
    """Of the whole object, where the request or its answer says it."""
    if not event.key or event.status >= 300:
        return None
    if request.method == "PUT":
        text = request.header(b"x-amz-decoded-content-length") or request.header(b"content-length") or ""
    else:
        text = headers.get(b"content-range", b"").decode().rpartition("/")[2]
    return int(text) if text.isascii() and text.isdigit() else None


def _way(request: Request) -> Way:
    try:
        return way_of(request)
    except S3Error:  # it was refused for that
        return Way.ANONYMOUS
