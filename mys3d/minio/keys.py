"""Access keys beside that of the user itself: `mc admin accesskey`, `mc admin user svcacct`.        Floor: minio.

Called by: front.
Law: everyone may have keys of its own, unless a policy denies that or its credential is restricted. A key never does
more than its user may. Temporary credentials are stored nowhere, so they are in no list.
"""

import json
from dataclasses import replace
from datetime import datetime
from typing import Final, Literal

from mys3d.admin import calls
from mys3d.admin.access import minio_policies, rights
from mys3d.admin.access import users as access
from mys3d.api.restrictions import Granted, ToIdentity, Unspecified
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.account import ROOTS, add_member, check_roots, everyone, find, is_own, look_up, rights_of
from mys3d.minio.calls import Body, Desk, Fields, Nothing, call
from mys3d.model.access import Credential, User, is_scoped
from mys3d.model.declarations import Impact
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.policy.minio import original_of
from mys3d.policy.minio_facts import DURATION
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates

_NEVER: Final = "1970-01-01T00:00:00Z"  # how clients write that a key does not expire
_States = Literal["", "on", "off", "enabled", "disabled"]


class AddKey(Fields, frozen=True):
    target_user: str = ""  # empty: the caller
    access_key: str = ""
    secret_key: str = ""
    policy: dict[str, object] | None = None  # None: nothing limits it
    name: str = ""
    description: str = ""
    comment: str = ""  # as older clients call the description
    expiration: datetime | None = None
    status: _States = ""


class OfKey(Fields, frozen=True):
    access_key: str


class ChangeKey(Fields, frozen=True):
    access_key: str
    new_policy: dict[str, object] | None = None  # None, or empty: as before
    new_secret_key: str = ""
    new_status: _States = ""
    new_name: str = ""
    new_description: str = ""
    new_expiration: datetime | None = None


class ListKeys(Fields, frozen=True):
    user: str = ""  # empty: the caller


class ListAllKeys(Fields, frozen=True):
    users: tuple[str, ...] = ()
    list_type: Literal["", "all", "users-only", "sts-only", "svcacc-only"] = ""
    all: bool = False


def _key_for(desk: Desk, user: UserId | None) -> Granted:
    if user is None:
        return Unspecified()
    boundary = rights_of(desk.ports.registry.view(), user).boundary
    return ToIdentity((boundary,), is_own_credential=is_own(desk, user))


def _granted_by_key(desk: Desk, request: AddKey) -> Granted:
    own, name = UserId(desk.call.caller.member[1:]), request.target_user
    return _key_for(desk, queries.user_named(desk.ports.registry.view(), name) if name else own)


def _granted_by_change(desk: Desk, request: ChangeKey) -> Granted:
    is_enabled = request.new_status in ("on", "enabled")
    if not (is_enabled or request.new_policy or request.new_secret_key or request.new_expiration):
        return None
    found = queries.credential(desk.ports.registry.view(), AccessKey(request.access_key))
    return _key_for(desk, None if found is None else UserId(found.user))


@call(
    "PUT",
    "add-service-account",
    AddKey,
    "admin:CreateServiceAccount",
    Impact.GRANT,
    allows_own=True,
    grants=_granted_by_key,
    secrets=("secretKey",),
    body=Body.SEALED,
    is_sealed=True,
)
async def add_key(desk: Desk, request: AddKey) -> object:
    owner = await _owner(_lasting(desk, request.expiration), request.target_user, "admin:CreateServiceAccount")
    wanted = calls.CreateKey(
        owner,
        policy=_policy_text(desk, request.policy),
        expires_seconds=_seconds(desk, request.expiration) or 0,
        access_key=request.access_key,
        secret_key=request.secret_key,
        title=request.name,
        description=request.description or request.comment,
    )
    made = await access.create_key(desk.ports, desk.parts.vault, wanted)
    if request.status in ("off", "disabled"):
        await access.change_key(desk.ports, calls.ChangeKey(made.access_key, calls.KeyState.DISABLED))
    until = made.expires_at
    expiration = _NEVER if until is None else dates.iso_date(Instant(until))
    shown = {"accessKey": made.access_key, "secretKey": made.secret_key, "expiration": expiration}
    return {"credentials": shown}


