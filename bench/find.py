"""How long `mys3d find` and `mys3d du` take in a large bucket, what GETs notice of it, and `mc find` on MinIO.

python -m bench.find --objects 1000000 --minio-seconds 180 --keep /tmp/find

The bucket is filled as in bench.scale, with keys in 500 folders, and each object has a tag and a piece of metadata.
MinIO gets the same objects over HTTP, as many as it takes in the given time. Commands are timed as whole processes.
GETs are sent at a fixed rate, alone and beside each command in turns, and count from when they were due.
"""

import argparse
import itertools
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final
from urllib.parse import urlencode

from bench.scale import begin, say
from bench.scale_fill import KEYS_COUNT, SPREAD, body_of, stopped
from bench.scale_node import BUCKET
from bench.snapshots import running
from mys3d.bench.caller import Caller
from mys3d.bench.connection import Request
from mys3d.bench.load import Bounds, run
from mys3d.bench.measure import histogram_of
from mys3d.bench.sign import Signer
from mys3d.bench.target import Target
from mys3d.bench.workload import spread, sweep
from mys3d.cli.bench.others import started
from mys3d.model.objects import Content

_KINDS: Final = (("jpg", "image/jpeg"), ("pdf", "application/pdf"), ("log", "text/plain"))
_PATTERN: Final = "*777.jpg"
_TAG: Final = "project=p777"
_SEARCHES: Final = {
    "the 100 largest": ("find", "--sort", "size", "--limit", "100"),
    "the 100 newest": ("find", "--sort", "date", "--limit", "100"),
    "a name pattern": ("find", "--name", _PATTERN),
    "a tag": ("find", "--tag", _TAG),
    "du": ("du",),
}
# mc cannot sort, so for the largest objects its user has to list them all.
_OF_MC: Final = {"every object": (), "a name pattern": ("--name", _PATTERN), "a tag": ("--tags", _TAG)}
_CONNECTIONS: Final = 8
_FILL_CONNECTIONS: Final = 32
_READ_COUNT: Final = 1_000  # objects that the GETs ask for
_ALONE_SECONDS: Final = 3.0
_SECONDS_MAX: Final = 600.0


def object_of(number: int) -> tuple[str, bytes, Content]:
    mixed, (extension, kind) = number * SPREAD % KEYS_COUNT, _KINDS[number % len(_KINDS)]
    key = f"team-{mixed % 20:02d}/{2000 + mixed // 20 % 25}/file-{number:08d}.{extension}"
    content = Content(kind, metadata=(("author", f"user{number % 50}"),), tags=(("project", f"p{number % 1000:03d}"),))
    return key, body_of(key, 64 + mixed % 997), content


def expected_lines(name: str, objects: int) -> int | None:
    """How many results a search has. None: they are not counted."""
    counts = {
        "the 100 largest": min(100, objects),
        "the 100 newest": min(100, objects),
        "a name pattern": len(range(777, objects, 3000)),
        "a tag": len(range(777, objects, 1000)),
        "every object": objects,
    }
    return counts.get(name)


def filled(folder: Path, objects: int) -> Path:
    """The directory of a node with so many objects. One that an earlier run has filled is used again."""
    data, note = folder / "mys3d", folder / "mys3d.count"
    if not note.exists() or int(note.read_text()) != objects:
        if data.exists():
            raise SystemExit(f"{data} does not hold {objects:,} objects: remove it, or choose another --keep")
        say(f"filling mys3d with {objects:,} objects")
        begin(data)
        with stopped(data, BUCKET) as node:
            node.store(map(object_of, range(objects)), lambda _: None)
        note.write_text(str(objects))
    return data


def gets(target: Target, objects: int, rate: float, bounds: Bounds) -> list[float]:
    def requests(endpoint: str) -> Iterator[Request]:
        caller, numbers = Caller(target, endpoint), random.Random(0).choices(range(objects), k=_READ_COUNT)
        return itertools.cycle([caller.get(key, len(body)) for key, body, _ in map(object_of, numbers)])

    result = run(spread(target, _CONNECTIONS, requests), bounds, rate)
    if result.errors_count:
        raise SystemExit(f"GETs from {target.name}: {dict(result.errors)}")
    return result.latencies["get"]


def timed(
    words: Sequence[str], lines_count: int | None, target: Target, objects: int, rate: float
) -> tuple[float, list[float]]:
    """The seconds of a command, and the latencies of the GETs beside it. A rate of 0 sends none."""
    with tempfile.TemporaryFile() as output, ThreadPoolExecutor(1) as pool:

        def command() -> float:
            began = time.perf_counter()
            subprocess.run(words, stdout=output, check=True)
            return time.perf_counter() - began

        seconds = pool.submit(command)
        latencies = gets(target, objects, rate, Bounds(_SECONDS_MAX, is_over=seconds.done)) if rate else []
        seconds.result()
        output.seek(0)
        if lines_count is not None and (count := sum(1 for _ in output)) != lines_count:
            raise SystemExit(f"{' '.join(words)} printed {count:,} lines instead of {lines_count:,}")
        return seconds.result(), latencies


