"""What a node passes to its drivers about the others, and what it stores about them."""

from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from structlog.testing import capture_logs

from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import Vault
from mys3d.duties.membership.key_rotation import rotate, write_down
from mys3d.errors import Unavailable
from mys3d.model.members import Addresses, Member, MemberState
from mys3d.model.names import Instant, LogIndex, NodeId
from mys3d.node.identity.acquaintances import Acquaintances
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers import pki
from mys3d.registry.commands import CreateToken, InitialiseCluster, JoinMember, UpdateMember
from mys3d.registry.levels import LEVEL
from mys3d.runtime.meters import Work
from tests.consensus.memory import MemoryCluster
from tests.harness import waiting

OTHER = NodeId("b" * 32)


class Heard:
    """A driver that records its calls."""

    def __init__(self) -> None:
        self.members: list[Any] = []
        self.keys: list[Any] = []
        self.seeds_count = 1
        self.looked_count = self.asked_count = 0
        self.disowning: frozenset[NodeId] = frozenset()
        self.leader_of: dict[NodeId, Member | None] = {}  # what each reachable node says

    def set_members(self, members: Any, removed: Any = frozenset()) -> None:
        self.members, self.removed = list(members), removed

    def reachable(self, node: NodeId) -> bool:
        self.looked_count += 1
        return node in self.leader_of

    def disowned_by(self) -> frozenset[NodeId]:
        self.asked_count += 1
        return self.disowning

    def address_of(self, node: NodeId) -> str | None:
        return f"{node[:1]}:9002"

    async def status(self, node: NodeId) -> Any:
        await trio.lowlevel.checkpoint()
        return SimpleNamespace(leader=self.leader_of[node])

    def set_keys(self, *keys: Any) -> None:
        self.keys = list(keys)

    def forget_seeds(self) -> None:
        self.seeds_count = 0


class World:
    """One node with a registry of its own, and who listens to it."""

    def __init__(self, folder: Path) -> None:
        self.clock, self.entropy = MachineClock(), MachineEntropy()
        self.me = identities.create_cluster(folder, self.entropy, self.clock.now(), "h:9002")
        self.node, self.registry = self.me.node, MemoryCluster().registry(self.me.node)
        self.network, self.consensus = Heard(), Heard()
        self.removed = trio.Event()
        self.duties: dict[str, Work] = {}
        self.registry.set_members = self.consensus.set_members  # type: ignore[attr-defined] # a fake of more than it is
        self.registry.is_led = True  # type: ignore[attr-defined] # as above
        self.keys = Keychain(self.node, self.me.key, self.me.cluster_key, self.me.authority, Vault(self.me.cluster_key))
        self.known = Acquaintances(self, self.me, self.keys, self.network, self.registry, self.removed.set)  # type: ignore[arg-type]

    async def found(self) -> None:
        addresses = Addresses("h:9000", "h:9001", "h:9002")
        await write_down(self, self.keys)  # type: ignore[arg-type] # it has what is needed of Ports
        await self.registry.propose(
            InitialiseCluster(
                self.me.cluster_id, self.node, "n1", b"i" * 16, addresses, "z", 1, "r", LEVEL, self.me.certificate
            )
        )


until = partial(waiting.until, seconds=10, pause=0.01)


