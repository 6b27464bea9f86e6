"""Whom a policy names: users, roles, accounts and services that exist.        Floor: auth.

Called by: operations, iam, admin.
Law: a principal is accepted only if some caller has exactly this name, so no statement silently applies to no one.
The one exception is an Allow for another service of Amazon.
Source: IAM User Guide, "AWS JSON policy elements: Principal".
"""

import re
from collections.abc import Iterable
from typing import Final
from urllib.parse import unquote

from mys3d.auth.identities import acting_as, without_policies
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT, account_number, bare
from mys3d.model.names import UserId
from mys3d.policy.delivery import Service
from mys3d.policy.facts import names_of
from mys3d.policy.language import EVERYONE, Policy
from mys3d.registry import queries
from mys3d.registry.accounts import PROVIDERS
from mys3d.registry.owners import owner_element
from mys3d.registry.rights import of_role
from mys3d.registry.transaction import Reader

EXPECTED: Final = Message("policy.existing-principal")
_ACCOUNT: Final = re.compile(r"([0-9]{12})|arn:aws:iam::([0-9]{12}):root")
_USER: Final = re.compile(r"arn:aws:iam::([0-9]{12}|):user/(?:.*/)?([^/]+)")
_ROLE: Final = re.compile(r"arn:aws:iam::([0-9]{12}):role(/(?:.*/)?)([^/]+)")
_SESSION: Final = re.compile(r"arn:aws:sts::([0-9]{12}):assumed-role/([^/]+)/[A-Za-z0-9_+=,.@-]{2,64}")
_PROVIDER: Final = re.compile(r"arn:aws:iam::([0-9]{12}):oidc-provider/(.+)")
_SERVICE: Final = re.compile(r"[a-z0-9.-]+\.amazonaws\.com")
_ALWAYS: Final = frozenset((EVERYONE, "arn:aws:iam:::root", *(service.value for service in Service)))


def named_in(policy: Policy) -> set[str]:
    """The principals of a policy that have to be looked up.

    An Allow may name any service of Amazon, as files written for Amazon do: it gives nothing to any caller here.
    """
    return {
        name
        for each in policy.statements
        for name in each.principals or ()
        if each.is_deny or each.is_not_principals or _SERVICE.fullmatch(name) is None
    } - _ALWAYS


def unknown_among(reader: Reader, names: Iterable[str], *, has_providers: bool = False) -> list[str]:
    """The names that no caller has. `has_providers`: OpenID providers count, as in a trust policy. Reads all users."""
    heads = {user.id for user in queries.users(reader) if not user.account}
    accounts = {ROOT_ACCOUNT, *map(account_number, heads)}
    root = queries.root_credential(reader)
    ids = {*heads, *([] if root is None else [owner_element(reader, UserId(root.access_key))["ID"]])}

    def is_known(name: str) -> bool:
        if account := _ACCOUNT.fullmatch(name):
            return (account[1] or account[2]) in accounts
        if provider := _PROVIDER.fullmatch(name):
            return has_providers and PROVIDERS.of(reader, provider[1], provider[2]) is not None
        return name in _ALWAYS or name in ids or _is_user(reader, name) or _is_role(reader, name)

    return [name for name in sorted(names) if not is_known(name)]


def _is_user(reader: Reader, name: str) -> bool:
    arn = _USER.fullmatch(name)
    if arn is None:
        return False
    is_roots = arn[1] in ("", ROOT_ACCOUNT)
    user = queries.find_user(reader, unquote(arn[2]) if is_roots else f"{arn[1]}/{arn[2]}")
    return user is not None and name in names_of(without_policies(reader, acting_as(reader, user.id)), "", user.name)[0]


def _is_role(reader: Reader, name: str) -> bool:
    role, session = _ROLE.fullmatch(name), _SESSION.fullmatch(name)
    arn = role or session
    if arn is None:
        return False
    called = arn.groups()[-1]
    rights = queries.rights(reader, of_role(called if arn[1] == ROOT_ACCOUNT else f"{arn[1]}/{called}"))
    return rights is not None and bare(rights.name) == called and (role is None or role[2] == rights.path)
