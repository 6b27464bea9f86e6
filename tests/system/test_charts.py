"""The charts of a real node survive its restart."""

import json
from pathlib import Path

import pytest

from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster, start_dev


def busy_times(cluster: DevCluster) -> set[int]:
    chart = json.loads(cluster.command("admin", "history", "--json").stdout)
    return {time for time, count in zip(chart["times"], chart["requests"], strict=True) if count}


@pytest.mark.slow
def test_requests_before_a_restart_are_still_shown(tmp_path: Path) -> None:
    port = free_port_run()
    cluster = start_dev(tmp_path / "data", port, nodes=1)
    try:
        cluster.client().list_buckets()
        eventually(lambda: bool(busy_times(cluster)), 30, "the request is in the chart")
        before = busy_times(cluster)
    finally:
        cluster.stop()
    cluster = start_dev(tmp_path / "data", port, nodes=1)
    try:
        assert before <= busy_times(cluster)
    finally:
        cluster.stop()
