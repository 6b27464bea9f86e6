"""Disks that reach a container through bind mounts, under a Docker daemon of the test's own.

The daemon runs in private namespaces, and its containers have no network. A loop device is the system disk of its host.
"""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.bench.network import run_tool
from tests.distribution.engines import Engine
from tests.harness.disks import LoopDisk
from tests.harness.waiting import eventually
from tests.image.daemon import Docker, docker_daemon
from tests.image.test_image import IMAGE

pytestmark = pytest.mark.campaign

DISK_BYTES = 1 << 30
SERVER = ("server", "/mnt/disk{1...3}")


@pytest.fixture(scope="module")
def docker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Docker]:
    """A daemon that has the image."""
    place = tmp_path_factory.mktemp("docker")
    with docker_daemon(place, "--bridge=none", "--iptables=false") as daemon:
        Engine("buildah").save(IMAGE, place / "image.tar")
        daemon.must("load", "--input", place / "image.tar")
        (place / "image.tar").unlink()
        yield daemon


def give_to_node(folder: Path) -> None:
    os.chown(folder, 10001, 10001)


class Server:
    """A host with three disks below its /mnt, and one container."""

    def __init__(self, docker: Docker, images: Path) -> None:
        self.docker = docker
        self.mnt = docker.root / "mnt"
        self.disks = [LoopDisk(images / f"{n}.img", self.mnt / f"disk{n}", DISK_BYTES) for n in (1, 2, 3)]

    def each_disk(self) -> list[str]:
        return [f"--volume={disk.folder}:/mnt/{disk.folder.name}" for disk in self.disks]

    def run(self, *options: str, command: tuple[str, ...] = SERVER) -> None:
        settings = ("MYS3D_GATEWAYS=0", "MYS3D_ERASURE_CODING=off", "MYS3D_SURVIVE=1", "MYS3D_ADVERTISE=127.0.0.1")
        fixed = ["--detach", "--name=s3", "--network=none", "--no-healthcheck", "--volume=state:/state"]
        self.docker.must("run", *fixed, *(f"--env={each}" for each in settings), *options, IMAGE, *command)

    def say(self, *words: str) -> str:
        return self.docker.must("exec", "s3", "mys3d", *words)

    def wait_for(self, exit_code: int, *kinds: str) -> list[dict]:
        """Wait until `status` ends so, with problems of exactly these kinds. Return the problems."""
        problems: list[dict] = []

        def is_so() -> bool:
            done = self.docker.run("exec", "s3", "mys3d", "status", "--json")
            problems[:] = json.loads(done.stdout)["problems"] if done.returncode == exit_code else []
            return done.returncode == exit_code and {each["kind"] for each in problems} == set(kinds)

        def explain() -> str:
            status = self.docker.run("exec", "s3", "mys3d", "status").stdout
            return status + self.docker.run("logs", "--tail=15", "s3").stderr

        eventually(is_so, 90, f"status has {kinds}", 1, explain=explain)
        return problems

    def start_without(self, disk: LoopDisk) -> None:
        self.docker.must("stop", "s3")
        disk.unmount()
        self.docker.must("start", "s3")

    def sees_files(self, path: str) -> bool:
        return bool(self.docker.must("exec", "s3", "ls", "-A", path))


@pytest.fixture
def server(docker: Docker, tmp_path: Path) -> Iterator[Server]:
    made = Server(docker, tmp_path)
    yield made
    docker.remove_containers()
    for disk in made.disks:
        if disk.is_mounted:
            disk.unmount()
        disk.image.unlink()
    shutil.rmtree(made.mnt)


def test_a_late_or_new_disk_needs_a_restart_if_each_is_mounted_by_itself(docker: Docker, server: Server) -> None:
    disk = server.disks[2]
    server.run(*server.each_disk())
    server.wait_for(0)
    server.start_without(disk)
    (problem,) = server.wait_for(8, "disk-offline")
    assert "restart the container" in f"{problem['text']} {problem['remedy']}"
    assert list(disk.folder.iterdir()) == []
    disk.mount()
    assert not server.sees_files("/mnt/disk3")
    docker.must("restart", "s3")
    server.wait_for(0)

    disk.fail()
    server.wait_for(8, "disk-offline")
    assert "restart the container" in docker.run("exec", "s3", "mys3d", "status").stdout
    disk.unmount()
    disk.renew()
    give_to_node(disk.folder)
    refused = docker.run("exec", "s3", "mys3d", "disk", "replace", "/mnt/disk3", "--yes")
    assert (bool(refused.returncode), "until it is restarted" in refused.stderr) == (True, True), refused.stderr
    docker.must("restart", "s3")
    server.wait_for(8, "disk-offline")
    assert "bind mount" not in server.say("disk", "replace", "/mnt/disk3", "--yes")
    server.wait_for(0)


