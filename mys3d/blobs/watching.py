"""Probes the blob directories, and reports those that are gone or hang.

Invariant: a disk counts as hung only while another one responds.
"""

from collections.abc import Callable

import trio

from mys3d import limits
from mys3d.blobs.depots import Depots
from mys3d.blobs.serving.depot import Depot
from mys3d.messages import Message
from mys3d.runtime.ticks import next_tick


async def watch(depots: Depots, is_quiet: Callable[[], bool]) -> None:
    """Notice disks that are gone or hang, until cancelled."""
    looks: dict[Depot, int] = {}
    probe_at = 0.0
    async with trio.open_nursery() as nursery:
        while True:
            await next_tick(limits.disk_probe_seconds)
            looks = {depot: looks.get(depot, 0) + 1 for depot in depots.each if _hangs_alone(depots, depot)}
            for depot, count in looks.items():
                # Looks count as well as time: after a pause of this process, all calls have taken long.
                is_watched = count * limits.disk_probe_seconds >= limits.disk_hung_seconds / 2
                if is_watched and depot.threads.is_hung():
                    depot.directory.report_fault(Message("blobs.hung", seconds=limits.disk_hung_seconds))
            # An idle disk may hang just as well, so it has to show that it answers.
            reads = any(depot.threads.stalled_seconds() >= limits.disk_hung_seconds / 2 for depot in looks)
            is_due = bool(looks) or trio.current_time() >= probe_at or not is_quiet()
            if is_due:
                probe_at = trio.current_time() + limits.quiet_disk_seconds
            for depot in depots.each:
                if depot.offline is not None:
                    depot.threads.abandon_stalled_calls()
                elif is_due and not depot.is_probed:
                    nursery.start_soon(depot.probe, reads)
            for depot in [each for each in depots.left_open if not each.threads.is_busy()]:
                depots.left_open.remove(depot)
                nursery.start_soon(depots.close_one, depot)


def _hangs_alone(depots: Depots, depot: Depot) -> bool:
    others = (each for each in depots.lineup().serving if each.disk != depot.disk)
    return depot.offline is None and depot.is_stalled() and any(not each.is_stalled() for each in others)
