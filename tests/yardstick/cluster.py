"""Three real nodes on free loopback ports, for as long as a run of the yardstick lasts.        Floor: tests."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.free_ports import free_port_run
from tests.harness.nodes import Node

START_SECONDS = 300.0
NODES = 3


@contextmanager
def cluster(place: Path) -> Iterator[dict[str, Any]]:
    """Run `mys3d dev` with its data below `place`; gives what its ready file says."""
    supervisor = Node("mys3d dev", place / "data", free_port_run(NODES), log_file=place / "cluster.log")
    facts = supervisor.start_dev(NODES, START_SECONDS, MYS3D_GATEWAYS=os.environ.get("MYS3D_GATEWAYS", "auto"))
    try:
        yield facts
    finally:
        with suppress(subprocess.TimeoutExpired):
            supervisor.interrupt()
