"""The disks of one machine are lost, replaced and put back under load.        Floor: tests. Called by: campaigns.

Law: while disks are away, writes are acknowledged and keys are read back, so a disk that returns is stale. These reads
count in the order of their keys like all others.
"""

import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from random import Random
from typing import Literal

from tests.campaigns.checks import Verdict, judge, longest_gap, sweep
from tests.campaigns.machine import NOTICE_SECONDS, Machine, names
from tests.campaigns.workload import MIXED, Plan, Workload
from tests.harness.disks import LoopDisk

Manner = Literal["EIO", "unmounted", "deleted", "frozen"]

WRITES_BETWEEN = 30  # are acknowledged after each event
SOME_KEYS = 60  # are read back then, beside those used last
LAST_OPERATIONS = 6  # of each client
PAUSE_SECONDS_MAX: dict[Manner, float] = {"EIO": 4.0, "unmounted": 4.0, "deleted": 4.0, "frozen": 30.0}


def plan_of(seed: int) -> Plan:
    """A light load with all kinds of writes: events count here, and each loss copies what is stored."""
    return Plan(seed, clients=8, registers=20, mix=MIXED | {"parts": 5}, large_percent=0.6, pause_seconds=0.12)


class Trial:
    """A machine under load, and the figures of what was done to it."""

    def __init__(self, machine: Machine, workload: Workload, verdict: Verdict) -> None:
        self.machine, self.workload, self.verdict = machine, workload, verdict
        self.dice = Random(verdict.seed)
        self._cluster = machine.cluster
        self._pauses: dict[Manner, list[float]] = defaultdict(list)
        self._failed: dict[Manner, int] = defaultdict(int)
        self._counts: dict[str, int] = defaultdict(int)

    def count(self, what: str) -> None:
        self._counts[what] += 1

    def write_on(self) -> None:
        enough = self.workload.acknowledged_count + WRITES_BETWEEN
        self._cluster.wait_for(lambda: self.workload.acknowledged_count >= enough, 120, "writes flow")

    def check(self, when: str, names: Sequence[str] | None = None) -> None:
        """Let writes continue, then read the newest keys and some others."""
        self.write_on()
        keys = self.workload.keys
        newest = {key for recorder in self.workload.recorders for key, _ in recorder.operations[-LAST_OPERATIONS:]}
        some = sweep(self._cluster, sorted(newest.union(self.dice.sample(keys, min(len(keys), SOME_KEYS)))), names)
        self.workload.also.append(some)
        found = some.wrong + some.unexpected + self._cluster.crashes
        assert not found, f"{when}: {found[:5]}"
        self._tell(when)

    def _tell(self, what: str) -> None:
        print(f"{time.monotonic() - self.workload.began:5.0f} s  {what}", flush=True)

    def lose_running(self, lost: Sequence[LoopDisk], manner: Manner) -> None:
        """Lose disks at the same moment. They are unmounted afterwards, which the node must allow while it runs."""
        self.write_on()
        began, failed = time.monotonic(), self.workload.failed_count
        with ExitStack() as stack:
            for disk in lost:
                if manner == "frozen":
                    stack.enter_context(disk.frozen())
                else:
                    {"EIO": disk.fail, "unmounted": disk.detach, "deleted": disk.erase}[manner]()
            self.machine.wait_until_noticed(lost)
            self.check(f"{names(lost)} lost while running: {manner}")
        self._failed[manner] += self.workload.failed_count - failed
        self._pauses[manner].append(longest_gap(self.workload.acknowledged_times(), began, time.monotonic()))
        for disk in lost:
            if disk.is_mounted:
                self._cluster.wait_for(disk.try_unmount, NOTICE_SECONDS, f"the node lets go of {disk.folder}")

    def stop(self) -> None:
        """In good order, or by kill -9."""
        if self.dice.random() < 0.5:
            self._cluster.end(self.machine.name)
        else:
            self._cluster.kill(self.machine.name)

    def lose_stopped(self, lost: Sequence[LoopDisk], *, is_empty: bool) -> None:
        """Start without these disks, or with empty ones in their places. They are unmounted afterwards."""
        self.stop()
        for disk in lost:
            disk.unmount()
            if is_empty:
                disk.renew()
        self.machine.start()
        self.machine.wait_until_noticed([disk for disk in self.machine.disks if disk in lost or not disk.is_mounted])
        self.check(f"{names(lost)} {'empty' if is_empty else 'missing'} at the start")
        self.count(f"starts with {'empty' if is_empty else 'missing'} disks")
        for disk in lost:
            _assert_unused(disk)
            if is_empty:
                disk.unmount()

    def bring_back(self, stale: Sequence[LoopDisk], survived: int) -> None:
        """Start with disks that have missed writes."""
        self.stop()
        for disk in stale:
            _assert_unused(disk)
            disk.mount()
        self.machine.start()
        self.machine.wait_until_protected(survived)
        self.machine.wait_until_noticed([])
        self.check(f"{names(stale)} back, stale")
        self.count("starts with stale disks")

    def replace(self, lost: Sequence[LoopDisk], survived: int) -> None:
        """Put new disks in the places of unmounted ones, while the node runs."""
        for disk in lost:
            _assert_unused(disk)
            disk.renew()
        for disk in lost:
            wait = () if disk is lost[-1] else ("--no-wait",)
            self.machine.say("disk", "replace", str(disk.folder), "--yes", *wait)
            self.count("disks replaced")
        self.machine.wait_until_protected(survived)
        self.machine.wait_until_noticed([])
        self._tell(f"{names(lost)} replaced")

    def figures(self) -> None:
        """Add the figures to the verdict, and pauses that were too long."""
        for manner, pauses in self._pauses.items():
            said = f"{len(pauses)} times, {self._failed[manner]} requests failed, longest pause {max(pauses):.1f} s"
            self.verdict.figures[f"lost while running: {manner}"] = said
            if max(pauses) > PAUSE_SECONDS_MAX[manner]:
                self.verdict.problems.append(f"{manner}: no write was acknowledged for {max(pauses):.1f} s")
        self.verdict.figures |= {what: str(count) for what, count in self._counts.items()}


def _assert_unused(disk: LoopDisk) -> None:
    found = sorted(path.name for path in disk.folder.iterdir() if path.name != "lost+found")
    assert not found, f"the node wrote {found} into the empty mount point {disk.folder}"


@contextmanager
def trial_of(machine: Machine, name: str, seed: int, plan: Plan | None = None) -> Iterator[Trial]:
    """Load a running machine. At the end read every key through every node, and judge all answers."""
    cluster, verdict = machine.cluster, Verdict(name, seed)
    with Workload(cluster, plan or plan_of(seed)) as workload:
        trial = Trial(machine, workload, verdict)
        trial.write_on()
        founded = machine.status()["cluster"]["id"]
        yield trial
    judge(verdict, workload, sweep(cluster, workload.keys), rate_min=0.0)
    verdict.problems += cluster.crashes + cluster.ailments()
    if machine.status()["cluster"]["id"] != founded:
        verdict.problems.append("the node has founded another cluster")
    trial.figures()
    verdict.conclude()
