"""What a file may declare: buckets, policies, groups, users and their keys.

Invariant: a document is read as a whole before anything is changed, and all its faults are found at once. What it does
not say is not decided by it: a field that is None is left as it is.
"""

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from difflib import get_close_matches
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import checked_policy
from mys3d.admin.access.users import check_key, check_user
from mys3d.admin.calls import DeclaredFault
from mys3d.errors import Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.messages.units import parse_span
from mys3d.model.access import ReadyMade
from mys3d.model.names import BucketName, parse_bucket_name
from mys3d.model.snapshot_schedules import Locks, Period, Retention, ScheduleSettings
from mys3d.model.snapshots import fault_of_lock_unit
from mys3d.policy.language import VERSIONS, PolicyFault
from mys3d.policy.minio import check_for_bucket, parse_policy
from mys3d.policy.ready_made import ACTIONS
from mys3d.registry.rights import is_name
from mys3d.s3.tags import checked

Document = Mapping[str, Any]


class Bucket(msgspec.Struct, frozen=True):
    name: BucketName
    public: str | None = None  # a word of `PUBLIC`
    policy: str | None = None  # a document in place of the word
    versioning: bool | None = None
    compression: bool | None = None
    tags: tuple[tuple[str, str], ...] | None = None  # by key
    snapshots: ScheduleSettings | None = None


class Policy(msgspec.Struct, frozen=True):
    name: str
    text: str


class Group(msgspec.Struct, frozen=True):
    name: str
    policies: tuple[str, ...] = ()


class User(msgspec.Struct, frozen=True):
    name: str
    email: str = ""
    policies: tuple[str, ...] = ()  # names, or NAME@BUCKET for a ready-made one in a bucket alone
    groups: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Key:
    name: str  # the access key
    user: str
    path: tuple[str, ...]  # of its table
    secret: str = field(default="", repr=False)  # empty: it gets a random one
    lack: Message | None = None  # why a secret that exists elsewhere is not here; None: it is, or there is none
    new_secret_file: str = ""  # where a random one is written to
    only: ReadyMade | None = None
    buckets: tuple[str, ...] = ()

    @property
    def has_no_secret(self) -> bool:
        """True when it gets a random one that only an answer can show."""
        return not (self.secret or self.lack or self.new_secret_file)


Thing = Bucket | Policy | Group | User | Key


@dataclass(slots=True)
class State:
    """All that a document declares, in the order in which it is added, and what is wrong with it."""

    things: list[Thing] = field(default_factory=list)
    faults: list[DeclaredFault] = field(default_factory=list)


# The words for who may use a bucket without signing, and those of `mc anonymous set` for the same.
PUBLIC: Final[Mapping[str, str]] = {
    "none": "none", "read": "read", "write": "write", "read-write": "read-write",
    "private": "none", "download": "read", "upload": "write", "public": "read-write",
}  # fmt: skip

Read = Callable[[Any], Any]  # raises ValueError: what was expected


def read_state(document: Document) -> State:
    """Read a document in which `declared_file` has put the content of other files."""
    state = State()
    tables = _fields(document, (), dict.fromkeys(("buckets", "policies", "groups", "users"), _table), state)
    for name, table in _named(tables, "buckets", _bucket_name, state):
        found = _fields(table, ("buckets", name), _OF_BUCKETS, state)
        if "policy" in found:
            found["policy"] = _policy_of_bucket(name, found, state)
        state.things.append(Bucket(BucketName(name), **found))
    for name, table in _named(tables, "policies", _new_policy, state):
        try:
            state.things.append(Policy(name, checked_policy(_document_text(table))))
        except (Rejected, TypeError) as error:
            state.faults.append(DeclaredFault(("policies", name), message_of(error)))
    for name, table in _named(tables, "groups", _name, state):
        state.things.append(Group(name, **_fields(table, ("groups", name), _OF_GROUPS, state)))
    for name, table in _named(tables, "users", _name, state):
        _read_user(name, table, state)
    return state


