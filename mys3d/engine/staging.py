"""The extents of a large body, named before it becomes visible.        Floor: engine. Called by: put, copy, objects.

Law: only durable blobs are staged, under epochs that are current at that moment; a failed body is dropped at once if
possible, and otherwise by the leader a day after its last extent.
"""

from collections.abc import Callable
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.intake import DurableBlobs, renewed
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable, message_of, refusal_as_cause
from mys3d.messages import Message
from mys3d.model.body import SimpleBody, StagedBody
from mys3d.model.names import BodyId, Instant
from mys3d.ports import ObjectPorts
from mys3d.registry.commands import AbandonBody, Command, StageExtent
from mys3d.registry.outcomes import Applied, BodyStaged

OLD_EPOCHS: Final = (Reason.LAYOUT_EPOCH_OLD, Reason.GC_EPOCH_OLD, Reason.CODING_PLAN_OLD)


class Staging:
    """One body being staged. Ensures that its extents are in order."""

    def __init__(self, ports: ObjectPorts) -> None:
        self.blobs_count = 0
        self._ports: Final = ports
        self._body: BodyId | None = None  # None: nothing was staged yet
        self._sequence = 0

    async def stage(self, named: DurableBlobs) -> None:
        """Stage the next blobs. Raises Unavailable, also when the outcome is unknown."""
        try:
            staged = (await name_blobs(self._ports, named, self._extent)).detail
        except Rejected as refusal:
            raise Unavailable(Message("engine.not-staged", cause=refusal_as_cause(refusal))) from refusal
        except OutcomeUnknown as doubt:  # nothing becomes visible by an extent: the whole PUT may be sent again
            raise Unavailable(Message("engine.extent-in-doubt", cause=message_of(doubt))) from doubt
        assert isinstance(staged, BodyStaged), f"an extent answers its body, found {staged}"
        self._body = staged.body
        self._sequence += 1
        self.blobs_count += len(named.blobs)

    def body(self) -> StagedBody | None:
        """What was staged. None: nothing."""
        return None if self._body is None else StagedBody(self._body, self.blobs_count)

    def _extent(self, named: DurableBlobs) -> StageExtent:
        expires_at = Instant(self._ports.clock.now() + limits.staged_lifetime_ms)
        epochs = named.layout_epoch, named.gc_epoch
        return StageExtent(self._body, self._sequence, named.blobs, *epochs, expires_at, named.shards)


async def name_blobs(ports: ObjectPorts, named: DurableBlobs, command: Callable[[DurableBlobs], Command]) -> Applied:
    """Propose a command that names new blobs, and renew epochs that became too old.

    Raises Rejected, Unavailable, OutcomeUnknown.
    """
    for _ in range(limits.commit_retries_max + 1):
        try:
            return await ports.registry.propose(command(named))
        except Rejected as refusal:
            if refusal.reason not in OLD_EPOCHS:
                raise
        named = await renewed(ports, named)
    count = limits.commit_retries_max + 1
    raise Unavailable(Message("engine.epochs-changed", count=count))


async def abandon(ports: ObjectPorts, body: SimpleBody | None) -> None:
    """Drop a staged body early. If that fails, the leader does it when the body expires."""
    if isinstance(body, StagedBody):
        with trio.move_on_after(limits.abandon_seconds), suppress(Rejected, Unavailable, OutcomeUnknown):
            await ports.registry.propose(AbandonBody(body.body, is_expired=False))
