"""Quotas of buckets, for `mc quota`.        Floor: minio. Called by: front.

Law: MinIO knows a limit of bytes only, so these calls leave a limit of objects as it is. `mc quota clear` sends a size
of 0 without a type; with a type, 0 was typed by someone, and is refused. Source: madmin-go, BucketQuota.
"""

from typing import Final

from mys3d.admin import calls
from mys3d.admin.buckets.usage import set_quota, used_by
from mys3d.admin.calls.space import Used
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.calls import Body, Desk, Fields, call
from mys3d.model.declarations import Impact
from mys3d.model.names import BucketName
from mys3d.registry import queries

_HARD: Final = "hard"


class GetQuota(Fields, frozen=True):
    bucket: str


class SetQuota(Fields, frozen=True):
    bucket: str
    quota: int = 0  # what older clients call the size
    size: int = 0
    rate: int = 0
    requests: int = 0
    quotatype: str = ""


@call("GET", "get-bucket-quota", GetQuota, "admin:GetBucketQuota", Impact.READ)
async def get_bucket_quota(desk: Desk, request: GetQuota) -> object:
    size = _used(desk, request.bucket).bytes_max or 0
    return {"quota": size, "size": size, "rate": 0, "requests": 0, **({"quotatype": _HARD} if size else {})}


@call("PUT", "set-bucket-quota", SetQuota, "admin:SetBucketQuota", Impact.CHANGE, body=Body.JSON)
async def set_bucket_quota(desk: Desk, request: SetQuota) -> None:
    size, objects_max = size_of(request), _used(desk, request.bucket).objects_max
    await set_quota(
        desk.ports, calls.SetQuota(request.bucket, "", size if size or request.quotatype else None, objects_max)
    )


def size_of(request: SetQuota) -> int:
    """Raises S3Error for any other kind of limit."""
    if request.rate or request.requests or request.quotatype not in ("", _HARD):
        raise S3Error(errors.INVALID, "Only a hard limit of the size is supported.")
    return request.size or request.quota


def _used(desk: Desk, name: str) -> Used:
    view = desk.ports.registry.view()
    bucket = queries.bucket(view, BucketName(name))
    if bucket is None:
        raise S3Error("NoSuchBucket")
    return used_by(view, bucket)
