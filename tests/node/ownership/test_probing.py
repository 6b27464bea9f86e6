"""What lies at a path."""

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