def report(commands: Mapping[str, Sequence[str]], target: Target, objects: int, rounds: int, rate: float) -> None:
    print(f"\n{target.name} {target.version}: {objects:,} objects, {rate:.0f} GETs a second, median of {rounds} rounds")
    print(f"{'':16} {'alone':>8} {'with GETs':>10}   GET p50 and p99 in ms: without, with the command")
    gets(target, objects, rate, Bounds(_ALONE_SECONDS))  # fills the caches
    for name, words in commands.items():
        alone, loaded, before, beside = list[float](), list[float](), list[float](), list[float]()
        for _ in range(rounds):
            alone.append(timed(words, expected_lines(name, objects), target, objects, 0)[0])
            before += gets(target, objects, rate, Bounds(_ALONE_SECONDS))
            seconds, latencies = timed(words, expected_lines(name, objects), target, objects, rate)
            loaded.append(seconds)
            beside += latencies
        (p50, p99), (then50, then99) = (
            [histogram_of(each).percentile(p) for p in (50, 99)] for each in (before, beside)
        )
        times = f"{name:16} {statistics.median(alone):6.1f} s {statistics.median(loaded):8.1f} s"
        print(f"{times}   {p50:.2f} {p99:.2f}, {then50:.2f} {then99:.2f} (p99 x {then99 / p99:.1f})", flush=True)


def measure_mys3d(folder: Path, objects: int, rounds: int, rate: float) -> None:
    with running(filled(folder, objects)) as node:
        node.quiet(_SECONDS_MAX)
        start, place = (sys.executable, "-m", "mys3d"), (BUCKET, "--data", str(node.data))
        report(
            {name: (*start, *words, *place) for name, words in _SEARCHES.items()}, node.target, objects, rounds, rate
        )


def fill_minio(target: Target, seconds: float, objects_max: int) -> int:
    """Returns how many objects it has taken."""

    def requests(endpoint: str) -> Iterator[Request]:
        signer = Signer(target.keys, endpoint)
        for key, body, content in map(object_of, range(objects_max)):
            headers = [("content-type", content.content_type), ("x-amz-tagging", urlencode(content.tags))]
            headers += [(f"x-amz-meta-{name}", text) for name, text in content.metadata]
            yield Request((signer.head("PUT", f"/{BUCKET}/{key}", length=len(body), headers=headers), body), "put")

    say(f"filling MinIO for {seconds:.0f} s")
    result = run(spread(target, _FILL_CONNECTIONS, requests), Bounds(seconds, objects_max))
    if result.errors_count:
        raise SystemExit(f"PUTs to MinIO: {dict(result.errors)}")
    return len(result.latencies["put"])


def measure_minio(folder: Path, seconds: float, objects_max: int, rounds: int, rate: float) -> None:
    if shutil.which("mc") is None:
        raise SystemExit("mc is not on the PATH: install minio-client from conda-forge, or give --minio-seconds 0")
    drive, note = folder / "minio", folder / "minio.count"
    if drive.exists() and not note.exists():
        raise SystemExit(f"{drive} was not filled to the end: remove it")
    drive.mkdir(exist_ok=True)
    with started("minio", 1, BUCKET, [drive]) as target:
        sweep(target)  # the object with which it was tried
        if not note.exists():
            note.write_text(str(fill_minio(target, seconds, objects_max)))
        os.environ["MC_HOST_MINIO"] = f"http://{target.keys.access_key}:{target.keys.secret_key}@{target.endpoints[0]}"
        start = ("mc", "--config-dir", str(folder / "mc"), "--quiet")
        commands = {name: (*start, "find", f"MINIO/{BUCKET}", *words) for name, words in _OF_MC.items()}
        subprocess.run((*start, "ls", "MINIO"), stdout=subprocess.DEVNULL, check=True)  # its first run prints more
        if rounds:
            report(commands, target, int(note.read_text()), rounds, rate)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=3, help="for mys3d; 0 skips it")
    parser.add_argument("--rate", type=float, default=500.0, help="GETs a second")
    parser.add_argument("--minio-seconds", type=float, default=180.0, help="of filling MinIO; 0 skips it")
    parser.add_argument("--minio-rounds", type=int, default=1, help="0 only fills it")
    parser.add_argument("--keep", type=Path, help="a directory in which the filled stores stay for the next run")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="mys3d-bench-") as temporary:
        folder = (arguments.keep or Path(temporary)).resolve()
        folder.mkdir(exist_ok=True)
        if arguments.rounds:
            measure_mys3d(folder, arguments.objects, arguments.rounds, arguments.rate)
        if arguments.minio_seconds:
            measure_minio(folder, arguments.minio_seconds, arguments.objects, arguments.minio_rounds, arguments.rate)


if __name__ == "__main__":
    main()
