"""What the status and the admin API may ask about the MinIO volume that a node has taken over."""

from typing import Protocol

from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.imports import TakeoverState


class TakenVolume(Protocol):
    state: TakeoverState | None  # None: this node has not taken over a volume

    async def refresh(self) -> None:
        """Bring `state` up to date. Raises Rejected, Unavailable."""
        ...

    async def accept(self, job: int) -> None:
        """Accept the differences of this import. Raises Rejected, Unavailable."""
        ...


class NoTakenVolume:
    state: TakeoverState | None = None

    async def refresh(self) -> None:
        return

    async def accept(self, job: int) -> None:
        raise Rejected(Reason.NO_SUCH_IMPORT, Message("takeover.nothing-to-accept"))
