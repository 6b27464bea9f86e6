"""The image as a user runs it. `make image-test` builds it first.

Containers run by `buildah run`, without an engine, in a network of their own in which port 9000 is free. Health checks
are typed as an engine would.
"""

import contextlib
import json
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path

import boto3
import pytest
from botocore.config import Config

from mys3d import __version__
from tests.clients.cache import conda
from tests.distribution.engines import Engine
from tests.distribution.servers import serving
from tests.distribution.version import ROOT
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.image.daemon import COMPOSE

pytestmark = pytest.mark.campaign

IMAGE = os.environ.get("MYS3D_IMAGE", "localhost/mys3d-image-test")
KEYS = {"MINIO_ROOT_USER": "minioadmin", "MINIO_ROOT_PASSWORD": "minioadmin"}
START_SECONDS = 60
PAGE = ROOT / "docs" / "deploy" / "docker.md"


def said(*words: str) -> str:
    return subprocess.run(words, check=True, capture_output=True, text=True).stdout.strip()


class Container:
    """One container of the image. `mounts`: directories of this machine, and where they appear."""

    def __init__(self, log: Path, mounts: dict[Path, str], environment: dict[str, str], user: str) -> None:
        self.name = said("buildah", "from", IMAGE)
        self.facts = json.loads(said("buildah", "inspect", "--type", "image", IMAGE))["Docker"]["config"]
        if "/data" in mounts.values():  # for engines a mount replaces the volume of the image, for buildah it may not
            said("buildah", "config", "--volume", "/data-", self.name)
        self.log = log
        self.options = ["--isolation", "chroot", "--network", "host", *(["--user", user] if user else [])]
        self.options += [word for source, target in mounts.items() for word in ("--volume", f"{source}:{target}")]
        self.options += [word for name, value in environment.items() for word in ("--env", f"{name}={value}")]
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, *command: str, beside: "Container | None" = None) -> None:
        """In a network of its own, or in that of another container."""
        words = [*self.facts["Entrypoint"], *(command or self.facts["Cmd"])]
        inside = ["buildah", "run", *self.options, self.name, "--", *words]
        network = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
        if beside is not None and beside.process is not None:
            network = ["nsenter", "--net", "--target", str(beside.process.pid)]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([*network, *inside], stdout=log, stderr=log, start_new_session=True)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """A second command in the same container, as `docker exec` runs it."""
        assert self.process is not None
        assert self.process.poll() is None, self.log.read_text()
        inside = ["buildah", "run", *self.options, self.name, "--", *words]
        network = ["nsenter", "--net", "--target", str(self.process.pid)]
        return subprocess.run([*network, *inside], capture_output=True, text=True, check=False)

    def wait_until_healthy(self) -> None:
        """By the check of the image, and by those of MinIO's compose files."""
        checks = [self.facts["Healthcheck"]["Test"][1:], ["mc", "ready", "local"]]
        checks += [
            ["curl", "-f", f"http://localhost:9000/minio/health/{kind}"] for kind in ("live", "ready", "cluster")
        ]

        def have_passed() -> bool:
            while checks and self.run(*checks[0]).returncode == 0:
                checks.pop(0)
            return not checks

        def explain() -> str:
            return f"{checks[0]}: {self.run(*checks[0]).stderr}\n{self.log.read_text()}"

        eventually(have_passed, START_SECONDS, "every check passes", 0.2, explain=explain)

    def wait_for_status(self) -> None:
        """A node serves before its first check of the replicas has ended, and until then `mys3d status` fails."""
        eventually(lambda: self.run("mys3d", "status").returncode == 0, START_SECONDS, "the cluster is healthy")

    def s3(self, operation: str, method: str, body: str = "", **fields: str) -> str:
        """One request with root's key of `KEYS`, signed here and sent by curl in the container."""
        options = Config(signature_version="s3v4", s3={"addressing_style": "path"})
        keys = {"aws_access_key_id": "minioadmin", "aws_secret_access_key": "minioadmin", "region_name": "us-east-1"}
        client = boto3.client("s3", endpoint_url="http://localhost:9000", config=options, **keys)
        url = client.generate_presigned_url(operation, fields, HttpMethod=method)
        sending = ["--data-binary", body, "--header", "content-type:"] if body else []
        found = self.run("curl", "--silent", "--fail-with-body", "--request", method, *sending, url)
        assert found.returncode == 0, found.stdout
        return found.stdout

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGTERM)
            try:
                self.process.wait(30)
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(self.process.pid, signal.SIGKILL)

    def remove(self) -> None:
        self.stop()
        subprocess.run(["buildah", "rm", self.name], check=True, capture_output=True)


