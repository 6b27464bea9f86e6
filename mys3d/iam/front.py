"""Requests of IAM and STS, which share the S3 port with S3.        Floor: iam. Called by: node.

Law: a form that is posted to the root of the port, in the body or as a query, is for IAM or STS; everything else is for
S3, as if this were not here. Nothing of a form is used before its signature was verified, except the name of an action
that needs none.
Source: IAM API Reference, "Making query requests"; "Signing AWS API requests" (Version 4).
"""

import hashlib
import math
from collections.abc import Awaitable
from typing import Final

import structlog
from msgspec.structs import replace

from mys3d import limits
from mys3d.api.authenticate import verify_claim
from mys3d.api.services import Services
from mys3d.engine.budget import Reservation
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.iam import (
    attached,
    entities,
    errors,
    groups,
    keys,
    passwords,
    policies,
    providers,
    report,
    roles,
    sts,
    sts_identities,
    sts_roles,
    summary,
    users,
    wire,
)
from mys3d.iam.actions import IAM, TABLE, Row
from mys3d.operations.call import Call
from mys3d.operations.dispatch import ERRORS, answered, dispatch
from mys3d.operations.payload import Payload, read_whole
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.facts import Context, Principal
from mys3d.ports import Event
from mys3d.registry import queries
from mys3d.s3 import message, promises, sigv4, uri
from mys3d.s3.message import BodySource, Request, Response
from mys3d.s3.xml import Tree

FAMILIES: Final = (
    attached,
    entities,
    groups,
    keys,
    passwords,
    policies,
    providers,
    report,
    roles,
    sts,
    sts_identities,
    sts_roles,
    summary,
    users,
)  # importing them fills the table

log = structlog.get_logger("mys3d.iam")


