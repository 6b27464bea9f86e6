"""Locks of buckets and objects.        Floor: operations. Called by: dispatch, storing, copying, uploads, removing.

Law: what a lock forbids is decided inside apply, on the registry's clock. Here a request is only understood, and the
rights are checked that it needs beside its own.
Source: S3 API, PutObjectLockConfiguration, PutObjectRetention, PutObjectLegalHold; S3 User Guide, "Object Lock".
"""

from typing import Annotated, Final, Protocol

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.cluster_time import is_gap
from mys3d.model.locks import Lock, Mode
from mys3d.model.names import Instant
from mys3d.model.objects import Version
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import (
    Call,
    bucket_for_write,
    bucket_now,
    is_decided_by_document,
    object_for_write,
    propose_for,
    retain_until_date,
)
from mys3d.operations.objects import object_key
from mys3d.policy.decide import Resource
from mys3d.registry import entries
from mys3d.registry.buckets import unset_hold
from mys3d.registry.commands import LockBucket, LockVersion
from mys3d.s3 import dates, version_ids, xml
from mys3d.s3.message import Response
from mys3d.s3.object_lock import EventHoldDuration, ObjectLockConfiguration, mode_of, rules_of
from mys3d.s3.schema import Element
from mys3d.s3.table import Header, Query, Uri, XmlBody, operation

_HEADERS: Final = "x-amz-object-lock-"
_ON: Final = "ON"
_OFF: Final = "OFF"
_NOT_LOCKABLE: Final = Message("s3.not-lockable")


class PutObjectLockConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[
        ObjectLockConfiguration, XmlBody("ObjectLockConfiguration", limits.xml_short_bytes_max)
    ] = ObjectLockConfiguration()


@operation("PUT", "/{Bucket}?object-lock", PutObjectLockConfiguration, action="s3:PutBucketObjectLockConfiguration")
async def put_object_lock_configuration(call: Call, request: PutObjectLockConfiguration) -> Response:
    rules = rules_of(request.configuration)
    bucket = await bucket_for_write(call, request.bucket)
    try:
        await propose_for(call, bucket, LockBucket(bucket.id, rules))
    except Rejected as refusal:
        if refusal.reason is not Reason.NOT_VERSIONED:
            raise
        raise S3Error("InvalidBucketState", Message("s3_settings.lock-without-versioning")) from refusal
    return Response(200)


