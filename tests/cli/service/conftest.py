"""A machine below a temporary directory, with a stopped node, and with a stand-in for systemd and its accounts.

`make service` tries the same under a real systemd.
"""

import os
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import Result

from mys3d.blobs import identity
from mys3d.cli.run.last_start import note_start
from mys3d.cli.service import commands, steps
from mys3d.cli.service.host import Account, Host
from mys3d.config import NodeConfig, load_config, read_sources
from mys3d.node.identity import founding
from mys3d.node.world import MachineClock, MachineEntropy
from tests.free_ports import free_port_run


class FakeHost(Host):
    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.root = root
        self.user_id = 4711 if os.geteuid() == 0 else os.geteuid()  # only root can give files away
        self.accounts: set[str] = set()
        self.closed: set[Path] = set()  # to every account
        self.properties = {("mys3d.service", "ActiveState"): "inactive"}
        self.ran: list[str] = []
        self.unit_file.parent.mkdir(parents=True)
        self.minio_file.parent.mkdir()

    def has_systemd(self) -> bool:
        return True

    def check(self) -> None:
        pass

    def account(self, name: str) -> Account:
        return Account(name, self.user_id, os.getegid(), exists=True) if name in self.accounts else Account(name)

    def create_account(self, name: str) -> None:
        self.accounts.add(name)

    def property_of(self, service: str, name: str) -> str:
        return self.properties.get((service, name), "")

    def _attempt(self, words: Sequence[str], account: Account | None = None) -> subprocess.CompletedProcess[bytes]:
        is_closed = any(Path(word).is_relative_to(path) for word in words for path in self.closed)
        if words[0] == "head" and not (account and is_closed):
            return super()._attempt(words)
        self.ran += [] if account else [" ".join(words)]
        return subprocess.CompletedProcess(words, int(is_closed), b"", b"Permission denied" * is_closed)

    def files(self) -> dict[Path, tuple[int, int]]:
        """The owner of each, and when it last changed in any way."""
        return {path: (path.lstat().st_uid, path.lstat().st_ctime_ns) for path in self.root.rglob("*")}


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeHost:
    made = FakeHost(tmp_path / "machine")
    monkeypatch.setattr(commands, "Host", lambda: made)
    monkeypatch.setattr(steps, "serves", lambda *_: True)
    return made


@pytest.fixture
def started(host: FakeHost, state: Path) -> Callable[..., NodeConfig]:
    """Leave what a start in the directory `work` leaves, with these variables."""

    def start(disks: Sequence[str] = ("mnt/d1", "mnt/d2"), **variables: str) -> NodeConfig:
        (work := host.root / "work").mkdir(exist_ok=True)
        paths = [host.root / disk for disk in disks]
        flags = {"data": str(paths[0]), "blobs": ",".join(str(path / "blobs") for path in paths)}
        environ = {"MYS3D_STATE": str(state), "MYS3D_PORT": str(free_port_run(1)), "MYS3D_BIND": "127.0.0.1"}
        config = load_config(flags, replace(read_sources(None, work), environ=environ | variables))
        node = founding.open_identity(config, MachineEntropy(), MachineClock())
        for path, _ in config.blobs:
            path.mkdir(parents=True, exist_ok=True)
            identity.claim(path, node.cluster_id).release()
        note_start(config)
        return config

    return start


@pytest.fixture
def install(host: FakeHost, mys3d: Callable[..., Result]) -> Callable[..., Result]:
    return lambda *words, disk="mnt/d1": mys3d("service", "install", "--data", host.root / disk, *words)
