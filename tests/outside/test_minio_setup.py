"""The users and bucket settings of a real MinIO: the same keys get the same answers here. Run by `make minio-setup`."""

import base64
import hashlib
import json
import subprocess
import sys
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.outside.test_minio_habits import KMS, ROOT, SECRET, Server, document, reading, receiver, running

__all__ = ["receiver"]
pytestmark = pytest.mark.campaign

BUCKETS = ("photos", "locked", "public", "sealed")
USERS = ("reader", "writer", "Writer", "staff member", "off", "former", "nobody", "chief")
ACCOUNTS = ("inherits", "narrow", "switched-off", "expiring", "of-root", "of-off")
PATHS = ("/photos/k", "/photos/private/k", "/public/k", "/public/private/k", "/sealed/k", "/locked/k")
SETTINGS = ("bucket_versioning", "object_lock_configuration", "bucket_encryption", "bucket_tagging")
HEADERS = ("ResponseMetadata", "TransitionDefaultMinimumObjectSize")


def fill(old: Server, *, has_kms: bool = True) -> None:
    for name in BUCKETS:
        old.mc(f"mb {'--with-lock' if name == 'locked' else ''} s/{name}")
    for line in (
        "version enable s/photos",
        "tag set s/photos team=a&site=b",
        "quota set s/photos --size 1GiB",
        "ilm rule add s/photos --prefix tmp/ --tags kind=tmp --size-gt 1KiB --expire-days 30",
        "ilm rule add s/photos --noncurrent-expire-days 7 --noncurrent-expire-newer 3",
        "ilm rule add s/photos --expire-delete-marker",
        *(["encrypt set sse-kms my-key s/sealed"] if has_kms else []),
        "anonymous set download s/public/k",
    ):
        old.mc(line)
    for path in PATHS:
        assert old.send("PUT", path, b"data").status == 200
    old.mc("retention set --default governance 2d s/locked")
    old.policy("photos", Action=["s3:*"], Resource=["arn:aws:s3:::photos/*"])
    old.policy("not private", Effect="Deny", Action=["s3:GetObject"], Resource=["arn:aws:s3:::*/private/*"])
    policies = ("readonly", "photos", "writeonly", "readwrite", "readwrite", "readwrite", "", "consoleAdmin")
    for name, policy in zip(USERS, policies, strict=True):
        old.user(policy, name)
    (old.folder / "narrow.json").write_text(document(**reading("public")))
    later = (datetime.now(UTC) + timedelta(days=30)).strftime("%Y-%m-%d")
    parents = ("writer", "'staff member' --policy narrow.json --name Narrow", "reader", f"reader --expiry {later}")
    for name, parent in zip(ACCOUNTS, (*parents, ROOT[0], "off"), strict=True):
        old.mc(f"admin user svcacct add s {parent} --access-key {name} --secret-key {SECRET}")
    for line in (
        "group add s staff 'staff member'",
        "policy attach s 'not private' --group staff",
        "group add s alumni former",
        "group disable s alumni",
        "user disable s off",
        "user svcacct disable s switched-off",
    ):
        old.mc(f"admin {line}")


def access(server: Server) -> set[tuple[str, str, str]]:
    """Who gets which request answered."""
    requests = [*(("GET", path) for path in PATHS), *(("GET", f"/{name}?list-type=2") for name in BUCKETS)]
    requests += [("PUT", "/photos/new"), ("PUT", "/public/new"), ("GET", "/minio/admin/v3/groups")]
    allowed = set()
    for name in ("", *USERS, *ACCOUNTS):
        for method, path in requests:
            region = "" if path.startswith("/minio/") else "us-east-1"
            answer = server.send(method, path, keys=(name, SECRET) if name else None, region=region)
            assert answer.status in (200, 403), (name, path, answer.data)
            allowed |= {(name, method, path)} if answer.status == 200 else set()
    return allowed


def settings(server: Server) -> dict[str, Any]:
    s3, shown = server.client(), dict[str, Any]()
    for bucket in BUCKETS:
        for name in (*SETTINGS, "bucket_lifecycle_configuration"):
            try:
                answer = getattr(s3, f"get_{name}")(Bucket=bucket)
                answer.get("TagSet", []).sort(key=str)
                shown[f"{bucket} {name}"] = {field: value for field, value in answer.items() if field not in HEADERS}
            except ClientError as error:
                shown[f"{bucket} {name}"] = error.response["ResponseMetadata"]["HTTPStatusCode"]
    s3.close()
    shown["quota"] = json.loads(server.mc("--json quota info s/photos"))["quota"]
    for name in ("narrow", "expiring"):
        account = json.loads(server.mc(f"--json admin user svcacct info s {name}"))
        shown[name] = [account.get("parentUser"), account.get("name"), account.get("expiration", "")[:10] > "2000"]
    return shown


