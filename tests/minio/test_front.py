"""Which requests are MinIO's."""

from dataclasses import replace

from tests.minio.conftest import Caller


async def test_a_bucket_may_be_called_minio(root: Caller) -> None:
    store = replace(root.store, region="us-east-1")
    assert await root.s3("PUT", "/minio") == 200
    for path in ("/minio/k", "/minio/admin/v3/else"):
        assert (await root.send(store.signed("PUT", path, b"data"), b"data")).status == 200
        assert (await root.send(store.signed("GET", path))).body == b"data"
    assert b"servers" in (await root.send(store.signed("GET", "/minio/admin/v3/info"))).body
