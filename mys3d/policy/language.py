"""Policies: what a document says about a request.

Invariant: a document is read as a whole or refused with the place of its fault; nothing in it is ignored. Texts are at
most `limits.policy_bytes_max` without their spaces, and both parsing and evaluating count their work (`policy.work`).
Source: IAM User Guide, "Grammar of the IAM JSON policy language"; S3 User Guide, "Bucket policies".
"""

import json
import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple, TypeGuard, TypeVar

from mys3d import limits
from mys3d.errors import message_of
from mys3d.messages import Message
from mys3d.messages.syntax import json_fault
from mys3d.model.access import is_minio_policy
from mys3d.policy import claims
from mys3d.policy.audience import KEY_ENDINGS, with_mapped_audience
from mys3d.policy.conditions import Condition, parsing_condition
from mys3d.policy.wildcards import (
    ARN_PARTS,
    MANY,
    ONE,
    Facts,
    Pattern,
    Variable,
    in_bytes,
    match,
    match_arn,
    parse_pattern,
)
from mys3d.policy.work import Steps, finish

T = TypeVar("T")
VERSIONS: Final = ("2012-10-17", "2008-10-17")  # variables exist since the first of them
EVERYONE: Final = "*"
_PRINCIPALS: Final = ("AWS", "CanonicalUser", "Federated", "Service")
OF_STATEMENTS: Final = (
    "Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction", "Resource", "NotResource", "Condition",
)  # fmt: skip
_UNCOUNTED_MAX: Final = 3  # of the work on the resources of a statement: a step costs as much as a usual match
_SHOWN_CHARS: Final = 60
_WORDS: Final = re.compile(r'"(?:[^"\\]|\\.)*"|[ \t\r\n]+')  # texts keep their own spaces
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
CLAIMED: Final = frozenset(
    ("aws:username", "aws:principaltag")
)  # keys whose values each account chooses for its members


class PolicyFault(Exception):
    """A document that is no policy: where, what was expected, and what was found."""


class Request(NamedTuple):
    """What a policy is asked about."""

    principals: frozenset[str]  # every name of the caller that a policy may use; `EVERYONE` is always among them
    action: str  # in lower case
    resource: str  # its ARN
    facts: Facts
    unclaimed: Facts | None = None  # for a member of another account: `facts` without the keys in `CLAIMED`
    implied_by: str = ""  # for the tags of an upload: the action that allows them too, if a policy `implies_tags`
    parent: str = ""  # the ARN of what contains the resource: a statement that names it names the resource too
    minio_action: str = ""  # what statements from MinIO are asked in place of `action`; empty: the same


@dataclass(frozen=True, slots=True)
class Statement:
    """One statement: it applies to a request, or it does not."""

    name: str  # its Sid, or its place
    is_deny: bool
    principals: frozenset[str] | None  # None: those that the policy is attached to
    is_not_principals: bool
    actions: tuple[str, ...]  # in lower case, wildcards marked
    is_not_actions: bool
    resources: tuple[Pattern, ...]
    is_not_resources: bool
    conditions: tuple[Condition, ...]
    keys: frozenset[str]  # condition keys that it asks for, without the names of tags
    maps_audience: bool = False  # it asks for the audience of a token, and reads it as Amazon does
    reads_claims: bool = False  # it asks for `jwt:` keys, and these have values for it
    is_minio: bool = False  # it is translated from a policy for MinIO
    written_at: int | None = None  # of a translated one: the place of its source. None: its own place
    ignores_key: bool = False  # its resources are compared with the bucket of an object

    def mismatching(self, request: Request) -> Steps[str | None]:
        """Which part of the statement does not fit a request. None: it applies."""
        if self.principals is not None and self.principals.isdisjoint(request.principals) != self.is_not_principals:
            yield 1
            return "Principal"
        asked = (request.minio_action or request.action) if self.is_minio else request.action
        is_found = asked in self.actions
        yield 2 + len(self.actions) // 16
        for action in () if is_found else self.actions:
            if MANY in action or ONE in action:
                yield 1 + len(action) // 32
                outcome = match(action, asked)
                if outcome is True or (outcome is not False and (yield from outcome)):
                    is_found = True
                    break
        if is_found == self.is_not_actions:
            return "Action"
        is_found, arn, work = False, request.resource.partition("/")[0] if self.ignores_key else request.resource, 0
        facts = claims.with_claims(request.facts) if self.reads_claims else request.facts
        facts = with_mapped_audience(facts) if self.maps_audience else facts
        for resource in self.resources:
            work += resource.work + len(arn) // 256
            if work > _UNCOUNTED_MAX:
                yield work
                work = 0
            if resource.mark not in arn:
                continue
            text = resource.plain or resource.text(facts, len(arn))
            if text is None:
                continue
            outcome = match_arn(in_bytes(text), in_bytes(arn)) if resource.counts_bytes else match_arn(text, arn)
            if outcome is True or (outcome is not False and (yield from outcome)):
                is_found = True
                break
        if request.parent and not is_found:
            return (yield from self.mismatching(request._replace(resource=request.parent, parent="")))
        if is_found == self.is_not_resources:
            return "Resource"
        for condition in self.conditions:
            if not (yield from condition.holding(facts)):
                return f"Condition {condition.words}"
        return None

    @property
    def is_public(self) -> bool:
        """True when anyone may get what it allows. Source: S3 User Guide, "The meaning of public"."""
        is_open = self.principals is not None and (EVERYONE in self.principals or self.is_not_principals)
        return is_open and not self.is_deny and not any(condition.is_narrow for condition in self.conditions)


