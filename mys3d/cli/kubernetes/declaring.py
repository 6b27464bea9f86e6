"""Has a node apply the declared file, with the Secrets that it refers to, and writes the Secrets of applications.

Invariant: an application's Secret appears only when its key exists, and one that this store has not made is never
overwritten. Any number of controllers and Jobs may do this at once.
"""

import base64
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.cli.kubernetes.api import Request, applied, get_if_exists
from mys3d.cli.kubernetes.declaration import Application, Declaration, Order, Outcome, Report
from mys3d.cli.kubernetes.pod_exec import Execute
from mys3d.cli.kubernetes.rollout import NODE_CONTAINER, REDUNDANT_FROM, Pod, StatefulSet
from mys3d.errors import Unavailable

OWNER_LABEL: Final = "mys3d/store"  # and not that of the release, by which Argo CD would prune the Secret


class Declaring:
    """Of one release. It applies the file again when a Secret has changed, or other pods are ready."""

    def __init__(
        self,
        request: Request,
        execute: Execute,
        namespace: str,
        name: str,
        declaration: Declaration,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._request, self._execute, self._name, self._clock = request, execute, name, clock
        self._declaration: Final = declaration
        self._secrets_path: Final = f"/api/v1/namespaces/{namespace}/secrets"
        self._report = Report(Outcome.WAITING, "no node is ready")
        self._ready: list[str] = []  # the uids of the pods at the last look
        self._inputs: object = None  # of `_report`, if that is final
        self._due_at = 0.0

    def reconcile(self, nodes: StatefulSet) -> Report:
        """Make one pass."""
        ready = [pod for pod in nodes.pods.values() if pod.ready_seconds is not None and not pod.is_terminating]
        uids = sorted(pod.uid for pod in ready)
        if ready and (uids != self._ready or self._clock() >= self._due_at):
            node = max(ready, key=lambda pod: (pod.revision == nodes.revision, pod.ready_seconds))
            self._ready = uids
            try:
                self._apply(node, min(nodes.replicas, REDUNDANT_FROM))
            except Unavailable as error:
                self._report, self._inputs = Report(Outcome.WAITING, str(error)), None
            self._due_at = self._clock() + limits.kubernetes_retry_seconds
        return self._report

    def _apply(self, node: Pod, copies_count: int) -> None:
        variables = {name: self._value_of(each.name, each.key) for name, each in self._declaration.secrets.items()}
        present = {each: self._secret(each.name) for each in self._declaration.applications}
        if self._inputs == (self._ready, variables, _contents(present)):
            return
        order = msgspec.json.encode(Order(self._declaration, variables, copies_count)).decode()
        finished = self._execute(node.name, NODE_CONTAINER, ["mys3d", "kubernetes", "apply-here"], order)
        try:
            report = msgspec.json.decode(finished.output(f"applying it in {node.name}"), type=Report)
        except msgspec.DecodeError as error:
            raise Unavailable(f"{node.name} has sent no report: {error}") from error
        present = {each: self._secret(each.name) for each in present}  # someone may have created one meanwhile
        foreign = [each.name for each, secret in present.items() if secret is not None and not self._is_own(secret)]
        for each in present:
            # Unless the file is applied, the key that it names may be disabled, or lack the limits that it declares.
            is_meant = report.outcome is Outcome.APPLIED or _has_key(present[each], each.access_key)
            if each.name not in foreign and each.access_key in report.secrets and is_meant:
                present[each] = self._write(each, report)
        self._report = _summary(report, self._declaration.applications, foreign)
        self._inputs = None if report.outcome is Outcome.WAITING else (self._ready, variables, _contents(present))

    def _secret(self, name: str) -> Any:
        return get_if_exists(self._request, f"{self._secrets_path}/{name}")

    def _value_of(self, name: str, key: str) -> str:
        """Raises Unavailable: another controller may still create it."""
        encoded = ((self._secret(name) or {}).get("data") or {}).get(key)
        if encoded is None:
            raise Unavailable(f"there is no Secret {name} with the key {key}")
        try:
            return base64.b64decode(encoded).decode().strip("\n")
        except UnicodeDecodeError:
            raise Unavailable(f"the key {key} of the Secret {name} is not UTF-8 text") from None

    def _is_own(self, secret: Mapping[str, Any]) -> bool:
        return bool(secret["metadata"].get("labels", {}).get(OWNER_LABEL) == self._name)

    def _write(self, application: Application, report: Report) -> Any:
        values = {
            "AWS_ENDPOINT_URL": self._declaration.endpoint,
            "AWS_REGION": report.region,
            "AWS_DEFAULT_REGION": report.region,
            "AWS_ACCESS_KEY_ID": application.access_key,
            "AWS_SECRET_ACCESS_KEY": report.secrets[application.access_key],
        }
        secret = {
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": application.name, "labels": {OWNER_LABEL: self._name}},
            "data": {name: base64.b64encode(value.encode()).decode() for name, value in values.items()},
        }
        return self._request("PATCH", applied(f"{self._secrets_path}/{application.name}", "mys3d", force=True), secret)


def _has_key(secret: Any, access_key: str) -> bool:
    data = (secret or {}).get("data") or {}
    return base64.b64decode(data.get("AWS_ACCESS_KEY_ID", "")) == access_key.encode()


def _summary(report: Report, applications: Sequence[Application], foreign: Sequence[str]) -> Report:
    """The report of a node without its secrets, and with the reasons for the Secrets that were not written."""
    is_applied, reasons = report.outcome is Outcome.APPLIED, []
    if foreign:
        reasons.append(
            f"these Secrets were not made for this store, so choose other names for them: {', '.join(foreign)}"
        )
    if is_applied and (keyless := [each.name for each in applications if each.access_key not in report.secrets]):
        way_on = "acknowledge `enable` for a deleted key in a managed file, or remove it from applicationSecrets"
        reasons.append(f"the keys of {', '.join(keyless)} were deleted, or belong to other users: {way_on}")
    outcome = Outcome.INCOMPLETE if is_applied and reasons else report.outcome
    return Report(outcome, "; ".join(filter(None, (report.details, *reasons))))


def _contents(secrets: Mapping[Application, Any]) -> list[object]:
    return [secret and secret.get("data", {}) for secret in secrets.values()]
