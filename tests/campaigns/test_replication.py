"""A bucket is replicated between real processes while leaders and the target are killed."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from io import BytesIO
from pathlib import Path
from random import Random
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.cli.client import call
from mys3d.messages.wire import to_plain
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster, start_dev

VERSIONS = 4000


def history(cluster: DevCluster) -> list[Any]:
    pages = cluster.client().get_paginator("list_object_versions").paginate(Bucket="photos")
    found = [each for page in pages for kind in ("Versions", "DeleteMarkers") for each in page.get(kind, [])]
    return [(each["Key"], each.get("ETag"), each["LastModified"], each["IsLatest"]) for each in found]


def fill(s3: Any) -> None:
    s3.create_bucket(Bucket="photos", ObjectLockEnabledForBucket=True)
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda n: s3.put_object(Bucket="photos", Key=f"k {n // 4}", Body=b"%d" % n), range(VERSIONS)))
    s3.delete_objects(Bucket="photos", Delete={"Objects": [{"Key": f"k {n}"} for n in range(100)]})
    large = Random(1).randbytes(30_000_000)
    s3.put_object(Bucket="photos", Key="whole", Body=large)
    s3.upload_fileobj(BytesIO(large), "photos", "parts", {"ServerSideEncryption": "AES256"})


@pytest.mark.campaign
def test_each_version_arrives_once_and_in_order(tmp_path: Path) -> None:
    with ExitStack() as stack:
        stack.callback((here := start_dev(tmp_path / "here", free_port_run())).stop)
        stack.callback((there := start_dev(tmp_path / "there", free_port_run(), 1)).stop)
        fill(here.client())
        words = ("photos", f"{there.node('n1')['s3']}/photos", "--access-key", there.facts["access_key"])
        added = here.command("replicate", "add", *words, "--secret-file", "-", given=there.facts["secret_key"])
        assert added.returncode == 0, added.stderr

        def progress() -> Any:
            return to_plain(call(here.data, calls.ReplicationStatus("photos")))[0]

        for cluster in (here, there, here):
            leader = next(node["name"] for node in cluster.status()["nodes"] if node["role"] == "leader")
            print("killing with", progress())
            for word in ("kill", "start"):
                assert cluster.command("dev", word, leader).returncode == 0
        eventually(lambda: progress()["copied_count"] == VERSIONS + 102, 120, "everything is copied", 0.5)
        assert history(there) == history(here)
        assert "up to date" in here.command("replicate", "status").stdout
