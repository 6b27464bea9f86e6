"""The progress of a run that frees the space of deleted objects (duties/gc/reclaim.py)."""

import enum
from typing import Final

import msgspec

from mys3d.messages import Message, verbatim

NOTHING: Final = verbatim("")  # what a run waits for while it does not wait


class ReclaimPhase(enum.StrEnum):
    """What a run does at present."""

    NONE = "none"  # this node has begun no run since its start
    COLLECTING = "collecting"
    COMPACTING = "compacting"
    DONE = "done"


class NodeReclaim(msgspec.Struct, frozen=True):
    """One node's part of a run."""

    name: str
    freed_bytes: int  # since the run began, whatever freed them
    reclaimable_bytes: int  # that are left
    obstacles: tuple[Message, ...]  # why not everything was freed there


class ReclaimProgress(msgspec.Struct, frozen=True):
    """The present or last run of a node."""

    phase: ReclaimPhase = ReclaimPhase.NONE
    purges: bool = False
    waits_for: Message = NOTHING
    nodes: tuple[NodeReclaim, ...] = ()
    obstacles: tuple[Message, ...] = ()  # that concern all nodes
    is_complete: bool = False  # it is done, and nothing was blocked
    snapshot_count: int = 0  # deleted or overwritten objects that stay, because snapshots hold them
    snapshot_bytes: int = 0
