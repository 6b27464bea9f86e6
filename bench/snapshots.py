"""What snapshots cost: writes beside them, taking one of a large bucket, listing it, a restore, the sweep, and diffs.

python -m bench.snapshots --objects 1000000 --rounds 40

Writes go over HTTP in turns to two buckets on each of two nodes, so that both nodes have the same work in the
background. One of these buckets has a snapshot, and each overwrite and delete is the first change of its key since.
The table shows the CPU of the node for each request. The large bucket is filled as in bench.scale; 0 skips it.
Diffs run in a bucket of the same size, whose many other snapshots have saved a tenth of its rows.
"""

import argparse
import os
import statistics
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from itertools import cycle
from pathlib import Path
from typing import Any, Final

from bench.scale import begin, fill, say
from bench.scale_fill import key_of, stopped
from bench.scale_loads import deletes
from bench.scale_node import BUCKET, RunningNode
from bench.small import cpu_seconds, line, paired
from mys3d.bench.caller import Caller
from mys3d.bench.connection import Connection, Request
from mys3d.bench.load import Bounds, run
from mys3d.bench.run import order_of
from mys3d.bench.sign import Signer
from mys3d.bench.target import Target
from mys3d.bench.workload import make_bucket
from mys3d.cli.admin_client import ask_any
from mys3d.model.snapshots import BUCKET_PREFIX

BODY_BYTES: Final = 512
CONNECTIONS: Final = 8
TURN_REQUESTS: Final = 250
PAGES_COUNT: Final = 20  # of 1,000 keys, in one turn
TAKEN_COUNT: Final = 5
OTHER_SNAPSHOTS: Final = 100
CHANGES_COUNT: Final = 100
DIFFS_COUNT: Final = 20
GETS_PER_SECOND: Final = 500
GETS_SECONDS: Final = 5.0  # of those without a diff
SECONDS_MAX: Final = 3_600.0
POLL_SECONDS: Final = 0.1


@contextmanager
def running(data: Path) -> Iterator[RunningNode]:
    node = RunningNode(data)
    try:
        yield node
    finally:
        node.stop()


def admin(node: RunningNode, call: str, **fields: object) -> Any:
    return ask_any(node.data, "POST", f"/snapshot-{call}", fields)


def cpu_us(node: RunningNode, connections: Sequence[Connection], count: int) -> float:
    """Send all requests of these connections. Returns the CPU of the node, divided by `count`."""
    before = cpu_seconds(node.pid)
    result = run(connections, Bounds(SECONDS_MAX))
    if result.errors_count:
        raise SystemExit(f"{node.data}: {dict(result.errors)}")
    return (cpu_seconds(node.pid) - before) / count * 1e6


def writes(target: Target, method: str, keys: Sequence[str]) -> list[Connection]:
    signer, length = Signer(target.keys, target.endpoints[0]), BODY_BYTES if method == "PUT" else 0
    heads = [signer.head(method, f"/{target.bucket}/{key}", length=length) for key in keys]
    requests = iter([Request((head, os.urandom(length)), method) for head in heads])
    return [Connection(target.endpoints, requests) for _ in range(CONNECTIONS)]


def in_turns(rounds: int, sides: Sequence[Callable[[int], float]]) -> list[list[float]]:
    """What each side returns for the number of each round."""
    costs: list[list[float]] = [[] for _ in sides]
    for number in range(rounds):
        for side in order_of(range(len(sides)), number):
            costs[side].append(sides[side](number))
    return costs


