"""The record of something that needs an operator.

Invariant: `status`, the console, metrics and alerts render these records and decide nothing themselves. A problem is
made from a `Template`, which is declared where the problem is found. Its remedies work in the state in which it is
shown.

Problems travel between nodes of different releases, and alerts keep them in a file. So their fields are plain text,
and their messages and remedies are derived from the name of the template and its values.
"""

import enum
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, NamedTuple

import msgspec

from mys3d import limits
from mys3d.messages import Message, Remedy, Value, verbatim
from mys3d.messages.adapter import recognize, recognize_error
from mys3d.messages.catalogue import entry_of
from mys3d.messages.records import VERBATIM, fill, placeholders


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
    CLOCKS_DISAGREE = "clocks-disagree"
    TIME_UNCONFIRMED = "time-unconfirmed"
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
    CODING_SLOW = "coding-slow"
    DISK_FULL = "disk-full"
    DISK_OFFLINE = "disk-offline"
    DISK_ERRORS = "disk-errors"
    UNPROTECTED = "unprotected"
    DRIVES_UNKNOWN = "drives-unknown"
    DRIVE_SHARED = "drive-shared"
    SYNCS_UNSAFE = "syncs-unsafe"
    BACKUP_UNSAFE = "backup-unsafe"
    DISK_UNMOUNTED = "disk-unmounted"
    DISK_CLASS_UNKNOWN = "disk-class-unknown"
    TOO_FEW_DISKS = "too-few-disks"
    DISK_COPIES_MISSING = "disk-copies-missing"
    MIRRORS_MISSING = "mirrors-missing"
    NO_WITNESS = "no-witness"
    WITNESS_UNNEEDED = "witness-unneeded"
    SINGLE_MACHINE_WRITES = "single-machine-writes"
    REGISTRY_DIFFERS = "registry-differs"
    ROLLED_BACK = "rolled-back"
    DUTY_FAILS = "duty-fails"
    ZONE_RISK = "zone-risk"
    MACHINE_RISK = "machine-risk"
    UPGRADE_INCOMPLETE = "upgrade-incomplete"
    NAME_SHARED = "name-shared"
    MINIO_COMPATIBLE_DIFFERS = "minio-compatible-differs"
    MINIO_KMS_KEY_DIFFERS = "minio-kms-key-differs"
    REPLICATION_FAILS = "replication-fails"
    TARGETS_PAUSED = "targets-paused"
    EVENTS_FAIL = "events-fail"
    EVENTS_BACKLOG = "events-backlog"
    EVENTS_DROPPED = "events-dropped"
    ACCESS_LOGS_FAIL = "access-logs-fail"
    INVENTORY_FAILS = "inventory-fails"
    RESTORE_BLOCKED = "restore-blocked"
    IMPORT_BLOCKED = "import-blocked"
    IMPORT_UNCONFIRMED = "import-unconfirmed"
    MINIO_RAN = "minio-ran"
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
    DENY_INEFFECTIVE = "deny-ineffective"
    DISK_FILLING = "disk-filling"
    MASS_CHANGE = "mass-change"
    SCHEDULE_WEAKENED = "schedule-weakened"
    WINDOW_TOO_SHORT = "window-too-short"
    WINDOW_MISSED = "window-missed"
    TIME_ZONE_UNKNOWN = "time-zone-unknown"
    FILE_NOT_APPLIED = "file-not-applied"
    WEBHOOK_FAILS = "webhook-fails"


