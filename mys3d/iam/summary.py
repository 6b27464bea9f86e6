"""The account as a whole, and what accounts of AWS have and those here do not.        Floor: iam. Called by: front.

Law: what this store does not have is an empty list, or a NoSuchEntity: scripts and Terraform ask for it before they
delete a user or role.
"""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.iam.account import Kind, arn, everyone, find
from mys3d.iam.actions import IAM, action
from mys3d.iam.entities import Name, Paged
from mys3d.iam.policies import own_policies
from mys3d.iam.users import user_or_caller
from mys3d.iam.wire import Parameters
from mys3d.model.declarations import Impact
from mys3d.operations.call import Call
from mys3d.registry.accounts import PROVIDERS, AccountDocument
from mys3d.registry.transaction import Reader
from mys3d.s3.xml import Node, Tree

_Alias = Annotated[str, Meta(pattern=r"^[a-z0-9]([a-z0-9-]{1,61}[a-z0-9])\Z")]


class Alias(msgspec.Struct, frozen=True, array_like=True):
    """The name that an account has given itself."""

    text: str


_ALIASES: Final = AccountDocument("alias", Alias)
_ONLY: Final = "account"  # an account has one


class GetAccountSummary(Parameters, frozen=True):
    pass


class ListAccountAliases(Paged, frozen=True):
    pass


class CreateAccountAlias(Parameters, frozen=True):
    account_alias: _Alias


class DeleteAccountAlias(Parameters, frozen=True):
    account_alias: _Alias


class GetAccountPasswordPolicy(Parameters, frozen=True):
    pass


def _account(call: Call, _: Parameters) -> str:
    return arn(call, "*")


@action(IAM, GetAccountSummary, Impact.READ, on=_account)
async def get_account_summary(call: Call, _: GetAccountSummary) -> Tree:
    def counts(reader: Reader) -> dict[str, int]:
        head = call.caller.user
        found = {f"{kind}s": len(everyone(reader, head, kind)) for kind in Kind}
        return found | {
            "Policies": len(own_policies(call, reader)),
            "Providers": len(PROVIDERS.all(reader, call.caller.account)),
        }

    quotas = {
        "UsersQuota": limits.users_max,
        "GroupsQuota": limits.policies_max,
        "RolesQuota": limits.policies_max,
        "PoliciesQuota": limits.policies_max,
        "AccessKeysPerUserQuota": limits.keys_per_user_max,
        "GroupsPerUserQuota": limits.policies_per_holder_max,
        "AttachedPoliciesPerUserQuota": limits.policies_per_holder_max,
        "VersionsPerPolicyQuota": limits.policy_versions_max,
        "MFADevices": 0,
        "AccountMFAEnabled": 0,
    }
    found = await call.services.ports.registry.scan(counts) | quotas
    entries: list[Node] = [{"key": name, "value": str(value)} for name, value in found.items()]
    return {"SummaryMap": {"entry": entries}}


@action(IAM, ListAccountAliases, Impact.READ, on=_account)
async def list_account_aliases(call: Call, _: ListAccountAliases) -> Tree:
    found = _ALIASES.of(call.services.ports.registry.view(), call.caller.account, _ONLY)
    return {"IsTruncated": "false", "AccountAliases": {"member": [] if found is None else [found.text]}}


@action(IAM, CreateAccountAlias, Impact.CHANGE, on=_account)
async def create_account_alias(call: Call, request: CreateAccountAlias) -> None:
    registry = call.services.ports.registry
    await registry.propose(_ALIASES.put(registry.view(), call.caller.user, _ONLY, Alias(request.account_alias)))


@action(IAM, DeleteAccountAlias, Impact.CHANGE, on=_account)
async def delete_account_alias(call: Call, request: DeleteAccountAlias) -> None:
    registry = call.services.ports.registry
    found = _ALIASES.of(registry.view(), call.caller.account, _ONLY)
    if found != Alias(request.account_alias):
        raise S3Error("NoSuchEntity", f"The account alias {request.account_alias} cannot be found.")
    await registry.propose(_ALIASES.put(registry.view(), call.caller.user, _ONLY, None))


@action(IAM, GetAccountPasswordPolicy, Impact.READ, on=_account)
async def get_account_password_policy(_: Call, __: GetAccountPasswordPolicy) -> None:
    raise S3Error("NoSuchEntity", "The Password Policy cannot be found: a password has 8 to 128 characters.")


class OfUser(Paged, frozen=True):
    """A list of something that a user could have."""

    user_name: Name | None = None


class ListMFADevices(OfUser, frozen=True):
    pass


class ListSigningCertificates(OfUser, frozen=True):
    pass


class ListSSHPublicKeys(OfUser, frozen=True):
    pass


class ListServiceSpecificCredentials(OfUser, frozen=True):
    service_name: str = ""
    all_users: bool = False


class ListVirtualMFADevices(Paged, frozen=True):
    assignment_status: str = ""


class ListInstanceProfiles(Paged, frozen=True):
    path_prefix: str = "/"


class ListInstanceProfilesForRole(Paged, frozen=True, kw_only=True):
    role_name: Name


class ListServerCertificates(Paged, frozen=True):
    path_prefix: str = "/"


class ListSAMLProviders(Parameters, frozen=True):
    pass


_OF_USERS: Final[dict[type[Parameters], str]] = {
    ListMFADevices: "MFADevices",
    ListSigningCertificates: "Certificates",
    ListSSHPublicKeys: "SSHPublicKeys",
    ListServiceSpecificCredentials: "ServiceSpecificCredentials",
}
_OF_ACCOUNTS: Final[dict[type[Parameters], str]] = {
    ListVirtualMFADevices: "VirtualMFADevices",
    ListInstanceProfiles: "InstanceProfiles",
    ListInstanceProfilesForRole: "InstanceProfiles",
    ListServerCertificates: "ServerCertificateMetadataList",
    ListSAMLProviders: "SAMLProviderList",
}


def _user(call: Call, request: OfUser) -> str:
    return user_or_caller(call, request.user_name)


async def _list_nothing(call: Call, request: Parameters) -> Tree:
    """Raises S3Error NoSuchEntity for a user that does not exist."""
    if isinstance(request, OfUser) and request.user_name is not None:
        find(call, Kind.USER, request.user_name)
    name = (_OF_USERS | _OF_ACCOUNTS)[type(request)]
    return {"IsTruncated": "false", name: {"member": []}}


for _record in _OF_USERS:
    action(IAM, _record, Impact.READ, on=_user)(_list_nothing)
for _record in _OF_ACCOUNTS:
    action(IAM, _record, Impact.READ, on=_account)(_list_nothing)
