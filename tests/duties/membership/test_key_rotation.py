"""Other keys for the cluster: who stays gets them, who leaves does not, and every secret opens all the time."""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

import msgspec
import pytest
import trio
from structlog.testing import capture_logs
from trio.testing import MockClock

from mys3d.admin import calls
from mys3d.admin.transfer import targets
from mys3d.auth import data_keys
from mys3d.auth import schedules as schedule_secrets
from mys3d.auth.keychain import Keychain
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import NONCE_BYTES
from mys3d.duties.membership import key_rotation
from mys3d.duties.membership.key_rotation import renew, rotate, write_down
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.model.access import Authority
from mys3d.model.members import MemberState
from mys3d.model.names import AccessKey, UserId
from mys3d.model.schedules import Schedule
from mys3d.model.targets import Kind
from mys3d.ports import Ports
from mys3d.registry import codec, queries
from mys3d.registry.commands import AddEncryptionKey, CreateKey, CreateToken, PutCredential, PutSchedule, UpdateMember
from mys3d.registry.keys import member as member_key
from mys3d.registry.schedules import schedules
from mys3d.registry.targets import target

NEXT = Authority(b"the next authority", b"its key")


class Trio:
    """Nodes with their keychains, whose certificates are in their rows."""

    def __init__(self, ports: list[Ports], keys: list[Keychain]) -> None:
        self.ports, self.keys = ports, keys

    @property
    def registry(self) -> Any:
        return self.ports[0].registry

    async def store(self, name: str, secret: str) -> None:
        vault = self.keys[0].vault
        sealed = vault.seal(AccessKey(name), secret, self.ports[0].entropy.token(NONCE_BYTES))
        await self.registry.propose(PutCredential(AccessKey(name), sealed, "root", True, True, vault.generation))

    def read(self, name: str, number: int) -> str:
        found = queries.credential(self.ports[number].registry.view(), AccessKey(name))
        assert found is not None
        return self.keys[number].vault.open(found.access_key, found.sealed_secret)


@pytest.fixture
async def nodes(make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any, papers_of: Any) -> Trio:
    grid = await make_grid(3)
    ports = [node.ports for node in grid.nodes]
    keys = [make_keychain(each, number) for number, each in enumerate(ports)]
    for number, each in enumerate(ports):
        await each.registry.propose(UpdateMember(each.node, certificate=papers_of(number).certificate))
    await write_down(ports[0], keys[0])
    return Trio(ports, keys)


async def test_the_founder_writes_its_keys_down_once(nodes: Trio, papers_of: Any) -> None:
    index = queries.applied(nodes.registry.view())
    await write_down(nodes.ports[0], nodes.keys[0])
    assert queries.applied(nodes.registry.view()) == index
    assert [keys.cluster_key for keys in nodes.keys] == [bytes(32)] * 3
    assert [keys.authority for keys in nodes.keys] == [papers_of(0).authority] * 3
    keyring = queries.keyring(nodes.registry.view())
    assert keyring is not None and papers_of(0).authority.key not in keyring.authority_key


