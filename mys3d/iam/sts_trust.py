"""Roles by their ARNs, and whether they trust someone.        Floor: iam. Called by: sts files.

Law: no one assumes a role that does not trust them, root included. Who is trusted by name may do it at once; who is
trusted as part of an account needs a policy that allows it, and so does everyone from another account.
Source: IAM User Guide, "Cross-account policy evaluation logic", "Roles terms and concepts".
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from mys3d.auth.decisions import in_slices, is_name_foreign
from mys3d.auth.identities import without_policies
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT, Rights, account_number, bare, scoped
from mys3d.model.names import AccessKey, UserId
from mys3d.operations.answers import owner_element
from mys3d.operations.call import Call
from mys3d.policy.decide import Resource
from mys3d.policy.facts import Principal, facts_of, names_of, unclaimed
from mys3d.policy.language import EVERYONE, Request
from mys3d.policy.stored import Kind, stored
from mys3d.registry import queries
from mys3d.registry.rights import of_role
from mys3d.registry.transaction import Reader

_ARN: Final = re.compile(r"arn:aws:iam::([0-9]{12}|):role(/|/[!-~]{1,510}/)([\w+=,.@-]{1,64})", re.ASCII)
_EXAMPLE_ACCOUNT: Final = re.compile(r"arn:aws:iam::(123456789012|111122223333):")  # of Amazon's documentation
_LOOKS_REAL: Final = re.compile(r"^arn:+aws[^:]*:+(iam|sts)|[0-9]{10}", re.IGNORECASE)  # or has an account number

Said = Mapping[str, tuple[str, ...]]  # condition keys in lower case, with their values


@dataclass(frozen=True, slots=True)
class Role:
    """A role that someone wants to assume."""

    head: UserId  # of its account
    holder: str
    rights: Rights
    arn: str

    @property
    def name(self) -> str:
        return bare(self.rights.name)

    @property
    def account(self) -> str:
        return account_number(self.head)

    def acting(self, call: Call) -> Call:
        """The same request as one of the role's account, where its policies are looked up."""
        return replace(call, caller=Principal(AccessKey(""), self.head, is_root=False, member=self.holder))


def account_of(role_arn: str) -> str:
    """The number of a role's account. Without one it is root's. Raises S3Error ValidationError."""
    found = _ARN.fullmatch(role_arn)
    if found is None:
        raise S3Error("ValidationError", Message("sts.role-arn", found=role_arn[:200]))
    return found[1] or ROOT_ACCOUNT


def is_placeholder(reader: Reader, head: UserId, role_arn: str) -> bool:
    """True for an ARN that is only there because an SDK requires one, such as `arn:xxx:xxx:xxx:xxxx`.

    Anything that could be a mistyped or deleted role is not one: its sender expects the limits of that role. `head`:
    of the caller's account.
    """
    if not role_arn.startswith("arn:") or (_LOOKS_REAL.search(role_arn) and not _EXAMPLE_ACCOUNT.match(role_arn)):
        return False
    name = bare(role_arn.strip().rstrip("/").rpartition(":")[2])
    return queries.rights(reader, of_role(scoped(head, name))) is None


async def role_of(call: Call, role_arn: str) -> Role:
    """Raises S3Error: ValidationError; AccessDenied: there is none."""
    found = await call.services.ports.registry.scan(lambda reader: find_role(reader, role_arn))
    if found is None:
        raise refused(call, role_arn, "there is no such role")
    return found


def find_role(reader: Reader, role_arn: str) -> Role | None:
    """May walk through all users. Raises S3Error ValidationError."""
    number = account_of(role_arn)
    folder, name = role_arn.partition(":role")[2].rpartition("/")[::2]
    path, head = f"{folder}/", _head_of(reader, number)
    if head is None:
        return None
    holder = of_role(scoped(head, name))
    rights = queries.rights(reader, holder)
    if rights is None or (rights.path, bare(rights.name)) != (path, name):
        return None
    return Role(head, holder, rights, f"arn:aws:iam::{number}:role{path}{name}")


def _head_of(reader: Reader, number: str) -> UserId | None:
    """The user whose account has this number."""
    if number == ROOT_ACCOUNT:
        root = queries.root_credential(reader)
        return None if root is None else UserId(root.access_key)
    return next(
        (user.id for user in queries.users(reader) if not user.account and account_number(user.id) == number), None
    )


async def check_trusted(call: Call, role: Role, said: Said) -> None:
    """Raise S3Error AccessDenied unless the caller may assume a role. `said`: of the request, for conditions."""
    caller = without_policies(call.services.ports.registry.view(), call.caller)
    shown = owner_element(call.services.ports.registry.view(), caller.user)
    own, account = names_of(caller, shown["ID"], shown["DisplayName"])
    own |= {EVERYONE}
    is_named = True
    for action in _needed(call.action, said):
        if not await _is_allowed(call, role, action, own | account, said):
            raise refused(call, role.arn, f"its trust policy does not allow {action} to the caller")
        is_named = is_named and await _is_allowed(call, role, action, own, said)
    context = replace(call.context, said={key: values[0] for key, values in said.items()})
    verdict = await replace(call, context=context).decide(Resource(arn=role.arn))
    is_near = caller.account == role.account and is_named
    if not verdict.is_allowed and (not is_near or verdict.is_denied):
        call.event.refusal = verdict
        raise refused(call, role.arn, "no policy of the caller allows it, or one denies it")


async def check_federated(call: Call, role: Role, provider: str, said: Said) -> None:
    """Raise S3Error AccessDenied unless a role trusts users of a provider, which is named by its ARN."""
    for action in _needed(call.action, said):
        if not await _is_allowed(call, role, action, frozenset((provider,)), said):
            raise refused(call, role.arn, f"its trust policy does not allow {action} to this user of {provider}")


def _needed(action: str, said: Said) -> tuple[str, ...]:
    """What the trust policy has to allow."""
    tagging = ("sts:TagSession",) if "aws:tagkeys" in said else ()
    return (action, *tagging, *(("sts:SetSourceIdentity",) if "sts:sourceidentity" in said else ()))


async def _is_allowed(call: Call, role: Role, action: str, names: frozenset[str], said: Said) -> bool:
    """What the trust policy of a role says to someone with these names."""
    caller = without_policies(call.services.ports.registry.view(), call.caller)
    name = "" if caller.identity is None else caller.identity.name
    further = facts_of(caller, name, (), call.context, role.head)
    tags = {
        f"{service}:resourcetag/{key.lower()}": (value,)
        for key, value in role.rights.tags
        for service in ("aws", "iam")
    }

    def facts(key: str) -> tuple[str, ...] | None:
        return said.get(key) or tags.get(key) or further(key)

    is_foreign = is_name_foreign(call.services.ports.registry.view(), caller, name, role.head)
    request = Request(names, action.lower(), role.arn, facts, unclaimed(facts) if is_foreign else None)
    policy = stored(role.rights.trust, Kind.TRUST, is_strict=role.rights.trust_maps_audience)
    found = await in_slices(policy.deciding(request), call.event.budget)
    return found is not None and not found.is_deny


def refused(call: Call, role_arn: str, why: str) -> S3Error:
    """The refusal of a role. Strangers are not told whether it exists: the reason is for the audit log."""
    call.event.fields = {**call.event.fields, "why": why}
    return S3Error("AccessDenied", Message("sts.role-refused", action=call.action, role=role_arn))
