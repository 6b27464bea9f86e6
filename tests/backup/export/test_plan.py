"""What is selected, and the order in which it is read."""

from pathlib import Path

import pytest

from mys3d import limits
from mys3d.backup.export.names import Rules
from mys3d.backup.export.plan import NoSuchBucket, NoSuchSnapshot, OtherExport, Plan, Selection
from mys3d.model.body import StagedBody
from mys3d.model.names import BodyId, BucketId, BucketName, Instant
from mys3d.model.snapshots import Snapshot, SnapshotId
from mys3d.registry import keys
from mys3d.registry.buckets import BucketNameRow
from mys3d.registry.codec import FORMAT, encode
from tests.backup.export.conftest import BUCKET_ID, Stored


def runs_of(plan: Plan) -> list[list[str]]:
    plan.assign_paths(Rules())
    return [[item.key for item, _ in items] for _, items in plan.runs()]


def test_a_prefix_and_versions_select_objects(stored: Stored) -> None:
    for key, is_current in (("a\0b", True), ("a\0b", False), ("a", True), ("b", False)):
        stored.put(key, f"{key}{is_current}".encode(), is_current=is_current)
    assert runs_of(stored.planned()[0]) == [["a\0b", "a"]]
    assert runs_of(stored.planned(Selection(("photos",), "a\0", has_versions=True))[0]) == [["a\0b", "a\0b"]]
    with pytest.raises(NoSuchBucket, match="no bucket other"):
        stored.planned(Selection(("photos", "other")))


def test_objects_are_grouped_by_where_they_lie(stored: Stored, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "export_read_gap_bytes_max", 4)
    monkeypatch.setattr(limits, "export_read_bytes_max", 3)
    for key in "zbyaxc":
        stored.put(key, key.encode(), file="late" if key < "d" else "early")
    stored.put("w", b"w", file="early")
    stored.hold("late", b"unwanted")
    stored.put("d", b"d", file="late")
    assert runs_of(stored.planned()[0]) == [["z", "y", "x"], ["w"], ["b", "a", "c"], ["d"]]


def test_missing_blobs_and_rows_are_known_before_anything_is_read(stored: Stored) -> None:
    stored.put("whole", b"12345")
    stored.put("no blob", b"12345", b"gone", file="lost")
    stored.put("no extent", b"12345", body=StagedBody(BodyId(3), 40))
    del stored.files["lost"]
    plan, _ = stored.planned()
    assert [(each.key, each.reason[:17]) for each in plan.failures()] == [
        ("no blob", "a blob is missing"),
        ("no extent", "its metadata is i"),
    ]
    assert (plan.totals.objects_count, plan.totals.pending_count, plan.totals.pending_bytes) == (3, 1, 5)
    assert plan.totals.needed_bytes > 4096 and stored.reads == []


def test_objects_of_a_bucket_whose_name_is_lost_are_kept(stored: Stored) -> None:
    stored.put("k", b"data")
    del stored.rows[keys.bucket_name(BUCKET_ID)]
    plan, _ = stored.planned()
    assert (plan.buckets, runs_of(plan)) == (["_bucket-7"], [["k"]])


def test_an_export_continues_from_a_later_state_only_if_its_objects_are_unchanged(
    stored: Stored, tmp_path: Path
) -> None:
    stored.put("k", b"first")
    stored.export(tmp_path)
    stored.put("new", b"new")
    assert stored.export(tmp_path).written_count == 1
    stored.put("k", b"second")
    with pytest.raises(OtherExport, match="photos/k was exported there"):
        stored.export(tmp_path)


def test_a_snapshot_selects_the_objects_of_its_moment_in_the_buckets_that_have_it(stored: Stored) -> None:
    stored.rows[keys.bucket_name(BucketId(8))] = encode(BucketNameRow(FORMAT, BucketName("other")))
    stored.put("kept", b"kept")
    deleted = stored.put("deleted", b"deleted")
    snapshot = Snapshot(FORMAT, SnapshotId(deleted.id + 1), "monday", Instant(0))
    stored.rows[keys.snapshot(BUCKET_ID, "monday")] = encode(snapshot)
    stored.put("new", b"new")
    stored.rows[keys.saved(keys.name(BUCKET_ID, "deleted"), snapshot.id)] = stored.rows.pop(
        keys.live(BUCKET_ID, "deleted")
    )
    plan, _ = stored.planned(Selection(snapshot="monday"))
    assert (plan.buckets, runs_of(plan)) == (["photos"], [["kept", "deleted"]])
    assert runs_of(stored.planned(Selection(prefix="d", snapshot="monday"))[0]) == [["deleted"]]
    for buckets, name, why in (((), "", "1 to 40"), ((), "sunday", "no bucket"), (("other",), "monday", "has none")):
        with pytest.raises(NoSuchSnapshot, match=why):
            stored.planned(Selection(buckets, snapshot=name))


def test_a_snapshot_is_exported_bucket_by_bucket_and_not_mixed_with_the_present(stored: Stored, tmp_path: Path) -> None:
    stored.rows[keys.bucket_name(BucketId(8))] = encode(BucketNameRow(FORMAT, BucketName("other")))
    snapshot = Snapshot(FORMAT, SnapshotId(stored.put("k", b"first").id + 1), "monday", Instant(0))
    for bucket in (BUCKET_ID, BucketId(8)):
        stored.rows[keys.snapshot(bucket, "monday")] = encode(snapshot)
    stored.rows[keys.saved(keys.name(BUCKET_ID, "k"), snapshot.id)] = stored.rows[keys.live(BUCKET_ID, "k")]
    stored.put("k", b"second")
    stored.export(tmp_path, Selection(("photos",), snapshot="monday"))
    stored.export(tmp_path, Selection(("other",), snapshot="monday"))
    assert (tmp_path / "photos/k").read_bytes() == b"first"
    with pytest.raises(OtherExport):
        stored.export(tmp_path)
