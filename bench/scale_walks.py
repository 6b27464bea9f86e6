"""How long a node takes after its start to walk all its references and blobs.

python -m bench.scale_walks --objects 1000000 --data DIR

The node is filled as by `bench.scale`, unless `--data` has one already. With `--busy` it gets two requests a second
meanwhile, which cost little and make its background work yield.
"""

import argparse
import re
import sys
import time
from collections.abc import Sequence
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Final

from bench.scale import begin, fill
from bench.scale_node import BUCKET, HOST, RunningNode
from mys3d.bench.measure import process_seconds

_WALKS: Final = {"reconciling": "repair", "collection": "garbage collection"}  # by the names of their duties
_DONE: Final = re.compile(r'^mys3d_duty_done_timestamp_seconds\{.*duty="([^"]+)".*\} (\S+)$', re.MULTILINE)
_POLL_SECONDS: Final = 0.5
_SECONDS_MAX: Final = 7_200.0


def walks(node: RunningNode, is_busy: bool) -> dict[str, tuple[float, float]]:
    """For each walk: the seconds until its end, and those of the node's CPU until then, with all else that it did."""
    began, cpu = time.monotonic(), process_seconds(node.pid)
    ends: dict[str, tuple[float, float]] = {}
    while len(ends) < len(_WALKS) and time.monotonic() < began + _SECONDS_MAX:
        time.sleep(_POLL_SECONDS)
        if is_busy:
            _get(node.port, f"/{BUCKET}/none")
        for duty, done_at in _DONE.findall(_get(node.port + 1, "/metrics")):
            if duty in _WALKS and float(done_at):
                ends.setdefault(_WALKS[duty], (time.monotonic() - began, process_seconds(node.pid) - cpu))
    return ends


def _get(port: int, path: str) -> str:
    with closing(HTTPConnection(HOST, port, timeout=60)) as connection:
        connection.request("GET", path)
        return connection.getresponse().read().decode()


def main(arguments: Sequence[str]) -> None:
    parser = argparse.ArgumentParser("python -m bench.scale_walks", description=__doc__)
    parser.add_argument("--data", type=Path, required=True, help="the node's directory, which is kept")
    parser.add_argument("--objects", type=int, default=1_000_000, help="of 512 bytes, for a new directory")
    parser.add_argument("--busy", action="store_true")
    words = parser.parse_args(arguments)
    if not words.data.exists():
        fill(begin(words.data), words.objects, 512)
    node = RunningNode(words.data)
    try:
        for name, (seconds, cpu_seconds) in walks(node, words.busy).items():
            print(f"{name}: ended after {seconds:.1f} s, {cpu_seconds:.1f} s of CPU")
        print(f"memory at its peak: {node.rss_max_mib():.0f} MiB")
    finally:
        node.stop()


if __name__ == "__main__":
    main(sys.argv[1:])
