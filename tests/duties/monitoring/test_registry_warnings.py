"""Warnings from the registry appear by themselves, and end by the commands that they name."""

from collections.abc import Callable
from typing import Any

import pytest
import trio

import tests.duties.events.test_delivery
import tests.sites
from mys3d import limits
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.inventories import INVENTORIES, make_due
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.registry_warnings import Watchlist
from mys3d.engine.budget import BufferBudget
from mys3d.model.names import AccessKey, UserId
from mys3d.ports import HttpAnswer
from mys3d.registry.commands import ChangeKey, CreateKey, CreateUser, NoteKeyUses
from tests.duties.buckets.test_inventories import configuration
from tests.operations.test_authoring import eve_of, only
from tests.typing_in import type_in

world, sites = tests.duties.events.test_delivery.world, tests.sites.sites
ANN = UserId("a" * 64)


@pytest.fixture
def watch(nursery: trio.Nursery) -> Callable[[Any], None]:
    return lambda ports: nursery.start_soon(run_duties, [Watchlist(ports).duty])


async def add_key(ports: Any, name: str, expires_days: float | None, used_days: float | None) -> None:
    now, key = ports.clock.now(), AccessKey(name)
    expires_at = None if expires_days is None else int(now + expires_days * limits.day_ms)
    await ports.registry.propose(CreateKey(key, bytes(40), ANN, 0, expires_at))
    if used_days is not None:
        await ports.registry.propose(NoteKeyUses(((key, int(now + used_days * limits.day_ms)),)))


@pytest.fixture
async def ports(make_grid: Any) -> Any:
    found = (await make_grid(1))[0].ports
    await found.registry.propose(CreateUser(ANN, "ann", ""))
    return found


@pytest.mark.parametrize("is_running", [True, False], ids=["from commands", "from a scan"])
async def test_only_keys_in_use_that_expire_soon_or_just_have_are_named(
    ports: Any, watch: Any, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch, is_running: bool
) -> None:
    monkeypatch.setattr(limits, "watch_page_rows", 100 if is_running else 2)
    if is_running:
        watch(ports)
        await trio.sleep(5)
    keys = {"SOON": (13.9, -30), "JUST": (-2, -3), "LATER": (14.02, 0), "NEVER": (None, 0), "UNUSED": (1, None)}
    for name, days in (keys | {"FORGOTTEN": (1, -36), "OLD": (-4, -5), "DISABLED": (1, 0)}).items():
        await add_key(ports, name, *days)
    await ports.registry.propose(ChangeKey(AccessKey("DISABLED"), is_disabled=True))
    if not is_running:
        watch(ports)
    await trio.sleep(2)
    found = {each.subject: each.template for each in cluster_warnings(ports)}
    assert found == {"SOON": "access-key-expires", "JUST": "access-key-expired"}
    await trio.sleep(limits.watch_scan_seconds + 1)
    assert {each.subject for each in cluster_warnings(ports)} == {"SOON", "JUST", "LATER"}


@pytest.mark.parametrize("days", [1, -1])
@pytest.mark.parametrize("number", [0, 1])
async def test_each_command_for_a_key_ends_its_warning_at_once(
    ports: Any, watch: Any, autojump_clock: Any, days: int, number: int
) -> None:
    await add_key(ports, "BACKUPS", days, -2)
    watch(ports)
    await trio.sleep(2)
    (warning,) = cluster_warnings(ports)
    assert warning.text.startswith("The access key BACKUPS of ann ") and len(warning.commands) == 2
    assert (await type_in(warning.commands[number], ports=ports)).exit_code == 0
    assert cluster_warnings(ports) == []


@pytest.mark.parametrize("is_repaired", [True, False])
async def test_a_failing_event_target(world: Any, nursery: Any, autojump_clock: Any, is_repaired: bool) -> None:
    world.refuses = lambda host, key: host == "hook"
    await world.put("ab")
    nursery.start_soon(world.lead, 100)
    await trio.sleep(5)
    (warning,) = cluster_warnings(world.ports)
    assert warning.text.endswith("target hook (2 waiting): expected status 2xx, found 500.")
    test, remove = warning.commands
    if is_repaired:
        world._takes = lambda *_: _yes()
    assert (await type_in(test if is_repaired else remove, ports=world.ports, vault=world.vault)).exit_code == 0
    await trio.sleep(10 if is_repaired else 0)
    assert cluster_warnings(world.ports) == []


async def _yes() -> bool:
    await trio.sleep(0.1)
    return True


@pytest.mark.parametrize("is_repaired", [True, False])
@pytest.mark.parametrize("fault", ["down", "refuses", "permission"])
async def test_failing_replication(sites: Any, watch: Any, autojump_clock: Any, fault: str, is_repaired: bool) -> None:
    a, b = await sites.pair()
    watch(a.ports)
    eve = await eve_of(a.client)
    assert (await eve("PUT", "/photos?replication", (await a("GET", "?replication")).body)).status == 200
    await sites.settle()
    assert cluster_warnings(a.ports) == []
    b.is_down = fault == "down"
    b.instead = lambda request: HttpAnswer(403) if fault == "refuses" and request.method == "PUT" else None
    await only(eve, "s3:ListBucket" if fault == "permission" else "s3:*")
    await a.put("k")
    await sites.settle()
    (warning,) = cluster_warnings(a.ports)
    assert warning.text.startswith("Replication of photos to b ")
    assert {"down": "connection refused", "refuses": "403", "permission": "lacks the permission"}[fault] in warning.text
    status, *retry, remove = warning.commands
    assert warning.values["reason"].removesuffix(".") in (await type_in(status, ports=a.ports)).stdout
    if is_repaired:
        b.is_down, b.instead = False, lambda _: None
        await only(eve, "s3:*")
        for command in retry:
            assert (await type_in(command, ports=a.ports, vault=a.client.services.vault)).exit_code == 0
        await sites.settle()
    else:
        assert (await type_in(remove, ports=a.ports)).exit_code == 0
    assert cluster_warnings(a.ports) == []


async def test_replication_that_lags(sites: Any, watch: Any, autojump_clock: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "replication_lag_seconds_max", 2.0)
    monkeypatch.setattr(limits, "watch_scan_seconds", 1.0)
    a, _ = await sites.pair()
    watch(a.ports)
    a.stop_leader()
    await a.put("k")
    await sites.settle()
    (warning,) = cluster_warnings(a.ports)
    assert "behind" in warning.text and "1 waiting" in (await type_in(warning.commands[0], ports=a.ports)).stdout
    a.change_leader()
    await sites.settle()
    assert cluster_warnings(a.ports) == []


async def test_an_inventory_that_cannot_be_delivered(make_grid: Any, watch: Any, autojump_clock: Any) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    watch(ports)
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(bucket="none"), "i"))
    await trio.sleep(2)
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    for is_restarted in (False, True):
        if is_restarted:
            ports.watched.clear()
            watch(ports)
        await trio.sleep(2)
        (warning,) = cluster_warnings(ports)
        assert warning.text.startswith("The inventory i of photos cannot be delivered to none: ")
    await ports.registry.propose(INVENTORIES.put(grid.bucket, configuration(), "i"))
    await trio.sleep(3600)
    await make_due(ports, BufferBudget(), Vault(bytes(32)))
    assert cluster_warnings(ports) == []
