"""Limits of cores and memory, as the kernel shows them."""

import os
from pathlib import Path

import pytest

from mys3d import limits
from mys3d.node.gateways.machine import LoadMeter, Machine


@pytest.mark.parametrize(
    ("groups", "files", "count"),
    [
        ("", {}, 3),
        ("0::/a/b", {"a/b/cpu.max": "max 100000", "a/cpu.max": "200000 100000", "a/memory.max": "max"}, 1),
        ("0::/", {"cpu.max": "100000 100000"}, 0),
        ("0::/", {"memory.max": 512 * limits.MIB}, 1),
        ("1:cpu,cpuacct:/docker/x", {"cpu/cpu.cfs_quota_us": 300000, "cpu/cpu.cfs_period_us": 100000}, 2),
        ("1:cpu:/", {"cpu/cpu.cfs_quota_us": -1, "cpu/cpu.cfs_period_us": 100000}, 3),
        ("4:memory:/", {"memory/memory.limit_in_bytes": 256 * limits.MIB}, 0),
    ],
)
def test_cgroups_limit_the_gateways_of_four_cores(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, groups: str, files: dict[str, object], count: int
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {0, 1, 2, 3})
    texts = {f"sys/fs/cgroup/{name}": f"{text}\n" for name, text in files.items()} | {"proc/self/cgroup": groups}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert Machine(tmp_path).gateways_max() == count


def test_only_cores_of_the_affinity_count_as_idle(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "proc").mkdir()
    own = min(os.sched_getaffinity(0))
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {own})
    (tmp_path / "proc/stat").write_text(f"cpu 1 1 1 900 0\ncpu{own} 1 1 1 150 50\ncpu99999 1 1 1 700 0\nintr 1\n")
    assert Machine(tmp_path).idle_seconds() == 2


@pytest.mark.parametrize("listed_count", [4, 2])  # with a quota, lxcfs may list fewer cores than the affinity has
def test_cores_that_lxcfs_has_renumbered_count_as_idle(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, listed_count: int
) -> None:
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: {1, 7, 10, 14})
    (tmp_path / "proc").mkdir()
    cores = "".join(f"cpu{number} 1 1 1 150 50\n" for number in range(listed_count))
    (tmp_path / "proc/stat").write_text(f"cpu  4 4 4 600 200\n{cores}intr 1\n")
    assert Machine(tmp_path).idle_seconds() == 2 * listed_count


def test_work_shows_as_load() -> None:
    meter = LoadMeter()
    sum(range(100_000))
    load = meter.take()
    assert 0 < load.used <= load.wanted
