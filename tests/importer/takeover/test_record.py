"""The file that says how far a takeover has come."""

import os
from pathlib import Path

import pytest
from msgspec.structs import replace

from mys3d.errors import Rejected
from mys3d.importer.takeover.record import FORMAT, BucketSummary, Contents, Deletion, Record, Stage, load, save
from mys3d.model.imports import Totals

RECORD = Record(FORMAT, Stage.IMPORTING, 1, "activity", Contents("id", {}, "users"))


def test_a_record_that_cannot_be_understood_never_counts_as_absent(tmp_path: Path) -> None:
    assert load(tmp_path) is None
    save(tmp_path, replace(RECORD, format=FORMAT + 1))
    with pytest.raises(Rejected, match="newer release"):
        load(tmp_path)
    (tmp_path / "takeover.json").write_text("")
    with pytest.raises(Rejected, match="is damaged"):
        load(tmp_path)


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_record_that_root_writes_stays_readable_for_the_node(tmp_path: Path) -> None:
    os.chown(tmp_path, 10001, 10001)
    save(tmp_path, RECORD)
    assert (load(tmp_path), (tmp_path / "takeover.json").stat().st_uid) == (RECORD, 10001)


def test_an_older_copy_of_the_record_learns_from_the_volume_that_files_were_deleted(tmp_path: Path) -> None:
    (folder := tmp_path / ".mys3d").mkdir()
    (tmp_path / ".mys3d-deleted-files").touch()
    for stored, known in ((Deletion.NONE, Deletion.BEGUN), (Deletion.ENDED, Deletion.ENDED)):
        save(folder, replace(RECORD, stage=Stage.COMPLETE, deletion=stored))
        assert load(folder) == replace(RECORD, stage=Stage.COMPLETE, deletion=known)


@pytest.mark.parametrize(
    ("keys_counts", "is_reused"),
    [
        ((5, None, 0), True),
        ((5, None, None, 1), True),
        ((5, 0, 0, 1), True),
        ((5, None), False),
        ((5, 0, 0), False),
        ((5, 0, None), False),
        ((None, 0, 1), False),
        ((5, 4, 3), False),
    ],
)
def test_a_bucket_that_was_deleted_or_emptied_is_remembered_until_it_is_used_again(
    tmp_path: Path, keys_counts: tuple[int | None, ...], is_reused: bool
) -> None:
    buckets = [{} if count is None else {"b": BucketSummary("", "", Totals(count), 0, False)} for count in keys_counts]
    *earlier, last = (Contents("id", each, "users") for each in buckets)
    record = RECORD
    for contents in earlier:
        record = record.following("activity", contents)
    save(tmp_path, record)
    assert (load(tmp_path), record.reuses_cleared(last)) == (record, is_reused)


@pytest.mark.parametrize(
    ("stage", "versions_counts", "deletable_count"),
    [
        (Stage.COMPLETE, (5, 3), 5),
        (Stage.COMPLETE, (5, 5), 0),
        (Stage.COMPLETE, (5, None), 0),
        (Stage.COMPLETE, (None, 5), 0),
        (Stage.COMPLETE, (5, 3, 3), 0),
        (Stage.UPDATING, (5, 3, 3), 5),
        (Stage.UPDATING, (5, 3, 1), 8),
        (Stage.UPDATING, (5, None, 0), 0),
    ],
)
def test_an_update_may_delete_only_what_a_bucket_had_before_its_listed_changes(
    stage: Stage, versions_counts: tuple[int | None, ...], deletable_count: int
) -> None:
    first, *later = (
        Contents("id", {} if count is None else {"b": BucketSummary("", str(count), Totals(1, count), 0, True)}, "")
        for count in versions_counts
    )
    record = replace(RECORD, stage=stage, contents=first)
    for contents in later:
        record = replace(record, contents=contents, deletable=record.deletable_after(contents))
    assert record.accounts_for({"b": deletable_count, "other": 0})
    assert not record.accounts_for({"b": deletable_count + 1})
    assert not record.accounts_for({"other": 1})
