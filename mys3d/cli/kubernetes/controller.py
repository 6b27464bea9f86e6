"""Replaces the pods of a release one at a time, and says when evictions are safe.        Floor: top.

Called by: commands. Law: rollouts and evictions exclude each other. The controller's own pod counts in the disruption
budget, and is ready only while a node may be evicted; it deletes a pod only after it has seen the budget closed.
"""

import time
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlencode

from mys3d.cli.kubernetes.admission import APPROVAL
from mys3d.cli.kubernetes.api import Request
from mys3d.cli.kubernetes.declaration import Declaration
from mys3d.cli.kubernetes.declaring import Declaring
from mys3d.cli.kubernetes.joining import Joining
from mys3d.cli.kubernetes.pod_exec import Execute
from mys3d.cli.kubernetes.rollout import (
    NODE_CONTAINER,
    WAITING_CONTAINER,
    HealthCheck,
    Pod,
    StatefulSet,
    Step,
    needed_count,
    next_step,
)
from mys3d.errors import Unavailable


class Controller:
    """Of one release. `ready_file` is touched at each pass while evictions are allowed, for the readiness probe."""

    def __init__(
        self,
        request: Request,
        execute: Execute,
        check: HealthCheck,
        namespace: str,
        name: str,
        ready_file: Path,
        declaration: Declaration | None = None,
    ) -> None:
        self._declaring: Final = declaration and Declaring(request, execute, namespace, name, declaration)
        self._joining: Final = Joining(request, execute, namespace, name)
        self._request, self._check, self._name, self._ready_file = request, check, name, ready_file
        self._namespace, self._digest = namespace, declaration.digest if declaration else ""
        self._budget_path: Final = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/{name}"
        self._state_path: Final = _state_path(namespace, name)
        self._pods_path: Final = f"/api/v1/namespaces/{namespace}/pods"

    def reconcile(self) -> str:
        """Make one pass. Returns the state, for the log."""
        try:
            return self._reconcile()
        except Unavailable as error:
            self._ready_file.unlink(missing_ok=True)
            return f"waiting, because {error}"

    def _reconcile(self) -> str:
        # The budget is read before the pods: an eviction that it has admitted shows in one of the two.
        is_closed = not self._ready_file.exists() and _is_closed(self._get(self._budget_path))
        nodes = read_stateful_set(self._request, self._namespace, self._name)
        step = next_step(nodes, self._check)
        if step.allows_eviction:
            self._ready_file.touch()
        else:
            self._ready_file.unlink(missing_ok=True)
        if step.delete is not None and not is_closed:
            step = Step("waiting until the disruption budget admits no eviction")
        try:
            if step.delete is not None:
                unchanged = {"preconditions": {"resourceVersion": step.delete.resource_version}}
                self._request("DELETE", f"{self._pods_path}/{step.delete.name}", unchanged)
        finally:  # a deletion that keeps failing must not keep the operator from scaling down
            state = "; ".join(filter(None, (step.state, self._joining.reconcile(nodes))))
            declared = self._declaring.reconcile(nodes).sentence if self._declaring else ""
            self._publish(nodes, state, declared)
        return "; ".join(filter(None, (state, declared)))

    def _publish(self, nodes: StatefulSet, state: str, declared: str) -> None:
        """The chart refuses to scale below `needed`."""
        published = self._get(self._state_path).get("data") or {}
        before = published.get("needed", "")
        needed = needed_count(nodes, self._check, int(before) if before.isdecimal() else None)
        data = {"needed": str(needed), "state": state, "declared": declared, "declaration": self._digest}
        if not data.items() <= published.items():
            self._request("PATCH", self._state_path, {"data": data})

    def _get(self, path: str) -> Any:
        return self._request("GET", path, None)


def _state_path(namespace: str, name: str) -> str:
    return f"/api/v1/namespaces/{namespace}/configmaps/{name}-rollout"


def check_current(request: Request, namespace: str, name: str, declaration: Declaration) -> None:
    """Raise Unavailable unless the controller has this declaration. Helm leaves a Job running after a rollback."""
    published = request("GET", _state_path(namespace, name), None).get("data") or {}
    if published.get("declaration") != declaration.digest:
        raise Unavailable("the controller has another declared file: it is starting, or the release was changed since")


def _is_closed(budget: Mapping[str, Any]) -> bool:
    status = budget.get("status", {})
    return not status.get("disruptionsAllowed") and not status.get("disruptedPods")


def read_stateful_set(request: Request, namespace: str, name: str) -> StatefulSet:
    """Raises Unavailable."""
    document = request("GET", f"/apis/apps/v1/namespaces/{namespace}/statefulsets/{name}", None)
    labels = ",".join(f"{label}={value}" for label, value in document["spec"]["selector"]["matchLabels"].items())
    pods = request("GET", f"/api/v1/namespaces/{namespace}/pods?{urlencode({'labelSelector': labels})}", None)
    return stateful_set_of(document, pods["items"], time.time())


def stateful_set_of(document: Mapping[str, Any], pods: list[Mapping[str, Any]], now: float) -> StatefulSet:
    """Read the documents of the API server. Pods that only have the labels of the set are left out."""
    metadata, spec, status = document["metadata"], document["spec"], document.get("status", {})
    owned = [
        _pod_of(pod, now)
        for pod in pods
        if any(owner["uid"] == metadata["uid"] for owner in pod["metadata"].get("ownerReferences", ()))
    ]
    is_current = status.get("observedGeneration") == metadata["generation"]
    return StatefulSet(
        metadata["name"],
        spec["replicas"],
        status.get("updateRevision", "") if is_current else "",
        spec.get("minReadySeconds", 0),
        {int(pod.name.rpartition("-")[2]): pod for pod in owned},
    )


def _pod_of(document: Mapping[str, Any], now: float) -> Pod:
    metadata, status = document["metadata"], document.get("status", {})
    container = _entry(document["spec"]["containers"], "name", NODE_CONTAINER)
    process = _entry(status.get("containerStatuses", ()), "name", NODE_CONTAINER)
    waiting = _entry(status.get("initContainerStatuses", ()), "name", WAITING_CONTAINER)
    ready, state = _entry(status.get("conditions", ()), "type", "Ready"), process.get("state", {})
    ended = state.get("terminated") or process.get("lastState", {}).get("terminated") or {}
    since = datetime.fromisoformat(ready["lastTransitionTime"]).timestamp() if ready.get("status") == "True" else None
    return Pod(
        name=metadata["name"],
        revision=metadata["labels"].get("controller-revision-hash", ""),
        resource_version=metadata["resourceVersion"],
        ready_seconds=None if since is None else max(0.0, now - since),
        is_running="running" in state,
        is_terminating="deletionTimestamp" in metadata,
        exit_code=ended.get("exitCode"),
        address=status.get("podIP", ""),
        port=_entry(container.get("ports", ()), "name", "s3").get("containerPort", 0),
        has_tls=container.get("readinessProbe", {}).get("httpGet", {}).get("scheme") == "HTTPS",
        uid=metadata["uid"],
        is_waiting="running" in waiting.get("state", {}),
        has_waited=waiting.get("state", {}).get("terminated", {}).get("exitCode") == 0,
        is_approved=metadata.get("annotations", {}).get(APPROVAL) == "true",
    )


def _entry(entries: Any, field: str, value: str) -> Mapping[str, Any]:
    """The entry of a list that has this value. Empty: there is none."""
    return next((entry for entry in entries if entry.get(field) == value), {})
