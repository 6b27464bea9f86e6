"""Why a node is not ready, a cluster not well, or a node still needed.        Floor: admin. Called by: status, node.

Law: no trouble has a name, an address or a number, because health checks show it to anyone. docs/operate/status.md
lists each with what helps.
"""

import enum


class Trouble(enum.StrEnum):
    """What health checks answer when they say no."""

    # This node is not ready.
    STARTING = "this node is starting"
    STOPPING = "this node is stopping"
    UNKNOWN_CLUSTER = "this node does not know its cluster yet"

    # The cluster takes no writes.
    NO_MAJORITY = "no majority of voters answers"
    NO_LEADER = "no leader is known"
    STALLED = "the leader cannot write its registry"
    LEFT_BEHIND = "this node does not keep up with the leader"
    WRONG_CLOCK = "the clock of this node differs from that of the leader"
    FEW_TAKERS = "too few nodes can take copies"

    # It takes them, and is not as safe as it should be.
    AWAY = "a node does not answer"
    CUT = "two nodes do not reach each other"
    BEHIND = "a node does not keep up with the leader"
    SKEWED = "the clocks of two nodes differ"
    UNREADABLE = "some objects cannot be read"
    MISSING = "copies are missing, and are made again"
    CHECKING = "copies are being checked"
    SHARDS_MISSING = "shards are missing, and are rebuilt"
    SHARDS_WRONG = "wrong shards were found, and are not quarantined yet"
    SHARDS_AWAY = "shards are on a disk or node that is out of reach"
    SURVIVE_UNMET = "erasure-coded objects survive fewer failures than they should"
    SHARDS_CHECKING = "shards are being checked"
    FULL = "a node takes no copies"
    DISK_OUT = "a disk is out of service"
    FEW_DISKS = "a node has too few disks for the failures that it should survive"
    SINGLE_COPIES = "some writes are on one machine only"
    DIFFERENT = "the registry of a node is not that of the others"

    # This node may not be stopped now.
    VOTE_NEEDED = "the other voters that answer are no majority: nothing could be written or read"
    SPACE_NEEDED = "too few other nodes could take copies: nothing could be written"
    WRITES_PAUSE = "reads would continue, but writes would pause: one machine may not acknowledge them alone"
    LINK_NEEDED = "two other nodes do not reach each other"
    CLOCK_NEEDED = "the clocks of two other nodes differ"
    FILLS_OTHERS = "the layout changes: new homes are being filled from it"
    OTHERS_LACK = "other nodes lack copies, which may be on it"
    ONLY_COPY = "some objects would have no copy within reach"
    SHARDS_NEEDED = "some erasure-coded objects would have fewer than eight checked shards within reach"

    # This node may not be taken away for good.
    NOT_DRAINED = "this node is not drained"
