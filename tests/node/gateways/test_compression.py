"""Compression on a real node, whose gateway serves the requests."""

import io
import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.harness.software import clean_environment
from tests.node.gateways.running import KEYS, Running, running
from tests.objects.test_compressed import text
from tests.system.machines import done
from tests.system.test_export import check, export

pytestmark = pytest.mark.slow

OBJECTS = {
    "in the log": text(4000),
    "one frame": text(50_000),
    "blobs": text(7 << 20),
    "parts": text(11 << 20) + os.urandom(14 << 20) + text(100_000),
    "noise": os.urandom(5 << 20),
}


def verify(node: Running, bucket: str) -> None:
    for key, data in OBJECTS.items():
        assert node.s3.get_object(Bucket=bucket, Key=key, ChecksumMode="ENABLED")["Body"].read() == data
        start = len(data) // 3
        assert node.s3.get_object(Bucket=bucket, Key=key, Range=f"bytes={start}-")["Body"].read() == data[start:]


def test_compressed_objects_are_served_exported_backed_up_and_restored(tmp_path: Path) -> None:
    backup, restored = tmp_path / "backup", tmp_path / "restored"
    with running(tmp_path) as node:
        bucket = node.bucket()
        assert "compression is on" in done("bucket", "compression", bucket, "on", "--data", node.data)
        for key, data in OBJECTS.items():
            node.s3.upload_fileobj(io.BytesIO(data), bucket, key)
        verify(node, bucket)
        xrays = {key: node.admin("xray", bucket=bucket, key=key) for key in OBJECTS}
        sizes = {key: sum(blob["size"] for blob in each["blobs"]) for key, each in xrays.items()}
        assert [key for key, data in OBJECTS.items() if sizes[key] >= len(data)] == ["noise"]
        saved = sum(map(len, OBJECTS.values())) - sum(sizes.values())
        assert json.loads(done("usage", bucket, "--json", "--data", node.data))[0]["saved_bytes"] == saved
        assert node.metric('mys3d_compression_saved_bytes{kind="versions"}') == saved
        done("backup", backup, "--data", node.data)
    for number, source in enumerate((node.data, backup)):
        check(export(source, tmp_path / f"export {number}"), tmp_path / f"export {number}", OBJECTS, bucket)
    restored.mkdir()
    command = [sys.executable, "-m", "mys3d", "restore", str(backup), "--data", str(restored / "data"), "--yes"]
    secrets = {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1], "MYS3D_BIND": "127.0.0.1"}
    subprocess.run(command, env=clean_environment() | secrets, check=True, timeout=120, stdin=subprocess.DEVNULL)
    with running(restored) as node:
        verify(node, bucket)
        assert "compression is on; " in done("bucket", "compression", bucket, "--data", node.data)
