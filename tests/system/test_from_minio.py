"""The steps of docs/start/from-minio.md and docs/operate/import.md, typed at a terminal as they are printed, from a
real MinIO.

Run by `make from-minio`.
"""

import base64
import json
import os
import pty
import re
import select
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.clients import mc
from tests.clients.cache import conda
from tests.free_ports import free_port_run
from tests.harness.nodes import START_SECONDS
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.outside.stores import PACKAGES
from tests.system.conftest import DevCluster, s3_client, start_dev

pytestmark = pytest.mark.campaign

DOCS = Path(__file__).resolve().parents[2] / "docs"
OLD_KEY, OLD_SECRET = "old-root", "secret-of-the-old-root"
APP_KEY, APP_SECRET = "app", "secret-of-the-app"
BUCKETS = ("prefix", "drop-box", "get-only", "photos", "sse-s3", "sse-kms", "versioned", "locked")
PLAIN = tuple(bucket for bucket in BUCKETS if not bucket.startswith("sse-"))
KEYS = ("avatars/ann", "invoices/secret")
UNTIL = (datetime.now(UTC) + timedelta(days=1)).replace(microsecond=0)
ANSWERS = {r"\[y/N\]: $": "y", r"access key of \S+: $": OLD_KEY, r"secret key: $": OLD_SECRET}


def steps(page: str) -> list[str]:
    return re.findall(r"^```sh\n(.*?)^```", (DOCS / page).read_text(), re.DOTALL | re.MULTILINE)


@dataclass
class Move:
    """Both stores, and a directory in which the steps run. MinIO's volume is `old` in it."""

    old_url: str
    cluster: DevCluster
    folder: Path

    def __post_init__(self) -> None:
        self.new_url = self.cluster.node("n1")["s3"]
        self.old, self.new = s3_client(self.old_url, OLD_KEY, OLD_SECRET), self.cluster.client()
        (self.folder / "mc").mkdir()
        (self.folder / "mc/config.json").write_text('{"version": "10", "aliases": {}}')  # and no public servers

    def shell(self, script: str, exit_code: int = 0) -> str:
        """Run lines of a page with the addresses and keys of these stores, and return their standard output."""
        facts = self.cluster.facts
        values = {
            "docker compose exec minio ": "", "http://OLD:9000": self.old_url, "http://NEW:9000": self.new_url,
            "OLD_KEY": OLD_KEY, "OLD_SECRET": OLD_SECRET, "NEW_KEY": facts["access_key"],
            "NEW_SECRET": facts["secret_key"], " /old/data": " /old", " /old": f" {self.folder}/old",
        }  # fmt: skip
        for printed, value in values.items():
            script = script.replace(printed, value)
        programs = (Path(sys.executable).parent, conda(f"minio-client={mc.VERSION}"), os.environ["PATH"])
        settings = {"MC_CONFIG_DIR": str(self.folder / "mc"), "MC_UPDATE": "off", "MYS3D_DATA": str(self.cluster.data)}
        settings |= {"PATH": os.pathsep.join(map(str, programs)), "TERM": "xterm"}
        code, screen = at_terminal(script, clean_environment() | settings, self.folder / "output")
        output = (self.folder / "output").read_text()
        assert code == exit_code, output + screen
        assert OLD_SECRET not in output + screen
        return output


def at_terminal(script: str, environment: dict[str, str], output: Path) -> tuple[int, str]:
    """Answer the questions of a script. Returns its exit code, and what it wrote to standard error."""
    terminal, device = pty.openpty()
    screen, answered, deadline = "", 0, time.monotonic() + 300
    with output.open("wb") as file, subprocess.Popen(
        ["sh", "-ec", script], env=environment, cwd=output.parent, stdin=device, stdout=file, stderr=device,
        start_new_session=True,
    ) as process:  # fmt: skip
        try:
            while (is_readable := bool(select.select([terminal], [], [], 0.2)[0])) or process.poll() is None:
                assert time.monotonic() < deadline, screen
                screen += os.read(terminal, 65536).decode(errors="replace") if is_readable else ""
                for question, answer in ANSWERS.items():
                    if re.search(question, screen[answered:]):
                        answered = len(screen)
                        os.write(terminal, f"{answer}\n".encode())
        finally:
            process.kill()
            os.close(terminal)
            os.close(device)
    return process.returncode, screen


