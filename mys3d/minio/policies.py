"""Policies: `mc admin policy`.        Floor: minio. Called by: front.

Law: they are those of `mys3d policy` and `aws iam`. One that is stored here has MinIO's meaning, and is shown here as
it was sent.
"""

from collections.abc import Iterable, Mapping, Sequence
from itertools import islice
from typing import Annotated, Any

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access import minio_policies, rights
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.account import ROOTS, everyone, find, groups_of, names_of, rights_of
from mys3d.minio.calls import Body, Desk, Fields, Nothing, call
from mys3d.minio.groups import group_of
from mys3d.model.access import Rights, is_scoped
from mys3d.model.declarations import Impact
from mys3d.policy import minio
from mys3d.policy.ready_made import ACTIONS, text_of
from mys3d.registry import queries
from mys3d.registry.rights import named_policies, of_user
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates

_Name = Annotated[str, Meta(min_length=1)]


class PutPolicy(Fields, frozen=True):
    name: _Name
    text: str


class OfPolicy(Fields, frozen=True):
    name: _Name
    v: str = ""  # 2: with its dates


class Attach(Fields, frozen=True):
    policies: tuple[str, ...] = ()
    user: str = ""
    group: str = ""
    config_name: str = ""  # of an LDAP configuration; MinIO ignores it for its own users too


class SetPolicies(Fields, frozen=True):
    user_or_group: _Name
    policy_name: str = ""  # names, with commas between them
    is_group: bool = False


class FindEntities(Fields, frozen=True):
    user: tuple[str, ...] = ()
    group: tuple[str, ...] = ()
    policy: tuple[str, ...] = ()


@call("PUT", "add-canned-policy", PutPolicy, "admin:CreatePolicy", Impact.GRANT, body=Body.TEXT)
async def add_policy(desk: Desk, request: PutPolicy) -> None:
    await minio_policies.put_policy(desk.ports, request.name, request.text)


@call("DELETE", "remove-canned-policy", OfPolicy, "admin:DeletePolicy", Impact.CHANGE)
async def remove_policy(desk: Desk, request: OfPolicy) -> None:
    if request.name in ACTIONS and queries.policy(desk.ports.registry.view(), request.name) is None:
        raise S3Error(errors.INVALID, f"{request.name} is ready-made and always there.")
    text_of_policy(desk, request.name)
    await rights.delete_policy(desk.ports, calls.DeletePolicy(request.name))


@call("GET", "info-canned-policy", OfPolicy, "admin:GetPolicy", Impact.READ)
async def policy_info(desk: Desk, request: OfPolicy) -> object:
    text = _shown(text_of_policy(desk, request.name))
    if request.v != "2":
        return text
    found = queries.policy(desk.ports.registry.view(), request.name)
    times = {} if found is None else {"CreateDate": found.created_at, "UpdateDate": found.changed_at}
    return {"PolicyName": request.name, "Policy": text, **{name: dates.iso_date(at) for name, at in times.items()}}


@call("GET", "list-canned-policies", Nothing, "admin:ListUserPolicies", Impact.READ)
async def list_policies(desk: Desk, _: Nothing) -> object:
    def found(reader: Reader) -> dict[str, str]:
        own = (each for each in named_policies(reader) if not is_scoped(each.name))
        return {each.name: each.text for each in islice(own, limits.policies_max)}

    texts = {name: _ready_made(name) for name in ACTIONS} | await desk.ports.registry.scan(found)
    return {name: _shown(text) for name, text in texts.items()}


def _shown(text: str) -> msgspec.Raw:
    return msgspec.Raw(minio.original_of(text).encode())


def _ready_made(name: str) -> str:
    """The text of what attaching a ready-made policy through this API gives."""
    return minio.BUILT_IN.get(name) or text_of(name)


@call(
    "POST",
    "idp/builtin/policy/attach",
    Attach,
    "admin:UpdatePolicyAssociation",
    Impact.GRANT,
    body=Body.SEALED,
    is_sealed=True,
)
async def attach(desk: Desk, request: Attach) -> object:
    holder, has = _holder(desk, request.user, request.group)
    new = [name for name in dict.fromkeys(request.policies) if name not in names_of(has)]
    for name in new:
        text_of_policy(desk, name)
    if not new:
        raise S3Error(errors.UNCHANGED, "The specified policy change is already in effect.")
    await minio_policies.prepare_attaching(desk.ports, new)
    await rights.change_rights(desk.ports, msgspec.structs.replace(holder, attach=tuple(new)))
    return {"policiesAttached": new, "updatedAt": dates.iso_date(desk.ports.clock.now())}


