"""Who is signed in to the console, and what they do through it.

Invariant: whatever a page does, it does as its visitor: S3 requests are signed with the visitor's credentials and take
the way of all others, and a call of the admin API needs the right `mys3d:` and the name of its record.
"""

import os
import re
from collections.abc import Awaitable, Iterable, Mapping
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final, TypeVar

from msgspec import ValidationError, convert, to_builtins

from mys3d import limits
from mys3d.admin.buckets.exposure import Exposure, exposure_of
from mys3d.admin.buckets.usage import used_by
from mys3d.admin.calls import BY_RECORD, Used, call_of, right_to
from mys3d.admin.calls import Request as Record
from mys3d.admin.exchange import AdminExchange, demand_of
from mys3d.admin.fields import refusal
from mys3d.api.pipeline import serve
from mys3d.auth.authors import author_of
from mys3d.auth.decisions import decide_at_once, decide_now
from mys3d.console.frame.commands import command_for
from mys3d.console.frame.parts import Parts
from mys3d.console.frame.replies import Given, Refusal, Reply, reply_of
from mys3d.duties.duty import own_name
from mys3d.errors import Reason, Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.model.access import bare
from mys3d.model.buckets import Bucket
from mys3d.model.names import AccessKey, BucketName, LogIndex, UserId
from mys3d.model.sessions import Session
from mys3d.model.snapshots import Snapshot, address_of
from mys3d.policy.decide import READ_SNAPSHOT, Resource, admin_resource
from mys3d.policy.facts import Context, Principal
from mys3d.policy.work import Budget, Exhausted
from mys3d.ports import ADMIN, Event, Ports
from mys3d.registry import queries, snapshot_locks
from mys3d.registry.snapshot_buckets import real_bucket, snapshot_at
from mys3d.s3.message import Request, Response
from mys3d.s3.signer import Signer, path_of, query_of
from mys3d.web.relay import HOST

_AGENT: Final = "mys3d console"
_NOTHING: Final[Mapping[str, str]] = {}
_TEXT: Final = re.compile(r"[\t\x20-\x7e\x80-\xff]*")  # what a client can send in a header: RFC 9110, 5.5
Answer = TypeVar("Answer")


