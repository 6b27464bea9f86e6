"""Clients that request large objects from one node and never read them: its memory, and its health checks.

python -m bench.stalled --ready-file F --clients 1000 --size 64M

A node that holds the blobs reads them from its disk. A witness, or a node of a larger cluster, fetches ahead from the
others. The run lasts until the node's write deadline has closed the connections.
"""

import argparse
import socket
import statistics
import sys
import time
from collections import Counter
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from bench.connections import Probe, node_of
from mys3d import limits
from mys3d.bench.caller import Caller
from mys3d.bench.measure import resident_bytes
from mys3d.bench.sizes import parse_size
from mys3d.bench.target import Target
from mys3d.bench.workload import PREFIX, make_bucket, upload_keys

_OBJECTS_COUNT: Final = 8
_CONNECT_SECONDS: Final = 30.0
_RECEIVE_BUFFER_BYTES: Final = 4096  # so that the bytes wait in the node, and not in the kernel of the client
_STATUS: Final = slice(len("HTTP/1.1 "), len("HTTP/1.1 200"))


def stall(target: Target, keys: Sequence[str], options: argparse.Namespace) -> Counter[str]:
    """Send the requests, wait, and count the statuses of the answers."""
    caller = Caller(target, target.endpoints[0])
    host, _, port = target.endpoints[0].rpartition(":")
    with ExitStack() as stack:
        clients = [stack.enter_context(socket.socket()) for _ in range(options.clients)]
        for number, client in enumerate(clients):
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
            client.settimeout(_CONNECT_SECONDS)
            client.connect((host, int(port)))
            client.sendall(b"".join(caller.get(keys[number % len(keys)], options.size).pieces))
        time.sleep(options.seconds)
        return Counter(map(_status, clients))


def _status(client: socket.socket) -> str:
    try:
        return client.recv(_STATUS.stop, socket.MSG_WAITALL)[_STATUS].decode() or "closed"
    except OSError as error:
        return type(error).__name__


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser("python -m bench.stalled", description=__doc__)
    parser.add_argument("--ready-file", type=Path, required=True, help="as written by mys3d dev")
    parser.add_argument("--node", type=int, default=1, help="which of its nodes, counted from 1")
    parser.add_argument("--bucket", default="bench", help="created when it is not there")
    parser.add_argument("--clients", type=int, default=1000)
    parser.add_argument("--size", type=parse_size, default=64 << 20)
    parser.add_argument("--seconds", type=float, default=limits.write_stall_seconds * 1.5)
    options = parser.parse_args(arguments)
    target, pid, admin = node_of(options)
    make_bucket(target)
    keys = [f"{PREFIX}stalled/{number}" for number in range(_OBJECTS_COUNT)]
    upload_keys(target, keys, options.size)
    before, probe = resident_bytes(pid), Probe(pid, admin)
    with probe.running():
        statuses = stall(target, keys, options)
    print("answers:", ", ".join(f"{count} x {status}" for status, count in sorted(statuses.items())))
    print(f"memory: {before >> 20} MiB before, at most {probe.rss_max >> 20}, {resident_bytes(pid) >> 20} afterwards")
    middle, longest = (1000 * of(probe.latencies) for of in (statistics.median, max))
    print(f"health checks: p50 {middle:.0f} ms, at most {longest:.0f} ms, {probe.failures_count} failed")
    return 1 if probe.failures_count else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
