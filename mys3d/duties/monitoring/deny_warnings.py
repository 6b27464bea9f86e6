"""Warns of the policies with a Deny that can match nothing.

A *holder* names where policies are stored: a letter, and then a bucket id, the name of a policy, a user, group or role,
or an access key. The watchlist keeps the holders that have a warning, so that a status reads only those.
"""

from collections.abc import Iterable, Iterator
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.auth.decisions import policy_of
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, BucketId, BucketName, UserId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.policy.ineffective_denies import ineffective_deny
from mys3d.policy.language import Policy
from mys3d.policy.stored import stored
from mys3d.registry import buckets, queries, rights
from mys3d.registry.buckets import PutDocument
from mys3d.registry.commands import (
    ApplyDeclared,
    ApplyImportSteps,
    ChangeKey,
    CreateKey,
    PutPolicy,
    RenameGroup,
    SetRights,
    UndoBucket,
)
from mys3d.registry.documents import POLICY
from mys3d.registry.transaction import Reader

_BUCKET, _NAMED, _RIGHTS, _KEY = "bprk"
COMMANDS: Final = (
    ApplyDeclared,
    ApplyImportSteps,
    ChangeKey,
    CreateKey,
    PutDocument,
    PutPolicy,
    RenameGroup,
    SetRights,
    UndoBucket,
)


def _template(name: str, text: str) -> Template:
    risk, remedy = "service_problems.deny-ineffective-risk", "service_problems.deny-ineffective-remedy"
    return Template(name, Kind.DENY_INEFFECTIVE, Severity.WARNING, text, risk, remedy)


OF_BUCKET: Final = _template("deny-ineffective-of-bucket", "service_problems.deny-ineffective-of-bucket")
OF_NAMED: Final = _template("deny-ineffective-named", "service_problems.deny-ineffective-named")
OF_INLINE: Final = _template("deny-ineffective-inline", "service_problems.deny-ineffective-inline")
OF_KEY: Final = _template("deny-ineffective-of-key", "service_problems.deny-ineffective-of-key")


def holders_changed_by(command: object) -> list[str]:
    match command:
        case ApplyDeclared():
            return [each for change in command.changes for each in holders_changed_by(change)]
        case ApplyImportSteps():
            return [each for step in command.steps for change in step.changes for each in holders_changed_by(change)]
        case PutDocument(kind=POLICY.kind) | UndoBucket():
            return [f"{_BUCKET}{command.bucket}"]
        case PutPolicy():
            return [_NAMED + command.name]
        case SetRights():
            return [_RIGHTS + command.holder]
        case RenameGroup():
            return [_RIGHTS + rights.of_group(command.after)]
        case CreateKey() | ChangeKey() if command.policy:
            return [_KEY + command.access_key]
    return []


def holders_except_keys(reader: Reader) -> list[str]:
    """Return the buckets, named policies, and users, groups and roles with inline policies. Parses no policy."""
    return [
        *(f"{_BUCKET}{bucket}" for bucket, _ in buckets.names(reader)),
        *(_NAMED + policy.name for policy in rights.named_policies(reader)),
        *(_RIGHTS + holder for holder, held in rights.all_rights(reader) if held.inline),
    ]


def holders_among(page: Iterable[Credential]) -> list[str]:
    return [_KEY + key.access_key for key in page if key.policy]


def all_holders(reader: Reader) -> Iterator[str]:
    yield from holders_except_keys(reader)
    after = ""
    while page := queries.credentials(reader, after, limits.watch_page_rows):
        yield from holders_among(page)
        after = page[-1].access_key


def deny_problems(reader: Reader, holder: str) -> Iterator[Problem]:
    """One warning for each such policy of a holder."""
    for template, subject, values, policy in _policies(reader, holder[0], holder[1:]):
        may_deny = "deny" in policy.text.lower() or "\\" in policy.text  # most policies need no parsing
        if may_deny and (fault := ineffective_deny(policy, partial(_drops, reader))) is not None:
            yield template.problem(subject, 0, reason=fault, **values)


def _policies(reader: Reader, letter: str, name: str) -> Iterator[tuple[Template, str, dict[str, str], Policy]]:
    if letter == _BUCKET and (bucket := queries.bucket_by_id(reader, BucketId(int(name)))) is not None:
        if (policy := policy_of(reader, bucket)) is not None:
            yield OF_BUCKET, f"bucket:{bucket.name}", {"name": bucket.name}, policy
    elif letter == _NAMED and (row := queries.policy(reader, name)) is not None:
        yield OF_NAMED, f"named:{name}", {"name": name}, stored(row.text, is_strict=row.is_strict)
    elif letter == _RIGHTS and (held := queries.rights(reader, name)) is not None:
        who = held.name or queries.called(reader, UserId(name[1:]))
        for own, text in held.inline:
            policy = stored(text, is_strict=own in held.strict)
            yield OF_INLINE, f"inline:{who}:{own}", {"name": own, "holder": who}, policy
    elif letter == _KEY and (key := queries.credential(reader, AccessKey(name))) is not None and key.policy:
        yield OF_KEY, f"key:{name}", {"name": name}, stored(key.policy)


def _drops(reader: Reader, name: str) -> bool:
    bucket = queries.bucket(reader, BucketName(name))
    return bucket is not None and bucket.drops_leading_slash
