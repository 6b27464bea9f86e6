"""What a start, an idle node and a health check cost, beside MinIO.

python -m bench.start --before ../old --parts start

start:   one node on one disk, on an empty directory and then again on that directory. The stores take turns, forth and
         back. The first round compiles the bytecode and fills the page cache, and does not count.
idle:    one node that holds one object: 30 s after its start, during the next 30 s, in which mys3d makes its first
         rounds of garbage collection and of comparing the metadata, and during the minute after that.
cluster: each node of an idle cluster of three, during its second minute.
health:  one health check of the image, beside `mys3d health ready`.

CPU is that of all threads and children. Only one store runs at a time, because PSS divides shared pages among the
processes that map them. MinIO takes part if it is on the PATH.
"""

import argparse
import os
import resource
import shlex
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack
from dataclasses import astuple, dataclass
from functools import partial
from pathlib import Path
from typing import Final

from bench.cores import memory_mb
from bench.disks import ROOT, serve_checkout
from bench.small import cpu_seconds
from mys3d.bench.caller import Caller
from mys3d.bench.connection import Connection
from mys3d.bench.load import Bounds, run
from mys3d.bench.measure import family_of, process_seconds
from mys3d.bench.run import order_of
from mys3d.bench.target import Target
from mys3d.bench.workload import errors_text, make_bucket, upload_keys
from mys3d.cli.bench import others
from mys3d.cli.bench.launch import Launch, is_ok
from mys3d.cli.bench.targets import STOP_SECONDS, checkout_target, wait_until
from mys3d.cli.dev.plan import HOST

BUCKET: Final = "start"
KEY: Final = "first"
OBJECT_BYTES: Final = 64 << 10
POLL_SECONDS: Final = 0.01
SETTLE_SECONDS: Final = 30.0
NODES_COUNT: Final = 3
PARTS: Final = ("start", "idle", "cluster", "health")


@dataclass(frozen=True, slots=True)
class Store:
    """How one of the compared stores is started."""

    name: str
    program: str
    serve: Callable[[Launch, str, str, Sequence[str]], None]  # takes the name of the log, the endpoint and the disks
    ready_path: str
    cluster: Callable[[], AbstractContextManager[Target]]


@dataclass(frozen=True, slots=True)
class Start:
    """The cost of one start, until the node is ready and until it has answered a PUT and a GET."""

    ready_cpu_seconds: float
    ready_seconds: float
    ready_mib: float
    answered_cpu_seconds: float
    answered_seconds: float


class Node:
    """A single node with a directory of its own, which can be started several times."""

    def __init__(self, store: Store, stack: ExitStack) -> None:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="mys3d-start-")))
        self.launch: Final = Launch(store.name, store.program, folder, stack)
        self.data: Final = folder / "data"
        self.data.mkdir()
        self._store: Final = store
        self._port: Final = self.launch.port()
        self._run = ""

    @property
    def pid(self) -> int:
        """The server itself. Its parent is a guard of the benchmark, which does not count."""
        return family_of(self.launch.servers[self._run].pid)[1]

    def start(self) -> Start:
        launch, endpoint = self.launch, f"{HOST}:{self._port}"
        self._run = f"run{len(launch.servers)}"
        self._store.serve(launch, self._run, endpoint, [str(self.data)])
        is_ready = partial(is_ok, self._port, self._store.ready_path)
        wait_until(launch.servers[self._run], launch.log(self._run), self._store.name, is_ready, POLL_SECONDS)
        ready = process_seconds(self.pid), age_seconds(self.pid), pss_mib(self.pid)
        put_and_get(Target(self._store.name, (endpoint,), launch.keys, BUCKET, {}))
        return Start(*ready, process_seconds(self.pid), age_seconds(self.pid))

    def stop(self) -> None:
        os.kill(self.pid, signal.SIGTERM)
        self.launch.servers[self._run].wait(STOP_SECONDS)


def age_seconds(pid: int) -> float:
    """The time since a process was created."""
    created_ticks = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
    return time.clock_gettime(time.CLOCK_BOOTTIME) - created_ticks / os.sysconf("SC_CLK_TCK")


def pss_mib(pid: int) -> float:
    return sum(map(memory_mb, family_of(pid))) * 1e6 / 2**20


def put_and_get(target: Target) -> None:
    """Create the bucket if it is missing, store one object and read it. Raises Unavailable or SystemExit."""
    make_bucket(target)
    upload_keys(target, [KEY], OBJECT_BYTES)
    get = Caller(target, target.endpoints[0]).get(KEY, OBJECT_BYTES)
    result = run([Connection(target.endpoints[:1], iter([get]), None)], Bounds(STOP_SECONDS))
    if not result.latencies["get"]:
        raise SystemExit(f"{target.name} did not answer the GET: {errors_text(result)}")


