"""The Helm chart under a real API server, controller manager, scheduler and Helm. Needs root.

The kubelet is a stand-in (`kubelet.py`) that runs the pods' own commands as real nodes. Each test has its own control
plane, in a private network namespace.
"""

import json
import shlex
import subprocess
import tarfile
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from typing import Final

import pytest

from mys3d import __version__
from mys3d.cli.kubernetes.admission import APPROVAL
from mys3d.cli.kubernetes.commands import ZONE_LABEL
from tests.campaigns.sandbox import sandbox
from tests.clients.cache import conda
from tests.harness import software
from tests.harness.disks import NotHere
from tests.harness.software import FOURTH, ROOT, SECOND, unpack
from tests.outside import kubelet, kubernetes
from tests.outside.containers import GATEWAY, Image, create_bridge
from tests.outside.kubelet import Stop
from tests.outside.release import CHART, NAME, Release
from tests.web.certificates import write_pair

pytestmark = pytest.mark.campaign

OLDER: Final = "1.32.3"  # its controller replaces all pods of a Parallel StatefulSet at once
OLDEST: Final = "1.25.3"
HELM_3: Final = "kubernetes-helm=3.19.0"
THREE_ZONES: Final = {"m1": "a", "m2": "b", "m3": "c"}
QUICK: Final = "--set=minReadySeconds=3"
LONG: Final = "--timeout=14m"
EARLIER_IMAGES: Final = ("mys3d:0.1.0", "mys3d:0.13.0")  # the chart of 0.2 has the first tag
IN_TURN: Final = [Stop(f"{NAME}-{number}", ()) for number in (2, 1, 0)]


@contextmanager
def cluster(
    tmp_path: Path,
    zones: Mapping[str, str],
    version: str = kubernetes.VERSION,
    helm: str = kubernetes.HELM,
    earlier: software.Release | None = None,
) -> Iterator[Release]:
    """`zones`: of each machine; empty: it has no such label. The sources of an earlier release are in `tmp_path`."""
    for package in (f"kubernetes-server={version}", kubernetes.ETCD, kubernetes.KUBECTL, helm):
        conda(package)  # the sandbox has no network
    today = Image.of(ROOT, tmp_path / "today")
    images = {f"mys3d:{__version__}": today, "mys3d:next": today}
    images["mys3d:broken"] = Image.of(ROOT, tmp_path / "broken", is_broken=True)
    if earlier is not None:
        archive = subprocess.check_output(["git", "archive", earlier.commit, "mys3d", "docker"], cwd=ROOT)
        with tarfile.open(fileobj=BytesIO(archive)) as sources:
            unpack(sources, tmp_path / "earlier")
        images |= dict.fromkeys(EARLIER_IMAGES, Image.of(tmp_path / "earlier", tmp_path / "old"))
    try:
        with sandbox(tmp_path / "machines") as folder:
            create_bridge()
            with (
                kubernetes.running(version, controllers=True, address=GATEWAY) as plane,
                kubelet.running(plane, folder, images) as machines,
            ):
                for name, zone in zones.items():
                    machines.add_machine(name, {ZONE_LABEL: zone} if zone else {})
                with _explained(Release(replace(plane, helm_package=helm), machines)) as release:
                    yield release
    except NotHere as reason:
        pytest.skip(str(reason))


@contextmanager
def _explained(release: Release) -> Iterator[Release]:
    """The logs end with the sandbox, so a failure prints them."""
    try:
        yield release
    except Exception:
        print(release.plane.kubectl("get", "pods,pdb,pvc", "-o", "wide").stdout)
        for pod in release.kubelet.pods.values():
            print(f"--- {pod.name}\n{pod.log.read_text()[-2500:]}")
        raise


def locations(release: Release) -> dict[str, tuple[str, str]]:
    return {node["name"]: (node["machine"], node["zone"]) for node in release.status()["nodes"]}


def assert_located(release: Release, zones: Mapping[str, str]) -> None:
    machines = {pod.name: pod.spec["nodeName"] for pod in release.pods()}
    expected = {name: (machine, zones[machine] or machine) for name, machine in machines.items()}
    release.until(lambda: locations(release) == expected, "status knows the machines and zones")


def test_the_oldest_kubernetes_that_the_chart_names_accepts_it() -> None:
    with kubernetes.running(OLDEST) as plane:
        assert "WARNING: several nodes" in plane.helm("install", NAME, CHART).stdout


