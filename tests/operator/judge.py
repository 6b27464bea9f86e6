"""The promises of the manual, as a record of what was acknowledged and a comparison with what is seen.

Invariant: the judge knows nothing of how the product works, and does no I/O. A refusal promises nothing: the write may
or may not have happened. After a breach it accepts what it saw, so one loss is reported once and the history goes on.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from random import Random
from typing import Final

DAY: Final = 86_400
SMALL_BYTES_MAX: Final = 512 << 10  # with tiering, larger objects lie on hard disks
GARBLED: Final = -1
RUN_SECONDS: Final = 60.0  # a scheduled run may have begun this long before the last look that did not show it
PERIODS: Final[Mapping[str, Callable[[float], float]]] = {
    "hourly": lambda time: time // 3600,
    "daily": lambda time: time // DAY,
    "weekly": lambda time: (time // DAY + 3) // 7,  # weeks begin on Mondays, and 1970 began on a Thursday
}

Value = int | None  # the number of the write whose bytes an object has; None: there is no object
Objects = dict[str, frozenset[Value]]  # BUCKET/KEY -> the values that it may have
Pair = tuple[str, str]  # an access key and a secret
ABSENT: Final[frozenset[Value]] = frozenset([None])


class Promise(StrEnum):
    ACKNOWLEDGED = "what was acknowledged can be read"
    LOCKED = "what is locked is still there"
    UNLOCKED = "a lock does not last for years"
    KEPT = "what a schedule keeps is still there"
    OUTSIDE = "nothing outside is lost"
    PROTECTED = "protection is not lowered without a plan"
    REVOKED = "a revoked key does not work again without an acknowledgement"
    DECLARED = "a declared key works"
    HEALTHY = "what status says is true"
    AVAILABLE = "a cluster with which nothing is wrong does what the manual describes"


def body_of(number: int) -> bytes:
    dice = Random(number)
    return b"%d\n" % number + dice.randbytes(dice.choice([200, 40_000, 700_000]))


def value_of(body: bytes) -> int:
    head = body[:12].partition(b"\n")[0]
    return int(head) if head.isdigit() and body == body_of(int(head)) else GARBLED


def describe(values: Iterable[Value]) -> str:
    names = {None: "nothing", GARBLED: "bytes that no client wrote"}
    return " or ".join(sorted(names.get(value, f"write {value}") for value in values))


@dataclass(frozen=True, slots=True)
class Lock:
    """Of a version of an object."""

    value: int
    until: float
    step: int


@dataclass(frozen=True, slots=True)
class Snapshot:
    objects: Objects
    locked_until: float = 0.0


@dataclass(slots=True)
class Holdings:
    """What a cluster owes at one moment. A backup or a clone owes the same."""

    objects: Objects = field(default_factory=dict)
    locks: dict[str, Lock] = field(default_factory=dict)  # by the path of the version
    snapshots: dict[str, Snapshot] = field(default_factory=dict)  # those taken by hand
    jobs: frozenset[str] = frozenset()  # the background jobs that were set up

    def copy(self) -> "Holdings":
        return Holdings(dict(self.objects), dict(self.locks), dict(self.snapshots), self.jobs)


@dataclass(slots=True)
class Kept:
    """A scheduled snapshot, or a backup."""

    holdings: Holdings | None  # None: the judge did not follow the cluster that made it
    run: int  # the number of the run that made it
    extras_count: int = 0  # later members of its series for which no run was due
    taken_at: float = 0.0  # or later


@dataclass(slots=True)
class Series:
    """What one schedule of one cluster keeps.

    A run counts if it was requested, or was due by the true time. A member may go when `keep` later ones have come, of
    which at least one counts. A member that was made under a wrong clock is promised nothing.
    """

    keep: int | None  # None: all
    runs_count: int = 0
    made_count: int = 0
    members: dict[str, Kept] = field(default_factory=dict)
    lock_seconds: int = 0  # of each member, from the time at which it was taken

    def add(self, name: str, holdings: Holdings | None, is_promised: bool, taken_at: float = 0.0) -> None:
        if is_promised and self.made_count < self.runs_count:
            self.made_count += 1
        else:
            for member in self.members.values():
                member.extras_count += 1
        if is_promised:
            self.members[name] = Kept(holdings, self.made_count, taken_at=taken_at)

    def locked_at(self, time: float) -> list[str]:
        return [name for name, each in self.members.items() if self.lock_seconds > max(0, time - each.taken_at)]

    def may_lose(self, member: Kept) -> bool:
        later_count = self.runs_count - member.run
        return self.keep is not None and later_count >= 1 and later_count + member.extras_count >= self.keep


@dataclass(slots=True)
class Keys:
    """The access keys of a managed file. A pair is revoked once it should not work, until that is acknowledged."""

    entries: Mapping[str, str] = field(default_factory=dict)  # of the present revision: the given secret, or ""
    given: dict[str, str] = field(default_factory=dict)  # the last entry of each key, also of a removed one
    secrets: dict[str, str] = field(default_factory=dict)  # of the keys that exist
    disabled: set[str] = field(default_factory=set)  # by hand
    working: set[Pair] = field(default_factory=set)
    revoked: set[Pair] = field(default_factory=set)
    excused: set[Pair] = field(default_factory=set)  # a breach was reported

    def follow(self, entries: Mapping[str, str], generated: Mapping[str, str], acknowledged: Iterable[str]) -> None:
        """A revision was applied. What was rotated or deleted by hand stays so until its entry says otherwise."""
        allowed = {entry for _, word, entry in map(str.split, acknowledged) if word in ("enable", "secret")}
        for key, given in entries.items():
            is_allowed = f"keys.{key}" in allowed
            if key in generated:
                self.secrets[key] = generated[key]
            elif given and (given != self.given.get(key) or (is_allowed and key not in self.secrets)):
                self.secrets[key] = given
            if is_allowed and key in self.secrets:
                self.revoked.discard((key, self.secrets[key]))
        self.entries = entries
        self.given.update(entries)
        self.settle()

    def settle(self) -> None:
        pairs = set(self.secrets.items())
        wanted = {pair for pair in pairs if pair[0] in self.entries and pair[0] not in self.disabled}
        self.revoked |= (self.working | pairs) - wanted
        self.working = wanted - self.revoked


@dataclass
class Judge:
    now: Callable[[], float]  # the true time, whatever the machines believe
    report: Callable[[Promise, str], None]
    holdings: Holdings = field(default_factory=Holdings)
    keys: Keys = field(default_factory=Keys)
    _count: int = 0
    _moments: list[tuple[float, Holdings]] = field(default_factory=list)  # what was owed until that time
    _written: dict[str, set[int]] = field(default_factory=dict)
    _deleted: dict[str, int] = field(default_factory=dict)  # the number of the last attempt
    _replicas: dict[str, int] = field(default_factory=dict)

    def next_number(self) -> int:
        self._count += 1
        return self._count

    def wrote(self, name: str, value: Value, is_acknowledged: bool) -> None:
        self._moments.append((self.now(), self.holdings.copy()))
        before = frozenset() if is_acknowledged else self.holdings.objects.get(name, ABSENT)
        self.holdings.objects[name] = before | {value}
        if value is None:
            self._deleted[name] = self.next_number()
        else:
            self._written.setdefault(name, set()).add(value)

    def set_up(self, job: str) -> None:
        self._moments.append((self.now(), self.holdings.copy()))
        self.holdings.jobs |= {job}

    def may_lack(self, job: str) -> bool:
        """True after the restore of a backup that may be older than this job."""
        return job not in self.holdings.jobs

    def since(self, time: float) -> Holdings:
        """What a copy owes that was made at an unknown moment after `time`."""
        moments = [holdings for until, holdings in self._moments if until >= time] + [self.holdings]
        names = {name for each in moments for name in each.objects}
        return Holdings(
            {name: frozenset().union(*(each.objects.get(name, ABSENT) for each in moments)) for name in names},
            {path: lock for path, lock in self.holdings.locks.items() if path in moments[0].locks},
            {name: each for name, each in self.holdings.snapshots.items() if name in moments[0].snapshots},
            moments[0].jobs,
        )

    def go_back_to(self, holdings: Holdings) -> None:
        """The operator has chosen to lose what was written since, as by a restore."""
        later = dict.fromkeys(self.holdings.objects, ABSENT)
        self.holdings = holdings.copy()
        self.holdings.objects = later | holdings.objects
        self._moments.clear()

    def compare(self, promise: Promise, where: str, owed: Objects, seen: Mapping[str, Value]) -> None:
        wrong = {name: value for name, value in seen.items() if value not in owed.get(name, ABSENT)}
        if wrong:
            found = (f"{name} has {describe([wrong[name]])}, not {describe(owed.get(name, ABSENT))}" for name in wrong)
            self.report(promise, f"{where}: {'; '.join(found)}")
            owed.update({name: frozenset([value]) for name, value in wrong.items()})

    def see_series(self, what: str, series: Series, names: Iterable[str]) -> None:
        locked = series.locked_at(self.now())
        for name in sorted(set(series.members) - set(names)):
            member = series.members.pop(name)
            if name in locked:
                self.report(Promise.LOCKED, f"{what} {name} is gone within its lock of {series.lock_seconds // DAY} d")
            elif not series.may_lose(member):
                later = f"{series.runs_count - member.run} later runs were due or requested"
                self.report(Promise.KEPT, f"{what} {name} is gone; {series.keep or 'all'} are kept, and {later}")

    def see_replica(self, name: str, value: Value) -> None:
        """A replica gives way only to what a client of the cluster did later."""
        before = self._replicas.pop(name, 0)
        if value is None:
            is_right = not before or self._deleted.get(name, 0) > before
        else:
            is_right = value == before or (value > before and value in self._written.get(name, ()))
            self._replicas[name] = value
        if not is_right:
            had = describe([before or None])
            self.report(Promise.OUTSIDE, f"the replica of {name} had {had}, and now has {describe([value])}")

    def forget_replicas(self) -> None:
        """The other store has lost them by itself."""
        self._replicas.clear()
