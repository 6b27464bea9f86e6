"""The roster of a node's directories."""

import json
import shutil
from pathlib import Path

import pytest

from mys3d.blobs.identity import claim
from mys3d.blobs.roster import NAME, Absent, Roster, folders_of
from mys3d.config import BlobsFolder
from mys3d.disks import devices
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder


def used(folder: Path) -> bytes:
    folder.mkdir(parents=True)
    identity = claim(folder, b"cluster of tests")
    identity.release()
    return identity.directory_id


@pytest.fixture
def files(tmp_path: Path) -> Folder:
    (tmp_path / "data").mkdir()
    return Folder(tmp_path / "data")


def remembered(files: Folder, *folders: Path) -> Roster:
    Roster(files).remember({folder: used(folder) for folder in folders}, [])
    return Roster(files)


def test_a_roster_of_format_1_is_read_and_keeps_it_until_an_operator_changes_it(files: Folder) -> None:
    files.write(NAME, b'{"format": 1, "directories": {"/a": "0a", "/b": "0b"}}')
    roster = Roster(files)
    roster.remember({Path("/a"): b"\x0a", Path("/c"): b"\x0c"}, [])
    assert json.loads(files.read(NAME)) == {"format": 1, "directories": {"/a": "0a", "/c": "0c"}}
    roster.change(leaving={b"\x0a": True})
    assert (json.loads(files.read(NAME))["format"], Roster(files).is_leaving(b"\x0a")) == (2, True)


def test_a_new_path_expects_nothing_unless_its_disk_is_not_mounted(
    files: Folder, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder = files.path / "blobs"
    assert Roster(files).expected(folder, [folder], files.path) is None
    monkeypatch.setattr(devices, "missing_mount", lambda _: Path("/mnt/a"))
    with pytest.raises(Absent, match="nothing is mounted at /mnt/a"):
        Roster(files).expected(folder, [folder], files.path)


def test_only_a_directory_that_vanished_from_the_data_directory_is_wiped(files: Folder, tmp_path: Path) -> None:
    inner, outer = files.path / "blobs", tmp_path / "a"
    roster = remembered(files, inner, outer)
    assert roster.expected(inner, [inner], files.path) is not None
    shutil.rmtree(inner)
    shutil.rmtree(outer)
    assert roster.expected(inner, [inner], files.path) is None
    for folder, data in ((inner, None), (outer, files.path)):
        with pytest.raises(Absent, match="not mounted"):
            roster.expected(folder, [folder], data)
    inner.mkdir()
    with pytest.raises(Absent):
        roster.expected(inner, [inner], files.path)
    roster.forget(inner)
    assert Roster(files).expected(inner, [inner], files.path) is None


def test_an_absent_path_stands_for_the_directory_that_is_missing(files: Folder, tmp_path: Path) -> None:
    a, b, c, d = (tmp_path / name for name in "abcd")
    roster = remembered(files, a, b, c, d)
    first, second, third = map(roster.id_at, (a, b, c))
    roster.remember({a: second}, [b, c])  # the first disk died, and the second is mounted in its place
    assert list(map(Roster(files).id_at, (a, b, c, d))) == [second, first, third, None]


def test_added_and_removed_directories_change_the_configured_ones(files: Folder) -> None:
    d1, d2, d5 = (BlobsFolder(Path(f"/d{number}/blobs")) for number in (1, 2, 5))
    added = d5._replace(capacity_bytes=7)
    Roster(files).change(new=(added, b"5"), removed=d2.path)
    for configured in ([d1, d2], [d1, d2, d5], [d1, BlobsFolder(Path("/d5"))], [d1, added]):
        assert folders_of(configured, files) == (d1, added)


def test_an_added_directory_that_is_configured_elsewhere_is_no_longer_expected(files: Folder) -> None:
    roster, moved = Roster(files), BlobsFolder(Path("/mnt/5"))
    roster.change(new=(BlobsFolder(Path("/d5")), b"5"))
    roster.remember({moved.path: b"5"}, [Path("/d5")])
    assert folders_of([moved], files) == (moved,)


@pytest.mark.parametrize("text", [b"", b"{", b'{"format": 1}', b'{"format": 1, "directories": {"/a": "zz"}}'])
def test_a_damaged_roster_is_refused(files: Folder, text: bytes) -> None:
    files.write(NAME, text)
    with pytest.raises(Unavailable) as refusal:
        Roster(files)
    assert str(refusal.value).startswith(f"{files.path / NAME} is damaged")
    assert "`mys3d disk add --force`" in str(refusal.value)


def test_a_roster_of_a_later_format_is_refused(files: Folder) -> None:
    files.write(NAME, b'{"format": 3, "directories": {}}')
    with pytest.raises(Unavailable, match="format 3"):
        Roster(files)


def test_an_empty_mount_point_within_the_data_directory_is_not_filled(files: Folder) -> None:
    inner = files.path / "disk2" / "blobs"
    roster = remembered(files, inner)
    shutil.rmtree(inner)
    with pytest.raises(Absent, match="not mounted"):
        roster.expected(inner, [inner], files.path)
    inner.parent.rmdir()
    assert roster.expected(inner, [inner], files.path) is None


def test_a_mount_point_of_fstab_within_the_data_directory_is_not_made(
    files: Folder, monkeypatch: pytest.MonkeyPatch
) -> None:
    inner = files.path / "blobs"
    roster = remembered(files, inner)
    shutil.rmtree(inner)
    monkeypatch.setattr(devices, "missing_mount", lambda _: inner)
    with pytest.raises(Absent, match="not mounted"):
        roster.expected(inner, [inner], files.path)


def test_a_directory_that_is_left_out_is_kept_only_if_it_is_there_with_volumes(files: Folder, tmp_path: Path) -> None:
    named, full, empty, gone = (tmp_path / name for name in "abcd")
    roster = remembered(files, named, full, empty, gone)
    (full / "00000001.volume").touch()
    shutil.rmtree(gone)
    roster.keep_left_out([BlobsFolder(named, None)])
    assert folders_of([BlobsFolder(named, None)], files) == (BlobsFolder(named, None), BlobsFolder(full, None))


def test_a_link_hides_no_directory_that_is_left_out(files: Folder, tmp_path: Path) -> None:
    first, second, other = (tmp_path / name for name in "abc")
    roster = remembered(files, first, second)
    for folder in (first, second):
        (folder / "00000001.volume").touch()
    other.symlink_to(first)
    assert roster.keep_left_out([BlobsFolder(other, None)]) == [second]


def test_a_directory_that_has_moved_is_not_expected_at_its_old_path_and_may_return(files: Folder) -> None:
    old, new = BlobsFolder(Path("/old")), BlobsFolder(Path("/new"))
    roster = Roster(files)
    roster.remember({old.path: b"1"}, [])
    roster.relocate({new.path: b"1"}, [old])
    assert folders_of([old], files) == (new,)
    roster.relocate({old.path: b"1"}, [old])
    assert folders_of([old], files) == (old,)


def test_after_a_move_a_new_path_that_is_empty_stands_for_the_missing_directory(files: Folder) -> None:
    roster = Roster(files)
    roster.remember({Path("/d1"): b"1", Path("/d2"): b"2"}, [])
    roster.relocate({Path("/e1"): b"1"}, [BlobsFolder(Path("/e1")), BlobsFolder(Path("/e2"))])
    assert roster.directories() == {Path("/e1"): b"1", Path("/e2"): b"2"}
