"""A cluster of real processes that a campaign may kill, pause and start again.        Floor: tests.

Law: a node that ends unexpectedly is recorded with the end of its log and restarted, as a supervisor would; all
processes die with this one.
"""

import http.client
import json
import signal
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from mys3d.cli.admin_client import ask, authorization
from mys3d.cli.nodes import read_node
from mys3d.model.admin_calls import API_PATH
from mys3d.node.ownership.survey import best_place
from tests.campaigns.client import Keys
from tests.harness.nodes import Node
from tests.harness.waiting import eventually

START_SECONDS = 90.0
HEAL_SECONDS = 120.0
TEND_SECONDS = 0.02
RESTART_SECONDS = 0.25
KEYS = Keys("CAMPAIGNKEY", "campaign-secret-key")
KEY_SETTINGS = {"MYS3D_ACCESS_KEY": KEYS.access_key, "MYS3D_SECRET_KEY": KEYS.secret_key}
BUCKET = "campaign"
SHORT_LOG = {"MYS3D_LOG_KEEP_ENTRIES": "100"}  # the log is cut all the time, and who was away installs a snapshot
HASTE = {"MYS3D_GC_PERIOD_MS": "1000"}  # deleted blobs go within seconds; what needs them yet must keep them


@dataclass(frozen=True, slots=True)
class Place:
    """Where a node runs. `wrapper`: words before the program, such as those that enter a namespace."""

    name: str
    host: str
    port: int
    data: Path
    log: Path
    wrapper: tuple[str, ...] = ()
    zone: str = ""  # empty: one of its own
    volumes: str = ""  # as `/mnt/d{1...4}`: it is started by `server`, and `data` is the first of them
    state: Path | None = None  # where its machine keeps notes; None: the default

    @property
    def settings(self) -> dict[str, str]:
        """The variables of its machine, for the node and for commands."""
        return {} if self.state is None else {"MYS3D_STATE": str(self.state)}


def in_own_session(place: Place) -> Place:
    """For measurements: Linux shares busy cores among sessions, so each node gets a share of its own."""
    return replace(place, wrapper=("setsid", *place.wrapper))


class Member(Node):
    """The node at a place, and what its supervisor knows of it."""

    def __init__(self, place: Place) -> None:
        super().__init__(
            place.name, place.data, place.port, disks=(place.volumes,) if place.volumes else (), host=place.host,
            zone=place.zone, wrapper=place.wrapper, settings=place.settings, log_file=place.log,
        )  # fmt: skip
        self.place = place
        self.is_wanted = True
        self.start_at = 0.0  # a restart waits until then
        self.starts_count = 0

    def move_to(self, port: int) -> None:
        """It listens there from its next start on."""
        self.port, self.place = port, replace(self.place, port=port)


