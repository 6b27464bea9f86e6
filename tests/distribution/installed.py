"""Installs mys3d outside the checkout as a user would, with the newest dependencies, and uses it."""

import os
import re
import shutil
import subprocess
import sys
import urllib.request
from dataclasses import dataclass
from pathlib import Path
from typing import Final
from urllib.parse import urlencode, urljoin

from mys3d import __version__
from tests.clients.cache import python_with
from tests.distribution.version import ROOT
from tests.free_ports import free_port_run
from tests.harness.software import Software, clean_environment
from tests.system.conftest import DevCluster, start_dev

INSTALLERS: Final = ("pip", "pipx", "uv")
_UV: Final = "uv==0.13.15"
_PIPX: Final = "pipx==1.21.8"
_COMMAND_SECONDS: Final = 900
# Without these, Python finds the checkout or our own environment. It may keep bytecode, as it does for users.
_OURS: Final = ("PYTHON", "PYTEST_", "VIRTUAL_ENV")


@dataclass(frozen=True)
class Installation:
    home: Path  # an empty directory, which gets everything
    installer: str
    python: Path
    source: str  # a wheel or a git URL

    @property
    def venv(self) -> Path:
        return self.home / {"pip": "venv", "pipx": "pipx/venvs/mys3d", "uv": "uv/mys3d"}[self.installer]

    @property
    def program(self) -> Path:
        return (self.venv if self.installer == "pip" else self.home) / "bin" / "mys3d"

    @property
    def environment(self) -> dict[str, str]:
        return {name: value for name, value in clean_environment().items() if not name.startswith(_OURS)} | {
            "AWS_EC2_METADATA_DISABLED": "true",
            "PIPX_HOME": str(self.home / "pipx"),
            "PIPX_BIN_DIR": str(self.home / "bin"),
            "PIPX_MAN_DIR": str(self.home / "man"),
            "PIPX_DEFAULT_BACKEND": "pip",  # it would take uv from the PATH
            "UV_TOOL_DIR": str(self.home / "uv"),
            "UV_TOOL_BIN_DIR": str(self.home / "bin"),
            "UV_PYTHON_DOWNLOADS": "never",
        }

    def run(self, *words: str | Path, folder: Path | None = None) -> str:
        done = subprocess.run(
            words,
            cwd=folder or self.home,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=_COMMAND_SECONDS,
            check=False,
        )
        assert done.returncode == 0, f"{words}:\n{done.stdout}{done.stderr}"
        return done.stdout

    def install(self) -> None:
        if self.installer == "pip":
            self.run(self.python, "-m", "venv", self.venv)
            self.run(self.venv / "bin" / "pip", "install", self.source)
        elif self.installer == "pipx":
            self.run(python_with(_PIPX).with_name("pipx"), "install", "--python", self.python, self.source)
        else:
            self._install_with_uv()

    def add(self, *packages: str) -> None:
        """Install more packages beside mys3d."""
        if self.installer == "pip":
            self.run(self.venv / "bin" / "pip", "install", *packages)
        elif self.installer == "pipx":
            # `pipx inject` installs them one by one, so the last one would choose botocore for all.
            self.run(python_with(_PIPX).with_name("pipx"), "runpip", "mys3d", "install", *packages)
        else:
            self._install_with_uv(*(f"--with={package}" for package in packages))

    def run_line(self, line: str, clone: Path) -> None:
        """Run a line of the manual in a clone, where $REPOSITORY is its URL. pip gets an active environment."""
        if self.installer == "pip":
            self.run(self.python, "-m", "venv", self.venv)
        path = [self.venv / "bin", python_with(_UV).parent, python_with(_PIPX).parent, self.environment["PATH"]]
        variables = [f"PATH={':'.join(map(str, path))}", f"REPOSITORY={clone.as_uri()}", "PIPX_DEFAULT_BACKEND=uv"]
        self.run("env", *variables, "bash", "-c", line, folder=clone)

    def check_dependencies(self) -> None:
        """pip installs a later package even if that breaks the requirements of an earlier one."""
        self.run(python_with(_UV).with_name("uv"), "pip", "check", "--python", self.venv / "bin" / "python")

    def _install_with_uv(self, *options: str) -> None:
        self.run(python_with(_UV).with_name("uv"), "tool", "install", "--python", self.python, *options, self.source)


def find_python(version: str) -> Path | None:
    """The interpreter of this version, if it is ours or on the PATH."""
    if sys.version.startswith(f"{version}."):
        return Path(sys.executable).resolve()
    program = shutil.which(f"python{version}")
    runs = program and subprocess.run([program, "-V"], capture_output=True, check=False).returncode == 0
    return Path(program) if program and runs else None  # a shim of pyenv may be there and fail


def check_cluster(installation: Installation) -> None:
    """Start three nodes, load the console, and copy a file there and back with the AWS CLI."""
    assert installation.run(installation.program, "--version") == f"mys3d {__version__}\n"
    location = installation.run(installation.venv / "bin" / "python", "-c", "import mys3d; print(mys3d.__file__)")
    assert Path(location).is_relative_to(installation.venv)
    program = "env", "-C", str(installation.home), "-u", "PYTHONPATH", str(installation.program)
    cluster = start_dev(
        installation.home / "data", free_port_run(), software=Software(installation.home, program=program)
    )
    try:
        _check_console(cluster)
        _check_copy(cluster, installation.home)
    finally:
        cluster.stop()


def _check_console(cluster: DevCluster) -> None:
    address = cluster.node("n1")["admin"]
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    with browser.open(address, timeout=60) as response:
        sign_in = response.url.partition("?")[0]
    form = urlencode({name: cluster.facts[name] for name in ("access_key", "secret_key")}).encode()
    with browser.open(urllib.request.Request(sign_in, form, {"Origin": address}), timeout=60) as response:
        overview, page = response.url, response.read().decode()
    linked = set(re.findall(r'"static/([^"?]+)', page))
    assert {"console.css", "charts.js"} <= linked, page
    static = ROOT / "mys3d" / "console" / "static"
    for name in linked | {font.name for font in static.glob("*.woff2")}:
        with browser.open(urljoin(sign_in, f"static/{name}"), timeout=60) as response:
            assert response.read(), f"{name} of {overview}"
    with browser.open(urljoin(sign_in, "help?page=operate/backups"), timeout=60) as response:
        assert "Backup and restore" in response.read().decode()


def _check_copy(cluster: DevCluster, folder: Path) -> None:
    content, key = os.urandom(9 * 2**20), f"s3://{cluster.facts['bucket']}/file"  # two parts
    (folder / "sent").write_bytes(content)
    for source, target in ((folder / "sent", key), (key, folder / "received")):
        words = [sys.executable, "-m", "awscli", "s3", "cp", "--only-show-errors", source, target]
        subprocess.run(words, env=cluster.environment(), timeout=_COMMAND_SECONDS, check=True)
    assert (folder / "received").read_bytes() == content
