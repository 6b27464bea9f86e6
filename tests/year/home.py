"""A site at which the hours pass as fast as its node can do their work.

Invariant: the clocks move only while the node is idle. Otherwise a request or a disk would seem to hang for hours.
"""

import resource
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from tests.harness.clocks import DrivenClock
from tests.harness.waiting import eventually
from tests.operator.judge import DAY
from tests.operator.site import Machine, Site

WORK_SECONDS_MAX: Final = 600.0
LOOK_SECONDS: Final = 0.01
IDLE_LOOKS_COUNT: Final = 4
# The load is small. With these, the caches and the log in memory are full within weeks, and only a leak keeps growing.
MEMORY_BYTES: Final = 2 << 30
LOG_ENTRIES_COUNT: Final = 500


class Home(Site):
    def __init__(self, top: Path) -> None:
        super().__init__(top)
        resource.setrlimit(resource.RLIMIT_RSS, (MEMORY_BYTES, MEMORY_BYTES))  # the node sizes its caches by it
        self._clock = DrivenClock(top / "clock")

    def go_to(self, machine: Machine, hour: int, minute: int = 0) -> None:
        """Let the time pass until that time of day in UTC comes next, and the node do what is due then."""
        wait_until_idle(machine)
        self.skipped_seconds += (3600 * hour + 60 * minute - int(self.now())) % DAY
        self._clock.shift(self.skipped_seconds)
        if machine.node.is_running:
            machine.node.is_ready()  # the request wakes it, so that it notices its timers
            wait_until_idle(machine)

    def _settings(self, machine: Machine) -> dict[str, str]:
        return super()._settings(machine) | {"MYS3D_LOG_KEEP_ENTRIES": str(LOG_ENTRIES_COUNT)}

    def _time_settings(self, machine: Machine) -> dict[str, str]:
        return self._clock.settings


def wait_until_idle(machine: Machine) -> None:
    """Wait until no thread of the node has run at several looks in a row, and it has no child such as a backup."""
    if not machine.node.is_running:
        return

    def stays_idle() -> bool:
        for _ in range(IDLE_LOOKS_COUNT):
            if _is_busy(machine.node.pid):
                return False
            time.sleep(LOOK_SECONDS)
        return True

    eventually(stays_idle, WORK_SECONDS_MAX, "the node is idle", 2 * LOOK_SECONDS, explain=machine.node.log_tail)


def _is_busy(pid: int) -> bool:
    with suppress(FileNotFoundError, ProcessLookupError):  # a thread has just ended
        for thread in Path(f"/proc/{pid}/task").iterdir():
            state = (thread / "stat").read_text().rpartition(") ")[2][0]
            if state in "RD" or (thread / "children").read_text():
                return True
        return False
    return True