@call(
    "POST",
    "update-service-account",
    ChangeKey,
    "admin:UpdateServiceAccount",
    Impact.GRANT,
    allows_own=True,
    grants=_granted_by_change,
    secrets=("newSecretKey",),
    body=Body.SEALED,
    status=204,
)
async def change_key(desk: Desk, request: ChangeKey) -> None:
    found, _ = await _key(_lasting(desk, request.new_expiration), request.access_key, "admin:UpdateServiceAccount")
    is_off = request.new_status in ("off", "disabled")
    wanted = calls.ChangeKey(
        found.access_key,
        state=(calls.KeyState.DISABLED if is_off else calls.KeyState.ENABLED) if request.new_status else None,
        policy=_policy_text(desk, request.new_policy),
        expires_seconds=_seconds(desk, request.new_expiration),
        title=request.new_name or None,
        description=request.new_description or None,
    )
    if request.new_secret_key:
        access.check_key(calls.CreateKey(found.user, secret_key=request.new_secret_key))
    if wanted != calls.ChangeKey(found.access_key):
        await access.change_key(desk.ports, wanted)
    if request.new_secret_key:
        await access.change_secret(desk.ports, desk.parts.vault, found.access_key, request.new_secret_key)


@call(
    "DELETE", "delete-service-account", OfKey, "admin:RemoveServiceAccount", Impact.CHANGE, allows_own=True, status=204
)
async def delete_key(desk: Desk, request: OfKey) -> None:
    found, user = await _key(desk, request.access_key, "admin:RemoveServiceAccount")
    if found.access_key == user.name:  # MinIO keeps it too: the user could no longer sign in
        raise S3Error(errors.NO_SUCH_KEY, f"{user.name} is a user. To remove it use: mc admin user remove")
    await access.delete_key(desk.ports, calls.DeleteKey(found.access_key))


@call("GET", "info-service-account", OfKey, "admin:ListServiceAccounts", Impact.READ, allows_own=True, is_sealed=True)
async def key_info(desk: Desk, request: OfKey) -> dict[str, object]:
    found, user = await _key(desk, request.access_key, "admin:ListServiceAccounts")
    return {**_shown(desk, found, user), "policy": original_of(found.policy)}


@call("GET", "info-access-key", OfKey, "admin:ListServiceAccounts", Impact.READ, allows_own=True, is_sealed=True)
async def access_key_info(desk: Desk, request: OfKey) -> object:
    """What newer releases of `mc admin accesskey info` ask."""
    return {**await key_info(desk, request), "userType": "Service Account", "userProvider": "builtin"}


@call(
    "GET", "list-service-accounts", ListKeys, "admin:ListServiceAccounts", Impact.READ, allows_own=True, is_sealed=True
)
async def list_keys(desk: Desk, request: ListKeys) -> object:
    owner = await _owner(desk, request.user, "admin:ListServiceAccounts", is_made=False)
    return {"accounts": _of_user(desk, desk.ports.registry.view(), owner)}


@call(
    "GET",
    "list-access-keys-bulk",
    ListAllKeys,
    "admin:ListServiceAccounts",
    Impact.READ,
    allows_own=True,
    is_sealed=True,
)
async def list_all_keys(desk: Desk, request: ListAllKeys) -> dict[str, dict[str, object]]:
    """The keys of some users or of all; without either, those of the caller."""
    has_keys = request.list_type not in ("users-only", "sts-only")

    def shown(reader: Reader, user: UserId) -> dict[str, object]:
        return {"serviceAccounts": _of_user(desk, reader, user) if has_keys else [], "stsKeys": []}

    if not request.all:
        names = request.users or ("",)
        owners = [await _owner(desk, name, "admin:ListServiceAccounts", is_made=False) for name in names]
        view = desk.ports.registry.view()
        return {_called(desk, queries.user(view, owner)): shown(view, owner) for owner in owners}
    await desk.check("admin:ListUsers")
    await desk.check("admin:ListServiceAccounts")
    is_root = desk.call.caller.is_root

    def found(reader: Reader) -> dict[str, dict[str, object]]:
        users = [each for each in everyone(reader) if is_root or each.name != ROOTS]
        return {_called(desk, each): shown(reader, each.id) for each in users}

    return await desk.ports.registry.scan(found)


@call("GET", "list-access-keys-grouped", Nothing, "admin:ListServiceAccounts", Impact.READ, is_sealed=True)
async def list_keys_by_provider(desk: Desk, _: Nothing) -> object:
    """All users are built in: those of OpenID providers have only sessions."""
    users = await list_all_keys(desk, ListAllKeys(all=True))
    shown = [{"parentUser": name, "serviceAccounts": keys["serviceAccounts"]} for name, keys in users.items()]
    return {"builtin": [{"users": shown}], "ldap": [], "openid": [], "other": []}


