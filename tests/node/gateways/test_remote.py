"""Objects through the ports of a gateway."""

import os
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
import trio
from botocore.exceptions import ClientError

from mys3d import limits
from mys3d.errors import Reason
from mys3d.ports import HttpAnswer, HttpRequest
from mys3d.s3.errors import code_of
from tests.auth.test_transit import MemoryVault
from tests.harness.waiting import eventually
from tests.node.gateways.running import KEYS, Running, running
from tests.operations.test_replicas import header as replica_header


@pytest.mark.parametrize("options", [{}, {"ServerSideEncryption": "AES256"}])
@pytest.mark.parametrize("size", [10, 20_000, 5_000_000])
def test_objects_come_back_whole_and_in_ranges(secure: Running, size: int, options: dict[str, str]) -> None:
    place, data = {"Bucket": secure.bucket(), "Key": "k"}, os.urandom(size)
    secure.s3.put_object(**place, Body=data, **options)
    assert secure.s3.get_object(**place)["Body"].read() == data
    assert secure.s3.get_object(**place, Range="bytes=-7")["Body"].read() == data[-7:]


def test_parts_old_versions_and_delete_markers_are_found(plain: Running) -> None:
    s3, place = plain.s3, {"Bucket": plain.bucket(), "Key": "k"}
    s3.put_bucket_versioning(Bucket=place["Bucket"], VersioningConfiguration={"Status": "Enabled"})
    upload = place | {"UploadId": s3.create_multipart_upload(**place)["UploadId"]}
    part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"old")["ETag"]}
    old = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})["VersionId"]
    with pytest.raises(ClientError, match="PreconditionFailed"):
        s3.put_object(**place, IfNoneMatch="*")
    s3.delete_object(**place)
    with pytest.raises(ClientError, match="NoSuchKey") as missing:
        s3.get_object(**place)
    assert missing.value.response["ResponseMetadata"]["HTTPHeaders"]["x-amz-delete-marker"] == "true"
    assert s3.get_object(**place, VersionId=old)["Body"].read() == b"old"


def test_a_replica_that_is_sent_twice_is_refused_as_known(plain: Running) -> None:
    s3, bucket = plain.client(*KEYS), plain.bucket()
    s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    s3.meta.events.register("before-call.s3.PutObject", lambda params, **_: params["headers"].update(replica_header()))
    s3.put_object(Bucket=bucket, Key="k", Body=b"x")
    with pytest.raises(ClientError, match=code_of(Reason.REPLICA_EXISTS)):
        s3.put_object(Bucket=bucket, Key="k", Body=b"x")


@pytest.mark.slow
def test_an_upload_that_outlasts_epochs_of_garbage_collection_keeps_its_blobs(tmp_path: Path) -> None:
    with running(tmp_path) as node:  # a running node would notice the new period only after 30 seconds
        node.admin("settings", gc_period_ms=500)
    with running(tmp_path) as node, node.connect() as connection:
        place, data = {"Bucket": node.bucket(), "Key": "k"}, os.urandom(limits.blob_bytes_max + limits.MIB)
        connection.sendall(node.head("PUT", "put_object", f"Content-Length: {len(data)}\r\n", **place) + data[:-1])
        node.s3.put_object(Bucket=place["Bucket"], Key="garbage", Body=os.urandom(limits.MIB))
        node.s3.delete_object(Bucket=place["Bucket"], Key="garbage")
        eventually(lambda: node.metric("mys3d_garbage_deleted_bytes_total") > 0, 20, "younger garbage is collected")
        connection.sendall(data[-1:])
        assert connection.recv(12) == b"HTTP/1.1 200"
        assert node.s3.get_object(**place)["Body"].read() == data


def test_damaged_bytes_are_not_served_and_the_node_learns_of_them(plain: Running) -> None:
    place, data = {"Bucket": plain.bucket(), "Key": "rotten"}, os.urandom(20_000)
    plain.s3.put_object(**place, Body=data)
    assert plain.s3.get_object(**place)["Body"].read() == data
    with max(plain.data.rglob("*.volume")).open("r+b") as volume:
        volume.seek(volume.read(limits.MIB).index(data))
        volume.write(bytes(16))
    with pytest.raises(ClientError, match="InvalidObjectState"):
        plain.s3.get_object(**place)
    plain.s3.put_object(**place, Body=data)  # is written again only if the node has dropped the record
    assert plain.s3.get_object(**place)["Body"].read() == data


@pytest.fixture
def key_server() -> Iterator[tuple[str, MemoryVault]]:
    vault = MemoryVault()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["content-length"]))
            answer = trio.run(vault.send, HttpRequest("POST", self.path, dict(self.headers), body))
            self.send_response(answer.status)
            self.end_headers()
            self.wfile.write(answer.body)

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}", vault
        server.shutdown()


@pytest.mark.campaign
def test_keys_and_refusals_of_a_key_server_reach_a_gateway(tmp_path: Path, key_server: tuple[str, MemoryVault]) -> None:
    (url, vault), data = key_server, os.urandom(200_000)
    with running(tmp_path, KMS_URL=url, KMS_TOKEN=vault.token) as node:
        bucket = node.bucket()
        for name in ("team", "mys3d"):
            node.s3.put_object(Bucket=bucket, Key=name, Body=data, ServerSideEncryption="aws:kms", SSEKMSKeyId=name)
        with pytest.raises(ClientError, match=r"KMS.NotFoundException.*no usable key"):
            node.s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId="mistyped")
    with running(tmp_path, KMS_URL=url, KMS_TOKEN=vault.token) as node:  # it remembers no key
        assert node.s3.get_object(Bucket=bucket, Key="team")["Body"].read() == data
        del vault.versions["mys3d"]
        with pytest.raises(ClientError, match=r"AccessDenied.*refuses the use of key mys3d"):
            node.s3.get_object(Bucket=bucket, Key="mys3d")
        vault.fault = HttpAnswer(503, {}, b'{"errors": ["Vault is sealed"]}')
        with pytest.raises(ClientError, match="SlowDown"):
            node.s3.put_object(Bucket=bucket, Key="k", ServerSideEncryption="aws:kms", SSEKMSKeyId="team")
        eventually(lambda: node.metric("mys3d_gateway_requests_total") == 3, 10, "the gateway has served them")
