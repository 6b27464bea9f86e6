"""Memory that is in use moves into huge pages, and no other."""

import ctypes
import errno
import json
import mmap
import os
import subprocess
import sys
from pathlib import Path

import pytest
import trio

from mys3d import limits
from mys3d.cli.run import huge_pages

HUGE = 2 * limits.MIB
PROGRAM = """
import json, mmap
from mys3d.cli.run import huge_pages

def kib():
    lines = [line.split() for line in open("/proc/self/smaps_rollup")]
    return {name: int(value) for name, value, *_ in lines[1:]}

used, sparse = bytearray(b"abcdefgh") * (2 << 20), mmap.mmap(-1, 64 << 20, flags=mmap.MAP_PRIVATE)
sparse[:: 1 << 20] = bytes(64)
before, collapsed, after = kib(), huge_pages.collapse(), kib()
assert used == b"abcdefgh" * (2 << 20)
print(json.dumps([collapsed, after["AnonHugePages:"] << 10, (after["Rss:"] - before["Rss:"]) << 10]))
"""
on_linux = pytest.mark.skipif(sys.platform != "linux" or mmap.PAGESIZE != 4096, reason="needs Linux with 4 KiB pages")


@pytest.fixture
def settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (tmp_path / "enabled").write_text("always [madvise] never\n")
    (tmp_path / "hpage_pmd_size").write_text(f"{HUGE}\n")
    monkeypatch.setattr(huge_pages, "SETTINGS", tmp_path)
    return tmp_path


@on_linux
def test_used_memory_moves_into_huge_pages_and_the_process_hardly_grows() -> None:
    collapsed, huge, grown = json.loads(subprocess.check_output([sys.executable, "-c", PROGRAM]))
    if not collapsed:
        pytest.skip(f"Linux {os.uname().release} gives this process no huge pages")
    assert huge >= collapsed
    assert grown <= collapsed * limits.huge_pages_unused_percent_max / 100 + limits.MIB


@on_linux
def test_only_private_anonymous_ranges_that_are_resident_are_chosen() -> None:
    memory = mmap.mmap(-1, 5 * HUGE, flags=mmap.MAP_PRIVATE)
    memory.madvise(mmap.MADV_NOHUGEPAGE)  # or its first byte might make a whole range resident
    address = ctypes.addressof(ctypes.c_char.from_buffer(memory))
    first = -address % HUGE
    memory[first : first + HUGE] = bytes(HUGE)
    memory[first + HUGE : first + HUGE * 3 // 2] = bytes(HUGE // 2)
    assert not any(memory[first + 2 * HUGE : first + 3 * HUGE])  # pages that were only read take no memory
    memory[first + 3 * HUGE + mmap.PAGESIZE : first + 4 * HUGE] = bytes(HUGE - mmap.PAGESIZE)

    def chosen(kind: str) -> list[int]:
        line = f"{address:x}-{address + len(memory):x} {kind}\n".encode()
        return [(start - address - first) // HUGE for start in huge_pages.resident_ranges(line, HUGE)]

    assert chosen("rw-p 00000000 00:00 0") == chosen("rw-p 00000000 00:00 0    [heap]") == [0, 3]
    assert chosen("rw-s 00000000 00:00 0") == chosen("rw-p 00000000 fe:00 12   /a\rfile (deleted)") == []


@on_linux
def test_a_mapping_that_is_gone_meanwhile_is_left_out() -> None:
    assert list(huge_pages.resident_ranges(f"0-{HUGE:x} rw-p 00000000 00:00 0\n".encode(), HUGE)) == []


@on_linux
@pytest.mark.parametrize(("error", "calls_count"), [(errno.ENOMEM, 1), (errno.EBUSY, 1), (errno.EINVAL, 3)])
def test_a_machine_that_is_short_of_memory_is_not_asked_again(settings, monkeypatch, error, calls_count) -> None:
    calls = []

    def refuse(*arguments: object) -> int:
        calls.append(arguments)
        ctypes.set_errno(error)
        return -1

    monkeypatch.setattr(huge_pages, "resident_ranges", lambda maps, size: [HUGE, 2 * HUGE, 3 * HUGE])
    monkeypatch.setattr(huge_pages._libc, "madvise", refuse)
    assert huge_pages.collapse() == 0
    assert len(calls) == calls_count


@pytest.mark.parametrize("enabled", ["always madvise [never]\n", None])
async def test_it_ends_where_huge_pages_are_turned_off_or_unknown(settings, autojump_clock, enabled) -> None:
    if enabled is None:
        (settings / "enabled").unlink()
    else:
        (settings / "enabled").write_text(enabled)
    await huge_pages.keep_collapsing()
    assert trio.current_time() == limits.huge_pages_seconds_min


def test_a_process_that_may_not_read_its_page_table_leaves_its_memory_alone(settings, monkeypatch) -> None:
    monkeypatch.setattr(huge_pages, "PAGEMAP", settings / "hidden")
    assert huge_pages.collapse() is None


async def test_it_is_repeated_at_growing_intervals(autojump_clock, monkeypatch) -> None:
    results = [None, 0, HUGE]
    monkeypatch.setattr(huge_pages, "collapse", results.pop)
    await huge_pages.keep_collapsing()
    assert trio.current_time() == (1 + 2 + 4) * limits.huge_pages_seconds_min
