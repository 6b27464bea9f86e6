"""The coded blobs that are known to have a wrong shard which is not quarantined yet.

A wrong shard matches the digests of its own pieces, but not its blob.
Invariant: while a blob is listed, a new read of this process decodes it and compares it with its digest, even for a
range. Source: docs/decisions/0101-wrong-shards.md.
"""

import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Final

from mys3d import limits
from mys3d.model.body import BlobRef
from mys3d.model.names import NodeId
from mys3d.model.shards import ShardAt


@dataclass(slots=True)
class Suspect:
    """What is known about one such blob."""

    # The nodes that may have a wrong shard, each with the records that were proven wrong.
    holders: dict[NodeId, tuple[ShardAt, ...]] = field(default_factory=dict)
    is_undecodable: bool = False  # no eight of the shards that were tried gave its digest
    due_at: float = -math.inf  # of the next check, on the clock of trio
    retry_seconds: float = limits.suspect_retry_seconds_min


class Suspects:
    """A node checks the listed blobs. A gateway reports its own to the node, and is sent the node's list."""

    def __init__(self) -> None:
        self.blobs: Final[dict[BlobRef, Suspect]] = {}
        self.changes_count = 0  # grows when gateways need the list again, and must forget where shards are
        self.on_added: Callable[[BlobRef, tuple[NodeId, ...]], None] = lambda _blob, _nodes: None

    def add(self, blob: BlobRef, nodes: Iterable[NodeId] = ()) -> Suspect:
        """LIMIT: a full list takes no further blob. The next read or scrub that meets it adds it again."""
        suspect = self.blobs.get(blob) or Suspect()
        for node in nodes:
            suspect.holders.setdefault(node, ())
        if blob not in self.blobs and len(self.blobs) < limits.suspect_blobs_max:
            self.blobs[blob] = suspect
            self.changes_count += 1
            self.on_added(blob, tuple(suspect.holders))
        return suspect

    def discard(self, blob: BlobRef) -> None:
        self.changes_count += self.blobs.pop(blob, None) is not None

    def note_loss(self, _digest: object) -> None:
        """A quarantined record stays in its volume, where a gateway that has located it could still read it."""
        self.changes_count += 1

    def replace(self, blobs: Iterable[BlobRef]) -> None:
        self.blobs.clear()
        self.blobs.update((blob, Suspect()) for blob in blobs)