def _policy_of_bucket(name: str, found: Mapping[str, Any], state: State) -> str:
    path = ("buckets", name, "policy")
    if "public" in found:
        state.faults.append(DeclaredFault(path, Message("declared.public-and-policy")))
    try:
        text = _document_text(found["policy"])
        check_for_bucket(parse_policy(text, has_principals=True), name)
        return text
    except (PolicyFault, TypeError) as fault:
        state.faults.append(DeclaredFault(path, message_of(fault)))
        return ""


def _document_text(table: Document) -> str:
    """Raises TypeError: it has a date, which only TOML knows."""
    return json.dumps({"Version": VERSIONS[0], **table})


def _read_user(name: str, table: Document, state: State) -> None:
    """A user, and its keys: one that is called as the user is, and those in tables of their own."""
    path = ("users", name)
    found = _fields(table, path, _OF_USERS | _OF_SECRETS, state)
    own = {key: found.pop(key) for key in list(found) if key in _OF_SECRETS}
    more = found.pop("keys", {})
    try:
        check_user(calls.CreateUser(name, found.get("email", "")))
    except Rejected as refusal:
        state.faults.append(DeclaredFault((*path, "email"), message_of(refusal)))
    state.things.append(User(name, **found))
    if own:
        _add_key(name, name, path, own, state)
    for access_key, value in more.items():
        place = (*path, "keys", access_key)
        if isinstance(value, dict):
            _add_key(access_key, name, place, _fields(value, place, _OF_KEYS | _OF_SECRETS, state), state)
        else:
            state.faults.append(DeclaredFault(place, Message("declared.table")))


def _add_key(name: str, user: str, path: tuple[str, ...], found: dict[str, Any], state: State) -> None:
    sources = [key for key in found if key in _OF_SECRETS]
    if len(sources) > 1:
        state.faults.append(
            DeclaredFault((*path, sources[1]), Message("declared.several-secrets", sources=tuple(sources)))
        )
    file, variable = found.pop("secret_file", ""), found.pop("secret_env", "")
    lack = None
    if file:
        lack = Message("declared.secret-file", file=file)
    elif variable:
        lack = Message("declared.secret-variable", variable=variable)
    try:
        check_key(calls.CreateKey(user, access_key=name, secret_key=found.get("secret", "")))
    except Rejected as refusal:
        state.faults.append(DeclaredFault(path, message_of(refusal)))
    if any(isinstance(each, Key) and each.name == name for each in state.things):
        state.faults.append(DeclaredFault(path, Message("declared.repeated-key", access_key=name)))
    state.things.append(Key(name, user, path, lack=lack, **found))


def _named(tables: dict[str, Any], kind: str, check: Read, state: State) -> list[tuple[str, Document]]:
    """The tables of one kind, by name."""
    found = []
    for name, table in tables.get(kind, {}).items():
        try:
            check(name)
            found.append((name, _table(table)))
        except ValueError as error:
            state.faults.append(DeclaredFault((kind, name), message_of(error)))
    return found


def _fields(table: Document, path: tuple[str, ...], known: Mapping[str, Read], state: State) -> dict[str, Any]:
    """The fields of a table that are known and right."""
    found = {}
    for name, value in table.items():
        if name not in known:
            near = get_close_matches(name, known, n=1, cutoff=0.6)
            fault = (
                Message("declared.misspelled-name", name=name, near=near[0])
                if near
                else Message("declared.unknown-name", name=name, known=tuple(known))
            )
            state.faults.append(DeclaredFault((*path, name), fault))
            continue
        try:
            found[name] = known[name](value)
        except ValueError as error:
            state.faults.append(DeclaredFault((*path, name), message_of(error)))
    return found


def _expect(is_right: bool, expected: Message) -> None:
    if not is_right:
        raise ValueError(expected)


