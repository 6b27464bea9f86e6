"""The wheels and the source packages that `make dist-python` has built."""

import configparser
import email
import subprocess
import sys
import tarfile
import tomllib
import zipfile
from pathlib import Path

import pytest

from mys3d import __version__
from mys3d.filesystem import manual
from tests.distribution.build import (
    DIST,
    PLUGIN_FOLDER,
    PLUGIN_SOURCE_PACKAGE,
    PLUGIN_WHEEL,
    PYTHON_PACKAGES,
    SOURCE_PACKAGE,
    WHEEL,
    python_tools,
)
from tests.distribution.installed import Installation, check_cluster
from tests.distribution.version import ROOT

pytestmark = pytest.mark.campaign

INFO = f"mys3d-{__version__}.dist-info"
ONLY_OF_THE_PLUGIN = {f"{PLUGIN_FOLDER}/{name}" for name in ("pyproject.toml", "LICENSE")}


def tracked(*paths: str) -> set[str]:
    return set(subprocess.check_output(["git", "ls-files", *paths], cwd=ROOT, text=True).splitlines())


def read_from_wheel(name: str) -> str:
    with zipfile.ZipFile(DIST / WHEEL) as wheel:
        return wheel.read(name).decode()


def test_twine_accepts_all() -> None:
    subprocess.run([python_tools(), "-m", "twine", "check", "--strict", *PYTHON_PACKAGES], cwd=DIST, check=True)


def test_the_wheel_has_the_files_of_the_package_that_git_has_the_manual_and_no_others() -> None:
    """So it has the templates, translations, icons and static files of the console."""
    expected = (tracked("mys3d") - ONLY_OF_THE_PLUGIN) | {f"mys3d/manual/{name}.md" for name in manual.pages()}
    with zipfile.ZipFile(DIST / WHEEL) as wheel:
        assert {name for name in wheel.namelist() if not name.startswith(f"{INFO}/")} == expected


def test_the_source_package_has_what_builds_the_wheel_and_no_more() -> None:
    with tarfile.open(DIST / SOURCE_PACKAGE) as package:
        names = {name.removeprefix(f"mys3d-{__version__}/") for name in package.getnames()}
    assert names == tracked("mys3d", "docs") | {"LICENSE", "README.md", "pyproject.toml", "PKG-INFO", ".gitignore"}


def test_the_metadata_has_the_version_and_every_licence() -> None:
    metadata = email.message_from_string(read_from_wheel(f"{INFO}/METADATA"))
    licences = tracked("LICENSE", "mys3d/*LICENSE*") - ONLY_OF_THE_PLUGIN
    assert metadata["Version"] == __version__
    assert set(metadata.get_all("License-File", [])) == licences
    for name in licences:
        assert read_from_wheel(f"{INFO}/licenses/{name}") == (ROOT / name).read_text()


def test_the_wheel_has_the_entry_points() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    groups = configparser.ConfigParser()
    groups.read_string(read_from_wheel(f"{INFO}/entry_points.txt"))
    declared = {"console_scripts": project["scripts"], **project.get("entry-points", {})}
    assert {group: dict(groups[group]) for group in groups.sections()} == declared


def test_the_packages_of_the_plugin_have_its_modules_unchanged_and_require_only_pytest() -> None:
    sources = {Path(name).name: (ROOT / name).read_bytes() for name in tracked(PLUGIN_FOLDER)}
    with tarfile.open(DIST / PLUGIN_SOURCE_PACKAGE) as package:
        assert {Path(name).name for name in package.getnames()} == {*sources, "PKG-INFO", ".gitignore"}
    with zipfile.ZipFile(DIST / PLUGIN_WHEEL) as wheel:
        modules = {name: wheel.read(name) for name in wheel.namelist() if not name.startswith(f"pytest_{INFO}/")}
        metadata = email.message_from_bytes(wheel.read(f"pytest_{INFO}/METADATA"))
        assert wheel.read(f"pytest_{INFO}/licenses/LICENSE") == (ROOT / "LICENSE").read_bytes()
    assert modules == {f"pytest_mys3d/{name}": text for name, text in sources.items() if name.endswith(".py")}
    assert (metadata["Version"], metadata.get_all("Requires-Dist")) == (__version__, ["pytest>=6.2.5"])
    assert "pytest-mys3d" not in " ".join(
        email.message_from_string(read_from_wheel(f"{INFO}/METADATA")).get_all("Requires-Dist")
    )


def test_the_wheel_works_in_a_new_environment(tmp_path: Path) -> None:
    installation = Installation(tmp_path, "uv", Path(sys.executable).resolve(), str(DIST / WHEEL))
    installation.install()
    check_cluster(installation)
