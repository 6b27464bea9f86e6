"""The state of one history, and the clients that use the cluster between the operator's acts."""

import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from random import Random
from typing import Final

from tests.harness.software import TODAY, Software
from tests.operator.judge import Holdings, Judge, Lock, Promise, Series, Value, body_of
from tests.operator.outside import Link, Outside
from tests.operator.s3 import Client, Response
from tests.operator.site import DOUBTFUL_SECONDS, READY_SECONDS, USAGE, Disk, Machine, Site

BUCKET, VAULT = "data", "vault"
KEYS: Final = tuple(f"{BUCKET}/k{number}" for number in range(6))


class Abandoned(Exception):
    """A breach has left no cluster with which the history could go on."""


@dataclass(slots=True)
class Shelf:
    """The snapshots of a bucket, or the backups in a destination: series that are listed together."""

    looked_at: float
    series: dict[str, Series] = field(default_factory=dict)  # by period, or by the cluster that makes the backups
    names: set[str] = field(default_factory=set)
    is_doubtful: bool = False  # a clock was wrong at some time since the last look


@dataclass(frozen=True, slots=True)
class Clone:
    software: Software
    disks: list[Disk]
    holdings: Holdings


@dataclass(slots=True)
class Takeover:
    imported: dict[str, Value]  # what MinIO had when each object was last imported
    offered: set[Value] = field(default_factory=set)  # the writes in MinIO that an update may have imported
    is_updating: bool = False  # at the next start
    may_delete: bool = True  # an update, what MinIO no longer has


