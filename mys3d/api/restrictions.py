"""A credential never creates more access than it has.

Invariant: a caller is restricted by the expiry and the policy of its access key, by being a session, by the policy of
that session, and by permissions boundaries. A call that grants something is refused unless what it grants stays under
each of these restrictions. The policies attached to a user or role are no restriction: who may change them decides on
them.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple, assert_never

import msgspec

from mys3d.auth.decisions import in_slices
from mys3d.auth.identities import limits_of_credential, named_policy
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.access import bare
from mys3d.policy.coverage import Access, allows_everything, uncovered, whole_bucket
from mys3d.policy.facts import Principal
from mys3d.policy.language import Policy
from mys3d.policy.of_buckets import SPELLED
from mys3d.policy.wildcards import MANY, ONE
from mys3d.policy.work import Budget
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, of_user
from mys3d.registry.transaction import Reader

# A boundary that asks for one of these gives each user other rights, such as a folder of its own.
_PERSONAL: Final = frozenset(
    ("aws:username", "aws:userid", "aws:principalarn", "aws:principaltag", "aws:principaltype")
)


class ToIdentity(msgspec.Struct, frozen=True):
    """Keys, a password or permissions for one user or role of the caller's account."""

    boundaries: tuple[str, ...]  # the names of its boundary before and after the call; an empty name: it has none
    is_own_credential: bool = False  # a key or password of the caller itself


class ToAccount(msgspec.Struct, frozen=True):
    """Permissions for any users and roles of the caller's account, whatever their boundaries."""


class ToBucket(msgspec.Struct, frozen=True):
    """Access to a bucket or its objects for others."""

    bucket_arn: str
    access: tuple[Access, ...]
    is_one_version: bool = False  # of bytes that the caller can read now, so time adds nothing to it


class ToRole(msgspec.Struct, frozen=True):
    """A session of a role for the caller."""

    arn: str
    account: str
    boundary: str


class Unspecified(msgspec.Struct, frozen=True):
    """What a call grants unless it says more: anything to anyone."""


# None: this request of a granting call only takes access away.
Granted = ToIdentity | ToAccount | ToBucket | ToRole | Unspecified | None


class _Limit(NamedTuple):
    place: Message
    policy: Policy
    boundary: str = ""  # its name, if it is the boundary of the caller itself
    is_inherited: bool = False  # the boundary of the account's head, which holds for all users and roles in it


class Restrictions(NamedTuple):
    """What makes a credential weaker than its user or role."""

    account: str
    ends: Message | None  # why the credential is temporary; None: it is not
    limits: tuple[_Limit, ...]

    @property
    def may_renew(self) -> bool:
        """True when the credential may create keys for its own user: only boundaries limit it, which they keep."""
        return not self.ends and all(limit.boundary or limit.is_inherited for limit in self.limits)

    def check(self, granted: Granted) -> None:
        """Raise S3Error AccessDenied when `granted` may be more than the credential has."""
        if granted is None or (isinstance(granted, ToBucket) and not granted.access):
            return
        outlasts = not (isinstance(granted, ToRole) or (isinstance(granted, ToBucket) and granted.is_one_version))
        if self.ends and outlasts:
            raise S3Error("AccessDenied", Message("restrictions.outlasts", credential=self.ends))
        for limit in self.limits:
            if why := self._excess(limit, granted):
                raise S3Error("AccessDenied", Message("restrictions.limited", limit=limit.place, consequence=why))

    def _excess(
        self, limit: _Limit, granted: ToIdentity | ToAccount | ToBucket | ToRole | Unspecified
    ) -> Message | None:
        """The rest of a sentence that says how `granted` exceeds a limit. None: it does not."""
        match granted:
            case ToBucket():
                found = uncovered(limit.policy, granted.access, whole_bucket(granted.bucket_arn))
                return None if found is None else _cannot_give(found)
            case ToIdentity():
                is_own = granted.is_own_credential and (limit.boundary != "" or limit.is_inherited)
                if is_own or _is_kept(limit, granted.boundaries, is_in_account=True):
                    return None
            case ToRole():
                is_kept = _is_kept(limit, (granted.boundary,), is_in_account=granted.account == self.account)
                if is_kept or _names_role(limit.policy, granted.arn):
                    return None
                return Message("restrictions.role-not-named")
            case ToAccount():
                if _is_kept(limit, ("",), is_in_account=True):
                    return None
            case Unspecified():
                pass
            case _:
                assert_never(granted)
        if limit.boundary:
            return Message("restrictions.same-boundary-only")
        return Message("restrictions.unlimited-access")


async def restrictions_of(reader: Reader, caller: Principal, budget: Budget) -> Restrictions | None:
    """None: the credential may do all that its user or role may, for as long as that exists. Raises S3Error."""
    ends, found = _why_temporary(reader, caller), []
    for limit in [*_limits(reader, caller)]:
        policy = Policy(await in_slices(limit.policy.reading(), budget))
        if not allows_everything(policy):
            found.append(limit._replace(policy=policy))
    return Restrictions(caller.account, ends, tuple(found)) if ends or found else None


def _why_temporary(reader: Reader, caller: Principal) -> Message | None:
    """A role has no other credentials than sessions, and a person in the console none but the cookie."""
    session = caller.via
    name = caller.access_key if session is None else session.key
    key = queries.credential(reader, name) if name else None
    if key is not None and key.expires_at is not None:
        return Message("restrictions.expiring-key")
    if session is not None and (session.is_derived or not (session.name or session.is_console)):
        return Message("restrictions.session")
    return None


def _limits(reader: Reader, caller: Principal) -> Iterator[_Limit]:
    for place, policy in limits_of_credential(reader, caller):
        yield _Limit(place.message, policy)
    head = queries.rights(reader, of_user(caller.user))
    if head is not None and head.boundary:
        yield _Limit(_called(head.boundary), named_policy(reader, head.boundary), is_inherited=True)
    own = queries.rights(reader, caller.member) if caller.member else None
    if own is not None and own.boundary:
        yield _Limit(_called(own.boundary), named_policy(reader, own.boundary), own.boundary)


def _called(boundary: str) -> Message:
    return Message("restrictions.boundary", name=bare(boundary.removeprefix(READY_MADE)))


def _is_kept(limit: _Limit, boundaries: tuple[str, ...], *, is_in_account: bool) -> bool:
    """True when the limit is a boundary, and means the same for the users or roles that gain."""
    is_same = limit.boundary != "" and all(each == limit.boundary for each in boundaries)
    return (is_same or (limit.is_inherited and is_in_account)) and not limit.policy.may_ask(_PERSONAL)


def _names_role(policy: Policy, arn: str) -> bool:
    """True when the author of a limit meant it to lead to this role. A role would not keep a Deny."""
    if any(each.is_deny for each in policy.statements):
        return False
    naming = tuple(
        each
        for each in policy.statements
        if MANY not in each.actions and any(a.startswith("sts:") for a in each.actions)
    )
    return uncovered(Policy(naming), (Access("sts:assumerole", arn),)) is None


def _cannot_give(access: Access) -> Message:
    patterns = (SPELLED.get(access.action, access.action), access.resource)
    action, resource = (pattern.replace(MANY, "*").replace(ONE, "?") for pattern in patterns)
    return Message("restrictions.cannot-give", action=action, resource=resource)
