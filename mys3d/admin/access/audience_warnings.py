"""Policies that read the audience of a token as release 0.2 did.

Invariant: a policy is named only if a change of its text would change which tokens or sessions it admits.
"""

from collections.abc import Iterator
from itertools import islice

from mys3d import limits
from mys3d.admin.access.tag_warnings import all_policies
from mys3d.messages import Message
from mys3d.model.access import bare
from mys3d.policy.stored import Kind, StoredPolicy, stored
from mys3d.registry.rights import are_policies_strict, named, of_role
from mys3d.registry.transaction import Reader


def audience_warnings(reader: Reader) -> list[Message]:
    """One warning for each such policy, up to a limit. Reads all policies."""
    places = list(islice(_places(reader), limits.audience_warnings_max + 1))
    when = "" if are_policies_strict(reader) else Message("policy_warnings.after-upgrade")
    warnings = [Message("policy_warnings.audience", policy=place, when=when) for place in places]
    if len(places) > limits.audience_warnings_max:
        warnings[-1] = Message("policy_warnings.more-audiences")
    return warnings


def _places(reader: Reader) -> Iterator[Message]:
    for role in named(reader, of_role("")):
        if not role.trust or role.trust_maps_audience:
            continue
        statements = stored(role.trust, Kind.TRUST).statements
        # The check of the provider's client ids differs too, so a role counts even without a condition.
        is_federated = any(":oidc-provider/" in name for each in statements for name in each.principals or ())
        if is_federated or any(each.maps_audience for each in statements):
            account = role.name.rpartition("/")[0]
            trust = Message("policy_warnings.trust", role=bare(role.name))
            yield Message("policy_warnings.in-account", policy=trust, account=account) if account else trust
    for place, policy in all_policies(reader):
        if isinstance(policy, StoredPolicy) and not policy.is_strict:
            as_new = stored(policy.text, policy.kind)
            if any(each.maps_audience for each in as_new.statements):
                yield place
