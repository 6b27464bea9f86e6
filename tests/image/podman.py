"""Sets up rootless Podman for an ordinary user, inside the namespaces of a Docker daemon that has a mirror."""

import os
import pwd
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import pytest

from mys3d.bench.network import run_tool
from tests.image.mirror import MIRROR

USER: Final = "nobody"
HOME: Final = Path("/run/podman-home")  # the user cannot enter pytest's directories
CONFIGURATION: Final = {
    # No systemd runs in the namespaces.
    "containers.conf": '[engine]\nruntime="runc"\ncgroup_manager="cgroupfs"\nevents_logger="file"\nlock_type="file"\n',
    "storage.conf": '[storage]\ndriver="overlay"\n',
    # A registries.conf of the user would hide the distribution's short names, such as `python`.
    "registries.conf.d/mirror.conf": (
        f'[[registry]]\nlocation="docker.io"\n[[registry.mirror]]\nlocation="{MIRROR}"\ninsecure=true\n'
    ),
}


@dataclass(frozen=True)
class Account:
    shell: tuple[str, ...]  # runs a command line as the user, for whom `docker` is Podman
    environment: dict[str, str]


@contextmanager
def rootless_podman(folder: Path) -> Iterator[Account]:
    """Make `folder` the user's HOME. Skips without Podman."""
    if not all(map(shutil.which, ("podman", "slirp4netns", "newuidmap", "runc"))):
        pytest.skip("needs Podman: apt-get install podman slirp4netns uidmap runc")
    user = pwd.getpwnam(USER)
    for name in ("bin", "run", "tmp", "net", ".config/containers/registries.conf.d"):
        (folder / name).mkdir(parents=True, mode=0o700)
    for name, text in CONFIGURATION.items():
        (folder / ".config/containers" / name).write_text(text)
    (folder / "bin/docker").symlink_to(str(shutil.which("podman")))
    (folder / "ids").write_text(f"{USER}:200000:65536\n")
    # Distributions give every user subordinate ids and the device tun, but a machine for tests may not.
    run_tool("mknod", "--mode=666", str(folder / "net/tun"), "c", "10", "200")
    run_tool("chown", "-Rh", f"{user.pw_uid}:{user.pw_gid}", str(folder))
    HOME.mkdir(exist_ok=True)
    mounts = {HOME: folder, "/etc/subuid": folder / "ids", "/etc/subgid": folder / "ids", "/dev/net": folder / "net"}
    become = ("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups")
    environment = {"HOME": str(HOME), "XDG_RUNTIME_DIR": f"{HOME}/run", "TMPDIR": f"{HOME}/tmp"}
    account = Account((*become, "bash", "-ec"), environment | {"PATH": f"{HOME}/bin:{os.defpath}:/usr/sbin"})
    with ExitStack() as stack:
        for target, source in mounts.items():
            run_tool("mount", "--bind", str(source), str(target))
            stack.callback(run_tool, "umount", "--lazy", str(target))
        # `migrate` ends the process that keeps the user's namespace.
        clean_up = [*account.shell, "podman rm --all --force --time=0; podman system migrate"]
        stack.callback(subprocess.run, clean_up, env=account.environment, cwd=HOME, capture_output=True, check=True)
        yield account
