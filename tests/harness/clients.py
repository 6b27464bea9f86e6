"""A node with clients of its admin API and of S3.

The admin calls use the product's own client, so a judge that must share no code with the product takes a plain `Node`.
"""

import json
from dataclasses import dataclass, field
from functools import lru_cache
from typing import Any, Final

import boto3
from botocore import UNSIGNED
from botocore.config import Config

from mys3d.cli.admin_client import ask_any
from tests.free_ports import free_port_run
from tests.harness.nodes import Node

READY_SECONDS: Final = 120.0  # on a machine that is busy with other things


@dataclass
class AskedNode(Node):
    port: int = field(default_factory=lambda: free_port_run(1))

    def wait_until_ready(self, seconds: float = READY_SECONDS) -> None:
        super().wait_until_ready(seconds)

    def ask(self, call: str, **fields: Any) -> Any:
        """What a call of the admin API answers. It costs no process."""
        return ask_any(self.data, "POST", f"/{call}", fields, READY_SECONDS)

    def status(self) -> dict[str, Any]:
        """What `mys3d status --json` prints. Tests poll it, so only a release's own command costs a process."""
        if self.software.release is None:
            return ask_any(self.data, "GET", "/status", None, READY_SECONDS)
        done = self.run("status", "--json")
        assert done.returncode in (0, 8), done.stderr
        answer: dict[str, Any] = json.loads(done.stdout)
        return answer

    def client(self, access_key: str, secret_key: str, *, service: str = "s3", token: str | None = None) -> Any:
        """A client of S3, IAM or STS; an empty access key: anonymous."""
        return _client(self.s3, service, access_key, secret_key, token)


@lru_cache(maxsize=32)  # tests ask for the same few again and again
def _client(endpoint: str, service: str, access_key: str, secret_key: str, token: str | None) -> Any:
    config = Config(
        retries={"max_attempts": 5}, s3={"addressing_style": "path"}, read_timeout=60,
        signature_version=("s3v4" if service == "s3" else "v4") if access_key else UNSIGNED,
    )  # fmt: skip
    return boto3.client(
        service, endpoint_url=endpoint, region_name="us-east-1", config=config,
        aws_access_key_id=access_key, aws_secret_access_key=secret_key, aws_session_token=token,
    )  # fmt: skip
