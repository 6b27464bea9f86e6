"""A machine for programs that change their machine: a user namespace, with all other namespaces of its own.

Invariant: its root is an unprivileged id outside. It owns one folder and one subtree of the control groups, so it can
neither set this machine's sysctls nor move its processes. The kernel ends all that runs inside when this process ends.
Source: user_namespaces(7), cgroup_namespaces(7).
"""

import os
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.campaigns.control_groups import ROOT as CGROUPS
from tests.campaigns.control_groups import Group, control_group
from tests.harness.disks import NotHere

FIRST_ID: Final = 1_900_000_000  # above the ranges that useradd and systemd give out
IDS_COUNT: Final = 65_536
CONTROLLERS: Final = ("cpu", "cpuacct", "cpuset", "memory", "pids", "freezer", "devices", "blkio")
NAMED: Final = "name=systemd"  # containerd reports no OOM kill unless every hierarchy of the machine is mounted
CPU_SHARES: Final = 4096  # on a busy machine, all inside together weigh as much as four processes
ENVIRONMENT: Final = {"PATH": "/run/programs:/usr/sbin:/usr/bin:/sbin:/bin"}
COMMAND_SECONDS: Final = 900

# As the real root. /run is covered, so that no socket of this machine's daemons is visible inside.
_PREPARE: Final = f"""
mount -t tmpfs -o uid={FIRST_ID},gid={FIRST_ID},mode=755 none /run
mkdir /run/programs
for program; do
    touch "/run/programs/${{program##*/}}"
    mount --bind --read-only "$program" "/run/programs/${{program##*/}}"
done
mount --bind "$DISK" /var
mount -t tmpfs none /tmp
umount --recursive {CGROUPS}
exec setpriv --reuid {FIRST_ID} --regid {FIRST_ID} --clear-groups \
    unshare --user --mount --net --pid --cgroup --uts --ipc --fork --kill-child \
    sh -c 'echo created; read mapped && exec sh -ec "$BOOT"'
"""
# As root of the namespace. Its first process ends with its standard input.
_BOOT: Final = f"""
mount -t proc none /proc
mount -t sysfs none /sys
mount -t tmpfs none {CGROUPS}
for controller in {" ".join(CONTROLLERS)}; do
    mkdir {CGROUPS}/$controller
    mount -t cgroup -o $controller none {CGROUPS}/$controller
done
if grep -q {NAMED} /proc/self/cgroup; then
    mkdir {CGROUPS}/systemd
    mount -t cgroup -o none,{NAMED} none {CGROUPS}/systemd
fi
mount --make-rshared /
ln -s /run /var/run
ip link set lo up
echo booted
exec catatonit -- cat
"""


@dataclass(frozen=True)
class Machine:
    pid: int  # of its first process, as seen from outside
    disk: Path  # its /var
    group: Group

    def command(self, *words: object) -> list[str]:
        """The command line that runs a program as its root. It needs ENVIRONMENT."""
        return self.group.enter("nsenter", f"--target={self.pid}", "--all", *map(str, words))

    def run(self, *words: object, stdin: Path = Path(os.devnull)) -> str:
        with stdin.open("rb") as source:
            done = subprocess.run(
                self.command(*words),
                stdin=source,
                env=ENVIRONMENT,
                capture_output=True,
                text=True,
                timeout=COMMAND_SECONDS,
                check=False,
            )
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return done.stdout

    def write(self, path: str, text: str) -> str:
        """Create a file below its /var, and return its path inside."""
        inside = Path("/var", path)
        self.run("install", "-D", "--mode=644", os.devnull, inside)
        (self.disk / path).write_text(text)
        return str(inside)


@contextmanager
def machine(disk: Path, programs: Sequence[Path]) -> Iterator[Machine]:
    """`programs` are on its PATH, wherever they lie outside. Needs root. Raises NotHere."""
    with ExitStack() as stack:
        disk.mkdir()
        stack.callback(shutil.rmtree, disk)
        os.chown(disk, FIRST_ID, FIRST_ID)
        group = stack.enter_context(_delegated_group())
        process = subprocess.Popen(
            group.enter("unshare", "--mount", "sh", "-ec", _PREPARE, "sh", *map(str, programs)),
            env={**ENVIRONMENT, "DISK": str(disk), "BOOT": _BOOT},
            cwd="/",
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
        )
        stack.enter_context(process)
        _expect(process, "created")
        for name in ("uid_map", "gid_map"):
            Path(f"/proc/{process.pid}/{name}").write_text(f"0 {FIRST_ID} {IDS_COUNT}\n")
        print(file=process.stdin, flush=True)
        _expect(process, "booted")
        yield Machine(int(Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()), disk, group)


@contextmanager
def _delegated_group() -> Iterator[Group]:
    # LIMIT: version 2 would need its controllers enabled in the parents, which belong to the machine.
    if not all((CGROUPS / name).is_dir() and not (CGROUPS / name).is_symlink() for name in CONTROLLERS):
        raise NotHere(f"needs control groups of version 1, with a hierarchy for each of {', '.join(CONTROLLERS)}")
    with control_group(*CONTROLLERS, NAMED) as group:
        folders = dict(zip(CONTROLLERS, group.folders, strict=False))
        (folders["cpu"] / "cpu.shares").write_text(str(CPU_SHARES))
        for name in ("cpuset.cpus", "cpuset.mems"):  # a new cpuset is empty, and takes no process
            (folders["cpuset"] / name).write_text((folders["cpuset"].parent / name).read_text())
        for folder in group.folders:
            for path in (folder, folder / "cgroup.procs", folder / "tasks"):
                os.chown(path, FIRST_ID, FIRST_ID)
        yield group


def _expect(process: subprocess.Popen[str], word: str) -> None:
    assert process.stdout is not None
    if (line := process.stdout.readline().strip()) != word:
        raise NotHere(f"a user namespace cannot be set up here: {line}")
