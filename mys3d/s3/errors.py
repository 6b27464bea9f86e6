"""The error catalogue: code -> HTTP status and message; and the S3 code of each refusal by the registry.

Invariant: HTTP status codes of errors exist only here; every `Reason` of the registry has a code. Messages are worded
exactly as those of Amazon S3, because clients match them.
Source: S3 API Reference, "Error responses", list of error codes.
"""

import re
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.s3 import xml


class Kind(msgspec.Struct, frozen=True):
    """One entry of the catalogue."""

    status: int
    message: str


CATALOGUE: Final[Mapping[str, Kind]] = {
    "AccessControlListNotSupported": Kind(400, "The bucket does not allow ACLs"),
    "AccessDenied": Kind(403, "Access Denied"),
    "AccessForbidden": Kind(403, "CORSResponse: CORS is not enabled for this bucket."),
    "AuthorizationHeaderMalformed": Kind(400, "The authorization header you provided is invalid."),
    "AuthorizationQueryParametersError": Kind(400, "The authorization query parameters you provided are invalid."),
    "BadDigest": Kind(400, "The Content-MD5 you specified did not match what we received."),
    "BadRequest": Kind(400, "The request is not well formed."),
    "BucketAlreadyExists": Kind(
        409,
        "The requested bucket name is not available. The bucket namespace is shared by all users of the system. "
        "Please select a different name and try again.",
    ),
    "BucketAlreadyOwnedByYou": Kind(
        409, "Your previous request to create the named bucket succeeded and you already own it."
    ),
    "BucketNotEmpty": Kind(409, "The bucket you tried to delete is not empty"),
    "ConditionalRequestConflict": Kind(
        409, "The conditional request cannot succeed due to a conflicting operation against this resource."
    ),
    "EntityTooLarge": Kind(400, "Your proposed upload exceeds the maximum allowed size"),
    "EntityTooSmall": Kind(400, "Your proposed upload is smaller than the minimum allowed size"),
    "ExpiredToken": Kind(400, "The provided token has expired."),
    "IdMismatch": Kind(400, "Document ID does not match the specified configuration ID."),
    "IllegalLocationConstraintException": Kind(400, "The specified location constraint is not valid for this request."),
    "IllegalVersioningConfigurationException": Kind(400, "The Versioning element must be specified"),
    "IncompleteBody": Kind(400, "The request body terminated unexpectedly."),
    "InternalError": Kind(500, "We encountered an internal error. Please try again."),
    "InvalidAccessKeyId": Kind(403, "The AWS Access Key Id you provided does not exist in our records."),
    "InvalidArgument": Kind(400, "Invalid Argument"),
    "InvalidBucketAclWithObjectOwnership": Kind(
        400, "Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting"
    ),
    "InvalidBucketName": Kind(400, "The specified bucket is not valid."),
    "InvalidBucketNamespace": Kind(400, "The bucket name does not belong to the requested namespace."),
    "InvalidBucketOwnerAWSAccountID": Kind(
        400, "The value of the expected bucket owner parameter must be an AWS account ID."
    ),
    "InvalidBucketState": Kind(409, "The request is not valid for the current state of the bucket."),
    "InvalidChunkSizeError": Kind(403, "Only the last chunk is allowed to have a size less than 8192 bytes"),
    "InvalidDigest": Kind(400, "The Content-MD5 you specified was invalid."),
    "InvalidEncryptionAlgorithmError": Kind(
        400, "The Encryption request you specified is not valid. Supported value: AES256."
    ),
    "InvalidLocationConstraint": Kind(400, "The specified location-constraint is not valid"),
    # S3 uses this code for archived objects. SDKs do not retry it, nor mistake it for a missing object or an outage.
    "InvalidObjectState": Kind(403, "The operation is not valid for the current state of the object."),
    "InvalidPart": Kind(
        400,
        "One or more of the specified parts could not be found.  The part may not have been uploaded, or the "
        "specified entity tag may not match the part's entity tag.",
    ),
    "InvalidPartNumber": Kind(416, "The requested partnumber is not satisfiable"),
    "InvalidPartOrder": Kind(
        400, "The list of parts was not in ascending order. Parts must be ordered by part number."
    ),
    "InvalidRange": Kind(416, "The requested range is not satisfiable"),
    "InvalidRedirectLocation": Kind(
        400, "The website redirect location must have a prefix of 'http://' or 'https://' or '/'."
    ),
    "InvalidRequest": Kind(400, "Invalid Request"),
    "InvalidRetentionPeriod": Kind(400, "Default retention period must be a positive integer value."),
    "InvalidS3DestinationBucket": Kind(400, "Invalid bucket ARN."),
    "InvalidStorageClass": Kind(400, "The storage class you specified is not valid"),
    "InvalidTag": Kind(400, "The tag provided was not a valid tag."),
    "InvalidTargetBucketForLogging": Kind(400, "The target bucket for logging does not exist"),
    "InvalidPolicyDocument": Kind(400, "The content of the form does not meet the conditions of the policy document."),
    "InvalidToken": Kind(400, "The provided token is malformed or otherwise invalid."),
    "InvalidURI": Kind(400, "Couldn't parse the specified URI."),
    "InvalidWriteOffset": Kind(
        400, "The write offset value that you specified does not match the current object size."
    ),
    "KMS.NotFoundException": Kind(400, "The specified encryption key does not exist."),
    "KeyTooLongError": Kind(400, "Your key is too long"),
    "MalformedACLError": Kind(
        400, "The XML you provided was not well-formed or did not validate against our published schema"
    ),
    "MalformedPOSTRequest": Kind(400, "The body of your POST request is not well-formed multipart/form-data."),
    "MalformedPolicy": Kind(400, "This policy contains invalid Json"),
    "MalformedTrailerError": Kind(
        400, "The request contained trailing data that was not well-formed or did not conform to our published schema."
    ),
    "MalformedXML": Kind(
        400, "The XML you provided was not well-formed or did not validate against our published schema"
    ),
    "MaxMessageLengthExceeded": Kind(400, "Your request was too big."),
    "MaxPostPreDataLengthExceededError": Kind(
        400, "Your POST request fields preceding the upload file were too large."
    ),
    "MetadataTooLarge": Kind(400, "Your metadata headers exceed the maximum allowed metadata size"),
    "MetadataConfigurationNotFound": Kind(404, "The metadata configuration was not found"),
    "MethodNotAllowed": Kind(405, "The specified method is not allowed against this resource."),
    "MissingContentLength": Kind(411, "You must provide the Content-Length HTTP header."),
    "MissingRequestBodyError": Kind(400, "Request body is empty."),
    "MissingSecurityHeader": Kind(400, "Your request was missing a required header"),
    "NoSuchBucket": Kind(404, "The specified bucket does not exist"),
    "NoSuchBucketPolicy": Kind(404, "The bucket policy does not exist"),
    "NoSuchCORSConfiguration": Kind(404, "The CORS configuration does not exist"),
    "NoSuchConfiguration": Kind(404, "The specified configuration does not exist."),
    "NoSuchKey": Kind(404, "The specified key does not exist."),
    "NoSuchLifecycleConfiguration": Kind(404, "The lifecycle configuration does not exist"),
    "NoSuchObjectLockConfiguration": Kind(404, "The specified object does not have a ObjectLock configuration"),
    "NoSuchPublicAccessBlockConfiguration": Kind(404, "The public access block configuration was not found"),
    "NoSuchResource": Kind(404, "The specified resource does not exist."),
    "NoSuchTagSet": Kind(404, "The TagSet does not exist"),
    "NoSuchUpload": Kind(
        404,
        "The specified upload does not exist. The upload ID may be invalid, or the upload may have been aborted or "
        "completed.",
    ),
    "NoSuchVersion": Kind(404, "The specified version does not exist."),
    "NoSuchWebsiteConfiguration": Kind(404, "The specified bucket does not have a website configuration"),
    "NotImplemented": Kind(501, "A header you provided implies functionality that is not implemented"),
    "ObjectLockConfigurationNotFoundError": Kind(404, "Object Lock configuration does not exist for this bucket"),
    "OperationAborted": Kind(
        409, "A conflicting conditional operation is currently in progress against this resource. Please try again."
    ),
    "OwnershipControlsNotFoundError": Kind(404, "The bucket ownership controls were not found"),
    "PreconditionFailed": Kind(412, "At least one of the pre-conditions you specified did not hold"),
    "QuotaExceeded": Kind(403, "The quota of the bucket or of its owner is used up."),
    "ReplicaEarly": Kind(503, "The replica was written in the future. Compare the clocks of both sites."),
    "ReplicaExists": Kind(409, "The bucket has this replica already."),
    "ReplicaSuperseded": Kind(409, "The bucket has a later version of this key."),
    "ReplicationConfigurationNotFoundError": Kind(404, "The replication configuration was not found"),
    "RequestTimeTooSkewed": Kind(403, "The difference between the request time and the current time is too large."),
    "RequestTimeout": Kind(
        400, "Your socket connection to the server was not read from or written to within the timeout period."
    ),
    "ServiceUnavailable": Kind(503, "Service is unable to handle request. Nothing was changed: please try again."),
    "ServerSideEncryptionConfigurationNotFoundError": Kind(
        404, "The server side encryption configuration was not found"
    ),
    "SignatureDoesNotMatch": Kind(
        403,
        "The request signature we calculated does not match the signature you provided. Check your key and signing "
        "method.",
    ),
    "SlowDown": Kind(503, "Please reduce your request rate."),
    "TooManyConfigurations": Kind(
        400, "You are attempting to create a new configuration but have already reached the configuration limit."
    ),
    "TooManyParts": Kind(400, "You have attempted to add more parts than are allowed for this object."),
    "UnexpectedContent": Kind(400, "This request does not support content"),
    "UnresolvableGrantByEmailAddress": Kind(
        400, "The email address you provided does not match any account on record."
    ),
    "XAmzContentSHA256Mismatch": Kind(
        400, "The provided 'x-amz-content-sha256' header does not match what was computed."
    ),
}


