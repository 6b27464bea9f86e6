"""A release in memory: its pods, volumes and marker, and what its nodes do with a token.

tests/outside/test_kubernetes_orders.py checks the same rules with the real chart, API server and nodes.
"""

import itertools
import json
from collections.abc import Callable
from dataclasses import dataclass, field

from mys3d.cli.kubernetes import joining
from mys3d.cli.kubernetes.api import Missing
from mys3d.cli.kubernetes.pod_exec import Finished
from mys3d.cli.kubernetes.rollout import Pod, StatefulSet
from mys3d.errors import Unavailable


@dataclass
class Volumes:
    id: str = ""
    cluster: int = 0  # of its identity; 0: it has none
    has_note: bool = False  # in the state volume
    is_removed: bool = False
    is_foreign: bool = False


@dataclass
class Running:
    uid: str
    phase: str = "pending"  # then "waiting" or "node"
    is_approved: bool = False
    files: dict[str, str] = field(default_factory=dict)  # /tokens


@dataclass
class Namespace:
    replicas: int = 3
    marker: str | None = None
    volumes: dict[int, Volumes] = field(default_factory=dict)
    pods: dict[int, Running] = field(default_factory=dict)
    members: dict[int, set[int]] = field(default_factory=dict)  # of each cluster
    approvals: dict[int, int] = field(default_factory=dict)  # that an operator has given, and no join has used
    was_blank: bool = True  # at some time since the last founding there was neither a marker nor a trace of a node
    meanwhile: Callable[[], None] = lambda: None  # runs before each request of a controller
    commands: list[list[str]] = field(default_factory=list)
    _ids: itertools.count = field(default_factory=lambda: itertools.count(1))

    def controller(self, clock=None):
        return joining.Joining(self.request, self.execute, "apps", "store", clock or itertools.count(0, 100).__next__)

    def stateful_set(self):
        pods = {
            number: Pod(
                f"store-{number}",
                "first",
                resource_version=self._version(number),
                ready_seconds=1.0 if self._is_ready(number) else None,
                is_running=pod.phase == "node",
                uid=pod.uid,
                is_waiting=pod.phase == "waiting",
                has_waited=pod.phase == "node",
                is_approved=pod.is_approved,
            )
            for number, pod in self.pods.items()
        }
        return StatefulSet("store", self.replicas, "first", 0, pods)

    def settle(self):
        """Let all pods and one controller work. Returns its state."""
        controller, state = self.controller(), ""
        for _ in range(8):
            for number in range(self.replicas):
                self.advance(number)
            state = controller.reconcile(self.stateful_set())
        return state

    def advance(self, number):
        """One step of a pod, as the scripts of the chart take it."""
        pod, volumes = self.pods.get(number), self.volumes.setdefault(number, Volumes())
        is_member = volumes.cluster and not volumes.is_removed
        if pod is None:
            self.pods[number] = Running(f"pod{next(self._ids)}")
        elif pod.phase == "pending":
            pod.phase = "node" if is_member else "waiting"
        elif pod.phase == "waiting":
            pod.phase = "node" if pod.files.keys() & {"token", "found"} else "waiting"
        elif not is_member and not self._begin(number, pod, volumes):
            del self.pods[number]

    def _begin(self, number, pod, volumes):
        if token := pod.files.pop("token", None):
            cluster = int(token)
            if not any(self._is_ready(each) and self.volumes[each].cluster == cluster for each in self.pods):
                return False
            if number in self.members[cluster] or volumes.is_removed or volumes.has_note:
                assert self.approvals.get(number), "a former member has joined without an approval"
                self.approvals[number] -= 1
        elif volumes.id and pod.files.get("found") == volumes.id and not volumes.cluster:
            assert self.was_blank, "an empty store was founded although a volume or the marker had remained"
            assert not self.has_traces(), "there are two clusters"
            cluster, self.was_blank = next(self._ids), False
        else:
            return False
        self.members.setdefault(cluster, set()).add(number)
        volumes.cluster, volumes.has_note, volumes.is_removed = cluster, True, False
        return True

    def has_traces(self):
        return any(each.cluster or each.has_note for each in self.volumes.values())

    def lose(self, number, *, data=True, state=True):
        old = self.volumes.get(number, Volumes())
        self.volumes[number] = Volumes() if data else old
        self.volumes[number].has_note = old.has_note and not state
        self.note_if_blank()

    def delete_marker(self):
        self.marker = None
        self.note_if_blank()

    def note_if_blank(self):
        self.was_blank |= self.marker is None and not self.has_traces()

    def remove(self, number):
        if self._is_ready(number):
            self.volumes[number].is_removed = True
            self.members[self.volumes[number].cluster].discard(number)

    def approve(self, number):
        if number in self.pods:
            self.pods[number].is_approved = True
            self.approvals[number] = self.approvals.get(number, 0) + 1

    def scale(self, replicas):
        self.replicas, self.pods = replicas, {n: pod for n, pod in self.pods.items() if n < replicas}

    def ready(self):
        return [number for number in sorted(self.pods) if self._is_ready(number)]

    def _is_ready(self, number):
        volumes = self.volumes[number] if number in self.pods else Volumes()
        return bool(volumes.cluster) and not volumes.is_removed and self.pods[number].phase == "node"

    def _version(self, number):
        pod = self.pods[number]
        return f"{pod.uid} {pod.phase} {pod.is_approved} {self.approvals.get(number)} {self._is_ready(number)}"

    def request(self, method, path, body):
        self.meanwhile()
        if path.endswith("persistentvolumeclaims"):
            names = [f"{kind}-store-{number}" for number in self.volumes for kind in ("data", "state")]
            return {"items": [{"metadata": {"name": name}} for name in (*names, "data-store-other-7", "data-db-9")]}
        if "/pods/" in path:
            number = int(path.rpartition("-")[2])
            if number not in self.pods or self._version(number) != body["metadata"]["resourceVersion"]:
                raise Unavailable("409")
            self.pods[number].is_approved = False
        elif method == "PATCH":
            if path.endswith("force=false") and self.marker not in (None, body["data"]["founder"]):
                raise Unavailable("409")
            self.marker = body["data"]["founder"]
        elif self.marker is None:
            raise Missing("404")
        return {"data": {"founder": self.marker}}

    def execute(self, name, container, command, text):
        self.meanwhile()
        self.commands.append(command)
        number = int(name.rpartition("-")[2])
        pod = self.pods.get(number)
        if pod is None or pod.phase != {"token": "waiting", "node": "node"}[container]:
            raise Unavailable(f"{container} does not run in {name}")
        if container == "node":
            return self._run_mys3d(number, command[1])
        script, arguments = command[2], command[4:]
        if script == joining.TELL:
            pod.files["reason"] = arguments[0]
        elif script == joining.GIVE:
            if self._statement(number) != arguments[0]:
                return Finished(1, "", "its volumes have changed")
            pod.files |= {arguments[1]: text, "replace": arguments[2]}
        return Finished(0, self._statement(number))

    def _run_mys3d(self, number, command):
        if not self._is_ready(number):
            return Finished(4, "", "no node runs")
        cluster = self.volumes[number].cluster
        nodes = [{"id": f"id{n}", "name": f"store-{n}", "peers": f"store-{n}.x:9002"} for n in self.members[cluster]]
        return Finished(0, str(cluster) if command == "token" else json.dumps({"writable": True, "nodes": nodes}))

    def _statement(self, number):
        volumes = self.volumes[number]
        if self.pods[number].files.keys() & {"token", "found"} or (volumes.cluster and not volumes.is_removed):
            return "starting"
        if volumes.is_removed:
            return "removed"
        if volumes.is_foreign:
            return "foreign"
        volumes.id = volumes.id or f"volume{next(self._ids)}"
        return f"{'used' if volumes.has_note else 'empty'} {volumes.id}"
