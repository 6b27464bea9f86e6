"""Measure how fast the holders of copies and shards send, and derive how much to request from them.

Invariant: a holder that stalls counts as slow for a limited time only, so it is measured again after it has recovered.
"""

from collections.abc import Awaitable, Callable, Iterable
from typing import NamedTuple

import trio

from mys3d import limits
from mys3d.ports import Bytes, ObjectPorts
from mys3d.runtime.backoff import backoff_delay


def slow_bytes_per_second() -> float:
    return limits.blob_bytes_max / limits.fetch_piece_seconds


class Capacity(NamedTuple):
    """What the holders of a blob can send."""

    stripe_bytes: int  # to request at once
    room_bytes: float  # that may be requested now, without a long queue
    overlap_bytes: float  # in flight, that keep the link busy until further requests are answered
    bytes_per_second: float  # of all together


def capacity_of(ports: ObjectPorts, holders: Iterable[str]) -> Capacity:
    """Sum up the holders whose speed was measured."""
    now, backlogs = trio.current_time(), ports.downloads.backlogs
    speeds = ((ports.pace.bytes_per_second(holder, now), holder) for holder in holders)
    known = [(max(speed, 1.0), backlogs[holder]) for speed, holder in speeds if speed is not None]
    small, fastest = limits.read_piece_bytes, max((speed for speed, _ in known), default=0.0)
    return Capacity(
        min(max(int(fastest * limits.stripe_seconds / small), 1) * small, limits.read_piece_bytes_max),
        sum(max(speed * limits.stripes_queue_seconds - each.pending_bytes, 0.0) for speed, each in known),
        sum(speed * (2 * each.shortest_seconds + limits.stripes_overlap_seconds) for speed, each in known),
        sum(speed for speed, _ in known),
    )


async def watched_fetch(
    ports: ObjectPorts,
    holder: str,
    fetch: Callable[[], Awaitable[Bytes | None]],
    wanted_bytes: int,
    patience_seconds: float,
    sample_bytes_min: int,
) -> Bytes | None:
    """Run a fetch, and record the speed of `holder`. Raises TooSlowError when it stalls.

    A response below `sample_bytes_min` mostly measures the round trip, so it only counts if it was late.
    """
    pace, backlog, scope = ports.pace, ports.downloads.backlogs[holder], trio.CancelScope()
    began, answered_before, size = trio.current_time(), backlog.answered_bytes, 0
    backlog.enter(scope, wanted_bytes, patience_seconds)
    try:
        with scope:
            data = await fetch()
            backlog.answered(size := len(data or b""), began)
            return data
        raise trio.TooSlowError
    finally:
        now, lifetime = trio.current_time(), limits.speed_lifetime_seconds
        is_sample = size >= sample_bytes_min or now - began > limits.fetch_piece_seconds
        if backlog.leave(scope, wanted_bytes, patience_seconds):
            penalty = backoff_delay(backlog.stalls_count - 1, limits.fetch_penalty_seconds, lifetime, factor=4)
            pace.fetched(holder, 0, now - began, now + penalty)
        elif is_sample and not scope.cancelled_caught:
            pace.fetched(holder, backlog.answered_bytes - answered_before, now - began, now + lifetime)
