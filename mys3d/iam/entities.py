"""What users, groups and roles have in common in IAM's actions.        Floor: iam. Called by: files of actions.

    @for_each("Put{}Policy", PutInline, Impact.GRANT)
    async def put_inline(call: Call, who: Entity, request: PutInline) -> None: ...

makes PutUserPolicy, PutGroupPolicy and PutRolePolicy, whose parameters are UserName, GroupName and RoleName.
"""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Annotated, Any, Final, TypeVar, cast

import msgspec
from msgspec import UNSET, Meta, UnsetType

from mys3d import limits
from mys3d.admin.access.policy_sizes import propose_within_limit
from mys3d.api.restrictions import Granted, ToAccount, ToIdentity
from mys3d.errors import S3Error
from mys3d.iam.account import Entity, Kind, arn, arn_of_policy, find, look_up
from mys3d.iam.actions import IAM, Grants, action
from mys3d.iam.wire import Parameters
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.policy.decide import Resource
from mys3d.registry.rights import changed
from mys3d.s3.xml import Node, Tree

Name = Annotated[str, Meta(pattern=r"^[A-Za-z0-9_+=,.@-]{1,128}\Z")]
NewName = Annotated[Name, Meta(max_length=64)]  # of users and roles. IAM User Guide, "IAM and STS quotas"
Path = Annotated[str, Meta(pattern=r"^/([!-~]{1,510}/)?\Z")]
Items = Annotated[int, Meta(ge=1, le=1000)]
Description = Annotated[str, Meta(max_length=1000)]


class Tag(Parameters, frozen=True):
    key: Annotated[str, Meta(min_length=1, max_length=limits.tag_key_max)]
    value: Annotated[str, Meta(max_length=limits.tag_value_max)]


class OfEntity(Parameters, frozen=True, kw_only=True):
    """The parameters of an action on one user, group or role."""

    name: Name


class Paged(Parameters, frozen=True, kw_only=True):
    """The parameters of a list."""

    marker: str = ""
    max_items: Items = 100


class PagedOfEntity(OfEntity, frozen=True, kw_only=True):
    """The parameters of a list of what a user, group or role has."""

    marker: str = ""
    max_items: Items = 100


T = TypeVar("T")
Gains = Callable[[Call, Entity, Any], Granted]
Run = TypeVar("Run", bound=Callable[[Call, Entity, Any], Awaitable[Tree | None]])


def for_each(
    template: str, record: type[OfEntity], impact: Impact, kinds: Iterable[Kind] = Kind, *, grants: Gains | None = None
) -> Callable[[Run], Run]:
    """Put an action into the table for each kind, whose word has its place in `template`.

    `grants`: what a granting action gives. None: permissions to the user, group or role that it names.
    """

    def enter(run: Run) -> Run:
        for kind in kinds:
            parameters = of_kind(template.format(kind), record, kind)
            gains = _granted(kind, grants or (lambda _call, who, _request: gained_by(who)))
            action(IAM, parameters, impact, on=_place_of(kind), said=_said_of(kind), grants=gains)(_found(kind, run))
        return run

    return enter


def gained_by(who: Entity) -> Granted:
    """Permissions for a user or role. Those of a group reach members with any boundary, also later ones."""
    return ToAccount() if who.kind is Kind.GROUP else ToIdentity((who.rights.boundary,))


def _granted(kind: Kind, grants: Gains) -> Grants:
    async def granted(call: Call, request: OfEntity) -> Granted:
        return grants(call, find(call, kind, request.name), request)

    return granted


def of_kind(name: str, record: type[OfEntity], kind: Kind) -> type[OfEntity]:
    """`record` under another name, with that of the user, group or role as IAM calls it."""
    fields = [("name", Name, msgspec.field(name=f"{kind}Name"))]
    return cast(type[OfEntity], msgspec.defstruct(name, fields, bases=(record,), frozen=True, kw_only=True))


def _place_of(kind: Kind) -> Callable[[Call, OfEntity], str]:
    return lambda call, request: place_of(call, kind, request.name)


def _said_of(kind: Kind) -> Callable[[Call, OfEntity], dict[str, str]]:
    def said(call: Call, request: OfEntity) -> dict[str, str]:
        who = look_up(call.services.ports.registry.view(), call.caller.user, kind, request.name)
        if who is None:
            return said_by(request)
        limit = {"iam:permissionsboundary": arn_of_policy(call, who.rights.boundary)} if who.rights.boundary else {}
        tags = {name.lower(): value for name, value in who.rights.tags}
        of_tags = {f"{word}:resourcetag/{name}": value for name, value in tags.items() for word in ("aws", "iam")}
        return of_tags | limit | said_by(request)

    return said


def said_by(request: Parameters) -> dict[str, str]:
    """What conditions may ask about the parameters of an action.

    Source: Service Authorization Reference, "Condition keys for AWS Identity and Access Management".
    """
    tags = {f"aws:requesttag/{tag.key.lower()}": tag.value for tag in getattr(request, "tags", ())}
    found = {"iam:policyarn": "policy_arn", "iam:permissionsboundary": "permissions_boundary"}
    return tags | {key: value for key, name in found.items() if (value := getattr(request, name, ""))}


