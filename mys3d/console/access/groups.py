"""Groups: users that share policies."""

from functools import partial
from http import HTTPStatus

from quart import Response

from mys3d import limits
from mys3d.admin.access.rights import not_found
from mys3d.admin.calls import ChangeRights, CreateGroup, DeleteGroup, ListGroups, RightsInfo
from mys3d.console.access.permissions import confirm_grant, describe, require, some_of
from mys3d.console.access.policies import name_in
from mys3d.console.access.users import asked, bucket_names, policies_by_name, user_names
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Reason


@page("/groups")
async def show_groups(visit: Visit) -> Response:
    found = await asked(visit, ListGroups())
    words = visit.given.get("find", "").strip()
    groups = [each for each in found or [] if words.lower() in each.name.lower()]
    return await visit.show_list(
        "access_groups.html",
        is_hidden=found is None,
        groups=groups[: limits.console_rows],
        are_more=len(groups) > limits.console_rows,
        find=words,
        describe=partial(describe, visit),
        some_of=partial(some_of, visit),
    )


@page("/create-group", "POST")
async def create_group(visit: Visit) -> Response:
    with visit.field("group"):
        made = await visit.visitor.ask(CreateGroup(name_in(visit, "group")))
    return visit.go("group", visit.t("The group {name} was created.", name=made.name), name=made.name)


@page("/delete-group", "POST")
async def delete_group(visit: Visit) -> Response:
    """Remove the members of a group, and then the group."""
    require(visit, DeleteGroup)
    group = await _group(visit, visit.given["group"])
    name, members = group.name, group.members
    if len(members) > limits.console_detached_max:
        text = visit.t(
            "This group has more than {count} members. Remove some first.", count=limits.console_detached_max
        )
        raise FieldError("", text, status=HTTPStatus.CONFLICT)
    effects = [visit.t("The group has no members, so nobody loses access.")]
    if members:
        require(visit, ChangeRights)
        effects = [
            visit.tn(
                len(members),
                "{count} member loses what the group allows, and is no longer bound by what it denies: {names}.",
                "{count} members lose what the group allows, and are no longer bound by what it denies: {names}.",
                names=some_of(visit, members),
            )
        ]
    if group.policies:
        titles = [describe(visit, each) for each in group.policies]
        effects.append(visit.t("Permissions of the group: {names}.", names=some_of(visit, titles)))
    visit.confirm(visit.t("Delete the group {name}?", name=name), *effects, button=visit.t("Delete group"))
    for member in members:
        await visit.visitor.ask(await _leaving(visit, member, name))
    await visit.visitor.ask(DeleteGroup(name))
    return visit.go("groups", visit.t("The group {name} was deleted.", name=name))


@page("/group")
async def show_group(visit: Visit) -> Response:
    group = await _group(visit, visit.given["name"])
    return await visit.show_list(
        "access_group.html",
        group=group,
        others=sorted(set(await user_names(visit)) - set(group.members)),
        policies=await policies_by_name(visit),
        buckets=await bucket_names(visit),
        describe=partial(describe, visit),
    )


async def _group(visit: Visit, name: str) -> RightsInfo:
    """A group, by whichever call the visitor may make. Raises as `Visitor.ask`."""
    if name and not visit.visitor.lacks(ChangeRights):
        return await visit.visitor.ask(ChangeRights(group=name))
    for group in await visit.visitor.ask(ListGroups()):
        if group.name.lower() == name.lower():
            return group
    raise not_found(Reason.NO_SUCH_GROUP, name)


async def _leaving(visit: Visit, user: str, group: str) -> ChangeRights:
    """A user's row names a group as it was typed when the user joined, in any case of its letters."""
    joined = (await visit.visitor.ask(ChangeRights(user))).groups
    return ChangeRights(user, leave=tuple(each for each in joined if each.lower() == group.lower()))


@page("/change-members", "POST")
async def change_members(visit: Visit) -> Response:
    """Add a user to a group, or remove one."""
    group, user = visit.given["group"], visit.given["user"].strip()
    require(visit, ChangeRights)
    if not user:
        raise FieldError("user", visit.t("Enter the name of a user."))
    if "leave" in visit.given:
        await visit.visitor.ask(await _leaving(visit, user, group))
        return visit.go("group", visit.t("{user} was removed from {group}.", user=user, group=group), name=group)
    change = ChangeRights(user, join=(group,))
    confirm_grant(visit, change)
    with visit.field("user"):
        await visit.visitor.ask(change)
    return visit.go("group", visit.t("{user} was added to {group}.", user=user, group=group), name=group)
