"""Nodes in memory that run backup schedules, without processes."""

from dataclasses import dataclass, field, replace
from typing import Any

import trio
from click.testing import Result as Typed

from mys3d.admin import calls
from mys3d.admin.calls import BackupState
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.admin.transfer.backup_status import backup_states
from mys3d.admin.transfer.schedules import set_schedule
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.backups import ScheduledBackups
from mys3d.model.problems import Problem
from mys3d.model.schedules import Report, Result, Schedule, Task
from mys3d.ports import Ports
from mys3d.ports.backups import Lease
from tests.typing_in import type_in

VAULT = Vault(b"k" * 32)
BUCKET = calls.SetBackupSchedule("http://127.0.0.1:1/b", every_seconds=600, access_key="A", secret_key="hush")
DIRECTORY = calls.SetBackupSchedule("/mnt/usb", every_seconds=600)
SUCCESS = Report(Result.SUCCEEDED, backup="20261226T090000Z", objects_count=3, bytes_count=3000, copied_bytes=1000)


@dataclass
class Scheduling:
    """A grid, and what the runs of all its nodes do."""

    grid: Any
    nursery: trio.Nursery
    seconds: float = 5.0
    report: Report = SUCCESS
    tested: Report = field(default_factory=lambda: Report(Result.SUCCEEDED, mount="/mnt/usb"))
    started: list[tuple[int, Task, str]] = field(default_factory=list)  # node, task and secret
    running: set[int] = field(default_factory=set)
    ports: list[Ports] = field(default_factory=list)
    _scopes: dict[int, trio.CancelScope] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for number, node in enumerate(self.grid.nodes):
            self.ports.append(replace(node.ports, backups=MemoryBackups(self, number)))
            self.start(number)

    def start(self, number: int) -> None:
        scope = self._scopes[number] = trio.CancelScope()

        async def run() -> None:
            with scope:
                await ScheduledBackups(self.ports[number], VAULT).duty.run()

        self.nursery.start_soon(run)

    def stop(self, number: int) -> None:
        self._scopes[number].cancel()

    async def set(self, request: calls.SetBackupSchedule, number: int = 0) -> BackupState:
        return (await set_schedule(self.ports[number], VAULT, request)).schedule

    async def type(self, command: str, number: int = 0) -> Typed:
        return await type_in(f"{command} --data /nowhere", ports=self.ports[number], vault=VAULT)

    def state(self, number: int = 0) -> BackupState:
        return backup_states(self.ports[number])[0]

    def warnings(self, number: int = 0) -> list[Problem]:
        return cluster_warnings(self.ports[number])


@dataclass
class MemoryBackups:
    """Implements ports.backups.Backups."""

    world: Scheduling
    number: int

    def is_ready(self) -> bool:
        return True

    async def test(self, schedule: Schedule, secret: str, *, allows_root_disk: bool) -> Report:
        return self.world.tested

    async def run(self, task: Task, schedule: Schedule, secret: str, lease: Lease, backup: str = "") -> Report:
        world = self.world
        assert not world.running, "two runs at a time"
        world.started.append((self.number, task, secret))
        world.running.add(self.number)
        lease.progress = "50 %"
        try:
            await trio.sleep(world.seconds)
        finally:
            world.running.discard(self.number)
        return world.report
