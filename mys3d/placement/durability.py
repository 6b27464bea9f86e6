"""How likely the loss of data is within a year, and how long a repair takes.

A model for comparing copies with shards, and not a promise. It assumes that:
- failures are independent: 2 % of the disks fail in a year, and 0.5 % of the machines are destroyed with their disks.
  The loss of the only machine is left out, because nothing within it helps. So all chances are lower bounds;
- the disks are full, and all as large as their average;
- a failed disk is repaired within 3 days and a machine within 7, which includes getting a replacement. Shards take
  twice as long;
- one bit in 10^15 cannot be read. That loses a blob if it is met while the blob has no copy or shard to spare.
Data is lost when a set of failures overlaps that is fatal to some partition. Such a set begins at the rate
product(rate x time to repair) x sum(1 / time to repair).
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.model.shards import FailureDomains, ShardTable
from mys3d.placement.copies import copies_per_node, replicas_count

_DATA: Final = limits.data_shards_count
_DISK: Final = (0.02, 3 / 365)  # failures in a year, and years until it is repaired
_MACHINE: Final = (0.005, 7 / 365)
_SLOWNESS_OF_SHARDS: Final = 2
_BAD_SECTORS_PER_BYTE: Final = 8e-15
_FAILURES_MAX: Final = 5  # more at once add nothing that would show
_SAMPLES_MAX: Final = 16  # of the different partitions
_FAST_BYTES_PER_SECOND: Final = 500_000_000  # that a repair reads from idle solid-state disks
_SLOW_BYTES_PER_SECOND: Final = limits.moved_bytes_per_second  # and from busy hard disks

Group = Sequence[Sequence[int]]  # for each machine, the shards of one blob on each of its disks; a copy counts as eight
Failures = tuple[int, int]  # how many machines, and how many further disks


class Risk(NamedTuple):
    """Of one way to store large blobs."""

    loss_chance: float  # in a year, by failures of disks and machines
    blob_loss_chance: float  # the same, including the loss of single blobs to unreadable sectors
    repair_seconds_least: int  # of one full disk; 0: it cannot be repaired
    repair_seconds_most: int


def risk_of_copies(machines: Sequence[Sequence[int]], survive: int) -> Risk:
    """`machines`: for each, the bytes that each of its disks holds when it is full."""
    counts = [len(disks) for disks in machines if disks]
    if not counts:
        return Risk(1.0, 1.0, 0, 0)
    replicas, disks_count = replicas_count(len(counts)), round(sum(counts) / len(counts))
    per_node = min(copies_per_node(replicas, survive), disks_count)
    homes_count = min(math.comb(len(counts), replicas), limits.partitions_count)
    groups_count = homes_count * math.comb(disks_count, per_node) ** replicas
    disk_bytes = sum(map(sum, machines)) / sum(counts)
    group = [[_DATA] * per_node] * replicas
    chances = _chances([group], groups_count, (len(counts), sum(counts)), disk_bytes, 1)
    return Risk(*chances, *_repair_seconds(disk_bytes if replicas * per_node > 1 else 0))


def risk_of_shards(table: ShardTable, domains: FailureDomains) -> Risk:
    """`domains`: of members that include the nodes of the table."""
    sizes, groups = Counter[tuple[str, str]](), dict[tuple[tuple[tuple[str, str], int], ...], None]()
    for place in dict.fromkeys(slot.place for slots in table for slot in slots):
        sizes[domains.disk_of(place)] += place.size_bytes
    for slots in table:
        groups[tuple(sorted(Counter(domains.disk_of(slot.place) for slot in slots).items()))] = None
    samples = []
    for group in list(groups)[:_SAMPLES_MAX]:
        machines: dict[str, list[int]] = {}
        for (machine, _), count in group:
            machines.setdefault(machine, []).append(count)
        samples.append(list(machines.values()))
    disk_bytes, counts = sizes.total() / len(sizes), (len({machine for machine, _ in sizes}), len(sizes))
    chances = _chances(samples, len(groups), counts, disk_bytes, _SLOWNESS_OF_SHARDS)
    shards_per_disk = len(table[0]) * len(groups) / sum(map(len, groups))  # eight are read to make those of one disk
    return Risk(*chances, *_repair_seconds(disk_bytes * max(1.0, _DATA / shards_per_disk)))


def _repair_seconds(read_bytes: float) -> tuple[int, int]:
    return math.ceil(read_bytes / _FAST_BYTES_PER_SECOND), math.ceil(read_bytes / _SLOW_BYTES_PER_SECOND)


def _chances(
    samples: Sequence[Group], groups_count: int, counts: Failures, disk_bytes: float, slowness: int
) -> tuple[float, float]:
    """`samples`: some of the `groups_count` different placements. `counts`: all machines and all disks."""
    machines_count, disks_count = counts
    fatal, bare = Counter[Failures](), Counter[Failures]()
    for group in samples:
        for failures, is_fatal in _critical_sets(group, has_others=machines_count > 1):
            (fatal if is_fatal else bare)[failures] += 1
    stored_bytes = disk_bytes * disks_count * _DATA / sum(map(sum, samples[0]))

    def sets_count(failures: Failures) -> int:
        other_disks_count = disks_count - failures[0] * disks_count // machines_count
        return max(1, math.comb(machines_count, failures[0]) * math.comb(other_disks_count, failures[1]))

    def rate(failures: Failures, found_count: int, *, needs_bad_sector: bool) -> float:
        share = min(1.0, found_count / len(samples) / sets_count(failures))  # of the blobs that such a set hits
        hitting = min(1.0, share * groups_count)  # of such sets, those that hit any; a little too many
        read_bytes = stored_bytes * share / hitting
        chance = -math.expm1(-read_bytes * _BAD_SECTORS_PER_BYTE) if needs_bad_sector else 1.0
        return sets_count(failures) * hitting * chance * _rate_of_set(failures, slowness)

    whole = sum(rate(failures, count, needs_bad_sector=False) for failures, count in fatal.items())
    sectors = sum(rate(failures, count, needs_bad_sector=True) for failures, count in bare.items())
    return -math.expm1(-whole), -math.expm1(-whole - sectors)


def _rate_of_set(failures: Failures, slowness: int) -> float:
    """In a year. With nothing to spare and nothing failed, every blob is read once in that time."""
    parts = [_MACHINE] * failures[0] + [_DISK] * failures[1]
    overlap = math.prod(rate * years * slowness for rate, years in parts)
    return overlap * sum(1 / (years * slowness) for _, years in parts) if parts else 1.0


def _critical_sets(group: Group, *, has_others: bool) -> Iterator[tuple[Failures, bool]]:
    """Each smallest set of failures that is fatal (True), and each that leaves nothing to spare (False)."""
    parts = [(count, machine, False) for machine, disks in enumerate(group) for count in disks]
    parts += [(sum(disks), machine, True) for machine, disks in enumerate(group) if has_others]
    parts.sort(key=lambda part: (-part[0], not part[2]))  # so that a machine comes before its disks

    def extend(start: int, spare: int, gone: tuple[int, ...], disks_count: int) -> Iterator[tuple[Failures, bool]]:
        if spare <= 0:
            yield (len(gone), disks_count), spare < 0
        if spare < 0 or len(gone) + disks_count == _FAILURES_MAX:
            return
        for at, (count, machine, is_whole) in enumerate(parts[start:], start):
            if machine not in gone:
                lost = (*gone, machine) if is_whole else gone
                yield from extend(at + 1, spare - count, lost, disks_count + (not is_whole))

    return extend(0, sum(map(sum, group)) - _DATA, (), 0)
