"""All that an account has, in one list, for tools that audit it.        Floor: iam. Called by: front.

Source: IAM API Reference, GetAccountAuthorizationDetails.
"""

from collections.abc import Callable, Mapping
from typing import Final, Literal

from mys3d.iam.account import Entity, Kind, arn, arn_of_policy
from mys3d.iam.actions import IAM, action
from mys3d.iam.attached import shown_document
from mys3d.iam.entities import Paged, cut
from mys3d.iam.groups import shown_group
from mys3d.iam.policies import holders, policies_of, shown_policy, shown_versions
from mys3d.iam.roles import shown_role
from mys3d.iam.users import shown_user
from mys3d.model.access import bare
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.registry.rights import READY_MADE
from mys3d.s3.xml import Node, Tree

_Word = Literal["User", "Role", "Group", "LocalManagedPolicy", "AWSManagedPolicy"]
_SHOWN: Final[Mapping[Kind, Callable[[Call, Entity], Tree]]] = {
    Kind.USER: shown_user,
    Kind.GROUP: shown_group,
    Kind.ROLE: shown_role,
}


class GetAccountAuthorizationDetails(Paged, frozen=True):
    filter: tuple[_Word, ...] = ()  # empty: everything


@action(IAM, GetAccountAuthorizationDetails, Impact.READ, on=lambda call, _: arn(call, "*"))
async def get_account_authorization_details(call: Call, request: GetAccountAuthorizationDetails) -> Tree:
    people = await holders(call)
    found: list[tuple[str, Entity | str]] = [
        *((f"{who.kind}/{who.name}", who) for who in people if not request.filter or who.kind.value in request.filter),
        *((f"Policy/{name}", name) for name in await policies_of(call) if _is_wanted(request, name)),
    ]
    shown, place = cut(request, found)
    lists: dict[str, list[Node]] = {name: [] for name in (*(f"{kind}DetailList" for kind in Kind), "Policies")}
    for each in shown:
        if isinstance(each, Entity):
            lists[f"{each.kind}DetailList"].append(_details(call, each))
        else:
            lists["Policies"].append(
                {**shown_policy(call, each, people), "PolicyVersionList": {"member": shown_versions(call, each)}}
            )
    return place | {name: {"member": members} for name, members in lists.items()}


def _is_wanted(request: GetAccountAuthorizationDetails, policy: str) -> bool:
    word = "AWSManagedPolicy" if policy.startswith(READY_MADE) else "LocalManagedPolicy"
    return not request.filter or word in request.filter


def _details(call: Call, who: Entity) -> Tree:
    own: list[Node] = [
        {"PolicyName": name, "PolicyDocument": shown_document(text)} for name, text in sorted(who.rights.inline)
    ]
    attached: list[Node] = [
        {"PolicyName": bare(name.removeprefix(READY_MADE)), "PolicyArn": arn_of_policy(call, name)}
        for name in who.rights.policies
    ]
    groups: list[Node] = [bare(name) for name in who.rights.groups]
    return {
        **_SHOWN[who.kind](call, who),
        f"{who.kind}PolicyList": {"member": own},
        "AttachedManagedPolicies": {"member": attached},
        **({"GroupList": {"member": groups}} if who.kind is Kind.USER else {}),
    }
