"""What is left when nodes are lost: a backup becomes a cluster again, and so does one survivor."""

import hashlib
import io
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from mys3d.model.snapshots import BUCKET_PREFIX
from tests.free_ports import free_port_run
from tests.harness.nodes import TIED_TO_PIPE, Node
from tests.system.conftest import DevCluster, start_dev

SAVED = {"saved/small": b"only in the snapshot", "saved/in-parts": b"0123456789" * 900_000}


def picture(client: Any) -> dict[str, Any]:
    """Everything that S3 says of everything."""
    found: dict[str, Any] = {}
    for bucket in client.list_buckets()["Buckets"]:
        name = bucket["Name"]
        pages = client.get_paginator("list_object_versions").paginate(Bucket=name)
        versions = [each for page in pages for kind in ("Versions", "DeleteMarkers") for each in page.get(kind, ())]
        found[name] = [bucket["CreationDate"], client.get_bucket_acl(Bucket=name)["Grants"], versions]
        for each in versions:
            if "ETag" in each:
                which = {"Bucket": name, "Key": each["Key"], "VersionId": each["VersionId"]}
                got = client.get_object(**which)
                each["Body"] = hashlib.md5(got["Body"].read()).hexdigest()
                each["Said"] = got["Metadata"], got["ContentType"], client.get_object_tagging(**which)["TagSet"]
    return found


def take_snapshot(cluster: DevCluster, name: str) -> None:
    """Afterwards only this locked snapshot holds the objects of `SAVED`."""
    client, bucket = cluster.client(), "demo"
    for key, body in SAVED.items():
        client.upload_fileobj(io.BytesIO(body), bucket, key)
    done = cluster.command("snapshot", "create", bucket, name, "--lock", "1d", "--yes")
    assert done.returncode == 0, done.stderr
    client.put_object(Bucket=bucket, Key="saved/small", Body=b"overwritten")
    client.delete_object(Bucket=bucket, Key="saved/in-parts")


def in_snapshot(client: Any, name: str) -> dict[str, bytes]:
    bucket = f"{BUCKET_PREFIX}demo--{name}"
    listed = client.list_objects_v2(Bucket=bucket, Prefix="saved/")["Contents"]
    return {each["Key"]: client.get_object(Bucket=bucket, Key=each["Key"])["Body"].read() for each in listed}


@pytest.fixture(scope="module")
def doomed(tmp_path_factory: pytest.TempPathFactory) -> Iterator[DevCluster]:
    """Three nodes that are lost in the end."""
    cluster = start_dev(tmp_path_factory.mktemp("doomed") / "data", free_port_run())
    yield cluster
    cluster.stop()


@pytest.fixture(scope="module", autouse=True)
def key(doomed: DevCluster, tools: Any) -> dict[str, str]:
    """Fill the cluster, also for a test that runs alone, and return the key of a user who owns a bucket."""
    client, target = doomed.client(), doomed.node("n2")["s3"]
    client.create_bucket(Bucket="kept")
    client.put_bucket_versioning(Bucket="kept", VersioningConfiguration={"Status": "Enabled"})
    for number in range(12):
        client.put_object(Bucket="kept", Key=f"k{number % 5}", Body=bytes([number]) * 9999, Tagging=f"n={number}")
    client.delete_object(Bucket="kept", Key="k1")
    client.upload_fileobj(io.BytesIO(bytes(range(256)) * 30_000), "demo", "in-parts")  # 8 MB: boto3 cuts it
    made = json.loads(doomed.command("user", "create", "ann", "--json").stdout)
    key = json.loads(doomed.command("key", "create", made["id"], "--json").stdout)
    hers = tools.s3_client(target, key["access_key"], key["secret_key"])
    hers.create_bucket(Bucket="hers")
    hers.put_object(Bucket="hers", Key="x", Body=b"hers", ACL="private")
    return key


@contextmanager
def running(data: Path, log: Path, *words: str) -> Iterator[None]:
    """One node, from when it serves, or has begun to."""
    with Node(data.name, data, 0, log_file=log) as node:  # it listens where it did before
        node.launch("start", "--data", data, TIED_TO_PIPE, *words)
        yield


@pytest.mark.slow
def test_a_restored_cluster_is_the_one_that_was_backed_up(doomed: Any, key: Any, tools: Any, tmp_path: Path) -> None:
    client = doomed.client()
    take_snapshot(doomed, "monday")
    before = picture(client)
    done = doomed.command("backup", str(tmp_path / "backup"), "--keep", "1")
    assert done.returncode == 0, done.stderr
    client.put_object(Bucket="kept", Key="k2", Body=b"afterwards")

    data, port, facts = tmp_path / "new", str(tools.free_port_run(1)), doomed.facts
    secrets = {"MYS3D_ACCESS_KEY": facts["access_key"], "MYS3D_SECRET_KEY": facts["secret_key"]}
    words = ["restore", str(tmp_path / "backup"), "--data", str(data), "--port", port, "--bind", "127.0.0.1", "--yes"]
    program, environment = [sys.executable, "-m", "mys3d"], tools.clean_environment() | secrets
    subprocess.run([*program, *words], env=environment, check=True, timeout=120, stdin=subprocess.DEVNULL)
    with running(data, tmp_path / "log"):
        tools.eventually(lambda: "serves S3" in (tmp_path / "log").read_text(), 60, "it serves")
        url = f"http://127.0.0.1:{port}"
        assert picture(tools.s3_client(url, facts["access_key"], facts["secret_key"])) == before
        assert in_snapshot(tools.s3_client(url, facts["access_key"], facts["secret_key"]), "monday") == SAVED
        assert (
            "is locked until"
            in tools.run_mys3d("snapshot", "delete", "demo", "monday", "--yes", "--data", str(data)).stderr
        )
        again = tools.s3_client(url, key["access_key"], key["secret_key"])
        assert again.get_object(Bucket="hers", Key="x")["Body"].read() == b"hers"
        assert tools.run_mys3d("doctor", "--data", str(data)).stdout == "no damage was found\n"


@pytest.mark.slow
def test_a_survivor_continues_with_all_it_holds_and_refuses_the_others(doomed: Any, tools: Any, tmp_path: Path) -> None:
    doomed.client().put_object(Bucket="demo", Key="last", Body=b"before the flood")
    take_snapshot(doomed, "tuesday")
    before = picture(doomed.client())
    doomed.stop()
    done = tools.run_mys3d("recover", "--data", str(doomed.data / "n3"), "--yes")
    assert done.returncode == 0, done.stderr
    with running(doomed.data / "n3", tmp_path / "n3"), running(doomed.data / "n1", tmp_path / "n1"):
        tools.eventually(lambda: "serves S3" in (tmp_path / "n3").read_text(), 60, "it serves")
        assert picture(doomed.client("n3")) == before
        assert in_snapshot(doomed.client("n3"), "tuesday") == SAVED
        deletion = tools.run_mys3d("snapshot", "delete", "demo", "tuesday", "--yes", "--data", str(doomed.data / "n3"))
        assert "is locked until" in deletion.stderr
        tools.eventually(lambda: "peer connection ended" in (tmp_path / "n3").read_text(), 60, "n1 is refused")
        status = json.loads(tools.run_mys3d("status", "--json", "--data", str(doomed.data / "n3")).stdout)
        assert [node["name"] for node in status["nodes"]] == ["n3"]
        assert "serves S3" not in (tmp_path / "n1").read_text()
