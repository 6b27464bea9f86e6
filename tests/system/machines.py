"""Machines on loopback, and an operator who types what the product prints.        Floor: tests.

Law: a suggested command is taken from real output and split as a shell would; only a confirmation is added. Every path
has a blank in it, so that a command without quotes fails.
"""

import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result

from mys3d.cli.nodes import read_node
from mys3d.cli.root import root
from mys3d.cli.suggestions import COMMAND
from tests.free_ports import free_port_run
from tests.released.software import TODAY, Software
from tests.system.conftest import START_SECONDS, eventually, s3_client

ACCESS_KEY, SECRET_KEY, BUCKET = "ROOTKEY", "root-secret-key", "kept"
SETTINGS = {"MYS3D_GC_PERIOD_MS": "1000", "MYS3D_DEAD_AFTER_MS": "5000", "MYS3D_GATEWAYS": "0"}


def suggested(output: str, beginning: str) -> list[str]:
    """The words of the first command in `output` that begins so, without `mys3d`."""
    commands = [found[0] for found in COMMAND.finditer(output)]
    matching = [command for command in commands if f"{command} ".startswith(f"mys3d {beginning} ")]
    assert matching, f"`mys3d {beginning}` is not suggested in:\n{output}"
    words = shlex.split(matching[0])[1:]
    is_elsewhere = words[0] == "join" and words[-2:] == ["--data", "DIR"]  # a machine here names its own directory
    return words[:-2] if is_elsewhere else words


def typed(*words: object, given: str | None = None) -> Result:
    """Run a command that ends by itself, in this process."""
    before = os.umask(0o022)
    try:
        return CliRunner().invoke(root, [str(word) for word in words], given, prog_name="mys3d", catch_exceptions=False)
    finally:
        os.umask(before)


def done(*words: object) -> str:
    """Run a command that has to succeed; return what it printed on both streams."""
    result = typed(*words)
    assert result.exit_code == 0, f"mys3d {shlex.join(map(str, words))}: {result.output}"
    return result.output