class Policy:
    """All statements of a document, in its order."""

    __slots__ = ("implies_tags", "parsed", "text")

    def __init__(self, statements: tuple[Statement, ...] | None, text: str = "", *, implies_tags: bool = False) -> None:
        """`statements`: None for a subclass that finds them in `reading`.

        `implies_tags`: what allows an upload allows its tags too, as in ready-made policies and those of release 0.2.
        """
        self.parsed = statements
        self.text: Final = text  # as it was written; empty: it is a part of others
        self.implies_tags: Final = implies_tags

    def reading(self) -> Steps[tuple[Statement, ...]]:
        """Its statements, which may have to be parsed first."""
        assert self.parsed is not None, "a policy that is parsed later knows how"
        yield 0
        return self.parsed

    @property
    def statements(self) -> tuple[Statement, ...]:
        """As `reading`, without a pause."""
        return finish(self.reading()) if self.parsed is None else self.parsed

    @property
    def size(self) -> int:
        """The characters of its text."""
        return len(self.text)

    @property
    def is_public(self) -> bool:
        return any(statement.is_public for statement in self.statements)

    @property
    def has_minio_meaning(self) -> bool:
        """True when it, or a part of it, was written for MinIO. Parses nothing."""
        return is_minio_policy(self.text)

    def may_ask(self, keys: frozenset[str]) -> bool:
        """False when its answer is known not to depend on these condition keys. Parses nothing."""
        return self.parsed is None or not all(keys.isdisjoint(statement.keys) for statement in self.parsed)

    def effect(self, request: Request) -> Statement | None:
        """As `deciding`, without a pause or a budget: for one policy, and a request that no client has chosen."""
        return finish(self.deciding(request))

    def deciding(self, request: Request) -> Steps[Statement | None]:
        """The statement that decides: the first that denies, else the first that allows. None: none applies."""
        statements = (yield from self.reading()) if self.parsed is None else self.parsed
        is_plain, allowed = request.unclaimed is None and not request.implied_by, None
        yield 1 + len(statements) // 32
        for each in statements:
            if allowed is None or each.is_deny:
                steps = each.mismatching(request) if is_plain else self.mismatching(each, request)
                if (yield from steps) is None:
                    if each.is_deny:
                        return each
                    allowed = each
        return allowed

    def mismatching(self, statement: Statement, request: Request) -> Steps[str | None]:
        """As `Statement.mismatching` for one of its statements, with the rules for tags and for claimed names."""
        part = yield from statement.mismatching(request)
        if part == "Action" and request.implied_by and self.implies_tags and not statement.is_deny:
            request = request._replace(action=request.implied_by)
            part = yield from statement.mismatching(request)
        is_gain = (part is None) != statement.is_deny
        if request.unclaimed is None or not is_gain or CLAIMED.isdisjoint(statement.keys):
            return part
        # A name that another account chose gains nothing, unless the policy says that it means that account.
        names = request.principals - {EVERYONE}
        for each in (yield from self.reading()) if statement.is_deny else (statement,):
            yield 1 + len(each.conditions) // 16
            if not names.isdisjoint(each.principals or ()):
                return part
            for condition in each.conditions:
                if condition.names_account and (yield from condition.holding(request.facts)):
                    return part
        return (yield from statement.mismatching(request._replace(facts=request.unclaimed)))


