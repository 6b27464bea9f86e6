"""Service account tokens of a real Kubernetes API server, which is their issuer: `make openid`."""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.free_ports import free_port_run
from tests.harness.clients import AskedNode
from tests.harness.software import ROOT, clean_environment
from tests.harness.waiting import eventually
from tests.outside import kubernetes, nodes
from tests.outside.kubernetes import ControlPlane
from tests.outside.nodes import KEYS, assume, create_role

pytestmark = pytest.mark.campaign
ACCOUNTS = "/api/v1/namespaces/default/serviceaccounts"
KIND = "identity-provider-fails"


@pytest.fixture(scope="module")
def plane() -> Iterator[ControlPlane]:
    """Like most API servers it names its keys at another address than the issuer. Nothing listens there."""
    keys = f"--service-account-jwks-uri=https://127.0.0.1:{free_port_run(1)}/openid/v1/jwks"
    with kubernetes.running(flags=[keys]) as server:
        for name in ("store", "app", "other"):
            server.api("POST", ACCOUNTS, {"metadata": {"name": name}})
        yield server


def token_of(plane: ControlPlane, account: str, *audiences: str) -> str:
    return str(plane.api("POST", f"{ACCOUNTS}/{account}/token", {"spec": {"audiences": audiences}})["status"]["token"])


def settings_of(plane: ControlPlane) -> dict[str, str]:
    return {"MYS3D_KUBERNETES_ISSUER": plane.url, "MYS3D_KUBERNETES_CA_FILE": str(plane.ca_file)}


def role_for_app(node: AskedNode, plane: ControlPlane) -> str:
    node.client(*KEYS, service="iam").create_open_id_connect_provider(Url=plane.url, ClientIDList=["mys3d"])
    return create_role(node, "app", plane.url, StringEquals={"sub": "system:serviceaccount:default:app"})


def test_a_pod_needs_only_its_token_when_the_node_presents_its_own(plane: ControlPlane, tmp_path: Path) -> None:
    own, of_app = tmp_path / "own-token", tmp_path / "token"
    own.write_text("expired")
    of_app.write_text(token_of(plane, "app", "mys3d"))
    with nodes.cluster(tmp_path, settings_of(plane) | {"MYS3D_KUBERNETES_TOKEN_FILE": str(own)}) as (node,):
        role = role_for_app(node, plane)
        assert assume(node, role, of_app.read_text()) == "IDPCommunicationError"
        assert "found 401" in str(eventually(lambda: nodes.warnings(node, KIND), 30, "status says why", pause=1))
        own.write_text(token_of(plane, "store"))  # as the kubelet does
        eventually(lambda: assume(node, role, of_app.read_text()) == "OK", 30, "the new token is used", pause=1)
        pod = {
            "AWS_ROLE_ARN": role,
            "AWS_WEB_IDENTITY_TOKEN_FILE": str(of_app),
            "AWS_ENDPOINT_URL": node.s3,
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_EC2_METADATA_DISABLED": "true",
            "HOME": str(tmp_path),
        }
        program = "import boto3; boto3.client('s3').create_bucket(Bucket='of-the-pod')"
        subprocess.run([sys.executable, "-c", program], env=clean_environment() | pod, check=True, timeout=120)
        assert [each["Name"] for each in node.client(*KEYS).list_buckets()["Buckets"]] == ["of-the-pod"]
        assert assume(node, role, token_of(plane, "other", "mys3d")) == "AccessDenied"
        assert assume(node, role, token_of(plane, "app")) == "InvalidIdentityToken"
        assert own.read_text() not in node.log.read_text()


def test_a_node_without_a_token_needs_the_binding_of_the_manual(plane: ControlPlane, tmp_path: Path) -> None:
    token = token_of(plane, "app", "mys3d")
    with nodes.cluster(tmp_path, settings_of(plane)) as (node,):
        role = role_for_app(node, plane)
        assert assume(node, role, token) == "IDPCommunicationError"
        assert "found 403" in str(eventually(lambda: nodes.warnings(node, KIND), 30, "status says why", pause=1))
        (command,) = re.findall(r"kubectl (create clusterrolebinding [^`]+)", (ROOT / "docs/access/sts.md").read_text())
        plane.kubectl(*command.replace("\\\n", "").split())
        eventually(lambda: assume(node, role, token) == "OK", 30, "anonymous discovery works", pause=1)