@dataclass
class Machine:
    """Its environment says where it listens and where its node lives, as that of a service does."""

    name: str
    home: Path
    port: int
    environment: dict[str, str] = field(default_factory=dict)
    software: Software = TODAY
    process: subprocess.Popen[bytes] | None = None

    @property
    def data(self) -> Path:
        return self.home / "node data"

    def launch(self, *words: object, given: str = "") -> None:
        assert self.process is None, f"{self.name} runs already"
        own = {"MYS3D_DATA": str(self.data), "MYS3D_STATE": str(self.home / "state"), "MYS3D_PORT": str(self.port)}
        own |= {"MYS3D_BIND": "127.0.0.1", "MYS3D_ADVERTISE": "127.0.0.1"}
        own |= {"MYS3D_ACCESS_KEY": ACCESS_KEY, "MYS3D_SECRET_KEY": SECRET_KEY}
        self.home.mkdir(parents=True, exist_ok=True)
        guard = ["setpriv", "--pdeathsig", "KILL"] if shutil.which("setpriv") else []
        with (self.home / "log").open("wb") as log:
            self.process = subprocess.Popen(
                [*guard, sys.executable, "-m", "mys3d", *map(str, words)],
                env=self.software.environment() | SETTINGS | own | self.environment,
                cwd=self.home, stdin=subprocess.PIPE, stdout=log, stderr=log,
            )  # fmt: skip
        assert self.process.stdin is not None
        self.process.stdin.write(given.encode())
        self.process.stdin.close()

    def log(self) -> str:
        return (self.home / "log").read_text(errors="replace")

    def wait_until_logged(self, words: str) -> str:
        def is_logged() -> bool:
            assert self.process is not None
            has_ended = self.process.poll() is not None
            assert words in self.log() or not has_ended, f"{self.name} has ended:\n{self.log()}"
            return words in self.log()

        eventually(is_logged, START_SECONDS, f"{self.name} logs {words!r}")
        return self.log()

    def serve(self, *words: object, given: str = "") -> None:
        """Type a command that runs a node, and wait until it serves."""
        self.launch(*words, given=given)
        self.wait_until_logged("serves S3 at")

    def refused(self, *words: object, given: str = "") -> str:
        """Type a command that would run a node and has to fail; return what it printed."""
        self.launch(*words, given=given)
        assert self.ended() != 0, self.log()
        return self.log()

    def ended(self) -> int:
        assert self.process is not None
        code = self.process.wait(START_SECONDS)
        self.process = None
        return code

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        if self.process is not None:
            self.process.send_signal(number)
            self.ended()

    def kill(self) -> None:
        self.stop(signal.SIGKILL)

    def reinstall(self) -> None:
        self.kill()
        shutil.rmtree(self.home)

    def ask(self, *words: object) -> Result:
        return typed(*words, "--data", self.data)

    def refusal(self, *words: object) -> str:
        """What a command prints that has to end with another code than 0."""
        result = self.ask(*words)
        assert result.exit_code != 0, result.output
        return result.output

    def token(self) -> str:
        return done("token", "--data", self.data)

    def status(self) -> dict[str, Any]:
        found: dict[str, Any] = json.loads(self.ask("status", "--json").stdout or "{}")
        return found

    def wait_until(self, statement: Callable[[dict[str, Any]], Any], what: str) -> None:
        try:
            eventually(lambda: (status := self.status()) and statement(status), 120, what, 0.3)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.ask('status').output}\n{self.log()[-3000:]}") from error

    def wait_until_whole(self, *names: str) -> None:
        """Until exactly these are the members, and each holds and votes as it should."""

        def is_whole(status: dict[str, Any]) -> bool:
            voters_count = sum(node["role"] != "learner" for node in status["nodes"])
            return (
                status["health"] == "healthy"
                and not status["layout"]["in_transition"]
                and sorted(node["name"] for node in status["nodes"]) == sorted(names)
                and all(node["state"] == "active" for node in status["nodes"])
                and voters_count >= status["copies"]["target"] == min(len(names), 3)
            )

        for _ in range(2):  # a change of the layout begins a moment after a member became active
            self.wait_until(is_whole, f"a healthy cluster of {', '.join(names)}")

    def wait_until_missed(self, *names: str) -> None:
        silent = lambda status: {node["name"] for node in status["nodes"] if not node["reachable"]}  # noqa: E731
        self.wait_until(lambda status: silent(status) >= set(names), f"{', '.join(names)} do not answer")

    def client(self) -> Any:
        assert read_node(self.data) is not None, f"{self.name} does not run"
        return s3_client(f"http://127.0.0.1:{self.port}", ACCESS_KEY, SECRET_KEY, retries={"max_attempts": 6})


@dataclass
class Site:
    """The machines of one test, and the objects that were acknowledged."""

    folder: Path
    machines: list[Machine] = field(default_factory=list)
    bodies: dict[str, bytes] = field(default_factory=dict)

    def machine(self) -> Machine:
        name = f"n{len(self.machines) + 1}"
        self.machines.append(Machine(name, self.folder / f"machine {name}", free_port_run(1)))
        return self.machines[-1]

    def form(self, count: int, objects_count: int = 24, software: Software = TODAY) -> list[Machine]:
        """A healthy cluster with objects; each node lies in a zone of its own."""
        first, *others = machines = [self.machine() for _ in range(count)]
        for each in machines:
            each.software = software
        first.serve("start", "--name", first.name, "--zone", f"zone-{first.name}", "--bucket", BUCKET)
        for each in others:
            each.serve("join", "-", "--name", each.name, "--zone", f"zone-{each.name}", given=first.token())
        first.wait_until_whole(*[each.name for each in machines])
        self.fill(first, objects_count)
        first.wait_until_whole(*[each.name for each in machines])
        return machines

    def fill(self, machine: Machine, count: int) -> None:
        client = machine.client()
        for _ in range(count):
            key, body = f"{len(self.bodies)}", os.urandom(20_000)
            client.put_object(Bucket=BUCKET, Key=key, Body=body)
            self.bodies[key] = body

    def verify(self, machine: Machine) -> None:
        """Everything is readable, and a write succeeds."""
        self.fill(machine, 1)
        client = machine.client()
        for key, body in self.bodies.items():
            assert client.get_object(Bucket=BUCKET, Key=key)["Body"].read() == body, key

    def end(self) -> None:
        for machine in self.machines:
            machine.kill()
