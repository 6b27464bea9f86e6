"""A stand-in for the kubelets of several machines, for their volume provisioner and for the cluster's DNS.

It runs what the real scheduler has assigned: init containers, commands, readiness probes and preStop hooks, with the
variables and volumes of the pod's specification. It restarts containers, reports their state to the real API server,
and serves logs and `pods/exec`. It ignores resources, and startup and liveness probes.
Volumes can follow their pod to any machine.
"""

import base64
import itertools
import math
import os
import re
import signal
import socket
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from tests.outside import kubelet_exec
from tests.outside.containers import GATEWAY, Container, Image, Network
from tests.outside.kubernetes import ApiError, ControlPlane

TICK_SECONDS: Final = 0.5
RESTART_SECONDS: Final = 5.0  # the kubelet begins with ten
HEARTBEAT_SECONDS: Final = 10.0
_HOSTS_BYTES: Final = 65536  # the file is overwritten in place, so that no lookup finds it empty
_PORT: Final = 10250  # in the sandbox's own network
_LEASES: Final = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"


@dataclass(frozen=True)
class Stop:
    """A pod was deleted while it was ready."""

    pod: str
    unready: tuple[str, ...]  # the other pods of its owner that were not ready then, or missing


def timestamp(precision: str = "seconds") -> str:
    return datetime.now(UTC).isoformat(timespec=precision).replace("+00:00", "Z")


class Kubelet:
    def __init__(self, plane: ControlPlane, folder: Path, images: Mapping[str, Image]) -> None:
        self.plane, self.folder, self.images = plane, folder, dict(images)
        self.pods: dict[str, RunningPod] = {}  # the newest one of each name
        self.claims: dict[str, Path] = {}  # the volume of the newest one of each name
        self.stops: list[Stop] = []
        self.held: set[str] = set()  # the containers of these pods are killed, and do not start
        self.errors: list[BaseException] = []
        self.is_ending = threading.Event()
        self.hosts = folder / "hosts"
        self.hosts.touch(0o644)
        self._machines: list[str] = []
        self._threads: list[threading.Thread] = []
        self._numbers = itertools.count()

    def add_machine(self, name: str, labels: Mapping[str, str]) -> None:
        room = {"cpu": "32", "memory": "64Gi", "pods": "110"}
        ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": timestamp(), "lastTransitionTime": timestamp()}
        reached = {
            "addresses": [{"type": "InternalIP", "address": GATEWAY}],
            "daemonEndpoints": {"kubeletEndpoint": {"Port": _PORT}},
        }
        node = {
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, **labels}},
            "status": {"capacity": room, "allocatable": room, "conditions": [ready]} | reached,
        }
        self.plane.api("POST", "/api/v1/nodes", node)
        lease = {"holderIdentity": name, "renewTime": timestamp("microseconds")}
        self.plane.api("POST", _LEASES, {"metadata": {"name": name}, "spec": lease})
        self._machines.append(name)

    def start_thread(self, work: Callable[[], None]) -> None:
        def guarded() -> None:
            try:
                work()
            except Exception as error:  # noqa: BLE001 # the test's thread raises it
                self.errors.append(error)

        thread = threading.Thread(target=guarded)
        thread.start()
        self._threads.append(thread)

    def beat(self) -> None:
        """In a thread of its own: a machine that misses its heartbeats would never get a pod again."""
        while not self.is_ending.wait(HEARTBEAT_SECONDS):
            for name in list(self._machines):
                self.plane.api("PATCH", f"{_LEASES}/{name}", {"spec": {"renewTime": timestamp("microseconds")}})

    def run(self) -> None:
        while not self.is_ending.wait(TICK_SECONDS):
            self._provision()
            self._synchronise(self.plane.api("GET", "/api/v1/pods")["items"])

    def serve(self) -> None:
        context = kubelet_exec.server_context(self.folder)

        def answer(connection: socket.socket) -> None:
            with suppress(OSError):  # the controller was stopped
                kubelet_exec.answer(connection, context, self._execute, lambda pod: self.pods[pod].log.read_bytes())

        with socket.create_server((GATEWAY, _PORT)) as listener:
            listener.settimeout(TICK_SECONDS)
            while not self.is_ending.is_set():
                with suppress(TimeoutError):
                    self.start_thread(partial(answer, listener.accept()[0]))

    def _execute(self, pod: str, name: str, command: Sequence[str], stdin: str) -> subprocess.CompletedProcess[str]:
        return self.pods[pod].execute(name, *command, stdin=stdin)

    def end(self) -> None:
        self.is_ending.set()
        for thread in self._threads:
            thread.join()

    def _provision(self) -> None:
        for claim in self.plane.api("GET", "/api/v1/persistentvolumeclaims")["items"]:
            metadata, spec = claim["metadata"], claim["spec"]
            path = self.folder / "volumes" / metadata["uid"]
            if not path.exists():
                path.mkdir(parents=True)
                self.claims[metadata["name"]] = path
                volume = {
                    "capacity": spec["resources"]["requests"],
                    "accessModes": spec["accessModes"],
                    "hostPath": {"path": str(path)},
                    "claimRef": {field: metadata[field] for field in ("namespace", "name", "uid")},
                }
                document = {"metadata": {"name": metadata["uid"]}, "spec": volume}
                self.plane.api("POST", "/api/v1/persistentvolumes", document)

    def _synchronise(self, documents: list[dict[str, Any]]) -> None:
        for document in documents:
            name, known = document["metadata"]["name"], self.pods.get(document["metadata"]["name"])
            if document["spec"].get("nodeName") and (known is None or known.uid != document["metadata"]["uid"]):
                self.pods[name] = RunningPod(self, document, Network(next(self._numbers)))
                self.start_thread(self.pods[name].run)
        deleted = {each["metadata"]["uid"] for each in documents if "deletionTimestamp" in each["metadata"]}
        staying = {each["metadata"]["uid"] for each in documents} - deleted  # a finished pod goes at once
        stopping = [pod for pod in self.pods.values() if pod.uid not in staying and not pod.is_deleted.is_set()]
        for pod in stopping:
            if pod.is_ready and pod.domain:
                self.stops.append(Stop(pod.name, self._unready_beside(pod)))
            pod.is_deleted.set()
        lines = ["127.0.0.1 localhost"]
        lines += [f"{pod.network.address} {pod.domain} {pod.name}" for pod in self.pods.values() if pod.domain]
        with self.hosts.open("r+") as file:
            file.write("\n".join(lines).ljust(_HOSTS_BYTES, "\n"))

    def _unready_beside(self, pod: "RunningPod") -> tuple[str, ...]:
        owner = pod.name.rpartition("-")[0]
        sets = self.plane.api("GET", f"/apis/apps/v1/namespaces/{pod.namespace}/statefulsets")["items"]
        count = next((each["spec"]["replicas"] for each in sets if each["metadata"]["name"] == owner), 0)
        others = (f"{owner}-{number}" for number in range(count) if f"{owner}-{number}" != pod.name)
        return tuple(name for name in others if name not in self.pods or not self.pods[name].is_serving)


