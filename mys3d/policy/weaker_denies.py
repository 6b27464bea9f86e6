"""Does a text deny less with Amazon's meaning than with MinIO's?

Invariant: each answer is an example that proves it: a request that some Deny applies to at MinIO, and none applies to
here.
LIMIT: it tries a few resources of each statement, so it can miss a difference. Of conditions it only knows which keys
had no value in release 0.2.
"""

from collections.abc import Iterator
from dataclasses import replace

from mys3d import limits
from mys3d.messages import Message
from mys3d.policy import minio
from mys3d.policy.claims import void_key_in
from mys3d.policy.language import Policy, PolicyFault, Request, Statement
from mys3d.policy.of_buckets import SPELLED
from mys3d.policy.wildcards import MANY, ONE


def weaker_deny(policy: Policy, *, is_of_bucket: bool) -> Message | None:
    """What a policy with Amazon's meaning does not deny, although MinIO would. None: nothing was found."""
    denies = [each for each in policy.statements if each.is_deny]
    if not denies:
        return None
    try:
        translated = minio.parse_policy(minio.marked_as_minios(policy.text), has_principals=is_of_bucket)
    except PolicyFault:  # MinIO does not accept it either
        return None
    for each in denies:
        if void := void_key_in(each.keys, allows_claims=False):
            return Message("policy_warnings.void-key", statement=each.name, key=void)
    here = Policy(tuple(map(_unconditional, denies)))
    for statement in (_unconditional(each) for each in translated.statements if each.is_deny):
        there = Policy((statement,))
        for request in _requests(statement):
            if here.effect(request) is None and there.effect(request) is not None:
                return Message(
                    "policy_warnings.action-on",
                    action=SPELLED.get(request.action, request.action),
                    resource=request.resource,
                )
    return None


def _unconditional(statement: Statement) -> Statement:
    return replace(statement, principals=None, conditions=())


def _requests(statement: Statement) -> Iterator[Request]:
    """Examples of what a translated statement may apply to. A wildcard is an ordinary character in them."""
    texts = (each.widest.replace(MANY, "*").replace(ONE, "?") for each in statement.resources)
    arns = [each for each in texts if not each.endswith("/")][: limits.weak_deny_resources_max]
    if statement.ignores_key:
        arns = [f"{each}/*" for each in arns]
    if statement.is_not_resources:
        arns = [each.partition("/")[0] for each in arns] + ["arn:aws:s3:::*"]
    actions = ("admin:*",) if statement.is_not_actions else statement.actions
    for action in sorted((each for each in actions if not each.startswith("minio:")), key=_rank):
        yield from (Request(frozenset(), action.replace(MANY, "*"), arn, lambda _: ("*",)) for arn in arns)


def _rank(action: str) -> bool:
    """The usual cases make the best examples."""
    return action not in ("s3:deleteobjectversion", "s3:getobjectversion", "s3:listbucket")
