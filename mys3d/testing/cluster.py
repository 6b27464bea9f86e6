"""Three nodes that a test can kill, pause and slow down.        Floor: top. Called by: plugin, and tests of others.

Invariant: the nodes are those of `mys3d dev`: ordinary processes that sync their writes. Each test begins with all
three serving.
"""

import math
import os
import signal
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from functools import partial
from pathlib import Path
from typing import Final

from mys3d.cli.dev.balancer import Balancer
from mys3d.cli.dev.control import ask_supervisor
from mys3d.cli.dev.plan import DevNode, plan_nodes
from mys3d.cli.dev.supervisor import passes_check
from mys3d.cli.nodes import read_node
from mys3d.testing.accounts import new_account
from mys3d.testing.faults import NODES, Error, Faults, Request, Slowness
from mys3d.testing.server import Server, wait_for
from mys3d.testing.store import Account

_DATA: Final = "cluster"
_READY_FILE: Final = "ready.json"
_VARIABLES: Final = {
    "MYS3D_BUCKET": "mys3d-dev",  # `mys3d dev` always creates one, and tests may want the name `demo`
    "MYS3D_GATEWAYS": "0",  # a node is one process, which one signal pauses
    "MYS3D_MINIO_COMPATIBLE": "true",  # any region is accepted, as by the single node
}
_POLL_SECONDS: Final = 0.05
_LOG_CHARACTERS_SHOWN: Final = 4000


class Nodes:
    """The processes and the load balancer, which outlive a test."""

    def __init__(self) -> None:
        self.balancer: Final = Balancer()
        self._server = Server(
            lambda port: ["dev", "--data", _DATA, "--port", str(port), "--ready-file", _READY_FILE],
            lambda server: (server.directory / _READY_FILE).exists(),
            _VARIABLES,
            len(NODES),
        )
        self._killed: set[str] = set()
        self._paused: dict[str, int] = {}  # process ids

    @contextmanager
    def lent(self) -> Iterator["Cluster"]:
        """Give the cluster to one test, and repair it afterwards."""
        if not self._server.is_running:
            self._killed, self._paused = set(), {}
            self._server.start()
        self.balancer.ports = {name: self._node(name).port for name in NODES}
        self.balancer.faults = Faults()
        with new_account(self._server, self.balancer.endpoint, self.heal) as account:
            endpoints = {name: f"http://{self._node(name).s3}" for name in NODES}
            yield Cluster(**asdict(account), endpoints=endpoints, _nodes=self)

    def close(self) -> None:
        self.balancer.close()
        self._continue(NODES)
        self._server.close()

    def kill(self, names: Sequence[str]) -> None:
        for name in names:
            ask_supervisor(self._data, "kill", name)
            self._killed.add(name)
            self._paused.pop(name, None)

    def restart(self, names: Sequence[str]) -> None:
        self.kill(names)
        self._launch(names)
        self._wait()

    def pause(self, names: Sequence[str]) -> None:
        for name in names:
            running = read_node(self._node(name).data)
            if running is None or name in self._killed:  # the id of a killed process may belong to another by now
                raise RuntimeError(f"{name} cannot be paused, because it is not running: call restart({name!r}) first")
            os.kill(running.pid, signal.SIGSTOP)
            self._paused[name] = running.pid

    def resume(self, names: Sequence[str]) -> None:
        self._continue(names)
        self._wait()

    def heal(self) -> None:
        self.balancer.faults.clear()
        self._continue(NODES)
        self._launch(sorted(self._killed))
        self._wait()

    @property
    def _data(self) -> Path:
        return self._server.directory / _DATA

    def _node(self, name: str) -> DevNode:
        return plan_nodes(self._data, self._server.port, len(NODES))[NODES.index(name)]

    def _continue(self, names: Sequence[str]) -> None:
        for name in names:
            if name in self._paused:
                with suppress(ProcessLookupError):  # someone else has killed it; the supervisor starts it again
                    os.kill(self._paused.pop(name), signal.SIGCONT)

    def _launch(self, names: Sequence[str]) -> None:
        for name in names:
            ask_supervisor(self._data, "launch", name)
            self._killed.remove(name)

    def _wait(self) -> None:
        """Wait until the nodes that should run are ready. Without a majority they only have to respond."""
        nodes = [self._node(name) for name in NODES if name not in self._killed and name not in self._paused]
        check = "ready" if 2 * len(nodes) > len(NODES) else "live"
        for node in nodes:
            if not wait_for(partial(passes_check, node, check), _POLL_SECONDS):
                log = node.log.read_text(errors="replace")[-_LOG_CHARACTERS_SHOWN:]
                raise RuntimeError(f"{node.name} did not become {check}:\n{log}")


@dataclass(frozen=True, slots=True)
class Cluster(Account):
    """What the fixture `mys3d_cluster` gives a test. A method that is given no names acts on all three nodes."""

    endpoints: dict[str, str] = field(kw_only=True)  # of each node, past the load balancer
    _nodes: Nodes = field(kw_only=True, repr=False)

    @property
    def requests(self) -> list[Request]:
        """The requests of this test that reached the load balancer, oldest first."""
        return self._nodes.balancer.faults.requests()

    def kill(self, *names: str) -> None:
        """End nodes with SIGKILL. Their requests break off, and the load balancer skips them."""
        self._nodes.kill(_checked(names))

    def restart(self, *names: str) -> None:
        """Start nodes again with their data, and wait for them. Those that still run are killed first."""
        self._nodes.restart(_checked(names))

    def pause(self, *names: str) -> None:
        """Freeze nodes with SIGSTOP: their requests hang. The next request goes to the first of them."""
        self._nodes.pause(chosen := _checked(names))
        self._nodes.balancer.faults.route_next_to(chosen[0])

    def resume(self, *names: str) -> None:
        """Let paused nodes continue, and wait for them."""
        self._nodes.resume(_checked(names))

    def slow(self, *names: str, seconds: float | None = None, bytes_per_second: float = math.inf) -> None:
        """Delay the responses of nodes, or throttle each body in both directions. Without either: one second.

        The next request goes to the first of them. `seconds=0` ends it.
        """
        default = 1.0 if bytes_per_second == math.inf else 0.0
        slowness, chosen = Slowness(default if seconds is None else seconds, bytes_per_second), _checked(names)
        self._nodes.balancer.faults.slowness.update(dict.fromkeys(chosen, slowness))
        self._nodes.balancer.faults.route_next_to(chosen[0])

    def fail_next(
        self, status: int = 503, *, count: int = 1, method: str | None = None, code: str = "", applied: bool = False
    ) -> None:
        """Respond to the next `count` requests, or to those with this HTTP method, with an S3 error.

        `code` replaces the usual error code of the status. With `applied`, the request is carried out all the same.
        """
        self._nodes.balancer.faults.add_error(Error(status, code, count, method, applied))

    def heal(self) -> None:
        """End all faults, and wait until all nodes serve."""
        self._nodes.heal()


def _checked(names: Sequence[str]) -> Sequence[str]:
    for name in names:
        if name not in NODES:
            raise ValueError(f"expected the name of a node ({', '.join(NODES)}), not {name!r}")
    return list(dict.fromkeys(names or NODES))
