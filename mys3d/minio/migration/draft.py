"""The steps that would make this cluster match a source, tried out on a copy of the rows.

Invariant: the plan, the writing and the comparison run the same function on a draft, and the draft runs the registry's
own rules. So a plan promises only what would be applied, and a comparison names everything that another pass would
change.
"""

import enum
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Final, TypeVar

from mys3d import limits
from mys3d.admin.access.policy_sizes import check_sizes
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.imports import Finding, Verdict
from mys3d.model.names import Instant, LogIndex
from mys3d.ports import ObjectPorts
from mys3d.registry import levels, queries
from mys3d.registry.commands import CreateBucket, PutPolicy, SetRights
from mys3d.registry.import_marks import Item, mark_of
from mys3d.registry.import_steps import ApplyImportSteps, ImportStep, ItemChange, fingerprint_of
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay, Reader

T = TypeVar("T")
MayRemove = Callable[[Finding], bool]  # asked with the finding that announces a removal in a plan
# What a plan announces is a difference in a comparison.
_IN_A_COMPARISON: Final = {
    "migration.will-create": "migration.not-created",
    "migration.will-update": "migration.not-updated",
    "migration.will-remove": "migration.not-removed",
    "migration.will-adopt": "migration.not-adopted",
}
_SENTENCES: Final = {
    Reason.USER_EXISTS: Message("migration.user-exists"),
    Reason.ACCESS_KEY_EXISTS: Message("migration.key-exists"),
    Reason.NOT_VERSIONED: Message("migration.needs-versioning"),
}


class Origin(enum.Enum):
    """Who last wrote an item here."""

    ABSENT = enum.auto()  # it does not exist, and the import may create it
    IMPORTED = enum.auto()  # it is as the import left it
    CHANGED = enum.auto()  # it was imported, and someone has changed it since
    DELETED = enum.auto()  # it was imported, and someone has deleted it since
    LOCAL = enum.auto()  # it did not come from this source

    @property
    def is_writable(self) -> bool:
        return self in (Origin.ABSENT, Origin.IMPORTED)


class Status(enum.Enum):
    SAME = enum.auto()
    PENDING = enum.auto()  # a step of the draft makes it the same
    LEFT_OUT = enum.auto()
    NOTE = enum.auto()


@dataclass(frozen=True, slots=True)
class Entry:
    """What a draft found out about one item."""

    status: Status
    kind: str
    name: str
    text: Message  # full sentences, true before and after a pass; that of a pending one is from `pending_text`
    bucket: str = ""


def any_removal(_: Finding) -> bool:
    return True


class Draft:
    """`rows` shows the cluster as it would be after `commands`."""

    def __init__(self, reader: Reader, source: str, now: Instant, may_remove: MayRemove = any_removal) -> None:
        """`source`: the identity of the other store. Empty: no marks are kept, so only what is absent is written."""
        self.before: Final = reader
        self.rows: Final = Overlay(reader)
        self.source: Final = source
        self.now: Final = now
        self.may_remove: Final = may_remove
        self.commands: Final[list[ApplyImportSteps]] = []
        self.entries: Final[list[Entry]] = []
        self._index: Final = queries.applied(reader)[0]

    def origin(self, item: Item) -> Origin:
        mark, fingerprint = mark_of(self.rows, item), fingerprint_of(self.rows, item)
        if mark is None or mark.source != self.source:
            return Origin.LOCAL if fingerprint else Origin.ABSENT
        if not fingerprint:
            return Origin.DELETED
        return Origin.IMPORTED if fingerprint == mark.fingerprint else Origin.CHANGED

    def step(self, item: Item, *changes: ItemChange) -> ImportStep:
        return ImportStep(item, fingerprint_of(self.rows, item), changes)

    def write(self, *steps: ImportStep) -> Message | None:
        """Add steps that take effect together. Returns why the registry would refuse them; None: it would not."""
        command, attempt = ApplyImportSteps(self.source, steps), Overlay(self.rows)
        if fault := command.fault():
            return Message("migration.not-accepted", what=fault)
        try:
            for change in (change for step in steps for change in step.changes):
                if isinstance(change, SetRights | PutPolicy):
                    check_sizes(self.rows, change)
        except Rejected as refusal:
            return message_of(refusal)
        outcome = command.apply(attempt, Moment(LogIndex(self._index + len(self.commands) + 1), self.now))
        if isinstance(outcome, Rejected):
            return _SENTENCES.get(outcome.reason) or message_of(outcome).received_as(outcome.detail or outcome.reason)
        attempt.merge_into(self.rows)
        self.commands.append(command)
        return None

    def confirm(self, item: Item) -> None:
        """Note that an item is as at the source. One that was changed on both sides alike follows the source again."""
        if self.origin(item) in (Origin.CHANGED, Origin.DELETED):
            self.write(self.step(item))

    def holds_back(self, kind: str, name: str, subject: Message, bucket: str = "") -> Message | None:
        """Why an item that the source no longer has must stay. None: it may be removed."""
        announced = Finding(
            Verdict.INCLUDED, kind, name, str(pending_text(subject, exists=True, is_wanted=False)), bucket
        )
        return None if self.may_remove(announced) else Message("migration.removal-not-planned", subject=subject)

    def say(self, status: Status, kind: str, name: str, text: Message, bucket: str = "") -> None:
        self.entries.append(Entry(status, kind, name, text, bucket))


