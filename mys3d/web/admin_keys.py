"""Calls of the admin API that are signed with an access key, as those of a profile are.

Invariant: such a caller may do what it may do in the console, which is on the same port, and nothing more. Its
signature is verified before the body is read, and has to cover the body.
Source: docs/decisions/0112-profiles-sign-admin-calls-with-access-keys.md.
"""

import hashlib
import os
from typing import Final

import msgspec

from mys3d import limits
from mys3d.admin.calls import Call, Request, right_to
from mys3d.admin.exchange import AdminExchange, demand_of
from mys3d.admin.services import Services as Parts
from mys3d.api.authenticate import verify_claim
from mys3d.api.services import Services
from mys3d.auth.authors import author_of
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.policy.facts import Context, Principal
from mys3d.ports import ADMIN, Event
from mys3d.s3 import message, sigv4
from mys3d.web.admin_guard import Refused
from mys3d.web.s3_front import Scope

CALLER: Final = "mys3d.caller"  # in the scope of an admitted request: its `KeyCaller`
_SCHEME: Final = sigv4.ALGORITHM.encode()
_CAUSES: Final = {
    "InvalidAccessKeyId": "this cluster does not have the access key",
    "SignatureDoesNotMatch": "the secret key is wrong, or a proxy has changed the Host header",
    "RequestTimeTooSkewed": "the clocks of both machines differ by too much: set them",
}


def is_signed_with_key(scope: Scope) -> bool:
    return any(name == b"authorization" and value.startswith(_SCHEME) for name, value in scope["headers"])


class KeyCaller(msgspec.Struct, frozen=True):
    """Who has signed the head of a request."""

    services: Services
    parts: Parts
    request: message.Request
    principal: Principal
    body_sha256: str

    def check_body(self, body: bytes) -> None:
        """Raises Refused."""
        if hashlib.sha256(body).hexdigest() != self.body_sha256:
            raise Refused("expected the SHA-256 of the body in x-amz-content-sha256", "XAmzContentSHA256Mismatch")

    def exchange(self, call: Call, record: Request[object]) -> AdminExchange[object]:
        """Raises S3Error AccessDenied for the calls of a backup, which read stored bytes past all policies."""
        if call.has_bytes:
            raise S3Error("AccessDenied", Message("requests.needs-cluster-key", call=call.name))
        ports, request = self.services.ports, self.request
        agent = (request.header(b"user-agent") or "")[: limits.audit_text_chars_max]
        context = Context(request.remote, request.scheme == "https", {"user-agent": agent}, now=ports.clock.now)
        event = Event(request.id, ADMIN, request.remote, call.name, self.principal, agent=agent)
        refusal = S3Error("AccessDenied", Message("requests.permission-needed", name=right_to(call.record)))

        async def answer(given: Request[object]) -> object:
            return await self.parts.answer(given, author_of(ports.registry.view(), self.principal, context))

        demand = demand_of(record, context, refusal)
        return AdminExchange(call, record, event, answer, ports.audit.note, (self.services, demand))


async def admit(services: Services, parts: Parts, scope: Scope) -> KeyCaller:
    """Authenticate a request by its head. Raises Refused, Unavailable."""
    remote, request_id = scope["client"][0] if scope["client"] else "", os.urandom(8).hex().upper()
    target = scope["method"], scope["raw_path"], scope["query_string"]
    request = message.Request(*target, tuple(scope["headers"]), scope["scheme"], remote, request_id)
    try:
        claim = sigv4.read_claim(request, services.ports.clock.now())
        principal, _ = await verify_claim(services, request, claim)
    except S3Error as error:
        raise Refused(error.message or _CAUSES.get(error.code, error.code), error.code) from error
    if principal.via is not None:  # the console signs in no session either
        raise Refused("expected an access key of root or of a user, found temporary credentials", "InvalidToken")
    return KeyCaller(services, parts, request, principal, claim.content_sha256)


async def admit_nobody(_: Scope) -> KeyCaller:
    """Stand in for `admit` while root's key may be outdated. Raises Unavailable."""
    raise Unavailable(Message("minio_access.not-applied-yet"))
