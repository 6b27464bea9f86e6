"""Empties the trash of what has had its days.

Invariant: the registry decides again, on its own clock, whether something is due. The queue is the only state, so a new
leader continues where the last one stopped. Between two commands requests have their turn.
"""

from functools import partial
from itertools import islice
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import Duty
from mys3d.duties.window import Timing, must_wait
from mys3d.model.cluster_time import time_for
from mys3d.model.names import BucketId, Instant
from mys3d.ports import Ports
from mys3d.registry import deleted_buckets, entries, queries, trash
from mys3d.registry.commands import ChangeSettings, PurgeBucket
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Counter

EXPIRED: Final = Counter("mys3d_trash_expired_objects_total", "Objects removed from the trash after their last day.")


def emptying_trash(ports: Ports) -> Duty:
    def rest_seconds() -> float:
        return min(limits.trash_tick_seconds, queries.settings(ports.registry.view()).day_ms / 1000)

    return Duty(
        ports,
        "trash",
        partial(expire, ports),
        rest_seconds,
        leader_only=True,
        changes=(ChangeSettings,),
        timing=Timing.FREES_SPACE,
    )


async def expire(ports: Ports) -> None:
    """Remove all objects that are due, then some buckets. Raises Rejected, Unavailable, OutcomeUnknown."""
    now, start = ports.registry.time().trusted, b""
    while ports.registry.status().is_leader:
        if await must_wait(ports, Timing.FREES_SPACE):
            return
        look = partial(trash.due, now=now, start=start, limit=limits.removed_rows_max)
        items, start = await ports.registry.scan(look)
        if not items:
            break
        items = await ports.registry.scan(partial(_had_their_days, items=items, now=now))
        for command in trash.purges(ports.registry.view(), items, only_due=True):
            before = trio.current_time()
            await ports.registry.propose(command)
            EXPIRED.add(len(command.items))
            await trio.sleep(trio.current_time() - before)
    for bucket in await ports.registry.scan(partial(_buckets_due, now=now)):
        await ports.registry.propose(PurgeBucket(bucket, only_due=True))


def _had_their_days(reader: Reader, items: list[trash.Item], now: Instant) -> list[trash.Item]:
    """The queue does not know which dates were given too early."""
    corrections = entries.clock(reader).corrections
    if not corrections:
        return items
    found = ((item, trash.find(reader, item)) for item in items)
    return [item for item, kept in found if kept and kept.expires_at <= time_for(kept.deleted_at, now, corrections)]


def _buckets_due(reader: Reader, now: Instant) -> list[BucketId]:
    found = islice(deleted_buckets.deleted(reader), limits.buckets_counted_max)
    corrections = entries.clock(reader).corrections
    over = (each.bucket.id for each in found if each.expires_at <= time_for(each.deleted_at, now, corrections))
    return list(islice((each for each in over if not deleted_buckets.has_trash(reader, each)), limits.removed_rows_max))
