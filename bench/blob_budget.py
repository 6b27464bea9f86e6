"""What one erasure-coded blob costs a machine with four disks: written, read, walked after a start, and rebuilt.

python -m bench.blob_budget --before ../old --blobs 2000
python -m bench.blob_budget --counts --top 20

Each turn starts a node without worker processes on fresh loop disks (root). The table has the median CPU time of the
rounds. With --counts, the node runs under a profiler, and the table has calls in place of time. A call is counted each
time that a function or a coroutine begins or resumes. System calls are those that Python makes, without RocksDB's.
"""

import argparse
import json
import os
import secrets
import signal
import statistics
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from itertools import repeat
from pathlib import Path
from typing import Final

from bench.disks import BUCKET, ROOT, chosen_disks, fresh, serve_checkout
from bench.large import Cell, measure
from mys3d.bench.connection import Connection, Request
from mys3d.bench.load import Bounds, run
from mys3d.bench.measure import CpuMeter
from mys3d.bench.run import order_of
from mys3d.bench.sign import Keys, Signer
from mys3d.bench.sizes import parse_size
from mys3d.bench.target import Target
from mys3d.bench.workload import make_bucket
from mys3d.cli.bench.launch import Launch, is_ok
from mys3d.cli.dev.plan import HOST

STREAMS_COUNT: Final = 4
SMALL_BYTES: Final = 4096
PLAN_SECONDS: Final = 5.0  # after which a rebuild has begun
WAIT_SECONDS: Final = 3600.0
IDLE_SECONDS: Final = 2.0
IDLE_SHARE: Final = 0.1  # of a core
REQUESTS: Final = {"PUT": "put", "GET from the disks": "get", "GET from the cache": "get"}
CPU: Final = "CPU, ms"
_SYSTEM: Final = ("native:posix.", "native:socket.", "native:epoll.", "native:fcntl.")
COLUMNS: Final[dict[str, Callable[[str], bool]]] = {
    "calls": lambda name: not name.startswith("native:"),
    "calls of RocksDB": lambda name: name.startswith(("native:Rdict", "native:WriteBatch")),
    "thread hops": lambda name: name.endswith((":start_thread_soon", ":Committer._wake")),
    "system calls": lambda name: name.startswith(_SYSTEM),
}
Costs = dict[str, float]


class Machine:
    """One node of a checkout, which can be started again on the same disks."""

    def __init__(
        self,
        checkout: Path,
        disks: Sequence[Path],
        folder: Path,
        *,
        is_counted: bool,
        keys: Keys | None = None,
        variables: dict[str, str] | None = None,
    ) -> None:
        self.disks: Final = disks
        self.checkout: Final = checkout.resolve()
        self._folder: Final = folder
        self._counts: Final = folder / "counts.json" if is_counted else None
        self._stack: Final = ExitStack()
        self._keys: Final = keys or Keys("bench", secrets.token_hex(20))
        self._variables: Final = variables or {}

    def start(self) -> None:
        folder = Path(self._stack.enter_context(tempfile.TemporaryDirectory(dir=self._folder)))
        launch = self._launch = Launch("mys3d", sys.executable, folder, self._stack)
        variables = {"PYTHONPATH": str(self.checkout), "MYS3D_STATE": str(self._folder / "state")} | self._variables
        launch.environment.update(variables)  # for its commands too
        port, keys = launch.port(), self._keys
        program = [str(ROOT / "bench" / "counted_node.py"), str(self._counts)] if self._counts else ["-m", "mys3d"]
        serve_checkout(
            self.checkout, launch, "n1", f"{HOST}:{port}", [*map(str, self.disks)], program, **variables,
            MYS3D_ERASURE_CODING="on", MYS3D_GATEWAYS="0",
            MYS3D_ACCESS_KEY=keys.access_key, MYS3D_SECRET_KEY=keys.secret_key,
        )  # fmt: skip
        launch.wait("n1", partial(is_ok, port, "/_mys3d/health/ready"))
        self.target = Target("mys3d", (f"{HOST}:{port}",), keys, BUCKET, {"n1": launch.servers["n1"].pid})

    def stop(self) -> None:
        self._stack.close()

    def run(self, *words: str) -> str:
        return self._launch.run("-P", "-m", "mys3d", *words, f"--data={self.disks[0]}")

    def settle(self) -> None:
        """Wait until no shard is missing. The status costs CPU too, so it is asked for only when the node is idle."""
        deadline = time.monotonic() + WAIT_SECONDS
        while time.monotonic() < deadline:
            meter = CpuMeter(self.target.pids)
            time.sleep(IDLE_SECONDS)
            if sum(meter.spent().values()) < IDLE_SECONDS * IDLE_SHARE:
                coding = json.loads(self.run("admin", "status", "--json"))["coding"]
                if not any(
                    coding[name] for name in ("shards_missing", "shards_away", "unchecked", "moving_partitions")
                ):
                    return
        raise SystemExit(self.run("admin", "status"))

    def counts(self) -> Counter[str]:
        if self._counts is None:
            return Counter()
        self._counts.unlink(missing_ok=True)
        os.kill(int(self._counts.with_suffix(".pid").read_text()), signal.SIGUSR2)
        self._launch.wait("n1", self._counts.exists)
        return Counter(json.loads(self._counts.read_text()))

    @contextmanager
    def charging(self, costs: Costs, blobs_count: int) -> Iterator[None]:
        """Fill `costs` with what the block costs for each blob."""
        before, meter = self.counts(), CpuMeter(self.target.pids)
        yield
        costs[CPU] = sum(meter.spent().values()) * 1e3 / blobs_count
        costs |= {name: count / blobs_count for name, count in (self.counts() - before).items()}


