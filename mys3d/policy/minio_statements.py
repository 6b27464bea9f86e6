"""Statements for MinIO as ours.

One statement becomes several: for buckets, for objects, and for administration, because MinIO compares each of these
with its resources in another way.

Invariant: the result allows no request that MinIO denies. What cannot be translated is refused.
Source: the behaviour of MinIO RELEASE.2025-01-20, as `make minio-policies` compares it; docs/access/minio-policies.md.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from difflib import get_close_matches
from itertools import chain
from typing import Any, Final

from mys3d.errors import message_of
from mys3d.messages import Message
from mys3d.policy import claims, minio_actions
from mys3d.policy.conditions import Condition, parsing_condition
from mys3d.policy.language import (
    EVERYONE,
    OF_STATEMENTS,
    VERSIONS,
    PolicyFault,
    Statement,
    fields_of,
    keys_in,
    name_of,
    shown,
    texts_of,
)
from mys3d.policy.minio_conditions import pattern_for, translating_condition
from mys3d.policy.minio_facts import FIRST, PREFIX, RETENTION_CALL
from mys3d.policy.wildcards import MANY, Pattern, marked, matches, pattern_of
from mys3d.policy.work import Steps, finish

_S3: Final = "arn:aws:s3:::"
_KMS: Final = "arn:minio:kms:::"
_OF_POLICIES: Final = ("Version", "Id", "Statement")
_OF_ADMINISTRATION: Final = ("admin:", "kms:")
_OF_OUR_SERVICES: Final = ("iam:", "sts:", "mys3d:")  # MinIO refuses their actions, so they mean what they mean here
_ACTIONS_OF_MINIO: Final = tuple(f"{service}{MANY}" for service in ("s3:", PREFIX, *_OF_ADMINISTRATION))
# MinIO's keys whose values name the caller, and Amazon's keys that do so.
_OF_CALLERS: Final = {"username": "aws:username", "userid": "aws:userid", "principaltype": "aws:principaltype"}
_ANYTHING: Final = (pattern_of([MANY]),)
_ADMINISTRATION: Final = (pattern_of([f"arn:minio:{MANY}:{MANY}:{MANY}:{MANY}"]),)
_SERVER: Final = (pattern_of([f"arn:minio:admin:::{MANY}"]),)
UNSIGNED: Final = finish(parsing_condition("StringEquals", "aws:PrincipalType", ("Anonymous",), has_variables=False))
_NO_RETENTION_CALL: Final = finish(parsing_condition("Null", RETENTION_CALL, ("true",), has_variables=False))
_SET_RETENTION: Final = "s3:putobjectretention"
_NAME_CHARS_MAX: Final = 128  # of an action, and of a field that is compared with the known ones
_ACTION_WORK: Final = 150  # of comparing one pattern with all actions; ten times as much if it has a question mark


def translating(document: object, *, is_of_bucket: bool) -> Steps[tuple[Statement, ...]]:
    """Our statements for a policy of MinIO. Raises PolicyFault."""
    fields = yield from _known_fields(document, Message("policy.document"), _OF_POLICIES)
    if fields.get("Version", VERSIONS[0]) not in VERSIONS:
        raise PolicyFault(Message("policy.version", version=VERSIONS[0], found=shown(fields["Version"])))
    listed = fields.get("Statement", [])
    statements: list[Statement] = []
    for index, each in enumerate(listed if isinstance(listed, list) else [listed]):
        translated = yield from _translating(each, f"Statement[{index}]", is_of_bucket=is_of_bucket)
        statements += (replace(one, written_at=index) for one in translated)
    return tuple(statements)


def written_in(document: object) -> list[dict[str, Any]]:
    """The statements of a policy for MinIO, with the usual names of their fields. Raises PolicyFault."""
    listed = finish(_known_fields(document, Message("policy.document"), _OF_POLICIES)).get("Statement", [])
    statements = listed if isinstance(listed, list) else [listed]
    return [finish(_known_fields(each, "Statement", OF_STATEMENTS)) for each in statements]


def _known_fields(value: object, place: str | Message, known: Sequence[str]) -> Steps[dict[str, object]]:
    """MinIO ignores the letter case of fields, empty fields and unknown ones. A misspelled one is refused here."""
    spelled = {name.lower(): name for name in known}
    fields: dict[str, object] = {}
    for written, content in fields_of(value, place, None).items():
        name = spelled.get(written.lower())
        yield 1 if name else 200
        if name in fields:
            raise PolicyFault(Message("policy.repeated-field", place=place, name=name))
        if name is None and (near := get_close_matches(written.lower()[:_NAME_CHARS_MAX], spelled, 1, 0.8)):
            raise PolicyFault(Message("policy.unknown-field", place=place, known=spelled[near[0]], found=written))
        if name is not None and content not in (None, "", []):
            fields[name] = content
    return fields


def _translating(value: object, place: str, *, is_of_bucket: bool) -> Steps[list[Statement]]:
    fields = yield from _known_fields(value, place, OF_STATEMENTS)
    effect = fields.get("Effect")
    if effect not in ("Allow", "Deny"):
        raise PolicyFault(Message("policy.effect", place=place, found=shown(effect)))
    actions, is_not_actions = _either(fields, "Action", place)
    if not actions:
        raise PolicyFault(Message("policy.neither", place=place, name="Action"))
    resources, is_not_resources = _either(fields, "Resource", place)
    _check_resources(resources, () if is_not_actions else actions, place)
    named = yield from _naming(actions, place, is_not=is_not_actions, is_deny=effect == "Deny")
    conditions = yield from _conditions(fields.get("Condition", {}), f"{place}.Condition")
    yield 150 + len(resources)
    base = Statement(
        name_of(fields.get("Sid"), place), effect == "Deny", None, False, tuple(actions), is_not_actions, (),
        is_not_resources, conditions, frozenset(), is_minio=True,
    )  # fmt: skip
    if not is_of_bucket:
        parts = chain(_of_s3(base, named, resources, is_of_bucket=False), _of_other_services(base, resources))
    elif concerns_unsigned(fields, place):
        base = replace(base, principals=frozenset((EVERYONE,)), conditions=(UNSIGNED, *conditions))
        parts = chain.from_iterable(map(_for_unsigned, _of_s3(base, named, resources, is_of_bucket=True)))
    else:
        return []
    statements: list[Statement] = []
    for each in parts:
        if each.actions and (each.resources or each.is_not_resources):
            statements.append(_with_keys(each))
        yield 20 + sum(6 + 2 * resource.work for resource in each.resources)
    return statements


def _either(fields: dict[str, object], name: str, place: str) -> tuple[list[str], bool]:
    """The texts of a field or of its opposite, and True for the opposite."""
    present = [each for each in (name, f"Not{name}") if each in fields]
    if len(present) > 1:
        raise PolicyFault(Message("policy.both", place=place, name=name))
    texts = [text for each in present for text, _ in texts_of(fields[each], f"{place}.{each}")]
    return texts, present == [f"Not{name}"]


def _check_resources(resources: Sequence[str], actions: Sequence[str], place: str) -> None:
    if not resources and not (actions and all(_ignores_resources(each) for each in actions)):
        raise PolicyFault(Message("policy.neither", place=place, name="Resource"))
    is_for_others = any(each.lower().startswith((*_OF_ADMINISTRATION, *_OF_OUR_SERVICES, "*")) for each in actions)
    for each in resources:
        is_of_s3 = each.startswith(_S3) and each[len(_S3) :][:1] not in ("", "/")
        is_other = is_for_others and each.startswith("arn:") and not each.startswith(_S3)
        if not (each == "*" or is_of_s3 or is_other):
            raise PolicyFault(Message("policy.resource", place=f"{place}.Resource", found=each))


def _ignores_resources(action: str) -> bool:
    return action == "*" or action.startswith((*_OF_ADMINISTRATION, "sts:"))


def _naming(actions: Sequence[str], place: str, *, is_not: bool, is_deny: bool) -> Steps[frozenset[str]]:
    """The S3 actions that these patterns describe. MinIO checks the names in Action, and not those in NotAction."""
    named: frozenset[str] = frozenset()
    for each in actions:
        if len(each) > _NAME_CHARS_MAX:
            raise PolicyFault(Message("policy.long-action", place=place, most=_NAME_CHARS_MAX, length=len(each)))
        if each == "sts:AssumeRoleWithWebIdentity" and is_deny and not is_not:
            raise PolicyFault(Message("policy.deny-of-trust", place=f"{place}.Action", action=each))
        if each.lower().startswith((*_OF_ADMINISTRATION, *_OF_OUR_SERVICES)):
            continue
        names = minio_actions.named_by(each) if is_not else minio_actions.named_in_any_case(each)
        is_exact = not _has_wildcards(each) and minio_actions.named_by(each)
        yield 3 if is_exact else _ACTION_WORK * (10 if "?" in each else 1)
        if not names and not is_not:
            raise PolicyFault(Message("policy.action", place=f"{place}.Action", found=each))
        named |= names
    return named


def _conditions(value: object, place: str) -> Steps[tuple[Condition, ...]]:
    conditions: list[Condition] = []
    for operator, keys in fields_of(value, place, None).items():
        for key, values in fields_of(keys, f"{place}.{operator}", None).items():
            where = f"{place}.{operator}.{key}"
            texts = tuple(text for text, _ in texts_of(values, where, is_condition=True))
            try:
                conditions.append((yield from translating_condition(operator, key, texts)))
            except ValueError as error:
                raise PolicyFault(Message("policy.at", place=where, fault=message_of(error))) from error
    return tuple(conditions)


def concerns_unsigned(fields: dict[str, object], place: str) -> bool:
    """MinIO applies a bucket policy to unsigned requests alone, so a statement that names users has no effect."""
    principal = fields.get("Principal")
    if principal == EVERYONE:
        return True
    kinds = {kind.lower(): names for kind, names in principal.items()} if isinstance(principal, dict) else {}
    if "aws" not in kinds:
        raise PolicyFault(Message("policy.minio-principal", place=place, found=shown(principal)))
    return any(name.lstrip("*")[:1] in ("", "?") for name, _ in texts_of(kinds["aws"], f"{place}.Principal.AWS"))


def _for_unsigned(statement: Statement) -> Iterator[Statement]:
    """At MinIO an unsigned request may give a retention to its upload, and to no existing object."""
    if statement.is_deny or _SET_RETENTION not in statement.actions:
        yield statement
        return
    yield replace(statement, actions=tuple(each for each in statement.actions if each != _SET_RETENTION))
    yield replace(statement, actions=(_SET_RETENTION,), conditions=(*statement.conditions, _NO_RETENTION_CALL))


def _of_s3(
    base: Statement, named: frozenset[str], resources: Sequence[str], *, is_of_bucket: bool
) -> Iterator[Statement]:
    """`base` has the actions as they are written, and no resources yet."""
    covered = minio_actions.covered(named, base.actions, is_not=base.is_not_actions, is_deny=base.is_deny)
    texts, ours = _within_s3(resources), replace(base, is_not_actions=False)
    if _denies_everywhere(base):
        texts, ours = ["*"], replace(ours, is_not_resources=False)
    if not (base.is_deny or base.is_not_actions or base.is_not_resources or is_of_bucket) and _is_all(base.actions):
        # The same once more in the form that `policy.coverage` can compare with a whole bucket.
        whole = [each for each in texts if _is_whole_bucket(each)]
        yield replace(ours, actions=(f"s3:{MANY}",), resources=(*_of_objects(whole), *_of_buckets(whole, "/")))
    buckets = _of_buckets(texts, "" if is_of_bucket else "/")
    yield replace(ours, actions=covered.on_objects, resources=_of_objects(texts))
    yield replace(ours, actions=covered.on_buckets, resources=buckets)
    yield replace(ours, actions=covered.on_buckets_of_objects, resources=buckets, ignores_key=True)


def _within_s3(resources: Sequence[str]) -> list[str]:
    return [each.removeprefix(_S3) for each in resources if each == "*" or each.startswith(_S3)]


def _denies_everywhere(base: Statement) -> bool:
    """In a user's policy MinIO ignores the resources of the action "*". For an Allow they still count here."""
    return base.is_deny and base.principals is None and not base.is_not_actions and "*" in base.actions


