"""The files with a node's lineage."""

import pytest


@pytest.mark.parametrize("name", ["d1/history.json", "d1/stamp.json", "d2/blobs/stamp.json"])
async def test_one_rotten_file_neither_stops_a_node_nor_makes_it_forget_its_runs(machine, name) -> None:
    before = (await machine.write("d1 d2", is_new=True)).metadata.stamper.history.lineage
    path = machine.root / name
    path.write_bytes(path.read_bytes().replace(b'"epoch":0', b'"epoch":1'))
    after = (await machine.write("d1 d2")).metadata.stamper.history.lineage
    assert after.is_newer_than(before)
    assert b'"epoch":0' in path.read_bytes()
