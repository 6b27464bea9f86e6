"""Policies that grant access by tags which uploaders may be able to set.

Invariant: it warns only while some policy lets uploads carry tags without s3:PutObjectTagging: a ready-made one that is
in use, or one that release 0.2 has stored.
"""

from collections.abc import Iterator
from itertools import islice

from mys3d import limits
from mys3d.auth.decisions import policy_of
from mys3d.auth.identities import named_policy
from mys3d.messages import Message
from mys3d.model.names import UserId
from mys3d.policy.language import Policy
from mys3d.policy.stored import stored
from mys3d.policy.wildcards import matches
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, all_rights, named_policies, of_user
from mys3d.registry.transaction import Reader


def tag_warnings(reader: Reader) -> list[Message]:
    """One warning for each such policy, up to a limit. Reads all policies."""
    asking = (place for place, policy in all_policies(reader) if _asks_for_tags(policy))
    places = list(islice(asking, limits.tag_warnings_max))
    implying = (
        next((place for place, policy in all_policies(reader) if _implies_tags(policy)), None) if places else None
    )
    if implying is None:
        return []
    return [Message("policy_warnings.tags", policy=place, other=implying) for place in places]


def all_policies(reader: Reader) -> Iterator[tuple[Message, Policy]]:
    """The policies of buckets, users, groups and roles, each with words that name it. Not trust policies."""
    for bucket in queries.buckets(reader, "", limits.buckets_max):
        if (policy := policy_of(reader, bucket)) is not None:
            yield Message("policy_warnings.of-bucket", bucket=bucket.name), policy
    for row in named_policies(reader):
        yield Message("policy_warnings.named", name=row.name), stored(row.text, is_strict=row.is_strict)
    for holder, rights in all_rights(reader):
        who = queries.called(reader, UserId(holder[1:])) if holder == of_user(UserId(holder[1:])) else rights.name
        for name, text in rights.inline:
            yield (
                Message("policy_warnings.of-holder", name=name, holder=who),
                stored(text, is_strict=name in rights.strict),
            )
        for name in rights.policies:
            if name.startswith(READY_MADE):
                yield (
                    Message("policy_warnings.of-holder", name=name.removeprefix(READY_MADE), holder=who),
                    named_policy(reader, name),
                )


def _asks_for_tags(policy: Policy) -> bool:
    """An Allow for some tag grants by it, and so does a Deny for all others."""
    return any("s3:existingobjecttag" in each.keys for each in policy.statements)


def _implies_tags(policy: Policy) -> bool:
    def allows(action: str) -> bool:
        allowing = (each for each in policy.statements if not each.is_deny)
        return any(any(matches(one, action) for one in each.actions) != each.is_not_actions for each in allowing)

    return policy.implies_tags and allows("s3:putobject") and not allows("s3:putobjecttagging")
