"""From a request to the AWS name of its operation.        Floor: s3 (pure). Called by: operations.

Law: every operation of S3 is known by name, so that an unsupported one is reported as such. A request that names a
sub-resource is an operation on it, or it is refused: it never becomes the plain GET, PUT or DELETE of its path, which
would read, overwrite or remove the wrong thing.
Source: the S3 model of botocore 1.45.11 (119 operations) and the S3 API Reference for the marks it leaves out.
"""

from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d.errors import S3Error
from mys3d.s3 import request_fields
from mys3d.s3.uri import Target

# method, level, name, marks: query keys that must be there (`key=value`: with that value), `?key` that may be there,
# `@header` that must be.
_KNOWN: Final = """
GET    service ListBuckets
HEAD   bucket  HeadBucket
PUT    bucket  CreateBucket
DELETE bucket  DeleteBucket
POST   bucket  CreateBucketMetadataConfiguration metadataConfiguration
POST   bucket  CreateBucketMetadataTableConfiguration metadataTable
POST   bucket  DeleteObjects delete
GET    bucket  CreateSession session
GET    bucket  ListObjects
GET    bucket  ListObjectsV2 list-type=2
GET    bucket  ListObjectVersions versions
GET    bucket  ListMultipartUploads uploads
GET    bucket  GetBucketAbac abac
GET    bucket  GetBucketAccelerateConfiguration accelerate
GET    bucket  GetBucketAcl acl
GET    bucket  GetBucketAnalyticsConfiguration analytics id
GET    bucket  ListBucketAnalyticsConfigurations analytics
GET    bucket  GetBucketCors cors
GET    bucket  GetBucketDefaultStorageClass default-storage-class
GET    bucket  GetBucketEncryption encryption
GET    bucket  GetBucketIntelligentTieringConfiguration intelligent-tiering id
GET    bucket  ListBucketIntelligentTieringConfigurations intelligent-tiering
GET    bucket  GetBucketInventoryConfiguration inventory id
GET    bucket  ListBucketInventoryConfigurations inventory
GET    bucket  GetBucketLifecycleConfiguration lifecycle
GET    bucket  GetBucketLocation location
GET    bucket  GetBucketLogging logging
GET    bucket  GetBucketMetadataConfiguration metadataConfiguration
GET    bucket  GetBucketMetadataTableConfiguration metadataTable
GET    bucket  GetBucketMetricsConfiguration metrics id
GET    bucket  ListBucketMetricsConfigurations metrics
GET    bucket  GetBucketNotificationConfiguration notification
GET    bucket  GetBucketOwnershipControls ownershipControls
GET    bucket  GetBucketPolicy policy
GET    bucket  GetBucketPolicyStatus policyStatus
GET    bucket  GetBucketReplication replication
GET    bucket  GetBucketRequestPayment requestPayment
GET    bucket  GetBucketTagging tagging
GET    bucket  GetBucketVersioning versioning
GET    bucket  GetBucketWebsite website
GET    bucket  GetObjectLockConfiguration object-lock
GET    bucket  GetPublicAccessBlock publicAccessBlock
PUT    bucket  PutBucketAbac abac
PUT    bucket  PutBucketAccelerateConfiguration accelerate
PUT    bucket  PutBucketAcl acl
PUT    bucket  PutBucketAnalyticsConfiguration analytics
PUT    bucket  PutBucketCors cors
PUT    bucket  PutBucketDefaultStorageClass default-storage-class
PUT    bucket  PutBucketEncryption encryption
PUT    bucket  PutBucketIntelligentTieringConfiguration intelligent-tiering
PUT    bucket  PutBucketInventoryConfiguration inventory
PUT    bucket  PutBucketLifecycleConfiguration lifecycle
PUT    bucket  PutBucketLogging logging
PUT    bucket  PutBucketMetricsConfiguration metrics
PUT    bucket  PutBucketNotificationConfiguration notification
PUT    bucket  PutBucketOwnershipControls ownershipControls
PUT    bucket  PutBucketPolicy policy
PUT    bucket  PutBucketReplication replication
PUT    bucket  PutBucketRequestPayment requestPayment
PUT    bucket  PutBucketTagging tagging
PUT    bucket  PutBucketVersioning versioning
PUT    bucket  PutBucketWebsite website
PUT    bucket  PutObjectLockConfiguration object-lock
PUT    bucket  PutPublicAccessBlock publicAccessBlock
PUT    bucket  UpdateBucketMetadataAnnotationTableConfiguration metadataAnnotationTable
PUT    bucket  UpdateBucketMetadataInventoryTableConfiguration metadataInventoryTable
PUT    bucket  UpdateBucketMetadataJournalTableConfiguration metadataJournalTable
DELETE bucket  DeleteBucketAnalyticsConfiguration analytics
DELETE bucket  DeleteBucketCors cors
DELETE bucket  DeleteBucketEncryption encryption
DELETE bucket  DeleteBucketIntelligentTieringConfiguration intelligent-tiering
DELETE bucket  DeleteBucketInventoryConfiguration inventory
DELETE bucket  DeleteBucketLifecycle lifecycle
DELETE bucket  DeleteBucketMetadataConfiguration metadataConfiguration
DELETE bucket  DeleteBucketMetadataTableConfiguration metadataTable
DELETE bucket  DeleteBucketMetricsConfiguration metrics
DELETE bucket  DeleteBucketOwnershipControls ownershipControls
DELETE bucket  DeleteBucketPolicy policy
DELETE bucket  DeleteBucketReplication replication
DELETE bucket  DeleteBucketTagging tagging
DELETE bucket  DeleteBucketWebsite website
DELETE bucket  DeletePublicAccessBlock publicAccessBlock
GET    key     GetObject ?partNumber
HEAD   key     HeadObject ?partNumber
PUT    key     PutObject
DELETE key     DeleteObject
PUT    key     CopyObject @x-amz-copy-source
PUT    key     UploadPart uploadId partNumber
PUT    key     UploadPartCopy uploadId partNumber @x-amz-copy-source
PUT    key     PutObjectAcl acl
PUT    key     PutObjectAnnotation annotation
PUT    key     PutObjectLegalHold legal-hold
PUT    key     PutObjectRetention retention
PUT    key     PutObjectTagging tagging
PUT    key     RenameObject renameObject
PUT    key     UpdateObjectEncryption encryption
POST   key     CreateMultipartUpload uploads
POST   key     CompleteMultipartUpload uploadId ?partNumber
POST   key     RestoreObject restore
POST   key     SelectObjectContent select
GET    key     GetPart uploadId partNumber part
GET    key     ListParts uploadId ?partNumber
GET    key     GetObjectAcl acl
GET    key     GetObjectAnnotation annotation annotationName
GET    key     ListObjectAnnotations annotation
GET    key     GetObjectAttributes attributes
GET    key     GetObjectLegalHold legal-hold
GET    key     GetObjectRetention retention
GET    key     GetObjectTagging tagging
GET    key     GetObjectTorrent torrent
DELETE key     AbortMultipartUpload uploadId ?partNumber
DELETE key     DeleteObjectAnnotation annotation
DELETE key     DeleteObjectTagging tagging
POST   bucket  PostObject
POST   key     ChangeReplica mys3d-replica
"""