_CODES: Final[Mapping[Reason, str]] = {
    Reason.BUCKET_EXISTS: "BucketAlreadyExists",
    Reason.BUCKET_OWNED_BY_YOU: "BucketAlreadyOwnedByYou",
    Reason.BUCKET_NOT_EMPTY: "BucketNotEmpty",
    Reason.HAS_SNAPSHOTS: "BucketNotEmpty",
    Reason.SNAPSHOT_PROTECTED: "AccessDenied",
    Reason.NO_SUCH_SNAPSHOT: "NoSuchBucket",
    Reason.NO_SUCH_BUCKET: "NoSuchBucket",
    Reason.NO_SUCH_KEY: "NoSuchKey",
    Reason.NO_SUCH_VERSION: "NoSuchVersion",
    Reason.NO_SUCH_UPLOAD: "NoSuchUpload",
    Reason.PRECONDITION_FAILED: "PreconditionFailed",
    Reason.KEY_CHANGED: "ConditionalRequestConflict",
    Reason.QUOTA_EXCEEDED: "QuotaExceeded",
    Reason.REPLICA_EXISTS: "ReplicaExists",
    Reason.REPLICA_SUPERSEDED: "ReplicaSuperseded",
    Reason.REPLICA_EARLY: "ReplicaEarly",
    Reason.TOO_LARGE: "EntityTooLarge",
    Reason.BYTES_LOST: "InvalidObjectState",
    Reason.NOT_VERSIONED: "InvalidBucketState",
    Reason.NOT_LOCKABLE: "InvalidRequest",
    Reason.TOO_MANY: "TooManyConfigurations",
    Reason.WRONG_OFFSET: "InvalidWriteOffset",
    Reason.TOO_MANY_APPENDS: "TooManyParts",
    Reason.EMPTY_APPEND: "InvalidRequest",
    Reason.APPEND_WITH_METADATA: "InvalidRequest",
    Reason.APPEND_VERSIONED: "NotImplemented",
    Reason.APPEND_ENCRYPTED: "NotImplemented",
    Reason.APPEND_COMPRESSED: "NotImplemented",
    # Nothing was applied: the same request may be sent again.
    Reason.LAYOUT_EPOCH_OLD: "ServiceUnavailable",
    Reason.CODING_PLAN_OLD: "ServiceUnavailable",
    Reason.NOT_ENCRYPTED: "ServiceUnavailable",
    Reason.LEADING_SLASH: "ServiceUnavailable",
    Reason.GC_EPOCH_OLD: "ServiceUnavailable",
    Reason.EXPIRED: "ServiceUnavailable",
    Reason.NO_SUCH_BODY: "ServiceUnavailable",
    Reason.SOURCE_CHANGED: "ServiceUnavailable",
    Reason.UPLOAD_CHANGED: "ServiceUnavailable",
    Reason.KEYS_ROTATED: "ServiceUnavailable",
    Reason.MEMBERS_CHANGED: "ServiceUnavailable",
    Reason.ACCESS_KEY_EXISTS: "OperationAborted",
    Reason.MEMBER_EXISTS: "OperationAborted",
    Reason.NAME_TAKEN: "OperationAborted",
    Reason.CLOCK_WRONG: "ServiceUnavailable",
    Reason.LOCKED: "AccessDenied",
    # The caller was deleted, or the block set, just now.
    Reason.NO_SUCH_USER: "AccessDenied",
    Reason.PUBLIC_ACCESS_BLOCKED: "AccessDenied",
}