async def test_a_founder_whose_disk_was_slow_writes_them_down_once_too(
    make_grid: Any, make_keychain: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(1)
    ports, keys = grid[0].ports, make_keychain(grid[0].ports)
    grid.cluster.pause(ports.node)
    with pytest.raises(OutcomeUnknown):
        await write_down(ports, keys)
    nursery.start_soon(write_down, ports, keys)
    await trio.sleep(1)
    grid.cluster.heal(ports.node)
    await trio.sleep(1)
    assert queries.key_generation(ports.registry.view()) == 1


async def test_all_members_have_the_new_keys_and_every_secret_opens_under_them_alone(nodes: Trio) -> None:
    await nodes.store("ALICE", "alice's secret")
    await rotate(nodes.ports[1], nodes.keys[1], lambda: NEXT)
    (cluster_key,) = {keys.cluster_key for keys in nodes.keys}
    assert cluster_key != bytes(32)
    assert [keys.authority for keys in nodes.keys] == [NEXT] * 3
    assert [nodes.read("ALICE", number) for number in range(3)] == ["alice's secret"] * 3
    found = queries.credential(nodes.registry.view(), AccessKey("ALICE"))
    keyring = queries.keyring(nodes.registry.view())
    assert found is not None and nodes.keys[0].vault.is_present(found.access_key, found.sealed_secret)
    assert keyring is not None and not keyring.former


async def test_the_secret_of_a_target_survives_two_rotations(nodes: Trio) -> None:
    hook = calls.AddTarget("hook", Kind.WEBHOOK, "http://127.0.0.1:1", secret="hush")
    await targets.add(nodes.ports[0], nodes.keys[0].vault, hook)
    for _ in range(2):
        await rotate(nodes.ports[1], nodes.keys[1], lambda: NEXT)
    found = target(nodes.registry.view(), "hook")
    assert found is not None and secret_of(nodes.keys[2].vault, found) == "hush"


async def test_the_secret_of_a_backup_schedule_survives_two_rotations(nodes: Trio) -> None:
    vault = nodes.keys[0].vault
    sealed = schedule_secrets.seal(vault, nodes.ports[0].entropy, "a", "hush")
    await nodes.registry.propose(PutSchedule(Schedule(1, "a", "s3://b", 60, 0, sealed_secret=sealed), vault.generation))
    for _ in range(2):
        await rotate(nodes.ports[1], nodes.keys[1], lambda: NEXT)
    assert schedule_secrets.secret_of(nodes.keys[2].vault, schedules(nodes.registry.view())[0]) == "hush"


async def test_secrets_are_sealed_again_in_steps(nodes: Trio, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.secrets_replaced_max", 2)
    for number in range(5):
        await nodes.store(f"KEY{number}", f"secret {number}")
    await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)
    credentials = queries.credentials(nodes.registry.view(), "", 9)
    assert [nodes.keys[2].vault.is_present(each.access_key, each.sealed_secret) for each in credentials] == [True] * 5


async def test_who_leaves_gets_no_key_and_its_tokens_are_worth_nothing(nodes: Trio) -> None:
    await nodes.registry.propose(CreateToken(b"t" * 32, 2_000_000_000_000))
    await nodes.registry.propose(UpdateMember(nodes.ports[2].node, state=MemberState.LEAVING))
    await nodes.store("ALICE", "alice's secret")
    await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)
    assert nodes.keys[2].cluster_key == bytes(32)
    assert nodes.keys[0].cluster_key == nodes.keys[1].cluster_key != bytes(32)
    with pytest.raises(Unavailable, match="not sealed under this cluster's key"):
        nodes.read("ALICE", 2)
    keyring = queries.keyring(nodes.registry.view())
    assert keyring is not None and not keyring.is_due
    with pytest.raises(Unavailable, match="leaving"):
        await rotate(nodes.ports[2], nodes.keys[2], lambda: NEXT)


async def test_a_node_that_was_away_for_two_rotations_has_the_present_key(
    nodes: Trio, make_keychain: Any, papers_of: Any
) -> None:
    await nodes.store("ALICE", "alice's secret")
    for _ in range(2):
        await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)
    late = make_keychain(nodes.ports[1], 1)
    assert late.follow(queries.keyring(nodes.registry.view()))
    assert late.cluster_key == nodes.keys[0].cluster_key


async def test_a_secret_sealed_under_the_key_of_before_is_refused(nodes: Trio) -> None:
    await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)
    with pytest.raises(Rejected) as refused:
        await nodes.registry.propose(CreateKey(AccessKey("ALICE"), b"sealed before", UserId("a" * 64), 1))
    assert refused.value.reason == Reason.KEYS_ROTATED


async def test_two_nodes_that_rotate_at_once_both_see_it_done(nodes: Trio) -> None:
    found: list[int] = []

    async def ask(number: int) -> None:
        found.append(await renew(nodes.ports[number], nodes.keys[number], lambda: NEXT))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(ask, 0)
        nursery.start_soon(ask, 1)
    assert set(found) <= {2, 3} and queries.key_generation(nodes.registry.view()) == max(found)
    assert len({keys.cluster_key for keys in nodes.keys}) == 1


async def test_a_member_that_names_no_certificate_holds_the_rotation_up(nodes: Trio) -> None:
    await nodes.registry.propose(UpdateMember(nodes.ports[1].node, certificate=b""))
    with pytest.raises(Unavailable, match="the certificate of n2 is not known yet"):
        await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)


async def test_nodes_to_upgrade_before_a_rotation_are_named(nodes: Trio) -> None:
    member = queries.member(nodes.registry.view(), nodes.ports[1].node)
    assert member is not None
    old = msgspec.structs.replace(member, level=1)
    nodes.registry.rows.commit([(member_key(member.id), codec.encode(old))])
    with pytest.raises(Unavailable, match="upgrade n2 first"):
        await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)


async def test_a_member_with_an_unusable_certificate_is_named(nodes: Trio) -> None:
    await nodes.registry.propose(UpdateMember(nodes.ports[1].node, certificate=b"nonsense"))
    with pytest.raises(Unavailable, match="sealed for n2, remove it"):
        await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)


