"""What everyone may do in a bucket, without signing.

Invariant: it is asked of the same decision that requests get, so it never says "private" of a bucket that is not.
LIMIT: an object may have an access list of its own; that is said to be possible, and not looked for.
Source: S3 User Guide, "Blocking public access to your Amazon S3 storage", "The meaning of public".
"""

import enum
import json
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec.structs import replace

from mys3d.auth.decisions import policy_of
from mys3d.model.acl import ALL_USERS, PUBLIC, Ownership, Permission
from mys3d.model.buckets import Bucket
from mys3d.policy.decide import ANONYMOUS, Attached, Resource, decide, deciding
from mys3d.policy.facts import Context
from mys3d.policy.language import EVERYONE, Policy, Statement
from mys3d.policy.minio import places_of, written_statements
from mys3d.policy.wildcards import matches
from mys3d.policy.work import Budget, Exhausted
from mys3d.ports import Ports
from mys3d.registry import queries

ARN: Final = "arn:aws:s3:::"
_ANY_KEY: Final = "any object/of this bucket"
_CHARS_PER_WORK: Final = 32  # of reading a policy as JSON and joining its actions and resources
_ABILITIES: Final = {
    "read": ("s3:getobject", "s3:getobjectversion"),
    "list": ("s3:listbucket", "s3:listbucketversions"),
    "write": ("s3:putobject",),
    "delete": ("s3:deleteobject", "s3:deleteobjectversion"),
}
_PLAIN_ACTIONS: Final = frozenset(("s3:getbucketlocation", *(each for names in _ABILITIES.values() for each in names)))
_GRANTED: Final = {
    Permission.READ: ("list",),
    Permission.WRITE: ("write", "delete"),
    Permission.FULL_CONTROL: ("list", "write", "delete"),
}


class Level(enum.StrEnum):
    PRIVATE = "private"
    PARTLY = "partly"  # something is public, and not every object
    READ = "read"  # everyone may read each object
    WRITE = "write"  # everyone may change objects, too


@dataclass(frozen=True, slots=True)
class Opening:
    """A statement of the policy, or a grant of the access list, that lets everyone in."""

    is_grant: bool
    name: str = field(compare=False)  # of the statement; of a grant: its permission
    abilities: tuple[str, ...] = ()  # of read, list, write and delete
    places: tuple[str, ...] = ()  # its resources, as BUCKET/PATTERN
    actions: str = ""  # all that it allows, if the abilities do not say it all
    condition: str = ""  # as JSON
    is_signed: bool = False  # only for those who sign their requests, with any account


@dataclass(frozen=True, slots=True)
class Exposure:
    """What is public in a bucket now."""

    level: Level
    lists: bool  # everyone may see the names of all objects
    openings: tuple[Opening, ...]
    has_lists: bool  # an object may be public by an access list of its own
    denials: frozenset[str] = field(default=frozenset(), compare=False)  # statements that may narrow the openings

    def folders(self, bucket: str) -> list[str]:
        """The prefixes below which everyone may read, without conditions."""
        plain = (each for each in self.openings if "read" in each.abilities and not each.condition)
        return sorted({folder for each in plain for place in each.places if (folder := prefix_of(bucket, place))})


def prefix_of(bucket: str, place: str) -> str | None:
    """The prefix of a place such as `photos/public/*`. None: it is no such place."""
    prefix = place[len(bucket) + 1 : -1]
    return prefix if place == f"{bucket}/{prefix}*" and is_literal(prefix) else None


def is_literal(prefix: str) -> bool:
    """True when a policy reads no wildcard or variable in it."""
    return not any(mark in prefix for mark in ("*", "?", "${"))


def listed(value: Any) -> list[Any]:
    """A field of a policy, which may be a list or its only entry."""
    return value if isinstance(value, list) else [value]


def exposure_of(ports: Ports, bucket: Bucket, budget: Budget) -> Exposure | None:
    """Ask for a bucket as it is applied here now. None: `budget` does not suffice to tell."""
    return exposure_with(ports, bucket, policy_of(ports.registry.view(), bucket), budget)


