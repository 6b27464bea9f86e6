"""The names, ports and directories of a `mys3d dev` cluster.

Invariant: names, ports and directories follow from the data directory, the first port and the number of nodes alone.
"""

import json
import re
import sys
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, Final

from mys3d import limits
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.nodes import DEV_FILE
from mys3d.cli.suggestions import data_words
from mys3d.config import Address, Credentials
from mys3d.config.record import Kms
from mys3d.filesystem.durable import write_aside

HOST: Final = "127.0.0.1"
PORT_STEP: Final = 10
PORT_MAX: Final = 65_535
NODES_MAX: Final = 20
BUCKET: Final = "demo"
PREFIXES: Final = ("MYS3D_", "S3_", "DB_BOLT_", "MINIO_")  # of variables that configure a node
_OF_ALL: Final = (
    "MYS3D_OPENID_",
    "MYS3D_KUBERNETES_",
    "MYS3D_SLOW_REQUEST_MS",
    "MYS3D_METRICS_TOKEN",
    "MYS3D_GATEWAYS",
    "MYS3D_DIRECT_WRITES",
    "MYS3D_MINIO_COMPATIBLE",
)
OURS: Final = re.compile(r"(dev\.json|credentials)(\.new)?|dev\.lock|n\d+|n\d+/log(\.1)?")  # the nodes handle the rest


@dataclass(frozen=True, slots=True)
class DevNode:
    """One node of the cluster; its zone is its name, so that copies go to different nodes by the ordinary rules."""

    name: str
    port: int
    data: Path

    @property
    def s3(self) -> Address:
        return Address(HOST, self.port)

    @property
    def admin(self) -> Address:
        return Address(HOST, self.port + 1)

    @property
    def peers(self) -> Address:
        return Address(HOST, self.port + 2)

    @property
    def log(self) -> Path:
        return self.data / "log"


@dataclass(frozen=True, slots=True)
class DevPlan:
    """The whole cluster: what configures every node."""

    data: Path
    nodes: tuple[DevNode, ...]
    credentials: Credentials
    bucket: str
    registry: Path | None  # where each node keeps its registry, with the node's name appended; None: in its directory
    log_level: str
    log_format: str = "text"
    log_keep_entries: int = limits.log_keep_entries
    domains: tuple[str, ...] = ()
    websites: tuple[str, ...] = ()
    certificate: tuple[Path, Path] | None = None  # of the S3 port of every node
    peers_bulk: str = "records"
    signature_v2: bool = True
    guess_types: bool = True
    sandbox_pages: bool = False
    kms: Kms | None = None
    program: tuple[str, ...] = (sys.executable, "-m", "mys3d")

    def node(self, name: str) -> DevNode:
        for node in self.nodes:
            if node.name == name:
                return node
        known = ", ".join(node.name for node in self.nodes)
        raise Failure(f"there is no node {name}", f"nodes: {known}", Exit.NOT_FOUND)

    def command(self, node: DevNode, *, joins: bool, is_known: bool = False) -> list[str]:
        """The command line that runs `node`: `join` once, with the token on standard input, and `start` from then on.

        `is_known`: it has served before, so an empty directory must not become another cluster.
        """
        words = ["join", "-"] if joins else ["start", "--member"] if is_known else ["start"]
        options = ["--data", str(node.data), "--blobs", str(node.data / "blobs")]
        options += ["--name", node.name, "--zone", node.name]
        options += ["--port", str(node.port), "--bind", HOST, "--log-level", self.log_level]
        if node == self.nodes[0]:
            options += ["--bucket", self.bucket]
        if self.registry is not None:
            options += ["--registry", f"{self.registry}-{node.name}"]
        return [*self.program, *words, *options, "--until-stdin-closes"]

    def environment(self, environ: dict[str, str]) -> dict[str, str]:
        """The environment variables of a node: only this plan configures it, and what is the same for all nodes.

        The secret key is safe there: unlike arguments, only its own account and root can read a process's environment.
        """
        kept = {
            name: value for name, value in environ.items() if name.startswith(_OF_ALL) or not name.startswith(PREFIXES)
        }
        keys = {
            "MYS3D_ACCESS_KEY": self.credentials.access_key,
            "MYS3D_SECRET_KEY": self.credentials.secret_key,
            "MYS3D_REGION": self.credentials.region,
            "MYS3D_LOG_KEEP_ENTRIES": str(self.log_keep_entries),
            "MYS3D_PEERS_BULK": self.peers_bulk,
            "MYS3D_LOG_FORMAT": self.log_format,
        }
        if self.domains:
            keys["MYS3D_DOMAIN"] = ",".join(self.domains)
        if self.websites:
            keys["MYS3D_WEBSITE_DOMAIN"] = ",".join(self.websites)
        if not self.signature_v2:
            keys["MYS3D_SIGNATURE_V2"] = "false"
        if not self.guess_types:
            keys["MYS3D_GUESS_TYPES"] = "false"
        if self.sandbox_pages:
            keys["MYS3D_SANDBOX_PAGES"] = "true"
        if self.kms is not None:
            keys |= {f"MYS3D_KMS_{name.upper()}": value for name, value in asdict(self.kms).items() if value}
        if self.certificate is not None:
            keys |= {"MYS3D_CERTIFICATE": str(self.certificate[0]), "MYS3D_CERTIFICATE_KEY": str(self.certificate[1])}
        return kept | keys | {"PYTHONUNBUFFERED": "1"}

    def endpoint(self, node: DevNode) -> str:
        """The S3 address of a node."""
        return f"{'http' if self.certificate is None else 'https'}://{node.s3}"


def plan_nodes(data: Path, port: int, count: int) -> tuple[DevNode, ...]:
    return tuple(DevNode(f"n{k}", port + PORT_STEP * (k - 1), data / f"n{k}") for k in range(1, count + 1))


def ready_facts(plan: DevPlan, pids: dict[str, int]) -> dict[str, Any]:
    """What `--ready-file` contains once every node serves."""
    return {
        "access_key": plan.credentials.access_key,
        "secret_key": plan.credentials.secret_key,
        "region": plan.credentials.region,
        "bucket": plan.bucket,
        "nodes": [
            {
                "name": node.name,
                "pid": pids[node.name],
                "s3": plan.endpoint(node),
                "admin": f"http://{node.admin}",
                "data": str(node.data),
            }
            for node in plan.nodes
        ],
    }


def write_whole(path: Path, facts: dict[str, Any]) -> None:
    """Write JSON that only its owner may read; a reader sees the old file or the new one, never a part."""
    write_aside(path, json.dumps(facts).encode() + b"\n")


def read_dev_file(data: Path) -> dict[str, Any]:
    """Return what the supervisor of a directory wrote. Ends the command when there never was one."""
    try:
        facts: dict[str, Any] = json.loads((data / DEV_FILE).read_text())
    except FileNotFoundError as error:
        message = f"{data} is not a directory of `mys3d dev`"
        raise Failure(message, f"start one: mys3d dev {data_words(data)}", Exit.NOT_FOUND) from error
    except ValueError as error:
        message = f"{data / DEV_FILE} is not what `mys3d dev` writes: {error}"
        raise Failure(message, "remove that file: the nodes keep their data") from error
    return facts
