"""Why a decision is what it is, and the smallest change to it.

Invariant: a change is only proposed after the same sources of rights have allowed the request with it. What nothing can
allow is said to be so. An explanation has a budget: beyond it, only what decided is reported.
"""

import json
from collections.abc import Iterator, Mapping
from itertools import groupby, islice
from operator import itemgetter
from typing import Any, Final, NamedTuple

from msgspec.structs import replace

from mys3d import limits
from mys3d.messages import Message, verbatim
from mys3d.model.access import ReadyMade
from mys3d.model.audit import Decision, Reasons, Ruling
from mys3d.policy import remedies
from mys3d.policy.decide import (
    ANONYMOUS,
    Attached,
    Effect,
    Verdict,
    deciding,
    is_abroad,
    own_request_of,
    request_of,
)
from mys3d.policy.facts import Identity, arn_of
from mys3d.policy.language import EVERYONE, Policy, PolicyFault, Request, Statement, parse_policy
from mys3d.policy.minio import places_of
from mys3d.policy.of_buckets import check_of_bucket
from mys3d.policy.origins import Origin
from mys3d.policy.ready_made import text_of
from mys3d.policy.stored import stored
from mys3d.policy.work import Budget, Exhausted

_VERSION: Final = "2012-10-17"
_ESCAPES: Final = str.maketrans({"*": "${*}", "?": "${?}", "$": "${$}"})  # a key means itself
_EFFECTS: Final = {Effect.ALLOW: Decision.ALLOWS, Effect.DENY: Decision.DENIES, None: Decision.DOES_NOT_ALLOW}
_NONE: Final = Policy(())
_TOO_LARGE: Final = Message("remedies.too-large")
_READY: Final = (ReadyMade.READ_ONLY, ReadyMade.WRITE_ONLY, ReadyMade.READ_WRITE)  # the least first


class _Evaluated(NamedTuple):
    """What one statement decided."""

    ruling: Ruling
    mismatch: Message | None  # in short, why it does not apply; None: it applies


class _Change(NamedTuple):
    """A change, and the decision that it leads to."""

    steps: tuple[Message, ...]
    document: dict[str, Any] | None
    verdict: Verdict
    commands: tuple[Message, ...] = ()
    added: dict[str, Any] | None = None  # a statement for the policy of the bucket


class _Freed(NamedTuple):
    """A decision without all that denies it, and what has to be done for that."""

    verdict: Verdict
    steps: tuple[Message, ...]
    commands: tuple[Message, ...]
    removed: tuple[int, ...]  # places of statements in the policy of the bucket


def explain(verdict: Verdict, users: Mapping[str, str]) -> Reasons:
    """`users` has the names of users by their ids, as far as they are known."""
    name = "" if verdict.principal == ANONYMOUS else users.get(verdict.principal.actor, verdict.principal.actor)
    bucket, key = verdict.resource.bucket, verdict.resource.key
    place = verdict.resource.name if bucket is None else bucket.name
    where = f"arn:aws:s3:::{place}" + (f"/{key}" if key else "") if place else verdict.resource.arn or "*"
    budget = Budget(limits.reasons_work_max)
    statements: list[_Evaluated] = []
    own: list[_Evaluated] = []
    try:
        statements += islice(_statements(verdict, budget), limits.audit_statements_max)
        own += islice(_own_statements(verdict, budget), limits.audit_statements_max)
        change, document, commands = (None, None, ()) if verdict.is_allowed else _change(verdict, name, where, budget)
    except Exhausted:
        change, document, commands = None if verdict.is_allowed else _TOO_LARGE, None, ()
    findings = verdict.explained(users, tuple(each.mismatch for each in statements if each.mismatch))
    return Reasons(
        verdict.is_allowed,
        verdict.permission,
        where,
        tuple(Ruling(_EFFECTS[each.effect], each.reason) for each in findings),
        tuple(each.ruling for each in statements),
        change,
        document,
        tuple(each.ruling for each in own),
        commands,
    )


