"""Users, their keys and root's: made, shown, given other secrets, removed."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import (
    change_secret,
    create_key,
    create_user,
    delete_key,
    delete_user,
    list_users,
    root_key,
    rotate_secrets,
    show_secret,
)
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.duties.membership.key_rotation import write_down
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.messages.wire import to_plain
from mys3d.model.members import MemberState
from mys3d.model.names import AccessKey, Instant
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import PutCredential, Replacement, ReplaceSecrets, UpdateMember

MakeGrid = Callable[[int], Awaitable[Any]]
VAULT = Vault(b"k" * 32)


async def reason_of(asked: Awaitable[object]) -> Reason:
    with pytest.raises(Rejected) as refusal:
        await asked
    return refusal.value.reason


async def test_a_user_is_made_on_one_node_and_listed_by_another(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    made = await create_user(grid[0].ports, calls.CreateUser("Ann B.", "ann@example.com"))
    assert len(str(made.id)) == 64
    assert (made.name, made.email, made.access_keys) == ("Ann B.", "ann@example.com", [])
    assert await list_users(grid[1].ports, calls.ListUsers()) == [made]
    assert await list_users(grid[2].ports, calls.ListUsers("ANN@example.com")) == [made]
    assert await reason_of(list_users(grid[2].ports, calls.ListUsers("carl"))) is Reason.NO_SUCH_USER
    assert await reason_of(create_user(grid[2].ports, calls.CreateUser("Ann B."))) is Reason.USER_EXISTS


async def test_a_secret_is_shown_once_and_stored_sealed(make_grid: MakeGrid) -> None:
    grid = await make_grid(1)
    ports = grid[0].ports
    user = await create_user(ports, calls.CreateUser("ann"))
    made = await create_key(ports, VAULT, calls.CreateKey("ann"))
    assert (len(str(made.access_key)), len(str(made.secret_key))) == (20, 40)
    stored = queries.credential(ports.registry.view(), made.access_key)
    assert str(made.secret_key).encode() not in stored.sealed_secret
    assert VAULT.open(stored.access_key, stored.sealed_secret) == made.secret_key
    assert stored.user == user.id
    (told,) = await list_users(ports, calls.ListUsers())
    assert told.access_keys == [made.access_key]
    await delete_key(ports, calls.DeleteKey(str(made.access_key)))
    assert await reason_of(delete_key(ports, calls.DeleteKey(str(made.access_key)))) is Reason.NO_SUCH_ACCESS_KEY
    assert await reason_of(create_key(ports, VAULT, calls.CreateKey("bob"))) is Reason.NO_SUCH_USER


async def test_a_user_is_deleted_with_its_keys(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    await create_user(ports, calls.CreateUser("ann"))
    made = await create_key(ports, VAULT, calls.CreateKey("ann"))
    gone = await delete_user(ports, calls.DeleteUser("ann"))
    assert gone.access_keys == [made.access_key]
    assert queries.credential(ports.registry.view(), made.access_key) is None
    assert await reason_of(delete_user(ports, calls.DeleteUser("ann"))) is Reason.NO_SUCH_USER


@pytest.mark.parametrize(
    "asked",
    [
        calls.CreateUser("a\nb"),
        calls.CreateUser("ann", "no address"),
        calls.CreateUser("ann", "ä@example.com"),
        calls.CreateUser("ann", "a@b@c"),
    ],
)
async def test_a_name_or_address_that_is_none_is_refused(make_grid: MakeGrid, asked: calls.CreateUser) -> None:
    ports = (await make_grid(1))[0].ports
    assert await reason_of(create_user(ports, asked)) is Reason.INVALID_COMMAND


async def test_there_is_a_most_of_users(make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch) -> None:
    ports = (await make_grid(1))[0].ports
    await create_user(ports, calls.CreateUser("ann"))
    monkeypatch.setattr(limits, "users_max", 1)
    assert await reason_of(create_user(ports, calls.CreateUser("bob"))) is Reason.TOO_LARGE


async def test_a_disconnected_node_lists_no_users(make_grid: MakeGrid) -> None:
    grid = await make_grid(3)
    grid.cluster.isolate(grid.ids[2])
    with pytest.raises(Unavailable):
        await list_users(grid[2].ports, calls.ListUsers())


ROOT = AccessKey("AKIAROOT")


@pytest.fixture
async def node(make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any) -> tuple[Ports, Vault]:
    """A node with root's key and two of a user."""
    ports = (await make_grid(1))[0].ports
    keys = make_keychain(ports)
    await write_down(ports, keys)
    sealed = keys.vault.seal(ROOT, "root's secret", bytes(NONCE_BYTES))
    await ports.registry.propose(PutCredential(ROOT, sealed, "root", True, False, keys.vault.generation))
    await create_user(ports, calls.CreateUser("ann"))
    for _ in range(2):
        await create_key(ports, keys.vault, calls.CreateKey("ann"))
    return ports, keys.vault


def secret_of(node: tuple[Ports, Vault], name: str) -> str:
    found = queries.credential(node[0].registry.view(), AccessKey(name))
    assert found is not None
    return node[1].open(found.access_key, found.sealed_secret)


async def test_a_named_key_gets_another_secret_and_the_others_keep_theirs(node: tuple[Ports, Vault]) -> None:
    before = {each.access_key: secret_of(node, each.access_key) for each in all_of(node)}
    told: Any = await rotate_secrets(*node, calls.RotateSecrets((ROOT, ROOT)))
    assert to_plain(told) == {
        "keys": [{"access_key": ROOT, "secret_key": secret_of(node, ROOT), "user": "root"}],
        "after": "",
    }
    assert secret_of(node, ROOT) != before.pop(ROOT)
    assert {name: secret_of(node, name) for name in before} == before


