"""Groups of an account, and who is in them.        Floor: iam. Called by: front."""

from msgspec import UNSET, UnsetType

from mys3d import limits
from mys3d.api.restrictions import Granted
from mys3d.errors import S3Error
from mys3d.iam.account import Entity, Kind, arn, everyone, find, look_up, of_person
from mys3d.iam.actions import IAM, action
from mys3d.iam.entities import (
    Name,
    OfEntity,
    Paged,
    PagedOfEntity,
    Path,
    change,
    check_new_place,
    for_each,
    gained_by,
    page,
    place_of,
)
from mys3d.iam.users import shown_user
from mys3d.iam.wire import Parameters
from mys3d.model.access import scoped
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.registry import queries
from mys3d.registry.commands import RenameGroup, SetRights
from mys3d.registry.rights import changed, of_group
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates
from mys3d.s3.xml import Tree


class CreateGroup(Parameters, frozen=True):
    group_name: Name
    path: Path = "/"


class ListGroups(Paged, frozen=True):
    path_prefix: str = "/"


def _new(call: Call, request: CreateGroup) -> str:
    return place_of(call, Kind.GROUP, request.group_name, request.path)


def _all(call: Call, request: ListGroups) -> str:
    return arn(call, f"group{request.path_prefix}")


@action(IAM, CreateGroup, Impact.CHANGE, on=_new)
async def create_group(call: Call, request: CreateGroup) -> Tree:
    name = scoped(call.caller.user, request.group_name)
    command = SetRights(of_group(name), 0, name=name, path=request.path, created_at=call.services.ports.clock.now())
    return {"Group": shown_group(call, await create(call, Kind.GROUP, request.group_name, command))}


async def create(call: Call, kind: Kind, name: str, command: SetRights) -> Entity:
    """Make a group or role. Raises S3Error: EntityAlreadyExists, LimitExceeded."""
    registry, head = call.services.ports.registry, call.caller.user
    if look_up(registry.view(), head, kind, name) is not None:
        raise S3Error("EntityAlreadyExists", f"{kind} with name {name} already exists.")
    if len(await registry.scan(lambda reader: everyone(reader, head, kind))) >= limits.policies_max:
        raise S3Error("LimitExceeded", f"Cannot exceed quota for {kind}sPerAccount: {limits.policies_max}")
    await registry.propose(command)
    return find(call, kind, name)


@action(IAM, ListGroups, Impact.READ, on=_all)
async def list_groups(call: Call, request: ListGroups) -> Tree:
    def found(reader: Reader) -> list[Entity]:
        return everyone(reader, call.caller.user, Kind.GROUP, request.path_prefix)

    groups = await call.services.ports.registry.scan(found)
    return page(request, "Groups", ((each.name, shown_group(call, each)) for each in groups))


class UpdateGroup(OfEntity, frozen=True):
    new_group_name: Name | UnsetType = UNSET
    new_path: Path | UnsetType = UNSET


_GROUPS = (Kind.GROUP,)


@for_each("Get{}", PagedOfEntity, Impact.READ, _GROUPS)
async def get_group(call: Call, who: Entity, request: PagedOfEntity) -> Tree:
    view = call.services.ports.registry.view()
    found = (queries.user(view, each) for each in queries.members_of(view, who.rights.name))
    members = [of_person(view, each) for each in found if each is not None]
    shown = page(request, "Users", ((each.name, shown_user(call, each)) for each in members))
    return {"Group": shown_group(call, who), **shown}


@for_each("Update{}", UpdateGroup, Impact.GRANT, _GROUPS)
async def update_group(call: Call, who: Entity, request: UpdateGroup) -> None:
    await check_new_place(call, who, request, request.new_path, request.new_group_name)
    if request.new_path is not UNSET and request.new_path != who.rights.path:
        await change(call, who, path=request.new_path)
    if request.new_group_name is not UNSET and request.new_group_name != who.name:
        renamed = RenameGroup(who.rights.name, scoped(call.caller.user, request.new_group_name))
        await call.services.ports.registry.propose(renamed)


@for_each("Delete{}", OfEntity, Impact.CHANGE, _GROUPS)
async def delete_group(call: Call, who: Entity, _: OfEntity) -> None:
    await delete(call, who)


async def delete(call: Call, who: Entity) -> None:
    """Delete a group or role. Raises S3Error DeleteConflict: its policies and members go first."""
    if who.rights.policies or who.rights.inline:
        raise S3Error("DeleteConflict", "Cannot delete entity, must remove its policies first.")
    await call.services.ports.registry.propose(changed(who.holder, who.rights, is_gone=True))


class Membership(OfEntity, frozen=True):
    user_name: Name


def _to_member(call: Call, _: Entity, request: Membership) -> Granted:
    """Leaving a group grants too: its policies may deny something."""
    return gained_by(find(call, Kind.USER, request.user_name))


@for_each("AddUserTo{}", Membership, Impact.GRANT, _GROUPS, grants=_to_member)
async def add_user_to_group(call: Call, who: Entity, request: Membership) -> None:
    user = find(call, Kind.USER, request.user_name)
    if who.holder not in map(of_group, user.rights.groups):
        await change(call, user, groups=(*user.rights.groups, who.rights.name))


@for_each("RemoveUserFrom{}", Membership, Impact.GRANT, _GROUPS, grants=_to_member)
async def remove_user_from_group(call: Call, who: Entity, request: Membership) -> None:
    user = find(call, Kind.USER, request.user_name)
    kept = tuple(each for each in user.rights.groups if of_group(each) != who.holder)
    if kept != user.rights.groups:
        await change(call, user, groups=kept)


@for_each("ListGroupsFor{}", PagedOfEntity, Impact.READ, (Kind.USER,))
async def list_groups_for_user(call: Call, who: Entity, request: PagedOfEntity) -> Tree:
    view, head = call.services.ports.registry.view(), call.caller.user
    found = (look_up(view, head, Kind.GROUP, each.rpartition("/")[2]) for each in who.rights.groups)
    return page(request, "Groups", ((each.name, shown_group(call, each)) for each in found if each is not None))


def shown_group(call: Call, group: Entity) -> Tree:
    return {
        "Path": group.rights.path,
        "GroupName": group.name,
        "GroupId": group.id,
        "Arn": arn(call, group.place),
        "CreateDate": dates.iso_date(group.created_at),
    }
