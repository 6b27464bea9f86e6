"""Small PUTs on four disks: the CPU of each, beside one disk and beside MinIO on four disks.

python -m bench.disks --before ../old

Each target is one node with its defaults, and all use the same four file systems: ext4 on loop devices whose files lie
in TMPDIR (root), or those of --disks. They take turns in slices, forth and back. A slice is charged with all that the
processes of its target use until the next slice of that target begins, so work that follows the answer counts. The
table has the median of the slices, and the median and the quartiles of the ratios within each round.
"""

import argparse
import shutil
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from bench.small import cpu_seconds
from mys3d.bench.kinds import KINDS
from mys3d.bench.load import Bounds, run
from mys3d.bench.run import order_of
from mys3d.bench.sizes import parse_size
from mys3d.bench.target import Target
from mys3d.bench.workload import Load, Workload, make_bucket
from mys3d.cli.bench import others
from mys3d.cli.bench.launch import Launch, is_ok
from mys3d.cli.dev.plan import HOST
from tests.campaigns.sandbox import sandbox
from tests.harness.disks import LoopDisk, NotHere

ROOT: Final = Path(__file__).resolve().parents[1]
DISKS_COUNT: Final = 4
DISK_BYTES: Final = 16 << 30  # sparse
BUCKET: Final = "disks"
SETTLE_SECONDS: Final = 1.0
_HEAD: Final = "| PUT | connections | target | requests/s | CPU, us | x one disk |\n|---|--:|---|--:|--:|--:|"


@dataclass(frozen=True, slots=True)
class Slice:
    """The turn of one target in one round."""

    count: int
    seconds: float
    cpu_before: float  # of the target so far, s


def costs_of(slices: Sequence[Slice], cpu_after: float) -> list[float]:
    """Microseconds a request of each slice."""
    ends = [*(each.cpu_before for each in slices[1:]), cpu_after]
    return [(end - each.cpu_before) / each.count * 1e6 for each, end in zip(slices, ends, strict=True)]


def cells(costs: Sequence[float], first: Sequence[float]) -> str:
    """The cost of a target, and how it compares with the first one in the same rounds."""
    low, middle, high = statistics.quantiles([cost / other for cost, other in zip(costs, first, strict=True)], n=4)
    return f"{statistics.median(costs):,.0f} | {middle:.2f} [{low:.2f}, {high:.2f}]"


def _cpu_of(target: Target) -> float:
    return sum(map(cpu_seconds, target.pids.values()))


def _turn(target: Target, workload: Workload, concurrency: int, seconds: float) -> Slice:
    """Raises SystemExit when a request fails."""
    phase = next(iter(workload.phases(concurrency)))
    before, began = _cpu_of(target), time.monotonic()
    result = run(phase.connections, Bounds(seconds))
    count = sum(map(len, result.latencies.values()))
    if result.errors_count or not count:
        raise SystemExit(f"{target.name}: {count} requests succeeded, errors: {dict(result.errors)}")
    return Slice(count, time.monotonic() - began, before)


def measure(targets: Sequence[Target], size: int, concurrency: int, rounds: int, seconds: float) -> Iterator[str]:
    """The end of a row for each target. One more round comes first and does not count."""
    loads = {target.name: KINDS["put"].make(target, Load(size, slice_seconds=seconds)) for target in targets}
    slices: dict[str, list[Slice]] = {target.name: [] for target in targets}
    for number in range(rounds + 1):
        for target in order_of(targets, number):
            slices[target.name].append(_turn(target, loads[target.name], concurrency, seconds))
    time.sleep(SETTLE_SECONDS)
    costs = [costs_of(slices[target.name][1:], _cpu_of(target)) for target in targets]
    for target, own in zip(targets, costs, strict=True):
        rate = statistics.median(each.count / each.seconds for each in slices[target.name][1:])
        yield f"{target.name} | {rate:,.0f} | {cells(own, costs[0])} |"


