"""The shards of erasure-coded blobs, and the plan that gives them their places.        Floor: model (pure).

A shard depends only on its blob and its number, and any eight different shards make the blob. The code itself is in
`mys3d.erasure`, and docs/formats/erasure-coding.md defines both.
"""

import enum
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple, NewType

import msgspec

from mys3d import limits
from mys3d.model.copies import CopyState
from mys3d.model.digest import Digest, digest_of
from mys3d.model.members import Member
from mys3d.model.names import NodeId, Partition

DirectoryId = NewType("DirectoryId", str)  # 32 hex digits, from `directory.json`; it stays when its node changes


class Form(enum.IntEnum):
    """How a referenced blob is stored. The numbers are in rows and commands."""

    COPIES = 0
    SHARDS = 1


class Goal(enum.IntEnum):
    """In which direction blobs are converted. The numbers are in rows and commands."""

    COPIES = 0  # coding is off, or no plan for this hardware survives the failures that `survive` promises
    SHARDS = 1
    NONE = 2  # shards save no space on this hardware, so every blob keeps its form


class Shard(msgspec.Struct, frozen=True):
    """One shard in memory. Its bytes never change."""

    digest: Digest  # of its blob
    number: int
    data: bytes | bytearray | memoryview
    pieces: tuple[bytes, ...]  # the digests of its 64 KiB pieces, computed when it was encoded


class ShardAt(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One shard in one directory of a node."""

    digest: Digest
    number: int
    directory: DirectoryId


class FoundShard(msgspec.Struct, frozen=True, omit_defaults=True):
    """A record of a shard that a node has found."""

    at: ShardAt
    state: CopyState  # GOOD, DAMAGED, or UNREADABLE (also in a directory that is out of service)
    path: str = ""  # of the directory


class Fingerprinted(msgspec.Struct, frozen=True, array_like=True):
    """A record of a shard, and what identifies the bytes that it can serve."""

    at: ShardAt
    fingerprint: Digest


def fingerprint_of(pieces: Iterable[bytes]) -> Digest:
    """The digest of the digests of a shard's pieces. They are in its header, so its data need not be read."""
    return digest_of(b"".join(pieces))


class ShardPlace(msgspec.Struct, frozen=True, array_like=True):
    """A directory that holds shards."""

    node: NodeId
    directory: DirectoryId
    disk: str  # as `DirectoryUsage.disk`: equal for the directories of a machine that fail together
    size_bytes: int  # what the planner counted on


class Slot(NamedTuple):
    """Where one shard of each coded blob of a partition belongs."""

    number: int
    place: ShardPlace

    def of(self, digest: Digest) -> ShardAt:
        return ShardAt(digest, self.number, self.place.directory)


Slots = tuple[Slot, ...]  # of one partition, ordered by number
ShardTable = tuple[Slots, ...]  # for each partition


@dataclass(frozen=True)
class CodingPlan:
    """The places of all shards.

    A partition is *moving* until every node that gains a slot in it has reported that it holds those shards. Meanwhile
    its coded blobs are complete only in `base`, nothing in `base` or `target` is dropped, and no blob of it is coded.
    """

    number: int  # grows with every new table, and is never used again
    survive: int  # the failures that `target` survives
    goal: Goal
    base: ShardTable  # where every coded blob is complete; equal to `target` for a partition that is not moving
    target: ShardTable
    awaited: Mapping[NodeId, frozenset[Partition]]  # the partitions that each node has yet to report; never empty sets
    origin: ShardTable = field(default=(), compare=False, repr=False)  # `base` as this plan began; empty: not known

    @cached_property
    def moving(self) -> frozenset[Partition]:
        return frozenset[Partition]().union(*self.awaited.values())

    def wanted(self, partition: Partition) -> Slots:
        """The slots that are kept and repaired: those of `base` first."""
        base = self.base[partition]
        return tuple(dict.fromkeys((*base, *self.target[partition]))) if partition in self.moving else base

    @cached_property
    def places(self) -> tuple[ShardPlace, ...]:
        """Every place with a wanted slot."""
        return places_of((*self.target, *self.base))

    @cached_property
    def nodes(self) -> frozenset[NodeId]:
        return frozenset(place.node for place in self.places)

    @cached_property
    def directories(self) -> frozenset[DirectoryId]:
        return frozenset(place.directory for place in self.places)


class InShards(msgspec.Struct, frozen=True, array_like=True):
    """Those blobs of a command that were stored as shards, in every slot of a plan, and have no copies."""

    plan_number: int
    positions: tuple[int, ...]  # in the command's list of blobs


class CodedTotals(NamedTuple):
    """The referenced blobs whose form is shards."""

    blobs_count: int = 0
    bytes_count: int = 0  # of the blobs, not of their shards


def shard_bytes(length: int) -> int:
    """The length of each shard of a blob: an eighth, rounded up to 64 bytes."""
    return -(-length // (64 * limits.data_shards_count)) * 64


def places_of(table: Iterable[Slots]) -> tuple[ShardPlace, ...]:
    """Each place once, in the order of first appearance."""
    return tuple(dict.fromkeys(slot.place for slots in table for slot in slots))


class FailureDomains:
    """What may fail at once: `survive` disks of a single machine, or else one machine and `survive - 1` disks.

    With three or more zones, a zone takes the place of the machine.
    """

    def __init__(self, members: Sequence[Member], disks: Mapping[DirectoryId, str] | None = None) -> None:
        """`members`: those that hold the shards. `disks`: as reported now; a plan has the names of its time."""
        self._disks = disks or {}
        has_zones = len({member.zone for member in members}) >= limits.replicas_max
        self.machine_of = {member.id: member.machine_key() for member in members}
        self.domain_of = {member.id: member.zone if has_zones else member.machine_key() for member in members}
        self.is_single = len(set(self.domain_of.values())) == 1

    def disk_of(self, place: ShardPlace) -> tuple[str, str]:
        return self.machine_of[place.node], self._disks.get(place.directory, place.disk)

    def survives(self, slots: Slots, survive: int) -> bool:
        """True if eight of these shards, whose numbers differ, remain after any such failures."""
        disks = Counter((self.domain_of[slot.place.node], self.disk_of(slot.place)) for slot in slots)
        lost_domains = [None] if self.is_single or not survive else {domain for domain, _ in disks}
        for lost in lost_domains:
            left = sorted((count for (domain, _), count in disks.items() if domain != lost), reverse=True)
            if sum(left[survive - (lost is not None) :]) < limits.data_shards_count:
                return False
        return bool(slots)
