"""The operator's machines, disks and clocks, and the transcript of all that is done to them.

Invariant: it runs in mount and network namespaces of its own, so its ports are fixed and its disks vanish with it.
"""

import json
import os
import shlex
import signal
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from tests.harness.clocks import shifted_clock
from tests.harness.nodes import TIED_TO_PIPE, Node
from tests.harness.software import Software
from tests.harness.waiting import NotInTime, eventually
from tests.operator.s3 import ACCESS_KEY, SECRET_KEY, Client

FIRST_PORT: Final = 9000
READY_SECONDS: Final = 120.0
DOUBTFUL_SECONDS: Final = 25.0  # the wait for nodes that have a reason not to serve
USAGE: Final = 2
REFUSED: Final = 7  # the exit code after which nothing has happened
NO_ANSWER: Final = 124  # as the exit code of timeout(1)


@dataclass(slots=True)
class Disk:
    """A file system in memory that keeps its contents while it is not mounted at `path`."""

    path: Path
    is_ssd: bool = False
    may_hold_metadata: bool = True  # False: it is an SSD, and no plan has said that it gets the metadata


@dataclass(eq=False)
class Machine:
    node: Node
    disks: list[Disk]
    spares: list[Disk] = field(default_factory=list)
    error_seconds: int = 0  # of its clock

    @property
    def name(self) -> str:
        return self.node.name

    @property
    def level(self) -> float:
        return level_of(self.node.software)


def level_of(software: Software) -> float:
    return software.release.level if software.release else float("inf")


