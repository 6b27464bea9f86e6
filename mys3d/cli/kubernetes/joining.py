"""Lets the first pod found the cluster, and carries join tokens from a member to the pods that wait.

Invariant: a token is stored nowhere but in the memory of the pod that uses it. A pod accepts what it is given only
while its volumes are as it has described them, so a controller that is slow, or one of two, does no harm.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from typing import Final

import msgspec

from mys3d import limits
from mys3d.cli.failure import Exit
from mys3d.cli.kubernetes.admission import (
    APPROVAL,
    Contents,
    Member,
    Statement,
    foreign_volume,
    marker_name,
    member_of,
    membership_mismatch,
    need_for_approval,
    obstacle_to_founding,
)
from mys3d.cli.kubernetes.api import Request, applied, get_if_exists
from mys3d.cli.kubernetes.pod_exec import Execute
from mys3d.cli.kubernetes.rollout import NODE_CONTAINER, WAITING_CONTAINER, Pod, StatefulSet
from mys3d.errors import Unavailable
from mys3d.health.troubles import Trouble
from mys3d.messages import Message
from mys3d.messages.wire import from_either

# The scripts come from here and not from the chart, so that they also work in the pods of an earlier chart.
_STATEMENT: Final = """
umask 077
has() { for trace; do if [ -e "$trace" ]; then return 0; fi; done; return 1; }
statement() {
  if [ -s /tokens/token ] || [ -s /tokens/found ]; then echo starting; return; fi
  if [ -e /data/removed ]; then echo removed; return; fi
  if [ -e /data/identity ]; then echo starting; return; fi
  if has /data/journal/*.log /data/registry/GENERATION /data/blobs/*.volume; then contents=used
  elif has /data/.minio.sys /data/*/.minio.sys /data/.mys3d/identity /data/*/identity; then echo foreign; return
  elif has /state/*.json; then contents=used
  else contents=empty
  fi
  if [ ! -s /data/volume-id ]; then cat /proc/sys/kernel/random/uuid > /data/volume-id; sync /data/volume-id /data; fi
  echo "$contents $(cat /data/volume-id)"
}
"""
ASK: Final = f"{_STATEMENT}statement"
GIVE: Final = f"""{_STATEMENT}
cat > "/tokens/new.$$"
if [ "$(statement)" != "$1" ]; then rm "/tokens/new.$$"; echo "its volumes have changed" >&2; exit 1; fi
if [ -n "$3" ]; then echo "$3" > /tokens/replace; fi
mv "/tokens/new.$$" "/tokens/$2"
"""
TELL: Final = 'printf "%s\\n" "$1" > "/tokens/new.$$"; mv "/tokens/new.$$" /tokens/reason'


class ClusterStatus(msgspec.Struct, frozen=True):
    writable: bool
    nodes: tuple[Member, ...]
    troubles: tuple[Message, ...] = ()


def status_at(execute: Execute, node: Pod) -> ClusterStatus:
    """Raises Unavailable, also without a majority: the node's list of members may be out of date then."""
    what = f"`mys3d status` in {node.name}"
    text = execute(node.name, NODE_CONTAINER, ["mys3d", "status", "--json"], "").output(what, Exit.DEGRADED)
    try:
        status = msgspec.json.decode(text, type=ClusterStatus, dec_hook=from_either)
    except msgspec.DecodeError as error:
        raise Unavailable(f"{what} printed no status: {error}") from error
    # Too few nodes for the copies is reported only with a majority, and a new node is the remedy for it.
    if not status.writable and Trouble.FEW_TAKERS not in status.troubles:
        raise Unavailable(f"the cluster accepts no writes: see {what}")
    return status


class Joining:
    """Of one release. What it remembers only saves work: every decision rests on what it has just read."""

    def __init__(
        self, request: Request, execute: Execute, namespace: str, name: str, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._request, self._execute, self._clock = request, execute, clock
        self._namespace, self._name = namespace, name
        self._base: Final = f"/api/v1/namespaces/{namespace}"
        self._marker_path: Final = f"{self._base}/configmaps/{marker_name(name)}"
        self._seen: object = None
        self._due_at, self._state, self._passes_count = 0.0, "", 0
        self._told: dict[str, str] = {}  # the reason in the log of each waiting pod, by its uid

    def reconcile(self, nodes: StatefulSet) -> str:
        """Make one pass. Returns why pods wait; empty: none does."""
        pods = {n: pod for n, pod in sorted(nodes.pods.items()) if n < nodes.replicas and not pod.is_terminating}
        try:
            marker = get_if_exists(self._request, self._marker_path)
        except Unavailable as error:
            return f"no pod can join, because {error}"
        data = None if marker is None else marker.get("data") or {}
        if data is not None and "founder" not in data and not any(pod.is_running for pod in pods.values()):
            taken = f"the ConfigMap {marker_name(self._name)} belongs to something else"
            advice = "If this release has no data yet, reinstall it with `nameOverride`"
            return f"no cluster is founded, because {taken}. {advice}"
        founder = None if data is None else data.get("founder", "")
        seen = (founder, nodes.replicas, [pod.resource_version for pod in pods.values()])
        if seen != self._seen or self._clock() >= self._due_at:  # a pod may wait for days, and an exec is not cheap
            try:
                reasons = self._advance(nodes.replicas, pods, founder)
                self._state = "; ".join(dict.fromkeys(filter(None, reasons.values())))
            except Unavailable as error:
                self._state = f"no pod can join, because {error}"
                reasons = {number: self._state for number, pod in pods.items() if pod.is_waiting}
            self._tell({pods[number]: reason for number, reason in reasons.items() if reason})
            self._seen, self._due_at = seen, self._clock() + limits.kubernetes_retry_seconds
        return self._state

    def _advance(self, replicas: int, pods: Mapping[int, Pod], founder: str | None) -> dict[int, str]:
        """Why each waiting pod goes on waiting. Raises Unavailable."""
        ready = [pod for pod in pods.values() if pod.ready_seconds is not None]
        if (ready and founder != "") or (founder is None and any(pod.is_running for pod in pods.values())):
            founder = self._close_marker()
        for pod in pods.values():
            if pod.is_approved and pod.is_running:  # it would apply to a later loss
                self._use_approval(pod)
        waiting = {number: pod for number, pod in pods.items() if pod.is_waiting}
        if not waiting:
            return {}
        if not ready:
            return dict.fromkeys(waiting, self._found(replicas, pods, founder))
        self._passes_count += 1
        node = ready[self._passes_count % len(ready)]  # one that cannot be entered does not block the others
        running = [pod.name for pod in pods.values() if pod.is_running]
        return {number: self._admit(pod, node, running) for number, pod in waiting.items()}

    def _found(self, replicas: int, pods: Mapping[int, Pod], founder: str | None) -> str:
        statements = self._statements(pods)
        if founder is None and any(each.contents in (Contents.USED, Contents.REMOVED) for each in statements.values()):
            founder = self._close_marker()
        listed = self._request("GET", f"{self._base}/persistentvolumeclaims", None)["items"]
        claims = [claim["metadata"]["name"] for claim in listed]
        if obstacle := obstacle_to_founding(self._namespace, self._name, replicas, statements, claims, founder):
            return obstacle
        # Two equal rounds prove that all volumes were empty at the same time.
        if statements != self._statements(pods):
            return "the volumes have just changed"
        volume = statements[0].volume
        if founder is None:  # a marker that has appeared meanwhile belongs to another field manager, and conflicts
            self._put_marker(volume, f"mys3d-{volume}", force=False)
        self._give(pods[0], statements[0], "found", volume)
        return f"{pods[0].name} founds the cluster"

    def _close_marker(self) -> str:
        """Let the marker name no founder, and make it again if it was deleted."""
        self._put_marker("", "mys3d", force=True)
        return ""

    def _put_marker(self, founder: str, manager: str, *, force: bool) -> None:
        # It lacks the label of the release, by which Argo CD would prune it.
        metadata = {"name": marker_name(self._name), "labels": {"app.kubernetes.io/managed-by": "mys3d"}}
        marker = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"founder": founder}}
        self._request("PATCH", applied(self._marker_path, manager, force=force), marker)

    def _admit(self, pod: Pod, node: Pod, running: Sequence[str]) -> str:
        """Give a pod a token from `node`, or return why not."""
        try:
            statement = self._ask(pod)
            if statement.contents is Contents.STARTING:
                return ""
            if statement.contents is Contents.FOREIGN:
                return foreign_volume(pod.name)
            members = status_at(self._execute, node).nodes
            if mismatch := membership_mismatch(node.name, running, members):
                return f"{pod.name} cannot join yet, because {mismatch}"
            if statement.contents is Contents.REMOVED:  # its own row may still be there
                members = tuple(each for each in members if each.state != "leaving")
            member = member_of(pod.name, members)
            need = need_for_approval(self._namespace, pod.name, statement.contents, member)
            if need and not pod.is_approved:
                return need
            command = ["mys3d", "token", *(["--replace", member.id] if member else [])]
            token = self._execute(node.name, NODE_CONTAINER, command, "").output(f"`mys3d token` in {node.name}")
            if pod.is_approved:
                self._use_approval(pod)
            self._give(pod, statement, "token", token, member.id if member else "")
        except Unavailable as error:
            return f"{pod.name} cannot join yet, because {error}"
        return f"{pod.name} joins the cluster"

    def _use_approval(self, pod: Pod) -> None:
        """Raises Unavailable if the pod has changed, so an approval is used at most once."""
        metadata = {"resourceVersion": pod.resource_version, "annotations": {APPROVAL: None}}
        self._request("PATCH", f"{self._base}/pods/{pod.name}", {"metadata": metadata})

    def _statements(self, pods: Mapping[int, Pod]) -> dict[int, Statement]:
        starting = {number: Statement(Contents.STARTING, "") for number, pod in pods.items() if pod.has_waited}
        return starting | {number: self._ask(pod) for number, pod in pods.items() if pod.is_waiting}

    def _ask(self, pod: Pod) -> Statement:
        contents, _, volume = self._run(pod, ASK).strip().partition(" ")
        if contents not in set(Contents) or (contents == Contents.EMPTY and not volume):
            raise Unavailable(f"{pod.name} has not said what its volumes hold")
        return Statement(Contents(contents), volume)

    def _give(self, pod: Pod, statement: Statement, file: str, text: str, replaces: str = "") -> None:
        self._run(pod, GIVE, f"{statement.contents} {statement.volume}".strip(), file, replaces, text=text)

    def _tell(self, reasons: Mapping[Pod, str]) -> None:
        """Put each new reason into the log of its pod."""
        told, self._told = self._told, {}
        for pod, reason in reasons.items():
            try:
                if told.get(pod.uid) != reason:
                    self._run(pod, TELL, reason)
            except Unavailable:  # it has gone on, or cannot be entered: the controller's state has the reason too
                continue
            self._told[pod.uid] = reason

    def _run(self, pod: Pod, script: str, *arguments: str, text: str = "") -> str:
        finished = self._execute(pod.name, WAITING_CONTAINER, ["sh", "-euc", script, "sh", *arguments], text)
        return finished.output(f"a script in {pod.name}")