def _p99_ms(target: Target, seconds: float) -> float:
    """Of small GETs on one connection. Raises SystemExit."""
    head = Signer(target.keys, target.endpoints[0]).head("GET", f"/{BUCKET}/small/0")
    request = Request((head,), "get", answer_bytes=SMALL_BYTES)
    result = run([Connection(target.endpoints, repeat(request))], Bounds(seconds))
    if result.errors_count:
        raise SystemExit(f"small GETs have failed: {dict(result.errors)}")
    return statistics.quantiles(result.latencies["get"], n=100)[-1] * 1e3


def turn(machine: Machine, size: int, count: int, read_seconds: float) -> dict[str, Costs]:
    """The costs of each step."""
    steps: dict[str, Costs] = {name: {} for name in (*REQUESTS, "walks after a start", "rebuild")}
    machine.start()
    make_bucket(machine.target)
    measure(machine.target, {}, Cell("put", size, 1), "first", 1)  # the node plans again for its first coded blob
    measure(machine.target, {}, Cell("put", SMALL_BYTES, 1), "small", 1)
    machine.settle()
    for name, operation in REQUESTS.items():
        with machine.charging(steps[name], count):
            measure(machine.target, {}, Cell(operation, size, STREAMS_COUNT), "coded", count)
    machine.stop()
    machine.start()
    with machine.charging(steps["walks after a start"], count):
        machine.settle()
    machine.stop()
    lost = machine.disks[-1]
    lost.rename(lost.with_suffix(".lost"))
    lost.mkdir()
    machine.start()
    with machine.charging(steps["rebuild"], count):
        machine.run("disk", "replace", str(lost), "--yes", "--force", "--no-wait")
        if read_seconds:
            time.sleep(PLAN_SECONDS)
            print(f"{machine.checkout}: p99 of GETs during the rebuild {_p99_ms(machine.target, read_seconds):.1f} ms")
        machine.settle()
    return steps


def _turn_of(checkout: Path, words: argparse.Namespace) -> dict[str, Costs]:
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-budget-")))
        disks = [each / "disk" for each in fresh(chosen_disks(words.disks, stack), stack)]
        for disk in disks:
            disk.mkdir()
        machine = Machine(checkout, disks, folder, is_counted=words.counts)
        stack.callback(machine.stop)
        return turn(machine, words.size, words.blobs, words.read)


def cells(turns: Sequence[Costs], *, is_counted: bool) -> list[str]:
    if not is_counted:
        return [f"{statistics.median(each[CPU] for each in turns):.2f}"]
    sums = (
        [sum(n for name, n in each.items() if name != CPU and counts(name)) for each in turns]
        for counts in COLUMNS.values()
    )
    return [f"{statistics.median(each):,.1f}" for each in sums]


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.blob_budget", description=__doc__)
    parser.add_argument("--disks", nargs="+", type=Path, help="a directory on each disk, in place of loop devices")
    parser.add_argument("--before", type=Path, help="another checkout, which takes turns with this one")
    parser.add_argument("--size", type=parse_size, default=520 << 10, help="of an object; up to 4M it is one blob")
    parser.add_argument("--blobs", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=1)
    parser.add_argument("--read", type=float, default=0, help="seconds of small GETs in the rebuild, which is charged")
    parser.add_argument("--counts", action="store_true", help="count calls")
    parser.add_argument("--top", type=int, default=0, help="with --counts: list so many functions of each step")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    checkouts = [*([words.before] if words.before else []), ROOT]
    found: dict[Path, list[dict[str, Costs]]] = {checkout: [] for checkout in checkouts}
    for number in range(words.rounds):
        for checkout in order_of(checkouts, number):
            found[checkout].append(_turn_of(checkout, words))
    head = list(COLUMNS) if words.counts else [CPU]
    print(f"| for one blob | checkout | {' | '.join(head)} |\n|---|---|{'--:|' * len(head)}")
    for step in found[ROOT][0]:
        for checkout, turns in found.items():
            row = cells([each[step] for each in turns], is_counted=words.counts)
            print(f"| {step} | {'this' if checkout == ROOT else 'before'} | {' | '.join(row)} |")
    for step, costs in found[ROOT][-1].items() if words.top else ():
        print(f"\n{step}")
        for name in sorted(costs.keys() - {CPU}, key=costs.__getitem__, reverse=True)[: words.top]:
            print(f"{costs[name]:9.1f} {name.removeprefix(str(ROOT) + '/').rpartition('site-packages/')[2]}")


if __name__ == "__main__":
    main(sys.argv[1:])
