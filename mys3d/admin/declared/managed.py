"""Makes the cluster follow a file that has the switch `managed`.

Invariant: a revision is tried out on a copy of the rows first, by the registry's own rules, and with any fault or
missing acknowledgement nothing is changed. It is applied once: after that the same file changes nothing, whatever was
done by hand. One that was left unfinished is continued by the next apply of it, or overtaken by a higher one.
Source: docs/decisions/0151.
"""

from collections.abc import Awaitable, Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.policy_sizes import check_sizes
from mys3d.admin.access.rights import NONE
from mys3d.admin.access.users import check_keyring
from mys3d.admin.calls import DeclaredFault, DeclaredOutcome
from mys3d.admin.declared.differences import found
from mys3d.admin.declared.memory import digest_of, memory_of
from mys3d.admin.declared.needs import check_room, faults_of
from mys3d.admin.declared.risks import Risk
from mys3d.admin.declared.state import Key, State, User, lack_of
from mys3d.admin.declared.steps import Planner, Step, subject_of
from mys3d.auth import data_keys
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.access import DISABLED
from mys3d.model.encryption import DIGEST_KEY
from mys3d.model.names import AccessKey, Instant, LogIndex, UserId
from mys3d.ports import Ports
from mys3d.registry import declared, declared_records, keys, members, queries
from mys3d.registry.codec import encode
from mys3d.registry.commands import ApplyDeclared, BeginRevision, PutPolicy, ReplaceSecrets, SetRights
from mys3d.registry.declared import Managed
from mys3d.registry.declared_records import Subject
from mys3d.registry.outcomes import Moment
from mys3d.registry.rights import of_user
from mys3d.registry.transaction import Overlay, Reader

Save = Callable[[Key, str], Awaitable[None]]  # keeps the secret of a key that got a random one

_RISKS: Final = {
    Risk.EXPIRE: Message("declared.risk-expire"),
    Risk.OPEN: Message("declared.risk-open"),
    Risk.COMPLIANCE: Message("declared.risk-compliance"),
    Risk.WIDEN: Message("declared.risk-widen"),
    Risk.LIFT: Message("declared.risk-lift"),
    Risk.DISABLE: Message("declared.risk-disable"),
    Risk.ENABLE: Message("declared.risk-enable"),
    Risk.SECRET: Message("declared.risk-secret"),
}


@dataclass(slots=True)
class _Trial:
    """What a revision would do."""

    steps: list[Step] = field(default_factory=list)
    faults: list[DeclaredFault] = field(default_factory=list)
    unacknowledged: list[str] = field(default_factory=list)


def ignored(managed: Managed) -> calls.ApplyResult:
    return _result(DeclaredOutcome.IGNORED, managed.revision, [])


async def follow(
    ports: Ports, vault: Vault, state: State, owner: UserId, save: Save, *, dry_run: bool
) -> calls.ApplyResult:
    """Raises Rejected, Unavailable, OutcomeUnknown: the next call goes on."""
    done: list[Step] = []
    await ports.registry.barrier()
    since = declared.managed(ports.registry.view()).finished
    for _ in range(limits.declared_attempts_max):
        view = ports.registry.view()
        managed = declared.managed(view)
        if state.revision < managed.revision:
            return ignored(managed)
        if old := members.below(view, members.MANAGED_FILES):
            raise Unavailable(Message("declared.needs-upgrade", nodes=", ".join(old)))
        if faults := [fault for thing in state.things for fault in lack_of(thing)]:
            return replace(_result(DeclaredOutcome.REFUSED, managed.revision, []), faults=faults)
        planner = Planner(ports, vault.copy(), state, owner, await _digest_key(ports, vault, dry_run=dry_run))
        managed, trial = await ports.registry.scan(partial(_try, planner, state, ports.registry.time().trusted))
        if state.revision < managed.revision:
            return ignored(managed)
        is_same = managed.digest == planner.digest(state.content)
        if managed.finished == state.revision > since and is_same and not dry_run:
            await _save_secrets(ports, vault, state, since, save)  # another node has just finished it
            return _result(DeclaredOutcome.APPLIED, state.revision, done)
        if (result := _without_change(state, planner, managed, trial, dry_run=dry_run)) is not None:
            return result
        if any(isinstance(change, ReplaceSecrets) for step in trial.steps for change in step.changes):
            await check_keyring(ports)
        try:
            if managed.revision < state.revision:  # then it is tried again: an older apply may have written until now
                await ports.registry.propose(BeginRevision(state.revision, planner.digest(state.content)))
            elif await _carry_out(ports, planner, managed, trial, done):
                await _save_secrets(ports, vault, state, since, save)
                await ports.registry.propose(ApplyDeclared(managed.revision, managed.finished, finishes=True))
                return _result(DeclaredOutcome.APPLIED, state.revision, done, trial.steps)
        except Rejected as refusal:
            if refusal.reason not in (Reason.RIGHTS_CHANGED, Reason.KEYS_ROTATED):
                raise
    raise Unavailable(Message("declared.contended"))


