"""Policies that were written for MinIO.

Such a policy is stored as `{"MinIO": ORIGINAL}`. That text keeps the original, and says by itself how it is to be read,
wherever it is stored, shown or copied. Parsing translates it into the statements that every other policy has.

Invariant: it means what it meant at MinIO, or allows less; docs/access/minio-policies.md lists where.
Source: docs/decisions/0075.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.access import is_minio_policy
from mys3d.policy import language
from mys3d.policy.language import EVERYONE, VERSIONS, Policy, PolicyFault, Request, Statement, json_of
from mys3d.policy.minio_statements import concerns_unsigned, translating, written_in
from mys3d.policy.of_buckets import OF_BUCKETS, OF_OBJECTS, check_of_bucket
from mys3d.policy.wildcards import MANY, ONE, matches
from mys3d.policy.work import Steps, finish

_FIELD: Final = "MinIO"
_START: Final = f'{{"{_FIELD}": '
_DIAGNOSTICS: Final = "BandwidthMonitor ConsoleLog OBDInfo Profiling Prometheus ServerInfo ServerTrace TopLocksInfo"


def _allowing(*groups: list[str]) -> str:
    statements = [{"Effect": "Allow", "Action": each, "Resource": ["arn:aws:s3:::*"]} for each in groups]
    for each in statements[:-1]:
        del each["Resource"]
    return json.dumps({"Version": VERSIONS[0], "Statement": statements})


BUILT_IN: Final[Mapping[str, str]] = {
    "consoleAdmin": _allowing(["admin:*"], ["kms:*"], ["s3:*"]),
    "diagnostics": _allowing([f"admin:{name}" for name in _DIAGNOSTICS.split()]),
    "readonly": _allowing(["s3:GetBucketLocation", "s3:GetObject"]),
    "readwrite": _allowing(["s3:*"]),
    "writeonly": _allowing(["s3:PutObject"]),
}


def translate_identity(text: str) -> str:
    """A policy of a user, group, service account or session at MinIO as a text of ours. Raises PolicyFault."""
    wrapped = wrap(text, limits.policy_bytes_max)
    parse_policy(wrapped, has_principals=False)
    return wrapped


def translate_bucket(text: str, bucket: str) -> str:
    """The policy of a bucket at MinIO as a text of ours. Raises PolicyFault.

    As at MinIO it concerns unsigned requests only: it neither allows nor denies anything to a signed one.
    """
    wrapped = wrap(text, limits.policy_text_bytes_max)
    check_for_bucket(parse_policy(wrapped, has_principals=True), bucket)
    return wrapped


def check_for_bucket(policy: Policy, bucket: str) -> None:
    """Raise PolicyFault when a bucket may not have a policy, by MinIO's rules or by Amazon's."""
    arn = f"arn:aws:s3:::{bucket}/"
    if not policy.has_minio_meaning:
        check_of_bucket(policy, arn[:-1])
        return
    for statement in policy.statements:
        for resource in statement.resources:
            fixed = resource.widest.partition(MANY)[0].partition(ONE)[0]
            is_inside = fixed.startswith(arn) or fixed == arn[:-1] or (not resource.is_fixed and arn.startswith(fixed))
            if not is_inside:
                raise PolicyFault(
                    Message("policy.other-bucket", place=statement.name, bucket=bucket, found=str(resource))
                )


def wrap(text: str, bytes_max: int = limits.policy_bytes_max) -> str:
    """Mark a text as MinIO's. One that would be too long then loses its spaces. Raises PolicyFault: it is not JSON."""
    if len(text.encode()) > limits.policy_text_bytes_max:
        raise PolicyFault(Message("policy.too-large", most=bytes_max, size=len(text.encode())))
    text = original_of(text.removeprefix("\ufeff"))
    document = json_of(text)
    if len(text.encode()) + len(_START) + 1 > bytes_max:
        text = json.dumps(document, separators=(",", ":"))
    return marked_as_minios(text)


def marked_as_minios(text: str) -> str:
    """As `wrap`, for a text that is known to be JSON, of any size."""
    return f"{_START}{text}}}"


def original_of(text: str) -> str:
    """A stored policy as its author wrote it. Raises PolicyFault for a text that is not JSON."""
    if not is_minio_policy(text):
        return text
    document = _unwrapped(text)
    return text[len(_START) : -1] if text.startswith(_START) and text[-1] == "}" else json.dumps(document)


def written_statements(text: str) -> list[dict[str, Any]]:
    """The statements of a valid policy of either meaning, as their author wrote them."""
    if is_minio_policy(text):
        return written_in(_unwrapped(text))
    listed = json.loads(text.removeprefix("\ufeff"))["Statement"]
    return listed if isinstance(listed, list) else [listed]


def places_of(statements: Iterable[Statement]) -> list[int]:
    """For each statement of a whole policy, the place of its source among the `written_statements`."""
    return [at if each.written_at is None else each.written_at for at, each in enumerate(statements)]


def is_edit_of(stored: str, text: str) -> bool:
    """True when a new bucket policy is to keep MinIO's meaning, which the stored one has.

    Clients such as `mc anonymous` read a policy, change a part and send it back. It counts as such an edit when some
    statement stays and all that is new allows something to everyone. A new Deny, or a statement about a user, needs
    Amazon's meaning to have the effect that its author expects.
    """
    if not is_minio_policy(stored) or is_minio_policy(text):
        return False
    try:
        before, after = set(map(_essence, written_statements(stored))), written_in(json_of(text))
        added = [each for each in after if _essence(each) not in before]
        is_opening = all(each.get("Effect") == "Allow" and concerns_unsigned(each, "") for each in added)
    except (PolicyFault, RecursionError):  # it is refused when it is read
        return False
    return is_opening and len(added) < len(after)


