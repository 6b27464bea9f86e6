"""A real HashiCorp Vault on loopback, from conda-forge, set up as docs/use/encryption.md says."""

import json
import re
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import urllib3

from mys3d.cli.bench.targets import guarded
from tests.clients.cache import conda
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually

PACKAGE: Final = "vault=2.0.1"
ROLE_ID: Final = "nodes"
POLICY: Final = """
path "transit/datakey/plaintext/*" { capabilities = ["update"] }
path "transit/decrypt/*"           { capabilities = ["update"] }
"""


@dataclass(frozen=True)
class Vault:
    url: str
    folder: Path

    @property
    def unseal_key(self) -> str:
        return str(re.findall(r"Unseal Key: (\S+)", (self.folder / "log").read_text())[0])

    def call(self, method: str, path: str, **fields: Any) -> Any:
        """One request as root."""
        with urllib3.PoolManager() as http:
            answer = http.request(method, f"{self.url}/v1/{path}", json=fields, headers={"x-vault-token": "root"})
        assert answer.status < 300, answer.data
        return answer.data and answer.json()

    def post(self, path: str, **fields: Any) -> Any:
        return self.call("POST", path, **fields)

    def new_secret_id(self) -> str:
        return str(self.post("auth/approle/role/mys3d/secret-id")["data"]["secret_id"])

    def settings(self, secret_id: str) -> dict[str, str]:
        """The environment of a node."""
        return {"MYS3D_KMS_URL": self.url, "MYS3D_KMS_ROLE_ID": ROLE_ID, "MYS3D_KMS_SECRET_ID": secret_id}

    def log_in(self, secret_id: str) -> int:
        """The status that another client of the role gets."""
        with urllib3.PoolManager() as http:
            fields = {"role_id": ROLE_ID, "secret_id": secret_id}
            return http.request("POST", f"{self.url}/v1/auth/approle/login", json=fields).status

    def refused_logins_count(self) -> int:
        """From Vault's own audit log."""
        entries = map(json.loads, (self.folder / "audit").read_text().splitlines())
        logins = (each for each in entries if each["type"] == "response" and each["request"]["path"].endswith("/login"))
        return sum("auth" not in each.get("response", {}) for each in logins)


@contextmanager
def running(folder: Path) -> Iterator[Vault]:
    """A development server with the keys `mys3d` and `team`, an AppRole, and Vault's default lockout."""
    address = f"127.0.0.1:{free_port_run(1)}"
    vault, log = Vault(f"http://{address}", folder), folder / "log"
    words = ["server", "-dev", "-dev-no-store-token", "-dev-root-token-id=root", f"-dev-listen-address={address}"]
    with guarded([str(conda(PACKAGE) / "vault"), *words], log, {"HOME": str(folder), "CHECKPOINT_DISABLE": "1"}, 2):
        eventually(lambda: "Root Token" in log.read_text(), 120, "Vault is ready")
        vault.post("sys/audit/file", type="file", options={"file_path": str(folder / "audit")})
        vault.post("sys/mounts/transit", type="transit")
        vault.post("transit/keys/mys3d")
        vault.post("transit/keys/team")
        vault.post("sys/policies/acl/mys3d", policy=POLICY)
        vault.post("sys/auth/approle", type="approle")
        vault.post("auth/approle/role/mys3d", token_policies="mys3d", role_id=ROLE_ID)
        yield vault
