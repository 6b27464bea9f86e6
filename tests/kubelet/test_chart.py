"""The Helm chart and the image under a real kubelet, in a namespace that enforces "restricted". Needs root.

The tests share one release, and each leaves it healthy with three nodes or more.
"""

import os
import re
import signal
import subprocess
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

import pytest

from mys3d.cli.bench.targets import guarded
from tests.clients.cache import NotInstallable
from tests.harness.disks import NotHere
from tests.harness.software import ROOT
from tests.kubelet import images, worker
from tests.kubelet.store import PROGRAM, Store, create_namespace
from tests.kubelet.user_namespace import ENVIRONMENT, FIRST_ID
from tests.outside.kubernetes import ApiError
from tests.outside.release import BUCKET, NAME

pytestmark = pytest.mark.campaign

PAGE: Final = ROOT / "docs/deploy/kubernetes.md"
OLD_SECRET, NEW_SECRET = "the-first-secret", "the-second-secret"
GROW: Final = "import time; kept = [time.sleep(0.05) or b'x' * (1 << 20) for _ in range(128)]"  # to 128 MiB
# Five nodes have to fit on a machine with two cores. All other values are the defaults.
VALUES: Final = {
    "resources": {"requests": {"cpu": "200m"}},
    "declared": {
        "managed": True,
        "revision": 1,
        "buckets": {BUCKET: {}, "reports": {}},
        "users": {
            BUCKET: {"policies": [f"read-write@{BUCKET}"]},  # the cluster generates its secret
            "reports": {"policies": ["read-write@reports"], "secret_env": "REPORTS"},
        },
    },
    "declaredSecrets": {"REPORTS": {"name": "given", "key": "password"}},
    "applicationSecrets": [{"name": name, "accessKey": name} for name in (BUCKET, "reports")],
}


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Store]:
    place = tmp_path_factory.mktemp("kubelet")
    with ExitStack() as stack:
        # SIGTERM ends it as Ctrl-C does, so that the control groups and the worker's disk are removed.
        stack.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        try:
            worker.require_programs()
            archives = [images.node_archive(place, is_quick=bool(os.environ.get("QUICK"))), images.pause_archive(place)]
            stack.callback(archives[0].unlink)
            store = create_namespace(stack.enter_context(worker.cluster(place, archives)))
        except (NotHere, NotInstallable) as reason:
            pytest.skip(str(reason))
        store.api("POST", "secrets", {"metadata": {"name": "given"}, "stringData": {"password": OLD_SECRET}})
        try:
            store.helm("install", VALUES)
            assert len(store.nodes()) == 3, "the command returns when all nodes are ready"
            store.until_healthy(3)
        except Exception:
            print(store.explanation())
            raise
        yield store


@pytest.fixture
def store(installed: Store, request: pytest.FixtureRequest) -> Iterator[Store]:
    failed_count = request.session.testsfailed
    yield installed
    if request.session.testsfailed > failed_count:
        print(installed.explanation())


def documented(part: str) -> str:
    """The command of the manual that has `part`, from a block of code or from a sentence."""
    commands = re.findall(r"(?m)(?:^|(?<=`))kubectl [^`#\n]*", PAGE.read_text())
    (command,) = (each for each in commands if part in each)
    return str(command)


def type_documented(store: Store, part: str) -> str:
    return store.kubectl(*documented(part).split()[1:])


def asks_for_approval(store: Store, pod: str) -> bool:
    return "annotate" in store.cluster.plane.kubectl("logs", pod, "-c", "token", check=False).stdout


def test_the_worker_is_no_root_of_this_machine(store: Store) -> None:
    machine = store.cluster.machine
    assert Path(f"/proc/{machine.pid}").stat().st_uid == FIRST_ID
    may_write = machine.command("test", "-w", "/proc/sys/vm/overcommit_memory")  # which a kubelet wants to set
    assert subprocess.run(may_write, env=ENVIRONMENT, check=False).returncode == 1


def test_the_namespace_refuses_a_pod_that_is_not_restricted(store: Store) -> None:
    plain = {"metadata": {"name": "plain"}, "spec": {"containers": [{"name": "plain", "image": images.IMAGE}]}}
    with pytest.raises(ApiError, match=r"violates PodSecurity .*restricted"):
        store.api("POST", "pods", plain)


def test_memory_limits_are_enforced(store: Store) -> None:
    store.start_pod("greedy", ["python", "-c", GROW], memory="64Mi")
    ended = store.until(lambda: store.container("greedy").get("state", {}).get("terminated"), "the pod has ended")
    assert (ended["reason"], ended["exitCode"]) == ("OOMKilled", 128 + signal.SIGKILL)
    for pod in store.nodes():
        assert int((store.control_group(pod, "memory") / "memory.limit_in_bytes").read_text()) == 1 << 30


