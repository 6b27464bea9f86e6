"""The lanes between members, as Raft uses them.        Floor: ports. Called by: consensus; kept by: peers."""

from typing import NamedTuple, Protocol

import msgspec

from mys3d.model.names import LogIndex, NodeId


class SnapshotFile(NamedTuple):
    """One file of a snapshot of the registry."""

    name: str
    length: int


class SnapshotOffer(msgspec.Struct, frozen=True):
    """A frozen copy of the registry that a node keeps ready while other nodes fetch pieces of it."""

    id: int
    index: LogIndex  # it holds at least what was applied up to here
    files: tuple[SnapshotFile, ...]


class Wire(Protocol):
    """The lanes to the other members, for Raft. `send` never waits; frames may be lost when a lane breaks."""

    def send(self, node: NodeId, frame: bytes) -> bool:
        """Queue `frame` (<= 1 MiB) on the control lane. False: not connected, or its queue is full."""
        ...

    def connected(self, node: NodeId) -> bool: ...

    async def open_snapshot(self, node: NodeId, since: LogIndex) -> SnapshotOffer:
        """Ask `node` for a copy of its registry at entry `since` or later. Raises Unavailable."""
        ...

    async def snapshot_piece(self, node: NodeId, snapshot: int, file: int, start: int, stop: int) -> bytes:
        """Bytes [start, stop) of a file of an offer, as `node` read them. Raises Unavailable: it has dropped the copy,
        or cannot be reached. Raises Damaged when they were changed in transit."""
        ...


class WireListener(Protocol):
    """Who receives from the lanes. What is not async is called on the loop and must not raise, block or await."""

    def on_frame(self, node: NodeId, frame: bytes) -> None: ...

    def on_connected(self, node: NodeId) -> None: ...

    def on_disconnected(self, node: NodeId) -> None: ...

    async def on_open_snapshot(self, since: LogIndex) -> SnapshotOffer:
        """Freeze a copy of the registry, or offer one of entry `since` or later that is kept. Raises Unavailable."""
        ...

    async def on_snapshot_piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        """Raises Unavailable when the copy is gone, or has no such file."""
        ...
