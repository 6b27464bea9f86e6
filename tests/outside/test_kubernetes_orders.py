"""Random orders of first starts, lost volumes, markers and Secrets, with the real chart, controller and API server.

Fifty orders have the nodes of light_node.sh, and a tenth as many have real nodes.
All orders share one control plane, and each has a release of its own. `make kubernetes-orders SEED=7 SCALE=0.02`
repeats order 7, with another timing. Only this test destroys volumes, so it can look at each one before it does.
"""

import json
import os
import random
import shutil
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest
import yaml
from botocore.exceptions import BotoCoreError, ClientError

from mys3d.cli.kubernetes.admission import APPROVAL
from mys3d.peers import identity as identities
from tests.harness.software import ROOT
from tests.harness.waiting import eventually
from tests.outside.containers import Image
from tests.outside.kubernetes import ApiError
from tests.outside.release import CHART, PATIENCE_SECONDS, Release
from tests.outside.test_kubernetes import THREE_ZONES, cluster

pytestmark = pytest.mark.campaign

ORDERS_COUNT: Final = 50
NODES: Final = range(3)
KINDS: Final = ("data", "state")
BASE: Final = "/api/v1/namespaces/default"
APPS: Final = "/apis/apps/v1/namespaces/default"


class Order:
    """One release, and what happens to it."""

    def __init__(self, release: Release, seed: int, *, is_light: bool) -> None:
        self.is_light = is_light
        self.release, self.dice = replace(release, name=f"order{seed}"), random.Random(seed)
        self.name, self.plane, self.held = self.release.name, release.plane, release.kubelet.held
        self.steps: list[str] = []
        self.clusters: list[str] = []  # all that were ever seen, in order
        self.may_found = True  # since the last founding, there was a time with neither a marker nor a node's files
        self.has_lost_member = False

    def run(self) -> str:
        """Returns how it has ended."""
        self.held |= {f"{self.name}-{number}" for number in NODES}
        values = {
            "zoneLabel": "",
            "scaleDownPolicy": False,
            "spread": {"machines": "preferred"},
            "resources": {"requests": {"cpu": "10m"}},
            "declared": {"buckets": {"uploads": {}}, "users": {"app": {"policies": ["read-write"]}}},
            "applicationSecrets": [{"name": f"{self.name}-app", "accessKey": "app"}],
        }
        if self.is_light:
            values |= {
                "image": {"tag": "light"},
                "extraVolumes": [{"name": "all", "hostPath": {"path": str(self.release.kubelet.folder / "clusters")}}],
                "extraVolumeMounts": [{"name": "all", "mountPath": "/clusters"}],
            }
        rendered = self.plane.helm("template", self.name, CHART, "--no-hooks", "--values=-", stdin=json.dumps(values))
        objects = [_lightened(each) if self.is_light else each for each in yaml.safe_load_all(rendered.stdout) if each]
        self.plane.kubectl("create", "--validate=false", "--filename=-", stdin="\n".join(map(json.dumps, objects)))
        try:
            self.until(lambda: len(self.release.pods()) == len(NODES))
            for number in self.dice.sample(NODES, len(NODES)):
                self.start(number)
                if self.dice.random() < 0.3:
                    self.mishap()
            for _ in range(self.dice.randint(2, 4)):
                self.progress()
                self.mishap()
            return self.finish()
        except AssertionError as error:
            raise AssertionError(f"{self.name}: {self.steps}; {self.release.published()}") from error
        finally:
            self.held |= {f"{self.name}-{number}" for number in NODES}
            for path in (f"statefulsets/{self.name}", f"deployments/{self.name}-rollout"):
                self.plane.api("DELETE", f"{APPS}/{path}")
            self.delete(f"persistentvolumeclaims?labelSelector=app.kubernetes.io/instance={self.name}")

    def start(self, number: int) -> None:
        self.steps.append(f"start {number}")
        self.held.discard(f"{self.name}-{number}")

    def progress(self) -> None:
        """Let it get to a random stage, unless it comes to a halt before."""
        stages: dict[str, Callable[[], object]] = {
            "marker": self.has_marker,
            "identity": lambda: self.clusters,
            "a ready node": lambda: any(map(self.release.is_ready, NODES)),
            "all ready": lambda: all(map(self.release.is_ready, NODES)),
        }
        name = self.dice.choice(list(stages))
        self.steps.append(f"until {name}")
        self.until(stages[name], or_halted_seconds=8)

    def mishap(self) -> None:
        everything = [(kind, number) for number in NODES for kind in KINDS]
        some = self.dice.sample(everything, self.dice.randint(1, 5))
        number = self.dice.choice(NODES)
        choices: dict[str, Callable[[], object]] = {
            "lose all volumes": lambda: self.lose(everything),
            "lose all volumes and the marker": lambda: (self.lose(everything), self.delete_marker()),
            f"lose {some}": lambda: self.lose(some),
            f"lose {some} and the marker": lambda: (self.delete_marker(), self.lose(some)),
            f"lose the volumes of {number}": lambda: self.lose([(kind, number) for kind in KINDS]),
            "one node, which loses its volumes and the marker": lambda: (
                self.scale(1), self.lose(everything[:2]), self.delete_marker()
            ),
            "lose the marker and the Secret": lambda: (self.delete_marker(), self.delete(f"secrets/{self.name}-app")),
            f"delete pod {number}": lambda: self.delete(f"pods/{self.name}-{number}"),
            "two controllers": lambda: self.plane.api(
                "PATCH", f"{APPS}/deployments/{self.name}-rollout", {"spec": {"replicas": 2}}
            ),
        }  # fmt: skip
        name = self.dice.choice(list(choices))
        self.steps.append(name)
        choices[name]()

    def lose(self, volumes: list[tuple[str, int]]) -> None:
        """Their pods are killed. Then the same pod goes on with empty volumes, or a new pod does."""
        names = {f"{self.name}-{number}" for _, number in volumes}
        stopped = names - self.held
        self.held |= stopped
        time.sleep(1.0)  # a container that is just being started is noticed
        pods = self.release.kubelet.pods
        self.until(lambda: not any(pods[name].running_container for name in names))
        self.look()
        for kind, number in volumes:
            for path in self.folders(kind, number):
                self.has_lost_member |= (path / "identity").exists()
                for entry in path.iterdir():
                    shutil.rmtree(entry) if entry.is_dir() else entry.unlink()
        self.may_found |= not (self.has_marker() or self.has_traces())
        for name in sorted(names):
            if self.dice.random() < 0.7:
                self.delete(f"pods/{name}")
        self.held -= stopped

    def delete_marker(self) -> None:
        self.look()
        self.delete(f"configmaps/{self.name}-cluster")
        self.may_found |= not self.has_traces()

    def scale(self, replicas: int) -> None:
        self.plane.api("PATCH", f"{APPS}/statefulsets/{self.name}", {"spec": {"replicas": replicas}})

    def finish(self) -> str:
        """Do what the controller asks for, except to begin a new store over a lost one."""
        self.until(lambda: False, or_halted_seconds=8)
        self.scale(len(NODES))
        for _ in range(len(NODES) + 2):
            self.until(self.serves, or_halted_seconds=25)
            state = self.release.published()
            if self.serves():
                return "serves"
            if APPROVAL in state:
                for number in (number for number in NODES if f"annotate pod {self.name}-{number}" in state):
                    self.plane.kubectl("annotate", "--overwrite", "pod", f"{self.name}-{number}", f"{APPROVAL}=true")
            elif "delete configmap" in state and not self.clusters:
                self.delete_marker()
            elif self.has_lost_member:
                assert "kubectl" in state or "not ready" in state
                return "waits after a loss"
        assert self.has_lost_member, "no node was lost, and yet it does not serve"
        return "waits after a loss"

    def serves(self) -> bool:
        """All nodes are ready, and the key in the application's Secret works."""
        if not all(map(self.release.is_ready, NODES)) or not (keys := self.release.secret(f"{self.name}-app")):
            return False
        if self.is_light:
            return keys["AWS_SECRET_ACCESS_KEY"] == self.clusters[-1]
        client = self.release.s3(self.release.pod(0), "app", keys["AWS_SECRET_ACCESS_KEY"])
        with closing(client), suppress(BotoCoreError, ClientError):
            return bool(client.put_object(Bucket="uploads", Key="a", Body=b"a"))
        return False

    def until(self, statement: Callable[[], object], or_halted_seconds: float = PATIENCE_SECONDS) -> None:
        """It has come to a halt if the controller names an obstacle, and neither that nor a pod changes for a while."""
        seen, since = None, 0.0

        def is_over() -> bool:
            nonlocal seen, since
            self.look()
            state = self.release.published()
            now = (state, [(pod.uid, pod.is_ready) for pod in self.release.pods()])
            if now != seen:
                seen, since = now, time.monotonic()
            is_named = "`" in state and "not said" not in state
            is_blocked = is_named or self.has_lost_member or all(is_ready for _, is_ready in now[1])
            patience = or_halted_seconds * (1 if is_named else 3)
            return bool(statement()) or (is_blocked and time.monotonic() - since > patience)

        eventually(is_over, PATIENCE_SECONDS, f"{self.name} gets on", pause=1.0)

    def look(self) -> None:
        """The two invariants."""
        assert not self.release.kubelet.errors, self.release.kubelet.errors
        present = set()
        for path in (path for number in NODES for path in self.folders("data", number)):
            if (path / "identity").exists():
                present.add((path / "identity").read_text().strip() if self.is_light else _cluster_of(path))
        assert len(present) <= 1, "there are two clusters"
        for new in present - set(self.clusters):
            assert self.may_found, "an empty store was founded although a volume or the marker had remained"
            self.clusters.append(new)
            self.may_found = self.has_lost_member = False

    def has_traces(self) -> bool:
        wanted = {"data": "identity", "state": "*.json"}
        return any([*path.glob(wanted[kind])] for n in NODES for kind in KINDS for path in self.folders(kind, n))

    def has_marker(self) -> bool:
        selector = f"fieldSelector=metadata.name={self.name}-cluster"
        return bool(self.plane.api("GET", f"{BASE}/configmaps?{selector}")["items"])

    def folders(self, kind: str, number: int) -> list[Path]:
        """That of the volume, if it exists."""
        claim = self.release.kubelet.claims.get(f"{kind}-{self.name}-{number}")
        return [claim] if claim else []

    def delete(self, path: str) -> None:
        try:
            self.plane.api("DELETE", f"{BASE}/{path}")
        except ApiError as error:
            if error.status != 404:
                raise