class Combined(Policy):
    """Several policies as one, or only their statements that deny. They are evaluated one after the other."""

    __slots__ = ("_only_denies", "_parts")

    def __init__(self, parts: tuple[Policy, ...], *, only_denies: bool = False) -> None:
        super().__init__(None)
        self._parts: Final = parts
        self._only_denies: Final = only_denies

    def reading(self) -> Steps[tuple[Statement, ...]]:
        statements: list[Statement] = []
        for part in self._parts:
            statements += (each for each in (yield from part.reading()) if each.is_deny or not self._only_denies)
        return tuple(statements)

    @property
    def size(self) -> int:
        return sum(part.size for part in self._parts)

    @property
    def has_minio_meaning(self) -> bool:
        return any(part.has_minio_meaning for part in self._parts)

    def may_ask(self, keys: frozenset[str]) -> bool:
        return any(part.may_ask(keys) for part in self._parts)

    def deciding(self, request: Request) -> Steps[Statement | None]:
        allowed = None
        for part in self._parts:
            statement = yield from part.deciding(request)
            if statement is not None and statement.is_deny:
                return statement
            allowed = allowed or statement
        return None if self._only_denies else allowed


def parse_policy(text: str, *, has_principals: bool, has_resources: bool = True) -> Policy:
    """As `parsing`, without a pause."""
    return finish(parsing(text, has_principals=has_principals, has_resources=has_resources))


def parsing(text: str, *, has_principals: bool, has_resources: bool = True) -> Steps[Policy]:
    """Read a document. Raises PolicyFault.

    `has_principals`: it is attached to a resource, and not to users. `has_resources`: False for the trust policy of a
    role, which speaks of that role alone.
    """
    size = len(text.encode())
    _check_size(size, limits.policy_text_bytes_max if has_principals else limits.policy_bytes_max)
    document = fields_of(json_of(text), Message("policy.document"), ("Version", "Id", "Statement"))
    yield 10 + size // 32
    if size > limits.policy_bytes_max:
        _check_size(size - _spaces_count(text), limits.policy_bytes_max)
        yield size // 16
    version = document.get("Version", VERSIONS[1])
    if version not in VERSIONS:
        raise PolicyFault(Message("policy.version", version=VERSIONS[0], found=shown(version)))
    if "Statement" not in document:
        raise PolicyFault(Message("policy.no-statement"))
    found = document["Statement"]
    statements = found if isinstance(found, list) else [found]
    if not statements:
        raise PolicyFault(Message("policy.empty-statements"))
    reader = _Reader(has_principals, has_resources, has_variables=version == VERSIONS[0])
    read: list[Statement] = []
    for index, each in enumerate(statements):
        read.append((yield from reader.statement(each, f"Statement[{index}]")))
    twice = frozenset(name for name, count in Counter(each.name for each in read).items() if count > 1)
    if twice and not has_principals:  # S3 takes these in policies of buckets, and IAM does not in those of users
        raise PolicyFault(Message("policy.repeated-sid", sid=min(twice)))
    return Policy(
        tuple(
            replace(each, name=f"{each.name} (Statement[{index}])") if each.name in twice else each
            for index, each in enumerate(read)
        ),
        text,
    )


def _check_size(size: int, bytes_max: int) -> None:
    if size > bytes_max:
        raise PolicyFault(Message("policy.too-large", most=bytes_max, size=size))


def _spaces_count(text: str) -> int:
    """The bytes between the words of a document, which S3 does not count. Linear in valid JSON alone."""
    return sum(len(found[0]) for found in _WORDS.finditer(text) if found[0].isspace())


