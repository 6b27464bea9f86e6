"""A node on a system that lacks the calls of Linux. LIMIT: macOS is simulated, by taking them away."""

import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.harness.nodes import TIED_TO_PIPE, Node
from tests.harness.software import TODAY

PROGRAM = """
import fcntl, os, socket, sys
LACKING = {
    os: "fdatasync posix_fallocate posix_fadvise RWF_NOWAIT RWF_DSYNC RWF_HIPRI copy_file_range memfd_create eventfd "
        "splice pipe2 sched_getaffinity sched_setaffinity O_TMPFILE O_DIRECT O_PATH getrandom",
    socket: "TCP_USER_TIMEOUT TCP_QUICKACK SO_PEERCRED SO_PASSCRED",
}
for module, names in LACKING.items():
    for name in names.split():
        if hasattr(module, name):
            delattr(module, name)
            module.__all__ = [each for each in module.__all__ if each != name]
FULL_SYNC, real = 51, fcntl.fcntl
fcntl.F_FULLFSYNC = FULL_SYNC
fcntl.fcntl = lambda fd, command, *rest: os.fsync(fd) or 0 if command == FULL_SYNC else real(fd, command, *rest)
sys.argv[0] = "mys3d"
from mys3d.cli import main
main()
"""


@pytest.mark.slow
def test_a_node_serves_and_keeps_its_data_with_the_calls_of_macos(tools: Any, tmp_path: Path) -> None:
    data, port = tmp_path / "data", tools.free_port_run(1)
    words = ["start", "--data", str(data), "--port", str(port), "--bind", "127.0.0.1", "--bucket", "kept", TIED_TO_PIPE]
    secrets = {"MYS3D_ACCESS_KEY": "ROOTKEY", "MYS3D_SECRET_KEY": "root-secret-key"}
    client = tools.s3_client(f"http://127.0.0.1:{port}", secrets["MYS3D_ACCESS_KEY"], secrets["MYS3D_SECRET_KEY"])
    node = Node("n1", data, port, replace(TODAY, program=(sys.executable, "-c", PROGRAM)))
    for is_again in (False, True):
        with node:  # it is killed, as by a crash
            node.launch(*words, **secrets)
            node.wait_until_logged("serves S3", 60)
            if is_again:
                assert client.get_object(Bucket="kept", Key="a")["Body"].read() == b"x" * 100_000
            client.put_object(Bucket="kept", Key="a", Body=b"x" * 100_000)
