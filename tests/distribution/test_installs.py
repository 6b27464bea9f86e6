"""`make installs`: each way to install mys3d gives a store and a pytest plugin that work, without the lock.

The git URL installs the last commit, and the wheel has the files as they are.
"""

import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from mys3d import __version__
from tests.clients.cache import conda
from tests.distribution.build import WHEEL, build_python
from tests.distribution.installed import INSTALLERS, Installation, check_cluster, find_python
from tests.distribution.version import ROOT
from tests.system.pages import blocks_of
from tests.versions import pythons

pytestmark = pytest.mark.campaign

EXAMPLES = ROOT / "tests" / "testing" / "examples"
# aiobotocore accepts few versions of botocore. With it in front, a resolver has only boto3 to search through.
BESIDE = ("aiobotocore", "s3fs", "boto3", "pytest-asyncio", "pytest-xdist")


@pytest.fixture(scope="module", params=["wheel", "git"])
def source(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> str:
    if request.param == "git":
        return f"git+{ROOT.as_uri()}"
    folder = tmp_path_factory.mktemp("wheel")
    build_python(folder)
    return str(folder / WHEEL)


@pytest.mark.parametrize("version", pythons())
@pytest.mark.parametrize("installer", INSTALLERS)
def test_a_new_installation_works(tmp_path: Path, source: str, installer: str, version: str) -> None:
    python = find_python(version) or conda(f"python={version}") / "python"
    installation = Installation(tmp_path, installer, python, source)
    started = time.monotonic()
    installation.install()
    seconds = time.monotonic() - started
    assert installation.run(installation.venv / "bin" / "python", "-V").startswith(f"Python {version}.")
    check_cluster(installation)  # first, while no other package can supply a dependency that we forgot

    installation.add(*BESIDE)
    installation.check_dependencies()
    examples = Path(shutil.copytree(EXAMPLES, tmp_path / "examples", ignore=shutil.ignore_patterns("__pycache__")))
    # test_plugin_installs.py runs the example with moto, whose many requirements would slow down each resolver here.
    report = installation.run(
        installation.venv / "bin" / "pytest", "-q", "-n", "2", "--ignore=test_moto.py", folder=examples
    )
    summary = report.splitlines()[-1]
    assert "skipped" not in summary, report
    print(f"\n{installer}, Python {version}, {Path(source).name}: installed in {seconds:.0f} s; examples: {summary}")


def printed_lines() -> list[str]:
    """Those that install the command. test_plugin_installs.py has that of pytest-mys3d."""
    blocks = [*blocks_of("../README.md", "sh"), *blocks_of("start/install.md", "sh")]
    lines = {line.partition(" #")[0].strip() for block in blocks for line in block.splitlines()}
    return sorted(line for line in lines if line.startswith(INSTALLERS) and "subdirectory" not in line)


@pytest.mark.parametrize("line", printed_lines())
def test_a_printed_line_installs_the_command(tmp_path: Path, line: str) -> None:
    installation = Installation(tmp_path, line.split()[0], Path(sys.executable), source="")
    installation.run("git", "clone", "--quiet", ROOT, "clone")  # git recurses if pip clones a shallow one
    installation.run_line(line, tmp_path / "clone")
    assert installation.run(installation.program, "--version") == f"mys3d {__version__}\n"


def test_the_printed_steps_install_without_a_network(tmp_path: Path) -> None:
    (block,) = [block for block in blocks_of("start/install.md", "sh") if "--no-index" in block]
    build, *offline = block.replace("/opt/mys3d", str(tmp_path / "opt")).splitlines()
    subprocess.run(["git", "clone", "--quiet", ROOT, tmp_path / "clone"], check=True)
    subprocess.run([sys.executable, "-m", "venv", tmp_path / "builder"], check=True)
    environment = os.environ | {"PATH": f"{tmp_path / 'builder/bin'}:{os.environ['PATH']}", "PYTHONPATH": ""}
    subprocess.run(build, shell=True, cwd=tmp_path / "clone", env=environment, check=True)
    isolated = ["unshare", "--map-root-user", "--net", "sh", "-ec", "\n".join(offline)]
    subprocess.run(isolated, cwd=tmp_path / "clone", env=environment | {"PIP_FIND_LINKS": ""}, check=True)
    version = subprocess.check_output([tmp_path / "opt/bin/mys3d", "--version"], env=environment, text=True)
    assert version == f"mys3d {__version__}\n"
