"""Releases the blobs of dead bodies.

Invariant: decided from applied state alone, so that a new leader continues where the last one stopped. A dead body
keeps its names for `limits.reap_grace_ms`, so that running downloads can finish; then the names are removed, extent by
extent.
"""

from collections.abc import Sequence
from functools import partial

import trio

from mys3d import limits
from mys3d.duties.duty import Duty
from mys3d.duties.window import Timing, must_wait, window_of
from mys3d.errors import Rejected
from mys3d.model.names import BodyId, Instant
from mys3d.objects.proposals import propose_all
from mys3d.ports import Ports
from mys3d.registry import entries, queries
from mys3d.registry.bodies import bodies_dated_after
from mys3d.registry.commands import AbandonBody, AbortUpload, Command, Reap
from mys3d.registry.transaction import Reader


def reaping(ports: Ports) -> Duty:
    look = partial(reap, ports)
    return Duty(
        ports, "reaping", look, limits.reap_tick_seconds, leader_only=True, timing=Timing.FREES_SPACE, is_aligned=True
    )


async def reap(ports: Ports) -> None:
    """One step. With a maintenance window, which has to do for the whole day, larger steps while much is due."""
    if window_of(ports) is None:
        await _step(ports, limits.reap_bodies_max, 1)
        return
    while ports.registry.status().is_leader:
        if not await _step(ports, limits.reap_window_bodies_max, limits.reap_together_max):
            return


async def _step(ports: Ports, dead_max: int, together_max: int) -> bool:
    """Drop some expired bodies and uploads whose bucket was deleted; reap some bodies that have been dead long
    enough. False: there were too few to scan again at once, or the window has closed."""
    reading = ports.registry.time()

    def look(reader: Reader) -> tuple[list[Command], list[BodyId]]:
        expired, later = queries.bodies_expired(reader, reading.wall), Instant(reading.date + limits.clock_gap_ms_max)
        staged, died = bodies_dated_after(reader, later) if entries.latest(reader) > later else ([], [])
        given_up: list[Command] = [AbandonBody(body, is_expired=True) for body in expired]
        given_up += [AbandonBody(body, is_expired=False) for body in staged]
        given_up += [AbortUpload(*place) for place in queries.uploads_orphaned(reader)]
        dead = queries.bodies_dead(reader, Instant(reading.date - limits.reap_grace_ms), dead_max)
        return given_up, [body for body, _ in dead] + died + queries.leftovers(reader)

    given_up, bodies = await ports.registry.scan(look)
    for command in given_up:
        await ports.registry.propose(command)
    for start in range(0, len(bodies), together_max):
        if await must_wait(ports, Timing.FREES_SPACE):
            return False
        began = trio.current_time()
        await reap_bodies(ports, bodies[start : start + together_max])
        if together_max > 1:
            await trio.sleep(trio.current_time() - began)  # requests have their turn
    return len(given_up) + len(bodies) >= limits.reap_bodies_max and not await must_wait(ports, Timing.FREES_SPACE)


async def reap_bodies(ports: Ports, bodies: Sequence[BodyId]) -> None:
    """Their commands share syncs of the log. Raises Rejected if another node does the same, Unavailable,
    OutcomeUnknown."""
    while commands := _next_reaps(ports.registry.view(), bodies):
        for outcome in await propose_all(ports, commands, len(commands)):
            if isinstance(outcome, Rejected):
                raise outcome


def _next_reaps(reader: Reader, bodies: Sequence[BodyId]) -> list[Reap]:
    return [Reap(body, cursor) for body in bodies if (cursor := queries.reapable_from(reader, body)) is not None]
