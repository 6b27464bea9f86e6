"""Bucket namespaces: the names that are reserved for one account.        Floor: s3 (pure). Called by: operations.

Law: a name that ends with `-ACCOUNT-REGION-an` is given only to that account, and to root's, which manages all buckets.
Source: S3 API, CreateBucket, x-amz-bucket-namespace.
"""

import re
from typing import Final

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT

HEADER: Final = "x-amz-bucket-namespace"
GLOBAL: Final = "global"
_ACCOUNT_REGIONAL: Final = "account-regional"
_RESERVED: Final = re.compile(r".+-([0-9]{12})-.+-an")


def check_name(name: str, namespace: str, account: str, region: str) -> None:
    """Raise S3Error InvalidBucketNamespace, InvalidArgument unless `account` may create this bucket in `region`."""
    if namespace not in (GLOBAL, _ACCOUNT_REGIONAL):
        why = f"{HEADER} must be {GLOBAL} or {_ACCOUNT_REGIONAL}."
        raise S3Error("InvalidArgument", why, ArgumentName=HEADER, ArgumentValue=namespace)
    suffix = f"-{account}-{region}-an"
    if namespace == _ACCOUNT_REGIONAL and not name.endswith(suffix):
        why = f"The name of a bucket in your account regional namespace must end with {suffix}."
        raise S3Error("InvalidBucketNamespace", why, BucketName=name)
    reserved = _RESERVED.fullmatch(name)
    if reserved is not None and account not in (reserved[1], ROOT_ACCOUNT):
        message = Message("s3.name-of-other-account", account=reserved[1], suffix=suffix)
        raise S3Error("InvalidBucketNamespace", message, BucketName=name)