def _is_all(actions: Sequence[str]) -> bool:
    return "*" in actions or "s3:*" in actions


def _is_whole_bucket(text: str) -> bool:
    name = text.removesuffix("*").removesuffix("/")
    return text.endswith("*") and not any(each in name for each in "*?/")


def _has_wildcards(text: str) -> bool:
    return "*" in text or "?" in text


def _of_objects(texts: Sequence[str]) -> tuple[Pattern, ...]:
    """At MinIO `bucket/folder` also describes the key `folder/`."""
    folders = [f"{each}/" for each in texts if "/" in each and not (each.endswith("/") or _has_wildcards(each))]
    return _patterns([*texts, *folders])


def _of_buckets(texts: Sequence[str], ending: str) -> tuple[Pattern, ...]:
    """Patterns for the buckets whose names these describe when `ending` follows them.

    In a user's policy MinIO compares `bucket/`, so `bucket/*` covers the bucket. An exact name is enough too.
    """
    return _patterns(_names_before(texts, ending))


def _names_before(texts: Sequence[str], ending: str) -> list[str]:
    names: list[str] = []
    for text in texts:
        stem = text.rstrip("*")
        if not ending or stem != text or not _has_wildcards(text):
            names.append(text)
        if ending and stem.endswith((ending, "?")):
            names.append(stem[:-1])
    return [each for each in names if "/" not in each]


