"""What S3 wants of the policy of a bucket.

Invariant: a mistyped name is reported at once, instead of making a Deny that denies nothing.
Source: Service Authorization Reference, "Actions, resources, and condition keys for Amazon S3"; IAM User Guide, "AWS
global condition context keys".
"""

from collections.abc import Mapping
from difflib import get_close_matches
from typing import Final

from mys3d.messages import Message
from mys3d.policy.claims import void_key_in
from mys3d.policy.language import Policy, PolicyFault, Statement
from mys3d.policy.wildcards import ARN_PARTS, MANY, ONE, Pattern, matches_arn


def _names(service: str, names: str) -> frozenset[str]:
    return frozenset(f"{service}:{name}".lower() for name in names.split())


# Rights to a bucket, and rights to an object. No policy of a bucket speaks of other things.
_OF_BUCKETS: Final = """
    AllowVendedLogDeliveryForResource CreateBucket CreateBucketMetadataTableConfiguration DeleteBucket
    DeleteBucketMetadataTableConfiguration DeleteBucketPolicy DeleteBucketWebsite GetAccelerateConfiguration
    GetAnalyticsConfiguration GetBucketAbac GetBucketAcl GetBucketCORS GetBucketLocation GetBucketLogging
    GetBucketMetadataTableConfiguration GetBucketNotification GetBucketObjectLockConfiguration
    GetBucketOwnershipControls GetBucketPolicy GetBucketPolicyStatus GetBucketPublicAccessBlock
    GetBucketRequestPayment GetBucketTagging GetBucketVersioning GetBucketWebsite GetEncryptionConfiguration
    GetIntelligentTieringConfiguration GetInventoryConfiguration GetLifecycleConfiguration
    GetMetricsConfiguration GetReplicationConfiguration ListBucket ListBucketMultipartUploads ListBucketVersions
    ListenBucketNotification
    ListTagsForResource PauseReplication PutAccelerateConfiguration PutAnalyticsConfiguration PutBucketAbac
    PutBucketAcl PutBucketCORS PutBucketLogging PutBucketNotification PutBucketObjectLockConfiguration
    PutBucketOwnershipControls PutBucketPolicy PutBucketPublicAccessBlock PutBucketRequestPayment
    PutBucketTagging PutBucketVersioning PutBucketWebsite PutEncryptionConfiguration
    PutIntelligentTieringConfiguration PutInventoryConfiguration PutLifecycleConfiguration
    PutMetricsConfiguration PutReplicationConfiguration TagResource UntagResource
    UpdateBucketMetadataAnnotationTableConfiguration UpdateBucketMetadataInventoryTableConfiguration
    UpdateBucketMetadataJournalTableConfiguration
"""
_OF_OBJECTS: Final = """
    AbortMultipartUpload BypassGovernanceRetention DeleteObject DeleteObjectAnnotation DeleteObjectTagging
    DeleteObjectVersion DeleteObjectVersionAnnotation DeleteObjectVersionTagging GetObject GetObjectAcl
    GetObjectAnnotation GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging
    GetObjectTorrent GetObjectVersion GetObjectVersionAcl GetObjectVersionAnnotation
    GetObjectVersionAnnotationForReplication GetObjectVersionAttributes GetObjectVersionForReplication
    GetObjectVersionTagging GetObjectVersionTorrent InitiateReplication ListMultipartUploadParts
    ListObjectAnnotations ListObjectVersionAnnotations ObjectOwnerOverrideToBucketOwner PutObject PutObjectAcl
    PutObjectAnnotation PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionAcl
    PutObjectVersionAnnotation PutObjectVersionTagging ReplicateDelete ReplicateObject ReplicateObjectAnnotation
    ReplicateTags RestoreObject UpdateObjectEncryption
"""
# MinIO's additional rights, which its bucket policies may name.
_MINIO_OF_BUCKETS: Final = " DeleteBucketCors ForceDeleteBucket HeadBucket ListenNotification"
_MINIO_OF_OBJECTS: Final = " PutObjectFanOut ResetBucketReplicationState"
# The name of a tag follows on a slash at the end.
_GLOBAL_KEYS: Final = """
    AssumedRoot CalledVia CalledViaAWSMCP CalledViaFirst CalledViaLast ChatbotSourceArn CurrentTime
    Ec2InstanceSourcePrivateIPv4 Ec2InstanceSourceVpc EpochTime FederatedProvider IsMcpServiceAction
    MultiFactorAuthAge MultiFactorAuthPresent PrincipalAccount PrincipalArn PrincipalIsAWSService PrincipalOrgID
    PrincipalOrgPaths PrincipalServiceName PrincipalServiceNamesList PrincipalTag/ PrincipalType referer
    RequestedRegion RequestTag/ ResourceAccount ResourceOrgID ResourceOrgPaths ResourceTag/ SecureTransport
    SourceAccount SourceArn SourceIdentity SourceIp SourceOrgID SourceOrgPaths SourceOwner SourceVpc
    SourceVpcArn SourceVpce TagKeys TokenIssueTime UserAgent userid username ViaAWSMCPService ViaAWSService
    VpceAccount VpceOrgID VpceOrgPaths VpcSourceIp
"""
_KEYS: Final = """
    AccessGrantScope AccessGrantsInstanceArn AccessGrantsLocationScope AccessPointNetworkOrigin AccessPointTag/
    annotation-prefix authType BucketTag/ DataAccessPointAccount DataAccessPointArn delimiter deliverySourceArn
    destinationRegion ExistingJobOperation ExistingJobPriority ExistingObjectTag/ if-match if-none-match
    InventoryAccessibleOptionalFields isReplicationPauseRequest JobSuspendedCause locationconstraint logType
    max-annotation-results max-keys object-lock-legal-hold object-lock-mode object-lock-remaining-retention-days
    object-lock-retain-until-date ObjectCreationOperation prefix RequestJobOperation RequestJobPriority
    RequestObjectTag/ RequestObjectTagKeys ResourceAccount resourceArnBeingAuthorized signatureAge
    signatureversion TlsVersion versionid x-amz-acl x-amz-bucket-namespace x-amz-content-sha256
    x-amz-copy-source x-amz-grant-full-control x-amz-grant-read x-amz-grant-read-acp x-amz-grant-write
    x-amz-grant-write-acp x-amz-metadata-directive x-amz-object-annotation-directive x-amz-object-if-match
    x-amz-object-ownership x-amz-server-side-encryption x-amz-server-side-encryption-aws-kms-key-id
    x-amz-server-side-encryption-customer-algorithm x-amz-storage-class x-amz-website-redirect-location
"""
OF_BUCKETS: Final = _names("s3", _OF_BUCKETS + _MINIO_OF_BUCKETS)
OF_OBJECTS: Final = _names("s3", _OF_OBJECTS + _MINIO_OF_OBJECTS)
ACTIONS: Final = OF_BUCKETS | OF_OBJECTS
_ALL: Final = _OF_BUCKETS + _OF_OBJECTS + _MINIO_OF_BUCKETS + _MINIO_OF_OBJECTS
SPELLED: Final = {f"s3:{name}".lower(): f"s3:{name}" for name in _ALL.split()}
_SPELLED_KEYS: Final = {
    f"{service}:{name}".lower(): f"{service}:{name}"
    for service, names in (("aws", _GLOBAL_KEYS), ("s3", _KEYS))
    for name in names.split()
}
KEYS: Final = frozenset(_SPELLED_KEYS)
_NAME_CHARS_MAX: Final = 64  # of a name that is compared with all others; none is longer


