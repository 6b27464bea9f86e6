"""Spin-ups in tests: a peer that reports one, and disks on a clock that the test moves."""

import threading
from pathlib import Path

import trio

from mys3d.disks.spindles import Spindles
from mys3d.runtime.spin_ups import Rotation, spin_ups


async def report_spin_up(seconds: float, node: str = "peer") -> None:
    """What the pings of `node` do while its disk spins up."""
    until = trio.current_time() + seconds
    while trio.current_time() < until:
        spin_ups().hear(node, Rotation.SPINNING_UP)
        await trio.sleep(1.0)
    spin_ups().hear(node, Rotation.AWAKE)


class Bay:
    """All folders are on hard disks but those named "ssd". Waking one returns once `awake` is set."""

    def __init__(self) -> None:
        self.now = 0.0
        self.awake = threading.Event()
        self.touched: list[Path] = []
        self.spindles = Spindles(lambda folder: folder.name != "ssd", lambda: self.now, self._touch)

    def _touch(self, folder: Path) -> None:
        self.touched.append(folder)
        assert self.awake.wait(60)
