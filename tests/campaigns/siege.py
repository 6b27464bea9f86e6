"""Requests in a loop against one node, and how long it keeps a health check waiting meanwhile.        Floor: tests.

Called by: costly, test_cost. Law: what holds a node is told from what holds this machine: a wait counts no more than
the CPU time that the node took during it.
"""

import http.client
import multiprocessing
import socket
import threading
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from types import TracebackType
from typing import Any, Final, Self

from mys3d.messages import Message
from tests.campaigns.client import Connection, Keys, NoAnswer, NotSent

CHECK: Final = "/_mys3d/health/live"
PAUSE_SECONDS: Final = 0.003  # between two health checks
ANSWER_SECONDS: Final = 60.0
_ZIP_LIMIT: Final = str(Message("pages.too-many-zips")).encode()  # a page of the console has no error code
processes: Final = multiprocessing.get_context("spawn")  # of their own: our threads would wait for one another


@dataclass(frozen=True, slots=True)
class Costly:
    """One request as a client sends it, again and again: its signature is good for a quarter of an hour."""

    name: str
    method: str
    data: bytes
    is_admin: bool = False  # it goes to the admin port
    is_repeatable: bool = True  # False: its signature is good once


@dataclass(frozen=True, slots=True)
class Wait:
    """One health check: how long it took, and how long the node was busy itself, at most."""

    seconds: float
    held_seconds: float


class Watch:
    """Asks both ports of a node in turn whether it lives."""

    def __init__(self, host: str, port: int, pid: int) -> None:
        self.waits: list[Wait] = []
        self._pid = pid
        self._doors = [http.client.HTTPConnection(host, each, timeout=ANSWER_SECONDS) for each in (port, port + 1)]

    def look(self, seconds: float) -> None:
        """Ask until the time is over. Fails when the node does not say that it lives."""
        stop = time.monotonic() + seconds
        while time.monotonic() < stop:
            self.look_once()
            time.sleep(PAUSE_SECONDS)

    def look_once(self) -> None:
        door = self._doors[len(self.waits) % 2]
        busy, began = cpu_seconds(self._pid), time.monotonic()
        door.request("GET", CHECK)
        answer = door.getresponse()
        answer.read()
        took = time.monotonic() - began
        assert answer.status == 200, f"the node says {answer.status}"
        self.waits.append(Wait(took, min(took, cpu_seconds(self._pid) - busy)))

    def close(self) -> None:
        for door in self._doors:
            door.close()


def cpu_seconds(pid: int) -> float:
    """CPU time of another process so far, to the nanosecond. Source: clock_getcpuclockid(3), which Python has not."""
    return time.clock_gettime((~pid << 3) | 2)


@dataclass
class Siege:
    """Sends requests in a loop over some connections, from a process of its own, until it is left."""

    port: int
    keys: Keys
    requests: Sequence[Costly]
    connections_count: int
    answers: Counter[str] = field(default_factory=Counter)  # by status and code, once it is over

    def __enter__(self) -> Self:
        self._stop = processes.Event()
        self._is_on = processes.Event()
        self._told: Any = processes.Queue()
        self._process = processes.Process(
            target=_besiege, args=(self, self._is_on, self._stop, self._told), daemon=True
        )
        self._process.start()
        assert self._is_on.wait(60), "the requests do not begin"
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, _: TracebackType | None) -> None:
        self._stop.set()
        self.answers.update(self._told.get(timeout=2 * ANSWER_SECONDS))
        self._process.join()

    def __getstate__(self) -> dict[str, Any]:
        """What the other process needs."""
        names = ("port", "keys", "requests", "connections_count")
        return {name: getattr(self, name) for name in names}


def _besiege(siege: Siege, is_on: Any, stop: Any, told: Any) -> None:
    answers: Counter[str] = Counter()
    threads = [
        threading.Thread(target=_send, args=(siege, number, stop, answers)) for number in range(siege.connections_count)
    ]
    for thread in threads:
        thread.start()
    is_on.set()
    for thread in threads:
        thread.join()
    told.put(answers)


def _send(siege: Siege, at: int, stop: Any, answers: Counter[str]) -> None:
    connection = Connection("127.0.0.1", siege.port, siege.keys)
    while not stop.is_set():
        request = siege.requests[at % len(siege.requests)]
        at += 1
        answers[send_once(connection, siege.port, request)] += 1
    connection.close()


def send_once(connection: Connection, port: int, request: Costly) -> str:
    """Return the status and code of the answer, or why there is none. `connection` and `port` are those of S3."""
    try:
        if not request.is_admin:
            answer = connection.say(request.method, request.data)
            return f"{answer.status} {answer.code}".strip()
        with socket.create_connection(("127.0.0.1", port + 1), ANSWER_SECONDS) as client:
            client.sendall(request.data)
            with http.client.HTTPResponse(client) as response:  # a zip file comes in chunks
                response.begin()
                is_limit = _ZIP_LIMIT in response.read()
                return f"{response.status} TooManyZips" if is_limit else str(response.status)
    except (NotSent, NoAnswer, OSError) as error:
        return type(error).__name__
