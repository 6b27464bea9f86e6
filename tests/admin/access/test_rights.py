"""Policies, groups and limits, as operators give and take them."""

from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import (
    change_rights,
    create_group,
    delete_group,
    delete_policy,
    list_groups,
    list_policies,
    put_policy,
)
from mys3d.admin.access.users import add_user, change_key, create_key, create_user, delete_key, delete_user, list_users
from mys3d.auth.vault import Vault
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages.wire import to_plain
from mys3d.model.access import ReadyMade, account_number, scoped
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.names import AccessKey, BucketName, UserId
from mys3d.policy.ready_made import ACTIONS
from mys3d.ports import Ports
from mys3d.registry import codec, keys, queries
from mys3d.registry.commands import CreateBucket, PutCredential, PutPolicy

MakeGrid = Callable[[int], Awaitable[Any]]
VAULT = Vault(b"k" * 32)
TEXT = '{"Statement": {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}}'


@pytest.fixture
async def ports(make_grid: MakeGrid) -> Ports:
    """A node that knows Ann."""
    found: Ports = (await make_grid(1))[0].ports
    await create_user(found, calls.CreateUser("ann"))
    return found


async def refused(asked: Awaitable[object]) -> tuple[Reason, str]:
    with pytest.raises(Rejected) as refusal:
        await asked
    return refusal.value.reason, refusal.value.detail


async def test_policies_are_attached_and_detached(ports: Ports) -> None:
    await put_policy(ports, calls.PutPolicy("look", TEXT))
    wanted = calls.ChangeRights("ann", attach=("look", "read-only"), boundary="read-write")
    found = await change_rights(ports, wanted)
    assert (found.policies, found.boundary) == (["look", "read-only"], "read-write")
    await change_rights(ports, calls.ChangeRights("ann", attach=("own",), text=TEXT))
    await change_rights(ports, calls.ChangeRights("ann", attach=("write-only",), buckets=("photos", "films")))
    wanted = calls.ChangeRights("ann", detach=("look", "own"), boundary="")
    found = await change_rights(ports, wanted)
    assert (found.policies, found.boundary) == (["read-only", "write-only@photos", "write-only@films"], "")
    await change_rights(ports, calls.ChangeRights("ann", detach=("write-only",), buckets=("films",)))
    assert (await change_rights(ports, calls.ChangeRights("ann"))).policies == ["read-only", "write-only@photos"]
    assert [each.name for each in await list_policies(ports)] == [*ACTIONS, "look"]
    assert to_plain(await delete_policy(ports, calls.DeletePolicy("look"))) == {"name": "look"}


async def test_groups_have_members_and_policies(ports: Ports) -> None:
    await create_group(ports, calls.CreateGroup("team"))
    await change_rights(ports, calls.ChangeRights(group="team", attach=("read-only",)))
    await change_rights(ports, calls.ChangeRights("ann", join=("team",)))
    (team,) = await list_groups(ports)
    assert (team.name, team.policies, team.members) == ("team", ["read-only"], ["ann"])
    assert (await refused(delete_group(ports, calls.DeleteGroup("team"))))[0] is Reason.STILL_NEEDED
    await change_rights(ports, calls.ChangeRights("ann", leave=("team",)))
    await delete_group(ports, calls.DeleteGroup("team"))
    assert await list_groups(ports) == []
    await create_group(ports, calls.CreateGroup("team"))
    await change_rights(ports, calls.ChangeRights("ann", join=("team",)))
    await delete_user(ports, calls.DeleteUser("ann"))
    assert (await list_groups(ports))[0].members == []


@pytest.mark.parametrize(
    ("wanted", "reason", "said"),
    [
        (calls.ChangeRights(), Reason.INVALID_COMMAND, "a user or a group"),
        (calls.ChangeRights("bob"), Reason.NO_SUCH_USER, "bob"),
        (calls.ChangeRights(group="team"), Reason.NO_SUCH_GROUP, "team"),
        (calls.ChangeRights(group="team", attach=("read-only",)), Reason.NO_SUCH_GROUP, "team"),
        (calls.ChangeRights("ann", attach=("other",)), Reason.NO_SUCH_POLICY, "other"),
        (calls.ChangeRights("ann", detach=("other",)), Reason.NO_SUCH_POLICY, "attached: none"),
        (calls.ChangeRights("ann", leave=("team",)), Reason.NO_SUCH_GROUP, "team"),
        (calls.ChangeRights("ann", attach=("a", "b"), text=TEXT), Reason.INVALID_COMMAND, "one name"),
        (calls.ChangeRights("ann", attach=("a",), text="{}"), Reason.INVALID_COMMAND, "expected a Statement"),
        (calls.ChangeRights("ann", attach=("a",), buckets=("photos",)), Reason.INVALID_COMMAND, "read-only"),
        (calls.ChangeRights("ann", attach=("read-only",), buckets=("P",)), Reason.INVALID_COMMAND, "bucket name"),
    ],
    ids=str,
)
async def test_what_is_wrong_is_said(ports: Ports, wanted: calls.ChangeRights, reason: Reason, said: str) -> None:
    found, detail = await refused(change_rights(ports, wanted))
    assert found is reason
    assert said in detail


