"""Only the kernel's word about the kernel's own time proves a clock."""

import errno
import time

import pytest

from mys3d.node import time_sync


def now_ms():
    return int(1000 * time.time())


def test_the_kernel_answers_with_its_state_and_its_time():
    before, (state, timex), after = time.time(), time_sync.read_kernel(), time.time()
    assert state in range(6)
    assert int(before) <= timex.seconds <= after


@pytest.mark.parametrize(("state", "error_ms", "is_proven"), [(0, 0, True), (5, 0, False), (0, 3_600_000, False)])
async def test_a_clock_that_is_shifted_in_this_process_is_not_proven(monkeypatch, state, error_ms, is_proven):
    timex = time_sync.read_kernel()[1]
    monkeypatch.setattr(time_sync, "read_kernel", lambda: (state, timex))
    assert await time_sync.is_synchronized(1000 * timex.seconds + error_ms) == is_proven


@pytest.mark.parametrize(
    ("script", "is_proven"),
    [("echo NTPSynchronized=yes", True), ("echo NTPSynchronized=no", False), ("exit 1", False), ("", False)],
)
async def test_in_a_sandbox_systemd_is_asked(monkeypatch, tmp_path, script, is_proven):
    def refuse():
        raise OSError(errno.EPERM, "adjtimex failed")

    if script:
        (tmp_path / "timedatectl").write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / "timedatectl").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(time_sync, "read_kernel", refuse)
    assert await time_sync.is_synchronized(now_ms()) == is_proven
