"""Pods of the Helm chart form a cluster: their commands run here as Kubernetes would run them.

Where a command names a volume of the pod, a directory of this machine is put, and each node gets ports of its own.
"""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.request import urlopen

import pytest

from tests.docker.chart import objects
from tests.free_ports import free_port_run

ROOT = Path(__file__).resolve().parents[2]


class Pod:
    """One pod of the set: its volumes stay, its processes come and go."""

    def __init__(self, name: str, folder: Path, port: int, tools: Any) -> None:
        self.name, self.folder, self.port = name, folder, port
        spec = objects()["StatefulSet", "store"]["spec"]["template"]["spec"]
        self.containers = {each["name"]: each for each in spec["initContainers"] + spec["containers"]}
        for mount in self.containers["node"]["volumeMounts"]:
            (folder / mount["mountPath"][1:]).mkdir(parents=True)
        programs = folder / "bin"
        programs.mkdir()
        (programs / "mys3d").write_text(f'#!/bin/sh\nexec {sys.executable} -m mys3d "$@"\n')
        (programs / "mys3d-entrypoint").write_text(f'#!/bin/sh\nexec sh {ROOT}/docker/entrypoint.sh "$@"\n')
        for path in programs.iterdir():
            path.chmod(0o755)
        self.environment = tools.clean_environment() | {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "POD": name,
            "MYS3D_DEFAULT_DATA": str(folder / "data"),
            "MYS3D_STATE": str(folder / "state"),
            "MYS3D_BIND": "127.0.0.1",
            "MYS3D_PORT": str(port),
        }
        self.started: list[subprocess.Popen[bytes]] = []

    def run(self, container: str) -> subprocess.Popen[bytes]:
        command = [
            re.sub(r"(?<=[ =])/(?=data|state|tokens)", f"{self.folder}/", word) for word in self._words(container)
        ]
        with (self.folder / "log").open("ab") as log:
            self.started.append(
                subprocess.Popen(command, env=self.environment, stdout=log, stderr=log, cwd=self.folder / "data")
            )
        return self.started[-1]

    def _words(self, container: str) -> list[str]:
        words: list[str] = self.containers[container]["command"]
        return words

    def is_ready(self) -> bool:
        path = self.containers["node"]["readinessProbe"]["httpGet"]["path"]
        try:
            with urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=5) as answer:
                return bool(answer.status == 200)
        except OSError:
            return False

    def stop(self) -> None:
        for process in self.started:
            if process.poll() is None:
                process.terminate()
                process.wait(30)


@pytest.fixture
def pod(tmp_path: Path, tools: Any) -> Iterator[Callable[[int], Pod]]:
    port = free_port_run()
    made: list[Pod] = []

    def make(number: int) -> Pod:
        made.append(Pod(f"store-{number}", tmp_path / str(number), port + 10 * number, tools))
        return made[-1]

    yield make
    for each in reversed(made):
        each.stop()


@pytest.mark.slow
def test_the_first_pod_begins_a_cluster_and_the_next_joins_by_a_token(pod: Callable[[int], Pod], tools: Any) -> None:
    first, second = pod(0), pod(1)
    assert first.run("token").wait(10) == 0
    first.run("node")
    waiting = second.run("token")
    tools.eventually(first.is_ready, 60, "the first node is ready")
    tools.eventually(lambda: b"waits for a token" in (second.folder / "log").read_bytes(), 10, "the second one says so")
    assert waiting.poll() is None
    made = subprocess.run(["mys3d", "token"], env=first.environment, cwd=first.folder, capture_output=True, check=True)
    (second.folder / "tokens" / "token").write_bytes(made.stdout)
    assert waiting.wait(10) == 0
    second.run("node")
    tools.eventually(second.is_ready, 60, "the second node is ready")

    second.stop()
    (second.folder / "tokens" / "token").unlink()  # a new pod on the same volumes has none
    assert second.run("token").wait(10) == 0
    second.run("node")
    tools.eventually(second.is_ready, 60, "the second node is back")


def test_a_first_pod_that_lost_its_volume_begins_no_other_cluster(pod: Callable[[int], Pod], tools: Any) -> None:
    first = pod(0)
    assert first.run("token").wait(10) == 0
    first.run("node")
    tools.eventually(first.is_ready, 60, "the first node is ready")
    first.stop()
    (first.folder / "data").rename(first.folder / "lost")
    (first.folder / "data").mkdir()
    waiting = first.run("token")
    tools.eventually(lambda: b"store-0 waits for a token" in (first.folder / "log").read_bytes(), 10, "it waits")
    assert waiting.poll() is None
