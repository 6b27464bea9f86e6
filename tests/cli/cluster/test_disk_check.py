"""`doctor --disks` on real file systems: it measures, stays within its bounds, and leaves nothing. Needs root."""

import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.space import reserve_bytes
from mys3d.cli.failure import Exit
from mys3d.limits import MIB
from tests.campaigns.disks import Throttle
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.software import TODAY
from tests.harness.waiting import eventually
from tests.system import test_suggestions
from tests.system.machines import BUCKET, Site, typed

pytestmark = pytest.mark.slow
site = test_suggestions.site
NewDisk = Callable[[], LoopDisk]


@pytest.fixture
def new_disk(tmp_path: Path) -> Iterator[NewDisk]:
    disks: list[LoopDisk] = []

    def mount() -> LoopDisk:
        try:
            disks.append(LoopDisk(tmp_path / f"image{len(disks)}", tmp_path / f"disk{len(disks)}", 300 * MIB))
        except NotHere as reason:
            pytest.skip(str(reason))
        return disks[-1]

    yield mount
    for disk in disks:
        if disk.is_mounted:
            disk.unmount()


@contextmanager
def throttled(disk: LoopDisk, bytes_per_second: int) -> Iterator[None]:
    """For this process and its children."""
    throttle = Throttle(f"mys3d-disk-check-{os.getpid()}")
    try:
        throttle.slow(os.getpid(), disk, bytes_per_second, 10_000)
        yield
    except NotHere as reason:
        pytest.skip(str(reason))
    finally:
        throttle.stop(disk)


def checked(*words: object) -> tuple[int, dict[str, Any]]:
    result = typed("doctor", "--disks", "--json", *words)
    return result.exit_code, json.loads(result.stdout)


def outcomes(report: dict[str, Any]) -> list[str]:
    return [each["outcome"] for each in report["disks"]]


def state_of(disk: LoopDisk) -> tuple[list[str], int]:
    return sorted(os.listdir(disk.folder)), os.statvfs(disk.folder).f_bavail


def test_a_throttled_disk_is_named_and_all_are_left_as_they_were(new_disk: NewDisk) -> None:
    disks = [new_disk() for _ in range(3)]
    before = list(map(state_of, disks))
    with throttled(disks[1], 2 * MIB):
        code, report = checked(*(disk.folder for disk in disks), disks[0].folder / "lost+found")
    assert (code, outcomes(report)) == (Exit.FAILED, ["measured"] * 3)
    assert [each.split()[0] for each in report["sentences"] if " writes " in each] == [str(disks[1].folder)]
    assert report["disks"][1]["write_bytes_per_second"] < 4 * MIB, "the page cache would be faster than the throttle"
    assert all(each["bypasses_cache"] and 0 < each["bytes_count"] < 60 * MIB for each in report["disks"])
    assert list(map(state_of, disks)) == before


@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")  # about the process that is left behind
def test_disks_that_cannot_be_measured_are_named_and_the_check_ends(
    new_disk: NewDisk, monkeypatch: pytest.MonkeyPatch
) -> None:
    full, read_only, failed, hung = (new_disk() for _ in range(4))
    usage = os.statvfs(full.folder)
    room_bytes = usage.f_bavail * usage.f_frsize - reserve_bytes(usage.f_blocks * usage.f_frsize, is_shared=True)
    subprocess.run(["fallocate", "-l", str(room_bytes - 20 * MIB), full.folder / "filler"], check=True)
    subprocess.run(["mount", "-o", "remount,ro", read_only.folder], check=True)
    failed.fail()
    code, report = checked(full.folder, read_only.folder, failed.folder)
    assert (code, outcomes(report), len(report["sentences"])) == (Exit.FAILED, ["full", "read-only", "failed"], 3)
    monkeypatch.setattr(limits, "speed_deadline_seconds", 2)
    with hung.frozen():
        assert outcomes(checked(hung.folder)[1]) == ["hung"]
    assert os.listdir(hung.folder) == ["lost+found"]


