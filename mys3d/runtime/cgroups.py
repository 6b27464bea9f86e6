"""The cgroups of this process, and the memory that it may use.

Invariant: a limit that cannot be read does not exist.
Source: the kernel's documents on cgroup v1 and v2.
"""

import os
from collections.abc import Iterator
from pathlib import Path


def memory_bytes(root: Path = Path("/")) -> int:
    """The lowest of the machine's memory and the limits of the cgroups.

    Proxmox sets the limit above the cgroup that a container sees. There only lxcfs tells it, in /proc/meminfo.
    """
    files = [each / name for each in cgroups(root, "") for name in ("memory.max", "memory.high")]
    files += [each / "memory.limit_in_bytes" for each in cgroups(root, "memory")]
    sizes = [int(text) for text in map(text_of, files) if text.strip().isdigit()]
    rows = map(str.split, text_of(root / "proc/meminfo").splitlines())
    sizes += [1024 * int(row[1]) for row in rows if row[:1] == ["MemTotal:"]]
    return min([os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE"), *sizes])


def cgroups(root: Path, controller: str) -> Iterator[Path]:
    """The directories of this process's cgroup and of those above it. No controller: cgroup v2."""
    for line in text_of(root / "proc/self/cgroup").splitlines():
        _, controllers, name = line.split(":", 2)
        if controller in controllers.split(","):
            own = Path(name.lstrip("/"))
            yield from (root / "sys/fs/cgroup" / controller / each for each in (own, *own.parents))


def text_of(path: Path) -> str:
    """Empty: the kernel has no such file."""
    try:
        return path.read_text()
    except OSError:
        return ""
