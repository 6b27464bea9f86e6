"""Real nodes that each have their own environment, for the campaigns against Vault and OpenID providers."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import boto3
from botocore import UNSIGNED
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.harness.clients import AskedNode
from tests.harness.software import TODAY, Software

KEYS: Final = ("outside-root", "outside-root-secret")
ACCOUNT: Final = "arn:aws:iam::000000000000"
_ROOT: Final = {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1]}


@contextmanager
def cluster(folder: Path, *settings: dict[str, str], software: Software = TODAY) -> Iterator[list[AskedNode]]:
    """One node for each of `settings`."""
    nodes = [AskedNode(f"n{number + 1}", folder / f"n{number + 1}") for number in range(len(settings))]
    try:
        for node, own in zip(nodes, settings, strict=True):
            node.start(
                software=software, token=None if node is nodes[0] else nodes[0].say("token").strip(), **_ROOT, **own
            )
            node.wait_until_ready()
        yield nodes
    finally:
        for node in nodes:
            node.kill()


def restart(nodes: list[AskedNode], settings: dict[str, str]) -> None:
    """All of them at once, with the present software."""
    for node in nodes:
        node.stop()
    for node in nodes:
        node.start(software=TODAY, **_ROOT, **settings)
    for node in nodes:
        node.wait_until_ready()


def warnings(node: AskedNode, kind: str) -> dict[str, dict[str, Any]]:
    """What `mys3d status` shows of one kind, by subject."""
    return {each["subject"]: each for each in node.status()["problems"] if each["kind"] == kind}


def create_role(node: AskedNode, name: str, issuer: str, **operators: dict[str, Any]) -> str:
    """A role with full access to S3 that trusts a provider. `operators` have claims as their keys. Returns its ARN."""
    provider, iam = issuer.partition("://")[2], node.client(*KEYS, service="iam")
    statement = {
        "Effect": "Allow",
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Principal": {"Federated": f"{ACCOUNT}:oidc-provider/{provider}"},
        "Condition": {
            operator: {f"{provider}:{claim}": value for claim, value in claims.items()}
            for operator, claims in operators.items()
        },
    }
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=json.dumps({"Statement": statement}))
    iam.attach_role_policy(RoleName=name, PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")
    return str(role["Role"]["Arn"])


def assume(node: AskedNode, role: str, token: str) -> str:
    """The error code of one AssumeRoleWithWebIdentity without retries, or "OK"."""
    config = Config(signature_version=UNSIGNED, retries={"total_max_attempts": 1})
    sts = boto3.client("sts", endpoint_url=node.s3, region_name="us-east-1", config=config)
    try:
        sts.assume_role_with_web_identity(RoleArn=role, RoleSessionName="campaign", WebIdentityToken=token)
    except ClientError as error:
        return str(error.response["Error"]["Code"])
    return "OK"
