"""The record of something that needs a person.        Floor: model (pure). Called by: duties, admin, web, node.

Law: `status`, the console, metrics and notifications render these records and decide nothing themselves. A problem is
made from a `Template`, which is declared where the problem is found. Its commands work, as printed, in the state in
which it is shown.
"""

import enum
import shlex
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits


class Severity(enum.StrEnum):
    """From the most urgent to the least."""

    CRITICAL = "critical"  # requests fail
    DEGRADED = "degraded"  # requests are served, and the cluster is not healthy
    WARNING = "warning"  # changes neither the health, nor an exit code, nor a health route


class Kind(enum.StrEnum):
    """The stable names of problems: labels of a metric, each with an alert rule and a line in the manual."""

    NO_MAJORITY = "no-majority"
    NO_LEADER = "no-leader"
    LEADER_STALLED = "leader-stalled"
    NO_WRITE_QUORUM = "no-write-quorum"
    BLOBS_UNREADABLE = "blobs-unreadable"
    NODE_DOWN = "node-down"
    NODE_BEHIND = "node-behind"
    LINK_DOWN = "link-down"
    CLOCK_SKEW = "clock-skew"
    UNDER_REPLICATED = "under-replicated"
    COPIES_UNCHECKED = "copies-unchecked"
    SHARDS_UNREADABLE = "shards-unreadable"
    SHARDS_MISSING = "shards-missing"
    SHARDS_WRONG = "shards-wrong"
    SHARDS_UNDECODABLE = "shards-undecodable"
    SHARDS_AWAY = "shards-away"
    SHARDS_UNCHECKED = "shards-unchecked"
    SURVIVE_UNMET = "survive-unmet"
    CODING_BLOCKED = "coding-blocked"
    DISK_FULL = "disk-full"
    DISK_OFFLINE = "disk-offline"
    DISK_ERRORS = "disk-errors"
    UNPROTECTED = "unprotected"
    DRIVES_UNKNOWN = "drives-unknown"
    DRIVE_SHARED = "drive-shared"
    TOO_FEW_DISKS = "too-few-disks"
    DISK_COPIES_MISSING = "disk-copies-missing"
    MIRRORS_MISSING = "mirrors-missing"
    NO_WITNESS = "no-witness"
    WITNESS_UNNEEDED = "witness-unneeded"
    SINGLE_MACHINE_WRITES = "single-machine-writes"
    REGISTRY_DIFFERS = "registry-differs"
    DUTY_FAILS = "duty-fails"
    ZONE_RISK = "zone-risk"
    MACHINE_RISK = "machine-risk"
    UPGRADE_INCOMPLETE = "upgrade-incomplete"
    NAME_SHARED = "name-shared"
    REPLICATION_FAILS = "replication-fails"
    EVENTS_FAIL = "events-fail"
    EVENTS_BACKLOG = "events-backlog"
    EVENTS_DROPPED = "events-dropped"
    ACCESS_LOGS_FAIL = "access-logs-fail"
    INVENTORY_FAILS = "inventory-fails"
    RESTORE_BLOCKED = "restore-blocked"
    IMPORT_BLOCKED = "import-blocked"
    IMPORT_UNCONFIRMED = "import-unconfirmed"
    IMPORT_DIFFERS = "import-differs"
    LIFECYCLE_PAUSED = "lifecycle-paused"
    BACKUP_FAILS = "backup-fails"
    BACKUP_OVERDUE = "backup-overdue"
    BACKUP_UNVERIFIED = "backup-unverified"
    SNAPSHOT_FAILS = "snapshot-fails"
    KEY_SERVER_FAILS = "key-server-fails"
    IDENTITY_PROVIDER_FAILS = "identity-provider-fails"
    CERTIFICATE_EXPIRES = "certificate-expires"
    CERTIFICATE_UNUSABLE = "certificate-unusable"
    ACCESS_KEY_EXPIRES = "access-key-expires"
    DISK_FILLING = "disk-filling"
    WEBHOOK_FAILS = "webhook-fails"


