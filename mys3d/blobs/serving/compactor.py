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
from mys3d.blobs.record import is_shard
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.verify import Bad
from mys3d.errors import Unavailable, own_message_of
from mys3d.messages import Message

log = structlog.get_logger("mys3d.blobs")


async def compact(
    directory: BlobDirectory,
    goal: Goal | None = None,
    seconds: float = math.inf,
    may_hurry: Callable[[], bool] = lambda: False,
) -> Message | None:
    """Empty and remove the volumes that are worth it. Return why some are left; None: none is.

    `goal`: None: as the free space demands. No further volume is begun after `seconds`. One call at a time on
    each file system: they would share one reserve. It does not rest after a step if it `may_hurry`.
    """
    storage, until, blocker = directory.storage, trio.current_time() + seconds, None
    try:
        if storage.offline is None:
            last = max(storage.volume_numbers(), default=0)  # so that it ends although more is deleted meanwhile
            while await _compact_some(directory, goal, last, until, may_hurry):
                pass
            blocker = await directory.threads.run(compaction.blocker, storage, _current_goal(directory, goal), last)
    except Unavailable as error:  # no space, or offline: a later call tries again
        log.info("blobs.not_compacted", folder=str(storage.folder), why=str(error))
        blocker = own_message_of(error)
    finally:
        storage.copied_bytes = 0
    return storage.offline or blocker


def _current_goal(directory: BlobDirectory, goal: Goal | None) -> Goal:
    return goal or compaction.background_goal(directory.storage.space())


async def _compact_some(
    directory: BlobDirectory, goal: Goal | None, last: int, until: float, may_hurry: Callable[[], bool]
) -> bool:
    """Remove what is empty, then empty some volumes; only one if that uses the reserve. False: none was chosen."""
    storage = directory.storage
    await _remove_empty(directory)  # first, since all other steps need some room
    await punch_dead(directory)  # what a hole frees is not worth any copying
    is_written = last >= max(storage.volume_numbers(), default=0)
    if is_written and await directory.threads.run(compaction.seal_early, storage, _current_goal(directory, goal)):
        return True
    for count in range(limits.compaction_volumes_max):
        number = await directory.threads.run(compaction.choose, storage, _current_goal(directory, goal), last)
        if number is None or storage.offline is not None or trio.current_time() > until:
            return count > 0 and storage.offline is None
        held_bytes = storage.index.use_of(number).held_bytes
        if count and storage.copied_bytes + held_bytes > storage.space().disk_room_bytes:
            break
        await _copy(directory, number, goal, may_hurry)
    return True


async def _remove_empty(directory: BlobDirectory) -> None:
    async with directory.freeing:
        count = await directory.threads.run(compaction.remove_empty, directory.storage)
    if count:
        log.info("blobs.compacted", folder=str(directory.folder), volumes=count)


async def _copy(directory: BlobDirectory, number: int, goal: Goal | None, may_hurry: Callable[[], bool]) -> None:
    """Copy the live records of a volume, until one is found damaged. Raises Unavailable."""
    storage, bad = directory.storage, list[Bad]()
    offset: int | None = 0
    while offset is not None and not bad:
        step = await directory.threads.run(
            compaction.copy_step, storage, directory.reads.reader, number, offset, limits.compaction_step_bytes
        )
        offset, bad = step.next_offset, step.bad
        rest_factor = 0.0 if may_hurry() else _current_goal(directory, goal).rest_factor
        await trio.sleep(rest_factor * step.bytes_count / limits.compaction_bytes_per_second)
    _quarantine(
        directory, bad or await directory.threads.run(compaction.left_behind, storage, directory.reads.reader, number)
    )
    use = storage.index.use_of(number)
    if use.held_bytes and not use.quarantined_count:  # it would be chosen again and again
        raise Unavailable(storage.offline or Message("blobs.not-emptied", number=number, path=storage.folder))


def _quarantine(directory: BlobDirectory, bad: Sequence[Bad]) -> None:
    """Quarantine damaged records and report the loss, so that repair starts: no read found them."""
    found = [each for each in bad if directory.reads.quarantine(each)]
    if not all(is_shard(each.key) for each in found):  # `on_damage` has reported the shards
        directory.world.on_loss()


async def punch_dead(directory: BlobDirectory) -> None:
    """Free the space of large forgotten blobs, where the file system can."""
    try:
        async with directory.freeing:
            if directory.offline is None and reclaiming.has_space_to_free(directory.storage):
                await directory.threads.run(reclaiming.punch_dead, directory.storage)
    except Unavailable as error:  # no space, no file descriptor, or offline: a later call, or compaction
        log.warning("blobs.not_reclaimed", folder=str(directory.folder), why=str(error))
