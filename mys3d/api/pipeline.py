"""The one way of every request: authenticate, authorise, run, audit.        Floor: api. Called by: every API.

Law: an API only translates: it finds the call and the caller, reads the fields, and words the answer. What is checked
before a call runs, and what the audit log learns of it, follows here from the call's declaration. Every request is
noted, also one that fails or is cancelled.
"""

from abc import ABC, abstractmethod
from collections.abc import Awaitable, Mapping
from typing import Final, Generic, NamedTuple, TypeVar

from mys3d import limits
from mys3d.api.restrictions import Granted, Unspecified, restrictions_of
from mys3d.api.services import Services
from mys3d.auth.decisions import decide_now
from mys3d.auth.identities import check_credential
from mys3d.auth.sessions import is_valid
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.declarations import Declaration, Impact, without_secrets
from mys3d.policy.decide import Resource
from mys3d.policy.facts import Context
from mys3d.ports import Event
from mys3d.ports.requesters import CAUSE
from mys3d.ports.secret_fences import UNCONFIRMED

Answer = TypeVar("Answer")
_READ: Final = Impact.READ  # looked up for each request, which costs less here
_GRANT: Final = Impact.GRANT


class Demand(NamedTuple):
    """On what the caller needs the permission of a call."""

    resource: Resource
    context: Context
    refusal: S3Error  # what a caller without it gets


class Exchange(ABC, Generic[Answer]):
    """One request, as its API reads and answers it. The steps raise S3Error, Rejected, Unavailable, OutcomeUnknown."""

    event: Event
    services: Services | None  # None: the caller has the cluster key, which no policy restricts
    declaration: Declaration  # set by `authenticate`
    # The operation decides on its permission itself, on the very rows that it uses, and is never run twice.
    decides_on_rows: bool = False
    is_costly_to_read: bool = False  # so the permission is checked before `read` as well

    @abstractmethod
    async def authenticate(self) -> None:
        """Find the call, and verify who sent it: set `declaration` and `event.caller`."""

    @abstractmethod
    async def read(self) -> Mapping[str, object] | None:
        """Read and validate the fields. Returns them for the audit log, secrets included; None: it logs none."""

    def demand(self) -> Demand | None:
        """None: the call decides by itself, because whose permission counts depends on what it looks up."""
        return None

    async def granted(self) -> Granted:
        """What this request of a granting call would grant. Asked for restricted callers only."""
        return Unspecified()

    @abstractmethod
    def run(self) -> Awaitable[Answer]:
        """Run the call. After RIGHTS_CHANGED it is run again."""

    @abstractmethod
    def refuse(self, error: Exception) -> Answer:
        """Note an error in `event`, and return the answer for it, or raise it for a caller in this process."""

    @abstractmethod
    def finish(self, answer: Answer | None) -> None:
        """Complete the answer, free what is held, and pass `event` to the audit log. None: there is no answer."""


async def serve(exchange: Exchange[Answer]) -> Answer:
    """Answer one request. Raises only cancellation, and what `refuse` raises."""
    event, answer = exchange.event, None
    outer = CAUSE.set(event)  # a page of the console makes several requests in one task
    outer_secret = UNCONFIRMED.set(None)
    try:
        await exchange.authenticate()
        declared = exchange.declaration
        event.is_read = declared.impact is _READ
        if exchange.is_costly_to_read:
            await _authorise(exchange)
        fields = await exchange.read()
        if fields is not None:
            event.fields = {name: _cut(value) for name, value in without_secrets(declared.secrets, fields).items()}
        is_direct = exchange.decides_on_rows and declared.impact is not _GRANT
        try:
            result = await (exchange.run() if is_direct else _run_authorised(exchange))
        except (S3Error, Rejected):
            await _confirm_secret(exchange)
            raise
        await _confirm_secret(exchange)
        answer = result
    except Exception as error:  # noqa: BLE001 (one of the four places: a request never takes the node down)
        answer = exchange.refuse(error)
    except BaseException:  # the client left, or the node stops
        event.message = str(Message("s3.cancelled"))
        raise
    finally:
        UNCONFIRMED.reset(outer_secret)
        CAUSE.reset(outer)
        exchange.finish(answer)
    return answer


async def _confirm_secret(exchange: Exchange[Answer]) -> None:
    """Confirm the secret of a write that left this to its commit, and then proposed nothing. Raises Unavailable."""
    secret = UNCONFIRMED.get()
    if secret is None or secret.was_proposed:
        return
    assert exchange.services is not None
    assert secret.verify_again is not None
    await exchange.services.ports.registry.barrier()
    secret.verify_again()


async def _run_authorised(exchange: Exchange[Answer]) -> Answer:
    """Decide and run; both again if someone else changed the same user, group or key at that moment."""
    for _ in range(0 if exchange.decides_on_rows else limits.rights_attempts_max - 1):
        try:
            return await _attempt(exchange)
        except Rejected as error:
            if error.reason is not Reason.RIGHTS_CHANGED:
                raise
    return await _attempt(exchange)


async def _attempt(exchange: Exchange[Answer]) -> Answer:
    await _authorise(exchange)
    services, event = exchange.services, exchange.event
    if services is not None and exchange.declaration.impact is _GRANT:
        restrictions = await restrictions_of(services.ports.registry.view(), event.caller, event.budget)
        if restrictions is not None:
            restrictions.check(await exchange.granted())
    return await exchange.run()


async def _authorise(exchange: Exchange[Answer]) -> None:
    """Raise S3Error unless the credential is valid and has the permission, by everything acknowledged so far."""
    services, event, declared = exchange.services, exchange.event, exchange.declaration
    if services is None:
        return
    ports = services.ports
    try:
        await ports.registry.barrier()
    except Unavailable:
        if declared.needs_majority:
            raise
    if not is_valid(ports.registry.view(), services.vault, event.caller, ports.clock.now()):
        if event.caller.via is None:
            raise S3Error("InvalidAccessKeyId", AWSAccessKeyId=event.caller.access_key)
        raise S3Error("ExpiredToken", Message("s3.session-ended"))
    check_credential(ports.registry.view(), event.caller)
    demand = exchange.demand()
    if demand is not None:
        verdict = await decide_now(
            ports, event.caller, declared.permission, demand.resource, demand.context, event.budget
        )
        if not verdict.is_allowed:
            event.refusal = verdict
            raise demand.refusal


def _cut(value: object) -> object:
    """A field as the audit log has it: not as long as a caller likes."""
    if isinstance(value, list | tuple):
        return [_cut(each) for each in value[: limits.audit_statements_max]]
    return value[: limits.audit_text_chars_max] if isinstance(value, str) else value
