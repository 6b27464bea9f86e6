"""The harness itself: waiting, launching, loop disks and shifted clocks."""

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
import trio

from tests.free_ports import free_port_run
from tests.harness.clocks import shifted_clock
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.nodes import Node
from tests.harness.software import FIRST, TODAY, Missing, Release, released
from tests.harness.waiting import NotInTime, eventually, pause_after, until


def test_a_wait_returns_the_first_true_value() -> None:
    values, pauses = iter([None, 0, "found", "later"]), []
    assert eventually(lambda: next(values), 60, "a value", 7, sleep=pauses.append) == "found"
    assert pauses == [7, 7]


def test_a_long_wait_looks_less_often() -> None:
    assert [pause_after(seconds) for seconds in (0, 1, 4, 10, 600)] == [0.05, 0.05, 0.2, 0.5, 0.5]


def test_a_wait_that_fails_says_for_what_and_explains() -> None:
    with pytest.raises(NotInTime, match="not within 0 s: a value\nthe log"):
        eventually(lambda: None, 0, "a value", explain=lambda: "the log")


async def test_a_wait_on_trio_looks_once_more_after_its_deadline(autojump_clock: object) -> None:
    began = trio.current_time()
    assert await until(lambda: trio.current_time() >= began + 100, 10, pause=100)
    with pytest.raises(NotInTime, match="not within 10 s: never"):
        await until(lambda: False, 10, "never", 1)


async def test_a_wait_awaits_an_async_statement_and_ends_one_that_hangs(autojump_clock: object) -> None:
    async def next_value() -> object:
        await trio.sleep(1)
        return next(values)

    values = iter([None, "found"])
    assert await until(next_value) == "found"
    with pytest.raises(NotInTime, match="not within 10 s: sleep_forever"):
        await until(trio.sleep_forever, 10)


def test_no_variable_of_the_caller_configures_the_software(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("MYS3D_PORT", "1")
    monkeypatch.setenv("PYTHONPATH", "/elsewhere")
    environment = TODAY.environment(MYS3D_ZONE="attic")
    assert "MYS3D_PORT" not in environment
    assert (environment["PYTHONPATH"], environment["MYS3D_ZONE"]) == (str(TODAY.root), "attic")


@pytest.mark.slow
def test_a_release_compiles_nothing_when_it_runs(tmp_path: Path) -> None:
    try:
        software = released(FIRST, tmp_path)
    except Missing as reason:
        pytest.skip(str(reason))
    before = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*.pyc")}
    assert len(before) == len(list(tmp_path.rglob("*.py")))
    assert "start" in software.say("--help")
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*.pyc")} == before


def test_a_release_that_git_lacks_is_missing_each_time(tmp_path: Path) -> None:
    for _ in range(2):
        with pytest.raises(Missing, match="git has no 0000000 here"):
            released(Release("0.0", "0000000", 0), tmp_path)


def test_a_shifted_process_has_another_date_and_the_same_monotonic_clock() -> None:
    try:
        settings = shifted_clock(-400 * 86400)
    except NotHere as reason:
        pytest.skip(str(reason))
    script = "import threading as t, time; time.sleep(0.01); t.Event().wait(0.01); print(time.time(), time.monotonic())"
    before = time.monotonic()
    printed = subprocess.check_output([sys.executable, "-c", script], env=TODAY.environment(**settings), timeout=60)
    wall, monotonic = map(float, printed.split())
    assert round((time.time() - wall) / 86400) == 400
    assert before <= monotonic <= time.monotonic()


@pytest.mark.slow
def test_a_node_serves_stops_and_tells_its_runs_apart(tmp_path: Path) -> None:
    node = Node("n1", tmp_path / "data", free_port_run(1), settings={"MYS3D_STATE": str(tmp_path / "state")})
    node.start()
    try:
        node.wait_until_ready()
        node.wait_until_logged("serves S3")
        node.stop()
    finally:
        node.kill()
    node.launch("start", "--no-such-flag")
    with pytest.raises(AssertionError, match=r"(?s)n1 has ended.*--no-such-flag"):
        node.wait_until_logged("serves S3")
    assert node.ended() == 2


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0, reason="mounting needs root")
def test_a_loop_disk_keeps_what_was_synced_through_a_power_cut(tmp_path: Path) -> None:
    try:
        disk = LoopDisk(tmp_path / "image", tmp_path / "a disk", 32 << 20)
    except NotHere as reason:
        pytest.skip(str(reason))
    try:
        with (disk.folder / "synced").open("wb", buffering=0) as file:
            file.write(b"kept")
            os.fsync(file.fileno())
        copy = ["unshare", "--mount", "sh", "-c", "echo; read line"]  # as the sandbox of another test may have
        with subprocess.Popen(copy, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as namespace:
            assert namespace.stdout.readline()
            disk.cut_power()
        assert (disk.folder / "synced").read_bytes() == b"kept"
        assert disk.is_mounted
    finally:
        disk.unmount()
    assert not disk.is_mounted
