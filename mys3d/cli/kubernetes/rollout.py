"""Which pod is replaced next, and how many pods the cluster needs.

Invariant: a node that serves is stopped only while all other pods are ready, no member is away or behind, and every
node says that it could be stopped. What is not known counts as a no, and so does a reason that this release does not
know.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from mys3d.health.troubles import Trouble
from mys3d.messages import Message

Reasons = tuple[Message, ...]
NODE_CONTAINER: Final = "node"
WAITING_CONTAINER: Final = "token"  # the init container in which a pod without a member waits
NO_TOKEN_EXIT_CODE: Final = 99  # of the node's container, when its volume has no member and it has no valid token
REDUNDANT_FROM: Final = 3  # nodes; with fewer, every restart interrupts requests

# The health check `cluster` names these until a person acts. Whether they forbid a stop is for the check `stop` to say.
_LASTING: Final = frozenset(
    {
        Trouble.FULL,
        Trouble.DISK_OUT,
        Trouble.FEW_DISKS,
        Trouble.SHARDS_AWAY,
        Trouble.SHARDS_WRONG,
        Trouble.SURVIVE_UNMET,
    }
)
_INTERRUPTIONS: Final = frozenset(
    {Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED, Trouble.WRITES_PAUSE, Trouble.ONLY_COPY, Trouble.SHARDS_NEEDED}
)
_REPAIRS: Final = frozenset({Trouble.MISSING, Trouble.CHECKING, Trouble.SHARDS_MISSING, Trouble.SHARDS_CHECKING})


@dataclass(frozen=True, slots=True)
class Pod:
    name: str
    revision: str
    resource_version: str = ""
    ready_seconds: float | None = None  # for how long it has been ready; None: it is not
    is_running: bool = False  # its node's container
    is_terminating: bool = False
    exit_code: int | None = None  # with which that container last ended
    address: str = ""  # empty: it has none yet
    port: int = 0
    has_tls: bool = False
    uid: str = ""
    is_waiting: bool = False  # in its init container, to found a cluster or to join it
    has_waited: bool = False  # that container has ended well, so its node starts or runs
    is_approved: bool = False  # an operator lets it replace a member, or rejoin


@dataclass(frozen=True, slots=True)
class StatefulSet:
    name: str
    replicas: int
    revision: str  # of its template; empty: Kubernetes has not processed the last change yet
    min_ready_seconds: int
    pods: Mapping[int, Pod]  # by ordinal


@dataclass(frozen=True, slots=True)
class Step:
    state: str  # for the operator
    delete: Pod | None = None
    allows_eviction: bool = False


HealthCheck = Callable[[Pod, str], Reasons | None]  # empty: yes; None: no answer


def next_step(nodes: StatefulSet, check: HealthCheck) -> Step:
    """Decide what to do now."""
    if not nodes.revision:
        return Step("waiting for Kubernetes to process the change")
    pods = [pod for _, pod in sorted(nodes.pods.items(), reverse=True) if not pod.is_terminating]
    for pod in pods:
        if pod.exit_code == NO_TOKEN_EXIT_CODE and not pod.is_running:
            return Step(f"replacing {pod.name}, which is not a member and needs a new token", pod)
    outdated = [pod for pod in pods if pod.revision != nodes.revision]
    if unready := _unready(nodes):
        return _while_unready(nodes, pods, unready)
    if obstacle := _obstacle(pods, check):
        return Step(f"waiting, because {obstacle}")
    if not outdated:
        return Step("all pods are up to date", allows_eviction=True)
    for pod in pods:
        if (pod.ready_seconds or 0) < nodes.min_ready_seconds:
            return Step(f"waiting until {pod.name} has been ready for {nodes.min_ready_seconds} seconds")
    return Step(f"replacing {outdated[0].name}", outdated[0])


def _unready(nodes: StatefulSet) -> list[int]:
    """The ordinals of the pods that are missing, not ready, or about to be taken away."""
    ready = {
        number
        for number, pod in nodes.pods.items()
        if pod.ready_seconds is not None and not pod.is_terminating and number < nodes.replicas
    }
    return sorted({*range(nodes.replicas), *nodes.pods} - ready)


def _while_unready(nodes: StatefulSet, pods: list[Pod], unready: list[int]) -> Step:
    """Replace only a pod that is down itself: that is how a rollback repairs it.

    A revision that has failed in one pod and works in none is not given to another: that one may come back by itself.
    A pod that waits to join has not failed.
    """
    updated = [pod for pod in pods if pod.revision == nodes.revision and not pod.is_waiting]
    is_suspect = bool(updated) and all(pod.ready_seconds is None for pod in updated)
    for pod in pods:
        is_down = pod.ready_seconds is None and (not pod.is_running or len(unready) == 1)
        if is_down and pod.revision != nodes.revision and not is_suspect:
            return Step(f"replacing {pod.name}, which is down", pod)
    return Step(f"waiting, because these pods are not ready: {', '.join(f'{nodes.name}-{n}' for n in unready)}")


def _obstacle(pods: list[Pod], check: HealthCheck) -> str:
    """Why one of these ready pods could not be stopped now. Empty: any could.

    No wait would help where a healthy cluster has too few nodes to do without one, or needs all for each write. Its
    operator has accepted the interruption.
    """
    if not pods:
        return ""
    refusals: dict[Message, str] = {}  # a pod for each reason
    for pod in pods:
        reasons = check(pod, "stop")
        if reasons is None:
            return f"{pod.name} does not answer its health check"
        refusals |= dict.fromkeys(reasons, pod.name)
    troubles = check(pods[0], "cluster")  # last, so that a node that has failed meanwhile is noticed
    if troubles is None:
        return f"{pods[0].name} does not answer its health check"
    if passing := [str(trouble) for trouble in troubles if trouble not in _LASTING]:
        return f"the cluster is not healthy: {'; '.join(passing)}"
    accepted = _INTERRUPTIONS if len(pods) < REDUNDANT_FROM else () if troubles else (Trouble.SPACE_NEEDED,)
    return next((f"{name} may not be stopped: {why}" for why, name in refusals.items() if why not in accepted), "")


def needed_count(nodes: StatefulSet, check: HealthCheck, before: int | None) -> int:
    """The fewest replicas that include every member which is not drained. `before`: the last answer, if there is one.

    A pod whose node does not run is not a member if the cluster misses no one. While it misses someone, it cannot be
    told who that is, so the last answer stands.
    """
    if not nodes.replicas:
        return before or 0
    for number in reversed(range(nodes.replicas)):
        pod = nodes.pods.get(number)
        is_down = pod is None or not pod.is_running
        is_stranger = is_down and ((before is not None and number >= before) or _has_all_members(nodes, check))
        reasons = None if pod is None else check(pod, "drained")  # it may have started meanwhile
        if reasons or (reasons is None and not is_stranger):
            return number + 1
    return 1


def _has_all_members(nodes: StatefulSet, check: HealthCheck) -> bool:
    """Every running node is asked: one with an outdated volume may be a healthy cluster of its own."""
    running = [pod for pod in nodes.pods.values() if pod.is_running]
    answers = (check(pod, "cluster") for pod in running)
    is_whole = (troubles is not None and (_LASTING | _REPAIRS).issuperset(troubles) for troubles in answers)
    return any(pod.ready_seconds is not None for pod in running) and all(is_whole)