def test_with_rslave_on_the_parent_no_restart_is_needed(docker: Docker, server: Server) -> None:
    disk = server.disks[2]
    server.run(f"--volume={server.mnt}:/mnt:rslave")
    server.wait_for(0)
    server.start_without(disk)
    (problem,) = server.wait_for(8, "disk-offline")
    assert "container" not in f"{problem['text']} {problem['remedy']}"
    assert docker.run("exec", "s3", "mys3d", "disk", "replace", "/mnt/disk3", "--yes").returncode == 7
    disk.mount()
    server.wait_for(0)

    disk.fail()
    server.wait_for(8, "disk-offline")
    disk.unmount()
    disk.renew()
    give_to_node(disk.folder)
    server.say("disk", "replace", "/mnt/disk3", "--yes")
    server.wait_for(0)


def test_a_replacement_without_its_disk_warns_until_the_disk_is_back(docker: Docker, server: Server) -> None:
    disk = server.disks[2]
    server.run(*server.each_disk())
    server.wait_for(0)
    server.start_without(disk)
    server.wait_for(8, "disk-offline")
    give_to_node(disk.folder)
    assert "its disk is probably not mounted" in server.say("disk", "replace", "/mnt/disk3", "--yes")
    server.wait_for(0, "disk-unmounted")
    docker.must("restart", "s3")
    server.wait_for(0, "disk-unmounted")
    assert "its disk is probably not mounted" in server.say("doctor")
    disk.mount()
    docker.must("restart", "s3")
    server.wait_for(8, "disk-offline")
    server.say("disk", "replace", "/mnt/disk3", "--yes")
    server.wait_for(0)


def test_a_first_start_and_a_backup_without_their_disks_warn(docker: Docker, server: Server) -> None:
    server.disks[2].unmount()
    options = [*server.each_disk(), f"--volume={server.mnt}/backups:/backups"]
    server.run(*options)
    (problem,) = server.wait_for(0, "disk-unmounted")
    assert "bind mount of /mnt/disk3/blobs on the system disk" in problem["text"]
    give_to_node(server.mnt / "backups")
    assert "bind mount of /mnt/backups on the system disk" in server.say("backup", "schedule", "set", "/backups")
    docker.must("stop", "s3")
    docker.must("rm", "s3")
    server.run(*options, "--env=MYS3D_ACKNOWLEDGED=/mnt/disk3=disk-unmounted")
    server.wait_for(0)
    docker.must("stop", "s3")
    docker.must("rm", "s3")
    disk = server.disks[2]
    aside = disk.folder.rename(server.mnt / "aside")
    disk.folder.mkdir()
    disk.mount()
    run_tool("cp", "--archive", f"{aside}/.", str(disk.folder))
    server.run(*options)
    server.wait_for(0)


def test_a_registry_that_is_rebuilt_without_its_disk_warns_until_the_disk_is_back(
    docker: Docker, server: Server
) -> None:
    disk = server.disks[2]
    server.run(*server.each_disk(), "--env=MYS3D_REGISTRY=/mnt/disk3/registry", command=("server", "/mnt/disk{1...2}"))
    server.wait_for(0)
    server.start_without(disk)
    eventually(lambda: "is an empty bind mount" in docker.run("logs", "s3").stderr, 90, "the cause is logged", 1)
    give_to_node(disk.folder)
    (problem,) = server.wait_for(0, "disk-unmounted")
    assert problem["subject"].endswith(":/mnt/disk3/registry")
    server.say("bucket", "create", "meanwhile")
    disk.mount()
    docker.must("restart", "s3")
    server.wait_for(0)
    assert "meanwhile" in server.say("bucket", "list")
