"""A release of the chart on a real worker, and the pods of an application beside it. All is seen through the API."""

import json
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final

from tests.harness.waiting import eventually
from tests.kubelet.images import IMAGE
from tests.kubelet.worker import Cluster, last_lines, offer_volume
from tests.outside.release import BUCKET, CHART, NAME

NAMESPACE: Final = "shop"
PATIENCE_SECONDS: Final = 900  # the machine may be busy with other things
BOTO3: Final = ("boto3", "botocore", "s3transfer", "jmespath", "dateutil", "urllib3", "six")
PROGRAM: Final = ("python", "/application/application.py")


@dataclass
class Store:
    cluster: Cluster
    written: dict[str, list[str]] = field(default_factory=dict)  # the keys of all acknowledged writes, by bucket

    def kubectl(self, *words: str, stdin: str = "") -> str:
        return self.cluster.plane.kubectl(*words, stdin=stdin).stdout

    def api(self, method: str, path: str, body: Any = None) -> Any:
        return self.cluster.plane.api(method, f"/api/v1/namespaces/{NAMESPACE}/{path}", body)

    def helm(self, verb: str, values: dict[str, Any], *, check: bool = True) -> Any:
        """Install or upgrade with one command, which waits for the result."""
        words = [verb, NAME, CHART, "--values=-", "--wait", f"--timeout={PATIENCE_SECONDS - 30}s"]
        began = time.monotonic()
        reused = ["--reuse-values"] if verb == "upgrade" else []
        done = self.cluster.plane.helm(*words, *reused, stdin=json.dumps(values), check=check)
        print(f"{time.monotonic() - began:5.0f} s  helm {verb}: {', '.join(values)}")
        return done

    def until(self, statement: Callable[[], Any], what: str) -> Any:
        began = time.monotonic()
        value = eventually(statement, PATIENCE_SECONDS, what, pause=2.0)
        print(f"{time.monotonic() - began:5.0f} s  {what}")
        return value

    def container(self, pod: str) -> dict[str, Any]:
        """The status of a pod's only container. Empty: there is none yet."""
        pods = self.api("GET", f"pods?fieldSelector=metadata.name={pod}")["items"]
        return next((status for each in pods for status in each["status"].get("containerStatuses", [])), {})

    def nodes(self) -> dict[str, str]:
        """The container of each node that is ready. A restart changes its id."""
        pods = self.api("GET", "pods?labelSelector=app.kubernetes.io/name=mys3d")["items"]
        return {
            pod["metadata"]["name"]: status["containerID"]
            for pod in pods
            for status in pod["status"].get("containerStatuses", [])
            if status["name"] == "node" and status["ready"] and "deletionTimestamp" not in pod["metadata"]
        }

    def control_group(self, pod: str, controller: str) -> Path:
        """The folder of a pod's container, as seen from outside the worker."""
        container = self.container(pod)["containerID"].removeprefix("containerd://")
        (root,) = (folder for folder in self.cluster.machine.group.folders if controller in folder.parts)
        (folder,) = root.glob(f"kubepods/**/{container}")
        return folder

    def until_healthy(self, count: int) -> None:
        def is_healthy() -> bool:
            done = self.cluster.plane.kubectl("exec", f"{NAME}-0", "--", "mys3d", "status", "--json", check=False)
            if done.returncode:
                return False
            status = json.loads(done.stdout)
            is_active = [node["state"] for node in status["nodes"]] == count * ["active"]
            return is_active and status["health"] == "healthy" and not status["layout"]["in_transition"]

        self.until(lambda: len(self.nodes()) == count and is_healthy(), f"{count} nodes are healthy")

    def start_pod(self, name: str, command: list[str], secret: str = BUCKET, memory: str = "256Mi") -> None:
        """A pod of the application, which meets the "restricted" standard."""
        container = {
            "name": "application",
            "image": IMAGE,  # for its Python
            "command": command,
            "envFrom": [{"secretRef": {"name": secret}}],
            "resources": {"requests": {"memory": "32Mi", "cpu": "100m"}, "limits": {"memory": memory}},
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": [{"name": "application", "mountPath": "/application", "readOnly": True}],
        }
        spec = {
            "containers": [container],
            "restartPolicy": "Never",
            "securityContext": {"runAsNonRoot": True, "runAsUser": 2000, "seccompProfile": {"type": "RuntimeDefault"}},
            "volumes": [{"name": "application", "persistentVolumeClaim": {"claimName": "application"}}],
        }
        self.api("POST", "pods", {"metadata": {"name": name}, "spec": spec})

    @contextmanager
    def application(self, bucket: str = BUCKET) -> Iterator["Application"]:
        """A pod that writes meanwhile, with the Secret of its bucket's name. Then it reads all that the bucket got."""
        pod = Application(self, f"application-{time.monotonic_ns()}", bucket)
        self.start_pod(pod.name, [*PROGRAM, "write", bucket], secret=bucket)
        try:
            self.until(lambda: self.container(pod.name).get("started"), "the application has started")
            pod.until_written()
            yield pod
            pod.until_written()
            pod.verify()
        finally:
            self.kubectl("delete", "pod", pod.name, "--wait=false")

    def explanation(self) -> str:
        """The logs end with the cluster, so a failure prints them."""
        texts = [last_lines(self.cluster.logs), self.kubectl("get", "pods,pvc", "-o", "wide")]
        texts.append(self.kubectl("get", "events", "--field-selector=type=Warning"))
        for pod in self.api("GET", "pods")["items"]:
            name = pod["metadata"]["name"]
            done = self.cluster.plane.kubectl("logs", name, "--all-containers", "--ignore-errors", check=False)
            texts.append(f"--- {name}\n{done.stdout[-3000:]}{done.stderr}")
        return "\n".join(texts)


