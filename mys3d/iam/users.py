"""Users of an account.        Floor: iam. Called by: front.

Source: IAM API Reference, CreateUser and the actions after it.
"""

from typing import Any

from msgspec import UNSET, UnsetType

from mys3d.admin.access import users
from mys3d.api.restrictions import Granted, ToIdentity
from mys3d.errors import S3Error
from mys3d.iam.account import Entity, Kind, arn, caller_name, everyone, find, of_person
from mys3d.iam.actions import IAM, action
from mys3d.iam.attached import new_identity, shown_boundary, stored_policy
from mys3d.iam.entities import Name as UserName
from mys3d.iam.entities import (
    NewName,
    OfEntity,
    Paged,
    Path,
    Tag,
    change,
    check_new_place,
    for_each,
    page,
    place_of,
    said_by,
    shown_tags,
    tagged,
)
from mys3d.iam.wire import Parameters
from mys3d.model.access import scoped
from mys3d.model.declarations import Impact
from mys3d.model.names import UserId
from mys3d.operations.call import Call
from mys3d.registry import queries
from mys3d.registry.commands import DeleteUser as Removal
from mys3d.registry.commands import RenameUser
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates
from mys3d.s3.xml import Node, Tree


class CreateUser(Parameters, frozen=True):
    user_name: NewName
    path: Path = "/"
    permissions_boundary: str = ""
    tags: tuple[Tag, ...] = ()


class GetUser(Parameters, frozen=True):
    user_name: UserName | None = None  # None: the caller


class ListUsers(Paged, frozen=True):
    path_prefix: str = "/"


def _new(call: Call, request: CreateUser) -> str:
    return place_of(call, Kind.USER, request.user_name, request.path)


def user_or_caller(call: Call, name: str | None) -> str:
    """The ARN of a user. `name`: None: the caller's own."""
    found = name or caller_name(call)
    return arn(call, "root") if found is None else place_of(call, Kind.USER, found)


def owner_of(call: Call, name: str | None) -> tuple[UserId, str]:
    """Whose keys or password are meant: its id, and its name in answers. `name`: None: the caller's own.

    Raises S3Error NoSuchEntity.
    """
    found = name or caller_name(call)
    if found is not None:
        user = find(call, Kind.USER, found)
        return UserId(user.holder[1:]), user.name
    head = queries.user(call.services.ports.registry.view(), call.caller.user)
    return call.caller.user, "root" if head is None else head.name


async def credential_for(call: Call, request: Any) -> Granted:
    """What a new key or password grants. `request.user_name`: None: it is the caller's own."""
    name = request.user_name or caller_name(call)
    if name is None:  # the head of an account, or a role, which has neither
        return ToIdentity(("",), is_own_credential=not call.caller.member)
    user = find(call, Kind.USER, name)
    return ToIdentity((user.rights.boundary,), is_own_credential=user.holder == call.caller.member)


def _named(call: Call, request: GetUser) -> str:
    return user_or_caller(call, request.user_name)


def _all(call: Call, request: ListUsers) -> str:
    return arn(call, f"user{request.path_prefix}")


@action(IAM, CreateUser, Impact.GRANT, on=_new, said=lambda _, request: said_by(request), grants=new_identity)
async def create_user(call: Call, request: CreateUser) -> Tree:
    limit = stored_policy(call, request.permissions_boundary) if request.permissions_boundary else ""
    user = await users.add_user(
        call.services.ports,
        scoped(call.caller.user, request.user_name),
        account=call.caller.user,
        boundary=limit,
        path=request.path,
        tags=tagged((), request.tags),
    )
    return {"User": shown_user(call, of_person(call.services.ports.registry.view(), user))}


@action(IAM, GetUser, Impact.READ, on=_named)
async def get_user(call: Call, request: GetUser) -> Tree:
    name = request.user_name or caller_name(call)
    if name is not None:
        return {"User": shown_user(call, find(call, Kind.USER, name))}
    found = queries.credential(call.services.ports.registry.view(), call.caller.access_key)
    created = {} if found is None else {"CreateDate": dates.iso_date(found.created_at)}
    return {"User": {"UserId": call.caller.account, "Arn": arn(call, "root"), **created}}


@action(IAM, ListUsers, Impact.READ, on=_all)
async def list_users(call: Call, request: ListUsers) -> Tree:
    def rows(reader: Reader) -> list[tuple[str, Node]]:
        found = everyone(reader, call.caller.user, Kind.USER, request.path_prefix)
        return [(each.name, shown_user(call, each)) for each in found]

    return page(request, "Users", await call.services.ports.registry.scan(rows))


class UpdateUser(OfEntity, frozen=True):
    new_user_name: NewName | UnsetType = UNSET
    new_path: Path | UnsetType = UNSET


@for_each("Update{}", UpdateUser, Impact.GRANT, (Kind.USER,))
async def update_user(call: Call, who: Entity, request: UpdateUser) -> None:
    await check_new_place(call, who, request, request.new_path, request.new_user_name)
    if request.new_path is not UNSET and request.new_path != who.rights.path:
        await change(call, who, path=request.new_path)
    if request.new_user_name is not UNSET and request.new_user_name != who.name:
        renamed = RenameUser(UserId(who.holder[1:]), scoped(call.caller.user, request.new_user_name))
        await call.services.ports.registry.propose(renamed)


@for_each("Delete{}", OfEntity, Impact.CHANGE, (Kind.USER,))
async def delete_user(call: Call, who: Entity, _: OfEntity) -> None:
    """Source: IAM API, DeleteUser: what belongs to the user has to be deleted first. It leaves its groups
    by itself, as with Ceph."""
    user_id = UserId(who.holder[1:])
    has = {
        "access keys": queries.access_keys(call.services.ports.registry.view(), user_id),
        "policies": (*who.rights.policies, *who.rights.inline),
        "login profile": queries.password(call.services.ports.registry.view(), user_id),
    }
    for what, found in has.items():
        if found:
            raise S3Error("DeleteConflict", f"Cannot delete entity, must remove its {what} first.")
    await call.services.ports.registry.propose(Removal(user_id))


def shown_user(call: Call, user: Entity) -> Tree:
    return {
        "Path": user.rights.path,
        "UserName": user.name,
        "UserId": user.id,
        "Arn": arn(call, user.place),
        "CreateDate": dates.iso_date(user.created_at),
        **shown_boundary(call, user.rights.boundary),
        **shown_tags(user.rights.tags),
    }
