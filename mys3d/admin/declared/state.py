"""What a file may declare: buckets, policies, groups, users and their keys, and the targets of events.

Invariant: a document is read as a whole before anything is changed, and all its faults are found at once. What it does
not say is not decided by it: a field that is None is left as it is.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import date, time
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import checked_policy
from mys3d.admin.access.users import check_key, check_user
from mys3d.admin.calls import DeclaredFault
from mys3d.admin.declared import values
from mys3d.admin.declared.values import Document, Read
from mys3d.admin.transfer.targets import check_target
from mys3d.errors import Rejected, message_of
from mys3d.messages import Message
from mys3d.model.access import ReadyMade
from mys3d.model.names import BucketName, parse_bucket_name
from mys3d.model.snapshot_schedules import ScheduleSettings
from mys3d.model.targets import Kind
from mys3d.policy.language import VERSIONS, PolicyFault
from mys3d.policy.minio import check_for_bucket, parse_policy
from mys3d.policy.ready_made import ACTIONS
from mys3d.registry.rights import is_name
from mys3d.s3.json_documents import unknown_name

_REVISION_STOP: Final = 2**53  # beyond it, programs that read JSON round a number
_ACKNOWLEDGEMENT: Final = re.compile(r"([1-9][0-9]{0,15}) ([a-z]+ [a-z]+\..+)")
_DEPTH_MAX: Final = 12  # no number of a valid document lies deeper
_UNORDERED: Final = ("policies", "groups", "buckets")  # lists of names
SWITCH: Final = ("managed", "revision", "acknowledge")
END: Final = "end"


class Bucket(msgspec.Struct, frozen=True):
    name: BucketName
    public: str | None = None  # a word of `PUBLIC`
    policy: str | None = None  # a document in place of the word
    versioning: bool | None = None
    compression: bool | None = None
    tags: tuple[tuple[str, str], ...] | None = None  # by key
    snapshots: ScheduleSettings | None = None
    settings: dict[str, Any] = {}  # those of `values.SETTINGS` that it declares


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


@dataclass(frozen=True, slots=True)
class Target:
    """A receiver of events."""

    name: str
    request: calls.AddTarget = field(repr=False)
    lack: Message | None = None  # as in `Key`

    @property
    def path(self) -> tuple[str, ...]:
        return "targets", self.name


Thing = Bucket | Policy | Group | User | Key | Target


def title_of(thing: Thing) -> str:
    return f"{type(thing).__name__.lower()} {thing.name}"


def lack_of(thing: Thing) -> list[DeclaredFault]:
    """The fault of a secret that is named and could not be read."""
    if not isinstance(thing, Key | Target) or thing.lack is None:
        return []
    return [DeclaredFault(thing.path, Message("declared.no-secret", access_key=thing.name, cause=thing.lack))]


@dataclass(slots=True)
class State:
    """All that a document declares, in the order in which it is added, and what is wrong with it."""

    things: list[Thing] = field(default_factory=list)
    faults: list[DeclaredFault] = field(default_factory=list)
    revision: int = 0  # 0: it lacks the switch
    acknowledged: tuple[tuple[int, str], ...] = ()  # each with its revision
    yields: bool = False  # it only has buckets, and adds those that no managed file names
    content: str = field(default="", repr=False)  # the same for any formatting and order; it has the given secrets


def read_state(document: Document) -> State:
    """Read a document in which `read_declared` has put the content of other files."""
    state = State()
    document = _with_integers(document)
    tables = _fields(document, (), _OF_FILES, state)
    for name, table in _named(tables, "targets", values.text, state):
        _read_target(name, table, state)
    for name, table in _named(tables, "buckets", _bucket_name, state):
        _read_bucket(name, table, state)
    for name, table in _named(tables, "policies", _new_policy, state):
        try:
            state.things.append(Policy(name, checked_policy(_document_text(table))))
        except (Rejected, TypeError) as error:
            state.faults.append(DeclaredFault(("policies", name), message_of(error)))
    for name, table in _named(tables, "groups", _name, state):
        state.things.append(Group(name, **_fields(table, ("groups", name), _OF_GROUPS, state)))
    for name, table in _named(tables, "users", _name, state):
        _read_user(name, table, state)
    if len(state.things) > limits.declared_things_max:
        too_many = Message("declared.too-many", most=limits.declared_things_max, count=len(state.things))
        state.faults.append(DeclaredFault((), too_many))
    _read_switch(document, tables, state)
    return state


def _with_integers(value: Any, depth: int = 0) -> Any:
    """Programs that turn YAML into JSON write 7 as 7.0, and a million as 1e+06. Policies stay as they are written."""
    if depth > _DEPTH_MAX:
        return value
    if isinstance(value, dict):
        return {name: each if name == "Statement" else _with_integers(each, depth + 1) for name, each in value.items()}
    if isinstance(value, list):
        return [_with_integers(each, depth + 1) for each in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value


def _read_switch(document: Document, fields: Mapping[str, Any], state: State) -> None:
    if document.get("managed", False) is False:
        needless = [name for name in SWITCH[1:] if fields.get(name)]
        state.faults += [DeclaredFault((name,), Message("declared.needs-switch")) for name in needless]
        return
    if "revision" not in document:
        state.faults.append(DeclaredFault(("managed",), Message("declared.needs-revision")))
    state.revision = fields.get("revision", 0)
    state.acknowledged = tuple(each for each in fields.get("acknowledge", ()) if each[0] <= state.revision)
    seen: set[str] = set()
    for thing in state.things:
        if isinstance(thing, Key) and thing.has_no_secret:
            state.faults.append(DeclaredFault(thing.path, Message("declared.needs-secret")))
        elif isinstance(thing, User | Group):
            if title_of(thing).lower() in seen:
                path = ("users" if isinstance(thing, User) else "groups", thing.name)
                state.faults.append(DeclaredFault(path, Message("declared.differs-in-case")))
            seen.add(title_of(thing).lower())
    if not state.faults:
        content = {name: _sorted(each) for name, each in document.items() if each and name not in (*SWITCH, END)}
        state.content = json.dumps(content, sort_keys=True, default=date_as_text)


def _sorted(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    return {
        name: sorted(each) if name in _UNORDERED and isinstance(each, list) else _sorted(each)
        for name, each in value.items()
    }


def date_as_text(value: date | time) -> str:
    """For `json.dumps`: only TOML has these."""
    return value.isoformat()


def _read_bucket(name: str, table: Document, state: State) -> None:
    found = _fields(table, ("buckets", name), _OF_BUCKETS, state)
    if "policy" in found:
        found["policy"] = _policy_of_bucket(name, found, state)
    settings = {key: found.pop(key) for key in values.SETTINGS if key in found}
    if settings.get("object_lock") and not found.setdefault("versioning", True):
        state.faults.append(DeclaredFault(("buckets", name, "versioning"), Message("declared.lock-needs-versions")))
    state.things.append(Bucket(BucketName(name), **found, settings=settings))


def _read_target(name: str, table: Document, state: State) -> None:
    path = ("targets", name)
    found = _fields(table, path, _OF_TARGETS, state)
    lack = _lack(path, found, state)
    missing = [each for each in ("kind", "address") if each not in table]
    state.faults += [DeclaredFault(path, Message("declared.missing-name", name=each)) for each in missing]
    if "kind" not in found or "address" not in found:
        return
    try:
        request = msgspec.convert({"name": name, **found}, calls.AddTarget)
        check_target(request)
        state.things.append(Target(name, request, lack))
    except msgspec.ValidationError as error:
        state.faults.append(DeclaredFault(path, Message("declared.invalid", cause=str(error))))
    except Rejected as refusal:
        state.faults.append(DeclaredFault(path, message_of(refusal)))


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
    lack = _lack(path, found, state)
    try:
        check_key(calls.CreateKey(user, access_key=name, secret_key=found.get("secret", "")))
    except Rejected as refusal:
        state.faults.append(DeclaredFault(path, message_of(refusal)))
    if any(isinstance(each, Key) and each.name == name for each in state.things):
        state.faults.append(DeclaredFault(path, Message("declared.repeated-key", access_key=name)))
    state.things.append(Key(name, user, path, lack=lack, **found))


def _lack(path: tuple[str, ...], found: dict[str, Any], state: State) -> Message | None:
    """Take the source of a secret that was not read out of `found`, and say why it was not."""
    sources = [key for key in found if key in _OF_SECRETS]
    if len(sources) > 1:
        state.faults.append(
            DeclaredFault((*path, sources[1]), Message("declared.several-secrets", sources=tuple(sources)))
        )
    file, variable = found.pop("secret_file", ""), found.pop("secret_env", "")
    if file:
        return Message("declared.secret-file", file=file)
    return Message("declared.secret-variable", variable=variable) if variable else None


def _named(tables: dict[str, Any], kind: str, check: Read, state: State) -> list[tuple[str, Document]]:
    """The tables of one kind, by name."""
    found = []
    for name, table in tables.get(kind, {}).items():
        try:
            check(name)
            found.append((name, values.table(table)))
        except ValueError as error:
            state.faults.append(DeclaredFault((kind, name), message_of(error)))
    return found


def _fields(table: Document, path: tuple[str, ...], known: Mapping[str, Read], state: State) -> dict[str, Any]:
    """The fields of a table that are known and right."""
    found = {}
    for name, value in table.items():
        if name not in known:
            state.faults.append(DeclaredFault((*path, name), unknown_name(name, tuple(known))))
            continue
        try:
            found[name] = known[name](value)
        except ValueError as error:
            state.faults.append(DeclaredFault((*path, name), message_of(error)))
    return found


def _bucket_name(value: str) -> str:
    return parse_bucket_name(value)


def _bucket_names(value: Any) -> tuple[str, ...]:
    return tuple(parse_bucket_name(name) for name in values.texts(value))


def _name(value: str) -> str:
    values.expect(is_name(value), Message("declared.name"))
    return value


def _new_policy(value: str) -> str:
    if value in ACTIONS:
        raise ValueError(Message("users.name-is-ready-made", name=value))
    return _name(value)


def _only(value: Any) -> ReadyMade:
    values.expect(
        isinstance(value, str) and value in tuple(ReadyMade), Message("declared.level", known=", ".join(ReadyMade))
    )
    return ReadyMade(value)


def _revision(value: Any) -> int:
    values.expect(type(value) is int and 0 < value < _REVISION_STOP, Message("declared.revision"))
    return int(value)


def _acknowledgements(value: Any) -> tuple[tuple[int, str], ...]:
    found = []
    for line in values.texts(value, limits.declared_acknowledgements_max):
        if (match := _ACKNOWLEDGEMENT.fullmatch(line)) is None:
            raise ValueError(Message("declared.acknowledgement", line=line))
        found.append((int(match[1]), match[2]))
    return tuple(found)


def _end(value: Any) -> None:
    values.expect(value == {}, Message("declared.end-is-last"))


def _kind(value: Any) -> Kind:
    known = [each for each in Kind if each is not Kind.S3]
    values.expect(value in known, Message("declared.level", known=", ".join(known)))
    return Kind(value)


def _options(value: Any) -> tuple[str, ...]:
    values.expect(all(isinstance(each, str) for each in values.table(value).values()), Message("declared.options"))
    return tuple(f"{name}={each}" for name, each in sorted(value.items()) if each)


_OF_FILES: Final[Mapping[str, Read]] = {
    **dict.fromkeys(("buckets", "policies", "groups", "users", "targets"), values.table),
    "managed": values.boolean, "revision": _revision, "acknowledge": _acknowledgements, END: _end,
}  # fmt: skip
_OF_BUCKETS: Final[Mapping[str, Read]] = {
    "public": values.public, "policy": values.table, "versioning": values.boolean, "compression": values.boolean,
    "tags": values.tags, "snapshots": values.schedule, **values.SETTINGS,
}  # fmt: skip
_OF_GROUPS: Final[Mapping[str, Read]] = {"policies": values.texts}
_OF_USERS: Final[dict[str, Read]] = {
    "email": values.text, "policies": values.texts, "groups": values.texts, "keys": values.table,
}  # fmt: skip
_OF_KEYS: Final[dict[str, Read]] = {"only": _only, "buckets": _bucket_names}
_OF_GIVEN: Final[dict[str, Read]] = dict.fromkeys(("secret", "secret_file", "secret_env"), values.text)
_OF_SECRETS: Final[dict[str, Read]] = {**_OF_GIVEN, "new_secret_file": values.text}
_OF_TARGETS: Final[Mapping[str, Read]] = {
    "kind": _kind, "address": values.text, "options": _options, "authority": values.text,
    "buckets": lambda value: tuple(sorted(values.texts(value))), **_OF_GIVEN,
}  # fmt: skip