def is_same_text(one: str, other: str) -> bool:
    """True when two valid policies, of either meaning, differ only in what MinIO changes when it stores one."""
    return set(map(_essence, written_statements(one))) == set(map(_essence, written_statements(other)))


def text_to_keep(stored: str | None, text: str) -> str:
    """Return the stored policy if a new one, also with MinIO's meaning, only lays it out differently.

    Init scripts send their policies at each start, and an import must not take that for a change. Raises PolicyFault.
    """
    if stored is None or not (is_minio_policy(stored) and is_minio_policy(text)):
        return text
    try:
        return stored if stored == text or _without_layout(stored) == _without_layout(text) else text
    except RecursionError:  # MinIO ignores unknown fields, however deep they are
        return text


def _without_layout(text: str) -> tuple[object, ...]:
    """The other fields, the Sids and the permissions of a policy with MinIO's meaning."""
    document = _unwrapped(text)
    fields = document if isinstance(document, dict) else {}
    named = {name.lower(): value for name, value in fields.items() if value and name.lower() != "statement"}
    statements = written_in(document)
    return named, [each.get("Sid") or "" for each in statements], set(map(_essence, statements))


def _essence(value: object, name: str = "") -> object:
    """A statement without what clients change when they write it again: order, Sid, and lists of one."""
    if name == "Principal" and value == EVERYONE:
        value = {"AWS": EVERYONE}
    if isinstance(value, dict):
        return frozenset((key, _essence(each, key)) for key, each in value.items() if key != "Sid" and each != {})
    values = value if isinstance(value, list) else [value]
    return frozenset(str(each).lower() if isinstance(each, bool) else str(each) for each in values)


def _unwrapped(text: str) -> object:
    return language.fields_of(json_of(text), Message("policy.document"), (_FIELD,))[_FIELD]


def parse_policy(text: str, *, has_principals: bool) -> Policy:
    """As `parsing_new`, without a pause."""
    return finish(parsing_new(text, has_principals=has_principals))


def parsing_new(text: str, *, has_principals: bool) -> Steps[Policy]:
    """As `parsing`, for a policy that is not stored yet: one that takes too long to translate is refused."""
    steps, spent = parsing(text, has_principals=has_principals), 0
    if not is_minio_policy(text):
        return (yield from steps)
    while spent < limits.minio_translation_work_max:
        try:
            work = next(steps)
        except StopIteration as end:
            policy: Policy = end.value
            return policy
        spent += work
        yield work
    raise PolicyFault(Message("policy.too-complex"))


def parsing(text: str, *, has_principals: bool) -> Steps[Policy]:
    """Read the policy of an identity or of a bucket, with the meaning that its text declares. Raises PolicyFault."""
    if not is_minio_policy(text):
        return (yield from language.parsing(text, has_principals=has_principals))
    size, bytes_max = len(text.encode()), limits.policy_text_bytes_max if has_principals else limits.policy_bytes_max
    if size > bytes_max:
        raise PolicyFault(Message("policy.too-large", most=bytes_max, size=size))
    document = _unwrapped(text)
    yield 10 + size // 32
    return Policy((yield from translating(document, is_of_bucket=has_principals)), text)


def is_built_in(name: str, text: str) -> bool:
    """True when a policy for MinIO means what its built-in policy of that name does. Raises PolicyFault."""
    return name in BUILT_IN and _meaning(text) == _meaning(BUILT_IN[name])


def _meaning(text: str) -> set[tuple[object, ...]]:
    def of(each: Statement) -> tuple[object, ...]:
        conditions = frozenset(condition.words for condition in each.conditions)
        return each.is_deny, each.is_not_actions, each.is_not_resources, frozenset(each.resources), conditions

    statements = parse_policy(wrap(text), has_principals=False).statements
    return {(action, *of(each)) for each in statements for action in each.actions}


def is_blank(text: str) -> bool:
    """True for what MinIO writes in place of the policy of a service account that has none."""
    try:
        document = json_of(text.strip() or "null")
    except PolicyFault:  # its reader reports that
        return False
    return document is None or (isinstance(document, dict) and not any(document.values()))


def is_no_wider_as_amazons(text: str) -> bool:
    """True when a valid policy for MinIO allows nothing more if it is read with Amazon's meaning, as release 0.2 does.

    It errs on one side only: a Deny, a condition, an unusual pattern or many resources make it False.
    """
    try:
        statements = language.parse_policy(text, has_principals=False).statements
    except PolicyFault:
        return False
    if sum(len(each.resources) + len(each.actions) for each in statements) > limits.minio_probes_max:
        return False
    policy = parse_policy(wrap(text), has_principals=False)
    is_simple = all(map(_is_simple_allow, statements))
    return is_simple and all(policy.effect(request) is not None for each in statements for request in _probes(each))


def _is_simple_allow(statement: Statement) -> bool:
    if statement.is_deny or statement.is_not_actions or statement.is_not_resources or statement.conditions:
        return False
    return all(each.plain and MANY not in each.plain[:-1] and ONE not in each.plain for each in statement.resources)


def _probes(statement: Statement) -> Iterator[Request]:
    """A request for each S3 action and each resource that a simple statement allows."""
    for resource in statement.resources:
        arn = resource.plain if resource.plain != MANY else f"arn:aws:s3:::{MANY}"
        places = [] if "/" in arn else [(arn, OF_BUCKETS)]
        if "/" in arn or MANY in arn:
            places.append((arn if "/" in arn else f"{arn}/{MANY}", OF_OBJECTS))
        for place, actions in places:
            named = (each for each in actions if any(matches(pattern, each) for pattern in statement.actions))
            yield from (Request(frozenset(), each, place.replace(MANY, "\0"), lambda _: None) for each in named)
