"""The steps of docs/from-minio.md, run as they are printed, from a real MinIO. Run by `make from-minio`."""

import base64
import json
import os
import re
import shutil
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.free_ports import free_port_run
from tests.system.conftest import START_SECONDS, DevCluster, clean_environment, eventually, s3_client, start_dev

MISSING = [name for name in ("minio", "mc", "jq") if shutil.which(name) is None]
pytestmark = [
    pytest.mark.campaign,
    pytest.mark.skipif(bool(MISSING), reason=f"not on the PATH: {', '.join(MISSING)}"),
]

PAGE = Path(__file__).resolve().parents[2] / "docs/from-minio.md"
OLD_KEY, OLD_SECRET = "old-root", "secret-of-the-old-root"
BUCKETS = ("prefix", "drop-box", "get-only", "private", "sse-s3", "sse-kms", "versioned", "locked")
KEYS = ("avatars/ann", "invoices/secret")
UNTIL = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)


@dataclass
class Move:
    """Both stores, and a directory in which the steps run."""

    old_url: str
    cluster: DevCluster
    folder: Path

    def __post_init__(self) -> None:
        self.new_url = self.cluster.node("n1")["s3"]
        self.old, self.new = s3_client(self.old_url, OLD_KEY, OLD_SECRET), self.cluster.client()

    def shell(self, script: str) -> str:
        """Run lines of the page, with the addresses and keys of these stores. Every command must succeed."""
        facts = self.cluster.facts
        script = script.replace("http://OLD:9000 OLD_KEY OLD_SECRET", f"{self.old_url} {OLD_KEY} {OLD_SECRET}")
        new = f"{self.new_url} {facts['access_key']} {facts['secret_key']}"
        done = subprocess.run(
            ["sh", "-ec", script.replace("http://NEW:9000 NEW_KEY NEW_SECRET", new)],
            env=clean_environment() | {"MC_CONFIG_DIR": str(self.folder / "mc")}, cwd=self.folder,
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False,
        )  # fmt: skip
        assert (done.returncode, done.stderr) == (0, ""), done.stdout
        return done.stdout


