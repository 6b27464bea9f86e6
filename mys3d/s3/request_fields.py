"""What becomes of each header, query parameter and XML element that S3 clients can send.

Invariant: a field is implemented, refused with 501, or harmless for a stated reason; none that changes the meaning of a
request is ignored. A field is implemented if the record of its operation has it (`table`) or if it is in `COMMON`. This
module lists all others. Tests compare the lists with botocore's model, with the sources of MinIO's clients and with
what the operations read, and docs/reference/s3-request-fields.md shows them.
Source: botocore 1.44.5, minio-go 7.4.1, minio-py 7.2.20, mc of 2025.
"""

import enum
from collections.abc import Callable, Container, Iterator, Mapping
from typing import Final

import msgspec

from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.s3 import checksums
from mys3d.s3.table import Wire


class Kind(enum.StrEnum):
    HEADER = "header"
    QUERY = "query parameter"
    ELEMENT = "element"
    FORM = "form field"


class Entry(msgspec.Struct, frozen=True):
    """Fields that are treated alike.

    Headers are in lower case. `*` ends a prefix. An element stands for everything inside it too.
    """

    kind: Kind
    names: tuple[str, ...]
    why: str | Message
    operations: tuple[str, ...] = ()  # none: each operation that does not implement the field
    when: str = ""  # the values or requests that are meant; empty: all
    holds: Callable[[Wire], bool] | None = None  # decides `when` for an entry of REFUSED

    def concerns(self, operation: str) -> bool:
        return not self.operations or operation in self.operations


def _entry(
    kind: Kind,
    names: str,
    why: str | Message,
    operations: str = "",
    when: str = "",
    holds: Callable[[Wire], bool] | None = None,
) -> Entry:
    return Entry(kind, tuple(names.split()), why, tuple(operations.split()), when, holds)


def _is_inside_zip(wire: Wire) -> bool:
    """For other keys and prefixes MinIO ignores the header too."""
    return ".zip/" in (wire.target.key or wire.query.get("prefix", ""))


def _names_version(wire: Wire) -> bool:
    return wire.query["versionId"] not in ("", "null")


_H, _Q, _E, _F = Kind.HEADER, Kind.QUERY, Kind.ELEMENT, Kind.FORM
_CREATING: Final = "PutObject CopyObject CreateMultipartUpload"
_LIFECYCLE: Final = "PutBucketLifecycleConfiguration"
_NO_EVENT_HOLDS: Final = "there are no event holds; a legal hold also protects an object until it is lifted"
_NO_MFA: Final = "there is no MFA delete; object lock protects versions"
_NO_KMS_FEES: Final = "only stored and returned: it saves fees at Amazon, and an object is encrypted either way"
_MINIO_METADATA: Final = "x-minio-meta-"

# Read in every request, or in every request with a body, before its operation runs.
COMMON: Final = (
    _entry(_H, "authorization date host x-amz-date x-amz-security-token", "the signature"),
    _entry(
        _Q,
        "X-Amz-Algorithm X-Amz-Credential X-Amz-Date X-Amz-Expires X-Amz-Security-Token X-Amz-Signature "
        "X-Amz-SignedHeaders AWSAccessKeyId Expires Signature",
        "the signature of a presigned URL",
    ),
    _entry(
        _H,
        "content-length expect transfer-encoding x-amz-content-sha256 x-amz-decoded-content-length x-amz-trailer",
        "the length and framing of a body",
    ),
    _entry(
        _H,
        f"content-md5 x-amz-checksum-algorithm x-amz-sdk-checksum-algorithm {' '.join(sorted(checksums.HEADERS))}",
        "the checksum of a body",
    ),
    _entry(
        _H,
        "x-amz-expected-bucket-owner x-amz-source-expected-bucket-owner x-amz-request-payer",
        "checked whenever a bucket is looked up",
    ),
)

# Query parameters that make a request another operation. Without this list `DELETE /bucket?minio-inventory` would
# delete the bucket.
REFUSED_CALLS: Final = (
    _entry(
        _Q,
        "replication-check replication-metrics replication-reset replication-reset-cancel replication-reset-status",
        Message("s3.replication-calls"),
    ),
    _entry(_Q, "minio-inventory", "MinIO's inventory jobs do not exist here; use PutBucketInventoryConfiguration"),
    _entry(_Q, "qos qos-metrics", "buckets have no limits on the rate of requests"),
    _entry(_Q, "lambdaArn", "no function transforms objects"),
    _entry(_Q, "max-directory-buckets", "there are no directory buckets"),
)

