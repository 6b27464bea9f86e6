"""How much of the free space the conversion may take.

It leaves a reserve to the writes of clients. A conversion that frees space in the end may also use the reserve, but in
steps: all nodes together take at most half of what is free, and then wait until the old form has been dropped.
"""

from collections import Counter
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.messages import Message
from mys3d.model.names import GcEpoch


class Demand(NamedTuple):
    """What one blob needs of one directory or node."""

    key: str
    name: str  # for people
    size_bytes: int
    room_bytes: int  # when the batch began
    needed_bytes: int


class ConversionRoom:
    """What this node has taken in the current batch, and of the reserves in the current step."""

    def __init__(self) -> None:
        self._nodes_count = 1  # that convert at the same time
        self._epoch = GcEpoch(0)
        self._batch: Final[Counter[str]] = Counter()
        self._step: Final[Counter[str]] = Counter()
        self._step_epoch = GcEpoch(0)  # in which a reserve was last used

    def begin_batch(self, epoch: GcEpoch, nodes_count: int) -> None:
        """The demands that follow have the room of this moment."""
        self._epoch, self._nodes_count = epoch, nodes_count
        self._batch.clear()
        if epoch >= self._step_epoch + limits.conversion_step_epochs:
            self._step.clear()

    def obstacle(self, demand: Demand, *, frees_space: bool) -> Message | None:
        """Why the demand cannot be met now. None: it can."""
        if self._spares_reserve(demand):
            return None
        room_bytes, used_bytes = demand.room_bytes - self._batch[demand.key], self._step[demand.key]
        is_step_full = (
            used_bytes and 2 * self._nodes_count * (used_bytes + demand.needed_bytes) > room_bytes + used_bytes
        )
        if frees_space and is_step_full:
            return Message("shards.room-coming", place=demand.name)
        if frees_space and room_bytes - demand.needed_bytes >= limits.conversion_reserve_bytes_min:
            return None
        return Message("blobs.full", path=demand.name)

    def take(self, demand: Demand) -> None:
        if not self._spares_reserve(demand):
            self._step[demand.key] += demand.needed_bytes
            self._step_epoch = self._epoch
        self._batch[demand.key] += demand.needed_bytes

    def _spares_reserve(self, demand: Demand) -> bool:
        reserve = max(demand.size_bytes * limits.conversion_reserve_percent // 100, limits.conversion_reserve_bytes_min)
        return self._nodes_count * (self._batch[demand.key] + demand.needed_bytes) <= demand.room_bytes - reserve