def serve_checkout(
    checkout: Path,
    launch: Launch,
    name: str,
    endpoint: str,
    disks: Sequence[str],
    program: Sequence[str] = ("-m", "mys3d"),
    /,
    **settings: str,
) -> None:
    """Start `mys3d server` of a checkout, without waiting for it. `settings` may replace the usual variables."""
    usual = {
        "PYTHONPATH": str(checkout.resolve()), "MYS3D_STATE": str(launch.folder / "state"), "MYS3D_ADVERTISE": HOST,
        "MYS3D_ACCESS_KEY": launch.keys.access_key, "MYS3D_SECRET_KEY": launch.keys.secret_key,
    }  # fmt: skip
    launch.serve(name, "-P", *program, "server", f"--address={endpoint}", *disks, **(usual | settings))


def serve(name: str, checkout: Path, disks: Sequence[Path], stack: ExitStack, **settings: str) -> Target:
    """Run `mys3d server` of a checkout on these directories."""
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-disks-")))
    launch = Launch(name, sys.executable, folder, stack)
    port = launch.port()
    serve_checkout(checkout, launch, "n1", f"{HOST}:{port}", [*map(str, disks)], **settings)
    log = folder / "n1.log"
    launch.wait("n1", lambda: "API: http" in log.read_text())
    launch.wait("n1", partial(is_ok, port, "/_mys3d/health/cluster"))
    target = Target(name, (f"{HOST}:{port}",), launch.keys, BUCKET, {"n1": launch.servers["n1"].pid})
    make_bucket(target)
    for line in log.read_text().splitlines():
        if line.endswith(" usable"):  # it says on how many disks it keeps its copies
            print(line.replace("mys3d", name, 1))
    return target


@contextmanager
def _loop_disks() -> Iterator[list[Path]]:
    """File systems that only this process and its children see. Raises NotHere."""
    with tempfile.TemporaryDirectory(prefix="mys3d-disks-") as images, sandbox(Path(images) / "mounts") as mounts:
        names = [f"d{number + 1}" for number in range(DISKS_COUNT)]
        yield [LoopDisk(Path(images) / f"{name}.image", mounts / name, DISK_BYTES).folder for name in names]


def chosen_disks(named: Sequence[Path] | None, stack: ExitStack) -> Sequence[Path]:
    """Those of --disks, or else loop devices. Raises SystemExit."""
    try:
        return named or stack.enter_context(_loop_disks())
    except NotHere as reason:
        raise SystemExit(f"{reason}; or name a directory on each disk with --disks") from reason


def fresh(disks: Sequence[Path], stack: ExitStack) -> list[Path]:
    return [Path(stack.enter_context(tempfile.TemporaryDirectory(dir=disk))) for disk in disks]


def minio_on(disks: Sequence[Path], stack: ExitStack) -> list[Target]:
    """Empty if it is not installed."""
    if shutil.which("minio") is None:
        print("minio is not on the PATH, and is left out", file=sys.stderr)
        return []
    target = stack.enter_context(others.started("minio", 1, BUCKET, fresh(disks, stack)))
    print(target.version)
    return [target]


def _targets(disks: Sequence[Path], before: Path | None, stack: ExitStack) -> list[Target]:
    targets = [serve("one disk", ROOT, fresh(disks[:1], stack), stack)]
    targets.append(serve(f"{len(disks)} disks", ROOT, fresh(disks, stack), stack))
    if before is not None:
        targets.append(serve("one disk, before", before, fresh(disks[:1], stack), stack))
    return targets + minio_on(disks, stack)


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.disks", description=__doc__)
    parser.add_argument("--disks", nargs="+", type=Path, help="a directory on each disk, in place of loop devices")
    parser.add_argument("--before", type=Path, help="another checkout, which runs on one disk")
    parser.add_argument("--sizes", default="4K,64K")
    parser.add_argument("--concurrency", default="1,16")
    parser.add_argument("--rounds", type=int, default=32)
    parser.add_argument("--slice", type=float, default=0.25, help="seconds")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    with ExitStack() as stack:
        targets = _targets(chosen_disks(words.disks, stack), words.before, stack)
        print(_HEAD)
        for size in words.sizes.split(","):
            for concurrency in map(int, words.concurrency.split(",")):
                for row in measure(targets, parse_size(size), concurrency, words.rounds, words.slice):
                    print(f"| {size} | {concurrency} | {row}", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