class Site:
    def __init__(self, top: Path) -> None:
        self.top = top
        self.skipped_seconds = 0  # the true time is this far ahead of the clock of the computer that plays the history
        self.has_settable_clocks = False  # the clock of a node can be set while it runs
        self._machines: list[Machine] = []
        self._began = time.monotonic()

    def now(self) -> float:
        return time.time() + self.skipped_seconds

    def note(self, line: str) -> None:
        print(f"{time.monotonic() - self._began:4.0f} s  {line.replace(str(self.top), '')}", flush=True)

    def wait(self, seconds: float) -> None:
        """Give background jobs the time to do harm. There is no event for something that must not happen."""
        self.note(f"sleep {seconds:g}")
        time.sleep(seconds)

    def disk(self, name: str, is_ssd: bool = False) -> Disk:
        drive, disk = self.top / "drives" / name, Disk(self.top / name, is_ssd)
        drive.mkdir(parents=True)
        disk.path.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g,mode=755", name, drive], check=True)
        subprocess.run(["mount", "--bind", drive, disk.path], check=True)
        return disk

    def mount(self, disk: Disk) -> None:
        self.note(f"mount {disk.path}")
        subprocess.run(["mount", "--bind", self.top / "drives" / disk.path.name, disk.path], check=True)

    def unmount(self, disk: Disk) -> None:
        self.shell("umount", "--lazy", disk.path)

    def shell(self, *words: object) -> None:
        self.note(shlex.join(map(str, words)))
        subprocess.run(list(map(str, words)), check=True)

    def machine(self, software: Software, disks: Sequence[Disk] = (), name: str = "") -> Machine:
        """A machine with these disks, or with a new one. With the `name` of another, it is a second node there."""
        name = name or f"n{len(self._machines) + 1}"
        disks = list(disks) or [self.disk(f"{name}-hdd1")]
        port = FIRST_PORT + 10 * len(self._machines)
        # A session of its own lets a power cut reach the children of the node.
        node = Node(name, disks[0].path, port, software, wrapper=["setsid"], log_file=self.top / f"{port}.log")
        node.disks = [disk.path for disk in disks] if len(disks) > 1 else ()
        (self.top / name).mkdir(exist_ok=True)
        self._machines.append(Machine(node, disks))
        return self._machines[-1]

    def client(self, machine: Machine) -> Client:
        return Client(machine.node.port, self.skipped_seconds + machine.error_seconds)

    def boot(self, machine: Machine, *options: str, token: str | None = None) -> None:
        settings = self._settings(machine)
        if self.has_settable_clocks:  # without FAKETIME, libfaketime follows a file in the home directory
            settings |= shifted_clock(1) | {"FAKETIME_CACHE_DURATION": "1"}
            del settings["FAKETIME"]
            self.set_clock(machine)
        machine.node.start(*options, token=token, **settings)
        words = [str(word) for word in machine.node.process.args]
        words = ["TOKEN" if word == token else word for word in words[words.index("mys3d") + 1 :]]
        self.note(f"{self._prompt(machine)} {shlex.join(word for word in words if word != TIED_TO_PIPE)} &")

    def set_clock(self, machine: Machine) -> None:
        """Give its node the present error within 2 s. The monotonic clock stays."""
        (new := self.top / machine.name / "clock").write_text(f"{self.skipped_seconds + machine.error_seconds:+d}\n")
        new.replace(new.with_name(".faketimerc"))

    def serves(self, machine: Machine, seconds: float = READY_SECONDS) -> bool:
        node = machine.node
        with suppress(NotInTime):
            eventually(lambda: not node.is_running or node.is_ready(), seconds, "it serves or ends", 0.2)
        if is_ready := node.is_running and node.is_ready():
            return is_ready
        self.note(f"# {machine.name} does not serve:{_quoted(node.output(), 6)}")
        return False

    def halt(self, machines: Sequence[Machine], is_power_cut: bool = False) -> None:
        running = [machine for machine in machines if machine.node.is_running]
        for machine in running:
            self.note(f"{machine.name}$ kill {'-KILL' if is_power_cut else '-TERM'} %mys3d")
            if is_power_cut:
                os.killpg(machine.node.pid, signal.SIGKILL)
            else:
                machine.node.send(signal.SIGTERM)
        for machine in running:
            machine.node.ended(READY_SECONDS)

    def run(self, machine: Machine, *words: object, is_quiet: bool = False, seconds: float = 120) -> tuple[int, str]:
        """Type a command on a machine. Returns its exit code and its output, which for JSON is only stdout."""
        try:
            done = machine.node.software.run(*words, timeout=seconds, **self._settings(machine))
            code, output = done.returncode, done.stdout + ("" if "--json" in words and done.stdout else done.stderr)
        except subprocess.TimeoutExpired:
            code, output = NO_ANSWER, f"interrupted after {seconds:g} s"
        if not is_quiet:
            result = f"  # exit {code}{_quoted(output, 4)}" if code else ""
            self.note(f"{self._prompt(machine)} {shlex.join(map(str, words))}{result}")
        return code, output

    def ask(self, machine: Machine, *words: object, **options: Any) -> tuple[int, str]:
        """As `run`, for the node of the machine."""
        return self.run(machine, *words, "--data", machine.node.data, **options)

    def look(self, machine: Machine, *words: object) -> Any:
        """What a command that changes nothing prints as JSON. None: it was refused."""
        code, output = self.run(machine, *words, "--json", is_quiet=True)
        return json.loads(output) if code in (0, 8) and output.startswith(("{", "[")) else None

    def status(self, machine: Machine) -> dict[str, Any]:
        return self.look(machine, "status", "--data", machine.node.data) or {"health": "unknown", "problems": []}

    def close(self) -> None:
        for machine in self._machines:
            if machine.node.is_running:
                os.killpg(machine.node.pid, signal.SIGKILL)
            machine.node.kill()

    def _settings(self, machine: Machine) -> dict[str, str]:
        home = self.top / machine.name
        settings = {"HOME": str(home), "TMPDIR": str(self.top), "COLUMNS": "200"}
        settings |= {"MYS3D_ACCESS_KEY": ACCESS_KEY, "MYS3D_SECRET_KEY": SECRET_KEY}
        settings |= {"AWS_ACCESS_KEY_ID": ACCESS_KEY, "AWS_SECRET_ACCESS_KEY": SECRET_KEY}
        settings |= {"BACKUP_KEYS": f"{ACCESS_KEY}:{SECRET_KEY}"}
        settings |= {"MYS3D_BIND": "127.0.0.1", "MYS3D_ADVERTISE": "127.0.0.1"}
        if machine.level >= 2:
            settings["MYS3D_STATE"] = str(home / "state")
        if machine.level >= 3:
            settings["MYS3D_GATEWAYS"] = "0"
        if machine.level >= 4:
            classes = (f"{disk.path}={'ssd' if disk.is_ssd else 'hdd'}" for disk in machine.disks + machine.spares)
            settings["MYS3D_DISK_CLASSES"] = ",".join(classes)
        return settings | self._time_settings(machine)

    def _time_settings(self, machine: Machine) -> dict[str, str]:
        """A history is too short for the default period of garbage collection."""
        return {"MYS3D_GC_PERIOD_MS": "2000"} | shifted_clock(self.skipped_seconds + machine.error_seconds)

    def _prompt(self, machine: Machine) -> str:
        shift, release = self.skipped_seconds + machine.error_seconds, machine.node.software.release
        clock = f"faketime -f {shift:+d} " if shift else ""
        return f"{machine.name}$ {clock}mys3d{f'-{release}' if release else ''}"


def _quoted(output: str, lines_count: int) -> str:
    return "".join(f"\n{'':10}# {line[:240]}" for line in output.strip().splitlines()[-lines_count:])
