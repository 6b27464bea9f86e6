"""The small files of a mirror."""

import pytest

from mys3d.node.identity import belongings
from mys3d.node.mirror_lists import finding
from mys3d.node.mirrors import files


def test_a_mirror_has_every_file_of_the_data_directory_with_its_mode(make_box) -> None:
    box = make_box(2)
    box.with_lists(1)
    home, mirror = ({path.relative_to(place) for path in place.rglob("*") if path.is_file()} for place in box.places)
    assert home == mirror
    assert {(box.places[1] / name).stat().st_mode & 0o077 for name in (*mirror, "tls")} == {0}
    assert all(belongings.is_own(box.config, name) for name in (*files.NAMES, finding.LIST_NAME, "mirror/identity"))


def test_a_wiped_mirror_has_no_keys(make_box) -> None:
    box = make_box(2)
    keeper = box.with_lists(1)
    files.wipe(box.places[1], keeper.place_of(box.places[1]))
    assert [path.name for path in box.places[1].rglob("*") if path.is_file()] == [finding.LIST_NAME]


def test_an_empty_mount_point_is_not_written_to(tmp_path) -> None:
    with pytest.raises(FileNotFoundError):
        files.write_all(tmp_path, {"cluster.key": b"secret"})
    assert list(tmp_path.iterdir()) == []
