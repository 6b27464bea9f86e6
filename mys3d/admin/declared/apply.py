"""Adds what a document declares and the cluster lacks.

Invariant: what exists is never changed. At the start of a node each thing is added once for the whole cluster: one that
was deleted later stays away until someone applies the document by hand. What was begun is noted before, and finished by
the next start of any node, so a crash leaves nothing half made.
"""

import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from difflib import get_close_matches
from functools import partial
from typing import Any, Final

import msgspec
from blake3 import blake3
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import change_rights, create_group, put_policy
from mys3d.admin.access.users import add_user, create_key
from mys3d.admin.calls import DeclaredFault
from mys3d.admin.declared.differences import access_text, differences, found
from mys3d.admin.declared.state import Bucket, Group, Key, Policy, State, Thing, User, read_state
from mys3d.admin.handlers import handles
from mys3d.auth.principals import EXPECTED, named_in, unknown_among
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT, ReadyMade
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.names import AccessKey, BucketName, UserId, parse_bucket_name
from mys3d.policy.facts import name_in_arn
from mys3d.policy.minio import marked_as_minios, parse_policy
from mys3d.policy.ready_made import ACTIONS
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.accounts import AccountDocument
from mys3d.registry.commands import (
    CreateBucket,
    SetCompression,
    SetProtectedSchedule,
    SetSnapshotSchedule,
    SetVersioning,
)
from mys3d.registry.documents import POLICY, BucketPolicy, put_bucket_policy
from mys3d.registry.rights import of_group
from mys3d.registry.snapshots import SCHEDULE
from mys3d.registry.transaction import Reader

_ATTEMPTS_MAX: Final = 10  # when others change the same rights at the same time
_DIGEST_BYTES: Final = 8


class Memory(msgspec.Struct, frozen=True, array_like=True):
    """What declared things there ever were, each as a short digest, and which of them are not complete yet."""

    known: tuple[bytes, ...] = ()
    begun: tuple[bytes, ...] = ()


MEMORY: Final = AccountDocument("declared", Memory)
_NAME: Final = "things"


@dataclass(slots=True)
class _Plan:
    missing: list[Thing] = field(default_factory=list)
    deleted: list[Thing] = field(default_factory=list)
    differences: list[calls.DeclaredDifference] = field(default_factory=list)
    faults: list[DeclaredFault] = field(default_factory=list)


Save = Callable[[Key, str], Awaitable[None]]  # keeps the secret of a key that got a random one


@handles(calls.Apply)
async def apply_document(ports: Ports, vault: Vault, request: calls.Apply) -> calls.ApplyResult:
    """Add what is missing, also what was deleted before. Raises Rejected, Unavailable, OutcomeUnknown."""
    try:
        document = json.loads(request.secret_document)
    except (ValueError, RecursionError) as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("declared.not-json", error=str(error))) from error
    if not isinstance(document, dict):
        raise Rejected(Reason.INVALID_COMMAND, Message("declared.not-object"))
    secrets: list[calls.KeyPair] = []

    async def keep(key: Key, secret: str) -> None:
        secrets.append(calls.KeyPair(access_key=key.name, secret_key=secret))

    done = await add_missing(ports, vault, read_state(document), keep, again=True, dry_run=request.dry_run)
    return replace(done, secrets=secrets)


async def add_missing(
    ports: Ports, vault: Vault, state: State, save: Save, *, again: bool = False, dry_run: bool = False
) -> calls.ApplyResult:
    """Add what is missing; `again`: also what was deleted after it had been there.

    With any fault nothing is changed. Raises Rejected, Unavailable, OutcomeUnknown: the next call goes on.
    """
    await ports.registry.barrier()
    root = await ports.registry.scan(queries.root_credential)
    if root is None:
        raise Rejected(Reason.NO_SUCH_ACCESS_KEY, Message("keys.no-root-key"))
    owner = UserId(root.access_key)
    plan = _planned(ports.registry.view(), vault, state, again=again)
    if not (plan.faults or dry_run):
        missing = tuple(map(_digest, plan.missing))
        await _note(ports, owner, known=tuple(map(_digest, state.things)), begun=missing)
        for thing in plan.missing:
            if _digest(thing) in _memory(ports.registry.view()).begun:  # else another node has finished it
                await _add(ports, vault, owner, thing, state)
                await _save_secret(ports, vault, thing, save)
        await _note(ports, owner, finished=missing)
    return calls.ApplyResult(
        added=[] if plan.faults else [_title(each) for each in plan.missing],
        deleted=[_title(each) for each in plan.deleted],
        differences=plan.differences,
        secrets=[],
        faults=plan.faults,
    )


