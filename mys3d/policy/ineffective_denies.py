"""Finds a Deny that no request can match. Amazon refuses such a bucket policy, but earlier releases accepted it.

Invariant: what is reported is certain. Conditions, principals and the actions of other services than S3 are assumed to
match.
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Final

from mys3d.messages import Message
from mys3d.policy.language import Policy, Statement
from mys3d.policy.minio import places_of
from mys3d.policy.minio_actions import OF_ACCOUNTS
from mys3d.policy.of_buckets import OF_BUCKETS, OF_OBJECTS, SPELLED
from mys3d.policy.wildcards import ARN_PARTS, MANY, ONE, Pattern, matches

_WITHOUT_KEY: Final = OF_BUCKETS | {name.lower() for name in OF_ACCOUNTS}
_ALL: Final = _WITHOUT_KEY | OF_OBJECTS
Drops = Callable[[str], bool]  # whether the bucket of a name drops leading slashes


def ineffective_deny(policy: Policy, drops: Drops) -> Message | None:
    """Describe the first denied action of a policy that can match nothing. None: there is none."""
    sources: dict[int, list[Message | None]] = {}
    for place, statement in zip(places_of(policy.statements), policy.statements, strict=True):
        if statement.is_deny:
            sources.setdefault(place, []).extend(_faults(statement, drops))
    for faults in sources.values():
        # A statement from MinIO is translated into actions that its author never wrote, so one match is enough.
        if any(faults) and (all(faults) or not policy.has_minio_meaning):
            return next(filter(None, faults))
    return None


def _faults(statement: Statement, drops: Drops) -> list[Message | None]:
    """For each action, why it can match nothing, or None."""
    if statement.is_not_actions:
        return [None]
    possible = _ALL
    if not statement.is_not_resources and not statement.ignores_key:
        possible = frozenset[str]().union(*(_actions_on(resource, drops) for resource in statement.resources))
    return [_fault(statement, action, possible) for action in statement.actions if not action.startswith("minio:")]


def _fault(statement: Statement, action: str, possible: frozenset[str]) -> Message | None:
    if not action.startswith("s3:"):
        return None
    named = _named_by(action)
    if not named.isdisjoint(possible):
        return None
    written = SPELLED.get(action) or action.replace(MANY, "*").replace(ONE, "?")
    if not named:
        return Message("policy_warnings.unknown-action", statement=statement.name, action=written)
    return Message("policy_warnings.unfit-resources", statement=statement.name, action=written)


@lru_cache(maxsize=4096)
def _named_by(pattern: str) -> frozenset[str]:
    return frozenset(action for action in _ALL if matches(pattern, action))


def _actions_on(resource: Pattern, drops: Drops) -> frozenset[str]:
    """The actions on what a resource may describe: buckets, objects, both, or nothing that can exist."""
    path = resource.widest.split(":", ARN_PARTS - 1)[-1]
    bucket, slash, key = path.partition("/")
    is_wild = MANY in bucket or ONE in bucket
    if not slash:
        return _ALL if is_wild else _WITHOUT_KEY
    return frozenset() if not is_wild and key.startswith("/") and drops(bucket) else OF_OBJECTS
