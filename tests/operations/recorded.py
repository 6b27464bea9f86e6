"""What Amazon S3 tells with each error: elements of its answers, recorded in 2026.        Floor: tests.

Law: every error that a client of the tests in this folder is answered is held against this table, so a new one that
tells less than S3 is found by itself. Codes that S3 tells nothing with are not here.
"""

from typing import Any
from urllib.parse import unquote

from mys3d.s3.xml import is_holdable

FIELDS = {
    "AccessForbidden": "Method ResourceType",
    "BucketAlreadyExists": "BucketName",
    "BucketAlreadyOwnedByYou": "BucketName",
    "BucketNotEmpty": "BucketName",
    "EntityTooLarge": "MaxSizeAllowed",
    "EntityTooSmall": "MinSizeAllowed ProposedSize",
    "InvalidAccessKeyId": "AWSAccessKeyId",
    "InvalidArgument": "ArgumentName",
    "InvalidBucketName": "BucketName",
    "InvalidDigest": "Content-MD5",
    "InvalidLocationConstraint": "LocationConstraint",
    "InvalidPart": "PartNumber ETag UploadId",
    "InvalidPartNumber": "PartNumberRequested ActualPartCount",
    "InvalidPartOrder": "UploadId",
    "InvalidRange": "ActualObjectSize RangeRequested",
    "InvalidStorageClass": "StorageClassRequested",
    "KeyTooLongError": "Size MaxSizeAllowed",
    "MetadataTooLarge": "Size MaxSizeAllowed",
    "MethodNotAllowed": "Method ResourceType",
    "MissingSecurityHeader": "MissingHeaderName",
    "NoSuchBucket": "BucketName",
    "NoSuchCORSConfiguration": "BucketName",
    "NoSuchKey": "Key",
    "NoSuchPublicAccessBlockConfiguration": "BucketName",
    "NoSuchTagSet": "BucketName",
    "NoSuchUpload": "UploadId",
    "NoSuchVersion": "Key VersionId",
    "OwnershipControlsNotFoundError": "BucketName",
    "PreconditionFailed": "Condition",
    "RequestTimeTooSkewed": "RequestTime ServerTime MaxAllowedSkewMilliseconds",
    "SignatureDoesNotMatch": "AWSAccessKeyId SignatureProvided StringToSign StringToSignBytes",
    "XAmzContentSHA256Mismatch": "ClientComputedContentSHA256 S3ComputedContentSHA256",
}


def missing(error: Any) -> list[str]:
    """The fields that an error (as a tree) lacks and S3 has. Values that XML cannot hold are never returned."""
    wanted = [choice.split() for choice in FIELDS.get(error["Code"], "").split("|")]
    if any(set(names) <= set(error) for names in wanted) or not is_holdable(unquote(error["Resource"])):
        wanted = [[]]
    found = [name for name in wanted[0] if name not in error]
    if error["Code"] == "NotImplemented" and error.get("Header", "") not in error["Message"]:
        found.append("the header, in the message")
    return found
