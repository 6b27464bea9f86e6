"""The memory that a process may use."""

import os
from pathlib import Path

import pytest

from mys3d.runtime.cgroups import memory_bytes


@pytest.mark.parametrize(
    ("groups", "files"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": "4096", "memory.high": "8192"}),
        ("0::/a", {"a/memory.max": "8192", "a/memory.high": "4096"}),
        ("4:memory:/a", {"memory/a/memory.limit_in_bytes": "4096"}),
    ],
)
def test_the_lowest_limit_of_a_cgroup_or_of_one_above_it_counts(
    tmp_path: Path, groups: str, files: dict[str, str]
) -> None:
    texts = {f"sys/fs/cgroup/{name}": text for name, text in files.items()} | {"proc/self/cgroup": groups}
    for name, text in texts.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert memory_bytes(tmp_path) == 4096


def test_a_limit_that_only_meminfo_shows_counts(tmp_path: Path) -> None:
    (tmp_path / "proc").mkdir()
    (tmp_path / "proc/meminfo").write_text("MemTotal:         524288 kB\nMemFree:            1024 kB\n")
    assert memory_bytes(tmp_path) == 512 * 2**20


def test_without_cgroups_it_is_the_memory_of_the_machine(tmp_path: Path) -> None:
    assert memory_bytes(tmp_path) == os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
