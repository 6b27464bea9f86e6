"""Which directories count as one disk when copies are placed."""

from pathlib import Path

import pytest

from mys3d.blobs.drives import MARKER
from mys3d.blobs.store import BlobStore, Folder
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.filesystem import durable

NAMESPACES = ("nvme0n1", "nvme0n2")


@pytest.fixture(autouse=True)
def one_drive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in NAMESPACES:
        (tmp_path / "sys" / "class" / "block" / name).mkdir(parents=True)
    monkeypatch.setattr(devices, "SYSTEM", tmp_path / "sys")
    monkeypatch.setattr(devices, "disk_of", lambda path: path.name)


async def copies_count(root: Path, names: str = "") -> int:
    """Of a start that wants two. `names`: a declared drive for each namespace."""
    paths = [root / name for name in NAMESPACES]
    drives = [(path, (name,)) for path, name in zip(paths, names, strict=False)]
    async with BlobStore(list(map(Folder, paths)), b"c" * 16, copies_count=2, local_disks=LocalDisks(drives)) as blobs:
        assert blobs.usage().is_writable
        return blobs.usage().copies_count


async def test_new_directories_on_two_namespaces_are_one_disk_at_every_start(tmp_path: Path) -> None:
    assert [await copies_count(tmp_path), await copies_count(tmp_path)] == [1, 1]


async def test_directories_of_an_earlier_release_keep_their_copies_until_they_are_declared(tmp_path: Path) -> None:
    await copies_count(tmp_path)
    for name in NAMESPACES:
        (tmp_path / name / MARKER).unlink()
    assert [await copies_count(tmp_path, names) for names in ("", "", "aa")] == [2, 2, 1]


async def test_namespaces_can_be_declared_as_separate_drives(tmp_path: Path) -> None:
    assert [await copies_count(tmp_path, names) for names in ("", "ab")] == [1, 2]


@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize(("is_older", "count"), [(True, 2), (False, 1)])
async def test_a_further_namespace_does_not_change_the_number_of_copies(
    tmp_path: Path, is_running: bool, is_older: bool, count: int
) -> None:
    def store(*names: str) -> BlobStore:
        folders = [Folder(tmp_path / name) for name in names]
        return BlobStore(folders, b"c" * 16, copies_count=2, roster=durable.Folder(tmp_path))

    (devices.SYSTEM / "class" / "block" / "nvme0n3").mkdir()
    async with store(*NAMESPACES):
        for name in NAMESPACES if is_older else ():
            (tmp_path / name / MARKER).unlink()
    if is_running:
        async with store(*NAMESPACES) as blobs:
            await blobs.disks.add(str(tmp_path / "nvme0n3"), insists=not is_older)
            assert blobs.usage().copies_count == count
    for _ in range(2):
        async with store("nvme0n3", *NAMESPACES) as blobs:
            assert blobs.usage().copies_count == count
