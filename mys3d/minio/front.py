"""Requests of MinIO's administration, which share the S3 port with S3.        Floor: minio. Called by: node.

Law: only the addresses of known calls are taken from a bucket called `minio`, and what is signed for no region, as
MinIO's own clients do and S3 never does. The signature and the right are checked before a body is read, so no stranger
makes this node derive a key.
Source: requests of `mc`, madmin-go and minio-py.
"""

import math
import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

import msgspec
import structlog

from mys3d import limits
from mys3d.admin.services import Services as Parts
from mys3d.api.authenticate import verify_claim
from mys3d.api.services import Services
from mys3d.engine.budget import Reservation
from mys3d.engine.hashing import derivations, in_turn
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.minio import errors, groups, info, instead, keys, own, policies, quotas, replication, service, usage, users
from mys3d.minio.calls import TABLE, Body, Desk, Fields, Row
from mys3d.minio.frames import NONCE_BYTES, SALT_BYTES, BrokenSeal, seal, unseal
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.operations.call import Call
from mys3d.operations.dispatch import ERRORS, answered
from mys3d.operations.payload import Payload, read_whole
from mys3d.policy.facts import Context, Principal
from mys3d.ports import Event
from mys3d.registry import queries
from mys3d.s3 import message, promises, sigv4, uri
from mys3d.s3.message import BodySource, Request, Response

# Importing them fills the table.
FAMILIES: Final = (groups, info, keys, own, policies, quotas, replication, service, usage, users)
_CALLS: Final = re.compile(r"/minio/admin/v[34]/(.+)")  # the later version has the same calls
_OTHERS: Final = (b"/minio/admin/", b"/minio/kms/")
_NO_REGION: Final = "//s3/aws4_request"
_JSON: Final = (b"content-type", b"application/json")
_SEALED: Final = (b"content-type", b"application/octet-stream")

log = structlog.get_logger("mys3d.minio")

Serve = Callable[[Request, BodySource], Awaitable[Response]]


