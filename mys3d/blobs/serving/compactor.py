"""Frees the space of deleted blobs in one blob directory: runs the steps of `compaction` in threads, and paces them.

Invariant: it ends although more is deleted meanwhile, and a damaged record is quarantined instead of being copied.
"""

import math
from collections.abc import Callable, Sequence

import structlog
import trio

from mys3d import limits
from mys3d.blobs import compaction, reclaiming
from mys3d.blobs.compaction import Goal
from mys3d.blobs.index import IndexLost
from mys3d.blobs.record import is_shard
from mys3d.blobs.serving.depot import Depot
from mys3d.blobs.verify import Bad
from mys3d.errors import Unavailable, message_of
from mys3d.messages import Message

log = structlog.get_logger("mys3d.blobs")


async def compact(
    depot: Depot, goal: Goal | None = None, seconds: float = math.inf, may_hurry: Callable[[], bool] = lambda: False
) -> Message | None:
    """Empty and remove the volumes that are worth it. Return why some are left; None: none is.

    `goal`: None: as the free space demands. No further volume is begun after `seconds`. One call at a time on
    each file system: they would share one reserve. It does not rest after a step if it `may_hurry`.
    """
    directory, until, blocker = depot.directory, trio.current_time() + seconds, None
    try:
        if directory.offline is None:
            last = max(directory.volume_numbers(), default=0)  # so that it ends although more is deleted meanwhile
            while await _compact_some(depot, goal, last, until, may_hurry):
                pass
            blocker = await depot.threads.run(compaction.blocker, directory, _current_goal(depot, goal), last)
    except IndexLost as error:
        directory.monitor.report_index(error)
    except Unavailable as error:  # no space, or offline: a later call tries again
        log.info("blobs.not_compacted", folder=str(directory.folder), why=str(error))
        blocker = message_of(error)
    finally:
        directory.copied_bytes = 0
    return directory.offline or blocker


def _current_goal(depot: Depot, goal: Goal | None) -> Goal:
    return goal or compaction.background_goal(depot.directory.space())


async def _compact_some(
    depot: Depot, goal: Goal | None, last: int, until: float, may_hurry: Callable[[], bool]
) -> bool:
    """Remove what is empty, then empty some volumes; only one if that uses the reserve. False: none was chosen."""
    directory = depot.directory
    await _remove_empty(depot)  # first, since all other steps need some room
    await punch_dead(depot)  # what a hole frees is not worth any copying
    is_written = last >= max(directory.volume_numbers(), default=0)
    if is_written and await depot.threads.run(compaction.seal_early, directory, _current_goal(depot, goal)):
        return True
    for count in range(limits.compaction_volumes_max):
        number = await depot.threads.run(compaction.choose, directory, _current_goal(depot, goal), last)
        if number is None or directory.offline is not None or trio.current_time() > until:
            return count > 0 and directory.offline is None
        held_bytes = directory.index.use_of(number).held_bytes
        if count and directory.copied_bytes + held_bytes > directory.space().disk_room_bytes:
            break
        await _copy(depot, number, goal, may_hurry)
    return True


async def _remove_empty(depot: Depot) -> None:
    async with depot.freeing:
        count = await depot.threads.run(compaction.remove_empty, depot.directory)
    if count:
        log.info("blobs.compacted", folder=str(depot.folder), volumes=count)


async def _copy(depot: Depot, number: int, goal: Goal | None, may_hurry: Callable[[], bool]) -> None:
    """Copy the live records of a volume, until one is found damaged. Raises Unavailable."""
    directory, bad = depot.directory, list[Bad]()
    offset: int | None = 0
    while offset is not None and not bad:
        step = await depot.threads.run(
            compaction.copy_step, directory, depot.reads.reader, number, offset, limits.compaction_step_bytes
        )
        offset, bad = step.next_offset, step.bad
        rest_factor = 0.0 if may_hurry() else _current_goal(depot, goal).rest_factor
        await trio.sleep(rest_factor * step.bytes_count / limits.compaction_bytes_per_second)
    _quarantine(depot, bad or await depot.threads.run(compaction.left_behind, directory, depot.reads.reader, number))
    use = directory.index.use_of(number)
    if use.held_bytes and not use.quarantined_count:  # it would be chosen again and again
        raise Unavailable(directory.offline or Message("blobs.not-emptied", number=number, path=directory.folder))


def _quarantine(depot: Depot, bad: Sequence[Bad]) -> None:
    """Quarantine damaged records and report the loss, so that repair starts: no read found them."""
    found = [each for each in bad if depot.reads.quarantine(each)]
    if not all(is_shard(each.key) for each in found):  # `on_damage` has reported the shards
        depot.world.on_loss()


async def punch_dead(depot: Depot) -> None:
    """Free the space of large forgotten blobs, where the file system can."""
    try:
        async with depot.freeing:
            if depot.directory.offline is None and reclaiming.has_space_to_free(depot.directory):
                await depot.threads.run(reclaiming.punch_dead, depot.directory)
    except IndexLost as error:
        depot.monitor.report_index(error)
    except Unavailable as error:  # no space or no file descriptor: a later call, or compaction
        log.warning("blobs.not_reclaimed", folder=str(depot.folder), why=str(error))