def _title(thing: Thing) -> str:
    return f"{type(thing).__name__.lower()} {thing.name}"


def _digest(thing: Thing) -> bytes:
    return blake3(_title(thing).encode()).digest(length=_DIGEST_BYTES)


def _memory(reader: Reader) -> Memory:
    return MEMORY.of(reader, ROOT_ACCOUNT, _NAME) or Memory()


async def _note(
    ports: Ports,
    owner: UserId,
    known: tuple[bytes, ...] = (),
    begun: tuple[bytes, ...] = (),
    finished: tuple[bytes, ...] = (),
) -> None:
    """Change what is remembered, together with what other nodes do at the same time.

    What is declared no longer is forgotten first: anything else that was deleted would come back.
    """
    new = dict.fromkeys(known)

    async def change() -> None:
        view = ports.registry.view()
        before = _memory(view)
        after = Memory(
            (*(each for each in before.known if each not in new), *new)[-limits.declared_things_max :],
            tuple(each for each in dict.fromkeys((*before.begun, *begun)) if each not in finished),
        )
        if after != before:
            await ports.registry.propose(MEMORY.put(view, owner, _NAME, after))

    await _repeated(ports, change)


async def _repeated(ports: Ports, step: Callable[[], Awaitable[Any]]) -> None:
    """Do something that others may hinder by a change at the same time."""
    for _ in range(_ATTEMPTS_MAX - 1):
        try:
            await step()
            return
        except Rejected as refusal:
            if refusal.reason not in (Reason.RIGHTS_CHANGED, Reason.KEYS_ROTATED):
                raise
        await ports.registry.barrier()
    await step()


def _planned(reader: Reader, vault: Vault, state: State, *, again: bool) -> _Plan:
    plan, memory = _Plan(faults=list(state.faults)), _memory(reader)
    away: set[str] = set()  # users that were deleted: their keys stay away, too
    for thing in state.things:
        name = _digest(thing)
        is_there = found(reader, thing) is not None
        if is_there and name not in memory.begun:
            plan.differences += differences(reader, vault, thing)
        elif name in memory.begun or again or (name not in memory.known and not _is_of(thing, away)):
            plan.missing.append(thing)
            plan.faults += _faults_of(reader, thing, state, is_there=is_there)
        else:
            plan.deleted.append(thing)
            if isinstance(thing, User):
                away.add(thing.name)
    return plan


def _is_of(thing: Thing, users: set[str]) -> bool:
    return isinstance(thing, Key) and thing.user in users


def _faults_of(reader: Reader, thing: Thing, state: State, *, is_there: bool) -> list[DeclaredFault]:
    """What a thing needs and does not find, neither in the document nor in the cluster."""
    if isinstance(thing, Key):
        if thing.lack is None or is_there:
            return []
        return [DeclaredFault(thing.path, Message("declared.no-secret", access_key=thing.name, cause=thing.lack))]
    if isinstance(thing, Bucket) and thing.policy:
        return _unknown_principals(reader, thing.name, thing.policy, state)
    if not isinstance(thing, Group | User):
        return []
    path = ("groups" if isinstance(thing, Group) else "users", thing.name)
    policies = [name for name in thing.policies if _attachment(reader, name, state) is None]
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


def _attachment(reader: Reader, name: str, state: State) -> tuple[str, tuple[str, ...]] | None:
    """A policy and the buckets for which alone it is attached. None: there is no such policy."""
    is_new = any(isinstance(each, Policy) and each.name == name for each in state.things)
    if is_new or name in ACTIONS or queries.policy(reader, name) is not None:
        return name, ()
    ready_made, _, bucket = name.rpartition("@")
    try:
        return (ready_made, (parse_bucket_name(bucket),)) if ready_made in ACTIONS else None
    except ValueError:
        return None