class _Reader:
    """Reads statements of one document."""

    def __init__(self, has_principals: bool, has_resources: bool, *, has_variables: bool) -> None:
        self._has_principals, self._has_resources = has_principals, has_resources
        self._has_variables = has_variables

    def statement(self, found: object, place: str) -> Steps[Statement]:
        fields = fields_of(found, place, OF_STATEMENTS)
        effect = fields.get("Effect")
        if effect not in ("Allow", "Deny"):
            raise PolicyFault(Message("policy.effect", place=place, found=shown(effect)))
        principals, is_not_principals = self._principals(fields, place)
        action, actions = _either(fields, "Action", place)
        if "NotResource" not in fields and _is_of_minio(actions):
            fields = {"Resource": "*", **fields}
        resource, resources = self._resources(fields, place)
        yield 15 + len(principals or ())
        patterns = yield from _each(self._resource, resources, f"{place}.{resource}")
        conditions = yield from self._conditions(fields.get("Condition", {}), f"{place}.Condition")
        keys = keys_in(patterns, conditions)
        return Statement(
            name=name_of(fields.get("Sid"), place),
            is_deny=effect == "Deny",
            principals=principals,
            is_not_principals=is_not_principals,
            actions=(yield from _each(_action, actions, f"{place}.{action}")),
            is_not_actions=action == "NotAction",
            resources=patterns,
            is_not_resources=resource == "NotResource",
            conditions=conditions,
            keys=frozenset(key.partition("/")[0] for key in keys),
            maps_audience=any(key.endswith(KEY_ENDINGS) for key in keys),
            reads_claims=any(key.startswith(claims.PREFIX) for key in keys),
        )

    def _principals(self, fields: dict[str, object], place: str) -> tuple[frozenset[str] | None, bool]:
        if not self._has_principals:
            if "Principal" in fields or "NotPrincipal" in fields:
                raise PolicyFault(Message("policy.has-principal", place=place))
            return None, False
        name, found = _either(fields, "Principal", place)
        place = f"{place}.{name}"
        if found == EVERYONE:
            return frozenset((EVERYONE,)), name == "NotPrincipal"
        if not isinstance(found, dict):
            raise PolicyFault(Message("policy.principal", place=place, found=shown(found)))
        kinds = fields_of(found, place, _PRINCIPALS)
        named = [
            _named(each, kind, where) for kind in kinds for each, where in texts_of(kinds[kind], f"{place}.{kind}")
        ]
        return frozenset(named), name == "NotPrincipal"

    def _resources(self, fields: dict[str, object], place: str) -> tuple[str, object]:
        if self._has_resources:
            return _either(fields, "Resource", place)
        if "Resource" in fields or "NotResource" in fields:
            raise PolicyFault(Message("policy.has-resource", place=place))
        return "Resource", "*"

    def _resource(self, text: str, place: str) -> Pattern:
        # A last wildcard stands for all parts that are missing, as in arn:aws:s3:*.
        whole = text + ":*" * (ARN_PARTS - 1 - text.count(":")) if text.startswith("arn:") and text[-1] == "*" else text
        found = _at(place, lambda: parse_pattern(whole, has_wildcards=True, has_variables=self._has_variables))
        first = found.pieces[0]  # up to a variable: only the last part of an ARN may have some
        is_arn = isinstance(first, str) and first.startswith("arn:") and first.count(":") >= ARN_PARTS - 1
        if text != "*" and not is_arn:
            raise PolicyFault(Message("policy.resource", place=place, found=text))
        return found

    def _conditions(self, found: object, place: str) -> Steps[tuple[Condition, ...]]:
        read: list[Condition] = []
        for operator, keys in fields_of(found, place, None).items():
            for key, values in fields_of(keys, f"{place}.{operator}", None).items():
                where = f"{place}.{operator}.{key}"
                texts = yield from _each(lambda text, _: text, values, where, is_condition=True)
                try:
                    read.append((yield from parsing_condition(operator, key, texts, has_variables=self._has_variables)))
                except ValueError as error:
                    raise PolicyFault(Message("policy.at", place=where, fault=message_of(error))) from error
        return tuple(read)


def _each(
    read: Callable[[str, str], T], found: object, place: str, *, is_condition: bool = False
) -> Steps[tuple[T, ...]]:
    """Read each of `texts_of` with its place."""
    values: list[T] = []
    for text, where in texts_of(found, place, is_condition=is_condition):
        values.append(read(text, where))
        yield 3 + len(text) // 16
    return tuple(values)


def is_same_document(text: str, other: str) -> bool:
    """True when two valid policies differ at most in white space, escapes and the order of fields."""
    return json.dumps(json_of(text), sort_keys=True) == json.dumps(json_of(other), sort_keys=True)  # as True == 1


def keys_in(patterns: Iterable[Pattern], conditions: Iterable[Condition]) -> list[str]:
    """The keys of conditions, and those of variables."""
    values = (value for condition in conditions for value in condition.values if isinstance(value, Pattern))
    pieces = (piece for pattern in (*patterns, *values) for piece in pattern.pieces)
    return [piece.key for piece in pieces if isinstance(piece, Variable)] + [each.key for each in conditions]