@contextmanager
def both_stores(folder: Path, buckets: tuple[str, ...]) -> Iterator[tuple[Move, subprocess.Popen[bytes]]]:
    """An empty cluster, and a MinIO with these buckets and a user. It has a key for SSE if they need one."""
    address = f"127.0.0.1:{free_port_run(1)}"
    settings = {"MINIO_ROOT_USER": OLD_KEY, "MINIO_ROOT_PASSWORD": OLD_SECRET, "HOME": str(folder)}
    settings |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    if "sse-s3" in buckets:
        settings["MINIO_KMS_SECRET_KEY"] = f"my-key:{base64.b64encode(os.urandom(32)).decode()}"
    words = [str(conda(PACKAGES["minio"]) / "minio"), "server", str(folder / "old"), "--address", address]
    with (
        (folder / "log").open("wb") as log,
        subprocess.Popen(words, env=clean_environment() | settings, stdout=log, stderr=log) as minio,
    ):
        cluster = None
        try:
            eventually(lambda: is_up(f"http://{address}/minio/health/cluster"), START_SECONDS, "MinIO serves")
            cluster = start_dev(folder / "data", free_port_run(1), nodes=1)
            move = Move(f"http://{address}", cluster, folder)
            fill(move, buckets)
            yield move, minio
        finally:
            minio.kill()
            if cluster is not None:
                cluster.stop()


@pytest.fixture(scope="module")
def moved(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Move]:
    """Both stores after the steps of docs/operate/import.md for a running store, which changed before the cut-over."""
    first, cut_over, finish, _volume, compare, _way_back, _deletions = steps("operate/import.md")
    exported = first.splitlines(keepends=True)[0]  # the steps share a shell
    with both_stores(tmp_path_factory.mktemp("move"), BUCKETS) as (move, _):
        printed = move.shell(first)
        assert printed.count("it fits: ") == 2 and printed.count(": no differences") == 1, printed
        move.old.put_object(Bucket="photos", Key="replaced", Body=b"later")
        move.old.delete_object(Bucket="photos", Key="deleted")
        printed = move.shell(exported + compare, exit_code=8)
        assert "differs: object photos/replaced" in printed and "differs: object photos/deleted" in printed
        assert "mys3d import status" in move.cluster.command("status").stdout
        assert "TO DELETE HERE: 1 imported version" in move.shell(exported + cut_over)
        assert move.shell(exported + compare).count(": no differences") == 2
        move.shell(finish)
        assert [each for each in move.cluster.status()["problems"] if "import" in each["remedy"]] == []
        yield move


