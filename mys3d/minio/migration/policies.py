"""The bucket policy of another store, as far as it keeps its meaning here.

Invariant: a statement that names users of the other store is left out, because the same names mean other users here. If
a Deny is left out, so is every Allow.
"""

import json
from typing import Final, NamedTuple

from mys3d.errors import message_of
from mys3d.messages import Message
from mys3d.model.access import is_minio_policy
from mys3d.policy import minio
from mys3d.policy.language import EVERYONE, PolicyFault, Statement, json_of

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


def is_same_text(one: str, other: str) -> bool:
    """True when two policies differ only in layout and order. MinIO lists actions in another order each time."""
    return _canonical(json_of(minio.original_of(one))) == _canonical(json_of(minio.original_of(other)))


def _canonical(node: object) -> str:
    if isinstance(node, dict):
        return "{" + ",".join(sorted(f"{json.dumps(name)}:{_canonical(value)}" for name, value in node.items())) + "}"
    if isinstance(node, list):
        return _canonical(node[0]) if len(node) == 1 else "[" + ",".join(sorted(map(_canonical, node))) + "]"
    return json.dumps(node)
