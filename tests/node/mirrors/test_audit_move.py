"""The audit log moves to another disk, and keeps every line."""

import errno
import os
import shutil
import time
from pathlib import Path

import pytest

from mys3d.node.mirror_lists.finding import LIST_NAME
from mys3d.node.mirrors.audit_move import AuditMove
from mys3d.node.mirrors.keeper import _newest_audit
from tests.unreadable import fail_inode

KEPT, GROWING, REMOVED, ADDED, OF_A_CRASH = (f"changes-0000000{number}-a-b-c-d.jsonl" for number in range(5))


def contents(folder: Path) -> dict[str, str]:
    return {path.name: path.read_text() for path in folder.iterdir()}


@pytest.fixture
def move(tmp_path: Path) -> AuditMove:
    for name in ("old", "new"):
        (tmp_path / name / "audit").mkdir(parents=True)
        (tmp_path / name / LIST_NAME).touch()
        for file in (KEPT, GROWING, REMOVED):
            (tmp_path / name / "audit" / file).write_text(name)
    return AuditMove(tmp_path / "old", tmp_path / "new")


def test_what_changes_during_the_copy_arrives_too_and_an_earlier_log_is_kept(move: AuditMove) -> None:
    (move.new / "audit.new").mkdir()
    (move.new / "audit.new" / OF_A_CRASH).touch()
    move.copy()
    (move.old / "audit" / GROWING).write_text("old and more")
    (move.old / "audit" / REMOVED).rename(move.old / "audit" / ADDED)
    expected = contents(move.old / "audit")
    move.switch()
    move.remove_old()
    assert contents(move.new / "audit") == expected
    assert set(contents(move.new / "audit.1").values()) == {"new"}
    assert [path.name for path in move.old.iterdir()] == [LIST_NAME]


def test_a_disk_without_room_gets_nothing(move: AuditMove, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shutil, "disk_usage", lambda _: shutil._ntuple_diskusage(100, 90, 10))
    with pytest.raises(OSError, match="too little room") as raised:
        move.copy()
    assert raised.value.errno == errno.ENOSPC and not (move.new / "audit.new").exists()


def test_an_unmounted_disk_does_not_pass_for_an_empty_log(move: AuditMove) -> None:
    move.copy()
    shutil.rmtree(move.old)
    with pytest.raises(FileNotFoundError):
        move.switch()


def test_a_log_that_cannot_be_looked_up_does_not_pass_for_an_empty_one(
    move: AuditMove, monkeypatch: pytest.MonkeyPatch
) -> None:
    move.copy()
    with monkeypatch.context() as patch, pytest.raises(OSError, match="Input/output error"):
        fail_inode(patch, move.old / "audit")
        move.switch()
    assert contents(move.new / "audit.new") == contents(move.old / "audit")


def test_the_files_of_an_operator_stay_where_they_are(move: AuditMove) -> None:
    names = ("audit/2025.pdf", "audit/changes-2025.jsonl", "audit/scans/1.png", "audit.new/a", "audit.moved/b")
    theirs = [place / name for place in (move.old, move.new) for name in names]
    for path in theirs:
        path.parent.mkdir(exist_ok=True)
        path.write_text(str(path))
    move.copy()
    move.switch()
    move.remove_old()
    assert [path.read_text() for path in theirs] == list(map(str, theirs))
    assert sorted(path.name for path in (move.old / "audit").iterdir()) == ["2025.pdf", "changes-2025.jsonl", "scans"]
    assert (move.new / "audit" / KEPT).read_text() == "old"


@pytest.mark.parametrize("steps_count", range(1, 22))
def test_after_a_crash_a_start_finds_the_whole_log_also_with_the_clock_behind(
    move: AuditMove, steps_count: int
) -> None:
    for path in (move.old / "audit").iterdir():
        os.utime(path, (time.time() + 10**8,) * 2)
    whole, step = contents(move.old / "audit"), move._step

    def crashing() -> None:
        move.is_abandoned = move.steps_count >= steps_count
        step()

    move.copy()
    move.steps_count, move._step = 0, crashing
    try:
        move.switch()
    except OSError:
        assert move.is_abandoned
    else:
        (move.old / "audit" / KEPT).unlink()  # the removal of the old log has begun
    assert contents(_newest_audit([move.old, move.new]) / "audit") == whole


def test_the_log_does_not_move_to_a_disk_on_which_it_would_be_cut(move: AuditMove, monkeypatch) -> None:
    sizes = {move.old: 10**6, move.new: 30}
    monkeypatch.setattr(shutil, "disk_usage", lambda path: shutil._ntuple_diskusage(sizes[path], 0, sizes[path]))
    with pytest.raises(OSError, match="too little room"):
        move.copy()
