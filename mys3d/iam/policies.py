"""Policies with names, and their versions.        Floor: iam. Called by: front.

Law: what counts is one version, and at most four earlier ones are kept. Ready-made policies cannot be changed.
"""

from itertools import islice
from typing import Annotated, Final, Literal

from msgspec import Meta
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.access.policy_sizes import propose_within_limit
from mys3d.errors import S3Error
from mys3d.iam.account import Entity, Kind, arn, arn_of_policy, everyone, is_in, of_holder
from mys3d.iam.actions import IAM, action
from mys3d.iam.attached import checked, shown_document, stored_policy
from mys3d.iam.entities import Description, Name, Paged, Path, Tag, cut, page, shown_tags, tagged, untagged
from mys3d.iam.wire import Parameters
from mys3d.model.access import NamedPolicy, bare, identifier, scoped
from mys3d.model.declarations import Impact
from mys3d.model.names import Instant
from mys3d.operations.call import Call
from mys3d.policy.ready_made import ACTIONS, text_of
from mys3d.registry import queries
from mys3d.registry.commands import PutPolicy
from mys3d.registry.rights import READY_MADE, holders_of, named_policies
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates
from mys3d.s3.xml import Node, Tree

_Version = Annotated[str, Meta(pattern=r"^v[1-9][0-9]{0,8}\Z")]


class CreatePolicy(Parameters, frozen=True, kw_only=True):
    policy_name: Name
    policy_document: str
    path: Path = "/"
    description: Description = ""
    tags: tuple[Tag, ...] = ()


class GetPolicy(Parameters, frozen=True):
    policy_arn: str


class DeletePolicy(Parameters, frozen=True):
    policy_arn: str


class ListPolicies(Paged, frozen=True):
    scope: Literal["All", "AWS", "Local"] = "All"
    only_attached: bool = False
    path_prefix: str = "/"
    policy_usage_filter: Literal["", "PermissionsPolicy", "PermissionsBoundary"] = ""


class CreatePolicyVersion(Parameters, frozen=True, kw_only=True):
    policy_arn: str
    policy_document: str
    set_as_default: bool = False


class GetPolicyVersion(Parameters, frozen=True):
    policy_arn: str
    version_id: _Version


class SetDefaultPolicyVersion(Parameters, frozen=True):
    policy_arn: str
    version_id: _Version


class DeletePolicyVersion(Parameters, frozen=True):
    policy_arn: str
    version_id: _Version


class ListPolicyVersions(Paged, frozen=True, kw_only=True):
    policy_arn: str


class TagPolicy(Parameters, frozen=True):
    policy_arn: str
    tags: tuple[Tag, ...]


class UntagPolicy(Parameters, frozen=True):
    policy_arn: str
    tag_keys: tuple[str, ...]


class ListPolicyTags(Paged, frozen=True, kw_only=True):
    policy_arn: str


class ListEntitiesForPolicy(Paged, frozen=True, kw_only=True):
    policy_arn: str
    entity_filter: Literal["", "User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy"] = ""
    path_prefix: str = "/"
    policy_usage_filter: Literal["", "PermissionsPolicy", "PermissionsBoundary"] = ""


def _on(_: Call, request: GetPolicy) -> str:
    return request.policy_arn


# It grants, because a session may still name a deleted policy of this name.
@action(
    IAM,
    CreatePolicy,
    Impact.GRANT,
    on=lambda call, request: arn(call, f"policy{request.path}{request.policy_name}"),
)
async def create_policy(call: Call, request: CreatePolicy) -> Tree:
    registry, name = call.services.ports.registry, scoped(call.caller.user, request.policy_name)
    text, tags = checked(request.policy_document), tagged((), request.tags)
    # Operators attach policies by their names alone: those that are ready-made must not get another meaning.
    if name in ACTIONS or queries.policy(registry.view(), name) is not None:
        raise S3Error("EntityAlreadyExists", f"A policy called {request.policy_name} already exists.")
    if len(await registry.scan(lambda reader: own_policies(call, reader))) >= limits.policies_max:
        raise S3Error("LimitExceeded", f"Cannot exceed quota for PoliciesPerAccount: {limits.policies_max}")
    versions = ((1, call.services.ports.clock.now(), ""),)
    await registry.propose(PutPolicy(name, text, 0, request.path, request.description, tags, versions))
    return {"Policy": shown_policy(call, name, [])}


@action(IAM, GetPolicy, Impact.READ, on=_on)
async def get_policy(call: Call, request: GetPolicy) -> Tree:
    stored = stored_policy(call, request.policy_arn)
    return {"Policy": shown_policy(call, stored, await holders(call, stored))}


