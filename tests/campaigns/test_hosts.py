"""Nodes on real mergerfs, XFS and lxcfs, and on file systems without barriers."""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from mys3d.bench.network import run_tool
from mys3d.node.ownership import stamps
from tests.campaigns.control_groups import control_group
from tests.harness.clients import AskedNode
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.software import FOURTH, TODAY, released
from tests.harness.waiting import eventually

pytestmark = pytest.mark.campaign

DISK_BYTES = 1 << 30
SETTINGS = {"MYS3D_GATEWAYS": "0", "MYS3D_ERASURE_CODING": "off"}


@pytest.fixture
def make_disk(own_world: Path) -> Callable[..., LoopDisk]:
    def make(name: str, kind: str = "ext4") -> LoopDisk:
        try:
            return LoopDisk(own_world / f"{name}.img", own_world / name, DISK_BYTES, kind)
        except NotHere as reason:
            pytest.skip(str(reason))

    return make


def node_on(tmp_path: Path, *disks: Path) -> AskedNode:
    settings = SETTINGS | {"MYS3D_STATE": str(tmp_path / "state")}
    return AskedNode("n1", disks[0], disks=disks, settings=settings, log_file=tmp_path / "n1.log")


def wait_for_warnings(node: AskedNode, *kinds: str) -> dict:
    """Wait until the node is healthy with exactly these problems, and return its status."""

    def is_so() -> bool:
        status = node.status()
        return status["health"] == "healthy" and sorted(each["kind"] for each in status["problems"]) == sorted(kinds)

    node.wait_until_ready()
    eventually(is_so, 120, f"it is healthy with {kinds}", explain=lambda: node.run("status").stdout)
    return node.status()


@contextmanager
def fuse_mount(point: Path, program: str, *words: object) -> Iterator[Path]:
    if shutil.which(program) is None:
        pytest.skip(f"needs {program}: make campaign-tools")
    point.mkdir()
    with subprocess.Popen([program, "-f", *map(str, words), str(point)]) as server:
        try:
            eventually(point.is_mount, 30, f"{program} has mounted {point}")
            yield point
        finally:
            server.terminate()


@pytest.fixture
def pool(make_disk: Callable[..., LoopDisk], own_world: Path) -> Iterator[Path]:
    branches = ":".join(str(make_disk(name).folder) for name in ("b1", "b2"))
    with fuse_mount(own_world / "pool", "mergerfs", "-o", "minfreespace=1M,use_ino", branches) as point:
        yield point


def test_a_node_on_mergerfs_warns_until_it_has_moved_to_a_branch(pool: Path, own_world: Path, tmp_path: Path) -> None:
    with node_on(tmp_path, pool / "s3") as node:
        node.start(software=released(FOURTH, tmp_path / "release"))
        wait_for_warnings(node)
        node.stop()
        node.start(software=TODAY)
        status = wait_for_warnings(node, "syncs-unsafe")
        assert "a power cut can lose acknowledged writes" in status["sentence"]
        assert f"ignores the sync of a directory: {pool / 's3'}." in node.say("status")
        assert f"`mys3d disk replace {pool / 's3'} NEW --data {pool / 's3'}`" in node.say("status")
        assert node.run("health", "ready").returncode == 0
        assert "mergerfs" in json.loads(node.say("doctor", "--json"))["warnings"][0]
        node.stop()
        assert "mergerfs" in json.loads(node.say("doctor", "--json"))["warnings"][0]
        node.start(MYS3D_ACKNOWLEDGED=f"{pool}=syncs-unsafe")
        assert "power cut" not in wait_for_warnings(node)["sentence"]
        node.stop()
        node.start()
        wait_for_warnings(node, "syncs-unsafe")
        node.ask("disk-replace", path=str(pool / "s3"), new_path=str(own_world / "b1" / "new"), dry_run=False)
        node.data = own_world / "b1" / "new" / "blobs" / "mirror"
        eventually((node.data / "node.json").exists, 120, "the metadata is on the branch")
        wait_for_warnings(node)


def test_the_check_of_disks_warns_of_mergerfs_and_judges_nothing(pool: Path) -> None:
    done = TODAY.run("doctor", "--disks", pool)
    assert (done.returncode, f"ignores the sync of a directory: {pool}." in done.stderr) == (0, True), done.stderr
    assert "no figure could be judged" in done.stdout


def test_backups_to_mergerfs_work_with_a_warning(
    pool: Path, make_disk: Callable[..., LoopDisk], tmp_path: Path
) -> None:
    with node_on(tmp_path, make_disk("d1").folder) as node:
        node.start()
        wait_for_warnings(node)
        done = node.run("backup", pool / "once")
        assert (done.returncode, "A power cut just after a backup" in done.stderr) == (0, True), done.stderr
        done = TODAY.run("backup", pool / "once", data=node.data, MYS3D_ACKNOWLEDGED=f"{pool}=backup-unsafe")
        assert (done.returncode, "power cut" in done.stderr) == (0, False), done.stderr
        assert "syncs do not reach the disk" in node.run("backup", "schedule", "set", pool / "daily").stderr
        assert "power cut" not in wait_for_warnings(node, "backup-unsafe")["sentence"]
        assert "syncs" not in node.run("backup", "schedule", "set", pool.with_name("b2") / "direct").stderr
        wait_for_warnings(node)


