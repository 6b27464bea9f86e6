"""Users: the list, the page of one, and its forms.

A user that is created here may do nothing until it is given permissions. What a visitor may not see is left out, and
the page names the missing permission.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from functools import partial
from typing import Final, NamedTuple, TypeVar

from quart import Response

from mys3d import limits
from mys3d.admin.access.users import check_user
from mys3d.admin.calls import (
    ChangePassword,
    ChangeRights,
    CreateUser,
    DeleteUser,
    KeyInfo,
    ListGroups,
    ListPolicies,
    ListUsers,
    NewKey,
    PolicyInfo,
    Request,
    UserInfo,
    UserUsage,
)
from mys3d.console.access import permissions
from mys3d.console.access.permissions import NO_OWN_BUCKETS, require, some_of
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.access import DISABLED, ROOTS, is_scoped
from mys3d.policy.ready_made import DENIAL
from mys3d.registry import queries

_RESERVED: Final = frozenset(("root", "anonymous", ROOTS))
_Response = TypeVar("_Response")


class KeyCard(NamedTuple):
    """A new access key, with what a client needs to use it."""

    key: NewKey
    region: str
    programs: list[tuple[str, str]]  # the title of each client, and what to paste into it
    example: str  # the made-up bucket in these; empty: they name a real one


async def asked(visit: Visit, record: Request[_Response]) -> _Response | None:
    """The answer to a call. None: the visitor may not make it. Raises as `Visitor.ask`."""
    return None if visit.visitor.lacks(type(record)) else await visit.visitor.ask(record)


async def bucket_names(visit: Visit) -> list[str]:
    """Some buckets that the visitor sees, to choose from; others can be typed."""
    if visit.visitor.lacks("s3:ListAllMyBuckets"):
        return []
    found = (await visit.visitor.s3("GET", query={"max-buckets": str(limits.console_rows)})).tree["Buckets"] or {}
    return [each["Name"] for each in found.get("Bucket", [])]


async def user_names(visit: Visit) -> list[str]:
    """Some users, to choose from; others can be typed."""
    return sorted(each.name for each in await asked(visit, ListUsers(limit=limits.console_rows)) or [])


async def policies_by_name(visit: Visit) -> dict[str, PolicyInfo]:
    return {each.name: each for each in await asked(visit, ListPolicies()) or []}


def keys_of(users: Sequence[UserInfo]) -> list[tuple[str, KeyInfo]]:
    """The access keys of users, each after the name of its user, the newest first."""
    pairs = [(user.name, key) for user in users for key in user.keys or ()]
    return sorted(pairs, key=lambda pair: -pair[1].created_at)


@page("/access")
async def show_users(visit: Visit) -> Response:
    words = visit.given.get("find", "").strip()
    users = await asked(visit, ListUsers(find=words, limit=limits.console_users_rows + 1))
    return await visit.show_list(
        "access.html",
        is_hidden=users is None,
        users=sorted((users or [])[: limits.console_users_rows], key=lambda user: user.name.lower()),
        are_more=len(users or []) > limits.console_users_rows,
        find=words,
        buckets=await bucket_names(visit),
        describe=partial(permissions.describe, visit),
    )


@page("/create-user", "POST")
async def create_user(visit: Visit) -> Response:
    """Create a user, and optionally give it a password and one bucket."""
    wanted = user_in(visit, "name")
    steps: list[Request[object]] = [] if "may_create" in visit.given else [permissions.deny_own_buckets(wanted.name)]
    grant = None
    if "grants" in visit.given:
        buckets = permissions.bucket_names_in(visit, "buckets")
        grant = ChangeRights(wanted.name, attach=(permissions.level_in(visit, "level"),), buckets=buckets)
        steps.append(grant)
    if visit.given.get("password"):
        steps.append(_password_in(visit, wanted.name))
    require(visit, CreateUser, *map(type, steps))
    if grant is not None:
        permissions.confirm_grant(visit, grant)
    async with new_user(visit, wanted, "name"):
        for step in steps:
            await visit.visitor.ask(step)
    return visit.go("user", visit.t("The user {user} was created.", user=wanted.name), name=wanted.name)


def user_in(visit: Visit, field: str, default: str = "") -> CreateUser:
    """The new user that a form describes. Raises FieldError."""
    name, email = visit.given.get(field, "").strip() or default, visit.given.get("email", "").strip()
    if not 0 < len(name) <= limits.user_name_chars_max or not name.isprintable():
        raise FieldError(field, visit.t("Enter a name of 1 to {count} characters.", count=limits.user_name_chars_max))
    if name in _RESERVED or is_scoped(name):
        raise FieldError(field, visit.t("This name is reserved. Choose another name."))
    try:
        check_user(CreateUser(name, email))
    except Rejected as error:
        raise FieldError("email", visit.t("Enter an e-mail address such as ann@example.org.")) from error
    return CreateUser(name, email)


@asynccontextmanager
async def new_user(visit: Visit, wanted: CreateUser, field: str) -> AsyncIterator[None]:
    """Create a user, and delete it again if the steps that set it up are refused. Raises FieldError."""
    try:
        await visit.visitor.ask(wanted)
    except Rejected as error:
        if wanted.email != wanted.name and message_of(error) == Message("reason.user-exists", name=wanted.email):
            raise FieldError("email", visit.t("Another user has this e-mail address."), status=409) from error
        with visit.field(field):
            raise
    try:
        yield
    except (S3Error, Rejected, Unavailable):
        await asked(visit, DeleteUser(wanted.name))
        raise


@page("/delete-user", "POST")
async def delete_user(visit: Visit) -> Response:
    name = visit.given["user"]
    require(visit, DeleteUser)
    if not visit.is_confirmed():
        title = visit.t("Delete the user {user}?", user=name)
        visit.confirm(title, *await _effects_of_deleting(visit, name), button=visit.t("Delete user"))
    gone = await visit.visitor.ask(DeleteUser(name))
    return visit.go("access", visit.t("The user {user} was deleted.", user=gone.name))


async def _effects_of_deleting(visit: Visit, name: str) -> list[str]:
    """Raises FieldError if the user cannot be deleted."""
    effects = [visit.t("{user} loses all access at once. This cannot be undone.", user=name)]
    for user in await asked(visit, ListUsers(name)) or []:
        view = visit.visitor.ports.registry.view()
        if owned := [each.name for each in queries.buckets_of(view, user.id, "", limits.console_rows)]:
            text = "{user} cannot be deleted while it owns buckets. Delete these first: {buckets}."
            raise FieldError("", visit.t(text, user=name, buckets=some_of(visit, owned)), status=409)
        if keys := user.access_keys:
            effects.append(
                visit.tn(
                    len(keys),
                    "{count} access key is deleted, and applications that use it stop working: {keys}.",
                    "{count} access keys are deleted, and applications that use them stop working: {keys}.",
                    keys=some_of(visit, keys),
                )
            )
        if user.has_password:
            effects.append(visit.t("The console password is deleted, and its sessions end."))
    effects.append(visit.t("Replication, events and inventories that this user set up stop. Uploaded objects stay."))
    return effects


@page("/user")
async def show_user(visit: Visit) -> Response:
    return await drawn_user(visit, visit.given["name"])


async def drawn_user(visit: Visit, name: str, made: KeyCard | None = None) -> Response:
    """The page of a user. `made`: a new access key with its secret, which no other answer has."""
    if not name:
        return visit.go("access")
    (user,) = await visit.visitor.ask(ListUsers(name))
    rights = await asked(visit, ChangeRights(name))
    groups = await asked(visit, ListGroups()) or []
    return await visit.show_list(
        "access_user.html",
        user=user,
        made=made,
        keys=keys_of([user]),
        now=visit.visitor.ports.clock.now(),
        boundary="" if rights is None else rights.boundary,
        usage=[] if user.account else await asked(visit, UserUsage(name)) or [],
        buckets=await bucket_names(visit),
        policies=await policies_by_name(visit),
        joinable=[(each.name, each.name) for each in groups if user.name not in each.members],
        groups={each.name: each.policies for each in groups},
        describe=partial(permissions.describe, visit),
    )


@page("/change-own-buckets", "POST")
async def change_own_buckets(visit: Visit) -> Response:
    """Save the checkbox "May create buckets"."""
    user, may_create = visit.given["user"], "may_create" in visit.given
    if may_create == (NO_OWN_BUCKETS in (await visit.visitor.ask(ChangeRights(user))).policies):
        allow = ChangeRights(user, detach=(NO_OWN_BUCKETS,))
        await visit.visitor.ask(allow if may_create else permissions.deny_own_buckets(user))
    return visit.go("user", visit.t("The permissions of {name} were changed.", name=user), name=user)


@page("/change-user-state", "POST")
async def change_user_state(visit: Visit) -> Response:
    """Disable or enable a user, as `mc admin user disable` does."""
    user = visit.given["user"]
    if visit.given["state"] == "enabled":
        await visit.visitor.ask(ChangeRights(user, detach=(DISABLED,)))
        return visit.go("user", visit.t("The user {user} is enabled.", user=user), name=user)
    require(visit, ChangeRights)
    effect = visit.t(
        "Every request of {user} is denied until you enable the user again. Nothing is deleted.", user=user
    )
    visit.confirm(visit.t("Disable the user {user}?", user=user), effect, button=visit.t("Disable user"))
    await visit.visitor.ask(ChangeRights(user, attach=(DISABLED,), text=DENIAL))
    return visit.go("user", visit.t("The user {user} is disabled.", user=user), name=user)


@page("/change-password", "POST")
async def change_password(visit: Visit) -> Response:
    user = visit.given["user"]
    require(visit, ChangePassword)
    if "remove" not in visit.given:
        with visit.field("password"):
            await visit.visitor.ask(_password_in(visit, user))
        return visit.go("user", visit.t("The password of {user} was set.", user=user), name=user)
    effect = visit.t("{user} is signed out, and can no longer sign in with a password. Access keys stay.", user=user)
    visit.confirm(visit.t("Remove the password of {user}?", user=user), effect, button=visit.t("Remove password"))
    await visit.visitor.ask(ChangePassword(user, remove=True))
    return visit.go("user", visit.t("The password of {user} was removed.", user=user), name=user)


def _password_in(visit: Visit, user: str) -> ChangePassword:
    """Raises FieldError."""
    password, least, most = visit.given["password"], limits.password_chars_min, limits.password_chars_max
    if not least <= len(password) <= most or not password.isprintable():
        raise FieldError(
            "password", visit.t("Enter a password of {least} to {most} characters.", least=least, most=most)
        )
    return ChangePassword(user, password, must_change="must_change" in visit.given)
