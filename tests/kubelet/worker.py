"""A Kubernetes cluster with one real worker: kubelet, containerd, runc, CNI plugins, kube-proxy and CoreDNS.

Invariant: the worker's programs run in a user namespace, and no network has a route to another machine. CoreDNS
forwards nowhere, and images are imported, never pulled.
"""

import json
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from mys3d.bench.network import run_tool
from mys3d.cli.bench.targets import guarded
from tests.campaigns.sandbox import sandbox
from tests.clients.cache import conda
from tests.harness.disks import NotHere
from tests.harness.waiting import eventually
from tests.kubelet.user_namespace import ENVIRONMENT, Machine, machine
from tests.outside import kubernetes
from tests.outside.kubernetes import START_SECONDS, STOP_SECONDS, ControlPlane

NAME: Final = "worker"
PAUSE_IMAGE: Final = "localhost/mys3d-pause:1"
NODE_PROGRAMS: Final = f"kubernetes-node={kubernetes.VERSION}"
COREDNS: Final = "coredns=1.8.4"
PLUGINS: Final = Path("/usr/lib/cni")
TOOLS: Final = ("containerd", "ctr", "runc", "catatonit", "conntrack", "nsenter")
PACKAGES: Final = "apt-get install containerd runc containernetworking-plugins catatonit conntrack"
PLANE_ADDRESS, ADDRESS, POD_NETWORK = "10.79.0.1", "10.79.0.2", "10.244.0.0/24"
VOLUME_SIZES: Final = 7 * ("100Gi", "1Gi")  # only labels: each volume is a folder
SOCKET: Final = "unix:///run/containerd/containerd.sock"

# The three last settings leave out what a user namespace may not do. Control groups stay on.
_CONTAINERD: Final = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
cni = {{ bin_dir = "{PLUGINS}", conf_dir = "/var/etc/cni" }}
sandbox_image = "{PAUSE_IMAGE}"
disable_apparmor = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
"""
# With the caching of a usual cluster, which also remembers for a while that a name did not exist.
_COREFILE: Final = f"""
cluster.local {{
    bind {ADDRESS}
    kubernetes {{
        kubeconfig /var/etc/kubeconfig test
        ttl 30
    }}
    cache 30
}}
. {{
    bind {ADDRESS}
    template ANY ANY {{
        rcode NXDOMAIN
    }}
}}
"""


@dataclass(frozen=True)
class Cluster:
    plane: ControlPlane
    machine: Machine
    logs: Path  # of the worker's programs


def require_programs() -> None:
    """Install what can be installed. Raises NotHere and NotInstallable."""
    if not (all(map(shutil.which, TOOLS)) and (PLUGINS / "bridge").exists()):
        raise NotHere(f"needs a container runtime: {PACKAGES}")
    for package in (f"kubernetes-server={kubernetes.VERSION}", kubernetes.ETCD, kubernetes.KUBECTL, kubernetes.HELM):
        conda(package)  # the sandbox has no network


@contextmanager
def cluster(place: Path, images: Sequence[Path]) -> Iterator[Cluster]:
    """Enter private namespaces, and run it with these image archives. Call `require_programs` first. Raises NotHere."""
    programs = [conda(NODE_PROGRAMS) / "kubelet", conda(NODE_PROGRAMS) / "kube-proxy", conda(COREDNS) / "coredns"]
    flags = ["--endpoint-reconciler-type=lease"]  # pods reach the API server through its Service
    with sandbox(place / "ram"), machine(place / "disk", programs) as worker, ExitStack() as stack:

        def start(*words: str) -> None:
            stack.enter_context(guarded(worker.command(*words), place / f"{words[0]}.log", ENVIRONMENT, STOP_SECONDS))

        _connect(worker)
        start("containerd", "--config", worker.write("etc/containerd.toml", _CONTAINERD))
        plane = stack.enter_context(kubernetes.running(controllers=True, address=PLANE_ADDRESS, flags=flags))
        for archive in images:
            worker.run("ctr", "--namespace=k8s.io", "images", "import", "-", stdin=archive)
        _start_services(worker, plane, start)
        running = Cluster(plane, worker, place)
        _offer_volumes(running)
        eventually(lambda: _is_ready(plane), START_SECONDS, "the worker is ready", explain=lambda: last_lines(place))
        yield running


def offer_volume(running: Cluster, name: str, size: str) -> Path:
    """Create a local volume, and return its folder. Unlike a host path, the kubelet gives it to a pod's fsGroup."""
    running.machine.run("mkdir", "-p", f"/var/volumes/{name}")
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [NAME]}]}
    spec = {
        "capacity": {"storage": size},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "local",
        "local": {"path": f"/var/volumes/{name}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
    }
    running.plane.api("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": spec})
    return running.machine.disk / "volumes" / name