@dataclass(frozen=True)
class Application:
    store: Store
    name: str
    bucket: str

    def lines(self, word: str) -> list[str]:
        """What follows this word in its log."""
        lines = self.store.api("GET", f"pods/{self.name}/log").splitlines()
        return [line.removeprefix(f"{word} ") for line in lines if line.startswith(f"{word} ")]

    def until_written(self, count: int = 20) -> None:
        goal = len(self.lines("read")) + count

        def has_written() -> bool:
            assert "running" in self.store.container(self.name)["state"], "the application has ended"
            return len(self.lines("read")) >= goal

        self.store.until(has_written, f"the application has written and read {count} more objects")

    def verify(self) -> None:
        own = self.lines("written")
        keys = self.store.written[self.bucket] = sorted({*self.store.written.get(self.bucket, ()), *own})
        output = self.store.kubectl(
            "exec", "-i", self.name, "--", *PROGRAM, "verify", self.bucket, stdin="\n".join(keys)
        )
        counts = ", ".join(f"{len(self.lines(word))} {word}" for word in ("retried", "failed", "lost"))
        print(f"         {len(own)} writes acknowledged, {counts}; {len(keys)} objects to read back")
        assert not self.lines("lost")
        assert [line for line in output.splitlines() if not line.startswith("retried")] == [f"read {k}" for k in keys]


def create_namespace(cluster: Cluster) -> Store:
    """It enforces the "restricted" Pod Security Standard, and has a volume with the application and its libraries."""
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    cluster.plane.api("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": labels}})
    store = Store(cluster)
    store.kubectl("config", "set-context", "--current", f"--namespace={NAMESPACE}")
    folder = offer_volume(cluster, "application", "1Mi")
    shutil.copy(Path(__file__).with_name("application.py"), folder)
    for name in BOTO3:
        module = find_spec(name)
        assert module
        assert module.origin
        if module.submodule_search_locations:
            shutil.copytree(Path(module.origin).parent, folder / name)
        else:
            shutil.copy(module.origin, folder)
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}
    store.api("POST", "persistentvolumeclaims", {"metadata": {"name": "application"}, "spec": claim})
    return store