REFUSED: Final = (
    _entry(
        _H,
        "x-amz-object-lock-event-hold x-amz-object-lock-event-hold-duration-days "
        "x-amz-object-lock-event-hold-duration-years",
        _NO_EVENT_HOLDS,
    ),
    _entry(_H, "x-amz-mfa", _NO_MFA),
    _entry(_H, "x-amz-if-match-initiated-time", "an upload is aborted by its ID alone"),
    _entry(_H, "x-amz-write-offset-bytes", "this operation cannot append to an object"),
    _entry(_H, "x-amz-copy-source-range", "only UploadPartCopy copies a range", "CopyObject"),
    _entry(_H, "x-amz-rdma-token", "data is sent in the body, not by RDMA", "PutObject UploadPart"),
    _entry(
        _H,
        "x-minio-extract",
        "the files inside a ZIP archive cannot be listed or read; download the archive",
        "GetObject HeadObject ListObjects ListObjectsV2",
        "the key or prefix contains `.zip/`",
        _is_inside_zip,
    ),
    _entry(
        _H, f"{_MINIO_METADATA}*", "only metadata that begins with x-amz-meta- is stored", f"{_CREATING} PostObject"
    ),
    _entry(
        _H,
        "x-minio-source-deletemarker x-minio-source-etag x-minio-source-mtime x-minio-source-replication-check "
        "x-minio-source-replication-request x-minio-source-replication-legalhold-timestamp "
        "x-minio-source-replication-retention-timestamp x-minio-source-replication-tagging-timestamp",
        "MinIO cannot replicate into this store, and a client cannot set dates or ETags; an import keeps both",
    ),
    _entry(
        _Q,
        "versionId",
        "a client cannot choose the ID of a new version",
        _CREATING,
        "it is neither empty nor `null`",
        _names_version,
    ),
    _entry(_F, "x-minio-fanout-list", "a form stores one object; upload it once and copy it", "PostObject"),
    _entry(
        _E,
        "AllVersionsExpiration DelMarkerExpiration ExpiredObjectAllVersions",
        "combine Expiration, NoncurrentVersionExpiration and ExpiredObjectDeleteMarker instead",
        _LIFECYCLE,
    ),
    _entry(_E, "Compression NoncurrentVersionCompression", "compression is a setting of the bucket", _LIFECYCLE),
    _entry(
        _E,
        "ExcludedPrefixes ExcludeFolders PurgeOnDelete",
        "versioning applies to the whole bucket",
        "PutBucketVersioning",
    ),
    _entry(_E, "MFADelete", _NO_MFA, "PutBucketVersioning"),
)

# Refused by the code that parses the value.
REFUSED_VALUES: Final = (
    _entry(_H, "authorization", "Signature Version 4A is for access points in several regions", when="`AWS4-ECDSA-…`"),
    _entry(_H, "x-amz-content-sha256", "it belongs to Signature Version 4A", when="`STREAMING-AWS4-ECDSA-…`"),
    _entry(_H, "x-amz-acl", "there is no EC2", when="`aws-exec-read`"),
    _entry(_H, "x-amz-copy-source", "there are no access points", when="an ARN"),
    _entry(_H, "x-amz-server-side-encryption", "objects are encrypted once", when="`aws:kms:dsse`"),
    _entry(
        _H,
        "if-match if-none-match if-modified-since if-unmodified-since",
        "the condition could not be kept",
        when="a write does not implement it",
    ),
    _entry(_E, "SSEAlgorithm", "objects are encrypted once", "PutBucketEncryption", "`aws:kms:dsse`"),
    _entry(_E, "MfaDelete", _NO_MFA, "PutBucketVersioning", "`Enabled`"),
    _entry(_E, "DefaultEventHold", _NO_EVENT_HOLDS, "PutObjectLockConfiguration"),
    _entry(_E, "EventHold EventHoldDuration", _NO_EVENT_HOLDS, "PutObjectRetention"),
    _entry(_E, "EventBridgeConfiguration", "there is no EventBridge", "PutBucketNotificationConfiguration"),
    _entry(_E, "ReplicationTime", "replication has no deadline", "PutBucketReplication", "`Enabled`"),
    _entry(_E, "Format", "reports are written as CSV", "PutBucketInventoryConfiguration", "`ORC`, `Parquet`"),
)