def test_the_warnings_of_the_host_are_given_without_a_node_and_a_disk_is_reported_once(new_disk: NewDisk) -> None:
    folder = new_disk().folder
    subprocess.run(["mount", "-o", "remount,nobarrier", folder], check=True)
    shown = typed("doctor", "--disks", folder, folder / "lost+found")
    assert (shown.exit_code, shown.stderr.count("measured /"), "no problem was found" in shown.stdout) == (0, 1, False)
    assert f"without write barriers, so its disk gets no cache flushes: {folder}." in shown.stderr


def test_an_empty_directory_on_the_system_disk_is_not_written_to() -> None:
    if Path("/var/tmp").stat().st_dev != Path("/").stat().st_dev:
        pytest.skip("/var/tmp is not on the system disk")
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:  # `tmp_path` is in memory
        Path(folder, "disk1").mkdir()
        assert outcomes(checked(f"{folder}/disk{{1...2}}")[1]) == ["system-disk", "failed"]
        assert os.listdir(folder) == ["disk1"]


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_after_a_signal(new_disk: NewDisk, number: signal.Signals) -> None:
    disk = new_disk()
    before, words = state_of(disk), TODAY.words("doctor", "--disks", disk.folder)
    with throttled(disk, 2 * MIB), subprocess.Popen(words, env=TODAY.environment(), start_new_session=True) as command:
        eventually(lambda: state_of(disk) != before, 60, "the scratch file takes space", 0.01)
        assert state_of(disk)[0] == before[0], "it has no name"
        with suppress(ProcessLookupError):
            os.killpg(command.pid, number)
    assert command.returncode in (Exit.INTERRUPTED, -signal.SIGKILL)
    eventually(lambda: state_of(disk) == before, 60, "its space is free")


def test_each_disk_of_a_node_is_measured_once_unless_it_has_failed_or_is_missing(new_disk: NewDisk, site: Site) -> None:
    disks, n1 = [new_disk() for _ in range(3)], site.machine()
    folders = [str(disk.folder / "blobs") for disk in disks]
    n1.serve("start", "--bucket", BUCKET, "--blobs", ",".join(folders))
    site.fill(n1, 3)
    report = checked("--data", n1.data)[1]
    assert [each["path"] for each in report["disks"]] == [*folders, str(n1.data)]
    assert outcomes(report)[:3] == ["measured"] * 3
    assert {(each["state"], each["errors_count"]) for each in n1.status()["nodes"][0]["disks"]} == {("ok", 0)}
    site.verify(n1)

    disks[1].fail()
    n1.wait_until(lambda status: any(each["state"] == "offline" for each in status["nodes"][0]["disks"]), "it fails")
    assert outcomes(checked("--data", n1.data)[1])[:3] == ["measured", "out-of-service", "measured"]

    n1.stop()
    disks[1].unmount()
    shown = n1.ask("doctor", "--disks")
    assert (shown.exit_code, os.listdir(disks[1].folder)) == (Exit.FAILED, [])
    assert f"{folders[1]} was not measured: its disk is not mounted" in shown.stdout
    assert "not checked: that a sync survives a power cut" in shown.stderr


def test_a_disk_that_is_out_of_service_is_not_measured_in_another_directory(new_disk: NewDisk, site: Site) -> None:
    disks, n1 = [new_disk() for _ in range(2)], site.machine()
    folders, n1.data = [disk.folder / "blobs" for disk in disks], disks[0].folder / "node"
    n1.settings = {**n1.settings, "MYS3D_DATA": str(n1.data)}
    n1.serve("start", "--blobs", ",".join(map(str, folders)))
    (folders[0] / identity.FILE).unlink()
    n1.wait_until(lambda status: any(each["state"] == "offline" for each in status["nodes"][0]["disks"]), "it fails")
    assert outcomes(checked("--data", n1.data)[1]) == ["out-of-service", "measured"]
    n1.stop()


def test_an_empty_argument_does_not_stand_for_the_working_directory() -> None:
    """It is usually a variable of the shell that is not set."""
    assert typed("doctor", "--disks", "").exit_code == Exit.USAGE


@pytest.mark.parametrize("words", [["/mnt/disk1"], ["--disks", "--files"], ["--disks", "--data", "/a", "/b"]])
def test_options_that_contradict_each_other_are_refused(words: list[str]) -> None:
    assert typed("doctor", *words).exit_code == Exit.USAGE
