"""A release of the Helm chart as its operator sees it, and a client that writes to it meanwhile."""

import base64
import json
import os
import re
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from tests.harness.software import ROOT
from tests.harness.waiting import eventually
from tests.outside.kubelet import Kubelet, RunningPod
from tests.outside.kubernetes import ApiError, ControlPlane

CHART: Final = ROOT / "docker" / "helm" / "mys3d"
ACCESS_KEY, SECRET_KEY, BUCKET = "root-key", "root-secret-key", "photos"
PATIENCE_SECONDS: Final = 400  # the machine may be busy with other things
NAME: Final = "store"


@dataclass
class Release:
    plane: ControlPlane
    kubelet: Kubelet
    name: str = NAME  # of its StatefulSet
    objects: dict[str, bytes] = field(default_factory=dict)  # all that was acknowledged
    failures: list[str] = field(default_factory=list)

    def install(self, *values: str, chart: Path = CHART) -> None:
        keys = (f"--from-literal=access_key={ACCESS_KEY}", f"--from-literal=secret_key={SECRET_KEY}")
        self.plane.kubectl("create", "secret", "generic", "root", *keys)
        self.plane.helm(
            "install", self.name, chart, f"--set=rootKeySecret=root,environment.MYS3D_BUCKET={BUCKET}", *values
        )
        self.until(lambda: self.is_ready(0), "the first node is ready")
        if chart != CHART:
            self.hand_tokens(1, 2)
        self.until_joined(1, 2)

    def upgrade(self, *words: str, check: bool = True) -> Any:
        return self.plane.helm("upgrade", self.name, CHART, "--reuse-values", *words, check=check)

    def hand_tokens(self, *numbers: int) -> None:
        """As the notes of earlier charts say."""
        for number in numbers:
            self.until(lambda n=number: self.waits_for_token(n), f"pod {number} waits for a token")
            token = self.mys3d("token")
            assert self.pod(number).execute("token", "sh", "-c", "cat > /tokens/token", stdin=token).returncode == 0

    def approve(self, number: int) -> None:
        """Run the command that the log of the pod names."""
        asked = re.compile(r"`kubectl (.* annotate .*)`")
        self.until(
            lambda: self.waits_for_token(number) and asked.search(self.pod(number).log.read_text()),
            f"pod {number} asks for an approval",
        )
        self.plane.kubectl(*asked.findall(self.pod(number).log.read_text())[-1].split())

    def until_joined(self, *numbers: int) -> None:
        self.until(lambda: all(map(self.is_ready, numbers)), "the new nodes are ready")
        self.until_healthy()

    def pod(self, number: int) -> RunningPod:
        return self.kubelet.pods[f"{self.name}-{number}"]

    def pods(self) -> list[RunningPod]:
        own = (pod for pod in list(self.kubelet.pods.values()) if pod.spec.get("subdomain") == f"{self.name}-nodes")
        return [pod for pod in own if not pod.is_deleted.is_set()]

    def uids(self) -> dict[str, str]:
        return {pod.name: pod.uid for pod in self.pods()}

    def is_ready(self, number: int) -> bool:
        return any(pod.name == f"{self.name}-{number}" and pod.is_ready for pod in self.pods())

    def waits_for_token(self, number: int) -> bool:
        waiting = (pod for pod in self.pods() if pod.running_container == "token")
        return any(f"{self.name}-{number} waits for a token" in pod.log.read_text() for pod in waiting)

    def mys3d(self, *words: str, number: int = 0) -> str:
        done = self.pod(number).execute("node", "mys3d", *words)
        assert done.returncode in (0, 8), done.stderr  # 8: not healthy
        return done.stdout

    def status(self) -> dict[str, Any]:
        return dict(json.loads(self.mys3d("status", "--json")))

    def published(self, name: str = "state") -> str:
        """What the controller says."""
        data = self.plane.api("GET", f"/api/v1/namespaces/default/configmaps/{self.name}-rollout").get("data", {})
        return str(data.get(name, ""))

    def may_evict(self, number: int) -> bool:
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{self.name}-{number}"}}
        try:
            self.plane.api(
                "POST", f"/api/v1/namespaces/default/pods/{self.name}-{number}/eviction?dryRun=All", eviction
            )
        except ApiError as error:
            if error.status != 429:
                raise
            return False
        return True

    def until(self, statement: Callable[[], Any], what: str) -> None:
        def checked() -> Any:
            assert not self.kubelet.errors, self.kubelet.errors
            return statement()

        began = time.monotonic()
        eventually(checked, PATIENCE_SECONDS, what, pause=1.0)
        print(f"{time.monotonic() - began:5.0f} s  {what}")

    def until_healthy(self) -> None:
        def is_healthy() -> bool:
            status = self.status()
            is_active = all(node["state"] == "active" for node in status["nodes"])
            return is_active and status["health"] == "healthy" and not status["layout"]["in_transition"]

        self.until(is_healthy, "the cluster is healthy")

    def are_replaced(self, before: dict[str, str]) -> bool:
        return all(
            self.kubelet.pods[name].uid != uid and self.kubelet.pods[name].is_serving for name, uid in before.items()
        )

    def until_replaced(self, before: dict[str, str]) -> None:
        self.until(lambda: self.are_replaced(before), "all pods are replaced")
        self.until_settled()

    def until_settled(self) -> None:
        self.until(lambda: self.is_ready(0) and self.may_evict(0), "a pod may be evicted")

    def stays(self, statement: Callable[[], Any], seconds: float, what: str) -> None:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            assert statement(), what
            time.sleep(1.0)

    def secret(self, name: str) -> dict[str, str]:
        """Empty: there is none."""
        listed = self.plane.api("GET", f"/api/v1/namespaces/default/secrets?fieldSelector=metadata.name={name}")
        return {key: base64.b64decode(text).decode() for each in listed["items"] for key, text in each["data"].items()}

    def s3(self, pod: RunningPod, access_key: str = ACCESS_KEY, secret_key: str = SECRET_KEY) -> Any:
        config = Config(retries={"total_max_attempts": 1}, connect_timeout=3, read_timeout=20, proxies={})
        url = f"http://{pod.network.address}:9000"
        session = boto3.session.Session(access_key, secret_key, region_name="us-east-1")
        return session.client("s3", endpoint_url=url, config=config)

    @contextmanager
    def writing(self, size: int = 30_000) -> Iterator[None]:
        """Write through the ready pods in turn, as the Service would, without retries."""
        done, clients = threading.Event(), {}

        def write() -> None:
            while not done.wait(0.2):
                ready = [pod for pod in self.pods() if pod.is_ready and pod.running_container == "node"]
                pod = ready[(len(self.objects) + len(self.failures)) % len(ready)]
                if pod.uid not in clients:
                    clients[pod.uid] = self.s3(pod)
                key, body = os.urandom(8).hex(), os.urandom(size)
                try:
                    clients[pod.uid].put_object(Bucket=BUCKET, Key=key, Body=body)
                    self.objects[key] = body
                except (BotoCoreError, ClientError) as error:
                    self.failures.append(f"{pod.name}: {error}")

        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield
        finally:
            done.set()
            thread.join()
            for client in clients.values():
                client.close()

    def verify(self) -> None:
        client = self.s3(self.pod(0))
        wrong = [
            key
            for key, body in self.objects.items()
            if client.get_object(Bucket=BUCKET, Key=key)["Body"].read() != body
        ]
        client.close()
        print(f"{len(self.objects)} objects read back, {len(wrong)} wrong; writes that failed: {self.failures}")
        assert self.objects
        assert not wrong
