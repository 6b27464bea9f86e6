"""What a write saves for snapshots."""

from mys3d.registry import keys, queries, snapshots
from mys3d.registry.commands import CreateSnapshot
from mys3d.registry.snapshot_rows import SnapshotView


def test_only_the_first_change_of_an_old_key_saves_a_row(machine, make):
    bucket = machine.bucket()
    machine.done(make.put(bucket, "old", "1", etag="1"))
    machine.done(CreateSnapshot(bucket, "s"))
    for key in ("old", "new", "old", "new"):
        machine.done(make.put(bucket, key, "2", etag="2"))
    assert len(list(machine.rows.scan(*keys.stretch(keys.SAVED)))) == 1
    view = SnapshotView(machine.rows, bucket, snapshots.find(machine.rows, bucket, "s").id)
    assert (queries.live(view, bucket, "old").etag, queries.live(view, bucket, "new")) == ("1", None)
