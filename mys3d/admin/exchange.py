"""A call of the admin API on its way through the request pipeline.

Invariant: the admin port and the console make the same calls, and differ only in who calls. Errors are raised, since
each of the two shows them in its own way. Calls that only read get a line in the audit log when they are refused.
"""

from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final, NoReturn, TypeVar

import msgspec

from mys3d.admin.calls import Call, Request, call_of, right_to
from mys3d.api.pipeline import Demand, Exchange
from mys3d.api.services import Services
from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.policy.decide import admin_resource
from mys3d.policy.facts import Context
from mys3d.ports import Event
from mys3d.s3 import errors

_Response = TypeVar("_Response")


def demand_of(request: Request[object], context: Context, refusal: S3Error) -> Demand | None:
    """On what a caller without the cluster key needs the permission of this call. None: it needs none."""
    if not call_of(request).needs_permission:
        return None
    return Demand(admin_resource(right_to(type(request)), getattr(request, "bucket", "")), context, refusal)


class AdminExchange(Exchange[_Response]):
    """One call, whose caller the admin port or the console has authenticated: it is `event.caller`.

    `visitor`: what a visitor of the console, or an access key, needs. None: the caller has the cluster key.
    """

    def __init__(
        self,
        call: Call,
        request: Request[_Response],
        event: Event,
        answer: Callable[[Request[_Response]], Awaitable[_Response]],
        note: Callable[[Event], None],
        visitor: tuple[Services, Demand | None] | None = None,
    ) -> None:
        self.event = event
        self.services = None if visitor is None else visitor[0]
        self._demand: Final = None if visitor is None else visitor[1]
        self._call: Final = call
        self._request: Final = request
        self._answer: Final = answer
        self._note: Final = note

    async def authenticate(self) -> None:
        self.declaration = self._call.declaration(self._request)

    async def read(self) -> Mapping[str, object]:
        fields: dict[str, object] = msgspec.to_builtins(self._request)
        return fields

    def demand(self) -> Demand | None:
        return self._demand

    async def run(self) -> _Response:
        answer = await self._answer(self._request)
        self.event.status = HTTPStatus.OK
        return answer

    def refuse(self, error: Exception) -> NoReturn:
        event = self.event
        if isinstance(error, S3Error):
            event.status, event.code, event.message = errors.status_of(error), error.code, error.message
        elif isinstance(error, Rejected | Unavailable | OutcomeUnknown):
            event.status = HTTPStatus.CONFLICT if isinstance(error, Rejected) else HTTPStatus.SERVICE_UNAVAILABLE
            event.message = str(error)
        else:
            event.status = HTTPStatus.INTERNAL_SERVER_ERROR
        raise error

    def finish(self, answer: object) -> None:
        if not self.event.is_read or self.event.status == HTTPStatus.FORBIDDEN:
            self._note(self.event)
