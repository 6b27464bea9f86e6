"""A node and the processes of its scheduled backups."""

import os
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.backup.format import manifest_file
from mys3d.consensus.mirrors.mirror_set import Place
from mys3d.model.schedules import Result, Schedule, Task
from mys3d.node.backup_processes import FOLDER, BackupProcesses, Directories
from mys3d.ports.backups import Lease
from tests.node.box import until

pytestmark = pytest.mark.slow


@pytest.fixture
def mirrors(tmp_path: Path) -> list[Place]:
    folders = [tmp_path / "data", tmp_path / "second"]
    for folder in folders:
        folder.mkdir()
        (folder / "identity").touch()
    return [Place(folder / "journal", folder / "registry") for folder in folders]


@pytest.fixture
def processes(mirrors: list[Place], tmp_path: Path) -> BackupProcesses:
    (tmp_path / "failed").symlink_to("failed")  # every look at it raises an error
    return BackupProcesses(
        lambda: Directories(mirrors, [each.journal.parent for each in mirrors], [tmp_path / "failed"]), lambda: True
    )


async def prepared(processes: BackupProcesses, directory: Path) -> Schedule:
    report = await processes.test(Schedule(1, "a", str(directory), 60, 0), "", allows_root_disk=True)
    assert report.result is Result.SUCCEEDED, report
    return Schedule(1, "a", str(directory), 60, 0, mount=report.mount)


async def test_a_directory_with_other_files_fails_its_test_and_stays_as_it_is(
    processes: BackupProcesses, tmp_path: Path
) -> None:
    (tmp_path / "photos").mkdir()
    (tmp_path / "photos" / "cat.jpg").touch()
    report = await processes.test(Schedule(1, "a", str(tmp_path / "photos"), 60, 0), "", allows_root_disk=True)
    assert (report.result, "other files" in report.detail) == (Result.FAILED, True)
    assert os.listdir(tmp_path / "photos") == ["cat.jpg"]


async def test_a_run_that_hangs_is_ended_and_its_temporary_files_are_removed(
    processes: BackupProcesses, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    schedule = await prepared(processes, tmp_path / "backup")
    (tmp_path / "backup" / "backups").mkdir()
    os.mkfifo(tmp_path / "backup" / manifest_file("20260101T000000Z"))  # reading it blocks, as a dead mount does
    monkeypatch.setattr(limits, "schedule_stall_seconds", 20.0)
    report = await processes.run(Task.VERIFY, schedule, "", Lease(trio.current_time() + 60))
    assert (report.result, report.detail) == (Result.FAILED, "the run hung for 20 s, and was ended")
    assert os.listdir(tmp_path / "data" / FOLDER / "run") == []


async def test_the_reason_of_a_failed_command_is_reported(processes: BackupProcesses, tmp_path: Path) -> None:
    schedule = await prepared(processes, tmp_path / "backup")
    report = await processes.run(Task.BACKUP, schedule, "", Lease(trio.current_time() + 60))
    assert (report.result, report.detail) == (Result.FAILED, f"no node runs in {tmp_path / 'data'}")


async def test_a_run_writes_nothing_into_an_empty_mount_point(processes: BackupProcesses, tmp_path: Path) -> None:
    (tmp_path / "data" / "identity").unlink()
    report = await processes.test(Schedule(1, "a", str(tmp_path / "backup"), 60, 0), "", allows_root_disk=True)
    assert (report.result, "is its disk mounted?" in report.detail) == (Result.FAILED, True)
    assert os.listdir(tmp_path / "data") == []


async def test_a_run_that_hangs_starts_again_elsewhere_when_its_mirror_is_given_up(
    processes: BackupProcesses, mirrors: list[Place], tmp_path: Path, nursery: trio.Nursery
) -> None:
    schedule = await prepared(processes, tmp_path / "backup")
    os.mkfifo(tmp_path / "data" / "node.json")  # reading it blocks, as a dead disk does

    async def give_up() -> None:
        await until((tmp_path / "data" / FOLDER / "run").exists)
        del mirrors[0]

    nursery.start_soon(give_up)
    report = await processes.run(Task.BACKUP, schedule, "", Lease(trio.current_time() + 60))
    assert report.detail == f"no node runs in {tmp_path / 'second'}"
