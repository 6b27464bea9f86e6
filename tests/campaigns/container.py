"""A Debian system with a real systemd in a container, whose disks are loop devices. It needs `sandbox`.

The container shares the sandbox's network, which has only loopback. All that it writes goes to a RAM disk.
"""

import os
import shlex
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final, NamedTuple

from mys3d.bench.network import run_tool
from tests.campaigns import debian_systems
from tests.campaigns.control_groups import control_group
from tests.harness.disks import make_image
from tests.harness.waiting import eventually

PACKAGES: Final = (
    "systemd",
    "systemd-sysv",
    "dbus",
    "python3",
    "python3-venv",
    "mount",
    "passwd",
    "curl",
    "libstdc++6",
    "tzdata",
)
BOOT_SECONDS: Final = 180.0
COMMAND_SECONDS: Final = 600.0
DISK_BYTES: Final = 3 << 30  # sparse
_ENVIRONMENT: Final = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "HOME": "/root",
    "LANG": "C.UTF-8",
    "AWS_EC2_METADATA_DISABLED": "true",
}


class System(NamedTuple):
    root: Path
    libraries: Path


def install_system() -> System:
    """Call it outside the sandbox, since the first call downloads the packages. Raises NotInstallable."""
    debian_systems.require("systemd-nspawn")
    return System(debian_systems.installed(*PACKAGES), debian_systems.libraries("amd64"))


