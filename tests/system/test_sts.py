"""Temporary credentials, as aws cli and boto3 get and use them, with an OpenID provider on loopback."""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import boto3
import jwt
import pytest
from botocore.exceptions import ClientError

from tests.auth.test_issuers import jwk, private_key

ACCOUNT = "arn:aws:iam::000000000000"


@dataclass
class Provider:
    """What signs tokens, and answers with its keys."""

    url: str
    requests: list[str]

    def token(self, **claims: object) -> str:
        now = int(time.time())
        given = {"iss": self.url, "sub": "repo:a/b", "aud": "mys3d", "iat": now, "exp": now + 600, **claims}
        return jwt.encode(given, private_key("ec1"), "ES256", {"kid": "ec1"})


@pytest.fixture
def provider() -> Iterator[Provider]:
    found = Provider("", [])

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            found.requests.append(self.path)
            about = {"issuer": found.url, "jwks_uri": f"{found.url}/keys"}
            body = json.dumps({"keys": [jwk("ec1")]} if self.path.endswith("/keys") else about).encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_: object) -> None:
            """It says nothing."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    found.url = f"http://127.0.0.1:{server.server_port}/realms/ci"
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    yield found
    server.shutdown()
    thread.join()
    server.server_close()


def aws(cluster: Any, *words: str, **environment: str) -> Any:
    """What aws cli answers. An empty variable is left out."""
    everything = cluster.environment() | environment
    done = subprocess.run(
        [sys.executable, str(Path(sys.executable).with_name("aws")), *words],
        env={name: value for name, value in everything.items() if value},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        stdin=subprocess.DEVNULL,
    )
    assert done.returncode == 0, f"aws {' '.join(words)}: {done.stdout}{done.stderr}"
    return json.loads(done.stdout) if done.stdout.startswith("{") else done.stdout


def with_session(answer: dict[str, Any]) -> dict[str, str]:
    found = answer["Credentials"]
    return {
        "AWS_ACCESS_KEY_ID": found["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": found["SecretAccessKey"],
        "AWS_SESSION_TOKEN": found["SessionToken"],
    }


def make_role(cluster: Any, name: str, statement: dict[str, Any]) -> str:
    """A role of root's account that may do anything with S3. Returns its ARN."""
    trust = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", **statement}})
    iam = boto3.client(
        "iam",
        endpoint_url=cluster.node("n1")["s3"],
        region_name="us-east-1",
        aws_access_key_id=cluster.facts["access_key"],
        aws_secret_access_key=cluster.facts["secret_key"],
    )
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)
    allow = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:*", "Resource": "*"}})
    iam.put_role_policy(RoleName=name, PolicyName="s3", PolicyDocument=allow)
    return str(role["Role"]["Arn"])


def s3_of(cluster: Any, node: str, session: dict[str, str]) -> Any:
    return boto3.client(
        "s3",
        endpoint_url=cluster.node(node)["s3"],
        region_name="us-east-1",
        aws_access_key_id=session["AWS_ACCESS_KEY_ID"],
        aws_secret_access_key=session["AWS_SECRET_ACCESS_KEY"],
        aws_session_token=session["AWS_SESSION_TOKEN"],
    )


def check_ended(cluster: Any, session: dict[str, str]) -> None:
    for node in cluster.names:
        with pytest.raises(ClientError, match="ExpiredToken"):
            s3_of(cluster, node, session).get_object(Bucket="by-a-role", Key="k")


@pytest.mark.slow
def test_a_role_is_assumed_at_one_node_used_at_all_and_ends_with_its_key(own_cluster: Any, tools: Any) -> None:
    cluster = own_cluster
    aws(cluster, "iam", "create-user", "--user-name", "carol")
    key = aws(cluster, "iam", "create-access-key", "--user-name", "carol")["AccessKey"]
    carol = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"]}
    assert aws(cluster, "sts", "get-caller-identity", **carol)["Arn"] == f"{ACCOUNT}:user/carol"
    role = make_role(cluster, "deploy", {"Principal": {"AWS": f"{ACCOUNT}:user/carol"}, "Action": "sts:AssumeRole"})
    words = ("sts", "assume-role", "--role-arn", role, "--role-session-name", "build-7")
    session = with_session(aws(cluster, *words, **carol))
    assert aws(cluster, "sts", "get-caller-identity", **session)["Arn"].endswith(":assumed-role/deploy/build-7")
    s3_of(cluster, "n2", session).create_bucket(Bucket="by-a-role")
    s3_of(cluster, "n3", session).put_object(Bucket="by-a-role", Key="k", Body=b"x")

    port = int(cluster.node("n1")["s3"].rpartition(":")[2])
    cluster.stop()
    cluster.supervisor = (again := tools.start_dev(cluster.data, port)).supervisor
    cluster.facts = again.facts
    for node in cluster.names:
        assert s3_of(cluster, node, session).get_object(Bucket="by-a-role", Key="k")["Body"].read() == b"x"

    assert cluster.command("rotate").returncode == 0
    check_ended(cluster, session)
    session = with_session(aws(cluster, *words, **carol))
    assert s3_of(cluster, "n3", session).get_object(Bucket="by-a-role", Key="k")["Body"].read() == b"x"
    aws(cluster, "iam", "delete-access-key", "--user-name", "carol", "--access-key-id", key["AccessKeyId"])
    check_ended(cluster, session)


@pytest.mark.slow
def test_jobs_with_a_token_of_an_openid_provider_need_no_key(
    shared_cluster: Any, provider: Provider, tmp_path: Path
) -> None:
    cluster, name = shared_cluster, provider.url.removeprefix("http://")
    made = aws(
        cluster, "iam", "create-open-id-connect-provider", "--url", provider.url, "--client-id-list", "mys3d"
    )  # fmt: skip
    trusted = {"Principal": {"Federated": made["OpenIDConnectProviderArn"]}, "Action": "sts:AssumeRoleWithWebIdentity"}
    role = make_role(cluster, "ci", {**trusted, "Condition": {"StringLike": {f"{name}:sub": "repo:a/*"}}})
    words = ("--role-arn", role, "--role-session-name", "build-7", "--web-identity-token", provider.token())
    keyless = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
    answer = aws(cluster, "sts", "assume-role-with-web-identity", *words, **keyless)
    assert answer["SubjectFromWebIdentityToken"] == "repo:a/b"
    s3_of(cluster, "n2", with_session(answer)).create_bucket(Bucket="by-a-job")

    token = tmp_path / "token"
    token.write_text(provider.token())
    found = aws(cluster, "s3", "ls", AWS_ROLE_ARN=role, AWS_WEB_IDENTITY_TOKEN_FILE=str(token), **keyless)
    assert "by-a-job" in found
    assert provider.requests == ["/realms/ci/.well-known/openid-configuration", "/realms/ci/keys"]
