"""With `minio_access`, mys3d denies what a real MinIO denies. Source: docs/reference/minio-access.md."""

import base64
import json
import os
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest
import trio
import urllib3

from mys3d.importer.takeover.grants import refusals
from mys3d.importer.volume.drive import recognise
from mys3d.importer.volume.reader import Volume
from mys3d.node.world import MachineClock
from tests.config.conftest import config_of
from tests.free_ports import free_port_run
from tests.harness.software import TODAY
from tests.importer.volume import real
from tests.outside.test_minio_habits import (  # noqa: F401 # a fixture
    BOTH,
    KMS,
    ROOT,
    SECRET,
    Start,
    document,
    reading,
    receiver,
    running,
    works,
)
from tests.takeovers import Server, bodies_in

pytestmark = pytest.mark.campaign
OF_ROOT = ("account-of-root", SECRET)


@pytest.fixture(**BOTH)
def start(request: Any, tmp_path: Path) -> Start:
    return partial(running, request.param, tmp_path, MYS3D_MINIO_ACCESS="on")


def test_acls_and_bucket_policies_grant_the_same(start: Start) -> None:
    with start() as server:
        s3, bucket, reader, other = server.client(), server.bucket(), server.user("readonly"), server.user()
        s3.put_object(Bucket=bucket, Key="k", Body=b"data", ACL="public-read")
        s3.create_bucket(Bucket="listed", ACL="public-read")
        assert (server.reads(bucket, None), server.send("GET", "/listed", keys=None).status) == (False, 403)
        for path in (f"/{bucket}?acl", f"/{bucket}/k?acl"):
            assert server.send("PUT", path, x_amz_acl="public-read").status == 501
        named = {"AWS": [f"arn:aws:iam:::user/{other[0]}"]}
        s3.put_bucket_policy(Bucket=bucket, Policy=document(Principal=named, **reading(bucket)))
        assert not server.reads(bucket, other)
        s3.put_bucket_policy(Bucket=bucket, Policy=document(Effect="Deny", Principal="*", **reading(bucket)))
        assert server.reads(bucket, reader)
        s3.delete_bucket_policy(Bucket=bucket)
        server.mc(f"anonymous set download s/{bucket}")
        assert [server.reads(bucket, keys) for keys in (None, other)] == [True, False]


def test_each_start_follows_roots_variables(start: Start) -> None:
    changed, renamed = (ROOT[0], "another-secret"), ("another-root", "a-third-secret")
    with start() as server:
        bucket, user, session = server.bucket(), server.user("readonly"), server.session(ROOT)
        server.mc(f"admin user svcacct add s {ROOT[0]} --access-key {OF_ROOT[0]} --secret-key {SECRET}")

    def readers(server: Any) -> list[tuple[str, ...]]:
        return [keys for keys in (ROOT, changed, renamed, OF_ROOT, session, user) if server.reads(bucket, keys)]

    with start(MINIO_API_ROOT_ACCESS="off") as server:
        assert readers(server) == [user]
        assert not works(lambda: server.session(ROOT))
        assert server.try_mc("admin user list s").returncode == 1
    with start(MINIO_API_ROOT_ACCESS="on", MINIO_ROOT_PASSWORD=changed[1]) as server:
        assert readers(server) == [changed, OF_ROOT, user]
    with start(MINIO_ROOT_USER=renamed[0], MINIO_ROOT_PASSWORD=renamed[1]) as server:
        assert readers(server) == [renamed, user]
        assert user[0] in server.mc("admin user list s", renamed)
        server.mc(f"admin user svcacct add s {renamed[0]} --access-key new-account --secret-key {SECRET}", renamed)
        server.mc("mb s/later", renamed)
        assert all(server.reads(bucket, keys) for keys in (("new-account", SECRET), server.session(renamed)))
        assert len(server.client(keys=renamed).list_buckets()["Buckets"]) == 2
        if not server.is_minio:
            server.mc(f"admin accesskey enable s {OF_ROOT[0]}", renamed)
            assert server.reads(bucket, OF_ROOT)
            shown = json.loads(TODAY.run("key", "root", "--json", "--data", str(server.folder / "data")).stdout)
            assert (shown["access_key"], shown["secret_key"]) == renamed


