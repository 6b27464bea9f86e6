"""The identity of a directory, and the settings of the first start."""

import shutil
import stat
from collections.abc import Callable
from pathlib import Path

import pytest

from mys3d.blobs.identity import claim
from mys3d.blobs.roster import Roster
from mys3d.config import Address, BlobsFolder, NodeConfig, has_open_admin, read_credentials, read_remembered
from mys3d.disks.local import LocalDisks
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder
from mys3d.model.members import Addresses, Member, MemberState
from mys3d.model.names import LogIndex, NodeId
from mys3d.node.bootstrap import first_start_of
from mys3d.node.identity import founding
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import pki
from mys3d.registry import codec, keys
from mys3d.registry.levels import LEVEL
from mys3d.registry.memory import MemoryRows

Build = Callable[..., NodeConfig]


def test_an_empty_directory_becomes_a_new_cluster_and_stays_it(config_of: Build) -> None:
    config = config_of()
    made = founding.open_identity(config, MachineEntropy(), MachineClock())
    again = founding.open_identity(config, MachineEntropy(), MachineClock())
    assert (again.cluster_id, again.node) == (made.cluster_id, made.node)
    assert founding.is_founder(again)


def test_the_settings_of_a_start_are_saved_before_it_serves(config_of: Build) -> None:
    founding.open_identity(config_of(remembered={"port": 9010}), MachineEntropy(), MachineClock())
    assert read_remembered(config_of().data) == {"port": 9010}


def test_a_node_that_has_known_another_member_is_not_a_founder(config_of: Build) -> None:
    made = founding.open_identity(config_of(), MachineEntropy(), MachineClock())
    grown = made.with_seeds({made.node: "127.0.0.1:1", NodeId("0" * 32): "127.0.0.1:2"}, {})
    assert not founding.is_founder(grown)


def test_a_new_node_never_takes_the_registry_of_another(config_of: Build, tmp_path: Path) -> None:
    config = config_of(registry_path=tmp_path / "shared")
    config.registry_path.mkdir()
    (config.registry_path / "CURRENT").write_text("MANIFEST-000004\n")
    with pytest.raises(Unavailable, match="holds the registry of another node; give this node a directory of its own"):
        founding.open_identity(config, MachineEntropy(), MachineClock())
    assert not (config.data / "identity").exists()


