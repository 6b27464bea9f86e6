"""Policies whose Deny can match nothing, and those of release 0.2 whose Deny protects less than it does at MinIO.

Invariant: after its remedy a policy is no longer named. Release 0.2 did not record through which API a policy came, so
one that was never meant for MinIO can be named too.
"""

import json
from collections.abc import Iterator
from itertools import islice

from mys3d import limits
from mys3d.admin.access.tag_warnings import all_policies
from mys3d.duties.monitoring.deny_warnings import all_holders, deny_problems
from mys3d.messages import Message
from mys3d.model.access import is_minio_policy, is_scoped
from mys3d.policy.stored import Kind, StoredPolicy, stored
from mys3d.policy.weaker_denies import weaker_deny
from mys3d.registry import keyring
from mys3d.registry.rights import are_policies_strict
from mys3d.registry.transaction import Reader


def deny_warnings(reader: Reader) -> list[Message]:
    """One warning for each such policy, up to a limit. Reads all policies and access keys."""
    when = "" if are_policies_strict(reader) else Message("policy_warnings.after-upgrade")
    weak = list(islice(_weak(reader), limits.weak_denies_max + 1))
    warnings = [
        Message("policy_warnings.weaker-deny", policy=place, gap=gap, when=when, remedy=remedy)
        for place, gap, remedy in weak
    ]
    if len(weak) > limits.weak_denies_max:
        warnings[-1] = Message("policy_warnings.more-weaker-denies")
    return warnings


def ineffective_deny_warnings(reader: Reader) -> list[Message]:
    """What a status says of such policies, for more of them and from the present rows. Reads all policies."""
    problems = (problem for holder in all_holders(reader) for problem in deny_problems(reader, holder))
    return [problem.explanation.text for problem in islice(problems, limits.weak_denies_max)]


def _weak(reader: Reader) -> Iterator[tuple[Message, Message, Message]]:
    """Where each policy is, what it does not deny, and the remedy."""
    for place, policy in all_policies(reader):
        name = str(place.values["name"]) if place.is_a("policy_warnings.named") else ""
        if not isinstance(policy, StoredPolicy) or policy.is_strict or is_scoped(name):
            continue
        if gap := weaker_deny(policy, is_of_bucket=policy.kind is Kind.BUCKET):
            command = Message("policy_warnings.store-as-minio", name=name)
            yield (place, gap, command if name else Message("policy_warnings.extend-deny"))
    after = ""
    while credentials := keyring.credentials(reader, after, limits.keys_per_user_max):
        for each in credentials:
            if _is_from_mc(each.policy) and (gap := weaker_deny(stored(each.policy), is_of_bucket=False)):
                command = Message("policy_warnings.send-again", access_key=each.access_key)
                yield Message("policy_warnings.of-key", access_key=each.access_key), gap, command
        after = credentials[-1].access_key


def _is_from_mc(text: str) -> bool:
    """A key does not say which release stored its policy. MinIO's API of release 0.2 wrote them all in one form."""
    return text.startswith('{"') and not is_minio_policy(text) and text == json.dumps(json.loads(text))