def start_rows(stores: Sequence[Store], rounds: int) -> Iterator[str]:
    """Medians. The last column is the median and the range of the ratios to the last store within each round."""
    starts: dict[tuple[str, str], list[Start]] = {}
    for number in range(rounds + 1):
        for store in order_of(stores, number):
            with ExitStack() as stack:
                node = Node(store, stack)
                for kind in ("first start", "restart"):
                    starts.setdefault((kind, store.name), []).append(node.start())
                    node.stop()
    last = stores[-1].name
    yield f"| | store | ready: CPU, s | wall, s | PSS, MiB | PUT and GET: CPU, s | wall, s | ready: CPU, x {last} |"
    yield "|---|---|--:|--:|--:|--:|--:|--:|"
    for (kind, name), own in sorted(starts.items(), key=lambda item: item[0][0]):
        pairs = zip(own[1:], starts[kind, last][1:], strict=True)
        ratios = [one.ready_cpu_seconds / other.ready_cpu_seconds for one, other in pairs]
        medians = map(statistics.median, zip(*map(astuple, own[1:]), strict=True))
        cells = "{:.2f} | {:.2f} | {:.0f} | {:.2f} | {:.2f}".format(*medians)
        yield f"| {kind} | {name} | {cells} | {statistics.median(ratios):.2f} [{min(ratios):.2f}, {max(ratios):.2f}] |"


def idle_percents(pids: Sequence[int], seconds: float) -> list[float]:
    """The share of a core that each process uses during the next `seconds`."""
    before, began = [cpu_seconds(pid) for pid in pids], time.monotonic()
    time.sleep(seconds)
    elapsed = time.monotonic() - began
    return [100 * (cpu_seconds(pid) - spent) / elapsed for pid, spent in zip(pids, before, strict=True)]


def idle_rows(stores: Sequence[Store], seconds: float) -> Iterator[str]:
    yield "| one node | after 30 s: CPU, s | PSS, MiB | next 30 s, % of a core | idle, % | PSS, MiB |"
    yield "|---|--:|--:|--:|--:|--:|"
    for store in stores:
        with ExitStack() as stack:
            node = Node(store, stack)
            node.start()
            time.sleep(max(0.0, SETTLE_SECONDS - age_seconds(node.pid)))
            settled = f"{process_seconds(node.pid):.2f} | {pss_mib(node.pid):.0f}"
            early, idle = (idle_percents([node.pid], each)[0] for each in (SETTLE_SECONDS, seconds))
            yield f"| {store.name} | {settled} | {early:.2f} | {idle:.2f} | {pss_mib(node.pid):.0f} |"


def cluster_rows(stores: Sequence[Store], seconds: float) -> Iterator[str]:
    yield f"| {NODES_COUNT} nodes | idle, % of a core for each node |"
    yield "|---|--:|"
    for store in stores:
        with store.cluster() as target:
            put_and_get(target)
            time.sleep(2 * SETTLE_SECONDS)
            percents = sorted(idle_percents([*target.pids.values()], seconds))
            yield f"| {store.name} | {', '.join(f'{percent:.2f}' for percent in percents)} |"


def command_cpu_seconds(words: Sequence[str | Path], environment: dict[str, str], cwd: Path | None = None) -> float:
    """Run a command, and return the CPU time of it and its children. Exits with its output if it fails."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    done = subprocess.run(words, cwd=cwd, env=environment, capture_output=True, text=True, check=False)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if done.returncode != 0:
        raise SystemExit(f"{shlex.join(map(str, words))} failed:\n{done.stdout}{done.stderr}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def health_rows(store: Store, rounds: int) -> Iterator[str]:
    """The checks run outside a container, so what the container engine spends on starting one is not included."""
    checks = {
        "the image's": ["bash", str(ROOT / "docker" / "ready")],
        "mys3d health ready": ["mys3d", "health", "ready"],
    }
    yield "| health check | CPU, s | CPU of the node, s |"
    yield "|---|--:|--:|"
    with ExitStack() as stack:
        node = Node(store, stack)
        node.start()
        environment = node.launch.environment | {
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]]),
            "MYS3D_STATE": str(node.launch.folder / "state"),
            "MYS3D_DEFAULT_DATA": str(node.data),
        }
        costs: dict[str, list[tuple[float, float]]] = {name: [] for name in checks}
        for number in range(rounds + 1):
            for name in order_of([*checks], number):
                before = cpu_seconds(node.pid)
                costs[name].append((command_cpu_seconds(checks[name], environment), cpu_seconds(node.pid) - before))
    for name, own in costs.items():
        yield "| {} | {:.3f} | {:.3f} |".format(name, *map(statistics.median, zip(*own[1:], strict=True)))


def checkout_store(name: str, checkout: Path) -> Store:
    cluster = partial(checkout_target, name, checkout.resolve(), NODES_COUNT, BUCKET)
    return Store(name, sys.executable, partial(serve_checkout, checkout), "/_mys3d/health/ready", cluster)


def chosen_stores(before: Path | None) -> list[Store]:
    stores = [checkout_store("mys3d", ROOT), *([] if before is None else [checkout_store("before", before)])]
    if shutil.which("minio") is None:
        print("minio is not on the PATH, and is left out", file=sys.stderr)
        return stores
    cluster = partial(others.started, "minio", NODES_COUNT, BUCKET)
    return [*stores, Store("MinIO", others.program_of("minio"), others.serve_minio, "/minio/health/cluster", cluster)]


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python -m bench.start", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--before", type=Path, help="another checkout, which runs with this interpreter")
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rounds", type=int, default=6, help="of starts and of health checks")
    parser.add_argument("--idle-seconds", type=float, default=60.0)
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    stores = chosen_stores(words.before)
    tables = {
        "start": start_rows(stores, words.rounds),
        "idle": idle_rows(stores, words.idle_seconds),
        "cluster": cluster_rows(stores, words.idle_seconds),
        "health": health_rows(stores[0], words.rounds),
    }
    for part in words.parts:
        for row in tables[part]:
            print(row, flush=True)
        print()


if __name__ == "__main__":
    main(sys.argv[1:])
