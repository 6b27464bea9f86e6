"""The budget of one coded blob: its columns, and a tiny run."""

import subprocess
import sys

import pytest

from bench.blob_budget import CPU, REQUESTS, cells
from bench.disks import ROOT


def test_each_column_is_the_median_of_its_own_kind() -> None:
    costs = {"a.py:f": 10, "native:Rdict.get": 2, "t.py:start_thread_soon": 1, "native:posix.preadv": 4, CPU: 7.0}
    turns = [costs, {name: 9 * count for name, count in costs.items()}, costs]
    assert cells(turns, is_counted=True) == ["11.0", "2.0", "1.0", "4.0"]
    assert cells(turns, is_counted=False) == ["7.00"]


@pytest.mark.slow
def test_a_tiny_run_measures_every_step() -> None:
    command = [sys.executable, "-m", "bench.blob_budget", "--blobs=200"]  # CPU time comes in ticks of 10 ms
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if "name a directory on each disk" in done.stderr:
        pytest.skip(done.stderr.strip())
    assert done.returncode == 0, done.stdout + done.stderr
    rows = [line.strip("| ").split(" | ") for line in done.stdout.splitlines() if "| this |" in line]
    assert [row[0] for row in rows] == [*REQUESTS, "walks after a start", "rebuild"]
    assert all(float(row[2]) > 0 for row in rows)