def _without_change(
    state: State, planner: Planner, managed: Managed, trial: _Trial, *, dry_run: bool
) -> calls.ApplyResult | None:
    """The answer if nothing is to be changed now."""
    would = _result(DeclaredOutcome.APPLIED, managed.revision, trial.steps, trial.steps)
    if managed.revision == state.revision and managed.digest != planner.digest(state.content):
        fault = DeclaredFault(("revision",), Message("declared.same-revision", revision=state.revision))
        return replace(would, outcome=DeclaredOutcome.REFUSED, faults=[fault])
    if managed.finished == state.revision:
        left = _result(DeclaredOutcome.UNCHANGED, managed.revision, [])
        return replace(left, deleted=would.deleted + would.added, differences=would.differences + would.changed)
    if trial.faults:
        return replace(would, outcome=DeclaredOutcome.REFUSED, faults=trial.faults, unacknowledged=trial.unacknowledged)
    return would if dry_run else None


def _result(
    outcome: DeclaredOutcome, revision: int, steps: Sequence[Step], seen: Sequence[Step] = ()
) -> calls.ApplyResult:
    """`steps`: those that change things. `seen`: all, for what is left as it is."""
    return calls.ApplyResult(
        added=[title for step in steps for title in step.added],
        deleted=[title for step in seen for title in step.deleted],
        differences=[each for step in seen for each in step.kept],
        secrets=[],
        faults=[],
        outcome=outcome,
        revision=revision,
        changed=[each for step in steps for each in step.changed],
    )


async def _digest_key(ports: Ports, vault: Vault, *, dry_run: bool) -> bytes:
    """It lies in the ring, and so outlasts a rotation of the cluster key and a restore. Raises Unavailable."""
    view = ports.registry.view()
    key = queries.newest_key(view, DIGEST_KEY)
    if key is not None:
        try:
            return data_keys.secret_of(vault, key)
        except Unavailable:
            if vault.generation != queries.key_generation(view):  # otherwise it was restored without its secrets
                raise
    if dry_run:
        return ports.entropy.token(data_keys.KEY_BYTES)
    number = 1 if key is None else key.number + 1
    return data_keys.secret_of(vault, await data_keys.add_key(ports, vault, DIGEST_KEY, number))


def _try(planner: Planner, state: State, now: Instant, reader: Reader) -> tuple[Managed, _Trial]:
    """Apply the revision to a copy of the rows."""
    managed, trial, rows = declared.managed(reader), _Trial(), Overlay(reader)
    begun = replace(managed, revision=state.revision)
    rows.put(keys.MANAGED, encode(begun))
    for thing in state.things:
        trial.faults += faults_of(reader, thing, state, is_there=found(reader, thing) is not None)
    trial.faults += check_room(reader, state)
    is_sound, index = not trial.faults, queries.applied(reader)[0]
    for number, subject in enumerate(planner.subjects(reader), 1):
        try:
            step = planner.step(rows, subject)
            trial.steps.append(step)
            _ask(trial, planner, planner.unacknowledged(rows, step), subject)
            _apply(rows, step.command(begun), Moment(LogIndex(index + number), now))
        except Rejected as refusal:
            if is_sound:  # otherwise it may only repeat a fault in other words
                trial.faults.append(DeclaredFault(_path_of(planner, subject), message_of(refusal)))
    trial.steps += _left_behind(rows, planner)
    shutting = [step for step in trial.steps if step.shuts_out]
    if len({step.shuts_out for step in shutting}) > 1:
        users = {step.shuts_out for step in shutting if step.subject.table == "users"}
        for step in (each for each in shutting if each.subject.table == "users" or each.shuts_out not in users):
            step.risks.append((Risk.DISABLE, ""))
            _ask(trial, planner, planner.unacknowledged(reader, step), step.subject)
    return managed, trial