@action(IAM, ListPolicies, Impact.READ, on=lambda call, request: arn(call, f"policy{request.path_prefix}"))
async def list_policies(call: Call, request: ListPolicies) -> Tree:
    people = await holders(call)
    rows: list[tuple[str, Node]] = []
    for name in await policies_of(call):
        if request.scope != "All" and (request.scope == "AWS") != name.startswith(READY_MADE):
            continue
        used = [who for who in people if _has(who, name, request.policy_usage_filter)]
        shown = shown_policy(call, name, people)
        if str(shown["Path"]).startswith(request.path_prefix) and (used or not request.only_attached):
            rows.append((f"{shown['PolicyName']} {shown['Arn']}", shown))
    return page(request, "Policies", rows)


async def policies_of(call: Call) -> list[str]:
    """The stored names of all policies that the account may attach."""
    own = await call.services.ports.registry.scan(lambda reader: own_policies(call, reader))
    return [*(each.name for each in own), *(f"{READY_MADE}{name}" for name in ACTIONS)]


@action(IAM, DeletePolicy, Impact.CHANGE, on=_on)
async def delete_policy(call: Call, request: DeletePolicy) -> None:
    found = _changeable(call, request.policy_arn)
    if len(found.versions) > 1:
        raise S3Error("DeleteConflict", "This policy has more than one version. Delete the other versions first.")
    await call.services.ports.registry.propose(PutPolicy(found.name, "", found.revision))


@action(IAM, CreatePolicyVersion, Impact.GRANT, on=_on)
async def create_policy_version(call: Call, request: CreatePolicyVersion) -> Tree:
    found, text = _changeable(call, request.policy_arn), checked(request.policy_document)
    if len(found.versions) >= limits.policy_versions_max:
        raise S3Error("LimitExceeded", f"A managed policy can have up to {limits.policy_versions_max} versions.")
    number, now = found.versions_count + 1, call.services.ports.clock.now()
    added = replace(found, versions=(*found.versions, (number, now, text)), versions_count=number)
    await _put(call, _switched(added, number) if request.set_as_default else added)
    return {"PolicyVersion": _version(number, now, is_default=request.set_as_default)}


@action(IAM, GetPolicyVersion, Impact.READ, on=_on)
async def get_policy_version(call: Call, request: GetPolicyVersion) -> Tree:
    found = _policy(call, stored_policy(call, request.policy_arn))
    number, time, text = _numbered(found, request.version_id)
    shown = _version(number, time, is_default=not text)
    return {"PolicyVersion": {"Document": shown_document(text or found.text), **shown}}


@action(IAM, ListPolicyVersions, Impact.READ, on=_on)
async def list_policy_versions(call: Call, request: ListPolicyVersions) -> Tree:
    found = _policy(call, stored_policy(call, request.policy_arn))
    rows = ((f"v{number}", _version(number, time, is_default=not text)) for number, time, text in found.versions)
    return page(request, "Versions", rows)


@action(IAM, SetDefaultPolicyVersion, Impact.GRANT, on=_on)
async def set_default_policy_version(call: Call, request: SetDefaultPolicyVersion) -> None:
    found = _changeable(call, request.policy_arn)
    await _put(call, _switched(found, _numbered(found, request.version_id)[0]))


@action(IAM, DeletePolicyVersion, Impact.CHANGE, on=_on)
async def delete_policy_version(call: Call, request: DeletePolicyVersion) -> None:
    found = _changeable(call, request.policy_arn)
    gone = _numbered(found, request.version_id)
    if not gone[2]:
        raise S3Error("DeleteConflict", "Cannot delete the default version of a policy.")
    await _put(call, replace(found, versions=tuple(each for each in found.versions if each != gone)))


@action(IAM, TagPolicy, Impact.CHANGE, on=_on)
async def tag_policy(call: Call, request: TagPolicy) -> None:
    found = _changeable(call, request.policy_arn)
    await _put(call, replace(found, tags=tagged(found.tags, request.tags)))


@action(IAM, UntagPolicy, Impact.CHANGE, on=_on)
async def untag_policy(call: Call, request: UntagPolicy) -> None:
    found = _changeable(call, request.policy_arn)
    await _put(call, replace(found, tags=untagged(found.tags, request.tag_keys)))


@action(IAM, ListPolicyTags, Impact.READ, on=_on)
async def list_policy_tags(call: Call, request: ListPolicyTags) -> Tree:
    found = _policy(call, stored_policy(call, request.policy_arn))
    return page(request, "Tags", ((name, {"Key": name, "Value": value}) for name, value in found.tags))


@action(IAM, ListEntitiesForPolicy, Impact.READ, on=_on)
async def list_entities_for_policy(call: Call, request: ListEntitiesForPolicy) -> Tree:
    """Its pages have users, groups and roles together."""
    name, word = stored_policy(call, request.policy_arn), request.entity_filter
    found = [
        (f"{who.name}/{who.kind}", who)
        for who in await holders(call, name)
        if _has(who, name, request.policy_usage_filter)
        if who.rights.path.startswith(request.path_prefix) and word in ("", who.kind)
    ]
    shown, place = cut(request, found)
    return place | {
        f"Policy{kind}s": {
            "member": [{f"{kind}Name": who.name, f"{kind}Id": who.id} for who in shown if who.kind is kind]
        }
        for kind in Kind
    }