@pytest.fixture
def container(tmp_path: Path) -> Iterator[Callable[..., Container]]:
    made: list[Container] = []

    def make(mounts: dict[Path, str] | None = None, user: str = "", **environment: str) -> Container:
        made.append(Container(tmp_path / f"log{len(made)}", mounts or {}, environment, user))
        return made[-1]

    yield make
    for each in made:
        each.remove()


def owners(place: Path) -> set[int]:
    return {path.stat().st_uid for path in (place, *place.rglob("*"))}


def test_it_starts_without_arguments(container: Callable[..., Container]) -> None:
    found = container()
    found.start()
    found.wait_until_healthy()
    found.wait_for_status()


def test_a_command_compiles_no_module(container: Callable[..., Container]) -> None:
    found = container(user="10001")
    found.start()
    found.wait_until_healthy()
    imports = found.run("python", "-v", "-c", "import mys3d.node.life").stderr
    assert "json/__pycache__" in imports
    assert not re.findall(r"^# code object from /\S+\.py$", imports, re.MULTILINE)


def test_for_tests_it_keeps_nothing(container: Callable[..., Container]) -> None:
    """As the target `test` of the Dockerfile, and with what Testcontainers for Java types."""
    found = container(MYS3D_TEMPORARY="1")
    found.start("server", "--console-address", ":9001", "/data")
    found.wait_until_healthy()
    found.s3("create_bucket", "PUT", Bucket="photos")
    assert found.run("ls", "/data").stdout == ""
    found.stop()
    assert "ALL DATA IS LOST" in found.log.read_text()
    found.start("server", "/data")
    found.wait_until_healthy()
    assert "<Name>" not in found.s3("list_buckets", "GET")


def test_data_survives_a_new_container(container: Callable[..., Container], open_place: Path) -> None:
    """The directory belongs to root, as one that an engine makes for a bind mount."""
    first = container({open_place: "/data"}, **KEYS)
    first.start("server", "/data", "--console-address", ":9001")
    first.wait_until_healthy()
    first.s3("create_bucket", "PUT", Bucket="photos")
    first.s3("put_object", "PUT", "hello", Bucket="photos", Key="a")
    first.stop()
    assert owners(open_place) == {10001}
    second = container({open_place: "/data"}, **KEYS)
    second.start("minio", "server", "/data")
    second.wait_until_healthy()
    assert second.s3("get_object", "GET", Bucket="photos", Key="a") == "hello"


def test_a_mounted_directory_of_another_owner_keeps_it(container: Callable[..., Container], open_place: Path) -> None:
    os.chown(open_place, 1234, 1234)
    found = container({open_place: "/mnt/data"}, MINIO_VOLUMES="/mnt/data", **KEYS)
    found.start("server", "--console-address", ":9001")
    found.wait_until_healthy()
    assert owners(open_place) == {1234}
    node = json.loads((open_place / "node.json").read_text())["pid"]
    assert re.search(r"^Uid:\s1234\s1234\s1234\s1234$", Path(f"/proc/{node}/status").read_text(), re.MULTILINE)


def test_a_user_of_the_engine_is_kept(container: Callable[..., Container], open_place: Path) -> None:
    os.chown(open_place, 1234, 1234)
    found = container({open_place: "/data"}, user="1234:1234", **KEYS)
    found.start("server", "/data")
    found.wait_until_healthy()
    assert owners(open_place) == {1234}


def test_another_directory_than_usual_is_found_by_commands(
    container: Callable[..., Container], open_place: Path
) -> None:
    found = container({open_place: "/srv/s3"}, **KEYS)
    found.start("sh", "-c", "mkdir -p /srv/s3/uploads && /usr/bin/minio server /srv/s3")
    found.wait_until_healthy()
    assert "<Name>uploads</Name>" in found.s3("list_buckets", "GET")


def test_a_user_whom_the_directory_is_closed_to_hears_what_helps(
    container: Callable[..., Container], open_place: Path
) -> None:
    open_place.chmod(0o755)
    found = container({open_place: "/data"}, user="1234:1234", **KEYS)
    found.start("server", "/data")
    assert found.process is not None
    assert found.process.wait(START_SECONDS) != 0
    assert "on the host: chown -R 1234:1234" in found.log.read_text()