def compare_writes(folder: Path, rounds: int) -> None:
    count = rounds * TURN_REQUESTS
    for data in (folder / "without", folder / "with"):  # both hold the same
        with running(data) as node:
            for bucket in (BUCKET, "other"):
                make_bucket(replace(node.target, bucket=bucket))
        for bucket in (BUCKET, "other"):
            with stopped(data, bucket) as filled:
                filled.fill((f"{bucket}/{key_of(number)}" for number in range(2 * count)), BODY_BYTES, lambda _: None)

    def turn(node: RunningNode, bucket: str, method: str, first: int, number: int) -> float:
        start = first + number * TURN_REQUESTS
        keys = [f"{bucket}/{key_of(each)}" for each in range(start, start + TURN_REQUESTS)]
        return cpu_us(node, writes(replace(node.target, bucket=bucket), method, keys), TURN_REQUESTS)

    with ExitStack() as stack:
        plain, kept = (stack.enter_context(running(folder / name)) for name in ("without", "with"))
        admin(kept, "create", bucket=BUCKET, name="before")
        for node in (plain, kept):
            node.quiet(SECONDS_MAX)
        sides = [(plain, BUCKET), (plain, "other"), (kept, "other"), (kept, BUCKET)]
        for name, method, first in (
            ("new key", "PUT", 2 * count),
            ("overwrite", "PUT", 0),
            ("delete", "DELETE", count),
        ):
            costs = in_turns(rounds, [partial(turn, *side, method, first) for side in sides])
            for label, pair in (("with snapshot", (costs[0], costs[3])), ("other bucket", (costs[1], costs[2]))):
                names = "no snapshots", label
                print(line(f"{name:9}", names, pair) + paired(names, pair), flush=True)
        assert held_count(kept) == 2 * count, "each overwrite and delete has saved a row"


def held_count(node: RunningNode) -> int:
    return int(admin(node, "list", bucket=BUCKET)["buckets"][0]["snapshot_count"])


def compare_listings(node: RunningNode, objects: int, rounds: int) -> None:
    def turn(bucket: str, number: int) -> float:
        caller = Caller(replace(node.target, bucket=bucket), node.target.endpoints[0])
        after = (key_of((number * PAGES_COUNT + each) % objects) for each in range(PAGES_COUNT))
        pages = iter([caller.page("scale/", key) for key in after])
        return cpu_us(node, [Connection(node.target.endpoints, pages)], PAGES_COUNT)

    costs = in_turns(rounds, [partial(turn, BUCKET), partial(turn, f"{BUCKET_PREFIX}{BUCKET}--s0")])
    print(line("page of a listing", ("bucket", "snapshot"), costs))


def restore(node: RunningNode, objects: int, deleted_count: int) -> None:
    """Plan over the whole bucket, and bring back what was deleted."""
    began = time.perf_counter()
    plan = admin(node, "restore", bucket=BUCKET, name="s0")
    while plan["after"]:
        plan = admin(node, "restore", bucket=BUCKET, name="s0", after=plan["after"])
    print(f"plan of a restore: {objects / (time.perf_counter() - began):,.0f} keys/s")
    began, before = time.perf_counter(), cpu_seconds(node.pid)
    status = admin(node, "restore", bucket=BUCKET, name="s0", dry_run=False)
    while status["actions"]["recreate"]["objects_count"] < deleted_count:
        time.sleep(POLL_SECONDS)
        status = admin(node, "restore-status", bucket=BUCKET)
    rate, spent = deleted_count / (time.perf_counter() - began), cpu_seconds(node.pid) - before
    print(
        f"restore of {deleted_count:,} objects: {rate:,.0f} a second, {spent / deleted_count * 1e6:.0f} us of CPU each"
    )
    while admin(node, "restore-status", bucket=BUCKET)["state"] != "done":
        time.sleep(POLL_SECONDS)


