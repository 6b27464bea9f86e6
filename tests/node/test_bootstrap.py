"""The first start, and every start after it."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
import structlog.testing
import trio.testing
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.auth.admission import Description
from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import Vault
from mys3d.config import BlobsFolder, Credentials, NodeConfig, read_credentials, write_credentials
from mys3d.config.cluster_settings import WriteQuorum
from mys3d.config.remembered import REMEMBERED_NAME
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder
from mys3d.model.members import Addresses
from mys3d.model.names import AccessKey, BucketName, NodeId
from mys3d.node.bootstrap import (
    FirstStart,
    catch_up,
    compare_root_key,
    ensure_bucket,
    first_settings,
    first_start,
    introduce,
    is_other_root_key,
    settings_that_differ,
)
from mys3d.peers.identity import Identity
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, CreateToken, InitialiseCluster, JoinMember, PutCredential
from tests.consensus.memory import MemoryCluster, MemoryRegistry

MakeGrid = Callable[[int], Awaitable[Any]]
ROOT = AccessKey("AKIAROOT")
PLAN = FirstStart(
    b"c" * 16,
    "n1",
    "zone-a",
    Description(b"i" * 16, Addresses("s:1", "a:1", "p:1"), "zone-a", 10**12),
    "eu-central-1",
    ROOT,
    "the secret",
    BucketName("demo"),
)


@pytest.fixture
async def ports(make_grid: MakeGrid) -> Ports:
    """A node whose registry is empty."""
    grid = await make_grid(1)
    return replace(grid[0].ports, registry=MemoryCluster().registry(grid.ids[0]))


@pytest.fixture
def keys(ports: Ports, make_keychain: Callable[[Ports], Keychain]) -> Keychain:
    return make_keychain(ports)


async def test_a_first_start_makes_cluster_root_key_and_bucket(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, PLAN)
    view = ports.registry.view()
    cluster, credential = queries.cluster(view), queries.credential(view, ROOT)
    assert cluster is not None and credential is not None
    assert (cluster.cluster_id, cluster.region) == (PLAN.cluster_id, "eu-central-1")
    assert keys.vault.open(ROOT, credential.sealed_secret) == "the secret"
    assert queries.bucket(view, BucketName("demo")) is not None
    assert queries.key_generation(view) == 1
    assert not is_other_root_key(ports, keys.vault, ROOT, PLAN.secret)


async def test_settings_are_seeded_by_the_first_start_only(ports: Ports, keys: Keychain) -> None:
    wanted = ChangeSettings(WriteQuorum.ALL)
    await first_start(ports, keys, replace(PLAN, settings=wanted))
    assert queries.settings(ports.registry.view()).write_quorum is WriteQuorum.ALL
    assert settings_that_differ(ports, wanted) == settings_that_differ(ports, ChangeSettings()) == []
    other = ChangeSettings(WriteQuorum.MAJORITY, 99)
    await first_start(ports, keys, replace(PLAN, settings=other))
    assert queries.settings(ports.registry.view()).write_quorum is WriteQuorum.ALL
    assert settings_that_differ(ports, other) == [
        "write_quorum is all, configured majority",
        "straggler_ms is 250, configured 99",
    ]


async def test_later_starts_change_nothing(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, PLAN)
    before = queries.applied(ports.registry.view())
    await first_start(ports, keys, PLAN)
    assert queries.applied(ports.registry.view()) == before


async def test_another_key_in_the_environment_is_reported_and_not_stored(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, PLAN)
    for other in (replace(PLAN, secret="changed"), replace(PLAN, access_key=AccessKey("AKIAOTHER"))):
        await first_start(ports, keys, other)
        assert is_other_root_key(ports, keys.vault, other.access_key, other.secret)
    credential = queries.credential(ports.registry.view(), ROOT)
    assert credential is not None
    assert keys.vault.open(ROOT, credential.sealed_secret) == "the secret"
    assert queries.credential(ports.registry.view(), AccessKey("AKIAOTHER")) is None


async def test_a_start_with_rows_that_lag_the_log_stores_no_other_key(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, PLAN)
    cluster = ports.registry.cluster  # type: ignore[attr-defined] # it is the fake's
    reborn = cluster.nodes[ports.node] = MemoryRegistry(cluster, ports.node, is_paused=True)
    again = replace(ports, registry=reborn)

    async def replay() -> None:
        await trio.testing.wait_all_tasks_blocked()
        cluster.heal(ports.node)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(replay)
        await first_start(again, keys, replace(PLAN, secret="changed"))
    credential = queries.credential(again.registry.view(), ROOT)
    assert credential is not None
    assert keys.vault.open(ROOT, credential.sealed_secret) == "the secret"


async def test_a_start_without_a_leader_waits_for_one(
    ports: Ports, keys: Keychain, monkeypatch: Any, autojump_clock: Any
) -> None:
    asked = 0
    propose = ports.registry.propose

    async def busy(command: Any) -> Any:
        nonlocal asked
        asked += 1
        if asked % 2:
            raise Unavailable("no leader")
        return await propose(command)

    monkeypatch.setattr(ports.registry, "propose", busy)
    await first_start(ports, keys, PLAN)
    assert asked == 8
    assert queries.bucket(ports.registry.view(), BucketName("demo")) is not None


async def test_a_bucket_that_exists_is_left_as_it_is(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, PLAN)
    before = queries.bucket(ports.registry.view(), BucketName("demo"))
    await ensure_bucket(ports, BucketName("demo"), ROOT)
    assert queries.bucket(ports.registry.view(), BucketName("demo")) == before


async def test_no_bucket_is_made_when_none_is_configured(ports: Ports, keys: Keychain) -> None:
    await first_start(ports, keys, replace(PLAN, bucket=None))
    assert queries.bucket(ports.registry.view(), BucketName("demo")) is None


ONE, TWO = NodeId("1" * 32), NodeId("2" * 32)
ME = cast("Identity", SimpleNamespace(incarnation=b"i" * 16))


@pytest.fixture
async def twins() -> Ports:
    """Node TWO of a cluster whose members both joined as `vm`, as the first release let them."""
    registry = MemoryCluster().registry(TWO)
    addresses = Addresses("a:1", "a:2", "a:3")
    await registry.propose(InitialiseCluster(b"c" * 16, ONE, "vm", b"i" * 16, addresses, "z", 1, "r"))
    await registry.propose(CreateToken(b"t" * 32, 2**60))
    await registry.propose(JoinMember(b"t" * 32, TWO, "vm", b"i" * 16, addresses, "garage", 1))
    return cast("Ports", SimpleNamespace(registry=registry, node=TWO))


async def test_a_node_keeps_what_the_others_know_and_says_who_is_called_alike(
    twins: Ports, config_of: Callable[..., NodeConfig]
) -> None:
    config: Any = config_of("n2", remembered={"port": 9010})
    config.data.mkdir()
    (config.data / "identity").touch()
    with capture_logs() as logs:
        assert await introduce(twins, config, ME) == "vm"
    assert [line["event"] for line in logs] == ["another node has the same name"]
    kept = json.loads((config.data / REMEMBERED_NAME).read_text())
    assert kept == {"name": "vm", "port": 9010, "zone": "garage"}


async def test_a_name_that_cannot_be_set_yet_is_reported(twins: Ports, config_of: Callable[..., NodeConfig]) -> None:
    config = config_of("n2", remembered={"name": "n2"})
    with capture_logs() as logs:
        assert await introduce(twins, config, ME) == "vm"  # node ONE runs older software
    assert [line["event"] for line in logs] == [
        "this node keeps its name",
        "another node has the same name",
        "the settings could not be saved: give them again at the next start",  # there is no directory
    ]
    assert await introduce(cast("Ports", stranger_to(twins)), config, ME) == "n2"


def stranger_to(ports: Ports) -> object:
    """The same registry, seen by a node that has no row."""
    return SimpleNamespace(registry=ports.registry, node=NodeId("3" * 32))


async def test_a_key_that_differs_is_named_and_its_file_written_again(config_of: Callable[..., NodeConfig]) -> None:
    registry, vault = MemoryCluster().registry(NodeId("1" * 32)), Vault(bytes(32))
    ports: Any = SimpleNamespace(registry=registry)
    sealed = vault.seal(AccessKey("ROOTKEY"), "present-secret", bytes(12))
    await registry.propose(PutCredential(AccessKey("ROOTKEY"), sealed, "root", is_root=True, replace=False))
    config = config_of()
    config.data.mkdir()
    with structlog.testing.capture_logs() as said:
        await compare_root_key(config, Folder(config.data), ports, vault)
    assert [line["configured"] for line in said] == ["ROOTKEY"]
    assert list(config.data.iterdir()) == []
    write_credentials(config.data / "credentials", Credentials("ROOTKEY", "of last year"))
    await compare_root_key(config_of(access_key=None, secret_key=None), Folder(config.data), ports, vault)
    assert read_credentials(config.data / "credentials") == Credentials("ROOTKEY", "present-secret")
    with structlog.testing.capture_logs() as said:
        await compare_root_key(config_of(secret_key="present-secret"), Folder(config.data), ports, vault)
    assert said == []


async def test_a_file_that_cannot_be_read_stops_no_start(config_of: Callable[..., NodeConfig]) -> None:
    ports: Any = SimpleNamespace(registry=MemoryCluster().registry(NodeId("1" * 32)))
    config = config_of(access_key=None, secret_key=None)
    config.data.mkdir()
    (config.data / "credentials").write_text("not what a node writes")
    with structlog.testing.capture_logs() as said:
        await compare_root_key(config, Folder(config.data), ports, Vault(bytes(32)))
    assert "was not compared" in said[0]["event"]


async def test_a_node_without_a_majority_rests_between_its_looks(autojump_clock: trio.testing.MockClock) -> None:
    class Lonely:
        looks_count = 0

        async def barrier(self) -> None:
            await trio.lowlevel.checkpoint()
            self.looks_count += 1
            raise Unavailable("no majority")

    registry = Lonely()
    ports: Any = SimpleNamespace(registry=registry)
    with trio.move_on_after(10 * limits.membership_tick_seconds + 0.01):
        await catch_up(ports)
    assert registry.looks_count == 11


@pytest.mark.parametrize(
    ("disks", "configured", "survive"),
    [
        ("a", None, None),
        ("aaaa", None, None),
        ("ab", None, 1),
        ("abca", None, 1),
        ("abcd", None, 2),
        ("abcdefgh", None, 2),
        ("abc!", None, 1),
        (["a+b", "b+c"], None, None),
        ("abcd", 0, 0),
        ("a", 2, 2),
    ],
)
def test_a_new_cluster_survives_by_the_number_of_its_disks_unless_configured(
    config_of: Callable[..., NodeConfig],
    monkeypatch: pytest.MonkeyPatch,
    disks: str,
    configured: int | None,
    survive: int | None,
) -> None:
    def disk_of(path: Path) -> str:
        if path.parent.name == "!":
            raise OSError("Input/output error")
        return path.parent.name

    monkeypatch.setattr(devices, "disk_of", disk_of)
    folders = tuple(BlobsFolder(Path(disk, str(number)), None) for number, disk in enumerate(disks))
    config = config_of(blobs=folders, cluster={} if configured is None else {"survive": configured})
    assert first_settings(config, LocalDisks()).survive == survive
    is_coded = bool(survive) and len(set(disks) - {"!"}) > 1
    assert first_settings(config, LocalDisks()).erasure_coding == ("on" if is_coded else None)
    assert (
        first_settings(config_of(blobs=folders, cluster={"erasure_coding": "off"}), LocalDisks()).erasure_coding
        == "off"
    )
