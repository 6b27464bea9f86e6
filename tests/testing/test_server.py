"""The process and the ports of a store for tests."""

import os
import signal
import socket
import subprocess
import sys
from contextlib import closing

import pytest

from mys3d.testing.free_ports import HOST, _is_free
from mys3d.testing.server import wait_for
from mys3d.testing.store import single_node


@pytest.mark.slow
def test_a_new_start_keeps_its_port_unless_another_program_took_it() -> None:
    with closing(single_node()) as server:
        server.start()
        port, directory = server.port, server.directory
        server.start()
        assert server.port == port and not directory.exists()
        server.stop()
        with socket.create_server((HOST, port)):
            server.start()
            assert server.port != port and server.is_running


@pytest.mark.slow
def test_a_store_ends_when_the_tests_are_killed(tmp_path) -> None:
    program = "import mys3d.testing as t\nwith t.temporary_store() as s: print(s.endpoint, flush=True); input()"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(
        [sys.executable, "-c", program], env=os.environ | {"TMPDIR": str(tmp_path)}, **pipes
    ) as tests:
        port = int(tests.stdout.readline().rpartition(b":")[2])
        tests.send_signal(signal.SIGKILL)
    assert wait_for(lambda: _is_free(port) and not [*tmp_path.glob("*/mys3d-*")])