async def _owner(desk: Desk, name: str, right: str, *, is_made: bool = True) -> UserId:
    """Whose keys are meant, once the caller may do this with them. Raises S3Error, Rejected.

    `name`: empty: the caller. `is_made`: make the user that has root's keys if there is none.
    """
    caller = desk.call.caller
    if caller.is_root and name in ("", caller.user, caller.access_key):
        await desk.check_own(right)  # its secret may have been replaced meanwhile
        return await _roots(desk, is_made=is_made)
    if caller.session:
        raise S3Error(errors.INVALID, "A role has no access keys: name a user.")
    if not name:
        await desk.check_own(right)
        return UserId(caller.member[1:])
    known = queries.credential(desk.ports.registry.view(), AccessKey(name))
    if known is not None and known.is_root:
        raise S3Error("AccessDenied", "Only root may see and change the access keys of root.")
    own = queries.user_named(desk.ports.registry.view(), name)
    if own is not None and is_own(desk, own):
        await desk.check_own(right)
    else:
        await desk.check(right)
    return find(desk, name).id


async def _roots(desk: Desk, *, is_made: bool) -> UserId:
    """The user that has the further keys of root. Empty: there is none yet."""
    user = look_up(desk, ROOTS)
    if user is None and is_made:
        user = await add_member(desk.ports, ROOTS, desk.call.caller.user)
        await rights.change_rights(desk.ports, calls.ChangeRights(user.id, attach=(f"{READY_MADE}administrator",)))
    return UserId("") if user is None else user.id


async def _key(desk: Desk, access_key: str, right: str) -> tuple[Credential, User]:
    """A key and its user, once the caller may do this with it. Raises S3Error."""
    view = desk.ports.registry.view()
    found = queries.credential(view, AccessKey(access_key))
    user = None if found is None else queries.user(view, UserId(found.user))
    if user is not None and is_own(desk, user.id):
        await desk.check_own(right)
    else:
        await desk.check(right)
    if found is None or user is None or is_scoped(user.name):
        raise S3Error(errors.NO_SUCH_KEY, f"There is no access key {access_key} of a user.")
    check_roots(desk, user)
    return found, user


def _policy_text(desk: Desk, policy: dict[str, object] | None) -> str:
    """Raises Rejected INVALID_COMMAND, Unavailable."""
    return minio_policies.limit_text(desk.ports.registry.view(), json.dumps(policy))


def _lasting(desk: Desk, until: datetime | None) -> Desk:
    """The same call, with a value for the condition key svc:DurationSeconds if the key expires. Raises S3Error."""
    seconds = _seconds(desk, until)
    return replace(desk, call=desk.call.saying({DURATION: str(seconds)})) if seconds else desk


def _seconds(desk: Desk, until: datetime | None) -> int | None:
    """How long a key is good for; 0: for ever. None: as before. Raises S3Error."""
    if until is None:
        return None
    if until.year <= 1970:
        return 0
    left = int(until.timestamp()) - desk.ports.clock.now() // 1000
    if left <= 0:
        raise S3Error(errors.INVALID, f"expected a time in the future, found {until.isoformat()}")
    return left


def _of_user(desk: Desk, reader: Reader, owner: UserId) -> list[dict[str, object]]:
    """The keys of a user but the one that has its name."""
    user = queries.user(reader, owner)
    if user is None:
        return []
    found = (queries.credential(reader, name) for name in queries.access_keys(reader, owner) if name != user.name)
    # `mc` reads no list without an expiry, and shows this one as a date where it asks for a single key.
    return [{"expiration": _NEVER, **_shown(desk, each, user)} for each in found if each is not None]


def _shown(desk: Desk, found: Credential, user: User) -> dict[str, object]:
    return {
        "parentUser": _called(desk, user),
        "accountStatus": "off" if found.is_disabled else "on",
        "impliedPolicy": not found.policy,
        "accessKey": found.access_key,
        "name": found.title,
        "description": found.description,
        **({} if found.expires_at is None else {"expiration": dates.iso_date(found.expires_at)}),
    }


def _called(desk: Desk, user: User | None) -> str:
    """What clients call a user. Further keys of root are those of root."""
    return desk.call.caller.user if user is None or user.name == ROOTS else user.name
