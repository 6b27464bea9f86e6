"""Adds what a document declares and the cluster lacks, or hands a managed one on.

Invariant: without the switch, what exists is never changed. At the start of a node each thing is added once for the
whole cluster: one that was deleted later stays away until someone applies the document by hand. What was begun is noted
before, and finished by the next start of any node, so a crash leaves nothing half made. Once a managed file has begun,
such a document counts as older, even if it is being applied at that moment.
"""

import dataclasses
import json
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, cast

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import change_rights, create_group, put_policy
from mys3d.admin.access.users import add_user, create_key
from mys3d.admin.calls import DeclaredFault, DeclaredOutcome
from mys3d.admin.declared.differences import differences, found
from mys3d.admin.declared.managed import Save, follow, ignored
from mys3d.admin.declared.memory import MEMORY, NAME, Memory, digest_of, memory_of
from mys3d.admin.declared.needs import attachment, faults_of
from mys3d.admin.declared.settings import SETTINGS, wanted_of
from mys3d.admin.declared.state import (
    Bucket,
    Group,
    Key,
    Policy,
    State,
    Target,
    Thing,
    User,
    read_state,
    title_of,
)
from mys3d.admin.handlers import handles
from mys3d.admin.transfer import targets
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.names import AccessKey, UserId
from mys3d.ports import Ports, Registry
from mys3d.registry import declared, declared_records, members, queries
from mys3d.registry.commands import ApplyDeclared, CreateBucket
from mys3d.registry.declared import Change, Managed
from mys3d.registry.declared_records import Subject
from mys3d.registry.outcomes import Applied
from mys3d.registry.transaction import Reader


@dataclass(slots=True)
class _Plan:
    missing: list[Thing] = field(default_factory=list)
    deleted: list[Thing] = field(default_factory=list)
    differences: list[calls.DeclaredDifference] = field(default_factory=list)
    faults: list[DeclaredFault] = field(default_factory=list)


class _Fenced:
    """A registry that takes commands only while no managed file has got further than `managed`."""

    def __init__(self, registry: Registry, managed: Managed) -> None:
        self._registry, self._managed = registry, managed

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def propose(self, command: Change) -> Applied:
        if members.below(self._registry.view(), members.MANAGED_FILES):  # no managed file can have begun yet
            return await self._registry.propose(command)
        return await self._registry.propose(ApplyDeclared(self._managed.revision, self._managed.finished, (command,)))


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

    again = not request.keeps_deleted
    done = await apply_state(ports, vault, read_state(document), keep, again=again, dry_run=request.dry_run)
    return replace(done, secrets=secrets)


async def apply_state(
    ports: Ports, vault: Vault, state: State, save: Save, *, again: bool = False, dry_run: bool = False
) -> calls.ApplyResult:
    """Follow a managed document, or else add what is missing; `again`: also what was deleted after it had been there.

    With any fault nothing is changed. Raises Rejected, Unavailable, OutcomeUnknown: the next call goes on.
    """
    await ports.registry.barrier()
    root = await ports.registry.scan(queries.root_credential)
    if root is None:
        raise Rejected(Reason.NO_SUCH_ACCESS_KEY, Message("keys.no-root-key"))
    owner = UserId(root.access_key)
    if state.revision and not state.faults:
        return await follow(ports, vault, state, owner, save, dry_run=dry_run)
    for _ in range(limits.declared_attempts_max):
        view = ports.registry.view()
        managed = declared.managed(view)
        if managed.revision and not (state.faults or state.yields):
            return ignored(managed)
        left = [each for each in state.things if declared_records.record(view, Subject("buckets", each.name)) is None]
        fenced = dataclasses.replace(ports, registry=cast("Registry", _Fenced(ports.registry, managed)))
        try:
            wanted = dataclasses.replace(state, things=left) if state.yields else state
            return await _add_missing(fenced, vault, owner, wanted, save, again=again, dry_run=dry_run)
        except Rejected:
            if declared.managed(ports.registry.view()) == managed:
                raise
    raise Unavailable(Message("declared.contended"))


async def _add_missing(
    ports: Ports, vault: Vault, owner: UserId, state: State, save: Save, *, again: bool, dry_run: bool
) -> calls.ApplyResult:
    plan = _planned(ports.registry.view(), vault, state, again=again)
    if not (plan.faults or dry_run):
        missing = tuple(map(digest_of, plan.missing))
        await _note(ports, owner, known=tuple(map(digest_of, state.things)), begun=missing)
        for thing in plan.missing:
            if digest_of(thing) in memory_of(ports.registry.view()).begun:  # else another node has finished it
                await _add(ports, vault, owner, thing, state)
                await _save_secret(ports, vault, thing, save)
        await _note(ports, owner, finished=missing)
    return calls.ApplyResult(
        added=[] if plan.faults else [title_of(each) for each in plan.missing],
        deleted=[title_of(each) for each in plan.deleted],
        differences=plan.differences,
        secrets=[],
        faults=plan.faults,
        outcome=DeclaredOutcome.REFUSED if plan.faults else DeclaredOutcome.APPLIED,
        revision=declared.managed(ports.registry.view()).revision,
    )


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
        before = memory_of(view)
        after = Memory(
            (*(each for each in before.known if each not in new), *new)[-limits.declared_things_max :],
            tuple(each for each in dict.fromkeys((*before.begun, *begun)) if each not in finished),
        )
        if after != before:
            await ports.registry.propose(MEMORY.put(view, owner, NAME, after))

    await _repeated(ports, change)


async def _repeated(ports: Ports, step: Callable[[], Awaitable[Any]]) -> None:
    """Do something that others may hinder by a change at the same time."""
    for _ in range(limits.declared_attempts_max - 1):
        try:
            await step()
            return
        except Rejected as refusal:
            if refusal.reason not in (Reason.RIGHTS_CHANGED, Reason.KEYS_ROTATED):
                raise
        await ports.registry.barrier()
    await step()


def _planned(reader: Reader, vault: Vault, state: State, *, again: bool) -> _Plan:
    plan, memory = _Plan(faults=list(state.faults)), memory_of(reader)
    away: set[str] = set()  # users that were deleted: their keys stay away, too
    for thing in state.things:
        name = digest_of(thing)
        is_there = found(reader, thing) is not None
        if is_there and name not in memory.begun:
            plan.differences += differences(reader, vault, thing)
        elif name in memory.begun or again or (name not in memory.known and not _is_of(thing, away)):
            plan.missing.append(thing)
            plan.faults += faults_of(reader, thing, state, is_there=is_there)
        else:
            plan.deleted.append(thing)
            if isinstance(thing, User):
                away.add(thing.name)
    return plan


def _is_of(thing: Thing, users: set[str]) -> bool:
    return isinstance(thing, Key) and thing.user in users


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
        attached = [each for name in thing.policies if (each := attachment(view, name, state)) is not None]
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
        case Target():
            return await targets.add(ports, vault, thing.request)


async def _configure(ports: Ports, wanted: Bucket) -> None:
    """Give a new bucket what it has not got yet."""
    for name, value in wanted_of(wanted).items():
        view, setting = ports.registry.view(), SETTINGS[name]
        bucket = queries.bucket(view, wanted.name)
        if bucket is None:  # it was deleted a moment later
            return
        is_suspended = bucket.versioning is Versioning.SUSPENDED and name in ("versioning", "object_lock")
        if value is not None and setting.current(view, bucket) is None and not is_suspended:
            await ports.registry.propose(setting.change(view, bucket, value))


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