def test_a_remount_with_barriers_ends_the_warning(make_disk: Callable[..., LoopDisk], tmp_path: Path) -> None:
    folder = make_disk("d1").folder
    run_tool("mount", "-o", "remount,nobarrier", str(folder))
    with node_on(tmp_path, folder) as node:
        node.start()
        wait_for_warnings(node, "syncs-unsafe")
        run_tool("mount", "-o", "remount,barrier", str(folder))
        wait_for_warnings(node)


def move(disk: LoopDisk, folder: Path) -> None:
    """Mount a disk elsewhere, and on another loop device: the new one is taken while the old one is busy."""
    before = disk.device
    device = subprocess.check_output(["losetup", "--find", "--show", disk.image], text=True).strip()
    try:
        disk.unmount()
        folder.mkdir()
        run_tool("mount", device, str(folder))
    finally:
        run_tool("losetup", "--detach", device)  # that takes effect when it is unmounted
    disk.folder = folder
    assert disk.device != before


def test_xfs_that_gets_another_device_and_path_has_moved(make_disk: Callable[..., LoopDisk], tmp_path: Path) -> None:
    """Only the first disk is named, so the node uses the second one only if the first has evidently moved."""
    first, second = make_disk("d1", "xfs"), make_disk("d2", "xfs")
    with node_on(tmp_path, first.folder, second.folder) as node:
        node.start()
        wait_for_warnings(node)
    move(first, first.folder.with_name("e1"))
    with node_on(tmp_path, first.folder) as node:
        node.start()
        assert len(wait_for_warnings(node)["nodes"][0]["disk"]["directories"]) == 2


def test_the_stamps_of_0_13_on_xfs_stay_valid(make_disk: Callable[..., LoopDisk], tmp_path: Path) -> None:
    first, second = make_disk("d1", "xfs"), make_disk("d2", "xfs")
    with node_on(tmp_path, first.folder / "old", second.folder) as node:
        node.start(software=released(FOURTH, tmp_path / "release"))
        wait_for_warnings(node)
    renamed = (first.folder / "old").rename(first.folder / "new")
    assert stamps.read_stamp(renamed).inode != stamps.inode_of(renamed)
    with node_on(tmp_path, renamed) as node:
        node.start()
        assert len(wait_for_warnings(node)["nodes"][0]["disk"]["directories"]) == 2
    assert stamps.read_stamp(renamed).inode == stamps.inode_of(renamed)


def test_an_image_of_xfs_beside_its_original_is_a_copy(make_disk: Callable[..., LoopDisk], tmp_path: Path) -> None:
    """It has the UUID and the inodes of the original."""
    first, second, clone = (make_disk(name, "xfs") for name in ("d1", "d2", "c1"))
    with node_on(tmp_path, first.folder, second.folder) as node:
        node.start()
        wait_for_warnings(node)
        node.stop()
    clone.unmount()
    with first.frozen():
        run_tool("cp", "--sparse=always", str(first.image), str(clone.image))
    clone.options = "loop,nouuid"
    clone.mount()
    assert stamps.inode_of(clone.folder) == stamps.inode_of(first.folder)
    before = stamps.read_stamp(second.folder / "blobs")
    with node_on(tmp_path, clone.folder) as node:
        node.start()
        eventually(lambda: node.is_ready() or not node.is_running, 120, "it serves or was refused")
    assert stamps.read_stamp(second.folder / "blobs") == before


PROBE = """
from pathlib import Path
from mys3d.node.gateways.machine import Machine
from mys3d.runtime.cgroups import memory_bytes
print(memory_bytes(Path({root!r})), Machine(Path({root!r})).idle_seconds())
"""


def test_the_limits_that_only_lxcfs_shows_are_found(own_world: Path) -> None:
    """As in a container of Proxmox, no cgroup is in sight, and the only core is not the first of the host."""
    core = max(os.sched_getaffinity(0))
    if core == 0 or not Path("/sys/fs/cgroup/cpuset").is_dir():
        pytest.skip("needs two cores, and version 1 of cgroups")
    with (
        fuse_mount(own_world / "lxcfs", "lxcfs", "--pidfile", own_world / "lxcfs.pid") as root,
        control_group("memory", "cpuset") as group,
    ):
        memory, cpuset = group.folders
        (memory / "memory.limit_in_bytes").write_text(str(512 << 20))
        (cpuset / "cpuset.mems").write_text((cpuset.parent / "cpuset.mems").read_text())
        (cpuset / "cpuset.cpus").write_text(str(core))
        command = ["unshare", "--pid", "--fork", *group.enter(sys.executable, "-c", PROBE.format(root=str(root)))]
        size, idle_seconds = subprocess.check_output(command, text=True).split()
    assert int(size) == 512 << 20
    assert float(idle_seconds) > 0