def _table(value: Any) -> Document:
    _expect(isinstance(value, dict), Message("declared.table"))
    found: Document = value
    return found


def _text(value: Any) -> str:
    _expect(isinstance(value, str) and value != "", Message("declared.text"))
    return str(value)


def _bool(value: Any) -> bool:
    _expect(isinstance(value, bool), Message("declared.boolean"))
    return bool(value)


def _texts(value: Any) -> tuple[str, ...]:
    is_right = isinstance(value, list) and all(isinstance(each, str) for each in value)
    _expect(is_right, Message("declared.list"))
    most = limits.policies_per_holder_max
    _expect(len(value) <= most, Message("declared.long-list", most=most, count=len(value)))
    return tuple(value)


def _public(value: Any) -> str:
    _expect(isinstance(value, str) and value in PUBLIC, Message("declared.public"))
    return PUBLIC[value]


def _tags(value: Any) -> tuple[tuple[str, str], ...]:
    is_right = isinstance(value, dict) and all(isinstance(each, str) for each in value.values())
    _expect(is_right, Message("declared.tags"))
    try:
        return checked(value.items(), limits.bucket_tags_max)
    except S3Error as error:
        raise ValueError(message_of(error)) from error


def _retention(value: Any) -> Retention:
    is_right = isinstance(value, dict) and all(name in tuple(Period) and type(value[name]) is int for name in value)
    _expect(is_right, Message("declared.retention"))
    retention = Retention(**value)
    if fault := retention.fault():
        raise ValueError(fault)
    return retention


def _schedule(value: Any) -> ScheduleSettings:
    _expect(isinstance(value, dict), Message("declared.retention"))
    retention = _retention({name: each for name, each in value.items() if name not in ("lock", "alarm")})
    given = value.get("lock", {})
    periods = [period for period in Period if retention.of(period)]
    is_right = isinstance(given, dict) and all(name in periods and isinstance(given[name], str) for name in given)
    _expect(is_right, Message("declared.snapshot-locks"))
    for text in given.values():
        if fault := fault_of_lock_unit(text):
            raise ValueError(fault)
    locks = Locks(**{name: parse_span(text) for name, text in given.items()})
    alarm = value.get("alarm", limits.mass_change_percent if locks.longest else 0)
    _expect(type(alarm) is int and 0 <= alarm <= (100 if periods else 0), Message("declared.snapshot-alarm"))
    settings = ScheduleSettings(retention, locks, alarm)
    if fault := settings.fault():
        raise ValueError(fault)
    return settings


def _bucket_name(value: str) -> str:
    return parse_bucket_name(value)


def _bucket_names(value: Any) -> tuple[str, ...]:
    return tuple(parse_bucket_name(name) for name in _texts(value))


def _name(value: str) -> str:
    _expect(is_name(value), Message("declared.name"))
    return value


def _new_policy(value: str) -> str:
    if value in ACTIONS:
        raise ValueError(Message("users.name-is-ready-made", name=value))
    return _name(value)


def _only(value: Any) -> ReadyMade:
    _expect(isinstance(value, str) and value in tuple(ReadyMade), Message("declared.level", known=", ".join(ReadyMade)))
    return ReadyMade(value)


_OF_BUCKETS: Final[Mapping[str, Read]] = {
    "public": _public, "policy": _table, "versioning": _bool, "compression": _bool, "tags": _tags,
    "snapshots": _schedule,
}  # fmt: skip
_OF_GROUPS: Final[Mapping[str, Read]] = {"policies": _texts}
_OF_USERS: Final[dict[str, Read]] = {"email": _text, "policies": _texts, "groups": _texts, "keys": _table}
_OF_KEYS: Final[dict[str, Read]] = {"only": _only, "buckets": _bucket_names}
_OF_SECRETS: Final[dict[str, Read]] = {
    "secret": _text, "secret_file": _text, "secret_env": _text, "new_secret_file": _text,
}  # fmt: skip
