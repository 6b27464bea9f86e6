"""Runs the commands of a pod as processes in namespaces of their own, in place of a container runtime.

A pod has its own network and host name. A container has a read-only root with this machine's /usr, its volumes at their
mount paths, and the account of its security context. There are no cgroups and no process namespace.
Needs root, and is used inside `tests.campaigns.sandbox`.
"""

import re
import shlex
import subprocess
import sys
import sysconfig
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from mys3d.bench.network import run_tool

GATEWAY: Final = "10.77.0.1"  # of the bridge; the API server listens here
_BRIDGE: Final = "pods"
_SYSTEM: Final = ("/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc")


def create_bridge() -> None:
    run_tool("ip", "link", "add", _BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
    run_tool("ip", "address", "add", f"{GATEWAY}/16", "dev", _BRIDGE)
    run_tool("ip", "link", "set", _BRIDGE, "up")


class Network:
    """The network namespace of one pod. No address is used twice."""

    def __init__(self, number: int) -> None:
        self.name, self.address = f"pod{number}", f"10.77.{1 + number // 250}.{1 + number % 250}"
        run_tool("ip", "netns", "add", self.name)
        run_tool("ip", "link", "add", self.name, "type", "veth", "peer", "name", "eth0", "netns", self.name)
        run_tool("ip", "link", "set", self.name, "master", _BRIDGE, "up")
        run_tool("ip", "-n", self.name, "address", "add", f"{self.address}/16", "dev", "eth0")
        for link in ("lo", "eth0"):
            run_tool("ip", "-n", self.name, "link", "set", link, "up")

    def remove(self) -> None:
        run_tool("ip", "link", "delete", self.name)
        run_tool("ip", "netns", "delete", self.name)


@dataclass(frozen=True)
class Image:
    """What docker/Dockerfile would contain, for the source tree in `root`."""

    root: Path
    programs: Path

    @classmethod
    def of(cls, root: Path, programs: Path, *, is_broken: bool = False) -> "Image":
        """In a broken image the program ends at once."""
        programs.mkdir(parents=True)
        start = "exit 1" if is_broken else f'exec {Path(sys.executable).resolve()} -P -m mys3d "$@"'
        (programs / "mys3d").write_text(f"#!/bin/sh\n{start}\n")
        (programs / "mys3d-entrypoint").write_text((root / "docker" / "entrypoint.sh").read_text())
        for program in programs.iterdir():
            program.chmod(0o755)
        subprocess.run([sys.executable, "-m", "compileall", "-q", root / "mys3d"], check=True)
        return cls(root, programs)

    @property
    def environment(self) -> dict[str, str]:
        declared = re.search(r"^ENV ((?:.*\\\n)*.*)", (self.root / "docker" / "Dockerfile").read_text(), re.MULTILINE)
        assert declared is not None
        own = {"PATH": "/image/bin:/usr/bin:/bin:/usr/sbin", "PYTHONPATH": "/image/code:/image/packages"}
        return dict(re.findall(r"(\w+)=(\S+)", declared[1])) | own

    @property
    def mounts(self) -> dict[str, Path]:
        system = {name: Path(name) for name in (*_SYSTEM, sys.base_prefix) if Path(name).exists()}
        packages = Path(sysconfig.get_path("purelib"))
        return system | {
            "/image/bin": self.programs,
            "/image/code/mys3d": self.root / "mys3d",
            "/image/packages": packages,
        }


@dataclass(frozen=True)
class Container:
    """How to start one container."""

    root: Path  # an empty directory
    network: Network
    host_name: str
    user: int
    read_only: Mapping[str, Path]  # by the path inside
    writable: Mapping[str, Path]
    environment: Mapping[str, str]

    def start(self, command: Sequence[str], log: Path) -> subprocess.Popen[bytes]:
        """The process that is returned becomes the command, and leads a process group."""
        root = shlex.quote(str(self.root))
        lines = [f"mount -t tmpfs -o mode=755 none {root}", f"hostname {self.host_name}"]
        for inside, source in {**self.read_only, **self.writable}.items():
            target = shlex.quote(f"{self.root}{inside}")
            option = "-o ro" if inside in self.read_only else ""
            lines += [
                f"[ -e {target} ] || mkdir -p {target}",
                f"mount --bind {option} {shlex.quote(str(source))} {target}",
            ]
        for name in ("dev", "proc"):
            lines += [f"mkdir {root}/{name}", f"mount --rbind /{name} {root}/{name}"]
        lines += [f"mount -o remount,bind,ro {root}", f'exec chroot {root} "$@"']
        namespaces = ["nsenter", f"--net=/run/netns/{self.network.name}", "unshare", "--mount", "--uts"]
        with log.open("ab") as output:
            return subprocess.Popen(
                [*namespaces, "sh", "-ec", "\n".join(lines), "-", *self._as_user(command)],
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                start_new_session=True,
            )

    def execute(self, pid: int, command: Sequence[str], stdin: str = "") -> subprocess.CompletedProcess[str]:
        """Run a command beside the process `pid`, as `kubectl exec` and probes do."""
        enter = ["nsenter", f"--target={pid}", "--net", "--mount", "--uts", "--root", "--wd"]
        words = [*enter, *self._as_user(command)]
        return subprocess.run(
            words,
            env=self.environment,
            input=stdin,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
            start_new_session=True,
        )

    def _as_user(self, command: Sequence[str]) -> list[str]:
        account = [f"--reuid={self.user}", f"--regid={self.user}", "--clear-groups", "--no-new-privs"]
        return ["setpriv", *account, "--pdeathsig=KILL", *command]

    def has_started(self, pid: int) -> bool:
        """True once the process has its root and its account."""
        try:
            return f"Uid:\t{self.user}\t" in Path(f"/proc/{pid}/status").read_text()
        except OSError:
            return False
