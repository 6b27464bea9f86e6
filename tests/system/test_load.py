"""What a running cluster shows of its requests, with no other software."""

import json
import time
from typing import Any

import pytest

from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster


def call(cluster: DevCluster, *words: str) -> Any:
    done = cluster.command("admin", *words, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@pytest.mark.slow
def test_requests_of_each_node_are_seen_from_any(shared_cluster: DevCluster, bucket: str) -> None:
    began = int(time.time())
    place = call(shared_cluster, "requests", "--show", "all")["next"]
    for name in shared_cluster.names:
        shared_cluster.client(name).put_object(Bucket=bucket, Key=name, Body=bytes(10_000))
    found = call(shared_cluster, "requests", "--show", "all", "--after", place)["requests"]
    seen = {(each["node"], each["key"], each["status"], each["received"]) for each in found if each["bucket"] == bucket}
    assert seen == {(name, name, 200, 10_000) for name in shared_cluster.names}
    assert all({"blobs_ms", "registry_ms"} <= set(each["parts"]) for each in found if each["bucket"] == bucket)

    def has_charted_them() -> bool:
        chart = call(shared_cluster, "history", "--seconds", "60", "--after", str(began))
        return sum(chart["requests"]) * chart["step_seconds"] > 2.5 and chart["nodes"] == shared_cluster.names

    eventually(has_charted_them, 15, "a chart has the requests of all nodes", pause=0.5)