async def test_names_are_taken_once_and_there_is_a_most(ports: Ports, monkeypatch: pytest.MonkeyPatch) -> None:
    await create_group(ports, calls.CreateGroup("team"))
    await put_policy(ports, calls.PutPolicy("look", TEXT))
    assert (await refused(create_group(ports, calls.CreateGroup("team"))))[0] is Reason.NAME_TAKEN
    assert (await refused(create_group(ports, calls.CreateGroup("a/b"))))[0] is Reason.INVALID_COMMAND
    assert (await refused(put_policy(ports, calls.PutPolicy("read-only", TEXT))))[0] is Reason.NAME_TAKEN
    monkeypatch.setattr(limits, "policies_max", 1)
    assert (await refused(create_group(ports, calls.CreateGroup("other"))))[0] is Reason.TOO_LARGE
    assert (await refused(put_policy(ports, calls.PutPolicy("other", TEXT))))[0] is Reason.TOO_LARGE
    await put_policy(ports, calls.PutPolicy("look", TEXT + " "))


async def test_a_new_key_says_what_it_allows(ports: Ports) -> None:
    async def said(**wanted: Any) -> str:
        return str((await create_key(ports, VAULT, calls.CreateKey("ann", **wanted))).allows)

    only = ReadyMade.READ_ONLY
    assert await said() == "this key may do whatever ann may"
    assert await said(policy=TEXT) == "this key may do what its policy allows, as far as ann may"
    assert (await said(buckets=("photos",))).endswith("as far as ann may; but ann has no such right in photos yet")
    expected = "this key may read objects in films, as far as ann may"
    assert await said(buckets=("films",), only=only) == f"{expected}; but ann has no such right in films yet"
    ann = (await list_users(ports, calls.ListUsers("ann")))[0].id
    await ports.registry.propose(CreateBucket(BucketName("films"), UserId(ann), BucketConfiguration(), is_users=True))
    assert await said(buckets=("films",), only=only) == expected
    assert " until " in await said(expires_seconds=60)
    (shown,) = await list_users(ports, calls.ListUsers())
    assert sorted(each.limits for each in shown.keys) == [
        "",
        "",
        "a policy of its own",
        "in photos",
        "read-only in films",
        "read-only in films",
    ]
    assert sum(each.expires_at is not None for each in shown.keys) == 1


async def test_a_change_of_a_key_keeps_what_it_does_not_name(ports: Ports) -> None:
    name = (await create_key(ports, VAULT, calls.CreateKey("ann", ("photos",), ReadyMade.READ_ONLY))).access_key

    async def changed(**wanted: Any) -> tuple[str, str]:
        found = await change_key(ports, calls.ChangeKey(name, **wanted))
        return found.limits, str(found.allows).partition(",")[0]

    assert await changed(buckets=("films", "photos")) == (
        "read-only in films, photos",
        "this key may read objects in films and photos",
    )
    assert (await changed(only=ReadyMade.WRITE_ONLY))[0] == "write-only in films, photos"
    assert (await changed(drop_limits=True, only=ReadyMade.READ_ONLY))[0] == "read-only"
    assert (await changed(policy=TEXT))[0] == "a policy of its own"
    assert "has a policy of its own" in (await refused(changed(buckets=("photos",))))[1]
    assert await changed(drop_limits=True) == ("", "this key may do whatever ann may")
    disabled = "this key is disabled; once it is enabled"
    assert await changed(state=calls.KeyState.DISABLED) == ("", disabled)
    assert (await changed(expires_seconds=60))[1] == disabled
    assert " until " in (await changed(state=calls.KeyState.ENABLED))[1]
    assert await changed(expires_seconds=0) == ("", "this key may do whatever ann may")


async def test_only_keys_of_users_are_changed_and_deleted(ports: Ports) -> None:
    await ports.registry.propose(PutCredential(AccessKey("ROOT"), b"sealed", "root", is_root=True, replace=True))
    for asked in (change_key(ports, calls.ChangeKey("ROOT")), delete_key(ports, calls.DeleteKey("ROOT"))):
        reason, said = await refused(asked)
        assert (reason, "mys3d key root --reset" in said) == (Reason.NO_SUCH_ACCESS_KEY, True)
    assert await refused(change_key(ports, calls.ChangeKey("NONE"))) == (Reason.NO_SUCH_ACCESS_KEY, "NONE")