def serve(services: Services, parts: Parts, others: Serve, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request; `others` answers what is not MinIO's. Never raises anything but cancellation."""
    if not is_call(request, services.domains):
        return others(request, body)
    event = Event(request.id, request.method, request.remote, "none")
    return answered(services, request, event, _answer(services, parts, request, body, event), _refuse)


def is_call(request: Request, domains: tuple[str, ...]) -> bool:
    """True for a call of MinIO's administration, and not for an object of a bucket called `minio`."""
    if not request.raw_path.startswith(_OTHERS) or uri.bucket_of_host(request.header(b"host") or "", domains):
        return False
    return _row(request) is not None or _NO_REGION in (request.header(b"authorization") or "")


def _row(request: Request) -> Row | None:
    found = _CALLS.fullmatch(request.raw_path.decode("latin-1"))
    return None if found is None else TABLE.get((request.method, found[1]))


async def _answer(services: Services, parts: Parts, request: Request, body: BodySource, event: Event) -> Response:
    """Raises all errors of the call."""
    headers = message.texts(request.headers)
    event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
    row = _row(request)
    event.operation = "none" if row is None else row.name
    event.caller, secret = await _caller(services, request)
    if row is None:
        raise S3Error("NotImplemented", instead.sentence(request.raw_path.decode("latin-1")))
    _check_caller(services, event.caller, row)
    payload = Payload(body, promises.read(headers))
    context = Context(request.remote, request.scheme == "https", headers, {}, services.ports.clock.now)
    origin = services.endpoint or f"{request.scheme}://{headers.get('host', '')}"
    desk = Desk(Call(services, event.caller, row.right, payload, origin, context=context, event=event), parts)
    await services.ports.registry.barrier()
    if row.right:
        await desk.check(row.right)
    return await _run(desk, row, await _fields(services, request, payload, row, secret), secret)


async def _caller(services: Services, request: Request) -> tuple[Principal, str]:
    """Who signed a request, and the secret that it was signed with. Raises S3Error, Unavailable."""
    if request.header(b"authorization") is None:
        raise S3Error("AccessDenied", "Access Denied.")
    return await verify_claim(services, request, sigv4.read_claim(request, services.ports.clock.now()))


def _check_caller(services: Services, caller: Principal, row: Row) -> None:
    """Raise S3Error AccessDenied for callers that this API is not for, whatever their policies say."""
    if caller.account != ROOT_ACCOUNT:
        why = "This user has an account of its own. Its access keys are managed with `aws iam` or `mys3d key`."
        raise S3Error("AccessDenied", why)
    if row.is_read:
        return
    if caller.via is not None and not caller.session:
        raise S3Error("AccessDenied", "Temporary credentials change no users and keys: they could make one that lasts.")
    key = queries.credential(services.ports.registry.view(), caller.access_key)
    if key is not None and key.expires_at is not None:
        raise S3Error("AccessDenied", "An access key that expires changes no users and keys: it could make a new one.")


async def _fields(services: Services, request: Request, payload: Payload, row: Row, secret: str) -> Fields:
    """The record of a call. Raises S3Error, Unavailable."""
    found: dict[str, object] = {}
    for name, value in request.pairs:
        listed = found.setdefault(name.decode(), [])
        assert isinstance(listed, list), "only lists are put here"
        listed.append(value.decode())
    fields = {field.encode_name: field for field in msgspec.structs.fields(row.record)}
    lists = {name for name, field in fields.items() if field.default == ()}
    if row.is_read:  # later clients may ask for more than there is
        found = {name: texts for name, texts in found.items() if name in fields}
    found = {name: texts if name in lists else texts[-1] for name, texts in found.items() if isinstance(texts, list)}
    if row.body is not Body.NONE:
        found |= await _document(services, payload, row, secret)
    try:
        return msgspec.convert(found, row.record, strict=False)
    except msgspec.ValidationError as error:
        raise S3Error(errors.INVALID, f"{row.name}: {error}") from error


async def _document(services: Services, payload: Payload, row: Row, secret: str) -> dict[str, object]:
    """The fields in a body. Raises S3Error, Unavailable."""
    held = Reservation(services.budget)
    try:
        payload.hurry(limits.form_head_seconds)
        data = await read_whole(payload, limits.query_form_bytes_max, held)
        payload.hurry(math.inf)
        if row.body is Body.TEXT:
            return {"text": data.decode()}
        if row.body is Body.SEALED:
            data = await in_turn(partial(unseal, secret, data), derivations)
        found = msgspec.json.decode(data, type=dict[str, object])
    except (BrokenSeal, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise S3Error(errors.INVALID, f"{row.name}: {error}") from error
    finally:
        held.give_back()
    return {name: value for name, value in found.items() if value is not None}


async def _run(desk: Desk, row: Row, request: Fields, secret: str) -> Response:
    """Run a call, again if someone else changed the same user at that moment. Raises all errors of the call."""
    shown = msgspec.to_builtins(request)
    desk.call.event.fields = {
        name: "..." if "secret" in name.lower() or name == "credentials" else str(value)[: limits.audit_text_chars_max]
        for name, value in shown.items()
        if value
    }
    for attempt in range(limits.rights_attempts_max):
        try:
            result = await row.run(desk, request)
            break
        except Rejected as error:
            if error.reason is not Reason.RIGHTS_CHANGED or attempt == limits.rights_attempts_max - 1:
                raise
            await desk.ports.registry.barrier()
    if result is None:
        return Response(row.status, [])
    answer = result if isinstance(result, bytes) else msgspec.json.encode(result)
    if not row.is_sealed:
        return Response(row.status, [_JSON], answer)
    random = desk.ports.entropy.token(SALT_BYTES + NONCE_BYTES)
    return Response(row.status, [_SEALED], await in_turn(partial(seal, secret, answer, random), derivations))


def _refuse(_: Services, request: Request, error: Exception, event: Event) -> Response:
    refusal = _translate(request, error)
    event.code, event.message = refusal.code, refusal.message or event.message
    event.claimed_key = refusal.fields.get("AWSAccessKeyId", "")[: limits.audit_text_chars_max]
    ERRORS.add(1, refusal.code)
    document = {
        "Code": refusal.code,
        "Message": refusal.message,
        "Resource": request.raw_path.decode("latin-1"),
        "RequestId": request.id,
        "HostId": "",
    }
    return Response(errors.status_of(refusal.code), [_JSON], msgspec.json.encode(document))


def _translate(request: Request, error: Exception) -> S3Error:
    match error:
        case S3Error():
            return errors.of_s3(error)
        case Rejected():
            return errors.of_rejected(error)
        case Unavailable():
            log.warning("unavailable", request=request.id, why=str(error))
            return S3Error("ServiceUnavailable", f"Nothing was changed: {error}")
        case OutcomeUnknown():
            log.warning("outcome unknown", request=request.id, operation=error.operation_id.hex())
            return S3Error("ServiceUnavailable", "It is not known whether the request took effect.")
        case _:
            log.error("internal error", request=request.id, method=request.method, exc_info=error)
            return S3Error("InternalError", "An internal error: its details are in the log of the node.")
