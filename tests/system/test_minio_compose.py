"""Compose files written for MinIO, with only the image changed, serve.

Each is read from `compose/`, and its service runs as the engine would run it: the entry point of the image with exactly
that command and environment, in a network of its own where port 9000 is free. This needs root. Volumes are not mounted:
where a path of the container is named, that of its volume is put.
"""

import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
import yaml
from botocore.config import Config

ROOT = Path(__file__).resolve().parents[2]
COMPOSE = Path(__file__).with_name("compose")
VARIABLE = re.compile(r"\$\{\w+:-([^}]*)\}")


class Service:
    """The only service of a compose file."""

    def __init__(self, name: str, folder: Path, tools: Any) -> None:
        text = VARIABLE.sub(r"\1", (COMPOSE / name).read_text())
        (self.facts,) = yaml.safe_load(text)["services"].values()
        self.folder = folder
        self.volumes = [volume.split(":")[:2] for volume in self.facts["volumes"]]
        self.environment = tools.clean_environment() | {
            "PATH": f"{self._programs()}:{os.environ['PATH']}",
            "MYS3D_DEFAULT_DATA": self.mounted("/data"),
            "MYS3D_STATE": str(folder / "state"),
            "HOME": str(folder),
            **{name: self.mounted(value) for name, value in self._given().items()},
        }
        self.process: subprocess.Popen[bytes] | None = None

    def _programs(self) -> Path:
        """What the image has on its path."""
        programs = self.folder / "bin"
        programs.mkdir(parents=True)
        (programs / "mys3d").write_text(f'#!/bin/sh\nexec {sys.executable} -m mys3d "$@"\n')
        for name in ("minio", "mc"):
            (programs / name).write_text((ROOT / "docker" / name).read_text())
        (programs / "mys3d-ready").write_text((ROOT / "docker" / "ready").read_text())
        for path in programs.iterdir():
            path.chmod(0o755)
        return programs

    def _given(self) -> dict[str, str]:
        given = self.facts["environment"]
        return dict(pair.split("=", 1) for pair in given) if isinstance(given, list) else given

    def mounted(self, text: str) -> str:
        """The text with paths of this machine: `/data/a` becomes that within the volume of `/data`."""
        for source, target in self.volumes:
            text = re.sub(rf"(?<![\w/]){re.escape(target)}(?![\w-])", str(self.folder / source), text)
        return text.replace("/disk{", f"{self.folder}/disk{{")

    def start(self, beside: "Service | None" = None) -> None:
        """In a network of its own, or in that of another service."""
        entry = self.facts.get("entrypoint", f"sh {ROOT / 'docker/entrypoint.sh'}")
        command = self.facts["command"]
        words = shlex.split(entry) + (shlex.split(command) if isinstance(command, str) else command)
        network = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-"]
        if beside is not None and beside.process is not None:
            network = ["nsenter", "--net", "--target", str(beside.process.pid)]
        words = [*network, *map(self.mounted, words)]
        with (self.folder / "log").open("ab") as log:
            self.process = subprocess.Popen(words, env=self.environment, stdout=log, stderr=log, cwd=self.folder)

    def run(self, *words: str) -> subprocess.CompletedProcess[str]:
        """A command in the container."""
        assert self.process is not None
        assert self.process.poll() is None, (self.folder / "log").read_text()
        inside = ["nsenter", "--net", "--target", str(self.process.pid), *words]
        return subprocess.run(
            inside, env=self.environment, capture_output=True, text=True, check=False, cwd=self.folder
        )

    def is_healthy(self) -> bool:
        test = self.facts["healthcheck"]["test"]
        kind, *words = test if isinstance(test, list) else ["CMD-SHELL", test]
        return self.run(*(words if kind == "CMD" else ["sh", "-c", *words])).returncode == 0

    def s3(self, key: str, operation: str, body: str = "", *, region: str = "us-east-1", **fields: str) -> str:
        """One request, signed here and sent by curl from the other network."""
        access_key, secret_key = key.split(":")
        client = boto3.client(
            "s3",
            endpoint_url="http://localhost:9000",
            aws_access_key_id=access_key,
            aws_secret_access_key=secret_key,
            region_name=region,
            config=Config(signature_version="s3v4", s3={"addressing_style": "path"}),
        )
        method = {"list_buckets": "GET", "get_object": "GET"}.get(operation, "PUT")
        url = client.generate_presigned_url(operation, fields, HttpMethod=method)
        sending = ["--data-binary", body, "--header", "content-type:"] if body else []
        done = self.run("curl", "--silent", "--fail-with-body", "--request", method, *sending, url)
        assert done.returncode == 0, done.stdout
        return done.stdout

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait(30)