@pytest.fixture(scope="module")
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a MinIO with a key for SSE."""
    folder, address = tmp_path_factory.mktemp("minio"), f"127.0.0.1:{free_port_run(1)}"
    settings = {
        "MINIO_ROOT_USER": OLD_KEY,
        "MINIO_ROOT_PASSWORD": OLD_SECRET,
        "MINIO_KMS_SECRET_KEY": f"my-key:{base64.b64encode(os.urandom(32)).decode()}",
        "MINIO_BROWSER": "off",
        "MINIO_UPDATE": "off",
        "HOME": str(folder),
    }
    words = ["minio", "server", str(folder / "data"), "--address", address]
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(words, env=clean_environment() | settings, stdout=log, stderr=log) as process,
    ):
        try:
            eventually(lambda: is_up(f"http://{address}/minio/health/cluster"), START_SECONDS, "MinIO serves")
            yield f"http://{address}"
        finally:
            process.kill()


@pytest.fixture(scope="module")
def moved(minio: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Move]:
    """Both stores after all steps. The old one changed between two runs of step 2."""
    folder = tmp_path_factory.mktemp("move")
    cluster = start_dev(folder / "data", free_port_run(1), nodes=1)
    try:
        move = Move(minio, cluster, folder)
        aliases, buckets, objects, policies = re.findall(r"^```sh\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.M)
        fill(move.old)
        move.shell(aliases)
        move.shell("mc anonymous set download old/prefix/avatars; mc anonymous set public old/drop-box/avatars")
        assert cluster.command("admin", "encryption-key-add", "--name", "my-key", "--yes").returncode == 0
        move.shell(buckets + objects)
        move.old.put_object(Bucket="private", Key="replaced", Body=b"later")
        move.old.delete_object(Bucket="private", Key="deleted")
        move.shell(objects)
        printed = move.shell(policies).splitlines()
        assert [line for line in printed if not line.startswith("Access permission")] == [], "mc diff found something"
        yield move
    finally:
        cluster.stop()


def fill(old: Any) -> None:
    for bucket in BUCKETS:
        old.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=bucket == "locked")
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::get-only/*"}
    old.put_bucket_policy(Bucket="get-only", Policy=json.dumps({"Version": "2012-10-17", "Statement": [read]}))
    for bucket, default in (
        ("sse-s3", {"SSEAlgorithm": "AES256"}),
        ("sse-kms", {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "my-key"}),
    ):
        rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
        old.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
    old.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    old.put_object(Bucket="versioned", Key=KEYS[0], Body=b"an older version")
    for bucket in BUCKETS:
        for key in KEYS:
            old.put_object(
                Bucket=bucket, Key=key, Body=f"{bucket}/{key}".encode(), ContentType="text/x-note",
                CacheControl="max-age=60", Metadata={"colour": "blue"}, Tagging="team=storage",
            )  # fmt: skip
    for key in ("replaced", "deleted"):
        old.put_object(Bucket="private", Key=key, Body=b"first")
    old.put_object(Bucket="private", Key="by-request", Body=b"encrypted", ServerSideEncryption="AES256")
    old.put_object_retention(Bucket="locked", Key=KEYS[0], Retention={"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL})
    old.put_object_legal_hold(Bucket="locked", Key=KEYS[0], LegalHold={"Status": "ON"})


def status_of(url: str, method: str = "GET") -> int:
    """The status of an unsigned request."""
    request = urllib.request.Request(url, b"from a stranger" if method == "PUT" else None, method=method)
    request.add_header("Content-Type", "text/plain")
    try:
        with urllib.request.urlopen(request, timeout=30) as answer:
            return int(answer.status)
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code


def is_up(url: str) -> bool:
    try:
        return status_of(url) == 200
    except OSError:
        return False


def allowed_to_strangers(url: str) -> set[str]:
    asked = [("GET", path) for path in ("", "?prefix=avatars", "?prefix=invoices", *(f"/{key}" for key in KEYS))]
    asked += [("PUT", "/avatars/new"), ("PUT", "/invoices/new")]
    found = {
        f"{method} {bucket}{path}": status_of(f"{url}/{bucket}{path}", method)
        for bucket in BUCKETS
        for method, path in asked
    }
    assert set(found.values()) == {200, 403}, found
    return {request for request, status in found.items() if status == 200}


def test_strangers_may_do_exactly_what_they_could_before(moved: Move) -> None:
    expected = {
        "GET prefix?prefix=avatars", "GET prefix/avatars/ann",
        "GET drop-box?prefix=avatars", "GET drop-box/avatars/ann", "PUT drop-box/avatars/new",
        "GET get-only/avatars/ann", "GET get-only/invoices/secret",
    }  # fmt: skip
    assert allowed_to_strangers(moved.old_url) == expected
    assert allowed_to_strangers(moved.new_url) == expected


def test_objects_arrive_with_their_metadata(moved: Move) -> None:
    for bucket in BUCKETS:
        for key in KEYS:
            found = moved.new.get_object(Bucket=bucket, Key=key)
            assert found["Body"].read() == f"{bucket}/{key}".encode()
            described = found["ContentType"], found["CacheControl"], found["Metadata"]
            assert described == ("text/x-note", "max-age=60", {"colour": "blue"})


def test_a_second_run_follows_the_changes_of_the_old_store(moved: Move) -> None:
    assert moved.new.get_object(Bucket="private", Key="replaced")["Body"].read() == b"later"
    with pytest.raises(ClientError, match="NoSuchKey"):
        moved.new.get_object(Bucket="private", Key="deleted")


def test_default_encryption_covers_the_copies_and_later_uploads(moved: Move) -> None:
    for bucket, algorithm in (("sse-s3", "AES256"), ("sse-kms", "aws:kms")):
        moved.new.put_object(Bucket=bucket, Key="later", Body=b"later")
        for key in (*KEYS, "later"):
            assert moved.new.head_object(Bucket=bucket, Key=key)["ServerSideEncryption"] == algorithm
    assert moved.new.head_object(Bucket="sse-kms", Key=KEYS[0])["SSEKMSKeyId"].endswith("my-key")


def test_versioning_and_locks_are_kept(moved: Move) -> None:
    assert moved.new.get_bucket_versioning(Bucket="versioned")["Status"] == "Enabled"
    found = moved.new.head_object(Bucket="locked", Key=KEYS[0])
    lock = found["ObjectLockMode"], found["ObjectLockRetainUntilDate"], found["ObjectLockLegalHoldStatus"]
    assert lock == ("GOVERNANCE", UNTIL, "ON")


def test_what_the_page_calls_not_copied_is_not(moved: Move) -> None:
    assert len(moved.new.list_object_versions(Bucket="versioned", Prefix=KEYS[0])["Versions"]) == 1
    assert moved.new.get_object_tagging(Bucket="private", Key=KEYS[0])["TagSet"] == []
    assert "ServerSideEncryption" not in moved.new.head_object(Bucket="private", Key="by-request")
