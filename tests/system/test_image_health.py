"""The health check of the image gives the answer of `mys3d health ready`, without Python while it finds the node."""

import shlex
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.cli.failure import Exit
from tests.free_ports import free_port_run
from tests.harness.clients import AskedNode
from tests.harness.nodes import Node
from tests.harness.software import ROOT, TODAY
from tests.harness.waiting import eventually
from tests.web.certificates import write_pair

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("curl", "flock"))), reason="it needs curl and flock")


class Container:
    """A node with the variables of the image, and a `mys3d` that notes when it is run."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.node = AskedNode("n1", folder / "data", free_port_run(1))
        self.variables = {"MYS3D_DEFAULT_DATA": str(self.node.data), "MYS3D_STATE": str(folder / "state")}
        self.variables |= {"MYS3D_BIND": "127.0.0.1", "MYS3D_ADVERTISE": "127.0.0.1"}
        self._mark = folder / "python-was-started"
        (folder / "bin").mkdir()
        (folder / "bin/mys3d").write_text(f'#!/bin/sh\ntouch {self._mark}\nexec {shlex.join(TODAY.program)} "$@"\n')
        (folder / "bin/mys3d").chmod(0o755)

    def start(self, *words: object, **variables: str) -> None:
        """The check does not see the words, and so has to find the port."""
        self.variables |= variables
        self.node.launch(*words, MYS3D_PORT=str(self.node.port), **self.variables)
        self.node.wait_until_logged("serves S3")

    def expect(self, code: int, *, starts_python: bool, **variables: str) -> None:
        """The check and the command exit with this code, and print the same. On a busy machine, either may run into one
        of its time limits, so they are repeated."""
        environment = TODAY.environment(**self.variables | variables)
        environment["PATH"] = f"{self.folder / 'bin'}:{environment['PATH']}"
        seen = list[object]()

        def run(*words: str) -> tuple[int, str, str]:
            done = subprocess.run(words, env=environment, cwd=self.folder, capture_output=True, text=True, check=False)
            return done.returncode, done.stdout, done.stderr

        def is_as_expected() -> bool:
            self._mark.unlink(missing_ok=True)
            script, command = run("bash", str(ROOT / "docker/ready")), run(*TODAY.words("health", "ready"))
            seen[:] = script, command, self._mark.exists()
            return script == command and (script[0], self._mark.exists()) == (code, starts_python)

        eventually(is_as_expected, 20, f"both exit with {code}", explain=lambda: str(seen))


@pytest.fixture
def container(tmp_path: Path) -> Iterator[Container]:
    made = Container(tmp_path)
    with made.node:
        yield made


def test_a_running_node_is_asked_without_python_and_a_killed_one_is_not_ready(container: Container) -> None:
    container.start("start")
    container.expect(0, starts_python=False, http_proxy="http://127.0.0.1:1")
    container.node.kill()
    assert (container.node.data / "node.json").exists()
    container.expect(Exit.UNREACHABLE, starts_python=True)


@pytest.mark.slow
def test_a_frozen_node_is_not_ready_and_other_nodes_are_left_to_the_command(container: Container) -> None:
    container.start("server", container.folder / "disk 1", container.folder / "disk 2")
    container.expect(0, starts_python=False)
    container.expect(0, starts_python=True, MYS3D_DATA=str(container.folder / "disk 2"))
    container.expect(Exit.NOT_FOUND, starts_python=True, MYS3D_DATA=str(container.folder / "nowhere"))
    container.expect(Exit.NOT_FOUND, starts_python=True, MYS3D_PROFILE="unknown", HOME=str(container.folder))
    container.node.send(signal.SIGSTOP)
    container.expect(Exit.DEGRADED, starts_python=False)


@pytest.mark.slow
def test_a_configuration_file_names_the_directory_and_a_certificate_that_must_be_shown(container: Container) -> None:
    folder = container.folder
    write_pair(folder / "chain.pem", folder / "key.pem")
    (folder / "my.toml").write_text(
        f'[node]\ndata = "{folder}/elsewhere"\n[admin]\ntls = true\n'
        f'[s3]\ncertificate = "{folder}/chain.pem"\ncertificate_key = "{folder}/key.pem"\n'
    )
    container.start("start", MYS3D_CONFIG=str(folder / "my.toml"))
    container.expect(0, starts_python=False)
    write_pair(folder / "chain.pem", folder / "another-key.pem")  # the node keeps the old pair
    container.expect(Exit.DEGRADED, starts_python=True)


@pytest.mark.slow
def test_a_temporary_node_with_a_certificate_of_its_own_is_found(container: Container) -> None:
    container.start("start", MYS3D_TEMPORARY="1", MYS3D_ADMIN_TLS="true", TMPDIR=str(container.folder))
    container.expect(0, starts_python=False)


@pytest.mark.slow
def test_a_node_without_a_majority_is_not_ready(container: Container) -> None:
    container.start("start")
    state = {"MYS3D_STATE": str(container.folder / "state of n2")}
    with Node("n2", container.folder / "n2", free_port_run(1), settings=state) as second:
        second.start(token=TODAY.say("token", data=container.node.data).strip())
        second.wait_until_logged("serves S3")
        with Node("n3", container.folder / "n3", free_port_run(1), settings=state) as third:
            third.start(token=TODAY.say("token", data=container.node.data).strip())
            third.wait_until_logged("serves S3")
            eventually(
                lambda: sum(each["role"] != "learner" for each in container.node.status()["nodes"]) == 3, 60, "all vote"
            )
    container.expect(Exit.DEGRADED, starts_python=False)
