"""Builds one part of a release into dist/: python -m tests.distribution.build python|images|chart.

IMAGE is the name of the images without a tag, and becomes the default of the packaged chart. ENGINE chooses docker,
podman or buildah, and BUILD has more options for its `build`. See docs/develop/releasing.md.
"""

import os
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from mys3d import __version__
from tests.clients.cache import NotInstallable, conda, python_with
from tests.distribution.engines import NoEngineError, find_engine
from tests.distribution.version import ROOT
from tests.docker.chart import CHART
from tests.outside.kubernetes import HELM

DIST: Final = ROOT / "dist"
WHEEL: Final = f"mys3d-{__version__}-py3-none-any.whl"
SOURCE_PACKAGE: Final = f"mys3d-{__version__}.tar.gz"
PLUGIN_FOLDER: Final = "mys3d/testing"  # the project pytest-mys3d
PLUGIN_WHEEL: Final = f"pytest_{WHEEL}"
PLUGIN_SOURCE_PACKAGE: Final = f"pytest_{SOURCE_PACKAGE}"
PYTHON_PACKAGES: Final = (WHEEL, SOURCE_PACKAGE, PLUGIN_WHEEL, PLUGIN_SOURCE_PACKAGE)
PACKAGED_CHART: Final = f"mys3d-{__version__}.tgz"
# Of this machine, as registries name it.
ARCHITECTURE: Final = {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())
# The tags of the images, and the options that build each.
TAGS: Final = {__version__: ()} | {f"{__version__}-{target}": ("--target", target) for target in ("test", "mc")}


def image_name() -> str:
    return os.environ.get("IMAGE") or "mys3d"


def image_archive(tag: str, architecture: str = ARCHITECTURE) -> str:
    return f"mys3d-{tag}.{architecture}.image.tar"


def python_tools() -> Path:
    """An interpreter with the modules `build` and `twine`."""
    return python_with("build==1.6.1", "twine==7.0.0")


def helm_program() -> str:
    return shutil.which("helm") or str(conda(HELM) / "helm")


def build_python(folder: Path) -> None:
    """Build both source packages, and each wheel from its own, so that a file which that lacks is missed."""
    for project in (ROOT, ROOT / PLUGIN_FOLDER):
        subprocess.run([python_tools(), "-I", "-m", "build", "--quiet", "--outdir", folder, project], check=True)


def build_images(folder: Path) -> None:
    engine, options = find_engine(), shlex.split(os.environ.get("BUILD", ""))
    for tag, target in TAGS.items():
        name = f"{image_name()}:{tag}"
        engine.build(ROOT, name, *target, "--label", f"org.opencontainers.image.version={__version__}", *options)
        engine.save(name, folder / image_archive(tag))


def build_chart(folder: Path) -> None:
    with tempfile.TemporaryDirectory() as scratch:
        chart = Path(shutil.copytree(CHART, Path(scratch) / CHART.name))
        values = (chart / "values.yaml").read_text()
        if os.environ.get("IMAGE"):
            values = re.sub(r"(?m)^(  repository: ).*", rf"\g<1>{image_name()}", values)
        (chart / "values.yaml").write_text(values)
        shutil.copy(ROOT / "LICENSE", chart)
        subprocess.run([helm_program(), "package", chart, "--destination", folder], check=True)


PARTS: Final = {"python": build_python, "images": build_images, "chart": build_chart}

if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1] not in PARTS:
        sys.exit(__doc__)
    DIST.mkdir(exist_ok=True)
    try:
        PARTS[sys.argv[1]](DIST)
    except (NoEngineError, NotInstallable, subprocess.CalledProcessError) as error:
        sys.exit(f"dist: {error}")
