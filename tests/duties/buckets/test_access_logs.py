"""Lines that wait, and what becomes of them. tests/operations/test_access_logging.py has the whole way of a line."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.access_logs import LOST, AccessLogs, LogTarget
from mys3d.duties.duty import run_duties
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.model.acl import LOG_DELIVERY, Grant, Permission
from mys3d.model.names import BucketName, Instant, UserId
from mys3d.policy.delivery import Origin
from mys3d.registry import keys
from mys3d.registry.commands import GrantBucket
from mys3d.registry.versions import decode_version

MakeGrid = Callable[[int], Awaitable[Any]]
ORIGIN = Origin(BucketName("source"), UserId("a" * 64), "a" * 64)
TARGET = LogTarget(BucketName("photos"), "log/")


async def ports_of(make_grid: MakeGrid) -> Any:
    """A node whose bucket takes logs."""
    grid = await make_grid(1)
    await grid[0].ports.registry.propose(GrantBucket(grid.bucket, (Grant(LOG_DELIVERY, Permission.WRITE),)))
    return grid[0].ports


def sizes(ports: Any) -> list[int]:
    rows = ports.registry.view().scan(*keys.stretch(keys.LIVE))
    return [decode_version(row).size for _, row in rows]


async def test_lines_are_written_at_intervals(make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: Any) -> None:
    ports, logs = await ports_of(make_grid), AccessLogs()
    await nursery.start(run_duties, [logs.duty(ports, BufferBudget(), Vault(bytes(32)))])
    for _ in range(3):
        logs.note(ORIGIN, TARGET, "", Instant(0), b"line\n")
    await trio.sleep(limits.access_log_seconds / 2)
    assert sizes(ports) == []
    await trio.sleep(limits.access_log_seconds)
    assert sizes(ports) == [15]


async def test_many_lines_are_written_at_once_and_more_than_fit_are_counted(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "access_log_bytes_max", 12)
    ports, logs = await ports_of(make_grid), AccessLogs()
    await nursery.start(run_duties, [logs.duty(ports, BufferBudget(), Vault(bytes(32)))])
    lost = LOST.series.get(("full",), 0)
    for _ in range(3):
        logs.note(ORIGIN, TARGET, "", Instant(0), b"line\n")
    assert LOST.series[("full",)] == lost + 1
    await trio.sleep(1)
    assert sizes(ports) == [10]
    logs.note(ORIGIN, TARGET, "", Instant(0), b"line\n")
    assert LOST.series[("full",)] == lost + 1, "there is room again"


async def test_a_flood_of_one_bucket_leaves_another_its_lines(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "access_log_bytes_max", 100)
    ports, logs = await ports_of(make_grid), AccessLogs()
    for _ in range(1000):
        logs.note(Origin(BucketName("flooded"), ORIGIN.owner, ORIGIN.owner_id), TARGET, "", Instant(0), b"12345678\n")
    logs.note(ORIGIN, TARGET, "", Instant(0), b"a line of the other\n")
    await logs.write(ports, BufferBudget(), Vault(bytes(32)))
    assert sorted(sizes(ports)) == [20, 63]


async def test_lines_stay_while_nothing_can_be_written(make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch) -> None:
    ports, logs = await ports_of(make_grid), AccessLogs()
    logs.note(ORIGIN, TARGET, "", Instant(0), b"one\n")

    async def propose(*_: object) -> object:
        logs.note(ORIGIN, TARGET, "", Instant(0), b"two\n")
        raise Unavailable("no majority")

    with monkeypatch.context() as broken:
        broken.setattr(type(ports.registry), "propose", propose)
        with pytest.raises(Unavailable):
            await logs.write(ports, BufferBudget(), Vault(bytes(32)))
    assert sizes(ports) == []
    await logs.write(ports, BufferBudget(), Vault(bytes(32)))
    assert sizes(ports) == [8]


async def test_who_writes_at_the_end_waits_for_lines_that_are_being_written(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    ports, logs = await ports_of(make_grid), AccessLogs()
    propose = ports.registry.propose

    async def slowly(command: Any) -> Any:
        await trio.sleep(1)
        return await propose(command)

    monkeypatch.setattr(ports.registry, "propose", slowly)
    logs.note(ORIGIN, TARGET, "", Instant(0), b"one\n")
    nursery.start_soon(logs.write, ports, BufferBudget(), Vault(bytes(32)))
    await trio.sleep(0.5)
    await logs.write(ports, BufferBudget(), Vault(bytes(32)))
    assert sizes(ports) == [4]
