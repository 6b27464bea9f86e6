"""An action of IAM or STS on its way through the request pipeline.

Invariant: nothing of a form is used before its signature was verified, except the name of an action that needs none.
Source: IAM API Reference, "Making query requests"; "Signing AWS API requests" (Version 4).
"""

import hashlib
import math
from collections.abc import Awaitable, Mapping
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.api import pipeline
from mys3d.api.authenticate import verify_claim
from mys3d.api.restrictions import Granted, ToAccount
from mys3d.api.services import Services
from mys3d.auth.issuers import Claims
from mys3d.engine.budget import Reservation
from mys3d.errors import Rejected, S3Error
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
from mys3d.operations.answering import HttpExchange, failure_of
from mys3d.operations.call import Call
from mys3d.operations.payload import Payload, read_whole
from mys3d.policy.decide import ANONYMOUS, Resource
from mys3d.policy.facts import Context, Principal
from mys3d.s3 import message, promises, sigv4
from mys3d.s3.message import BodySource, Request, Response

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


def serve_action(
    services: Services, request: Request, body: BodySource, user_info: Claims | None = None
) -> Awaitable[Response]:
    """Answer one action. `user_info` is for the console's AssumeRoleWithWebIdentity: no request can carry it."""
    action = _Action(services, request, body)
    action.user_info = user_info
    return pipeline.serve(action)


class _Action(HttpExchange):
    """A form with an action of IAM or STS."""

    user_info: Claims | None = None

    async def authenticate(self) -> None:
        """The signature covers the form, so that is read first."""
        services, request, event = self.services, self.request, self.event
        headers = message.texts(request.headers)
        event.agent = headers.get("user-agent", "")[: limits.audit_text_chars_max]
        payload = Payload(self.body, promises.read(headers))
        self.held = Reservation(services.budget)
        payload.hurry(limits.form_head_seconds)
        form = await read_whole(payload, limits.query_form_bytes_max, self.held)
        payload.hurry(math.inf)
        if form and request.raw_query:
            raise S3Error("ValidationError", "Expected parameters in the body or in the query, found both.")
        self._texts = wire.read_form(form or request.raw_query)
        self._row = row = _row(self._texts)
        self.declaration, event.operation = row.declaration, row.name
        event.caller = caller = await _caller(services, request, form, row)
        if caller.via is not None and not caller.session and row.service is IAM:
            why = "Temporary credentials of a user cannot call IAM: use an access key, or a role."
            raise S3Error("AccessDenied", why)
        context = Context(request.remote, request.scheme == "https", headers, {}, services.ports.clock.now)
        origin = services.endpoint or f"{request.scheme}://{headers.get('host', '')}"
        call = Call(services, caller, row.declaration.permission, payload, origin, context=context, event=event)
        self._call = replace(call, user_info=self.user_info)

    async def read(self) -> Mapping[str, object]:
        self._record = wire.bind(self._row.record, self._texts)
        return self._texts

    def demand(self) -> pipeline.Demand | None:
        row, call = self._row, self._call
        if row.on is None:
            return None
        place = row.on(call, self._record)
        context = replace(call.context, said={} if row.said is None else row.said(call, self._record))
        refusal = S3Error("AccessDenied", f"You are not authorized to perform {call.action} on {place}")
        return pipeline.Demand(Resource(arn=place), context, refusal)

    async def granted(self) -> Granted:
        grants = self._row.grants
        return ToAccount() if grants is None else await grants(self._call, self._record)

    async def run(self) -> Response:
        row = self._row
        result = await row.run(self._call, self._record)
        document = wire.write_answer(row.name, row.service.namespace, result, self.request.id)
        return Response(200, [wire.CONTENT_TYPE], document)

    def translate(self, error: Exception) -> S3Error:
        if isinstance(error, Rejected):
            return errors.of_rejected(error)
        return errors.of_s3(error if isinstance(error, S3Error) else failure_of(self.request, error))

    def render(self, error: S3Error) -> Response:
        row = TABLE.get(self.event.operation)
        return errors.response_of(error, (IAM if row is None else row.service).namespace, self.request.id)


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
    return caller
