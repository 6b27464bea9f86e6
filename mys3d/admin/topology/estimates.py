"""How long the work of a plan takes: the time of the disks, and that of the CPU for each blob that is coded.

Invariant: every cost comes from limits/estimates.py.
"""

from typing import Final, NamedTuple

import msgspec

from mys3d import limits


class Stored(msgspec.Struct, frozen=True):
    """The objects of a cluster or a node, without their copies: an estimate."""

    blobs_count: float = 0.0
    bytes_count: int = 0
    large_bytes: int = 0  # the part that is large enough for erasure coding; 0 also where that does not matter
    coded_bytes: int = 0  # the part of that which is coded
    large_count: float = 0.0  # the blobs of `large_bytes`; 0: it is not known

    @property
    def large_blob_bytes(self) -> float:
        """On average. Without any, that of large objects."""
        return self.large_bytes / self.large_count if self.large_count else limits.blob_bytes_max


class Coding(NamedTuple):
    """The part of a plan that writes shards, or copies that are decoded from them."""

    written_bytes: int = 0
    idle_seconds: float = 0.0  # of the CPU
    busy_seconds: float = 0.0  # the same, with its rests for requests

    def plus(self, other: "Coding") -> "Coding":
        return Coding(self[0] + other[0], self[1] + other[1], self[2] + other[2])


NO_CODING: Final = Coding()


def rebuilding(written_bytes: int, blob_bytes: float, stored: Stored, *, is_repair: bool) -> Coding:
    """`blob_bytes`: of the blobs that get new shards. Nodes work on the same blobs, so more of them save no time."""
    seconds = blob_bytes * (limits.rebuilt_blob_seconds / stored.large_blob_bytes + 1 / limits.rebuilt_bytes_per_second)
    rest_factor = limits.shard_repair_rest_factor if is_repair else limits.shard_move_rest_factor
    return Coding(written_bytes, seconds, seconds * (1 + rest_factor))


def converting(written_bytes: int, blob_bytes: int, stored: Stored, machines_count: int) -> Coding:
    """`blob_bytes`: of the blobs that change their form. The machines share them."""
    byte_seconds = limits.converted_blob_seconds / stored.large_blob_bytes + 1 / limits.converted_bytes_per_second
    seconds = blob_bytes * byte_seconds / max(1, machines_count)
    return Coding(written_bytes, seconds, seconds * (1 + limits.conversion_rest_factor))


def seconds_for(copied_bytes: int, stored: Stored, coding: Coding = NO_CODING) -> tuple[int, int]:
    """The shortest and the longest time that is likely. `copied_bytes` are copies, and small ones cost a seek each."""
    uncoded_count = max(0.0, stored.blobs_count - stored.coded_bytes / stored.large_blob_bytes)
    blobs_count = uncoded_count * copied_bytes / max(1, stored.bytes_count - stored.coded_bytes)
    written_bytes = copied_bytes + coding.written_bytes
    least = written_bytes / limits.copied_bytes_per_second_max + blobs_count / limits.copied_blobs_per_second_max
    most = written_bytes / limits.copied_bytes_per_second_min + blobs_count / limits.copied_blobs_per_second_min
    return int(least + coding.idle_seconds), int(most + coding.busy_seconds)
