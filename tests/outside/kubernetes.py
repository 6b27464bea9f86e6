"""A real Kubernetes control plane on this machine, installed from conda-forge at first use.

It has etcd and the API server, and on request the controller manager and the scheduler. It has no kubelet. Every client
gets an explicit kubeconfig and a home of its own, so no test can reach a cluster that the developer uses.
"""

import json
import os
import secrets
import ssl
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import rsa

from mys3d.cli.bench.targets import guarded
from tests.clients.cache import conda
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually

VERSION: Final = "1.34.3"
ETCD: Final = "etcd=3.4.16"
KUBECTL: Final = f"kubernetes-client={VERSION}"
HELM: Final = "kubernetes-helm=4.2.0"
START_SECONDS: Final = 180
COMMAND_SECONDS: Final = 900
STOP_SECONDS: Final = 2  # nothing that they hold is needed afterwards


class ApiError(Exception):
    """The API server answered with an error."""

    def __init__(self, status: int, text: str) -> None:
        super().__init__(f"{status}: {text}")
        self.status = status


@dataclass(frozen=True)
class ControlPlane:
    version: str
    url: str  # also the issuer of service account tokens
    ca_file: Path
    kubeconfig: Path
    admin_token: str
    folder: Path  # has the log of each program
    helm_package: str = HELM

    def kubectl(self, *words: str | Path, stdin: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
        return self._run(self.command("kubectl", *words), stdin, check)

    def helm(self, *words: str | Path, stdin: str = "", check: bool = True) -> subprocess.CompletedProcess[str]:
        return self._run(self.command("helm", *words), stdin, check)

    def command(self, program: str, *words: str | Path) -> list[str]:
        """The command line of kubectl or helm, for callers that start it themselves with `environment`."""
        path = conda({"kubectl": KUBECTL, "helm": self.helm_package}[program]) / program
        return [str(word) for word in (path, "--kubeconfig", self.kubeconfig, *words)]

    @property
    def environment(self) -> dict[str, str]:
        return {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": str(self.kubeconfig)}

    def api(self, method: str, path: str, body: Any = None) -> Any:
        """One request as the administrator, much cheaper than kubectl. PATCH is a JSON merge patch. Raises ApiError."""
        media_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"authorization": f"Bearer {self.admin_token}", "content-type": media_type}
        context = ssl.create_default_context(cafile=self.ca_file)
        connection = HTTPSConnection(urlsplit(self.url).netloc, context=context, timeout=60)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            answer = connection.getresponse()
            text = answer.read().decode()
        finally:
            connection.close()
        if answer.status >= 400:
            raise ApiError(answer.status, text)
        return json.loads(text) if "json" in answer.getheader("content-type", "") else text

    def _run(self, words: list[str], stdin: str, check: bool) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            words,
            input=stdin,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )
        assert done.returncode == 0 or not check, f"{' '.join(words[3:])}: {done.stdout}{done.stderr}"
        return done


@contextmanager
def running(
    version: str = VERSION, *, controllers: bool = False, address: str = "127.0.0.1", flags: Sequence[str] = ()
) -> Iterator[ControlPlane]:
    """An API server with RBAC on `address` of this machine. `flags` are further flags for it."""
    programs, etcd = conda(f"kubernetes-server={version}"), conda(ETCD) / "etcd"
    port = free_port_run(1)
    with tempfile.TemporaryDirectory(prefix="kubernetes-") as name, ExitStack() as stack:
        folder = Path(name)
        ca_file = folder / "certificates" / "apiserver.crt"  # the API server writes it, with its own authority
        plane = ControlPlane(
            version, f"https://{address}:{port}", ca_file, folder / "kubeconfig", secrets.token_hex(16), folder
        )
        _write_credentials(plane)

        def start(program: Path, words: Sequence[str]) -> subprocess.Popen[bytes]:
            log = folder / f"{program.name}.log"
            return stack.enter_context(guarded([str(program), *words], log, plane.environment, STOP_SECONDS, folder))

        start(etcd, _etcd_flags(port + 1, port + 2))
        server = start(programs / "kube-apiserver", [*_server_flags(plane, address, port), *flags])
        eventually(lambda: _is_ready(plane, server), START_SECONDS, "the API server is ready", pause=0.5)
        if controllers:
            shared = [f"--kubeconfig={plane.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
            own = [f"--root-ca-file={ca_file}", f"--flex-volume-plugin-dir={folder}/plugins"]
            start(programs / "kube-controller-manager", [*shared, *own])
            start(programs / "kube-scheduler", shared)
            accounts = "/api/v1/namespaces/default/serviceaccounts"
            eventually(lambda: plane.api("GET", accounts)["items"], START_SECONDS, "the controllers run", pause=0.5)
        yield plane


def _write_credentials(plane: ControlPlane) -> None:
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    (plane.folder / "accounts.key").write_bytes(
        key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
        )
    )
    (plane.folder / "tokens.csv").write_text(f"{plane.admin_token},admin,admin,system:masters\n")
    config = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "test", "cluster": {"server": plane.url, "certificate-authority": str(plane.ca_file)}}],
        "users": [{"name": "admin", "user": {"token": plane.admin_token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin", "namespace": "default"}}],
        "current-context": "test",
    }
    plane.kubeconfig.touch(0o600)
    plane.kubeconfig.write_text(json.dumps(config))


def _etcd_flags(client_port: int, peer_port: int) -> list[str]:
    clients, peers = f"http://127.0.0.1:{client_port}", f"http://127.0.0.1:{peer_port}"
    return [
        "--data-dir=etcd",
        f"--listen-client-urls={clients}",
        f"--advertise-client-urls={clients}",
        f"--listen-peer-urls={peers}",
        f"--initial-advertise-peer-urls={peers}",
        f"--initial-cluster=default={peers}",
    ]


def _server_flags(plane: ControlPlane, address: str, port: int) -> list[str]:
    return [
        f"--etcd-servers=http://127.0.0.1:{port + 1}",
        f"--bind-address={address}",
        f"--advertise-address={address}",
        f"--secure-port={port}",
        f"--cert-dir={plane.ca_file.parent}",
        "--endpoint-reconciler-type=none",  # it refuses to publish a loopback address
        "--service-cluster-ip-range=10.96.0.0/24",
        "--kubelet-preferred-address-types=InternalIP",
        "--authorization-mode=RBAC",
        "--token-auth-file=tokens.csv",
        f"--service-account-issuer={plane.url}",
        "--service-account-key-file=accounts.key",
        "--service-account-signing-key-file=accounts.key",
    ]


def _is_ready(plane: ControlPlane, server: subprocess.Popen[bytes]) -> bool:
    assert server.poll() is None, (plane.folder / "kube-apiserver.log").read_text()[-2000:]
    try:
        plane.api("GET", "/readyz")
        plane.api("GET", "/api/v1/namespaces/default")
    except (OSError, ApiError):
        return False
    return True