def test_a_directory_that_cannot_be_made_is_named(config_of: Build, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(Unavailable, match="file"):
        founding.open_identity(config_of(data=tmp_path / "file" / "below"), MachineEntropy(), MachineClock())


def test_a_generated_root_key_is_kept_private_and_used_again(config_of: Build) -> None:
    config = config_of(access_key=None, secret_key=None)
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    first, second = (first_start_of(config, identity, LocalDisks(), Folder(config.data)) for _ in range(2))
    assert (first.access_key, first.secret) == (second.access_key, second.secret)
    path = config.data / "credentials"
    kept = read_credentials(path)
    assert kept is not None
    assert kept.secret_key == first.secret
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_a_credentials_file_of_another_kind_stops_the_start(config_of: Build) -> None:
    config = config_of(access_key=None, secret_key=None)
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    (config.data / "credentials").write_text("not an ini file")
    with pytest.raises(Unavailable, match="credentials"):
        first_start_of(config, identity, LocalDisks(), Folder(config.data))


def test_a_configured_root_key_is_not_written_down(config_of: Build) -> None:
    config = config_of()
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    assert first_start_of(config, identity, LocalDisks(), Folder(config.data)).access_key == "ROOTKEY"
    assert not (config.data / "credentials").exists()


@pytest.mark.parametrize(("host", "shown"), [("10.0.0.5", "10.0.0.5"), ("fd00::1", "[fd00::1]")])
def test_addresses_are_those_that_others_dial(config_of: Build, host: str, shown: str) -> None:
    config = config_of(advertise_host=host)
    assert founding.addresses_of(config).peers == f"{shown}:{config.peers_bind.port}"


def test_an_admin_port_on_loopback_is_not_advertised_to_others(config_of: Build) -> None:
    node = {"advertise_host": "10.0.0.5", "s3_bind": Address("0.0.0.0", 9000)}
    for bound, shown, console in [
        ("0.0.0.0", "10.0.0.5:9001", ("http", 9001)),
        ("127.0.0.1", "127.0.0.1:9001", None),
        ("10.1.0.5", "10.1.0.5:9001", None),
    ]:
        config = config_of(admin_bind=Address(bound, 9001), **node)
        assert founding.addresses_of(config).admin == shown
        assert founding.console_of(config) == console


def test_a_second_start_finds_the_defaults_of_the_first(config_of: Build) -> None:
    config = config_of()
    assert not has_open_admin(config.data)
    founding.open_identity(config, MachineEntropy(), MachineClock())
    assert not has_open_admin(config.data)


def test_the_capacity_is_the_configured_one_or_that_of_the_disk(config_of: Build) -> None:
    assert founding.capacity_of(config_of(capacity_bytes=5)) == 5
    assert founding.capacity_of(config_of()) > 1_000_000


def test_the_capacity_is_what_all_directories_for_blobs_give_together(config_of: Build, tmp_path: Path) -> None:
    here = shutil.disk_usage(tmp_path).total
    folders = (BlobsFolder(tmp_path / "a", None), BlobsFolder(tmp_path / "b", None), BlobsFolder(tmp_path / "c", 10**9))
    assert founding.capacity_of(config_of(blobs=folders)) == here + 10**9  # a and b share a file system


def test_the_capacity_counts_added_disks_and_no_missing_ones(config_of: Build, tmp_path: Path) -> None:
    first, lost, added = (BlobsFolder(tmp_path / name, size) for name, size in (("a", 1), ("b", 10), ("c", 100)))
    config = config_of(blobs=(first, lost))
    for path in (config.data, first.path, added.path):
        path.mkdir(exist_ok=True)
        claim(path, b"c" * 16).release()
    Roster(Folder(config.data)).change(new=(added, b"c"))
    assert founding.capacity_of(config) == 101


def test_a_lone_node_without_its_rows_refuses_and_one_with_others_asks_them(
    config_of: Callable[..., NodeConfig],
) -> None:
    config = config_of()
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    founding.refuse_loneliness(config, identity, is_stale=False)
    with pytest.raises(Unavailable, match="back as it was"):
        founding.refuse_loneliness(config, identity, is_stale=True)
    identity = identity.with_seeds({**identity.seeds, NodeId("b" * 32): "10.0.0.2:9002"}, {})
    founding.refuse_loneliness(config, identity, is_stale=True)


def test_a_node_does_not_go_back_to_software_that_knows_less(config_of: Build) -> None:
    identity = founding.open_identity(config_of(), MachineEntropy(), MachineClock())
    addresses, rows = Addresses("a:1", "a:2", "a:3"), MemoryRows()
    founding.refuse_older_software(identity, rows)
    for level in (0, LEVEL, LEVEL + 1):
        member = Member(1, identity.node, "n1", b"i" * 16, addresses, "z", 1, MemberState.ACTIVE, LogIndex(1), level)
        rows.commit([(keys.member(identity.node), codec.encode(member))])
        if level <= LEVEL:
            founding.refuse_older_software(identity, rows)
    with pytest.raises(Unavailable, match="ran newer software before"):
        founding.refuse_older_software(identity, rows)


@pytest.mark.parametrize(
    "name", ["settings.json", "history.json", "registry/checkpoint-500", "tls/ca.pem", "tls/ca.key"]
)
def test_a_new_node_does_not_take_over_a_file_of_the_operator(config_of, name: str) -> None:
    config = config_of()
    (config.data / name).parent.mkdir(parents=True)
    (config.data / name).write_text("{}")
    with pytest.raises(Unavailable, match=f"{name} is in the way"):
        founding.open_identity(config, MachineEntropy(), MachineClock())
    assert [path for path in config.data.rglob("*") if path.is_file()] == [config.data / name]


def test_a_new_node_replaces_only_the_certificates_of_an_interrupted_first_start(config_of) -> None:
    config = config_of()
    (config.data / "tls").mkdir(parents=True)
    (config.data / "tls/ca.pem").write_bytes(pki.new_authority(bytes(16), MachineClock().now()).certificate)
    (config.data / "tls/ca.key").write_bytes(pki.new_key())
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    assert pki.cluster_of((config.data / "tls/ca.pem").read_bytes()) == identity.cluster_id