def large_bucket(folder: Path, objects: int, rounds: int) -> None:
    fill(begin(folder / "large"), objects, BODY_BYTES)
    with running(folder / "large") as node:
        node.quiet(SECONDS_MAX)
        seconds = []
        for number in range(TAKEN_COUNT):
            began = time.perf_counter()
            assert admin(node, "create", bucket=BUCKET, name=f"s{number}")["objects_count"] == objects
            seconds.append(time.perf_counter() - began)
        median, most = 1000 * statistics.median(seconds), 1000 * max(seconds)
        print(f"taking a snapshot of {objects:,} objects: median {median:.0f} ms, at most {most:.0f} ms")
        keys = [key_of(number) for number in range(objects // 10)]
        say(f"deleting {len(keys):,} objects")
        run(deletes(node.target, keys, 2), Bounds(SECONDS_MAX))
        assert held_count(node) == len(keys)
        compare_listings(node, objects, rounds)
        restore(node, objects, len(keys))
        began, before = time.perf_counter(), cpu_seconds(node.pid)
        for number in range(TAKEN_COUNT):
            admin(node, "delete", bucket=BUCKET, name=f"s{number}")
        while held_count(node):
            time.sleep(POLL_SECONDS)
        each_us = (cpu_seconds(node.pid) - before) / len(keys) * 1e6
        print(f"sweep of {len(keys):,} objects: {time.perf_counter() - began:.1f} s, {each_us:.0f} us of CPU for each")


def diff_seconds(node: RunningNode, to: str) -> float:
    """The time of all calls for the changes since the snapshot `first`."""
    began, pages = time.perf_counter(), [admin(node, "diff", bucket=BUCKET, name="first", to=to)]
    while pages[-1]["after"]:
        pages.append(admin(node, "diff", bucket=BUCKET, name="first", to=to, after=pages[-1]["after"]))
    assert sum(len(page["changes"]) for page in pages) == CHANGES_COUNT
    return time.perf_counter() - began


def time_diffs(node: RunningNode, what: str, to: str) -> None:
    times = [1000 * diff_seconds(node, to) for _ in range(DIFFS_COUNT)]
    print(f"diff {what}: median {statistics.median(times):.0f} ms, at most {max(times):.0f} ms", flush=True)


def get_p99_ms(node: RunningNode, keys: Sequence[str], bounds: Bounds) -> float:
    caller = Caller(node.target, node.target.endpoints[0])
    requests = cycle([caller.get(key, BODY_BYTES, None) for key in keys])
    result = run([Connection(node.target.endpoints, requests) for _ in range(CONNECTIONS)], bounds, GETS_PER_SECOND)
    if result.errors_count:
        raise SystemExit(f"{node.data}: {dict(result.errors)}")
    return 1000 * statistics.quantiles([each for own in result.latencies.values() for each in own], n=100)[98]


def diffs(data: Path, objects: int) -> None:
    """A hundred changes: a third each of new, overwritten and deleted keys."""
    fill(begin(data), objects, BODY_BYTES)
    third, share = CHANGES_COUNT // 3, objects // 10 // OTHER_SNAPSHOTS

    def take_others(node: RunningNode, numbers: range) -> None:
        for number in numbers:
            admin(node, "create", bucket=BUCKET, name=f"other-{number}")
            cpu_us(node, deletes(node.target, list(map(key_of, range(number * share, (number + 1) * share))), 1), 1)

    with running(data) as node:
        take_others(node, range(OTHER_SNAPSHOTS // 2))
        admin(node, "create", bucket=BUCKET, name="first")
        changed = list(map(key_of, range(objects - 2 * third, objects - 2 * third + CHANGES_COUNT)))
        cpu_us(node, writes(node.target, "DELETE", changed[:third]), 1)
        cpu_us(node, writes(node.target, "PUT", changed[third:]), 1)
        node.quiet(SECONDS_MAX)
        time_diffs(node, "since a snapshot", "")
        admin(node, "create", bucket=BUCKET, name="second")
        take_others(node, range(OTHER_SNAPSHOTS // 2, OTHER_SNAPSHOTS))
        node.quiet(SECONDS_MAX)
        time_diffs(node, "between two snapshots", "second")
    with running(data) as node, ThreadPoolExecutor(1) as pool:
        node.quiet(SECONDS_MAX)
        read = list(map(key_of, range(objects // 2, objects // 2 + TURN_REQUESTS)))
        alone = [get_p99_ms(node, read, Bounds(GETS_SECONDS)) for _ in ("warm-up", "measured")][-1]
        scan = pool.submit(diff_seconds, node, "second")
        beside = get_p99_ms(node, read, Bounds(SECONDS_MAX, is_over=scan.done))
        print(f"first diff after a start: {scan.result():.1f} s; p99 of GETs {beside:.1f} ms, before it {alone:.1f} ms")
        time_diffs(node, "after that", "second")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=1_000_000, help="of the large bucket; a tenth is deleted")
    parser.add_argument("--rounds", type=int, default=40)
    parser.add_argument("--only-diffs", action="store_true")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="mys3d-bench-") as folder:
        if not arguments.only_diffs:
            compare_writes(Path(folder), arguments.rounds)
        if arguments.objects and not arguments.only_diffs:
            large_bucket(Path(folder), arguments.objects, arguments.rounds)
        if arguments.objects:
            diffs(Path(folder) / "diffs", arguments.objects)


if __name__ == "__main__":
    main()
