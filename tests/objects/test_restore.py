"""A restore gives what a model says wherever it is interrupted, and does only what its author may."""

import dataclasses
from contextlib import suppress
from random import Random
from typing import Any

import pytest

import tests.restoring
import tests.sites
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.restores import show_restore
from mys3d.auth.authors import author_of
from mys3d.auth.transit import Transit
from mys3d.auth.vault import Vault
from mys3d.errors import OutcomeUnknown, Rejected, S3Error
from mys3d.model.names import AccessKey
from mys3d.model.restores import Blocker
from mys3d.objects.restore import restore_page
from mys3d.policy.facts import Context, Principal
from mys3d.registry import commands, keys, restores, snapshots, versions
from mys3d.registry.rights import of_user
from tests.auth.test_transit import WITH_TOKEN, MemoryVault
from tests.operations.conftest import ACCESS_KEY
from tests.operations.test_authoring import eve_of, only
from tests.operations.test_encryption import AES
from tests.operations.test_rewrapping import UPDATE
from tests.restoring import ENCRYPT, Photos, counts

photos = tests.restoring.photos
sites = tests.sites.sites
KEYS = "abcdefgh"


class Dying:
    """The registry of a leader that dies at its nth proposal. Some that it had in flight are applied much later."""

    def __init__(self, registry: Any, left: int, dice: Random) -> None:
        self.scan, self.view = registry.scan, registry.view
        self._registry, self._left, self._dice = registry, left, dice
        self.late: list[Any] = []

    async def propose(self, command: Any) -> Any:
        self._left -= 1
        if self._left >= 0:
            return await self._registry.propose(command)
        if self._dice.random() < 0.5:
            await self._registry.propose(command)
        self.late.append(command)
        raise OutcomeUnknown(b"o" * 16)


async def scramble(photos: Photos, dice: Random, names: Any) -> dict[str, str | None]:
    changes = {key: dice.choice([None, f"{dice.random()}"]) for key in names}
    await photos.write(**changes)
    return changes