def _statements(verdict: Verdict, budget: Budget) -> Iterator[_Evaluated]:
    attached = verdict.resource.attached
    if attached is not None:
        request = request_of(verdict.principal, verdict.action, verdict.resource, verdict.context)
        yield from _rulings(attached.policy, request, None, budget)


def _own_statements(verdict: Verdict, budget: Budget) -> Iterator[_Evaluated]:
    """First of what limits the caller, then of what gives it rights."""
    identity = verdict.principal.identity
    if identity is not None:
        request = own_request_of(verdict.principal, verdict.action, verdict.resource, verdict.context)
        for origin, policy in (*identity.limits, *identity.rights):
            yield from _rulings(policy, request, origin, budget)


def _rulings(policy: Policy, request: Request, origin: Origin | None, budget: Budget) -> Iterator[_Evaluated]:
    """`origin`: None for the policy of the bucket."""
    for statement, part in _mismatches(policy, request, budget):
        name = verbatim(statement.name)
        if origin is not None:
            name = Message("reasons.statement-of", statement=statement.name, origin=origin.in_sentence)
        if part is None:
            yield _Evaluated(Ruling(Decision.DENIES if statement.is_deny else Decision.ALLOWS, name), None)
        else:
            shown = part[: limits.audit_text_chars_max]
            ruling = Ruling(Decision.DOES_NOT_APPLY, Message("reasons.does-not-apply", statement=name, part=shown))
            yield _Evaluated(ruling, Message("reasons.mismatch", statement=statement.name, part=shown))


def _change(
    verdict: Verdict, name: str, where: str, budget: Budget
) -> tuple[Message, dict[str, Any] | None, tuple[Message, ...]]:
    """The smallest change that would allow a refused request: in words, as a document, and as commands."""
    if verdict.resource.bucket is None and verdict.principal == ANONYMOUS:
        return Message("remedies.sign-request"), None, ()
    freed = _freed(verdict, name, budget)
    if freed.verdict.is_allowed:
        return _joined(freed.steps), None, _commands(verdict, freed, None)
    additions = list(_additions(freed.verdict, name, where, budget))
    found = next((each for each in additions if each.verdict.is_allowed), None)
    if found is not None:
        return _joined(freed.steps + found.steps), found.document, _commands(verdict, freed, found)
    if is_abroad(verdict.principal, verdict.resource.bucket):
        return Message("remedies.both-accounts", user=name), None, ()
    if verdict.resource.bucket is None:
        return Message("remedies.root-account-only"), None, ()
    if additions:
        return Message("remedies.public-access-blocked"), None, ()
    return Message("remedies.owner-only"), None, ()


def _joined(steps: tuple[Message, ...]) -> Message:
    return steps[0] if len(steps) == 1 else Message("remedies.all", steps=steps)


def _mismatches(policy: Policy, request: Request, budget: Budget) -> Iterator[tuple[Statement, str | None]]:
    """Each written statement with the part that does not fit. Of its translations, the one that fits best counts."""
    statements = budget.finish(policy.reading())
    for _, group in groupby(zip(places_of(statements), statements, strict=True), key=itemgetter(0)):
        parts = [(each, budget.finish(policy.mismatching(each, request))) for _, each in group]
        yield min(parts, key=lambda pair: (pair[1] is not None, pair[1] == "Action", pair[1] == "Resource"))


def _commands(verdict: Verdict, freed: _Freed, change: _Change | None) -> tuple[Message, ...]:
    """What changes the policy of the bucket comes last, since it is one command for all of it."""
    found = [*freed.commands, *(() if change is None else change.commands)]
    added = None if change is None else change.added
    bucket, attached = verdict.resource.bucket, verdict.resource.attached
    if bucket is not None and (freed.removed or added is not None):
        text = "" if attached is None else attached.policy.text
        found.append(remedies.rewrite_bucket_policy(bucket, text, freed.removed, added))
    return tuple(found)


