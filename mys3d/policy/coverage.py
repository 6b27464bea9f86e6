"""Does a policy allow all that another one grants?        Floor: policy (pure). Called by: api, operations.

Law: the answer errs on one side only. True means that every request which is granted is allowed, whatever its
conditions say; what is too intricate or too long to compare counts as not covered.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.policy.language import Policy, Statement
from mys3d.policy.of_buckets import OF_BUCKETS, OF_OBJECTS
from mys3d.policy.wildcards import MANY, ONE, Pattern, matches, matches_arn

_ALL_OF_S3: Final = f"s3:{MANY}"
# Who may do one of these can give itself the rest.
_GRANTING: Final = (
    "s3:putbucketpolicy",
    "s3:deletebucketpolicy",
    "s3:putbucketacl",
    "s3:putobjectacl",
    "s3:putobjectversionacl",
    "s3:putbucketpublicaccessblock",
    "s3:putbucketownershipcontrols",
)


class Access(NamedTuple):
    """Actions on resources. Both are patterns with their wildcards marked; actions are in lower case."""

    action: str
    resource: str


def whole_bucket(bucket_arn: str) -> tuple[Access, ...]:
    """Everything that can be done with a bucket and its objects."""
    return Access(_ALL_OF_S3, bucket_arn), Access(_ALL_OF_S3, f"{bucket_arn}/{MANY}")


def access_in(statements: Sequence[Statement], bucket_arn: str) -> tuple[Access, ...]:
    """At least all that these statements of a bucket policy are about."""
    count = sum(len(each.actions) * len(each.resources) for each in statements)
    if count > limits.coverage_comparisons_max or any(map(_is_open_ended, statements)):
        return whole_bucket(bucket_arn)
    found = (
        Access(action if action.startswith("s3:") else _ALL_OF_S3, resource)
        for each in statements
        for pattern in each.resources
        for resource in _within(pattern, bucket_arn)
        for action in each.actions
        if action not in (OF_OBJECTS if resource == bucket_arn else OF_BUCKETS)
    )
    return tuple(dict.fromkeys(found))


def _is_open_ended(statement: Statement) -> bool:
    grants_more = any(_may_overlap(action, each) for action in statement.actions for each in _GRANTING)
    return statement.is_not_actions or statement.is_not_resources or grants_more


def _within(pattern: Pattern, bucket_arn: str) -> tuple[str, ...]:
    text = pattern.widest
    return (text,) if text == bucket_arn or text.startswith(f"{bucket_arn}/") else (bucket_arn, f"{bucket_arn}/{MANY}")


def allows_everything(policy: Policy) -> bool:
    """True for a policy that limits nothing."""
    if any(each.is_deny for each in policy.statements):
        return False
    return any(MANY in each.actions and MANY in _fixed(each.resources) for each in _plain(policy.statements))


def uncovered(policy: Policy, wanted: Sequence[Access], wider: Sequence[Access] = ()) -> Access | None:
    """The first access that a policy may refuse. None: it allows them all.

    `wider`: includes all of `wanted`, and is compared in its place when that would take too long.
    """
    size = sum(len(each.actions) + len(each.resources) for each in policy.statements)
    compared = wider if wider and size * len(wanted) > limits.coverage_comparisons_max else wanted
    allowing = [*_plain(policy.statements)]
    denying = [each for each in policy.statements if each.is_deny]
    for access in compared:
        if any(_may_touch(each, access) for each in denying) or not any(_includes(each, access) for each in allowing):
            return access
    return None


def may_allow(policy: Policy, access: Access) -> bool:
    """False when no statement of a policy allows any part of `access`."""
    return any(not each.is_deny and _may_touch(each, access) for each in policy.statements)


def _plain(statements: Iterable[Statement]) -> Iterator[Statement]:
    """Those that allow what they name, in every request."""
    for each in statements:
        if not (each.is_deny or each.conditions or each.is_not_actions or each.is_not_resources or each.ignores_key):
            yield each


def _fixed(patterns: Iterable[Pattern]) -> list[str]:
    """The texts of those without variables."""
    return [each.widest for each in patterns if len(each.pieces) == 1 and isinstance(each.pieces[0], str)]


def _includes(statement: Statement, access: Access) -> bool:
    """A wildcard in `access` is a character that only `*` matches. A `?` would match it too, so it includes nothing."""
    if not any(
        each == access.action or (ONE not in each and matches(each, access.action)) for each in statement.actions
    ):
        return False
    texts = _fixed(statement.resources)
    return any(each == access.resource or (ONE not in each and matches_arn(each, access.resource)) for each in texts)


def _may_touch(statement: Statement, access: Access) -> bool:
    acts = statement.is_not_actions or any(_may_overlap(each, access.action) for each in statement.actions)
    names = (
        statement.is_not_resources
        or statement.ignores_key
        or any(_may_overlap(each.widest, access.resource) for each in statement.resources)
    )
    return acts and names


def _may_overlap(one: str, other: str) -> bool:
    """False when no text fits both patterns, as far as their beginnings tell."""
    first, second = _beginning(one), _beginning(other)
    return (first != one and second.startswith(first)) or (second != other and first.startswith(second)) or one == other


def _beginning(pattern: str) -> str:
    return pattern.partition(MANY)[0].partition(ONE)[0]


def not_in(found: Sequence[Statement], others: Sequence[Statement], *, is_deny: bool) -> Iterator[Statement]:
    """The statements of one effect that say more than each of the others, which may list more actions and resources."""
    alike: defaultdict[Statement, list[tuple[frozenset[str], frozenset[Pattern]]]] = defaultdict(list)
    for each in others:
        alike[_without_lists(each)].append((frozenset(each.actions), frozenset(each.resources)))
    for each in found:
        actions, resources = frozenset(each.actions), frozenset(each.resources)
        if each.is_deny == is_deny and not any(actions <= a and resources <= r for a, r in alike[_without_lists(each)]):
            yield each


def _without_lists(statement: Statement) -> Statement:
    """Lists of exceptions stay: a shorter one says more."""
    actions = statement.actions if statement.is_not_actions else ()
    resources = statement.resources if statement.is_not_resources else ()
    return replace(statement, name="", actions=actions, resources=resources, keys=frozenset(), written_at=None)