def last_lines(logs: Path) -> str:
    return "\n".join(f"--- {log.name}\n{log.read_text()[-2000:]}" for log in sorted(logs.glob("*.log")))


def _connect(worker: Machine) -> None:
    """One cable joins the worker to the control plane, whose namespace forwards nothing."""
    run_tool("ip", "link", "add", NAME, "up", "type", "veth", "peer", "name", "eth0", "netns", str(worker.pid))
    run_tool("ip", "address", "add", f"{PLANE_ADDRESS}/24", "dev", NAME)
    run_tool("ip", "route", "add", POD_NETWORK, "via", ADDRESS)
    worker.run("hostname", NAME)
    worker.run("ip", "address", "add", f"{ADDRESS}/24", "dev", "eth0")
    worker.run("ip", "link", "set", "eth0", "up")
    worker.run("ip", "route", "add", "default", "via", PLANE_ADDRESS)
    addresses = {"type": "host-local", "subnet": POD_NETWORK, "routes": [{"dst": "0.0.0.0/0"}]}
    bridge = {"type": "bridge", "bridge": "pods", "isGateway": True, "hairpinMode": True, "ipam": addresses}
    worker.write("etc/cni/pods.conflist", json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]}))


def _start_services(worker: Machine, plane: ControlPlane, start: Callable[..., None]) -> None:
    authority = worker.write("etc/ca.crt", plane.ca_file.read_text())
    kubeconfig = worker.write("etc/kubeconfig", plane.kubeconfig.read_text().replace(str(plane.ca_file), authority))
    config = worker.write("etc/kubelet.json", json.dumps(_kubelet_config()))
    start("kubelet", f"--config={config}", f"--kubeconfig={kubeconfig}", f"--node-ip={ADDRESS}")
    # Zeros leave the kernel's connection tracking as it is.
    tracking = [
        f"--conntrack-{name}=0" for name in ("max-per-core", "tcp-timeout-established", "tcp-timeout-close-wait")
    ]
    start("kube-proxy", f"--kubeconfig={kubeconfig}", f"--cluster-cidr={POD_NETWORK}", *tracking)
    start("coredns", "-conf", worker.write("etc/Corefile", _COREFILE))


def _kubelet_config() -> dict[str, Any]:
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "featureGates": {"KubeletInUserNamespace": True},
        "containerRuntimeEndpoint": SOCKET,
        "cgroupDriver": "cgroupfs",
        "failSwapOn": False,
        "clusterDNS": [ADDRESS],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "volumePluginDir": "/var/lib/volume-plugins",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        # The disk is shared with the whole machine, and an image that was collected could not be pulled again.
        "evictionHard": {"nodefs.available": "100Mi"},
        "imageGCHighThresholdPercent": 100,
    }


def _offer_volumes(running: Cluster) -> None:
    default = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
    by_hand = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
    running.plane.api("POST", "/apis/storage.k8s.io/v1/storageclasses", {"metadata": default, **by_hand})
    for number, size in enumerate(VOLUME_SIZES):
        offer_volume(running, f"volume-{number}", size)


def _is_ready(plane: ControlPlane) -> bool:
    return any(
        condition["type"] == "Ready" and condition["status"] == "True" and not node["spec"].get("taints")
        for node in plane.api("GET", "/api/v1/nodes")["items"]
        for condition in node["status"].get("conditions", [])
    )
