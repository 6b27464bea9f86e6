"""The tables of the campaign, and its verdict."""

import os
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import pairwise
from typing import Final

from bench.disk_model import BYTES_PER_SECOND, SEEK_SECONDS
from bench.disks import DISKS_COUNT
from bench.full_machine.state import Cost
from bench.full_machine.steps import FILTERS, INDEXES, REGISTRY, STEPS
from mys3d import limits
from mys3d.erasure import shards
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of, piece_digests

JUDGED_FROM: Final = 100_000  # blobs; with fewer, fixed costs hide any growth
GROWTH_MAX: Final = 1.5
PEAK_BYTES_MAX: Final = 512 * 10**6
_TERABYTES: Final = (4, 16, 64)
_OBJECTS: Final = {"1 MiB": limits.MIB, "large": limits.blob_bytes_max}  # with the size of their blobs
_SHARDS_COUNT: Final = 16
_KERNEL_SECONDS_PER_BYTE: Final = 1e-9  # to read from a disk or write to it, with the copy
_MB: Final = 10**6


def lines(costs: Sequence[Cost]) -> Iterator[str]:
    yield "\n| step | blobs | CPU, ms for each blob | time, ms for each blob | CPU, s | time, s | peak MB | commit |"
    yield "|---|--:|--:|--:|--:|--:|--:|---|"
    ordered = sorted(costs, key=lambda each: (list(STEPS).index(each.step), each.size))
    for cost in (each for each in ordered if not each.sizes):
        shares = (f"{seconds * 1e3 / cost.blobs_count:.3f}" for seconds in (cost.cpu_seconds, cost.seconds))
        command = f" and {cost.command_peak_bytes / _MB:.0f}" if cost.command_peak_bytes else ""
        runs = f", in {cost.runs_count} runs" if cost.runs_count > 1 else ""
        yield (
            f"| {STEPS[cost.step].title} | {cost.size:,} | {' | '.join(shares)} | {cost.cpu_seconds:,.1f} "
            f"| {cost.seconds:,.1f} | {cost.peak_bytes / _MB:.0f}{command} | {' '.join(cost.commits)}{runs} |"
        )
    yield f"\n| blobs | {INDEXES}, bytes for each blob | {REGISTRY} | {FILTERS} |\n|--:|--:|--:|--:|"
    for cost in (each for each in ordered if each.sizes):
        cells = (f"{cost.sizes[name] / cost.size:,.0f}" for name in (INDEXES, REGISTRY, FILTERS))
        yield f"| {cost.size:,} | {' | '.join(cells)} |"
    yield from extrapolation(costs)


def faults(costs: Sequence[Cost]) -> list[str]:
    """Wall time is not judged, because it depends on what else the host does."""
    found = [
        f"{cost.step} at {cost.size:,} blobs: the node took {cost.peak_bytes / _MB:.0f} MB"
        for cost in costs
        if cost.peak_bytes > PEAK_BYTES_MAX
    ]
    for step in STEPS:
        judged = (each for each in costs if each.step == step and each.size >= JUDGED_FROM)
        for small, large in pairwise(sorted(judged, key=lambda each: each.size)):
            before, after = _for_each_blob(small), _for_each_blob(large)
            found += [
                f"{step} from {small.size:,} to {large.size:,} blobs: {name} grew from {before[name]:.3g} "
                f"to {after[name]:.3g} for each blob"
                for name in before
                if after[name] > GROWTH_MAX * before[name]
            ]
    return found


def _for_each_blob(cost: Cost) -> dict[str, float]:
    totals = cost.sizes or {"CPU in ms": cost.cpu_seconds * 1e3}
    return {name: total / cost.blobs_count for name, total in totals.items()}


def extrapolation(costs: Sequence[Cost]) -> Iterator[str]:
    """From the largest size that has the needed steps. Nothing is taken to overlap: neither CPU and disks, nor the
    reads and the writes of a rebuild, nor the first disk of a scrub and those that follow it."""
    for size in sorted({each.size for each in costs}, reverse=True):
        of = {each.step: each for each in costs if each.size == size}
        if {"sizes", "walks", "scrub", "replace"} <= of.keys():
            break
    else:
        return
    scrub_cpu, rebuild_cpu = seconds_per_byte()
    yield (
        f"\nExtrapolated from {size:,} blobs, with {scrub_cpu * 1e9:.1f} ms of CPU for each MB in a scrub, "
        f"{rebuild_cpu * 1e9:.1f} ms in a rebuild, and disks of {BYTES_PER_SECOND / _MB:.0f} MB/s:\n"
    )
    yield "| Data | Objects | Memory | Indexes | Registry | Walks after a start | Scrub | Rebuild of a disk |"
    yield "|--:|---|--:|--:|--:|--:|--:|--:|"
    peak_bytes = max(each.peak_bytes for each in of.values()) + limits.buffer_budget_bytes
    for terabytes, objects in ((terabytes, objects) for terabytes in _TERABYTES for objects in _OBJECTS):
        data_bytes = terabytes * 10**12
        factor = data_bytes / _OBJECTS[objects] / size
        shard_bytes = data_bytes * _SHARDS_COUNT / limits.data_shards_count
        disks_seconds = 2 * shard_bytes / DISKS_COUNT / BYTES_PER_SECOND
        scrub = of["scrub"].cpu_seconds * factor + scrub_cpu * data_bytes + disks_seconds
        rebuild = of["replace"].cpu_seconds * factor + rebuild_cpu * data_bytes + disks_seconds
        if size * factor > limits.sorted_blobs_max:  # those that are sorted together lie far apart
            rebuild += size * factor * SEEK_SECONDS
        sizes = {name: count * factor / 1e9 for name, count in of["sizes"].sizes.items()}
        yield (  # the scrub rests for as long as it works
            f"| {terabytes} TB | {objects} | {peak_bytes / 1e9 + sizes[FILTERS]:.1f} GB | {sizes[INDEXES]:.1f} GB "
            f"| {sizes[REGISTRY]:.1f} GB | {of['walks'].cpu_seconds * factor / 60:.0f} min "
            f"| {2 * scrub / 3600:.0f} h | {rebuild / 3600:.0f} h |"
        )


def seconds_per_byte() -> tuple[float, float]:
    """The CPU time of a scrub and of a rebuild for each byte of data, from the hashes and the parity of a real blob."""
    data, data_count = os.urandom(limits.blob_bytes_max), limits.data_shards_count
    blob = BlobRef(digest_of(data), len(data))
    every = {each.number: bytes(each.data) for each in shards.encode(blob, data, range(_SHARDS_COUNT))}
    lost = range(0, _SHARDS_COUNT, DISKS_COUNT)
    left = {number: shard for number, shard in every.items() if number not in lost}
    verify = _seconds(partial(piece_digests, [data], len(data))) / len(data)
    scrubbed = 1 + _SHARDS_COUNT / data_count  # each shard, and then the data again
    scrub = _seconds(partial(shards.rebuild, blob, every, every)) / len(data)
    rebuild = _seconds(partial(shards.rebuild, blob, left, lost)) / len(data)
    return (
        scrub + scrubbed * (verify + _KERNEL_SECONDS_PER_BYTE),
        rebuild + verify + (1 + len(lost) / data_count) * _KERNEL_SECONDS_PER_BYTE,
    )


def _seconds(work: Callable[[], object]) -> float:
    def once() -> float:
        began = time.process_time()
        work()
        return time.process_time() - began

    return min(once() for _ in range(5))
