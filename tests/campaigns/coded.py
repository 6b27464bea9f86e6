"""Machines on loop disks that erasure-code their data, and what can be lost of them.        Floor: tests.

Called by: campaigns. Lost hardware never comes back: it is replaced by new disks and machines, so that only repair can
restore what `survive` promises.
"""

import itertools
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from http.client import HTTPConnection
from pathlib import Path
from random import Random
from typing import Any

from prometheus_client.parser import text_string_to_metric_families

from tests.campaigns.client import Answer, Connection, NoAnswer
from tests.campaigns.cluster import BUCKET, KEYS, START_SECONDS, Cluster
from tests.campaigns.machine import NOTICE_SECONDS, Machine, loop_disk, place_on
from tests.harness.disks import LoopDisk

SETTLE_SECONDS = 300.0
AT_ONCE = {"MYS3D_ERASURE_CODING_AFTER_MS": "0", "MYS3D_METRICS_OPEN": "true"}
Failure = tuple[int, int | None]  # the position of a machine, and of one of its disks; None: the whole machine


@dataclass
class Fleet:
    """A cluster, and the objects that it has acknowledged."""

    folder: Path
    logs: Path
    cluster: Cluster = field(default_factory=lambda: Cluster([], environment=dict(AT_ONCE)))
    machines: list[Machine] = field(default_factory=list)
    objects: dict[str, bytes] = field(default_factory=dict)
    make_disk: Callable[[Path, int, int], LoopDisk] = loop_disk
    _names: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    def add(self, sizes: Sequence[int]) -> Machine:
        """Start the first machine, or join another one."""
        name = f"n{next(self._names)}"
        disks = [self.make_disk(self.folder / name, number, size) for number, size in enumerate(sizes, 1)]
        token = self.running()[0].say("token").strip() if self.machines else None
        self.cluster.add(place_on(name, self.folder / name, len(disks), self.logs))
        self.machines.append(machine := Machine(self.cluster, name, disks))
        self.cluster.launch(name, token)
        self.cluster.wait_for(lambda: machine.status().get("writable"), START_SECONDS, f"{name} serves")
        return machine

    def running(self) -> list[Machine]:
        return [machine for machine in self.machines if self.cluster.nodes[machine.name].is_running]

    def say(self, *words: str) -> str:
        return self.running()[0].say(*words)

    def status(self) -> dict[str, Any]:
        return self.cluster.status() or {}

    def put(self, dice: Random, count: int, bytes_min: int, bytes_max: int) -> None:
        with closing(self._connection(self.running()[0])) as connection:
            for _ in range(count):
                key, body = f"o{len(self.objects)}", dice.randbytes(dice.randint(bytes_min, bytes_max))
                answer = connection.ask("PUT", f"/{BUCKET}/{key}", body=body)
                assert answer.status == 200, answer.body
                self.objects[key] = body

    def answers(self, machine: Machine) -> dict[str, Answer | None]:
        """Read every object once. None: the response broke off. Bytes that arrive whole have to be the right ones."""
        found: dict[str, Answer | None] = {}
        with closing(self._connection(machine)) as connection:
            for key, body in self.objects.items():
                try:
                    found[key] = answer = connection.ask("GET", f"/{BUCKET}/{key}")
                except NoAnswer:
                    found[key] = None
                else:
                    assert answer.status != 200 or answer.body == body, f"{machine.name} served other bytes for {key}"
        return found

    def read_all(self, machines: Sequence[Machine]) -> None:
        """No request may fail, once a leader is elected."""
        for machine in machines:
            self.cluster.wait_for(lambda m=machine: m.status().get("writable"), NOTICE_SECONDS, "a leader is elected")
            failed = {key: each and each.body for key, each in self.answers(machine).items() if not _is_ok(each)}
            assert not failed, f"{machine.name} did not serve {failed}"

    def _connection(self, machine: Machine) -> Connection:
        return Connection(machine.place.host, machine.place.port, KEYS, answer_seconds=NOTICE_SECONDS)

    def settle(self, survive: int, *, is_coded: bool = True) -> float:
        """Wait until it is healthy, claims `survive`, and has converted and moved all. Returns the seconds."""

        def is_settled() -> bool:
            status = self.status()
            if status.get("health") != "healthy" or status["layout"]["in_transition"] or not self.cluster.is_whole():
                return False
            coding = status.get("coding") or {}
            is_busy = any(coding.get(each) for each in ("bytes_to_convert", "is_counting", "moving_partitions"))
            is_converted = coding.get("goal") == "shards" if is_coded else not coding.get("coded_blobs")
            return is_converted and not is_busy and status["tolerance"]["failures_without_loss"] >= survive

        return self.cluster.wait_for(is_settled, SETTLE_SECONDS, f"the cluster has settled, and survives {survive}")

    def directories(self) -> list[dict[str, Any]]:
        return [each for node in self.status()["nodes"] for each in (node.get("disk") or {}).get("directories", [])]

    def wait_until_tidy(self) -> None:
        """Wait until only the shards of the plan are left, and no copy of a coded blob."""

        def is_tidy() -> bool:
            coding, found = self.status().get("coding"), self.directories()
            wanted = coding and coding["coded_blobs"] * (coding["data_shards"] + coding["parity_shards"])
            copied_bytes = sum(each["held_bytes"] - each["shard_bytes"] for each in found)
            small_bytes = coding and sum(map(len, self.objects.values())) - coding["coded_bytes"]
            return sum(each["shards_count"] for each in found) == wanted and copied_bytes <= 4 * small_bytes + 65536

        self.cluster.wait_for(is_tidy, SETTLE_SECONDS, "surplus copies and shards are dropped")

    def promised(self, survive: int) -> list[tuple[Failure, ...]]:
        """Every combination: so many disks, or one of several machines and one disk less."""
        disks = [(at, disk) for at, machine in enumerate(self.machines) for disk in range(len(machine.disks))]
        found = list(itertools.combinations(disks, survive))
        for at in range(len(self.machines)) if len(self.machines) > 1 else ():
            others = [disk for disk in disks if disk[0] != at]
            found += [((at, None), *some) for some in itertools.combinations(others, survive - 1)]
        return list(dict.fromkeys(tuple(sorted(map(self._whole, each), key=str)) for each in found))

    def _whole(self, failure: Failure) -> Failure:
        """A machine does not outlast its only disk."""
        return (failure[0], None) if len(self.machines[failure[0]].disks) == 1 else failure

    def lose(self, failures: Sequence[Failure]) -> None:
        """All at once."""
        for at in self._stopping(failures):
            self.cluster.nodes[self.machines[at].name].is_wanted = False
        self.cluster.kill(*(self.machines[at].name for at, disk in failures if disk is None))
        for at, disk in failures:
            if disk is not None:
                self.machines[at].disks[disk].fail()

    def _stopping(self, failures: Sequence[Failure]) -> list[int]:
        """A machine of a cluster has its metadata on two disks, so it may stop if it loses two."""
        struck = [at for at, _ in failures]
        return sorted({at for at in struck if struck.count(at) > 1 and len(self.machines) > 1})

    def replace(self, failures: Sequence[Failure]) -> None:
        """New disks in the same bays, and new machines like the dead ones, in their positions."""
        if stopping := self._stopping(failures):
            self.cluster.kill(*(self.machines[at].name for at in stopping))
            failures = [(at, None) for at in stopping]
        for at, number in failures:
            if number is not None:
                self._replace_disk(self.machines[at], self.machines[at].disks[number])
        for at in (at for at, disk in failures if disk is None):
            dead = self.machines[at]
            self.add([disk.size_bytes for disk in dead.disks])
            self.machines[at] = self.machines.pop()
            self.cluster.wait_for(lambda: self._is_active(self.machines[at].name), START_SECONDS, "it has joined")  # noqa: B023
            self.say("replace", dead.name, "--yes")
            self.cluster.drop(dead.name)
            for disk in dead.disks:
                disk.unmount()
                disk.image.unlink()

    def recover(self, failures: Sequence[Failure]) -> None:
        """After `lose`: a machine that lost nothing becomes a new cluster, and the others that run rejoin it."""
        cluster, struck = self.cluster, {at for at, _ in failures}
        survivor = next(machine for at, machine in enumerate(self.machines) if at not in struck)
        former = [machine for machine in self.running() if machine is not survivor]
        cluster.kill(*cluster.names)
        survivor.say("recover", "--yes")
        survivor.start()
        for machine in former:
            cluster.launch(machine.name, survivor.say("token").strip(), ("--rejoin", "--discard-writes"))
            cluster.wait_for(lambda m=machine: m.status().get("writable"), START_SECONDS, f"{machine.name} rejoins")

    def add_disk(self, machine: Machine, size_bytes: int) -> None:
        machine.disks.append(loop_disk(self.folder / machine.name, len(machine.disks) + 1, size_bytes))
        machine.say("disk", "add", str(machine.disks[-1].folder), "--yes", "--no-wait")

    def metric(self, machine: Machine, name: str) -> float:
        with closing(HTTPConnection(machine.place.host, machine.place.port + 1, timeout=NOTICE_SECONDS)) as connection:
            connection.request("GET", "/metrics")
            families = text_string_to_metric_families(connection.getresponse().read().decode())
        (value,) = [sample.value for family in families for sample in family.samples if sample.name == name]
        return value

    def scrub(self) -> None:
        """Verify all that is stored."""
        began = int(time.time() * 1000)
        self.running()[0].command("scrub", "start")

        def has_ended() -> bool:
            reports = [node["scrub"] for node in self.status().get("nodes", [])]
            return bool(reports) and all(each and each["finished_at"] >= began for each in reports)

        self.cluster.wait_for(has_ended, SETTLE_SECONDS, "every node has ended a scrub")

    def _is_active(self, name: str) -> bool:
        return any(node["name"] == name and node["state"] == "active" for node in self.status().get("nodes", []))

    def _replace_disk(self, machine: Machine, disk: LoopDisk) -> None:
        disk.detach()
        disk.image = disk.image.with_name(f"{disk.folder.name}-{next(self._names)}.image")
        disk.renew()
        words = "disk", "replace", str(disk.folder), "--yes", "--no-wait"
        # It is refused while a further node, whose shards it counts on, is too busy to answer.
        self.cluster.wait_for(lambda: machine.command(*words).returncode == 0, NOTICE_SECONDS, "the disk is replaced")


def _is_ok(answer: Answer | None) -> bool:
    return answer is not None and answer.status == 200
