"""The recipes of docs/use/backup-programs.md, with the key that the page makes: `make backup-programs`."""

import base64
import hashlib
import io
import json
import os
import re
import ssl
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property
from http.client import HTTPSConnection
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlsplit
from urllib.request import urlopen
from xml.etree.ElementTree import fromstring

import pytest
from boto3.s3.transfer import TransferConfig
from botocore.auth import S3SigV4Auth, S3SigV4QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from tests.clients.cache import debian, go_program
from tests.clients.programs import contents, some_files
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.outside.stores import Store
from tests.system.conftest import DevCluster, start_dev
from tests.system.pages import blocks_of, commands_of, environment_for, run, run_shell
from tests.web.certificates import write_pair

pytestmark = pytest.mark.campaign

PAGE = "use/backup-programs.md"
LOCKS_PAGE = "use/locked-snapshots.md"
KOPIA = "github.com/kopia/kopia@v0.22.3"


@dataclass
class User:
    """Has the bucket `backups` at a real node, a folder, and nothing else."""

    cluster: DevCluster
    store: Store
    folder: Path

    @cached_property
    def s3(self) -> Any:
        return self.store.s3()

    def environment(self, *programs: Path) -> dict[str, str]:
        folders = [*(each.parent for each in programs), Path(sys.executable).parent, os.defpath]
        return {
            "PATH": os.pathsep.join(map(str, folders)),
            "HOME": str(self.folder),
            "AWS_ACCESS_KEY_ID": self.store.access_key,
            "AWS_SECRET_ACCESS_KEY": self.store.secret_key,
            "AWS_ENDPOINT_URL": self.store.url,
            "AWS_DEFAULT_REGION": self.store.region,
            "AWS_EC2_METADATA_DISABLED": "true",
            "KOPIA_CHECK_FOR_UPDATES": "false",
        } | ({"AWS_CA_BUNDLE": self.store.authority} if self.store.authority else {})

    def type(self, script: str, *programs: Path, **settings: str) -> str:
        return run(["bash", "-c", f"set -ex\n{script}"], self.environment(*programs) | settings, self.folder)

    def keys(self, prefix: str) -> list[str]:
        return [each["Key"] for each in self.s3.list_objects_v2(Bucket="backups", Prefix=prefix).get("Contents", ())]


