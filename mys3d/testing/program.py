"""Finds the program `mys3d`, which may be installed in another Python environment than the tests."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
from dataclasses import dataclass
from typing import Final

from .errors import StoreError

PROGRAM_VARIABLE: Final = "PYTEST_MYS3D_PROGRAM"

_IS_PART_OF_MYS3D: Final = __name__.startswith("mys3d.")
_SETTINGS: Final = ("MYS3D_", "MINIO_", "S3_", "DB_BOLT")  # prefixes of the variables that configure a node
_IMPORT_PATHS: Final = ("PYTHONPATH", "PYTHONHOME")
_VERSION: Final = re.compile(r"mys3d (\d+)\.(\d+)")
_VERSION_SECONDS: Final = 60.0
_MISSING: Final = (
    "mys3d is not on the PATH: run `pipx install .` in a clone of mys3d (Linux), or name the program in "
    f"{PROGRAM_VARIABLE}"
)


@dataclass(frozen=True, slots=True)
class Program:
    """How to run mys3d."""

    command: tuple[str, ...]

    def environment(self) -> dict[str, str]:
        """Our variables without those that would configure a node, or give it the packages of another environment."""
        variables = {name: value for name, value in os.environ.items() if not name.startswith(_SETTINGS)}
        if self.command[0] != sys.executable:
            return {name: value for name, value in variables.items() if name not in _IMPORT_PATHS}
        if "PYTHONPATH" in variables:  # its entries may be relative to our working directory
            variables["PYTHONPATH"] = os.pathsep.join(map(os.path.abspath, variables["PYTHONPATH"].split(os.pathsep)))
        return variables

    def require(self, release: tuple[int, int]) -> None:
        """Raise StoreError if it is an older release. This starts a process, so call it only to explain a failure."""
        words = [*self.command, "--version"]
        done = subprocess.run(words, env=self.environment(), capture_output=True, timeout=_VERSION_SECONDS, check=False)
        version = _VERSION.match(done.stdout.decode(errors="replace"))
        if version and (int(version[1]), int(version[2])) < release:
            wanted = ".".join(map(str, release))
            raise StoreError(f"{self.command[0]} is {version[0]}, and this needs {wanted} or later: upgrade it")


def find_program(name: str = "", hint: str = "") -> Program:
    """The named program, else that of the variable, of this Python environment or of the PATH.

    Raises StoreError, whose message ends with `hint` if mys3d is not installed.
    """
    if name := name or os.environ.get(PROGRAM_VARIABLE, ""):
        path = shutil.which(os.path.expanduser(name))
        if path is None:
            raise StoreError(f"expected the program mys3d at {name}, found nothing that can be run: correct the name")
    elif _IS_PART_OF_MYS3D:
        return Program((sys.executable, "-m", "mys3d"))
    elif (path := shutil.which("mys3d", path=sysconfig.get_path("scripts")) or shutil.which("mys3d")) is None:
        raise StoreError(_MISSING + hint)
    return Program((os.path.abspath(path),))