def test_a_second_node_joins_as_in_our_compose_file(container: Callable[..., Container], open_place: Path) -> None:
    """Root writes the token, which no other account can read, before the new node leaves that account."""
    first = container({open_place: "/tokens"})
    first.start()
    first.wait_until_healthy()
    written = first.run("sh", "-ec", "umask 077; mys3d token > /tokens/n2")
    assert written.returncode == 0, written.stderr
    second = container({open_place: "/tokens"}, MYS3D_TOKEN_FILE="/tokens/n2", MYS3D_PORT="9010", MYS3D_NAME="n2")
    second.start(beside=first)
    eventually(
        lambda: "n2" in first.run("mys3d", "status").stdout,
        START_SECONDS,
        "n2 joins",
        0.2,
        explain=second.log.read_text,
    )


def printed_commands(page: Path, start: str) -> list[list[str]]:
    lines = page.read_text().replace("\\\n", "").splitlines()
    return [shlex.split(line, comments=True) for line in lines if line.startswith(start)]


def values_of(option: str, words: list[str]) -> list[str]:
    return [value for name, value in pairwise(words) if name == option]


@pytest.mark.parametrize("page", [PAGE, ROOT / "README.md"], ids=lambda page: page.name)
def test_a_printed_start_has_its_keys_its_console_and_keeps_its_data(
    container: Callable[..., Container], open_place: Path, page: Path
) -> None:
    """127.0.0.2 stands for a published port: what listens only on the container's loopback address is not there."""
    starts = [words for words in printed_commands(page, "docker run") if "mys3d:mc" not in words]  # that is a client
    if not starts:
        pytest.skip(f"not applicable: {page.name} starts no container")
    for words in starts:
        variables = dict(pair.split("=", 1) for pair in values_of("-e", words))
        mounts = {open_place / name: path for name, path in (pair.split(":") for pair in values_of("-v", words))}
        access_key, secret_key = variables["MYS3D_ACCESS_KEY"], variables["MYS3D_SECRET_KEY"]
        assert {port.rpartition(":")[2] for port in values_of("-p", words)} == {"9000", "9001"}
        for volume in mounts:
            volume.mkdir()
        s3 = ["curl", "-fsS", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{access_key}:{secret_key}"]
        s3 += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "http://127.0.0.2:9000/kept"]
        for request in (["-X", "PUT"], []):  # the second container lists the bucket that the first has created
            node = container(mounts, **variables)
            node.start(*words[words.index("mys3d", words.index("-e")) + 1 :])
            node.wait_until_healthy()
            assert node.run(*s3, *request).stderr == ""
            form = ["-d", f"access_key={access_key}&secret_key={secret_key}", "-H", "Origin: http://127.0.0.2:9001"]
            assert "charts.js" in node.run("curl", "-fsSL", "-b", "", *form, "http://127.0.0.2:9001/sign-in").stdout
            node.wait_for_status()
            for command in printed_commands(page, "docker exec mys3d "):
                done = node.run("sh", "-c", f"cd /tmp && {' '.join(command[3:])}")
                assert done.returncode == 0, done.stderr
            node.stop()


def test_the_image_builds_from_a_git_url(tmp_path: Path) -> None:
    """It has the last commit. The directory of the command has no Dockerfile that could be taken by mistake."""
    said("git", "clone", "--quiet", "--bare", "--depth=1", ROOT.as_uri(), str(tmp_path / "mys3d.git"))
    port, engine, name = free_port_run(1), Engine("buildah"), f"{IMAGE}-from-git"
    options = ["--network=host", "--pull-never", *shlex.split(os.environ.get("BUILD", ""))]
    daemon = f"{said('git', '--exec-path')}/git-daemon"
    with (
        serving(port, daemon, "--listen=127.0.0.1", f"--port={port}", f"--base-path={tmp_path}", "--export-all"),
        contextlib.chdir(tmp_path),
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setenv("BUILDAH_ISOLATION", "chroot")
        engine.build(f"git://127.0.0.1:{port}/mys3d.git", name, *options)
        assert engine.run_shell(name, "mys3d --version").stdout == f"mys3d {__version__}\n"
    said("buildah", "rmi", "--force", name)  # a build from the cache leaves a container behind


def test_docker_compose_accepts_our_file() -> None:
    compose = conda(COMPOSE) / "docker-compose"
    services = said(str(compose), "-f", str(ROOT / "docker" / "compose.yml"), "config", "--services")
    assert set(services.split()) == {"n1", "n2", "n3", "tokens"}
