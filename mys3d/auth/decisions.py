"""Access decisions by the policies that are applied on this node.        Floor: auth. Called by: every API, duties.

Law: the policies of the caller and of the bucket are looked up for each decision, so a revoked permission no longer
counts once that is applied. No decision holds the event loop for longer than a slice, and all decisions of a request
share one budget.
Source: docs/decisions/0046.
"""

from typing import Final, TypeVar

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.identities import identified_briefly, identifying
from mys3d.model.access import ROOT_ACCOUNT, account_number, scoped
from mys3d.model.acl import Acl, private_to
from mys3d.model.buckets import Bucket
from mys3d.model.names import UserId
from mys3d.policy.decide import ANONYMOUS, Attached, Resource, Verdict, decide, deciding, is_abroad
from mys3d.policy.facts import Context, Principal, names_of
from mys3d.policy.language import EVERYONE, Policy
from mys3d.policy.stored import Kind, stored
from mys3d.policy.work import Budget, Steps
from mys3d.ports import ObjectPorts
from mys3d.registry import cluster, users
from mys3d.registry.documents import POLICY
from mys3d.registry.owners import owner_element
from mys3d.registry.transaction import Reader
from mys3d.runtime.per_run import per_run

T = TypeVar("T")
_turn: Final = per_run(trio.Lock)
_POLICY_WORK: Final = 5  # of looking one up, and one more for each `_POLICY_CHARS` of it
_POLICY_CHARS: Final = 1024


def policy_of(reader: Reader, bucket: Bucket) -> Policy | None:
    """The policy of a bucket, parsed once for all requests. None: it has none."""
    found = POLICY.of(reader, bucket.id)
    return None if found is None else stored(found.text, Kind.BUCKET, is_strict=found.is_strict)


def with_effective_acls(reader: Reader, resource: Resource) -> Resource:
    """With `minio_access`, drop what the ACLs of an object and its bucket grant to others than their owners."""
    bucket, acl = resource.bucket, resource.acl
    if bucket is None or (acl is None and bucket.grants is None) or not cluster.settings(reader).has_minio_access:
        return resource
    return replace(resource, bucket=replace(bucket, grants=None), acl=acl and Acl(acl.owner, private_to(acl.owner)))


async def decide_now(
    ports: ObjectPorts,
    caller: Principal,
    action: str,
    resource: Resource,
    context: Context,
    budget: Budget | None = None,
) -> Verdict:
    """Decide on a request by the rights that are applied here now. `budget`: of its request; None: one of its own.

    Other tasks may run meanwhile. Raises S3Error AccessDenied when the budget is exhausted; Unavailable.
    """
    view, bucket = ports.registry.view(), resource.bucket
    resource = with_effective_acls(view, resource)
    known = identified_briefly(view, caller)
    policy = None if bucket is None else policy_of(view, bucket)
    if known is not None and known.identity is None and policy is None:
        return decide(known, action, resource, context)
    budget = Budget() if budget is None else budget
    if known is None:
        known = await in_slices(identifying(ports.registry.view, caller), budget)
        view = ports.registry.view()
        policy = None if bucket is None else policy_of(view, bucket)
    size, work = _measured(known, policy)
    budget.cover(size)
    budget.spent += work
    return await in_slices(deciding(known, action, _ruled(view, known, resource, policy), context), budget)


def decide_at_once(
    ports: ObjectPorts,
    caller: Principal,
    action: str,
    resource: Resource,
    context: Context,
    budget: Budget | None = None,
) -> Verdict:
    """The same for a page that only shows what its visitor may do, and cannot wait. So its budget is small."""
    view, bucket = ports.registry.view(), resource.bucket
    resource = with_effective_acls(view, resource)
    known = identified_briefly(view, caller)
    policy = None if bucket is None else policy_of(view, bucket)
    if known is not None and known.identity is None and policy is None:
        return decide(known, action, resource, context)
    budget = Budget(limits.decisions_at_once_work_max) if budget is None else budget
    if known is None:
        known = budget.finish(identifying(ports.registry.view, caller))
    budget.spent += _measured(known, policy)[1]
    return budget.finish(deciding(known, action, _ruled(view, known, resource, policy), context))


async def in_slices(steps: Steps[T], budget: Budget) -> T:
    """Run work on policies, and let others run after each slice. Raises S3Error AccessDenied: the budget is exhausted.

    Further slices take turns: however many requests need them, one round of the event loop runs one.
    """
    done = budget.advance(steps, limits.decision_slice_work)
    while done is None:
        async with _turn():
            budget.paused_at = budget.spent
            done = budget.advance(steps, limits.decision_slice_work)
    return done[0]


def _measured(caller: Principal, of_bucket: Policy | None) -> tuple[int, int]:
    """The characters of all policies of a decision, and the work that it took to look them up."""
    size, count = 0 if of_bucket is None else of_bucket.size, 1
    if caller.identity is not None:
        for _, policy in caller.identity.rights + caller.identity.limits:
            size += policy.size
            count += 1
    return size, count * _POLICY_WORK + size // _POLICY_CHARS


def _ruled(view: Reader, caller: Principal, resource: Resource, policy: Policy | None) -> Resource:
    if resource.bucket is None or policy is None:
        return resource
    return replace(resource, attached=_attached(view, caller, resource.bucket, policy))


def _attached(view: Reader, caller: Principal, bucket: Bucket, policy: Policy) -> Attached:
    """The policy of a bucket, and what it may call the caller."""
    if caller == ANONYMOUS:
        return Attached(policy, frozenset((EVERYONE,)), "")
    shown = owner_element(view, caller.user)
    own, account = names_of(caller, shown["ID"], shown["DisplayName"])
    if not caller.member or is_abroad(caller, bucket):
        own, account = own | account, frozenset()
    name = shown["DisplayName"] if caller.identity is None else caller.identity.name
    return Attached(policy, own | {EVERYONE}, name, account, is_name_foreign(view, caller, name, bucket.owner))


def is_name_foreign(view: Reader, caller: Principal, name: str, author: UserId) -> bool:
    """True when the account of `author` may mean someone else by the name of a caller.

    Every account names its own members. The names that operators give are unique, and count everywhere unless the
    author's account has a member of that name.
    """
    if caller.user == author or not caller.user:
        return False
    if caller.member and caller.account != ROOT_ACCOUNT:
        return True
    return account_number(author) != ROOT_ACCOUNT and users.user_named(view, scoped(author, name)) is not None