@pytest.mark.parametrize("seed", [1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 92))])
async def test_kills_at_every_step_and_writes_of_clients(photos: Photos, monkeypatch: Any, seed: int) -> None:
    monkeypatch.setattr(limits, "restore_keys_max", 3)
    dice, registry = Random(seed), photos.ports.registry
    if seed % 3:
        await photos.versioning(("Enabled", "Suspended")[seed % 3 - 1])
    await registry.propose(commands.SetTrash(photos.id, seed % 2))
    await scramble(photos, dice, KEYS * 2)
    await photos.snapshot()
    expected = await photos.contents()
    await scramble(photos, dice, dice.sample(KEYS, 7))
    before, late = await photos.contents(), []
    begun = await photos.begin()
    while restores.unfinished(photos.view, photos.id) is not None:
        dying = Dying(registry, dice.randrange(4), dice)
        with suppress(OutcomeUnknown):
            while await restore_page(dataclasses.replace(photos.ports, registry=dying), photos.vault, photos.id):
                pass
        late += dying.late
        key = dice.choice(KEYS)
        if photos.live(key) is not None or dice.random() < 0.3:  # deleting nothing is not a change
            text = dice.choice([None, "client"]) if photos.live(key) and (key in before or key not in expected) else "x"
            await photos.write(**{key: text})
            expected = {name: each for name, each in (expected | {key: text}).items() if each is not None}
        for command in dice.sample(late, len(late) // 2):
            with suppress(Rejected):
                await registry.propose(command)
    assert (await photos.run()).state == "done" and await photos.contents() == expected
    await photos.restore(begun.undo_snapshot)
    assert await photos.contents() == before
    assert counts(await photos.restore(begun.undo_snapshot)) == {}
    for snapshot in snapshots.of_bucket(photos.view, photos.id):
        await registry.propose(commands.DeleteSnapshot(photos.id, snapshot.name, snapshot.id))
    while snapshots.sweep_of(photos.view, photos.id):
        await registry.propose(commands.SweepSnapshots(photos.id))
    await photos.run()
    assert not any(photos.view.scan(*keys.stretch(keys.SAVED))) and await photos.contents() == before


async def test_changes_of_clients_stay_and_are_named(photos: Photos) -> None:
    await photos.damaged()
    await photos.begin()
    await photos.write(a="mine", c=None, e="new")
    status = await photos.run()
    assert await photos.contents() == {"a": "mine", "b": "22", "e": "new"}
    assert counts(status) == {"replace": 1, "delete": 1, "conflict": 3}
    assert [key for key, _ in status.left_out] == ["a", "c", "e"]


async def test_locked_versions_stay_and_restored_ones_get_the_default(photos: Photos) -> None:
    await photos.versioning("Enabled")
    lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>{}</ObjectLockConfiguration>"
    await photos.s3("PUT", "?object-lock", lock.format("").encode())
    await photos.damaged()
    for key in "bd":
        await photos.ports.registry.propose(commands.LockVersion(photos.id, key, photos.live(key).id, is_held=True))
    held = {key: photos.live(key) for key in "bd"}
    rule = "<Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>2</Days></DefaultRetention></Rule>"
    await photos.s3("PUT", "?object-lock", lock.format(rule).encode())
    kept, default = map(str, (await photos.plan()).notes)
    assert "2 locked versions" in kept and "COMPLIANCE for 2 days" in default
    await photos.restore()
    assert await photos.contents() == {"a": "1", "b": "22", "c": "333"}
    assert (photos.live("b").lock.mode, photos.live("b").lock.is_held) == ("COMPLIANCE", None)
    assert held == {key: versions.find(photos.view, photos.id, key, held[key].id) for key in held}


async def test_an_encrypted_object_comes_back_only_while_its_key_works(photos: Photos) -> None:
    await photos.s3("PUT", "?encryption", ENCRYPT)
    await photos.damaged()
    stranger = dataclasses.replace(photos)
    stranger.vault = Vault(b"s" * 32)
    assert [block.kind for block in (await stranger.plan()).blocks] == [Blocker.ENCRYPTION_KEY]
    assert "does not open" in (await stranger.restore()).problem.text
    assert (await photos.run()).state == "done" and await photos.contents() == {"a": "1", "b": "22", "c": "333"}


@pytest.fixture
async def eve(photos: Photos) -> Any:
    """Her client, and herself as an author."""
    client, user = await eve_of(photos.client), "e" * 64
    caller = Principal(AccessKey(client.access_key), ACCESS_KEY, False, member=of_user(user))
    return client, author_of(photos.view, caller, Context())


@pytest.mark.parametrize(
    ("action", "key"),
    [("s3:PutObject", "b"), ("s3:GetObject", "a"), ("s3:DeleteObject", "d"), ("s3:PutObjectAcl", "p")],
)
async def test_an_author_does_only_what_it_may(photos: Photos, eve: Any, action: str, key: str) -> None:
    await photos.s3("PUT", "/p", b"public", {"x-amz-acl": "public-read"})
    await photos.damaged()
    await photos.write(p=None)
    await only(eve[0], ["s3:*", "mys3d:RestoreSnapshot"], action, f"photos/{key}")
    (block,) = (await photos.plan(caller=eve[1], acls=True)).blocks
    assert str(block.text).endswith(f"lacks the permission {action} for photos/{key}.")
    before = photos.live(key)
    status = await photos.restore(caller=eve[1], acls=True, skip_blocked=True)
    assert (photos.live(key), [each for each, _ in status.left_out]) == (before, [key])
    assert sum(counts(status).values()) == 4


async def test_a_restore_waits_when_its_author_loses_the_permission(photos: Photos, eve: Any) -> None:
    await photos.damaged()
    await only(eve[0], ["s3:*", "mys3d:RestoreSnapshot"])
    await photos.begin(caller=eve[1])
    await only(eve[0], "s3:PutObject")
    assert "lacks the permission mys3d:RestoreSnapshot" in (await photos.run()).problem.text
    with pytest.raises(S3Error, match="s3:ListBucket"):
        await photos.plan(caller=eve[1])
    with pytest.raises(S3Error, match="s3:ListBucket"):
        await show_restore(photos.ports, calls.ShowRestore("photos"), eve[1])
    await only(eve[0], ["s3:*", "mys3d:RestoreSnapshot"])
    assert (await photos.run()).state == "done"


async def test_an_object_gets_its_former_key_back_only_if_its_present_one_fails(photos: Photos) -> None:
    server = MemoryVault()
    ports = dataclasses.replace(photos.ports, key_server=Transit(server, WITH_TOKEN))
    await photos.s3("PUT", "/a", b"1", AES)
    await photos.snapshot()
    services = photos.client.services
    photos = Photos(dataclasses.replace(photos.client, services=dataclasses.replace(services, ports=ports)))
    await photos.s3("PUT", "/a?encryption", UPDATE)
    assert (counts(await photos.plan()), counts(await photos.restore())) == ({"unchanged": 1}, {})
    del server.versions["team"]
    ports = dataclasses.replace(ports, key_server=Transit(server, WITH_TOKEN))  # it has no keys in its cache
    photos = Photos(dataclasses.replace(photos.client, services=dataclasses.replace(services, ports=ports)))
    assert counts(await photos.plan()) == counts(await photos.restore()) == {"replace": 1}
    assert await photos.contents() == {"a": "1"}


async def test_keys_that_clients_add_cost_no_command_once_enough_are_named(photos: Photos, monkeypatch: Any) -> None:
    """Otherwise a restore would never catch up with clients that write ascending keys as fast as it proposes."""
    monkeypatch.setattr(limits, "restore_keys_max", 3)
    monkeypatch.setattr(limits, "restore_left_out_max", 2)
    await photos.write(n4z="old")
    await photos.snapshot()
    await photos.write(n4z=None)
    await photos.begin()
    await photos.write(**{f"n{number}": "new" for number in range(8)})
    await photos.s3("PUT", "?encryption", ENCRYPT)  # blocks it in the middle of a page
    applied: list[Any] = []
    photos.ports.registry.subscribe(lambda entries: applied.extend(each.command for each in entries))
    assert counts(await photos.run()) == counts(await photos.run()) == {"conflict": 5}
    await photos.s3("DELETE", "?encryption")
    status = await photos.run()
    assert (counts(status), status.actions["conflict"].bytes_count) == ({"conflict": 8, "recreate": 1}, 24)
    assert [key for key, _ in status.left_out] == ["n0", "n1"]
    assert [each.key for each in applied if isinstance(each, commands.RestoreKey)][3:] == ["n4z"]


@pytest.mark.parametrize("is_mutual", [False, pytest.param(True, marks=pytest.mark.slow)])
async def test_a_restore_and_its_undo_are_replicated(sites: Any, autojump_clock: Any, is_mutual: bool) -> None:
    a, b = await sites.pair(is_mutual=is_mutual)
    here, there = Photos(a.client), Photos(b.client)
    await (there if is_mutual else here).write(replica="0")
    await a.put_parts("parts", b"1", b"2", headers=AES)
    await sites.settle()
    await here.damaged()
    await here.write(replica=None, parts=None)
    await sites.settle()
    before = await here.contents()
    status = await here.restore()
    await sites.settle()
    assert await there.contents() == {"a": "1", "b": "22", "c": "333", "parts": "12", "replica": "0"}
    await here.restore(status.undo_snapshot)
    await sites.settle()
    assert await there.contents() == await here.contents() == before and a.contents() == b.contents()