async def _add(ports: Ports, vault: Vault, owner: UserId, thing: Thing, state: State) -> None:
    """Add one thing, or complete it. That another node has just added it is no fault."""
    view = ports.registry.view()
    if found(view, thing) is None:
        try:
            await _repeated(ports, lambda: _create(ports, vault, owner, thing))
        except Rejected:
            await ports.registry.barrier()
            if found(ports.registry.view(), thing) is None:
                raise
    if isinstance(thing, Bucket):
        await _configure(ports, thing)
    elif isinstance(thing, Group | User):
        attached = [each for name in thing.policies if (each := _attachment(view, name, state)) is not None]
        await _attach(ports, thing, attached)


async def _create(ports: Ports, vault: Vault, owner: UserId, thing: Thing) -> object:
    match thing:
        case Bucket():
            return await ports.registry.propose(
                CreateBucket(thing.name, owner, BucketConfiguration(tags=thing.tags or ()))
            )
        case Policy():
            return await put_policy(ports, calls.PutPolicy(thing.name, thing.text))
        case Group():
            return await create_group(ports, calls.CreateGroup(thing.name))
        case User():
            return await add_user(ports, thing.name, thing.email, account=owner)
        case Key():
            wanted = calls.CreateKey(
                thing.user, thing.buckets, thing.only, access_key=thing.name, secret_key=thing.secret
            )
            return await create_key(ports, vault, wanted)


async def _configure(ports: Ports, wanted: Bucket) -> None:
    """Give a new bucket what it has not got yet."""
    view = ports.registry.view()
    bucket = queries.bucket(view, BucketName(wanted.name))
    if bucket is None:  # it was deleted a moment later
        return
    if wanted.versioning and bucket.versioning is Versioning.NEVER:
        await ports.registry.propose(SetVersioning(bucket.id, Versioning.ENABLED))
    view = ports.registry.view()
    text = wanted.policy or access_text(wanted.name, wanted.public or "none")
    if text and POLICY.of(view, bucket.id) is None:
        if not wanted.policy and queries.settings(view).has_minio_access:
            text = marked_as_minios(text)
        ready_made = POLICY.put(bucket.id, BucketPolicy(text))  # not strict: `public` allows the tags of uploads
        await ports.registry.propose(put_bucket_policy(view, bucket.id, text) if wanted.policy else ready_made)
    if wanted.compression and not bucket.compresses:
        await ports.registry.propose(SetCompression(bucket.id, is_on=True))
    if wanted.snapshots is not None and wanted.snapshots.retention.total and SCHEDULE.of(view, bucket.id) is None:
        locks, alarm = wanted.snapshots.locks, wanted.snapshots.alarm_percent
        counts = SetSnapshotSchedule(bucket.id, *msgspec.structs.astuple(wanted.snapshots.retention))
        protected = SetProtectedSchedule(counts, (locks.hourly, locks.daily, locks.weekly), alarm)
        await ports.registry.propose(protected if locks.longest or alarm else counts)


async def _attach(ports: Ports, thing: Group | User, policies: Sequence[tuple[str, tuple[str, ...]]]) -> None:
    """Give a new user or group its rights. What it has already is not given twice."""
    is_user = isinstance(thing, User)
    who = calls.ChangeRights(user=thing.name) if is_user else calls.ChangeRights(group=thing.name)
    plain = tuple(name for name, buckets in policies if not buckets)
    groups = thing.groups if isinstance(thing, User) else ()
    wanted = [replace(who, attach=plain, join=groups)] if plain or groups else []
    wanted += [replace(who, attach=(name,), buckets=buckets) for name, buckets in policies if buckets]
    for request in wanted:
        await _repeated(ports, partial(change_rights, ports, request))


async def _save_secret(ports: Ports, vault: Vault, thing: Thing, save: Save) -> None:
    """Hand over a random secret as the cluster has it, whichever node made it."""
    if not isinstance(thing, Key) or thing.secret or thing.lack:
        return
    stored = queries.credential(ports.registry.view(), AccessKey(thing.name))
    if stored is not None:
        await save(thing, vault.open(stored.access_key, stored.sealed_secret))