class GetObjectLockConfiguration(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?object-lock", GetObjectLockConfiguration, action="s3:GetBucketObjectLockConfiguration")
async def get_object_lock_configuration(call: Call, request: GetObjectLockConfiguration) -> Response:
    await call.services.ports.registry.barrier()
    rules = (await bucket_now(call, request.bucket)).lock
    if rules is None:
        raise S3Error("ObjectLockConfigurationNotFoundError", BucketName=request.bucket)
    tree: dict[str, xml.Node] = {"ObjectLockEnabled": "Enabled"}
    if rules.mode is not None:
        period = {"Days": str(rules.days)} if rules.days else {"Years": str(rules.years)}
        tree["Rule"] = {"DefaultRetention": {"Mode": rules.mode.value, **period}}
    return Response(200, [XML_TYPE], xml.write("ObjectLockConfiguration", tree))


class Retention(msgspec.Struct, frozen=True):
    mode: Annotated[str, Element("Mode")] = ""
    until: Annotated[str, Element("RetainUntilDate")] = ""
    event_hold: Annotated[str, Element("EventHold")] = ""
    event_hold_duration: Annotated[EventHoldDuration | None, Element("EventHoldDuration")] = None


class PutObjectRetention(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    retention: Annotated[Retention, XmlBody("Retention", limits.xml_short_bytes_max)] = Retention()
    version_id: Annotated[str | None, Query("versionId")] = None
    bypasses: Annotated[bool, Header("x-amz-bypass-governance-retention")] = False


@operation("PUT", "/{Bucket}/{Key+}?retention", PutObjectRetention)
async def put_object_retention(call: Call, request: PutObjectRetention) -> Response:
    """An empty document ends a governance retention, for those who may bypass it."""
    retention = Lock()
    if request.retention.event_hold or request.retention.event_hold_duration is not None:
        raise S3Error("NotImplemented", "EventHold is not implemented: a legal hold has no end either.")
    if request.retention != Retention():
        retention = Lock(mode_of(request.retention.mode), _moment(call, request.retention.until))
    said = (
        {} if retention.mode is None else {"mode": retention.mode.value, "retain-until-date": request.retention.until}
    )
    call = await _allowed(call, request.bucket, said)
    bucket, found = await _version(call, request)
    await check_bypass(call, bucket, bypasses=request.bypasses)
    if found.lock is not None and found.lock.mode is retention.mode and 0 < found.lock.until - retention.until < 1000:
        retention = replace(retention, until=found.lock.until)  # the same date, rounded by the client or by release 0.2
    command = LockVersion(bucket.id, object_key(request.key), found.id, retention, bypasses=request.bypasses)
    await propose_for(call, bucket, command)
    return Response(200)


class GetObjectRetention(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("GET", "/{Bucket}/{Key+}?retention", GetObjectRetention)
async def get_object_retention(call: Call, request: GetObjectRetention) -> Response:
    _, found = await _version(call, request)
    if found.lock is None or found.lock.mode is None:
        raise S3Error("NoSuchObjectLockConfiguration")
    tree: dict[str, xml.Node] = {
        "Mode": found.lock.mode.value,
        "RetainUntilDate": retain_until_date(found, found.lock),
    }
    return Response(200, [XML_TYPE], xml.write("Retention", tree))


class LegalHold(msgspec.Struct, frozen=True):
    status: Annotated[str, Element("Status")] = ""


class PutObjectLegalHold(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    hold: Annotated[LegalHold, XmlBody("LegalHold", limits.xml_short_bytes_max)] = LegalHold()
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("PUT", "/{Bucket}/{Key+}?legal-hold", PutObjectLegalHold)
async def put_object_legal_hold(call: Call, request: PutObjectLegalHold) -> Response:
    if request.hold.status not in (_ON, _OFF):
        raise S3Error("MalformedXML")
    call = await _allowed(call, request.bucket, {"legal-hold": request.hold.status})
    bucket, found = await _version(call, request)
    is_held = request.hold.status == _ON
    await propose_for(call, bucket, LockVersion(bucket.id, object_key(request.key), found.id, is_held=is_held))
    return Response(200)


class GetObjectLegalHold(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("GET", "/{Bucket}/{Key+}?legal-hold", GetObjectLegalHold)
async def get_object_legal_hold(call: Call, request: GetObjectLegalHold) -> Response:
    _, found = await _version(call, request)
    if found.lock is None:
        raise S3Error("NoSuchObjectLockConfiguration")
    return Response(200, [XML_TYPE], xml.write("LegalHold", {"Status": _ON if found.lock.is_held else _OFF}))


class _OfVersion(Protocol):
    """What the operations of this file say of the object that they mean."""

    @property
    def bucket(self) -> str: ...

    @property
    def key(self) -> str: ...

    @property
    def version_id(self) -> str | None: ...


def with_lock(call: Call, said: dict[str, str]) -> Call:
    """The same request with its document in place of the headers that policies read."""
    headers = {header: text for header, text in call.context.headers.items() if not header.startswith(_HEADERS)}
    headers |= {_HEADERS + header: text for header, text in said.items()}
    return replace(call, context=replace(call.context, headers=headers))


async def _allowed(call: Call, name: str, said: dict[str, str]) -> Call:
    """As `with_lock`. Raises S3Error AccessDenied."""
    call = with_lock(call, said)
    if call.allowed is None or is_decided_by_document(call):
        await bucket_for_write(replace(call, allowed=None), name)
    return call


async def _version(call: Call, request: _OfVersion) -> tuple[Bucket, Version]:
    """The version that is meant. Raises S3Error: InvalidRequest (its bucket locks nothing), and as object_for_write."""
    named = version_ids.parse(request.version_id)
    bucket, found = await object_for_write(call, request.bucket, object_key(request.key), named)
    if bucket.lock is None:
        raise S3Error("InvalidRequest", _NOT_LOCKABLE)
    return bucket, found


async def check_bypass(call: Call, bucket: Bucket, *, bypasses: bool) -> None:
    """Raise S3Error AccessDenied for someone who wants to bypass a governance retention and may not."""
    if bypasses:
        await call.acting("s3:BypassGovernanceRetention").check(Resource(bucket, call.key))


class Locking(Protocol):
    """The fields of a request that makes an object."""

    @property
    def lock_mode(self) -> str | None: ...

    @property
    def lock_until(self) -> str | None: ...

    @property
    def legal_hold(self) -> str | None: ...


async def lock_of(call: Call, bucket: Bucket, request: Locking) -> Lock | None:
    """The lock that a new object is to have. None: that of its bucket, which needs no permission.

    Raises S3Error InvalidArgument, InvalidRequest, AccessDenied.
    """
    mode, until, hold = request.lock_mode, request.lock_until, request.legal_hold
    if mode is None and until is None and hold is None:
        return None
    if bucket.lock is None:
        raise S3Error("InvalidRequest", _NOT_LOCKABLE)
    if (mode is None) != (until is None):
        both = "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied"
        missing = "x-amz-object-lock-mode" if mode is None else "x-amz-object-lock-retain-until-date"
        raise S3Error("InvalidArgument", both, ArgumentName=missing)
    if hold not in (None, _ON, _OFF):
        raise _invalid("x-amz-object-lock-legal-hold", hold or "", "Legal Hold must be either of 'ON' or 'OFF'")
    found = Lock(is_held=unset_hold(call.services.ports.registry.view()) if hold is None else hold == _ON)
    if mode is not None and until is not None:
        if mode not in list(Mode):
            raise _invalid("x-amz-object-lock-mode", mode, "Unknown wormMode directive.")
        if dates.parse_date(until) is None:
            why = "The retain until date must be provided in ISO 8601 format"
            raise _invalid("x-amz-object-lock-retain-until-date", until, why)
        await call.acting("s3:PutObjectRetention").check(Resource(bucket, call.key))
        found = Lock(Mode(mode), _moment(call, until), found.is_held)
    if hold is not None:
        await call.acting("s3:PutObjectLegalHold").check(Resource(bucket, call.key))
    return found


def _moment(call: Call, text: str) -> Instant:
    """When a retention ends. Raises S3Error InvalidArgument, MalformedXML, ServiceUnavailable."""
    found = dates.parse_date(text)
    if found is None:
        raise S3Error("MalformedXML")
    if found <= call.services.ports.clock.now():
        raise _invalid("RetainUntilDate", text, Message("s3.retention-in-past"))
    counted = entries.clock(call.services.ports.registry.view()).reading.counted
    if found <= counted and is_gap(counted - call.services.ports.clock.now()):  # by that time the lock would be void
        raise S3Error("ServiceUnavailable", Message("clock.retention-refused"))
    return found


def _invalid(name: str, value: str, message: str | Message) -> S3Error:
    return S3Error("InvalidArgument", message, ArgumentName=name, ArgumentValue=value)