async def test_all_keys_come_in_pages(node: tuple[Ports, Vault], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.secrets_replaced_max", 2)
    first: Any = await rotate_secrets(*node, calls.RotateSecrets())
    second: Any = await rotate_secrets(*node, calls.RotateSecrets(after=first.after))
    found = {each.access_key: each.secret_key for each in [*first.keys, *second.keys]}
    assert found == {each.access_key: secret_of(node, each.access_key) for each in all_of(node)}
    assert sorted(each.user for each in [*first.keys, *second.keys]) == ["ann", "ann", "root"]
    assert second.after == ""


async def test_a_key_whose_secret_is_sealed_again_meanwhile_gets_another_one_too(
    node: tuple[Ports, Vault], monkeypatch: pytest.MonkeyPatch
) -> None:
    """As when a node was removed a moment ago, and the leader is not done with its keys."""
    ports, vault = node
    scan = ports.registry.scan

    async def overtaken(query: Any) -> Any:
        found = await scan(query)
        again = [(each, vault.seal(each.access_key, "as before", ports.entropy.token(NONCE_BYTES))) for each in found]
        changes = tuple(Replacement(each.access_key, each.sealed_secret, sealed) for each, sealed in again)
        await ports.registry.propose(ReplaceSecrets(vault.generation, changes))
        return found

    monkeypatch.setattr(ports.registry, "scan", overtaken)
    told: Any = await rotate_secrets(*node, calls.RotateSecrets())
    assert {each.access_key: each.secret_key for each in told.keys} == {
        each.access_key: secret_of(node, each.access_key) for each in all_of(node)
    }
    assert "as before" not in [secret_of(node, each.access_key) for each in all_of(node)]


async def test_no_secret_is_made_that_a_leaving_node_could_read(node: tuple[Ports, Vault]) -> None:
    await node[0].registry.propose(UpdateMember(node[0].node, state=MemberState.LEAVING))
    with pytest.raises(Unavailable, match="are rotated first"):
        await rotate_secrets(*node, calls.RotateSecrets())
    assert secret_of(node, ROOT) == "root's secret"


async def test_a_former_secret_is_kept_for_as_long_as_was_said(node: tuple[Ports, Vault]) -> None:
    ports, vault = node
    told: Any = await rotate_secrets(*node, calls.RotateSecrets((ROOT,), keep_seconds=60))
    sealed = next(each.sealed_secret for each in all_of(node) if each.access_key == ROOT)
    now, new = ports.clock.now(), told.keys[0].secret_key
    assert vault.accepted(ROOT, sealed, now) == (new, "root's secret")
    assert vault.accepted(ROOT, sealed, Instant(now + 60_001)) == (new,)
    with pytest.raises(Rejected, match="at most 30 days"):
        await rotate_secrets(*node, calls.RotateSecrets((ROOT,), keep_seconds=31 * 86400))


@pytest.mark.parametrize("named", ["", ROOT, "GONE", "a user's"])
async def test_roots_key_is_shown_whatever_the_directory_has(node: tuple[Ports, Vault], named: str) -> None:
    access_key = next(each.access_key for each in all_of(node) if not each.is_root) if named == "a user's" else named
    found = await root_key(*node, "eu-west-3", calls.ShowRootKey(access_key))
    assert to_plain(found) == {"access_key": ROOT, "secret_key": "root's secret", "region": "eu-west-3"}


async def test_only_the_cluster_key_is_shown_a_secret_and_only_that_of_a_user(node: tuple[Ports, Vault]) -> None:
    made = await create_key(*node, calls.CreateKey("ann"))
    assert (await show_secret(*node, calls.ShowSecret(made.access_key))).secret_key == made.secret_key
    with pytest.raises(S3Error, match="AccessDenied"):
        await show_secret(*node, calls.ShowSecret(made.access_key), caller=object())
    for access_key in (ROOT, "NOBODY"):
        with pytest.raises(Rejected) as refused:
            await show_secret(*node, calls.ShowSecret(access_key))
        assert refused.value.reason is Reason.NO_SUCH_ACCESS_KEY


async def test_a_key_that_does_not_exist_changes_none(node: tuple[Ports, Vault]) -> None:
    with pytest.raises(Rejected) as refused:
        await rotate_secrets(*node, calls.RotateSecrets((ROOT, "NOBODY")))
    assert refused.value == Rejected(Reason.NO_SUCH_ACCESS_KEY, "NOBODY")
    assert secret_of(node, ROOT) == "root's secret"


def all_of(node: tuple[Ports, Vault]) -> list[Any]:
    return list(queries.credentials(node[0].registry.view(), "", 9))


async def test_a_user_may_choose_another_secret_for_its_key(node: tuple[Ports, Vault]) -> None:
    ports, vault = node
    made = await create_key(ports, vault, calls.CreateKey("ann", title="ci", description="for builds"))
    await change_secret(ports, vault, AccessKey(made.access_key), "chosen secret")
    assert secret_of(node, made.access_key) == "chosen secret"
    found = queries.credential(ports.registry.view(), AccessKey(made.access_key))
    assert found is not None
    assert (found.title, found.description) == ("ci", "for builds")
    assert await reason_of(change_secret(ports, vault, AccessKey(made.access_key), "short")) is Reason.INVALID_COMMAND
    for name in (ROOT, AccessKey("NOBODY")):
        assert await reason_of(change_secret(ports, vault, name, "chosen secret")) is Reason.NO_SUCH_ACCESS_KEY
