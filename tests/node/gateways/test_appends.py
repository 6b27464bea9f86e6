"""Appends on a real node, whose gateway serves the requests."""

import io
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.software import clean_environment
from tests.node.gateways.running import KEYS, running
from tests.system.machines import done
from tests.system.test_export import check, export

pytestmark = pytest.mark.slow


def test_appended_objects_are_served_exported_backed_up_and_restored(tmp_path: Path) -> None:
    backup, restored = tmp_path / "backup", tmp_path / "restored"
    objects = {"plain": b"base", "parts": os.urandom(9 << 20), "deleted": b"base"}
    with running(tmp_path) as node:
        bucket = node.bucket()
        for key, data in objects.items():
            node.s3.upload_fileobj(io.BytesIO(data), bucket, key)
            for added in (b"in the log", os.urandom(300_000), b"end"):
                node.s3.put_object(Bucket=bucket, Key=key, Body=added, WriteOffsetBytes=len(objects[key]))
                objects[key] += added
                assert node.s3.get_object(Bucket=bucket, Key=key)["Body"].read() == objects[key]
        node.s3.delete_object(Bucket=bucket, Key="deleted")
        del objects["deleted"]
        xray = node.admin("xray", bucket=bucket, key="plain")
        assert (xray["blobs_count"], [blob["size"] for blob in xray["blobs"]]) == (4, [4, 10, 300_000, 3])
        done("backup", backup, "--data", node.data)
    assert "no damage was found" in done("doctor", "--data", node.data)
    for number, source in enumerate((node.data, backup)):
        check(export(source, tmp_path / f"export {number}"), tmp_path / f"export {number}", objects, bucket)
    restored.mkdir()
    command = [sys.executable, "-m", "mys3d", "restore", str(backup), "--data", str(restored / "data"), "--yes"]
    secrets = {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1], "MYS3D_BIND": "127.0.0.1"}
    subprocess.run(command, env=clean_environment() | secrets, check=True, timeout=120, stdin=subprocess.DEVNULL)
    with running(restored) as node:
        for key, data in objects.items():
            node.s3.put_object(Bucket=bucket, Key=key, Body=b"more", WriteOffsetBytes=len(data))
            assert node.s3.get_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")["Body"].read() == data + b"more"