def _freed(verdict: Verdict, name: str, budget: Budget) -> _Freed:
    """The same decision without all that denies it. What a command takes away, it takes away as a whole."""
    principal, resource, steps, commands = verdict.principal, verdict.resource, [], []
    removed: tuple[int, ...] = ()
    if resource.bucket is not None and resource.attached is not None:
        request = request_of(principal, verdict.action, resource, verdict.context)
        policy = resource.attached.policy
        removed = _denying(policy, request, budget)
        if removed:
            steps.append(
                Message(
                    "remedies.narrow-bucket-policy", statements=_named(policy, removed), bucket=resource.bucket.name
                )
            )
            resource = replace(resource, attached=replace(resource.attached, policy=_without(policy, removed)))
    if principal.identity is not None:
        request = own_request_of(principal, verdict.action, resource, verdict.context)
        rights: list[tuple[Origin, Policy]] = []
        for origin, policy in principal.identity.rights:
            denying = _denying(policy, request, budget)
            if denying:
                steps.append(
                    Message("remedies.narrow-policy", statements=_named(policy, denying), origin=origin.in_sentence)
                )
                commands.append(remedies.lift(origin, principal, name))
            if not denying or not commands[-1]:
                rights.append((origin, _without(policy, denying) if denying else policy))
        beyond = [origin for origin, policy in principal.identity.limits if not _allows(policy, request, budget)]
        steps += [
            Message("remedies.widen-limit", origin=origin.in_sentence, permission=verdict.permission)
            for origin in beyond
        ]
        commands += [remedies.lift(origin, principal, name) for origin in beyond]
        within = tuple(each for each in principal.identity.limits if each[0] not in beyond)
        principal = replace(principal, identity=replace(principal.identity, rights=tuple(rights), limits=within))
    after = budget.finish(deciding(principal, verdict.action, resource, verdict.context))
    return _Freed(after, tuple(steps), tuple(dict.fromkeys(filter(None, commands))), removed)


def _denying(policy: Policy, request: Request, budget: Budget) -> tuple[int, ...]:
    """The places of the statements that deny a request."""
    denies = ((at, each) for at, each in enumerate(budget.finish(policy.reading())) if each.is_deny)
    return tuple(at for at, each in denies if budget.finish(policy.mismatching(each, request)) is None)


def _named(policy: Policy, places: tuple[int, ...]) -> str:
    statements = policy.statements
    return ", ".join(dict.fromkeys(statements[at].name for at in places))


def _without(policy: Policy, places: tuple[int, ...]) -> Policy:
    kept = dict(enumerate(policy.statements))
    for at in places:
        del kept[at]
    return Policy(tuple(kept.values()), implies_tags=policy.implies_tags)


def _allows(policy: Policy, request: Request, budget: Budget) -> bool:
    statement = budget.finish(policy.deciding(request))
    return statement is not None and not statement.is_deny


def _additions(verdict: Verdict, name: str, where: str, budget: Budget) -> Iterator[_Change]:
    """What may allow a request that nothing denies, the smallest first."""
    bucket = verdict.resource.bucket
    is_user = name != "" and not verdict.principal.session
    fitting = [*_fitting(verdict, name, bucket.name, budget)] if bucket is not None and is_user else []
    yield from fitting
    if bucket is not None:
        yield from _by_bucket(verdict, name, where, budget)
    if verdict.principal.session:
        policy, role = policy_of(_statement(verdict, where)), _own_name(verdict, name).partition("/")[0]
        after = _with_own(verdict, name, json.dumps(policy), budget)
        command = remedies.attach_to_role(role, json.dumps(policy))
        yield _Change((Message("remedies.give-role-policy", role=role),), policy, after, (command,))
    if is_user:
        policy = policy_of(_statement(verdict, where))
        after = _with_own(verdict, name, json.dumps(policy), budget)
        command = remedies.attach_document(name, json.dumps(policy))
        own = _Change((Message("remedies.give-policy", name=name),), policy, after, (command,))
        yield own
        for first in (*fitting, own) if is_abroad(verdict.principal, bucket) else ():  # both accounts have to allow it
            for then in _by_bucket(first.verdict, name, where, budget):
                steps, commands = first.steps + then.steps, first.commands + then.commands
                yield _Change(steps, then.document, then.verdict, commands, then.added)


