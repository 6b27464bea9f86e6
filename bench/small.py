"""Small requests: the CPU of each, several checkouts side by side.

python -m bench.small --target before=../old --target after=. --rounds 80

Each target is a cluster of its own, made from a checkout. They take turns in slices of a fifth of a second, forth and
back, and the table shows what a request cost in the cheapest tenth of the slices: what else the machine does makes
requests dearer, and never cheaper. CPU is the kernel's account of every node, to the nanosecond.
"""

import argparse
import statistics
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from bench.large import Side, start, stop_all
from mys3d.bench.figures import ratio_of_pairs
from mys3d.bench.kinds import KINDS
from mys3d.bench.load import Bounds, run
from mys3d.bench.measure import family_of
from mys3d.bench.run import order_of
from mys3d.bench.sizes import parse_size
from mys3d.bench.workload import Load, Workload
from mys3d.cli.admin_client import ask_any

_CPU_CLOCK: Final = 2  # CPUCLOCK_SCHED of the kernel: what a process has run so far


def cpu_seconds(pid: int) -> float:
    """User and system seconds of a process and its descendants so far. Raises OSError when it is gone."""
    return sum(time.clock_gettime((~each << 3) | _CPU_CLOCK) for each in family_of(pid))


def cost(side: Side, workload: Workload, concurrency: int, seconds: float) -> float:
    """Microseconds a request, of all nodes together, in one slice. Raises SystemExit when a request fails."""
    pids, found = side.target.pids.values(), 0.0
    for phase in workload.phases(concurrency):  # what it puts in place before is not measured
        before = sum(map(cpu_seconds, pids))
        result = run(phase.connections, Bounds(seconds))
        spent = sum(map(cpu_seconds, pids)) - before
        count = sum(map(len, result.latencies.values()))
        if result.errors_count or not count:
            raise SystemExit(f"{side.name} {phase.name}: {dict(result.errors)}")
        found += spent / count * 1e6
    return found


def least(costs: Sequence[float]) -> float:
    """The median of the cheapest fifth."""
    return statistics.median(sorted(costs)[: max(1, len(costs) // 5)])


def line(operation: str, sides: Sequence[str], costs: Sequence[Sequence[float]]) -> str:
    """A row of the table: each target, and how it compares with the first."""
    first = least(costs[0])
    found = zip(sides, map(least, costs), strict=True)
    return f"{operation:8} " + "   ".join(f"{name} {us:.1f} us ({us / first:.3f})" for name, us in found)


def paired(sides: Sequence[str], costs: Sequence[Sequence[float]]) -> str:
    """Each further target against the first, over all slices, with a 95 % interval."""
    first, texts = [(cost, 1.0) for cost in costs[0]], []
    for name, own in zip(sides[1:], costs[1:], strict=True):
        ratio = ratio_of_pairs([(cost, 1.0) for cost in own], first)
        interval = "" if ratio.low is None else f" [{ratio.low:.3f}, {ratio.high:.3f}]"
        texts.append(f"   all slices: {name} {ratio.value:.3f}{interval}")
    return "".join(texts)


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.small", description=__doc__)
    parser.add_argument("--target", action="append", required=True, help="NAME=CHECKOUT[@PYTHON]")
    parser.add_argument("--operations", default="head,get,put,list,delete")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--size", type=parse_size, default=4096, help="of the objects")
    parser.add_argument("--concurrency", type=int, default=8)
    parser.add_argument("--rounds", type=int, default=80)
    parser.add_argument("--slice", type=float, default=0.2, help="seconds")
    parser.add_argument("--snapshots", action="store_true", help="take one before each slice; at most 256 in all")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    with tempfile.TemporaryDirectory(prefix="mys3d-small-") as folder:
        sides: list[Side] = []
        try:
            sides.extend(start(text, Path(folder), words.nodes) for text in words.target)
            for operation in words.operations.split(","):
                load = Load(words.size, objects=200, slice_seconds=words.slice)
                loads = {side.name: KINDS[operation].make(side.target, load) for side in sides}
                found: dict[str, list[float]] = {side.name: [] for side in sides}
                for workload in loads.values():
                    workload.prepare()
                for number in range(words.rounds):
                    for side in order_of(sides, number):
                        if words.snapshots:
                            taken = {"bucket": side.target.bucket, "name": f"{operation}-{number}"}
                            ask_any(Path(folder, side.name), "POST", "/snapshot-create", taken)
                        found[side.name].append(cost(side, loads[side.name], words.concurrency, words.slice))
                table = list(found), list(found.values())
                print(line(operation, *table) + paired(*table), flush=True)
        finally:
            stop_all(sides)


if __name__ == "__main__":
    main(sys.argv[1:])
