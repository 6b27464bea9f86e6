"""A gateway serves the objects of snapshots."""

import pytest
from botocore.exceptions import ClientError

from tests.harness.waiting import eventually
from tests.node.gateways.running import Running


@pytest.mark.slow
def test_a_gateway_reads_a_snapshot_from_its_creation_until_its_deletion(plain: Running) -> None:
    bucket, s3 = plain.bucket(), plain.s3
    s3.put_object(Bucket=bucket, Key="k", Body=b"old")
    snapshot = f"sthree-{bucket}--monday"
    with pytest.raises(ClientError, match="NoSuchBucket"):
        s3.get_object(Bucket=snapshot, Key="k")
    plain.admin("snapshot-create", bucket=bucket, name="monday")
    before = plain.metric("mys3d_gateway_lookups_total")
    for body in (b"new", b"newer"):
        assert s3.get_object(Bucket=snapshot, Key="k")["Body"].read() == b"old"
        s3.put_object(Bucket=bucket, Key="k", Body=body)
    eventually(lambda: plain.metric("mys3d_gateway_lookups_total") > before, 60, "the gateway reports its lookups")
    with pytest.raises(ClientError, match="name of a snapshot"):
        s3.delete_object(Bucket=snapshot, Key="k")
    plain.admin("snapshot-delete", bucket=bucket, name="monday")
    with pytest.raises(ClientError, match="NoSuchBucket"):
        s3.get_object(Bucket=snapshot, Key="k")
