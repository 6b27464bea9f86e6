"""Runs the load balancer of the pytest fixture `mys3d_cluster`, and kills, pauses and slows down its nodes.

A plugin of any release from 0.14 on may be the client, so an action keeps its name and its fields. A request is
`POST /SECRET/ACTION` with the arguments as JSON. The response is JSON, or with another status than 200 a sentence.

Invariant: only who can read the ready file (0600) knows the secret. No node stays paused when this process ends.
Source: docs/decisions/0136-the-plugin-is-a-distribution-of-its-own.md.
"""

import hmac
import json
import os
import secrets
import signal
import sys
import threading
from collections.abc import Sequence
from contextlib import closing, suppress
from functools import partial
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from typing import Any, Final

from mys3d.cli.dev.balancer import Balancer
from mys3d.cli.dev.control import LINE_BYTES_MAX, SECONDS, ask_supervisor
from mys3d.cli.dev.plan import HOST, DevNode, plan_nodes, write_whole
from mys3d.cli.dev.supervisor import POLL_SECONDS, passes_check
from mys3d.cli.failure import Failure
from mys3d.cli.nodes import read_node
from mys3d.cli.run.lifeline import ending_in_order
from mys3d.testing.faults import NODES, Error, Faults, Slowness
from mys3d.testing.server import wait_for

_ACTIONS: Final = ("begin", "requests", "kill", "restart", "pause", "resume", "slow", "fail_next", "heal")
_LOG_CHARACTERS_SHOWN: Final = 4000


def run_fault_injector(ready_file: Path) -> None:
    """Serve until standard input closes, or a signal arrives."""
    secret = secrets.token_hex(16)
    with (
        ending_in_order(),
        closing(FaultInjector()) as injector,
        ThreadingTCPServer((HOST, 0), partial(_Handler, injector, secret)) as server,
    ):
        server.daemon_threads = True  # an action may be waiting for a node
        threading.Thread(target=server.serve_forever, name="mys3d-faults", daemon=True).start()
        control = f"http://{HOST}:{server.server_address[1]}/{secret}"
        write_whole(ready_file, {"endpoint": injector.balancer.endpoint, "control": control})
        while sys.stdin.buffer.read(1):
            pass


class FaultInjector:
    """The load balancer, and which nodes of the cluster behind it are killed or paused. Actions raise Failure."""

    def __init__(self) -> None:
        self.balancer: Final = Balancer()
        self._data = Path()
        self._nodes: dict[str, DevNode] = {}
        self._killed: set[str] = set()
        self._paused: dict[str, int] = {}  # process ids

    def close(self) -> None:
        self._continue(NODES)
        self.balancer.close()

    def begin(self, data: str, port: int) -> None:
        """Begin a test on the `mys3d dev` with this directory and first port, all of whose nodes serve."""
        self._data, self._killed, self._paused = Path(data), set(), {}
        self._nodes = {node.name: node for node in plan_nodes(self._data, port, len(NODES))}
        self.balancer.ports = {name: node.port for name, node in self._nodes.items()}
        self.balancer.faults = Faults()

    def requests(self, number: int | None = None) -> list[dict[str, Any]]:
        """All requests, or the one with this number. The status is read first, because it makes the node final."""
        return [
            {
                "number": each,
                "status": request.status,
                "node": request.node,
                "method": request.method,
                "path": request.path,
            }
            for each, request in self.balancer.faults.numbered_requests().items()
            if number in (None, each)
        ]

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
            running = read_node(self._nodes[name].data)
            if running is None or name in self._killed:  # the id of a killed process may belong to another by now
                raise Failure(f"{name} cannot be paused, because it is not running: call restart({name!r}) first")
            os.kill(running.pid, signal.SIGSTOP)
            self._paused[name] = running.pid
        self.balancer.faults.route_next_to(names[0])

    def resume(self, names: Sequence[str]) -> None:
        self._continue(names)
        self._wait()

    def slow(self, names: Sequence[str], slowness: dict[str, float]) -> None:
        self.balancer.faults.slowness.update(dict.fromkeys(names, Slowness(**slowness)))
        self.balancer.faults.route_next_to(names[0])

    def fail_next(self, error: dict[str, Any]) -> None:
        self.balancer.faults.add_error(Error(**error))

    def heal(self) -> None:
        self.balancer.faults.clear()
        self._continue(NODES)
        self._launch(sorted(self._killed))
        self._wait()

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
        nodes = [node for name, node in self._nodes.items() if name not in self._killed and name not in self._paused]
        check = "ready" if 2 * len(nodes) > len(NODES) else "live"
        for node in nodes:
            if not wait_for(partial(passes_check, node, check), POLL_SECONDS):
                log = node.log.read_text(errors="replace")[-_LOG_CHARACTERS_SHOWN:]
                raise Failure(f"{node.name} did not become {check}:\n{log}")


class _Handler(BaseHTTPRequestHandler):
    """One request of the plugin."""

    timeout = SECONDS

    def __init__(self, injector: FaultInjector, secret: str, *arguments: Any) -> None:
        self._injector, self._prefix = injector, f"/{secret}"
        super().__init__(*arguments)

    def do_POST(self) -> None:
        status, text = self._run()
        body = text.encode()
        self.send_response_only(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def _run(self) -> tuple[HTTPStatus, str]:
        prefix, _, action = self.path.rpartition("/")
        length = self.headers.get("Content-Length", "")
        body = self.rfile.read(min(int(length), LINE_BYTES_MAX) if length.isdecimal() else 0)
        if not hmac.compare_digest(prefix.encode(), self._prefix.encode()):
            return HTTPStatus.FORBIDDEN, "the secret does not match the ready file"
        if action not in _ACTIONS:
            return HTTPStatus.NOT_FOUND, f"this mys3d is older than the plugin, and lacks {action}: upgrade it"
        try:
            return HTTPStatus.OK, json.dumps(getattr(self._injector, action)(**json.loads(body)))
        except Failure as failure:
            return HTTPStatus.CONFLICT, failure.message
        except (TypeError, ValueError) as error:
            return HTTPStatus.BAD_REQUEST, f"{action} cannot take these arguments: {error}"