def _patterns(texts: Sequence[str], start: str = _S3) -> tuple[Pattern, ...]:
    return tuple(pattern_for(start + each, has_wildcards=True) for each in dict.fromkeys(texts))


def _of_other_services(base: Statement, resources: Sequence[str]) -> Iterator[Statement]:
    """Statements about MinIO's administration, and about the services that only this store has."""
    everywhere = replace(base, resources=_ANYTHING, is_not_resources=False)
    # MinIO's administration is the resource "/", which the resources of a statement with admin: actions need not name.
    names_server = any(matches(marked(each), "/") for each in _within_s3(resources)) != base.is_not_resources
    if _denies_everywhere(base):
        yield replace(everywhere, actions=(MANY,))
    elif base.is_not_actions:
        if base.is_deny and names_server:
            spared = (each for each in base.actions if each.startswith((*_OF_ADMINISTRATION, "*")))
            yield replace(everywhere, actions=_lower(spared) or ("s3:",), resources=_ADMINISTRATION)
        if base.is_deny and ("*" in resources) != base.is_not_resources:
            own = _lower(_of(base.actions, (*_OF_OUR_SERVICES, "*")))
            yield replace(everywhere, actions=(*_ACTIONS_OF_MINIO, *own))
    else:
        yield replace(everywhere, actions=_lower(_of(base.actions, ("admin:",))))
        yield _of_keys(replace(base, actions=_lower(_of(base.actions, ("kms:",)))), resources)
        if names_server or not resources:
            wild = (each for each in base.actions if each == "*" or (base.is_deny and "*" in each.partition(":")[0]))
            yield replace(everywhere, actions=_lower(wild), resources=_ADMINISTRATION)
        # "*" does not allow our other services: with IAM its holder could get around a Deny of admin: actions.
        others = tuple(pattern_for(each, has_wildcards=True) for each in resources if not each.startswith(_S3))
        yield replace(base, actions=_lower(_of(base.actions, _OF_OUR_SERVICES)), resources=others)
        if base.is_deny and not others:  # at MinIO an sts: action needs no resource
            yield replace(everywhere, actions=_lower(_of(base.actions, ("sts:",))))


