"""A bucket and its key are there together, or not at all."""

from collections.abc import Awaitable, Callable
from typing import Any

import pytest
from trio.testing import MockClock

from mys3d.admin import calls
from mys3d.admin.access.users import add_user, create_user, list_users
from mys3d.admin.buckets.handover import hand_over
from mys3d.auth.vault import Vault
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.registry import queries
from mys3d.registry.commands import CreateBucket, CreateKey, CreateUser, DeleteBucket

MakeGrid = Callable[[int], Awaitable[Any]]
VAULT = Vault(b"k" * 32)


async def test_a_bucket_its_user_and_a_key_are_made_together(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    made = await hand_over(ports, VAULT, "eu-west-3", calls.HandOver("texts"))
    assert (made.bucket, made.region, made.user, made.is_new_user) == ("texts", "eu-west-3", "texts", True)
    assert made.expires_at is not None and 0 <= ports.clock.now() + 30 * 86_400_000 - made.expires_at < 60_000
    assert str(made.allows).startswith("this key may do anything in texts until ")
    (user,) = await list_users(ports, calls.ListUsers())
    assert user.access_keys == [made.access_key]
    assert queries.bucket(ports.registry.view(), "texts").owner == user.id


async def test_a_user_that_is_there_is_taken_only_if_it_is_named(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    await create_user(ports, calls.CreateUser("ann"))
    with pytest.raises(Rejected, match="name the user") as refusal:
        await hand_over(ports, VAULT, "", calls.HandOver("ann"))
    assert refusal.value.reason is Reason.USER_EXISTS
    with pytest.raises(Rejected, match="root may use every bucket already"):
        await hand_over(ports, VAULT, "", calls.HandOver("texts", "root"))
    made = await hand_over(ports, VAULT, "", calls.HandOver("texts", "ann", expires_seconds=0))
    assert (made.user, made.is_new_user, made.expires_at) == ("ann", False, None)


async def test_a_member_of_an_account_gets_the_right_to_the_bucket(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    head = await create_user(ports, calls.CreateUser("ann"))
    await add_user(ports, "bob", account=head.id)
    bob = next(user for user in await list_users(ports, calls.ListUsers()) if user.account)
    made = await hand_over(ports, VAULT, "", calls.HandOver("texts", bob.name))
    assert queries.bucket(ports.registry.view(), "texts").owner == head.id
    assert "has no such right" not in str(made.allows)


@pytest.mark.parametrize("kind", [CreateUser, CreateBucket, CreateKey])
@pytest.mark.parametrize("error", [Unavailable("no majority"), Rejected(Reason.KEYS_ROTATED), OutcomeUnknown(b"id")])
async def test_a_step_that_fails_takes_back_those_before(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch, kind: type[Any], error: Exception
) -> None:
    """When the outcome is not known, the step was taken."""
    ports = (await make_grid(1))[0].ports
    propose = ports.registry.propose

    async def failing(command: object) -> object:
        if not isinstance(command, kind):
            return await propose(command)
        if isinstance(error, OutcomeUnknown):
            await propose(command)
        raise error

    monkeypatch.setattr(ports.registry, "propose", failing)
    with pytest.raises(type(error)):
        await hand_over(ports, VAULT, "", calls.HandOver("texts"))
    assert await list_users(ports, calls.ListUsers()) == []
    assert queries.bucket(ports.registry.view(), "texts") is None


async def test_taking_back_waits_for_a_majority_and_gives_up_in_the_end(
    make_grid: MakeGrid, monkeypatch: pytest.MonkeyPatch, autojump_clock: MockClock
) -> None:
    ports = (await make_grid(1))[0].ports
    propose, attempts = ports.registry.propose, []

    async def failing(command: object) -> object:
        if isinstance(command, CreateKey | DeleteBucket):
            attempts.append(command)
            raise Unavailable("no majority")
        return await propose(command)

    monkeypatch.setattr(ports.registry, "propose", failing)
    with pytest.raises(Unavailable):
        await hand_over(ports, VAULT, "", calls.HandOver("texts"))
    assert len(attempts) > 10
    assert queries.bucket(ports.registry.view(), "texts") is not None


async def test_a_name_that_is_taken_leaves_no_user_behind(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    with pytest.raises(Rejected) as refusal:
        await hand_over(ports, VAULT, "", calls.HandOver("photos"))
    assert refusal.value.reason is Reason.BUCKET_EXISTS
    assert await list_users(ports, calls.ListUsers()) == []
