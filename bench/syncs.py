"""How often each node syncs its disks, and what slow syncs do to leadership.

python -m bench.syncs --target before=../old --target after=. --intervals 0.5,5 --seconds 240 --idle 300 --slow 45

Each target is a cluster of three nodes, made from a checkout; all run at the same time, since only counts matter.
strace counts every fsync and fdatasync of every node. For each interval, objects of 1 KB are put one by one. Syncs that
are still to come for the last of them are counted by the next row, so the rows together miss none. For `--slow`, strace
delays each sync, while one client puts and another one gets.
"""

import argparse
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

from bench.large import Side, start, stop_all
from mys3d.bench.sign import Signer

BODY_BYTES: Final = 1000
SETTLE_SECONDS: Final = 10.0  # a new cluster changes its layout and its voters
_ANSWER_SECONDS: Final = 60.0
_SYNC: Final = re.compile(r"f(?:data)?sync\(\d+<([^>]*)>")
_PLACES: Final = ("journal", "registry", "blobs")


def places_of(trace: str) -> Counter[str]:
    """How many syncs in the output of strace are of the journal, the registry, blobs, and other files."""
    paths = (Path(path).parts for path in _SYNC.findall(trace))
    return Counter(next((place for place in _PLACES if place in parts), "other") for parts in paths)


@contextmanager
def traced(side: Side, folder: Path, delay_ms: int = 0) -> Iterator[list[Counter[str]]]:
    """Count the syncs of each node during the block. Raises SystemExit when strace may not watch them."""
    words = ["strace", "-f", "-qq", "-y", "-e", "trace=fsync,fdatasync", "-e", "signal=none"]
    if delay_ms:
        words += ["-e", f"inject=fsync,fdatasync:delay_exit={1000 * delay_ms}"]
    files = {pid: folder / f"{pid}.trace" for pid in side.target.pids.values()}
    tracers = [subprocess.Popen([*words, "-o", str(file), "-p", str(pid)]) for pid, file in files.items()]
    found = list[Counter[str]]()
    try:
        time.sleep(1.0)  # until they are attached
        if any(tracer.poll() is not None for tracer in tracers):
            raise SystemExit("strace cannot attach to the nodes: run this as root")
        yield found
    finally:
        for tracer in tracers:
            tracer.send_signal(signal.SIGINT)
            tracer.wait()
    found += [places_of(file.read_text()) for file in files.values()]


def call(side: Side, method: str, key: str, number: int) -> bool:
    """One request to one of the nodes in turn. True: it succeeded."""
    target = side.target
    endpoint = target.endpoints[number % len(target.endpoints)]
    body = os.urandom(BODY_BYTES) if method == "PUT" else b""
    head = Signer(target.keys, endpoint).head(method, f"/{target.bucket}/{key}", length=len(body) or None)
    headers = dict(line.split(":", 1) for line in head.decode().strip().split("\r\n")[1:])
    connection = HTTPConnection(endpoint, timeout=_ANSWER_SECONDS)
    try:
        connection.request(method, f"/{target.bucket}/{key}", body or None, headers)
        return connection.getresponse().status == HTTPStatus.OK
    finally:
        connection.close()


def paced(side: Side, method: str, key: str, interval: float, seconds: float) -> list[bool]:
    """A request every `interval`, or right after the one before when that took longer."""
    began, results = time.monotonic(), list[bool]()
    while time.monotonic() - began < seconds:
        results.append(call(side, method, key.format(len(results)), len(results)))
        time.sleep(max(0.0, began + interval * len(results) - time.monotonic()))
    return results


def line(name: str, what: str, nodes: Sequence[Counter[str]], count: float) -> str:
    """A row: the syncs of the node with the most, divided by `count`."""
    most = max(nodes, key=Counter.total)
    places = ", ".join(f"{place} {syncs / count:.2f}" for place, syncs in sorted(most.items()))
    return f"{name}: {what}: {most.total() / count:.2f} ({places})"


def term_of(side: Side, folder: Path) -> int:
    """The highest term that a node knows."""
    words = [sys.executable, "-m", "mys3d", "status", "--json", "--data", str(folder / side.name)]
    status = json.loads(subprocess.run(words, stdout=subprocess.PIPE, check=False).stdout)  # degraded: exit code 1
    return max(int(node["term"] or 0) for node in status["nodes"])


def measure(side: Side, folder: Path, words: argparse.Namespace) -> None:
    time.sleep(SETTLE_SECONDS)
    for interval in (float(each) for each in words.intervals.split(",") if each):
        with traced(side, folder) as nodes:
            results = paced(side, "PUT", f"{interval}/{{}}", interval, words.seconds)
        assert all(results), "a PUT failed"
        print(line(side.name, f"syncs for each of {len(results)} PUTs, one in {interval} s", nodes, len(results)))
    for what in ("first", "next") if words.idle else ():
        with traced(side, folder) as nodes:
            time.sleep(words.idle)
        print(line(side.name, f"syncs in the {what} {words.idle:.0f} s without requests", nodes, 1))
    if words.slow:
        assert call(side, "PUT", "read", 0), "a PUT failed"
        before = term_of(side, folder)
        with traced(side, folder, words.delay_ms), ThreadPoolExecutor() as pool:
            putting = pool.submit(paced, side, "PUT", "slow/{}", 0.5, words.slow)
            gets, puts = paced(side, "GET", "read", 0.5, words.slow), putting.result()
        counts = f"{sum(puts)} of {len(puts)} PUTs and {sum(gets)} of {len(gets)} GETs succeeded"
        print(f"{side.name}: {words.delay_ms} ms a sync: {term_of(side, folder) - before} elections, {counts}")


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("python -m bench.syncs", description=__doc__)
    parser.add_argument("--target", action="append", help="NAME=CHECKOUT; without it, this checkout")
    parser.add_argument("--intervals", default="0.5,5", help="seconds between two PUTs")
    parser.add_argument("--seconds", type=float, default=240.0, help="for each interval")
    parser.add_argument("--idle", type=float, default=240.0, help="seconds without requests, twice")
    parser.add_argument("--slow", type=float, default=45.0, help="seconds with slow syncs")
    parser.add_argument("--delay-ms", type=int, default=600, help="of each slow sync")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> None:
    words = parse(arguments)
    with tempfile.TemporaryDirectory(prefix="mys3d-syncs-") as folder:
        sides: list[Side] = []
        try:
            sides.extend(start(text, Path(folder)) for text in words.target or ["mys3d=."])
            with ThreadPoolExecutor() as pool:
                list(pool.map(lambda side: measure(side, Path(folder), words), sides))
        finally:
            stop_all(sides)


if __name__ == "__main__":
    main(sys.argv[1:])
