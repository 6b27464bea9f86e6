"""Large objects on one machine with four disks: erasure coding beside MinIO and beside three copies.

python -m bench.coded_disks --streams 1,4 --rounds 6

The targets share the disks of `bench.disks`, and take turns, forth and back. In its turn a target takes new objects,
serves each of them twice, and deletes them. The first GET reads from the disks; the second may find the page cache. One
more round comes first and does not count. It leaves one object behind, because a node of mys3d computes its coding plan
again whenever it gets its first coded blob or loses its last. Rates are compared with the first target, round by round.
"""

import argparse
import os
import sys
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from bench.disks import ROOT, chosen_disks, fresh, minio_on, serve
from bench.large import STRIDE, Cell, Sample, delete, measure
from mys3d.bench.figures import ratio_of_pairs, ratio_of_sums
from mys3d.bench.run import order_of
from mys3d.bench.sizes import parse_size
from mys3d.bench.target import Target

STEPS: Final = {"PUT": "put", "first GET": "get", "second GET": "get"}
_HEAD: Final = "| request | connections | target | MB/s | x first | CPU, ns/B | RSS, MiB |"


def cells(samples: Sequence[Sample], first: Sequence[Sample]) -> str:
    """The rate of a target, its ratio to that of the first one with a 95 % interval, its CPU and its memory."""
    own, other = ([(each.bytes / 1e6, each.seconds) for each in some] for some in (samples, first))
    ratio = ratio_of_pairs(own, other)
    interval = "" if ratio.low is None else f" [{ratio.low:.2f}, {ratio.high:.2f}]"
    cost = ratio_of_sums([(sum(each.nodes.values()) * 1e9, each.bytes) for each in samples])
    rss_mib = max(each.rss_mib for each in samples)
    return f"{ratio_of_sums(own).value:.0f} | {ratio.value:.2f}{interval} | {cost.value:.2f} | {rss_mib:.0f}"


def rows(targets: Sequence[Target], size: int, streams: int, count: int, rounds: int) -> Iterator[str]:
    found: dict[tuple[str, str], list[Sample]] = {(step, target.name): [] for step in STEPS for target in targets}
    for number in range(rounds + 1):
        for target in order_of(targets, number):
            for step, operation in STEPS.items():
                found[step, target.name].append(measure(target, {}, Cell(operation, size, streams), "coded", count))
            if not number:
                measure(target, {}, Cell("put", STRIDE, 1), "kept", 1)
            delete(target, "coded", count)
    for (step, name), samples in found.items():
        yield f"| {step} | {streams} | {name} | {cells(samples[1:], found[step, targets[0].name][1:])} |"


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.coded_disks", description=__doc__)
    parser.add_argument("--disks", nargs="+", type=Path, help="a directory on each disk, in place of loop devices")
    parser.add_argument("--before", type=Path, help="another checkout, which takes the place of the three copies")
    parser.add_argument("--size", type=parse_size, default=64 << 20)
    parser.add_argument("--streams", default="1,4")
    parser.add_argument("--bytes", type=parse_size, default=128 << 20, help="of one turn; at least a body a stream")
    parser.add_argument("--rounds", type=int, default=6)
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    with ExitStack() as stack:
        disks = chosen_disks(words.disks, stack)
        targets = [*minio_on(disks, stack), serve("coded", ROOT, fresh(disks, stack), stack, MYS3D_ERASURE_CODING="on")]
        name, checkout, coding = ("before", words.before, "on") if words.before else ("copies", ROOT, "off")
        targets.append(serve(name, checkout, fresh(disks, stack), stack, MYS3D_ERASURE_CODING=coding))
        print(_HEAD, "|---|--:|---|--:|--:|--:|--:|", sep="\n")
        for streams in map(int, words.streams.split(",")):
            for row in rows(targets, words.size, streams, max(streams, words.bytes // words.size), words.rounds):
                print(row, flush=True)
        print(f"load average: {os.getloadavg()[0]:.1f}")


if __name__ == "__main__":
    main(sys.argv[1:])