class Problem(msgspec.Struct, frozen=True):
    """Two records are the same problem when `kind` and `subject` are equal."""

    kind: str  # a `Kind`; newer software may send others
    severity: Severity
    subject: str  # the node, directory, target or key; empty: the cluster
    text: str  # what is wrong
    risk: str  # what may follow; empty: the text says it
    remedy: str  # what to do
    commands: tuple[str, ...] = ()  # those that the remedy names, in its order
    since: int = 0  # milliseconds since 1970; 0: not known
    template: str = ""  # with `values`, for translations
    values: dict[str, str] = {}

    def as_warning(self) -> "Problem":
        return msgspec.structs.replace(self, severity=Severity.WARNING)


TEMPLATES: Final[dict[str, "Template"]] = {}


@dataclass(frozen=True, slots=True)
class Template:
    """The sentences of a problem in one state, with names of values in braces. The remedy has its commands in
    backticks."""

    name: str
    kind: Kind
    severity: Severity
    text: str
    risk: str
    remedy: str

    def __post_init__(self) -> None:
        assert TEMPLATES.setdefault(self.name, self) == self, f"two templates are called {self.name}"

    def problem(self, subject: str = "", since: int = 0, **values: object) -> Problem:
        """Fill in the values. `subject` is one of them."""
        words = {name: str(value)[: limits.problem_value_length_max] for name, value in values.items()}
        words["subject"] = subject
        if self.text.endswith("{reason}") and not words["reason"].endswith((".", "?")):
            words["reason"] += "."  # the risk is printed after it, on the same line
        text, risk, remedy = (filled(each, words) for each in (self.text, self.risk, self.remedy))
        commands = tuple(_command(each, words) for each in self.remedy.split("`")[1::2])
        return Problem(self.kind, self.severity, subject, text, risk, remedy, commands, since, self.name, words)


def filled(sentence: str, values: dict[str, str]) -> str:
    """Replace the names in braces. Inside backticks, values are quoted for a shell."""
    pieces = sentence.split("`")
    return "`".join(_command(each, values) if n % 2 else each.format_map(values) for n, each in enumerate(pieces))


def _command(command: str, values: dict[str, str]) -> str:
    return command.format_map({name: shlex.quote(value) for name, value in values.items()})


def by_urgency(problems: list[Problem]) -> tuple[Problem, ...]:
    """Sort by severity, and keep the first record of each problem."""
    first: dict[tuple[str, str], Problem] = {}
    for problem in sorted(problems, key=lambda each: list(Severity).index(each.severity)):
        first.setdefault((problem.kind, problem.subject), problem)
    return tuple(first.values())


@dataclass(slots=True)
class Warnings:
    """The present warnings that only this node knows. It sends them with its status."""

    _present: dict[tuple[str, str], Problem] = field(default_factory=dict)

    def put(self, problem: Problem) -> None:
        """Add a warning, or replace it and keep the time at which it began. Beyond the limit, new ones are left out."""
        key = (problem.kind, problem.subject)
        former = self._present.get(key)
        if former is not None:
            self._present[key] = msgspec.structs.replace(problem, since=former.since or problem.since)
        elif len(self._present) < limits.node_warnings_max:
            self._present[key] = problem

    def replace(self, kind: Kind, problems: Iterable[Problem]) -> None:
        """Make these the warnings of one kind. So that it cannot crowd out the others, only the first ones count."""
        present = {(kind, each.subject): each for each in islice(problems, limits.warnings_of_kind_max)}
        self._present = {key: each for key, each in self._present.items() if key[0] != kind or key in present}
        for problem in present.values():
            self.put(problem)

    def clear(self, kind: Kind, subject: str = "") -> None:
        self._present.pop((kind, subject), None)

    def all(self) -> tuple[Problem, ...]:
        return tuple(self._present.values())