@pytest.mark.parametrize("version", [kubernetes.VERSION, OLDER])
def test_a_rollout_never_stops_a_second_node(tmp_path: Path, version: str) -> None:
    with cluster(tmp_path, THREE_ZONES, version) as release:
        release.install(QUICK)
        assert {pod.spec["nodeName"] for pod in release.pods()} == THREE_ZONES.keys()
        assert_located(release, THREE_ZONES)
        release.until_settled()

        before = release.uids()
        with release.writing():
            release.upgrade("--set=image.tag=next", "--wait", "--timeout=12m")
        assert release.are_replaced(before), "--wait returns after the rollout"
        assert release.kubelet.stops == IN_TURN
        assert not release.failures

        # One node is down, and misses writes.
        release.mys3d("settings", "repair_bytes_per_second=20000")
        release.kubelet.held.add(f"{NAME}-0")
        release.until(lambda: not release.is_ready(0), "a node is down")
        others = {name: uid for name, uid in release.uids().items() if name != f"{NAME}-0"}

        def are_others_safe() -> bool:
            return others.items() <= release.uids().items() and not release.may_evict(2)

        with release.writing(size=300_000):
            release.upgrade("--set=environment.MYS3D_LOG_LEVEL=info")
            release.plane.kubectl("rollout", "restart", f"statefulset/{NAME}")
            release.stays(are_others_safe, 25, "no other pod is stopped while one is down")
        assert release.published() == f"waiting, because these pods are not ready: {NAME}-0"

        # It is ready again, and still fetches them.
        release.kubelet.held.clear()
        release.until(lambda: release.is_ready(0) and "copies" in release.published(), "it is back, and lacks copies")
        release.stays(are_others_safe, 15, "no other pod is stopped while one catches up")
        release.mys3d("settings", "repair_bytes_per_second=0")
        release.until_replaced(others)
        assert release.kubelet.stops == IN_TURN + IN_TURN[:2]
        release.verify()


def test_broken_rollouts_are_rolled_back_and_all_pods_start_cold(tmp_path: Path) -> None:
    with cluster(tmp_path, {"only": ""}) as release:
        release.install(QUICK)
        assert_located(release, {"only": ""})
        assert [each["kind"] for each in release.status()["problems"]].count("machine-risk") == 1
        assert "cannot lose a machine" in release.mys3d("status")
        before = release.uids()
        with release.writing():
            release.upgrade("--set=image.tag=broken")
            release.stays(lambda: release.uids() == before, 15, "a broken image stops no node")
            release.plane.helm("rollback", NAME, "1", "--wait", "--timeout=6m")
            assert release.uids() == before

            release.upgrade("--set=environment.MYS3D_LOG_LEVEL=nonsense")
            release.until(lambda: "nonsense" in release.pod(2).log.read_text(), "the first new pod fails")
            release.stays(lambda: release.kubelet.stops == IN_TURN[:1], 15, "the rollout goes no further")
            release.plane.helm("rollback", NAME, "1", "--wait", "--timeout=6m")
        assert release.is_ready(2)
        assert release.kubelet.stops == IN_TURN[:1]
        assert not release.failures

        before = release.uids()
        release.plane.kubectl("scale", f"deployment/{NAME}-rollout", "--replicas=0")  # nodes do not depend on it
        release.plane.kubectl("delete", "pods", "--all")
        release.until(lambda: release.are_replaced(before), "all pods are ready after a cold start")
        release.verify()

        release.plane.helm("uninstall", NAME, "--wait", "--timeout=3m")
        release.until(lambda: not release.plane.api("GET", "/api/v1/pods")["items"], "all pods are gone")
        left = release.plane.kubectl("get", "clusterroles,validatingadmissionpolicies,pvc", "-o", "name").stdout
        assert [name for name in left.split() if NAME in name and "claim" not in name] == []
        release.plane.kubectl("get", f"configmap/{NAME}-cluster")
        assert left.count("persistentvolumeclaim/") == 6


