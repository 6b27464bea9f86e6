"""A cluster of mys3d whose nodes are machines on a switch, and the state of its copies.

Invariant: the nodes are started and joined by the ordinary commands, with default settings. Copies count as complete
only when `xray` has read every blob on every home.
"""

import secrets
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from mys3d.admin import calls
from mys3d.bench.network import Switch
from mys3d.bench.transfers import TURN_SECONDS_MAX, Completion, Store
from mys3d.cli import admin_client
from mys3d.cli.bench.launch import Launch, is_ok
from mys3d.cli.client import call_at
from mys3d.cli.dev.supervisor import is_settled
from mys3d.cli.failure import Failure
from mys3d.cli.nodes import RunningNode, running_nodes
from mys3d.errors import Unavailable
from mys3d.model.copies import CopyState

_PORT: Final = 9000  # each node has a machine of its own
_PROGRAM: Final = ("-P", "-m", "mys3d")
_POLL_SECONDS: Final = 0.1
_STEADY_SECONDS: Final = 1.5  # a node counts a blob as missing a second after its commit
_BLOBS: Final = "mys3d_disk_blobs"
_MISSING: Final = "mys3d_missing_blobs"
_LATE: Final = "mys3d_late_copies_total"
_REPAIRED: Final = "mys3d_repaired_blobs_total"


@contextmanager
def cluster_on(switch: Switch, name: str, checkout: Path, nodes: int, bucket: str) -> Iterator[Store]:
    """Run the code of a checkout with this interpreter, in a temporary directory. Raises Failure, Unavailable."""
    with tempfile.TemporaryDirectory(prefix="mys3d-bench-") as folder, ExitStack() as stack:
        launch, token = Launch(name, sys.executable, Path(folder), stack, switch=switch), secrets.token_hex(16)
        launch.environment.update(
            PYTHONPATH=str(checkout),
            MYS3D_ACCESS_KEY=launch.keys.access_key,
            MYS3D_SECRET_KEY=launch.keys.secret_key,
            MYS3D_METRICS_TOKEN=token,
        )
        names = [f"n{number + 1}" for number in range(nodes)]
        for node in names:
            _start(launch, node, is_first=node == names[0])
        for node in names:
            launch.wait(node, partial(is_ok, _PORT, f"{admin_client.HEALTH}/ready", launch.host(node)))
        members = [running_nodes(launch.folder / node)[0] for node in names]
        launch.wait(names[0], partial(_is_settled, members))
        endpoints = [f"{launch.host(node)}:{_PORT}" for node in names]
        target = launch.target(endpoints, bucket, f"{launch.run(*_PROGRAM, 'version')} in {checkout}")
        yield Store(target, launch.switch_ports(), ClusterCopies(members, bucket, token))


def _start(launch: Launch, node: str, *, is_first: bool) -> None:
    host = launch.host(node)
    options = [f"--data={launch.folder / node}", f"--name={node}", f"--zone={node}", f"--port={_PORT}"]
    options += [f"--bind={host}", f"--advertise={host}"]
    variables = {"MYS3D_STATE": str(launch.folder / f"{node}.state"), "MYS3D_ADMIN_BIND": host}
    if is_first:
        launch.serve(node, *_PROGRAM, "start", *options, **variables)
        launch.wait(node, partial(is_ok, _PORT, f"{admin_client.HEALTH}/ready", host))
        return
    token = launch.folder / f"{node}.token"
    token.write_text(launch.run(*_PROGRAM, "token", "--data=n1"))
    launch.serve(node, *_PROGRAM, "join", f"--token-file={token}", *options, **variables)


def _is_settled(members: Sequence[RunningNode]) -> bool:
    try:
        return is_settled(call_at(members[0], calls.Status()), len(members))
    except Failure:
        return False  # a node that is joining may be without a leader for a moment


def copies_on_homes(node: RunningNode, bucket: str, key: str) -> Iterator[tuple[str, str]]:
    """Have every home read its blobs of an object. Yields the name of the home and the state of each copy."""
    start: int | None = 0
    while start is not None:
        page = call_at(node, calls.Xray(bucket, key, start=start))
        for blob in page.blobs:
            yield from ((copy.node, copy.state) for copy in blob.copies if copy.is_home)
        start = page.next_start


class ClusterCopies:
    """Finds out from the metrics of all nodes when the last copy of an upload was stored."""

    def __init__(self, members: Sequence[RunningNode], bucket: str, token: str) -> None:
        self._members, self._bucket, self._token = members, bucket, token
        self._before: Counter[str] = Counter()

    def begin(self) -> None:
        self._before = self._metrics()

    def complete(self, keys: Sequence[str]) -> Completion:
        answered_at = stored_at = time.monotonic()
        metrics = self._metrics()
        while time.monotonic() < answered_at + TURN_SECONDS_MAX:
            is_steady = not metrics[_MISSING] and time.monotonic() > stored_at + _STEADY_SECONDS
            is_whole = is_steady and all(map(self._has_all_copies, keys))
            time.sleep(_POLL_SECONDS)
            earlier, metrics = metrics, self._metrics()
            if metrics[_BLOBS] > earlier[_BLOBS]:
                stored_at = time.monotonic()
            elif is_whole:
                counted = metrics - self._before
                return Completion(stored_at - answered_at, counted[_LATE], counted[_REPAIRED])
        raise Unavailable(f"copies are still missing {TURN_SECONDS_MAX:g} s after the upload")

    def _has_all_copies(self, key: str) -> bool:
        return all(state == CopyState.GOOD for _, state in copies_on_homes(self._members[0], self._bucket, key))

    def _metrics(self) -> Counter[str]:
        """The sums over all nodes, which are asked at the same moment."""
        with ThreadPoolExecutor(len(self._members)) as threads:
            return sum(threads.map(self._metrics_of, self._members), Counter())

    def _metrics_of(self, node: RunningNode) -> Counter[str]:
        headers = {"Authorization": f"Bearer {self._token}"}
        status, text = admin_client.exchange([node.admin], node.certificate, "GET", "/metrics", headers)
        if status != 200:
            raise Unavailable(f"{node.name} answered a request for its metrics with status {status}")
        sums: Counter[str] = Counter()
        for line in text.decode().splitlines():
            name = line.partition(" ")[0].partition("{")[0]
            if name in (_BLOBS, _MISSING, _LATE, _REPAIRED):
                sums[name] += int(float(line.rpartition(" ")[2]))
        return sums
