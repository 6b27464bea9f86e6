"""The bucket policy of another store, as far as it keeps its meaning here.

Invariant: a statement that names users of the other store is left out, because the same names mean other users here. If
a Deny is left out, so is every Allow.
"""

import json
from dataclasses import replace
from typing import Any, Final, NamedTuple

from mys3d import limits
from mys3d.errors import message_of
from mys3d.messages import Message
from mys3d.model.access import is_minio_policy
from mys3d.model.names import BucketName
from mys3d.operations import granting
from mys3d.policy import minio
from mys3d.policy.coverage import may_allow, uncovered
from mys3d.policy.language import EVERYONE, VERSIONS, Policy, PolicyFault, Statement, json_of
from mys3d.policy.minio_statements import UNSIGNED
from mys3d.policy.wildcards import MANY, ONE

# Beginnings of the condition keys that describe the caller or an account.
_OF_IDENTITIES: Final = (
    "aws:principal", "aws:userid", "aws:username", "aws:sourceaccount", "aws:sourcearn", "aws:sourceowner",
    "aws:sourceorg", "aws:sourceidentity", "aws:federatedprovider", "aws:multifactor", "aws:assumedroot",
    "aws:resourceaccount", "aws:resourceorg", "s3:resourceaccount",
)  # fmt: skip


class Translated(NamedTuple):
    """Texts as they are stored. None: no statement is left."""

    text: str | None = None
    denials: str | None = None  # the same without what it allows
    omitted: tuple[Message, ...] = ()


def translate(document: bytes, bucket: str, *, is_minio: bool) -> Translated:
    try:
        text = document.decode()
        if is_minio or is_minio_policy(text):  # it concerns unsigned requests only, which need an Allow
            return Translated(minio.translate_bucket(text, bucket))
        return _filtered(text, bucket)
    except (PolicyFault, UnicodeDecodeError) as fault:
        return Translated(omitted=(Message("migration.bucket-policy-left-out", why=message_of(fault)),))


def _filtered(text: str, bucket: str) -> Translated:
    """Raises PolicyFault."""
    document = json_of(text)
    if not isinstance(document, dict) or not document.get("Statement"):
        raise PolicyFault(Message("migration.no-statement"))
    given = document["Statement"] if isinstance(document["Statement"], list) else [document["Statement"]]

    def with_only(statements: list[object]) -> str | None:
        return json.dumps({**document, "Statement": statements}, separators=(",", ":")) if statements else None

    kept, denials, omitted, is_deny_lost = [], [], [], False
    for number, statement in enumerate(given, 1):
        is_allow = isinstance(statement, dict) and statement.get("Effect") == "Allow"
        if why := _blocker(with_only([statement]) or "", bucket):
            omitted.append(Message("migration.statement-left-out", number=number, why=why))
            is_deny_lost |= not is_allow
            continue
        kept.append(statement)
        if not is_allow:
            denials.append(statement)
    if is_deny_lost and kept != denials:
        omitted.append(Message("migration.deny-left-out"))
    whole = with_only(denials if is_deny_lost else kept) if omitted else text
    statements_of(whole)  # each statement fits, but the whole may be too long
    return Translated(whole, with_only(denials), tuple(omitted))


def _within_statement(fault: Message) -> Message:
    """Each statement is checked alone, so the index in the path of its fault is always 0, and would mislead."""
    if not isinstance(path := fault.values.get("place"), str):
        return fault
    relative = Message(fault.id, **{**fault.values, "place": path.removeprefix("Statement[0]")})
    return relative.received_as(relative.render().lstrip(".: "))


def _blocker(text: str, bucket: str) -> Message | None:
    """Why a policy of one statement cannot keep its meaning. None: it can."""
    try:
        policy = minio.parse_policy(text, has_principals=True)
        minio.check_for_bucket(policy, bucket)
    except PolicyFault as fault:
        return _within_statement(message_of(fault))
    (statement,) = policy.statements
    if statement.principals != frozenset((EVERYONE,)) or statement.is_not_principals:
        return Message("migration.foreign-principals")
    key = next((key for key in sorted(statement.keys) if key.startswith(_OF_IDENTITIES)), "")
    return Message("migration.foreign-condition", key=key) if key else None


def statements_of(stored: str | None) -> tuple[Statement, ...]:
    """Of a bucket policy. Raises PolicyFault."""
    return minio.parse_policy(stored, has_principals=True).statements if stored else ()


def allows_more(here: str | None, there: str | None, bucket: BucketName) -> bool:
    """False when a stored bucket policy gives nobody more than one from MinIO does. In doubt it is True.

    An Allow for everyone counts as one for unsigned requests, because any user can leave out the signature.
    """
    try:
        present = _for_unsigned(here, bucket)
    except PolicyFault:
        return True
    source = Policy(_for_unsigned(there, bucket), there or "")
    allows, denies = ([each for each in source.statements if each.is_deny is is_deny] for is_deny in (False, True))
    new = granting.by_policy(bucket, allows, [each for each in present if not each.is_deny]).access
    undenied = granting.by_policy(bucket, denies, [each for each in present if each.is_deny]).access
    local = Policy(present, here or "")
    return uncovered(source, new) is not None or any(may_allow(local, each) for each in undenied)


def _for_unsigned(stored: str | None, bucket: str) -> tuple[Statement, ...]:
    """The statements as MinIO reads them, without the condition that a request is unsigned. Raises PolicyFault."""
    if stored and not is_minio_policy(stored):
        stored = minio.wrap(_document_of(_comparable(stored, bucket)), limits.policy_text_bytes_max)
    return tuple(
        replace(each, conditions=tuple(one for one in each.conditions if one is not UNSIGNED))
        for each in statements_of(stored)
    )


def _comparable(stored: str, bucket: str) -> list[dict[str, Any]]:
    """The statements of a policy with Amazon's meaning that together allow at least as much when MinIO reads them.

    Raises PolicyFault for an Allow that depends on who the caller is.
    """
    allows = [each for each in statements_of(stored) if not each.is_deny]
    actions = [action for each in allows for action in each.actions]
    # Only in MinIO does a Deny of an action also cover the requests that name a version.
    may_allow_versions = any(each.is_not_actions for each in allows) or any(
        MANY in action or ONE in action or "version" in action for action in actions
    )
    kept = []
    for each in minio.written_statements(stored):
        why = _blocker(_document_of([each]), bucket)
        if each["Effect"] == "Allow" and why:
            raise PolicyFault(why)
        if each["Effect"] == "Allow" or not (why or may_allow_versions):
            kept.append(each)
    return kept


def _document_of(statements: list[dict[str, Any]]) -> str:
    return json.dumps({"Version": VERSIONS[0], "Statement": statements})