def _cluster_of(data: Path) -> str:
    return identities.load(data).cluster_id.hex()


def _lightened(document: dict[str, Any]) -> dict[str, Any]:
    """A light node has no port for its probe, and the controller's probe only costs time here."""
    for container in document.get("spec", {}).get("template", {}).get("spec", {}).get("containers", ()):
        del container["readinessProbe"]
        if container.pop("lifecycle", None):
            container["readinessProbe"] = {"exec": {"command": ["test", "-e", "/tmp/ready"]}, "periodSeconds": 3}
    return document


def _light_image(programs: Path) -> Image:
    image = Image.of(ROOT, programs)
    (programs / "mys3d").rename(programs / "mys3d.real")
    Path(shutil.copy(Path(__file__).with_name("light_node.sh"), programs / "mys3d")).chmod(0o755)
    return image


@pytest.mark.parametrize(("nodes", "count", "at_once"), [("light", ORDERS_COUNT, 8), ("real", ORDERS_COUNT // 10, 3)])
def test_orders_of_starts_and_losses_never_give_a_second_cluster(
    tmp_path: Path, scale: float, nodes: str, count: int, at_once: int
) -> None:
    first = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or 1)
    with cluster(tmp_path, THREE_ZONES) as release:
        release.kubelet.images["mys3d:light"] = _light_image(tmp_path / "light")

        def run(seed: int) -> str:
            order = Order(release, seed, is_light=nodes == "light")
            try:
                ending = f"{order.run()}, clusters founded: {len(order.clusters)}"
            except AssertionError as error:
                ending = f"FAILED: {str(error.__cause__)[:300]}; {error}"
            print(f"order {seed}: {ending}: {'; '.join(order.steps)}", flush=True)
            return ending

        with ThreadPoolExecutor(at_once) as pool:
            endings = Counter(pool.map(run, range(first, first + max(1, round(count * scale)))))
        print(dict(endings))
        assert not [ending for ending in endings if ending.startswith("FAILED")]
