"""`make installs`: pytest-mys3d changes no package of an old project, and the manual's examples pass there.

The server is that of our own environment. The git URL installs the last commit, and the packages have the files as
they are.
"""

import re
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.testing import temporary_store
from tests.clients.cache import conda
from tests.distribution.build import PLUGIN_FOLDER, PLUGIN_SOURCE_PACKAGE, PLUGIN_WHEEL, WHEEL, build_python
from tests.distribution.installed import Installation, find_python
from tests.distribution.version import ROOT
from tests.harness.software import FOURTH, THIRD, released
from tests.system.pages import blocks_of

pytestmark = pytest.mark.campaign

OLD = ("boto3==1.34.*", "click==8.1.*", "trio==0.25.*", "cryptography==42.*", "numpy==1.26.*", "flask==2.3.*")
PROGRAM = Path(sys.executable).with_name("mys3d")
WITHOUT_CLUSTER = ("test_bucket.py", "test_shared_data.py")


class Project:
    """A new environment with some packages, and the examples of the manual."""

    def __init__(self, home: Path, version: str, *packages: str) -> None:
        python = find_python(version) or conda(f"python={version}") / "python"
        self._installation = Installation(home, "pip", python, packages[0])
        self._installation.run(python, "-m", "venv", self._installation.venv)
        self._installation.add(*packages)
        ignored = shutil.ignore_patterns("__pycache__", "test_asyncio.py", "test_s3fs.py")  # not of the manual
        self.examples = Path(shutil.copytree(ROOT / "tests/testing/examples", home / "examples", ignore=ignored))

    def shell(self, line: str, *, has_server: bool = True) -> str:
        """Run it with the environment active. `has_server`: the PATH has our mys3d, as after pipx."""
        tools = self._installation.home / "tools"
        if not tools.exists():
            tools.mkdir()
            (tools / "mys3d").symlink_to(PROGRAM)
        path = [self._installation.venv / "bin", *([tools] if has_server else []), "/usr/bin", "/bin"]
        variables = f"PATH={':'.join(map(str, path))}", f"REPOSITORY={ROOT.as_uri()}"
        return self._installation.run("env", *variables, "bash", "-c", line, folder=self.examples)

    def packages(self) -> set[str]:
        return set(self.shell("pip list --format=freeze").splitlines())

    def count_passed(self, *arguments: str, has_server: bool = True) -> int:
        summary = self.shell(f"pytest -q {' '.join(arguments)}", has_server=has_server).splitlines()[-1]
        assert "skipped" not in summary
        return int(summary.split()[0])


@pytest.fixture(scope="module")
def dist(tmp_path_factory: pytest.TempPathFactory) -> Path:
    build_python(folder := tmp_path_factory.mktemp("dist"))
    return folder


@pytest.fixture(scope="module")
def old_packages(tmp_path_factory: pytest.TempPathFactory) -> Project:
    return Project(tmp_path_factory.mktemp("old"), "3.11", *OLD, "moto[server]", "pytest", "pytest-xdist")


@pytest.fixture
def old(old_packages: Project) -> Iterator[Project]:
    yield old_packages
    old_packages.shell("pip uninstall --yes pytest-mys3d")


@pytest.fixture(scope="module")
def attached() -> Iterator[str]:
    with temporary_store() as store:
        yield f"--mys3d-endpoint={store.endpoint}"


@pytest.mark.parametrize("source", ["wheel", "sdist", "git"])
def test_an_old_project_keeps_its_packages_and_passes_the_examples(old, dist, attached, source: str) -> None:
    (printed,) = [
        line for block in blocks_of("start/install.md", "sh") for line in block.splitlines() if PLUGIN_FOLDER in line
    ]
    files = {"wheel": PLUGIN_WHEEL, "sdist": PLUGIN_SOURCE_PACKAGE}
    before = old.packages()
    old.shell(printed if source == "git" else f"pip install {dist / files[source]}")
    assert [each.partition("==")[0].replace("_", "-") for each in old.packages() ^ before] == ["pytest-mys3d"]
    for workers in ("-n0", "-n2"):
        assert old.count_passed(workers) == 7
        assert old.count_passed(workers, attached, *WITHOUT_CLUSTER, "test_moto.py", has_server=False) == 3


def test_without_a_server_one_line_says_how_to_get_one(old, dist) -> None:
    old.shell(f"pip install {dist / PLUGIN_WHEEL}")
    lines = old.shell("! pytest -q test_bucket.py", has_server=False).splitlines()
    assert lines[3].startswith("mys3d is not on the PATH: run `pipx install") and "short test summary" in lines[4]
    assert old.count_passed(f"--mys3d-program={PROGRAM}", "test_bucket.py", has_server=False) == 1


def test_a_server_of_an_earlier_release_works_or_is_said_to_be_too_old(old, dist, tmp_path) -> None:
    old.shell(f"pip install {dist / PLUGIN_WHEEL}")
    options = {}
    for release in (THIRD, FOURTH):
        root = released(release, tmp_path / release.name).root
        (root / "run").write_text(f'#!/bin/sh\nPYTHONPATH={root} exec {sys.executable} -m mys3d "$@"\n')
        (root / "run").chmod(0o755)
        options[release] = f"--mys3d-program={root / 'run'}"
    assert old.count_passed(options[FOURTH], *WITHOUT_CLUSTER) == 2
    assert "is mys3d 0.13, and this needs 0.14" in old.shell(f"! pytest {options[FOURTH]} test_failures.py")
    assert "a release of mys3d before 0.13" in old.shell(f"! pytest {options[THIRD]} test_bucket.py")


def test_the_oldest_python_and_pytest_pass_the_examples(tmp_path, dist, attached) -> None:
    project = Project(tmp_path, "3.10", "pytest==6.2.5", "boto3", str(dist / PLUGIN_WHEEL))
    assert project.count_passed("--ignore=test_moto.py") == 6
    assert project.count_passed(attached, *WITHOUT_CLUSTER, has_server=False) == 2


@pytest.mark.parametrize("order", [("mys3d", "pytest-mys3d"), ("pytest-mys3d", "mys3d")], ids="-then-".join)
def test_both_distributions_are_one_plugin_and_either_may_go(tmp_path, dist, order: tuple[str, str]) -> None:
    wheels = {"mys3d": dist / WHEEL, "pytest-mys3d": dist / PLUGIN_WHEEL}
    project = Project(tmp_path, "3.11", str(wheels[order[0]]), "pytest", "boto3")
    project.shell(f"pip install {wheels[order[1]]}")
    first, second = (set(project.shell(f"pip show --files {name}").partition("Files:")[2].split()) for name in order)
    assert first and second and not first & second
    assert len(re.findall(r"^mys3d -- ", project.shell("pytest --fixtures test_bucket.py"), re.MULTILINE)) == 1
    assert project.count_passed("test_bucket.py", has_server=False) == 1
    assert "fixture 'mys3d' not found" in project.shell("! pytest -p no:mys3d test_bucket.py")
    project.shell(f"pip uninstall --yes {order[0]}")
    assert project.count_passed("test_bucket.py", has_server=order[0] == "mys3d") == 1
