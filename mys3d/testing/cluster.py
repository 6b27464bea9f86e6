"""Three nodes that a test can kill, pause and slow down.

Invariant: the nodes are those of `mys3d dev`: ordinary processes that sync their writes. Each test begins with all
three serving. The load balancer and the faults are the work of another process, `cli/dev/fault_injector`.
"""

import json
import math
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import asdict, dataclass, field
from functools import partial
from typing import Any, Final

from .accounts import new_account
from .client import Client, send
from .errors import StoreError
from .faults import NODES, Error, Request, Slowness
from .program import Program
from .request_log import RequestLog
from .server import Server
from .store import Account

_DATA: Final = "cluster"
_READY_FILE: Final = "ready.json"
_VARIABLES: Final = {
    "MYS3D_BUCKET": "mys3d-dev",  # `mys3d dev` always creates one, and tests may want the name `demo`
    "MYS3D_GATEWAYS": "0",  # a node is one process, which one signal pauses
    "MYS3D_MINIO_COMPATIBLE": "true",  # any region is accepted, as by the single node
}
_FAULT_SECONDS: Final = 600.0  # the injector itself gives up on each of three nodes after two minutes


class Nodes:
    """The processes of the cluster and of the fault injector, which outlive a test."""

    def __init__(self, program: Program | None = None) -> None:
        self._injector = Server(
            lambda _: ["dev", "--fault-injector", "--ready-file", _READY_FILE], _is_ready, {}, 0, program, (0, 14)
        )
        self._server = Server(
            lambda port: ["dev", "--data", _DATA, "--port", str(port), "--ready-file", _READY_FILE],
            _is_ready,
            _VARIABLES,
            len(NODES),
            program,
        )
        self._control_url = ""
        self.log = RequestLog(partial(self.ask, "requests"))

    @contextmanager
    def lent(self) -> Iterator["Cluster"]:
        """Give the cluster to one test, and repair it afterwards."""
        if not self._injector.is_running:
            self._server.stop()  # a new injector would not know which nodes are killed or paused
            self._injector.start()
        if not self._server.is_running:
            self._server.start()
        injector, cluster = _ready_facts(self._injector), _ready_facts(self._server)
        self._control_url = injector["control"]
        self.ask("begin", data=str(self._server.directory / _DATA), port=self._server.port)
        admins = [Client(node["admin"], cluster["access_key"], cluster["secret_key"]) for node in cluster["nodes"]]
        with (
            closing(self.log),
            new_account(self._server, injector["endpoint"], partial(self.ask, "heal"), nodes=admins) as account,
        ):
            endpoints = {node["name"]: node["s3"] for node in cluster["nodes"]}
            yield Cluster(**asdict(account), endpoints=endpoints, _nodes=self)

    def close(self) -> None:
        self._injector.close()  # first, because it lets paused nodes continue
        self._server.close()

    def ask(self, action: str, **fields: object) -> Any:
        """Have the injector do something, and return its result. Raises StoreError."""
        body = json.dumps(fields, default=float).encode()
        response = send("POST", f"{self._control_url}/{action}", body, seconds=_FAULT_SECONDS)
        if response.status != 200:
            raise StoreError(response.body.decode(errors="replace"))
        return response.json()


@dataclass(frozen=True, slots=True)
class Cluster(Account):
    """What the fixture `mys3d_cluster` gives a test. A method that is given no names acts on all three nodes."""

    endpoints: dict[str, str] = field(kw_only=True)  # of each node, past the load balancer
    _nodes: Nodes = field(kw_only=True, repr=False)

    @property
    def requests(self) -> list[Request]:
        """The requests of this test that reached the load balancer, oldest first."""
        return self._nodes.log.entries()

    def kill(self, *names: str) -> None:
        """End nodes with SIGKILL. Their requests break off, and the load balancer skips them."""
        self._nodes.ask("kill", names=_checked(names))

    def restart(self, *names: str) -> None:
        """Start nodes again with their data, and wait for them. Those that still run are killed first."""
        self._nodes.ask("restart", names=_checked(names))

    def pause(self, *names: str) -> None:
        """Freeze nodes with SIGSTOP: their requests hang. The next request goes to the first of them."""
        self._nodes.ask("pause", names=_checked(names))

    def resume(self, *names: str) -> None:
        """Let paused nodes continue, and wait for them."""
        self._nodes.ask("resume", names=_checked(names))

    def slow(self, *names: str, seconds: float | None = None, bytes_per_second: float = math.inf) -> None:
        """Delay the responses of nodes, or throttle each body in both directions. Without either: one second.

        The next request goes to the first of them. `seconds=0` ends it.
        """
        default = 1.0 if bytes_per_second == math.inf else 0.0
        slowness = Slowness(default if seconds is None else seconds, bytes_per_second)
        self._nodes.ask("slow", names=_checked(names), slowness=asdict(slowness))

    def fail_next(
        self, status: int = 503, *, count: int = 1, method: str | None = None, code: str = "", applied: bool = False
    ) -> None:
        """Respond to the next `count` requests, or to those with this HTTP method, with an S3 error.

        `code` replaces the usual error code of the status. With `applied`, the request is carried out all the same.
        """
        self._nodes.ask("fail_next", error=asdict(Error(status, code, count, method, applied)))

    def heal(self) -> None:
        """End all faults, and wait until all nodes serve."""
        self._nodes.ask("heal")


def _checked(names: Sequence[str]) -> Sequence[str]:
    for name in names:
        if name not in NODES:
            raise ValueError(f"expected the name of a node ({', '.join(NODES)}), not {name!r}")
    return list(dict.fromkeys(names or NODES))


def _is_ready(server: Server) -> bool:
    return (server.directory / _READY_FILE).exists()


def _ready_facts(server: Server) -> Any:
    return json.loads((server.directory / _READY_FILE).read_text())
