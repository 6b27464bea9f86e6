"""Members of the cluster and the layout that gives blobs a home.        Floor: model (pure).

Law: a node id is for ever, an address is a record; a voter is (node id, incarnation), never a node id alone.
Who votes is not a field of a member: it is the voters row, written only by Raft membership entries.
"""

import enum
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from mys3d.model.names import Epoch, Instant, LogIndex, NodeId, Partition
from mys3d.model.timeline import Recovery


class MemberState(enum.StrEnum):
    JOINING = "joining"  # a learner that holds no blobs yet
    ACTIVE = "active"
    LEAVING = "leaving"


class Intent(enum.StrEnum):
    """What an operator wants of a member that is up."""

    STAY = "stay"
    DRAIN = "drain"  # to hold nothing and have no vote, and to remain a member
    LEAVE = "leave"  # the same, and then to be no member any more
    PAUSE = "pause"  # to be away for maintenance: it keeps what it has, and is not taken for dead


class Addresses(msgspec.Struct, frozen=True, array_like=True):
    """Where others reach a node, `host:port` each."""

    s3: str
    admin: str
    peers: str


class Member(msgspec.Struct, frozen=True, array_like=True):
    """The row of one member."""

    format: int
    id: NodeId
    name: str
    incarnation: bytes  # 16 random bytes stored beside the journal: another disk is another voter
    addresses: Addresses
    zone: str
    capacity_bytes: int
    state: MemberState
    joined_at: LogIndex
    level: int = 0  # of commands that its software knows (registry/levels.py); never falls
    certificate: bytes = b""  # DER: peers accept only this one. Empty: the member runs the first release
    intent: Intent = Intent.STAY
    away_since: Instant = Instant(0)  # since when no member reaches it; stays until it has been back for a while
    is_excluded: bool = False  # it was away for too long: other members are the homes of its partitions
    former_partitions: bytes = b""  # a bit for each that it held when it was excluded; empty once it is a home again
    is_witness: bool = False  # it may vote, and holds no blobs; fixed when it joins
    machine: str = ""  # members of one zone that name the same machine fail together. Empty: it has one of its own
    is_former: bool = False  # it stands for a member from before `mys3d recover`, until that one joins with its disks

    def machine_key(self) -> str:
        """Equal for members on one machine. A machine lies in one zone, so that failure domains nest."""
        return f"{self.zone}/{self.machine}" if self.machine else self.id

    def is_staying(self) -> bool:
        """True for a member that is to keep its vote and its blobs, or to get some."""
        return self.state is not MemberState.LEAVING and self.intent in (Intent.STAY, Intent.PAUSE)

    def is_storage(self) -> bool:
        """True for a member that is to hold blobs now."""
        return self.state is MemberState.ACTIVE and self.is_staying() and not (self.is_excluded or self.is_witness)

    def awaits(self, partition: int) -> bool:
        """True when it held this partition until it was excluded, and keeps its copies because it may get it back."""
        bits = self.former_partitions
        return bool(bits) and self.is_staying() and bool(bits[partition // 8] >> partition % 8 & 1)


def removed_of(members: Iterable[Member], voters: Sequence[NodeId]) -> frozenset[NodeId]:
    """Leaving members without a vote. They, or a copy of their disks, have no access any more.

    Until then the others may need a vote to take it away.
    """
    return frozenset(member.id for member in members if member.state is MemberState.LEAVING and member.id not in voters)


def partition_bits(is_held: Sequence[bool]) -> bytes:
    """One flag for each partition, packed as in `Member.former_partitions`."""
    return sum(flag << number for number, flag in enumerate(is_held)).to_bytes(len(is_held) // 8, "little")


def partitions_of(bits: bytes) -> frozenset[Partition]:
    """The partitions whose flags are set in the result of `partition_bits`."""
    number = int.from_bytes(bits, "little")
    return frozenset(Partition(each) for each in range(8 * len(bits)) if number >> each & 1)


class SingleCopies(msgspec.Struct, frozen=True):
    """The blobs that one of two machines acknowledged alone, and that no other machine has fetched yet."""

    node: NodeId
    blobs_count: int
    bytes_count: int


class JoinOptions(msgspec.Struct, frozen=True):
    """What a joining node asks for, beyond becoming a member."""

    replaces: str = ""  # the name or id of a member that is removed in its favour
    takes_name: bool = False  # of that member
    takes_zone: bool = False
    former_id: str = ""  # the node that its directory belongs to so far
    is_witness: bool = False  # the successor of a witness is one in any case
    single_machine_writes: bool = False  # of a witness: switch this setting on
    directories: tuple[str, ...] = ()  # the ids of the blob directories that it brings along
    last_write: tuple[int, int] | None = None  # term and index in its former log; None: it has none, or may lose it
    recoveries: tuple[Recovery, ...] = ()  # of that log


PLAIN_JOIN: Final = JoinOptions()


class Layout(msgspec.Struct, frozen=True, array_like=True):
    """Partition -> ordered homes. During a transition each partition has base homes and target homes.

    `epoch` is the newest begun epoch. `sealed` is the newest epoch whose commits are refused, so a commit is
    accepted when its epoch is above `sealed` and at most `epoch`. `target` is empty outside a transition.
    `reported` lists the new homes that verified every referenced blob at or after the seal.
    """

    format: int
    epoch: Epoch
    sealed: Epoch
    seal_index: LogIndex  # 0: not sealed yet
    base: tuple[tuple[NodeId, ...], ...]  # 1,024 entries
    target: tuple[tuple[NodeId, ...], ...] = ()  # 1,024 entries, or empty
    reported: tuple[NodeId, ...] = ()

    def homes(self, partition: Partition) -> tuple[NodeId, ...]:
        """Where a write goes now: the target homes during a transition, else the base homes."""
        return self.target[partition] if self.target else self.base[partition]

    def readable(self, partition: Partition) -> tuple[NodeId, ...]:
        """Where a read looks, in order: target homes, then base homes."""
        if not self.target:
            return self.base[partition]
        target = self.target[partition]
        return target + tuple(node for node in self.base[partition] if node not in target)
