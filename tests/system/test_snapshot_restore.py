"""A restore on real processes outlasts its leader, and is undone by the command that it prints."""

import json
import os
import shlex
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from mys3d.cli.admin_client import ask_any
from tests.system.test_kill import process_of, victims, wait_until_healed

COUNT = 2500  # several pages


@pytest.mark.slow
def test_a_new_leader_finishes_a_restore(own_cluster: Any, tools: Any) -> None:
    def etags() -> dict[str, str]:
        pages = client.get_paginator("list_objects_v2").paginate(Bucket="photos")
        return {each["Key"]: each["ETag"] for page in pages for each in page.get("Contents", ())}

    def status() -> Any:
        return ask_any(own_cluster.data, "POST", "/snapshot-restore-status", {"bucket": "photos"})

    client, large = own_cluster.client(), os.urandom(5 << 20)
    client.create_bucket(Bucket="photos")
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: client.put_object(Bucket="photos", Key=f"{n:04}", Body=b"%d" % n), range(COUNT)))
    client.put_object(Bucket="photos", Key="large", Body=large)
    original = etags()
    assert own_cluster.command("snapshot", "create", "photos", "monday").returncode == 0
    assert own_cluster.command("bucket", "empty", "photos", "--yes").returncode == 0
    for key in ("0007", "ransom"):
        client.put_object(Bucket="photos", Key=key, Body=b"pay")
    damaged, leader = etags(), process_of(own_cluster, victims(own_cluster, "leader")[0])
    ask_any(own_cluster.data, "POST", "/snapshot-restore", {"bucket": "photos", "name": "monday", "dry_run": False})
    seen = tools.eventually(lambda: (now := status())["next_key"] and now, 60, "the first page is done", pause=0.01)
    os.kill(leader, signal.SIGKILL)
    assert seen["state"] == "running"
    done = own_cluster.command("snapshot", "restore-status", "photos", "--wait", "--json", timeout=180)
    assert done.returncode == 0, done.stdout + done.stderr
    result = json.loads(done.stdout)
    counts = {action: amount["objects_count"] for action, amount in result["actions"].items()}
    assert counts == {"recreate": COUNT, "replace": 1, "delete": 1, "conflict": 0, "skip": 0}
    wait_until_healed(own_cluster, tools.eventually)
    assert etags() == original and client.get_object(Bucket="photos", Key="large")["Body"].read() == large
    undone = own_cluster.command(*shlex.split(result["undo_command"])[1:], "--yes", timeout=180)
    assert (undone.returncode, etags()) == (0, damaged), undone.stdout + undone.stderr
    print(undone.stdout, undone.stderr)
