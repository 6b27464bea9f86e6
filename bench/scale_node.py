"""One node of a directory: started, asked what it costs, stopped or killed, started again."""

import subprocess
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from mys3d.bench.measure import process_seconds, resident_bytes, resident_bytes_max
from mys3d.bench.sign import Keys
from mys3d.bench.target import Target
from tests.free_ports import free_port_run
from tests.harness.nodes import TIED_TO_PIPE, Node

BUCKET: Final = "scale"
KEYS: Final = Keys("scale", "scale-secret")
HOST: Final = "127.0.0.1"
_SERVES: Final = " serves S3 at "
START_SECONDS: Final = 900.0
STOP_SECONDS: Final = 120.0
_QUIET_STEP_SECONDS: Final = 1.0
_QUIET_SHARE: Final = 0.1  # of a core: a node below it does nothing but its ticks and slow walks
_QUIET_STEPS: Final = 3
_MIB: Final = 1 << 20


@dataclass(frozen=True, slots=True)
class Start:
    """From the start of the process until it says that it serves."""

    seconds: float
    cpu_seconds: float


@dataclass(frozen=True, slots=True)
class Quiet:
    """What a node did behind its start, until it had nothing more to do."""

    seconds: float
    cpu_seconds: float
    is_over: bool  # False: it still had


class RunningNode:
    """A running node. `started` tells how long that took."""

    def __init__(self, data: Path) -> None:
        self.data: Final = data
        port = self.port = free_port_run(1)  # of S3; the admin port is the next
        self.target: Target
        words = ["start", "--data", data, "--port", port, "--bind", HOST, "--name", "scale", "--log-level", "warning"]
        settings = {"S3_ACCESSKEY": KEYS.access_key, "S3_SECRETKEY": KEYS.secret_key, "MYS3D_METRICS_OPEN": "true"}
        self._node: Final = Node(data.name, data, port)
        began = time.monotonic()
        self._node.launch(*words, TIED_TO_PIPE, **settings)
        try:
            self._node.wait_until_logged(_SERVES, START_SECONDS)  # it is ready a moment before it knows its root key
        except BaseException:
            self.kill()
            raise
        self.started: Final = Start(time.monotonic() - began, process_seconds(self.pid))
        self.target = Target(data.name, (f"{HOST}:{port}",), KEYS, BUCKET, {data.name: self.pid})

    @property
    def pid(self) -> int:
        return self._node.pid

    def quiet(self, seconds_max: float) -> Quiet:
        """Wait until the node has nothing to do."""
        began, before, steps = time.monotonic(), process_seconds(self.pid), 0
        last = before
        while steps < _QUIET_STEPS and time.monotonic() < began + seconds_max:
            time.sleep(_QUIET_STEP_SECONDS)
            now = process_seconds(self.pid)
            steps = steps + 1 if now - last < _QUIET_SHARE * _QUIET_STEP_SECONDS else 0
            last = now
        idle_seconds = steps * _QUIET_STEP_SECONDS
        return Quiet(time.monotonic() - began - idle_seconds, last - before, steps == _QUIET_STEPS)

    def rss_mib(self) -> float:
        return resident_bytes(self.pid) / _MIB

    def rss_max_mib(self) -> float:
        return resident_bytes_max(self.pid) / _MIB

    def stop(self) -> None:
        """In good order: everything is flushed."""
        with suppress(subprocess.TimeoutExpired):
            self._node.interrupt(STOP_SECONDS)

    def kill(self) -> None:
        """As a crash does it."""
        self._node.kill()


def disk_bytes(folder: Path) -> int:
    """What a folder takes on the disk."""
    return sum(path.lstat().st_blocks * 512 for path in folder.rglob("*") if path.is_file())
