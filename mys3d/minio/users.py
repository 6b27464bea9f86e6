"""Users: `mc admin user`.

Invariant: a user of MinIO is an access key with a secret. Here it is a member of root's account that has an access key
of the same name, so `mys3d user`, `aws iam` and `mc admin` show the same user.
"""

from typing import Annotated, Final, Literal

from msgspec import Meta
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.access import minio_policies, rights, users
from mys3d.api.restrictions import Granted, Unspecified
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.minio import errors
from mys3d.minio.account import (
    ROOTS,
    add_member,
    enable,
    everyone,
    find,
    is_enabled,
    is_own,
    look_up,
    names_of,
    rights_of,
)
from mys3d.minio.calls import Body, Desk, Fields, Nothing, call
from mys3d.model.access import User
from mys3d.model.declarations import Impact
from mys3d.model.names import AccessKey
from mys3d.registry import queries
from mys3d.registry.rights import NAME_RULE, is_name
from mys3d.registry.transaction import Reader

_CREATE: Final = "admin:CreateUser"
Status = Literal["enabled", "disabled"]
_Name = Annotated[str, Meta(min_length=1)]


class AddUser(Fields, frozen=True):
    access_key: _Name
    secret_key: str = ""
    policy: str = ""  # names, with commas between them
    status: Status = "enabled"


class NewSecret(Fields, frozen=True):
    secret_key: Annotated[str, Meta(min_length=1)]
    status: str = ""  # clients always send an empty one


class OfUser(Fields, frozen=True):
    access_key: _Name


class SetStatus(Fields, frozen=True):
    access_key: _Name
    status: Status


@call("PUT", "add-user", AddUser, _CREATE, Impact.GRANT, allows_own=True, secrets=("secretKey",), body=Body.SEALED)
async def add_user(desk: Desk, request: AddUser) -> None:
    """Make a user, or give one that is there another secret. To give it policies takes the right to attach them."""
    name, view = request.access_key, desk.ports.registry.view()
    is_self = name == _own_name(desk)
    if is_self:  # as in MinIO, every user may replace its own secret
        await desk.check_own(_CREATE)
    else:
        await desk.check(_CREATE)
    if request.policy:
        await desk.check("admin:AttachUserOrGroupPolicy")
    known = queries.credential(view, AccessKey(name))
    if known is not None and known.is_root:
        raise S3Error(errors.INVALID, Message("minio.user-is-root", name=name))
    if not is_name(name) or name == ROOTS:
        raise S3Error(errors.INVALID, f"expected {NAME_RULE}, other than {ROOTS}; found {name}")
    wanted = calls.CreateKey(name, access_key=name, secret_key=request.secret_key)
    users.check_key(wanted)
    found = look_up(desk, name)
    if known is not None and (found is None or known.user != found.id):
        raise S3Error(errors.KEY_EXISTS, f"{name} is an access key of another user.")
    if found is not None and not is_own(desk, found.id):
        await desk.check("admin:CreateServiceAccount")  # with a secret that the caller knows, it could act as that user
    if found is None:
        await add_member(desk.ports, name, desk.call.caller.user)
    user = find(desk, name)
    if known is None:
        await users.create_key(desk.ports, desk.parts.vault, replace(wanted, user=user.id))
    elif request.secret_key:
        await users.change_secret(desk.ports, desk.parts.vault, known.access_key, request.secret_key)
    if request.policy:
        chosen = tuple(filter(None, request.policy.split(",")))
        await minio_policies.prepare_attaching(desk.ports, chosen)
        await rights.change_rights(desk.ports, calls.ChangeRights(user.id, attach=chosen))
    if not (is_self and request.status == "enabled"):  # it must not undo that someone has just disabled it
        await enable(desk.ports, user=user.id, is_wanted=request.status == "enabled")


@call(
    "POST",
    "change-my-password",
    NewSecret,
    _CREATE,
    Impact.GRANT,
    allows_own=True,
    secrets=("secretKey",),
    body=Body.SEALED,
)
async def change_own_secret(desk: Desk, request: NewSecret) -> None:
    name = _own_name(desk)
    if name is None:
        raise S3Error("AccessDenied", "Only a user that signs with its name can change its secret this way.")
    await add_user(desk, AddUser(name, request.secret_key))


def _own_name(desk: Desk) -> str | None:
    """The name of the caller. None: it signs with a further access key or a session, or is root."""
    caller = desk.call.caller
    user = look_up(desk, caller.access_key)
    return user.name if user is not None and caller.via is None and is_own(desk, user.id) else None


@call("DELETE", "remove-user", OfUser, "admin:DeleteUser", Impact.CHANGE)
async def remove_user(desk: Desk, request: OfUser) -> None:
    await users.delete_user(desk.ports, calls.DeleteUser(find(desk, request.access_key).id))


def _granted_by_status(_: Desk, request: SetStatus) -> Granted:
    return Unspecified() if request.status == "enabled" else None


@call("PUT", "set-user-status", SetStatus, "admin:EnableUser", Impact.GRANT, grants=_granted_by_status)
async def set_user_status(desk: Desk, request: SetStatus) -> None:
    await enable(desk.ports, user=find(desk, request.access_key).id, is_wanted=request.status == "enabled")


@call("GET", "user-info", OfUser, "admin:GetUser", Impact.READ, allows_own=True)
async def user_info(desk: Desk, request: OfUser) -> object:
    own = queries.user_named(desk.ports.registry.view(), request.access_key)
    if own is not None and is_own(desk, own):
        await desk.check_own("admin:GetUser")
    else:
        await desk.check("admin:GetUser")
    return _shown(desk.ports.registry.view(), find(desk, request.access_key))


@call("GET", "list-users", Nothing, "admin:ListUsers", Impact.READ, is_sealed=True)
async def list_users(desk: Desk, _: Nothing) -> object:
    def found(reader: Reader) -> dict[str, object]:
        return {user.name: _shown(reader, user) for user in everyone(reader) if user.name != ROOTS}

    return await desk.ports.registry.scan(found)


def _shown(reader: Reader, user: User) -> dict[str, object]:
    found = rights_of(reader, user.id)
    return {
        "policyName": ",".join(names_of(found)),
        "status": "enabled" if is_enabled(found) else "disabled",
        "memberOf": list(found.groups),
    }