def check_of_bucket(policy: Policy, name: str) -> None:
    """Raise PolicyFault when a statement has a name that S3 does not know in it. `name` is the ARN of the bucket."""
    for statement in policy.statements:
        fault = _fault(statement, name)
        if fault is not None:
            raise PolicyFault(fault)


def _fault(statement: Statement, name: str) -> Message | None:
    """Where in the statement, and what."""
    if statement.is_not_principals and not statement.is_deny:
        return Message("policy.not-principal", place=statement.name)
    for condition in statement.conditions:
        key, slash, _ = condition.key.partition("/")
        if key + slash not in KEYS:
            known = _closest(condition.key, _SPELLED_KEYS, "aws:SourceIp")
            return Message("policy.condition-key", place=statement.name, known=known, found=condition.key)
    if void := void_key_in(statement.keys, allows_claims=False):  # any account could issue a token that claims it
        return Message("policy.variable", place=statement.name, found=void)
    concerned: frozenset[str] = frozenset()
    place = statement.name + (".NotResource" if statement.is_not_resources else ".Resource")
    for resource in statement.resources:
        found = _actions_on(resource, name)
        if not found:
            return Message("policy.outside-bucket", place=place, arn=name, found=str(resource))
        concerned |= found
    if statement.is_not_resources:
        concerned = ACTIONS
    place = statement.name + (".NotAction" if statement.is_not_actions else ".Action")
    for action in statement.actions:
        if MANY in action or ONE in action:
            continue  # to look for a name that it describes would take long, and few mistype these
        if action not in ACTIONS:
            known = _closest(action, SPELLED, "s3:GetObject")
            return Message("policy.bucket-action", place=place, known=known, found=action)
        # S3 refuses an Allow of this kind too. That one does no harm, and other stores take it.
        if statement.is_deny and not statement.is_not_actions and action not in concerned:
            return Message("policy.resource-of-action", place=statement.name, action=SPELLED[action], arn=name)
    return None


def _closest(name: str, known: Mapping[str, str], other: str) -> str:
    """What may have been meant; `other`: nothing is near."""
    found = get_close_matches(name, known, 1) if len(name) <= _NAME_CHARS_MAX else []
    return known[found[0]] if found else other


def _actions_on(resource: Pattern, name: str) -> frozenset[str]:
    """The actions that apply to what a resource may describe: the bucket, objects in it, both or neither."""
    *head, last = resource.widest.split(":", ARN_PARTS - 1)
    bucket, slash, _ = last.partition("/")
    before, many, _ = last.partition(MANY)
    is_bucket = matches_arn(":".join((*head, last)), name)
    is_behind_slash = bool(slash) and matches_arn(":".join((*head, bucket)), name)
    is_objects = is_behind_slash or (bool(many) and matches_arn(":".join((*head, before + many)), f"{name}/"))
    return (OF_BUCKETS if is_bucket else frozenset()) | (OF_OBJECTS if is_objects else frozenset())