def code_of(reason: Reason) -> str:
    """Return the S3 code of a refusal by the rules. No S3 operation proposes what the reasons without one refuse."""
    return _CODES.get(reason, "InternalError")


def error_of(reason: Reason, **fields: str) -> S3Error:
    """Return a refusal by the rules with the code and the message of S3."""
    return S3Error(code_of(reason), _MESSAGES.get(reason, ""), **fields)


_MESSAGES: Final[Mapping[Reason, Message]] = {
    Reason.LOCKED: Message("s3.locked"),
    Reason.SNAPSHOT_PROTECTED: Message("s3.snapshot-protected"),
    Reason.BYTES_LOST: Message("s3.bytes-lost"),
    Reason.TOO_MANY_APPENDS: Message("s3.too-many-appends", most=limits.appends_max),
    Reason.EMPTY_APPEND: Message("s3.empty-append"),
    Reason.APPEND_WITH_METADATA: Message("s3.append-with-metadata"),
    Reason.APPEND_VERSIONED: Message("s3.append-versioned"),
    Reason.APPEND_ENCRYPTED: Message("s3.append-encrypted"),
    Reason.APPEND_COMPRESSED: Message("s3.append-compressed"),
}
_QUOTAS: Final = {
    "registry.bucket-bytes-quota": ("bucket", "bytes"),
    "registry.bucket-objects-quota": ("bucket", "objects"),
    "registry.owner-bytes-quota": ("owner", "bytes"),
    "registry.owner-objects-quota": ("owner", "objects"),
}