async def test_a_walk_that_another_rotation_overtakes_forgets_no_key(
    nodes: Trio, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mys3d.limits.secrets_replaced_max", 2)
    for number in range(5):
        await nodes.store(f"KEY{number}", f"secret {number}")
    await begin_rotation(nodes, monkeypatch)
    slow, pages = nodes.ports[1].registry, []
    scan = slow.scan

    async def overtaken(query: Any) -> Any:
        pages.append(found := await scan(query))
        if len(pages) == 2:
            await key_rotation.reseal(nodes.ports[0], nodes.keys[0].vault)
            await begin_rotation(nodes, monkeypatch)
        return found

    monkeypatch.setattr(slow, "scan", overtaken)
    with pytest.raises(Rejected, match="sealing secrets under cluster key 2"):
        await key_rotation.reseal(nodes.ports[1], nodes.keys[1].vault)
    assert [nodes.read(f"KEY{number}", 0) for number in range(5)] == [f"secret {number}" for number in range(5)]


async def test_a_secret_that_another_node_has_resealed_meanwhile_is_not_reported_as_unreadable(
    nodes: Trio, monkeypatch: pytest.MonkeyPatch
) -> None:
    await nodes.store("KEY", "secret")
    await begin_rotation(nodes, monkeypatch)
    slow = nodes.ports[1].registry
    scan = slow.scan

    async def overtaken(query: Any) -> Any:
        found = await scan(query)
        if getattr(query, "func", None) is queries.credentials:
            await key_rotation.reseal(nodes.ports[0], nodes.keys[0].vault)
        return found

    monkeypatch.setattr(slow, "scan", overtaken)
    with capture_logs() as lines:
        await key_rotation.reseal(nodes.ports[1], nodes.keys[1].vault)
    assert [line for line in lines if line["log_level"] == "error"] == []
    assert nodes.read("KEY", 1) == "secret"


async def begin_rotation(nodes: Trio, monkeypatch: pytest.MonkeyPatch) -> None:
    """Rotate through a node that dies before it has sealed any secret again."""

    async def die(*_: object) -> None:
        raise Unavailable("this node dies here")

    with monkeypatch.context() as patched, pytest.raises(Unavailable, match="dies"):
        resealed = iter([partial(trio.lowlevel.checkpoint)])
        patched.setattr(key_rotation, "reseal", lambda *_: next(resealed, die)())
        await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)


async def test_a_leader_rotates_when_a_member_leaves_and_finishes_an_interrupted_rotation(
    nodes: Trio, nursery: trio.Nursery, autojump_clock: MockClock, papers_of: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    await nodes.store("ALICE", "alice's secret")
    await begin_rotation(nodes, monkeypatch)
    assert queries.keyring(nodes.registry.view()).former
    for number, (ports, keys) in enumerate(zip(nodes.ports, nodes.keys, strict=True)):
        nursery.start_soon(key_rotation.rotation(ports, keys, papers_of(number).certificate, lambda: NEXT).run)
    await trio.sleep(20)
    assert not queries.keyring(nodes.registry.view()).former
    assert queries.key_generation(nodes.registry.view()) == 2
    await nodes.registry.propose(UpdateMember(nodes.ports[2].node, state=MemberState.LEAVING))
    await trio.sleep(20)
    assert queries.key_generation(nodes.registry.view()) == 3
    assert nodes.read("ALICE", 0) == nodes.read("ALICE", 1) == "alice's secret"


async def test_a_cluster_of_the_first_release_rotates_once_all_certificates_are_known(
    make_grid: Any, make_keychain: Any, papers_of: Any, nursery: trio.Nursery, autojump_clock: MockClock
) -> None:
    grid = await make_grid(2)
    registry, keys = grid[0].ports.registry, [make_keychain(node.ports, at) for at, node in enumerate(grid.nodes)]
    start = [
        key_rotation.rotation(node.ports, keys[at], papers_of(at).certificate, lambda: NEXT)
        for at, node in enumerate(grid.nodes)
    ]
    nursery.start_soon(start[0].run)
    await trio.sleep(20)
    assert queries.keyring(registry.view()) is None
    nursery.start_soon(start[1].run)
    await trio.sleep(20)
    assert queries.key_generation(registry.view()) == 1
    assert keys[0].cluster_key == keys[1].cluster_key != bytes(32)


async def test_the_keys_of_encrypted_objects_are_sealed_again_too(nodes: Trio, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.secrets_replaced_max", 2)
    made = [await data_keys.add_key(nodes.ports[0], nodes.keys[0].vault, f"key{number}", 1) for number in range(5)]
    secrets = [data_keys.secret_of(nodes.keys[0].vault, key) for key in made]
    await nodes.registry.propose(AddEncryptionKey("broken", 1, b"of no cluster", nodes.keys[0].vault.generation))
    await rotate(nodes.ports[0], nodes.keys[0], lambda: NEXT)
    found = queries.encryption_keys(nodes.registry.view())
    sound = [key for key in found if key.name != "broken"]
    vault = nodes.keys[2].vault
    assert all(vault.is_present(data_keys.sealed_as(key.name, 1), key.sealed) for key in sound)
    assert [data_keys.secret_of(vault, key) for key in sound] == secrets
    keyring = queries.keyring(nodes.registry.view())
    assert keyring is not None and not keyring.former  # one that does not open is in no one's way
