"""The files with a node's lineage."""

import pytest

from mys3d.model.lineage import Mark


@pytest.mark.parametrize("name", ["d1/history.json", "d1/stamp.json", "d2/blobs/stamp.json"])
async def test_one_rotten_file_neither_stops_a_node_nor_makes_it_forget_its_runs(machine, name) -> None:
    before = (await machine.write("d1 d2", is_new=True)).metadata.stamper.history.lineage
    path = machine.root / name
    path.write_bytes(path.read_bytes().replace(b'"epoch":0', b'"epoch":1'))
    after = (await machine.write("d1 d2")).metadata.stamper.history.lineage
    assert after.is_newer_than(before)
    assert b'"epoch":0' in path.read_bytes()


async def test_a_rotten_history_keeps_the_peers_of_the_other_mirror(machine) -> None:
    machine.survive = 1
    async with machine.server("d1 d2", is_new=True) as run:
        run.write("a")
        run.metadata.stamper.save_peers({"peer": Mark(0, 1, "r", 1)})
        run.crashes = True
    (machine.root / "d1" / "history.json").write_text("rot")
    async with machine.server("d1 d2") as run:
        assert run.metadata.stamper.history.peers
