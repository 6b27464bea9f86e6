"""When access keys were last used, without a write for each request."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.key_uses import KeyUses
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, UserId
from mys3d.registry import queries
from mys3d.registry.commands import CreateKey, CreateUser, DeleteKey

MakeGrid = Callable[[int], Awaitable[Any]]
ANN, KEY, GONE = UserId("a" * 64), AccessKey("K"), AccessKey("GONE")


def stored(ports: Any, name: AccessKey = KEY) -> Credential:
    found = queries.credential(ports.registry.view(), name)
    assert found is not None
    return found


async def test_a_use_is_written_once_an_hour(
    make_grid: MakeGrid, nursery: trio.Nursery, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "secrets_replaced_max", 1)  # two keys are two commands
    ports, uses = (await make_grid(1))[0].ports, KeyUses()
    await ports.registry.propose(CreateUser(ANN, "ann", ""))
    for name in (KEY, GONE):
        await ports.registry.propose(CreateKey(name, b"sealed", ANN))
        uses.note(stored(ports, name), ports.clock.now())
    await ports.registry.propose(DeleteKey(GONE))
    first, wrote = ports.clock.now(), ports.registry.status().applied_index
    await nursery.start(run_duties, [uses.duty(ports)])
    for _ in range(30):
        uses.note(stored(ports), ports.clock.now())
        await trio.sleep(limits.key_uses_seconds)
    assert stored(ports).used_at <= first
    assert ports.registry.status().applied_index == wrote + 1
    await trio.sleep(limits.key_use_ms / 1000)
    uses.note(stored(ports), ports.clock.now())
    await trio.sleep(2 * limits.key_uses_seconds)
    assert stored(ports).used_at > first + limits.key_use_ms
    assert ports.registry.status().applied_index == wrote + 2


async def test_root_and_too_many_keys_are_not_remembered(make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "key_uses_kept", 0)
    ports, uses = (await make_grid(1))[0].ports, KeyUses()
    await ports.registry.propose(CreateUser(ANN, "ann", ""))
    await ports.registry.propose(CreateKey(KEY, b"sealed", ANN))
    uses.note(stored(ports), ports.clock.now())
    await uses.duty(ports)._look()
    assert stored(ports).used_at == 0