def _left_behind(reader: Reader, planner: Planner) -> Iterator[Step]:
    """Report the users and keys that an earlier file named and this one lacks, and that work all the same.

    A file without the switch has added them, or someone has enabled or created them again by hand. It remembers only
    digests of names, and a cluster may have a million keys, so those are sought among the keys of declared users.
    """
    known = set(memory_of(reader).known)
    removed = {each.subject for each in declared_records.records(reader) if each.is_removed}
    removed_keys: dict[str, list[AccessKey]] = {}  # by the user who has them now
    for name in sorted(each.name for each in removed if each.table == "keys"):
        if (key := queries.credential(reader, AccessKey(name))) is not None:
            removed_keys.setdefault(key.user, []).append(key.access_key)
    for user in queries.users(reader) if known or removed else ():
        entry, names = User(user.name), removed_keys.get(user.id, [])
        subject, was_added = subject_of(entry), digest_of(entry) in known
        if was_added or (known and (subject in planner.things or subject in removed)):
            added = (each for each in queries.access_keys(reader, user.id) if digest_of(Key(each, "", ())) in known)
            names = sorted({*names, *added})
        stored = filter(None, (queries.credential(reader, name) for name in names))
        named = [subject] if was_added or subject in removed else []
        named += [Subject("keys", each.access_key) for each in stored if not each.is_disabled]
        left = [each for each in named if each not in planner.things]
        if left and DISABLED not in dict((queries.rights(reader, of_user(user.id)) or NONE).inline):
            for each in left:
                step = Step(each, None)
                step.note(each.table.removesuffix("s"), "enabled", "removed", is_kept=True)
                yield step


def _apply(rows: Overlay, command: ApplyDeclared | None, at: Moment) -> None:
    """Raises Rejected."""
    if command is None:
        return
    for change in command.changes:
        if isinstance(change, SetRights | PutPolicy):
            check_sizes(rows, change)
    if fault := command.fault():
        raise Rejected(Reason.INVALID_COMMAND, Message("declared.invalid", cause=fault))
    if isinstance(outcome := command.apply(rows, at), Rejected):
        raise outcome


def _ask(trial: _Trial, planner: Planner, missing: Sequence[tuple[Risk, str]], subject: Subject) -> None:
    for risk, line in missing:
        trial.unacknowledged.append(line)
        why = Message("declared.unacknowledged", risk=_RISKS[risk], line=line)
        trial.faults.append(DeclaredFault(_path_of(planner, subject), why))


def _path_of(planner: Planner, subject: Subject) -> tuple[str, ...]:
    thing = planner.things.get(replace(subject, setting=""))
    if isinstance(thing, Key):
        return thing.path
    return tuple(filter(None, (subject.table, subject.name if thing is None else thing.name, subject.setting)))


async def _carry_out(ports: Ports, planner: Planner, managed: Managed, trial: _Trial, done: list[Step]) -> bool:
    """Take each step as the rows ask for it now. False: something has changed, and it all needs another trial."""
    for subject in (step.subject for step in trial.steps if step.command(managed) is not None):
        for _ in range(limits.declared_attempts_max):
            view = ports.registry.view()
            if declared.managed(view) != managed:
                return False
            try:
                step = planner.step(view, subject)
            except Rejected:
                return False
            if planner.unacknowledged(view, step):
                return False
            if await _take(ports, step.command(managed)):
                done.append(step)
                break
        else:
            return False
    return True


async def _take(ports: Ports, command: ApplyDeclared | None) -> bool:
    """False: someone changed the same thing at that moment, such as another node with the same file."""
    try:
        if command is not None:
            await ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason is not Reason.RIGHTS_CHANGED:
            raise
        return False
    return True


async def _save_secrets(ports: Ports, vault: Vault, state: State, since: int, save: Save) -> None:
    """Hand over the random secrets of the keys that were made after revision `since`, by whichever node."""
    for key in (each for each in state.things if isinstance(each, Key) and not each.secret):
        view = ports.registry.view()
        record = declared_records.record(view, Subject("keys", key.name))
        stored = queries.credential(view, AccessKey(key.name))
        if record is not None and record.created_in > since and stored is not None and stored.user == record.identity:
            await save(key, vault.open(stored.access_key, stored.sealed_secret))