def _at(place: str, read: Callable[[], T]) -> T:
    """Say where a fault lies."""
    try:
        return read()
    except ValueError as error:
        raise PolicyFault(Message("policy.at", place=place, fault=message_of(error))) from error


def json_of(text: str) -> object:
    def unique(pairs: list[tuple[str, object]]) -> dict[str, object]:
        found: dict[str, object] = {}
        for key, value in pairs:
            if key in found:
                raise PolicyFault(Message("policy.repeated-name", name=key))
            found[key] = value
        return found

    try:
        return json.loads(text.removeprefix("\ufeff"), object_pairs_hook=unique)
    except json.JSONDecodeError as error:
        raise PolicyFault(_syntax_fault(error)) from error
    except RecursionError as error:
        raise PolicyFault(Message("policy.too-deep")) from error
    except ValueError as error:  # Python reads no longer ones
        raise PolicyFault(Message("policy.long-number")) from error


def _syntax_fault(error: json.JSONDecodeError) -> Message:
    line, column, cause = json_fault(error)
    if cause is None:
        return Message("policy.not-json", line=line, column=column, error=error.msg)
    if cause.is_a("syntax.trailing-comma"):  # a released id, which older nodes know
        return Message("policy.trailing-comma", line=line, column=column)
    return Message("policy.not-json-because", line=line, column=column, cause=cause)


def fields_of(found: object, place: str | Message, known: Sequence[str] | None) -> dict[str, object]:
    """The fields of an object, all of them known; None: any name will do."""
    if not isinstance(found, dict):
        raise PolicyFault(Message("policy.not-object", place=place, found=shown(found)))
    unknown = next((key for key in found if known is not None and key not in known), None)
    if unknown is not None:
        raise PolicyFault(Message("policy.unknown-field", place=place, known=", ".join(known or ()), found=unknown))
    return found


def _either(fields: dict[str, object], name: str, place: str) -> tuple[str, object]:
    """The one of two fields that is there: `name`, or its opposite."""
    found = [each for each in (name, f"Not{name}") if each in fields]
    if len(found) != 1:
        raise PolicyFault(Message("policy.both" if found else "policy.neither", place=place, name=name))
    return found[0], fields[found[0]]


def texts_of(found: object, place: str, *, is_condition: bool = False) -> Iterator[tuple[str, str]]:
    """A text, or a list of at least one, each with its place. Conditions take numbers and truths as well."""
    values = found if isinstance(found, list) else [found]
    if not values:
        raise PolicyFault(Message("policy.empty-list", place=place))
    for index, value in enumerate(values):
        where = f"{place}[{index}]" if isinstance(found, list) else place
        if is_condition and isinstance(value, bool | int | float):
            value = json.dumps(value)
        if not _is_text(value):
            raise PolicyFault(Message("policy.not-text", place=where, found=shown(value)))
        yield value, where


def _is_text(value: object) -> TypeGuard[str]:
    """JSON may also write half a surrogate pair, which no answer and no log could repeat."""
    return isinstance(value, str) and _SURROGATE.search(value) is None


def _named(text: str, kind: str, place: str) -> str:
    """A principal. Source: IAM User Guide, "AWS JSON policy elements: Principal": a wildcard stands for everyone."""
    if "*" in text and (kind, text) != ("AWS", EVERYONE):
        raise PolicyFault(Message("policy.wildcard-principal", place=place, found=text))
    return text


def _action(text: str, place: str) -> str:
    if text != "*" and ":" not in text:
        raise PolicyFault(Message("policy.action", place=place, found=text))
    first = parse_pattern(text.lower(), has_wildcards=True, has_variables=False).pieces[0]
    assert isinstance(first, str), "without variables a pattern is one text"
    return first


def _is_of_minio(actions: object) -> bool:
    """True for rights to administrate MinIO, which are about no resource: its policies name none."""
    texts = actions if isinstance(actions, list) else [actions]
    return bool(texts) and all(isinstance(text, str) and text.startswith(("admin:", "kms:")) for text in texts)


def name_of(found: object, place: str) -> str:
    if found is None or found == "":
        return place
    if not _is_text(found):
        raise PolicyFault(Message("policy.not-text", place=f"{place}.Sid", found=shown(found)))
    return found


def shown(value: object) -> str:
    """A value as its document has it, shortened."""
    text = json.dumps(value)
    return text if len(text) <= _SHOWN_CHARS else f"{text[:_SHOWN_CHARS]}..."
