"""Keys that encrypt objects, as operators see them."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.access import encryption_keys
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected
from mys3d.messages.wire import to_plain

MakeGrid = Callable[[int], Awaitable[Any]]
VAULT = Vault(b"k" * 32)


async def test_a_key_gets_versions_and_shows_no_secret(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    made = await encryption_keys.add(ports, VAULT, calls.AddEncryptionKey("team/a"))
    assert (made.name, made.versions) == ("team/a", 1)
    await encryption_keys.add(ports, VAULT, calls.AddEncryptionKey("other"))
    changed = await encryption_keys.rotate(ports, VAULT, calls.RotateEncryptionKey("team/a"))
    found = await encryption_keys.list_all(ports, calls.ListEncryptionKeys())
    assert [(each.name, each.versions) for each in found] == [("other", 1), ("team/a", 2)]
    assert changed == found[1]
    assert set(to_plain(changed)) == {"name", "versions", "changed_at"}


async def test_a_key_is_made_once_and_rotated_when_it_is_there(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    await encryption_keys.add(ports, VAULT, calls.AddEncryptionKey("a"))
    with pytest.raises(Rejected) as taken:
        await encryption_keys.add(ports, VAULT, calls.AddEncryptionKey("a"))
    with pytest.raises(Rejected) as unknown:
        await encryption_keys.rotate(ports, VAULT, calls.RotateEncryptionKey("b"))
    assert (taken.value.reason, unknown.value.reason) == (Reason.NAME_TAKEN, Reason.INVALID_COMMAND)
