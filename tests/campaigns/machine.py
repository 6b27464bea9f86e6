"""A node on several disks, and its operator.        Floor: tests. Called by: campaigns.

Law: the operator edits no file. Every start is the same `mys3d server` command, and every other command names the first
disk, whether that is there or not.
"""

import subprocess
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.campaigns.cluster import HEAL_SECONDS, START_SECONDS, Cluster, Place
from tests.campaigns.disks import HardDisk
from tests.free_ports import free_port_run
from tests.harness.disks import LoopDisk

DISK_BYTES = 2 << 30  # sparse
NOTICE_SECONDS = 60.0
COMMAND_SECONDS = 600.0  # some wait for a rebalance, which yields to requests


def place_on(name: str, folder: Path, count: int, logs: Path) -> Place:
    """A machine whose disks are mounted at d1, d2... in `folder`. Its notes lie with the logs."""
    volumes = f"{folder}/d{{1...{count}}}"
    log, state = logs / f"{name}.log", logs / f"{name}.state"
    return Place(name, "127.0.0.1", free_port_run(1), folder / "d1", log, volumes=volumes, state=state)


def loop_disk(folder: Path, number: int, size_bytes: int = DISK_BYTES) -> LoopDisk:
    return LoopDisk(folder / f"d{number}.image", folder / f"d{number}", size_bytes)


@dataclass
class Machine:
    """One node of a cluster. `disks` are those that it is meant to have."""

    cluster: Cluster
    name: str
    disks: list[LoopDisk]

    @property
    def place(self) -> Place:
        return self.cluster.nodes[self.name].place

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        software = self.cluster.nodes[self.name].software
        return software.run(*words, data=self.place.data, timeout=COMMAND_SECONDS, **self.place.settings)

    def say(self, *words: str) -> str:
        """What a command prints that has to succeed."""
        done = self.command(*words)
        tail = self.cluster.nodes[self.name].log_tail()
        assert done.returncode == 0, f"{' '.join(words)}: {done.returncode}\n{done.stdout}{done.stderr}\n{tail}"
        return done.stdout

    def status(self) -> dict[str, Any]:
        """Empty if the node does not answer."""
        return self.cluster.admin(self.name, "GET", "status") or {}

    def start(self, *options: str) -> None:
        """Start the node, and wait until it takes writes."""
        node = self.cluster.nodes[self.name]
        assert self._starts(options), f"{self.name} did not start:\n{node.log_tail(30)}"

    def refused_start(self) -> str:
        """Try a start that must fail, and return what it printed."""
        node, before = self.cluster.nodes[self.name], self.place.log.stat().st_size
        assert not self._starts(()), f"{self.name} started:\n{node.log_tail(30)}"
        assert node.process is not None and node.process.returncode > 0, node.log_tail(30)
        return self.place.log.read_bytes()[before:].decode(errors="replace")

    def _starts(self, options: tuple[str, ...]) -> bool:
        node = self.cluster.nodes[self.name]
        self.cluster.launch(self.name, options=options)
        node.is_wanted = False
        self.cluster.wait_for(
            lambda: not node.is_running or self.status().get("writable"), START_SECONDS, f"{self.name} serves or ends"
        )
        node.is_wanted = node.is_running
        return node.is_running

    def in_service(self) -> list[LoopDisk] | None:
        """The disks that take blobs, by its status. None: the node does not answer."""
        own = [node for node in self.status().get("nodes", []) if node["name"] == self.name]
        if not own:
            return None
        paths = [Path(each["path"]) for each in own[0]["disk"]["directories"] if not each["offline"]]
        return [disk for disk in self.disks if any(path.is_relative_to(disk.folder) for path in paths)]

    def wait_until_noticed(self, lost: Sequence[LoopDisk]) -> float:
        """Wait until status shows these disks out of service, and no other. Returns how long that took, s."""
        others = [disk for disk in self.disks if disk not in lost]
        return self.cluster.wait_for(
            lambda: self.in_service() == others, NOTICE_SECONDS, f"status says that exactly {names(lost)} are lost"
        )

    def wait_until_protected(self, count: int) -> float:
        """Wait until it is healthy and claims to survive so many disks. Returns how long that took, s."""

        def is_protected() -> bool:
            status = self.status()
            return status.get("health") == "healthy" and status["tolerance"]["disks"] >= count

        return self.cluster.wait_for(is_protected, HEAL_SECONDS, f"{self.name} is healthy and can lose {count} disks")


def hard_disks_of(*machines: Machine) -> list[HardDisk]:
    return [disk for machine in machines for disk in machine.disks if isinstance(disk, HardDisk)]


def names(disks: Sequence[LoopDisk]) -> str:
    return " and ".join(disk.folder.name for disk in disks) or "none"


def machine_on(folder: Path, logs: Path, sizes: Sequence[int], **environment: str) -> Machine:
    """A cluster of one machine with disks of these sizes; nothing runs yet. Raises NotHere."""
    disks = [loop_disk(folder, number, size) for number, size in enumerate(sizes, 1)]
    return Machine(Cluster([place_on("n1", folder, len(disks), logs)], environment=environment), "n1", disks)
