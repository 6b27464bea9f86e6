"""What the entries of a document need from each other or from the cluster."""

from collections import Counter
from collections.abc import Iterator
from difflib import get_close_matches

from mys3d import limits
from mys3d.admin.calls import DeclaredFault
from mys3d.admin.declared.differences import found
from mys3d.admin.declared.state import (
    Bucket,
    Group,
    Key,
    Policy,
    State,
    Target,
    Thing,
    User,
    lack_of,
)
from mys3d.auth.principals import EXPECTED, named_in, unknown_among
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT, ReadyMade
from mys3d.model.events import Rules
from mys3d.model.names import parse_bucket_name
from mys3d.model.targets import Kind, admits_bucket
from mys3d.policy.facts import name_in_arn
from mys3d.policy.minio import parse_policy
from mys3d.policy.ready_made import ACTIONS
from mys3d.registry import queries, targets
from mys3d.registry.rights import of_group
from mys3d.registry.transaction import Reader


def faults_of(reader: Reader, thing: Thing, state: State, *, is_there: bool) -> list[DeclaredFault]:
    """What a thing needs and does not find, neither in the document nor in the cluster."""
    if isinstance(thing, Key | Target):
        return [] if is_there else lack_of(thing)
    if isinstance(thing, Bucket):
        principals = _unknown_principals(reader, thing.name, thing.policy, state) if thing.policy else []
        return principals + _unknown_targets(reader, thing, state)
    if not isinstance(thing, Group | User):
        return []
    path = ("groups" if isinstance(thing, Group) else "users", thing.name)
    policies = [name for name in thing.policies if attachment(reader, name, state) is None]
    faults = [DeclaredFault((*path, "policies"), _unknown_policy(name, state)) for name in policies]
    new = {of_group(each.name) for each in state.things if isinstance(each, Group)}
    groups = thing.groups if isinstance(thing, User) else ()
    missing = [name for name in groups if of_group(name) not in new and queries.rights(reader, of_group(name)) is None]
    faults += [DeclaredFault((*path, "groups"), Message("reason.no-such-group", name=name)) for name in missing]
    if isinstance(thing, User) and thing.email and not is_there and _is_taken(reader, thing, state):
        faults.append(DeclaredFault((*path, "email"), Message("declared.email-taken", email=thing.email)))
    return faults


def _unknown_principals(reader: Reader, bucket: str, text: str, state: State) -> list[DeclaredFault]:
    users = [name_in_arn(each.name) for each in state.things if isinstance(each, User)]
    declared = {f"arn:aws:iam::{account}:user/{name}" for name in users for account in ("", ROOT_ACCOUNT)}
    named = named_in(parse_policy(text, has_principals=True)) - declared
    unknown = unknown_among(reader, named) if named else []
    return [
        DeclaredFault(
            ("buckets", bucket, "policy"), Message("declared.unknown-principal", expected=EXPECTED, name=name)
        )
        for name in unknown
    ]


def _is_taken(reader: Reader, user: User, state: State) -> bool:
    """True when another user has the e-mail address, or gets it."""
    others = (each for each in state.things if isinstance(each, User) and each.name != user.name)
    return queries.user_of_email(reader, user.email) is not None or any(each.email == user.email for each in others)


def _unknown_policy(name: str, state: State) -> Message:
    """Suggest a policy of a similar name, or else the ready-made ones."""
    known = [*ACTIONS, *(each.name for each in state.things if isinstance(each, Policy))]
    near = get_close_matches(name, known, n=1, cutoff=0.7)
    if near:
        return Message("declared.misspelled-policy", name=name, near=str(near[0]))
    return Message("declared.unknown-policy", name=name, known=", ".join(ReadyMade))


def attachment(reader: Reader, name: str, state: State) -> tuple[str, tuple[str, ...]] | None:
    """A policy and the buckets for which alone it is attached. None: there is no such policy."""
    is_new = any(isinstance(each, Policy) and each.name == name for each in state.things)
    if is_new or name in ACTIONS or queries.policy(reader, name) is not None:
        return name, ()
    ready_made, _, bucket = name.rpartition("@")
    try:
        return (ready_made, (parse_bucket_name(bucket),)) if ready_made in ACTIONS else None
    except ValueError:
        return None


def _unknown_targets(reader: Reader, bucket: Bucket, state: State) -> list[DeclaredFault]:
    declared = {each.name: each.request for each in state.things if isinstance(each, Target)}

    def admits(name: str) -> bool:
        here = targets.target(reader, name)
        if name in declared and (here is None or state.revision):
            return admits_bucket(declared[name].buckets, bucket.name)
        return here is not None and here.kind is not Kind.S3 and here.admits(bucket.name)

    rules = bucket.settings.get("events") or Rules(())
    return [
        DeclaredFault(("buckets", bucket.name, "events"), Message("declared.unknown-target", name=name))
        for name in dict.fromkeys(rule.target for rule in rules.rules)
        if not admits(name)
    ]


def check_room(reader: Reader, state: State) -> Iterator[DeclaredFault]:
    """The limits of the cluster on users, groups and policies, for all new ones together."""
    new = Counter(type(each) for each in state.things if found(reader, each) is None)
    if new[User] and len(queries.users(reader)) + new[User] > limits.users_max:
        yield DeclaredFault(("users",), Message("users.too-many", count=limits.users_max))
    if new[Group] and sum("/" not in name for name in queries.groups(reader)) + new[Group] > limits.policies_max:
        yield DeclaredFault(("groups",), Message("users.too-many-groups", count=limits.policies_max))
    names = [each.name for each in queries.policies(reader)] if new[Policy] else []
    if sum("/" not in name for name in names) + new[Policy] > limits.policies_max:
        yield DeclaredFault(("policies",), Message("users.too-many-policies", count=limits.policies_max))
