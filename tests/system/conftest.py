"""Real processes on free ports, spoken to by real clients."""

import random
import shutil
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from botocore.config import Config

from mys3d.cli.admin_client import ask_any
from mys3d.cli.failure import Exit, Failure
from tests.free_ports import free_port_run
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.nodes import Node
from tests.harness.software import TODAY, Software, clean_environment
from tests.harness.waiting import eventually


def s3_client(endpoint: str, access_key: str, secret_key: str, **options: Any) -> Any:
    settings = {"retries": {"max_attempts": 1}, "s3": {"addressing_style": "path"}, "read_timeout": 30} | options
    return boto3.client(
        "s3",
        endpoint_url=endpoint,
        aws_access_key_id=access_key,
        aws_secret_access_key=secret_key,
        region_name="us-east-1",
        config=Config(**settings),
    )


@dataclass
class DevCluster:
    """A running `mys3d dev`."""

    supervisor: Node
    facts: dict[str, Any]

    @property
    def data(self) -> Path:
        return self.supervisor.data

    @property
    def names(self) -> list[str]:
        return [node["name"] for node in self.facts["nodes"]]

    def node(self, name: str) -> dict[str, Any]:
        return next(node for node in self.facts["nodes"] if node["name"] == name)

    def client(self, name: str = "n1", **options: Any) -> Any:
        return s3_client(self.node(name)["s3"], self.facts["access_key"], self.facts["secret_key"], **options)

    def command(self, *words: str, timeout: float = 60, given: str = "") -> subprocess.CompletedProcess[str]:
        return run_mys3d(*words, "--data", str(self.data), timeout=timeout, given=given)

    def status(self) -> dict[str, Any]:
        """What `mys3d status --json` prints, without a process for each look; health "unreachable" while no node
        answers."""
        try:
            answer: dict[str, Any] = ask_any(self.data, "GET", "/status")
        except Failure as failure:
            assert failure.code == Exit.UNREACHABLE, failure
            return {"health": "unreachable", "nodes": [], "copies": {"missing_blobs": -1}}
        return answer

    def environment(self) -> dict[str, str]:
        return clean_environment() | {
            "AWS_ACCESS_KEY_ID": self.facts["access_key"],
            "AWS_SECRET_ACCESS_KEY": self.facts["secret_key"],
            "AWS_DEFAULT_REGION": self.facts["region"],
            "AWS_ENDPOINT_URL": self.facts["nodes"][0]["s3"],
            "AWS_CONFIG_FILE": str(self.data / "no-config"),
            "AWS_SHARED_CREDENTIALS_FILE": str(self.data / "no-credentials"),
        }

    def stop(self) -> None:
        self.supervisor.interrupt()


def run_mys3d(*words: str, timeout: float = 60, given: str = "") -> subprocess.CompletedProcess[str]:
    """`given`: on standard input."""
    return TODAY.run(*words, timeout=timeout, given=given)


def start_dev(data: Path, port: int, nodes: int = 3, software: Software = TODAY, **settings: str) -> DevCluster:
    """Start `mys3d dev` and return once every node serves. `settings` go into its environment."""
    supervisor = Node("mys3d dev", data, port, software, log_file=data.parent / f"{data.name}.dev.log")
    return DevCluster(supervisor, supervisor.start_dev(nodes, **settings))


@pytest.fixture(scope="package")
def shared_cluster(request: pytest.FixtureRequest) -> Iterator[DevCluster]:
    """Three nodes that tests share as long as they break nothing. Their files are on the disk, as those of users."""
    folder = Path(tempfile.mkdtemp(prefix="mys3d-shared-"))
    cluster = start_dev(folder / "data", free_port_run())
    yield cluster
    cluster.stop()
    if not request.session.testsfailed:
        shutil.rmtree(folder)


@pytest.fixture
def own_cluster(tmp_path: Path) -> Iterator[DevCluster]:
    """Three nodes that one test may break."""
    cluster = start_dev(tmp_path / "data", free_port_run())
    yield cluster
    cluster.stop()


@pytest.fixture
def lone_node(tmp_path: Path) -> Iterator[DevCluster]:
    """A cluster of one node that one test may break. It starts in a third of the time."""
    cluster = start_dev(tmp_path / "data", free_port_run(1), nodes=1)
    yield cluster
    cluster.stop()


@pytest.fixture
def bucket(shared_cluster: DevCluster) -> str:
    """An empty bucket of the shared cluster."""
    name = f"t-{random.SystemRandom().getrandbits(64):016x}"
    shared_cluster.client().create_bucket(Bucket=name)
    return name


@pytest.fixture
def loop_disk(tmp_path: Path) -> Iterator[Callable[..., Path]]:
    """Mount a file system of so many bytes on a loop device, which needs root; it is unmounted at the end."""
    disks: list[LoopDisk] = []

    def mount(size: int, kind: str = "ext4") -> Path:
        try:
            disks.append(LoopDisk(tmp_path / f"image{len(disks)}", tmp_path / f"disk{len(disks)}", size, kind))
        except NotHere as reason:
            pytest.skip(str(reason))
        return disks[-1].folder

    yield mount
    for disk in disks:
        disk.unmount()


@pytest.fixture(scope="session")
def tools() -> SimpleNamespace:
    """The builders of this page, for tests that form their own cluster."""
    return SimpleNamespace(
        eventually=eventually,
        free_port_run=free_port_run,
        clean_environment=clean_environment,
        s3_client=s3_client,
        run_mys3d=run_mys3d,
        start_dev=start_dev,
    )
