"""Earlier releases refuse the directories that this software has used, and what they did before is not trusted."""

import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

import boto3
import pytest

from tests.free_ports import free_port_run
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.nodes import TIED_TO_PIPE, Node
from tests.harness.software import FIRST, FOURTH, RELEASES, THIRD, TODAY, Missing, Release, Software, released
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow

KEYS = {"MYS3D_ACCESS_KEY": "root", "MYS3D_SECRET_KEY": "a-secret-for-tests", "MYS3D_GATEWAYS": "0"}
BODY = bytes(range(256)) * 400


@pytest.fixture(scope="module")
def software_of(tmp_path_factory: pytest.TempPathFactory) -> Callable[[Release], Software]:
    try:
        return {each: released(each, tmp_path_factory.mktemp("released")) for each in RELEASES}.__getitem__
    except Missing as reason:
        pytest.skip(str(reason))


@dataclass
class Machine:
    root: Path
    ends: ExitStack

    def disks(self, *names: str) -> list[LoopDisk]:
        try:
            made = [LoopDisk(self.root / f"{name}.img", self.root / name, 400 << 20) for name in names]
        except NotHere as reason:
            pytest.skip(str(reason))
        for disk in made:
            self.ends.callback(disk.try_unmount)
        return made

    def launch(self, software: Software, *words: object, **further: str) -> Node:
        node = Node("n1", self.root / "d1", free_port_run(1), software, log_file=self.root / "log")
        settings = {"MYS3D_PORT": str(node.port), "MYS3D_BIND": node.host, "MYS3D_ADVERTISE": node.host}
        if software.release != FIRST:
            settings |= {"MYS3D_STATE": str(self.root / "state")}
        keys = {name: value for name, value in KEYS.items() if software.release != FIRST or "KEY" in name}
        node = replace(node, settings=settings | keys)
        node.launch(*words, TIED_TO_PIPE, **further)
        self.ends.callback(node.kill)
        return node

    def serve(self, software: Software, *words: object) -> Node:
        node = self.launch(software, *words)
        node.wait_until_logged("serves S3")
        return node


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    with ExitStack() as ends:
        yield Machine(tmp_path, ends)


def client(node: Node):
    keys = {"aws_access_key_id": KEYS["MYS3D_ACCESS_KEY"], "aws_secret_access_key": KEYS["MYS3D_SECRET_KEY"]}
    return boto3.client("s3", endpoint_url=node.s3, region_name="us-east-1", **keys)


def keys_of(node: Node) -> list[str]:
    return [each["Key"] for each in client(node).list_objects_v2(Bucket="data").get("Contents", [])]


def files_in(*folders: Path) -> dict[Path, tuple[int, int]]:
    found = {path: path.lstat() for folder in folders for path in (folder, *folder.rglob("*"))}
    return {path: (status.st_ino, status.st_mtime_ns) for path, status in found.items()}


def clone(source: Path, target: Path) -> None:
    shutil.copytree(source, target, dirs_exist_ok=True, ignore=shutil.ignore_patterns("lost+found"))


def upgraded_beside_clone(machine: Machine, old: Software, new: Software) -> tuple[list[LoopDisk], list[LoopDisk]]:
    """The second disk came by `disk add`, so the clone's metadata has its path."""
    disks, copies = machine.disks("d1", "d2"), machine.disks("copy1", "copy2")
    node = machine.serve(old, "server", disks[0].folder)
    node.say("disk", "add", disks[1].folder, "--yes")
    node.say("survive", "1", "--yes")
    client(node).create_bucket(Bucket="data")
    node.stop()
    for disk, copy in zip(disks, copies, strict=True):
        clone(disk.folder, copy.folder)
    node = machine.serve(new, "server", disks[0].folder)
    client(node).put_object(Bucket="data", Key="newer", Body=BODY)
    node.stop()
    return disks, copies


def test_every_release_refuses_a_node_and_changes_nothing(machine: Machine, software_of) -> None:
    data = machine.root / "d1"
    machine.serve(software_of(FIRST), "start", "--data", data).stop()
    machine.serve(TODAY, "start", "--data", data).kill()
    before = files_in(data)
    for release in RELEASES:
        node = machine.launch(software_of(release), "start", "--data", data)
        assert node.ended() != 0 and "identity has format 2" in node.output(), release
        assert files_in(data) == before, release