@pytest.mark.parametrize(("version", "helm"), [(kubernetes.VERSION, kubernetes.HELM), (OLDER, HELM_3)])
def test_a_release_of_the_chart_of_0_2_is_upgraded_with_its_values(tmp_path: Path, version: str, helm: str) -> None:
    with cluster(tmp_path, THREE_ZONES, version, helm, SECOND) as release:
        release.install("--set=storage.size=20Gi", chart=tmp_path / "earlier" / "docker" / "helm" / "mys3d")
        before = release.uids()
        assert f"add --set image.tag={__version__}" in release.upgrade(check=False).stderr
        if helm != HELM_3:
            refusal = release.upgrade(f"--set=image.tag={__version__}", check=False).stderr
            release.plane.kubectl(*shlex.split(refusal.partition(": kubectl ")[2].splitlines()[0]))
        with release.writing():
            done = release.upgrade(f"--set=image.tag={__version__}", QUICK)
            release.until_replaced(before)
        assert "WARNING: several nodes may be scheduled on one machine" in done.stdout
        assert release.kubelet.stops == IN_TURN
        assert not release.failures
        assert release.status()["to_upgrade"] == []
        assert_located(release, THREE_ZONES)
        release.verify()


def test_a_release_of_0_13_grows_while_it_is_upgraded_and_gets_its_marker(tmp_path: Path) -> None:
    """The new pod needs a token from an old one, before any of those may be replaced."""
    with cluster(tmp_path, THREE_ZONES, earlier=FOURTH) as release:
        release.install(QUICK, "--set=image.tag=0.13.0", chart=tmp_path / "earlier" / "docker" / "helm" / "mys3d")
        before, cluster_id = release.uids(), release.status()["cluster"]["id"]
        with release.writing():
            release.upgrade(f"--set=image.tag={__version__},nodes=4,declared.managed=true,declared.revision=1", LONG)
            release.until_replaced(before)
        assert release.kubelet.stops == IN_TURN
        assert (len(locations(release)), release.status()["cluster"]["id"]) == (4, cluster_id)
        assert (
            release.plane.api("GET", f"/api/v1/namespaces/default/configmaps/{NAME}-cluster")["data"]["founder"] == ""
        )
        release.verify()


def test_scaling_down_and_up_again(tmp_path: Path) -> None:
    zones = dict.fromkeys(THREE_ZONES, "a")
    with cluster(tmp_path, zones) as release:
        release.install(QUICK)
        with release.writing():
            release.upgrade("--set=nodes=5")
            release.until_joined(3, 4)
            assert_located(release, zones)
            assert sorted(Counter(locations(release).values()).values()) == [1, 2, 2]
            release.until(lambda: "can lose 1 machine" in release.status()["sentence"], "a machine can be lost")

        release.until(lambda: release.published("needed") == "5", "the controller knows all members")
        assert f"would take away {NAME}-4" in release.upgrade("--set=nodes=3", check=False).stderr
        refused = release.plane.kubectl("scale", f"statefulset/{NAME}", "--replicas=2", check=False)
        assert "not known to be empty" in refused.stderr
        assert "not known to be empty" in release.plane.helm("rollback", NAME, "1", check=False).stderr
        assert len(release.pods()) == 5

        # One node leaves by itself. The other one is drained, and does not learn that it is removed.
        release.mys3d("leave", "--yes", number=4)
        release.until(lambda: release.waits_for_token(4), "the node that has left waits")
        release.mys3d("drain", f"{NAME}-3", "--yes")
        release.until(lambda: release.published("needed") == "3", "three pods are enough")
        with release.writing():
            release.upgrade("--set=nodes=3")
            release.until(
                lambda: sum(node["reachable"] for node in release.status()["nodes"]) == 3, "two pods are gone"
            )
            release.mys3d("remove", f"{NAME}-3")
            release.until_healthy()
            release.upgrade("--set=nodes=5")
            release.approve(3)
            release.approve(4)
            release.until_joined(3, 4)
        assert len(list(release.kubelet.folder.glob("volumes/*/registry/former"))) == 2, "both have rejoined"
        assert_located(release, zones)
        release.until_settled()
        assert not release.failures

        # The last pod is lost for good. Then all are stopped, and started again.
        release.kubelet.held.add(f"{NAME}-4")
        release.until(lambda: f"not ready: {NAME}-4" in release.published(), "the last pod is down")
        assert f"would take away {NAME}-4" in release.upgrade("--set=nodes=4", check=False).stderr
        release.mys3d("replace", f"{NAME}-4", "--yes")
        release.until(lambda: release.published("needed") == "4", "four pods are enough")
        release.upgrade("--set=nodes=4")
        before = {name: uid for name, uid in release.uids().items() if name != f"{NAME}-4"}
        release.upgrade("--set=nodes=0")
        release.until(lambda: not release.pods(), "all nodes are stopped")
        release.upgrade("--set=nodes=4")
        release.plane.kubectl("rollout", "status", f"deployment/{NAME}-rollout", "--timeout=6m")
        assert release.are_replaced(before)
        release.verify()