async def try_out(
    ports: ObjectPorts, source: str, reconcile: Callable[[Draft], T], may_remove: MayRemove = any_removal
) -> tuple[Draft, T]:
    """Run `reconcile` in a thread, and change nothing. The draft's rows cannot be read afterwards.

    Raises Unavailable, also while a member runs a release without imports.
    """
    await ports.registry.barrier()
    if why := levels.obstacle(ports.registry.view(), ApplyImportSteps(source, ())):
        raise Unavailable(why)
    now = ports.clock.now()

    def run(reader: Reader) -> tuple[Draft, T]:
        draft = Draft(reader, source, now, may_remove)
        return draft, reconcile(draft)

    return await ports.registry.scan(run)


async def carry_out(
    ports: ObjectPorts, source: str, reconcile: Callable[[Draft], T], may_remove: MayRemove = any_removal
) -> tuple[Draft, T]:
    """As `try_out`, and propose the steps in their order. Raises Unavailable, OutcomeUnknown."""
    why = ""
    for _ in range(limits.import_drafts_max):
        draft, result = await try_out(ports, source, reconcile, may_remove)
        try:
            if await _propose(ports, draft.commands):
                return draft, result
        except Rejected as refusal:  # later steps may rely on this one, so the draft is made again
            why = str(refusal)
    raise Unavailable(Message("migration.keeps-changing", why=why))


async def _propose(ports: ObjectPorts, commands: Iterable[ApplyImportSteps]) -> bool:
    """False when it stopped after creating a bucket, whose id the draft could only guess."""
    for command in commands:
        await ports.registry.propose(command)
        if any(isinstance(change, CreateBucket) for step in command.steps for change in step.changes):
            return False
    return True


def as_plan(entries: Iterable[Entry]) -> list[Finding]:
    """What needs attention comes first."""
    verdicts = {Status.LEFT_OUT: Verdict.LEFT_OUT, Status.NOTE: Verdict.NOTE}
    findings = [_finding(verdicts.get(entry.status, Verdict.INCLUDED), entry, entry.text) for entry in entries]
    return sorted(findings, key=lambda finding: finding.verdict is Verdict.INCLUDED)


def as_comparison(entries: Iterable[Entry]) -> list[Finding]:
    return [
        _finding(Verdict.NOTE if entry.status is Status.NOTE else Verdict.DIFFERENT, entry, _compared(entry))
        for entry in entries
        if entry.status is not Status.SAME
    ]


def _compared(entry: Entry) -> Message:
    is_pending = entry.status is Status.PENDING
    return Message(_IN_A_COMPARISON[entry.text.id], **entry.text.values) if is_pending else entry.text


def _finding(verdict: Verdict, entry: Entry, text: Message) -> Finding:
    return Finding(verdict, entry.kind, entry.name, str(text), entry.bucket)


def left_out(subject: Message, why: Message) -> Message:
    return Message("migration.left-out", subject=subject, why=why)


def pending_text(subject: Message, *, exists: bool, is_wanted: bool) -> Message:
    """What a pass will do with an item. `subject`: such as "The user"."""
    if not is_wanted:
        return Message("migration.will-remove", subject=subject)
    if exists:
        return Message("migration.will-update", subject=subject)
    return Message("migration.will-create", subject=subject)


def conflict_text(subject: Message, origin: Origin) -> Message:
    """Why an item that differs from the source is not written."""
    if origin is Origin.DELETED:
        return Message("migration.deleted-here", subject=subject)
    if origin is Origin.CHANGED:
        return Message("migration.changed-here", subject=subject)
    return Message("migration.exists-here", subject=subject)


def listed(names: Iterable[str]) -> str:
    """The first few names, and how many more there are."""
    everything, most = list(names), limits.import_names_shown_max
    if len(everything) <= most:
        return ", ".join(everything)
    return str(Message("migration.and-more", names=tuple(everything[:most]), count=len(everything) - most))