async def test_a_key_moves_over_from_another_store(ports: Ports) -> None:
    wanted = calls.CreateKey("ann", access_key="minio/old:key=1", secret_key="minio123")
    made = await create_key(ports, VAULT, wanted)
    stored = queries.credential(ports.registry.view(), made.access_key)
    assert stored is not None
    assert VAULT.open(stored.access_key, stored.sealed_secret) == "minio123"
    assert (await refused(create_key(ports, VAULT, wanted)))[0] is Reason.ACCESS_KEY_EXISTS


@pytest.mark.parametrize(
    "wanted",
    [
        calls.CreateKey("ann", access_key="a "),
        calls.CreateKey("ann", access_key="encryption key 1 team"),
        calls.CreateKey("ann", access_key="a,b"),
        calls.CreateKey("ann", access_key="a\tb"),
        calls.CreateKey("ann", access_key="k" * 129),
        calls.CreateKey("ann", secret_key="short"),
        calls.CreateKey("ann", secret_key="two\nlines of it"),
        calls.CreateKey("ann", policy="no policy"),
        calls.CreateKey("ann", policy=TEXT, buckets=("photos",)),
    ],
    ids=str,
)
async def test_a_key_that_could_never_be_used_is_refused(ports: Ports, wanted: calls.CreateKey) -> None:
    assert (await refused(create_key(ports, VAULT, wanted)))[0] is Reason.INVALID_COMMAND


async def test_members_of_accounts_have_names_that_say_whose_they_are(ports: Ports) -> None:
    ann = (await list_users(ports, calls.ListUsers("ann")))[0].id
    await ports.registry.propose(PutCredential(AccessKey("ROOT"), b"sealed", "root", is_root=True, replace=True))
    await create_user(ports, calls.CreateUser("bob"))
    member = await add_user(ports, scoped(UserId(ann), "bob"), account=ann)
    await add_user(ports, "carl", account="ROOT")
    number = account_number(UserId(ann))
    shown = {each.name: each.account for each in await list_users(ports, calls.ListUsers())}
    assert shown == {"ann": "", "bob": "", f"{number}/bob": "ann", "carl": "root"}
    found = await change_rights(ports, calls.ChangeRights(f"{number}/bob", attach=("read-only",)))
    assert (found.policies, found.arn) == (["read-only"], f"arn:aws:iam::{number}:user/bob")
    assert (await change_rights(ports, calls.ChangeRights("bob"))).arn == "arn:aws:iam::000000000000:user/bob"
    made = await create_key(ports, VAULT, calls.CreateKey(f"{number}/bob"))
    assert (made.user_id, made.user) == (member.id, f"{number}/bob")
    reason, said = await refused(create_user(ports, calls.CreateUser(f"{number}/eve")))
    assert (reason, "begin with the number of an account" in said) == (Reason.INVALID_COMMAND, True)
    await ports.registry.propose(PutPolicy(f"{number}/look", TEXT))
    assert (await delete_policy(ports, calls.DeletePolicy(f"{number}/look"))).name == f"{number}/look"


async def test_a_limit_that_a_node_would_ignore_is_refused(make_grid: MakeGrid) -> None:
    ports = (await make_grid(2))[0].ports
    await create_user(ports, calls.CreateUser("ann"))
    name = (await create_key(ports, VAULT, calls.CreateKey("ann"))).access_key
    member = next(each for each in queries.members(ports.registry.view()) if each.id != ports.node)
    old = msgspec.structs.replace(member, level=1)
    ports.registry.rows.commit([(keys.member(member.id), codec.encode(old))])
    disable = calls.ChangeKey(name, calls.KeyState.DISABLED)
    for asked in (
        create_key(ports, VAULT, calls.CreateKey("ann", only=ReadyMade.READ_ONLY)),
        create_key(ports, VAULT, calls.CreateKey("ann", expires_seconds=60)),
        change_key(ports, disable),
        change_rights(ports, calls.ChangeRights("ann", boundary="read-only")),
    ):
        with pytest.raises(Unavailable, match=f"upgrade {member.name} first"):
            await asked
    assert len((await list_users(ports, calls.ListUsers("ann")))[0].access_keys) == 1
    await delete_key(ports, calls.DeleteKey(name))


async def test_a_new_key_claims_no_missing_right_that_its_budget_cannot_prove(
    ports: Ports, monkeypatch: pytest.MonkeyPatch
) -> None:
    await change_rights(ports, calls.ChangeRights("ann", attach=("write-only",)))
    wanted = calls.CreateKey("ann", buckets=("photos",), only=ReadyMade.READ_ONLY)
    assert str((await create_key(ports, VAULT, wanted)).allows).endswith("has no such right in photos yet")
    monkeypatch.setattr(limits, "decisions_at_once_work_max", 1)
    assert str((await create_key(ports, VAULT, wanted)).allows).endswith("as far as ann may")