def test_the_commands_of_the_manual_show_the_status_the_keys_and_the_console(store: Store) -> None:
    assert "healthy" in type_documented(store, "-- mys3d status")
    assert "AWS_SECRET_ACCESS_KEY=" in type_documented(store, "-- mys3d env")
    (secret,) = re.findall(r":9001/sign-in#(\S+)", type_documented(store, "-- mys3d console"))
    plane, log = store.cluster.plane, store.cluster.logs / "port-forward.log"
    with guarded(plane.command(*documented("port-forward").split()), log, plane.environment, 2):
        store.until(lambda: "Forwarding from 127.0.0.1:9001" in log.read_text(), "the port is forwarded")
        origin, form = "http://127.0.0.1:9001", urllib.parse.urlencode({"link": secret}).encode()
        browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(), urllib.request.ProxyHandler({}))
        with browser.open(
            urllib.request.Request(f"{origin}/sign-in-link", form, {"Origin": origin}), timeout=60
        ) as page:
            assert b"charts.js" in page.read(), "the overview is shown"


def test_no_request_fails_while_a_pod_is_deleted(store: Store) -> None:
    before = store.nodes()
    with store.application() as application:
        store.kubectl("delete", "pod", f"{NAME}-0")
        store.until_healthy(len(before))
        assert before.items() - store.nodes().items() == {(f"{NAME}-0", before[f"{NAME}-0"])}
        assert not application.lines("failed")


def test_an_upgrade_changes_a_bucket_and_a_secret_and_restarts_no_node(store: Store) -> None:
    before = store.nodes()
    with store.application("reports") as reports:
        assert not reports.lines("version")
    with store.application() as bystander:
        store.api("PATCH", "secrets/given", {"stringData": {"password": NEW_SECRET}})
        store.helm("upgrade", {"declared": {"revision": 2, "buckets": {"reports": {"versioning": True}}}})
        with store.application("reports") as reports:
            assert store.kubectl("exec", reports.name, "--", "printenv", "AWS_SECRET_ACCESS_KEY").strip() == NEW_SECRET
            assert reports.lines("version")
            words = ["exec", "-i", reports.name, "--", "env", f"AWS_SECRET_ACCESS_KEY={OLD_SECRET}", *PROGRAM]
            old = store.cluster.plane.kubectl(*words, "verify", "reports", stdin=reports.lines("read")[0], check=False)
            assert "SignatureDoesNotMatch" in old.stderr
        assert not bystander.lines("failed")
    assert store.nodes() == before


def test_an_upgrade_with_an_invalid_file_fails_and_names_the_fault(store: Store) -> None:
    before = store.nodes()
    done = store.helm("upgrade", {"declared": {"revision": 3, "buckets": {BUCKET: {"trash_days": "x"}}}}, check=False)
    assert done.returncode != 0
    assert "trash_days" in done.stdout + done.stderr
    assert store.nodes() == before


def test_the_liveness_probe_restarts_a_frozen_node(store: Store) -> None:
    before, pod = store.nodes(), f"{NAME}-1"
    with store.application() as application:
        for pid in (store.control_group(pod, "pids") / "cgroup.procs").read_text().split():
            os.kill(int(pid), signal.SIGSTOP)
        store.until(lambda: pod not in store.nodes(), "the frozen node is not ready")
        application.until_written()
        store.until(lambda: store.container(pod)["restartCount"], "it is restarted")
        events = store.api("GET", f"events?fieldSelector=involvedObject.name={pod},reason=Killing")["items"]
        assert any("failed liveness probe" in event["message"] for event in events)
        store.until_healthy(len(before))
        assert before.items() - store.nodes().items() == {(pod, before[pod])}


def test_no_request_fails_while_an_upgrade_replaces_all_pods(store: Store) -> None:
    before = store.nodes()
    with store.application() as application:
        store.helm("upgrade", {"environment": {"MYS3D_LOG_LEVEL": "info"}, "minReadySeconds": 10})
        after = store.nodes()
        assert after.keys() == before.keys()
        assert not after.items() & before.items(), "the command returns after the rollout"
        assert not application.lines("failed")


def test_a_pod_that_has_lost_its_volume_replaces_its_member_once_that_is_approved(store: Store) -> None:
    count, pod = len(store.nodes()), f"{NAME}-1"
    with store.application() as application:
        store.kubectl("delete", f"persistentvolumeclaim/data-{pod}", f"pod/{pod}")
        store.until(lambda: asks_for_approval(store, pod), "the new pod asks for an approval")
        type_documented(store, "annotate pod")
        store.until_healthy(count)
        assert not application.lines("failed")


def test_no_request_fails_while_the_release_grows_to_five_nodes_and_one_leaves(store: Store) -> None:
    before = store.nodes()
    with store.application() as application:
        store.helm("upgrade", {"nodes": 5})
        store.until_healthy(5)
        application.verify()
        type_documented(store, "-- mys3d leave")
        store.until(lambda: f"{NAME}-4" not in type_documented(store, "-- mys3d status"), "the node has left")
        # The manual allows a minute for this. Until then, the chart may refuse to remove the pod.
        store.until(lambda: asks_for_approval(store, f"{NAME}-4"), "its pod has noticed that")
        store.helm("upgrade", {"nodes": 4})
        store.until_healthy(4)
        assert before.items() <= store.nodes().items(), "no other node was restarted"
        assert not application.lines("failed")
    peaks = [int((store.control_group(pod, "memory") / "memory.max_usage_in_bytes").read_text()) for pod in before]
    print(f"the largest peak of a node's memory, with its page cache: {max(peaks) >> 20} MiB")
