"""Runs a Docker daemon of the test's own, with Compose.

Invariant: the daemon and its containers live in private network and mount namespaces, which have no route to any other
machine. A loop device is the system disk of their host. The test's thread is inside too, so it reaches published ports.
"""

import os
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from mys3d.bench.network import run_tool
from tests.campaigns.control_groups import ROOT as CGROUPS
from tests.campaigns.sandbox import sandbox
from tests.clients.cache import NotInstallable, conda
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.waiting import eventually

COMPOSE: Final = "docker-compose=5.5.1"
SOCKET: Final = "unix:///run/test-docker.sock"
SYSTEM_BYTES: Final = 12 << 30
COMMAND_SECONDS: Final = 900  # a build takes minutes


@dataclass(frozen=True)
class Docker:
    """The client of one daemon."""

    root: Path  # of the system disk
    environment: Mapping[str, str]  # with which any `docker` command reaches this daemon

    def run(self, *words: object) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["docker", *map(str, words)],
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=COMMAND_SECONDS,
            check=False,
        )

    def must(self, *words: object) -> str:
        """Run a command that has to succeed, and return both of its outputs."""
        done = self.run(*words)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def remove_containers(self) -> None:
        """Remove all containers, with their volumes and networks. Images stay."""
        if containers := self.run("ps", "--all", "--quiet").stdout.split():
            self.must("rm", "--force", *containers)
        if volumes := self.run("volume", "ls", "--quiet").stdout.split():
            self.must("volume", "rm", *volumes)
        self.must("network", "prune", "--force")


@contextmanager
def docker_daemon(place: Path, *options: str) -> Iterator[Docker]:
    """Enter the namespaces and run the daemon, with more `options` for dockerd. Skips where that is impossible."""
    if not (shutil.which("dockerd") and shutil.which("docker")):
        pytest.skip("needs Docker: apt-get install docker.io")
    group = f"mys3d-test-{os.getpid()}"
    with ExitStack() as stack:
        try:
            environment = _client_environment(place / "client")
            stack.enter_context(sandbox(place / "ram"))
            stack.callback((place / "system.img").unlink, missing_ok=True)
            docker = Docker(LoopDisk(place / "system.img", place / "system", SYSTEM_BYTES).folder, environment)
        except (NotHere, NotInstallable) as reason:
            pytest.skip(str(reason))
        run_tool("mount", "--make-shared", str(docker.root))  # as systemd does
        run_tool("mount", "-t", "tmpfs", "none", "/run")
        stack.callback(_remove_cgroups, group)
        words = ["dockerd", "--host", SOCKET, "--data-root", str(docker.root / "var/lib/docker")]
        words += ["--cgroup-parent", f"/{group}", "--exec-opt", "native.cgroupdriver=cgroupfs", *options]
        log = stack.enter_context((place / "dockerd.log").open("w"))
        stack.callback(stack.enter_context(subprocess.Popen(words, stdout=log, stderr=log)).terminate)
        eventually(lambda: docker.run("info").returncode == 0, 120, "Docker runs", explain=Path(log.name).read_text)
        yield docker


def _client_environment(config: Path) -> dict[str, str]:
    """Give the client a configuration of its own, so that no context or proxy of this account applies."""
    (config / "cli-plugins").mkdir(parents=True)
    (config / "cli-plugins" / "docker-compose").symlink_to(conda(COMPOSE) / "docker-compose")
    return {"PATH": os.environ["PATH"], "HOME": str(config), "DOCKER_CONFIG": str(config), "DOCKER_HOST": SOCKET}


def _remove_cgroups(name: str) -> None:
    for folder in (CGROUPS / name, *CGROUPS.glob(f"*/{name}")):
        with suppress(FileNotFoundError):
            folder.rmdir()