def serve(services: Services, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request of any service. Never raises anything but cancellation, as `dispatch`."""
    if not is_query(request, services.domains):
        return dispatch(services, request, body)
    event = Event(request.id, request.method, request.remote, "none")
    return answered(services, request, event, _answer(services, request, body, event), _refuse)


def is_query(request: Request, domains: tuple[str, ...]) -> bool:
    """True for a form that is posted to the root, and to no bucket. Some clients made for MinIO write it as a query."""
    if request.method != "POST" or request.raw_path != b"/":
        return False
    kind = (request.header(b"content-type") or "").partition(";")[0].strip().lower()
    is_form = b"&Action=" in b"&" + request.raw_query if request.raw_query else kind == wire.FORM_TYPE
    return is_form and not uri.bucket_of_host(request.header(b"host") or "", domains)


async def _answer(services: Services, request: Request, body: BodySource, event: Event) -> Response:
    """Raises all errors of the action."""
    headers = message.texts(request.headers)
    event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
    payload = Payload(body, promises.read(headers))
    held = Reservation(services.budget)
    try:
        payload.hurry(limits.form_head_seconds)
        form = await read_whole(payload, limits.query_form_bytes_max, held)
        payload.hurry(math.inf)
        if form and request.raw_query:
            raise S3Error("ValidationError", "Expected parameters in the body or in the query, found both.")
        texts = wire.read_form(form or request.raw_query)
        row = _row(texts)
        caller = await _caller(services, request, form, row)
        event.caller, event.operation = caller, row.name
        context = Context(request.remote, request.scheme == "https", headers, {}, services.ports.clock.now)
        origin = services.endpoint or f"{request.scheme}://{headers.get('host', '')}"
        call = Call(services, caller, row.permission, payload, origin, context=context, event=event)
        return await _run(call, row, texts)
    finally:
        held.give_back()


def _row(texts: dict[str, str]) -> Row:
    """The action that a form names. Raises S3Error MissingAction, InvalidAction."""
    name, version = texts.pop("Action", ""), texts.pop("Version", "")
    if not name:
        raise S3Error("MissingAction", "The form has no parameter Action.")
    row = TABLE.get(name)
    if row is None or version != row.service.version:
        shown = name[: limits.audit_text_chars_max]
        raise S3Error("InvalidAction", f"mys3d has no action {shown} of version {version or 'none'}")
    return row


async def _caller(services: Services, request: Request, form: bytes, row: Row) -> Principal:
    """Who signed a form. Raises S3Error, Unavailable."""
    if request.header(b"authorization") is None:
        if row.is_signed:
            raise S3Error("MissingAuthenticationToken", "The request is not signed.")
        return ANONYMOUS
    content = hashlib.sha256(form).hexdigest()
    claim = sigv4.read_claim(request, services.ports.clock.now(), row.service.name, content)
    caller, _ = await verify_claim(services, request, claim)
    if caller.via is not None and not caller.session and row.service is IAM:
        raise S3Error("AccessDenied", "Temporary credentials of a user cannot call IAM: use an access key, or a role.")
    key = queries.credential(services.ports.registry.view(), caller.access_key)
    if key is not None and key.expires_at is not None and row.service is IAM and not row.is_read:
        raise S3Error("AccessDenied", "This access key expires, so it cannot change IAM: it could make one that lasts.")
    return caller


async def _run(call: Call, row: Row, texts: dict[str, str]) -> Response:
    """Decide, and run an action. Raises S3Error, Rejected, Unavailable, OutcomeUnknown."""
    if row.is_read:
        call.event.method = "GET"  # for the audit log, which keeps what changes something
    call.event.fields = {
        name: "..." if name in row.secrets else value[: limits.audit_text_chars_max] for name, value in texts.items()
    }
    request = wire.bind(row.record, texts)
    for attempt in range(limits.rights_attempts_max):
        await call.services.ports.registry.barrier()
        try:
            result = await _decided(call, row, request)
        except Rejected as error:
            if error.reason is not Reason.RIGHTS_CHANGED or attempt == limits.rights_attempts_max - 1:
                raise
        else:
            return Response(200, [_XML], wire.write_answer(row.name, row.service.namespace, result, call.event.request))
    raise AssertionError("the last attempt returns or raises")


async def _decided(call: Call, row: Row, request: wire.Parameters) -> Tree | None:
    """Run an action when the caller may. Raises as `_run`; after RIGHTS_CHANGED it can run again."""
    if row.on is not None:
        place = row.on(call, request)
        said = {} if row.said is None else row.said(call, request)
        try:
            await replace(call, context=replace(call.context, said=said)).check(Resource(arn=place))
        except S3Error as error:
            raise S3Error(error.code, f"You are not authorized to perform {row.permission} on {place}") from error
    return await row.run(replace(call, allowed=None), request)


_XML: Final = (b"content-type", b"text/xml")


def _refuse(services: Services, request: Request, error: Exception, event: Event) -> Response:
    refusal = _translate(request, error)
    status = errors.CATALOGUE[refusal.code]
    event.code, event.message = refusal.code, refusal.message or event.message
    ERRORS.add(1, refusal.code)
    row = TABLE.get(event.operation)
    namespace = (IAM if row is None else row.service).namespace
    document = wire.write_error(refusal.code, refusal.message, namespace, request.id, is_ours=status >= 500)
    return Response(status, [_XML], document)


def _translate(request: Request, error: Exception) -> S3Error:
    match error:
        case S3Error():
            return errors.of_s3(error)
        case Rejected():
            return errors.of_rejected(error)
        case Unavailable():
            log.warning("unavailable", request=request.id, why=str(error))
            return S3Error("ServiceUnavailable", "The cluster cannot answer now; nothing was changed.")
        case OutcomeUnknown():
            log.warning("outcome unknown", request=request.id, operation=error.operation_id.hex())
            return S3Error("ServiceUnavailable", "It is not known whether the request took effect.")
        case _:
            log.error("internal error", request=request.id, method=request.method, exc_info=error)
            return S3Error("ServiceFailure", "An internal error: its details are in the log of the node.")
