"""Requests from a pod to its API server, and to the health checks of other pods.

Invariant: both are inside the Kubernetes cluster, so no proxy is used. The token of the service account goes only to a
server that the account's authority has certified; it is read for each request, because the kubelet renews it. Source:
Kubernetes, "Accessing the Kubernetes API from a Pod".
"""

import json
import os
import ssl
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.cli.admin_client import HEALTH
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.kubernetes.rollout import Pod, Reasons
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.messages.wire import from_either

ACCOUNT: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")

Request = Callable[[str, str, object], Any]  # method, path and body. Raises Unavailable
_APPLY: Final = "?fieldManager="


class Missing(Unavailable):
    """The API server has no such object."""


class _Verdict(msgspec.Struct):
    status: str
    reasons: tuple[Message, ...]


@dataclass(frozen=True, slots=True)
class ApiServer:
    host: str
    port: int
    account: Path = ACCOUNT

    @classmethod
    def of_this_pod(cls) -> "ApiServer":
        host, port = os.environ.get("KUBERNETES_SERVICE_HOST", ""), os.environ.get("KUBERNETES_SERVICE_PORT", "")
        if not host or not port.isdecimal():
            message = "this command runs in a pod, and KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set"
            raise Failure(message, "the Helm chart starts it: `mys3d help deploy/kubernetes`", Exit.CONFIG)
        return cls(host, int(port))

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Return the decoded answer. PATCH sends a JSON merge patch, unless the path is `applied`. Raises
        Unavailable."""
        patch_type = "application/apply-patch+yaml" if _APPLY in path else "application/merge-patch+json"
        media_type = patch_type if method == "PATCH" else "application/json"
        try:
            headers = {"authorization": self.authorization(), "content-type": media_type}
            connection = HTTPSConnection(
                self.host, self.port, timeout=limits.kubernetes_request_seconds, context=self.context()
            )
            status, content = _exchange(connection, method, path, None if body is None else json.dumps(body), headers)
            answer = json.loads(content)
        except (OSError, HTTPException, ValueError) as error:
            raise Unavailable(f"{method} {path} at the API server failed: {error}") from error
        if status >= 300:
            kind = Missing if status == HTTPStatus.NOT_FOUND else Unavailable
            raise kind(f"the API server answered {method} {path} with {status}: {answer.get('message', '')}")
        return answer

    def authorization(self) -> str:
        """Raises OSError."""
        return f"Bearer {(self.account / 'token').read_text().strip()}"

    def context(self) -> ssl.SSLContext:
        """Raises OSError."""
        return ssl.create_default_context(cafile=self.account / "ca.crt")


def applied(path: str, manager: str, *, force: bool) -> str:
    """The path for a server-side apply. Unlike POST it names the object, so a Role can limit what it creates."""
    return f"{path}{_APPLY}{manager}&force={json.dumps(force)}"


def get_if_exists(request: Request, path: str) -> Any:
    """None: there is no such object. Raises Unavailable."""
    try:
        return request("GET", path, None)
    except Missing:
        return None


def health_check(pod: Pod, name: str) -> Reasons | None:
    """Why the node of a pod says no to this check. Empty: it says yes. None: it does not answer, or not to this check.

    As with the kubelet's probes, the certificate is not verified: it is not issued for the pod's address, and the
    request has no secret.
    """
    if not pod.address:
        return None
    seconds = limits.kubernetes_request_seconds
    connection = HTTPConnection(pod.address, pod.port, timeout=seconds)
    if pod.has_tls:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = HTTPSConnection(pod.address, pod.port, timeout=seconds, context=context)
    try:
        _, body = _exchange(connection, "GET", f"{HEALTH}/{name}", None, {})
        verdict = msgspec.json.decode(body, type=_Verdict, dec_hook=from_either)
    except (OSError, HTTPException, ValueError, msgspec.DecodeError):
        return None
    return () if verdict.status == "ok" else verdict.reasons or None


def _exchange(
    connection: HTTPConnection, method: str, path: str, body: str | None, headers: Mapping[str, str]
) -> tuple[int, bytes]:
    with closing(connection):
        connection.request(method, path, body, dict(headers))
        with connection.getresponse() as response:
            return response.status, response.read(limits.kubernetes_answer_bytes_max)
