"""The table of MinIO's calls: one row is method and name, record, function and right.        Floor: minio.

Called by: front, files of calls.

    class AddUser(Fields, frozen=True):
        access_key: str
        secret_key: str = ""

    @call("PUT", "add-user", AddUser, "admin:CreateUser", Impact.GRANT, body=Body.SEALED)
    async def add_user(desk: Desk, request: AddUser) -> None: ...

Law: a call runs only after its caller was allowed its right, and sees everything that was acknowledged before. A call
that everyone may make about itself (`allows_own`) decides on its right once it knows whom it is about. So
does a call about one encryption key.
"""

import enum
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final, TypeVar

import msgspec

from mys3d.admin.services import Services as Parts
from mys3d.api.restrictions import Granted
from mys3d.errors import S3Error
from mys3d.model.declarations import Declaration, Impact, check_secrets, hidden
from mys3d.operations.call import Call
from mys3d.policy.decide import Resource
from mys3d.ports import Ports

PLACE: Final = Resource(arn="arn:minio:admin:::cluster")  # what every right of MinIO's administration is about


class Fields(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True, kw_only=True):
    """What one call takes, in its query and in its body: `access_key` is accessKey there."""


class Nothing(Fields, frozen=True):
    """Of a call that takes no fields."""


class Body(enum.Enum):
    """What is in the body of a request."""

    NONE = enum.auto()
    JSON = enum.auto()
    SEALED = enum.auto()  # JSON, encrypted as in frames.py
    TEXT = enum.auto()  # the field `text`
    ARCHIVE = enum.auto()  # the field `archive`: a ZIP file
    SEALED_TEXT = enum.auto()  # the same, encrypted


@dataclass(frozen=True, slots=True)
class Desk:
    """What a call may use: the request with its caller, and the parts of this node."""

    call: Call
    parts: Parts

    @property
    def ports(self) -> Ports:
        return self.parts.ports

    async def check(self, right: str, resource: Resource = PLACE) -> None:
        """Raise S3Error AccessDenied unless some policy allows the caller this."""
        await self._check(right, resource, needs_grant=True)

    async def check_own(self, right: str) -> None:
        """The same for what everyone may do with what is its own: it is enough that nothing denies it."""
        await self._check(right, PLACE, needs_grant=False)

    async def _check(self, right: str, resource: Resource, *, needs_grant: bool) -> None:
        verdict = await self.call.acting(right).decide(resource)
        if verdict.is_denied or (needs_grant and not verdict.is_allowed):
            self.call.event.refusal = verdict
            raise S3Error("AccessDenied", "Access Denied.")  # for these words `mc` lists only what is the caller's


Grants = Callable[[Desk, Any], Granted]


class Row(msgspec.Struct, frozen=True):
    """One call: `METHOD /minio/admin/v3/NAME`, or `v4`; `kms/NAME` is `/minio/kms/v1/NAME`."""

    method: str
    name: str
    record: type[Fields]
    run: Callable[[Desk, Any], Awaitable[object]]
    declaration: Declaration
    allows_own: bool
    grants: Grants | None  # of a granting call: to whom. None: anything to anyone
    body: Body
    is_sealed: bool  # the answer is encrypted
    status: int


TABLE: Final[dict[tuple[str, str], Row]] = {}

Handler = TypeVar("Handler", bound=Callable[..., Awaitable[object]])


def call(
    method: str,
    name: str,
    record: type[Fields],
    right: str,
    impact: Impact,
    *,
    allows_own: bool = False,
    grants: Grants | None = None,
    secrets: tuple[str, ...] = (),
    body: Body = Body.NONE,
    is_sealed: bool = False,
    status: int = 200,
) -> Callable[[Handler], Handler]:
    """Put the decorated function into the table. What it returns is the answer, as JSON unless it is
    bytes or a `Response`; None: an empty one."""

    def enter(run: Handler) -> Handler:
        assert (method, name) not in TABLE, f"{method} {name} is in the table twice"
        check_secrets(hidden(*secrets), record.__struct_encode_fields__)
        declaration = Declaration(right, impact, hidden(*secrets))
        TABLE[method, name] = Row(method, name, record, run, declaration, allows_own, grants, body, is_sealed, status)
        return run

    return enter
