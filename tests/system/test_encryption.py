"""Encrypted objects on real nodes: `make encryption`."""

import base64
import hashlib
import io
import os
import subprocess
import sys
import zlib
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from mys3d.auth import data_keys
from mys3d.auth.vault import Vault
from mys3d.consensus.store import RocksStore
from mys3d.registry import queries
from tests.free_ports import free_port_run
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.system.conftest import DevCluster, start_dev
from tests.system.test_backup import running

pytestmark = pytest.mark.campaign

# Random, so that the compression of RocksDB cannot hide them.
TEXT, CUSTOMER_KEY, CONTROL = os.urandom(48), os.urandom(32), os.urandom(48)
CUSTOMER = {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": CUSTOMER_KEY}
WAYS: dict[str, dict[str, Any]] = {
    "default": {"ServerSideEncryption": "AES256"},
    "named": {"ServerSideEncryption": "aws:kms", "SSEKMSKeyId": "team"},
    "customer": CUSTOMER,
}
BODIES = {"small": TEXT, "parts": TEXT * 200_000}


def run(cluster: DevCluster, *words: str) -> None:
    done = cluster.command(*words)
    assert done.returncode == 0, done.stdout + done.stderr


def write(client: Any) -> None:
    for way, given in WAYS.items():
        for size, body in BODIES.items():
            client.upload_fileobj(io.BytesIO(body), "demo", f"{way}/{size}", given | {"ChecksumAlgorithm": "SHA256"})


def check(client: Any) -> None:
    for way in WAYS:
        for size, body in BODIES.items():
            found = client.get_object(Bucket="demo", Key=f"{way}/{size}", **(CUSTOMER if way == "customer" else {}))
            assert found["Body"].read() == body


def content_of(path: Path) -> bytes:
    return zlib.decompress(path.read_bytes()) if path.match("backup/rows/*/*") else path.read_bytes()


def files_with(folder: Path, *secrets: bytes) -> list[str]:
    forms = [form for each in secrets for form in (each, each.hex().encode(), base64.b64encode(each).rstrip(b"="))]
    files = ((path, content_of(path)) for path in folder.rglob("*") if path.is_file())
    return [str(path.relative_to(folder)) for path, data in files if any(form in data for form in forms)]


def keys_in(node: Path) -> list[bytes]:
    """The keys of the ring and the data keys of all objects, opened as a node does it."""
    vault = Vault((node / "cluster.key").read_bytes())
    (generation,) = (node / "registry").glob("g-*")
    with closing(RocksStore(generation, is_read_only=True)) as store:
        rows = store.reader()
        ring = {(key.name, key.number): data_keys.secret_of(vault, key) for key in queries.encryption_keys(rows)}
        found, bucket = list(ring.values()), queries.bucket(rows, "demo")
        for way, by in (("default", ring["SSE-S3", 1]), ("named", ring["team", 1]), ("customer", CUSTOMER_KEY)):
            for size in BODIES:
                wrapped = queries.live(rows, bucket.id, f"{way}/{size}").sealing.data_key
                found.append(data_keys._unwrapped(by, wrapped[-64:], ""))
    return found


def test_objects_outlive_rotation_restore_and_recovery_and_no_file_has_a_secret(tools: Any, tmp_path: Path) -> None:
    talkative = {"MYS3D_LOG_LEVEL": "debug", "MYS3D_SLOW_REQUEST_MS": "1"}
    cluster = start_dev(tmp_path / "data", free_port_run(), **talkative)
    try:
        client = cluster.client()
        client.create_bucket(Bucket="logs", ACL="log-delivery-write")
        target = {"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}}
        client.put_bucket_logging(Bucket="demo", BucketLoggingStatus=target)
        client.put_object(Bucket="demo", Key="plain", Body=CONTROL, ChecksumAlgorithm="SHA256")
        run(cluster, "admin", "encryption-key-add", "--name", "team", "--yes")
        write(client)
        with pytest.raises(ClientError, match="SignatureDoesNotMatch"):  # a refusal goes to the audit log
            stranger = tools.s3_client(cluster.node("n1")["s3"], cluster.facts["access_key"], "a wrong secret")
            stranger.put_object(Bucket="demo", Key="refused", Body=TEXT, **CUSTOMER)
        run(cluster, "admin", "encryption-key-rotate", "--name", "team", "--yes")
        run(cluster, "dev", "kill", "n3")
        run(cluster, "rotate")
        run(cluster, "dev", "start", "n3")
        check(cluster.client("n3"))
        run(cluster, "xray", "s3://demo/customer/parts")
        run(cluster, "backup", str(tmp_path / "backup"))  # it leaves a snapshot in the directory of the registry
    finally:
        cluster.stop()
    secrets = [TEXT, hashlib.sha256(TEXT).digest(), CUSTOMER_KEY, *keys_in(cluster.data / "n1")]
    assert files_with(tmp_path, *secrets) == []
    for place in ("data/n1/blobs", "backup"):  # the search does find what is not encrypted
        assert files_with(tmp_path / place, CONTROL)
    for place in ("data/n1/journal", "data/n1/registry", "backup"):
        assert files_with(tmp_path / place, hashlib.sha256(CONTROL).digest())

    port, root = str(free_port_run(1)), (cluster.facts["access_key"], cluster.facts["secret_key"])
    words = [
        "restore",
        str(tmp_path / "backup"),
        "--data",
        str(tmp_path / "new"),
        "--port",
        port,
        "--bind",
        "127.0.0.1",
    ]
    environment = clean_environment() | {"MYS3D_ACCESS_KEY": root[0], "MYS3D_SECRET_KEY": root[1]}
    subprocess.run([sys.executable, "-m", "mys3d", *words, "--yes"], env=environment, check=True, timeout=120)
    assert tools.run_mys3d("recover", "--data", str(cluster.data / "n3"), "--yes").returncode == 0
    for data, url in ((tmp_path / "new", f"http://127.0.0.1:{port}"), (cluster.data / "n3", cluster.node("n3")["s3"])):
        with running(data, log := tmp_path / f"{data.name}.log"):
            eventually(lambda log=log: "serves S3" in log.read_text(), 60, "it serves")
            check(tools.s3_client(url, *root))
    assert files_with(tmp_path, *secrets) == []
