"""A node remembers the drive of each directory for the time when that is gone."""

from pathlib import Path

import pytest

from mys3d.config import BlobsFolder
from mys3d.disks.backing import Backing
from mys3d.disks.labels import DiskLabel, Drive
from mys3d.disks.local import Host
from mys3d.node.files import LABELS_FILE
from tests.blobs.machine import take_offline
from tests.node.box import Box, until


@pytest.fixture
def box(make_box, monkeypatch: pytest.MonkeyPatch) -> Box:
    """The serial number of each disk is in a file on it, so an empty mount point shows that of the system disk."""
    made = make_box(3)
    for disk in made.disks:
        disk.mkdir()
        (disk / "serial").write_text(disk.name)

    def label_of(_: Host, path: Path) -> DiskLabel:
        if made.root not in path.parents:
            return DiskLabel("/", (Drive("model", "system"),))
        disk = made.root / path.relative_to(made.root).parts[0]
        file = disk / "serial"
        return DiskLabel(str(disk), (Drive("model", file.read_text() if file.exists() else "system"),))

    monkeypatch.setattr(Host, "label_of", label_of)
    monkeypatch.setattr(Host, "backing_of", lambda *_: Backing())
    return made


def serials(node) -> list[str]:
    labels = node.ports.disk_labels(node.ports.blobs.usage())
    return ["".join(drive.serial for drive in labels[path].drives) for path in sorted(labels)]


@pytest.mark.parametrize("has_blobs", [True, False])
async def test_a_disk_that_is_missing_at_the_start_keeps_its_label(box: Box, has_blobs: bool) -> None:
    blobs = tuple(BlobsFolder(disk / "blobs", None) for disk in box.disks[not has_blobs :])
    async with box.running(blobs=blobs, cluster={"survive": 1}):
        await until(lambda: len(list(box.root.rglob(LABELS_FILE))) == 2)
    box.unplug(1)
    async with box.running(blobs=blobs) as node:
        await until(lambda: node.labelling.duty.work.looked_at > 0)
        assert serials(node) == ["d1", "d2", "d3"]


async def test_a_new_disk_at_the_same_path_gets_its_own_label(box: Box) -> None:
    async with box.running() as node:
        await until(lambda: len(serials(node)) == 3)
        path = str(box.disks[2] / "blobs")
        take_offline(node.ports.blobs.disks, path, "it was pulled")
        box.unplug(3)
        assert serials(node) == ["d1", "d2", "d3"]
        (box.disks[2] / "serial").write_text("new")
        await node.ports.disks.replace(path, path, insists=True)
        assert "d3" not in serials(node)
        await until(lambda: serials(node) == ["d1", "d2", "new"])


async def test_a_disk_that_vanishes_while_it_is_read_gets_no_label(box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    async with box.running() as node:
        await until(lambda: len(serials(node)) == 3)
        label_of, third = Host.label_of, node.ports.blobs.usage().directories[2]
        monkeypatch.setattr(Host, "label_of", lambda *given: box.unplug(3) or label_of(*given))
        assert node.labelling._read(third.path, third.id) is None


@pytest.mark.parametrize("serial", ["system", "d1"])
async def test_a_drive_that_still_works_is_not_named_for_a_failed_directory(box: Box, serial: str) -> None:
    (box.disks[2] / "serial").write_text(serial)
    async with box.running() as node:
        await until(lambda: serials(node) == ["d1", "d2", serial])
        take_offline(node.ports.blobs.disks, str(box.disks[2] / "blobs"), "it is hidden")
        assert serials(node) == ["d1", "d2", ""]


@pytest.mark.parametrize("backing", [Backing(is_on_system_disk=True), Backing("/mnt/d3/blobs", is_bind_mount=True)])
async def test_a_drive_that_stood_in_for_a_disk_is_not_named_after_a_restart(
    box: Box, backing: Backing, monkeypatch: pytest.MonkeyPatch
) -> None:
    third = Backing("/blobs")
    monkeypatch.setattr(Host, "backing_of", lambda _, path: third if box.disks[2] in path.parents else Backing())
    async with box.running(cluster={"survive": 1}) as node:
        await node.host_checks.check()
    third = backing
    async with box.running() as node:
        await until(lambda: node.labelling.duty.work.looked_at > 0)
        await node.labelling._look()
        assert serials(node) == ["d1", "d2", "d3"]
    box.unplug(3)
    async with box.running() as node:
        assert serials(node) == ["d1", "d2", ""]


async def test_a_failed_disk_is_known_to_be_held_by_its_container(box: Box, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Host, "backing_of", lambda *_: Backing(is_held_by_container=True))
    async with box.running() as node:
        await until(lambda: len(serials(node)) == 3)
        take_offline(node.ports.blobs.disks, path := str(box.disks[2] / "blobs"), "it has failed")
        assert node.ports.disk_labels(node.ports.blobs.usage())[path].is_held_by_container


@pytest.mark.parametrize("serial", ["d3", ""])
async def test_a_raid_that_works_does_not_vouch_for_each_of_its_drives(
    box: Box, serial: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The root is mirrored over two data drives. The failed directory is on one of them, or on the RAID itself."""
    label_of, raid = Host.label_of, DiskLabel("/", (Drive("model", "d2"), Drive("model", "d3")))

    def with_raid(host: Host, path: Path) -> DiskLabel:
        is_on_raid = box.root not in path.parents or (not serial and box.disks[2] in path.parents)
        return raid if is_on_raid else label_of(host, path)

    monkeypatch.setattr(Host, "label_of", with_raid)
    async with box.running() as node:
        await until(lambda: len(serials(node)) == 3)
        take_offline(node.ports.blobs.disks, str(box.disks[2] / "blobs"), "it has failed")
        assert serials(node) == ["d1", "d2", serial]
