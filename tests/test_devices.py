"""Which directories count as one disk."""

from pathlib import Path

from mys3d.devices import disk_of


def test_directories_of_one_file_system_are_one_disk(tmp_path: Path) -> None:
    (tmp_path / "a").mkdir()
    assert disk_of(tmp_path / "a") == disk_of(tmp_path / "not" / "there")
    assert disk_of(tmp_path) != disk_of(Path("/dev"))