def test_a_clone_with_old_software_leaves_the_disks_of_its_original_alone(machine: Machine, software_of) -> None:
    disks, copies = upgraded_beside_clone(machine, software_of(THIRD), TODAY)
    before = files_in(*(each.folder for each in disks))
    machine.serve(software_of(THIRD), "server", *(each.folder for each in copies)).stop()
    for release in (THIRD, FOURTH):
        for named in (disks, disks[1:]):
            node = machine.launch(software_of(release), "server", *(each.folder for each in named))
            assert node.ended() != 0, release
        assert files_in(*(each.folder for each in disks)) == before, release
    node = machine.serve(TODAY, "server", disks[0].folder)
    assert client(node).get_object(Bucket="data", Key="newer")["Body"].read() == BODY


def test_a_mirror_that_a_clone_has_rewritten_beside_release_0_13_is_not_current(machine: Machine, software_of) -> None:
    disks, copies = upgraded_beside_clone(machine, software_of(THIRD), software_of(FOURTH))
    listed = disks[1].folder / "blobs/mirror/mirrors.json"
    node = machine.serve(software_of(THIRD), "server", *(each.folder for each in copies))
    settings = listed.with_name("settings.json")
    eventually(lambda: "copy2" in listed.read_text() + settings.read_text(), 60, "the clone has taken the disk")
    node.stop()
    for copy in copies:
        copy.unmount()
    assert keys_of(machine.serve(TODAY, "server", disks[0].folder)) == ["newer"]
    assert [list(each.folder.iterdir()) for each in copies] == [[], []]


def test_a_clone_leaves_the_registry_of_its_original_alone(machine: Machine, software_of) -> None:
    data, registry, copy = (machine.root / name for name in ("d1", "registry", "copy"))
    machine.serve(software_of(THIRD), "start", "--data", data, "--registry", registry).stop()
    clone(data, copy)
    machine.serve(TODAY, "start", "--data", data).stop()
    before = files_in(registry)
    for release in RELEASES:
        assert machine.launch(software_of(release), "start", "--data", copy, "--registry", registry).ended() != 0
        assert files_in(registry) == before, release


def test_a_clone_with_mirrors_does_not_replace_the_registry_of_its_original(machine: Machine, software_of) -> None:
    disks, registry = machine.disks("d1", "d2"), machine.root / "registry"
    words = ("server", *(each.folder for each in disks))
    node = machine.serve(software_of(THIRD), "start", "--data", disks[0].folder, "--registry", registry)
    node.say("disk", "add", disks[1].folder, "--yes")
    node.say("survive", "1", "--yes")
    node.stop()
    for disk in disks:
        clone(disk.folder, machine.root / f"old-{disk.folder.name}")
    machine.serve(TODAY, *words).stop()
    for disk in disks:  # a rollback that forgets the registry
        for path in disk.folder.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        clone(machine.root / f"old-{disk.folder.name}", disk.folder)
    shutil.rmtree(machine.root / "state")
    before = files_in(registry)
    node = machine.serve(software_of(THIRD), *words)
    node.wait_until_logged("symbolic link")
    node.stop()
    assert files_in(registry) == before


def test_no_release_founds_a_node_in_a_data_directory_whose_mirror_has_moved(machine: Machine, software_of) -> None:
    hdd, ssd = (each.folder for each in machine.disks("d1", "d2"))
    node = machine.launch(TODAY, "server", hdd, ssd, MYS3D_DISK_CLASSES=f"{hdd}=hdd,{ssd}=ssd", MYS3D_SURVIVE="0")
    node.wait_until_logged("serves S3")
    eventually(lambda: not (hdd / "identity").exists(), 60, "the mirror has moved")
    node.stop()
    shutil.rmtree(machine.root / "state")
    before = files_in(hdd, ssd)
    for release in RELEASES:
        assert machine.launch(software_of(release), "start", "--data", hdd).ended() != 0
        assert files_in(hdd, ssd) == before, release
