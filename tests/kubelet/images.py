"""The images that a worker needs, as archives: ours, and the one that holds a pod's namespaces."""

import os
import shlex
import shutil
import subprocess
from pathlib import Path
from typing import Final

from mys3d import __version__
from tests.harness.disks import NotHere
from tests.harness.software import ROOT
from tests.kubelet.worker import PAUSE_IMAGE

IMAGE: Final = f"docker.io/library/mys3d:{__version__}"  # what the chart's default values name
_BUILT: Final = "localhost/mys3d-kubelet"
_MISSING_PREREQUISITE: Final = 77


def node_archive(folder: Path, *, is_quick: bool = False) -> Path:
    """Build docker/Dockerfile from the working tree. Layers that have not changed are reused. Raises NotHere.

    `is_quick`: only install the package again, in the image of the last full build.
    """
    target = f"docker-archive:{folder}/node.tar:{IMAGE}"
    if is_quick:
        options = ["--format=docker", "--isolation=chroot", "--network=host", "--pull-never"]
        _buildah("build", *options, "-f", "tests/kubelet/update.Dockerfile", "-t", target, ".")
        return folder / "node.tar"
    options = ["--layers", "--no-cache=false", *shlex.split(os.environ.get("BUILD", ""))]
    words = ["sh", "tests/image/build.sh", _BUILT, *options]
    done = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode == _MISSING_PREREQUISITE:
        raise NotHere(done.stderr.strip().splitlines()[-1])
    assert done.returncode == 0, done.stdout + done.stderr
    _buildah("push", _BUILT, target)
    return folder / "node.tar"


def pause_archive(folder: Path) -> Path:
    """An image of catatonit alone, which is linked statically and can do nothing but wait."""
    program = shutil.which("catatonit")
    assert program
    container = _buildah("from", "scratch")
    try:
        _buildah("copy", container, program, "/catatonit")
        _buildah("config", "--user=65535:65535", '--entrypoint=["/catatonit", "-P"]', container)
        _buildah("commit", container, f"docker-archive:{folder}/pause.tar:{PAUSE_IMAGE}")
    finally:
        _buildah("rm", container)
    return folder / "pause.tar"


def _buildah(*words: str) -> str:
    done = subprocess.run(["buildah", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stderr}"
    return done.stdout.strip()