def exposure_with(ports: Ports, bucket: Bucket, policy: Policy | None, budget: Budget) -> Exposure | None:
    """The same for a bucket and a policy that are not stored yet."""
    try:
        return _exposure(ports, bucket, policy, budget)
    except Exhausted:
        return None


def _exposure(ports: Ports, bucket: Bucket, policy: Policy | None, budget: Budget) -> Exposure:
    """Raises Exhausted."""
    context = Context(now=ports.clock.now)
    ignores_acls = queries.settings(ports.registry.view()).has_minio_access
    if ignores_acls:
        bucket = replace(bucket, grants=None)

    def may(action: str, key: str = "") -> bool:
        if policy is None:
            return decide(ANONYMOUS, action, Resource(bucket, key), context).is_allowed
        resource = Resource(bucket, key, attached=Attached(policy, frozenset((EVERYONE,)), ""))
        return budget.finish(deciding(ANONYMOUS, action, resource, context)).is_allowed

    statements, denials = _statements(bucket, policy, budget)
    openings = statements + _grants(bucket)
    level = Level.PARTLY if openings else Level.PRIVATE
    if may("s3:GetObject", _ANY_KEY):
        level = Level.READ
    if may("s3:PutObject", _ANY_KEY) or may("s3:DeleteObject", _ANY_KEY):
        level = Level.WRITE
    is_enforced = bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED
    has_lists = not is_enforced and not ignores_acls and not bucket.ignores_public_grants
    return Exposure(level, may("s3:ListBucket"), openings, has_lists, denials)


def _statements(bucket: Bucket, policy: Policy | None, budget: Budget) -> tuple[tuple[Opening, ...], frozenset[str]]:
    """The public statements, and those that deny."""
    if policy is None:
        return (), frozenset()
    statements = budget.finish(policy.reading())
    budget.spent += policy.size // _CHARS_PER_WORK
    written = written_statements(policy.text)
    denials = frozenset(json.dumps(each, sort_keys=True) for each in written if each.get("Effect") == "Deny")
    if bucket.public_access is not None and bucket.public_access.restrict_buckets:
        return (), denials
    public: dict[int, list[Statement]] = {}
    for at, each in zip(places_of(statements), statements, strict=True):
        if each.is_public:
            public.setdefault(at, []).append(each)
    budget.spent += sum(len(each.actions) for group in public.values() for each in group)
    return tuple(_opening(bucket, group, written[at]) for at, group in public.items()), denials


def _opening(bucket: Bucket, parsed: list[Statement], written: dict[str, Any]) -> Opening:
    """`parsed`: what one written statement became; one for MinIO may become several."""

    def allows(action: str) -> bool:
        return any(any(matches(each, action) for each in one.actions) != one.is_not_actions for one in parsed)

    places = tuple(str(each).removeprefix(ARN) for each in listed(written.get("Resource", f"{bucket.name}/*")))
    has_objects = any("/" in each or "*" in each for each in places)
    has_bucket = "Resource" not in written or any("/" not in each for each in places)
    abilities = tuple(
        name
        for name, actions in _ABILITIES.items()
        if (has_bucket if name == "list" else has_objects) and any(map(allows, actions))
    )
    names = [str(each) for each in listed(written.get("Action", written.get("NotAction", "*")))]
    is_plain = "Action" in written and _PLAIN_ACTIONS.issuperset(map(str.lower, names))
    actions = "" if is_plain else ("" if "Action" in written else "NotAction ") + ", ".join(names)
    limited = {name: written[name] for name in ("Condition", "NotResource", "NotPrincipal") if written.get(name)}
    condition = json.dumps(limited.get("Condition") if len(limited) == 1 and "Condition" in limited else limited)
    return Opening(False, parsed[0].name, abilities, places, actions, condition if limited else "")


def _grants(bucket: Bucket) -> tuple[Opening, ...]:
    if bucket.ignores_public_grants:
        return ()
    return tuple(
        Opening(
            True,
            Permission(grant.permission).value,
            _GRANTED.get(grant.permission, ()),
            (f"{bucket.name}/*",),
            "" if grant.permission in (Permission.READ, Permission.WRITE) else Permission(grant.permission).value,
            is_signed=grant.grantee != ALL_USERS,
        )
        for grant in bucket.acl.grants
        if grant.grantee in PUBLIC
    )