@pytest.fixture
def service(tmp_path: Path, tools: Any) -> Iterator[Callable[[str], Service]]:
    """Start the service of a file, and wait until its own health check is satisfied."""
    started: list[Service] = []
    if subprocess.run(["unshare", "--net", "ip", "link", "set", "lo", "up"], check=False).returncode:
        pytest.skip("a network of its own needs root, `unshare` and `ip`")

    def start(name: str) -> Service:
        started.append(Service(name, tmp_path, tools))
        started[-1].start()
        tools.eventually(started[-1].is_healthy, 60, f"the service of {name} is healthy", 0.2)
        return started[-1]

    yield start
    for each in started:
        each.stop()


@pytest.mark.slow
def test_the_usual_single_node_keeps_its_data(service: Callable[[str], Service], tools: Any) -> None:
    found = service("one-disk.yml")
    found.s3("minioadmin:minioadmin", "create_bucket", Bucket="photos")
    found.s3("minioadmin:minioadmin", "put_object", "hello", Bucket="photos", Key="a")
    found.stop()
    found.start()
    tools.eventually(found.is_healthy, 60, "it is healthy again", 0.2)
    assert found.s3("minioadmin:minioadmin", "get_object", Bucket="photos", Key="a") == "hello"
    assert (found.folder / "minio_data" / "identity").exists()


@pytest.mark.slow
def test_four_disks_are_directories_of_one_node(service: Callable[[str], Service]) -> None:
    found = service("four-disks.yml")
    found.s3("app:CHANGEME123", "create_bucket", region="eu-central-1", Bucket="photos")
    assert all((found.folder / f"disk{number}" / "blobs").is_dir() for number in (1, 2, 3, 4))
    assert "4 directories on 1 disk" in (found.folder / "log").read_text()
    assert found.run("curl", "--silent", "--fail", "http://localhost:9000/minio/v2/metrics/cluster").returncode == 0


@pytest.mark.slow
def test_directories_made_before_the_start_are_buckets(service: Callable[[str], Service]) -> None:
    listing = service("shell.yml").s3("minio:minio123", "list_buckets")
    assert re.findall(r"<Name>(.*?)</Name>", listing) == ["registry", "uploads"]


@pytest.mark.slow
def test_a_file_configures_everything(service: Callable[[str], Service], tmp_path: Path) -> None:
    values = {
        "MINIO_ROOT_USER": "admin",
        "MINIO_ROOT_PASSWORD": "a-long-password",
        "MINIO_VOLUMES": str(tmp_path / "data"),
        "MINIO_DEFAULT_BUCKETS": "first,second",
    }
    lines = [f'export {name}="{value}"' for name, value in values.items()]
    (tmp_path / "config.env").write_bytes("\r\n".join(["# settings", *lines]).encode("utf-16"))
    listing = service("file.yml").s3("admin:a-long-password", "list_buckets")
    assert re.findall(r"<Name>(.*?)</Name>", listing) == ["first", "second"]


@pytest.mark.slow
def test_a_second_service_joins_by_a_token(service: Callable[[str], Service], tools: Any) -> None:
    first = service("one-disk.yml")
    token = first.folder / "token"
    token.write_text(first.run("mys3d", "token").stdout)
    second = Service("one-disk.yml", first.folder / "second", tools)
    second.facts["command"] = "server /data --address :9010 --console-address :9011"  # both share one network here
    second.environment |= {"MYS3D_TOKEN_FILE": str(token)}
    second.start(beside=first)
    try:
        status = ["mys3d", "status", "--json"]
        tools.eventually(lambda: len(json.loads(first.run(*status).stdout)["nodes"]) == 2, 60, "two nodes are there")
    finally:
        second.stop()


@pytest.mark.slow
def test_the_file_that_our_page_prints_serves(service: Callable[[str], Service], tmp_path: Path) -> None:
    (printed,) = re.findall(r"```diff\n(.*?)```", (ROOT / "docs/start/from-minio.md").read_text(), re.DOTALL)
    lines = [line[1:] for line in printed.splitlines() if not line.startswith("-")]
    (tmp_path / "printed.yml").write_text("\n".join(lines))
    found = service(str(tmp_path / "printed.yml"))
    found.s3("app:a-secret-of-the-app", "create_bucket", Bucket="photos")
