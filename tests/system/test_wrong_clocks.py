"""Real nodes boot with wrong clocks, which libfaketime shifts from outside."""

import json
from datetime import UTC, datetime, timedelta

import boto3
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError

from tests.free_ports import free_port_run
from tests.harness.clocks import shifted_clock
from tests.harness.disks import NotHere
from tests.harness.nodes import Node
from tests.harness.software import FOURTH, TODAY, Missing, released
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow
DAY = 86_400
KEYS = {"MYS3D_ACCESS_KEY": "admin", "MYS3D_SECRET_KEY": "a-secret-for-this-test"}


@pytest.fixture
def node(tmp_path):
    try:
        shifted_clock(1)
    except NotHere as reason:
        pytest.skip(str(reason))
    made = Node("n1", tmp_path / "n1", free_port_run(1))
    yield made
    made.kill()


def boot(node, error_seconds=0):
    if node.is_running:
        node.stop()
    clock = shifted_clock(error_seconds)
    node.settings = KEYS | clock
    node.start()
    node.wait_until_ready()


def client(node):
    return boto3.client(
        "s3", endpoint_url=node.s3, region_name="us-east-1", config=Config(retries={"total_max_attempts": 1}),
        aws_access_key_id=KEYS["MYS3D_ACCESS_KEY"], aws_secret_access_key=KEYS["MYS3D_SECRET_KEY"],
    )  # fmt: skip


def put_locked(s3):
    until = datetime.now(UTC) + timedelta(days=90)
    stored = s3.put_object(Bucket="vault", Key="k", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
    return {"Bucket": "vault", "Key": "k", "VersionId": stored["VersionId"]}


def warnings_of(node):
    return [
        each["template"] for each in json.loads(node.say("status", "--json"))["problems"] if "clock" in each["template"]
    ]


def snapshots_of(node):
    return json.loads(node.say("admin", "snapshot-list", "--json"))["buckets"][0]["snapshots"]


def backups_in(node, folder):
    return [each["name"] for each in json.loads(node.software.run("backup", "list", folder, "--json").stdout or "[]")]


def test_boots_with_wrong_clocks_cost_no_backup_no_snapshot_and_no_lock(node, tmp_path):
    boot(node)
    s3, folder = client(node), tmp_path / "backups"
    s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    node.say("snapshot", "schedule", "vault", "--weekly", "1")
    node.say("backup", "schedule", "set", folder, "--every", "1d", "--keep", "1", "--allow-root-disk")
    (backup,) = eventually(lambda: backups_in(node, folder), 120, "the first backup", 1)
    snapshot = eventually(lambda: snapshots_of(node), 120, "the first snapshot", 1)[0]

    boot(node, -400 * DAY)
    assert warnings_of(node) == ["clock-behind"]
    boot(node, 3 * 365 * DAY)
    assert warnings_of(node) == ["clock-ahead"]
    eventually(lambda: "backup.ended" in node.output(), 120, "backups go on")

    boot(node)
    assert warnings_of(node) == []
    version = put_locked(s3)
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.delete_object(**version)
    eventually(lambda: "backup.ended" in node.output(), 120, "the schedule returns to the right date")
    assert backups_in(node, folder)[0] == backup
    assert snapshots_of(node)[0] == snapshot


def test_a_cluster_that_0_13_has_pushed_ahead_voids_no_lock_and_has_a_way_back(node, tmp_path):
    try:
        node.software = released(FOURTH, tmp_path / "software")
    except Missing as reason:
        pytest.skip(str(reason))
    boot(node)
    s3 = client(node)
    s3.create_bucket(Bucket="vault", ObjectLockEnabledForBucket=True)
    boot(node, 3 * 365 * DAY)
    node.say("snapshot", "create", "vault", "ahead")
    node.stop()

    node.software = TODAY
    boot(node)
    if not json.loads(node.say("clock", "show", "--json"))["is_synchronized"]:
        assert warnings_of(node) == ["clock-behind"]
        with pytest.raises(ClientError, match="correct or confirm the clock"):
            put_locked(s3)
        assert "the cluster believes it" in node.say("clock", "confirm", "--yes")
    eventually(lambda: not warnings_of(node), 60, "the time is confirmed")
    version = put_locked(s3)
    assert s3.head_object(**version)["LastModified"] <= datetime.now(UTC)
    with pytest.raises(ClientError, match="AccessDenied"):
        s3.delete_object(**version)
