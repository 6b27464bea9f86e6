"""Where answers differ from those of Amazon S3, and why.        Floor: tests.

Law: a field of the S3 model that no response has stands here with its reason, and so does one that only we send.
test_fields.py holds what is answered against these lists; docs/reference/s3-compatibility.md shows them.
"""

from collections.abc import Mapping
from typing import Final

# Fields of the model, by their names on the wire ("*": all that begin so), that no response has.
ABSENT: Final[Mapping[str, str]] = {
    "*/RestoreStatus/*": "no object has to be restored before it is read",
    "*/Grant/Grantee/EmailAddress": "grantees are identified by their IDs, as in S3",
    "EventBridgeConfiguration": "there is no EventBridge",
    "Upload/VersionId": "a version gets its ID when the upload is completed",
    "x-amz-archive-status": "no object is archived",
    "MetadataConfigurationResult/*": "metadata tables are not supported, so the response is always 404",
    "x-amz-missing-meta": "all metadata fits into headers",
    "*EventHold*": "event holds are not supported",
    "x-amz-object-lock-event-hold*": "event holds are not supported",
    "x-amz-restore": "no object has to be restored before it is read",
}

# The same for some operations alone.
ABSENT_FROM: Final[Mapping[tuple[str, str], str]] = {
    (
        "x-amz-version-id",
        "CreateMultipartUpload, UploadPart, UploadPartCopy, ListParts, AbortMultipartUpload",
    ): "a version gets its ID when the upload is completed",
    ("Body", "GetObjectTorrent"): "torrents are not supported; Amazon S3 dropped them in 2022",
    ("x-amz-request-charged", "GetObjectTorrent"): "torrents are not supported; Amazon S3 dropped them in 2022",
    (
        "NextContinuationToken",
        "ListBucketInventoryConfigurations",
    ): "a bucket has at most 100 configurations, which fit one page",
    (
        "x-amz-delete-marker",
        "GetObject, HeadObject, GetObjectAttributes",
    ): "it is sent only with the 404 or 405 error for a delete marker",
}

# Headers that S3 sends though the model leaves them out; the region of a bucket goes with its lists of objects.
COMMON: Final = frozenset(
    {"content-type", "server", "x-amz-bucket-region", "x-amz-id-2", "x-amz-request-charged", "x-amz-request-id"}
)

# Fields that we send and S3 does not.
BEYOND: Final[Mapping[str, str]] = {
    "x-amz-bucket-location-name": "GetBucketLocation returns all information about the location",
    "x-amz-bucket-location-type": "GetBucketLocation returns all information about the location",
    "x-amz-server-side-encryption-customer-algorithm": "CompleteMultipartUpload confirms the key, as UploadPart does",
    "x-amz-server-side-encryption-customer-key-md5": "CompleteMultipartUpload confirms the key, as UploadPart does",
    "x-content-type-options": "browsers then use the declared content type, and do not run text as a page",
}

_SUITE: Final = "ceph/s3-tests expects it"
_EARLIER: Final = "earlier releases accepted it"
_BOTH: Final = "both refuse it"
_UNKNOWN: Final = "not known"


def _reported(answer: str) -> str:
    return f"{answer} in the tests of other stores; not confirmed"