# Names of the model that no path-style request selects: older names of the same request, or another endpoint's.
_ALIASES: Final = frozenset(
    {
        "GetBucketLifecycle",
        "GetBucketNotification",
        "PutBucketLifecycle",
        "PutBucketNotification",
        "ListDirectoryBuckets",
        "WriteGetObjectResponse",
    }
)


LISTENING: Final = {"service": "ListenNotification", "bucket": "ListenBucketNotification"}  # MinIO's, by level

# Marks that distinguish two operations on one sub-resource. Anywhere else they are ordinary parameters.
_PARAMETERS: Final = frozenset({"annotationName", "events", "id", "list-type", "part"})
# Parameters of object lists: their client would take a list of buckets for an empty list of objects.
_OF_OBJECT_LISTS: Final = frozenset({"delimiter", "encoding-type", "list-type"})
_COPY_SOURCE: Final = "x-amz-copy-source"


class Route(msgspec.Struct, frozen=True):
    """How one operation is recognised."""

    method: str
    level: str  # "service", "bucket" or "key"
    name: str
    queries: tuple[tuple[str, str], ...]  # value empty: any
    optional: frozenset[str]  # queries that may be there, all of them or none
    headers: tuple[str, ...]


def _parse(line: str) -> Route:
    method, level, name, *marks = line.split()
    queries = [mark.partition("=") for mark in marks if mark[0] not in "?@"]
    optional, headers = (tuple(mark[1:] for mark in marks if mark[0] == sign) for sign in "?@")
    return Route(method, level, name, tuple((key, value) for key, _, value in queries), frozenset(optional), headers)


