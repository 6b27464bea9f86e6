"""Clusters for campaigns: on loopback for everybody, in namespaces and on loop disks for root."""

import os
import signal
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.campaigns.cluster import Cluster, Place
from tests.campaigns.coded import Fleet
from tests.campaigns.disks import HardDisk
from tests.campaigns.machine import Machine, hard_disks_of, machine_on
from tests.campaigns.sandbox import sandbox
from tests.campaigns.world import World, build
from tests.clients.cache import NotInstallable, conda
from tests.free_ports import free_port_run
from tests.harness.disks import NotHere
from tests.harness.software import TODAY, Software
from tests.outside.stores import PACKAGES

DISK_BYTES = 2 << 30


@pytest.fixture(autouse=True)
def told_to_end() -> Iterator[None]:
    """SIGTERM ends a campaign as Ctrl-C does: nodes are stopped and directories removed."""

    def interrupt(*_: object) -> None:
        raise KeyboardInterrupt

    before = signal.signal(signal.SIGTERM, interrupt)
    yield
    signal.signal(signal.SIGTERM, before)


@pytest.fixture
def seed() -> int:
    """MYS3D_CAMPAIGN_SEED, else another one each time; printed, so that a schedule can be repeated."""
    found = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or int.from_bytes(os.urandom(3)))
    print(f"\nseed {found}", flush=True)
    return found


@pytest.fixture(scope="module")
def minio_program() -> Path:
    """It is installed before the test enters a network namespace of its own."""
    try:
        return conda(PACKAGES["minio"]) / "minio"
    except NotInstallable as reason:
        pytest.skip(str(reason))


@pytest.fixture
def own_world(tmp_path: Path) -> Iterator[Path]:
    """Namespaces of our own and a folder on a RAM disk; skips where that is impossible."""
    with ExitStack() as stack:
        try:
            folder = stack.enter_context(sandbox(tmp_path / "ram"))
        except NotHere as reason:
            pytest.skip(str(reason))
        yield folder


@pytest.fixture
def form_world(own_world: Path, tmp_path: Path) -> Iterator[Callable[..., World]]:
    """Form a cluster of any size in namespaces and on loop disks. Logs stay in the test's directory."""
    formed: list[World] = []

    def form(count: int = 3, disk_bytes: int = DISK_BYTES, extra: tuple[str, ...] = (), **environment: str) -> World:
        try:
            formed.append(build(own_world, tmp_path, count, disk_bytes, extra, environment))
        except NotHere as reason:
            pytest.skip(str(reason))
        formed[-1].cluster.form()
        return formed[-1]

    yield form
    for world in formed:
        world.cluster.stop()


@pytest.fixture
def form_machine(own_world: Path, tmp_path: Path) -> Iterator[Callable[..., Machine]]:
    """Start one machine on loop disks of the given sizes. Logs and its notes stay in the test's directory."""
    formed: list[Machine] = []

    def form(sizes: Sequence[int], software: Software = TODAY, **environment: str) -> Machine:
        try:
            formed.append(machine_on(own_world / "n1", tmp_path, sizes, **environment))
        except NotHere as reason:
            pytest.skip(str(reason))
        formed[-1].cluster.nodes["n1"].software = software
        formed[-1].start()
        return formed[-1]

    yield form
    for machine in formed:
        machine.cluster.stop()


@pytest.fixture
def hard_disk(own_world: Path) -> Iterator[Callable[[Path, int, int], HardDisk]]:
    """Make disks that can sleep."""
    with ExitStack() as made:

        def make(folder: Path, number: int, size_bytes: int) -> HardDisk:
            try:
                return made.enter_context(closing(HardDisk(folder, number, size_bytes)))
            except NotHere as reason:
                pytest.skip(str(reason))

        yield make


@pytest.fixture
def home_fleet(own_world: Path, tmp_path: Path, hard_disk: Callable[[Path, int, int], HardDisk]) -> Iterator[Fleet]:
    """A fleet without machines yet. They get disks that can sleep, and the default period of garbage collection."""
    fleet = Fleet(own_world, tmp_path, make_disk=hard_disk)
    fleet.cluster.environment |= {"MYS3D_DISK_CLASSES": f"{own_world}=hdd", "MYS3D_GC_PERIOD_MS": "600000"}
    yield fleet
    for machine in fleet.machines:
        for disk in hard_disks_of(machine):
            disk.order("wake")  # a process cannot end while it waits for a disk
    fleet.cluster.stop()


@pytest.fixture
def data_folder(tmp_path: Path) -> Iterator[Path]:
    """Where clusters on loopback keep their data: MYS3D_CAMPAIGN_DIR (a RAM disk, say), else the test's directory."""
    chosen = os.environ.get("MYS3D_CAMPAIGN_DIR")
    if chosen is None:
        yield tmp_path
        return
    with TemporaryDirectory(dir=chosen, prefix="mys3d-campaign-") as folder:
        yield Path(folder)


@pytest.fixture
def loopback_cluster(data_folder: Path, tmp_path: Path) -> Iterator[Callable[..., Cluster]]:
    """Form a cluster of any size on loopback. `zones` has a letter for each node; without it each is a zone."""
    formed: list[Cluster] = []

    def form(count: int = 3, extra: tuple[str, ...] = (), zones: str = "", **environment: str) -> Cluster:
        first = free_port_run(count)
        places = [
            Place(f"n{k}", "127.0.0.1", first + 10 * (k - 1), data_folder / f"n{k}", tmp_path / f"n{k}.log")
            for k in range(1, count + 1)
        ]
        if zones:
            places = [replace(place, zone=zone) for place, zone in zip(places, zones, strict=True)]
        formed.append(Cluster(places, extra, environment))
        formed[-1].form()
        return formed[-1]

    yield form
    for cluster in formed:
        cluster.stop()