def quota_error(message: Message) -> S3Error:
    """Return QuotaExceeded with the quota in fields, from which the console's uploads word it in the browser."""
    if message.id not in _QUOTAS:
        return S3Error("QuotaExceeded", message)
    holder, unit = _QUOTAS[message.id]
    return S3Error("QuotaExceeded", message, QuotaHolder=holder, QuotaLimit=str(message.values["most"]), QuotaUnit=unit)


_OF_CONDITIONS: Final = frozenset((Reason.PRECONDITION_FAILED, Reason.KEY_CHANGED))


def refusal_error(refusal: Rejected) -> S3Error:
    """Return a refusal of the registry as an error of S3."""
    if refusal.reason is Reason.QUOTA_EXCEEDED:
        return quota_error(message_of(refusal))
    if refusal.reason is Reason.CLOCK_WRONG:
        return S3Error("ServiceUnavailable", Message("clock.retention-refused"))
    fields = {"Condition": refusal.detail} if refusal.reason in _OF_CONDITIONS else {}
    return error_of(refusal.reason, **fields)


def own_message(error: S3Error) -> Message | None:
    """None: the error has only the standard message of its code."""
    return message_of(error) if error.message else None


def status_of(error: S3Error) -> int:
    return CATALOGUE[error.code].status


def signed(name: str, data: bytes) -> dict[str, str]:
    """Return the signed text as two fields of an error, as text and in hex, so that a client can find the difference.

    Empty when it contains a secret of the client, since responses end up in logs, or is longer than any SDK's.
    """
    if len(data) > limits.signed_text_bytes_max or _SECRET.search(data) is not None:
        return {}
    return {name: data.decode("utf-8", "replace"), f"{name}Bytes": data.hex(" ")}


_SECRET: Final = re.compile(rb"security-token|customer-key[:=]", re.IGNORECASE)


def render(error: S3Error, resource: str, request_id: str, host_id: str) -> bytes:
    """Return the XML body of an error. A field that XML 1.0 cannot hold, or that is longer than any should be, is left
    out: the code must stay readable."""
    fields = {
        "Code": error.code,
        "Message": _message_of(error),
        **error.fields,
        "Resource": resource,
        "RequestId": request_id,
        "HostId": host_id,
    }
    return xml.write("Error", {name: text for name, text in fields.items() if _fits_field(text)}, namespace="")


def render_wrapped(error: S3Error, request_id: str, host_id: str) -> bytes:
    """Return the XML body of an error of S3 Control, which has one more element around it."""
    inner = {"Code": error.code, "Message": _message_of(error)}
    return xml.write("ErrorResponse", {"Error": inner, "RequestId": request_id, "HostId": host_id}, namespace="")


def _message_of(error: S3Error) -> str:
    return error.message if error.message and _fits_field(error.message) else CATALOGUE[error.code].message


def _fits_field(text: str) -> bool:
    return len(text) <= limits.error_field_chars_max and xml.is_holdable(text)
