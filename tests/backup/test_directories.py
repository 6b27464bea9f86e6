"""The directory of a schedule is checked before anything is written to it."""

import errno
import os
from pathlib import Path

import pytest

from mys3d.backup.directories import accept, check, why_denied
from mys3d.backup.format import HEAD
from mys3d.disks import devices
from mys3d.disks.backing import Backing
from mys3d.errors import Unavailable
from mys3d.messages.adapter import recognize


def test_a_directory_of_the_node_is_refused_also_through_a_link(tmp_path: Path) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "link").symlink_to(tmp_path / "data")
    with pytest.raises(Unavailable, match="a directory of the node"):
        accept(tmp_path / "link" / "backup", [tmp_path / "data"], allows_root_disk=True)
    assert list((tmp_path / "data").iterdir()) == []


def test_the_root_file_system_has_to_be_allowed() -> None:
    with pytest.raises(Unavailable, match="--allow-root-disk"):
        accept(Path("/"), [], allows_root_disk=False)


def test_a_disk_that_the_node_uses_is_accepted_with_a_note(tmp_path: Path) -> None:
    mount, (note,) = accept(tmp_path / "a" / "backup", [tmp_path / "data"], allows_root_disk=True)
    assert (mount, (tmp_path / "a" / "backup").is_dir()) == (devices.mount_of(tmp_path.resolve()), True)
    assert "a disk that the node uses" in str(note)


@pytest.mark.parametrize(
    ("backing", "allows_root_disk", "notes"),
    [
        (Backing(is_mergerfs=True), True, ["hosts.backup-unsynced"]),
        (Backing(unflushed_drives=("sdb",)), True, ["hosts.backup-unsynced"]),
        (Backing(is_bind_mount=True, is_on_system_disk=True), False, ["hosts.backup-on-system-disk"]),
        (Backing(is_bind_mount=True, is_on_system_disk=True), True, []),
        (Backing(is_bind_mount=True), False, []),
        (Backing(sas_targets=frozenset({Path("/sys/target0:0:1")})), False, ["backups.shared-disk"]),
    ],
)
def test_an_unsafe_host_is_accepted_with_a_note(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, backing: Backing, allows_root_disk: bool, notes: list[str]
) -> None:
    monkeypatch.setattr("mys3d.backup.directories.backing_of", lambda _: backing)
    monkeypatch.setattr(devices, "mount_of", lambda _: tmp_path)
    monkeypatch.setattr(devices, "disk_of", lambda path: path.name)
    _, found = accept(tmp_path / "backup", [tmp_path / "data"], allows_root_disk=allows_root_disk)
    assert [each.id for each in found] == notes


def test_a_run_fails_when_the_directory_is_gone_empty_or_on_another_file_system(tmp_path: Path) -> None:
    directory, mount = tmp_path / "backup", devices.mount_of(tmp_path.resolve())
    with pytest.raises(Unavailable, match="is gone"):
        check(directory, mount, [])
    directory.mkdir()
    with pytest.raises(Unavailable, match="holds no backups"):
        check(directory, mount, [])
    (directory / HEAD).touch()
    check(directory, mount, [])
    (directory / HEAD).unlink()  # the next backup writes it again
    (directory / "backups").mkdir()
    check(directory, mount, [])
    with pytest.raises(Unavailable, match="is it mounted"):
        check(directory, directory, [])


def test_the_private_tmp_of_a_systemd_service_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    table, point = tmp_path / "mountinfo", tmp_path.resolve()
    table.write_text(
        "1 0 8:1 / / ro - ext4 /dev/sda1 rw\n"
        f"2 1 8:1 /var/tmp/systemd-private-0f-mys3d.service-Ab/tmp {point} rw - ext4 /dev/sda1 rw\n"
    )
    for name in ("mount_of", "is_private_tmp"):
        monkeypatch.setattr(getattr(devices, name), "__defaults__", (table,))
    with pytest.raises(Unavailable, match="deletes it when the node stops"):
        accept(tmp_path / "backup", [], allows_root_disk=True)
    assert not devices.is_private_tmp(Path("/")) and not (tmp_path / "backup").exists()


def test_a_denied_access_names_the_command_that_mends_it(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def said(directory: Path, file: object) -> str:
        error = ExceptionGroup("", [PermissionError(errno.EACCES, "Permission denied", str(file))])
        message = why_denied(directory, error)
        assert message is None or recognize(str(message)).id == message.id  # it is stored as text
        return str(message or "")

    (vault := tmp_path / "my vault").mkdir()
    monkeypatch.setattr("mys3d.filesystem.modes.account_name", lambda: "s3")
    assert said(vault, HEAD).endswith(f"install -d -o s3 -m 700 '{vault}'")
    (vault / HEAD).touch()
    assert said(vault, "backups/a.json").endswith(f"chown -R s3 '{vault}'` as root")
    (vault / ".minio.sys").mkdir()
    for shared in (vault, tmp_path, Path("/")):
        assert "which others may need" in said(shared, HEAD) and " s3 " not in said(shared, HEAD)
    assert said(vault / "a/b", vault / "a").endswith(f"install -d -o s3 -m 700 '{vault}/a/b'")
    assert said(vault, tmp_path / "data/backup-tmp") == ""
    monkeypatch.setattr(os, "access", lambda path, _: path != tmp_path)
    assert said(vault, vault).endswith(f"chmod o+x {tmp_path}` as root")
    monkeypatch.setattr("mys3d.filesystem.modes._OF_SYSTEM", [tmp_path])
    assert said(vault, vault).endswith("name a directory outside it")