# Of which request: what S3 answers, what mys3d does, and why.
OTHERWISE: Final[tuple[tuple[str, str, str, str], ...]] = (
    (
        "an object that is stored without `Content-Type`",
        "`binary/octet-stream`",
        "a type guessed from its key, such as `image/jpeg`",
        "browsers can then display it; `s3.guess_types = false` turns it off",
    ),
    (
        "GetObject of an object in an archive storage class",
        "403 `InvalidObjectState` until it is restored",
        "the object",
        "a storage class is only a label. `aws s3 cp` checks it, and needs `--force-glacier-transfer`",
    ),
    (
        "`x-amz-storage-class: OUTPOSTS`",
        "400 `InvalidStorageClass`",
        "accepted as a label",
        "copied objects keep their storage class",
    ),
    (
        "UploadPartCopy: `x-amz-copy-source-range` that ends after the source",
        "400 `InvalidArgument`, or `InvalidRequest` if it also begins there",
        "416 `InvalidRange`",
        _SUITE,
    ),
    (
        "a new bucket",
        "ACLs are off (`BucketOwnerEnforced`), public access is blocked",
        "neither, unless requested",
        _SUITE,
    ),
    (
        "a bucket without a default encryption",
        "objects are encrypted with SSE-S3, and GetBucketEncryption returns that rule",
        "objects are [not encrypted](../use/encryption.md) unless their request or `auto_encryption` says so, and "
        "GetBucketEncryption returns 404 `ServerSideEncryptionConfigurationNotFoundError`",
        "no response claims an encryption that does not happen",
    ),
    (
        "CreateBucket: a `LocationConstraint` of another region than the request was signed for",
        "400 `IllegalLocationConstraintException`",
        "accepted if the region is known",
        "one cluster serves all regions",
    ),
    (
        "PutBucketReplication: the destination is the ARN of a bucket",
        "accepted",
        "400 `InvalidRequest` until an operator has [added a target](../use/replication.md)",
        "only operators decide where data is sent",
    ),
    (
        "`Content-Disposition` and the like in Latin-1: as the header of an upload, or of a form upload that was "
        "replicated, imported or edited in the console",
        "returned in Latin-1",
        "returned in UTF-8",
        "headers are stored and replicated as text",
    ),
    (
        "ACLs: the order of grants that a request lists",
        "as they were given",
        "users before groups",
        "ACLs are stored in the order of release 0.2",
    ),
    (
        "bucket policies: a wildcard that matches no action, such as `s3:Delte*`; an action that fits none of its "
        "statement's resources, such as `s3:DeleteObject*` on `arn:aws:s3:::b`",
        "400 `MalformedPolicy`",
        "accepted, except a Deny of an unfit action without a wildcard. **Such a Deny protects nothing**, so `status`, "
        "`doctor` and the console [warn of it](status.md)",
        "policies that earlier releases accepted stay usable",
    ),
    (
        "a key that begins with `/`, in a bucket that [drops leading slashes](leading-slashes.md)",
        "another object than the key without it",
        "the same object",
        "programs that were written for MinIO find their objects",
    ),
    (
        "ListBuckets without credentials",
        "refused",
        "200 and an empty list, unless `minio_habits` is on",
        _EARLIER,
    ),
    ("GetBucketPolicyStatus: a bucket without a policy", "404 `NoSuchBucketPolicy`", "200", _EARLIER),
    (
        "a delete with `If-Match` of a missing object, until all nodes run 0.14",
        "404 `NoSuchKey`",
        "success, or 412 for the ETag of a delete marker",
        "all nodes must decide alike",
    ),
    ("a delete with `If-Match` and the ID of a missing version", _UNKNOWN, "success", _SUITE),
    ("presigned URLs: a negative `X-Amz-Expires`", _reported("400 `AuthorizationQueryParametersError`"), "403", _BOTH),
    (
        "CompleteMultipartUpload: a negative `PartNumber`",
        _reported("400 `InvalidArgument`"),
        "400 `MalformedXML`",
        _BOTH,
    ),
    (
        "form uploads: a malformed `x-amz-date`",
        _reported("400 `InvalidArgument`"),
        "400 `AuthorizationQueryParametersError`",
        _BOTH,
    ),
    (
        "an `aws-chunked` body that ends before its declared trailer",
        _reported("400 `IncompleteBody`"),
        "400 `MalformedTrailerError`",
        _BOTH,
    ),
    ("PutObjectLockConfiguration: no body", _reported("400 `MissingRequestBodyError`"), "400 `MalformedXML`", _BOTH),
    ("PutBucketCors: an `AllowedHeader` with a space", _reported("400 `InvalidRequest`"), "accepted", _EARLIER),
    (
        "an object that someone else wrote to your bucket",
        "its writer may keep you from reading it, unless the bucket enforces its owner",
        "you may read, replace and delete it; its ACL is its writer's, as in S3",
        "no bucket holds objects that its owner cannot read",
    ),
    (
        "an object from an unsigned request",
        "belongs to the anonymous user",
        "belongs to the owner of the bucket",
        "the object has an owner who can change and share it",
    ),
    (
        "an upload with tags, under a ready-made policy or one that was stored by release 0.2",
        "needs `s3:PutObjectTagging`",
        "`s3:PutObject` is enough, unless a policy denies the tags",
        "uploads keep working after an upgrade",
    ),
    (
        "CreateBucket: your own bucket again, in us-east-1, without an ACL",
        "200, and the bucket becomes private",
        "200, and its ACL stays",
        "many programs send this request each time they start",
    ),
    (
        "the same with an ACL that adds a public grant",
        "200, unless public access is blocked",
        "409 `BucketAlreadyOwnedByYou`; use PutBucketAcl",
        "rclone sends the ACL of its objects, which would let everyone list the bucket",
    ),
    (
        "`x-amz-expected-bucket-owner`",
        "an account number",
        "an account number, or the canonical ID of the owner",
        "release 0.2 accepted only the ID",
    ),
    (
        "CreateBucket: a name that ends with `-ACCOUNT-REGION-an`",
        "only for that account, and only with `x-amz-bucket-namespace: account-regional`",
        "for that account also without the header, and for root's account with any number",
        "a bucket can keep its name when it moves here",
    ),
    (
        "CreateBucket with tags, under a ready-made policy or one that was stored by release 0.2",
        "needs `s3:TagResource`",
        "`s3:CreateBucket` is enough, unless a policy denies the tags",
        "requests keep working after an upgrade",
    ),
    (
        "[S3 Control](../use/terraform.md#s3-control)",
        "access points, batch jobs, account settings and more",
        "the three calls for bucket tags; a Deny of `s3:GetBucketTagging` or `s3:PutBucketTagging` applies too",
        "a policy that protects tags keeps protecting them",
    ),
    (
        "analytics, tiering and inventory configurations of a bucket",
        "up to 1,000 of each",
        "250, 250 and 100; 1,000 for metrics",
        "a single Raft log entry deletes them all with their bucket",
    ),
    ("RenameObject", "in directory buckets only", "in every bucket", "a rename moves no bytes"),
    (
        "lifecycle rules: several conditions in a `Filter` without `And`",
        "400 `MalformedXML`",
        "all of them must hold",
        _SUITE,
    ),
    (
        "lifecycle rules: neither `Filter` nor `Prefix`",
        "400 `MalformedXML`",
        "the rule [covers the whole bucket](../use/lifecycle.md#filters-and-actions)",
        "MinIO and release 0.12 accept it",
    ),
    (
        "lifecycle rules: transitions",
        "by default not below 128 KiB, and to some classes after 30 days at the earliest",
        "at any age, and of any size unless the request sets a minimum, although responses show Amazon's default",
        "a storage class is a label, and ceph/s3-tests expects it",
    ),
    ("GetObjectAttributes: parts without checksums of their own", "their count", "all of them", _SUITE),
    (
        "GetObject with `partNumber`: the upload began without an algorithm",
        "no checksum",
        "that of the part",
        "it is stored anyway, and lets clients verify the part",
    ),
    (
        "CompleteMultipartUpload: CRC64NVME checksums of the parts of an upload that began without an algorithm",
        "no checksum of a part is accepted",
        "verified; other algorithms are refused",
        "release 0.12 returned them for every part, and clients repeat them",
    ),
    (
        "CompleteMultipartUpload: the right checksum of a `FULL_OBJECT` upload, without `x-amz-checksum-type`",
        "400 `BadDigest`",
        "accepted",
        "the checksum is right",
    ),
    (
        "CopyObject: a source of more than 1 GiB that was uploaded in parts",
        "one part, with an `ETag` and a checksum of its own",
        "parts, `ETag` and checksum of the source",
        "such a copy reads no bytes, so no client times out",
    ),
    ("PutBucketLogging: the target is in another region", "403", "accepted", "one cluster serves all regions"),
    (
        "composite uploads whose parts have no checksums; a checksum in both a header and a trailer; chunks below "
        "8 KiB; `x-amz-bypass-governance-retention` without object lock; several fields in one POST policy condition; "
        "`response-*` beyond Latin-1",
        "400",
        "accepted",
        "they do no harm, and release 0.2 accepted them",
    ),
    ("a `+` in the path of a request", "a space", "a plus", "as in RFC 3986 and at MinIO. In a query it is a space"),
    (
        "PutObject: `x-amz-checksum-algorithm` without a checksum",
        "ignored",
        "the object gets a checksum of that algorithm",
        "the request asks for it",
    ),
    (
        "GetObjectLegalHold: a version with a retention period whose legal hold was never set",
        "404 `NoSuchObjectLockConfiguration`",
        "`OFF`",
        "clients of release 0.2 may rely on it",
    ),
    (
        "CompleteMultipartUpload: parts that all differ in size",
        "up to 10,000 parts",
        "the same, but at most 7,000 above 4 GiB",
        "a single Raft log entry lists the parts, in runs of equal size",
    ),
    ("writes: `If-Match: *`, `If-None-Match` with an entity tag", "501 `NotImplemented`", "supported", _SUITE),
    (
        "DeleteObject: `x-amz-if-match-size`, `x-amz-if-match-last-modified-time`",
        "501 `NotImplemented`",
        "supported",
        _SUITE,
    ),
    (
        "PutBucketLogging: the target belongs to someone else",
        "refused",
        "allowed when its policy allows it",
        _SUITE,
    ),
    (
        "GetBucketLogging: `TargetGrants` for the owner of the target",
        "returned",
        "left out",
        "the owner has full control of the logs anyway, and ceph/s3-tests expects it",
    ),
    ("ListObjectsV2: empty `continuation-token`", "400 `InvalidArgument`", "the first page", _SUITE),
    (
        "ListObjectsV2: `start-after` beside a `continuation-token`",
        "no `StartAfter`",
        "`StartAfter`",
        "the API reference has it, and ceph/s3-tests expects it",
    ),
    (
        "CreateMultipartUpload: `If-Match`, `If-None-Match`",
        "not in the API",
        "supported; checked when the upload is completed at the latest",
        "minio-go and mc send the condition of a large object only with this request",
    ),
    (
        "ListMultipartUploads: `upload-id-marker` of another key",
        "400 `InvalidArgument`",
        "the uploads after it",
        "an upload may end between two pages",
    ),
    (
        "ListMultipartUploads: a page that ends with a common prefix",
        "empty markers, so the rest cannot be listed",
        "`NextKeyMarker`",
        "the rest can be listed",
    ),
    (
        "lists with `encoding-type=url`: a space",
        "`+`",
        "`%20`",
        "every client reads it, whether or not it takes `+` for a space",
    ),
    (
        "owners",
        "`ID`, and since November 2025 no `DisplayName`",
        "both",
        "users have names here, and ceph/s3-tests expects them",
    ),
    ("errors: `Message`", "Amazon's words", "the same for common errors, else our own", "they say what was expected"),
    ("errors", "no `Resource`", "`Resource`", "the API reference has it, and it helps in logs"),
    (
        "DeleteObject, DeleteObjects: a policy asks for `s3:ExistingObjectTag/...`",
        "it has no value",
        "the tag of the object to be deleted",
        "a tag can protect objects",
    ),
    (
        "policies: condition keys of access points, Batch Operations and inventories",
        "taken from the request",
        "accepted, and they have no value",
        "no request supplies a value for them",
    ),
)
