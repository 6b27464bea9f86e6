"""The Docker commands and Compose files of the README and the manual, taken from their pages and run under Docker.

Those that need a MinIO are in test_from_minio.py.
"""

import json
import os
import re
import signal
import subprocess
import sys
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from mys3d import __version__
from tests.distribution.version import ROOT
from tests.harness.waiting import eventually
from tests.image.daemon import Docker
from tests.image.mirror import BASE, MIRROR, docker_with_mirror
from tests.image.podman import HOME, rootless_podman
from tests.image.project import s3_client
from tests.image.reader import Reader, copy_repository, docker_commands

pytestmark = pytest.mark.campaign

START_SECONDS = 180
DOCKER_PAGE = "docs/deploy/docker.md"
Open = Callable[[str], Reader]


@pytest.fixture(scope="module")
def docker(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Docker]:
    with docker_with_mirror(tmp_path_factory.mktemp("docker")) as daemon:
        yield daemon


@pytest.fixture
def open_page(docker: Docker, tmp_path: Path) -> Iterator[Open]:
    clone = copy_repository(tmp_path / "clone")
    yield lambda page: Reader(page, clone, docker.environment)
    docker.remove_containers()


def wait_for_status(reader: Reader, command: str = "docker exec mys3d mys3d status", nodes_count: int = 1) -> None:
    """A node serves before its first check of the replicas has ended, and until then `mys3d status` fails."""

    def is_healthy() -> bool:
        printed = reader.run(f"report=$({command} --json) && echo $report || true")
        return bool(printed) and len(json.loads(printed)["nodes"]) == nodes_count

    eventually(is_healthy, START_SECONDS, "it is healthy", 3, explain=lambda: reader.run(f"{command} 2>&1 || true"))


def key_in(text: str, prefix: str = "MYS3D_", names: tuple[str, str] = ("ACCESS_KEY", "SECRET_KEY")) -> tuple[str, str]:
    access_key, secret_key = (re.findall(rf"{prefix}{name}='?([^\s']+)", text)[0] for name in names)
    return access_key, secret_key


def write(key: tuple[str, str], bucket: str = "demo") -> None:
    with closing(s3_client(key)) as s3:
        s3.put_object(Bucket=bucket, Key="kept", Body=b"hello")


def read(key: tuple[str, str], bucket: str = "demo", port: int = 9000) -> bytes:
    with closing(s3_client(key, port)) as s3:
        return s3.get_object(Bucket=bucket, Key="kept")["Body"].read()


def sign_in(key: tuple[str, str], port: int = 9001) -> None:
    form = urllib.parse.urlencode({"access_key": key[0], "secret_key": key[1]}).encode()
    request = urllib.request.Request(f"http://127.0.0.1:{port}/sign-in", form, {"Origin": f"http://127.0.0.1:{port}"})
    browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(), urllib.request.ProxyHandler({}))
    with browser.open(request, timeout=60) as overview:
        assert b"charts.js" in overview.read()


def follow_the_readme(reader: Reader) -> None:
    reader.type("docker build")
    reader.type("docker run")
    wait_for_status(reader)
    key = key_in(reader.text)
    with closing(s3_client(key)) as s3:
        s3.create_bucket(Bucket="demo")
    write(key)
    sign_in(key)
    reader.run("docker stop mys3d")
    assert reader.run("docker inspect --format '{{.State.ExitCode}}' mys3d") == "0\n"
    reader.run("docker rm mys3d")
    reader.type("docker run")
    wait_for_status(reader)
    assert read(key) == b"hello"
    assert not reader.left


def test_no_other_page_prints_a_docker_command() -> None:
    folders = ("start", "deploy", "operate", "use", "access", "explanation", "reference")
    pages = [page for folder in folders for page in (ROOT / "docs" / folder).glob("*.md") if docker_commands(page)]
    here = {"deploy/docker", "deploy/kubernetes", "start/testing", "operate/troubleshooting"}
    with_minio = {"start/from-minio", "reference/minio", "reference/takeover"}
    assert {f"{page.parent.name}/{page.stem}" for page in pages} == here | with_minio


def test_the_readme_under_docker(open_page: Open) -> None:
    follow_the_readme(open_page("README.md"))


def test_the_readme_under_rootless_podman(docker: Docker) -> None:
    copy_repository(docker.root / "home/clone")
    with rootless_podman(docker.root / "home") as account:
        reader = Reader("README.md", HOME / "clone", account.environment, account.shell)
        assert reader.run("docker info --format '{{.Host.Security.Rootless}}'") == "true\n"
        follow_the_readme(reader)


def test_the_page_on_docker(docker: Docker, open_page: Open) -> None:
    reader = open_page(DOCKER_PAGE)
    for section in (run_one_node, use_mc, upgrade_one_node, join_a_second_node):
        section(reader)
    docker.remove_containers()
    run_three_nodes(reader)
    assert not reader.left


