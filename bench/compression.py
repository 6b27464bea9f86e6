"""What compression costs: CPU for each PUT and GET, in a bucket with it and in one without.

python -m bench.compression --sizes 4K,64K,1M,8M --rounds 40

Both buckets are in the same cluster, and take turns in short slices. As in `bench.small`, the table shows the cheapest
slices, and the CPU of all nodes together. "noise" does not shrink; "logs" are generated lines of JSON.
"""

import argparse
import os
import sys
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import count, cycle
from pathlib import Path
from random import Random
from typing import Final

from bench.large import body, start, stop_all
from bench.small import cpu_seconds, line, paired
from mys3d.bench.connection import Connection, Request
from mys3d.bench.load import Bounds, run
from mys3d.bench.run import order_of
from mys3d.bench.sign import Signer
from mys3d.bench.sizes import parse_size
from mys3d.bench.target import Target
from mys3d.bench.workload import make_bucket
from mys3d.cli.admin_client import ask_any

_BLOCK_BYTES: Final = 4 << 20
_KEYS_COUNT: Final = 4
_SLICE_BYTES: Final = 4 << 20
_SLICE_REQUESTS_MAX: Final = 48


def logs(size: int) -> bytes:
    dice, lines = Random(1), bytearray()
    for number in count():
        fields = 1_700_000_000_000 + 7 * number, dice.choice((200, 200, 404)), dice.randrange(5000), dice.random()
        lines += b'{"time":%d,"level":"info","status":%d,"path":"/api/v1/items/%d","seconds":%.4f}\n' % fields
        if len(lines) >= size:
            break
    return bytes(lines[:size])


def requests_of(target: Target, operation: str, size: int, block: bytes) -> Iterator[Request]:
    signer = Signer(target.keys, target.endpoints[0])
    for number in cycle(range(_KEYS_COUNT)):
        path = f"/{target.bucket}/{number}"
        if operation == "put":
            yield Request((signer.head("PUT", path, length=size), *body(size, block)), "put", sent_bytes=size)
        else:
            yield Request((signer.head("GET", path),), "get", answer_bytes=size)


def cost(target: Target, requests: Iterator[Request], requests_count: int, concurrency: int) -> float:
    """Microseconds of CPU for each request of one slice. Raises SystemExit when one fails."""
    connections = [Connection(target.endpoints[:1], requests) for _ in range(concurrency)]
    before = sum(map(cpu_seconds, target.pids.values()))
    result = run(connections, Bounds(600, requests_count))
    spent = sum(map(cpu_seconds, target.pids.values())) - before
    if result.errors_count:
        raise SystemExit(f"{target.name}: {dict(result.errors)}")
    return spent / sum(map(len, result.latencies.values())) * 1e6


def compare(targets: Sequence[Target], operation: str, size: int, block: bytes, words: argparse.Namespace) -> str:
    requests = {target.name: requests_of(target, operation, size, block) for target in targets}
    costs: dict[str, list[float]] = {target.name: [] for target in targets}
    requests_count = min(max(_SLICE_BYTES // size, _KEYS_COUNT), _SLICE_REQUESTS_MAX)
    for number in range(words.rounds):
        for target in order_of(targets, number):
            costs[target.name].append(cost(target, requests[target.name], requests_count, words.concurrency))
    table = list(costs), list(costs.values())
    return line(operation, *table) + paired(*table)


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("python -m bench.compression", description=__doc__)
    parser.add_argument("--sizes", default="4K,64K,1M,8M")
    parser.add_argument("--data", default="noise,logs")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--concurrency", type=int, default=4)
    parser.add_argument("--rounds", type=int, default=20)
    words = parser.parse_args(arguments)
    blocks = {"noise": os.urandom(_BLOCK_BYTES), "logs": logs(_BLOCK_BYTES)}
    with tempfile.TemporaryDirectory(prefix="mys3d-compression-") as folder:
        side, data = start("cluster=.", Path(folder), words.nodes), Path(folder) / "cluster"
        try:
            targets = [replace(side.target, name=name, bucket=f"compression-{name}") for name in ("off", "on")]
            for target in targets:
                make_bucket(target)
            ask_any(data, "POST", "/compression-set", {"bucket": "compression-on", "enabled": True})
            for kind in words.data.split(","):
                for size in words.sizes.split(","):
                    for operation in ("put", "get"):
                        compared = compare(targets, operation, parse_size(size), blocks[kind], words)
                        (used,) = ask_any(data, "POST", "/usage-buckets", {"bucket": "compression-on"})
                        share = used["saved_bytes"] / used["bytes_count"]
                        print(f"{kind:6}{size:>4} {compared}   saved {share:.0%}", flush=True)
        finally:
            stop_all([side])


if __name__ == "__main__":
    main(sys.argv[1:])