@dataclass
class World:
    site: Site
    software: Software  # the one that is judged
    topics: frozenset[str]
    outside: Outside | None
    dice: Random
    judge: Judge = field(init=False)
    step: int = 0
    done: Counter[str] = field(default_factory=Counter)
    breaches: list[str] = field(default_factory=list)

    machines: list[Machine] = field(default_factory=list)
    formers: list[Machine] = field(default_factory=list)  # members that a recovery has left behind
    clone: Clone | None = None
    generation: int = 1  # a restore or a recovery begins the next
    is_paused: bool = False  # by a restore or a recovery
    is_time_confirmed: bool = True
    is_tiered: bool = False
    retention_seconds: int = 0  # the default of the bucket with locks

    snapshots: Shelf | None = None  # None: there is no schedule
    backups: dict[str, Shelf] = field(default_factory=dict)  # by destination
    schedule: tuple[str, int] | None = None  # the destination of scheduled backups, and how many are kept
    usb: Disk | None = None
    is_replicated: bool = False
    is_replica_comparable: bool = True  # False: the cluster or the target has gone back in time
    source: dict[str, Value] = field(default_factory=dict)  # what the clients of the store to import have left there
    takeover: Takeover | None = None
    revisions: list[dict[str, str]] = field(default_factory=list)  # the entries of each that was applied
    owners: dict[str, str] = field(default_factory=dict)  # access key -> the present name of its user

    def __post_init__(self) -> None:
        self.judge = Judge(self.site.now, self.report)

    def report(self, promise: Promise, text: str) -> None:
        self.breaches.append(f"step {self.step}, {promise}: {text}".replace(str(self.site.top), ""))
        self.site.note(f"# BROKEN: {promise}: {text}")

    @property
    def first(self) -> Machine:
        """The machine at which the operator sits."""
        return next((each for each in self.machines if each.node.is_running), self.machines[0])

    @property
    def cluster(self) -> str:
        return f"cluster {self.generation}"

    @property
    def has_right_clocks(self) -> bool:
        return not any(machine.error_seconds for machine in self.machines)

    @property
    def is_upgraded(self) -> bool:
        return all(machine.node.software == self.software for machine in self.machines)

    @property
    def is_in_order(self) -> bool:
        """The operator has left nothing undone that could excuse a refusal."""
        is_whole = self.is_upgraded and not self.formers and not self.is_paused
        return is_whole and self.has_right_clocks and self.is_time_confirmed

    @property
    def shelves(self) -> list[Shelf]:
        return [*self.backups.values(), *filter(None, [self.snapshots])]

    def ask(self, *words: object, seconds: float = 120) -> bool:
        """Type a command for the cluster. False: it was refused, or an earlier release does not have it."""
        code, output = self.site.ask(self.first, *words, seconds=seconds)
        is_broken = code == USAGE or "Traceback" in output or "--yes confirms it" in output
        assert not is_broken or self.first.node.software != TODAY, f"{words} is not a refusal: {output}"
        return code == 0

    def expect(self, is_done: bool, what: str) -> bool:
        """Report a refusal that has no excuse. Otherwise a product that refuses everything would lose nothing."""
        if not is_done and self.is_in_order:
            self.report(Promise.AVAILABLE, f"{what} fails")
        return is_done

    def require(self, *words: object) -> bool:
        """As `ask`, for a command that a cluster in order does not refuse."""
        return self.expect(self.ask(*words), f"`mys3d {' '.join(map(str, words))}`")

    def boot(self, *machines: Machine, options: Sequence[str] = ()) -> None:
        """Start these machines, or all. With right clocks they have to serve. Raises Abandoned."""
        machines = machines or tuple(self.machines)
        for machine in machines:
            self.site.boot(machine, *options)
        for machine in machines:
            is_serving = self.site.serves(machine, READY_SECONDS if self.has_right_clocks else DOUBTFUL_SECONDS)
            if not is_serving and self.has_right_clocks:
                self.report(Promise.ACKNOWLEDGED, f"{machine.name} does not serve, though nothing is wrong with it")
                raise Abandoned

    def halt(self, *machines: Machine) -> None:
        """Shut these machines down, or all, or cut their power."""
        self.site.halt(machines or self.machines, is_power_cut=self.dice.random() < 0.5)

    @contextmanager
    def cut(self, *links: Link) -> Iterator[None]:
        working = [link for link in links if not link.is_cut]
        for link in working:
            self.site.note(f"# the link to {link.url} fails")
            link.is_cut = True
        yield
        for link in working:
            self.site.note(f"# the link to {link.url} returns")
            link.is_cut = False

    def send(self, client: Client, method: str, path: str, value: Value = None, **headers: str) -> Response:
        """Send a request that changes something, and put it into the transcript."""
        headers = {name.replace("_", "-"): text for name, text in headers.items()}
        response = client.send(method, path, b"" if value is None else body_of(value), headers)
        words = [f"-X {method}" if value is None else f"-T write-{value}"]
        words += [f"-H {name}:{text}" for name, text in headers.items()]
        result = "" if response.is_ok else f"  # {response.status}"
        self.site.note(f"curl {' '.join(words)} {client.url}/{path}{result}")
        return response

    def write(self, name: str, is_deletion: bool = False, machine: Machine | None = None) -> bool:
        machine = machine or self.dice.choice([each for each in self.machines if each.node.is_running] or [self.first])
        value = None if is_deletion else self.judge.next_number()
        is_ok = self.send(self.site.client(machine), "DELETE" if is_deletion else "PUT", name, value).is_ok
        self.judge.wrote(name, value, is_ok)
        return is_ok

    def write_locked(self, seconds: int = 0) -> str | None:
        """Store a version with a COMPLIANCE lock, for 0 s the bucket's default. Returns its path, unless refused."""
        value, until = self.judge.next_number(), int(self.site.now()) + (seconds or self.retention_seconds)
        date = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(until))
        lock = {"x_amz_object_lock_mode": "COMPLIANCE", "x_amz_object_lock_retain_until_date": date} if seconds else {}
        response = self.send(self.site.client(self.first), "PUT", f"{VAULT}/v{value}", value, **lock)
        if not response.is_ok or "x-amz-version-id" not in response.headers:
            return None
        path = f"{VAULT}/v{value}?versionId={response.headers['x-amz-version-id']}"
        self.judge.holdings.locks[path] = Lock(value, until, self.step)
        return path

    def use(self) -> None:
        """Clients write, overwrite and delete a few objects."""
        for name in self.dice.sample(KEYS, 3):
            if not self.write(name, is_deletion=self.dice.random() < 0.25):
                return
        if "locks" in self.topics and self.has_right_clocks and self.dice.random() < 0.6:
            self.write_locked(self.dice.choice([3600, 2 * 86_400, 90 * 86_400]))
        if self.retention_seconds and self.has_right_clocks:
            self.write_locked()