def run_one_node(reader: Reader) -> None:
    key = key_in(reader.text)
    reader.type("docker build -f")
    reader.type("docker run -d")
    wait_for_status(reader)
    write(key)
    sign_in(key)
    assert key[1] in reader.type("docker exec mys3d mys3d env")
    assert "healthy" in reader.type("docker exec mys3d mys3d status")
    os.kill(int(reader.run("docker inspect --format '{{.State.Pid}}' mys3d")), signal.SIGKILL)
    state = "docker inspect --format '{{.RestartCount}} {{.State.Health.Status}}' mys3d"
    eventually(lambda: reader.run(state) == "1 healthy\n", START_SECONDS, "the restart policy applies", 1)
    assert read(key) == b"hello"


def use_mc(reader: Reader) -> None:
    reader.type("--target mc")
    assert "demo/" in reader.type("mys3d:mc ls")


def upgrade_one_node(reader: Reader) -> None:
    reader.type("docker build --pull")
    reader.type("docker stop")
    reader.type("docker run -d")
    wait_for_status(reader)
    assert read(key_in(reader.text)) == b"hello"


def join_a_second_node(reader: Reader) -> None:
    """Two containers of one network stand for two machines."""
    reader.type("mys3d token")
    (options,) = re.findall(r"`(-v [^`]*MYS3D_TOKEN_FILE[^`]*)`", reader.text)
    reader.run(f"docker run -d --name second -e MYS3D_NAME=second {options} mys3d")
    wait_for_status(reader, nodes_count=2)
    reader.run("docker restart second")
    wait_for_status(reader, "docker exec second mys3d status", nodes_count=2)


def run_three_nodes(reader: Reader) -> None:
    compose = "docker compose -f docker/compose.yml"
    reader.type("up -d --build")
    wait_for_status(reader, f"{compose} exec n1 mys3d status", nodes_count=3)
    reader.type("exec n1 mys3d status")
    key = key_in(reader.type("exec n1 mys3d env"), "AWS_", ("ACCESS_KEY_ID", "SECRET_ACCESS_KEY"))
    write(key)
    for port in (9000, 9010, 9020):
        assert read(key, port=port) == b"hello"
        sign_in(key, port + 1)
    before = set(reader.run(f"{compose} ps --quiet").split())
    reader.run("echo 'FROM mys3d\nLABEL release=next' | docker build -t mys3d -")
    reader.type("--no-deps")
    assert len(before - set(reader.run(f"{compose} ps --quiet").split())) == 1
    reader.type("compose.yml down")
    reader.run(f"{compose} up -d --wait")
    assert read(key) == b"hello"
    reader.run(f"{compose} down --volumes")
    assert reader.run("docker volume ls --quiet --filter name=docker_") == ""


def test_compose_with_secrets(open_page: Open) -> None:
    reader, key = open_page(DOCKER_PAGE), ("admin", "a-secret-in-a-file")
    reader.type("docker build -f")
    (reader.folder / "compose.yml").write_text(reader.block("yaml"))
    (reader.folder / "access_key").write_text(f"{key[0]}\n")
    (reader.folder / "secret_key").write_text(f"{key[1]}\n")
    reader.run("docker compose up -d --wait")
    write(key)
    assert read(key) == b"hello"


def test_compose_with_a_declared_file(open_page: Open) -> None:
    open_page(DOCKER_PAGE).type("docker build -f")
    reader, key = open_page("docs/deploy/apply.md"), ("app", "the-secret-of-the-app")
    (reader.folder / "compose.yml").write_text(reader.block("yaml"))
    reader.run(f"echo 'FROM {BASE}\nCMD exec sleep infinity' | docker build -t your-app -")
    reader.run(f"APP_SECRET={key[1]} docker compose up -d --wait")
    write(key, "uploads")
    assert read(key, "uploads") == b"hello"


def test_the_image_for_tests(open_page: Open, tmp_path: Path) -> None:
    reader = open_page("docs/start/testing.md")
    reader.type("docker build")
    container = reader.type("docker run").strip()
    (tmp_path / "test_it.py").write_text(
        "import boto3\ndef test_upload(mys3d): boto3.client('s3').put_object(Bucket=mys3d.bucket, Key='a')\n"
    )
    (option,) = re.findall(r"(?m)^pytest (--mys3d-endpoint=\S+)$", reader.text)
    words = [sys.executable, "-m", "pytest", option, "test_it.py"]
    done = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert "1 passed" in done.stdout, done.stdout + done.stderr
    wait_for_status(reader, f"docker exec {container} mys3d status")
    troubleshooting = open_page("docs/operate/troubleshooting.md")
    troubleshooting.type("docker exec", {"NAME": container})
    assert not reader.left | troubleshooting.left


def test_the_image_for_kubernetes_reaches_a_registry(open_page: Open) -> None:
    reader = open_page("docs/deploy/kubernetes.md")
    values = {"registry.example.org": MIRROR, "$VERSION": "$(make -s version)"}
    reader.type("docker build", values)
    assert f"{__version__}: digest" in reader.type("docker push", values)
    assert not reader.left
