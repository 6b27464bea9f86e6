"""The campaign of a full machine: its verdict, the order of its steps, and a tiny run that is killed and resumed."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from bench.disks import ROOT
from bench.full_machine import campaign, report
from bench.full_machine.state import Cost, State, load
from bench.full_machine.steps import FILTERS, INDEXES, REGISTRY, STEPS
from mys3d import limits
from tests.campaigns.sandbox import sandbox
from tests.harness.disks import NotHere
from tests.harness.waiting import eventually


def scrub(size: int, ms: float, peak_mb: int = 200) -> Cost:
    return Cost("scrub", size, size, cpu_seconds=size * ms / 1e3, peak_bytes=peak_mb * 10**6)


def sizes(size: int, index_bytes: int) -> Cost:
    return Cost("sizes", size, size, sizes={INDEXES: size * index_bytes, REGISTRY: size * 200, FILTERS: size * 30})


@pytest.mark.parametrize(
    ("costs", "fault"),
    [
        ([scrub(10_000, 1), scrub(100_000, 2), scrub(1_000_000, 2.9)], None),
        ([scrub(1_000_000, 3.1), scrub(100_000, 2)], "CPU in ms grew from 2 to 3.1"),
        ([sizes(100_000, 400), sizes(1_000_000, 700)], "the indexes grew from 400 to 700"),
        ([scrub(10_000, 1, peak_mb=513)], "the node took 513 MB"),
    ],
)
def test_it_fails_for_growth_between_large_sizes_and_for_memory(costs: list[Cost], fault: str | None) -> None:
    assert [fault in each for each in report.faults(costs)] == [True] * (fault is not None)


def test_the_extrapolation_adds_the_costs_of_blobs_bytes_and_disks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(report, "seconds_per_byte", lambda: (9e-9, 4.5e-9))
    size = 100_000
    others = [Cost("walks", size, size, cpu_seconds=20), Cost("replace", size, size, cpu_seconds=500)]
    rows = list(report.extrapolation([sizes(size, 400), scrub(size, 2), *others, scrub(1_000_000, 50)]))
    assert "| 4 TB | 1 MiB | 0.4 GB | 1.5 GB | 0.8 GB | 13 min | 39 h | 26 h |" in rows


def test_an_interrupted_step_comes_first_and_outgrown_sizes_are_skipped() -> None:
    state = State(objects_count=20, running=Cost("add", 20, 20), costs=[scrub(20, 1)])
    left = campaign.steps_left(state, [30, 10, 20], ["scrub", "gc"])
    assert left == [(20, "add"), (20, "gc"), (30, "fill"), (30, "gc"), (30, "scrub")]


def test_every_scaled_limit_exists() -> None:
    names = re.findall(r'"(\w+_\w+)"', (ROOT / "bench/full_machine/scaled/sitecustomize.py").read_text())
    assert len(names) > 30
    assert [name for name in names if not hasattr(limits, name)] == []


def test_a_directory_with_other_files_is_refused(tmp_path: Path) -> None:
    (tmp_path / "backup").mkdir()
    with pytest.raises(SystemExit, match="expected an empty directory"):
        campaign.main([str(tmp_path)])


@pytest.mark.slow
def test_a_tiny_run_is_killed_and_resumed(tmp_path: Path) -> None:
    try:
        with sandbox(tmp_path / "probe"):
            pass
    except NotHere as reason:
        pytest.skip(str(reason))
    folder = tmp_path / "machine"
    command = [sys.executable, "-m", "bench.full_machine", str(folder), "--sizes=40", "--minutes=8"]

    def has_lost_disk() -> bool:
        assert first.poll() is None
        return (cost := load(folder).running) is not None and (cost.step, cost.position) == ("replace", 1)

    with subprocess.Popen(command, cwd=ROOT) as first:
        try:
            eventually(has_lost_disk, 480, "a disk is being replaced", 0.1)
            with pytest.raises(SystemExit, match="another run"):
                campaign.main([str(folder)])
        finally:
            first.kill()
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [(each.step, each.runs_count) for each in load(folder).costs] == [
        (name, 1 + (name == "replace")) for name in STEPS
    ]
    assert "| 64 TB | large |" in done.stdout