def test_drained_machines_lose_one_node_at_a_time_and_status_follows(tmp_path: Path) -> None:
    with cluster(tmp_path, THREE_ZONES) as release:
        release.install(QUICK)
        release.until_settled()
        drain = release.plane.command("kubectl", "drain", "--delete-emptydir-data", "--timeout=10m")
        with release.writing():
            drains = [subprocess.Popen([*drain, name], env=release.plane.environment) for name in ("m1", "m2")]
            assert [each.wait() for each in drains] == [0, 0]
            release.until(lambda: all(map(release.is_ready, range(3))), "all pods are ready again")
        assert [stop.unready for stop in release.kubelet.stops] == [(), ()]
        assert not release.failures
        assert_located(release, THREE_ZONES)
        assert set(locations(release).values()) == {("m3", "c")}
        assert "cannot lose a machine" in release.status()["sentence"]
        release.verify()


def test_secrets_volumes_and_a_lost_volume(tmp_path: Path) -> None:
    """With TLS, without the right to read the labels of machines, and with a first pod that loses its data."""
    with cluster(tmp_path, THREE_ZONES) as release:
        authority = write_pair(tmp_path / "tls.crt", tmp_path / "tls.key")
        secrets = {
            "tls": [f"--from-file={tmp_path}/tls.crt", f"--from-file={tmp_path}/tls.key"],
            "ca": [f"--from-file=ca.crt={authority}"],
            "more": ["--from-literal=MYS3D_REGION=eu-west-7"],
        }
        for name, sources in secrets.items():
            release.plane.kubectl("create", "secret", "generic", name, *sources)
        values = {
            "tlsSecret": "tls",
            "caSecret": "ca",
            "zoneLabel": "",
            "environment": {"MYS3D_REPAIR_BYTES_PER_SECOND": 10_000_000},
            "envFrom": [{"secretRef": {"name": "more"}}],
            "extraVolumes": [{"name": "backups", "emptyDir": {}}],
            "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
        }
        (tmp_path / "values.json").write_text(json.dumps(values))
        release.install(f"--values={tmp_path}/values.json")
        release.until_settled()
        assert_located(release, dict.fromkeys(THREE_ZONES, ""))
        assert release.status()["cluster"]["region"] == "eu-west-7"
        assert "repair_bytes_per_second=10000000" in release.mys3d("settings")
        script = 'touch /backups/a /tmp/a && ! touch /a && ! ls /var/run/secrets && cat "$SSL_CERT_FILE"'
        assert release.pod(0).execute("node", "sh", "-c", script).stdout == authority.read_text()

        cluster_id, lost = release.status()["cluster"]["id"], release.pod(0)
        release.plane.kubectl("delete", f"pvc/data-{NAME}-0", f"pod/{NAME}-0")
        release.until(lambda: release.pod(0) is not lost and release.waits_for_token(0), "it begins no other cluster")
        token = release.mys3d("token", "--replace", f"{NAME}-0", number=1)
        release.pod(0).execute("token", "sh", "-c", "touch /tokens/replace; cat > /tokens/token", stdin=token)
        release.until_settled()
        assert release.status()["cluster"]["id"] == cluster_id

        # The same with an approval, which does not apply to the next loss.
        for _ in range(2):
            lost, before = release.pod(1), {node["id"] for node in release.status()["nodes"]}
            release.plane.kubectl("delete", f"pvc/data-{NAME}-1", f"pvc/state-{NAME}-1", f"pod/{NAME}-1")
            release.until(lambda old=lost: release.pod(1) is not old, "the pod is new")
            release.until(lambda: "To replace that member" in release.published(), "the controller says what to do")
            release.approve(1)
            release.until_joined(1)
            assert len({node["id"] for node in release.status()["nodes"]} - before) == 1
            assert APPROVAL not in release.plane.kubectl("get", f"pod/{NAME}-1", "--output=json").stdout
        assert sorted(locations(release)) == [f"{NAME}-{number}" for number in range(3)]