@dataclass(frozen=True, slots=True)
class Visitor:
    """Someone with temporary credentials."""

    parts: Parts
    access_key: AccessKey
    session: Session
    token: str
    principal: Principal
    remote: str = ""  # the address that the visitor comes from
    scheme: str = "http"
    _lacking: dict[tuple[str, str], str] = field(default_factory=dict)
    _budget: Budget = field(default_factory=Budget)  # of one page: a visitor is made for each request

    @property
    def ports(self) -> Ports:
        return self.parts.calls.ports

    @property
    def name(self) -> str:
        """What the visitor is called."""
        if self.session.is_root and not self.session.member:
            return "root"
        if self.session.name:
            return f"{bare(self.session.role)}/{self.session.name}"
        user = queries.user(self.ports.registry.view(), UserId(self.principal.actor))
        return "" if user is None else bare(user.name)

    @property
    def signer(self) -> Signer:
        return Signer(self.access_key, self.session.secret, self.token, self.parts.services.region)

    async def s3(
        self,
        method: str,
        bucket: str = "",
        key: str = "",
        query: Mapping[str, str] = _NOTHING,
        headers: Mapping[str, str] = _NOTHING,
        body: bytes = b"",
        made_until: LogIndex | None = None,
    ) -> Reply:
        """Send one request to S3 as the visitor. `headers`: names in lower case, UTF-8 read as Latin-1.

        Raises Refusal; S3Error InvalidArgument for a header that no client could send.
        """
        return await reply_of(await self._send(method, bucket, key, query, headers, body, made_until))

    async def open(self, method: str, bucket: str, key: str, headers: Mapping[str, str] = _NOTHING) -> Response:
        """The same for a body of any length: read it by `pieces_of`. Raises Refusal."""
        response = await self._send(method, bucket, key, _NOTHING, headers, b"")
        if response.status >= 400:
            await reply_of(response)
        return response

    async def _send(
        self,
        method: str,
        bucket: str,
        key: str,
        query: Mapping[str, str],
        headers: Mapping[str, str],
        body: bytes,
        made_until: LogIndex | None = None,
    ) -> Response:
        for name, text in headers.items():
            if _TEXT.fullmatch(text) is None:
                raise S3Error("InvalidArgument", Message("pages.one-line", name=name))
        path, written = path_of(bucket, key), query_of(query)
        given = {"host": HOST, "user-agent": _AGENT, "content-length": str(len(body)), **headers}
        signed = self.signer.headers(method, path, written, given, body, self.ports.clock.now())
        request = Request(
            method=method,
            raw_path=path.encode(),
            raw_query=written.encode(),
            headers=tuple((name.encode(), value.encode("latin-1")) for name, value in signed.items()),
            scheme=self.scheme,
            remote=self.remote,
            id=os.urandom(8).hex().upper(),
            made_until=made_until,
        )
        return await self.parts.serve(request, Given(body))

    async def ask(self, record: Record[Answer], exchange: type[AdminExchange[Answer]] = AdminExchange) -> Answer:
        """Make a call of the admin API as the visitor. Raises S3Error (AccessDenied, ExpiredToken), Rejected,
        Unavailable, OutcomeUnknown. `exchange`: decides who may make the call."""
        call, context = call_of(record), self._context()
        event = Event(os.urandom(8).hex().upper(), ADMIN, self.remote, call.name, self.principal, agent=_AGENT)
        missing = Message("pages.permission-needed", name=right_to(call.record))
        demand = demand_of(record, context, Refusal(HTTPStatus.FORBIDDEN, "AccessDenied", missing, event.request))

        def answer(request: Record[Answer]) -> Awaitable[Answer]:
            caller = author_of(self.ports.registry.view(), self.principal, context)
            return self.parts.calls.answer(_checked(type(request), to_builtins(request)), caller)

        try:
            return await serve(
                exchange(call, record, event, answer, self.ports.audit.note, (self.parts.services, demand))
            )
        except Rejected as error:
            if not message_of(error).is_a("snapshots.needs-machine"):
                raise
            told = Message("snapshots.needs-command", node=self.node_name, command=self.command_for(record))
            raise Rejected(error.reason, told) from error

    async def is_locked_out(self, record: type[Record[object]]) -> bool:
        """True if only locked snapshots keep the visitor from this call, so that its page shows a command instead."""
        return not self.lacks(record) and await self.ports.registry.scan(snapshot_locks.has_protected)

    def command_for(self, record: Record[object]) -> str:
        return command_for(self.ports, record)

    @property
    def node_name(self) -> str:
        return own_name(self.ports)

    def lacks(self, action: str | type[Record[object]], bucket: str = "", key: str = "") -> str:
        """The permission that the visitor would need for an action. Empty: nothing is missing.

        `action`: as policies name it, such as s3:PutObject, or the record of a call of the admin API.
        A permission counts as missing when the budget of the page does not suffice to decide on it.
        """
        if not isinstance(action, str) and not BY_RECORD[action].needs_permission:
            return ""
        name = action if isinstance(action, str) else right_to(action)
        place = f"{bucket}/{key}"
        if (name, place) not in self._lacking:
            self._lacking[name, place] = "" if self._is_proven(name, self._resource(name, bucket, key)) else name
        return self._lacking[name, place]

    def page_budget(self, bucket: Bucket | None) -> Budget:
        """The budget of all decisions of this page that cannot pause, for one about `bucket` or about none.

        Those about buckets leave a part of it, so that the policy of a bucket cannot grey out the menu.
        """
        reserved = 0 if bucket is None else limits.decisions_at_once_work_reserved
        self._budget.work_max = limits.decisions_at_once_work_max - reserved
        return self._budget

    def _is_proven(self, action: str, resource: Resource) -> bool:
        budget = self.page_budget(resource.bucket)
        if budget.is_exhausted and not self.principal.is_root:  # looking up its policies would be work too
            return False
        try:
            return decide_at_once(self.ports, self.principal, action, resource, self._context(), budget).is_allowed
        except Exhausted:
            return False

    async def listable(self, buckets: Iterable[Bucket], count_max: int) -> list[Bucket]:
        """The first buckets that the visitor may list. Raises S3Error AccessDenied: the decisions cost too much."""
        allowed: list[Bucket] = []
        budget, context = Budget(), self._context()
        for bucket in buckets:
            verdict = await decide_now(self.ports, self.principal, "s3:ListBucket", Resource(bucket), context, budget)
            allowed += [bucket] if verdict.is_allowed else []
            if len(allowed) == count_max:
                break
        return allowed

    def bucket(self, name: str) -> Bucket | None:
        """The row of a bucket. A page shows a setting of it only if the visitor does not lack its permission."""
        return queries.bucket(self.ports.registry.view(), BucketName(name))

    def exposure(self, bucket: Bucket) -> Exposure | None:
        """What is public in a bucket. None: the visitor may not know, or the budget of the page does not suffice."""
        if self.lacks("s3:GetBucketPolicyStatus", bucket.name):
            return None
        return exposure_of(self.ports, bucket, self.page_budget(bucket))

    def usage(self, bucket: Bucket) -> Used | None:
        """What a bucket holds, and its quota. None: the visitor may not know, or it is still being counted."""
        if self.lacks("s3:ListBucket", bucket.name):
            return None
        used = used_by(self.ports.registry.view(), bucket)
        return used if used.is_counted else None

    def has_trash(self, bucket: str) -> bool:
        """For the question before a delete."""
        found = self.bucket(bucket)
        return found is not None and found.trash_days > 0

    def snapshot(self, name: str) -> tuple[Bucket, Snapshot] | None:
        """The snapshot with this bucket name, and its real bucket. None: the visitor may not read one of this name."""
        address, view = address_of(name), self.ports.registry.view()
        bucket = None if address is None else real_bucket(view, name)
        if address is None or bucket is None or self.lacks(READ_SNAPSHOT, bucket.name):
            return None
        snapshot = snapshot_at(view, bucket.id, address)
        return None if snapshot is None else (bucket, snapshot)

    def _resource(self, action: str, name: str, key: str) -> Resource:
        if not action.startswith("s3:"):
            return admin_resource(action, name)
        bucket = real_bucket(self.ports.registry.view(), name) if name else None
        return Resource(bucket, key, name=name)

    def _context(self) -> Context:
        return Context(self.remote, self.scheme == "https", {"user-agent": _AGENT}, now=self.ports.clock.now)


def _checked(kind: type[Record[Answer]], said: object) -> Record[Answer]:
    """A page makes records of what a form says, and only reading them compares fields with their bounds.

    Raises Rejected INVALID_COMMAND.
    """
    try:
        return convert(said, kind)
    except ValidationError as error:
        raise Rejected(Reason.INVALID_COMMAND, refusal(kind, error)) from error