def test_the_console_stays_off_beside_its_address(tmp_path: Path) -> None:
    port = free_port_run(1)
    with running(False, tmp_path, MYS3D_MINIO_ACCESS="on", MYS3D_ADMIN_PORT=str(port)), urllib3.PoolManager() as pool:
        answer = pool.request("GET", f"http://127.0.0.1:{port}/", retries=False)
    assert (answer.status, b"MINIO_BROWSER=off" in answer.data) == (403, True)


def test_the_data_directory_alone_opens_no_encrypted_object(tmp_path: Path) -> None:
    start = partial(running, False, tmp_path, MYS3D_MINIO_ACCESS="on")
    with start(MINIO_KMS_AUTO_ENCRYPTION="on", **KMS) as server:
        bucket = server.bucket()
        assert server.reads(bucket, ROOT)
    address = f"127.0.0.1:{urlsplit(server.url).port}"
    refused = TODAY.run("server", str(tmp_path / "data"), "--address", address)
    assert (refused.returncode != 0, "Set it as it was" in refused.stderr) == (True, True), refused.stderr
    assert "Traceback" not in refused.stderr
    (tmp_path / "data" / "minio-access.json").unlink()
    root = {"MYS3D_ACCESS_KEY": ROOT[0], "MYS3D_SECRET_KEY": ROOT[1]}
    with start() as server:
        assert not server.reads(bucket, ROOT)
    with start(**KMS) as server:
        assert server.reads(bucket, ROOT)
        saved = TODAY.run("backup", str(tmp_path / "backup"), "--data", str(tmp_path / "data"), **root)
    restored = TODAY.run("restore", str(tmp_path / "backup"), "--data", str(tmp_path / "new"), "--yes", **root)
    for each in (saved, restored):
        assert (each.returncode, "MINIO_KMS_SECRET_KEY, which is in no backup" in each.stderr) == (0, True), each.stderr


@pytest.mark.parametrize("release", [real.RELEASES[0], real.RELEASES[-1]])
def test_stored_restrictions_are_found_also_if_minio_encrypted_them(
    release: str,
    tmp_path: Path,
    receiver: Any,  # noqa: F811
) -> None:
    kms = {"MINIO_KMS_SECRET_KEY": f"key:{base64.b64encode(os.urandom(32)).decode()}"}

    def refused(**environ: str) -> list[str]:
        config = config_of(environ=environ)
        volume = Volume(MachineClock(), recognise(tmp_path / "data"), config.minio_kms_secret)
        assert ("r&d" in json.loads(trio.run(volume.iam).files.get("users.json", "{}"))) == bool(environ)
        return [str(each) for each in trio.run(refusals, config, volume)]

    with real.minio(release, tmp_path / "home", tmp_path / "data", settings=kms) as server:
        server.mc("admin", "user", "add", "m", "r&d", SECRET)
        assert refused(**kms) == []
        assert "MINIO_KMS_SECRET_KEY" in refused()[0]
        server.mc("admin", "config", "set", "m", "policy_plugin", f"url={receiver.url}")
        server.mc("admin", "config", "set", "m", "api", "root_access=off", "cors_allow_origin=https://a.example")
    plugin, root, origins = refused(**kms)
    assert "policy_plugin" in plugin
    assert "MINIO_API_ROOT_ACCESS=off" in root
    assert "MINIO_API_CORS_ALLOW_ORIGIN=https://a.example" in origins


def test_a_takeover_grants_what_minio_did_whatever_is_declared(tmp_path: Path) -> None:
    server = Server(tmp_path / "data", MINIO_DEFAULT_BUCKETS="private:public,later:download", **KMS)
    with server.minio(KMS) as minio:
        minio.s3.create_bucket(Bucket="private")
        minio.s3.put_object(Bucket="private", Key="k", Body=b"data", ACL="public-read")
        minio.mc("admin", "user", "add", "m", "app", SECRET)
        minio.mc("admin", "policy", "attach", "m", "readwrite", "--user", "app")
        minio.mc("admin", "config", "set", "m", "api", "root_access=off")
    assert "add MINIO_API_ROOT_ACCESS=off" in server.refusal()
    server.settings["MINIO_API_ROOT_ACCESS"] = "off"
    with server.serving() as root:
        app = server.client("app", SECRET)
        app.put_object(Bucket="private", Key="new", Body=b"new", ACL="public-read", ServerSideEncryption="AES256")
        assert bodies_in(app, "private") == {"k": b"data", "new": b"new"}
        assert [server.status_of(path) for path in ("/private/k", "/private/new", "/later")] == [403, 403, 200]
        assert not works(root.list_buckets)
