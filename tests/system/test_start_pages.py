"""The commands of the README and of docs/start/ work as they are printed, with their default ports and paths.

Each machine has its own network, host name, home directory, /srv and /mnt. The lines that install mys3d are run by
`make installs`, those for containers by `make image-test`, and those about MinIO by `make from-minio`.
"""

import json
import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from mys3d.bench.network import Switch, inside, private_namespaces, run_tool
from mys3d.errors import Unavailable
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.system.pages import DOCS, blocks_of

pytestmark = pytest.mark.slow

ROOT = DOCS.parent
PRIVATE = ("srv", "mnt", "var/lib")  # /var/lib has root's list of the machine's nodes
ENTER = f'hostname "$1" && for d in {" ".join(PRIVATE)}; do mount --rbind $d /$d || exit; done; exec bash -ec "$2"'


class Machines:
    def __init__(self, folder: Path, ending: ExitStack) -> None:
        self.folder, self._ending, self._switch = folder, ending, Switch()
        keyboard, self._terminal = os.openpty()  # in a script, commands that change something need --data
        for descriptor in (keyboard, self._terminal):
            ending.callback(os.close, descriptor)

    def home(self, machine: str) -> Path:
        home = self.folder / machine
        if machine not in self._switch.addresses:
            self._switch.add_machine(machine)
            run_tool("ip", "-n", machine, "route", "add", "default", "dev", self._switch.ports[machine].machine.device)
            for path in (*PRIVATE, "srv/s3"):
                (home / path).mkdir(parents=True)
        return home

    def run(self, machine: str, commands: str) -> str:
        pipes = {"stdin": self._terminal, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        with self._spawn(machine, commands, **pipes) as process:
            output, errors = process.communicate(timeout=300)
        assert process.returncode == 0, f"{commands}\n{output}{errors}"
        return output

    def serve(self, machine: str, command: str, ready: str, typed: str = "") -> None:
        """Leave a command running in a terminal of its own."""
        log = self.folder / f"{machine}.log"
        with log.open("w") as output:
            process = self._spawn(machine, command, stdin=subprocess.PIPE, stdout=output, stderr=output)
        self._ending.enter_context(process)
        self._ending.callback(lambda: process.poll() is None and os.killpg(process.pid, signal.SIGINT))
        process.stdin.write(typed)
        process.stdin.flush()
        eventually(lambda: ready in log.read_text() or process.poll() is not None, 300, f"`{command}` is ready")
        assert process.poll() is None, log.read_text()

    def _spawn(self, machine: str, commands: str, **pipes) -> subprocess.Popen[str]:
        home = self.home(machine)
        ours = ("MYS3D_", "MAKE", "XDG_", "ARGS")  # make exports the ARGS that were meant for pytest
        environment = {name: value for name, value in clean_environment().items() if not name.startswith(ours)}
        environment |= {"HOME": str(home), "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        words = [*inside(machine), "unshare", "--uts", "sh", "-c", ENTER, "sh", machine.lower(), commands]
        return subprocess.Popen(words, cwd=home, env=environment, text=True, start_new_session=True, **pipes)


@pytest.fixture
def machines(tmp_path: Path) -> Iterator[Machines]:
    with ExitStack() as ending:
        try:
            ending.enter_context(private_namespaces())
        except Unavailable as reason:
            pytest.skip(str(reason))
        yield Machines(tmp_path, ending)


def typed_lines(block: str) -> list[tuple[str, str]]:
    return re.findall(r"^(\w)\$ (.*)$", block, re.MULTILINE)


def test_the_readme(machines: Machines) -> None:
    if subprocess.run(["make", "--question", "setup"], cwd=ROOT, capture_output=True).returncode:
        pytest.skip("run `make setup` first: these machines reach no package index")
    two_commands, _container, _install, first_steps = blocks_of("../README.md", "sh")
    for path in ROOT.iterdir():
        if path.name != "mys3d-data":
            (machines.home("A") / path.name).symlink_to(path)
    machines.serve("A", two_commands.splitlines()[0], "Open the console")
    assert machines.run("A", first_steps).rstrip().endswith("README.md")


def test_the_quick_start(machines: Machines) -> None:
    start, store, kill = blocks_of("start/quick-start.md", "sh")
    machines.serve("A", start, "Open the console")
    (machines.home("A") / "example.py").write_text(*blocks_of("start/quick-start.md", "python"))
    lines = machines.run("A", f"{store}python example.py\n{kill}").splitlines()
    assert "b'hello\\n'" in lines and "hello" in lines


def test_three_machines(machines: Machines) -> None:
    *blocks, _disks = blocks_of("start/three-machines.md", "console")
    printed = ""
    for machine, command in typed_lines("".join(blocks)):
        if command.startswith(("mys3d start", "mys3d join")):
            machines.serve(machine, command, "serves S3", typed=printed)
        elif command == "mys3d status":  # the exit code is 8 until the replicas are complete
            machines.run(machine, f"for _ in $(seq 120); do {command} && exit; sleep 1; done; false")
        else:
            printed = machines.run(machine, command)
    key, secret = re.findall(r"^(?:access|secret) key +(\S+)", printed, re.MULTILINE)
    client = f"export AWS_ACCESS_KEY_ID={key} AWS_SECRET_ACCESS_KEY={secret} AWS_ENDPOINT_URL=http://127.0.0.1:9000\n"
    machines.run("B", f"{client}echo cat | aws s3 cp - s3://photos/cat")
    assert machines.run("C", f"{client}aws s3 cp s3://photos/cat -") == "cat\n"


def test_one_machine_with_four_disks(machines: Machines) -> None:
    for number in range(1, 5):
        (disk := machines.home("A") / "mnt" / f"disk{number}").mkdir()
        run_tool("mount", "-t", "tmpfs", "-o", "size=2g", "none", str(disk))
    [(machine, command)] = typed_lines(blocks_of("start/three-machines.md", "console")[-1])
    machines.serve(machine, command, "serves S3")
    assert json.loads(machines.run(machine, "mys3d status --json || true"))["survive"] == 2