def place_of(call: Call, kind: Kind, name: str, path: str = "/") -> str:
    """The ARN of a user, group or role. `path`: of one that does not exist."""
    found = look_up(call.services.ports.registry.view(), call.caller.user, kind, name)
    return arn(call, f"{kind.lower()}{path}{name}" if found is None else found.place)


async def check_new_place(
    call: Call, who: Entity, request: OfEntity, path: str | UnsetType, name: str | UnsetType
) -> None:
    """Raise S3Error AccessDenied unless the caller may do the same with what has the new path and name.

    Source: IAM API Reference, UpdateUser, UpdateGroup: policies may give rights by names and paths.
    """
    new = f"{who.kind.lower()}{who.rights.path if path is UNSET else path}{who.name if name is UNSET else name}"
    if new != who.place and not await call.saying(_said_of(who.kind)(call, request)).may(Resource(arn=arn(call, new))):
        raise S3Error("AccessDenied", f"You are not authorized to perform {call.action} on {arn(call, new)}")


def _found(kind: Kind, run: Run) -> Callable[[Call, OfEntity], Awaitable[Tree | None]]:
    async def on_entity(call: Call, request: OfEntity) -> Tree | None:
        return await run(call, find(call, kind, request.name), request)

    return on_entity


async def change(call: Call, who: Entity, **changes: object) -> None:
    """Change some fields of the rights of a user, group or role. Raises Rejected."""
    await propose_within_limit(call.services.ports, changed(who.holder, who.rights, **changes))


def page(request: Paged | PagedOfEntity, name: str, found: Iterable[tuple[str, Node]]) -> Tree:
    """One page of a list, in the order of its names without regard to case."""
    shown, place = cut(request, found)
    return {**place, name: {"member": shown}}


def cut(request: Paged | PagedOfEntity, found: Iterable[tuple[str, T]]) -> tuple[list[T], dict[str, Node]]:
    """What one page has of a list, and what it says about the next one."""
    rows = sorted((row for row in found if row[0].lower() > request.marker.lower()), key=lambda row: row[0].lower())
    shown, is_truncated = rows[: request.max_items], len(rows) > request.max_items
    marker = {"Marker": shown[-1][0]} if is_truncated else {}
    return [node for _, node in shown], {"IsTruncated": str(is_truncated).lower(), **marker}


def pairs_of(tags: Sequence[Tag]) -> tuple[tuple[str, str], ...]:
    """Raises S3Error: LimitExceeded, InvalidInput."""
    if len({tag.key.lower() for tag in tags}) < len(tags):
        raise S3Error("InvalidInput", "Duplicate tag keys found. Please note that Tag keys are case insensitive.")
    return tuple((tag.key, tag.value) for tag in tags)


def tagged(before: tuple[tuple[str, str], ...], tags: Sequence[Tag]) -> tuple[tuple[str, str], ...]:
    """The tags of something after these were added. Raises S3Error: LimitExceeded, InvalidInput."""
    new = pairs_of(tags)
    kept = untagged(before, [name for name, _ in new])
    if len(kept) + len(new) > limits.bucket_tags_max:
        raise S3Error("LimitExceeded", f"Cannot exceed quota for TagsPerResource: {limits.bucket_tags_max}")
    return kept + new


def untagged(before: tuple[tuple[str, str], ...], names: Sequence[str]) -> tuple[tuple[str, str], ...]:
    gone = {name.lower() for name in names}
    return tuple(tag for tag in before if tag[0].lower() not in gone)


def shown_tags(tags: tuple[tuple[str, str], ...]) -> dict[str, Node]:
    """Tags in an answer, when there are some."""
    return {"Tags": {"member": [{"Key": name, "Value": value} for name, value in tags]}} if tags else {}


class TagEntity(OfEntity, frozen=True):
    tags: tuple[Tag, ...]


class UntagEntity(OfEntity, frozen=True):
    tag_keys: tuple[str, ...]


_TAGGED: Final = (Kind.USER, Kind.ROLE)


@for_each("Tag{}", TagEntity, Impact.GRANT, _TAGGED)
async def tag_entity(call: Call, who: Entity, request: TagEntity) -> None:
    await change(call, who, tags=tagged(who.rights.tags, request.tags))


@for_each("Untag{}", UntagEntity, Impact.GRANT, _TAGGED)
async def untag_entity(call: Call, who: Entity, request: UntagEntity) -> None:
    await change(call, who, tags=untagged(who.rights.tags, request.tag_keys))


@for_each("List{}Tags", PagedOfEntity, Impact.READ, _TAGGED)
async def list_tags(_: Call, who: Entity, request: PagedOfEntity) -> Tree:
    return page(request, "Tags", ((name, {"Key": name, "Value": value}) for name, value in who.rights.tags))
