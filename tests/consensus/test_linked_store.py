"""Rows are read without a write to their directory."""

from contextlib import closing
from pathlib import Path

from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.linked_store import linked_rows, store_in
from tests.node.ownership.machine import listing


def test_the_current_rows_are_read_and_no_file_changes(tmp_path: Path) -> None:
    with closing(GenerationStore(tmp_path)) as store:
        store.write([(b"key", b"value")])
        store.flush()
    before = listing(tmp_path)
    with linked_rows(store_in(tmp_path)) as rows:
        assert rows.get(b"key") == b"value"
    assert listing(tmp_path) == before