HARMLESS: Final = (
    _entry(_H, "accept accept-encoding", "an object is sent as it was stored, and errors are XML"),
    _entry(_H, "user-agent amz-sdk-invocation-id amz-sdk-request", "they only describe the client and its retries"),
    _entry(_H, "x-amz-bucket-object-lock-token", "enabling object lock needs no token"),
    _entry(_H, "x-amz-optional-object-attributes", "no object is archived, so none has a restore status"),
    _entry(_H, "x-amz-client-token", "repeating a completed rename returns 404 NoSuchKey and changes nothing"),
    _entry(_H, "x-amz-annotation-directive x-amz-object-annotation-directive", "no object has annotations"),
    _entry(_H, "x-amz-checksum-type", "the checksum of a single request always covers all of its body"),
    _entry(_H, "x-amz-confirm-remove-self-bucket-access", "an owner can always change its policy", "PutBucketPolicy"),
    _entry(
        _H,
        "x-amz-storage-class",
        "only stored and returned: all objects are kept alike, and can be read at once",
        _CREATING,
    ),
    _entry(_H, "x-amz-server-side-encryption-bucket-key-enabled", _NO_KMS_FEES, _CREATING),
    _entry(_H, "x-amz-replication-status", "`mc` copies it from the source; here it tells of this store's replication"),
    _entry(_H, "x-amz-rdma-token", "the object is sent in the body, and the response claims no RDMA", "GetObject"),
    _entry(_H, "x-amz-s3session-token", "no session of a directory bucket exists, so its access key is refused"),
    _entry(_H, "x-minio-force-create", "a missing bucket is created anyway, and an existing one is never reset"),
    _entry(_H, "x-minio-source-proxy-request", "no request is passed on to another site"),
    _entry(_H, "x-minio-check-replication-ready", "the response does not claim to be ready"),
    _entry(_Q, "x-id", "it repeats the name of the operation"),
    _entry(_Q, "unsorted", "it allows any order, and the listing is sorted"),
    _entry(_Q, "withUpdatedAt", "the rules are complete without the date of their last change"),
    _entry(
        _Q,
        "x-amz-checksum-* x-amz-sdk-checksum-algorithm",
        "SDKs add them to presigned URLs before they know the body, so S3 ignores them too. Signed headers do apply",
    ),
    _entry(_E, "BucketKeyEnabled", _NO_KMS_FEES, "PutBucketEncryption UpdateObjectEncryption"),
    _entry(_E, "DisplayName", "users are identified by their IDs", "PutBucketAcl PutObjectAcl PutBucketLogging"),
    _entry(_E, "Location Bucket", "only stored and returned: all buckets are of one kind", "CreateBucket"),
    _entry(
        _E,
        "Role Account AccessControlTranslation",
        "only stored and returned: a target has its own credentials, which decide who owns the replicas",
        "PutBucketReplication",
    ),
    _entry(_E, "Metrics", "only stored and returned: replication always has metrics", "PutBucketReplication"),
    _entry(_E, "Time", "only stored and returned: it belongs to a disabled ReplicationTime", "PutBucketReplication"),
    _entry(
        _E,
        "AccountId",
        "only stored and returned: the permissions of the configuration's author decide where reports may go",
        "PutBucketInventoryConfiguration",
    ),
    _entry(
        _E,
        "*",
        "only stored and returned, for tools like Terraform: they concern Amazon's network, prices and statistics",
        "PutBucketAccelerateConfiguration PutBucketAnalyticsConfiguration PutBucketIntelligentTieringConfiguration "
        "PutBucketMetricsConfiguration",
    ),
)


def _by_name(entries: tuple[Entry, ...], *kinds: Kind) -> dict[str, Entry]:
    return {name: entry for entry in entries if entry.kind in kinds for name in entry.names}


_CALLS: Final = _by_name(REFUSED_CALLS, _Q)
_HEADERS: Final = _by_name(REFUSED, _H, _F)
_QUERIES: Final = _by_name(REFUSED, _Q)
_ELEMENTS: Final = _by_name(REFUSED, _E)
_CALL_NAMES: Final = frozenset(_CALLS)
_HEADER_NAMES: Final = frozenset(_HEADERS)
_QUERY_NAMES: Final = frozenset(_QUERIES)


def check_call(query: Mapping[str, str]) -> None:
    """Raise S3Error NotImplemented if the query selects an operation that only other stores have."""
    if not _CALL_NAMES.isdisjoint(query):
        name = next(name for name in query if name in _CALLS)
        raise _refusal(_CALLS[name], name)


def check(operation: str, wire: Wire, implemented: Container[str] = ()) -> None:
    """Raise S3Error NotImplemented for a refused header or query parameter, unless its name is in `implemented`."""
    headers = wire.headers
    has_prefix = _MINIO_METADATA in "".join(headers)  # faster than a test of each name
    if not has_prefix and _HEADER_NAMES.isdisjoint(headers) and _QUERY_NAMES.isdisjoint(wire.query):
        return
    for name, entry in _listed(wire):
        if name not in implemented and entry.concerns(operation) and (entry.holds is None or entry.holds(wire)):
            raise _refusal(entry, name)


def check_element(operation: str, name: str) -> None:
    """Raise S3Error NotImplemented if an element that the document's record lacks is valid at another store."""
    entry = _ELEMENTS.get(name)
    if entry is not None and entry.concerns(operation):
        raise _refusal(entry, name)


def _listed(wire: Wire) -> Iterator[tuple[str, Entry]]:
    for name in wire.headers:
        if entry := _HEADERS.get(f"{_MINIO_METADATA}*" if name.startswith(_MINIO_METADATA) else name):
            yield name, entry
    yield from ((name, _QUERIES[name]) for name in wire.query if name in _QUERIES)


def _refusal(entry: Entry, name: str) -> S3Error:
    if isinstance(entry.why, Message):
        return S3Error("NotImplemented", entry.why)
    fields = {"Header": name} if entry.kind is Kind.HEADER else {}
    return S3Error("NotImplemented", f"The {entry.kind} {name} is not implemented: {entry.why}.", **fields)
