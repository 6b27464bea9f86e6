"""Runs one of the Compose files in setups/, first with MinIO's images and then with ours.

In each file the store is the service `minio` on port 9000, with the buckets `uploads` and `public`, and the user `app`.
"""

import hashlib
import json
import os
import shutil
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import boto3
from botocore.config import Config

from tests.harness.waiting import eventually
from tests.image.daemon import Docker

SETUPS: Final = Path(__file__).with_name("setups")
ROOT_KEY: Final = ("admin", "root-secret")
APP_KEY: Final = ("app", "app-secret")
READY_SECONDS: Final = 300
NODE_FOLDER: Final = ".mys3d"


def s3_client(key: tuple[str, str], port: int = 9000) -> Any:
    """A client of a published port. It does not retry, so a 503 is a failure."""
    return boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{port}",
        region_name="us-east-1",
        aws_access_key_id=key[0],
        aws_secret_access_key=key[1],
        config=Config(signature_version="s3v4", s3={"addressing_style": "path"}, retries={"total_max_attempts": 1}),
    )


class Project:
    """A directory with a compose.yml, on the system disk of the daemon's host."""

    def __init__(self, docker: Docker, name: str) -> None:
        self.docker = docker
        self.folder = docker.root / "srv" / name
        self.original = (SETUPS / f"{name}.yml").read_text()
        (self.folder / "data").mkdir(parents=True)
        (self.folder / "user").write_text(ROOT_KEY[0])
        (self.folder / "password").write_text(f"{ROOT_KEY[1]}\n")
        self.use_minio()

    def use_minio(self) -> None:
        (self.folder / "compose.yml").write_text(self.original)

    def use_mys3d(self, server_image: str = "mys3d") -> None:
        """Change the `image` lines, and nothing else."""
        text = self.original.replace("image: minio/minio", f"image: {server_image}")
        (self.folder / "compose.yml").write_text(text.replace("image: minio/mc", "image: mys3d:mc"))

    def override(self, **store: object) -> None:
        """Add keys to the store's service, in a second file, which also declares the volumes `new` and `newer`."""
        document = {"services": {"minio": store}, "volumes": {"new": {}, "newer": {}}}
        (self.folder / "compose.override.yml").write_text(json.dumps(document))

    def compose(self, *words: str) -> subprocess.CompletedProcess[str]:
        return self.docker.run("compose", "--project-directory", self.folder, *words)

    def must(self, *words: str) -> str:
        done = self.compose(*words)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}\n{self.compose('logs', '--tail=40').stdout}"
        return done.stdout

    def up(self) -> None:
        self.must("up", "-d", "--wait")

    def log(self) -> str:
        return self.must("logs", "--no-log-prefix", "minio")

    def store(self) -> dict[str, Any]:
        """What `docker inspect` says about the store's container."""
        (facts,) = json.loads(self.docker.must("inspect", self.must("ps", "--all", "--quiet", "minio").strip()))
        return facts

    def wait_for_exit(self) -> int:
        eventually(lambda: self.store()["State"]["Status"] == "exited", READY_SECONDS, "it exits", 1, explain=self.log)
        return self.store()["State"]["ExitCode"]

    def mc(self, *words: str) -> None:
        """Run MinIO's client as root of the store, as an operator does by hand."""
        alias = f"MC_HOST_store=http://{':'.join(ROOT_KEY)}@127.0.0.1:9000"
        here = [f"--volume={self.folder}:/project", "--workdir=/project"]
        self.docker.must("run", "--rm", "--network=host", *here, "--env", alias, "minio/mc", *words)

    def volume(self) -> Path:
        """The directory of the host that has MinIO's files."""
        (found,) = {mount["Source"] for mount in self.store()["Mounts"] if _has_minios_files(mount["Source"])}
        return Path(found)

    def remove(self) -> None:
        self.docker.remove_containers()
        shutil.rmtree(self.folder)


def _has_minios_files(source: str) -> bool:
    return os.path.isdir(f"{source}/.minio.sys")


def minios_files(volume: Path) -> Mapping[str, tuple[object, ...]]:
    """The owner, the mode, the time and the content of all that is in a volume, but the node's and the disk's own."""
    files = {}
    for path in volume.rglob("*"):
        if (name := path.relative_to(volume)).parts[0] not in (NODE_FOLDER, "lost+found"):
            facts = path.lstat()
            digest = hashlib.sha256(path.read_bytes()).digest() if path.is_file() else None
            files[str(name)] = (facts.st_uid, facts.st_gid, facts.st_mode, facts.st_mtime_ns, digest)
    return files
