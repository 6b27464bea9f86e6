"""`mys3d import` as a process, with a second cluster as its source."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from mys3d.cli.admin_client import ask_any
from mys3d.cli.failure import Exit
from mys3d.cli.nodes import running_nodes
from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster, start_dev

pytestmark = pytest.mark.slow


@pytest.fixture
def source(tmp_path: Path) -> Iterator[DevCluster]:
    cluster = start_dev(tmp_path / "source", free_port_run(1), nodes=1)
    yield cluster
    cluster.stop()


def test_it_can_be_interrupted_and_follows_through_a_restart_of_its_node(
    source: DevCluster, lone_node: DevCluster, tmp_path: Path
) -> None:
    source.client().create_bucket(Bucket="photos")
    source.client().put_object(Bucket="photos", Key="cat", Body=b"meow")
    url, log = source.node("n1")["s3"], tmp_path / "import.log"
    words = [sys.executable, "-m", "mys3d", "import", f"{url}/photos", "--yes", "--data", str(lone_node.data)]

    def start(environment: dict[str, str]) -> subprocess.Popen[bytes]:
        with log.open("wb") as file:
            return subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file)

    def wait_for(text: str) -> None:
        eventually(lambda: text in log.read_text(), START_SECONDS, f"the log has {text}")

    assert start(lone_node.environment()).wait(START_SECONDS) == Exit.FAILED
    assert "which is a key of this cluster" in log.read_text()
    itself = [lone_node.node("n1")["s3"] if word == f"{url}/photos" else word for word in words]
    refused = subprocess.run(itself, env=lone_node.environment(), capture_output=True, text=True, check=False)
    assert "belongs to this cluster" in refused.stderr and "AWS variables" not in refused.stderr

    keys = {name: source.facts[name] for name in ("access_key", "secret_key")}
    ask_any(lone_node.data, "POST", "/import-begin", {"url": url, "buckets": ["photos"], **keys})
    eventually(lambda: ask_any(lone_node.data, "POST", "/import-status")["job"]["space"], START_SECONDS, "a plan")
    (serving,) = running_nodes(source.data)
    os.kill(serving.pid, signal.SIGSTOP)  # so that the import cannot end
    try:
        interrupted = start(source.environment())
        wait_for("copying: 0 %")
        interrupted.send_signal(signal.SIGINT)
        assert interrupted.wait(START_SECONDS) == Exit.INTERRUPTED and "continues in the cluster" in log.read_text()
        following = start(source.environment())
        wait_for("continuing with the import")
        os.kill(running_nodes(lone_node.data)[0].pid, signal.SIGKILL)  # `mys3d dev` starts it again
    finally:
        os.kill(serving.pid, signal.SIGCONT)
    assert following.wait(START_SECONDS) == 0, log.read_text()
    assert lone_node.client().get_object(Bucket="photos", Key="cat")["Body"].read() == b"meow"