class Explanation(NamedTuple):
    """The three sentences of a problem as records."""

    text: Message
    risk: Message
    remedy: Message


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
    template: str = ""  # its name
    values: dict[str, str] = {}

    def as_warning(self) -> "Problem":
        return msgspec.structs.replace(self, severity=Severity.WARNING)

    @property
    def paragraph(self) -> str:
        """Its three sentences, for a log or a terminal."""
        return " ".join(filter(None, (self.text, self.risk, self.remedy)))

    @property
    def explanation(self) -> Explanation:
        """A problem of other software, whose template differs from ours, is explained in its own words."""
        sentences, template = (self.text, self.risk, self.remedy), TEMPLATES.get(self.template)
        if template is None or not template.accepts(self.values) or template.sentences(self.values) != sentences:
            return Explanation(*map(verbatim, sentences))
        return template.explanation({name: _recognized(name, text) for name, text in self.values.items()})

    @property
    def cause(self) -> Message:
        """The failure that it quotes, without a full stop. Empty: it quotes none."""
        return _cause(self.values.get("reason") or self.values.get("why", ""))

    @property
    def remedies(self) -> tuple[Remedy, ...]:
        """The calls that its remedy names, in order, but none that needs more input, a prior step or another node."""
        template = TEMPLATES.get(self.template)
        return template.remedies(self.values) if template is not None and template.accepts(self.values) else ()


class ValueOf(NamedTuple):
    """Stands for a value of the problem in the fields of a template's call."""

    name: str
    kind: type[str] | type[int] = str


TEMPLATES: Final[dict[str, "Template"]] = {}


@dataclass(frozen=True, slots=True)
class Template:
    """A problem in one state. `text`, `risk` and `remedy` are ids in the catalogue; empty: there is no such sentence.

    The values `reason` and `why` quote a failure. `reason` ends the text, so it gets a full stop.
    """

    name: str
    kind: Kind
    severity: Severity
    text: str
    risk: str
    remedy: str
    calls: tuple[Remedy, ...] = field(default=(), hash=False)

    def __post_init__(self) -> None:
        assert TEMPLATES.setdefault(self.name, self) == self, f"two templates are called {self.name}"

    def problem(self, subject: str = "", since: int = 0, **values: object) -> Problem:
        """Fill in the values. `subject` is one of them."""
        words = {name: str(value)[: limits.problem_value_length_max] for name, value in values.items()}
        words["subject"] = subject
        if "reason" in words and words["reason"][-1:] not in (".", "?"):
            words["reason"] += "."
        text, risk, remedy = self.sentences(words)
        commands = tuple(fill(each, words) for each in _wording(self.remedy).split("`")[1::2])
        return Problem(self.kind, self.severity, subject, text, risk, remedy, commands, since, self.name, words)

    @property
    def value_names(self) -> set[str]:
        return placeholders("".join(map(_wording, (self.text, self.risk, self.remedy))))

    def accepts(self, values: Mapping[str, str]) -> bool:
        return self.value_names <= values.keys()

    def explanation(self, values: Mapping[str, Value]) -> Explanation:
        return Explanation(
            *(Message(each, **values) if each else verbatim("") for each in (self.text, self.risk, self.remedy))
        )

    def sentences(self, values: Mapping[str, str]) -> tuple[str, ...]:
        return tuple(map(str, self.explanation(values)))

    def remedies(self, values: Mapping[str, str]) -> tuple[Remedy, ...]:
        def resolve(value: object) -> object:
            return value.kind(values[value.name]) if isinstance(value, ValueOf) else value

        return tuple(
            Remedy(call, {name: resolve(each) for name, each in fields.items()}) for call, fields in self.calls
        )


def _wording(message_id: str) -> str:
    entry = entry_of(message_id)
    return "" if entry is None else entry.line


def _recognized(name: str, text: str) -> Value:
    """Only these values can contain sentences of ours. The others are names and numbers."""
    if name == "places":
        return tuple(map(recognize, text.split(", ")))
    if name not in ("reason", "why"):
        return text
    return Message("cluster_problems.full-stop", clause=_cause(text)) if text[-1:] == "." else _cause(text)


def _cause(text: str) -> Message:
    """A full stop may have been added to the original sentence, or taken from it."""
    clause = text.removesuffix(".")
    known = (each for each in map(recognize_error, (clause, f"{clause}.")) if not each.is_a(VERBATIM))
    return next(known, verbatim(clause)).received_as(clause)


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
