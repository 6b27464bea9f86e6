"""What a call is, and the fields that many calls have."""

import enum
from collections.abc import Callable, Mapping
from typing import Annotated, Any, Final, Generic, TypeVar, get_args

import msgspec
from msgspec import Meta

from mys3d.model.declarations import Declaration, Impact, Secrecy, check_secrets


class Right(enum.StrEnum):
    """What a caller must be allowed to do. A caller that signs with the cluster key may do everything."""

    READ = "read"
    CHANGE = "change"
    ACCESS = "access"  # it can give someone access
    SECRETS = "secrets"  # so can its answer, which contains a secret


Response_co = TypeVar("Response_co", covariant=True)


class Request(msgspec.Struct, Generic[Response_co], frozen=True, forbid_unknown_fields=True, omit_defaults=True):
    """The fields of a call. The type argument is its response.

    Fields with their default are not sent, so an older node answers too where it can.
    """


class Call(msgspec.Struct, frozen=True):
    """One call: `METHOD /_mys3d/api/v1/NAME`, with a JSON object of type `record` as its body."""

    name: str
    record: type[Request[object]]
    right: Right
    reads: Callable[[Any], bool] | None  # True for requests that change nothing; None: right_for is the same for all
    method: str = "POST"
    has_bytes: bool = False  # the answer is not JSON
    secrets: Mapping[str, Secrecy] = msgspec.field(default_factory=dict)  # fields that logs and terminals do not show
    needs_majority: bool = True  # as in `Declaration`
    revokes: Callable[[Any], bool] | None = None  # True for requests that only take access away
    needs_permission: bool = True  # False: any user may call it, and its handler decides by their S3 permissions
    # All or some of its requests can remove copies, or put them or the cluster key where the caller controls them.
    changes_machines: bool | Callable[[Any], bool] = False
    is_local: bool = False  # the cluster key can make it only from the node's own machine

    def changes(self, request: Request[object]) -> bool:
        return self.right is not Right.READ and not (self.reads is not None and self.reads(request))

    def endangers_locks(self, request: Request[object]) -> bool:
        test = self.changes_machines
        return self.changes(request) and (test(request) if callable(test) else test)

    def right_for(self, request: Request[object]) -> Right:
        if self.revokes is not None and self.revokes(request):
            return Right.CHANGE
        return self.right if self.changes(request) or self.right is Right.SECRETS else Right.READ

    def declaration(self, request: Request[object] | None = None) -> Declaration:
        """For the pipeline. `request`: None: the most that any request of this call can do."""
        right = self.right if request is None else self.right_for(request)
        return Declaration(right_to(self.record), _IMPACTS[right], self.secrets, self.needs_majority)

    def is_secret(self, name: str) -> bool:
        """True for a field that command lines and forms must not show."""
        return self.secrets.get(name) is Secrecy.WHOLE


_IMPACTS: Final = {
    Right.READ: Impact.READ,
    Right.CHANGE: Impact.CHANGE,
    Right.ACCESS: Impact.GRANT,
    Right.SECRETS: Impact.GRANT,
}
CALLS: Final[dict[str, Call]] = {}
BY_RECORD: Final[dict[type[Request[object]], Call]] = {}

Record = TypeVar("Record", bound=type[Request[object]])


def call(
    name: str,
    right: Right,
    *,
    reads: Callable[[Any], bool] | None = None,
    method: str = "POST",
    has_bytes: bool = False,
    secrets: Mapping[str, Secrecy] | None = None,
    needs_majority: bool = True,
    revokes: Callable[[Any], bool] | None = None,
    needs_permission: bool = True,
    changes_machines: bool | Callable[[Any], bool] = False,
    is_local: bool = False,
) -> Callable[[Record], Record]:
    """Put the decorated record into the table."""

    def enter(record: Record) -> Record:
        assert name not in CALLS, f"{name} is in the table twice"
        made = Call(
            name,
            record,
            right,
            reads,
            method,
            has_bytes,
            secrets or {},
            needs_majority,
            revokes,
            needs_permission,
            changes_machines,
            is_local,
        )
        check_secrets(made.secrets, record.__struct_fields__)
        CALLS[name] = BY_RECORD[record] = made
        return record

    return enter


Node = Annotated[str, Meta(description="The name or id of a node.")]
ThisNode = Annotated[str | None, Meta(description="The name or id of a node. Default: the node that is called.")]
AnyNode = Annotated[str | None, Meta(description="The name or id of a node. Default: all nodes together.")]
User = Annotated[str, Meta(description="The id, name or e-mail address of a user.")]
Bucket = Annotated[str, Meta(min_length=1, description="The name of a bucket.")]
Prefix = Annotated[str, Meta(description="Only keys with this prefix, such as photos/2026/.")]


def call_of(request: Request[object]) -> Call:
    return BY_RECORD[type(request)]


def response_type(request: Request[Response_co]) -> type[Response_co]:
    """The type argument with which the class of this request was declared."""
    kind: type[Response_co] = get_args(vars(type(request))["__orig_bases__"][0])[0]
    return kind


def right_to(record: type[Request[object]]) -> str:
    """What policies call the right to a call."""
    return f"mys3d:{record.__name__}"
