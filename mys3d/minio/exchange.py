"""A call of MinIO's admin API on its way through the request pipeline.

Invariant: the signature and the permission are checked before a body is read, so no unauthenticated client makes this
node derive a key.
Source: requests of `mc`, madmin-go and minio-py.
"""

import math
from collections.abc import Mapping
from functools import partial
from typing import Final

import msgspec

from mys3d import limits
from mys3d.admin.services import Services as Parts
from mys3d.api import pipeline
from mys3d.api.authenticate import verify_claim
from mys3d.api.restrictions import Granted
from mys3d.api.services import Services
from mys3d.engine.budget import Reservation
from mys3d.errors import Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.minio import (
    archives,
    errors,
    groups,
    info,
    instead,
    keys,
    kms,
    own,
    policies,
    quotas,
    replication,
    service,
    usage,
    users,
    webhooks,
)
from mys3d.minio.calls import PLACE, Body, Desk, Fields, Row
from mys3d.minio.frames import NONCE_BYTES, SALT_BYTES, BrokenSeal, seal, unseal
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.model.declarations import Impact
from mys3d.operations.answering import HttpExchange, failure_of
from mys3d.operations.call import Call
from mys3d.operations.payload import Payload, read_whole
from mys3d.policy.facts import Context, Principal
from mys3d.runtime.threads import derivations, in_turn
from mys3d.s3 import message, promises, sigv4
from mys3d.s3.message import BodySource, Request, Response

# Importing them fills the table.
FAMILIES: Final = (
    archives,
    groups,
    info,
    keys,
    kms,
    own,
    policies,
    quotas,
    replication,
    service,
    usage,
    users,
    webhooks,
)
_SEALED: Final = (b"content-type", b"application/octet-stream")


class AdminCall(HttpExchange):
    """One call of MinIO's admin API."""

    is_costly_to_read = True  # a sealed body takes a key derivation

    def __init__(self, services: Services, parts: Parts, row: Row | None, request: Request, body: BodySource) -> None:
        """`row` None: mys3d does not have this call."""
        super().__init__(services, request, body)
        self._parts: Final = parts
        self._wanted: Final = row

    async def authenticate(self) -> None:
        services, request, event = self.services, self.request, self.event
        headers = message.texts(request.headers)
        event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
        row = self._wanted
        event.operation = "none" if row is None else row.name
        event.caller, self._secret = await _caller(services, request)
        if row is None:
            raise S3Error("NotImplemented", instead.sentence(request.raw_path.decode("latin-1")))
        if event.caller.account != ROOT_ACCOUNT:
            why = Message("minio.own-account")
            raise S3Error("AccessDenied", why)
        self._row, self.declaration = row, row.declaration
        payload = Payload(self.body, promises.read(headers))
        context = Context(request.remote, request.scheme == "https", headers, {}, services.ports.clock.now)
        origin = services.endpoint or f"{request.scheme}://{headers.get('host', '')}"
        call = Call(services, event.caller, row.declaration.permission, payload, origin, context=context, event=event)
        self._desk = Desk(call, self._parts)

    async def read(self) -> Mapping[str, object]:
        self._record = await _fields(self.services, self.request, self._desk.call.payload, self._row, self._secret)
        fields = msgspec.to_builtins(self._record, builtin_types=(bytes,))
        return {name: str(value) for name, value in fields.items() if value and not isinstance(value, bytes)}

    def demand(self) -> pipeline.Demand | None:
        refusal = S3Error("AccessDenied", "Access Denied.")
        return None if self._row.allows_own else pipeline.Demand(PLACE, self._desk.call.context, refusal)

    async def granted(self) -> Granted:
        grants = self._row.grants
        return await super().granted() if grants is None else grants(self._desk, self._record)

    async def run(self) -> Response:
        row = self._row
        result = await row.run(self._desk, self._record)
        if result is None:
            return Response(row.status, [])
        if isinstance(result, Response):
            return result
        answer = result if isinstance(result, bytes) else msgspec.json.encode(result)
        if not row.is_sealed:
            return Response(row.status, [errors.JSON], answer)
        random = self.services.ports.entropy.token(SALT_BYTES + NONCE_BYTES)
        return Response(row.status, [_SEALED], await in_turn(partial(seal, self._secret, answer, random), derivations))

    def translate(self, error: Exception) -> S3Error:
        if isinstance(error, Rejected):
            return errors.of_rejected(error)
        found = errors.of_s3(error if isinstance(error, S3Error) else failure_of(self.request, error))
        # Its callers administer the cluster, so they are told what is missing, such as an upgrade.
        is_explained = isinstance(error, Unavailable)
        return S3Error("ServiceUnavailable", f"Nothing was changed: {error}") if is_explained else found

    def render(self, error: S3Error) -> Response:
        return errors.response_of(error, self.request)


async def _caller(services: Services, request: Request) -> tuple[Principal, str]:
    """Who signed a request, and the secret that it was signed with. Raises S3Error, Unavailable."""
    if request.header(b"authorization") is None:
        raise S3Error("AccessDenied", "Access Denied.")
    return await verify_claim(services, request, sigv4.read_claim(request, services.ports.clock.now()))


async def _fields(services: Services, request: Request, payload: Payload, row: Row, secret: str) -> Fields:
    """The record of a call. Raises S3Error, Unavailable."""
    found: dict[str, object] = {}
    for name, value in request.pairs:
        listed = found.setdefault(name.decode(), [])
        assert isinstance(listed, list), "only lists are put here"
        listed.append(value.decode())
    fields = {field.encode_name: field for field in msgspec.structs.fields(row.record)}
    lists = {name for name, field in fields.items() if field.default == ()}
    if row.declaration.impact is Impact.READ:  # later clients may ask for more than there is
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
        if row.body is Body.ARCHIVE:  # its sender was authorised before
            return {"archive": bytes(await read_whole(payload, limits.import_archive_bytes_max, held))}
        payload.hurry(limits.form_head_seconds)
        data = await read_whole(payload, limits.query_form_bytes_max, held)
        payload.hurry(math.inf)
        if row.body in (Body.SEALED, Body.SEALED_TEXT):
            data = await in_turn(partial(unseal, secret, data), derivations)
        if row.body in (Body.TEXT, Body.SEALED_TEXT):
            return {"text": data.decode()}
        found = msgspec.json.decode(data, type=dict[str, object])
    except (BrokenSeal, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise S3Error(errors.INVALID, f"{row.name}: {error}") from error
    finally:
        held.give_back()
    return {name: value for name, value in found.items() if value is not None}
