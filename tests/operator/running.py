"""Run histories, each as a process in namespaces of its own, so that any number can run side by side."""

import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.harness.clocks import shifted_clock
from tests.harness.disks import NotHere
from tests.harness.software import RELEASES, ROOT, THIRD, Release, clean_environment, released

HISTORY_SECONDS_MAX: Final = 1800
UNSHARE: Final = ("unshare", "--mount", "--net")


def earlier_than(judged: Release | None) -> list[Release]:
    """The releases with which a history may begin. Those before 0.12 have few of the features that it uses."""
    return [each for each in RELEASES if each.level >= THIRD.level and (judged is None or each.level < judged.level)]


def prepare(folder: Path, judged: Release | None) -> None:
    """Unpack the releases that histories need into `folder`. Raises NotHere and Missing."""
    if missing := [tool for tool in ("ip", "setpriv", "setsid", "unshare") if shutil.which(tool) is None]:
        raise NotHere(f"needs {', '.join(missing)}, which `make campaign-tools` installs")
    if os.geteuid() != 0 or subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        raise NotHere("needs root, for mount and network namespaces")
    shifted_clock(1)
    for release in filter(None, [*earlier_than(judged), judged]):
        released(release, folder / release.name)


def in_namespaces(seconds_max: int, module: str, *arguments: object) -> list[str]:
    """The command that runs a module in mount and network namespaces of its own."""
    guard = ["setpriv", "--pdeathsig", "TERM", "timeout", "--verbose", str(seconds_max)]
    return [*guard, *UNSHARE, sys.executable, "-m", module, *map(str, arguments)]


def set_up_namespaces(top: Path, usage: str) -> None:
    """The first step of such a module: it gets loopback, and a file system in memory at `top`."""
    if os.readlink("/proc/self/ns/mnt") == os.readlink(f"/proc/{os.getppid()}/ns/mnt"):
        sys.exit(f"this mounts file systems, so run it through `{usage}`")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    for folder in (top, "/dev/shm"):  # libfaketime leaves files in the latter when a process is killed
        subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "system", folder], check=True)


@dataclass(frozen=True, slots=True)
class Outcome:
    seed: int
    is_passed: bool
    transcript: str


def run_history(seed: int, releases: Path, judged: Release | None, minio: Path | None) -> Outcome:
    options = [*(["--release", judged.name] if judged else []), *(["--minio", str(minio)] if minio else [])]
    with tempfile.TemporaryDirectory(prefix="operator-") as top:
        done = subprocess.run(
            in_namespaces(HISTORY_SECONDS_MAX, "tests.operator", seed, top, releases, *options),
            cwd=ROOT, env=clean_environment(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
        )  # fmt: skip
    return Outcome(seed, done.returncode == 0, done.stdout)