class Container:
    def __init__(self, system: System, folder: Path, log: Path, stack: ExitStack) -> None:
        self.root, self.log, self._folder, self._stack = folder / "root", log, folder, stack
        self._binds = [f"--bind-ro={system.libraries}:/opt/libraries"]
        self._enter = stack.enter_context(control_group("name=systemd", "")).enter
        self._process: subprocess.Popen[bytes] | None = None
        self._init = 0
        for name in ("root", "upper", "work"):
            (folder / name).mkdir()
        layers = f"lowerdir={system.root},upperdir={folder}/upper,workdir={folder}/work"
        run_tool("mount", "-t", "overlay", "-o", layers, "overlay", str(self.root))
        debian_systems.copy_source(["mys3d"], self.root / "opt/source")
        self.write("/etc/fstab", "")

    def path(self, inside: str) -> Path:
        """For files of the system disk."""
        return self.root / inside.lstrip("/")

    def write(self, inside: str, text: str, mode: int = 0o644) -> None:
        self.path(inside).parent.mkdir(parents=True, exist_ok=True)
        self.path(inside).write_text(text)
        self.path(inside).chmod(mode)

    def share(self, outside: Path, inside: str) -> None:
        self._binds.append(f"--bind-ro={outside}:{inside}")

    def add_disk(self, name: str, point: str = "") -> None:
        """An empty disk, from the next boot on. With `point` it is plugged in, and has a line in fstab."""
        image = self._folder / f"{name}.image"
        make_image(image, DISK_BYTES)
        device = run_tool("losetup", "--find", "--show", str(image)).strip()
        self._stack.enter_context(open(device, "rb"))  # noqa: SIM115 # the stack closes it
        run_tool("losetup", "--detach", device)  # which takes effect when its last user has ended
        self._binds.append(f"--bind={device}:/devices/{name}")
        if point:
            self.path(point).mkdir(parents=True)
            field = point.replace("\\", "\\134").replace(" ", "\\040")
            with self.path("/etc/fstab").open("a") as table:  # in a container, systemd ignores sources in /dev
                table.write(f"/disks/{name} {field} ext4 defaults,nofail 0 0\n")
            self.plug(name)

    def plug(self, slot: str, name: str = "") -> None:
        """Put a disk where fstab expects `slot`. That does not mount it."""
        self.path("/disks").mkdir(exist_ok=True)
        self.path(f"/disks/{slot}").symlink_to(f"/devices/{name or slot}")

    def unplug(self, *slots: str) -> None:
        """The next boot does not find them."""
        for slot in slots:
            self.path(f"/disks/{slot}").unlink()

    def install_mys3d(self, place: str) -> None:
        """As `pip install` in a new virtual environment."""
        self.run(f"python3 -m venv --without-pip {place}")
        packages = f"{place}/lib/python{debian_systems.PYTHON}/site-packages"
        self.write(f"{packages}/mys3d.pth", "/opt/source\n/opt/libraries\n")
        self.write(f"{place}/bin/mys3d", f"#!{place}/bin/python\nfrom mys3d.cli import main\nmain()\n", 0o755)

    def boot(self) -> None:
        options = ["--quiet", "--boot", "--register=no", "--keep-unit", "--console=passive", "--link-journal=no"]
        options += ["--resolv-conf=off", "--timezone=off", "--machine=box", f"--directory={self.root}", *self._binds]
        # Its locks go to a /run of this mount namespace.
        script = f"mount -t tmpfs none /run && exec systemd-nspawn {shlex.join(options)}"
        with self.log.open("ab") as log:
            words = self._enter("unshare", "--mount", "sh", "-c", script)
            self._process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        eventually(self._has_booted, BOOT_SECONDS, "the container has booted")

    def _has_booted(self) -> bool:
        assert self._process is not None and self._process.poll() is None, self.log.read_text()
        with suppress(OSError):  # its helpers come and go
            for child in Path(f"/proc/{self._process.pid}/task/{self._process.pid}/children").read_text().split():
                if Path(f"/proc/{child}/comm").read_text() == "systemd\n":
                    self._init = int(child)
                    return self.attempt("systemctl is-system-running").stdout.strip() in ("running", "degraded")
        return False

    def reboot(self) -> None:
        """systemd-nspawn ends at a reboot, for its own supervisor to start it again."""
        assert self._process is not None
        self.attempt("systemctl reboot")
        self._process.wait(BOOT_SECONDS)
        self.boot()

    def kill(self) -> None:
        if self._process is not None and self._process.poll() is None:
            if self._init:
                os.kill(self._init, 9)
            else:
                self._process.terminate()
            self._process.wait(BOOT_SECONDS)

    def attempt(self, script: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        """Run a script as root."""
        return subprocess.run(
            self._words(script), input=typed, env=_ENVIRONMENT, capture_output=True, text=True, timeout=COMMAND_SECONDS
        )

    def run(self, script: str, typed: str = "") -> str:
        """What a script prints that has to succeed."""
        done = self.attempt(script, typed)
        assert done.returncode == 0, f"{script}\n{done.stdout}{done.stderr}\n{self.journal()}"
        return done.stdout + done.stderr

    def type(self, script: str, *answers: str) -> str:
        """As `run`, on a terminal. Each answer is typed when the output stops at a question."""
        outer, inner = os.openpty()
        words, left, said = self._words(script), list(answers), ""
        with subprocess.Popen(
            words, env=_ENVIRONMENT, stdin=inner, stdout=inner, stderr=inner, start_new_session=True
        ) as shell:
            os.close(inner)
            with suppress(OSError):  # EIO: the other end was closed
                while text := os.read(outer, 65536).decode(errors="replace"):
                    said += text
                    if said.endswith(": "):
                        assert left, said
                        os.write(outer, f"{left.pop(0)}\n".encode())
            os.close(outer)
        assert shell.returncode == 0, f"{script}\n{said}\n{self.journal()}"
        return said

    def start_node(self, script: str) -> subprocess.Popen[bytes]:
        """As in a terminal of its own. Returns when the node serves."""
        before = self.log.read_text().count("serves S3 at")
        with self.log.open("ab") as log:
            words = self._words(script)
            node = subprocess.Popen(
                words, env=_ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True
            )
        self._stack.callback(lambda: (self.kill(), node.wait()))

        def serves() -> bool:
            assert node.poll() is None, self.log.read_text()
            return self.log.read_text().count("serves S3 at") > before

        eventually(serves, BOOT_SECONDS, "the node serves")
        return node

    def journal(self) -> str:
        return self.attempt("journalctl --no-pager --lines=40 -u mys3d").stdout

    def _words(self, script: str) -> list[str]:
        return ["nsenter", f"--target={self._init}", "--all", "bash", "-c", f"set -e; cd /root\n{script}"]


@contextmanager
def container(system: System, folder: Path, log: Path) -> Iterator[Container]:
    """It has not booted yet. Raises NotHere."""
    with ExitStack() as stack:
        made = Container(system, folder, log, stack)
        stack.callback(made.kill)
        yield made
