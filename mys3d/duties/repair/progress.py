"""The countdowns of the repairs and moves of this node.

The remaining work is recounted after each start. Only the total size of each running repair is saved to a file, so that
its percentage does not restart at zero. No decision depends on it.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

import msgspec

from mys3d import limits
from mys3d.duties.duty import NEVER, Duty, Load, Save
from mys3d.errors import Unavailable
from mys3d.ports import Ports
from mys3d.runtime.countdown import Countdown, Remaining

# The keys of `NodeStatus.remaining` and of the note.
SHARDS: Final = "shards"
DISK_COPIES: Final = "disk-copies"  # between the disks of this node
NODE_COPIES: Final = "node-copies"  # from other nodes


class RepairProgress:
    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        kinds = (SHARDS, DISK_COPIES, NODE_COPIES)
        self.countdowns: Final = {kind: Countdown(ports.clock.monotonic, self._on_total) for kind in kinds}
        self._saved: dict[str, int] | None = None  # None: the note is not loaded yet
        self._wake: Callable[[], None] = lambda: None

    def remaining(self) -> dict[str, Remaining]:
        """Of the kinds that have something left."""
        return {kind: found for kind, each in self.countdowns.items() if (found := each.remaining()).left_bytes}

    def keeping(self, load: Load, save: Save) -> Duty:
        """The duty that keeps the note."""

        async def look() -> None:
            if self._saved is None:
                text, self._saved = await load(), {}
                with suppress(msgspec.DecodeError):  # the percentages begin at zero
                    self._saved = msgspec.json.decode(text or b"{}", type=dict[str, int])
                for kind, each in self.countdowns.items():
                    each.resume(min(self._saved.get(kind, 0), 2**62))
            if (totals := self._totals()) != self._saved:
                with suppress(Unavailable):  # the next change tries again
                    await save(msgspec.json.encode(totals))
                    self._saved = totals

        duty = Duty(self._ports, "repair-progress", look, NEVER, pace_seconds=limits.progress_note_seconds)
        self._wake = duty.wake
        duty.wake()
        return duty

    def _totals(self) -> dict[str, int]:
        totals = {kind: each.total_bytes for kind, each in self.countdowns.items()}
        return {kind: size for kind, size in totals.items() if size >= limits.progress_noted_bytes_min}

    def _on_total(self) -> None:
        if self._totals() != self._saved:
            self._wake()
