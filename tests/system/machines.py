"""Machines on loopback, and an operator who types what the product prints.        Floor: tests.

Law: a suggested command is taken from real output and split as a shell would; only a confirmation is added. Every path
has a blank in it, so that a command without quotes fails.
"""

import json
import os
import shlex
import shutil
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from click.testing import CliRunner, Result

from mys3d.cli.nodes import read_node
from mys3d.cli.root import root
from mys3d.cli.suggestions import COMMAND
from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS, Node
from tests.harness.software import TODAY, Software
from tests.harness.waiting import eventually
from tests.system.conftest import s3_client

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


class Machine(Node):
    """Its settings say where it listens and where its node lives, as those of a service do."""

    def __init__(self, name: str, home: Path, port: int) -> None:
        super().__init__(name, home / "node data", port, log_file=home / "log")
        self.home = home
        self.settings = SETTINGS | {
            "MYS3D_DATA": str(self.data), "MYS3D_STATE": str(home / "state"), "MYS3D_PORT": str(port),
            "MYS3D_BIND": "127.0.0.1", "MYS3D_ADVERTISE": "127.0.0.1",
            "MYS3D_ACCESS_KEY": ACCESS_KEY, "MYS3D_SECRET_KEY": SECRET_KEY,
        }  # fmt: skip

    def launch(self, *words: object, given: str = "") -> None:
        super().launch(*words, given=given, cwd=self.home)

    def serve(self, *words: object, given: str = "") -> None:
        """Type a command that runs a node, and wait until it serves."""
        self.launch(*words, given=given)
        self.wait_until_logged("serves S3 at")

    def refused(self, *words: object, given: str = "") -> str:
        """Type a command that would run a node and has to fail; return what it printed."""
        self.launch(*words, given=given)
        assert self.ended(START_SECONDS) != 0, self.output()
        return self.output()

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
        def explain() -> str:
            return f"{self.ask('status').output}\n{self.output()[-3000:]}"

        eventually(lambda: (status := self.status()) and statement(status), 120, what, 0.3, explain=explain)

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