@dataclass
class Cluster:
    """The nodes in the order in which they joined."""

    places: list[Place]
    extra: tuple[str, ...] = ()  # words of the command line that every node gets
    environment: dict[str, str] = field(default_factory=dict)
    nodes: dict[str, Member] = field(init=False)
    crashes: list[str] = field(default_factory=list)  # nodes that ended unexpectedly, with the end of their logs
    started: float = field(default_factory=time.monotonic)

    def __post_init__(self) -> None:
        self.nodes = {place.name: Member(place) for place in self.places}

    @property
    def names(self) -> list[str]:
        return list(self.nodes)

    def form(self) -> None:
        """Start the first node, join the others one after the other, wait until all is well."""
        first, *others = self.places
        self.launch(first.name, None)
        self.wait_for(lambda: self._answers(first.name), START_SECONDS, f"{first.name} serves")
        for place in others:
            self._admit(place.name)
        self.heal()

    def _admit(self, name: str) -> None:
        self.launch(name, self.token())
        self.wait_for(self.is_healthy, START_SECONDS, f"{name} has joined")

    def add(self, place: Place) -> None:
        """One node more, which does not run yet."""
        self.places.append(place)
        self.nodes[place.name] = Member(place)

    def drop(self, name: str) -> None:
        """Forget a node that has ended and does not come back."""
        self.nodes.pop(name).kill()
        self.places = [place for place in self.places if place.name != name]

    def _voters_wanted(self) -> int:
        started = sum(node.process is not None for node in self.nodes.values())
        return {1: 1, 2: 2, 3: 3, 4: 3}.get(started, 5)

    def voters(self) -> int:
        status = self.status()
        return sum(node["role"] != "learner" for node in status["nodes"]) if status else 0

    # --- processes ---------------------------------------------------------------------------------------------

    def launch(self, name: str, token: str | None = None, options: tuple[str, ...] = ()) -> None:
        """Start the process, which joins if it gets a token. Main thread only: it dies with this thread."""
        node = self.nodes[name]
        node.data.mkdir(parents=True, exist_ok=True)
        settings = KEY_SETTINGS | HASTE | {"MYS3D_ADMIN_BIND": node.host}
        if token is None and name == self.places[0].name:
            if node.disks:
                settings["MYS3D_BUCKET"] = BUCKET
            else:
                options = ("--bucket", BUCKET, *options)
        node.start(*self.extra, *options, token=token, **settings | self.environment)
        node.is_wanted = True
        node.starts_count += 1

    def end(self, name: str) -> None:
        """Stop a node in good order, as an operator does, and leave it down."""
        node = self.nodes[name]
        node.is_wanted = False
        node.send(signal.SIGTERM)
        if code := node.ended():
            self.crashes.append(f"{name} ended with {code} when it was stopped:\n{node.log_tail()}")

    def kill(self, *names: str) -> None:
        """kill -9, all at once, and leave them down."""
        nodes = [self.nodes[name] for name in names]
        for node in nodes:
            node.is_wanted = False
            node.send(signal.SIGKILL)
        for node in nodes:
            if node.process is not None:
                node.ended(30)

    def pause(self, name: str) -> None:
        self.nodes[name].send(signal.SIGSTOP)

    def resume(self, name: str) -> None:
        self.nodes[name].send(signal.SIGCONT)

    def stop(self) -> None:
        self.kill(*self.names)

    def count_logged(self, words: str) -> int:
        """How often the nodes logged this so far."""
        return sum(node.place.log.read_text(errors="replace").count(words) for node in self.nodes.values())

    def tend(self) -> None:
        """Restart nodes that ended unexpectedly, a moment later."""
        now = time.monotonic()
        for node in self.nodes.values():
            if not node.is_wanted or node.is_running or node.process is None:
                continue
            if node.start_at == 0.0:
                said = f"{node.name} ended with {node.process.returncode} after {now - self.started:.1f} s"
                self.crashes.append(f"{said}:\n{node.log_tail()}")
                node.start_at = now + RESTART_SECONDS
            elif now >= node.start_at:
                node.start_at = 0.0
                self.launch(node.name)

    # --- waiting and asking ------------------------------------------------------------------------------------

    def wait(self, seconds: float) -> None:
        stop = time.monotonic() + seconds
        while time.monotonic() < stop:
            self.tend()
            time.sleep(min(TEND_SECONDS, max(0.0, stop - time.monotonic())))

    def wait_for(self, statement: Callable[[], Any], seconds: float, what: str) -> float:
        """Wait until the statement is true. Returns how long that took, s; fails with what the nodes logged last."""

        def explain() -> str:
            return "\n".join([str(self.status()), *(f"--- {n.name}\n{n.log_tail()}" for n in self.nodes.values())])

        began = time.monotonic()
        eventually(statement, seconds, what, 0.1, explain=explain, sleep=self.wait)
        return time.monotonic() - began

    def heal(self, seconds: float = HEAL_SECONDS) -> float:
        """Wait until every node is there, caught up and has its copies. Returns how long that took, s."""
        return self.wait_for(self.is_whole, seconds, "the cluster is healthy again and all vote")

    def is_whole(self) -> bool:
        return self.is_healthy() and self.voters() == self._voters_wanted()

    def is_healthy(self) -> bool:
        status = self.status()
        started = sum(node.process is not None for node in self.nodes.values())
        return (
            status is not None
            and status["health"] == "healthy"
            and len(status["nodes"]) == started
            and all(node["reachable"] for node in status["nodes"])
        )

    def leader(self) -> str | None:
        status = self.status()
        leaders = [node["name"] for node in status["nodes"] if node["role"] == "leader"] if status else []
        return leaders[0] if leaders else None

    def status(self) -> dict[str, Any] | None:
        """What the first node that answers says of the cluster."""
        for name, node in self.nodes.items():
            if node.is_running and (answer := self.admin(name, "GET", "status")) is not None:
                return answer
        return None

    def token(self) -> str:
        found: list[str] = []

        def asked() -> bool:
            answer = self.admin(self.places[0].name, "POST", "token")
            found.extend([answer["token"]] if answer else [])
            return bool(found)

        self.wait_for(asked, 30, "a join token")
        return found[0]

    def admin(self, name: str, method: str, path: str, seconds: float = 4.0) -> dict[str, Any] | None:
        """Ask the admin API of a node; None: it did not answer 200."""
        place = self.nodes[name].place
        connection = http.client.HTTPConnection(place.host, place.port + 1, timeout=seconds)
        try:
            node = read_node(best_place(place.data, place.state))
            assert node is not None
            target = f"{API_PATH}/{path}"
            connection.request(method, target, headers={"Authorization": authorization(node, method, target)})
            answer = connection.getresponse()
            body = answer.read()
        except Exception:  # noqa: BLE001 - a node in trouble is what campaigns make
            return None
        finally:
            connection.close()
        if answer.status != 200:
            return None
        found: dict[str, Any] = json.loads(body)
        return found

    def call(self, name: str, /, **fields: object) -> Any:
        """Make a call of the admin API on the first node. Raises Failure."""
        node = read_node(best_place(self.places[0].data, self.places[0].state))
        assert node is not None
        return ask(node, "POST", f"/{name}", fields)

    def has_only_shards(self) -> bool:
        """True when no node holds a whole copy of any blob."""
        status = self.status()
        return status is not None and all(node["disk"] and not node["disk"]["blobs_count"] for node in status["nodes"])

    def ailments(self) -> list[str]:
        """What `mys3d doctor` finds wrong on any node: damage, broken invariants, rows that differ between nodes."""
        found = []
        for name in self.names:
            report = self.admin(name, "POST", "doctor", seconds=60.0)
            found += [f"doctor of {name}: {text}" for text in (report["sentences"] if report else ["no answer"])]
        return found

    def _answers(self, name: str) -> bool:
        status = self.admin(name, "GET", "status")
        return status is not None and bool(status["writable"])
