"""The table of actions: one row is parameters, function and permission.        Floor: iam. Called by: front, actions.

    class CreateUser(Parameters, frozen=True):
        user_name: UserName

    @action(IAM, CreateUser, Impact.GRANT, on=new_user)
    async def create_user(call: Call, request: CreateUser) -> Tree: ...

Law: an action runs only after `decide` has allowed it on the resource that `on` names, and sees everything that was
acknowledged before. Without `on` the function decides by itself who may do it.
"""

from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Final, TypeVar

import msgspec

from mys3d.api.restrictions import Granted
from mys3d.iam.wire import Parameters
from mys3d.model.declarations import Declaration, Impact, check_secrets, hidden
from mys3d.operations.call import Call
from mys3d.s3.xml import Tree


class Service(msgspec.Struct, frozen=True):
    """One of the services of Amazon that share the protocol."""

    name: str  # in the scope of signatures, and before its actions in policies
    version: str
    namespace: str


IAM: Final = Service("iam", "2010-05-08", "https://iam.amazonaws.com/doc/2010-05-08/")
STS: Final = Service("sts", "2011-06-15", "https://sts.amazonaws.com/doc/2011-06-15/")


Grants = Callable[[Call, Any], Awaitable[Granted]]


class Row(msgspec.Struct, frozen=True):
    """One action."""

    name: str
    service: Service
    record: type[Parameters]
    run: Callable[[Call, Any], Awaitable[Tree | None]]
    on: Callable[[Call, Any], str] | None  # the ARN of what it is about
    is_signed: bool  # False: it is for people who have no key yet
    declaration: Declaration
    said: Callable[[Call, Any], Mapping[str, str]] | None  # what conditions may ask about it, as `Context.said`
    grants: Grants | None  # of a granting action: to whom. None: to anyone in the account


TABLE: Final[dict[str, Row]] = {}

Handler = TypeVar("Handler", bound=Callable[..., Awaitable[Tree | None]])


def action(
    service: Service,
    record: type[Parameters],
    impact: Impact,
    *,
    on: Callable[[Call, Any], str] | None = None,
    is_signed: bool = True,
    grants: Grants | None = None,
    secrets: tuple[str, ...] = (),
    said: Callable[[Call, Any], Mapping[str, str]] | None = None,
) -> Callable[[Handler], Handler]:
    """Put the decorated function into the table, under the name of `record`. `secrets`: no log holds these."""

    def enter(run: Handler) -> Handler:
        name = record.__name__
        assert name not in TABLE, f"{name} is in the table twice"
        check_secrets(hidden(*secrets), record.__struct_encode_fields__)
        declaration = Declaration(f"{service.name}:{name}", impact, hidden(*secrets))
        TABLE[name] = Row(name, service, record, run, on, is_signed, declaration, said, grants)
        return run

    return enter
