"""Groups: `mc admin group`.        Floor: minio. Called by: front."""

from typing import Annotated, Literal

from msgspec import Meta

from mys3d.admin import calls
from mys3d.admin.access import rights
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.account import enable, find, groups_of, is_enabled, names_of, rights_of
from mys3d.minio.calls import Body, Desk, Fields, Nothing, call
from mys3d.model.access import Rights, is_scoped
from mys3d.model.declarations import Impact
from mys3d.registry import queries
from mys3d.registry.rights import of_group

_Name = Annotated[str, Meta(min_length=1)]


class ChangeMembers(Fields, frozen=True):
    group: _Name
    members: tuple[str, ...] = ()
    group_status: str = ""  # clients always send one; it changes nothing
    is_remove: bool = False


class OfGroup(Fields, frozen=True):
    group: _Name


class SetStatus(Fields, frozen=True):
    group: _Name
    status: Literal["enabled", "disabled"]


def group_of(desk: Desk, name: str) -> Rights:
    """Raises S3Error XMinioAdminNoSuchGroup."""
    found = _look_up(desk, name)
    if found is None:
        raise S3Error(errors.NO_SUCH_GROUP, f"There is no group {name}.")
    return found


def _look_up(desk: Desk, name: str) -> Rights | None:
    """A group whose name is written exactly like this, as with users."""
    found = queries.rights(desk.ports.registry.view(), of_group(name))
    return None if found is None or found.name != name or is_scoped(name) else found


@call("PUT", "update-group-members", ChangeMembers, "admin:AddUserToGroup", Impact.GRANT, body=Body.JSON)
async def update_group_members(desk: Desk, request: ChangeMembers) -> None:
    """Add members, and the group if it is new; or remove members, and without any the group."""
    users = [find(desk, name) for name in request.members]
    if request.is_remove:
        name = group_of(desk, request.group).name
        if not users:
            await rights.delete_group(desk.ports, calls.DeleteGroup(name))
    elif _look_up(desk, request.group) is None:
        name = (await rights.create_group(desk.ports, calls.CreateGroup(request.group))).name
    else:
        name = group_of(desk, request.group).name
    for user in users:
        is_member = name in rights_of(desk.ports.registry.view(), user.id).groups
        if is_member == request.is_remove:
            leave, join = ((name,), ()) if request.is_remove else ((), (name,))
            await rights.change_rights(desk.ports, calls.ChangeRights(user.id, leave=leave, join=join))


@call("GET", "group", OfGroup, "admin:GetGroup", Impact.READ)
async def group_info(desk: Desk, request: OfGroup) -> object:
    found, view = group_of(desk, request.group), desk.ports.registry.view()
    members = [rights.name_of(view, user) for user in queries.members_of(view, found.name)]
    status = "enabled" if is_enabled(found) else "disabled"
    return {"name": found.name, "status": status, "members": members, "policy": ",".join(names_of(found))}


@call("GET", "groups", Nothing, "admin:ListGroups", Impact.READ)
async def list_groups(desk: Desk, _: Nothing) -> object:
    return list(await desk.ports.registry.scan(groups_of))


@call("PUT", "set-group-status", SetStatus, "admin:EnableGroup", Impact.GRANT)
async def set_group_status(desk: Desk, request: SetStatus) -> None:
    await enable(desk.ports, group=group_of(desk, request.group).name, is_wanted=request.status == "enabled")
