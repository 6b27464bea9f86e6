"""What `mc quota` sends."""

from mys3d.admin import calls
from mys3d.admin.buckets.usage import of_buckets, set_quota
from mys3d.minio import errors, metrics
from tests.minio.conftest import Caller


async def test_a_size_is_set_and_cleared_and_a_limit_of_objects_stays(root: Caller) -> None:
    await set_quota(root.parts.ports, calls.SetQuota("photos", objects_max=3))
    await root("PUT", "set-bucket-quota", {"quota": 1000, "size": 0, "quotatype": "hard"}, bucket="photos")
    assert (await root("GET", "get-bucket-quota", bucket="photos"))["size"] == 1000
    assert ("minio_bucket_quota_total_bytes", 1000, {"bucket": "photos"}) in (await metrics.buckets(root.parts)).values
    await root("PUT", "set-bucket-quota", {"quota": 0, "size": 0, "rate": 0, "requests": 0}, bucket="photos")
    (used,) = await of_buckets(root.parts.ports, calls.BucketUsage("photos"))
    assert (used.bytes_max, used.objects_max) == (None, 3)


async def test_other_quotas_are_refused(root: Caller) -> None:
    for wrong in ({"quotatype": "hard"}, {"size": 1, "quotatype": "fifo"}, {"rate": 1}, {"size": -1}):
        assert (await root.refused("PUT", "set-bucket-quota", wrong, bucket="photos"))[0] == errors.INVALID
    assert (await root.refused("GET", "get-bucket-quota", bucket="none"))[0] == "NoSuchBucket"
