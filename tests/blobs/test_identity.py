"""Identities of directories, and the roster of a node."""

import errno
import fcntl
import os
from pathlib import Path

import pytest

from mys3d.blobs.identity import claim
from mys3d.errors import Unavailable

OURS, THEIRS = b"o" * 16, b"t" * 16


def test_a_new_directory_is_named_once_and_keeps_its_name(tmp_path: Path) -> None:
    first = claim(tmp_path, OURS)
    first.release()
    second = claim(tmp_path, OURS)
    second.release()
    assert first.directory_id == second.directory_id
    assert len(first.directory_id) == 16


def test_two_directories_have_two_names(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "b").mkdir()
    first, second = claim(tmp_path / "a", OURS), claim(tmp_path / "b", OURS)
    first.release()
    second.release()
    assert first.directory_id != second.directory_id


def test_a_directory_of_another_cluster_is_refused(tmp_path: Path) -> None:
    claim(tmp_path, THEIRS).release()
    with pytest.raises(Unavailable, match="belongs to cluster"):
        claim(tmp_path, OURS)


def test_a_directory_in_use_is_refused_until_it_is_released(tmp_path: Path) -> None:
    first = claim(tmp_path, OURS)
    with pytest.raises(Unavailable, match="used by another process"):
        claim(tmp_path, OURS)
    first.release()
    claim(tmp_path, OURS).release()


@pytest.mark.parametrize("text", [b"", b"{", b'{"format":1}', b'{"format":1,"cluster_id":"zz","directory_id":""}'])
def test_a_damaged_name_is_refused_and_never_replaced(tmp_path: Path, text: bytes) -> None:
    path = tmp_path / "directory.json"
    path.write_bytes(text)
    with pytest.raises(Unavailable, match="damaged"):
        claim(tmp_path, OURS)
    assert path.read_bytes() == text


def test_a_name_of_an_unknown_format_is_refused(tmp_path: Path) -> None:
    claim(tmp_path, OURS).release()
    path = tmp_path / "directory.json"
    path.write_text(path.read_text().replace('"format": 3', '"format": 5'))
    with pytest.raises(Unavailable, match="format 5"):
        claim(tmp_path, OURS)


@pytest.mark.parametrize(("old", "new"), [(1, 3), (2, 4)])
def test_a_directory_of_an_earlier_release_is_marked_only_by_its_own_node(tmp_path: Path, old: int, new: int) -> None:
    claim(tmp_path, OURS).release()
    path = tmp_path / "directory.json"
    before = path.read_text().replace('"format": 3', f'"format": {old}')
    path.write_text(before)
    for strangers in ((bytes(16), None), (OURS, bytes(16))):
        with pytest.raises(Unavailable):
            claim(tmp_path, *strangers)
    assert path.read_text() == before
    claim(tmp_path, OURS).release()
    assert path.read_text() == before.replace(f'"format": {old}', f'"format": {new}')


def test_volumes_without_a_name_beside_them_are_refused(tmp_path: Path) -> None:
    (tmp_path / "00000001.volume").write_bytes(b"")
    with pytest.raises(Unavailable, match="right directory"):
        claim(tmp_path, OURS)


def test_the_name_is_readable_by_its_owner_only(tmp_path: Path) -> None:
    claim(tmp_path, OURS).release()
    assert (tmp_path / "directory.json").stat().st_mode & 0o777 == 0o600


def test_a_swapped_disk_is_refused_and_unlocked(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    first = claim(tmp_path / "a", OURS)
    first.release()
    claim(tmp_path / "a", OURS, first.directory_id).release()
    with pytest.raises(Unavailable, match=f"holds the directory {first.directory_id.hex()}.*right disk"):
        claim(tmp_path / "a", OURS, b"z" * 16)
    claim(tmp_path / "a", OURS).release()


def test_an_expected_directory_is_never_created(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        claim(tmp_path, OURS, b"z" * 16)
    assert not any(tmp_path.iterdir())


def test_the_locked_file_is_open_for_writing_as_nfs_requires(tmp_path: Path) -> None:
    identity = claim(tmp_path, OURS)
    assert fcntl.fcntl(identity.lock_fd, fcntl.F_GETFL) & os.O_ACCMODE == os.O_RDWR
    identity.release()


def test_a_file_system_without_locks_is_refused_with_the_reason(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: int) -> None:
        raise OSError(errno.ENOLCK, "No locks available")

    monkeypatch.setattr(fcntl, "flock", refuse)
    with pytest.raises(OSError, match=r"grants no locks.*mount version 4"):
        claim(tmp_path, OURS)
