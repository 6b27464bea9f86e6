"""Keys with leading slashes, at a real MinIO and in a bucket that drops them. Run by `make minio-habits`."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
import urllib3

from tests.harness.nodes import START_SECONDS
from tests.harness.software import TODAY
from tests.harness.waiting import eventually
from tests.outside.test_minio_extensions import FORCE, keys
from tests.outside.test_minio_habits import BOTH, GATEWAY_WAS_USED, Server, document, running

pytestmark = pytest.mark.campaign


@pytest.fixture(scope="module", **BOTH)
def server(request: Any, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    with running(request.param, tmp_path_factory.mktemp("server"), MYS3D_DROP_LEADING_SLASH="on") as started:
        yield started


def test_paths_copy_sources_and_batch_deletes_lose_their_leading_slashes(server: Server) -> None:
    s3, bucket = server.client(), server.bucket()
    for key in ("/one", "///two", "/a//b", "/folder/"):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x")
    s3.copy_object(Bucket=bucket, Key="/copy", CopySource=f"{bucket}//one")
    assert keys(server, bucket) == ["a/b", "copy", "folder/", "one", "two"]
    link = s3.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "//one"})
    assert urllib3.request("GET", link).data == b"x"
    found = s3.delete_objects(Bucket=bucket, Delete={"Objects": [{"Key": key} for key in ("/one", "//two", "/")]})
    assert (sorted(each["Key"] for each in found["Deleted"]), len(found["Errors"])) == (["one", "two"], 1)
    assert server.send("DELETE", f"/{bucket}//", **FORCE).status == 400
    assert server.send("DELETE", f"/{bucket}//a", **FORCE).status == 204
    assert keys(server, bucket) == ["copy", "folder/"]


def test_prefixes_and_markers_of_listings_keep_them(server: Server) -> None:
    s3, bucket = server.client(), server.bucket()
    assert [s3.list_objects_v2(Bucket=bucket, Prefix=prefix)["KeyCount"] for prefix in ("/", "/k", "k")] == [0, 0, 1]
    assert [s3.list_objects_v2(Bucket=bucket, StartAfter=marker)["KeyCount"] for marker in ("/z", "z")] == [1, 0]
    assert "Versions" not in s3.list_object_versions(Bucket=bucket, Prefix="/k")


def test_an_upload_is_found_by_its_key_as_sent(server: Server) -> None:
    s3, bucket = server.client(), server.bucket()
    begun = s3.create_multipart_upload(Bucket=bucket, Key="/parts")
    (found,) = s3.list_multipart_uploads(Bucket=bucket, Prefix="/parts")["Uploads"]
    assert (begun["Key"], found["Key"]) == ("parts", "/parts")
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket, Prefix="/")
    s3.upload_part(Bucket=bucket, Key="parts", UploadId=begun["UploadId"], PartNumber=1, Body=b"x")
    assert len(s3.list_parts(Bucket=bucket, Key="//parts", UploadId=begun["UploadId"])["Parts"]) == 1


def test_the_policy_of_a_form_sees_the_key_as_sent(server: Server) -> None:
    bucket = server.bucket()
    form = server.client().generate_presigned_post(bucket, "/form")
    for key, status in (("form", 403), ("/form", 204)):
        fields = {**form["fields"], "key": key, "file": ("f", b"x")}
        assert urllib3.request("POST", form["url"], fields=fields).status == status
    assert keys(server, bucket) == ["form"]


def test_permissions_are_about_the_stored_key(server: Server) -> None:
    for pattern, status in (("k", 200), ("/k", 403)):
        bucket = server.bucket()
        policy = document(Principal="*", Action="s3:GetObject", Resource=f"arn:aws:s3:::{bucket}/{pattern}")
        server.client().put_bucket_policy(Bucket=bucket, Policy=policy)
        assert server.send("GET", f"/{bucket}//k", keys=None).status == status


def test_worker_processes_drop_them_in_a_bucket_of_the_first_start(tmp_path: Any) -> None:
    variables = {"MYS3D_DROP_LEADING_SLASH": "on", "MYS3D_BUCKETS": "first", "MYS3D_GATEWAYS": "1"}
    variables["MYS3D_METRICS_OPEN"] = "true"
    with running(False, tmp_path, **variables) as server:
        s3, metrics = server.client(), f"http://127.0.0.1:{int(server.url.rpartition(':')[2]) + 1}/metrics"

        def has_used_the_gateway() -> bool:
            with ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda n: s3.put_object(Bucket="first", Key=f"/k{n}"), range(64)))
            return GATEWAY_WAS_USED.search(urllib3.request("GET", metrics).data.decode()) is not None

        eventually(has_used_the_gateway, START_SECONDS, "the gateway serves uploads")
        assert keys(server, "first") == sorted(f"k{n}" for n in range(64))


def test_an_application_finds_its_objects_after_an_import(tmp_path: Any) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    old.mkdir()
    new.mkdir()
    with running(True, old) as minio:
        for bucket in ("created", "prepared"):
            minio.client().create_bucket(Bucket=bucket)
            minio.client().put_object(Bucket=bucket, Key="/pictures/one", Body=b"x")
    with running(False, new, MYS3D_BUCKETS="prepared") as server:
        done = TODAY.run("import", str(old / "data"), "--yes", "--data", str(new / "data"))
        assert done.returncode == 0, done.stdout + done.stderr
        for bucket in ("created", "prepared"):
            assert server.client().get_object(Bucket=bucket, Key="/pictures/one")["Body"].read() == b"x"