async def holders(call: Call, policy: str = READY_MADE) -> list[Entity]:
    """Who may have a policy: all users, groups and roles of the account if it is ready-made, and by default."""
    head = call.caller.user

    def found(reader: Reader) -> list[Entity]:
        if policy.startswith(READY_MADE):
            return [who for kind in Kind for who in everyone(reader, head, kind)]
        return [who for holder in holders_of(reader, policy) if (who := of_holder(reader, holder)) is not None]

    return await call.services.ports.registry.scan(found)


def _has(who: Entity, policy: str, usage: str = "") -> bool:
    """`usage`: as its parameter; empty: any."""
    return (policy in who.rights.policies and usage != "PermissionsBoundary") or (
        policy == who.rights.boundary and usage != "PermissionsPolicy"
    )


def own_policies(call: Call, reader: Reader) -> list[NamedPolicy]:
    """The policies of the account."""
    found = named_policies(reader, scoped(call.caller.user, ""))
    return list(islice((each for each in found if is_in(call.caller.user, each.name)), limits.policies_max))


_FIRST: Final = ((1, Instant(0), ""),)


def _policy(call: Call, stored: str) -> NamedPolicy:
    """Raises S3Error NoSuchEntity."""
    if stored.startswith(READY_MADE):
        text = text_of(stored.removeprefix(READY_MADE))
        return NamedPolicy(0, stored, text, Instant(0), versions=_FIRST)
    found = queries.policy(call.services.ports.registry.view(), stored)
    if found is None:
        raise S3Error("NoSuchEntity", f"Policy {bare(stored)} does not exist.")
    return found if found.versions else replace(found, versions=((1, found.created_at, ""),))


def _changeable(call: Call, policy_arn: str) -> NamedPolicy:
    """Raises S3Error: NoSuchEntity, AccessDenied."""
    stored = stored_policy(call, policy_arn)
    if stored.startswith(READY_MADE):
        raise S3Error("AccessDenied", f"{policy_arn} is ready-made and cannot be changed.")
    return _policy(call, stored)


async def _put(call: Call, policy: NamedPolicy) -> None:
    command = PutPolicy(
        policy.name,
        policy.text,
        policy.revision,
        policy.path,
        policy.description,
        policy.tags,
        policy.versions,
        policy.versions_count,
    )
    await propose_within_limit(call.services.ports, command)


def _switched(policy: NamedPolicy, number: int) -> NamedPolicy:
    """The same with another version that counts. The text of that one is in the policy itself."""
    texts = {each: text or policy.text for each, _, text in policy.versions}
    versions = tuple((each, time, "" if each == number else texts[each]) for each, time, _ in policy.versions)
    return replace(policy, text=texts[number], versions=versions)


def _numbered(policy: NamedPolicy, version_id: str) -> tuple[int, Instant, str]:
    """Raises S3Error NoSuchEntity."""
    found = next((each for each in policy.versions if f"v{each[0]}" == version_id), None)
    if found is None:
        raise S3Error("NoSuchEntity", f"Policy {bare(policy.name)} version {version_id} does not exist.")
    return found


def _version(number: int, time: Instant, *, is_default: bool) -> dict[str, Node]:
    return {
        "VersionId": f"v{number}",
        "IsDefaultVersion": str(is_default).lower(),
        "CreateDate": dates.iso_date(time),
    }


def shown_versions(call: Call, stored: str) -> list[Node]:
    """All versions of a policy, with their texts."""
    found = _policy(call, stored)
    return [
        {"Document": shown_document(text or found.text), **_version(number, time, is_default=not text)}
        for number, time, text in found.versions
    ]


def shown_policy(call: Call, stored: str, people: list[Entity]) -> dict[str, Node]:
    found, name = _policy(call, stored), bare(stored.removeprefix(READY_MADE))
    return {
        "PolicyName": name,
        "PolicyId": identifier("ANPA", stored, str(found.created_at)),
        "Arn": arn_of_policy(call, stored),
        "Path": found.path,
        "DefaultVersionId": next(f"v{number}" for number, _, text in found.versions if not text),
        "AttachmentCount": str(sum(_has(who, stored, "PermissionsPolicy") for who in people)),
        "PermissionsBoundaryUsageCount": str(sum(_has(who, stored, "PermissionsBoundary") for who in people)),
        "IsAttachable": "true",
        **({"Description": found.description} if found.description else {}),
        "CreateDate": dates.iso_date(found.created_at),
        "UpdateDate": dates.iso_date(found.changed_at),
        **shown_tags(found.tags),
    }