def run_import(new: Server, source: str, *options: str) -> tuple[int, str]:
    return run(new, "import", source, "--yes", *options)


def run(new: Server, *arguments: str) -> tuple[int, str]:
    keys = {"AWS_ACCESS_KEY_ID": ROOT[0], "AWS_SECRET_ACCESS_KEY": ROOT[1], "HOME": str(new.folder)}
    words = [sys.executable, "-m", "mys3d", *arguments, "--data", str(new.folder / "data")]
    environment = clean_environment() | keys | {"MYS3D_STATE": str(new.folder / "state")}
    done = subprocess.run(words, env=environment, capture_output=True, text=True, timeout=300, check=False)
    assert SECRET not in done.stdout + done.stderr
    return done.returncode, done.stdout + done.stderr


@pytest.fixture
def new(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with running(False, tmp_path_factory.mktemp("new")) as server:
        yield server


@pytest.fixture
def old(tmp_path: Path) -> Iterator[Server]:
    with running(True, tmp_path, **KMS) as server:
        fill(server)
        yield server


def test_the_archives_of_mc_admin_cluster_give_the_same_answers(old: Server, new: Server) -> None:
    for kind, file in (("iam", "s-iam-info.zip"), ("bucket", "s-bucket-metadata.zip")):
        old.mc(f"admin cluster {kind} export s")
        for _ in range(2):
            told = new.mc(f"admin cluster {kind} import s {old.folder / file}")
            assert "ailed" not in told
            assert "✗" not in told
    for path in PATHS:
        assert new.send("PUT", path, b"data").status == 200
    assert settings(new) == settings(old)
    assert access(new) == access(old)


def test_mc_shows_what_an_archive_leaves_out(old: Server, new: Server) -> None:
    new.mc("admin user add s reader another-secret")
    old.mc("ilm rule add s/photos --expire-days 1 --expire-all-object-versions")
    old.mc("admin cluster iam export s")
    old.mc("admin cluster bucket export s")
    users = new.try_mc(f"admin cluster iam import s {old.folder / 's-iam-info.zip'}")
    assert users.returncode == 1
    assert "user reader: The user already exists here" in users.stderr
    buckets = new.mc(f"--json admin cluster bucket import s {old.folder / 's-bucket-metadata.zip'}")
    assert "ExpiredObjectAllVersions" in buckets
    assert not new.reads("photos", ("reader", SECRET))


def test_an_import_gives_the_same_answers_and_follows_the_source(old: Server, new: Server) -> None:
    code, told = run_import(new, old.url)
    assert code == 0, told
    assert settings(new) == settings(old)
    before = access(old)
    assert access(new) == before
    old.policy("photos", **reading("photos"))
    for line in (
        "anonymous set none s/public/k",
        "admin user remove s reader",
        "admin user disable s Writer",
        "admin user svcacct remove s of-root",
        "admin group remove s staff 'staff member'",
        "admin group enable s alumni",
        "ilm rule remove --all --force s/photos",
    ):
        old.mc(line)
    code, told = run_import(new, old.url, "--compare")
    assert code == 8, told
    assert all(name in told for name in ("reader", "Writer", "of-root", "staff member", "alumni", "lifecycle"))
    _, told = run_import(new, old.url)  # both stores have their own object `new` by now
    assert access(new) == access(old) != before, told


def test_an_import_of_the_volume_gives_the_same_answers(tmp_path: Path, new: Server) -> None:
    with running(True, tmp_path) as old:
        fill(old, has_kms=False)
        expected = settings(old), access(old)
    code, told = run_import(new, str(tmp_path / "data"))
    assert code == 0, told
    assert (settings(new), access(new)) == expected


def test_events_work_once_the_target_of_the_plan_is_added(tmp_path: Path, new: Server, receiver: Any) -> None:
    hook = {"MINIO_NOTIFY_WEBHOOK_ENABLE_hook": "on", "MINIO_NOTIFY_WEBHOOK_ENDPOINT_hook": receiver.url}
    with running(True, tmp_path, **hook) as old:
        old.mc("mb s/photos")
        old.mc("event add s/photos arn:minio:sqs::hook:webhook --suffix .jpg")
        old.mc("version enable s/photos --excluded-prefixes tmp/ --exclude-folders")
        old.mc("ilm rule add s/photos --expire-days 9 --prefix tmp/")
        marker = "<Rule><ID>odd</ID><Status>Enabled</Status><DelMarkerExpiration><Days>1</Days></DelMarkerExpiration>"
        rules = old.send("GET", "/photos?lifecycle").data.replace(b"<Rule>", f"{marker}</Rule><Rule>".encode())
        digest = base64.b64encode(hashlib.md5(rules, usedforsecurity=False).digest()).decode()
        assert old.send("PUT", "/photos?lifecycle", rules, Content_MD5=digest).status == 200
        code, told = run_import(new, old.url)
    told = " ".join(told.split())
    assert code == 8, told
    for words in ("mys3d target add hook webhook http://HOST", "every key keeps its versions", "DelMarkerExpiration"):
        assert words in told
    assert new.send("GET", "/photos?lifecycle").data.count(b"<Rule>") == 1
    assert run(new, "target", "add", "hook", "webhook", receiver.url)[0] == 0
    assert new.send("PUT", "/photos/a.jpg", b"data").status == 200
    eventually(lambda: any(b"photos/a.jpg" in body for _, body in receiver.received), 60, "the event arrives")


INIT_SCRIPT = (
    "mb -p s/public s/uploads s/shared",
    "anonymous set download s/public",
    "anonymous set upload s/uploads",
    "anonymous set public s/shared/open",
    "version enable s/uploads",
    f"admin user add s app {SECRET}",
    "admin policy create s own own.json",
    "admin policy attach s own --user app",
    f"admin user add s backup {SECRET}",
    "admin group add s staff backup",
    "admin policy attach s readwrite --group staff",
)
DECLARED = """
[buckets.public]
public = "read"
[buckets.shared]
[policies]
own = "own.json"
[groups.staff]
policies = ["readwrite"]
[users.app]
secret_env = "SECRET"
policies = ["own"]
[users.backup]
secret_env = "SECRET"
groups = ["staff"]
"""
OWN = document(
    Sid="",
    Action="s3:*",
    Resource=["arn:aws:s3:::uploads/*"],
    Condition={"Bool": {"aws:SecureTransport": False}},
)


def run_init_script(server: Server) -> None:
    (server.folder / "own.json").write_text(OWN)
    for line in INIT_SCRIPT:
        server.mc(line)


def readers(server: Server) -> set[tuple[str, str]]:
    paths = ("/public/k", "/uploads/k", "/shared/k", "/shared/open/k")
    return {
        (name, path)
        for name in ("", "app", "backup")
        for path in paths
        if server.send("GET", path, keys=(name, SECRET) if name else None).status == 200
    }


@pytest.fixture(scope="module")
def initialised(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, set[tuple[str, str]]]:
    """The volume of a MinIO on which the script ran twice, and who could read what there."""
    with running(True, tmp_path_factory.mktemp("initialised")) as old:
        for _ in range(2):
            run_init_script(old)
        for path in ("/public/k", "/uploads/k", "/shared/k", "/shared/open/k"):
            assert old.send("PUT", path, b"data").status == 200
        return old.folder / "data", readers(old)


@pytest.mark.parametrize(
    ("first", "minio_access"), [("script", "off"), ("script", "on"), ("file", "off"), ("file", "on"), ("import", "on")]
)
def test_the_order_of_import_init_script_and_declared_file_does_not_matter(
    initialised: tuple[Path, set[tuple[str, str]]], tmp_path: Path, first: str, minio_access: str
) -> None:
    volume, expected = initialised
    (tmp_path / "own.json").write_text(OWN)
    (tmp_path / "declared.toml").write_text(DECLARED)
    declaring = {"MYS3D_APPLY": str(tmp_path / "declared.toml"), "MYS3D_BUCKETS": "uploads:upload", "SECRET": SECRET}
    with running(False, tmp_path, MYS3D_MINIO_ACCESS=minio_access, **declaring if first == "file" else {}) as new:
        if first == "script":
            run_init_script(new)
        code, told = run_import(new, str(volume))
        assert code == 0, told
        run_init_script(new)
    with running(False, tmp_path, **declaring) as new:
        assert readers(new) == expected if minio_access == "on" else readers(new) >= expected
        code, told = run_import(new, str(volume), "--compare")
        assert code == 0, told
    log = (tmp_path / "log").read_text()
    assert ("differ from the file" in log, "nothing of the file was added" in log) == (False, False), log
