"""Nodes of one test, on free ports of loopback."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.config import Address, BlobsFolder, NodeConfig
from mys3d.disks import devices
from mys3d.node import running
from mys3d.node.life import Node
from tests.free_ports import free_port_run
from tests.grid import make_grid, make_keychain, papers_of  # noqa: F401 # fixtures
from tests.node.box import Box
from tests.node.ownership.machine import Machine, machine_in


@pytest.fixture
def config_of(tmp_path: Path) -> Callable[..., NodeConfig]:
    """Build the configuration of a node whose directory is named."""

    def build(name: str = "n1", **changes: object) -> NodeConfig:
        first = free_port_run(1)
        s3, admin, peers = (Address("127.0.0.1", first + offset) for offset in range(3))
        values: dict[str, object] = {
            "data": tmp_path / name,
            "registry_path": tmp_path / name / "registry",
            "blobs": (BlobsFolder(tmp_path / name / "blobs", None),),
            "s3_bind": s3,
            "admin_bind": admin,
            "peers_bind": peers,
            "advertise_host": "127.0.0.1",
            "endpoint": f"http://{s3}",
            "name": name,
            "zone": "default",
            "capacity_bytes": None,
            "region": "us-east-1",
            "access_key": "ROOTKEY",
            "secret_key": "root-secret-key",
            "bucket": None,
            "log_level": "error",
        }
        return NodeConfig(**(values | changes))  # type: ignore[arg-type]  # values of a test, checked by the record's users

    return build


@pytest.fixture
def make_box(config_of, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Callable[[int], Box]:
    """A machine with several disks, without root."""

    def disk_of(path: Path) -> str:
        return path.relative_to(tmp_path).parts[0] if tmp_path in path.parents else "system"

    def make(count: int) -> Box:
        box = Box(config_of(), tmp_path, count)

        def watched(*parts: object) -> Node:
            box.nodes.append(Node(*parts))
            return box.nodes[-1]

        monkeypatch.setattr(running, "Node", watched)
        monkeypatch.setattr(devices, "disk_of", disk_of)
        monkeypatch.setattr(limits, "mirror_placing_seconds", 0.05)
        return box

    return make


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    with machine_in(tmp_path) as made:
        yield made
