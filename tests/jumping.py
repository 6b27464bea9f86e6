"""A store of one node in memory, whose clock jumps and whose machine boots when a test says so."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.duties.buckets.trash import expire
from mys3d.duties.clock import Timekeeping
from mys3d.duties.gc.reaping import reap
from mys3d.registry import buckets, invariants, snapshots
from mys3d.s3.dates import iso_date
from tests.operations.conftest import NOW, open_store
from tests.world import FakeClock

HOUR, DAY, YEAR = limits.day_ms // 24, limits.day_ms, 365 * limits.day_ms


@dataclass(slots=True)
class SteppedClock(FakeClock):
    """Both its times stand still between the steps of a test."""

    running_ms: int = 0

    def monotonic(self) -> float:
        return self.running_ms / 1000

    def advance(self, running_ms: int) -> None:
        self.date, self.running_ms = self.date + running_ms, self.running_ms + running_ms


class Site:
    """It has the bucket `vault`, which can lock objects. Clients sign by the clock of its machine."""

    def __init__(self, client: Any, clock: SteppedClock) -> None:
        self.client, self.clock, self.ports = client, clock, client.services.ports
        self.registry, self.vault = self.ports.registry, client.services.vault
        self.error_ms = 0

    @property
    def bucket(self) -> int:
        return buckets.find(self.registry.view(), "vault").id

    async def jump(self, error_ms: int) -> None:
        """The clock is wrong by so much from now on, and every duty has its turn."""
        self.clock.date += error_ms - self.error_ms
        self.error_ms = error_ms
        await self.work()

    async def boot(self, error_ms: int = 0, *, off_ms: int = 0) -> None:
        self.clock.date += off_ms + error_ms - self.error_ms
        self.error_ms = error_ms
        self.registry.restart_clock()
        await self.work()

    async def run(self, running_ms: int) -> None:
        self.clock.advance(running_ms)
        await self.work()

    async def synchronize(self) -> None:
        self.clock.has_time_source = True
        await self.jump(0)
        self.clock.has_time_source = False

    async def push_ahead(self, error_ms: int) -> None:
        """As an earlier release does, or a time source that is wrong. The clock stays wrong."""
        self.clock.has_time_source = True
        await self.jump(error_ms)
        self.clock.has_time_source = False

    async def work(self) -> None:
        timekeeping = Timekeeping(self.ports, self.vault)
        await timekeeping.look()
        await SnapshotSchedules(self.ports).take_due()
        for step in (run_due, expire, reap):
            await step(self.ports)
        await timekeeping.finish()

    async def put(self, key: str, locked_ms: int = 0) -> Any:
        until = iso_date(self.clock.now() + locked_ms)
        lock = {"x-amz-object-lock-mode": "COMPLIANCE", "x-amz-object-lock-retain-until-date": until}
        headers = {"content-md5": "ndTkYSaMgDT1yFZOFVxnpg==", **(lock if locked_ms else {})}
        return await self.client("PUT", f"/vault/{key}", b"x", headers)

    async def deletes(self, key: str, stored: Any) -> bool:
        answer = await self.client("DELETE", f"/vault/{key}?versionId={stored.headers['x-amz-version-id']}")
        assert answer.status in (204, 403), answer.body
        return answer.status == 204

    def snapshots(self) -> list[str]:
        return [each.name for each in snapshots.of_bucket(self.registry.view(), self.bucket)]


@pytest.fixture
async def site(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Site]:
    """It is Wednesday, 21 October 2015."""
    clock = SteppedClock(NOW, stands=True)

    def now(remove_tzinfo: bool = True) -> datetime:
        return datetime.fromtimestamp(clock.now() / 1000, UTC).replace(tzinfo=None if remove_tzinfo else UTC)

    monkeypatch.setattr("botocore.auth.get_current_datetime", now)
    client = await open_store(nursery, clock)
    await client("PUT", "/vault", b"", {"x-amz-bucket-object-lock-enabled": "true"})
    found = Site(client, clock)
    yield found
    assert invariants.violations(found.registry.view()) == []