def _of_keys(base: Statement, resources: Sequence[str]) -> Statement:
    """MinIO first checks a kms: action without any resource, and then for the key. So a Deny holds for all keys."""
    if base.is_deny or not resources:
        return replace(base, resources=_ANYTHING, is_not_resources=False)
    names = [each.removeprefix(_KMS) for each in resources if each == "*" or each.startswith(_KMS)]
    server = () if base.is_not_resources else _SERVER
    return replace(base, resources=(*_patterns(_names_before(names, "/"), _KMS), *server))


def _of(actions: Sequence[str], services: tuple[str, ...]) -> Iterator[str]:
    return (each for each in actions if each.lower().startswith(services))


def _lower(actions: Iterator[str]) -> tuple[str, ...]:
    return tuple(marked(each.lower()) for each in actions)


def _with_keys(statement: Statement) -> Statement:
    """Others ask for Amazon's names of the keys, to learn whether a decision depends on tags, a body or the caller."""
    keys = [each.partition("/")[0].lower() for each in keys_in(statement.resources, statement.conditions)]
    of_minio = (each.removeprefix(PREFIX).removeprefix(FIRST) for each in keys if each.startswith(PREFIX))
    names = {_OF_CALLERS.get(each, f"s3:{each}") for each in of_minio}
    names |= {each for each in keys if not each.startswith(PREFIX)}
    if "s3:existingobjecttag" in names:
        names.add("s3:requestobjecttag")
    return replace(statement, keys=frozenset(names), reads_claims=any(each.startswith(claims.PREFIX) for each in keys))
