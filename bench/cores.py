"""One node on one core and on all cores, with and without gateways.

python -m bench.cores --loads get:4K,put:4K,get:1M,put:1M --rounds 4

  one      no gateways, the node on the first core and the generator on the others
  alone    no gateways, all cores
  auto     the default, all cores
  split    one gateway serves every request: the node's part of the CPU is what no further core can take
  pair     two nodes without gateways, all cores

They take turns, and the table has medians. `net` is the rate as if the generator ran on another machine: the measured
one times cores / (cores - those of the generator). With `--peak`, memory is the most that ten samples a second found,
and not what is left after a slice; sampling takes CPU, so the rates of such a run are lower.
"""

import argparse
import os
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from bench.large import Side, start
from bench.small import cpu_seconds
from mys3d.bench.kinds import KINDS
from mys3d.bench.load import Bounds, run
from mys3d.bench.run import order_of
from mys3d.bench.sizes import parse_size
from mys3d.bench.workload import Load, Workload

GATEWAYS: Final = {"one": "0", "alone": "0", "auto": "auto", "split": "1", "pair": "0"}
CORES: Final = sorted(os.sched_getaffinity(0))


class Sample(NamedTuple):
    rate: float
    net: float
    node_us: float
    loop_us: float  # the part of `node_us` in the event loop's thread
    gateways_us: float
    generator_us: float
    memory_mb: float  # proportional set size of all processes
    idle_percent: float  # of one core
    foreign_percent: float  # taken by other programs or the hypervisor: with more than some, rates mean little


def children(pids: Sequence[int]) -> list[int]:
    lists = (path.read_text() for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/children"))
    return [int(child) for text in lists for child in text.split()]


def spent(nodes: Sequence[int]) -> list[float]:
    loops = sum(int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) for pid in nodes) / 1e9
    gateways = sum(map(cpu_seconds, children(nodes)))
    return [sum(map(cpu_seconds, nodes)) - gateways, loops, gateways, time.process_time()]


def idle_seconds() -> float:
    lines = Path("/proc/stat").read_text().splitlines()[1:]
    return sum(int(ticks) for core in CORES for ticks in lines[core].split()[4:6]) / os.sysconf("SC_CLK_TCK")


def memory_mb(pid: int) -> float:
    return int(Path(f"/proc/{pid}/smaps_rollup").read_text().partition("Pss:")[2].split()[0]) * 1024 / 1e6


@contextmanager
def sampled(nodes: Sequence[int], every_seconds: float | None) -> Iterator[list[float]]:
    """The memory of nodes and their gateways during the block, and after it. None: only after it."""
    found: list[float] = []
    done = threading.Event()

    def sample() -> None:
        is_done = False
        while not is_done:
            is_done = done.wait(every_seconds)
            found.append(sum(map(memory_mb, [*nodes, *children(nodes)])))

    with ThreadPoolExecutor(1) as pool:
        sampling = pool.submit(sample)
        try:
            yield found
        finally:
            done.set()
        sampling.result()


def measure(side: Side, workload: Workload, concurrency: int, seconds: float, peak: bool = False) -> Sample:
    """Raises SystemExit when a request fails."""
    os.sched_setaffinity(0, CORES[1:] if side.name == "one" else CORES)
    nodes = list(side.target.pids.values())
    phase = next(iter(workload.phases(concurrency)))
    before, idle_before, began = spent(nodes), idle_seconds(), time.monotonic()
    with sampled(nodes, 0.1 if peak else None) as memory:
        result = run(phase.connections, Bounds(seconds))
        used = [new - old for new, old in zip(spent(nodes), before, strict=True)]
        idle, elapsed = idle_seconds() - idle_before, time.monotonic() - began
    foreign = len(CORES) * elapsed - idle - sum(used) + used[1]
    count = sum(map(len, result.latencies.values()))
    if result.errors_count or not count:
        raise SystemExit(f"{side.name} {phase.name}: {dict(result.errors)}")
    taken = 0 if side.name == "one" else used[-1] / len(CORES)
    costs = (each / count * 1e6 for each in used)
    return Sample(
        count / result.seconds,
        count / (result.seconds - taken),
        *costs,
        max(memory),
        100 * idle / elapsed,
        100 * foreign / elapsed,
    )


def compare(sides: Sequence[Side], load: str, words: argparse.Namespace) -> None:
    operation, _, size = load.partition(":")
    loads = {side.name: KINDS[operation].make(side.target, Load(parse_size(size), objects=200)) for side in sides}
    found: dict[str, list[Sample]] = {side.name: [] for side in sides}
    for workload in loads.values():
        workload.prepare()
    for number in range(words.rounds):
        for side in order_of(sides, number):
            if side.name == "auto":  # gateways start, and get their connections
                measure(side, loads[side.name], words.concurrency, 1 if number else 4)
            found[side.name].append(measure(side, loads[side.name], words.concurrency, words.slice, words.peak))
    for name, samples in found.items():
        ratios = sorted(each.net / first.net for each, first in zip(samples, found[sides[0].name], strict=True))
        row = Sample(*map(statistics.median, zip(*samples, strict=True)))
        if words.peak:
            row = row._replace(memory_mb=max(each.memory_mb for each in samples))
        cells = " | ".join(f"{cell:,.0f}" for cell in row)
        print(f"| {load} | {name} | {cells} | {statistics.median(ratios):.2f} [{ratios[0]:.2f}, {ratios[-1]:.2f}] |")


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("python -m bench.cores", description=__doc__)
    parser.add_argument("--loads", default="get:4K,put:4K,get:1M,put:1M")
    parser.add_argument("--sides", default="one,alone,auto,split")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--concurrency", type=int, default=32)
    parser.add_argument("--rounds", type=int, default=4)
    parser.add_argument("--slice", type=float, default=1.5, help="seconds")
    parser.add_argument("--peak", action="store_true", help="sample the memory during each slice")
    words = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory(prefix="mys3d-cores-") as folder, ExitStack() as ending:
        sides = []
        for name in words.sides.split(","):
            os.sched_setaffinity(0, CORES[:1] if name == "one" else CORES)  # its processes inherit that
            nodes_count = 2 if name == "pair" else words.nodes
            sides.append(start(f"{name}=.", Path(folder), nodes_count, MYS3D_GATEWAYS=GATEWAYS[name]))
            ending.enter_context(sides[-1].process)  # closes its standard input, and waits
        print(f"| load | side | {' | '.join(Sample._fields)} | net, x the first [least, most] |")
        for load in words.loads.split(","):
            compare(sides, load, words)


if __name__ == "__main__":
    main(sys.argv[1:])
