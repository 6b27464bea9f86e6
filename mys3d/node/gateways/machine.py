"""How much of its machine a node may use, and uses.        Floor: composition root. Called by: pool, process.

Law: a limit that cannot be read does not exist; cores whose use cannot be read are not idle.
Source: proc(5); the kernel's documents on cgroup v1 and v2, and "Scheduler Statistics".
"""

import math
import os
import time
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.node.gateways.calls import Load
from mys3d.runtime.background import Pacer
from mys3d.runtime.caches import growth_bytes
from mys3d.runtime.cgroups import cgroups, memory_bytes, text_of

IS_SUPPORTED: Final = hasattr(os, "memfd_create") and hasattr(os, "sched_getaffinity")


class LoadMeter:
    """Of this process. Used on the loop."""

    def __init__(self) -> None:
        self._before = self._now()

    def take(self) -> Load:
        """The load since the last call."""
        before, self._before = self._before, self._now()
        seconds, used, waited = (max(0.0, new - old) for new, old in zip(self._before, before, strict=True))
        return Load(used / seconds, (used + waited) / seconds) if seconds else Load()

    def _now(self) -> tuple[float, float, float]:
        found = text_of(Path("/proc/thread-self/schedstat")).split()
        used = time.process_time() - Pacer.cpu_seconds  # a search yields to requests, and no gateway could share it
        return time.monotonic(), used, int(found[1]) / 1e9 if found else 0.0


class Machine:
    """The cores and the memory of this process's affinity and cgroups."""

    def __init__(self, root: Path = Path("/")) -> None:
        self._root: Final = root

    def cores(self) -> float:
        quotas = [text_of(each / "cpu.max") for each in cgroups(self._root, "")]
        groups = cgroups(self._root, "cpu")
        quotas += [text_of(each / "cpu.cfs_quota_us") + text_of(each / "cpu.cfs_period_us") for each in groups]
        shares = [int(pair[0]) / int(pair[1]) for pair in map(str.split, quotas) if pair[1:] and pair[0].isdigit()]
        return min([len(os.sched_getaffinity(0)), *shares])

    def gateways_max(self) -> int:
        """One for each further core, as far as a memory limit has room for them."""
        size = memory_bytes(self._root)
        fitting = (size - limits.gateway_node_memory_bytes - growth_bytes(size)) // limits.gateway_memory_bytes
        return max(0, min(math.floor(self.cores() - 0.5), fitting, limits.gateways_max))

    def idle_seconds(self) -> float:
        """Of the cores that this process may run on, since the machine started."""
        names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
        lines = (line.split() for line in text_of(self._root / "proc/stat").splitlines() if line.startswith("cpu"))
        cores = [line for line in lines if line[0] != "cpu"]
        if len(cores) > len(names):  # else all are ours: lxcfs lists only the container's, and numbers them from 0
            cores = [line for line in cores if line[0] in names]
        return sum(int(line[4]) + int(line[5]) for line in cores) / os.sysconf("SC_CLK_TCK")