@call(
    "POST",
    "idp/builtin/policy/detach",
    Attach,
    "admin:UpdatePolicyAssociation",
    Impact.GRANT,
    body=Body.SEALED,
    is_sealed=True,
)
async def detach(desk: Desk, request: Attach) -> object:
    holder, has = _holder(desk, request.user, request.group)
    gone = [name for name in dict.fromkeys(request.policies) if name in names_of(has)]
    if not gone:
        raise S3Error(errors.UNCHANGED, "The specified policy change is already in effect.")
    await rights.change_rights(desk.ports, msgspec.structs.replace(holder, detach=tuple(gone)))
    return {"policiesDetached": gone, "updatedAt": dates.iso_date(desk.ports.clock.now())}


@call("PUT", "set-user-or-group-policy", SetPolicies, "admin:AttachUserOrGroupPolicy", Impact.GRANT)
async def set_policies(desk: Desk, request: SetPolicies) -> None:
    """Replace all policies of a user or group. Older clients have nothing else."""
    name = request.user_or_group
    holder, has = _holder(desk, *(("", name) if request.is_group else (name, "")))
    wanted = [each.strip() for each in request.policy_name.split(",") if each.strip()]
    for each in wanted:
        text_of_policy(desk, each)
    new = tuple(each for each in wanted if each not in names_of(has))
    gone = tuple(each for each in names_of(has) if each not in wanted)
    await minio_policies.prepare_attaching(desk.ports, new)
    await rights.change_rights(desk.ports, msgspec.structs.replace(holder, attach=new, detach=gone))


def _holder(desk: Desk, user: str, group: str) -> tuple[calls.ChangeRights, Rights]:
    """The change that names a user or group, and the rights that it has. Raises S3Error."""
    if bool(user) == bool(group):
        raise S3Error(errors.INVALID, "expected a user or a group")
    if group:
        found = group_of(desk, group)
        return calls.ChangeRights(group=found.name), found
    person = find(desk, user)
    return calls.ChangeRights(person.id), rights_of(desk.ports.registry.view(), person.id)


def text_of_policy(desk: Desk, name: str) -> str:
    """Raises S3Error XMinioAdminNoSuchPolicy."""
    found = None if is_scoped(name) else queries.policy(desk.ports.registry.view(), name)
    if found is not None:
        return found.text
    if name not in ACTIONS:
        raise S3Error(errors.NO_SUCH_POLICY, f"There is no policy {name}.")
    return _ready_made(name)


@call("GET", "idp/builtin/policy-entities", FindEntities, "admin:ListUserPolicies", Impact.READ, is_sealed=True)
async def find_entities(desk: Desk, request: FindEntities) -> object:
    """Who has which policies: of some users, groups and policies, or all."""
    for name in request.user:
        find(desk, name)
    for name in request.group:
        group_of(desk, name)

    def found(reader: Reader) -> dict[str, object]:
        people = [each for each in everyone(reader) if each.name != ROOTS]
        users = {each.name: queries.rights(reader, of_user(each.id)) for each in people}
        return _mappings(request, _policies_by_name(users), _policies_by_name(groups_of(reader)), users)

    shown = await desk.ports.registry.scan(found)
    return {"timestamp": dates.iso_date(desk.ports.clock.now()), **shown}


def _policies_by_name(holders: Mapping[str, Rights | None]) -> dict[str, list[str]]:
    return {name: [] if has is None else names_of(has) for name, has in holders.items()}


def _mappings(
    request: FindEntities, users: dict[str, list[str]], groups: dict[str, list[str]], rows: dict[str, Rights | None]
) -> dict[str, object]:
    is_all = request == FindEntities()

    def of_groups(names: Iterable[str]) -> list[dict[str, Any]]:
        return [{"group": name, "policies": groups[name]} for name in names if groups.get(name)]

    def member_of(name: str) -> Sequence[str]:
        has = rows[name]
        return () if has is None else has.groups

    chosen = [name for name in users if users[name]] if is_all else [name for name in request.user if name in users]
    names = dict.fromkeys(each for held in (*users.values(), *groups.values()) for each in held)
    return {
        "userMappings": [
            {"user": name, "policies": users[name], "memberOfMappings": of_groups(member_of(name))} for name in chosen
        ],
        "groupMappings": of_groups(groups if is_all else request.group),
        "policyMappings": [
            {
                "policy": policy,
                "users": [name for name, held in users.items() if policy in held],
                "groups": [name for name, held in groups.items() if policy in held],
            }
            for policy in (sorted(names) if is_all else request.policy)
        ],
    }
