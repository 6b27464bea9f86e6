"""The program of a gateway."""

import subprocess
import sys

import msgspec
import pytest

from mys3d.config import Address
from mys3d.model.names import NodeId
from mys3d.node.gateways.calls import Setup
from mys3d.node.gateways.process import PROGRAM
from mys3d.node.services import S3Settings


@pytest.mark.slow
def test_it_refuses_a_node_that_runs_other_software() -> None:
    # The settings have the form of 0.13, which this software cannot decode.
    settings = S3Settings("", (), (), "", True, True, False, (), False, Address("127.0.0.1", 1), None)
    setup = msgspec.msgpack.encode(Setup(NodeId("n"), "older", settings, (), (), False, "info", "text", (0, 0, 0)))
    ended = subprocess.run([sys.executable, "-m", PROGRAM], input=setup, capture_output=True, timeout=60, check=False)
    assert ended.returncode == 1
    assert ended.stderr.endswith(b"restart the node's process\n") and ended.stderr.count(b"\n") == 1
