"""Policies that users, groups and roles have, and their limits.        Floor: iam. Called by: front, files of actions.

Law: a policy is read before it is stored. One that is attached is named by its ARN: those of the caller's account, and
ready-made ones, which belong to the account `aws`.
"""

import re
from typing import Any, Final
from urllib.parse import quote

from mys3d.api.restrictions import Granted, ToAccount, ToIdentity
from mys3d.errors import S3Error
from mys3d.iam.account import READY_MADE_ARN, Entity, Kind, arn_of_policy
from mys3d.iam.entities import Name, OfEntity, PagedOfEntity, change, for_each, gained_by, page
from mys3d.model.access import bare, scoped
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.policy.language import PolicyFault
from mys3d.policy.ready_made import ACTIONS, parsed
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE
from mys3d.s3.xml import Node, Tree

_POLICY: Final = re.compile(r"arn:aws:iam::(aws|[0-9]{12}):policy(/(?:.*/)?)([^/]+)")


def checked(document: str) -> str:
    """Raises S3Error MalformedPolicyDocument: where it is wrong."""
    try:
        parsed(document)
    except PolicyFault as fault:
        raise S3Error("MalformedPolicyDocument", f"{fault}.") from fault
    return document


def shown_document(document: str) -> str:
    """Source: IAM API, GetPolicyVersion: the document is URL-encoded compliant with RFC 3986."""
    return quote(document, safe="")


def stored_policy(call: Call, policy_arn: str) -> str:
    """The name under which a policy is stored. Raises S3Error: ValidationError, NoSuchEntity."""
    parts = _POLICY.fullmatch(policy_arn)
    if parts is None:
        raise S3Error("ValidationError", f"ARN {policy_arn} is not valid: expected {READY_MADE_ARN}NAME or your own.")
    account, path, name = parts.groups()
    if account == "aws" and path == "/" and name in ACTIONS:  # one spelling: conditions compare the ARN
        return f"{READY_MADE}{name}"
    stored = scoped(call.caller.user, name)
    found = queries.policy(call.services.ports.registry.view(), stored)
    if account != call.caller.account or found is None or found.path != path:
        raise S3Error("NoSuchEntity", f"Policy {policy_arn} does not exist or is not attachable.")
    return stored


def shown_boundary(call: Call, stored: str) -> dict[str, Node]:
    """The limit of a user or role in an answer, when it has one."""
    if not stored:
        return {}
    limit: Tree = {"PermissionsBoundaryType": "Policy", "PermissionsBoundaryArn": arn_of_policy(call, stored)}
    return {"PermissionsBoundary": limit}


class PutInline(OfEntity, frozen=True):
    policy_name: Name
    policy_document: str


class OfInline(OfEntity, frozen=True):
    policy_name: Name


def _by_inline(_: Call, who: Entity, request: PutInline) -> Granted:
    """A further policy that only denies grants nothing, so every credential can revoke sessions with one."""
    only_denies = all(each.is_deny for each in parsed(checked(request.policy_document)).statements)
    return None if only_denies and request.policy_name not in dict(who.rights.inline) else gained_by(who)


@for_each("Put{}Policy", PutInline, Impact.GRANT, grants=_by_inline)
async def put_inline(call: Call, who: Entity, request: PutInline) -> None:
    own = dict(who.rights.inline) | {request.policy_name: checked(request.policy_document)}
    await change(call, who, inline=tuple(own.items()))


@for_each("Get{}Policy", OfInline, Impact.READ)
async def get_inline(_: Call, who: Entity, request: OfInline) -> Tree:
    document = _own(who, request.policy_name)
    name = request.policy_name
    return {f"{who.kind}Name": who.name, "PolicyName": name, "PolicyDocument": shown_document(document)}


@for_each("Delete{}Policy", OfInline, Impact.GRANT)
async def delete_inline(call: Call, who: Entity, request: OfInline) -> None:
    _own(who, request.policy_name)
    await change(call, who, inline=tuple(each for each in who.rights.inline if each[0] != request.policy_name))


@for_each("List{}Policies", PagedOfEntity, Impact.READ)
async def list_inline(_: Call, who: Entity, request: PagedOfEntity) -> Tree:
    return page(request, "PolicyNames", ((name, name) for name, _ in who.rights.inline))


def _own(who: Entity, name: str) -> str:
    """The text of a policy that `who` alone has. Raises S3Error NoSuchEntity."""
    found = dict(who.rights.inline).get(name)
    if found is None:
        raise S3Error("NoSuchEntity", f"The {who.kind.lower()} policy with name {name} cannot be found.")
    return found


class Attach(OfEntity, frozen=True):
    policy_arn: str


class ListAttached(PagedOfEntity, frozen=True):
    path_prefix: str = "/"


@for_each("Attach{}Policy", Attach, Impact.GRANT)
async def attach(call: Call, who: Entity, request: Attach) -> None:
    policy = stored_policy(call, request.policy_arn)
    if policy not in who.rights.policies:
        await change(call, who, policies=(*who.rights.policies, policy))


@for_each("Detach{}Policy", Attach, Impact.GRANT)
async def detach(call: Call, who: Entity, request: Attach) -> None:
    kept = tuple(each for each in who.rights.policies if arn_of_policy(call, each) != request.policy_arn)
    if len(kept) == len(who.rights.policies):
        raise S3Error("NoSuchEntity", f"Policy {request.policy_arn} was not found.")
    await change(call, who, policies=kept)


@for_each("ListAttached{}Policies", ListAttached, Impact.READ)
async def list_attached(call: Call, who: Entity, request: ListAttached) -> Tree:
    arns = {each: arn_of_policy(call, each) for each in who.rights.policies}
    rows = (
        (name := bare(stored.removeprefix(READY_MADE)), {"PolicyName": name, "PolicyArn": found})
        for stored, found in arns.items()
        if found.partition(":policy")[2].startswith(request.path_prefix)
    )
    return page(request, "AttachedPolicies", rows)


class PutBoundary(OfEntity, frozen=True):
    permissions_boundary: str


_LIMITED: Final = (Kind.USER, Kind.ROLE)


def _with_boundary(call: Call, who: Entity, request: PutBoundary) -> Granted:
    """A first boundary only takes away."""
    before = who.rights.boundary
    return ToIdentity((before, stored_policy(call, request.permissions_boundary))) if before else None


async def new_identity(call: Call, request: Any) -> Granted:
    """What CreateUser and CreateRole grant."""
    named = request.permissions_boundary
    return ToIdentity((stored_policy(call, named) if named else "",))


@for_each("Put{}PermissionsBoundary", PutBoundary, Impact.GRANT, _LIMITED, grants=_with_boundary)
async def put_boundary(call: Call, who: Entity, request: PutBoundary) -> None:
    await change(call, who, boundary=stored_policy(call, request.permissions_boundary))


@for_each("Delete{}PermissionsBoundary", OfEntity, Impact.GRANT, _LIMITED, grants=lambda *_: ToAccount())
async def delete_boundary(call: Call, who: Entity, _: OfEntity) -> None:
    await change(call, who, boundary="")
