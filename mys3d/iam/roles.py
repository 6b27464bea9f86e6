"""Roles of an account, and who may assume them.        Floor: iam. Called by: front.

Law: whoever a role trusts is there when the policy is stored, so a typing error is found at once.
"""

from typing import Annotated

from msgspec import UNSET, Meta, UnsetType

from mys3d.auth.principals import EXPECTED, named_in, unknown_among
from mys3d.errors import S3Error
from mys3d.iam.account import Entity, Kind, arn, everyone, find
from mys3d.iam.actions import IAM, action
from mys3d.iam.attached import new_identity, shown_boundary, shown_document, stored_policy
from mys3d.iam.entities import (
    Description,
    NewName,
    OfEntity,
    Paged,
    Path,
    Tag,
    change,
    for_each,
    page,
    place_of,
    said_by,
    shown_tags,
    tagged,
)
from mys3d.iam.groups import create, delete
from mys3d.iam.wire import Parameters
from mys3d.model.access import scoped
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.policy.language import PolicyFault, is_same_document
from mys3d.policy.trust import parsed_trust
from mys3d.registry.commands import SetRights
from mys3d.registry.rights import of_role
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates
from mys3d.s3.xml import Tree

_Seconds = Annotated[int, Meta(ge=3600, le=43200)]


class CreateRole(Parameters, frozen=True, kw_only=True):
    role_name: NewName
    assume_role_policy_document: str
    path: Path = "/"
    description: Description = ""
    max_session_duration: _Seconds = 3600
    permissions_boundary: str = ""
    tags: tuple[Tag, ...] = ()


class ListRoles(Paged, frozen=True):
    path_prefix: str = "/"


def _new(call: Call, request: CreateRole) -> str:
    return place_of(call, Kind.ROLE, request.role_name, request.path)


def _all(call: Call, request: ListRoles) -> str:
    return arn(call, f"role{request.path_prefix}")


@action(IAM, CreateRole, Impact.GRANT, on=_new, said=lambda _, request: said_by(request), grants=new_identity)
async def create_role(call: Call, request: CreateRole) -> Tree:
    name = scoped(call.caller.user, request.role_name)
    command = SetRights(
        of_role(name),
        0,
        name=name,
        path=request.path,
        description=request.description,
        tags=tagged((), request.tags),
        trust=await _checked(call, request.assume_role_policy_document),
        session_seconds=request.max_session_duration,
        boundary=stored_policy(call, request.permissions_boundary) if request.permissions_boundary else "",
        created_at=call.services.ports.clock.now(),
    )
    return {"Role": shown_role(call, await create(call, Kind.ROLE, request.role_name, command))}


async def _checked(call: Call, document: str) -> str:
    """A trust policy. Raises S3Error MalformedPolicyDocument."""
    try:
        policy = parsed_trust(document)
    except PolicyFault as fault:
        raise S3Error("MalformedPolicyDocument", f"{fault}.") from fault
    names = named_in(policy)
    unknown = await call.services.ports.registry.scan(lambda reader: unknown_among(reader, names, has_providers=True))
    if unknown:
        expected = f"{EXPECTED}, or of a registered OpenID provider"
        raise S3Error("MalformedPolicyDocument", f"Invalid principal in policy: {expected}, found '{unknown[0]}'.")
    return document


@action(IAM, ListRoles, Impact.READ, on=_all)
async def list_roles(call: Call, request: ListRoles) -> Tree:
    def found(reader: Reader) -> list[Entity]:
        return everyone(reader, call.caller.user, Kind.ROLE, request.path_prefix)

    roles = await call.services.ports.registry.scan(found)
    return page(request, "Roles", ((each.name, shown_role(call, each)) for each in roles))


class UpdateRole(OfEntity, frozen=True):
    description: Description | UnsetType = UNSET
    max_session_duration: _Seconds | UnsetType = UNSET


class Describe(OfEntity, frozen=True):
    description: Description


class UpdateTrust(OfEntity, frozen=True):
    policy_document: str


_ROLES = (Kind.ROLE,)


@for_each("Get{}", OfEntity, Impact.READ, _ROLES)
async def get_role(call: Call, who: Entity, _: OfEntity) -> Tree:
    return {"Role": shown_role(call, who)}


@for_each("Update{}", UpdateRole, Impact.GRANT, _ROLES)
async def update_role(call: Call, who: Entity, request: UpdateRole) -> Tree:
    seconds = request.max_session_duration
    await change(
        call,
        who,
        description=who.rights.description if request.description is UNSET else request.description,
        session_seconds=who.rights.session_seconds if seconds is UNSET else seconds,
    )
    return {}


@for_each("Update{}Description", Describe, Impact.CHANGE, _ROLES)
async def update_role_description(call: Call, who: Entity, request: Describe) -> Tree:
    await change(call, who, description=request.description)
    return {"Role": shown_role(call, find(call, Kind.ROLE, who.name))}


@for_each("UpdateAssume{}Policy", UpdateTrust, Impact.GRANT, _ROLES)
async def update_trust(call: Call, who: Entity, request: UpdateTrust) -> None:
    text, before = await _checked(call, request.policy_document), who.rights
    if not before.trust_maps_audience and is_same_document(text, before.trust):
        text = before.trust  # tools such as Terraform reformat a policy, which must not change whom it admits
    await change(call, who, trust=text)


@for_each("Delete{}", OfEntity, Impact.CHANGE, _ROLES)
async def delete_role(call: Call, who: Entity, _: OfEntity) -> None:
    await delete(call, who)


def shown_role(call: Call, role: Entity) -> Tree:
    return {
        "Path": role.rights.path,
        "RoleName": role.name,
        "RoleId": role.id,
        "Arn": arn(call, role.place),
        "CreateDate": dates.iso_date(role.created_at),
        "AssumeRolePolicyDocument": shown_document(role.rights.trust),
        **({"Description": role.rights.description} if role.rights.description else {}),
        "MaxSessionDuration": str(role.rights.session_seconds),
        **shown_boundary(call, role.rights.boundary),
        **shown_tags(role.rights.tags),
    }
