"""A real cluster that was restored or recovered says what it has paused, and `mys3d resume` ends that."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest

from mys3d.cli.failure import Exit
from tests.free_ports import free_port_run
from tests.harness.nodes import Node
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow

KEYS = {"MYS3D_ACCESS_KEY": "root-key", "MYS3D_SECRET_KEY": "root-secret-of-this-test"}


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[list[Node]]:
    made = [Node(name, tmp_path / name, free_port_run(1), settings=KEYS) for name in ("source", "target", "restored")]
    yield made
    for node in made:
        node.kill()


def client_of(node: Node) -> Any:
    if not node.is_running:
        node.start()
    node.wait_until_ready()
    return boto3.session.Session(*KEYS.values(), region_name="us-east-1").client("s3", endpoint_url=node.s3)


def problems_of(node: Node) -> set[str]:
    return {each["template"] for each in json.loads(node.run("status", "--json").stdout)["problems"]}


def test_a_restored_source_leaves_a_newer_replica_and_is_resumed(nodes: list[Node], tmp_path: Path) -> None:
    source, target, restored = nodes
    target.start()
    here, there = client_of(source), client_of(target)

    def replicas() -> dict[str, int]:
        return {each["Key"]: each["Size"] for each in there.list_objects_v2(Bucket="copy").get("Contents", [])}

    here.create_bucket(Bucket="data")
    add = ("replicate", "add", "data", f"{target.s3}/copy", "--access-key", "root-key", "--secret-file", "-")
    assert source.run(*add, given=KEYS["MYS3D_SECRET_KEY"]).returncode == 0
    source.say("target", "add", "hook", "webhook", f"http://127.0.0.1:{free_port_run(1)}")
    for name in ("usb", "gone"):
        (tmp_path / name).mkdir()
        options = ("--name", name, "--every", "1d", "--at", "03:00", "--allow-root-disk")
        source.say("backup", "schedule", "set", tmp_path / name / "backups", *options)
    target.stop()
    here.put_object(Bucket="data", Key="ledger", Body=b"old")
    source.say("backup", tmp_path / "backup")
    there = client_of(target)
    here.put_object(Bucket="data", Key="ledger", Body=b"newer")
    eventually(lambda: replicas() == {"ledger": 5}, 90, "the newer version is replicated")
    source.kill()
    (tmp_path / "gone").rename(tmp_path / "elsewhere")
    (tmp_path / "gone").write_text("not a directory")

    said = restored.run("restore", tmp_path / "backup", "--yes").stderr
    assert "replication to data; events to hook; the backup schedule gone, usb" in said
    assert f"mys3d resume --data {restored.data}" in said
    client_of(restored).put_object(Bucket="data", Key="new", Body=b"x")
    assert {"targets-paused", "backup-restored"} <= problems_of(restored)
    assert (restored.say("replicate", "status").partition(";")[0], replicas()) == (
        "data -> data: paused",
        {"ledger": 5},
    )
    resumed = restored.run("resume")
    assert (resumed.returncode, resumed.stdout) == (
        Exit.REFUSED,
        "resumed replication to data; events to hook; the backup schedule usb\n",
    )
    assert "the backup schedule gone stays paused" in resumed.stderr
    eventually(lambda: replicas() == {"ledger": 5, "new": 1}, 60, "only the new object is replicated")
    restored.say("backup", "schedule", "remove", "gone", "--yes")
    assert not {"targets-paused", "backup-restored"} & problems_of(restored)
    assert restored.say("resume") == "nothing was paused\n"

    restored.stop()
    assert "replication to data; events to hook; the backup schedule usb" in restored.run("recover", "--yes").stderr
