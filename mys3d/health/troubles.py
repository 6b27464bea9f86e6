"""Why a node is not ready, a cluster not well, or a node still needed.

Invariant: no trouble has a name, an address or a number, because health checks show it to anyone.
docs/reference/status.md lists each with what helps.
"""

from collections.abc import Collection
from typing import Final

from mys3d.messages import Message


class Trouble:
    """The reasons that a failed health check gives. Compare one that was received with `==`."""

    # This node is not ready.
    STARTING: Final = Message("troubles.starting")
    TAKING_OVER: Final = Message("troubles.taking-over")
    STOPPING: Final = Message("troubles.stopping")
    UNKNOWN_CLUSTER: Final = Message("troubles.unknown-cluster")

    # The cluster takes no writes.
    NO_MAJORITY: Final = Message("troubles.no-majority")
    NO_LEADER: Final = Message("troubles.no-leader")
    STALLED: Final = Message("troubles.stalled")
    LEFT_BEHIND: Final = Message("troubles.left-behind")
    WRONG_CLOCK: Final = Message("troubles.wrong-clock")
    NO_TIME: Final = Message("troubles.no-time")
    FEW_TAKERS: Final = Message("troubles.few-takers")

    # It takes them, and is not as safe as it should be.
    AWAY: Final = Message("troubles.away")
    CUT: Final = Message("troubles.cut")
    BEHIND: Final = Message("troubles.behind")
    SKEWED: Final = Message("troubles.skewed")
    UNREADABLE: Final = Message("troubles.unreadable")
    MISSING: Final = Message("troubles.missing")
    CHECKING: Final = Message("troubles.checking")
    SHARDS_MISSING: Final = Message("troubles.shards-missing")
    SHARDS_WRONG: Final = Message("troubles.shards-wrong")
    SHARDS_AWAY: Final = Message("troubles.shards-away")
    SURVIVE_UNMET: Final = Message("troubles.survive-unmet")
    SHARDS_CHECKING: Final = Message("troubles.shards-checking")
    FULL: Final = Message("troubles.full")
    DISK_OUT: Final = Message("troubles.disk-out")
    FEW_DISKS: Final = Message("troubles.few-disks")
    SINGLE_COPIES: Final = Message("troubles.single-copies")
    DIFFERENT: Final = Message("troubles.different")
    ROLLED_BACK: Final = Message("troubles.rolled-back")

    # This node may not be stopped now.
    VOTE_NEEDED: Final = Message("troubles.vote-needed")
    SPACE_NEEDED: Final = Message("troubles.space-needed")
    WRITES_PAUSE: Final = Message("troubles.writes-pause")
    LINK_NEEDED: Final = Message("troubles.link-needed")
    CLOCK_NEEDED: Final = Message("troubles.clock-needed")
    FILLS_OTHERS: Final = Message("troubles.fills-others")
    OTHERS_LACK: Final = Message("troubles.others-lack")
    ONLY_COPY: Final = Message("troubles.only-copy")
    SHARDS_NEEDED: Final = Message("troubles.shards-needed")

    # This node may not be taken away for good.
    NOT_DRAINED: Final = Message("troubles.not-drained")


ALL_TROUBLES: Final = tuple(each for each in vars(Trouble).values() if isinstance(each, Message))


def in_order(troubles: Collection[Message]) -> tuple[Message, ...]:
    """Sort troubles as they are declared, so that responses are stable."""
    return tuple(each for each in ALL_TROUBLES if each in troubles)