@pytest.fixture
def user(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[User]:
    chain, key, authority, settings = tmp_path / "chain.pem", tmp_path / "key.pem", None, {}
    scheme, nodes_count = getattr(request, "param", ("http", 1))
    if scheme == "https":
        authority = str(write_pair(chain, key))
        settings = {"MYS3D_CERTIFICATE": str(chain), "MYS3D_CERTIFICATE_KEY": str(key)}
    cluster = start_dev(tmp_path / "data", free_port_run(), nodes_count, **settings)
    try:
        printed = run_shell(commands_of(PAGE)[0], cluster, tmp_path)
        keys = [re.findall(rf"{name} key +(\S+)", printed)[0] for name in ("access", "secret")]
        (folder := tmp_path / "home").mkdir()
        some_files(tmp_path).rename(folder / "documents")
        made = User(cluster, Store("mys3d", "", cluster.node("n1")["s3"], *keys, "us-east-1", authority), folder)
        with closing(made.s3):
            yield made
    finally:
        cluster.stop()


def recipe(heading: str) -> list[str]:
    return blocks_of(PAGE, "sh", heading=heading)


def test_restic(user: User) -> None:
    user.type(*recipe("restic"), debian("restic"))
    assert contents(user.folder / "restored/documents") == contents(user.folder / "documents")


def test_restic_survives_an_attack_with_roots_key(user: User) -> None:
    cluster, root, restic = user.cluster, user.cluster.client(), debian("restic")
    settings, (protection, recovery) = recipe("restic")[0].splitlines()[0], commands_of(LOCKS_PAGE)[1:3]
    user.type(f"{settings}\nrestic init\nrestic backup documents", restic)
    run_shell(protection, cluster, user.folder)

    def listed() -> Any:
        return json.loads(cluster.command("snapshot", "list", "backups", "--json").stdout)[0]

    eventually(lambda: listed()["snapshots"], 90, "the schedule has taken its snapshot")
    snapshot = listed()["snapshots"][0]
    keys = user.keys("")
    for key in keys:
        root.put_object(Bucket="backups", Key=key, Body=b"pay")
    root.delete_objects(Bucket="backups", Delete={"Objects": [{"Key": key} for key in keys]})
    with pytest.raises(ClientError, match="AccessDenied"):
        root.delete_bucket(Bucket="backups")

    def as_thief(*words: str) -> str:
        """Runs a command with root's key alone, and returns all that it prints."""
        return user.type(f"mys3d {' '.join(words)} 2>&1 || true", MYS3D_PROFILE="stolen")

    of_root = {"AWS_ACCESS_KEY_ID": cluster.facts["access_key"], "AWS_SECRET_ACCESS_KEY": cluster.facts["secret_key"]}
    options = '--access-key "$AWS_ACCESS_KEY_ID" --secret-key-file - <<< "$AWS_SECRET_ACCESS_KEY"'
    user.type(f"mys3d profile add stolen {cluster.node('n1')['admin']} {options}", **of_root)
    assert "it is off" in as_thief("snapshot schedule backups --off")
    assert "is locked until" in as_thief("snapshot delete backups", snapshot["name"], "--yes")
    assert "is locked until" in as_thief("bucket delete backups --yes")
    assert "can release" in as_thief("admin snapshot-release --bucket backups --yes")
    assert "no access key or session" in as_thief("token")
    assert {"mass-change", "schedule-weakened"} <= {each["kind"] for each in cluster.status()["problems"]}

    check = "restic --no-cache {0} check --read-data\nrestic --no-cache {0} restore latest --target {1}"
    in_place = settings.replace("/backups/", f"/{snapshot['read_as']}/")
    user.type(f"{in_place}\n{check.format('--no-lock', 'in-place')}", restic, **of_root)
    script = re.sub(r"(?m)^(mys3d snapshot re[^#\n]*)", r"\1 --yes ", recovery).replace(
        "daily-2026-05-01", snapshot["name"]
    )
    printed = run_shell(script.replace("ACCESS_KEY", user.store.access_key), cluster, user.folder)
    with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
        user.keys("")
    secret = next(line.split()[1] for line in printed.splitlines() if line.startswith(user.store.access_key))
    user.type(f"{settings}\n{check.format('', 'restored')}", restic, AWS_SECRET_ACCESS_KEY=secret)
    for target in ("in-place", "restored"):
        assert contents(user.folder / target / "documents") == contents(user.folder / "documents")
    assert listed()["alarm"] is None


def test_restic_restores_at_a_full_quota_and_prunes_once_it_is_raised(user: User) -> None:
    def set_quota(size: str) -> None:
        run(["mys3d", "quota", "backups", "--size", size], environment_for(user.cluster), user.folder)

    restic, settings = debian("restic"), recipe("restic")[0].splitlines()[0]
    user.type(f"{settings}\nrestic init\nrestic backup documents", restic)
    set_quota("1")
    user.type(f"{settings}\nrestic restore --no-lock latest --target restored", restic)
    assert contents(user.folder / "restored/documents") == contents(user.folder / "documents")
    prune = "restic forget --keep-daily 30 --prune"
    # It repeats the refused request for a minute.
    assert "Save(<lock/" in user.type(f"{settings}\n! timeout 10 {prune} 2>&1", restic)
    set_quota("1GB")
    user.type(f"{settings}\n{prune}", restic)


@pytest.mark.parametrize("is_locked", [False, True])
def test_kopia(user: User, is_locked: bool) -> None:
    (script,) = recipe("Kopia")
    if is_locked:
        user.type(*recipe("Object lock"))
        locking = "--retention-mode COMPLIANCE --retention-period 30d\nkopia maintenance set --extend-object-locks true"
        script = script.replace("--disable-tls", f"--disable-tls {locking}")
    user.type(script, go_program(KOPIA, ".", "kopia"))
    assert contents(user.folder / "restored") == contents(user.folder / "documents")
    pack = user.s3.head_object(Bucket="backups", Key=user.keys("kopia/p")[0])
    assert pack.get("ObjectLockMode") == ("COMPLIANCE" if is_locked else None)


def test_the_requests_of_veleros_plugin_store_list_share_and_delete_a_backup(user: User) -> None:
    """It uploads with CRC32 in parts of 5 MiB, and its command fetches logs through a presigned URL."""
    s3, folder = user.s3, "velero/backups/first/"
    files = {f"{folder}first.tar.gz": os.urandom(11 << 20), f"{folder}first-logs.gz": b"log"}
    with pytest.raises(ClientError, match="404"):
        s3.head_object(Bucket="backups", Key=f"{folder}velero-backup.json")
    parts = TransferConfig(
        multipart_threshold=5 << 20, multipart_chunksize=5 << 20, preferred_transfer_client="classic"
    )
    for key, body in files.items():
        s3.upload_fileobj(io.BytesIO(body), "backups", key, {"ChecksumAlgorithm": "CRC32"}, Config=parts)
    listing = s3.list_objects_v2(Bucket="backups", Prefix="velero/backups/", Delimiter="/")
    assert listing["CommonPrefixes"] == [{"Prefix": folder}]
    for key in user.keys(folder):
        assert s3.get_object(Bucket="backups", Key=key)["Body"].read() == files[key]
        request = AWSRequest("GET", f"{user.store.url}/backups/{key}?x-id=GetObject")
        S3SigV4QueryAuth(Credentials(user.store.access_key, user.store.secret_key), "s3", "us-east-1").add_auth(request)
        with urlopen(request.url) as answer:
            assert answer.read() == files.pop(key)
        s3.delete_object(Bucket="backups", Key=key)
    assert (files, user.keys("")) == ({}, [])


def as_proxmox(store: Store, method: str, target: str, body: bytes = b"", **given: str) -> tuple[int, Any, bytes]:
    """It signs every header. Older versions also send and sign a Content-Length of 0."""
    headers = {name.replace("_", "-"): value for name, value in given.items()} | {"content-length": str(len(body))}
    if body:
        headers["content-md5"] = base64.b64encode(hashlib.md5(body).digest()).decode()
    request = AWSRequest(method, f"{store.url}/backups/{target}", headers, body)
    S3SigV4Auth(Credentials(store.access_key, store.secret_key), "s3", store.region).add_auth(request)
    connection = HTTPSConnection(urlsplit(store.url).netloc, context=ssl.create_default_context(cafile=store.authority))
    try:
        connection.request(method, f"/backups/{target}", body, dict(request.headers))
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read()
    finally:
        connection.close()


@pytest.mark.parametrize("user", [("https", 1)], indirect=True)
def test_the_requests_of_proxmox_get_the_answers_that_its_client_requires(user: User) -> None:
    store, chunk, binary = user.store, os.urandom(4 << 20), "application/octet-stream"
    key = f"offsite/.chunks/00ab/{hashlib.sha256(chunk).hexdigest()}"
    index = "offsite/.cnt/vm/100/2026-01-02T03:04:05Z/index.json.blob"
    assert [as_proxmox(store, "HEAD", target)[0] for target in ("", key)] == [200, 404]
    status, headers, body = as_proxmox(store, "PUT", key, chunk, content_type=binary, if_none_match="*")
    assert (status, body, bool(headers["etag"])) == (200, b"", True)
    assert as_proxmox(store, "PUT", key, chunk, content_type=binary, if_none_match="*")[0] == 412
    for method in ("HEAD", "GET"):
        status, headers, body = as_proxmox(store, method, key)
        assert (status, headers["content-type"], headers["content-length"]) == (200, binary, str(len(chunk)))
        assert (len(headers["last-modified"]), len(headers["date"]), bool(headers["etag"])) == (29, 29, True)
    assert body == chunk
    copying = {"x_amz_copy_source": f"backups/{key}", "x_amz_metadata_directive": "REPLACE", "content_type": binary}
    copied = fromstring(as_proxmox(store, "PUT", quote(index), **copying)[2])
    assert copied.findtext("{*}ETag") == headers["etag"]
    assert datetime.fromisoformat(copied.findtext("{*}LastModified") or "")
    rows = fromstring(as_proxmox(store, "GET", "?list-type=2&prefix=offsite%2F")[2]).findall("{*}Contents")
    assert [(row.findtext("{*}Key"), row.findtext("{*}Size")) for row in rows] == [(key, "4194304"), (index, "4194304")]
    listed = f'<Delete xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Object><Key>{index}</Key></Object></Delete>'
    assert fromstring(as_proxmox(store, "POST", "?delete", listed.encode())[2]).findtext("{*}Deleted/{*}Key") == index
    assert (as_proxmox(store, "DELETE", key)[0], user.keys("")) == (204, [])


@pytest.mark.parametrize("user", [("https", 3)], indirect=True)
def test_veeam_learns_the_capacity_from_each_node_also_while_one_is_down(user: User) -> None:
    def figures(node: str) -> dict[str, int]:
        printed = user.type(*recipe("Veeam"), AWS_ENDPOINT_URL=user.cluster.node(node)["s3"])
        return {each.tag: int(each.text or "") for each in fromstring(printed)}

    def admin(line: str) -> str:
        return run(["mys3d", *line.split()], environment_for(user.cluster), user.folder)

    user.s3.put_object(Bucket="backups", Key="Veeam/block", Body=bytes(1000))
    usable_bytes = json.loads(admin("status --json"))["space"]["usable_bytes"]
    assert figures("n1")["Available"] == pytest.approx(usable_bytes, rel=0.05)
    admin("quota backups --size 5000")
    assert [figures(node) for node in user.cluster.names] == [{"Capacity": 5000, "Available": 4000, "Used": 1000}] * 3
    admin("dev kill n3")
    assert figures("n1")["Available"] == 4000
