"""Serves the base image of docker/Dockerfile from a registry on loopback, so that engines build without a network.

The image is the base that Buildah has or can pull, with the packages that a build downloads.
"""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest
import yaml

from tests.clients.cache import NotInstallable, debian
from tests.distribution.servers import serving
from tests.distribution.version import ROOT
from tests.image.daemon import Docker, docker_daemon

BASE: Final = re.findall(r"^FROM (\S+) AS node$", (ROOT / "docker/Dockerfile").read_text(), re.MULTILINE)[0]
OFFLINE_BASE: Final = "localhost/mys3d-offline-base"
PORT: Final = 5000  # in the daemon's own network namespace
MIRROR: Final = f"127.0.0.1:{PORT}"


@contextmanager
def docker_with_mirror(place: Path) -> Iterator[Docker]:
    """Run a Docker daemon that pulls from the mirror. Skips where that is impossible."""
    try:
        registry = debian("docker-registry")
    except NotInstallable as reason:
        pytest.skip(str(reason))
    storage = {"filesystem": {"rootdirectory": str(place / "mirror")}}
    (place / "mirror.yml").write_text(yaml.safe_dump({"version": "0.1", "storage": storage, "http": {"addr": MIRROR}}))
    _build_offline_base()
    with (
        docker_daemon(place, f"--registry-mirror=http://{MIRROR}") as docker,
        serving(PORT, registry, "serve", place / "mirror.yml"),
    ):
        target = f"docker://{MIRROR}/library/{BASE}"
        subprocess.run(["buildah", "push", "--quiet", "--tls-verify=false", OFFLINE_BASE, target], check=True)
        yield docker
    shutil.rmtree(place / "mirror")


def _build_offline_base() -> None:
    if os.geteuid() != 0 or shutil.which("buildah") is None:
        pytest.skip("needs root and buildah: apt-get install buildah")
    if not any(_buildah(*words).returncode == 0 for words in (["inspect", "--type=image", BASE], ["pull", BASE])):
        pytest.skip(f"the base image {BASE} cannot be pulled. Make one: sh tests/image/base.sh")
    options = ["--layers", "--format=docker", "--isolation=chroot", "--network=host", "--pull-never"]
    options += [f"--build-arg=BASE={BASE}", *shlex.split(os.environ.get("BUILD", ""))]
    done = _buildah("build", *options, "-f", f"{ROOT}/tests/image/offline.Dockerfile", "-t", OFFLINE_BASE, "docker")
    assert done.returncode == 0, done.stdout + done.stderr


def _buildah(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["buildah", *words], cwd=ROOT, capture_output=True, text=True, check=False)