def _fitting(verdict: Verdict, name: str, bucket: str, budget: Budget) -> Iterator[_Change]:
    """Ready-made policies, the least first."""
    for ready in _READY:
        command = remedies.attach_level(name, ready, bucket)
        yield _Change((command,), None, _with_own(verdict, name, text_of(ready, [bucket]), budget), (command,))


def _by_bucket(verdict: Verdict, name: str, where: str, budget: Budget) -> Iterator[_Change]:
    """One more statement in the policy of the bucket, unless no such policy speaks of this action."""
    bucket, attached = verdict.resource.bucket, verdict.resource.attached
    assert bucket is not None
    if verdict.principal.user and attached is not None and attached.policy.has_minio_meaning:
        return  # such a policy concerns unsigned requests only
    statement = {"Effect": "Allow", "Principal": _principal(verdict, name)} | _statement(verdict, where)
    try:
        added = parse_policy(json.dumps(policy_of(statement)), has_principals=True)
        check_of_bucket(added, f"arn:aws:s3:::{bucket.name}")
    except PolicyFault:
        return
    step = Message("remedies.add-statement" if attached else "remedies.give-policy", name=bucket.name)
    opened = None if name else remedies.allow_public_policy(bucket)
    steps = (Message("remedies.allow-public-policy", bucket=bucket.name), step) if opened else (step,)
    names = {EVERYONE, verdict.principal.user, arn_of(verdict.principal, _own_name(verdict, name)) or EVERYONE} - {""}
    before = attached or Attached(_NONE, frozenset(names), name)
    after = replace(before, policy=Policy(before.policy.statements + added.statements))
    resource = replace(verdict.resource, attached=after)
    decided = budget.finish(deciding(verdict.principal, verdict.action, resource, verdict.context))
    yield _Change(
        steps, statement if attached else policy_of(statement), decided, (opened,) if opened else (), statement
    )


def _with_own(verdict: Verdict, name: str, text: str, budget: Budget) -> Verdict:
    """Decide again with one more policy of the user."""
    identity = verdict.principal.identity or Identity(name)
    more = replace(identity, rights=(*identity.rights, (Origin("origin.user-policy", "proposed"), stored(text))))
    principal = replace(verdict.principal, identity=more)
    return budget.finish(deciding(principal, verdict.action, verdict.resource, verdict.context))


def _own_name(verdict: Verdict, name: str) -> str:
    """What the caller is called in its account; operators call it `name`."""
    identity = verdict.principal.identity
    return name if identity is None or not verdict.principal.member else identity.name


def _principal(verdict: Verdict, name: str) -> object:
    """What a policy calls the caller."""
    arn = arn_of(verdict.principal, _own_name(verdict, name))
    if arn and "*" in arn:  # in a policy it would stand for everyone
        return {"CanonicalUser": verdict.principal.user}
    return {"AWS": arn} if arn else EVERYONE


def _statement(verdict: Verdict, where: str) -> dict[str, Any]:
    """What allows this action on this resource, and nothing else."""
    resource = where if where == "*" else where.translate(_ESCAPES)
    return {"Effect": "Allow", "Action": verdict.permission, "Resource": resource}


def policy_of(statement: dict[str, Any]) -> dict[str, Any]:
    """A whole policy with one statement."""
    return {"Version": _VERSION, "Statement": [statement]}