class RunningPod:
    def __init__(self, kubelet: Kubelet, document: dict[str, Any], network: Network) -> None:
        self.document, self.spec, self.network, self._kubelet = document, document["spec"], network, kubelet
        self.name, self.namespace, self.uid = (document["metadata"][field] for field in ("name", "namespace", "uid"))
        subdomain = self.spec.get("subdomain")
        self.domain = f"{self.name}.{subdomain}.{self.namespace}.svc" if subdomain else ""
        self.is_ready, self.is_deleted = False, threading.Event()
        self.folder = kubelet.folder / "pods" / self.uid
        self.log = self.folder / "log"
        self._api, self._base = kubelet.plane.api, f"/api/v1/namespaces/{self.namespace}"
        self._user = self.spec["securityContext"]["runAsUser"]
        self._running: tuple[str, Container, subprocess.Popen[bytes]] | None = None
        self._statuses = {
            each["name"]: {"name": each["name"], "image": each["image"], "imageID": "", "restartCount": 0}
            | {"ready": False, "state": {"waiting": {"reason": "PodInitializing"}}}
            for each in (*self.spec.get("initContainers", ()), *self.spec["containers"])
        }
        self._ready_changed_at = timestamp()

    @property
    def is_serving(self) -> bool:
        return self.is_ready and not self.is_deleted.is_set()

    @property
    def _runs_once(self) -> bool:
        return bool(self.spec["restartPolicy"] == "Never")

    @property
    def running_container(self) -> str:
        running = self._running
        return running[0] if running is not None and running[1].has_started(running[2].pid) else ""

    def execute(self, container: str, *command: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        running = self._running
        if running is None or running[0] != container or not running[1].has_started(running[2].pid):
            raise LookupError(f"{container} does not run in {self.name}")
        return running[1].execute(running[2].pid, command, stdin)

    def run(self) -> None:
        (self.folder / "root").mkdir(parents=True)
        self.log.touch()
        volumes = {each["name"]: self._volume(each) for each in self.spec["volumes"]}
        for spec in self.spec.get("initContainers", ()):
            while not self._is_over() and self._run_container(spec, volumes) != 0:
                self._pause(RESTART_SECONDS)
        (main,) = self.spec["containers"]
        while not self._is_over():
            has_run = self._run_container(main, volumes) is not None
            self._pause(math.inf if has_run and self._runs_once else RESTART_SECONDS)
        self.network.remove()
        if self.is_deleted.is_set():
            self._unless_gone("DELETE", "", {"gracePeriodSeconds": 0, "preconditions": {"uid": self.uid}})

    def _is_over(self) -> bool:
        return self.is_deleted.is_set() or self._kubelet.is_ending.is_set()

    def _pause(self, seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while not self._is_over() and time.monotonic() < deadline:
            self.is_deleted.wait(TICK_SECONDS)

    def _run_container(self, spec: dict[str, Any], volumes: Mapping[str, Path]) -> int | None:
        """Returns the exit code. None: it did not start."""
        image, status = self._kubelet.images.get(spec["image"]), self._statuses[spec["name"]]
        if image is None or self.name in self._kubelet.held:
            self._report(status, {"waiting": {"reason": "ImagePullBackOff" if image is None else "CrashLoopBackOff"}})
            return None
        try:
            container = self._container(spec, image, volumes)
        except ApiError as error:
            if error.status != 404:
                raise
            self._report(status, {"waiting": {"reason": "CreateContainerConfigError"}})
            return None
        process = container.start([_expanded(word, container.environment) for word in spec["command"]], self.log)
        self._running = (spec["name"], container, process)
        try:
            while process.poll() is None and not container.has_started(process.pid):
                time.sleep(0.05)
            self._report(status, {"running": {"startedAt": timestamp()}})
            self._watch(spec, process)
        finally:
            self._running = None
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            code = process.wait()
        ended = {"terminated": {"exitCode": code if code >= 0 else 128 - code}}
        if self._runs_once or (code == 0 and spec not in self.spec["containers"]):
            self._report(status, ended)
        else:
            status["lastState"] = ended
            self._report(status, {"waiting": {"reason": "CrashLoopBackOff"}})
        return code

    def _watch(self, spec: dict[str, Any], process: subprocess.Popen[bytes]) -> None:
        probe, probed_at, failures = spec.get("readinessProbe"), 0.0, 0
        while process.poll() is None and not self._is_over() and self.name not in self._kubelet.held:
            if probe and self.running_container and time.monotonic() - probed_at >= probe["periodSeconds"]:
                probed_at, failures = time.monotonic(), 0 if self._passes(spec, probe) else failures + 1
                is_ready = not failures or (self.is_ready and failures < probe["failureThreshold"])
                if is_ready != self.is_ready:
                    status = self._statuses[spec["name"]]
                    self._report(status, status["state"], is_ready=is_ready)
            self.is_deleted.wait(TICK_SECONDS)
        if process.poll() is None and self.is_deleted.is_set():
            if hook := spec.get("lifecycle", {}).get("preStop"):
                with suppress(LookupError):
                    self.execute(spec["name"], *hook["exec"]["command"])
            process.terminate()
            with suppress(subprocess.TimeoutExpired):
                process.wait(self.spec["terminationGracePeriodSeconds"])

    def _passes(self, spec: dict[str, Any], probe: dict[str, Any]) -> bool:
        if "exec" in probe:
            try:
                return self.execute(spec["name"], *probe["exec"]["command"]).returncode == 0
            except LookupError:
                return False
        request = probe["httpGet"]
        port = next(each["containerPort"] for each in spec["ports"] if each["name"] == request["port"])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
        )
        url = f"{request['scheme'].lower()}://{self.network.address}:{port}{request['path']}"
        try:
            opener.open(url, timeout=probe["timeoutSeconds"]).close()
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return False
        except OSError:
            return False
        return True

    def _report(self, status: dict[str, Any], state: dict[str, Any], *, is_ready: bool = False) -> None:
        if is_ready != self.is_ready:
            self.is_ready, self._ready_changed_at = is_ready, timestamp()
        status |= {"state": state, "ready": is_ready}
        initial = [self._statuses[each["name"]] for each in self.spec.get("initContainers", ())]
        ready = {"type": "Ready", "status": str(is_ready), "lastTransitionTime": self._ready_changed_at}
        phase = "Running" if all("terminated" in each["state"] for each in initial) else "Pending"
        if self._runs_once and "terminated" in state:
            phase = "Failed" if state["terminated"]["exitCode"] else "Succeeded"
        report = {
            "phase": phase,
            "podIP": self.network.address,
            "podIPs": [{"ip": self.network.address}],
            "conditions": [{"type": "PodScheduled", "status": "True"}, ready],
            "initContainerStatuses": initial,
            "containerStatuses": [self._statuses[each["name"]] for each in self.spec["containers"]],
        }
        self._unless_gone("PATCH", "/status", {"metadata": {"uid": self.uid}, "status": report})

    def _unless_gone(self, method: str, part: str, body: Any) -> None:
        try:
            self._api(method, f"{self._base}/pods/{self.name}{part}", body)
        except ApiError as error:
            if error.status not in (404, 409) and "metadata.uid" not in str(error):  # that of its successor
                raise

    def _container(self, spec: dict[str, Any], image: Image, volumes: Mapping[str, Path]) -> Container:
        server = urlsplit(self._kubelet.plane.url)
        environment = {"KUBERNETES_SERVICE_HOST": str(server.hostname), "KUBERNETES_SERVICE_PORT": str(server.port)}
        for source in spec.get("envFrom", ()):
            environment |= self._data("secrets", source["secretRef"]["name"])
        for variable in spec.get("env", ()):
            source = variable.get("valueFrom", {})
            if key := source.get("secretKeyRef"):
                environment[variable["name"]] = self._data("secrets", key["name"])[key["key"]]
            elif source:
                environment[variable["name"]] = self._field(source["fieldRef"])
            else:
                environment[variable["name"]] = _expanded(variable.get("value", ""), environment)
        mounts = spec["volumeMounts"]
        return Container(
            self.folder / "root",
            self.network,
            self.name,
            self._user,
            image.mounts
            | {"/etc/hosts": self._kubelet.hosts}
            | {each["mountPath"]: volumes[each["name"]] for each in mounts if each.get("readOnly")},
            {each["mountPath"]: volumes[each["name"]] for each in mounts if not each.get("readOnly")},
            image.environment | environment,
        )

    def _volume(self, spec: dict[str, Any]) -> Path:
        path = Path(spec["hostPath"]["path"]) if "hostPath" in spec else self.folder / spec["name"]
        if claim := spec.get("persistentVolumeClaim"):
            bound = self._api("GET", f"{self._base}/persistentvolumeclaims/{claim['claimName']}")
            path = self._kubelet.folder / "volumes" / bound["metadata"]["uid"]
        path.mkdir(exist_ok=True)
        os.chown(path, 0, self.spec["securityContext"]["fsGroup"])
        path.chmod(0o2775)
        for source in spec.get("projected", {}).get("sources", [spec]):
            for name, text in self._files(source).items():
                (path / name).write_text(text)
        return path

    def _files(self, source: dict[str, Any]) -> dict[str, str]:
        if token := source.get("serviceAccountToken"):
            path = f"{self._base}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            request = {"spec": {"expirationSeconds": token["expirationSeconds"]}}
            return {token["path"]: self._api("POST", path, request)["status"]["token"]}
        if fields := source.get("downwardAPI"):
            return {each["path"]: self._field(each["fieldRef"]) for each in fields["items"]}
        for kind, reference in (("secrets", source.get("secret")), ("configmaps", source.get("configMap"))):
            if reference:
                data = self._data(kind, reference.get("secretName") or reference["name"])
                return {each["path"]: data[each["key"]] for each in reference.get("items", ())} or data
        return {}

    def _data(self, kind: str, name: str) -> dict[str, str]:
        data: dict[str, str] = self._api("GET", f"{self._base}/{kind}/{name}")["data"]
        return {key: base64.b64decode(text).decode() for key, text in data.items()} if kind == "secrets" else data

    def _field(self, reference: dict[str, str]) -> str:
        part, name = reference["fieldPath"].split(".")
        return str(self.document[part][name])


def _expanded(text: str, environment: Mapping[str, str]) -> str:
    """Kubernetes replaces $(NAME) where it knows the name."""
    return re.sub(r"\$\((\w+)\)", lambda match: environment.get(match[1], match[0]), text)


@contextmanager
def running(plane: ControlPlane, folder: Path, images: Mapping[str, Image]) -> Iterator[Kubelet]:
    kubelet = Kubelet(plane, folder, images)
    for work in (kubelet.beat, kubelet.run, kubelet.serve):
        kubelet.start_thread(work)
    try:
        yield kubelet
    finally:
        kubelet.end()
    assert not kubelet.errors, kubelet.errors
