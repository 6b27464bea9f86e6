"""Probes the blob directories, and reports those that are gone or hang.

Invariant: a disk counts as hung only while another one responds.
"""

from collections.abc import Callable

import trio

from mys3d import limits
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.disks.stalls import Stall
from mys3d.messages import Message
from mys3d.runtime.ticks import next_tick


async def watch(directories: BlobDirectories, is_quiet: Callable[[], bool]) -> None:
    """Notice disks that are gone or hang, until cancelled."""
    stalls: dict[BlobDirectory, Stall] = {}
    probe_at = 0.0
    async with trio.open_nursery() as nursery:
        while True:
            await next_tick(limits.disk_probe_seconds)
            stalls = {each: stalls.get(each) or Stall() for each in directories.each if _hangs_alone(directories, each)}
            for directory, stall in stalls.items():
                stall.observe(limits.disk_probe_seconds)
                if stall.seconds >= limits.disk_hung_seconds / 2 and directory.threads.is_hung():
                    directory.monitor.report_fault(Message("blobs.hung", seconds=limits.disk_hung_seconds))
            # An idle disk may hang just as well, so it has to show that it answers.
            reads = any(each.threads.calls.stalled_seconds() >= limits.disk_hung_seconds / 2 for each in stalls)
            is_due = bool(stalls) or trio.current_time() >= probe_at or not is_quiet()
            if is_due:
                probe_at = trio.current_time() + limits.quiet_disk_seconds
            for directory in directories.each:
                if directory.offline is not None:
                    directory.threads.abandon_stalled_calls()
                elif is_due and not directory.is_probed:
                    nursery.start_soon(directory.probe, reads)
            for directory in [each for each in directories.left_open if not each.threads.is_busy()]:
                directories.left_open.remove(directory)
                nursery.start_soon(directories.close_one, directory)


def _hangs_alone(directories: BlobDirectories, directory: BlobDirectory) -> bool:
    others = (each for each in directories.lineup().serving if each.disk != directory.disk)
    return directory.offline is None and directory.is_stalled() and any(not each.is_stalled() for each in others)