@pytest.fixture
async def world(tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> World:
    monkeypatch.setattr("mys3d.limits.acquaintances_look_seconds", 0.01)
    made = World(tmp_path / "data")
    nursery.start_soon(made.known.duties[0].run)
    return made


async def test_before_there_are_rows_the_seeds_are_the_members(world: World) -> None:
    assert world.consensus.members == [world.node] and world.network.members == []


async def test_the_authoritys_key_leaves_the_disk_once_the_registry_holds_it(
    world: World, nursery: trio.Nursery
) -> None:
    await world.found()
    await until(lambda: not identities.load(world.me.directory).authority.key)
    assert world.network.keys == []  # it has had them from the start
    assert world.keys.authority == world.me.authority


async def test_who_joins_is_known_with_its_certificate_also_after_a_restart(world: World) -> None:
    await world.found()
    certificate = pki.der_of(pki.certify_key(world.me.authority, pki.new_key(), OTHER, world.clock.now()))
    await world.registry.propose(CreateToken(b"t" * 32, Instant(2**62)))
    other = Addresses("o:1", "o:2", "o:3")
    await world.registry.propose(JoinMember(b"t" * 32, OTHER, "n2", b"j" * 16, other, "z", 1, LEVEL, certificate))
    assert {member.id for member in world.network.members} == set(world.consensus.members) == {world.node, OTHER}
    await until(lambda: identities.load(world.me.directory).seeds == {world.node: "h:9002", OTHER: "o:3"})
    assert identities.load(world.me.directory).certificates == {world.node: world.me.certificate, OTHER: certificate}


async def test_a_leaving_node_is_listened_to_for_as_long_as_it_votes(world: World, nursery: trio.Nursery) -> None:
    await world.found()
    await world.registry.propose(CreateToken(b"t" * 32, Instant(2**62)))
    await world.registry.propose(JoinMember(b"t" * 32, OTHER, "n2", b"j" * 16, Addresses("", "", ""), "z", 1, LEVEL))
    await world.registry.set_voter(OTHER, True)
    await world.registry.propose(UpdateMember(OTHER, state=MemberState.LEAVING))
    assert OTHER in world.consensus.members and not world.network.removed
    nursery.start_soon(world.known.duties[1].run)
    await world.registry.set_voter(OTHER, False)
    await until(lambda: world.network.removed == {OTHER})
    assert world.consensus.members == [world.node]


async def test_a_leader_that_joined_while_this_node_was_away_is_met_through_another_member(
    world: World, nursery: trio.Nursery
) -> None:
    """It cannot be heard before it is known, and it alone could tell the log that names it."""
    await world.found()
    await world.registry.set_voter(OTHER, True)
    leader = Member(
        1, NodeId("c" * 32), "n3", b"k" * 16, Addresses("", "", ""), "z", 1, MemberState.ACTIVE, LogIndex(9)
    )
    world.network.leader_of = {OTHER: leader}
    world.registry.is_led = False  # type: ignore[attr-defined] # see World
    nursery.start_soon(world.known.duties[1].run)
    await until(lambda: leader in world.network.members and leader.id in world.consensus.members)
    world.registry.is_led = True  # type: ignore[attr-defined] # see World
    await until(lambda: leader not in world.network.members and leader.id not in world.consensus.members)


async def test_a_node_that_reaches_no_member_logs_the_tried_addresses_once(world: World, nursery: trio.Nursery) -> None:
    await world.found()
    await world.registry.set_voter(OTHER, True)
    world.registry.is_led = False  # type: ignore[attr-defined] # see World
    with capture_logs() as logs:
        nursery.start_soon(world.known.duties[1].run)
        await until(lambda: len(logs) > 0)
        looked = world.network.looked_count
        await until(lambda: world.network.looked_count > looked + 2)
    assert [(line["event"], line["tried"]) for line in logs] == [("no other member answers", ["b:9002"])]
    assert "--peer HOST:PORT" in logs[0]["remedy"]


async def test_a_node_is_removed_when_most_voters_say_so_twice(world: World, nursery: trio.Nursery) -> None:
    await world.found()
    third = NodeId("c" * 32)
    for voter in (OTHER, third):
        await world.registry.set_voter(voter, True)
    world.known._look()
    nursery.start_soon(world.known.duties[1].run)
    world.network.disowning = frozenset({OTHER})
    asked = world.network.asked_count
    await until(lambda: world.network.asked_count > asked + 4)
    assert not world.removed.is_set()
    world.network.disowning = frozenset({OTHER, third})
    with trio.fail_after(10):
        await world.removed.wait()
    assert world.known.is_removed


async def test_a_write_to_a_full_disk_is_repeated(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.duty_pace_seconds", 0.0)
    monkeypatch.setattr("mys3d.limits.duty_again_seconds", 0.01)
    refused: list[str] = []
    written = identities.Identity.with_seeds

    def full(*given: Any) -> identities.Identity:
        if len(refused) < 2:
            refused.append("once")
            raise Unavailable("no space left on device")
        return written(*given)

    monkeypatch.setattr(identities.Identity, "with_seeds", full)
    await world.found()
    await until(lambda: identities.load(world.me.directory).certificates == {world.node: world.me.certificate})
    assert len(refused) == 2


async def test_the_present_cluster_key_is_on_the_disk_after_a_rotation(world: World) -> None:
    await world.found()
    await rotate(world, world.keys, lambda: pki.new_authority(b"c" * 16, world.clock.now()))  # type: ignore[arg-type]
    assert world.keys.cluster_key != world.me.cluster_key
    assert world.network.keys == [world.keys.cluster_key, world.keys.authority]
    await until(lambda: identities.load(world.me.directory).cluster_key == world.keys.cluster_key)
    world.known.have_caught_up()
    assert world.network.seeds_count == 0
