"""What Testcontainers' modules for MinIO do, on a node of the image for tests: their commands and variables, what they
wait for, and then a client without a second attempt.

The published ports stand for those of a container. Sources: the modules for Python 4.15.0, Go, Java (before and since
2.0), Node, .NET and Rust.
"""

import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.system.conftest import s3_client

Waiting = Callable[[int, str], bool]  # port and log -> whether the module goes on


def answers(path: str) -> Waiting:
    def look(port: int, _: str) -> bool:
        try:
            with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as answer:
                return bool(answer.status == 200)
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return False
        except OSError:
            return False

    return look


def logs(words: str) -> Waiting:
    return lambda _, log: words in log


@dataclass(frozen=True)
class Module:
    """PORT and CONSOLE stand for 9000 and 9001."""

    command: str
    waits: Waiting
    user: str = "minioadmin"
    password: str = "minioadmin"
    names: tuple[str, ...] = ("MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD")  # none: it relies on the image's keys


LIVE: Final = answers("/minio/health/live")
WITH_CONSOLE: Final = "server --console-address :CONSOLE /data"
MODULES: Final = {
    "python": Module("server /data --address :PORT", LIVE, names=("MINIO_ACCESS_KEY", "MINIO_SECRET_KEY")),
    "go": Module("server /data", LIVE),
    "java": Module(WITH_CONSOLE, LIVE, names=()),
    "java 1": Module(WITH_CONSOLE, logs("Status:         1 Online, 0 Offline."), names=()),
    "node": Module(WITH_CONSOLE, LIVE),
    "dotnet": Module("server /data", answers("/minio/health/ready"), "AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG"),
    "rust": Module("server /data", logs("API:"), names=()),
    "by hand": Module("server /data", logs("MinIO Object Storage Server")),
}


QUICK: Final = ("python", "java 1")  # one that waits for an answer, and one that waits for the log


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name in QUICK else pytest.mark.slow) for name in MODULES]
)
@pytest.mark.slow
def test_a_module_for_minio_gets_a_store(name: str, tmp_path: Path) -> None:
    module, port, log = MODULES[name], free_port_run(1), tmp_path / "log"
    words = module.command.replace("PORT", str(port)).replace("CONSOLE", str(port + 1)).split()
    environment = {
        **clean_environment(),
        **dict(zip(module.names, (module.user, module.password), strict=False)),
        "MYS3D_TEMPORARY": "1",  # as the image sets it
        "MYS3D_PORT": str(port),
    }
    command = [sys.executable, "-m", "mys3d", *words]
    with log.open("wb") as output, subprocess.Popen(command, env=environment, stderr=output) as process:
        try:
            eventually(lambda: module.waits(port, log.read_text()), START_SECONDS, f"{name} goes on", pause=0.01)
            client = s3_client(f"http://127.0.0.1:{port}", module.user, module.password)
            client.create_bucket(Bucket="test")
            client.put_object(Bucket="test", Key="testfile.txt", Body=b"Hello World")
            assert client.get_object(Bucket="test", Key="testfile.txt")["Body"].read() == b"Hello World"
        finally:
            process.terminate()
    assert process.returncode == 0
    assert "ALL DATA IS LOST" in log.read_text()
