"""The same requests give the same series for buckets at a real MinIO and at mys3d. Run by `make minio-habits`."""

import re
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError
from prometheus_client.parser import text_string_to_metric_families

from tests.harness.waiting import eventually
from tests.outside.test_minio_habits import ROOT, Server, running

pytestmark = pytest.mark.campaign

PATH = "/minio/v2/metrics/bucket"
NOT_MEASURED = ("minio_bucket_requests_inflight_total", "minio_bucket_requests_ttfb_seconds_distribution")
Series = dict[tuple[str, str, str], float]  # by name, bucket and API


def send_requests(server: Server) -> None:
    s3, place = server.client(), {"Bucket": "busy", "Key": "k"}
    s3.create_bucket(Bucket="exact")
    s3.put_object(Bucket="exact", Key="k", Body=bytes(5000))
    s3.get_object(Bucket="exact", Key="k", Range="bytes=0-99")["Body"].read()
    s3.head_object(Bucket="exact", Key="k")
    s3.create_bucket(Bucket="busy")
    s3.copy_object(**place, CopySource="exact/k")
    upload: dict[str, Any] = place | {"UploadId": s3.create_multipart_upload(**place)["UploadId"]}
    s3.upload_part(**upload, PartNumber=1, Body=b"data")
    s3.upload_part_copy(**upload, PartNumber=2, CopySource="exact/k")
    s3.list_parts(**upload)
    s3.abort_multipart_upload(**upload)
    s3.delete_objects(Bucket="busy", Delete={"Objects": [{"Key": "k"}]})
    for name in (
        "create_bucket", "head_bucket", "list_objects", "list_objects_v2", "list_object_versions",
        "list_multipart_uploads", "get_bucket_lifecycle_configuration", "get_bucket_notification_configuration",
        "get_bucket_accelerate_configuration", "get_bucket_replication", "get_object_lock_configuration",
    ):  # fmt: skip
        with suppress(ClientError):
            getattr(s3, name)(Bucket="busy")
    for keys in (ROOT, None, (ROOT[0], "a wrong secret")):
        for bucket in ("busy", "missing"):
            assert server.send("GET", f"/{bucket}/none", keys=keys).status in (403, 404)


def series_of(server: Server, token: str) -> Series:
    text = server.send("GET", PATH, keys=None, Authorization=f"Bearer {token}").data.decode()
    found: Series = {}
    for family in text_string_to_metric_families(text):
        for name, labels, value, *_ in family.samples:
            if re.match("minio_bucket_(requests|traffic)_", name) and name not in NOT_MEASURED:
                assert labels.keys() - {"api"} == {"bucket", "server"}
                found[name, labels["bucket"], labels.get("api", "")] = value
    return found


def measured(is_minio: bool, folder: Path) -> Series:
    folder.mkdir()
    with running(is_minio, folder) as server:
        send_requests(server)
        assert server.send("GET", PATH, keys=None).status == 403
        token = server.mc("admin prometheus generate s bucket").partition("bearer_token:")[2].split()[0]
        last = "minio_bucket_requests_total", "busy", "getobject"
        eventually(lambda: series_of(server, token).get(last) == 3, 60, "all requests are counted")
        return series_of(server, token)


def test_names_labels_and_counts_are_those_of_minio(tmp_path: Path) -> None:
    minio, mys3d = measured(True, tmp_path / "minio"), measured(False, tmp_path / "mys3d")
    for found in (minio, mys3d):  # the documents of the two differ in their length
        assert found.pop(("minio_bucket_traffic_sent_bytes", "busy", "")) > 0
    assert minio.pop(("minio_bucket_requests_4xx_errors_total", "busy", "putbucket")) == 1  # Amazon and mys3d give 200
    assert mys3d == minio
    assert mys3d["minio_bucket_traffic_sent_bytes", "exact", ""] == 100
    assert {bucket for _, bucket, _ in mys3d} == {"exact", "busy"}