def fill(move: Move, buckets: tuple[str, ...]) -> None:
    old = move.old
    for bucket in buckets:
        old.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=bucket == "locked")
    read = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::get-only/*"}
    old.put_bucket_policy(Bucket="get-only", Policy=json.dumps({"Version": "2012-10-17", "Statement": [read]}))
    for bucket, default in (
        ("sse-s3", {"SSEAlgorithm": "AES256"}),
        ("sse-kms", {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "my-key"}),
    ):
        if bucket in buckets:
            rules = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
            old.put_bucket_encryption(Bucket=bucket, ServerSideEncryptionConfiguration=rules)
    old.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
    old.put_object(Bucket="versioned", Key=KEYS[0], Body=b"an older version")
    for bucket in buckets:
        for key in KEYS:
            old.put_object(
                Bucket=bucket, Key=key, Body=f"{bucket}/{key}".encode(), ContentType="text/x-note",
                CacheControl="max-age=60", Metadata={"colour": "blue"}, Tagging="team=storage",
            )  # fmt: skip
    for key in ("replaced", "deleted", "changed-here", "deleted-here"):
        old.put_object(Bucket="photos", Key=key, Body=b"first")
    old.put_object_retention(Bucket="locked", Key=KEYS[0], Retention={"Mode": "GOVERNANCE", "RetainUntilDate": UNTIL})
    old.put_object_legal_hold(Bucket="locked", Key=KEYS[0], LegalHold={"Status": "ON"})
    move.shell(f"""
        mc alias set old http://OLD:9000 OLD_KEY OLD_SECRET
        mc anonymous set download old/prefix/avatars; mc anonymous set public old/drop-box/avatars
        mc admin user add old {APP_KEY} {APP_SECRET}; mc admin policy attach old readonly --user {APP_KEY}
        mc ilm rule add old/versioned --noncurrent-expire-days 30
    """)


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


def assert_arrived(move: Move, buckets: tuple[str, ...]) -> None:
    """The objects with their metadata, tags and versions, read with the key that the application had before."""
    app = s3_client(move.new_url, APP_KEY, APP_SECRET)
    for bucket in buckets:
        for key in KEYS:
            answer = app.get_object(Bucket=bucket, Key=key)
            assert answer["Body"].read() == f"{bucket}/{key}".encode()
            described = answer["ContentType"], answer["CacheControl"], answer["Metadata"]
            assert described == ("text/x-note", "max-age=60", {"colour": "blue"})
            assert move.new.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] == [
                {"Key": "team", "Value": "storage"}
            ]
    assert len(move.new.list_object_versions(Bucket="versioned", Prefix=KEYS[0])["Versions"]) == 2
    with pytest.raises(ClientError, match="AccessDenied"):
        app.put_object(Bucket="photos", Key="by-the-app", Body=b"")


def test_objects_and_users_arrive(moved: Move) -> None:
    assert_arrived(moved, BUCKETS)


def test_the_secret_of_the_source_is_in_no_file_of_the_cluster(moved: Move) -> None:
    files = [path for path in moved.cluster.data.rglob("*") if path.is_file()]
    assert [path for path in files if OLD_SECRET.encode() in path.read_bytes()] == []
    assert "import-begin" in moved.cluster.command("audit", "--json").stdout


def test_a_second_run_follows_the_changes_of_the_old_store(moved: Move) -> None:
    assert moved.new.get_object(Bucket="photos", Key="replaced")["Body"].read() == b"later"
    with pytest.raises(ClientError, match="NoSuchKey"):
        moved.new.get_object(Bucket="photos", Key="deleted")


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


def test_the_way_back_carries_the_writes_that_were_made_here(moved: Move) -> None:
    *_, way_back, deletions = steps("operate/import.md")
    moved.new.put_object(Bucket="photos", Key="changed-here", Body=b"other")  # of the same size
    moved.new.put_object(Bucket="photos", Key="new", Body=b"new", ContentType="text/x-new", Metadata={"by": "ann"})
    moved.new.put_object_tagging(Bucket="photos", Key="new", Tagging={"TagSet": [{"Key": "a", "Value": "1"}]})
    moved.new.delete_object(Bucket="photos", Key="deleted-here")
    unchanged = moved.old.head_object(Bucket="photos", Key=KEYS[0])
    printed = moved.shell(way_back)
    assert [line.rpartition("/")[2] for line in printed.splitlines() if line[:2] in ("> ", "< ", "! ")] == [
        "deleted-here"
    ]
    assert moved.old.get_object(Bucket="photos", Key="changed-here")["Body"].read() == b"other"
    new = moved.old.head_object(Bucket="photos", Key="new")
    assert (new["ContentType"], new["Metadata"]) == ("text/x-new", {"by": "ann"})
    assert moved.old.get_object_tagging(Bucket="photos", Key="new")["TagSet"] == []
    assert moved.old.head_object(Bucket="photos", Key=KEYS[0])["LastModified"] == unchanged["LastModified"]
    moved.shell(deletions)
    old, here = (store.list_objects_v2(Bucket="photos")["Contents"] for store in (moved.old, moved.new))
    assert [(each["Key"], each["ETag"]) for each in old] == [(each["Key"], each["ETag"]) for each in here]


def test_the_command_of_from_minio_asks_for_the_keys(tmp_path: Path) -> None:
    _volume, running, finish = steps("start/from-minio.md")
    with both_stores(tmp_path, PLAIN) as (move, _):
        assert move.shell(running + running + finish).count(": no differences") == 2
        assert_arrived(move, PLAIN)


def test_the_volume_of_a_stopped_minio_is_imported_and_not_changed(tmp_path: Path) -> None:
    volume, _running, finish = steps("start/from-minio.md")
    with both_stores(tmp_path, PLAIN) as (move, minio):
        minio.terminate()
        minio.wait(60)
        before = {path: path.stat().st_mtime_ns for path in (tmp_path / "old").rglob("*")}
        printed = move.shell(volume + steps("operate/import.md")[3] + finish)
        assert printed.count(": no differences") == 2 and "to copy: 0 versions" in printed
        assert_arrived(move, PLAIN)
        assert {path: path.stat().st_mtime_ns for path in (tmp_path / "old").rglob("*")} == before
