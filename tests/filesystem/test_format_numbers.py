"""The format of a JSON file changes in place."""

from pathlib import Path

import pytest

from mys3d.filesystem.format_numbers import format_in, renumber_file, renumbered


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (b'{\n  "format": 1,\n  "id": 1}', b'{\n  "format": 3,\n  "id": 1}'),
        (b'{"format":3}', b'{"format":3}'),
        (b'{"format":12}', b'{"format":12}'),
        (b"damaged", b"damaged"),
    ],
)
def test_only_a_named_format_changes_and_the_file_keeps_its_inode(tmp_path: Path, before: bytes, after: bytes) -> None:
    path = tmp_path / "file"
    path.write_bytes(before)
    inode = path.stat().st_ino
    renumber_file(path, {1: 3})
    assert (path.read_bytes(), renumbered(before, {1: 3}), path.stat().st_ino) == (after, after, inode)
    assert format_in(after) in (3, None)


def test_nothing_is_created_in_an_empty_mount_point(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        renumber_file(tmp_path / "file", {1: 3})
    assert list(tmp_path.iterdir()) == []
