"""What lies at a path."""

import pytest

from mys3d.node.mirror_lists import finding
from mys3d.node.ownership.probing import probe, probe_all


async def test_a_copy_is_a_twin_and_another_name_is_not(machine) -> None:
    await machine.write("d1 d2", is_new=True)
    machine.copy("d2", "c2")
    (machine.root / "link").symlink_to(machine.root / "d2")
    original, *others = (probe(path / "blobs") for path in machine.paths("d2 c2 link d1"))
    assert list(map(original.is_twin_of, others)) == [True, False, False]


def test_paths_without_files_of_a_node_hold_nothing(tmp_path) -> None:
    (tmp_path / "identity").write_text("a file of someone else")
    assert set(probe_all([tmp_path, tmp_path / "identity", tmp_path / "missing"]).values()) == {None}


async def test_a_data_directory_may_be_called_mirror(machine) -> None:
    machine.survive = 1
    await machine.write("mirror d2", is_new=True)
    assert [probe(path).is_data_directory for path in machine.paths("mirror d2/blobs/mirror")] == [True, False]


@pytest.mark.parametrize("is_mounted", [False, True])
def test_a_disk_that_comes_or_goes_during_a_probe_is_seen_whole_or_not_at_all(make_box, monkeypatch, is_mounted):
    box, node_in = make_box(2), finding.node_in
    box.with_lists(1)
    whole, changes = probe(box.disks[0]).file_id, [box.plug if is_mounted else box.unplug]
    if is_mounted:
        box.unplug(1)

    def changing(path):
        if changes and is_mounted:
            changes.pop()(1)
        node = node_in(path)
        if changes:
            changes.pop()(1)
        return node

    monkeypatch.setattr(finding, "node_in", changing)
    found = probe(box.disks[0])
    assert (found and found.file_id) == (whole if is_mounted else None)
