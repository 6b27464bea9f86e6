"""Access decisions by the policies that are applied on this node.        Floor: engine. Called by: every API, duties.

Law: the policies of the caller and of the bucket are looked up for each decision, so a revoked permission no longer
counts once that is applied.
"""

from functools import lru_cache

from msgspec.structs import replace

from mys3d import limits
from mys3d.engine.identities import identified
from mys3d.model.buckets import Bucket
from mys3d.policy.decide import ANONYMOUS, Attached, Resource, Verdict, decide, is_abroad
from mys3d.policy.facts import Context, Principal, names_of
from mys3d.policy.language import EVERYONE, Policy, parse_policy
from mys3d.ports import Ports
from mys3d.registry.documents import POLICY, BucketPolicy
from mys3d.registry.owners import owner_element
from mys3d.registry.transaction import Reader


@lru_cache(maxsize=limits.policies_kept)
def _parsed(document: BucketPolicy) -> Policy:
    return parse_policy(document.text, has_principals=True)


def policy_of(reader: Reader, bucket: Bucket) -> Policy | None:
    """The policy of a bucket, parsed once for all requests. None: it has none."""
    found = POLICY.of(reader, bucket.id)
    return None if found is None else _parsed(found)


async def decide_now(ports: Ports, caller: Principal, action: str, resource: Resource, context: Context) -> Verdict:
    """Decide on a request by the rights that are applied here now."""
    return decide_at_once(ports, caller, action, resource, context)


def decide_at_once(ports: Ports, caller: Principal, action: str, resource: Resource, context: Context) -> Verdict:
    """The same for a page that only shows what its visitor may do, and cannot wait."""
    view, bucket = ports.registry.view(), resource.bucket
    caller = identified(view, caller)
    policy = None if bucket is None else policy_of(view, bucket)
    if bucket is not None and policy is not None:
        resource = replace(resource, attached=_attached(view, caller, bucket, policy))
    return decide(caller, action, resource, context)


def _attached(view: Reader, caller: Principal, bucket: Bucket, policy: Policy) -> Attached:
    """The policy of a bucket, and what it may call the caller."""
    if caller == ANONYMOUS:
        return Attached(policy, frozenset((EVERYONE,)), "")
    shown = owner_element(view, caller.user)
    own, account = names_of(caller, shown["ID"], shown["DisplayName"])
    if not caller.member or is_abroad(caller, bucket):
        own, account = own | account, frozenset()
    name = shown["DisplayName"] if caller.identity is None else caller.identity.name
    return Attached(policy, own | {EVERYONE}, name, account)