ROUTES: Final = tuple(map(_parse, _KNOWN.strip().splitlines()))
# Queries that select an operation.
MARKS: Final = frozenset(name for route in ROUTES for name, _ in route.queries) | {"events"}
NAMES: Final = frozenset(route.name for route in ROUTES) | _ALIASES
SUB_RESOURCES: Final = MARKS - _PARAMETERS

_Selector = tuple[str, str, bool, frozenset[str]]  # method, level, whether there is a copy source, sub-resources
_NOTHING: Final[frozenset[str]] = frozenset()


def _index(routes: tuple[Route, ...]) -> dict[_Selector, tuple[tuple[str, str, str], ...]]:
    """The operations by what a request names: (name, parameter, its value). The one without a parameter is the last."""
    found: dict[_Selector, list[tuple[str, str, str]]] = {}
    for route in sorted(routes, key=lambda route: -len(route.queries)):
        assert set(route.headers) <= {_COPY_SOURCE}, f"{route.name} is selected by another header"
        named = frozenset(name for name, _ in route.queries) - _PARAMETERS
        parameter = next((pair for pair in route.queries if pair[0] in _PARAMETERS), ("", ""))
        for all_named in {named, named | route.optional}:
            selector = route.method, route.level, bool(route.headers), all_named
            found.setdefault(selector, []).append((route.name, *parameter))
    return {selector: tuple(operations) for selector, operations in found.items()}


_OPERATIONS: Final = _index(ROUTES)


def route(method: str, target: Target, query: Mapping[str, str], headers: Mapping[str, str]) -> str:
    """Return the AWS name of the operation.

    Raises S3Error: MethodNotAllowed, InvalidArgument, InvalidRequest, NotImplemented.
    """
    if method == "POST" and target.bucket == "WriteGetObjectResponse":
        return target.bucket
    level = _level(target)
    named = SUB_RESOURCES.intersection(query) if query else _NOTHING
    selector = method, level, _COPY_SOURCE in headers, named
    if query and level == "service" and (named or not _OF_OBJECT_LISTS.isdisjoint(query)):
        raise S3Error("InvalidRequest", _NO_BUCKET)
    if "events" in query and method == "GET" and level in LISTENING and not named:
        return LISTENING[level]
    if query:
        request_fields.check_call(query)
    for name, parameter, value in _OPERATIONS.get(selector, ()):
        if not parameter or (parameter in query and value in ("", query[parameter])):
            return name
    raise _refusal(selector, headers)


_NO_BUCKET: Final = (
    "This request needs a bucket, and names none. Write the bucket in the path (path-style addressing), "
    "or put the host name that follows it into the setting s3.domain."
)


def _refusal(selector: _Selector, headers: Mapping[str, str]) -> S3Error:
    """Return the error of S3 for a request that matches no operation."""
    method, level, is_copy, named = selector
    marks = sorted(named)
    if len(named - {"partNumber"}) > 1:
        message = f"Conflicting query string parameters: {', '.join(marks)}"
        return S3Error("InvalidArgument", message, ArgumentName="ResourceType", ArgumentValue=marks[0])
    if is_copy and (method, level, False, named) in _OPERATIONS:
        message = "You can only specify a copy source header for copy requests."
        return S3Error("InvalidArgument", message, ArgumentName=_COPY_SOURCE, ArgumentValue=headers[_COPY_SOURCE])
    if marks == ["partNumber"] and level == "key":
        message = "This operation does not accept partNumber without uploadId"
        return S3Error("InvalidArgument", message, ArgumentName="partNumber", ArgumentValue="partNumber")
    allowed = sorted({other for other, *rest in _OPERATIONS if rest == [level, False, named]})
    if not allowed:
        return S3Error("InvalidRequest", f"There is no such thing as the ?{marks[0]} sub-resource for a {level}")
    kind = marks[-1].upper() if marks else _TYPES[level]
    refused = S3Error("MethodNotAllowed", Method=method, ResourceType="UPLOAD" if kind == "UPLOADID" else kind)
    return refused.with_headers(("allow", ", ".join(allowed)))


def _level(target: Target) -> str:
    return "key" if target.key else "bucket" if target.bucket else "service"


def resource_type(target: Target) -> str:
    """Return the type of a target, as errors of S3 name it."""
    return _TYPES[_level(target)]


_TYPES: Final = {"service": "SERVICE", "bucket": "BUCKET", "key": "OBJECT"}
